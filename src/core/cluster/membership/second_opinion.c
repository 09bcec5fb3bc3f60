//  second_opinion: voters tell each other which members they miss.
//
//  A coordinator that hears nothing from a member may itself be at fault. If it declared that member SUSPECT,
//  partitions would fail over to the coordinator alone, and its own death would then lose them. So silence
//  counts only when a second voter confirms it, and a coordinator that is contradicted resigns (ADR 44).
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"

static bool
s_applies (const cluster_t *self)
{
    return self->known && consensus_votes (self);
}

//  A member that has not been heard yet gets the time of two heartbeats.
static bool
s_misses (const cluster_t *self, const peer_t *peer)
{
    return peer->liveness.heard ? !coordinator_is_responsive (self, peer->id)
                                : self->now - peer->liveness.heard_at > cluster_recent (self);
}

static bool
s_is_missed_elsewhere (const cluster_t *self, const peer_t *peer, uint64_t within)
{
    return peer->liveness.missed_elsewhere_at && self->now - peer->liveness.missed_elsewhere_at <= within;
}

//  True if there is a voter besides this one and that member.
static bool
s_has_third_voter (const cluster_t *self, node_id_t id)
{
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = view_voters (self->known->view, voters);
    for (size_t index = 0; index < count; index++)
        if (voters[index] != self->id && voters[index] != id)
            return true;
    return false;
}

bool
second_opinion_confirms (const cluster_t *self, const peer_t *peer)
{
    return !s_applies (self) || s_is_missed_elsewhere (self, peer, cluster_recent (self))
           || !s_has_third_voter (self, peer->id);
}

bool
second_opinion_contradicts (const cluster_t *self)
{
    uint64_t detection = self->config.timing.detection;
    if (!s_applies (self))
        return false;
    if (self->now - self->leased_at > detection && s_has_third_voter (self, self->id))
        return true;
    for (uint32_t index = 0; index < self->peers_count; index++) {
        const peer_t *peer = &self->peers[index];
        if (peer->liveness.missed_since && self->now - peer->liveness.missed_since > detection
            && !s_is_missed_elsewhere (self, peer, detection) && s_has_third_voter (self, peer->id))
            return true;
    }
    return false;
}

bool
second_opinion_on_missing (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    bytes_t ids = message->missing.nodes;
    if (ids.size % sizeof (node_id_t) != 0)
        return false;
    if (!self->known || !view_is_voter (self->known->view, from))
        return true;
    for (size_t at = 0; at < ids.size; at += sizeof (node_id_t)) {
        peer_t *peer = peer_find (self, bytes_load8 (ids.data + at));
        if (!peer)
            continue;
        if (consensus_coordinates (self) && !s_is_missed_elsewhere (self, peer, cluster_recent (self)))
            coordinator_wake (self);
        peer->liveness.missed_elsewhere_at = self->now;
    }
    return true;
}

//  A short hiccup on a healthy link must not confirm the suspicion of a sick coordinator. The limit is below
//  `detection`, so that the report has arrived when the coordinator needs it.
static bool
s_is_certain (const cluster_t *self, const peer_t *peer)
{
    uint64_t detection = self->config.timing.detection;
    return peer->liveness.gone_at || self->now - peer->liveness.heard_at > detection * 3 / 4
           || self->now - peer->liveness.missed_since > detection / 2;
}

//  Members that are SUSPECT already are left out.
static size_t
s_list_missing (cluster_t *self, node_id_t *ids)
{
    size_t count = 0;
    for (uint32_t index = 0; index < self->peers_count; index++) {
        peer_t *peer = &self->peers[index];
        const member_t *member = s_misses (self, peer) ? view_member (self->known->view, peer->id) : NULL;
        if (!member || member->status == MEMBER_SUSPECT) {
            peer->liveness.missed_since = 0;
            continue;
        }
        if (!peer->liveness.missed_since)
            peer->liveness.missed_since = self->now;
        if (s_is_certain (self, peer))
            ids[count++] = peer->id;
    }
    return count;
}

void
second_opinion_tick (cluster_t *self)
{
    if (!s_applies (self))
        return;
    node_id_t missing[VIEW_MEMBERS_MAX], voters[2 * VIEW_VOTERS_MAX];
    size_t count = s_list_missing (self, missing);
    bytes_t nodes = bytes_of (missing, count * sizeof *missing);
    for (size_t index = count ? view_voters (self->known->view, voters) : 0; index-- > 0;)
        cluster_send (self, voters[index], PEER_MESSAGE (MISSING, .nodes = nodes));
    //  A new coordinator gets some time first, or the role could go round without anything being decided.
    if (consensus_coordinates (self) && self->now - self->coord.since > self->config.timing.detection
        && second_opinion_contradicts (self) && !LEFT_OUT (resign_contradicted))
        consensus_resign (self);
}
