//  storage_maps: creates and removes the maps of a storage actor, and applies their settings.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_MAPS_H_INCLUDED
#define STORAGE_MAPS_H_INCLUDED

#include "storage/requests/call.h"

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
//  Frees the maps that were retired before this turn.
void
map_free_retired (storage_t *self);
//  Finds or creates a map's store in a partition. NULL without memory.
store_t *
map_make_store (storage_t *self, map_t *map, uint32_t local);
//  The same for the companion of a map, which is created too. NULL: out of memory.
store_t *
companion_make_store (storage_t *storage, const partition_t *part, bytes_t map);
//  Applies the settings of maps in the view. Called for each view.
void
storage_apply_settings (storage_t *self);
//  Milliseconds since the entry was last used, as seen by this primary: see access_clock_since for the
//  precision. Where accesses are not noted (store.h): since it was written.
uint64_t
entry_idle (const storage_t *self, const partition_t *part, const entry_t *entry, uint64_t now);
//  Removes idle entries, at most `most`: a part of a round, which takes a quarter of the shortest idle time,
//  limited to 2 to 30 seconds. Called every 20 ms. Returns the number removed.
size_t
storage_sweep_idle (storage_t *self, size_t most, uint64_t now);
//  Lists the stores of a storage_t for its access clock.
access_store_fn map_store_at;

//  Counts a read of a key that does not exist, even if this actor has no entry of the map.
void
    call_count_miss (op_context_t *call);
//  Finds or creates the store of the call's map and partition. False: replied.
bool
call_make_store (op_context_t *call);
//  The same for another map. It is `held` until the caller ends that.
bool
call_hold_map (op_context_t *call, bytes_t name);

//  True if this storage actor holds CP entries of the map, in any role.
bool
storage_has_entries (storage_t *self, bytes_t map);

bool
map_has_retired (const storage_t *self);
//  True if any map has an idle timeout.
bool
map_has_idle_timeouts (const storage_t *self);

//  map_review.c: frees a storage actor's empty stores, and removes maps that have stayed empty. Each replica
//  does so independently, because no request can tell an empty map from one that does not exist.
typedef struct {
    uint64_t began_at; // Of the latest round
    uint32_t next;     // The number of the next map; 0 between rounds
    uint32_t occupied; // Maps with entries that this round has seen
} map_review_t;

//  Reviews some maps if a round is due. Returns true if the round is not finished.
bool
map_review_tick (struct storage *storage, uint64_t now);

#endif
