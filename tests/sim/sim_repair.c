//  sim_repair: see sim_repair.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_repair.h"

#include <inttypes.h>
#include <stdio.h>

#include "protocol/slot.h"
#include "storage/replication/replica.h"

#define S_STEP 20000 // Microseconds
#define S_KEYS 4000
#define S_VALUE 500
#define S_LARGE_VALUE 500000
#define S_WRITES_PER_STEP 100
#define S_PATIENCE (60 * SIM_SECOND)
#define S_TICK 2000                       // Microseconds between the writes of a busy client
#define S_TICK_BYTES 60                   // About what a replica needs for one of them
#define S_MULTIPLE 3                      // For single writes, which a resync sends with their whole ranges
#define S_OVERHEAD (S_KEYS * S_VALUE / 8) // For digests, the other clients, and keys that share a range

typedef enum { S_FORMING, S_LOADING, S_AWAY, S_REPAIRING } phase_t;

//  Schedules run one after the other, so one state is enough.
static struct {
    phase_t phase;
    uint32_t written;
    uint32_t changes; // How many keys are still to be overwritten while the member is away
    uint32_t slot;    // Of the member that goes away
    uint64_t loaded_at, returns_at;
    uint64_t carried;                    // When the member went away
    uint64_t stored[SIM_PARTITIONS_MAX]; // Bytes
    uint64_t
        holders[SIM_PARTITIONS_MAX]; // A bit for each machine that has the data, or is counted as lacking it
    uint64_t missing;                // Bytes of single writes
    uint64_t rebuilt;                // Bytes of whole replicas
    bool may_restart[SIM_PARTITIONS_MAX]; // It has a learner, and a standby that is still electable
} s_state;

void
repair_plan (plan_t *plan, uint64_t seed)
{
    plan->expect = true;
    plan->slots_max = plan->slots;
    plan->quiet = UINT64_MAX; // Until the repair is judged
    plan->timing = (cluster_timing_t) {
        .lease = 1000, .detection = 1000, .forget = 15000, .era = 600000, .meet = 30000
    };
    plan->disks = plan->disks || choose_if (seed, "repair from disks", 0.7);
    plan->return_wait = plan->disks ? 10000 : 0;
    plan->without_disk = plan->later = plan->never = plan->slow_sync = 0;
    plan->full_disk = 0;
    plan->log_records = plan->log_bytes = plan->pace = 0;
    plan->move_bytes = choose_if (seed, "small batches", 0.5) ? choose_between (seed, "batch", 16000, 64000)
                                                              : 0;
}

//  Returns the key's partition.
static uint32_t
s_write (sim_t *sim, uint32_t number, size_t size)
{
    static char text[S_LARGE_VALUE];
    char name[24];
    (void) snprintf (name, sizeof name, "bulk%" PRIu32, number);
    (void) snprintf (text, sizeof text, "%020" PRIu64, sim->now);
    const bytes_t key = bytes_str (name);
    const value_t value = value_bytes (bytes_of (text, size));
    const uint32_t partition = slot_partition (slot_of_key (key), sim->plan.partitions);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_PUT, bytes_str ("bulk"), &key, &value, NULL);
    network_send_quietly (sim, check_newest (sim), partition, buf_bytes (&body));
    buf_clear (&body);
    return partition;
}

static bool
s_has_large_values (const sim_t *sim)
{
    return choose_if (sim->seed, "large values", 0.5);
}

static void
s_load (sim_t *sim)
{
    for (unsigned count = 0; count < S_WRITES_PER_STEP; count++)
        s_state.stored[s_write (sim, s_state.written++, S_VALUE)] += S_VALUE;
    if (s_state.written == S_KEYS && s_has_large_values (sim))
        for (uint32_t number = S_KEYS; number < S_KEYS + 4; number++)
            s_state.stored[s_write (sim, number, S_LARGE_VALUE)] += S_LARGE_VALUE;
    //  On a slow link, the writes need time to reach the primaries, and then the backups.
    uint64_t bytes = 2 * ((uint64_t) S_KEYS * S_VALUE + 4 * S_LARGE_VALUE);
    s_state.loaded_at = sim->now + (sim->plan.bandwidth ? bytes * SIM_SECOND / sim->plan.bandwidth : 0);
}

