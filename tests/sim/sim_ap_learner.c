//  sim_ap_learner: see sim_ap_learner.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_ap_learner.h"

#include <inttypes.h>
#include <stdio.h>

#include "lib/inspect.h"
#include "protocol/slot.h"

typedef struct {
    char name[16];
    uint32_t partition;
} s_key_t;

typedef struct {
    uint64_t version, noted_at;
} s_needed_t;

//  Schedules run one after the other, and a primary always gets a view before it is judged.
static s_needed_t s_needed[SIM_SLOTS_MAX][SIM_AP_KEYS];

static s_key_t
s_key (const sim_t *sim, uint32_t index)
{
    s_key_t key;
    (void) snprintf (key.name, sizeof key.name, "ap%" PRIu32, index);
    key.partition = slot_partition (slot_of_key (bytes_str (key.name)), sim->plan.partitions);
    return key;
}

static uint64_t
s_version (const process_t *process, const s_key_t *key)
{
    return storage_ap_version (process->actors[key->partition % process->actors_count].storage,
                               key->partition, bytes_str (SIM_AP_MAP), bytes_str (key->name));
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
ap_learner_note_view (const actor_t *actor, const view_t *view)
{
    const process_t *process = actor->process;
    const sim_t *sim = process->sim;
    for (uint32_t index = 0; sim->plan.ap && index < SIM_AP_KEYS; index++) {
        const s_key_t key = s_key (sim, index);
        if (actor == &process->actors[key.partition % process->actors_count]
            && (!actor->view || actor->view->parts[key.partition].epoch != view->parts[key.partition].epoch))
            s_needed[process->slot][index] = (s_needed_t) { s_version (process, &key), sim->now };
    }
}

void
ap_learner_judge_move (const process_t *primary, const migration_info_t *move)
{
    sim_t *sim = primary->sim;
    if (!sim->plan.ap || move->state != MOVE_JOINT)
        return;
    const process_t *learner = process_of (sim, move->target);
    for (uint32_t index = 0; index < SIM_AP_KEYS; index++) {
        const s_key_t key = s_key (sim, index);
        const s_needed_t *needed = &s_needed[primary->slot][index];
        if (key.partition == move->partition && s_may_join (learner, move, needed->noted_at)
            && s_version (learner, &key) < needed->version)
            sim_fail (sim, "ap: n%" PRIu32 " may join without version %" PRIu64 " of %s", learner->slot,
                      needed->version, key.name);
    }
}
