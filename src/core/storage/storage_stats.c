//  storage_stats: counters, and the tables about maps, partitions, keys and slow requests (stats_table.def).
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "base/mem.h"
#include "base/text/utf8.h"
#include "data/collections/collection.h"
#include "data/collections/unswept_hash.h"
#include "storage/companions/draft.h"
#include "storage/limits/metadata_memory.h"
#include "storage/limits/footprint.h"
#include "storage/limits/storage_limits.h"
#include "storage/operations/ap_execute.h"
#include "storage/queues/queue_tracker.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"
#include "data/locks/keep_record.h"
#include "storage/requests/lapse_log.h"
#include "holder_report.h"
#include "housekeeping_impl.h"

#define S_STORES_MAX 16384 // Approximate number of stores examined for one page of maps

op_stats_t *
storage_census (storage_t *self)
{
    return self->op_stats;
}

alarms_t *
storage_alarms (storage_t *self)
{
    return &self->alarms;
}

stats_t *
storage_counters (storage_t *self)
{
    return self->stats;
}

const stats_t *
storage_stats (storage_t *self)
{
    stats_t *stats = self->stats;
    const pool_t *pool = &self->pool;
    stats->entries = pool->entries;
    stats->expiring = pool->expiring;
    stats->data_bytes = pool->data_bytes;
    stats->used_bytes = pool->used_bytes;
    stats->index_bytes = pool->index_bytes;
    stats->retired_bytes = reclaim_waiting (pool->reclaim) + pool->lazy_bytes;
    stats->reserved_bytes = slab_reserved (pool->heap) + slab_reserved (pool->tables) + pool->index_bytes
                            - slab_used (pool->tables);
    stats->maps = map_count (self);
    stats->maps_configured = self->cluster.view ? self->cluster.view->maps_count : 0;
    stats->capacity_bytes = self->config.memory_limit;
    stats->capacity_entries = self->config.entries_limit;
    stats->evicting = map_policy_evicts_all (limits_policy (self));
    stats->evicting_volatile = limits_policy (self) == MAP_POLICY_VOLATILE_LRU;
    stats->evictable_bytes = footprint_actor_evictable (self);
    stats->rehashes = pool->rehashes;
    if (self->ap) {
        ap_stats_t ap = ap_stats (self->ap);
        stats->ap_entries = ap.entries;
        stats->ap_tombstones = ap.tombstones;
        stats->ap_bytes = ap.bytes;
        stats->ap_lost = ap.lost;
        stats->ap_merged = ap.merged;
        stats->ap_refused = ap.refused;
        stats->ap_repaired = ap.repaired;
        stats->ap_repairs = ap.repairs;
    }
    stats->sessions = stats->log_bytes = stats->locks = stats->lock_waiters = stats->lock_floors =
        stats->election_reserve_bytes = 0;
    stats->history_changes = self->histories.records;
    stats->history_bytes = self->histories.bytes;
    stats->histories = self->histories.count;
    stats->histories_ended = self->histories.ended;
    stats->history_dropped = self->histories.dropped;
    parking_report (self, stats);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        stats->log_bytes += oplog_size (&part->log);
        if (replica_state_is_leftover (part->state))
            continue;
        stats->sessions += part->sessions.count;
        stats->locks += part->locks.held;
        stats->lock_waiters += part->locks.waiters;
        stats->lock_floors += part->locks.floors;
        stats->election_reserve_bytes += part->locks.reserved;
    }
    metadata_bytes_t metadata = metadata_measure (self);
    stats->lock_bytes = metadata.locks;
    stats->fence_bytes = metadata.fences;
    stats->session_bytes = metadata.sessions;
    table_limits_report (self, stats);
    stats->allowance_bytes = metadata.allowance;
    //  Local readers count for the node; the first actor reports them
    stats->local_reads = self->epochs && self->config.index == 0 ? epochs_reads (self->epochs) : 0;
    return stats;
}

static cell_t
s_number (uint64_t number)
{
    return (cell_t) { .number = number };
}

static cell_t
s_text (const char *text)
{
    return (cell_t) { .bytes = bytes_str (text) };
}

//  Reads a map's name from a record that may be malformed.
static cell_t
s_name (bytes_t name)
{
    return (cell_t) { .bytes = utf8_is_valid (name) ? name : bytes_of (NULL, 0) };
}