static uint64_t
s_carried (const sim_t *sim)
{
    return sim->network->carried[CHANNEL_DATA] + sim->network->carried[CHANNEL_MIGRATION];
}

static bool
s_is_at_rest (sim_t *sim)
{
    char why[300];
    return check_settled (sim, why, sizeof why) && !check_newest (sim)->moves_total;
}

//  A machine that gets a replica for the first time lacks all of it. It needs all of it again if the primary
//  dismisses its standby meanwhile, because that starts a new epoch.
static void
s_count_new_replicas (sim_t *sim, const view_t *view)
{
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        if (s_state.may_restart[partition] && part->learner && !part->electable)
            s_state.rebuilt += s_state.stored[partition];
        s_state.may_restart[partition] = part->learner && part->electable;
        for (unsigned at = 0; at <= part->reps_count; at++) {
            const process_t *holder = process_of (sim,
                                                  at < part->reps_count ? part->reps[at] : part->learner);
            if (!holder || !holder->alive || s_state.holders[partition] >> holder->slot & 1)
                continue;
            s_state.holders[partition] |= UINT64_C (1) << holder->slot;
            s_state.rebuilt += s_state.stored[partition];
        }
    }
}

static bool
s_has_all_replicas (sim_t *sim, const view_t *view)
{
    const member_t *member = view_member (view, sim->at[s_state.slot]->id);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view_live (view, &view->parts[partition]) < sim->plan.copies)
            return false;
    return member && member->status == MEMBER_UP && !view->moves_total;
}

//  A busy client keeps writing until the repair is over, so a learner never has everything at one instant.
static void
s_on_tick (sim_t *sim, event_t *event)
{
    const bytes_t key = bytes_str ("busy");
    const value_t one = value_int (1);
    const view_t *view = check_newest (sim);
    if (s_has_all_replicas (sim, view)) {
        event_free (event);
        return;
    }
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_INCR, bytes_str ("bulk"), &key, &one, NULL);
    //  The client's link would leave gaps between the writes.
    uint32_t partition = slot_partition (slot_of_key (key), view->partitions);
    process_t *primary = process_of (sim, view->parts[partition].primary);
    event_t *write = event_new (actor_on_item, buf_bytes (&body));
    write->kind = ITEM_CLIENT;
    write->process = primary->index;
    write->actor = partition % primary->actors_count;
    write->route = (route_t) { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
    sim_at (sim, sim->now, write);
    buf_clear (&body);
    s_state.missing += (uint64_t) S_TICK_BYTES * sim->plan.copies;
    sim_at (sim, sim->now + S_TICK, event);
}

//  Nothing is lost on these links, so the log has no reason to send anything twice.
static void
s_judge_load (sim_t *sim)
{
    uint64_t needed = 0, sent = sim->network->carried[CHANNEL_DATA];
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++)
        needed += s_state.stored[partition] * (sim->plan.copies - 1);
    TRACE (sim, "the log has sent %" PRIu64 " bytes for %" PRIu64, sent, needed);
    if (sent > needed * 3 / 2 + S_OVERHEAD)
        sim_fail (sim, "the log has sent %" PRIu64 " bytes to replicate %" PRIu64, sent, needed);
}

static void
s_take_member_away (sim_t *sim)
{
    chance_t chance = chance_named (sim->seed, "repair");
    process_t *victim = sim->at[chance_below (&chance, sim->plan.slots)];
    uint64_t absence = chance_between (&chance, 500000, 6 * SIM_SECOND);
    s_count_new_replicas (sim, check_newest (sim));
    s_state.slot = victim->slot;
    s_state.missing = s_state.rebuilt = 0;
    s_state.carried = s_carried (sim);
    s_state.changes = chance_below (&chance, 40);
    s_state.returns_at = sim->now + absence;
    TRACE (sim, "n%" PRIu32 " is away until %.3f", victim->slot, (double) s_state.returns_at / 1e6);
    if (sim->plan.ingredients & WITH (hiccup)) {
        victim->paused_until = s_state.returns_at;
        return;
    }
    process_kill (victim, absence);
    if (victim->disk && chance_of (&chance, 0.7))
        return;
    disk_destroy (&sim->disks[victim->slot]);
    victim->disk = NULL;
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++)
        s_state.holders[partition] &= ~(UINT64_C (1) << victim->slot);
}

