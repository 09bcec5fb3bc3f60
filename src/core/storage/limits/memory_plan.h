//  memory_plan: turns a limit and the sizes that the storage actors report into what one of them has to give
//  up. It has no state, so a write, a reload and a restart are all the same to it (ADR 122).
//
//  The plan has two groups for each actor: its primaries and its backups. Each group gives up its proportion
//  of the excess, but keeps an equal share of the room for each of its replicas. A group that is slow to
//  evict therefore never costs the others more than their own part.
//
//  Primaries evict sooner than backups and follow the policy more closely, so they take a small excess alone,
//  as long as they keep half of their share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MEMORY_PLAN_H_INCLUDED
#define MEMORY_PLAN_H_INCLUDED

#include "storage/budgets/budget.h"

#define PLAN_SMALL 32    // An excess is small up to this fraction of the limit
#define PLAN_HEADROOM 32 // The fraction of the room that is freed in advance if writes cannot make their own
#define PLAN_STEP 8      // One plan takes about this fraction of a replica at most, unless all has to go

typedef struct {
    uint64_t limit;
    int64_t excess;  // By the reservations, which are newer than the reports but may include unused room
    uint64_t small;  // The largest excess that the primaries take alone
    bool is_overdue; // The excess has not fallen for a long time, so the primaries give up their share too
    budget_report_t node, own;
} plan_input_t;

typedef struct {
    uint64_t room;               // For the weights of all replicas of the node
    uint64_t primaries, backups; // What these groups of the actor give up
    bool is_by_replica;          // The primaries divide their part like the backups, instead of by the policy
    bool is_below_share;         // They have less than half of their share
} memory_plan_t;

memory_plan_t
memory_plan (const plan_input_t *input);

//  What a replica counts as: its evictable size, but at most twice what as many average entries would take.
//  Otherwise a single large value would make its replica give up everything else, and then that value.
uint64_t
memory_plan_weight (uint64_t size, uint64_t entries, double average);

typedef struct {
    uint32_t local;
    uint64_t weight, entries;
    uint64_t cut; // The result
} plan_replica_t;

//  Divides a group's part so that the largest replicas shrink to a common level. Members therefore agree on
//  the target of a partition that they share, and spare one that has shrunk for another member already.
//  `chance` is a random number from 0 to 1, which decides whether a fraction of an entry is evicted.
void
memory_plan_divide (uint64_t cut, plan_replica_t *replicas, size_t count, double chance);

#endif
