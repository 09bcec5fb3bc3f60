//  cluster_state: queries and small changes that all parts of the control plane share: see cluster_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "cluster/view/start_number.h"

#define PUBLISH_BYTES_A_MS 20000 // To all members together

uint64_t
cluster_random (cluster_t *self)
{
    return hash_random (&self->random);
}

uint64_t
cluster_heartbeat (const cluster_t *self)
{
    uint64_t heartbeat = self->config.timing.lease / 8;
    return heartbeat ? heartbeat : 1;
}

uint64_t
cluster_recent (const cluster_t *self)
{
    return cluster_heartbeat (self) * 5 / 2;
}

void
cluster_event (cluster_t *self, cluster_event_t event, uint32_t partition, node_id_t node, const char *text)
{
    self->port.event (self->port.arg, event, partition, node, text);
}

void
cluster_refuse (cluster_t *self, node_id_t from, const char *why)
{
    self->stats.refused++;
    if (self->refused_once && self->now - self->refused_at < 1000)
        return;
    self->refused_once = true;
    self->refused_at = self->now;
    cluster_event (self, EVENT_REFUSED, UINT32_MAX, from, why);
}

const member_t *
heartbeat_self (const cluster_t *self)
{
    return self->known ? view_member (self->known->view, self->id) : NULL;
}

bool
consensus_votes (const cluster_t *self)
{
    return self->reg.accepted && view_is_voter (self->reg.accepted->view, self->id);
}

bool
consensus_coordinates (const cluster_t *self)
{
    return self->reg.role == CONSENSUS_COORDINATOR && self->reg.barrier;
}

uint64_t
consensus_patience (const cluster_t *self)
{
    return self->config.timing.lease * 3 / 8;
}

void
consensus_await (cluster_t *self)
{
    uint64_t lease = self->config.timing.lease;
    self->reg.deferred = false;
    self->reg.election_at = self->now + consensus_patience (self) + cluster_random (self) % (lease / 2 + 1);
}

void
consensus_step_down (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    bool coordinated = reg->role == CONSENSUS_COORDINATOR;
    reg->role = CONSENSUS_IDLE;
    reg->barrier = reg->pending = false;
    consensus_await (self);
    deltas_forget (self);
    if (coordinated)
        reg->on_deposed (self);
}

void
consensus_resign (cluster_t *self)
{
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    if (view_voters (self->known->view, voters) < 2)
        return;
    consensus_step_down (self);
    self->reg.deferred = true;
    self->reg.election_at = self->now + 2 * self->config.timing.lease;
}

void
cluster_end (cluster_t *self, cluster_state_t state, const char *why)
{
    if (self->state > CLUSTER_MEMBER)
        return;
    self->state = state;
    snprintf (self->why, sizeof self->why, "%s", why);
    lease_set (self->lease, 0, 0);
    atomic_store (&self->lease->standing, 0);
    self->leased_until = 0;
    if (self->reg.role != CONSENSUS_IDLE)
        consensus_step_down (self);
}

bool
coordinator_is_responsive (const cluster_t *self, node_id_t id)
{
    if (id == self->id)
        return true;
    const peer_t *peer = peer_find (self, id);
    return peer && peer->liveness.heard && self->now - peer->liveness.heard_at <= cluster_recent (self)
           && self->now - peer->liveness.fresh_at <= 4 * cluster_heartbeat (self);
}

bool
cluster_hears (const void *cluster, node_id_t id)
{
    const cluster_t *self = cluster;
    const peer_t *peer = peer_find (self, id);
    if (!peer || peer->liveness.gone_at)
        return false;
    //  Only voters receive heartbeats. The other members know a voter by its answers to theirs.
    return coordinator_is_responsive (self, id)
           || (peer->voter.ack_sent_at && self->now - peer->voter.ack_sent_at <= cluster_recent (self));
}

const char *
cluster_foreign (const cluster_t *self)
{
    return *self->foreign && self->now - self->foreign_at < CLUSTER_FOREIGN_MS ? self->foreign : "";
}

void
member_hold (const cluster_t *self, peer_t *peer)
{
    peer->coord.deaf_hold = peer->coord.deaf_hold ? 2 * peer->coord.deaf_hold : 2 * self->config.timing.lease;
    if (peer->coord.deaf_hold > self->config.timing.forget)
        peer->coord.deaf_hold = self->config.timing.forget;
    peer->coord.held_until = self->now + peer->coord.deaf_hold;
}

