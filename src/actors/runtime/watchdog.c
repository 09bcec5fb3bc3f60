//  watchdog: see watchdog.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watchdog.h"

void
watchdog_add (watchdog_t *self, const watched_thread_t *thread)
{
    assert (self->count < WATCHDOG_THREADS_MAX);
    if (thread->actor || thread->tasks)
        self->threads[self->count++] = *thread;
}

static uint64_t
s_read_counter (watched_thread_t *thread)
{
    for (size_t at = 0; at < sizeof thread->disk / sizeof *thread->disk; at++)
        if (thread->disk[at] && *thread->disk[at] % 2 == 1)
            return 0;
    if (!thread->actor)
        return *thread->tasks;
    thread->probed = actor_probe (thread->actor, thread->probed);
    return thread->has_long_steps ? stall_counter (actor_cpu_time (thread->actor), thread->probed % 2 == 1)
                                  : thread->probed;
}

uint64_t
watchdog_sample (watchdog_t *self, uint64_t now, char *names, size_t room)
{
    uint64_t longest = 0;
    size_t used = 0;
    names[0] = 0;
    for (watched_thread_t *thread = self->threads; thread < self->threads + self->count; thread++) {
        uint64_t stalled = stall_timer_sample (&thread->timer, s_read_counter (thread), now);
        bool stuck = stalled >= STALL_MS;
        if (thread->flags && stuck != ((*thread->flags & thread->flag) != 0))
            *thread->flags ^= thread->flag;
        if (!stuck)
            continue;
        longest = stalled > longest ? stalled : longest;
        if (used + strlen (thread->name) + 2 < room)
            used += (size_t) snprintf (names + used, room - used, "%s%s", used ? ", " : "", thread->name);
    }
    return longest;
}
