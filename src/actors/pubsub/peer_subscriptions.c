//  peer_subscriptions: see peer_subscriptions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "peer_subscriptions.h"

#include <zmq.h>

#include "host/connect.h"
#include "host/context.h"
#include "base/mem.h"
#include "actors/runtime/poll_hint.h"

#define S_HANDSHAKE_MS 3000
#define S_RECONNECT_MS 50
#define S_RECONNECT_MAX_MS 500
#define S_CONNECT_MS 2000
#define S_KEEPALIVE_S 5

typedef struct s_peer {
    struct s_peer *next;
    node_id_t node;
    bool stays;
    bool bare; // It has no keys
    char endpoint[VIEW_HOST_MAX + 20];
} s_peer_t;

struct peer_subscriptions {
    void *socket;
    void *handle;
    node_id_t node;
    s_peer_t *peers;
    const curve_config_t *keys; // That connections were made with
};

static void
s_set (void *handle, int option, int value)
{
    zmq_setsockopt (handle, option, &value, sizeof value);
}

peer_subscriptions_t *
peer_subscriptions_new (node_id_t node, int64_t message_max, int rcvhwm, int io_affinity)
{
    peer_subscriptions_t *self = mem_alloc_zero (1, sizeof (peer_subscriptions_t));
    if (!self)
        return NULL;
    self->node = node;
    self->socket = sock_new (ZMQ_SUB);
    if (!self->socket) {
        peer_subscriptions_destroy (&self);
        return NULL;
    }
    self->handle = self->socket;
    self->keys = context_connects_with ();
    s_set (self->handle, ZMQ_LINGER, 0);
    s_set (self->handle, ZMQ_SNDHWM, 0); // Subscriptions above the limit would be lost silently
    s_set (self->handle, ZMQ_RCVHWM, rcvhwm);
    s_set (self->handle, ZMQ_RECONNECT_IVL, S_RECONNECT_MS);
    s_set (self->handle, ZMQ_RECONNECT_IVL_MAX, S_RECONNECT_MAX_MS);
    s_set (self->handle, ZMQ_CONNECT_TIMEOUT, S_CONNECT_MS);
    s_set (self->handle, ZMQ_HANDSHAKE_IVL, S_HANDSHAKE_MS);
    s_set (self->handle, ZMQ_TCP_KEEPALIVE, 1);
    s_set (self->handle, ZMQ_TCP_KEEPALIVE_IDLE, S_KEEPALIVE_S);
    s_set (self->handle, ZMQ_TCP_KEEPALIVE_INTVL, S_KEEPALIVE_S);
    s_set (self->handle, ZMQ_TCP_KEEPALIVE_CNT, 3);
    zmq_setsockopt (self->handle, ZMQ_MAXMSGSIZE, &message_max, sizeof message_max);
    if (io_affinity)
        zsock_set_affinity (self->socket, io_affinity);
    return self;
}

void
peer_subscriptions_destroy (peer_subscriptions_t **self_p)
{
    peer_subscriptions_t *self = *self_p;
    if (!self)
        return;
    while (self->peers) {
        s_peer_t *peer = self->peers;
        self->peers = peer->next;
        mem_free (peer);
    }
    sock_close (&self->socket);
    mem_free (self);
    *self_p = NULL;
}

void *
peer_subscriptions_socket (peer_subscriptions_t *self)
{
    return self->socket;
}

static s_peer_t *
s_find (const peer_subscriptions_t *self, const char *endpoint)
{
    s_peer_t *peer = self->peers;
    while (peer && strcmp (peer->endpoint, endpoint) != 0)
        peer = peer->next;
    return peer;
}

static bool
s_connect (peer_subscriptions_t *self, const member_t *member)
{
    char endpoint[VIEW_HOST_MAX + 20];
    snprintf (endpoint, sizeof endpoint, "tcp://%s:%u", member->host, member->mesh_port);
    s_peer_t *peer = s_find (self, endpoint);
    if (!peer) {
        peer = mem_alloc_zero (1, sizeof (s_peer_t));
        if (!peer)
            return false;
        memcpy (peer->endpoint, endpoint, sizeof endpoint);
        peer->next = self->peers;
        self->peers = peer;
    }
    peer->stays = true;
    if (peer->node == member->id)
        return true;
    poll_hint_set ();
    if (peer->node) // The node was replaced, even if the connection still exists
        zmq_disconnect (self->handle, endpoint);
    peer->node = member->id;
    peer->bare = member->keys == MEMBER_KEYS_NONE;
    connect_member (self->handle, endpoint, peer->bare); // An invalid address: no messages will come
    return true;
}

bool
peer_subscriptions_set_view (peer_subscriptions_t *self, const view_t *view)
{
    bool all = true;
    for (s_peer_t *peer = self->peers; peer; peer = peer->next)
        peer->stays = false;
    for (uint32_t at = 0; at < view->members_count; at++)
        if (view->members[at].id != self->node && view->members[at].mesh_port)
            all = s_connect (self, &view->members[at]) && all;
    for (s_peer_t **place = &self->peers; *place;) {
        s_peer_t *peer = *place;
        if (peer->stays) {
            place = &peer->next;
            continue;
        }
        *place = peer->next;
        poll_hint_set ();
        zmq_disconnect (self->handle, peer->endpoint);
        mem_free (peer);
    }
    return all;
}

void
peer_subscriptions_turn (peer_subscriptions_t *self)
{
    const curve_config_t *keys = context_connects_with ();
    if (keys == self->keys)
        return;
    self->keys = keys;
    for (s_peer_t *peer = self->peers; peer; peer = peer->next) {
        poll_hint_set ();
        zmq_disconnect (self->handle, peer->endpoint);
        connect_member (self->handle, peer->endpoint, peer->bare);
    }
}

void
peer_subscriptions_follow (peer_subscriptions_t *self, bytes_t topic, bool on)
{
    poll_hint_set ();
    zmq_setsockopt (self->handle, on ? ZMQ_SUBSCRIBE : ZMQ_UNSUBSCRIBE, topic.data, topic.size);
}
