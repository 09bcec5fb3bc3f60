//  map_review: frees a storage actor's empty stores, and removes maps that have stayed empty. Each replica
//  does so independently, because no request can tell an empty map from one that does not exist.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_REVIEW_H_INCLUDED
#define MAP_REVIEW_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

struct storage;

typedef struct {
    uint64_t began_at; // Of the latest round
    uint32_t next;     // The number of the next map; 0 between rounds
    uint32_t occupied; // Maps with entries that this round has seen
} map_review_t;

//  Reviews some maps if a round is due. Returns true if the round is not finished.
bool
map_review_tick (struct storage *storage, uint64_t now);

#endif
