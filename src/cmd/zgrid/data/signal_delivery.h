//  signal_delivery: decides which of a program's processes get a signal. It remembers which ones have been
//  asked to stop, because many programs abandon their cleanup after a second request.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SIGNAL_DELIVERY_H_INCLUDED
#define ZGRID_SIGNAL_DELIVERY_H_INCLUDED

#include <sys/types.h>

#include "base/buf.h"

//  Describes who has received a signal directly from its sender.
typedef struct {
    uint64_t at;  // In milliseconds of CLOCK_BOOTTIME, or 0 if only the tool has received it
    bool to_unit; // The whole control group has, and not only the process group
    pid_t group;
} signal_broadcast_t;

typedef struct {
    int request; // The signal of the last stop request
    buf_t asked; // The process_info_t of each process that has been asked to stop, as of that moment
} signal_delivery_t;

//  Sends a signal to the program, and a stop request also to a shell's foreground commands, unless the
//  broadcast has reached them. If `program` is 0, a stop request goes to the processes that are still
//  stopping. It may wait briefly for a script's trap, but not beyond `deadline`.
void
signal_delivery_forward (signal_delivery_t *self, pid_t program, int number, signal_broadcast_t broadcast,
                         uint64_t deadline);

//  Sends SIGTERM to every descendant that has not had it.
void
signal_delivery_terminate_all (signal_delivery_t *self, pid_t program);

//  Sends SIGTERM to the processes whose parents have exited or ignore it, unless they have been asked to
//  stop. Their children are left to them. Returns true if any process is still acting on a stop request.
bool
signal_delivery_terminate_orphans (signal_delivery_t *self);

#endif
