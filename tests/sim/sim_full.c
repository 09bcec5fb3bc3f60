//  sim_full: a cache that keeps the members at their limits on bytes or on entries. In most schedules the
//  limits are lowered during the faults, by a reload or by a restart of all members.
//
//  The judge has a ceiling and a floor. After the faults, each member must return to its limit. And no member
//  holds a key twice, so there is never a reason to evict once all the data fits into the smallest member.
//  The other checks see to it that only cached entries are evicted, and that all replicas agree on which.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "sim.h"
#include "monitoring/statistics/stats.h"
#include "protocol/slot.h"
#include "storage/commit/intents.h"
#include "storage/limits/footprint.h"
#include "storage/maps/map.h"

#define S_MAP "cache"
#define S_STEP 50000    // Microseconds
#define S_WRITES 8      // Per step
#define S_FILL_STEPS 40 // A cache whose limits will be lowered fills up in this many steps
#define S_VALUE 2000    // The largest value under a limit on bytes
#define S_SMALL_VALUE 20
#define S_BYTES 200000 // The final limit of the smallest members

//  Members evict concurrently, so the data may shrink to half of the smallest limit. A learner without room
//  may ask for more: a partition then keeps only a quarter of the share of one of up to three actors.
#define S_FLOOR 2
#define S_REBUILD_FLOOR 16

struct full_side {
    bool counts_entries;
    bool is_unequal;     // Members have one, two or three times the limit
    uint64_t limit;      // In bytes or entries, after it has been lowered
    uint64_t factor;     // By which it is higher before that
    uint64_t lowered_at; // When the configuration files change
    uint64_t reload_gap; // Between the reloads of two members
    bool needs_restart;  // Members with disks are restarted together instead of reloaded
    bool keeps_writing;  // After `lowered_at`
    uint64_t peak;       // The most that all replicas of the cache have held
    bool has_rebuilt;    // There was a learner while the cache held much data
    uint64_t overrun;    // The most by which replicated writes have taken a member above its limit
    struct {
        const process_t *process;
        uint64_t sizes[SIM_PARTITIONS_MAX]; // Of its replicas in the last step; 0 unless they were in sync
        uint64_t overrun;
    } members[SIM_SLOTS_MAX];
};

//  ------------------------------------------------------------------------------------------------
//  Limits

static uint64_t
s_smallest_limit (const sim_t *sim)
{
    return sim->full->limit * (sim->now < sim->full->lowered_at ? sim->full->factor : 1);
}

static uint64_t
s_limit (const process_t *process)
{
    return s_smallest_limit (process->sim) * (process->sim->full->is_unequal ? 1 + process->slot % 3 : 1);
}

void
full_side_plan (sim_t *sim)
{
    static const uint64_t factors[] = { 1, 2, 4, 8 }, gaps[] = { 0, 0, 20000, 400000 };
    struct full_side *self = sim->full = calloc (1, sizeof *self);
    assert (self);
    uint64_t entries = config_value (sim, CONFIG_memory_entries);
    self->counts_entries = entries > 0;
    self->limit = entries ? entries : S_BYTES;
    self->is_unequal = choose_if (sim->seed, "unequal limits", 0.4);
    self->factor = factors[choose_below (sim->seed, "higher limits", self->is_unequal ? 3 : 4)];
    self->lowered_at = choose_between (sim->seed, "lower limits", 3 * SIM_SECOND, 6 * SIM_SECOND);
    self->reload_gap = gaps[choose_below (sim->seed, "time between reloads", 4)];
    self->needs_restart = self->factor > 1 && choose_if (sim->seed, "restart for limits", 0.5);
    self->keeps_writing = self->factor == 1 || choose_if (sim->seed, "busy cache", 0.5);
    TRACE (sim, "cache: %s limits of %" PRIu64 " %s, and %" PRIu64 " times as much until %.3f",
           self->is_unequal ? "unequal" : "equal", self->limit, entries ? "entries" : "bytes", self->factor,
           (double) self->lowered_at / 1e6);
}

static void
s_apply_limits (actor_t *actor)
{
    const process_t *process = actor->process;
    memory_limits_t limits = { .policy = MAP_POLICY_NONE };
    *(process->sim->full->counts_entries ? &limits.entries : &limits.bytes) = s_limit (process);
    budgets_set_limits (process->budgets, &limits);
    storage_set_limits (actor->storage, &limits);
    actor->limit = s_limit (process);
    actor->tick_at = 0;
}

