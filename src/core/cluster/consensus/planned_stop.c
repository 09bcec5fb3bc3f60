//  planned_stop: see planned_stop.h.
//  SPDX-License-Identifier: MPL-2.0
#include "planned_stop.h"

#include "base/mem.h"
#include "cluster/membership/recovery.h"

//  A member that gets no missing replica for this long is not going to get one, for example for lack of room.
#define S_NO_REPLICA_MS 30000

//  ------------------------------------------------------------------------------------------------
//  Who is stopping

static bool
s_is_announced (const cluster_t *self, node_id_t id)
{
    const peer_t *peer = peer_find (self, id);
    return peer && peer->stop.at && self->now - peer->stop.at <= self->config.timing.detection;
}

//  True if the member is going to be there after the stops that this node knows of.
static bool
s_stays (const void *cluster, node_id_t id)
{
    const cluster_t *self = cluster;
    const member_t *member = view_member (self->known->view, id);
    const peer_t *peer = peer_find (self, id);
    return member && peer && member->status != MEMBER_SUSPECT && !member->stopping && !peer->liveness.gone_at
           && !s_is_announced (self, id) && !(id == self->id && self->stopping);
}

//  Without a quorum the whole cluster stops. Its replicas should then stay in sync, for a quick start.
static bool
s_quorum_stays (const cluster_t *self)
{
    return view_quorum (self->known->view, s_stays, self);
}

static void
s_note_announcement (cluster_t *self, peer_t *peer)
{
    if (!s_is_announced (self, peer->id))
        peer->stop.since = self->now;
    peer->stop.at = self->now;
    coordinator_wake (self);
}

void
planned_stop_announce (cluster_t *self)
{
    if (!self->stopping || !heartbeat_self (self))
        return;
    s_note_announcement (self, peer_find (self, self->id));
    //  The other members need to know only of a long wait, so that their health checks can report it.
    const view_t *view = self->known->view;
    bool tells_all = cluster_stop_breaks_quorum (self);
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (tells_all || view_is_voter (view, member->id))
            cluster_send (self, member->id,
                          PEER_MESSAGE (STOPPING, .starts = member_starts (&self->config.self),
                                        .coordinates = self->reg.role == CONSENSUS_COORDINATOR));
}

bool
planned_stop_on_message (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const member_t *member = self->known ? view_member (self->known->view, from) : NULL;
    if (!member || member_starts (member) != message->stopping.starts)
        return true; // It was delayed, and the member has started again since
    s_note_announcement (self, peer_find (self, from));
    if (!message->stopping.coordinates)
        consensus_note_resignation (self, from);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  What is left to do

static bool
s_has_heir (const cluster_t *self, const view_t *view, const part_t *part)
{
    for (unsigned at = 0; at < part->reps_count; at++)
        if (part->reps[at] != part->primary && member_is (view, part->reps[at], MEMBER_UP)
            && s_stays (self, part->reps[at]))
            return true;
    return false;
}

//  True if some member is about to get the missing replicas, although it may not be a learner yet. While a
//  member is away, the coordinator keeps them for it instead.
static bool
s_expects_learner (const cluster_t *self, const view_t *view)
{
    bool has_absent = false, has_taker = false;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++) {
        if (member->witness)
            continue;
        if (member->status == MEMBER_SUSPECT && recovery_was_loading (self, member->id))
            return true;
        has_absent |= member_is_missing (member);
        has_taker |= member_takes_replicas (member) && s_stays (self, member->id);
    }
    return has_taker && !has_absent && s_quorum_stays (self);
}

static bool
s_has_stopping_replica (const view_t *view, const part_t *part)
{
    for (unsigned at = 0; at < part->reps_count; at++)
        if (part->reps[at] != part->primary && view_member (view, part->reps[at])->stopping)
            return true;
    return false;
}

static cluster_stop_t
s_measure (const cluster_t *self, const view_t *view, node_id_t id)
{
    cluster_stop_t work = { 0 };
    bool expects_learner = view->copies > 1 && s_expects_learner (self, view);
    for (const part_t *part = view->parts; part < view->parts + view->partitions; part++) {
        if (part->primary != id)
            work.backups += part_has (part, id) && s_stays (self, part->primary);
        else if (s_has_heir (self, view, part))
            work.primaries++;
        else if (part->learner)
            work.only_replicas += s_stays (self, part->learner);
        else
            work.only_replicas += expects_learner && !s_has_stopping_replica (view, part);
    }
    return work;
}

