//  placement: which members should hold which partitions, and which should be primary. A pure function of a
//  view: it finds the target that needs the fewest copies to be made, and the next step of each partition
//  towards it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PLACEMENT_H_INCLUDED
#define PLACEMENT_H_INCLUDED

#include "cluster/view/view.h"

//  Fills the partition table of a new cluster: every partition with view_copies () copies in epoch 1,
//  primaries balanced by weight, copies on distinct members and, if there are enough, distinct zones; the
//  backups of one member's primaries spread over all others. False: no member holds data, or no memory.
bool
    placement_found (view_t *view);

//  A placement is the target for one view:
//  * every partition has view_copies () copies, on distinct members that are UP and hold data (SUSPECT
//    members keep theirs, unless they are quarantined), and in as many zones as possible, up to the number of
//    copies;
//  * no copy could move to another member so that the larger of both loads, for the weight, becomes smaller,
//    within the limits of zones and distinct members (D'Hondt's rule); the same for primaries among the
//    members that have the copies.
//  While a data member is SUSPECT nothing is balanced: only missing copies are replaced. Pinned partitions
//  are not moved for balance. If the view has `by_bytes`, none are, and only primaries are balanced. The
//  Sentinel master's role and its copy are the last choice for a move.
//
//  Time: at first members * words of a bitmap of partitions, then for each copy that moves about
//  members + partitions / 64 + 1,000 steps: 271 partitions of 64 members take less than a millisecond,
//  16,384 of 1,000 a few tens, or some hundreds if all of them move. If zones or large weights allow no
//  direct move, pairs of members are searched as well, up to a bound; beyond it (thousands of such copies,
//  hundreds of members) more copies may move than necessary, or some only after a later call.
typedef struct placement placement_t;

//  True if a member may not take a copy of a partition at present (it failed a short while ago); UINT32_MAX:
//  of any, for balance. May be NULL.
typedef bool (placement_barred_fn) (const void *arg, uint32_t partition, node_id_t id);

//  The view must live as long. NULL without memory. The caller owns it.
placement_t *
    placement_new (const view_t *view, placement_barred_fn *barred, const void *arg);

//  Accepts NULL.
void
    placement_destroy (placement_t **self_p);

//  Lists the members that should hold a partition, and returns their number.
unsigned
    placement_target (const placement_t *self, uint32_t partition, node_id_t holders[VIEW_REPS_MAX + 1]);

//  The next learner of a partition: neither in sync there nor learning. 0: none needed, or there is one
//  already.
node_id_t
    placement_learner (const placement_t *self, uint32_t partition);

//  The surplus copy to remove now. Never the primary's, and none while the primary is SUSPECT. 0: none.
node_id_t
    placement_surplus (const placement_t *self, uint32_t partition);

//  The rep that should take over as primary now. 0: no change, or the new one is not in sync yet.
node_id_t
    placement_primary (const placement_t *self, uint32_t partition);

typedef struct {
    uint32_t members; // The view's number of members when the copies were counted; initially 0
    uint32_t copies[VIEW_MEMBERS_MAX];
} placement_loads_t;

//  For a partition that restarts empty: the member that is UP, holds data, has no copy of it, and has the
//  fewest copies for its weight. 0: none. Calls for the same view share `loads`, so it is counted only once.
node_id_t
    placement_anyone (const view_t *view, uint32_t partition, placement_loads_t *loads);

#endif
