//  footprint: see footprint.h.
//  SPDX-License-Identifier: MPL-2.0
#include "footprint.h"

#include "cluster/view/sizes.h"
#include "protocol/companion_name.h"
#include "storage/ap/ap.h"
#include "storage/maps/kept_count.h"
#include "limits_impl.h"
#include "memory_plan.h"

#define S_INTERVAL_MS 50
#define S_STORES_PER_MS 2000 // With very many maps and partitions, measurements become less frequent
#define S_KEPT_PER_MS 20     // Each kept entry takes a lookup, so a large number is measured less often
#define S_DRIFT 16           // An actor reports again when its use has changed by this fraction of its share

static map_policy_t
s_policy (const storage_t *storage, const map_t *map)
{
    return (map_policy_t) (map->eviction ? map->eviction : &storage->limits->eviction)->policy;
}

static bool
s_evicts (const storage_t *storage, const map_t *map)
{
    return s_policy (storage, map) != MAP_POLICY_NONE && !is_companion (map_name (map));
}

static const map_t *
s_companion (storage_t *storage, const map_t *map)
{
    companion_name_t name;
    return map_find (storage, companion_name (map_name (map), &name));
}

//  Nodes do not show whether their collection has a TTL, so their memory is split by element count.
static uint64_t
s_expiring_node_bytes (const store_t *store, const store_t *nodes)
{
    if (!nodes || store->expiring_node_elements == 0)
        return 0;
    uint64_t bytes = nodes->used_bytes - sooner (nodes->used_bytes, store->queue_bytes + nodes->table_bytes);
    return (uint64_t) ((double) bytes * (double) store->expiring_node_elements
                       / (double) store->node_elements);
}

//  The nodes of collections are evicted with their heads, so the companion counts too, except for queues and
//  owned tables.
static void
s_add_map (const storage_t *storage, room_t *sum, const map_t *map, const map_t *companion, uint32_t local)
{
    const store_t *store = map_store (map, local);
    if (!store || store_entries (store) == 0)
        return;
    const store_t *nodes = companion ? map_store (companion, local) : NULL;
    if (s_policy (storage, map) == MAP_POLICY_VOLATILE_LRU) {
        sum->entries += store->expiring;
        sum->bytes += store->expiring_bytes + s_expiring_node_bytes (store, nodes);
        return;
    }
    uint64_t bytes = store->used_bytes + (nodes ? nodes->used_bytes - nodes->table_bytes : 0);
    sum->entries += store_entries (store);
    sum->bytes += bytes > store->queue_bytes ? bytes - store->queue_bytes : 0;
}

room_t
footprint_evictable (storage_t *storage, uint32_t local)
{
    room_t sum = { 0, 0 };
    const map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++)
        if (map_store (map, local) && s_evicts (storage, map))
            s_add_map (storage, &sum, map, s_companion (storage, map), local);
    return room_minus (sum, storage->partitions[local].memory->kept);
}

room_t
footprint_of_map (storage_t *storage, const map_t *map)
{
    room_t sum = { 0, 0 };
    if (!s_evicts (storage, map))
        return sum;
    const map_t *companion = s_companion (storage, map);
    for (uint32_t local = 0; local < storage->local_partitions; local++)
        s_add_map (storage, &sum, map, companion, local);
    return room_minus (sum, map->kept);
}

//  Returns the number of stores that it has visited.
static uint64_t
s_measure_partitions (storage_t *storage)
{
    uint64_t visited = storage->local_partitions + map_count (storage);
    storage->limits->footprint.has_queues = false;
    for (uint32_t local = 0; local < storage->local_partitions; local++)
        storage->partitions[local].memory->evictable = (room_t) { 0, 0 };
    const map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++) {
        if (!s_evicts (storage, map))
            continue;
        const map_t *companion = s_companion (storage, map);
        for (uint32_t local = 0; local < storage->local_partitions; local++) {
            struct partition_memory *memory = storage->partitions[local].memory;
            const store_t *store = memory->is_counted ? map_store (map, local) : NULL;
            storage->limits->footprint.has_queues |= store && store->queue_bytes;
            s_add_map (storage, &memory->evictable, map, companion, local);
        }
        visited += storage->local_partitions;
    }
    return visited;
}

//  Kept entries have no TTL, so volatile-lru has not counted them as evictable in the first place.
static bool
s_counts_kept (const storage_t *storage, const map_t *map)
{
    return s_evicts (storage, map) && s_policy (storage, map) != MAP_POLICY_VOLATILE_LRU;
}

//  Any write can turn a kept entry into an ordinary one, so there is no running total. Returns the number of
//  records that it has visited.
static uint64_t
s_measure_kept (storage_t *storage)
{
    uint64_t visited = 0;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++)
        map->kept = (room_t) { 0, 0 };
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        partition_t *part = &storage->partitions[local];
        uint32_t records = part->memory->evictable.entries ? part->locks.lapses.count : 0;
        part->memory->kept = records ? kept_room (storage, part, s_counts_kept) : (room_t) { 0, 0 };
        visited += records;
    }
    return visited;
}