static bool
s_has_outlived_announcement (const void *cluster, node_id_t id)
{
    const cluster_t *self = cluster;
    const peer_t *peer = peer_find (self, id);
    return s_stays (self, id) && peer->liveness.heard
           && peer->liveness.heard_at > peer_find (self, self->id)->stop.since;
}

//  A handover can be faster than failure detection, so a voter first makes sure that the others are alive.
static bool
s_is_quorum_confirmed (const cluster_t *self, const view_t *view)
{
    return !view_is_voter (view, self->id) || view_quorum (view, s_has_outlived_announcement, self);
}

cluster_stop_t
cluster_stop_work (const cluster_t *self)
{
    const member_t *own = self->state == CLUSTER_MEMBER && self->listed ? heartbeat_self (self) : NULL;
    if (!own || own->status == MEMBER_SUSPECT || self->leased_until <= self->now)
        return (cluster_stop_t) { .is_done = true };
    const view_t *view = self->known->view;
    cluster_stop_t work = s_measure (self, view, self->id);
    if (!s_quorum_stays (self))
        return (cluster_stop_t) { .only_replicas = work.only_replicas, .is_done = work.only_replicas == 0 };
    work.is_handed_over = own->stopping && !consensus_coordinates (self) && s_is_quorum_confirmed (self, view)
                          && work.primaries + work.backups + work.only_replicas == 0;
    work.is_done = work.is_handed_over;
    return work;
}

//  ------------------------------------------------------------------------------------------------
//  Keeping the quorum

//  True unless the member's current start has ended, or is about to end, with a planned stop. The view does
//  not record a stop that left no quorum, so announcements count too.
static bool
s_is_meant_to_run (const void *cluster, node_id_t id)
{
    const cluster_t *self = cluster;
    const member_t *member = view_member (self->known->view, id);
    const peer_t *peer = peer_find (self, id);
    return id != self->id && member && peer && !member->stopping
           && !(peer->stop.at && peer->stop.at >= peer->liveness.restarted_at);
}

//  True if the quorum would not need this member had nobody failed. A failed member counts even if it has no
//  vote now: its failure may have cost it the vote, and it could take over that of a stopped voter.
static bool
s_is_needed_after_failure (const cluster_t *self, const view_t *view)
{
    bool has_other_voters = view->voters_count > 1 || view->voters_new_count > 1;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (has_other_voters && s_is_meant_to_run (self, member->id) && !s_stays (self, member->id))
            return true;
    return view_quorum (view, s_is_meant_to_run, self);
}

static bool
s_stays_and_answers (const void *cluster, node_id_t id)
{
    return s_stays (cluster, id) && cluster_hears (cluster, id);
}

//  A quarantined member is SUSPECT, but it still votes.
static bool
s_votes_or_is_self (const void *cluster, node_id_t id)
{
    const cluster_t *self = cluster;
    const member_t *member = view_member (self->known->view, id);
    return id == self->id || s_stays (self, id)
           || (member && member->quarantined && s_is_meant_to_run (self, id) && cluster_hears (self, id));
}

bool
cluster_stop_breaks_quorum (const cluster_t *self)
{
    if (!self->stopping || self->state != CLUSTER_MEMBER || !self->listed || !heartbeat_self (self)
        || !view_is_voter (self->known->view, self->id))
        return false;
    const view_t *view = self->known->view;
    if (!s_is_needed_after_failure (self, view) || !view_quorum (view, s_votes_or_is_self, self))
        return false;
    if (self->leased_until > self->now)
        return !s_quorum_stays (self);
    //  The lease can lapse while a failed coordinator is replaced, and before anybody can mark it SUSPECT.
    return view_quorum (view, cluster_hears, self) && !view_quorum (view, s_stays_and_answers, self);
}

bool
cluster_is_stopping (const cluster_t *self, const member_t *member)
{
    if (member->id == self->id)
        return self->stopping;
    return member->status != MEMBER_SUSPECT
           && (member->stopping
               || (s_is_announced (self, member->id) && !s_is_meant_to_run (self, member->id)));
}

//  ------------------------------------------------------------------------------------------------
//  The coordinator's steps

static uint32_t *
s_count_primaries (const view_t *view)
{
    uint32_t *counts = mem_alloc_zero (view->members_count, sizeof *counts);
    for (uint32_t at = 0; counts && at < view->partitions; at++) {
        const member_t *primary = view_member (view, view->parts[at].primary);
        if (primary)
            counts[primary - view->members]++;
    }
    return counts;
}

