//  heartbeat: heartbeats to the voters and their answers, which renew the lease; and the spread of committed
//  states (replication 3, PUBLISH, and 4).
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "admission.h"
#include "agreed_settings.h"
#include "cluster/cluster_impl.h"
#include "late_members.h"
#include "recovery.h"

#define S_CHILDREN 8 // Members to which each one relays the first view

//  ------------------------------------------------------------------------------------------------
//  The lease

typedef struct {
    const cluster_t *self;
    uint64_t since;
} renewed_t;

//  Only acknowledgements of heartbeats sent at `since` or later count.
static bool
s_renewed (const void *arg, node_id_t id)
{
    const renewed_t *renewed = arg;
    const peer_t *peer = peer_find (renewed->self, id);
    //  Replication 4: only with the configuration of the known state
    return peer && peer->voter.ack_sent_at >= renewed->since && peer->voter.ack_sent_at != 0
           && HOLDS (lease_cfg, peer->voter.ack_cfg == renewed->self->known->view->cfg);
}

//  The lease lasts L (1 - rho) from the sending of what a quorum acknowledged: rho is 2 %, and milliseconds
//  are rounded down (replication 4).
static void
s_renew (cluster_t *self)
{
    const view_t *view = self->known->view;
    const member_t *member = heartbeat_self (self);
    uint64_t until = 0, sent_at = 0;
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = self->listed ? view_voters (view, voters) : 0;
    if (view->members_count == 1 && count == 1 && voters[0] == self->id)
        until = LEASE_FOREVER;
    for (size_t index = 0; index < count && until != LEASE_FOREVER; index++) {
        const peer_t *peer = peer_find (self, voters[index]);
        renewed_t renewed = { self, peer ? peer->voter.ack_sent_at : 0 };
        if (renewed.since == 0 || renewed.since < self->generation_at
            || !view_quorum (view, s_renewed, &renewed))
            continue;
        uint64_t lease = self->config.timing.lease;
        uint64_t end = renewed.since + lease - lease_margin (lease);
        if (end > until) {
            until = end;
            sent_at = renewed.since;
        }
    }
    self->leased_until = until;
    lease_set (self->lease, until, member ? member->generation : 0);
    lease_set_renewed_from (self->lease, sent_at, member ? member->generation : 0);
    if (self->listed)
        lease_postpone_isolation (self->lease, until, self->config.timing.lease, self->now);
}

//  ------------------------------------------------------------------------------------------------
//  Committed states

//  Stores members that were removed.
static void
s_note_gone (cluster_t *self, const view_t *before, const view_t *after)
{
    for (uint32_t index = 0; before && index < before->members_count; index++) {
        const member_t *member = &before->members[index];
        if (view_member (after, member->id))
            continue;
        char endpoint[CLUSTER_ENDPOINT_MAX];
        member_endpoint (member, endpoint);
        gone_add (self, member->id, endpoint);
    }
}

static bool
s_same_members (const view_t *one, const view_t *two)
{
    if (!one || one->members_count != two->members_count)
        return false;
    for (uint32_t index = 0; index < one->members_count; index++)
        if (one->members[index].id != two->members[index].id)
            return false;
    return true;
}

//  Only the other members can tell an only voter that its disk is outdated, so they store each of its starts.
static bool
s_has_only_voter_restarted (const view_t *before, const view_t *view)
{
    const member_t *was = view->voters_count == 1 ? view_member (before, view->voters[0]) : NULL;
    return was && member_starts (was) != member_starts (view_member (view, was->id));
}

//  A member that does not vote stores few views, but a quorum may be forced from the last of them. That view
//  must have the current voters and maps, and be less than CLUSTER_LEFT_VERSIONS versions behind.
static bool
s_is_worth_storing (const view_t *before, const view_t *view)
{
    const uint64_t interval = CLUSTER_LEFT_VERSIONS / 4;
    return !s_same_members (before, view) || s_has_only_voter_restarted (before, view)
           || before->cfg != view->cfg || before->version / interval != view->version / interval
           || before->maps_count != view->maps_count
           || (view->maps_count
               && memcmp (before->maps, view->maps, view->maps_count * sizeof *view->maps) != 0);
}

