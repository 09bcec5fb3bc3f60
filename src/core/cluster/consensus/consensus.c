//  consensus: how the voters agree on one state after another: a register with one value under ballots; no
//  log, each round carries the whole state (replication 3; Lamport, "Paxos made simple", 2001; Howard,
//  Mortier, "Paxos vs Raft", 2020, section 4, for the elections).
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "cluster/cluster_impl.h"
#include "cluster/membership/admission.h"
#include "cluster/membership/recovery.h"
#include "cluster/membership/renewals.h"
#include "base/invariant.h"
#include "base/timer_heap.h"
#include "cluster/health/disk_watch.h"
#include "forced_quorum.h"
#include "replica_floor.h"

#define S_PROMPT_CAMPAIGNS 2 // A split vote is normal, so this many campaigns have no backoff
#define S_DOUBLINGS_MAX 5
#define S_SLOWER 4 // A coordinator makes way for voters whose disks are this many times faster
//  A vote takes two syncs and may wait for an earlier vote. A disk that needs longer than this is hung.
#define S_VOTE_MAX_MS (UINT64_C (4) * DISK_HUNG_MS)

//  ------------------------------------------------------------------------------------------------
//  Times. They are the same shares of the lease as in the executed model.

static int
s_ballot_order (ballot_t a, ballot_t b)
{
    if (a.counter != b.counter)
        return a.counter < b.counter ? -1 : 1;
    return a.node < b.node ? -1 : a.node > b.node;
}

//  If a coordinator was heard within this time, votes are refused.
static uint64_t
s_loyal (const cluster_t *self)
{
    return self->config.timing.lease * 5 / 16;
}

//  ------------------------------------------------------------------------------------------------
//  Votes

//  A majority of its own accepted state's voters, or two majorities (replication 3).
static bool
s_voted (const void *arg, node_id_t id)
{
    const tally_t *tally = arg;
    return node_is_among (tally->ids, tally->count, id);
}

//  True if those nodes are a quorum.
static bool
s_count_vote (const cluster_t *self, tally_t *tally, node_id_t from)
{
    const view_t *view = self->reg.accepted->view;
    if (!s_voted (tally, from) && view_is_voter (view, from)
        && tally->count < sizeof tally->ids / sizeof *tally->ids)
        tally->ids[tally->count++] = from;
    return view_quorum (view, s_voted, tally);
}

//  True while a vote of this node is waiting for the disk, or has just reached it and is not sent yet.
static bool
s_is_storing_vote (const consensus_t *reg)
{
    return reg->dirty_since || reg->owed_vote.node
           || (reg->role == CONSENSUS_CANDIDATE && reg->votes.count == 0);
}

//  ------------------------------------------------------------------------------------------------
//  Sends a proposed state to the voters, as deltas where that is shorter (replication 3)

//  Under this node's ballot.
static bool
s_accepted_by (const void *arg, node_id_t id)
{
    const cluster_t *self = arg;
    const consensus_t *reg = &self->reg;
    if (id == self->id)
        return true;
    const peer_t *peer = peer_find (self, id);
    return peer && peer->voter.accepted_counter == reg->mine.counter
           && peer->voter.accepted_version == reg->accepted->view->version;
}

//  No deltas after a failed attempt: the voter has asked for the whole state, or been silent for long.
static bool
s_accepts_deltas (const cluster_t *self, const peer_t *peer, uint64_t version)
{
    if (peer->voter.whole_version == version)
        return false;
    return peer->voter.offered_version != version
           || self->now - peer->voter.offered_at < 2 * cluster_heartbeat (self);
}

//  An empty view tells a voter that has the state already that this node is still the coordinator.
static void
s_send_view (cluster_t *self, peer_t *peer, bytes_t view)
{
    uint64_t version = self->reg.accepted->view->version;
    const peer_message_t *message = PEER_MESSAGE (ACCEPT, .ballot = self->reg.mine, .version = version,
                                                  .view = view);
    if (view.size)
        cluster_send_view (self, peer, message);
    else
        cluster_send (self, peer->id, message);
}

