//  sim_full: a cache that is always at the members' memory limits, beside everything else. The members have
//  unequal limits. After the faults the cluster must heal as usual, and each member must return to its limit.
//  The other checks see to it that only cached entries are evicted, and that all replicas agree on which.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "sim.h"
#include "storage/limits/storage_limits.h"
#include "protocol/slot.h"
#include "storage/limits/footprint.h"
#include "monitoring/statistics/stats.h"

#define S_MAP "cache"
#define S_STEP 50000 // Microseconds
#define S_WRITES 8   // Per step
#define S_VALUE 2000
#define S_LIMIT 200000 // Of the smallest members

uint64_t
full_side_limit (const process_t *process)
{
    return (uint64_t) S_LIMIT * (1 + process->slot % 3) / process->actors_count;
}

static bool
s_is_declared (const view_t *view)
{
    return view && view_map (view, bytes_str (S_MAP))->policy == MAP_POLICY_LRU;
}

static void
s_declare (sim_t *sim)
{
    process_t *via = process_at (sim, chance_below (&sim->chance.cache, sim->plan.slots));
    bytes_t words[] = { bytes_str ("map"), bytes_str (S_MAP), bytes_str ("policy"), bytes_str ("lru") };
    if (via && process_is_up (via))
        process_admin (via, words, 4);
}

static void
s_write (sim_t *sim, const view_t *view)
{
    static const char s_value[S_VALUE];
    char name[24];
    (void) snprintf (name, sizeof name, "page%" PRIu32, chance_below (&sim->chance.cache, 100000));
    const bytes_t key = bytes_str (name);
    const value_t value = value_bytes (bytes_of (s_value, chance_below (&sim->chance.cache, S_VALUE)));
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_PUT, bytes_str (S_MAP), &key, &value, NULL);
    network_send_quietly (sim, view, slot_partition (slot_of_key (key), view->partitions), buf_bytes (&body));
    buf_clear (&body);
}

void
full_side_report_sizes (process_t *process)
{
    for (uint32_t at = 0; at < process->actors_count; at++) {
        buf_t report = BUF_INIT;
        storage_encode_sizes (process->actors[at].storage, process_local (process), &report);
        cluster_set_sizes (process->cluster, at, buf_bytes (&report));
        buf_clear (&report);
    }
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    const view_t *view = check_newest (sim);
    if (!s_is_declared (view))
        s_declare (sim);
    for (unsigned count = 0; count < S_WRITES && sim->faults_on && s_is_declared (view); count++)
        s_write (sim, view);
    process_t *process = process_at (sim, chance_below (&sim->chance.cache, sim->plan.slots_max));
    if (process && process_is_up (process))
        full_side_report_sizes (process);
    sim_at (sim, sim->now + S_STEP, event);
}

void
full_side_start (sim_t *sim)
{
    if (sim->plan.full)
        sim_at (sim, 300000, event_new (s_on_step, bytes_of (NULL, 0)));
}

bool
full_side_settled (sim_t *sim, char *why, size_t size)
{
    uint64_t evicted = 0;
    for (uint32_t slot = 0; sim->plan.full && slot < sim->plan.slots_max; slot++) {
        process_t *process = process_at (sim, slot);
        for (uint32_t at = 0; process && at < process->actors_count; at++) {
            storage_t *storage = process->actors[at].storage;
            evicted += storage_stats (storage)->evicted;
            if (limits_bytes_left (storage) < 0) {
                (void) snprintf (why, size, "n%" PRIu32 " is %" PRId64 " bytes over its limit", slot,
                                 -limits_bytes_left (storage));
                return false;
            }
        }
    }
    sim->totals.evictions = evicted;
    return true;
}