static void
s_update_swim (cluster_t *self, const view_t *before, const view_t *view)
{
    if (s_same_members (before, view))
        return;
    node_id_t *ids = mem_alloc (view->members_count * sizeof *ids);
    if (!ids)
        return; // Keeps the old list: a failure detector may be late
    for (uint32_t index = 0; index < view->members_count; index++)
        ids[index] = view->members[index].id;
    swim_set_members (self->swim, ids, view->members_count);
    mem_free (ids);
    self->swim_at = self->now;
}

//  Members that have started again may have new addresses and limits.
static void
s_follow_addresses (cluster_t *self, const view_t *before, const view_t *view)
{
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index],
                       *was = before ? view_member (before, member->id) : NULL;
        peer_t *peer = was && was->generation == member->generation ? NULL : peer_find (self, member->id);
        if (peer)
            member_endpoint (member, peer->endpoint);
        if (peer && was && member_starts (was) != member_starts (member)) {
            peer->has_sizes = false;
            peer->stop = (peer_stop_t) { 0 };
        }
    }
}

//  This node's entry in the new view.
static void
s_see_self (cluster_t *self, const view_t *before, const member_t *was)
{
    const view_t *view = self->known->view;
    const member_t *member = view_member (view, self->id);
    if (!member && !self->listed) { // It was away for long, and asks to be taken in again
        self->state = CLUSTER_JOINING;
        self->joining_at = self->now;
        return;
    }
    //  After this node was forgotten, a delayed request of its previous start can have added it again.
    bool is_outdated = member && self->listed && was && member_starts (member) < member_starts (was);
    if (!member || is_outdated) {
        if (self->leaving || (was && was->status == MEMBER_LEAVING))
            cluster_end (self, CLUSTER_LEFT, "");
        else
            cluster_end (self, CLUSTER_REFUSED,
                         "the cluster has forgotten this node because it was unreachable for too long");
        return;
    }
    if (self->listed && member_starts (member) > member_starts (&self->config.self)) {
        cluster_end (self, CLUSTER_REFUSED,
                     "another process has joined as this member, using a copy of its data directory");
        return;
    }
    if (self->state == CLUSTER_MEETING || self->state == CLUSTER_JOINING) {
        self->state = CLUSTER_MEMBER;
        self->cluster = view->cluster;
        if (self->founding && !self->config.before) {
            char cluster[24];
            snprintf (cluster, sizeof cluster, "%016" PRIx64, view->cluster);
            cluster_event (self, EVENT_FOUNDED, UINT32_MAX, self->id, cluster);
        }
        self->founding = false;
    }
    //  A member that was SUSPECT is UP again, but still leaving
    if (member->status == MEMBER_LEAVING && self->listed)
        self->drained = true;
    else if (was && was->status == MEMBER_LEAVING && was->generation == member->generation
             && member->status == MEMBER_UP)
        self->drained = false;
    if (!was || was->generation != member->generation)
        self->generation_at = self->leased_at = self->now;
    //  Earlier acknowledgements do not count for a new generation or other voters: ask at once
    if (!was || was->generation != member->generation || before->cfg != view->cfg)
        self->heartbeat_at = self->now;
    s_renew (self);
}

