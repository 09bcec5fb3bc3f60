//  map: the maps of a storage actor, their stores, and the TTLs and idle times of their entries.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_H_INCLUDED
#define MAP_H_INCLUDED

#include "cache_exemption.h"
#include "map_use.h"
#include "storage_state.h"

//  Prefix sums of weights, for weighted random choices; recomputed regularly.
typedef struct {
    uint64_t *sums; // NULL: not computed yet, or out of memory
    uint32_t count, room;
    uint32_t left; // Draws until they are recomputed
} weights_t;

struct map {
    map_t *next; // In the list of retired maps
    uint64_t hash;
    uint32_t number; // Never changes, but a later map may reuse it
    uint32_t name_size;
    char *name;
    uint64_t ttl;          // From the view, in milliseconds; 0: none
    _Atomic uint32_t idle; // Limit in ticks of the access clock for entries without access; 0: none
    uint64_t told;         // Number of events sent
    uint64_t tracked;      // Number of changes sent for CLIENT TRACKING
    map_counts_t *counts;  // Separate, because local readers use the cache lines here
    usage_t tally;         // Of the partitions whose primary is here
    struct eviction *eviction; // NULL: the node's policy applies
    weights_t weights;     // Of its partitions, for eviction
    room_t allowance;      // It is evicted last while `tally` is within this (limits/followed_maps.h)
    room_t kept;           // Its kept entries, as of the last measurement (limits/footprint.h)
    map_use_t use;
    uint64_t timed_since;         // Reads have recorded their time since then
    uint8_t notes;                // STORE_NOTES_… of its stores
    bool held;                    // It keeps its name, even if it is empty
    _Atomic (store_t *) stores[]; // By local partition: partition / actors
};

//  The maps by name. Immutable once published, and replaced as a whole.
typedef struct directory {
    uint32_t room;  // A power of two
    uint32_t count; // Of numbers, including the vacant ones
    uint32_t named; // Of maps
    map_t *slots[]; // By name, `room` of them; then `room` more by number
} directory_t;

//  Finds maps by name and number, concurrently with local readers.
static inline directory_t *
map_directory (storage_t *self)
{
    return atomic_load_explicit (&self->directory, memory_order_acquire);
}
static inline map_t *
map_search (const directory_t *directory, uint64_t hash, bytes_t name)
{
    if (!directory)
        return NULL;
    for (uint32_t at = (uint32_t) hash & (directory->room - 1);; at = (at + 1) & (directory->room - 1)) {
        map_t *map = directory->slots[at];
        if (!map)
            return NULL;
        if (map->hash == hash && map->name_size == name.size && memcmp (map->name, name.data, name.size) == 0)
            return map;
    }
}
//  The map with that number; NULL after the last one. A vacant number has a map without a name or stores.
static inline map_t *
map_numbered (storage_t *self, uint32_t number)
{
    directory_t *directory = map_directory (self);
    return directory && number < directory->count ? directory->slots[directory->room + number] : NULL;
}
static inline uint32_t
map_count (storage_t *self)
{
    const directory_t *directory = map_directory (self);
    return directory ? directory->named : 0;
}
static inline map_t *
map_find (storage_t *self, bytes_t name)
{
    return map_search (map_directory (self), hash_key (&self->secret, name), name);
}

static inline store_t *
map_store (const map_t *map, uint32_t local)
{
    return atomic_load_explicit (&((map_t *) (uintptr_t) map)->stores[local], memory_order_acquire);
}

//  Detaches the store atomically. Its entries are freed once no reader can see them.
static inline void
map_drop_store (map_t *map, uint32_t local)
{
    store_t *store = map_store (map, local);
    atomic_store_explicit (&map->stores[local], nullptr, memory_order_release);
    store_destroy (&store);
}

//  These two return NULL if there is none. The entry may have expired.
static inline store_t *
map_find_store (storage_t *self, const partition_t *part, bytes_t name)
{
    const map_t *map = map_find (self, name);
    return map ? map_store (map, (uint32_t) (part - self->partitions)) : NULL;
}

static inline entry_t *
map_find_entry (storage_t *self, const partition_t *part, bytes_t map, bytes_t key)
{
    const store_t *store = map_find_store (self, part, map);
    return store ? store_find (store, hash_key (&self->secret, key), key).entry : NULL;
}

static inline bytes_t
map_name (const map_t *map)
{
    return bytes_of (map->name, map->name_size);
}

static inline uint32_t
storage_access_clock (const storage_t *self)
{
    return access_clock_stamp (&self->ages);
}
//  The stamp for an access `ms` milliseconds ago.
static inline uint32_t
storage_access_before (const storage_t *self, uint64_t ms)
{
    return access_clock_before (&self->ages, ms);
}

//  True if the entry has exceeded the map's idle time. Only for the primary, since others do not see all
//  accesses. After a change of the primary no entry is idle before the new one has been primary for the idle
//  time. The same applies after reads have begun to record their time.
static inline bool
entry_is_idle (const storage_t *self, const map_t *map, const partition_t *part, const entry_t *entry,
               uint64_t now)
{
    uint32_t ticks = atomic_load_explicit (&map->idle, memory_order_relaxed);
    if (!ticks || access_stamp_is_within (entry_access (entry), storage_access_clock (self), ticks))
        return false;
    //  access_clock_since has already deducted the tick in which the access happened.
    uint64_t timeout = (uint64_t) ticks << ACCESS_CLOCK_TICK_SHIFT;
    return access_clock_since (&self->ages, entry_access (entry)) >> ACCESS_CLOCK_TICK_SHIFT >= ticks - 1
           && now >= part->primary.since + timeout && now >= map->timed_since + timeout
           && !entry_is_cache_exempt (part, map_name (map), entry);
}

//  Adds the option `far` to a TTL, as long as the expiry time fits into 63 bits.
static inline uint64_t
storage_extend_ttl (const options_t *options, uint64_t ttl, uint64_t wall)
{
    uint64_t far = options->given & OPT_far ? options->far : 0, room = INT64_MAX - wall - ttl;
    return ttl + (far < room ? far : room);
}

//  Clients that do not ask for more never see a TTL that they could not have set themselves.
static inline int64_t
storage_reported_ttl (const options_t *options, uint64_t ttl)
{
    return (int64_t) (ttl > WIRE_TTL_MAX && !(options->given & OPT_far) ? WIRE_TTL_MAX : ttl);
}

#endif