static void
s_offer (cluster_t *self, peer_t *peer)
{
    const edition_t *accepted = self->reg.accepted;
    uint64_t version = accepted->view->version;
    if (!s_accepts_deltas (self, peer, version) || !deltas_send (self, PEER_ACCEPT_DELTA, peer, accepted))
        s_send_view (self, peer, buf_bytes (&accepted->bytes));
    else if (peer->voter.offered_version != version) {
        peer->voter.offered_version = version;
        peer->voter.offered_at = self->now;
    }
}

static void
s_send_accept (cluster_t *self, bool is_repeat)
{
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = view_voters (self->reg.accepted->view, voters);
    for (size_t index = 0; index < count; index++) {
        peer_t *peer = peer_find (self, voters[index]);
        if (!peer || peer->id == self->id)
            continue;
        if (s_accepted_by (self, peer->id))
            s_send_view (self, peer, bytes_of (NULL, 0));
        else if (!is_repeat || !cluster_view_in_transit (self, peer))
            s_offer (self, peer);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Proposing

//  True if this node coordinates, and has promised no other ballot since it was elected. A version has only
//  one committed view because only such a node proposes and commits (invariant I1 in replication 12).
static bool
s_holds_ballot (const consensus_t *reg)
{
    return reg->role == CONSENSUS_COORDINATOR && s_ballot_order (reg->mine, reg->promised) == 0;
}

//  True if no partition's epoch goes back, and each new primary has a new epoch (invariants I1 and I2).
static bool
s_epochs_follow (const view_t *before, const view_t *after)
{
    for (uint32_t partition = 0; partition < after->partitions; partition++) {
        const part_t *old = &before->parts[partition], *part = &after->parts[partition];
        if (part->epoch < old->epoch || (part->epoch == old->epoch && part->primary != old->primary))
            return false;
    }
    return true;
}

static void
s_check_commit (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    //  It counts itself only when that is on disk
    if (!reg->pending || !recovery_save_vote (self)
        || !view_quorum (reg->accepted->view, s_accepted_by, self))
        return;
    assert (s_holds_ballot (reg) && s_ballot_order (reg->accepted_ballot, reg->mine) == 0);
    edition_t *before = edition_hold (self->known);
    //  Without memory it stays pending; the next ACCEPTED comes with the next heartbeat
    if (self->known != reg->accepted && !heartbeat_learn (self, reg->accepted)
        && (!self->known || self->known->view->version < reg->accepted->view->version)) {
        edition_drop (&before);
        return;
    }
    //  It may have learned the same version as a separate edition, and proposals expect a single one.
    if (self->known != reg->accepted && self->known->view->version == reg->accepted->view->version) {
        edition_drop (&self->known);
        self->known = edition_hold (reg->accepted);
    }
    bool first = !reg->barrier;
    reg->pending = false;
    reg->barrier = true;
    reg->rounds = reg->campaigns = 0;
    self->stats.commits++;
    self->coordinator = self->id;
    self->coordinator_at = self->now;
    //  The new state may have ended this node
    if (self->state == CLUSTER_MEMBER) {
        reg->on_committed (self, before ? before->view : NULL, first);
        //  A node that is no longer a voter stops coordinating (Ongaro, Ousterhout 2014, section 6)
        if (!consensus_votes (self))
            consensus_step_down (self);
    }
    edition_drop (&before);
}

//  Takes the edition.
static void
s_set_accepted (cluster_t *self, edition_t *edition)
{
    consensus_t *reg = &self->reg;
    renewals_on_accept (self, edition->view);
    edition_drop (&reg->accepted);
    reg->accepted = edition;
    reg->accepted_version = edition->view->version;
    reg->unkept = true;
    heartbeat_share_standing (self);
}

//  Proposes the accepted state again, under this node's ballot.
static void
s_propose (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    assert (s_holds_ballot (reg));
    reg->accepted_ballot = reg->mine;
    reg->pending = reg->unkept = true;
    reg->others_done_at = 0;
    renewals_begin (self);
    s_send_accept (self, false);
    s_check_commit (self);
}

bool
consensus_propose (cluster_t *self, view_t *view)
{
    consensus_t *reg = &self->reg;
    //  Versions are committed one at a time, and each builds on the last committed one (replication 3).
    assert (consensus_coordinates (self) && !reg->pending && self->known == reg->accepted);
    assert_costly (s_epochs_follow (self->known->view, view));
    view->version = reg->accepted->view->version + 1;
    edition_t *edition = edition_new (view, bytes_of (NULL, 0));
    if (!edition)
        return false;
    if (!peers_follow (self, self->known, edition)) {
        edition_drop (&edition);
        return false;
    }
    deltas_add (self, reg->accepted, edition);
    s_set_accepted (self, edition);
    s_propose (self);
    return true;
}

//  Makes this node the coordinator of a view that no other node has voted on.
static bool
s_begin (cluster_t *self, view_t *view, edition_t *known, uint64_t counter)
{
    consensus_t *reg = &self->reg;
    edition_t *edition = edition_new (view, bytes_of (NULL, 0));
    if (!edition)
        return false;
    if (!peers_follow (self, known, edition)) {
        edition_drop (&edition);
        return false;
    }
    deltas_forget (self);
    s_set_accepted (self, edition);
    reg->mine = reg->promised = (ballot_t) { counter, self->id };
    reg->role = CONSENSUS_COORDINATOR;
    reg->barrier = false;
    reg->on_elected (self);
    s_propose (self);
    return true;
}

bool
consensus_found (cluster_t *self, view_t *view)
{
    replica_floor_bootstrap (&self->config, view);
    return s_begin (self, view, NULL, self->reg.promised.counter + 1);
}

bool
consensus_refound (cluster_t *self, const view_t *from)
{
    const consensus_t *reg = &self->reg;
    view_t *view = view_copy (from);
    if (!view)
        return false;
    forced_quorum_fork_partitions (self, view);
    //  The operator has given up the missing members, so no partition waits for them (cluster.restart_wait).
    if (!self->listed)
        self->alone_until = self->now;
    view->version += CLUSTER_LEFT_VERSIONS;
    view->cfg++;
    view->voters_count = 1;
    view->voters[0] = self->id;
    view->voters_new_count = 0;
    view->floor = 0; // The survivors may be too few. It rises again when the replicas are rebuilt.
    uint64_t counter = reg->promised.counter > reg->counter_seen ? reg->promised.counter : reg->counter_seen;
    return s_begin (self, view, self->known, counter + CLUSTER_LEFT_VERSIONS);
}

//  ------------------------------------------------------------------------------------------------
//  Elections

static void
s_request_votes (cluster_t *self, peer_type_t type)
{
    const consensus_t *reg = &self->reg;
    candidacy_msg_t candidacy = { .ballot = reg->mine,
                                  .accepted = reg->accepted_ballot,
                                  .version = reg->accepted->view->version };
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = view_voters (reg->accepted->view, voters);
    for (size_t index = 0; index < count; index++)
        cluster_send (self, voters[index], &(peer_message_t) { type, .candidacy = candidacy });
}

static void
s_win (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    assert (reg->role == CONSENSUS_CANDIDATE || reg->role == CONSENSUS_ASKING);
    reg->role = CONSENSUS_COORDINATOR;
    reg->pending = reg->barrier = false;
    reg->mine = reg->campaign;
    reg->campaign.node = 0; // A duplicate vote must not elect it under the same ballot again
    self->stats.elections++;
    for (uint32_t index = 0; index < self->peers_count; index++)
        self->peers[index].voter.accepted_at = self->now;
    deltas_forget (self);
    if (self->known && self->known->view->version < reg->accepted->view->version)
        deltas_add (self, self->known, reg->accepted);
    reg->on_elected (self);
    //  First it commits what it has accepted, unchanged (replication 3): only then is that known to be the
    //  cluster's state
    if (LEFT_OUT (barrier)) {
        reg->barrier = true;
        if (heartbeat_learn (self, reg->accepted))
            reg->on_committed (self, NULL, true);
        return;
    }
    s_propose (self);
}

//  Each campaign that fails although a quorum was willing to vote doubles the time that the next one gets.
static void
s_back_off (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    if (reg->campaigns < S_PROMPT_CAMPAIGNS + S_DOUBLINGS_MAX)
        reg->campaigns++;
    if (reg->campaigns <= S_PROMPT_CAMPAIGNS)
        return;
    consensus_await (self);
    reg->election_at = self->now + ((reg->election_at - self->now) << (reg->campaigns - S_PROMPT_CAMPAIGNS));
}

//  A candidate asks for votes once its own vote is on disk. Until then it has counted none.
static void
s_campaign (cluster_t *self)
{
    assert (self->reg.role == CONSENSUS_CANDIDATE
            && s_ballot_order (self->reg.mine, self->reg.promised) == 0);
    if (!recovery_save_vote (self)) {
        if (self->reg.dirty_since == 0) // It abstains, instead of waiting for its disk
            consensus_step_down (self);
        return;
    }
    self->reg.campaign = self->reg.mine;
    s_back_off (self);
    s_request_votes (self, PEER_REQ_VOTE);
    if (s_count_vote (self, &self->reg.votes, self->id))
        s_win (self);
}

static void
s_stand (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    assert (reg->role == CONSENSUS_ASKING);
    reg->role = CONSENSUS_CANDIDATE;
    reg->promised = reg->mine; // It votes for itself
    reg->unkept = true;
    reg->votes.count = 0;
    s_campaign (self);
}

//  Asks first whether it would be elected, so that a returning node does not interrupt a working coordinator
//  (replication 3, PREVOTE; Ongaro, "Consensus: bridging theory and practice", 2014, section 9.6).
static void
s_prevote (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    reg->role = CONSENSUS_ASKING;
    uint64_t counter = reg->promised.counter > reg->counter_seen ? reg->promised.counter : reg->counter_seen;
    reg->mine = (ballot_t) { counter + 1, self->id };
    reg->prevotes.count = 0;
    consensus_await (self);
    //  Voters that were away for long may not know this node: the view shows them that it is a member
    if (reg->rounds++ % 2 && self->known) {
        node_id_t voters[2 * VIEW_VOTERS_MAX];
        size_t count = view_voters (reg->accepted->view, voters);
        for (size_t index = 0; index < count; index++) {
            peer_t *peer = peer_find (self, voters[index]);
            if (peer && peer->id != self->id)
                heartbeat_publish (self, peer);
        }
    }
    s_request_votes (self, PEER_PREVOTE);
    if (s_count_vote (self, &reg->prevotes, self->id))
        s_stand (self);
}

//  The candidate's accepted state is at least as new as this node's.
static bool
s_new_enough (const cluster_t *self, const candidacy_msg_t *candidacy)
{
    const consensus_t *reg = &self->reg;
    //  A candidate that has not accepted the committed state must not win, not even with the vote of a node
    //  that has dropped its state
    if (self->known && candidacy->version < self->known->view->version)
        return false;
    int order = s_ballot_order (candidacy->accepted, reg->accepted_ballot);
    return order > 0 || (order == 0 && candidacy->version >= reg->accepted_version);
}

//  The test of both PREVOTE and REQ_VOTE. If a higher ballot was promised, the candidate gets a NACK.
static bool
s_grants (cluster_t *self, node_id_t from, const candidacy_msg_t *candidacy)
{
    consensus_t *reg = &self->reg;
    if (!peer_find (self, from)) {
        cluster_refuse (self, from, "a vote request from a non-member");
        return false;
    }
    //  A new voter may not have accepted anything yet, and its vote may be needed. It always keeps its
    //  promise; whether the vote counts depends on the candidate's state.
    if ((self->state != CLUSTER_MEMBER && !reg->accepted) || consensus_coordinates (self))
        return false;
    bool higher = s_ballot_order (candidacy->ballot, reg->promised) > 0;
    //  The minimum election timeout: a working coordinator is not voted out
    if (higher && self->now - reg->heard_at < s_loyal (self))
        return false;
    //  Promised ballots only grow: one vote for each (replication 3)
    if (HOLDS (single_vote, higher))
        return s_new_enough (self, candidacy);
    cluster_send (self, from, &(peer_message_t) { PEER_NACK, .ballot = reg->promised });
    return false;
}

bool
consensus_on_prevote (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const candidacy_msg_t *candidacy = &message->candidacy;
    if (candidacy->ballot.node != from)
        return false;
    //  A new ballot would make the vote that is being stored worthless, and a slow disk would never catch up.
    if (s_grants (self, from, candidacy) && HOLDS (vote_undisturbed, !s_is_storing_vote (&self->reg)))
        cluster_send (self, from, &(peer_message_t) { PEER_PREVOTE_ANSWER, .ballot = candidacy->ballot });
    return true;
}

bool
consensus_on_prevote_answer (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    ballot_t ballot = message->ballot;
    if (self->reg.role == CONSENSUS_ASKING && s_ballot_order (ballot, self->reg.mine) == 0
        && s_ballot_order (ballot, self->reg.promised) > 0 && s_count_vote (self, &self->reg.prevotes, from))
        s_stand (self);
    return true;
}

bool
consensus_on_req_vote (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const candidacy_msg_t *candidacy = &message->candidacy;
    if (candidacy->ballot.node != from)
        return false;
    if (!s_grants (self, from, candidacy))
        return true;
    self->reg.promised = candidacy->ballot;
    self->reg.unkept = true;
    consensus_step_down (self);
    if (recovery_save_vote (self))
        cluster_send (self, from, &(peer_message_t) { PEER_VOTE, .ballot = candidacy->ballot });
    else if (self->reg.dirty_since)
        self->reg.owed_vote = candidacy->ballot;
    return true;
}

//  A vote may arrive after the campaign has timed out. It counts until this node promises another ballot,
//  because its accepted state cannot change before that.
bool
consensus_on_vote (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    consensus_t *reg = &self->reg;
    ballot_t ballot = message->ballot;
    bool stands = reg->role == CONSENSUS_CANDIDATE
                  || (reg->role == CONSENSUS_ASKING && !LEFT_OUT (vote_late));
    if (stands && ballot.node == self->id && s_ballot_order (ballot, reg->campaign) == 0
        && s_ballot_order (ballot, reg->promised) == 0 && s_count_vote (self, &reg->votes, from))
        s_win (self);
    return true;
}

bool
consensus_on_nack (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    consensus_t *reg = &self->reg;
    ballot_t ballot = message->ballot;
    if (reg->role == CONSENSUS_IDLE || !peer_find (self, from) || s_ballot_order (ballot, reg->mine) < 0
        || ballot.node == self->id)
        return true;
    //  A higher ballot: step down (replication 3)
    if (ballot.counter > reg->counter_seen)
        reg->counter_seen = ballot.counter;
    consensus_step_down (self);
    reg->election_at = self->now + self->config.timing.lease / 8
                       + cluster_random (self) % (self->config.timing.lease / 2 + 1);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Answers to proposals

bool
consensus_on_accepted (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    consensus_t *reg = &self->reg;
    const accepted_msg_t *answer = &message->accepted;
    peer_t *peer = peer_find (self, from);
    if (!peer || reg->role != CONSENSUS_COORDINATOR || s_ballot_order (answer->ballot, reg->mine) != 0
        || answer->version > reg->accepted->view->version)
        return true;
    peer->voter.accepted_at = self->now;
    if (peer->voter.accepted_counter == answer->ballot.counter
        && peer->voter.accepted_version >= answer->version)
        return true;
    peer->voter.accepted_counter = answer->ballot.counter;
    peer->voter.accepted_version = answer->version;
    if (answer->version == reg->accepted->view->version)
        renewals_add (self, answer->renewals);
    s_check_commit (self);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Time

static bool
s_answers (const void *arg, node_id_t id)
{
    const cluster_t *self = arg;
    const peer_t *peer = peer_find (self, id);
    return id == self->id || (peer && self->now - peer->voter.accepted_at <= self->config.timing.lease * 2);
}

//  Continues an election that had to wait for the disk.
static void
s_resume_election (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    if (reg->unkept)
        return;
    if (reg->owed_vote.node && s_ballot_order (reg->owed_vote, reg->promised) == 0) {
        cluster_send (self, reg->owed_vote.node, &(peer_message_t) { PEER_VOTE, .ballot = reg->owed_vote });
        //  Every election timer has run out by now, so the candidate needs protection until it is heard.
        reg->heard_at = self->now;
        consensus_await (self);
    }
    reg->owed_vote.node = 0;
    if (reg->role == CONSENSUS_CANDIDATE && reg->votes.count == 0) {
        consensus_await (self);
        s_campaign (self);
    }
}

static bool
s_is_other (const void *arg, node_id_t id)
{
    const cluster_t *self = arg;
    return id != self->id && s_answers (self, id) && s_accepted_by (self, id);
}

//  A coordinator commits nothing while its disk hangs. It makes way if the other voters are a quorum and have
//  stored the state much faster. If their disks are slow too, another election would only add to the delay.
static bool
s_blocks_others (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    if (!reg->dirty_since || !view_quorum (reg->accepted->view, s_is_other, self))
        return false;
    if (reg->others_done_at < reg->dirty_since)
        reg->others_done_at = self->now;
    uint64_t took = reg->others_done_at - reg->dirty_since, waited = self->now - reg->dirty_since;
    return waited > self->config.timing.lease * 2 && waited > sooner (S_SLOWER * took, S_VOTE_MAX_MS)
           && !LEFT_OUT (resign_unkept);
}

void
consensus_heartbeat (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    if (reg->role != CONSENSUS_COORDINATOR) {
        s_resume_election (self);
        return;
    }
    //  Without answers of a majority it can decide nothing, and steps down so that another node can
    if (!self->founding && (!view_quorum (reg->accepted->view, s_answers, self) || s_blocks_others (self))) {
        consensus_step_down (self);
        return;
    }
    s_send_accept (self, true);
    s_check_commit (self);
}

//  A voter that would make a poor coordinator gives the others a head start. It does stand in the end,
//  because it may be the only one with the newest state.
static bool
s_is_unfit (const cluster_t *self)
{
    const member_t *own = heartbeat_self (self);
    return own && self->coordinator_at && self->now - self->coordinator_at < 2 * self->config.timing.lease
           && (own->quarantined || self->stopping || second_opinion_contradicts (self));
}

static bool
s_may_stand (const cluster_t *self)
{
    return consensus_votes (self) && self->reg.role != CONSENSUS_COORDINATOR
           && !s_is_storing_vote (&self->reg);
}

void
consensus_tick (cluster_t *self)
{
    const consensus_t *reg = &self->reg;
    if (!s_may_stand (self) || self->now < reg->election_at || self->now < self->alone_until
        || self->now - reg->heard_at <= consensus_patience (self))
        return;
    if (self->reg.deferred || !s_is_unfit (self)) {
        s_prevote (self);
        return;
    }
    self->reg.deferred = true;
    self->reg.election_at = self->now + 2 * self->config.timing.lease;
}

uint64_t
consensus_next (const cluster_t *self)
{
    const consensus_t *reg = &self->reg;
    if (!s_may_stand (self))
        return CLUSTER_NEVER;
    uint64_t patience = reg->heard_at + consensus_patience (self) + 1;
    return MAX (MAX (reg->election_at, patience), self->alone_until);
}

//  ------------------------------------------------------------------------------------------------
//  Accepted by voters (replication 3)

bool
consensus_on_accept_whole (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const consensus_t *reg = &self->reg;
    const accepted_msg_t *answer = &message->accepted;
    peer_t *peer = peer_find (self, from);
    if (!peer || reg->role != CONSENSUS_COORDINATOR || s_ballot_order (answer->ballot, reg->mine) != 0
        || answer->version != reg->accepted->view->version || !view_is_voter (reg->accepted->view, from)
        || peer->voter.whole_version == answer->version || s_accepted_by (self, from))
        return true;
    peer->voter.whole_version = answer->version;
    s_offer (self, peer);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Accepting

typedef struct {
    ballot_t ballot;
    uint64_t version;
    bytes_t whole; // Empty: the voter has the state, this is a heartbeat only
    bool by_deltas;
    deltas_t deltas;
} s_offer_t;

//  A new voter has not heard a coordinator until now.
static void
s_became_voter (cluster_t *self)
{
    for (uint32_t index = 0; index < self->peers_count; index++) {
        self->peers[index].liveness.heard_at = self->now;
        self->peers[index].liveness.heard = false;
    }
}

static edition_t *
s_edition (cluster_t *self, node_id_t from, const s_offer_t *offer)
{
    const char *why = NULL;
    if (!offer->by_deltas) {
        edition_t *edition = edition_of (self, offer->whole, &why);
        if (!edition)
            cluster_refuse (self, from, why);
        return edition;
    }
    edition_t *edition = deltas_edition (self, &offer->deltas, offer->version);
    if (edition)
        return edition;
    self->stats.deltas_refused++;
    cluster_send (self, from,
                  PEER_MESSAGE (ACCEPT_WHOLE, .ballot = offer->ballot, .version = offer->version));
    return NULL;
}

//  The state of an ACCEPT if this node does not have it; NULL: refused, no memory, or its deltas do not
//  apply.
static edition_t *
s_offered (cluster_t *self, node_id_t from, const s_offer_t *offer)
{
    edition_t *edition = s_edition (self, from, offer);
    if (!edition)
        return NULL;
    const view_t *view = edition->view;
    //  While a cluster is being founded, its first state is the first message about it
    bool first = self->cluster == 0 && offer->version == 1;
    if (view->version != offer->version || (view->cluster != self->cluster && !first)
        || view->partitions != self->config.partitions || !view_member (view, from)
        || !view_is_voter (view, self->id)) {
        cluster_refuse (self, from, "a cluster state meant for another voter");
        edition_drop (&edition);
    }
    return edition;
}

//  Accepts the state if it is as new as the accepted one. False: nothing happened.
static bool
s_accept (cluster_t *self, node_id_t from, const s_offer_t *offer)
{
    consensus_t *reg = &self->reg;
    int order = s_ballot_order (offer->ballot, reg->accepted_ballot);
    if (order < 0 || (order == 0 && offer->version <= reg->accepted_version))
        return true; // Has it, or a later one
    if (!offer->by_deltas && offer->whole.size == 0)
        return false;
    edition_t *edition = s_offered (self, from, offer);
    if (!edition)
        return false;
    bool voter = consensus_votes (self);
    if (!peers_follow (self, self->known, edition)) {
        edition_drop (&edition);
        return false;
    }
    s_set_accepted (self, edition);
    reg->accepted_ballot = offer->ballot;
    if (!voter)
        s_became_voter (self);
    if (self->state == CLUSTER_MEETING) {
        self->cluster = edition->view->cluster;
        self->state = CLUSTER_JOINING;
    }
    return true;
}

//  Whether that node may send the ACCEPT of a first state.
static bool
s_expects (const cluster_t *self, node_id_t from)
{
    return self->state == CLUSTER_MEETING && self->promise == from && from != self->id;
}

static void
s_on_offer (cluster_t *self, node_id_t from, const s_offer_t *offer)
{
    consensus_t *reg = &self->reg;
    if (self->state != CLUSTER_MEMBER && !reg->accepted && !s_expects (self, from))
        return;
    if (s_ballot_order (offer->ballot, reg->promised) < 0) {
        cluster_send (self, from, &(peer_message_t) { PEER_NACK, .ballot = reg->promised });
        return;
    }
    if (!s_accept (self, from, offer))
        return;
    if (reg->role != CONSENSUS_IDLE)
        consensus_step_down (self);
    reg->unkept = reg->unkept || s_ballot_order (reg->promised, offer->ballot) != 0;
    reg->promised = offer->ballot;
    reg->heard_at = self->now;
    reg->rounds = reg->campaigns = 0;
    consensus_await (self);
    self->coordinator = from;
    self->coordinator_at = self->now;
    if (!recovery_save_vote (self)) {
        //  Version 0 accepts nothing, but tells the coordinator that this voter is worth waiting for.
        if (reg->dirty_since && self->now - reg->dirty_since < S_VOTE_MAX_MS && !LEFT_OUT (vote_awaited))
            cluster_send (self, from, PEER_MESSAGE (ACCEPTED, .ballot = offer->ballot, .version = 0));
        return;
    }
    bool is_heartbeat = !offer->by_deltas && offer->whole.size == 0;
    bytes_t renewals = is_heartbeat ? bytes_of (NULL, 0) : renewals_report (self);
    cluster_send (self, from,
                  PEER_MESSAGE (ACCEPTED, .ballot = offer->ballot, .version = offer->version,
                                .has_renewals = renewals.size > 0, .renewals = renewals));
}

bool
consensus_on_accept (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const accept_msg_t *accept = &message->accept;
    s_offer_t offer = { .ballot = accept->ballot, .version = accept->version, .whole = accept->view };
    if (offer.ballot.node != from)
        return false;
    if (admission_accepts_view (self, from, offer.whole))
        s_on_offer (self, from, &offer);
    return true;
}

bool
consensus_on_accept_delta (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const accept_delta_msg_t *accept = &message->accept_delta;
    s_offer_t offer = { .ballot = accept->ballot, .version = accept->version, .by_deltas = true };
    if (offer.ballot.node != from || !deltas_open (accept->digest, accept->deltas, &offer.deltas))
        return false;
    s_on_offer (self, from, &offer);
    return true;
}
