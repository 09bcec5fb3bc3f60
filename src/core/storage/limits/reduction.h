//  reduction: meets a limit of a member that a reload or a restart has lowered by much. A member evicts from
//  its own partitions far faster than it can ask other members to, so these would be emptied first.
//  They therefore give up only their proportion of the excess, and replica_room asks for the rest.
//  No backup is asked for more than its proportion either, because the others would then make up for a slow
//  primary, whose own evictions follow later. If all that is not enough, the actors make a new plan.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REDUCTION_H_INCLUDED
#define REDUCTION_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

typedef enum {
    REDUCTION_NONE,
    REDUCTION_PENDING,   // Nothing is evicted until the excess is known
    REDUCTION_PRIMARIES, // This actor evicts its quota
    REDUCTION_BACKUPS    // It asks the primaries of its backups
} reduction_stage_t;

typedef struct {
    reduction_stage_t stage;
    room_t limit;  // As last seen; UINT64_MAX stands for no limit
    bool has_view; // A member that starts compares its limits with its data when it gets its first view,
    uint8_t fit;   // and again when this verdict on its size changes
    double kept_entries, kept_bytes; // The fractions that each replica keeps; 1 if that limit is met
    room_t quota;  // How far the actor's own partitions are above that
    bool is_busy;  // The actor is counted in budget_t.reducing, because its plan is far from complete
    uint64_t planned_at;
    double least_excess;  // As a multiple of the limit
    uint64_t progress_at; // When the reduction began, or the excess was last seen to fall
} reduction_t;

//  Notices a lower limit, so it must be called before each tick's evictions. Returns false if there is no
//  reduction, and otherwise sets how much the actor has to evict now. `excess` is from limits_excess.
bool
reduction_owes (storage_t *storage, room_t excess, uint64_t now, room_t *owed_p);

//  Whether the node can evict enough to meet its limits, even if it stores this much more.
bool
reduction_will_cover (const storage_t *storage, room_t excess, room_t more);

//  Records evictions from the actor's own partitions.
void
reduction_repay (storage_t *storage, room_t freed);

//  Raises the size that a backup is asked to keep, if the plan allows less than that.
room_t
reduction_bound (const storage_t *storage, const partition_t *part, room_t keep);

//  Call it after each footprint_measure. `may_ask` says whether other members can be asked to evict. Returns
//  true if the reduction has work to do soon.
bool
reduction_review (storage_t *storage, room_t excess, bool may_ask, uint64_t now);

#endif