static cell_t
s_op (unsigned op)
{
    const char *name = op_info (op)->name;
    return s_text (name ? name : "unknown");
}

//  ------------------------------------------------------------------------------------------------
//  Operations

static bool
s_operations (storage_t *self, stats_table_t *table)
{
    for (unsigned op = 0; op < OP_LIMIT; op++) {
        const op_stats_op_t *counts = &self->op_stats->ops[op];
        if (counts->records == 0)
            continue;
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = { [CELL_operations_op] = s_op (op),
                                                  [CELL_operations_records] = s_number (counts->records),
                                                  [CELL_operations_failed] = s_number (counts->failed),
                                                  [CELL_operations_bytes_in] = s_number (counts->bytes_in),
                                                  [CELL_operations_bytes_out] = s_number (counts->bytes_out),
                                                  [CELL_operations_time_ns] = s_number (counts->time) };
        if (!stats_table_add (table, cells))
            return false;
    }
    return true;
}

static bool
s_latency (storage_t *self, stats_table_t *table)
{
    for (unsigned op = 0; op < OP_LIMIT; op++) {
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = { [CELL_latency_op] = s_op (op) };
        cells[CELL_latency_execute].histogram = self->op_stats->execute[op];
        cells[CELL_latency_answer].histogram = self->op_stats->answer[op];
        if (self->op_stats->execute[op] && !stats_table_add (table, cells))
            return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Maps

//  A map on a page: of this storage, or in ap mode.
typedef struct {
    bytes_t name;
    map_t *map;      // NULL: in ap mode
    uint32_t number; // Its number there
} s_map_t;

//  Inserts the map into the sorted list of the first `most` names. Returns true if a map did not fit.
static bool
s_rank (s_map_t *maps, uint32_t *count, uint32_t most, s_map_t map)
{
    bool full = *count == most;
    if (full && bytes_compare (map.name, maps[most - 1].name) >= 0)
        return true;
    uint32_t low = 0, high = *count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (bytes_compare (maps[middle].name, map.name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    uint32_t kept = full ? *count - 1 : *count;
    memmove (maps + low + 1, maps + low, (kept - low) * sizeof (s_map_t));
    maps[low] = map;
    *count = kept + 1;
    return full;
}

static void
s_counts (cell_t *cells, const map_counts_t *counts)
{
    cells[CELL_maps_get_hits].number = counts->get_hits;
    cells[CELL_maps_get_misses].number = counts->get_misses;
    cells[CELL_maps_puts].number = counts->puts;
    cells[CELL_maps_del_hits].number = counts->del_hits;
    cells[CELL_maps_del_misses].number = counts->del_misses;
    cells[CELL_maps_expired].number = counts->expired;
    cells[CELL_maps_evicted].number = counts->evicted;
}

static bool
s_add_map (storage_t *self, stats_table_t *table, const s_map_t *one)
{
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
        [CELL_maps_map] = { .bytes = one->name }, [CELL_maps_mode] = s_text (one->map ? "cp" : "ap")
    };
    if (!one->map) {
        ap_map_info_t info = ap_map_info (self->ap, one->number);
        s_counts (cells, &info.counts);
        cells[CELL_maps_entries].number = info.entries;
        cells[CELL_maps_copies].number = info.copies;
        cells[CELL_maps_data_bytes].number = info.data_bytes;
        cells[CELL_maps_used_bytes].number = info.used_bytes;
        return stats_table_add (table, cells);
    }
    companion_name_t name;
    const map_t *companion = map_find (self, companion_name (one->name, &name));
    s_counts (cells, one->map->counts);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const store_t *store = map_store (one->map, local),
                      *nodes = companion ? map_store (companion, local) : NULL;
        bool primary = self->partitions[local].role == ROLE_PRIMARY;
        cells[CELL_maps_used_bytes].number += nodes ? nodes->used_bytes : 0;
        cells[CELL_maps_data_bytes].number += nodes && primary ? nodes->data_bytes : 0;
        if (!store)
            continue;
        cells[primary ? CELL_maps_entries : CELL_maps_copies].number += store_entries (store);
        cells[CELL_maps_used_bytes].number += store->used_bytes;
        cells[CELL_maps_data_bytes].number += primary ? store->data_bytes : 0;
        cells[CELL_maps_expiring].number += primary ? store->expiring : 0;
    }
    return stats_table_add (table, cells);
}

static bool
s_maps (storage_t *self, stats_table_t *table, const stats_request_t *report)
{
    uint32_t most = report->most && report->most < stats_table_info (TABLE_maps).most
                        ? report->most
                        : stats_table_info (TABLE_maps).most;
    uint32_t affordable = S_STORES_MAX / (self->local_partitions + 1) + 1, count = 0;
    most = most < affordable ? most : affordable;
    s_map_t *maps = mem_alloc ((most + 1) * sizeof (s_map_t));
    if (!maps)
        return false;
    bool more = false, added = true;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)); number++)
        if (bytes_compare (map_name (map), report->after) > 0 && !is_companion (map_name (map)))
            more |= s_rank (maps, &count, most, (s_map_t) { map_name (map), map, number });
    const ap_t *ap = self->ap;
    for (uint32_t number = 0; ap && number < ap_map_count (ap); number++)
        if (bytes_compare (ap_map_name (ap, number), report->after) > 0)
            more |= s_rank (maps, &count, most, (s_map_t) { ap_map_name (ap, number), NULL, number });
    for (uint32_t at = 0; at < count && added; at++)
        added = s_add_map (self, table, &maps[at]);
    mem_free (maps);
    if (more)
        stats_table_more (table);
    return added;
}

