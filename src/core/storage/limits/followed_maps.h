//  followed_maps: protects the maps that clients follow from eviction. A follower reads its own copy, so the
//  server would otherwise take these entries for its least used ones.
//
//  The protection covers a twentieth of the node's limits, and goes to the smallest maps first. It ends when
//  nothing else can be evicted, and does not apply to a map's own limits.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FOLLOWED_MAPS_H_INCLUDED
#define FOLLOWED_MAPS_H_INCLUDED

#include "storage/maps/map.h"

typedef struct {
    uint64_t due_at;
    room_t claimed;         // This actor's part of budget_t.followed
    room_t claimed_whole;   // The same, but only for the maps that fit completely
    bool protects;          // Some map has an allowance
    bool eviction_failed;   // Since the last review
    unsigned short_reviews; // Consecutive reviews that found memory short, and only followed maps to evict
} followed_maps_t;

//  The size is compared at each eviction, because a map can outgrow its allowance between two reviews.
static inline bool
map_is_protected (const map_t *map)
{
    return map->allowance.bytes && map->tally.used_bytes <= map->allowance.bytes
           && map->tally.entries <= map->allowance.entries;
}

//  Sets the maps' allowances, and raises the hints for `zgrid check`. Call it once a tick.
void
followed_maps_review (storage_t *storage, uint64_t now);

#endif
