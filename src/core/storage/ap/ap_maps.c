//  ap_maps: the table of AP maps and their shares. A share is the part of a map in one partition.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_stranded.h"

//  True if the map has no entries, not even tombstones, and none is being sent.
static bool
s_is_empty (const ap_t *self, const ap_map_t *map)
{
    for (uint32_t local = 0; local < self->local_partitions; local++)
        if (map->shares[local] && store_entries (map->shares[local]->store))
            return false;
    for (unsigned job = 0; job < AP_JOBS_MAX; job++)
        if (self->jobs[job].to && self->jobs[job].map == map->number)
            return false;
    return true;
}

void
ap_remove_map (ap_t *self, uint32_t number)
{
    ap_map_t *map = self->maps[number];
    if (map == self->vacant)
        return;
    for (uint32_t local = 0; local < self->local_partitions; local++)
        ap_drop_share (self, map, local);
    map_use_close (&map->use, self->config.budgets);
    mem_free (map);
    self->maps[number] = self->vacant;
}

void
ap_review_maps (ap_t *self, uint64_t now)
{
    if (now < self->review_at)
        return;
    self->review_at = now + MAP_USE_REVIEW_MS;
    for (uint32_t number = 0; number < self->maps_count; number++) {
        ap_map_t *map = self->maps[number];
        if (map == self->vacant)
            continue;
        for (uint32_t local = 0; local < self->local_partitions; local++)
            if (map->shares[local] && !store_entries (map->shares[local]->store))
                ap_drop_share (self, map, local);
        if (!s_is_empty (self, map))
            map_use_note (&map->use, now);
        else if (map_use_is_over (&map->use, now))
            ap_remove_map (self, number);
    }
}

bool
ap_store_at (void *owner, uint64_t number, store_t **store)
{
    const ap_t *self = owner;
    if (number >= (uint64_t) self->maps_count * self->local_partitions)
        return false;
    share_t *share = self->maps[number / self->local_partitions]->shares[number % self->local_partitions];
    *store = share ? share->store : NULL;
    return true;
}

//  Returns a vacant number, or maps_count if there is none. At the limit, it removes an empty map to get one.
static uint32_t
s_find_number (ap_t *self)
{
    for (uint32_t number = 0; number < self->maps_count; number++)
        if (self->maps[number] == self->vacant)
            return number;
    for (uint32_t number = 0; self->maps_count >= self->config.maps_max && number < self->maps_count;
         number++)
        if (s_is_empty (self, self->maps[number])) {
            ap_remove_map (self, number);
            return number;
        }
    return self->maps_count;
}

bool
ap_has_room_for_map (ap_t *self)
{
    return s_find_number (self) < self->config.maps_max;
}

static ap_map_t *
s_make_map (ap_t *self, bytes_t name, uint64_t hash)
{
    uint32_t number = s_find_number (self);
    if (number == self->maps_count) {
        ap_map_t **maps = mem_resize (self->maps, (self->maps_count + 1) * sizeof (ap_map_t *));
        if (!maps)
            return NULL;
        self->maps = maps;
    }
    size_t shares = self->local_partitions * sizeof (share_t *);
    ap_map_t *map = mem_alloc_zero (1, sizeof *map + shares + name.size);
    if (!map)
        return NULL;
    uint8_t *copy = (uint8_t *) map + sizeof *map + shares;
    memcpy (copy, name.data, name.size);
    map->hash = hash;
    map->name = bytes_of (copy, name.size);
    map->number = number;
    if (number == self->maps_count)
        self->maps_count++;
    map_use_open (&map->use, self->config.budgets, name, self->ages.now);
    self->maps[number] = map;
    return map;
}

ap_map_t *
ap_map (ap_t *self, bytes_t name, bool make)
{
    uint64_t hash = hash_key (&self->secret, name);
    for (uint32_t step = 0; step < self->maps_count; step++) {
        uint32_t at = (self->last_map + step) % self->maps_count;
        if (self->maps[at]->hash == hash && bytes_equal (self->maps[at]->name, name)) {
            self->last_map = at;
            return self->maps[at];
        }
    }
    return make ? s_make_map (self, name, hash) : NULL;
}

share_t *
ap_share (ap_t *self, ap_map_t *map, uint32_t local, bool make)
{
    if (map->shares[local] || !make)
        return map->shares[local];
    share_t *share = mem_alloc_zero (1, sizeof *share);
    store_t *store = store_new (&self->pool);
    if (!share || !store) {
        mem_free (share);
        store_destroy (&store);
        return NULL;
    }
    store->map = map;
    store->partition = local;
    share->store = store;
    map->shares[local] = share;
    return share;
}

void
ap_forget_destroyed (ap_t *self, share_t *share)
{
    for (share_t **link = &self->destroyed; *link; link = &(*link)->next_destroyed)
        if (*link == share) {
            *link = share->next_destroyed;
            break;
        }
    share->destroyed = 0;
}

void
ap_drop_share (ap_t *self, ap_map_t *map, uint32_t local)
{
    share_t *share = map->shares[local];
    if (!share)
        return;
    map->shares[local] = NULL;
    ap_forget_own_writes (self, share);
    self->live -= share->live - share->hidden;
    if (share->destroyed)
        ap_forget_destroyed (self, share);
    store_destroy (&share->store);
    mem_free (share);
}

void
ap_hand_over_share (ap_t *self, ap_map_t *map, uint32_t local)
{
    (void) record_disk_note (self, map->shares[local], JOURNAL_AP_GONE, 0, true);
    ap_drop_share (self, map, local);
    self->stats.handed_over++;
}
