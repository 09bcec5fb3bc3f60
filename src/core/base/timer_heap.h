//  timer_heap: timers in a min-heap. Each is a member of what it belongs to, and knows its place.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TIMER_HEAP_H_INCLUDED
#define TIMER_HEAP_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

typedef struct {
    uint64_t at;
    uint32_t place; // From 1; 0: not set
    uint32_t kind;  // For its owner
} heap_timer_t;

//  The earlier of two times.
static inline uint64_t
sooner (uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

//  All zero: empty. The first timer is the earliest.
typedef struct {
    heap_timer_t **timers;
    uint32_t room, count;
} timer_heap_t;

//  Reserves space for so many timers in total. False: out of memory.
bool
    timer_heap_reserve (timer_heap_t *self, uint32_t timers);
//  Returns memory if far more is reserved than this many timers need.
void
timer_heap_trim (timer_heap_t *self, uint32_t timers);
//  Sets or moves a timer; needs reserved space.
void
    timer_heap_set (timer_heap_t *self, heap_timer_t *timer, uint64_t at);
void
    timer_heap_unset (timer_heap_t *self, heap_timer_t *timer);

#endif
