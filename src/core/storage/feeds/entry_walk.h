//  entry_walk: visits a replica's entries in a range of key hashes, one map after another. All comparisons of
//  replicas read their data in this way: range_sums.h, slice_digest.h and replication/contents_check.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ENTRY_WALK_H_INCLUDED
#define ENTRY_WALK_H_INCLUDED

#include "storage/maps/map.h"

typedef struct entry_walk entry_walk_t;

//  It may remove the entry from walk->store, and must change nothing else.
typedef void (entry_walk_fn) (void *arg, const entry_walk_t *walk, lookup_t *found);

//  Where a walk stands. A later walk can continue from there if the tables have not changed.
typedef struct {
    uint32_t map; // Its number, which differs from member to member
    uint64_t position;
} entry_place_t;

struct entry_walk {
    storage_t *storage;
    uint32_t local;     // The partition's index in the storage actor
    uint64_t low, high; // The range, in positions of an index; `high` is excluded
    entry_walk_fn *visit;
    void *arg;
    entry_place_t place;
    //  These are set by entry_walk_open_map.
    const map_t *map;
    store_t *store;    // NULL if the partition has nothing of the map
    uint64_t map_hash; // Mixed again, or key "a" of map "b" could be confused with key "b" of map "a"
};

entry_walk_t
entry_walk_begin (storage_t *storage, const partition_t *part, uint64_t low, uint64_t high,
                  entry_walk_fn *visit, void *arg);

//  Looks up the map at the walk's place. Returns false if the walk is over.
bool
entry_walk_open_map (entry_walk_t *self);

//  Visits one bucket of that map's index. Returns false if it was the last, and then moves to the next map.
bool
entry_walk_step (entry_walk_t *self);

//  Visits all remaining entries.
void
entry_walk_finish (entry_walk_t *self);

#endif
