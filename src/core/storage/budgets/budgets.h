//  budgets: what the actors of a node share about its memory: its limits and those of its maps (budget.h),
//  and signs that an excess is only temporary. Thread-safe.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BUDGETS_H_INCLUDED
#define BUDGETS_H_INCLUDED

#include <stdatomic.h>

#include "base/bytes.h"
#include "cluster/health/memory_limits.h"

typedef struct budgets budgets_t;
struct budget_pair;

//  NULL without memory. The caller owns it.
budgets_t *
    budgets_new (void);
void
    budgets_destroy (budgets_t **self_p);
struct budget_pair *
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

//  Actors report while large writes have to wait for evictions. Both accept NULL.
void
budgets_report_waiting_writes (budgets_t *self, uint64_t now);
bool
budgets_have_waiting_writes (const budgets_t *self, uint64_t now);

//  Reports how much history a storage actor holds, and returns how much it may hold: what the others leave
//  of `actors` times `share`, or as much as the largest of them.
uint64_t
    budgets_share_history (budgets_t *self, uint32_t actor, uint32_t actors, uint64_t share, uint64_t bytes);

//  True if any storage actor of the node has this map.
bool
    budgets_have_map (budgets_t *self, bytes_t name);

//  The budget of a map: created by its first user, destroyed with the last. NULL without memory.
struct budget_pair *
    budgets_join (budgets_t *self, bytes_t map);
void
    budgets_leave (budgets_t *self, struct budget_pair *pair);

//  When the map last held entries (storage/maps/map_use.h).
_Atomic uint64_t *
budgets_map_used_at (struct budget_pair *pair);

#endif
