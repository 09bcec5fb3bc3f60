//  map: the maps of a storage actor, their stores, and the TTLs and idle times of their entries.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_H_INCLUDED
#define MAP_H_INCLUDED

#include "partition/partition.h"
#include "cache_exemption.h"
#include "map_use.h"
#include "storage_state.h"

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
    eviction_t *eviction;  // NULL: the node's policy applies
    weights_t weights;     // Of its partitions, for eviction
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

//  Creates a map. NULL: too many (status TOOBIG) or no memory (NOMEM). At the limit an empty map gives up its
//  name: earlier pointers to maps may then be outdated (maps_gone), but stay readable until the next turn.
map_t *
map_make (storage_t *self, bytes_t name, unsigned *status);
//  Finds or creates a map that the partition has on other members, or on the disk: the limit was checked when
//  its entries were written, and may have been lowered. NULL: no memory.
map_t *
map_find_or_copy (storage_t *self, bytes_t name);
//  Retires these empty maps. Does nothing if memory is short, or while a learner depends on their numbers.
void
map_remove (storage_t *self, map_t *const *maps, uint32_t count);
//  Retires and frees all maps. There must be no local readers.
void
map_free_all (storage_t *self);
//  Lists the stores of a storage_t for its access clock.
access_store_fn map_store_at;
//  Frees the maps that were retired before this turn.
void
map_free_retired (storage_t *self);
static inline store_t *
map_store (const map_t *map, uint32_t local)
{
    return atomic_load_explicit (&((map_t *) (uintptr_t) map)->stores[local], memory_order_acquire);
}
//  Finds or creates a map's store in a partition. NULL without memory.
store_t *
map_make_store (storage_t *self, map_t *map, uint32_t local);
//  The same for the companion of a map, which is created too. NULL: out of memory.
store_t *
companion_make_store (storage_t *storage, const partition_t *part, bytes_t map);
//  Detaches the store atomically; its entries are freed when no reader can see them.
void
map_drop_store (map_t *map, uint32_t local);
static inline bytes_t
map_name (const map_t *map)
{
    return bytes_of (map->name, map->name_size);
}

//  Applies the settings of maps in the view. Called for each view.
void
storage_apply_settings (storage_t *self);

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

//  Milliseconds since the entry was last used, as seen by this primary: see access_clock_since for the
//  precision. Where accesses are not noted (store.h): since it was written.
uint64_t
entry_idle (const storage_t *self, const partition_t *part, const entry_t *entry, uint64_t now);

//  Removes idle entries, at most `most`: a part of a round, which takes a quarter of the shortest idle time,
//  limited to 2 to 30 seconds. Called every 20 ms. Returns the number removed.
size_t
storage_sweep_idle (storage_t *self, size_t most, uint64_t now);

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