bool
heartbeat_learn (cluster_t *self, edition_t *edition)
{
    consensus_t *reg = &self->reg;
    if (self->known && edition->view->version <= self->known->view->version)
        return false;
    //  A node that is no longer a voter drops its accepted state, but keeps its promises
    bool votes = reg->accepted
                 && (reg->accepted->view->version >= edition->view->version
                     || view_is_voter (edition->view, self->id));
    if (!peers_follow (self, edition, votes ? reg->accepted : NULL))
        return false;
    edition_t *before = self->known;
    const view_t *old = before ? before->view : NULL;
    const member_t *was = heartbeat_self (self);
    self->known = edition_hold (edition);
    self->known_at = self->now;
    s_note_gone (self, old, edition->view);
    s_follow_addresses (self, old, edition->view);
    if (!old || (!votes && s_is_worth_storing (old, edition->view)))
        reg->unkept = true; // After a restart it has to know whom to ask
    if (old && edition->view->level > old->level) {
        reg->unkept = true; // The data directory must be marked for the records of the new level
        edition_drop (&self->before_upgrade);
        self->before_upgrade = edition_hold (before);
    }
    s_update_swim (self, old, edition->view);
    recovery_follow_view (self);
    late_members_follow_view (self);
    agreed_settings_follow (self);
    era_follow_view (self);
    s_see_self (self, old, was);
    if (!votes && reg->accepted) {
        if (reg->role != CONSENSUS_IDLE)
            consensus_step_down (self);
        edition_drop (&reg->accepted);
    }
    edition_drop (&before);
    return true;
}

static void
s_publish_whole (cluster_t *self, node_id_t to, const char *endpoint, const edition_t *edition)
{
    cluster_send_at (
        self, to, endpoint, self->cluster,
        PEER_MESSAGE (PUBLISH, .version = edition->view->version, .view = buf_bytes (&edition->bytes)));
}

void
heartbeat_publish_at (cluster_t *self, node_id_t to, const char *endpoint)
{
    s_publish_whole (self, to, endpoint, self->known);
}

//  The level cannot rise while a member of the previous release is listed. So the last view before the
//  upgrade usually lacks such a member, and it can still read that view.
bool
heartbeat_tell_removed (cluster_t *self, node_id_t to, const char *endpoint, uint64_t version, unsigned level)
{
    const edition_t *edition = self->before_upgrade;
    if (!edition || edition->view->version <= version || view_member (edition->view, to))
        edition = self->known;
    if (edition->view->level > level)
        return false;
    s_publish_whole (self, to, endpoint, edition);
    return true;
}

//  Sends at most one view per heartbeat. The former member's level is unknown, so it may get one in vain.
static void
s_tell_gone (cluster_t *self, gone_t *gone, uint64_t version)
{
    if (version >= self->known->view->version || self->now - gone->published_at < cluster_heartbeat (self))
        return;
    gone->published_at = self->now;
    heartbeat_tell_removed (self, gone->id, gone->endpoint, version, VIEW_LEVEL);
}

void
heartbeat_publish_now (cluster_t *self, peer_t *peer)
{
    const edition_t *known = self->known;
    uint64_t version = known->view->version;
    //  Deltas that were lost or did not apply are not sent twice
    bool again = peer->published_version == version && peer->known_version < version;
    peer->published_version = version;
    peer->published_at = self->now;
    peer->published_delta = !again && deltas_send (self, PEER_PUBLISH_DELTA, peer, known);
    if (!peer->published_delta)
        cluster_send_view (self, peer,
                           PEER_MESSAGE (PUBLISH, .version = version, .view = buf_bytes (&known->bytes)));
}

void
heartbeat_publish (cluster_t *self, peer_t *peer)
{
    uint64_t version = self->known->view->version;
    if (peer->published_version == version && peer->published_at != 0
        && (self->now - peer->published_at < 2 * cluster_heartbeat (self)
            || cluster_view_in_transit (self, peer)))
        return;
    heartbeat_publish_now (self, peer);
}

bool
heartbeat_relay_first_view (cluster_t *self)
{
    const view_t *view = self->known->view;
    if (view->version != 1 || view->members_count <= CLUSTER_SMALL || !heartbeat_self (self))
        return false;
    //  The founder has the smallest ID, so it is the first member and the root of the tree.
    uint32_t first = (uint32_t) (heartbeat_self (self) - view->members) * S_CHILDREN + 1;
    for (uint32_t child = first; child < first + S_CHILDREN && child < view->members_count; child++)
        heartbeat_publish (self, peer_find (self, view->members[child].id));
    return true;
}