static void
s_hand_over_primaries (draft_t *draft, node_id_t id)
{
    view_t *view = draft->view;
    uint32_t *primaries = s_count_primaries (view);
    for (uint32_t at = 0; primaries && at < view->partitions; at++) {
        part_t *part = &view->parts[at];
        if (part->primary != id || part->epoch != draft->base->parts[at].epoch)
            continue;
        node_id_t heir = coordinator_successor (draft, at, primaries);
        if (!heir || !member_is (view, heir, MEMBER_UP) || !s_stays (draft->cluster, heir))
            continue;
        primaries[view_member (view, heir) - view->members]++;
        if (!part->learner)
            (void) coordinator_request_handover (draft->cluster, at, heir);
        else if (part_raise (draft, at)) // A primary keeps its role while it feeds a learner
            part->learner = 0;
    }
    mem_free (primaries);
}

//  As when a primary reports a silent backup, the primary must certainly be alive and have its data.
static void
s_remove_backups (draft_t *draft, node_id_t id)
{
    for (uint32_t at = 0; at < draft->view->partitions; at++) {
        part_t *part = &draft->view->parts[at];
        if (part->primary != id && part_has (part, id) && s_stays (draft->cluster, part->primary)
            && !member_is (draft->view, part->primary, MEMBER_SUSPECT)
            && coordinator_is_responsive (draft->cluster, part->primary)
            && recovery_trust (draft, at, part->primary) == TRUST_VERIFIED && part_raise (draft, at))
            part_remove (part, id);
    }
}

//  A sealed partition would have to wait for the election, so a coordinator resigns before any handover.
static void
s_take_step (draft_t *draft, member_t *member)
{
    cluster_t *self = draft->cluster;
    draft->changed |= !member->stopping;
    member->stopping = true;
    if (self->stopping) {
        self->coord.resigns |= !coordinator_has_handovers (self);
        return;
    }
    cluster_stop_t work = s_measure (self, draft->view, member->id);
    if (work.primaries)
        s_hand_over_primaries (draft, member->id);
    else if (work.only_replicas == 0)
        s_remove_backups (draft, member->id);
}

void
planned_stop_decide (draft_t *draft)
{
    cluster_t *self = draft->cluster;
    view_t *view = draft->view;
    for (member_t *member = view->members; member < view->members + view->members_count; member++) {
        const member_t *before = view_member (draft->base, member->id);
        if (!s_is_announced (self, member->id) || member->status == MEMBER_SUSPECT || !before
            || member_starts (before) != member_starts (member))
            continue;
        self->coord.restless = true;
        //  If all members were told to stop, the others say so within a moment.
        uint64_t since = peer_find (self, member->id)->stop.since;
        if (self->now - since >= cluster_heartbeat (self) / 2 && s_quorum_stays (self))
            s_take_step (draft, member);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Catching up after a start

void
planned_stop_watch_catch_up (cluster_t *self)
{
    catch_up_t *state = &self->catch_up;
    if (state->is_complete || !self->listed || !heartbeat_self (self) || self->leased_until <= self->now)
        return;
    const view_t *view = self->known->view;
    if (!state->leased_at)
        state->leased_at = state->learned_at = self->now;
    uint32_t copies = view_copies (view);
    bool is_learning = false, lacks_replicas = false;
    for (const part_t *part = view->parts; part < view->parts + view->partitions; part++)
        if (!part_has (part, self->id) && view_live (view, part) < copies) {
            lacks_replicas = true;
            is_learning |= part->learner == self->id;
        }
    if (is_learning)
        state->learned_at = self->now;
    //  After a crash, the coordinator needs a few heartbeats to remove the replicas that may be incomplete.
    if (cluster_doubts (self) && self->now - state->leased_at < 4 * cluster_heartbeat (self))
        return;
    //  What is missing while another member is away is usually that member's. But a new member may be the
    //  replacement for it, and then has to take over its replicas and its vote.
    view_health_t health = view_health (view);
    bool lacks_vote = health.swapping || (health.voters_suspect && !view_is_voter (view, self->id));
    bool is_needed = (lacks_replicas && !self->config.self.witness) || lacks_vote;
    bool is_next = is_needed && (health.suspects == 0 || !self->returns)
                   && self->now - state->learned_at < self->config.return_wait + S_NO_REPLICA_MS;
    state->is_complete = !is_learning && !is_next;
}

bool
cluster_has_caught_up (const cluster_t *self)
{
    return self->catch_up.is_complete || self->leased_until == LEASE_FOREVER;
}
