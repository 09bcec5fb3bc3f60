//  cluster_send: sends control messages to other nodes, and checks the texts that they carry.
//  SPDX-License-Identifier: MPL-2.0
#include "base/text/utf8.h"
#include "cluster/cluster_impl.h"

#define S_LINK_SHARE 4 // A view may get only a quarter of a link, because other connections use it too

void
cluster_send_at (cluster_t *self, node_id_t to, const char *endpoint, uint64_t cluster,
                 const peer_message_t *message)
{
    if (to == self->id)
        return;
    buf_reset (&self->body);
    peer_begin (&self->body, &(peer_head_t) { cluster, self->id, to });
    peer_encode (&self->body, message);
    //  Without memory the message counts as lost, which the protocol allows.
    if (self->body.failed)
        return;
    self->stats.sent++;
    self->port.send (self->port.arg, to, endpoint, buf_bytes (&self->body));
}

void
cluster_send (cluster_t *self, node_id_t to, const peer_message_t *message)
{
    const peer_t *peer = peer_find (self, to);
    if (peer)
        cluster_send_at (self, to, peer->endpoint, self->cluster, message);
}

void
cluster_send_view (cluster_t *self, peer_t *peer, const peer_message_t *message)
{
    cluster_send (self, peer->id, message);
    uint64_t due_at = self->now + S_LINK_SHARE * self->body.size / PEER_SLOWEST_LINK;
    peer->view_sent_at = self->now;
    peer->view_due_at = due_at > peer->view_due_at ? due_at : peer->view_due_at;
}

//  Heartbeats serve as the question (replication 26). Our answers follow the view on the same connection, so
//  a member that echoes a later one has received the view or lost it. Only voters get echoes, and only from
//  members that have a view, so the wait also ends when the slowest link would have delivered it.
bool
cluster_view_in_transit (const cluster_t *self, const peer_t *peer)
{
    return self->now < peer->view_due_at && peer->liveness.fresh_at <= peer->view_sent_at;
}

bool
cluster_copy_text (bytes_t text, char *copy, size_t capacity)
{
    if (text.size >= capacity || !utf8_is_text (text))
        return false;
    if (text.size)
        memcpy (copy, text.data, text.size);
    copy[text.size] = 0;
    return true;
}
