//  kept_count: see kept_count.h.
//  SPDX-License-Identifier: MPL-2.0
#include "kept_count.h"

#include "data/entries/slab.h"

static bytes_t
s_map_name (const lock_t *record)
{
    return bytes_after (lock_map (record), 1);
}

const entry_t *
kept_find_entry (storage_t *storage, const partition_t *part, const lock_t *record)
{
    const entry_t *entry = map_find_entry (storage, part, s_map_name (record), lock_key (record));
    return entry && entry_version (entry) == record->seq ? entry : NULL;
}

uint64_t
kept_count (storage_t *storage, const partition_t *part, const bytes_t *map)
{
    const timer_heap_t *lapses = &part->locks.lapses;
    uint64_t count = 0;
    for (uint32_t at = 0; at < lapses->count; at++) {
        const lock_t *record = lock_timer_lock (lapses->timers[at]);
        count += (!map || bytes_equal (s_map_name (record), *map)) && kept_find_entry (storage, part, record);
    }
    return count;
}

uint64_t
kept_count_nodes (storage_t *storage, const partition_t *part)
{
    uint64_t count = 0;
    const map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++) {
        const store_t *store = map_store (map, (uint32_t) (part - storage->partitions));
        count += store ? store->table_nodes : 0;
    }
    return count;
}

room_t
kept_room (storage_t *storage, const partition_t *part, kept_select_fn *selects)
{
    const timer_heap_t *lapses = &part->locks.lapses;
    room_t sum = { 0, 0 };
    for (uint32_t at = 0; at < lapses->count; at++) {
        const lock_t *record = lock_timer_lock (lapses->timers[at]);
        map_t *map = map_find (storage, s_map_name (record));
        const entry_t *entry = map && selects (storage, map) ? kept_find_entry (storage, part, record) : NULL;
        if (!entry)
            continue;
        size_t bytes = slab_block_size (entry_size (entry));
        sum.entries++;
        sum.bytes += bytes;
        map->kept.entries++;
        map->kept.bytes += bytes;
    }
    return sum;
}