bool
part_raise (draft_t *draft, uint32_t partition)
{
    part_t *part = &draft->view->parts[partition];
    if (part->epoch != draft->base->parts[partition].epoch || part->epoch >= VIEW_EPOCH_MAX)
        return false;
    part->epoch++;
    draft->changed = true;
    return true;
}

void
coordinator_wake (cluster_t *self)
{
    //  Waits a moment, so that further changes go into the same proposal: the longer, the more has to be
    //  published.
    uint64_t most = cluster_heartbeat (self), pause = self->config.timing.lease / 100 + 1;
    if (self->known)
        pause += self->known->bytes.size * self->peers_count / PUBLISH_BYTES_A_MS;
    uint64_t at = self->now + (pause < most ? pause : most);
    if (self->coord.decide_at > at)
        self->coord.decide_at = at;
}

//  The coordinator's process has ended, so the voters stand in ID order instead of after a random delay.
static void
s_hasten_election (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    if (!consensus_votes (self) || reg->role != CONSENSUS_IDLE || reg->deferred
        || reg->promised.node != self->coordinator)
        return;
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    uint64_t rank = 0;
    for (size_t index = view_voters (reg->accepted->view, voters); index-- > 0;)
        rank += voters[index] < self->id && voters[index] != self->coordinator;
    uint64_t first = reg->heard_at + consensus_patience (self);
    reg->election_at = (first > self->now ? first : self->now) + rank * cluster_heartbeat (self) / 2;
}

void
consensus_note_resignation (cluster_t *self, node_id_t node)
{
    uint64_t silence = consensus_patience (self) + 1;
    if (node != self->coordinator || self->reg.promised.node != node || self->now < silence
        || self->now - self->reg.heard_at >= silence)
        return;
    self->reg.heard_at = self->now - silence;
    s_hasten_election (self);
}

void
cluster_gone (cluster_t *self, node_id_t node)
{
    peer_t *peer = peer_find (self, node);
    if (!peer || node == self->id || peer->liveness.gone_at)
        return;
    peer->liveness.gone_at = self->now ? self->now : 1;
    if (node == self->coordinator)
        s_hasten_election (self);
    coordinator_wake (self);
}

//  A committed view may list a start that the accepted state, on which it voted before, does not have.
uint64_t
cluster_listed_starts (const cluster_t *self, const view_t *voted)
{
    const member_t *old = view_member (voted, self->id);
    const member_t *now = self->known ? view_member (self->known->view, self->id) : NULL;
    uint64_t before = old ? member_starts (old) : 0, after = now ? member_starts (now) : 0;
    return before > after ? before : after;
}

bool
cluster_lists_this_start (const cluster_t *self, const view_t *view)
{
    const member_t *own = &self->config.self, *member = view_member (view, self->id);
    if (!member || member_starts (member) != member_starts (own))
        return false;
    return HOLDS (start_nonce, start_number_has_nonce (member->generation, own->generation));
}

bool
consensus_abstains (const cluster_t *self)
{
    const edition_t *known = self->known, *accepted = self->reg.accepted;
    return self->now < self->abstains_until && (known || accepted)
           && !(known && cluster_lists_this_start (self, known->view))
           && !(accepted && cluster_lists_this_start (self, accepted->view));
}

//  A member brings its replicas back sooner than the others could rebuild them (durability rule 23).
bool
coordinator_awaits (const cluster_t *self, const member_t *member)
{
    return member_starts (member) && !member->quarantined && coordinator_hopes_for (self, member);
}

bool
coordinator_hopes_for (const cluster_t *self, const member_t *member)
{
    bool is_away = member_is_missing (member) || (member->status == MEMBER_UP && member->stopping);
    const peer_t *peer = is_away ? peer_find (self, member->id) : NULL;
    //  The time is not set yet if it becomes SUSPECT with this draft
    uint64_t waited = peer && peer->coord.suspect_at ? self->now - peer->coord.suspect_at : 0;
    return peer && !member->witness && waited < self->config.return_wait && !LEFT_OUT (return_wait);
}
