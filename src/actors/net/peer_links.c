//  peer_links: see peer_links.h.
//
//  Messages are queued only for established connections, so that they cannot reach another node that gets the
//  address later. Only the first messages of a new link are kept until it is connected. PUSH sockets do not
//  need this: their few messages contain the receiver.
//
//  After a change of this node's key (zgrid keys rotate) links are made anew, as soon as they have nothing to
//  send.
//  SPDX-License-Identifier: MPL-2.0
#include "peer_links.h"

#include "actors/base/inflight_bytes.h"
#include "actors/base/inner_msg.h"
#include "host/connect.h"
#include "host/keepalive.h"
#include "host/resolver.h"
#include "host/context.h"
#include "base/hash_table.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "zmtp_client.h"

#define S_OPENING_MS 1000          // Longest wait of messages for a new link
#define S_OPENING_BYTES (1u << 20) // And their total size
#define S_INCOMING_MAX 256         // Links are one-way, but a handshake with keys has frames of 170 bytes

typedef struct peer_link {
    hash_link_t in_table;
    node_id_t node;
    char *endpoint;
    const curve_config_t *keys; // That it was made with
    uint32_t attempts;
    zmtp_client_t *client;               // NULL: the link uses `socket`
    char resolved[CONNECT_ENDPOINT_MAX]; // Where `socket` connects
    void *socket;                        // NULL while the host name has no address
    uint64_t opened, used;
    bool connected;                   // A message was accepted
    buf_t waiting;                    // Before that: size (4 bytes) and data of each body
    inflight_bytes_t *inflight_bytes; // PUSH: bytes in its queue
} peer_link_t;

struct peer_links {
    peer_links_config_t config;
    peer_links_stats_t stats;
    poll_source_t source; // Of plain sockets
    context_t *context;
    const view_t *view; // NULL: not known
    uint32_t opening;   // Links with messages in `waiting`
    uint64_t look_at;   // Time of the next search for idle ones
    hash_table_t links;
};

