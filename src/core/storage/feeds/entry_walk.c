//  entry_walk: see entry_walk.h.
//  SPDX-License-Identifier: MPL-2.0
#include "entry_walk.h"

entry_walk_t
entry_walk_begin (storage_t *storage, const partition_t *part, uint64_t low, uint64_t high,
                  entry_walk_fn *visit, void *arg)
{
    return (entry_walk_t) { .storage = storage,
                            .local = (uint32_t) (part - storage->partitions),
                            .low = low,
                            .high = high,
                            .visit = visit,
                            .arg = arg,
                            .place.position = low };
}

bool
entry_walk_open_map (entry_walk_t *self)
{
    self->map = map_numbered (self->storage, self->place.map);
    if (!self->map)
        return false;
    self->store = map_store (self->map, self->local);
    self->map_hash = hash_mix (self->map->hash);
    return true;
}

static void
s_visit (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    const entry_walk_t *self = arg;
    if (index_position (hash) < self->high) // The last bucket can reach beyond the range
        self->visit (self->arg, self, &(lookup_t) { .slot = slot, .entry = entry, .hash = hash });
}

bool
entry_walk_step (entry_walk_t *self)
{
    uint64_t next = self->store ? index_visit (&self->store->index, self->place.position, s_visit, self)
                                : INDEX_END;
    bool has_more = next < self->high;
    self->place = (entry_place_t) { .map = self->place.map + !has_more,
                                    .position = has_more ? next : self->low };
    return has_more;
}

void
entry_walk_finish (entry_walk_t *self)
{
    while (entry_walk_open_map (self))
        while (entry_walk_step (self))
            continue;
}
