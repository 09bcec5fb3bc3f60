//  sim_wraps: see sim_wraps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_wraps.h"

#include <inttypes.h>

#include "storage/replication/log_jump.h"

#define S_BITS 6

void
wraps_plan (plan_t *plan, uint64_t seed)
{
    static const uint64_t starts[] = { 0, 0, (UINT64_C (1) << 40) - (8 << S_BITS),
                                       (UINT64_C (1) << 48) - (8 << S_BITS) };
    plan->numbering = (numbering_t) { starts[choose_below (seed, "first number", 4)], 1, S_BITS };
    plan->partitions = 2;
    plan->operations *= 3;
    plan->think /= choose_if (seed, "slow wraps", 0.5) ? 3 : 20;
    plan->log_records = 8; // As in a real cluster, the uncommitted entries are far fewer than a jump skips
}

bool
wraps_drops_request (const actor_t *actor, peer_type_t what)
{
    const sim_t *sim = actor->process->sim;
    return what == PEER_EXTEND && sim->faults_on && choose_if (sim->seed, "lost extensions", 0.33);
}

uint64_t
wraps_range_start (const sim_t *sim, uint64_t epoch)
{
    return numbering_start (&check_newest (sim)->numbering, epoch);
}

const part_jump_t *
wraps_find_jump (const sim_t *sim, uint32_t partition, uint64_t position)
{
    const numbering_t *numbering = &check_newest (sim)->numbering;
    const buf_t *list = &sim->check.jumps[partition];
    const part_jump_t *jumps = (const void *) list->data;
    for (size_t at = list->size / sizeof *jumps; at-- > 0;)
        if (jumps[at].to <= position
            && numbering_epoch_of (numbering, jumps[at].to) == numbering_epoch_of (numbering, position))
            return &jumps[at];
    return NULL;
}

void
wraps_note_jump (sim_t *sim, uint32_t partition, const part_jump_t *jump)
{
    const part_jump_t *known = jump->to ? wraps_find_jump (sim, partition, jump->to) : NULL;
    if (jump->to && (!known || known->to != jump->to))
        buf_add (&sim->check.jumps[partition], jump, sizeof *jump);
}

void
wraps_note_lone_jump (const actor_t *actor, uint32_t partition)
{
    const partition_t *part = replica_find (actor->storage, partition);
    uint64_t to = part->jumps[0].to;
    if (part->role != ROLE_PRIMARY || !to)
        return;
    const numbering_t *numbering = &actor->storage->cluster.view->numbering;
    uint64_t epoch = numbering_epoch_of (numbering, to);
    uint64_t beyond = to - log_jump_target (actor->storage, part, epoch);
    //  Positions from before a restore count as wide ranges, into which the same random number leads further.
    if (epoch < numbering->epoch ? beyond % (UINT64_C (1) << numbering->bits >> 3) == 0 : beyond == 0)
        wraps_note_jump (actor->process->sim, partition, &(part_jump_t) { .to = to });
}

uint64_t
wraps_base_of (const sim_t *sim, uint32_t partition, uint64_t position)
{
    const part_jump_t *jump = wraps_find_jump (sim, partition, position);
    if (jump)
        return jump->to;
    const numbering_t *numbering = &check_newest (sim)->numbering;
    uint64_t size = UINT64_C (1) << numbering->bits;
    uint64_t first = position >= numbering->start ? numbering->start : 0;
    uint64_t base = sim->check.base[partition], start = position - (position - first) % size;
    bool has_counted_on = start >= base && start < base + sim->check.last[partition] + size / 4;
    return has_counted_on ? base : start;
}

void
wraps_check_position (const actor_t *actor, uint32_t partition, const partition_state_t *state)
{
    sim_t *sim = actor->process->sim;
    if (sim->plan.numbering.epoch && state->role == ROLE_PRIMARY
        && state->last > wraps_range_start (sim, state->epoch + 1) - (1 << S_BITS) / 4)
        sim_fail (sim, "I14: p%" PRIu32 " has used number %" PRIu64 ", beyond the limit of epoch %" PRIu64,
                  partition, state->last, state->epoch);
}
