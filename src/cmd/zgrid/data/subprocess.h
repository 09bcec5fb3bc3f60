//  subprocess: a forked copy of the tool that exchanges small messages with it. It blocks all signals, and is
//  expected to exit once the tool has closed the channel or has died.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SUBPROCESS_H_INCLUDED
#define ZGRID_SUBPROCESS_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

typedef struct {
    pid_t id;    // 0 if there is none
    int channel; // A socket that preserves message boundaries
} subprocess_t;

//  Calls `run` in a new process with this name, so that `killall zgrid` spares it. Returns 0 or an errno.
int
subprocess_start (subprocess_t *self, const char *name, void (*run) (int channel, const void *arg),
                  const void *arg);

//  Closes the channel, and waits for the process unless it has been reaped. Accepts one that is not running.
void
subprocess_stop (subprocess_t *self);

//  Returns 1 for a message, 0 if none has arrived in time, and -1 if the other side has closed the channel.
//  A timeout of -1 means none.
int
subprocess_receive (int channel, void *message, size_t size, int timeout_ms);

//  In the subprocess: closes the tool's connections and pipes, and returns the channel's new descriptor,
//  which is that of standard input.
int
subprocess_close_other_files (int channel);

#endif
