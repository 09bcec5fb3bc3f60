//  kept_count: measures kept entries, which cannot be evicted, and which a restore does not regard as data.
//  SPDX-License-Identifier: MPL-2.0
#ifndef KEPT_COUNT_H_INCLUDED
#define KEPT_COUNT_H_INCLUDED

#include "map.h"

//  Counts those of one map in the partition, or of all maps if `map` is NULL.
uint64_t
kept_count (storage_t *storage, const partition_t *part, const bytes_t *map);

//  Counts the nodes of the partition's owned tables, in all maps.
uint64_t
kept_count_nodes (storage_t *storage, const partition_t *part);

//  Adds up the number and the memory of the partition's kept entries, in the maps that `selects` accepts.
typedef bool (kept_select_fn) (const storage_t *storage, const map_t *map);
//  It also adds them to each map's `kept`.
room_t
kept_room (storage_t *storage, const partition_t *part, kept_select_fn *selects);

//  Returns the entry of a keep record, or NULL if another write has ended the keeping.
const entry_t *
kept_find_entry (storage_t *storage, const partition_t *part, const lock_t *record);

#endif
