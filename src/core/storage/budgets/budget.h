//  budget: one limit, on bytes or on entries, that the storage actors of a node share. Each actor has an
//  account, through which it reserves room in blocks, so that most writes touch no shared memory (ADR 24).
//  SPDX-License-Identifier: MPL-2.0
#ifndef BUDGET_H_INCLUDED
#define BUDGET_H_INCLUDED

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BUDGET_SLACK 16 // Writes may borrow this fraction of a limit while eviction catches up

//  What an actor holds, in the unit of the limit. The budget has the sums of all actors' reports.
typedef struct {
    //  These three add up to the actor's use.
    uint64_t reducible; // What eviction could free, including the hash tables that would shrink
    uint64_t fixed;     // What it could not
    uint64_t unsynced;  // Outdated replicas, which will be dropped or updated, and so do not count

    uint64_t evictable; // The part of `reducible` that is in entries
    uint64_t primaries, primary_count; // The sum of their weights (memory_plan.h), and their number
    uint64_t backups, backup_count;    // The same for the replicas that only another member can shrink
    uint64_t starved;                  // 1 if clients write to primaries that have far less than their share
    uint64_t reporters;                // Always 1
    uint64_t settings;                 // Identifies the policies under which the actor has measured
} budget_report_t;

#define BUDGET_FIGURES (sizeof (budget_report_t) / sizeof (uint64_t))

typedef struct {
    _Atomic int64_t left;      // Not reserved by any actor; negative if the limit is exceeded
    _Atomic uint64_t limit;    // 0: none
    _Atomic uint64_t target;   // Where `limit` is heading while the process exceeds memory.process; else 0
    _Atomic uint64_t borrowed; // The part of the excess that large writes have left to later ticks
    _Atomic uint64_t totals[BUDGET_FIGURES];
    _Atomic uint64_t followed, followed_whole;   // See storage/limits/followed_maps.h
    _Atomic uint64_t metadata, metadata_charged; // See storage/limits/metadata_memory.h
} budget_t;

//  The limits of a node or of a map.
typedef struct budget_pair {
    budget_t entries, bytes;
    _Atomic uint64_t used_at; // Only for a map: see storage/maps/map_use.h
} budget_pair_t;

//  Several actors may set the same limit.
void
budget_set (budget_t *self, uint64_t limit);

//  While the process exceeds memory.process, what is unsynced counts as fixed.
budget_report_t
budget_totals (const budget_t *self);

//  The sum of one field of the reports.
#define BUDGET_TOTAL(self, field) \
    atomic_load_explicit (&(self)->totals[offsetof (budget_report_t, field) / sizeof (uint64_t)], \
                          memory_order_relaxed)

typedef struct {
    budget_t *budget;
    uint64_t share;    // The limit divided among the actors, which sets the size of a block; 0: no limit
    uint64_t reserved; // What the actor may use without asking
    budget_report_t report;
} account_t;

//  Takes the actor's reservation and report out of the budget.
void
account_close (account_t *self);

//  Call budget_set first, unless the share is 0.
void
account_set_share (account_t *self, uint64_t share);

//  The slow path of account_covers.
bool
account_reserve (account_t *self, uint64_t needed);

//  Returns true if the actor may use this much in total, and reserves it.
static inline bool
account_covers (account_t *self, uint64_t needed)
{
    return needed <= self->reserved || self->share == 0 || account_reserve (self, needed);
}

//  Adjusts the reservation to what the actor uses, even if that exceeds the limit.
void
account_settle (account_t *self, uint64_t used);

void
account_report (account_t *self, const budget_report_t *report);

//  What the actor could add to `used`. It is negative if the limit is exceeded, and INT64_MAX without a
//  limit.
int64_t
account_left (const account_t *self, uint64_t used);

//  What all actors hold together if this one uses `used`, including outdated replicas.
uint64_t
account_node_use (const account_t *self, uint64_t used);

//  The limit of all actors together.
static inline uint64_t
account_limit (const account_t *self)
{
    return atomic_load_explicit (&self->budget->limit, memory_order_relaxed);
}

//  The same, once the process has met memory.process. Until then, account_limit falls only step by step.
uint64_t
account_capacity (const account_t *self);

static inline uint64_t
account_slack (const account_t *self)
{
    return account_limit (self) / BUDGET_SLACK;
}

#endif
