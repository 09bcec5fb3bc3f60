//  sim_ap_learner: see sim_ap_learner.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_ap_learner.h"

#include <inttypes.h>
#include <stdio.h>

#include "lib/inspect.h"
#include "protocol/slot.h"

typedef struct {
    uint64_t version, noted_at;
} s_needed_t;

//  Schedules run one after the other, and a migration always begins before it is judged.
static s_needed_t s_needed[SIM_SLOTS_MAX][SIM_AP_KEYS];

static uint64_t
s_version (const process_t *process, uint32_t partition, bytes_t key)
{
    return storage_ap_version (process->actors[partition % process->actors_count].storage, partition,
                               bytes_str (SIM_AP_MAP), key);
}

//  A learner that has restarted, or knows that it has been dropped, can no longer join.
static bool
s_may_join (const process_t *learner, const migration_info_t *move, uint64_t began)
{
    if (!learner || !learner->alive || learner->started >= began)
        return false;
    const view_t *view = learner->actors[move->partition % learner->actors_count].view;
    return view && view->parts[move->partition].epoch == move->epoch;
}

void
ap_learner_judge_move (const process_t *primary, const migration_info_t *move)
{
    sim_t *sim = primary->sim;
    if (!sim->plan.ap || (move->state != MOVE_LEARNER && move->state != MOVE_JOINT))
        return;
    const process_t *learner = process_of (sim, move->target);
    for (uint32_t index = 0; index < SIM_AP_KEYS; index++) {
        char text[16];
        (void) snprintf (text, sizeof text, "ap%" PRIu32, index);
        const bytes_t key = bytes_str (text);
        if (slot_partition (slot_of_key (key), sim->plan.partitions) != move->partition)
            continue;
        s_needed_t *needed = &s_needed[primary->slot][index];
        if (move->state == MOVE_LEARNER) {
            needed->version = s_version (primary, move->partition, key);
            needed->noted_at = sim->now;
        } else if (s_may_join (learner, move, needed->noted_at)
                   && s_version (learner, move->partition, key) < needed->version)
            sim_fail (sim, "ap: n%" PRIu32 " may join without version %" PRIu64 " of %s", learner->slot,
                      needed->version, text);
    }
}
