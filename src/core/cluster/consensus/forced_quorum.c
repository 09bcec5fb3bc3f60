//  forced_quorum: see forced_quorum.h.
//  SPDX-License-Identifier: MPL-2.0
#include "forced_quorum.h"

#include "base/timer_heap.h"
#include "cluster/membership/recovery.h"
#include "protocol/feature.h"

//  Only voters receive heartbeats, so any other member can judge only the voters.
static bool
s_is_lost (const cluster_t *self, const view_t *view, node_id_t id)
{
    return id != self->id && !cluster_hears (self, id)
           && (view_is_voter (view, self->id) || view_is_voter (view, id));
}

//  Returns a surviving in-sync replica that can serve, preferably the primary, or 0.
static node_id_t
s_find_survivor (const draft_t *draft, uint32_t partition)
{
    const part_t *part = &draft->view->parts[partition];
    node_id_t found = 0;
    for (const node_id_t *id = part->reps; id < part->reps + part->reps_count; id++)
        if (!s_is_lost (draft->cluster, draft->view, *id) && !member_is (draft->view, *id, MEMBER_SUSPECT)
            && !recovery_is_unusable (draft, partition, *id) && (!found || *id == part->primary))
            found = *id;
    return found;
}

//  No lease has to expire. The survivor's own has, so the shorter read lease of a lost primary has too.
static void
s_remove_lost_replicas (const draft_t *draft, uint32_t partition)
{
    part_t *part = &draft->view->parts[partition];
    node_id_t survivor = s_find_survivor (draft, partition);
    if (part->standby && s_is_lost (draft->cluster, draft->view, part->standby)) {
        part->standby = 0;
        part->electable = false;
    }
    if (!survivor)
        return;
    part->primary = survivor;
    part->learner = 0;
    for (unsigned at = part->reps_count; at-- > 0;)
        if (s_is_lost (draft->cluster, draft->view, part->reps[at]))
            part_remove (part, part->reps[at]);
}

void
forced_quorum_fork_partitions (cluster_t *self, view_t *view)
{
    const draft_t draft = { .cluster = self, .base = view, .view = view };
    if (view->level < FEATURE_JOINT_JUMP || LEFT_OUT (forced_fork))
        return;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        part_t *part = &view->parts[partition];
        s_remove_lost_replicas (&draft, partition);
        part->epoch = sooner (part->epoch + CLUSTER_LEFT_VERSIONS, VIEW_EPOCH_MAX);
        part->sealed = true;
        forks_open (part->forks, (uint32_t) part->epoch);
    }
}
