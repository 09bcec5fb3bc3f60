//  timer_heap: see timer_heap.h.
//  SPDX-License-Identifier: MPL-2.0
#include "timer_heap.h"

#include <string.h>

#include "mem.h"

#define S_ROOM_FIRST 8
#define S_ROOM_KEPT 64

//  A copy of each timer's time follows the pointers, so that comparisons need not visit the timers.
static uint64_t *
s_times (const timer_heap_t *self)
{
    return (uint64_t *) (void *) (self->timers + self->room);
}

bool
timer_heap_reserve (timer_heap_t *self, uint32_t timers)
{
    if (timers <= self->room)
        return true;
    uint32_t room = self->room ? self->room : S_ROOM_FIRST;
    while (room < timers)
        room *= 2;
    heap_timer_t **more = mem_resize (self->timers, room * (sizeof *more + sizeof (uint64_t)));
    if (!more)
        return false;
    memcpy (more + room, more + self->room, self->count * sizeof (uint64_t));
    self->timers = more;
    self->room = room;
    return true;
}

void
timer_heap_trim (timer_heap_t *self, uint32_t timers)
{
    if (self->room <= S_ROOM_KEPT || timers > self->room / 4)
        return;
    const uint64_t *times = s_times (self);
    self->room /= 2;
    memcpy (s_times (self), times, self->count * sizeof *times);
    heap_timer_t **fewer = mem_resize (self->timers, self->room * (sizeof *fewer + sizeof *times));
    if (fewer)
        self->timers = fewer;
}

static void
s_put (timer_heap_t *self, uint32_t place, heap_timer_t *timer, uint64_t at)
{
    self->timers[place - 1] = timer;
    s_times (self)[place - 1] = at;
    timer->place = place;
}

//  Moves a timer from a free place to where it belongs.
static void
s_sift (timer_heap_t *self, uint32_t place, heap_timer_t *timer, uint64_t at)
{
    const uint64_t *times = s_times (self);
    while (place > 1 && times[place / 2 - 1] > at) {
        s_put (self, place, self->timers[place / 2 - 1], times[place / 2 - 1]);
        place /= 2;
    }
    for (;;) {
        uint32_t child = place * 2;
        if (child < self->count && times[child] < times[child - 1])
            child++;
        if (child > self->count || times[child - 1] >= at)
            break;
        s_put (self, place, self->timers[child - 1], times[child - 1]);
        place = child;
    }
    s_put (self, place, timer, at);
}

void
timer_heap_set (timer_heap_t *self, heap_timer_t *timer, uint64_t at)
{
    timer->at = at;
    s_sift (self, timer->place ? timer->place : ++self->count, timer, at);
}

void
timer_heap_unset (timer_heap_t *self, heap_timer_t *timer)
{
    uint32_t place = timer->place;
    if (!place)
        return;
    timer->place = 0;
    heap_timer_t *last = self->timers[--self->count];
    if (last != timer)
        s_sift (self, place, last, s_times (self)[self->count]);
}
