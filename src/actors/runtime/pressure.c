//  pressure: see pressure.h.
//  SPDX-License-Identifier: MPL-2.0
#include "pressure.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "actors/base/inflight_replies.h"

#define S_LOOK_MS 100
#define S_INPUT_BYTES (UINT64_C (16) << 20) // Room for a few clients' windows, or for a large value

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

static void
s_limit_clients (const pressure_watch_t *self, bool is_over)
{
    waiting_t *waiting = inflight_replies_waiting ();
    uint64_t input = self->waiting < S_INPUT_BYTES ? self->waiting : S_INPUT_BYTES;
    atomic_store (&waiting->most_for_input, is_over ? input : 0);
    atomic_store (&waiting->most, is_over ? 0 : self->waiting);
}

uint64_t
pressure_turn (pressure_watch_t *self, uint64_t now)
{
    if (!self->budgets || !budgets_bounded (self->budgets)) {
        if (self->state != PRESSURE_NONE) // A reload has removed the limit
            s_limit_clients (self, false);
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
    s_limit_clients (self, self->state == PRESSURE_OVER);
    s_log (self, resident);
    return S_LOOK_MS;
}
