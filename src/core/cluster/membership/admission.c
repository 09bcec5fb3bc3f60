//  admission: see admission.h.
//  SPDX-License-Identifier: MPL-2.0
#include "admission.h"

#include <stdio.h>

#include "cluster/view/view_codec.h"

#define S_OLD_CLUSTER                                                                                        \
    "CLUSTER_MISMATCH: the cluster's format level is too old for this release; " ADMISSION_REMEDY

static_assert (sizeof S_OLD_CLUSTER <= CLUSTER_TEXT_MAX && sizeof ADMISSION_OLD_RELEASE <= CLUSTER_TEXT_MAX,
               "the remedy must not be cut off");

//  ------------------------------------------------------------------------------------------------
//  Members

static bool
s_is_too_old (const peer_t *peer)
{
    return peer->about.level && peer->about.level < VIEW_LEVEL_OLDEST;
}

static bool
s_may_ask (const cluster_t *self, peer_t *peer)
{
    if (self->now < peer->verify_at)
        return false;
    peer->verify_at = self->now + cluster_heartbeat (self) / 2;
    return true;
}

void
admission_distrust_peers (cluster_t *self)
{
    for (uint32_t index = 0; index < self->peers_count; index++)
        self->peers[index].is_unverified = true;
}

void
admission_note (cluster_t *self, peer_t *peer, const about_t *about)
{
    bool was_too_old = s_is_too_old (peer);
    peer->about = *about;
    peer->is_unverified = false;
    if (was_too_old || !s_is_too_old (peer))
        return;
    char text[CLUSTER_TEXT_MAX];
    snprintf (text, sizeof text, "it runs %s%s; " ADMISSION_REMEDY,
              *about->release ? "release " : "an unknown release", about->release);
    cluster_event (self, EVENT_MEMBER_UNSUPPORTED, UINT32_MAX, peer->id, text);
}

bool
admission_on_about (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    about_t about;
    if (!about_read (&message->about.identity, &about))
        return false;
    peer_t *peer = peer_find (self, from);
    if (!peer)
        return true; // A view that lists the sender is on its way, and the sender will ask again
    admission_note (self, peer, &about);
    if (message->about.asks)
        cluster_send (self, from, PEER_MESSAGE (ABOUT, .asks = 0, .identity = about_identity (self)));
    return true;
}

static bool
s_identifies_sender (peer_type_t type)
{
    return type == PEER_MEET || type == PEER_MEET_ANSWER || type == PEER_ABOUT;
}

static bool
s_concerns_votes_or_leases (peer_type_t type)
{
    return type == PEER_PREVOTE || type == PEER_PREVOTE_ANSWER || type == PEER_REQ_VOTE || type == PEER_VOTE
           || type == PEER_ACCEPT || type == PEER_ACCEPT_DELTA || type == PEER_ACCEPTED || type == PEER_HB
           || type == PEER_HB_ACK;
}

bool
admission_allows (cluster_t *self, node_id_t from, peer_type_t type)
{
    peer_t *peer = peer_find (self, from);
    if (!peer || s_identifies_sender (type)
        || !(s_is_too_old (peer) || (peer->is_unverified && s_concerns_votes_or_leases (type))))
        return true;
    if (s_may_ask (self, peer))
        about_ask (self, from);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Clusters

bool
admission_leave_old_cluster (cluster_t *self)
{
    bool is_starting = self->state != CLUSTER_MEMBER || !self->listed;
    if (!is_starting || self->founding || (self->cluster && self->cluster != self->meet_cluster))
        return false;
    cluster_end (self, CLUSTER_REFUSED, S_OLD_CLUSTER);
    return true;
}

//  Returns 0 if the bytes are not a view. A view of level 1 has no field for its level, so the reader is then
//  left at the list of members.
static uint64_t
s_read_level (mp_reader_t *reader)
{
    uint32_t fields;
    uint64_t level;
    if (!mp_array (reader, &fields) || fields <= VIEW_HEAD_LEVEL)
        return 0;
    for (unsigned field = 0; field < VIEW_HEAD_LEVEL; field++)
        if (!mp_skip (reader))
            return 0;
    if (fields == VIEW_HEAD_LEVEL + VIEW_LISTS)
        return 1;
    return mp_uint (reader, &level) ? level : 0;
}

static bool
s_lists (mp_reader_t *members, node_id_t id)
{
    uint32_t count;
    member_t member;
    const char *why;
    if (!mp_array (members, &count))
        return false;
    while (count-- && member_decode_fixed (members, &member, &why))
        if (member.id == id)
            return true;
    return false;
}

bool
admission_accepts_view (cluster_t *self, node_id_t from, bytes_t view)
{
    mp_reader_t reader = mp_of (view);
    uint64_t level = s_read_level (&reader);
    if (level == 0 || level >= VIEW_LEVEL_OLDEST)
        return true;
    //  The previous release reduces its view to level 1 to tell a member that it was removed. That says
    //  nothing about the cluster's level, and MEET gets the real view.
    if (level == 1 && (self->known || self->returns) && !s_lists (&reader, self->id)) {
        peer_t *peer = peer_find (self, from);
        if (peer && s_may_ask (self, peer))
            peer->needs_meet = true;
    } else if (!admission_leave_old_cluster (self))
        cluster_refuse (self, from, "the sender's format level is too old; " ADMISSION_REMEDY);
    return false;
}