//  Handles a committed state from another node; takes the edition.
static void
s_accept_published (cluster_t *self, node_id_t from, uint64_t version, edition_t *edition)
{
    const view_t *view = edition->view;
    if (view->version != version || (self->cluster && view->cluster != self->cluster)
        || view->partitions != self->config.partitions
        || (!peer_find (self, from) && !view_member (view, from)))
        cluster_refuse (self, from, "a cluster state that does not follow the current one");
    //  Members send the view to every unknown node with a data directory, in case it is returning. A new node
    //  ignores the view until it is listed there.
    else if (self->known || self->returns || view_member (view, self->id)) {
        recovery_on_answer (self, from, NULL);
        //  Another node coordinates
        if (self->reg.role == CONSENSUS_COORDINATOR && version > self->reg.accepted->view->version)
            consensus_step_down (self);
        if (heartbeat_learn (self, edition))
            heartbeat_relay_first_view (self);
    }
    edition_drop (&edition);
}

bool
heartbeat_on_publish (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const publish_msg_t *publish = &message->publish;
    if ((self->known && publish->version <= self->known->view->version)
        || !admission_accepts_view (self, from, publish->view))
        return true;
    const char *why = NULL;
    edition_t *edition = edition_of (self, publish->view, &why);
    if (edition)
        s_accept_published (self, from, publish->version, edition);
    else
        cluster_refuse (self, from, why);
    return true;
}

void
heartbeat_fetch (cluster_t *self, peer_t *peer)
{
    if (peer->fetched_at != 0 && self->now - peer->fetched_at < cluster_heartbeat (self))
        return;
    peer->fetched_at = self->now;
    cluster_send (self, peer->id,
                  PEER_MESSAGE (FETCH, .version = self->known ? self->known->view->version : 0));
}

bool
heartbeat_on_publish_delta (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const publish_delta_msg_t *publish = &message->publish_delta;
    deltas_t deltas;
    if (!deltas_open (publish->digest, publish->deltas, &deltas))
        return false;
    if (self->known && publish->version <= self->known->view->version)
        return true;
    edition_t *edition = deltas_edition (self, &deltas, publish->version);
    if (edition) {
        s_accept_published (self, from, publish->version, edition);
        return true;
    }
    self->stats.deltas_refused++;
    peer_t *peer = peer_find (self, from);
    if (peer)
        heartbeat_fetch (self, peer);
    else
        cluster_refuse (self, from, "a cluster state from a non-member");
    return true;
}