void
full_side_configure (process_t *process, storage_config_t *config)
{
    if (process->sim->full && !process->budgets) {
        process->budgets = budgets_new ();
        assert (process->budgets);
    }
    config->budgets = process->budgets;
}

void
full_side_start_actor (actor_t *actor)
{
    if (actor->process->sim->full)
        s_apply_limits (actor);
}

//  A storage actor takes the new limits between two of its turns.
static void
s_reload (process_t *process)
{
    const sim_t *sim = process->sim;
    if (sim->now < sim->full->lowered_at + process->slot * sim->full->reload_gap)
        return;
    for (actor_t *actor = process->actors; actor < process->actors + process->actors_count; actor++)
        if (actor->limit != s_limit (process) && actor->stalled_until <= sim->now && !actor->turning) {
            TRACE (sim, "n%" PRIu32 " lowers the limit of actor %" PRIu32, process->slot, actor->index);
            s_apply_limits (actor);
        }
}

static void
s_lower_limits (sim_t *sim)
{
    if (sim->full->needs_restart && sim->faults_on && sim->now >= sim->full->lowered_at) {
        sim->full->needs_restart = false;
        nemesis_black_out (sim);
    }
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot) && process_is_up (process_at (sim, slot)))
            s_reload (process_at (sim, slot));
}

//  ------------------------------------------------------------------------------------------------
//  The floor

static uint64_t
s_in_unit (const sim_t *sim, uint64_t entries, uint64_t bytes)
{
    return sim->full->counts_entries ? entries : bytes;
}

static uint64_t
s_used (const process_t *process)
{
    uint64_t used = 0;
    for (uint32_t at = 0; at < process->actors_count; at++) {
        storage_t *storage = process->actors[at].storage;
        const stats_t *stats = storage_stats (storage);
        //  The records of transactions do not count toward the limits.
        uint64_t records = storage->intents ? storage->intents->tally.entries : 0;
        used += s_in_unit (process->sim, stats->entries - records,
                           stats->used_bytes + stats->index_bytes - storage->pool.transient_bytes);
    }
    return used;
}

static storage_t *
s_storage (const process_t *process, uint32_t partition)
{
    return process->actors[partition % process->actors_count].storage;
}

static uint64_t
s_size (const process_t *process, uint32_t partition)
{
    const store_tally_t *tally = &s_storage (process, partition)->tallies[partition / process->actors_count];
    return s_in_unit (process->sim, tally->entries, tally->used_bytes);
}

//  Finds out how much of a member's excess is due to writes, and not to a lower limit or a new replica.
static void
s_note_overrun (const process_t *process)
{
    struct full_side *self = process->sim->full;
    uint64_t *sizes = self->members[process->slot].sizes, *overrun = &self->members[process->slot].overrun;
    bool is_known = self->members[process->slot].process == process;
    self->members[process->slot].process = process;
    for (uint32_t partition = 0; partition < process->sim->plan.partitions; partition++) {
        bool is_in_sync = replica_is_in_sync (replica_find (s_storage (process, partition), partition));
        uint64_t size = is_in_sync ? s_size (process, partition) : 0;
        if (is_known && sizes[partition] && size > sizes[partition])
            *overrun += size - sizes[partition];
        sizes[partition] = size;
    }
    *overrun = MIN (*overrun, MAX (s_used (process), s_limit (process)) - s_limit (process));
    self->overrun = MAX (self->overrun, *overrun);
}

//  Adds the partition's data of all maps in its largest replica, and its cached data in the smallest one.
//  Returns false unless it has a primary, because replicas that have just started may lack data.
static bool
s_measure (sim_t *sim, const part_t *part, uint32_t partition, uint64_t *stored, uint64_t *cached)
{
    uint64_t most = 0, least = UINT64_MAX;
    bool has_primary = false, has_committed = false;
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        const process_t *process = process_of (sim, part->reps[rep]);
        if (!process || !process->alive)
            continue;
        storage_t *storage = s_storage (process, partition);
        const store_t *store = map_find_store (storage, replica_find (storage, partition), bytes_str (S_MAP));
        partition_state_t state = storage_partition_state (storage, partition);
        has_primary |= state.role == ROLE_PRIMARY && state.epoch == part->epoch;
        //  A primary executes writes before they are committed, and a crash may undo them.
        has_committed |= state.role == ROLE_BACKUP || state.commit == state.last;
        most = MAX (most, s_size (process, partition));
        least = MIN (least, store ? s_in_unit (sim, store_entries (store), store->used_bytes) : 0);
    }
    *stored += most;
    *cached += has_committed ? least : 0;
    return has_primary;
}

