//  placement_impl: shared by the files of placement. For those files and for plan.c only.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PLACEMENT_IMPL_H_INCLUDED
#define PLACEMENT_IMPL_H_INCLUDED

#include "placement.h"

#define NOBODY UINT16_MAX
#define NO_PARTITION UINT32_MAX

//  Members are numbered by their index in the view.
typedef struct {
    uint16_t places[VIEW_REPS_MAX + 1];
    uint8_t count;
    uint16_t primary; // Index in places, or NOBODY
} placement_row_t;

struct placement {
    const view_t *view;
    placement_barred_fn *barred;
    const void *arg;
    uint32_t members, partitions, copies, words;
    uint32_t zones; // The fewest that each partition should be in
    uint32_t zones_all; // Of members that take copies
    bool one_each; // No zone has two copies of a partition
    bool frozen; // A data member is SUSPECT
    bool idle; // No member can take copies: all stays
    bool founding; // A new cluster without copies
    uint32_t master_partition; // Its primary is the Sentinel master. NO_PARTITION in a new cluster
    placement_row_t *rows; // The target
    uint64_t *held; // By member: the partitions of those rows
    uint64_t *had; // By member: the partitions it has now, in sync or learning
    uint16_t *zone; // By member
    uint8_t *takes; // By member: 1: may have copies
    uint8_t *closed; // By member: 1: gets none for balance at present
    uint64_t *pending; // Partitions that have more copies than wanted
    uint32_t *count, *quota, *roles; // By member: copies, copies it shall have, primaries
    uint16_t *shared; // By primary and member: copies that the latter has of the former's partitions
    uint8_t *block; // The memory of all tables
};

static inline bool
placement_bit (const uint64_t *bits, const placement_t *self, uint32_t place, uint32_t partition)
{
    return bits[(size_t) place * self->words + partition / 64] >> (partition % 64) & 1;
}

static inline void
placement_flip (uint64_t *bits, const placement_t *self, uint32_t place, uint32_t partition)
{
    bits[(size_t) place * self->words + partition / 64] ^= UINT64_C (1) << (partition % 64);
}

static inline uint32_t
placement_weight (const placement_t *self, uint32_t place)
{
    return self->view->members[place].weight;
}

static inline node_id_t
placement_id (const placement_t *self, uint32_t place)
{
    return self->view->members[place].id;
}

//  -1, 0, 1: a / weight_a is less than, equal to, greater than b / weight_b.
static inline int
placement_compare (uint32_t a, uint32_t weight_a, uint32_t b, uint32_t weight_b)
{
    uint64_t left = (uint64_t) a * weight_b, right = (uint64_t) b * weight_a;
    return left < right ? -1 : left > right;
}

//  Compares the loads with one more each: < 0 if a's is smaller.
static inline int
placement_lighter (const placement_t *self, const uint32_t *loads, uint32_t a, uint32_t b)
{
    return placement_compare (loads[a] + 1, placement_weight (self, a), loads[b] + 1,
                              placement_weight (self, b));
}

//  ------------------------------------------------------------------------------------------------
//  placement_flow.c

//  Changes of the rows that keep all counters up to date. placement_role: NOBODY removes the primary.
void
    placement_add (placement_t *self, uint32_t partition, uint32_t place);
void
    placement_role (placement_t *self, uint32_t partition, uint32_t place);

//  Gives rows their missing copies, and members their quotas. False without memory.
bool
    placement_make_even (placement_t *self);

//  Chooses primaries for rows without one, and balances primaries. The latter is false without memory.
void
    placement_name_primaries (placement_t *self);
bool
    placement_even_primaries (placement_t *self);

#endif
