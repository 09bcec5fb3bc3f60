//  coordinator_voters: chooses the voters. Every change is joint: majorities of old and new voters together,
//  then of the new ones alone (replication 3).
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "cluster/placement/voters.h"

typedef enum { VOTER_STAYS, VOTER_DEAD, VOTER_LEAVES, VOTER_UNCLEAR } voter_t;

static bool
s_holds (const view_t *view, node_id_t id)
{
    for (uint32_t index = 0; index < view->partitions; index++)
        if (part_has (&view->parts[index], id))
            return true;
    return false;
}

//  A leaving member gives away its copies first and its vote last: otherwise its partitions would depend on
//  the few remaining voters, and no handover could finish until another coordinator is elected. A SUSPECT
//  voter is replaced at once if its process has ended, otherwise after ten times the detection.
static voter_t
s_judge (const draft_t *draft, node_id_t id)
{
    const cluster_t *self = draft->cluster;
    const member_t *member = view_member (draft->view, id);
    const peer_t *peer = peer_find (self, id);
    if (!member || !peer)
        return VOTER_UNCLEAR;
    if (member->status == MEMBER_LEAVING)
        return s_holds (draft->view, id) ? VOTER_STAYS : VOTER_LEAVES;
    if (member->status == MEMBER_SUSPECT)
        return peer->liveness.gone_at != 0
                       || (peer->coord.suspect_at
                           && self->now - peer->coord.suspect_at > 10 * self->config.timing.detection)
                   ? VOTER_DEAD
                   : VOTER_UNCLEAR;
    return coordinator_is_responsive (self, id) ? VOTER_STAYS : VOTER_UNCLEAR;
}

//  A member can become a voter once it is in a committed view and answers.
static bool
s_is_eligible (const void *arg, node_id_t id)
{
    const draft_t *draft = arg;
    return !view_is_voter (draft->view, id) && view_member (draft->base, id)
           && coordinator_is_responsive (draft->cluster, id);
}

//  Rule 16 left out: a dead voter is removed, then another added.
static bool
s_change_bare (draft_t *draft, const voters_t *stay)
{
    view_t *view = draft->view;
    const member_t *member = voters_candidate (stay, view, s_is_eligible, draft);
    if (stay->count < view->voters_count && view->voters_count >= 3 && member) {
        memcpy (view->voters, stay->ids, stay->count * sizeof *stay->ids);
        view->voters_count = (uint8_t) stay->count;
    } else if (view->voters_count < voters_wanted (view) && member)
        view->voters[view->voters_count++] = member->id;
    else
        return false;
    view->cfg++;
    draft->changed = true;
    return true;
}

static void
s_append (voters_t *target, const voters_t *more, unsigned size)
{
    for (unsigned index = 0; index < more->count && target->count < size; index++)
        target->ids[target->count++] = more->ids[index];
}

//  The whole target set. Grows when there are members for it. A dead voter stays until it can be replaced, or
//  until three voters are safer than the rest. Otherwise it shrinks only for leaving members, or if the
//  operator wants fewer.
static void
s_target (const draft_t *draft, const voters_t *stay, const voters_t *leaving, const voters_t *dead,
          voters_t *target)
{
    const view_t *view = draft->view;
    unsigned count = view->voters_count, wanted = voters_wanted (view);
    unsigned most = view->voters_max;
    *target = *stay;
    if (count > most) {
        voters_fill (target, view, most, s_is_eligible, draft);
        voters_trim (target, view, most);
        return;
    }
    unsigned size = wanted > count ? wanted : count;
    //  Long-standing voters are a majority of the new set: a newcomer may have died already
    if (count > 1 && stay->count * 2 <= size)
        s_append (target, leaving, size / 2 + 1);
    voters_fill (target, view, size, s_is_eligible, draft);
    if (target->count < count && (target->count < 3 || !dead->count))
        s_append (target, dead, count);
    //  This node is first, so it is removed last
    if (target->count && target->count % 2 == 0 && target->count == stay->count)
        voters_trim (target, view, target->count - 1);
    else if (target->count && target->count % 2 == 0)
        target->count--;
    //  There are enough members: they will be heard in a moment
    if (target->count < count && target->count < wanted)
        target->count = 0;
}

