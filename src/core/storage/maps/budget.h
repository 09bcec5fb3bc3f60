//  budget: a limit shared by the storage actors of a node. Each holds a portion that follows its use in
//  blocks, so that actors seldom touch shared memory. Actors can use what others do not need.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BUDGET_H_INCLUDED
#define BUDGET_H_INCLUDED

#include <stdatomic.h>

#include "base/bytes.h"
#include "cluster/health/memory_limits.h"

//  See storage/limits/eviction_debt.h.
typedef struct {
    _Atomic uint64_t bytes, expires;
} eviction_debt_t;

typedef struct {
    _Atomic int64_t left;    // Not in any portion; negative: more is used than the limit allows
    _Atomic uint64_t limit;  // 0: none
    _Atomic uint64_t target; // Where `limit` is heading while the process exceeds memory.process; else 0
    _Atomic int64_t claimed; // Overdrawn, and claimed by the actors that will free it
    _Atomic bool wanted;     // An actor with less than half of its share found nothing left
    //  What eviction could free, according to the actors' last measurements (footprint.h)
    _Atomic uint64_t evictable;
    _Atomic uint64_t reducible, unsynced; // See reduction_basis_t in footprint.h
    _Atomic uint64_t expiring; // See storage/limits/expiring_room.h
    _Atomic uint64_t followed, followed_whole; // See storage/limits/followed_maps.h
    _Atomic unsigned reducing; // The number of actors that are busy (storage/limits/reduction.h)
    _Atomic uint64_t metadata, metadata_debt; // See metadata_memory.h
    eviction_debt_t debt;
} budget_t;

//  Several users may set the same limit.
void
    budget_set (budget_t *self, uint64_t limit);

typedef struct {
    budget_t *budget; // NULL: the portion is always its share
    uint64_t share;   // The actor's fair part; 0: no limit
    uint64_t held;    // What it may use now
    uint64_t claimed; // What it has to free for others
    uint32_t spared;  // Calls of portion_owes during which it is not asked to free anything
    uint64_t spared_below; // It is spared only this much of its use
    eviction_debt_t debt;  // Used if there is no budget
} portion_t;

//  Sets or changes the limit. With a budget, budget_set was called before.
void
    portion_set (portion_t *self, budget_t *budget, uint64_t share);

//  Reserves so much in total. False: not available.
bool
    portion_take (portion_t *self, uint64_t needed);
static inline bool
portion_covers (portion_t *self, uint64_t needed)
{
    return needed <= self->held || self->share == 0 || portion_take (self, needed);
}

//  The most that it could ever use.
uint64_t
    portion_most (const portion_t *self);

//  The same, once the process has met memory.process. Until then, portion_most falls only step by step.
uint64_t
    portion_capacity (const portion_t *self);

//  What it could use beyond `used` now.
uint64_t
    portion_room (const portion_t *self, uint64_t used);

//  Takes more than is available, when the actor cannot make room itself. Other actors then owe it.
void
    portion_overdraw (portion_t *self, uint64_t needed);

//  Adjusts the portion to its use. To be called once a turn.
void
    portion_follow (portion_t *self, uint64_t used);

//  How much the actor should free so that the limit holds and no actor stays far below its share. To be
//  called once a tick; the actor then frees what it can, portion_follow reports how much, and portion_done
//  ends it.
uint64_t
    portion_owes (portion_t *self, uint64_t used);
void
    portion_done (portion_t *self);

//  ------------------------------------------------------------------------------------------------

typedef struct {
    budget_t entries, bytes;
    _Atomic uint64_t used_at; // Only for a map: see map_use.h
} budget_pair_t;

//  The budgets of a node: its own limits, and those of maps that have some. Thread-safe.
typedef struct budgets budgets_t;

//  NULL without memory. The caller owns it.
budgets_t *
    budgets_new (void);
void
    budgets_destroy (budgets_t **self_p);
budget_pair_t *
    budgets_node (budgets_t *self);

//  Sets or changes the node's limits, on the thread that calls budgets_process. Each storage actor must call
//  storage_set_limits afterward.
void
    budgets_set_limits (budgets_t *self, const memory_limits_t *limits);

//  True if memory.policy evicts entries. Accepts NULL.
bool
budgets_evict (const budgets_t *self);

//  True if memory.process is set.
bool
    budgets_bounded (const budgets_t *self);

//  Reports the memory of the process, and derives the node's limit for entries from it: it may grow by what
//  is left; above the limit it shrinks a little each second, because freed memory is returned late. Called
//  now and then, by one actor. OVER: entries alone cannot explain the use.
typedef enum { PRESSURE_NONE, PRESSURE_FULL, PRESSURE_OVER } pressure_t;
pressure_t
    budgets_process (budgets_t *self, uint64_t resident, uint64_t now);

//  Adds to the memory that large commands hold for a while, modulo 2^64. No entries are evicted to make up
//  for it. Accepts NULL.
void
    budgets_add_working (budgets_t *self, uint64_t bytes);

//  A large commit often replaces data that is freed only afterward, perhaps by another actor or member. Each
//  actor therefore reports the size of its intents once a turn, and budgets_grace returns the excess over a
//  limit for which nothing should be evicted yet. These functions accept NULL.
#define BUDGET_GRACE_LEAST 16384 // Smaller intents are not worth a write to shared memory
void
    budgets_report_intents (budgets_t *self, uint64_t bytes, uint64_t now);
uint64_t
    budgets_grace (const budgets_t *self, uint64_t now);
void
    budgets_end_grace (budgets_t *self);

//  Actors report each step in which they free a deleted collection, as its primary or as a replica. While
//  such reports keep coming, an excess over a limit may still go away without evictions. Both accept NULL.
void
    budgets_report_garbage (budgets_t *self, uint64_t now);
bool
    budgets_are_freeing_garbage (const budgets_t *self, uint64_t now);

//  Actors report while large writes have to wait for evictions (eviction_debt.h). Both accept NULL.
void
budgets_report_eviction_debt (budgets_t *self, uint64_t now);
bool
budgets_have_eviction_debt (const budgets_t *self, uint64_t now);

//  Reports how much history a storage actor holds, and returns how much it may hold: what the others leave
//  of `actors` times `share`, or as much as the largest of them.
uint64_t
    budgets_share_history (budgets_t *self, uint32_t actor, uint32_t actors, uint64_t share, uint64_t bytes);

//  True if any storage actor of the node has this map.
bool
    budgets_have_map (budgets_t *self, bytes_t name);

//  The budget of a map: created by its first user, destroyed with the last. NULL without memory.
budget_pair_t *
    budgets_join (budgets_t *self, bytes_t map);
void
    budgets_leave (budgets_t *self, budget_pair_t *pair);

#endif
