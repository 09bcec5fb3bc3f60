//  owner_connections: see owner_connections.h. Each connection of the ROUTER has a routing id that is set
//  here (ZMQ_CONNECT_ROUTING_ID), so that messages can be queued before it is established. A reply has the
//  envelope of its request: a mark, and an empty frame. To check a connection, a PING with its own mark is
//  sent.
//
//  After a change of this node's key (zgrid keys rotate) connections are replaced. The old ones stay a while
//  for the replies that are on their way.
//  SPDX-License-Identifier: MPL-2.0
#include "owner_connections.h"

#include <stdio.h>

#include "host/connect.h"
#include "host/keepalive.h"
#include "host/resolver.h"
#include "multipart.h"
#include "host/context.h"
#include "base/hash_table.h"
#include "base/mem.h"
#include "poll_hint.h"
#include "wire/wire.h"

#define S_HANDSHAKE_MS 3000
#define S_RECONNECT_MS 20
#define S_RECONNECT_MOST_MS 500
#define S_RESOLVE_MS 20 // Interval of checks while a host name has no address
#define S_MARK 'm'      // First byte of a mark, which must be different from a body's
#define S_MARK_SIZE 9
#define S_PING_MARK UINT64_MAX
#define S_RETIRED_MS 5000
#define S_SILENT_MS 500 // Without a reply for so long a PING is sent, and repeated at this interval

//  The routing id of a connection.
typedef struct {
    char first; // Must not be 0
    uint8_t number[4];
    uint8_t actor[4];
    uint8_t node[8];
} owner_route_t;

typedef struct owner_connection {
    hash_link_t in_table;
    node_id_t node;
    uint32_t actor;
    bool inside; // In this process: never idle, and always connected
    bool ready;
    uint64_t used;
    uint64_t since; // Time of the first message since the last one received; 0: none
    uint64_t asked; // Time of the PING; 0: none, or answered
    uint64_t asked_first;
    owner_route_t route;
    bool bare;
    const curve_config_t *keys;          // That it was made with
    char named[CONNECT_ENDPOINT_MAX];    // As the view has it, possibly with a host name
    char resolved[CONNECT_ENDPOINT_MAX]; // With the name's address; empty until that is known
    char endpoint[CONNECT_ENDPOINT_MAX]; // As given to ZeroMQ (s_replace); empty while it is not connected
} owner_connection_t;

//  A connection that was replaced.
typedef struct retired {
    struct retired *next;
    uint64_t until;
    char endpoint[CONNECT_ENDPOINT_MAX];
} s_retired_t;

struct owner_connections {
    owner_connections_config_t config;
    void *socket;
    multipart_t frames;
    hash_table_t lines;
    uint32_t last_route;
    s_retired_t *retired;
    uint64_t look_at; // Time of the next search for idle connections
};

