//  view_barrier: see view_barrier.h.
//  SPDX-License-Identifier: MPL-2.0
#include "view_barrier.h"

#include "protocol/feature.h"

static bool
s_is_awaited (const cluster_t *self, const peer_t *peer, uint64_t version)
{
    const view_t *view = self->known->view;
    const member_t *member = view_member (view, peer->id);
    return view->level >= FEATURE_KEYSPACE_CLASSES && member && peer->id != self->id
           && member->status != MEMBER_SUSPECT && !member->stopping && peer->applied_version < version;
}

void
view_barrier_ask (cluster_t *self, uint64_t version)
{
    for (const peer_t *peer = self->peers; peer < self->peers + self->peers_count; peer++)
        if (s_is_awaited (self, peer, version))
            cluster_send (self, peer->id,
                          PEER_MESSAGE (APPLIED, .version = self->applied_version, .awaited = version));
}

bool
view_barrier_is_passed (const cluster_t *self, uint64_t version)
{
    for (const peer_t *peer = self->peers; peer < self->peers + self->peers_count; peer++)
        if (s_is_awaited (self, peer, version))
            return false;
    return true;
}

//  Every step is reported, because the member may have further barriers for older versions.
static void
s_confirm (cluster_t *self, peer_t *peer)
{
    cluster_send (self, peer->id, PEER_MESSAGE (APPLIED, .version = self->applied_version));
    if (self->applied_version >= peer->awaited_version)
        peer->awaited_version = 0;
}

void
cluster_set_applied (cluster_t *self, uint64_t version)
{
    if (version <= self->applied_version)
        return;
    self->applied_version = version;
    for (uint32_t at = 0; at < self->peers_count; at++)
        if (self->peers[at].awaited_version)
            s_confirm (self, &self->peers[at]);
}

bool
view_barrier_on_message (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const applied_msg_t *applied = &message->applied;
    peer_t *peer = peer_find (self, from);
    if (!peer)
        return true;
    if (applied->version > peer->applied_version)
        peer->applied_version = applied->version;
    if (applied->awaited > peer->awaited_version)
        peer->awaited_version = applied->awaited;
    if (applied->awaited)
        s_confirm (self, peer);
    return true;
}