//  All voters are healthy, so their zones decide. One vote moves at a time, which keeps the long-standing
//  voters a majority of the new set.
static void
s_follow_zones (const draft_t *draft, voters_t *target)
{
    const view_t *view = draft->view;
    if (voters_spread (target, view, s_is_eligible, draft))
        return;
    voters_t better = *target;
    if (voters_spread (&better, view, NULL, NULL))
        draft->cluster->coord.restless = true; // The candidate has not answered yet
    else if (voters_wanted (view) == 3)
        voters_trim (target, view, 3);
}

static bool
s_same (const view_t *view, const voters_t *set)
{
    if (set->count != view->voters_count)
        return false;
    for (unsigned index = 0; index < set->count; index++)
        if (!view_is_voter (view, set->ids[index]))
            return false;
    return true;
}

//  Every chosen voter that is not known to be dead has answered since it was chosen, including one that is
//  leaving. A majority must not depend on a member that died a moment ago.
static bool
s_confirmed (const draft_t *draft, const voters_t *target)
{
    cluster_t *self = draft->cluster;
    coordinator_t *coord = &self->coord;
    size_t size = target->count * sizeof *target->ids;
    if (coord->target_count != target->count || memcmp (coord->target, target->ids, size) != 0) {
        memcpy (coord->target, target->ids, size);
        coord->target_count = (uint8_t) target->count;
        coord->target_at = self->now;
    }
    for (unsigned index = 0; index < target->count; index++) {
        const peer_t *peer = peer_find (self, target->ids[index]);
        if (target->ids[index] != self->id && !member_is (draft->view, target->ids[index], MEMBER_SUSPECT)
            && (!peer || peer->liveness.fresh_at < coord->target_at))
            return false;
    }
    coord->target_count = 0;
    return true;
}

void
coordinator_voters (draft_t *draft)
{
    view_t *view = draft->view;
    coordinator_t *coord = &draft->cluster->coord;
    if (view->voters_new_count) {
        //  The joint state is committed: continue with the new voters alone
        memcpy (view->voters, view->voters_new, sizeof view->voters);
        view->voters_count = view->voters_new_count;
        view->voters_new_count = 0;
        view->cfg++;
        draft->changed = true;
        return;
    }
    voters_t stay = { .count = 0 }, leaving = { .count = 0 }, dead = { .count = 0 }, target;
    for (unsigned index = 0; index < view->voters_count; index++) {
        voter_t verdict = s_judge (draft, view->voters[index]);
        if (verdict == VOTER_UNCLEAR) {
            //  Only while all others were heard within the last heartbeats
            coord->restless = true;
            return;
        }
        if (verdict == VOTER_STAYS) {
            stay.ids[stay.count++] = view->voters[index];
            if (view->voters[index] == draft->cluster->id) {
                stay.ids[stay.count - 1] = stay.ids[0];
                stay.ids[0] = draft->cluster->id;
            }
        } else if (verdict == VOTER_DEAD)
            dead.ids[dead.count++] = view->voters[index];
        else
            leaving.ids[leaving.count++] = view->voters[index];
    }
    coord->restless |= stay.count != view->voters_count || stay.count != voters_wanted (view);
    //  Never "remove, then add": with three voters, one of them dead, the removal alone may leave two that
    //  cannot agree (replication 3)
    if (LEFT_OUT (joint_swap)) {
        s_change_bare (draft, &stay);
        return;
    }
    s_target (draft, &stay, &leaving, &dead, &target);
    if (stay.count == view->voters_count && s_same (view, &target))
        s_follow_zones (draft, &target);
    if (target.count == 0 || s_same (view, &target)) {
        coord->target_count = 0;
        return;
    }
    if (!s_confirmed (draft, &target)) {
        coord->restless = true;
        return;
    }
    memcpy (view->voters_new, target.ids, target.count * sizeof *target.ids);
    view->voters_new_count = (uint8_t) target.count;
    view->cfg++;
    draft->changed = true;
}
