//  descendants: lists, signals and ends all processes below this one. The caller must be a subreaper, so that
//  processes whose parents have exited, such as daemons, remain its descendants.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_DESCENDANTS_H_INCLUDED
#define ZGRID_DESCENDANTS_H_INCLUDED

#include "base/buf.h"
#include "process_info.h"

typedef struct descendant {
    process_info_t process;
    const struct descendant *parent; // NULL for a child of this process
    bool is_selected, is_paused;     // For the caller's use
} descendant_t;

typedef struct {
    descendant_t *items; // Parents come before their children
    size_t count;
    buf_t memory;
} descendants_t;

//  Returns false, with an empty list, if /proc cannot be read. The list must be cleared in either case.
bool
descendants_list (descendants_t *self);
void
descendants_clear (descendants_t *self);

//  Sends a signal to every descendant, parents first. Returns false if /proc cannot be read.
bool
descendants_signal (int number);

//  True while this process has a child, including one that has exited and is not reaped yet.
bool
descendants_exist (void);

//  Reaps descendants until none is left, and kills those that still run at `kill_at`, in milliseconds of
//  CLOCK_BOOTTIME. A process that cannot be killed, such as one of another user, is awaited. SIGCHLD must be
//  blocked.
void
descendants_await (uint64_t kill_at);

#endif