//  ------------------------------------------------------------------------------------------------
//  Partitions

static bool
s_partitions (storage_t *self, stats_table_t *table, const stats_request_t *report)
{
    static const char *const roles[] = { "none", "primary", "backup", "learner" };
    uint32_t most = report->most && report->most < stats_table_info (TABLE_partitions).most
                        ? report->most
                        : stats_table_info (TABLE_partitions).most;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        const store_tally_t *tally = &self->tallies[local];
        bool in_use = part->role != ROLE_NONE || tally->entries || part->reads || part->writes;
        if (part->id < report->first || !in_use)
            continue;
        if (most-- == 0) {
            stats_table_more (table);
            return true;
        }
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
            [CELL_partitions_partition] = s_number (part->id),
            [CELL_partitions_role] = s_text (part->role <= ROLE_LEARNER ? roles[part->role] : "?"),
            [CELL_partitions_epoch] = s_number (part->epoch),
            [CELL_partitions_entries] = s_number (tally->entries),
            [CELL_partitions_data_bytes] = s_number (tally->data_bytes),
            [CELL_partitions_used_bytes] = s_number (tally->used_bytes),
            [CELL_partitions_reads] = s_number (part->reads),
            [CELL_partitions_writes] = s_number (part->writes),
            [CELL_partitions_log_bytes] = s_number (oplog_size (&part->log)),
            [CELL_partitions_waiting] = s_number (part->waits.count),
            [CELL_partitions_sessions] = s_number (part->sessions.count)
        };
        if (!stats_table_add (table, cells))
            return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Keys

//  The part of a hash that may be published: enough to tell keys apart, too little to construct collisions.
static uint64_t
s_tag (uint64_t hash)
{
    return (hash * 0x9e3779b97f4a7c15) >> 48;
}

static bool
s_hot (storage_t *self, stats_table_t *table, uint64_t now)
{
    uint32_t most = HOT_ROOM;
    double scale = self->op_stats->config.sampling;
    hot_keys_key_t *keys = mem_alloc (most * sizeof (hot_keys_key_t));
    if (!keys)
        return false;
    uint32_t count = hot_keys_list (self->op_stats->hot, keys, most, now);
    bool added = true;
    for (uint32_t at = 0; at < count && added; at++) {
        const hot_keys_key_t *key = &keys[at];
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
            [CELL_hot_map] = s_name (key->map),
            [CELL_hot_key] = { .bytes = key->key },
            [CELL_hot_key_size] = s_number (key->key_size),
            [CELL_hot_tag] = s_number (s_tag (key->hash)),
            [CELL_hot_per_s] = s_number ((uint64_t) (key->rate * scale)),
            [CELL_hot_error] = s_number ((uint64_t) (key->error * scale)),
            [CELL_hot_writes] = s_number ((uint64_t) (key->writes * scale))
        };
        added = stats_table_add (table, cells);
    }
    mem_free (keys);
    return added;
}