owner_connections_t *
owner_connections_new (const owner_connections_config_t *config)
{
    owner_connections_t *self = mem_alloc_zero (1, sizeof (owner_connections_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->socket = sock_new (ZMQ_ROUTER);
    if (!self->socket) {
        mem_free (self);
        return NULL;
    }
    zsock_set_router_mandatory (self->socket, 1);
    zsock_set_sndhwm (self->socket, config->hwm);
    zsock_set_rcvhwm (self->socket, config->hwm);
    zsock_set_maxmsgsize (self->socket, (int) config->frame_max);
    zsock_set_handshake_ivl (self->socket, S_HANDSHAKE_MS);
    zsock_set_reconnect_ivl (self->socket, S_RECONNECT_MS);
    zsock_set_reconnect_ivl_max (self->socket, S_RECONNECT_MOST_MS);
    keepalive_set_zmq (self->socket, KEEPALIVE_MEMBER);
    if (config->io_affinity)
        zsock_set_affinity (self->socket, config->io_affinity);
    return self;
}

static uint64_t
s_hash (node_id_t node, uint32_t actor)
{
    return node ^ node >> 32 ^ actor * 31u;
}

static owner_connection_t *
s_find (const owner_connections_t *self, node_id_t node, uint32_t actor)
{
    owner_connection_t *line = (owner_connection_t *) hash_table_find (&self->lines, s_hash (node, actor));
    while (line && (line->node != node || line->actor != actor))
        line = (owner_connection_t *) hash_table_next (&line->in_table);
    return line;
}

//  As hash_table_each.
static owner_connection_t *
s_each (const owner_connections_t *self, size_t *place, const owner_connection_t *before)
{
    return (owner_connection_t *) hash_table_each (&self->lines, place, (const hash_link_t *) before);
}

//  Closes replaced connections whose time is over.
static void
s_close_retired (owner_connections_t *self, uint64_t now)
{
    for (s_retired_t **at = &self->retired; *at;) {
        s_retired_t *retired = *at;
        if (retired->until > now) {
            at = &retired->next;
            continue;
        }
        poll_hint_set (self->socket);
        zmq_disconnect (self->socket, retired->endpoint);
        *at = retired->next;
        mem_free (retired);
    }
}

static void
s_close (owner_connections_t *self, owner_connection_t *line)
{
    poll_hint_set (self->socket);
    if (*line->endpoint)
        zmq_disconnect (self->socket, line->endpoint);
    hash_table_remove (&self->lines, &line->in_table);
    mem_free (line);
}

void
owner_connections_destroy (owner_connections_t **self_p)
{
    owner_connections_t *self = *self_p;
    if (!self)
        return;
    size_t place = 0;
    for (owner_connection_t *line = s_each (self, &place, NULL), *next; line; line = next) {
        next = s_each (self, &place, line);
        s_close (self, line);
    }
    hash_table_clear (&self->lines, NULL);
    s_close_retired (self, UINT64_MAX);
    multipart_close (&self->frames);
    sock_close (&self->socket);
    mem_free (self);
    *self_p = NULL;
}

void *
owner_connections_socket (owner_connections_t *self)
{
    return self->socket;
}

bool
owner_connections_has (const owner_connections_t *self, node_id_t node, uint32_t actor)
{
    return s_find (self, node, actor) != NULL;
}

//  The connection that was idle longest; NULL: none can be closed.
static owner_connection_t *
s_oldest (owner_connections_t *self)
{
    size_t place = 0;
    owner_connection_t *oldest = NULL;
    for (owner_connection_t *line = NULL; (line = s_each (self, &place, line));)
        if (!line->inside && (!oldest || line->used < oldest->used))
            oldest = line;
    return oldest;
}

//  Connects with a new routing id.
static bool
s_connect (owner_connections_t *self, owner_connection_t *line)
{
    self->last_route++;
    line->keys = context_connects_with ();
    memcpy (line->route.number, &self->last_route, sizeof self->last_route);
    poll_hint_set (self->socket);
    return zmq_setsockopt (self->socket, ZMQ_CONNECT_ROUTING_ID, &line->route, sizeof line->route) == 0
           && connect_member (self->socket, line->endpoint, line->bare) == 0;
}

//  Connects once the host name has an address, and again whenever the address changes. Returns false if
//  ZeroMQ rejects the endpoint.
static bool
s_follow_address (owner_connections_t *self, owner_connection_t *line)
{
    char resolved[CONNECT_ENDPOINT_MAX];
    uint64_t max_age = line->asked_first && !line->ready ? RESOLVER_RETRY_MS : RESOLVER_REFRESH_MS;
    if (!connect_resolve (line->named, 0, max_age, resolved) || strcmp (resolved, line->resolved) == 0)
        return true;
    if (*line->endpoint)
        zmq_disconnect (self->socket, line->endpoint);
    memcpy (line->resolved, resolved, strlen (resolved) + 1);
    memcpy (line->endpoint, resolved, strlen (resolved) + 1);
    line->ready = line->inside;
    return s_connect (self, line);
}

static bool
s_is_retired (const owner_connections_t *self, const char *endpoint)
{
    const s_retired_t *at = self->retired;
    while (at && strcmp (at->endpoint, endpoint) != 0)
        at = at->next;
    return at != NULL;
}

//  Replaces a connection. ZeroMQ closes all connections to an endpoint at once, so the new one writes its
//  port differently: with a zero in front, or without. After two changes of the key within a few seconds both
//  are in use, and the second one waits.
static void
s_replace (owner_connections_t *self, owner_connection_t *line, uint64_t now)
{
    char next[CONNECT_ENDPOINT_MAX + 1];
    const char *port = strrchr (line->endpoint, ':');
    if (!port)
        return;
    bool zero = *++port == '0';
    int size = snprintf (next, sizeof next, "%.*s%s%s", (int) (port - line->endpoint), line->endpoint,
                         zero ? "" : "0", port + zero);
    s_retired_t *retired = size < CONNECT_ENDPOINT_MAX && !s_is_retired (self, next)
                               ? mem_alloc_zero (1, sizeof *retired)
                               : NULL;
    if (!retired)
        return; // Later
    memcpy (retired->endpoint, line->endpoint, sizeof retired->endpoint);
    retired->until = now + S_RETIRED_MS;
    retired->next = self->retired;
    self->retired = retired;
    memcpy (line->endpoint, next, (size_t) size + 1);
    s_connect (self, line);
}

bool
owner_connections_open (owner_connections_t *self, node_id_t node, uint32_t actor, const char *endpoint,
                        bool bare, uint64_t now)
{
    owner_connection_t *oldest = self->lines.count >= self->config.most ? s_oldest (self) : NULL;
    if (oldest)
        s_close (self, oldest);
    if (s_find (self, node, actor))
        return true;
    bool fits = strlen (endpoint) < CONNECT_ENDPOINT_MAX && hash_table_reserve (&self->lines);
    owner_connection_t *line = fits ? mem_alloc_zero (1, sizeof *line) : NULL;
    if (!line)
        return false;
    line->node = node;
    line->actor = actor;
    line->used = now;
    line->inside = strncmp (endpoint, "inproc:", 7) == 0;
    line->ready = line->inside;
    line->bare = bare;
    line->route.first = 'l';
    memcpy (line->route.actor, &actor, sizeof actor);
    memcpy (line->route.node, &node, sizeof node);
    memcpy (line->named, endpoint, strlen (endpoint) + 1);
    if (!s_follow_address (self, line)) {
        mem_free (line);
        return false;
    }
    if (!*line->endpoint)
        self->look_at = now;
    line->in_table.hash = s_hash (node, actor);
    hash_table_add (&self->lines, &line->in_table);
    return true;
}

static bool
s_send (owner_connections_t *self, owner_connection_t *line, uint64_t mark, bytes_t body)
{
    if (!*line->endpoint)
        return false;
    uint8_t envelope[S_MARK_SIZE] = { S_MARK };
    memcpy (envelope + 1, &mark, sizeof mark);
    bytes_t frames[] = { bytes_of (envelope, sizeof envelope), bytes_of (NULL, 0), body };
    bytes_t route = bytes_of (&line->route, sizeof line->route);
    int code = multipart_send (self->socket, route, bytes_of (NULL, 0), frames, 3, NULL);
    if (code == EHOSTUNREACH) // Closing another connection to the same endpoint has closed this one too
        s_close (self, line);
    return code == 0;
}

bool
owner_connections_send (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t mark,
                        bytes_t body, uint64_t now)
{
    owner_connection_t *line = s_find (self, node, actor);
    if (!line || !s_send (self, line, mark, body))
        return false;
    line->used = now;
    line->since = line->since ? line->since : now;
    return true;
}

static void
s_probe (owner_connections_t *self, owner_connection_t *line, uint64_t now)
{
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_PING, bytes_str (""), NULL, NULL, NULL);
    line->used = line->asked = now;
    line->asked_first = line->asked_first ? line->asked_first : now;
    if (!body.failed)
        s_send (self, line, S_PING_MARK, buf_bytes (&body));
    buf_clear (&body);
}

bool
owner_connections_is_ready (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t now)
{
    owner_connection_t *line = s_find (self, node, actor);
    if (!line)
        return false;
    if (line->inside)
        return true;
    line->ready = line->ready && (!line->since || now - line->since < S_SILENT_MS);
    if (line->ready)
        return true;
    if (!line->asked || now - line->asked >= S_SILENT_MS)
        s_probe (self, line, now);
    return false;
}

void
owner_connections_probe (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t now)
{
    owner_connection_t *line = s_find (self, node, actor);
    if (line && !line->inside && (!line->asked || now - line->asked >= S_SILENT_MS))
        s_probe (self, line, now);
}

size_t
owner_connections_silent (const owner_connections_t *self, uint64_t now, uint64_t milliseconds,
                          node_id_t *nodes, size_t room)
{
    size_t count = 0, place = 0;
    for (const owner_connection_t *line = NULL; count < room && (line = s_each (self, &place, line));)
        //  A firewall may close the public endpoints between members, and that is no fault.
        if (line->actor < VIEW_ACTORS_MAX && line->asked_first && now - line->asked_first >= milliseconds
            && !node_is_among (nodes, count, line->node))
            nodes[count++] = line->node;
    return count;
}

//  A received message shows that the connection works.
static void
s_confirm (owner_connections_t *self, bytes_t from)
{
    owner_route_t route;
    node_id_t node;
    uint32_t actor;
    if (from.size != sizeof route)
        return;
    memcpy (&route, from.data, sizeof route);
    memcpy (&node, route.node, sizeof node);
    memcpy (&actor, route.actor, sizeof actor);
    owner_connection_t *line = s_find (self, node, actor);
    if (!line || memcmp (&line->route, &route, sizeof route) != 0)
        return;
    bool was = line->ready;
    line->since = line->asked = line->asked_first = 0;
    line->ready = true;
    if (!was && self->config.ready)
        self->config.ready (self->config.ready_arg, node, actor);
}

bool
owner_connections_receive (owner_connections_t *self, uint64_t *mark, bytes_t *body)
{
    do {
        *body = bytes_of (NULL, 0);
        *mark = 0;
        if (!multipart_receive (&self->frames, self->socket))
            return false;
        const bytes_t *frames = self->frames.frames;
        if (self->frames.count == 4 && frames[1].size == S_MARK_SIZE && frames[1].data[0] == S_MARK
            && frames[2].size == 0) {
            memcpy (mark, frames[1].data + 1, sizeof *mark);
            *body = frames[3];
            s_confirm (self, frames[0]);
        }
    } while (*mark == S_PING_MARK);
    return true;
}

const char *
owner_connections_address (const owner_connections_t *self)
{
    return multipart_address (&self->frames);
}

//  Closes idle connections.
typedef bool (s_may_go_fn) (const owner_connections_t *self, const owner_connection_t *line, const void *arg);
static void
s_close_some (owner_connections_t *self, s_may_go_fn *may_go, const void *arg)
{
    size_t place = 0;
    for (owner_connection_t *line = s_each (self, &place, NULL), *next; line; line = next) {
        next = s_each (self, &place, line);
        if (!line->inside && may_go (self, line, arg))
            s_close (self, line);
    }
}

typedef struct {
    const view_t *before, *view;
} s_change_t;

//  A member that has started again has other ports.
static bool
s_is_lost (const owner_connections_t *self, const owner_connection_t *line, const void *arg)
{
    const s_change_t *change = arg;
    const member_t *member = view_member (change->view, line->node);
    const member_t *was = change->before ? view_member (change->before, line->node) : NULL;
    (void) self;
    return !member || (member->status == MEMBER_SUSPECT && !member->quarantined)
           || (was && member_starts (was) != member_starts (member));
}

void
owner_connections_set_view (owner_connections_t *self, const view_t *before, const view_t *view)
{
    s_change_t change = { before, view };
    s_close_some (self, s_is_lost, &change);
}

static bool
s_is_idle (const owner_connections_t *self, const owner_connection_t *line, const void *arg)
{
    const uint64_t *now = arg;
    return *now - line->used >= self->config.idle;
}

//  May close the connection.
static void
s_maintain (owner_connections_t *self, owner_connection_t *line, uint64_t now)
{
    uint32_t last_route = self->last_route;
    if (!s_follow_address (self, line))
        s_close (self, line);
    else if (!*line->endpoint)
        self->look_at = now + S_RESOLVE_MS;
    else if (self->last_route != last_route) // It is a new connection, and requests may be waiting for it
        s_probe (self, line, now);
    else if (line->keys != context_connects_with ())
        s_replace (self, line, now);
}

void
owner_connections_turn (owner_connections_t *self, uint64_t now)
{
    if (now < self->look_at)
        return;
    self->look_at = now + 1000;
    s_close_some (self, s_is_idle, &now);
    size_t place = 0;
    for (owner_connection_t *line = s_each (self, &place, NULL), *next; line; line = next) {
        next = s_each (self, &place, line);
        if (!line->inside)
            s_maintain (self, line, now);
    }
    s_close_retired (self, now);
}
