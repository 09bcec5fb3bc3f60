//  master_choice: see master_choice.h.
//  SPDX-License-Identifier: MPL-2.0
#include "master_choice.h"

#include "protocol/status.h"
#include "cluster/placement/master_role.h"

//  True if the member has an in-sync replica of that partition, and is going to keep it.
static bool
s_is_candidate (const view_t *view, const member_t *member)
{
    const part_t *part = &view->parts[master_role_partition (view)];
    return member_takes_replicas (member) && part_has (part, member->id) && part->replaced != member->id;
}

static bool
s_may_be_running (const cluster_t *cluster, node_id_t id)
{
    const peer_t *peer = peer_find (cluster, id);
    return peer && !peer->liveness.gone_at;
}

//  A member that has missed a few heartbeats is passed over, although it is not SUSPECT yet.
static bool
s_may_answer (const cluster_t *cluster, node_id_t id, uint64_t since)
{
    return s_may_be_running (cluster, id)
           && (!since || id == cluster->id
               || cluster->now - peer_find (cluster, id)->liveness.heard_at <= cluster_recent (cluster));
}

static bool
s_has_answered (const cluster_t *cluster, node_id_t id, uint64_t since)
{
    const peer_liveness_t *liveness = &peer_find (cluster, id)->liveness;
    return !since || id == cluster->id || (liveness->heard && liveness->heard_at > since);
}

static const member_t *
s_successor (const cluster_t *cluster, const view_t *view, const part_t *part, uint64_t since)
{
    const member_t *master = view_member (view, part->primary);
    for (size_t step = 1; master && step < view->members_count; step++) {
        size_t place = ((size_t) (master - view->members) + step) % view->members_count;
        const member_t *member = &view->members[place];
        if (s_is_candidate (view, member) && s_may_answer (cluster, member->id, since))
            return member;
    }
    return NULL;
}

static master_choice_t
s_refusal (unsigned status, const char *why)
{
    return (master_choice_t) { .status = status, .why = why };
}

master_choice_t
master_role_choose (const cluster_t *cluster, const view_t *view, const member_t *wanted, uint64_t since)
{
    const part_t *part = &view->parts[master_role_partition (view)];
    const member_t *member = wanted ? wanted : s_successor (cluster, view, part, since);
    if (!member)
        return s_refusal (ZGRID_UNAVAILABLE, "no other member is up and has an in-sync replica");
    if (!s_is_candidate (view, member) || !s_may_answer (cluster, member->id, since))
        return s_refusal (ZGRID_MISMATCH, "the new master must be up and have an in-sync replica");
    if (member_is (view, part->primary, MEMBER_SUSPECT) || !s_may_be_running (cluster, part->primary))
        return s_refusal (ZGRID_EXISTS, MASTER_ROLE_BUSY);
    if (part->learner && part->primary != member->id)
        return s_refusal (ZGRID_UNAVAILABLE, "a replica is copying the master's data; try again afterward");
    return (master_choice_t) { .member = s_has_answered (cluster, member->id, since) ? member : NULL };
}
