//  footprint: see footprint.h.
//  SPDX-License-Identifier: MPL-2.0
#include "footprint.h"

#include "protocol/feature.h"
#include "cluster/view/sizes.h"
#include "protocol/companion_name.h"
#include "storage/ap/ap.h"
#include "storage/maps/kept_count.h"
#include "limits_impl.h"

#define S_INTERVAL_MS 50
#define S_STORES_PER_MS 2000 // With very many maps and partitions, measurements become less frequent
#define S_KEPT_PER_MS 20     // Each kept entry takes a lookup, so a large number is measured less often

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

//  Kept entries are never evicted.
static room_t
s_without_kept (room_t sum, room_t kept)
{
    return (room_t) { .entries = sum.entries - sooner (sum.entries, kept.entries),
                      .bytes = sum.bytes - sooner (sum.bytes, kept.bytes) };
}

room_t
footprint_evictable (storage_t *storage, uint32_t local)
{
    room_t sum = { 0, 0 };
    const map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++)
        if (map_store (map, local) && s_evicts (storage, map))
            s_add_map (storage, &sum, map, s_companion (storage, map), local);
    return s_without_kept (sum, storage->partitions[local].kept);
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
    return s_without_kept (sum, map->kept);
}

//  Returns the number of stores that it has visited.
static uint64_t
s_measure_partitions (storage_t *storage)
{
    uint64_t visited = storage->local_partitions;
    for (uint32_t local = 0; local < storage->local_partitions; local++)
        storage->partitions[local].evictable = (room_t) { 0, 0 };
    const map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++) {
        if (!s_evicts (storage, map))
            continue;
        const map_t *companion = s_companion (storage, map);
        for (uint32_t local = 0; local < storage->local_partitions; local++)
            s_add_map (storage, &storage->partitions[local].evictable, map, companion, local);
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
        uint32_t records = part->evictable.entries ? part->locks.lapses.count : 0;
        part->kept = records ? kept_room (storage, part, s_counts_kept) : (room_t) { 0, 0 };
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

static reduction_basis_t
s_measure_basis (const storage_t *storage)
{
    reduction_basis_t basis = { { 0, 0 }, { 0, 0 } };
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        const partition_t *part = &storage->partitions[local];
        if (!replica_is_in_sync (part)) {
            basis.unsynced.entries += storage->tallies[local].entries;
            basis.unsynced.bytes += storage->tallies[local].used_bytes;
        } else if (part->role == ROLE_PRIMARY || storage_level (storage) >= SIZES_LEVEL) {
            basis.reducible.entries += part->evictable.entries;
            basis.reducible.bytes += part->evictable.bytes;
        }
    }
    basis.unsynced.bytes = s_with_tables (&storage->pool, basis.unsynced.bytes);
    return basis;
}

static void
s_publish (_Atomic uint64_t *total, uint64_t before, uint64_t after)
{
    if (after != before)
        atomic_fetch_add (total, after - before);
}

void
footprint_measure (storage_t *storage, uint64_t now)
{
    footprint_t *self = &storage->limits->footprint;
    if (now < self->due_at)
        return;
    const footprint_t before = *self;
    *self = (footprint_t) { .due_at = now + S_INTERVAL_MS
                                      + s_measure_partitions (storage) / S_STORES_PER_MS };
    self->kept_due_at = now < before.kept_due_at ? before.kept_due_at
                                                 : now + s_measure_kept (storage) / S_KEPT_PER_MS;
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        partition_t *part = &storage->partitions[local];
        part->evictable = s_without_kept (part->evictable, part->kept);
        room_t *sum = part->primary.counted        ? &self->primaries
                      : part->role == ROLE_BACKUP  ? &self->backups
                      : part->role == ROLE_LEARNER ? &self->learners
                                                   : NULL;
        if (!sum)
            continue;
        sum->entries += part->evictable.entries;
        sum->bytes += part->evictable.bytes;
        self->primary_count += sum == &self->primaries;
        self->backup_count += sum == &self->backups;
    }
    self->published = self->primaries.bytes;
    if (storage_level (storage) >= SIZES_LEVEL)
        self->published += self->backups.bytes + self->learners.bytes;
    self->basis = s_measure_basis (storage);
    if (!storage->config.budgets)
        return;
    budget_pair_t *node = budgets_node (storage->config.budgets);
    s_publish (&node->bytes.evictable, before.published, self->published);
    s_publish (&node->entries.reducible, before.basis.reducible.entries, self->basis.reducible.entries);
    s_publish (&node->bytes.reducible, before.basis.reducible.bytes, self->basis.reducible.bytes);
    s_publish (&node->entries.unsynced, before.basis.unsynced.entries, self->basis.unsynced.entries);
    s_publish (&node->bytes.unsynced, before.basis.unsynced.bytes, self->basis.unsynced.bytes);
}

uint64_t
footprint_actor_evictable (const storage_t *storage)
{
    const footprint_t *self = &storage->limits->footprint;
    return self->primaries.bytes + self->backups.bytes + self->learners.bytes;
}

uint64_t
footprint_node_evictable (const storage_t *storage)
{
    budgets_t *budgets = storage->config.budgets;
    return budgets ? atomic_load (&budgets_node (budgets)->bytes.evictable)
                   : storage->limits->footprint.published;
}

reduction_basis_t
footprint_node_basis (const storage_t *storage)
{
    if (!storage->config.budgets)
        return storage->limits->footprint.basis;
    const budget_pair_t *node = budgets_node (storage->config.budgets);
    return (reduction_basis_t) {
        .reducible = { atomic_load (&node->entries.reducible), atomic_load (&node->bytes.reducible) },
        .unsynced = { atomic_load (&node->entries.unsynced), atomic_load (&node->bytes.unsynced) }
    };
}

//  Under memory.process, the limit in force stays just below what is used, so it would always seem to fit.
static uint64_t
s_reported_bytes (const struct limits *limits)
{
    if (!limits->bytes.share)
        return 0;
    return limits->fit == FIT_ENOUGH ? portion_most (&limits->bytes) : portion_capacity (&limits->bytes);
}

void
storage_encode_sizes (storage_t *self, uint64_t now, buf_t *out)
{
    footprint_measure (self, now);
    const struct ap *ap = self->ap;
    bool with_entries = storage_level (self) >= FEATURE_CLUSTER_SETTINGS;
    size_limit_t limit = { .bytes = s_reported_bytes (self->limits),
                           .entries = with_entries && self->limits->entries.share
                                          ? portion_most (&self->limits->entries)
                                          : 0 };
    sizes_encode_limit (limit, out);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        if (!replica_is_in_sync (part))
            continue;
        uint64_t used = self->tallies[local].used_bytes;
        uint64_t evictable = part->evictable.bytes < used ? part->evictable.bytes : used;
        uint64_t ap_bytes = ap ? s_with_tables (ap_pool (ap), ap_partition_bytes (ap, local)) : 0;
        partition_size_t size = { .bytes = s_with_tables (&self->pool, used) + ap_bytes,
                                  .kept = s_with_tables (&self->pool, used - evictable) + ap_bytes,
                                  .entries = with_entries ? self->tallies[local].entries : 0 };
        sizes_encode_partition (part->id, size, out);
    }
}