//  The commit index on disk lags behind, and a learner fetches the entries beyond it again.
static uint64_t
s_uncommitted_bytes (const partition_t *part)
{
    uint64_t bytes = 0;
    for (uint64_t seq = part->commit + 1; seq > part->log.base && seq <= oplog_last (&part->log); seq++)
        bytes += oplog_entry (&part->log, seq).size;
    return bytes;
}

//  A snapshot with entries that its disk does not know to be committed is of no use to a learner.
static void
s_on_return (sim_t *sim, event_t *event)
{
    const process_t *process = sim->at[s_state.slot];
    for (uint32_t partition = 0; process->actors_count && partition < sim->plan.partitions; partition++) {
        storage_t *storage = process->actors[partition % process->actors_count].storage;
        const partition_t *part = replica_find (storage, partition);
        if (part->recovery->has_newer_entries)
            s_state.holders[partition] &= ~(UINT64_C (1) << process->slot);
        else if (replica_is (part, REPLICA_LOADED))
            s_state.rebuilt += s_uncommitted_bytes (part);
    }
    s_state.phase = S_REPAIRING;
    if (choose_if (sim->seed, "busy repair", 0.5))
        sim_at (sim, sim->now, event_new (s_on_tick, bytes_of (NULL, 0)));
    event_free (event);
}

static void
s_judge (sim_t *sim)
{
    uint64_t sent = s_carried (sim) - s_state.carried;
    uint64_t missing = s_state.rebuilt + s_state.missing;
    TRACE (sim, "the repair has sent %" PRIu64 " bytes, and %" PRIu64 " were missing", sent, missing);
    //  A range that differs is sent whole, and may happen to contain a large value.
    uint64_t overhead = S_OVERHEAD + (s_has_large_values (sim) ? S_LARGE_VALUE : 0);
    if (sent > s_state.rebuilt * 6 / 5 + S_MULTIPLE * s_state.missing + overhead)
        sim_fail (sim, "the repair has sent %" PRIu64 " bytes, although only %" PRIu64 " were missing", sent,
                  missing);
    sim->totals.repairs++;
    sim->plan.quiet = 0;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    if (s_state.phase >= S_AWAY)
        s_count_new_replicas (sim, check_newest (sim));
    if (s_state.phase == S_FORMING && s_is_at_rest (sim))
        s_state.phase = S_LOADING;
    else if (s_state.phase == S_LOADING && s_state.written < S_KEYS)
        s_load (sim);
    else if (s_state.phase == S_LOADING && sim->now > s_state.loaded_at + SIM_SECOND && clients_done (sim)
             && s_is_at_rest (sim)) {
        s_judge_load (sim);
        s_take_member_away (sim);
        s_state.phase = S_AWAY;
        sim_at (sim, s_state.returns_at + 1, event_new (s_on_return, bytes_of (NULL, 0)));
    } else if (s_state.phase == S_AWAY && s_state.changes && hash_mix (sim->now) % 8 == 0) {
        s_write (sim, (uint32_t) (hash_mix (sim->seed + s_state.changes--) % S_KEYS), S_VALUE);
        s_state.missing += (uint64_t) S_VALUE * sim->plan.copies;
    } else if (s_state.phase == S_REPAIRING && s_is_at_rest (sim)) {
        s_judge (sim);
        event_free (event);
        return;
    }
    if (sim->now > s_state.returns_at + S_PATIENCE)
        sim_fail (sim, "the repair does not end");
    sim_at (sim, sim->now + S_STEP, event);
}

void
repair_start (sim_t *sim)
{
    memset (&s_state, 0, sizeof s_state);
    sim->network->calm = sim->network->in_order = true;
    sim_at (sim, SIM_SECOND, event_new (s_on_step, bytes_of (NULL, 0)));
}
