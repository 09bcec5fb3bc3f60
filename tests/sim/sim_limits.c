//  sim_limits: see sim_limits.h. The usual invariants judge the result: all replicas must become equal, and
//  the cluster must heal.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_limits.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "storage/maps/storage_state.h"
#include "protocol/slot.h"
#include "storage/replication/replica.h"

#define S_STEP 400000 // Microseconds
#define S_KEYS 2
#define S_KEY_LOW 1000
#define S_KEY_HIGH 2000
#define S_VALUE_LOW 310000   // The values of the other clients fit
#define S_VALUE_HIGH 1700000 // This exceeds the low limit by more than the slack of a log entry
#define S_VIEW_FAILURE_CHANCE 0.3
#define S_VIEW_ALLOCATIONS 16 // About as many as a view needs that promotes a replica
#define S_FAILURE_CHANCE 0.02

void
limits_side_configure (const process_t *process, storage_config_t *config)
{
    const sim_t *sim = process->sim;
    if (!sim->plan.limits && !sim->plan.allocations)
        return;
    bool is_low = sim->plan.limits && hash_mix (sim->seed * 1000 + process->index) % 2;
    config->key_max = is_low ? S_KEY_LOW : S_KEY_HIGH;
    config->value_max = is_low ? S_VALUE_LOW : S_VALUE_HIGH;
}

//  Stores a value of that size, or deletes the key if the size is 0. Returns the key's partition.
static uint32_t
s_write (sim_t *sim, bytes_t key, size_t size)
{
    static char s_value[S_VALUE_HIGH];
    const view_t *view = check_newest (sim);
    const value_t value = size ? value_bytes (bytes_of (s_value, size)) : value_nil ();
    uint32_t partition = slot_partition (slot_of_key (key), view->partitions);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, size ? OP_PUT : OP_DEL, bytes_str ("large"), &key, &value, NULL);
    network_send_quietly (sim, view, partition, buf_bytes (&body));
    buf_clear (&body);
    return partition;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    if (check_newest (sim) && sim->faults_on) {
        char key[S_KEY_HIGH];
        memset (key, 'a' + (int) chance_below (&sim->chance.limits, S_KEYS), sizeof key);
        size_t size = chance_between (&sim->chance.limits, S_VALUE_HIGH / 2, S_VALUE_HIGH);
        s_write (sim, bytes_of (key, sizeof key), chance_of (&sim->chance.limits, 0.2) ? 0 : size);
    }
    sim_at (sim, sim->now + S_STEP, event);
}

void
limits_side_start (sim_t *sim)
{
    if (sim->plan.limits || sim->plan.allocations)
        sim_at (sim, SIM_SECOND, event_new (s_on_step, bytes_of (NULL, 0)));
}

//  ------------------------------------------------------------------------------------------------
//  Failed allocations

static uint64_t s_first_failure; // As for mem_fail_at; 0: there is no shortage
static bool s_must_discard;      // Allocations fail at a replica that has acknowledged part of a large entry
static const storage_t *s_short; // That replica, during a shortage

//  Returns the replica that is collecting the parts of a large entry, or nullptr.
static const replica_following_t *
s_collector (const storage_t *storage)
{
    for (uint32_t local = 0; local < storage->local_partitions; local++)
        if (storage->partitions[local].following->partial.size)
            return storage->partitions[local].following;
    return nullptr;
}

void
limits_side_begin_shortage (const actor_t *actor)
{
    sim_t *sim = actor->process->sim;
    const replica_following_t *collector = s_must_discard ? s_collector (actor->storage) : nullptr;
    s_short = collector && collector->acked_at > collector->partial_at ? actor->storage : nullptr;
    if (s_short)
        s_first_failure = 1;
    else if (sim->plan.allocations && sim->faults_on && chance_of (&sim->chance.limits, S_FAILURE_CHANCE))
        s_first_failure = chance_between (&sim->chance.limits, 1, 3);
    if (s_first_failure)
        mem_fail_at (s_first_failure);
}

void
limits_side_begin_view_shortage (sim_t *sim)
{
    if (sim->plan.allocations && sim->faults_on && chance_of (&sim->chance.limits, S_VIEW_FAILURE_CHANCE)) {
        s_first_failure = chance_between (&sim->chance.limits, 1, S_VIEW_ALLOCATIONS);
        mem_fail_at (s_first_failure);
    }
}

void
limits_side_end_shortage (sim_t *sim)
{
    if (!s_first_failure)
        return;
    bool has_failed = mem_count () >= s_first_failure;
    sim->totals.failed_allocations += has_failed;
    if (s_short && has_failed && !s_collector (s_short))
        s_must_discard = false;
    s_short = nullptr;
    s_first_failure = 0;
    mem_fail_at (0);
}

//  ------------------------------------------------------------------------------------------------
//  Scenarios. A stalled backup is replaced in the end, so a schedule would not notice these faults.

//  Only the primary has the high limit, unless `all_are_high` is set.
static void
s_expect_large_commit (sim_t *sim, bool all_are_high, char *why, size_t size)
{
    uint32_t partition = s_write (sim, bytes_str ("video"), S_VALUE_HIGH);
    const part_t row = check_newest (sim)->parts[partition];
    const process_t *owner = process_of (sim, row.primary);
    storage_t *primary = owner->actors[partition % owner->actors_count].storage;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        const process_t *process = sim->at[slot];
        storage_t *storage = process->actors[partition % process->actors_count].storage;
        storage->config.value_max = all_are_high || storage == primary ? S_VALUE_HIGH : S_VALUE_LOW;
    }
    const partition_t *part = replica_find (primary, partition);
    uint64_t before = part->commit;
    quiet_run (sim, sim->now + SIM_SECOND);
    if (sim->failed)
        snprintf (why, size, "%s", sim->why);
    else if (check_newest (sim)->parts[partition].epoch != row.epoch || part->commit == before)
        snprintf (why, size, "a large value has stalled partition %" PRIu32, partition);
}

void
scenario_accepted_entry (sim_t *sim, char *why, size_t size)
{
    s_expect_large_commit (sim, false, why, size);
}

void
scenario_part_withdrawn (sim_t *sim, char *why, size_t size)
{
    s_must_discard = true;
    for (unsigned attempt = 0; attempt < 20 && s_must_discard && !why[0]; attempt++)
        s_expect_large_commit (sim, true, why, size); // All parts may arrive before the first is acknowledged
    if (s_must_discard)
        snprintf (why, size, "no replica has discarded its parts");
    s_must_discard = false;
}
