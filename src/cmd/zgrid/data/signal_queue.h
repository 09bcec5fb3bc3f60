//  signal_queue: holds the tool's signals briefly, to find out whether they were broadcast, that is, sent to
//  its whole process group or systemd unit.
//
//  The kernel does not say so. The tool therefore keeps a decoy in its group: an idle `cat` that blocks all
//  signals, so that /proc shows which ones it was sent. Like the program, the decoy is a grandchild with
//  another executable and command line, so `pkill -f`, `pkill -P` and `pidof` do not select it along with the
//  tool. Without a decoy, only the terminal's signals count as broadcast.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SIGNAL_QUEUE_H_INCLUDED
#define ZGRID_SIGNAL_QUEUE_H_INCLUDED

#include <signal.h>
#include <stdint.h>

#include "subprocess.h"

#define SIGNAL_QUEUE_DELAY_MS 200 // systemd signals the processes of a unit one after another
#define SIGNAL_QUEUE_MAX 64       // Further signals stay pending in the kernel

//  Times are in milliseconds of CLOCK_BOOTTIME.
typedef struct {
    int number;
    uint64_t received_at;
    uint64_t broadcast_at; // When the broadcast was noticed, or 0
} queued_signal_t;

typedef struct {
    int fd; // Readable when a signal has arrived
    queued_signal_t items[SIGNAL_QUEUE_MAX];
    size_t count;
    uint64_t received; // The SIGNAL_BIT of every signal so far
    subprocess_t decoy_parent;
    pid_t decoy;
    uint64_t decoy_signalled_at[NSIG];
} signal_queue_t;

//  Blocks the signals that are forwarded, and stores the previous mask. Returns 0 or an errno.
int
signal_queue_open (signal_queue_t *self, sigset_t *previous);

//  Leaves the signals blocked.
void
signal_queue_close (signal_queue_t *self);

//  Call this once the program's process exists, because it cannot have received an earlier broadcast.
void
signal_queue_start_decoy (signal_queue_t *self);

//  Reads new signals, and marks those that were broadcast.
void
signal_queue_update (signal_queue_t *self, uint64_t now);

//  Removes the oldest signal, which must exist.
queued_signal_t
signal_queue_pop (signal_queue_t *self);

#endif
