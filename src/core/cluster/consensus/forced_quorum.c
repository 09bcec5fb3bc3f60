//  forced_quorum: see forced_quorum.h.
//  SPDX-License-Identifier: MPL-2.0
#include "forced_quorum.h"

#include "base/timer_heap.h"
#include "cluster/membership/recovery.h"
#include "cluster/view/sound_to.h"
#include "protocol/status.h"

//  How long a restarted member listens for the others. Any lease of its previous run expires meanwhile.
static uint64_t
s_listening_time (const cluster_t *self)
{
    return 2 * self->config.timing.lease + self->config.timing.detection;
}

//  A member that has not been readmitted after its restart cannot rely on heartbeats, so any message counts.
static bool
s_is_running (const void *cluster, node_id_t id)
{
    const cluster_t *self = cluster;
    if (self->listed)
        return cluster_hears (self, id);
    const peer_t *peer = peer_find (self, id);
    return id == self->id
           || (peer && peer->liveness.message_at
               && self->now - peer->liveness.message_at < s_listening_time (self));
}

unsigned
forced_quorum_check (const cluster_t *self, const char **why)
{
    const view_t *base = recovery_newest_view (self);
    bool has_restarted = self->returns && !self->listed;
    //  A SUSPECT member has no lease even if the quorum is there.
    if (self->leased_until > self->now || (self->known && view_quorum (self->known->view, s_is_running, self))
        || (has_restarted && view_quorum (base, s_is_running, self))) {
        *why = "the cluster still has a quorum, so there is nothing to recover";
        return ZGRID_MISMATCH;
    }
    if (!base || (has_restarted ? !view_member (base, self->id) : self->state != CLUSTER_MEMBER)) {
        *why = "this node is not a member of a cluster";
        return ZGRID_UNAVAILABLE;
    }
    if (has_restarted && self->adopted) {
        *why = "this member runs on an adopted copy of a data directory, which may be outdated because the "
               "cluster has not checked it; force the quorum on another survivor";
        return ZGRID_MISMATCH;
    }
    //  A view that has just arrived may name voters that this member has not contacted yet.
    if (has_restarted
        && self->now - (self->known ? self->known_at : self->began_at) < s_listening_time (self)) {
        *why = "this member has only just started, and is still looking for the voters; try again in a few "
               "seconds";
        return ZGRID_TRYAGAIN;
    }
    return ZGRID_OK;
}

//  Only voters receive heartbeats, so any other member can judge only the voters.
static bool
s_is_lost (const cluster_t *self, const view_t *view, node_id_t id)
{
    return id != self->id && !s_is_running (self, id)
           && (view_is_voter (view, self->id) || view_is_voter (view, id));
}

//  The trust state of a restarted member's replicas counts only once a view lists its start.
static bool
s_is_unusable (const draft_t *draft, uint32_t partition, node_id_t id)
{
    const cluster_t *self = draft->cluster;
    if (id == self->id && !self->listed)
        return self->config.sound_to && self->config.sound_to[partition] != SOUND_WHOLE;
    return recovery_is_unusable (draft, partition, id);
}

//  Returns a surviving in-sync replica that can serve, preferably the primary, or 0.
static node_id_t
s_find_survivor (const draft_t *draft, uint32_t partition)
{
    const part_t *part = &draft->view->parts[partition];
    node_id_t found = 0;
    for (const node_id_t *id = part->reps; id < part->reps + part->reps_count; id++)
        if (!s_is_lost (draft->cluster, draft->view, *id) && !member_is (draft->view, *id, MEMBER_SUSPECT)
            && !s_is_unusable (draft, partition, *id) && (!found || *id == part->primary))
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
    //  A restarted coordinator would give the lost members time to appear, which delays `recover --all`.
    for (uint32_t at = 0; !self->listed && at < view->members_count; at++)
        if (s_is_lost (self, view, view->members[at].id))
            view->members[at].status = MEMBER_SUSPECT;
    if (LEFT_OUT (forced_fork))
        return;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        part_t *part = &view->parts[partition];
        s_remove_lost_replicas (&draft, partition);
        part->epoch = sooner (part->epoch + CLUSTER_LEFT_VERSIONS, VIEW_EPOCH_MAX);
        part->sealed = true;
        forks_open (part->forks, (uint32_t) part->epoch);
    }
}
