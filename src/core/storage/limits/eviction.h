//  eviction: chooses entries to remove when memory is short, either of one map, or of all maps without
//  separate eviction state. Three policies:
//
//  LRU: removes the least recently used entry, found by sampling. The oldest samples are kept as candidates
//  for the next evictions (Sanfilippo, "Random notes on improving the Redis LRU algorithm", 2016). Sampling
//  does not count as access.
//
//  Volatile LRU: the same, but only among the entries that have a TTL. These may be rare, so it finds them by
//  scanning a limited part of the index, whose slots show which entries have one. If that finds nothing, the
//  eviction fails, and the next one continues the scan.
//
//  S3-FIFO (Yang et al., "FIFO queues are all you need for cache eviction", SOSP 2023): new entries go to a
//  short queue with a tenth of all entries. At its end, entries used twice move to the main entries, and
//  others are evicted; the keys of the latter are remembered for a while, and go directly to the main entries
//  if they come back. Of the main entries the oldest is evicted, but spared once for each of up to three
//  accesses. The queue is a real one; the oldest main entry is found by sampling.
//  SPDX-License-Identifier: MPL-2.0
#ifndef EVICTION_H_INCLUDED
#define EVICTION_H_INCLUDED

#include "storage/budgets/budget.h"
#include "storage/maps/map.h"
#include "data/entries/access_clock.h"
#include "data/entries/fifo.h"
#include "data/entries/ghost.h"

#define EVICTION_POOL 32 // Candidates

struct map;

//  An old entry found by sampling. It may have changed since.
typedef struct {
    slot_t *slot;
    entry_t *entry;
    uint32_t map, local; // Its location
    uint32_t access;     // Its access stamp at that time
    uint64_t order;      // The lowest is evicted first: access_clock_order, or 0 if it had expired
} candidate_t;

//  An actor's state for one limit.
typedef struct {
    account_t account;
    uint64_t reported_use; // What the actor used when it made its report
    //  From the last plan (memory_targets.c)
    uint64_t owed;         // What its primaries still have to evict by their policy
    bool is_below_share;   // They hold so little that they should not evict for others
    uint64_t peak_use;     // The most that the actor has used while only others must evict; otherwise 0
    uint64_t least_excess; // The lowest value of the current excess,
    uint64_t progress_at;  // and when it was reached
    bool is_overdue;       // It has not fallen for a long time
} limit_t;

typedef struct eviction {
    struct map *map;          // The map; NULL: all maps without an eviction of their own
    uint8_t policy;           // map_policy_t, never MAP_POLICY_NODE
    usage_t all;              // Size of the entries it can choose from
    limit_t entries, bytes;   // The limits of the map, or of the node
    budget_pair_t *budgets;   // Where they are shared with other actors; NULL: they are not
    budget_pair_t unshared;   // Used instead in that case
    uint64_t pressed_until;   // A write has found no room, and the plan remembers that until this time
    weights_t weights;        // Of the maps, by number
    candidate_t pool[EVICTION_POOL];
    unsigned pool_count;
    fifo_t fresh; // S3-FIFO queue: entries with ENTRY_FRESH, and items of removed ones
    ghost_t ghost;
} eviction_t;

//  bytes: counter for its memory. `budgets` may be NULL.
void
eviction_open (eviction_t *self, struct map *map, budget_pair_t *budgets, size_t *bytes);
void
    eviction_close (eviction_t *self);

//  The number of entries that the policy may choose from.
static inline uint64_t
eviction_candidates (const eviction_t *self)
{
    return self->policy == MAP_POLICY_NONE           ? 0
           : self->policy == MAP_POLICY_VOLATILE_LRU ? self->all.expiring
                                                     : self->all.entries;
}

//  False if limits are enforced by rejecting writes: with the policy none, or with volatile-lru while no
//  entry has a TTL.
static inline bool
eviction_is_active (const eviction_t *self)
{
    return map_policy_evicts_all (self->policy) || eviction_candidates (self) > 0;
}

//  Any policy except MAP_POLICY_NODE. Resets all state of the previous policy.
void
    eviction_set_policy (eviction_t *self, map_policy_t policy);

//  To be called when an entry with a new key was stored.
void
    eviction_added (storage_t *storage, const map_t *map, const store_t *store, entry_t *entry,
                    uint64_t hash);

//  Removes one entry, but never `keep` (may be NULL). False: none can be removed now, or the policy is none.
bool
    eviction_evict (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now);

#define EVICTION_STORES 3

typedef struct {
    store_t *items[EVICTION_STORES];
    unsigned count;
} eviction_stores_t;

//  Chooses a few of a partition's stores whose maps have the same policy, weighted by size.
eviction_stores_t
eviction_draw_in_partition (storage_t *storage, uint32_t local);
//  Evicts the oldest of a sample of those stores' entries. Returns false if none can be removed now.
bool
eviction_evict_from (storage_t *storage, const eviction_stores_t *stores, uint64_t now);

//  Chooses a random store of which this actor is primary, with a probability proportional to its size; NULL:
//  none.
store_t *
    eviction_draw (storage_t *storage, eviction_t *self);

void
    weights_close (weights_t *self);

//  A pseudo-random number; the sequence is always the same.
uint64_t
    eviction_random (storage_t *storage);

#endif