static void
s_check_floor (sim_t *sim, const view_t *view)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot) && process_at (sim, slot)->actors_count)
            s_note_overrun (process_at (sim, slot));
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        sim->full->has_rebuilt |= view->parts[partition].learner && sim->full->peak > sim->full->limit / 2;
    uint64_t stored = 0, cached = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (!s_measure (sim, &view->parts[partition], partition, &stored, &cached))
            return;
    sim->full->peak = MAX (sim->full->peak, cached);
    if (sim->trace > 1)
        sim_say (sim, "cache: %" PRIu64 " of %" PRIu64 " are cached", cached, stored);
    //  A backup accepts every write, so the members that hold a partition may all evict for the same ones.
    uint64_t spare = (sim->plan.copies - 1) * sim->full->overrun;
    uint64_t fits = MIN (sim->full->peak, s_smallest_limit (sim));
    if (stored + spare < fits / (sim->full->has_rebuilt ? S_REBUILD_FLOOR : S_FLOOR))
        sim_fail (sim, "cache: evictions have left %" PRIu64 " of %" PRIu64 " %s under a limit of %" PRIu64,
                  stored, sim->full->peak, sim->full->counts_entries ? "entries" : "bytes",
                  s_smallest_limit (sim));
}

//  ------------------------------------------------------------------------------------------------
//  The workload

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

static uint64_t
s_writes_per_step (const sim_t *sim)
{
    const struct full_side *self = sim->full;
    if (sim->now >= self->lowered_at)
        return self->keeps_writing && sim->faults_on ? S_WRITES : 0;
    uint64_t capacity = s_smallest_limit (sim) * sim->plan.slots / sim->plan.copies;
    return MAX (S_WRITES, capacity / s_in_unit (sim, 1, S_VALUE / 2) / S_FILL_STEPS);
}

static void
s_write (sim_t *sim, const view_t *view)
{
    static const char s_value[S_VALUE];
    buf_t bodies[SIM_PARTITIONS_MAX] = { BUF_INIT };
    for (uint64_t id = s_writes_per_step (sim); id > 0; id--) {
        char name[24];
        (void) snprintf (name, sizeof name, "page%" PRIu32, chance_below (&sim->chance.cache, 100000));
        const bytes_t key = bytes_str (name);
        uint32_t size = chance_below (&sim->chance.cache, (uint32_t) s_in_unit (sim, S_SMALL_VALUE, S_VALUE));
        const value_t value = value_bytes (bytes_of (s_value, size));
        buf_t *body = &bodies[slot_partition (slot_of_key (key), view->partitions)];
        if (!body->size)
            wire_begin (body);
        wire_request (body, id, OP_PUT, bytes_str (S_MAP), &key, &value, NULL);
    }
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        if (bodies[partition].size && view->parts[partition].primary)
            network_send_quietly (sim, view, partition, buf_bytes (&bodies[partition]));
        buf_clear (&bodies[partition]);
    }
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
    if (s_is_declared (view)) {
        s_check_floor (sim, view);
        s_write (sim, view);
    } else
        s_declare (sim);
    s_lower_limits (sim);
    process_t *process = process_at (sim, chance_below (&sim->chance.cache, sim->plan.slots_max));
    if (process && process_is_up (process))
        full_side_report_sizes (process);
    sim_at (sim, sim->now + S_STEP, event);
}

void
full_side_start (sim_t *sim)
{
    if (sim->full)
        sim_at (sim, 300000, event_new (s_on_step, bytes_of (NULL, 0)));
}

//  ------------------------------------------------------------------------------------------------
//  The ceiling

bool
full_side_settled (sim_t *sim, char *why, size_t size)
{
    uint64_t evicted = 0;
    for (uint32_t slot = 0; sim->full && slot < sim->plan.slots_max; slot++) {
        const process_t *process = process_at (sim, slot);
        for (uint32_t at = 0; process && at < process->actors_count; at++)
            evicted += storage_stats (process->actors[at].storage)->evicted;
        if (process && s_used (process) > s_limit (process)) {
            (void) snprintf (why, size, "n%" PRIu32 " uses %" PRIu64 " of its limit of %" PRIu64, slot,
                             s_used (process), s_limit (process));
            return false;
        }
    }
    sim->totals.evictions = evicted;
    return true;
}
