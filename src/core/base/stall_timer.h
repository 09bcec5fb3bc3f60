//  stall_timer: measures for how long pending work has made no progress. The work is represented by a
//  progress counter, which is odd while work is pending and changes whenever some of it is done. Disks,
//  threads and commits are all watched in this way.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STALL_TIMER_H_INCLUDED
#define STALL_TIMER_H_INCLUDED

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define STALL_MS 5000 // Work that makes no progress for this long is reported

//  Starts as all zeros.
typedef struct {
    uint64_t counter, sampled_at;
    uint64_t stalled; // The result of the last sample
} stall_timer_t;

//  Returns the milliseconds for which the counter has had the same odd value. Call it at least once a second.
uint64_t
stall_timer_sample (stall_timer_t *self, uint64_t counter, uint64_t now);

//  The progress counter for work that has reached a position, such as a commit index.
static inline uint64_t
stall_counter (uint64_t position, bool pending)
{
    return position << 1 | pending;
}

//  Call this when giving work to another thread. That thread cannot do it, because it may never wake up.
static inline void
stall_counter_expect (_Atomic uint64_t *counter)
{
    *counter |= 1;
}

//  The thread that does the work calls this after each step. pending: more work is waiting.
static inline void
stall_counter_advance (_Atomic uint64_t *counter, bool pending)
{
    uint64_t position = atomic_load_explicit (counter, memory_order_relaxed) >> 1;
    atomic_store_explicit (counter, stall_counter (position + 1, pending), memory_order_relaxed);
}

#endif
