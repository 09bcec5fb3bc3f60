//  pressure: see pressure.h.
//  SPDX-License-Identifier: MPL-2.0
#include "pressure.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "actors/base/inflight_replies.h"

#define S_LOOK_MS 100

//  Resident memory of the process; 0: unknown.
static uint64_t
s_resident (void)
{
    unsigned long long pages = 0;
    FILE *file = fopen ("/proc/self/statm", "re");
    if (file && fscanf (file, "%*u %llu", &pages) != 1)
        pages = 0;
    if (file)
        fclose (file);
    return pages * (uint64_t) sysconf (_SC_PAGESIZE);
}

static void
s_log (const pressure_watch_t *self, uint64_t resident)
{
    char bytes[24];
    snprintf (bytes, sizeof bytes, "%" PRIu64, resident);
    const char *pairs[] = { "resident_bytes", bytes, NULL };
    if (self->state == PRESSURE_NONE)
        self->logger.line (self->logger.arg, LOG_FN_INFO, "memory usage is back below memory.process", pairs);
    else
        self->logger.line (
            self->logger.arg, LOG_FN_WARNING,
            self->state == PRESSURE_FULL
                ? "memory.process reached: evicting entries or rejecting writes"
                : "memory.process exceeded: rejecting requests from clients with unread replies",
            pairs);
}

uint64_t
pressure_turn (pressure_watch_t *self, uint64_t now)
{
    if (!self->budgets || !budgets_bounded (self->budgets)) {
        if (self->state != PRESSURE_NONE) // A reload has removed the limit
            atomic_store (&inflight_replies_waiting ()->most, self->waiting);
        self->state = PRESSURE_NONE;
        return UINT64_MAX;
    }
    if (now < self->next_at)
        return self->next_at - now;
    self->next_at = now + S_LOOK_MS;
    uint64_t resident = s_resident ();
    pressure_t before = self->state;
    if (!resident || (self->state = budgets_process (self->budgets, resident, now)) == before)
        return S_LOOK_MS;
    *self->full += before == PRESSURE_NONE;
    atomic_store (&inflight_replies_waiting ()->most, self->state == PRESSURE_OVER ? 0 : self->waiting);
    s_log (self, resident);
    return S_LOOK_MS;
}