bool
heartbeat_on_fetch (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    if (!self->known || message->fetch.version >= self->known->view->version)
        return true;
    peer_t *peer = peer_find (self, from);
    gone_t *gone = peer ? NULL : gone_find (self, from);
    if (peer && peer->published_delta)
        heartbeat_publish_now (self, peer); // Its deltas did not apply
    else if (peer)
        heartbeat_publish (self, peer);
    else if (gone)
        s_tell_gone (self, gone, message->fetch.version);
    else
        cluster_refuse (self, from, "a view request from a non-member");
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Heartbeats

//  Whether a voter renews that member's lease (replication 4): in the voter's accepted state it is not
//  SUSPECT, and has that generation. An outdated copy of a voter may have forgotten that it accepted a
//  failover, so it must not renew leases any more than it may vote.
static bool
s_acknowledges (const cluster_t *self, node_id_t id, uint64_t generation)
{
    if (!consensus_votes (self) || consensus_abstains (self))
        return false;
    const member_t *member = view_member (self->reg.accepted->view, id);
    return member && HOLDS (suspect_no_lease, member->status != MEMBER_SUSPECT)
           && HOLDS (generation, member->generation == generation);
}

void
heartbeat_share_standing (cluster_t *self)
{
    bool votes = consensus_votes (self) && !consensus_abstains (self);
    atomic_store (&self->lease->standing, votes ? view_standing (self->reg.accepted->view) : 0);
}

node_id_t
cluster_active_coordinator (const cluster_t *self)
{
    if (consensus_coordinates (self))
        return self->id;
    return self->now - self->coordinator_at < self->config.timing.lease ? self->coordinator : 0;
}

//  A voter names only a coordinator that it hears itself. Two voters that repeated each other's word would
//  believe in a dead one forever.
static node_id_t
s_heard_coordinator (const cluster_t *self)
{
    bool is_heard = self->reg.promised.node == self->coordinator
                    && self->now - self->reg.heard_at < self->config.timing.lease;
    return is_heard || consensus_coordinates (self) ? cluster_active_coordinator (self) : 0;
}

//  A message from a former member: the view tells it that it was removed.
static void
s_notify_removed (cluster_t *self, node_id_t from, uint64_t version)
{
    gone_t *gone = gone_find (self, from);
    //  A member can be heard before the view that lists it arrives: when this node has no view yet, or when
    //  the sender has just joined and is a few views ahead
    const uint64_t known = self->known ? self->known->view->version : 0, few = 16;
    if (!self->known || (!gone && version > known && version - known <= few))
        return;
    if (!gone)
        cluster_refuse (self, from, "a heartbeat from a non-member");
    else
        s_tell_gone (self, gone, version);
}

//  Voters send their heartbeats together: each wakes the others up once a period instead of once for each of
//  them, which is most of what an idle member costs.
static void
s_join_in (cluster_t *self, node_id_t from)
{
    const view_t *view = self->known->view;
    uint64_t soon = self->now + cluster_heartbeat (self) / 2;
    if (self->heartbeat_at <= soon && view_is_voter (view, from) && view_is_voter (view, self->id))
        self->heartbeat_at = self->now;
}

bool
heartbeat_on_hb (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const hb_msg_t *hb = &message->hb;
    peer_t *peer = peer_find (self, from);
    if (!peer) {
        s_notify_removed (self, from, hb->known_version);
        return true;
    }
    if (!recovery_read_report (self, peer, hb))
        return false;
    peer->liveness.heard_at = self->now;
    peer->liveness.heard = true;
    peer->liveness.gone_at = 0;
    if (hb->generation)
        peer->liveness.lives_at = self->now;
    //  A heartbeat can arrive after its process has ended, so only the echo of our clock dates it.
    if (hb->generation && hb->generation >> MEMBER_STARTS_SHIFT < peer->liveness.later
        && hb->echo > peer->liveness.later_at && hb->echo <= self->now)
        peer->liveness.earlier_runs = true;
    if (hb->restarted)
        peer->liveness.reported_restart_at = self->now;
    peer->known_version = hb->known_version;
    peer->liveness.deaf = hb->deaf;
    if (hb->echo > peer->liveness.fresh_at && hb->echo <= self->now)
        peer->liveness.fresh_at = hb->echo;
    if (hb->deaf > self->config.timing.detection)
        coordinator_wake (self);
    if (consensus_votes (self)) {
        bool renews = s_acknowledges (self, from, hb->generation);
        if (renews)
            peer->liveness.renewed_at = self->now;
        hb_ack_msg_t ack = { .sent_at = renews ? hb->sent_at : 0,
                             .cfg = self->reg.accepted->view->cfg,
                             .coordinator = s_heard_coordinator (self),
                             .clock = self->now };
        clock_add_vote (self, &ack);
        cluster_send (self, from, &(peer_message_t) { PEER_HB_ACK, .hb_ack = ack });
    }
    if (!self->known)
        return true;
    s_join_in (self, from);
    if (hb->known_version < self->known->view->version) {
        //  The coordinator publishes; others help if that does not arrive
        if (consensus_coordinates (self) || self->now - self->known_at > self->config.timing.lease)
            heartbeat_publish (self, peer);
    } else if (hb->known_version > self->known->view->version)
        heartbeat_fetch (self, peer);
    return true;
}

bool
heartbeat_on_hb_ack (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    //  The answer to an earlier process has a time from another boot, which might pass for a recent one.
    uint64_t stamp = message->hb_ack.sent_at;
    if (stamp && (stamp & ~HEARTBEAT_TIME_MASK) != self->heartbeat_tag && !LEFT_OUT (heartbeat_tag))
        return true;
    hb_ack_msg_t untagged = message->hb_ack;
    untagged.sent_at &= HEARTBEAT_TIME_MASK;
    const hb_ack_msg_t *ack = &untagged;
    peer_t *peer = peer_find (self, from);
    if (!peer || !self->known || ack->sent_at > self->sent_at) {
        cluster_refuse (self, from, "a reply to a heartbeat that was not sent");
        return true;
    }
    if (ack->coordinator) {
        self->coordinator = ack->coordinator;
        self->coordinator_at = self->now;
    }
    clock_note (self, peer, ack);
    //  Later than that only if its machine has started again, and its clock with it
    if (ack->clock > peer->voter.clock || peer->voter.clock - ack->clock > 4 * self->config.timing.lease)
        peer->voter.clock = ack->clock;
    //  The latest heartbeat counts, and not the highest `cfg`. That goes back if the voter has accepted a
    //  change of voters which a later coordinator has not continued.
    if (ack->sent_at > peer->voter.ack_sent_at
        || (ack->sent_at && ack->sent_at == peer->voter.ack_sent_at && ack->cfg > peer->voter.ack_cfg)) {
        peer->voter.ack_cfg = ack->cfg;
        peer->voter.ack_sent_at = ack->sent_at;
        s_renew (self);
    }
    if (ack->cfg > self->known->view->cfg)
        heartbeat_fetch (self, peer);
    return true;
}

static void
s_beat (cluster_t *self, const member_t *member, const peer_t *voter)
{
    if (!voter || voter->id == self->id)
        return;
    hb_msg_t hb = { .generation = self->listed ? member->generation : 0, // 0: no lease
                    .sent_at = self->heartbeat_tag | self->now,
                    .known_version = self->known->view->version,
                    .deaf = self->now - self->leased_at,
                    .echo = voter->voter.clock,
                    .has_doubts = cluster_doubts (self) };
    buf_reset (&self->list);
    if (hb.has_doubts)
        recovery_write_report (self, &self->list);
    hb.doubts = buf_bytes (&self->list);
    if (late_members_has_restarted (self)) { // The field follows the doubts, so those are sent even if empty
        hb.has_doubts = hb.has_restarted = true;
        hb.restarted = 1;
    }
    if (!self->list.failed)
        cluster_send_at (self, voter->id, voter->endpoint, self->cluster,
                         &(peer_message_t) { PEER_HB, .hb = hb });
}

void
heartbeat_tick (cluster_t *self)
{
    const member_t *member = heartbeat_self (self);
    heartbeat_share_standing (self);
    if (!member)
        return;
    self->sent_at = self->now;
    //  A SUSPECT member must not have a lease
    if (self->leased_until > self->now || member->status == MEMBER_SUSPECT || !self->listed)
        self->leased_at = self->now;
    if (self->leased_until <= self->now)
        self->unleased_at = self->now;
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = view_voters (self->known->view, voters);
    for (size_t index = 0; index < count; index++)
        s_beat (self, member, peer_find (self, voters[index]));
    peer_t *own = peer_find (self, self->id);
    if (own) {
        own->liveness.heard_at = self->now;
        own->liveness.heard = true;
        if (s_acknowledges (self, self->id, member->generation)) {
            own->voter.ack_sent_at = own->liveness.renewed_at = self->now;
            own->voter.ack_cfg = self->reg.accepted->view->cfg;
            s_renew (self);
        }
    }
}