//  Finds an entry by its hash in the index.
typedef struct {
    uint64_t hash, key_size;
    entry_t *entry;
} s_search_t;

static void
s_search_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_search_t *search = arg;
    (void) slot;
    if (hash == search->hash && entry_key (entry).size == search->key_size)
        search->entry = entry;
}

static entry_t *
s_find_big (storage_t *self, const big_entries_key_t *key, map_t **map)
{
    s_search_t search = { key->hash, key->key_size, NULL };
    *map = map_numbered (self, key->map);
    store_t *store = *map ? map_store (*map, key->partition) : NULL;
    if (store)
        index_visit (&store->index, index_position (key->hash), s_search_one, &search);
    return search.entry;
}

static uint64_t
s_length (const entry_t *entry, collection_type_t type)
{
    bytes_t value = entry_value (entry);
    if (entry_is_collection (entry))
        return collection_count (value);
    return type == COLLECTION_NONE ? value.size : unswept_hash_length (value);
}

void
storage_review_large_entries (storage_t *self, uint64_t now)
{
    big_entries_t *big = &self->op_stats->big;
    for (uint32_t at = 0; at < big->count;) {
        map_t *map;
        entry_t *entry = s_find_big (self, &big->keys[at], &map);
        if (!entry || entry_expired (entry, now))
            big_entries_drop (big, at);
        else
            big->keys[at++].bytes = draft_guess_size (entry);
    }
    big_entries_settle (big);
}

//  Lists only the entries of primaries, so that each entry is reported by one member.
static bool
s_big (storage_t *self, stats_table_t *table, uint64_t now)
{
    big_entries_t *big = &self->op_stats->big;
    storage_review_large_entries (self, now);
    for (uint32_t at = 0; at < big->count; at++) {
        big_entries_key_t *key = &big->keys[at];
        map_t *map;
        entry_t *entry = s_find_big (self, key, &map);
        assert (entry); // The review has just found it
        key->bytes = draft_measure_size (self, &self->partitions[key->partition], map_name (map), entry);
        if (self->partitions[key->partition].role != ROLE_PRIMARY)
            continue;
        collection_type_t type = storage_entry_type (self, entry);
        uint64_t deadline = entry_deadline (entry);
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
            [CELL_big_map] = { .bytes = map_name (map) },
            [CELL_big_key] = { .bytes = bytes_of (key->prefix, key->prefix_size) },
            [CELL_big_key_size] = s_number (key->key_size),
            [CELL_big_tag] = s_number (s_tag (key->hash)),
            [CELL_big_partition] = s_number (self->partitions[key->partition].id),
            [CELL_big_bytes] = s_number (key->bytes),
            [CELL_big_ttl_ms] = s_number (deadline ? deadline - now : 0),
            [CELL_big_type] = s_text (type == COLLECTION_NONE ? "string" : collection_type_name (type)),
            [CELL_big_length] = s_number (s_length (entry, type)),
            [CELL_big_kept] = s_number (keep_record_covers (&self->partitions[key->partition].locks,
                                                            map_name (map), entry_key (entry),
                                                            entry_version (entry)))
        };
        if (!stats_table_add (table, cells))
            return false;
    }
    big_entries_settle (big);
    return true;
}

bool
storage_report (storage_t *self, stats_table_t *table, const stats_request_t *report, timestamps_t moment)
{
    switch (report->which) {
        case TABLE_maps:
            return s_maps (self, table, report);
        case TABLE_partitions:
            return s_partitions (self, table, report);
        case TABLE_queues:
            return queue_report (self, table, moment.now);
        case TABLE_locks:
        case TABLE_kept:
            return holder_report_page (self, table, report, moment.now);
        case TABLE_lapses:
            return lapse_log_report (self, report->viewer, table);
        case TABLE_operations:
            return !self->op_stats || s_operations (self, table);
        case TABLE_latency:
            return !self->op_stats || s_latency (self, table);
        case TABLE_hot:
            return !self->op_stats || s_hot (self, table, moment.now);
        case TABLE_big:
            return !self->op_stats || s_big (self, table, moment.now);
        case TABLE_slow:
            return !self->op_stats
                   || slow_log_report (self->op_stats->slow, self->config.index,
                                       (slow_log_viewer_t) { .is_proxy = true }, table);
        default: // clients: in the actor
            return true;
    }
}
