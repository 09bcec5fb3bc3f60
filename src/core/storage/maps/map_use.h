//  map_use: when a map last held entries on this node. The storage actors share that time, because a map's
//  counters are the sums of theirs, and would run backward if one actor forgot a map that another still uses.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_USE_H_INCLUDED
#define MAP_USE_H_INCLUDED

#include "storage/budgets/budgets.h"

#define MAP_USE_REVIEW_MS 5000  // How often a storage actor looks for empty maps
#define MAP_USE_LINGER_MS 60000 // An empty map is kept this long, in case it is filled again

typedef struct {
    struct budget_pair *shared; // NULL if the node has no budgets, or memory was short
    _Atomic uint64_t own;       // Used instead in that case
} map_use_t;

static inline _Atomic uint64_t *
map_use_time (map_use_t *self)
{
    return self->shared ? budgets_map_used_at (self->shared) : &self->own;
}

static inline void
map_use_note (map_use_t *self, uint64_t time)
{
    uint64_t known = atomic_load (map_use_time (self));
    while (known < time && !atomic_compare_exchange_weak (map_use_time (self), &known, time))
        continue;
}

static inline bool
map_use_is_over (map_use_t *self, uint64_t now)
{
    return now >= atomic_load (map_use_time (self)) + MAP_USE_LINGER_MS;
}

//  `self` must be zeroed, and `budgets` may be NULL.
static inline void
map_use_open (map_use_t *self, budgets_t *budgets, bytes_t name, uint64_t now)
{
    self->shared = budgets ? budgets_join (budgets, name) : NULL;
    map_use_note (self, now);
}

static inline void
map_use_close (map_use_t *self, budgets_t *budgets)
{
    if (self->shared)
        budgets_leave (budgets, self->shared);
    self->shared = NULL;
}

#endif