//  Hash tables are not counted by partition, so they are charged in proportion to the entries' memory.
static uint64_t
s_with_tables (const pool_t *pool, uint64_t bytes)
{
    return bytes
               ? bytes + (uint64_t) ((double) bytes / (double) pool->used_bytes * (double) pool->index_bytes)
               : 0;
}

static bool
s_is_outdated (const partition_t *part)
{
    return !replica_is_in_sync (part) && !part->memory->is_growing;
}

static plan_group_t
s_group (const partition_t *part)
{
    if (part->role == ROLE_PRIMARY)
        return GROUP_PRIMARIES;
    return s_is_outdated (part) ? GROUP_NONE : GROUP_BACKUPS;
}

//  Sorts the replicas into the groups of the plan, and divides the actor's use into the parts of a report.
static void
s_add_up (storage_t *storage)
{
    footprint_t *self = &storage->limits->footprint;
    room_t evictable = { 0, 0 }, unsynced = { 0, 0 };
    self->evictable = 0;
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        const partition_t *part = &storage->partitions[local];
        struct partition_memory *memory = part->memory;
        memory->is_growing = memory->is_growing && part->role == ROLE_LEARNER;
        memory->evictable = room_minus (memory->evictable, memory->kept);
        memory->group = (uint8_t) s_group (part);
        self->evictable += part->role == ROLE_NONE ? 0 : memory->evictable.bytes;
        if (memory->group != GROUP_NONE)
            evictable = room_plus (evictable, memory->evictable);
        else if (s_is_outdated (part))
            unsynced = room_plus (
                unsynced, (room_t) { storage->tallies[local].entries, storage->tallies[local].used_bytes });
    }
    //  Nearly empty tables do not shrink any further.
    room_t reducible = { evictable.entries,
                         sooner (s_with_tables (&storage->pool, evictable.bytes), 2 * evictable.bytes) };
    unsynced.bytes = s_with_tables (&storage->pool, unsynced.bytes);
    room_t fixed = room_minus (self->usage, room_plus (reducible, unsynced));
    self->entries = (budget_report_t) { .reducible = reducible.entries,
                                        .fixed = fixed.entries,
                                        .unsynced = unsynced.entries,
                                        .evictable = evictable.entries };
    self->bytes = (budget_report_t) { .reducible = reducible.bytes,
                                      .fixed = fixed.bytes,
                                      .unsynced = unsynced.bytes,
                                      .evictable = evictable.bytes };
}

//  The average size of the evictable entries in all actors, if this one has `own`.
static double
s_average (const eviction_t *scope, room_t own)
{
    const account_t *entries = &scope->entries.account, *bytes = &scope->bytes.account;
    own.entries += BUDGET_TOTAL (entries->budget, evictable) - entries->report.evictable;
    own.bytes += BUDGET_TOTAL (bytes->budget, evictable) - bytes->report.evictable;
    return own.entries ? (double) own.bytes / (double) own.entries : 0;
}

static void
s_add_replica (budget_report_t *report, plan_group_t group, uint64_t weight)
{
    *(group == GROUP_PRIMARIES ? &report->primaries : &report->backups) += weight;
    ++*(group == GROUP_PRIMARIES ? &report->primary_count : &report->backup_count);
}

static void
s_weigh (storage_t *storage)
{
    footprint_t *self = &storage->limits->footprint;
    double average = s_average (limits_node (storage),
                                (room_t) { self->entries.evictable, self->bytes.evictable });
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        struct partition_memory *memory = storage->partitions[local].memory;
        if (memory->group == GROUP_NONE)
            continue;
        memory->weight = memory_plan_weight (memory->evictable.bytes, memory->evictable.entries, average);
        s_add_replica (&self->entries, memory->group, memory->evictable.entries);
        s_add_replica (&self->bytes, memory->group, memory->weight);
    }
}

static room_t
s_expiring (const eviction_t *scope)
{
    return scope->policy == MAP_POLICY_VOLATILE_LRU
               ? (room_t) { scope->all.expiring, scope->all.expiring_bytes }
               : (room_t) { 0, 0 };
}

static void
s_measure (storage_t *storage, uint64_t now)
{
    footprint_t *self = &storage->limits->footprint;
    eviction_t *node = limits_node (storage);
    self->earliest_at = now + s_measure_partitions (storage) / S_STORES_PER_MS;
    self->due_at = self->earliest_at + S_INTERVAL_MS;
    if (now >= self->kept_due_at)
        self->kept_due_at = now + s_measure_kept (storage) / S_KEPT_PER_MS;
    self->usage = limit_usage (storage, node);
    self->expiring = storage->pool.expiring;
    self->settings = storage->limits->settings;
    self->candidates = s_expiring (node);
    s_add_up (storage);
    s_weigh (storage);
    footprint_report (storage, node, now);
}

void
footprint_measure (storage_t *storage, uint64_t now)
{
    if (now >= storage->limits->footprint.due_at)
        s_measure (storage, now);
}

