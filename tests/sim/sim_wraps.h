//  sim_wraps: schedules whose epochs have tiny ranges of log numbers (cluster/view/numbering.h), so that logs
//  keep exhausting and crossing them. The ranges start at 0, or just below 2^40 or 2^48.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_WRAPS_H_INCLUDED
#define SIM_WRAPS_H_INCLUDED

#include "sim.h"

void
wraps_plan (plan_t *plan, uint64_t seed);

//  A third of the schedules lose every EXTEND in their first seconds, so that logs reach the hard limit.
bool
wraps_drops_request (const actor_t *actor, peer_type_t what);

//  The start of the epoch's range in the newest view.
uint64_t
wraps_range_start (const sim_t *sim, uint64_t epoch);

//  The position to which the log had last jumped when it reached `position`. For a position from before the
//  latest known jump, this is only some value below that jump.
uint64_t
wraps_base_of (const sim_t *sim, uint32_t partition, uint64_t position);

//  Invariant I14: a primary's log ends at least a quarter of a range before the next epoch's range.
void
wraps_check_position (const actor_t *actor, uint32_t partition, const partition_state_t *state);

//  Jumps end at random positions, so the judges note them from each view and from each lone primary.
void
wraps_note_jump (sim_t *sim, uint32_t partition, const part_jump_t *jump);
void
wraps_note_lone_jump (const actor_t *actor, uint32_t partition);
//  Returns the jump that ended at or before the position, in the same range; or NULL.
const part_jump_t *
wraps_find_jump (const sim_t *sim, uint32_t partition, uint64_t position);

#endif
