//  watchdog: finds the threads of a node that have work but make no progress (ADR 85). The beacon runs it,
//  because it takes no other actor's lock. If the beacon itself is stuck, its heartbeats stop.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCHDOG_H_INCLUDED
#define WATCHDOG_H_INCLUDED

#include "actor_directory.h"
#include "base/stall_timer.h"

#define WATCHDOG_INTERVAL_MS 1000
#define WATCHDOG_THREADS_MAX (VIEW_ACTORS_MAX + NODE_ROUTERS_MAX + 12)

typedef struct {
    char name[24];
    actor_t *actor;                // NULL: a helper thread, which has `tasks` instead
    const _Atomic uint64_t *tasks; // Its progress counter
    //  While one of these counters is odd, the thread may be waiting for the disk, which disk_watch.h judges.
    const _Atomic uint64_t *disk[2];
    _Atomic uint32_t *flags; // The bit `flag` is set here while the thread is stuck; may be NULL
    uint32_t flag;
    bool has_long_steps; // A step may take any time, so using the CPU also counts as progress
    uint64_t probed;     // The last result of actor_probe
    stall_timer_t timer;
} watched_thread_t;

//  Starts as all zeros. Everything that it points to must stay valid for as long as it is sampled.
typedef struct {
    watched_thread_t threads[WATCHDOG_THREADS_MAX];
    uint32_t count;
} watchdog_t;

//  Does nothing if the thread has neither `actor` nor `tasks`.
void
watchdog_add (watchdog_t *self, const watched_thread_t *thread);

//  Returns the milliseconds of the longest stall, or 0 if no thread is stuck. `names` gets all stuck threads
//  that fit, because one that holds a lock stops others too.
uint64_t
watchdog_sample (watchdog_t *self, uint64_t now, char *names, size_t room);

#endif