peer_links_t *
peer_links_new (const peer_links_config_t *config)
{
    peer_links_t *self = mem_alloc_zero (1, sizeof (peer_links_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->context = context_here (); // Other threads may send (actor_borrow)
    poll_source_init (&self->source);
    return self;
}

static uint64_t
s_hash (node_id_t node, const char *endpoint)
{
    uint64_t hash = node ^ UINT64_C (0xcbf29ce484222325);
    for (const char *at = endpoint; *at; at++)
        hash = (hash ^ (uint8_t) *at) * UINT64_C (0x100000001b3);
    return hash ^ hash >> 32;
}

//  As hash_table_each.
static peer_link_t *
s_each (const peer_links_t *self, size_t *place, const peer_link_t *before)
{
    return (peer_link_t *) hash_table_each (&self->links, place, (const hash_link_t *) before);
}

static void
s_close (peer_links_t *self, peer_link_t *link)
{
    hash_table_remove (&self->links, &link->in_table);
    if (link->waiting.size)
        self->opening--;
    zmtp_client_destroy (&link->client);
    sock_close (&link->socket);
    inflight_bytes_release (&link->inflight_bytes);
    buf_clear (&link->waiting);
    mem_free (link->endpoint);
    mem_free (link);
}

void
peer_links_destroy (peer_links_t **self_p)
{
    peer_links_t *self = *self_p;
    if (!self)
        return;
    size_t place = 0;
    for (peer_link_t *link = s_each (self, &place, NULL), *next; link; link = next) {
        next = s_each (self, &place, link);
        s_close (self, link);
    }
    hash_table_clear (&self->links, NULL);
    mem_free (self);
    *self_p = NULL;
}

//  Makes room for one more link.
static void
s_close_oldest (peer_links_t *self)
{
    size_t place = 0;
    peer_link_t *oldest = NULL;
    for (peer_link_t *link = NULL; (link = s_each (self, &place, link));)
        if (!oldest || link->used < oldest->used)
            oldest = link;
    if (oldest)
        s_close (self, oldest);
}

//  True if a node is no member yet, and keys are optional: then nobody knows whether it has keys, and every
//  other attempt to reach it goes without.
static bool
s_guesses (const peer_links_t *self, const peer_link_t *link)
{
    return link->keys && link->keys->optional && !(self->view && view_member (self->view, link->node));
}

//  Whether a node is reached without encryption.
static bool
s_is_bare (const peer_links_t *self, const peer_link_t *link)
{
    if (!link->keys || !link->keys->optional)
        return false;
    return s_guesses (self, link) ? link->attempts % 2
                                  : view_member (self->view, link->node)->keys == MEMBER_KEYS_NONE;
}

//  Reconnects a plain link after a loss, or after a change of keys.
static void
s_renew (peer_links_t *self, peer_link_t *link, uint64_t now)
{
    const curve_config_t *keys = context_keys (self->context);
    if (zmtp_client_state (link->client) == ZMTP_CLIENT_OPEN) {
        if (link->keys == keys || !zmtp_client_is_idle (link->client))
            return;
        link->connected = false; // Messages wait for the next connection
        link->opened = now;
        zmtp_client_restart (link->client);
    }
    if (zmtp_client_state (link->client) == ZMTP_CLIENT_CLOSED)
        link->keys = keys;
    bool guesses = s_guesses (self, link);
    zmtp_client_connect (link->client, !guesses && s_is_bare (self, link) ? NULL : link->keys, guesses, now);
}

//  False: out of memory, or the endpoint is not a TCP address.
static bool
s_make_client (peer_links_t *self, peer_link_t *link)
{
    endpoint_t address;
    const zmtp_client_config_t config = { .source = &self->source,
                                          .limits = { S_INCOMING_MAX, S_INCOMING_MAX,
                                                      self->config.queue_max },
                                          .stuck = self->config.stuck,
                                          .refused = &self->stats.refused };
    if (!endpoint_read_remote (bytes_str (link->endpoint), &address))
        link->client = zmtp_client_new (&address, &config);
    return link->client != NULL;
}

//  Makes the PUSH socket once the host name has an address. False: without sockets or memory.
static bool
s_connect (const peer_links_t *self, peer_link_t *link)
{
    link->keys = context_keys (self->context);
    if (!connect_resolve (link->endpoint, 0, RESOLVER_REFRESH_MS, link->resolved))
        return true;
    link->socket = sock_new (ZMQ_PUSH);
    link->inflight_bytes = inflight_bytes_new ();
    if (!link->socket || !link->inflight_bytes)
        return false;
    sock_set (link->socket, ZMQ_LINGER, 0);
    sock_set (link->socket, ZMQ_SNDHWM, self->config.sndhwm);
    sock_set (link->socket, ZMQ_RECONNECT_IVL, ZMTP_CLIENT_BACKOFF_MS);
    sock_set (link->socket, ZMQ_RECONNECT_IVL_MAX, ZMTP_CLIENT_BACKOFF_MAX_MS);
    sock_set (link->socket, ZMQ_HANDSHAKE_IVL, ZMTP_CLIENT_HANDSHAKE_MS);
    int64_t incoming_max = S_INCOMING_MAX;
    zmq_setsockopt (link->socket, ZMQ_MAXMSGSIZE, &incoming_max, sizeof incoming_max);
    sock_set (link->socket, ZMQ_RCVHWM, 1);
    keepalive_set_zmq (link->socket, keepalive_member (self->config.stuck));
    if (self->config.io_affinity)
        zsock_set_affinity (link->socket, self->config.io_affinity);
    return connect_member (link->socket, link->resolved, s_is_bare (self, link)) == 0;
}

//  Replaces a PUSH socket after a change of its address or of the keys. False: the link has no socket.
static bool
s_renew_socket (const peer_links_t *self, peer_link_t *link, uint64_t now)
{
    char resolved[CONNECT_ENDPOINT_MAX];
    bool lost = !link->socket
                || (connect_resolve (link->endpoint, 0, RESOLVER_REFRESH_MS, resolved)
                    && strcmp (resolved, link->resolved) != 0);
    bool changed = link->keys != context_keys (self->context)
                   && (!link->inflight_bytes || inflight_bytes_bytes (link->inflight_bytes) == 0);
    if (!lost && !changed)
        return link->socket != NULL;
    if (link->socket)
        sock_set (link->socket, ZMQ_LINGER, S_OPENING_MS);
    sock_close (&link->socket);
    inflight_bytes_release (&link->inflight_bytes);
    link->attempts++;
    return s_connect (self, link) && link->socket;
}

static peer_link_t *
s_open (peer_links_t *self, node_id_t node, const char *endpoint, uint64_t now)
{
    if (self->links.count >= self->config.links_max)
        s_close_oldest (self);
    peer_link_t *link = hash_table_reserve (&self->links) ? mem_alloc_zero (1, sizeof (peer_link_t)) : NULL;
    if (!link)
        return NULL;
    link->node = node;
    link->opened = now;
    link->endpoint = mem_text (endpoint);
    link->in_table.hash = s_hash (node, endpoint);
    hash_table_add (&self->links, &link->in_table);
    if (!link->endpoint || !(self->config.pushes ? s_connect (self, link) : s_make_client (self, link))) {
        s_close (self, link);
        return NULL;
    }
    self->stats.opened++;
    return link;
}

static peer_link_t *
s_find (peer_links_t *self, node_id_t node, const char *endpoint)
{
    peer_link_t *link = (peer_link_t *) hash_table_find (&self->links, s_hash (node, endpoint));
    while (link && (link->node != node || strcmp (link->endpoint, endpoint) != 0))
        link = (peer_link_t *) hash_table_next (&link->in_table);
    return link;
}

static bool
s_send (peer_links_t *self, peer_link_t *link, bytes_t body, uint64_t now)
{
    s_renew (self, link, now);
    if (!zmtp_client_send (link->client, &body, 1))
        return false;
    zmtp_client_flush (link->client);
    link->connected = true;
    self->stats.sent++;
    self->stats.bytes += body.size;
    return true;
}

//  Stores a body until the new link is connected.
static bool
s_keep (peer_links_t *self, peer_link_t *link, bytes_t body)
{
    uint32_t size = (uint32_t) body.size;
    size_t before = link->waiting.size;
    if (before && before + sizeof size + body.size > S_OPENING_BYTES)
        return false;
    buf_add (&link->waiting, &size, sizeof size);
    buf_add (&link->waiting, body.data, body.size);
    if (link->waiting.failed) {
        link->waiting.size = before;
        link->waiting.failed = false;
        return false;
    }
    self->opening += before == 0;
    return true;
}

bool
peer_links_send (peer_links_t *self, node_id_t node, const char *endpoint, bytes_t body, uint64_t now)
{
    peer_link_t *link = s_find (self, node, endpoint);
    if (!link)
        link = s_open (self, node, endpoint, now);
    bool taken = false;
    if (link) {
        link->used = now;
        taken = link->waiting.size == 0 && s_send (self, link, body, now);
        if (!taken && !link->connected && now < link->opened + S_OPENING_MS)
            taken = s_keep (self, link, body);
    }
    if (!taken)
        self->stats.dropped++;
    return taken;
}

//  Sends the whole message or nothing: only its first frame can be refused.
static bool
s_push (peer_link_t *link, zmq_msg_t *frames, size_t count)
{
    for (size_t at = 0; at < count; at++)
        if (inner_msg_put (link->socket, &frames[at], at + 1 < count) != 0) {
            zmq_msg_init (&frames[at]); // The caller closes all frames
            return false;
        }
    return true;
}

bool
peer_links_push (peer_links_t *self, node_id_t node, const char *endpoint, zmq_msg_t *frames, size_t count,
                 uint64_t now)
{
    peer_link_t *link = s_find (self, node, endpoint);
    if (!link)
        link = s_open (self, node, endpoint, now);
    size_t size = zmq_msg_size (&frames[count - 1]);
    bool taken = false;
    if (link && s_renew_socket (self, link, now)) {
        uint64_t queued = inflight_bytes_bytes (link->inflight_bytes);
        link->used = now;
        taken = (queued == 0 || self->config.queue_max == 0 || queued + size <= self->config.queue_max)
                && inflight_bytes_load (link->inflight_bytes, &frames[count - 1])
                && s_push (link, frames, count);
    }
    if (taken) {
        self->stats.sent++;
        self->stats.bytes += size;
    } else {
        self->stats.dropped++;
        for (size_t at = 0; at < count; at++)
            zmq_msg_close (&frames[at]);
    }
    return taken;
}

uint64_t
peer_links_queued (peer_links_t *self, node_id_t node, const char *endpoint)
{
    peer_link_t *link = s_find (self, node, endpoint);
    return link && link->inflight_bytes ? inflight_bytes_bytes (link->inflight_bytes) : 0;
}

void
peer_links_keep (peer_links_t *self, const view_t *view)
{
    size_t place = 0;
    for (peer_link_t *link = s_each (self, &place, NULL), *next; link; link = next) {
        next = s_each (self, &place, link);
        if (!view_member (view, link->node))
            s_close (self, link);
    }
}

void
peer_links_revive (peer_links_t *self, node_id_t node, uint64_t now)
{
    size_t place = 0;
    for (peer_link_t *link = s_each (self, &place, NULL); link; link = s_each (self, &place, link)) {
        if (link->node != node || !link->client || zmtp_client_state (link->client) != ZMTP_CLIENT_CLOSED)
            continue;
        zmtp_client_restart (link->client);
        if (link->waiting.size == 0) {
            link->connected = false;
            link->opened = now;
        }
    }
}

static bool
s_has_returned (const view_t *before, const view_t *view, node_id_t node)
{
    const member_t *was = view_member (before, node), *is = view_member (view, node);
    return was && is && was->generation != is->generation;
}

void
peer_links_end_backoff (peer_links_t *self, const view_t *before, const view_t *view, node_id_t own,
                        uint64_t now)
{
    size_t place = 0;
    bool is_back = s_has_returned (before, view, own);
    for (peer_link_t *link = NULL; (link = s_each (self, &place, link));)
        if (link->client && (is_back || s_has_returned (before, view, link->node))
            && zmtp_client_end_backoff (link->client)) {
            link->connected = false; // Messages wait for the next connection
            link->opened = now;
        }
}

void
peer_links_count_output (peer_links_t *self, node_id_t node, const char *endpoint, uint64_t *queued_p,
                         uint64_t *delivered_p)
{
    const peer_link_t *link = s_find (self, node, endpoint);
    *queued_p = *delivered_p = 0;
    if (link && link->client)
        zmtp_client_count_output (link->client, queued_p, delivered_p);
}

void
peer_links_set_view (peer_links_t *self, const view_t *view)
{
    self->view = view;
}

//  Sends the stored bodies in order, or drops them after a timeout.
static void
s_flush (peer_links_t *self, peer_link_t *link, uint64_t now)
{
    size_t at = 0;
    uint32_t size;
    bool sends = true;
    while (at < link->waiting.size) {
        memcpy (&size, link->waiting.data + at, sizeof size);
        sends = sends && s_send (self, link, bytes_of (link->waiting.data + at + sizeof size, size), now);
        if (!sends && now < link->opened + S_OPENING_MS)
            break;
        self->stats.dropped += !sends;
        at += sizeof size + size;
    }
    if (at < link->waiting.size) {
        memmove (link->waiting.data, link->waiting.data + at, link->waiting.size - at);
        link->waiting.size -= at;
    } else {
        buf_clear (&link->waiting);
        self->opening--;
    }
}

uint64_t
peer_links_turn (peer_links_t *self, uint64_t now)
{
    for (zmtp_client_t *client; (client = zmtp_client_next (&self->source));)
        while (zmtp_client_receive (client, NULL, 0))
            continue;
    bool look = now >= self->look_at;
    if (!look && self->opening == 0)
        return self->links.count ? self->look_at - now : UINT64_MAX;
    size_t place = 0;
    for (peer_link_t *link = s_each (self, &place, NULL), *next; link; link = next) {
        next = s_each (self, &place, link);
        if (link->waiting.size)
            s_flush (self, link, now);
        if (look && now > link->used + self->config.idle)
            s_close (self, link);
        else if (look && !link->client) // A full queue for an old address would stop all further messages
            s_renew_socket (self, link, now);
    }
    if (look) // Only PUSH sockets have to notice a new address here
        self->look_at = now + sooner (self->config.idle / 4 + 1, self->config.pushes ? 1000 : UINT64_MAX);
    return self->opening ? 1 : self->links.count ? self->look_at - now : UINT64_MAX;
}

bool
peer_links_are_opening (const peer_links_t *self)
{
    return self->opening > 0;
}

const peer_links_stats_t *
peer_links_stats (const peer_links_t *self)
{
    return &self->stats;
}
