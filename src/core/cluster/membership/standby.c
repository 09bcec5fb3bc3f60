//  standby: the replica whose removal has left a primary alone.
//
//  It keeps its data until another replica is in sync. It is electable until the primary asks to commit
//  without it, which the primary must do before its first commit. So if the primary fails too, a partition
//  that had no writes meanwhile is not lost. Kafka's eligible leader replicas (KIP-966) follow the same idea.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "recovery.h"

void
standby_appoint (draft_t *draft, uint32_t partition, node_id_t id)
{
    part_t *part = &draft->view->parts[partition];
    bool appointed = part->reps_count == 1 && recovery_trust (draft, partition, id) == TRUST_VERIFIED;
    part->standby = appointed ? id : 0;
    part->electable = appointed;
}

bool
standby_may_lead (const draft_t *draft, uint32_t partition)
{
    const part_t *part = &draft->view->parts[partition];
    const member_t *member = part->electable ? view_member (draft->view, part->standby) : NULL;
    return member && member->status != MEMBER_SUSPECT
           && coordinator_is_responsive (draft->cluster, member->id);
}

static bool
s_has_restarted (const draft_t *draft, node_id_t id)
{
    const member_t *before = view_member (draft->base, id), *after = view_member (draft->view, id);
    return before && after && member_starts (before) != member_starts (after) && !LEFT_OUT (standby_restart);
}

//  A restarted standby may have lost the end of its log. A restarted primary may serve entries that it had
//  not committed, and that the standby lacks.
static bool
s_is_useful (const draft_t *draft, uint32_t partition)
{
    const view_t *view = draft->view;
    const part_t *part = &view->parts[partition], *before = &draft->base->parts[partition];
    bool recovered = part->standby == before->standby && part->primary != before->primary;
    return part->reps_count == 1 && view->copies > 1 && view_member (view, part->standby)
           && part->learner != part->standby && !recovered && view->restored == draft->base->restored
           && !s_has_restarted (draft, part->standby) && !s_has_restarted (draft, part->primary);
}

void
standby_review (draft_t *draft)
{
    for (uint32_t partition = 0; partition < draft->view->partitions; partition++) {
        part_t *part = &draft->view->parts[partition];
        if (!part->standby || s_is_useful (draft, partition))
            continue;
        part_raise (draft, partition); // The change that made it useless may have raised the epoch already
        part->standby = 0;
        part->electable = false;
        draft->changed = true;
    }
}