//  Without a limit, only what can be evicted is of interest.
static void
s_report (eviction_t *scope, limit_t *limit, budget_report_t report, uint64_t settings, uint64_t now)
{
    report.starved = limit->is_below_share && now < scope->pressed_until;
    report.reporters = 1;
    report.settings = settings;
    limit->reported_use = report.reducible + report.fixed + report.unsynced;
    account_report (&limit->account,
                    limit->account.share ? &report : &(budget_report_t) { .evictable = report.evictable });
}

//  Under volatile-lru, writes replace evictable entries with others, and must not borrow against entries that
//  are gone. The tallies show that between two measurements.
static budget_report_t
s_corrected (budget_report_t report, uint64_t measured, uint64_t current)
{
    uint64_t gone = sooner (measured - sooner (measured, current), report.evictable);
    report.evictable -= gone;
    report.reducible -= gone;
    report.fixed += gone;
    return report;
}

static budget_report_t
s_map_report (const storage_t *storage, uint64_t used, uint64_t evictable, uint64_t weight)
{
    return (budget_report_t) { .reducible = evictable,
                               .fixed = used - evictable,
                               .evictable = evictable,
                               .primaries = weight,
                               .primary_count = storage->limits->primaries };
}

void
footprint_report (storage_t *storage, eviction_t *scope, uint64_t now)
{
    const footprint_t *self = &storage->limits->footprint;
    room_t usage = limit_usage (storage, scope), own = s_expiring (scope);
    if (!scope->map) {
        s_report (scope, &scope->entries, s_corrected (self->entries, self->candidates.entries, own.entries),
                  self->settings, now);
        s_report (scope, &scope->bytes, s_corrected (self->bytes, self->candidates.bytes, own.bytes),
                  self->settings, now);
        return;
    }
    own = map_policy_evicts_all (scope->policy) ? usage : own;
    uint64_t weight = memory_plan_weight (own.bytes, own.entries, s_average (scope, own));
    s_report (scope, &scope->entries, s_map_report (storage, usage.entries, own.entries, own.entries),
              scope->policy, now);
    s_report (scope, &scope->bytes, s_map_report (storage, usage.bytes, own.bytes, weight), scope->policy,
              now);
}

bool
footprint_refresh (storage_t *storage, eviction_t *scope, uint64_t now)
{
    const footprint_t *self = &storage->limits->footprint;
    if (scope->map) {
        footprint_report (storage, scope, now);
        return true;
    }
    room_t usage = limit_usage (storage, scope);
    if (now < self->due_at && usage.entries == self->usage.entries && usage.bytes == self->usage.bytes
        && storage->pool.expiring == self->expiring && storage->limits->settings == self->settings)
        return true;
    if (now < self->earliest_at)
        return false;
    s_measure (storage, now);
    return true;
}

static bool
s_has_drifted (const limit_t *limit, uint64_t used)
{
    uint64_t step = limit->account.share / S_DRIFT;
    return limit->account.share && used + step - limit->reported_use > 2 * step;
}

void
footprint_follow (storage_t *storage, eviction_t *scope, room_t usage, uint64_t now)
{
    if (s_has_drifted (&scope->entries, usage.entries) || s_has_drifted (&scope->bytes, usage.bytes)
        || (!scope->map && storage->limits->settings != storage->limits->footprint.settings))
        footprint_refresh (storage, scope, now);
    else if (scope->policy == MAP_POLICY_VOLATILE_LRU)
        footprint_report (storage, scope, now);
}

uint64_t
footprint_actor_evictable (const storage_t *storage)
{
    return storage->limits->footprint.evictable;
}

uint64_t
footprint_node_evictable (const storage_t *storage)
{
    return BUDGET_TOTAL (limits_node (storage)->bytes.account.budget, evictable);
}

//  Under memory.process, the limit in force stays just below what is used, so it would always seem to fit.
static uint64_t
s_reported_bytes (const struct limits *limits)
{
    const account_t *account = &limits->eviction.bytes.account;
    if (!account->share)
        return 0;
    return limits->fit == FIT_ENOUGH ? account_limit (account) : account_capacity (account);
}

void
storage_encode_sizes (storage_t *self, uint64_t now, buf_t *out)
{
    footprint_measure (self, now);
    const struct ap *ap = self->ap;
    const account_t *entries = &limits_node (self)->entries.account;
    size_limit_t limit = { .bytes = s_reported_bytes (self->limits),
                           .entries = entries->share ? account_limit (entries) : 0 };
    sizes_encode_limit (limit, out);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        if (!replica_is_in_sync (part))
            continue;
        uint64_t used = self->tallies[local].used_bytes;
        uint64_t evictable = sooner (part->memory->evictable.bytes, used);
        uint64_t ap_bytes = ap ? s_with_tables (ap_pool (ap), ap_partition_bytes (ap, local)) : 0;
        partition_size_t size = { .bytes = s_with_tables (&self->pool, used) + ap_bytes,
                                  .kept = s_with_tables (&self->pool, used - evictable) + ap_bytes,
                                  .entries = self->tallies[local].entries };
        sizes_encode_partition (part->id, size, out);
    }
}
