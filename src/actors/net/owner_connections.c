//  owner_connections: see owner_connections.h. A reply has the envelope of its request, which is either
//  nothing, or a mark and an empty frame. A connection is checked with a PING that has a dedicated mark.
//
//  After a change of this node's key (zgrid keys rotate) connections are replaced. The old ones stay a while
//  for the replies that are on their way.
//  SPDX-License-Identifier: MPL-2.0
#include "owner_connections.h"

#include "base/hash_table.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "host/context.h"
#include "router/forward.h"
#include "protocol/wire.h"
#include "zmtp_client.h"

#define S_MARK 'm' // First byte of a mark, which must be different from a body's
#define S_MARK_SIZE 9
#define S_PING_MARK UINT64_MAX
#define S_RETIRED_MS 5000
#define S_SILENT_MS 500 // Without a reply for so long a PING is sent, and repeated at this interval
#define S_MAINTAIN_MS 1000
#define S_QUEUE_MAX (64u << 20) // Unsent bytes of one connection

typedef struct owner_connection {
    hash_link_t in_table;
    node_id_t node;
    uint32_t actor;
    endpoint_t endpoint;
    bool plaintext;             // Its member has no keys
    const curve_config_t *keys; // This node's keys when `client` last began to connect
    zmtp_client_t *client;
    zmtp_client_t *retired; // Its predecessor with the old key, or NULL
    uint64_t retired_until;
    bool open; // The state of `client` after its last event
    bool was_open;
    bool ready;
    uint64_t used;
    uint64_t since; // Time of the first message since the last one received; 0: none
    uint64_t asked; // Time of the PING; 0: none, or answered
    uint64_t asked_first;
    uint64_t progress_at;    // See owner_connections_progress_at
    uint64_t download_since; // Since when the same reply has been arriving; 0: none is
    bool unflushed;
    LIST_ENTRY (owner_connection) link; // While it is unflushed
} owner_connection_t;

struct owner_connections {
    owner_connections_config_t config;
    context_t *context;
    poll_source_t source;
    hash_table_t table;
    LIST_HEAD (, owner_connection) unflushed;
    zmtp_client_t *current; // The one whose messages are being received
    uint64_t maintain_at;
};

owner_connections_t *
owner_connections_new (const owner_connections_config_t *config)
{
    owner_connections_t *self = mem_alloc_zero (1, sizeof (owner_connections_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->context = context_here (); // Other threads may run a turn (actor_borrow)
    poll_source_init (&self->source);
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
    owner_connection_t *conn = (owner_connection_t *) hash_table_find (&self->table, s_hash (node, actor));
    while (conn && (conn->node != node || conn->actor != actor))
        conn = (owner_connection_t *) hash_table_next (&conn->in_table);
    return conn;
}

//  As hash_table_each.
static owner_connection_t *
s_each (const owner_connections_t *self, size_t *index, const owner_connection_t *before)
{
    return (owner_connection_t *) hash_table_each (&self->table, index, (const hash_link_t *) before);
}

//  The connection's unanswered requests will be repeated elsewhere, so the kernel must stop sending them.
static void
s_destroy_client (owner_connections_t *self, zmtp_client_t **client_p)
{
    if (*client_p)
        zmtp_client_reset (*client_p);
    if (self->current == *client_p)
        self->current = NULL;
    zmtp_client_destroy (client_p);
}

static void
s_close (owner_connections_t *self, owner_connection_t *conn)
{
    s_destroy_client (self, &conn->client);
    s_destroy_client (self, &conn->retired);
    if (conn->unflushed)
        LIST_REMOVE (conn, link);
    hash_table_remove (&self->table, &conn->in_table);
    mem_free (conn);
}

void
owner_connections_destroy (owner_connections_t **self_p)
{
    owner_connections_t *self = *self_p;
    if (!self)
        return;
    size_t index = 0;
    for (owner_connection_t *conn = s_each (self, &index, NULL), *next; conn; conn = next) {
        next = s_each (self, &index, conn);
        s_close (self, conn);
    }
    hash_table_clear (&self->table, NULL);
    mem_free (self);
    *self_p = NULL;
}

poll_source_t *
owner_connections_source (owner_connections_t *self)
{
    return &self->source;
}

bool
owner_connections_has (const owner_connections_t *self, node_id_t node, uint32_t actor)
{
    return s_find (self, node, actor) != NULL;
}

//  Spares the connection whose message the caller may still be reading.
static void
s_close_oldest (owner_connections_t *self)
{
    size_t index = 0;
    const owner_connection_t *busy = self->current ? zmtp_client_owner (self->current) : NULL;
    owner_connection_t *oldest = NULL;
    for (owner_connection_t *conn = NULL; (conn = s_each (self, &index, conn));)
        if (conn != busy && (!oldest || conn->used < oldest->used))
            oldest = conn;
    if (oldest)
        s_close (self, oldest);
}

static zmtp_client_t *
s_new_client (owner_connections_t *self, owner_connection_t *conn)
{
    uint64_t frame_max = self->config.frame_max;
    const zmtp_client_config_t config = { .source = &self->source,
                                          .owner = conn,
                                          .limits = { frame_max, 2 * frame_max, S_QUEUE_MAX } };
    return zmtp_client_new (&conn->endpoint, &config);
}

bool
owner_connections_open (owner_connections_t *self, node_id_t node, uint32_t actor, const char *endpoint,
                        bool plaintext, uint64_t now)
{
    if (self->table.count >= self->config.most)
        s_close_oldest (self);
    owner_connection_t *conn = hash_table_reserve (&self->table) ? mem_alloc (sizeof *conn) : NULL;
    if (!conn)
        return false;
    *conn = (owner_connection_t) { .in_table.hash = s_hash (node, actor),
                                   .node = node,
                                   .actor = actor,
                                   .plaintext = plaintext,
                                   .used = now };
    if (!endpoint_read_remote (bytes_str (endpoint), &conn->endpoint))
        conn->client = s_new_client (self, conn);
    if (!conn->client) {
        mem_free (conn);
        return false;
    }
    hash_table_add (&self->table, &conn->in_table);
    self->maintain_at = 0;
    return true;
}

static void
s_flush_later (owner_connections_t *self, owner_connection_t *conn)
{
    if (!conn->unflushed)
        LIST_INSERT_HEAD (&self->unflushed, conn, link);
    conn->unflushed = true;
}

//  memory: holds the body if that is to be sent in slices, and is NULL otherwise.
static inline bool
s_send (owner_connections_t *self, owner_connection_t *conn, uint64_t mark, bytes_t body, buf_t *memory)
{
    uint8_t envelope[S_MARK_SIZE] = { S_MARK };
    memcpy (envelope + 1, &mark, sizeof mark);
    const bytes_t frames[] = { bytes_of (envelope, sizeof envelope), bytes_of (NULL, 0), body };
    const bytes_t *first = mark ? frames : &body;
    size_t count = mark ? 3 : 1;
    if (!(memory ? zmtp_client_send_large (conn->client, first, count, memory)
                 : zmtp_client_send (conn->client, first, count)))
        return false;
    s_flush_later (self, conn);
    return true;
}

bool
owner_connections_send (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t mark,
                        bytes_t body, uint64_t now)
{
    owner_connection_t *conn = s_find (self, node, actor);
    if (!conn || !s_send (self, conn, mark, body, NULL))
        return false;
    conn->used = now;
    if (!conn->since && mark != FORWARD_PARKED)
        conn->since = now;
    return true;
}

bool
owner_connections_send_large (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t mark,
                              buf_t *body, uint64_t now)
{
    owner_connection_t *conn = s_find (self, node, actor);
    if (!conn || !zmtp_client_uses_slices (conn->client))
        return owner_connections_send (self, node, actor, mark, buf_bytes (body), now);
    conn->used = now; // `since` stays, because a late reply to this body says nothing about the connection
    return s_send (self, conn, mark, buf_bytes (body), body);
}

bool
owner_connections_is_slicing (const owner_connections_t *self, node_id_t node, uint32_t actor)
{
    const owner_connection_t *conn = s_find (self, node, actor);
    return conn && zmtp_client_is_slicing (conn->client);
}

uint64_t
owner_connections_progress_at (const owner_connections_t *self, node_id_t node, uint32_t actor)
{
    const owner_connection_t *conn = s_find (self, node, actor);
    return conn ? conn->progress_at : 0;
}

static void
s_ping (owner_connections_t *self, owner_connection_t *conn)
{
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_PING, bytes_str (""), NULL, NULL, NULL);
    if (!body.failed)
        s_send (self, conn, S_PING_MARK, buf_bytes (&body), NULL);
    buf_clear (&body);
}

static void
s_probe (owner_connections_t *self, owner_connection_t *conn, uint64_t now)
{
    if (conn->asked && now - conn->asked < S_SILENT_MS)
        return;
    conn->used = conn->asked = now;
    conn->asked_first = conn->asked_first ? conn->asked_first : now;
    s_ping (self, conn);
}

bool
owner_connections_is_ready (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t now)
{
    owner_connection_t *conn = s_find (self, node, actor);
    if (!conn)
        return false;
    conn->ready = conn->ready && (!conn->since || now - conn->since < S_SILENT_MS);
    if (!conn->ready)
        s_probe (self, conn, now);
    return conn->ready;
}

void
owner_connections_probe (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t now)
{
    owner_connection_t *conn = s_find (self, node, actor);
    if (conn)
        s_probe (self, conn, now);
}

size_t
owner_connections_silent (const owner_connections_t *self, uint64_t now, uint64_t milliseconds,
                          node_id_t *nodes, size_t room)
{
    size_t count = 0, index = 0;
    for (const owner_connection_t *conn = NULL; count < room && (conn = s_each (self, &index, conn));)
        //  A firewall may close the public endpoints between members, and that is no fault.
        if (conn->actor < VIEW_ACTORS_MAX && conn->asked_first && now - conn->asked_first >= milliseconds
            && !node_is_among (nodes, count, conn->node))
            nodes[count++] = conn->node;
    return count;
}

bool
owner_connections_have_broken (const owner_connections_t *self, node_id_t node)
{
    size_t index = 0;
    bool has_broken = false;
    for (const owner_connection_t *conn = NULL; (conn = s_each (self, &index, conn));) {
        if (conn->node != node)
            continue;
        if (conn->open || conn->retired)
            return false;
        has_broken = has_broken || conn->was_open;
    }
    return has_broken;
}

//  A new connection is checked with a PING. A lost one is not ready, and is made again in the next turn.
static void
s_track_state (owner_connections_t *self, owner_connection_t *conn)
{
    zmtp_client_state_t state = zmtp_client_state (conn->client);
    if (state == ZMTP_CLIENT_OPEN && !conn->open) {
        if (conn->actor != FORWARD_ROUTER)
            zmtp_client_use_slices (conn->client);
        zmtp_client_ask_for_progress (conn->client);
        s_flush_later (self, conn);
        s_ping (self, conn);
    }
    if (state == ZMTP_CLIENT_CLOSED)
        self->maintain_at = conn->progress_at = conn->download_since = 0;
    conn->open = state == ZMTP_CLIENT_OPEN;
    conn->was_open = conn->was_open || conn->open;
    conn->ready = conn->ready && conn->open;
}

void
owner_connections_discard_stuck (owner_connections_t *self, node_id_t node, uint32_t actor)
{
    owner_connection_t *conn = s_find (self, node, actor);
    if (!conn)
        return;
    if (conn->retired && zmtp_client_is_stuck (conn->retired))
        zmtp_client_reset (conn->retired);
    if (zmtp_client_is_stuck (conn->client))
        zmtp_client_reset (conn->client);
    s_track_state (self, conn);
}

void
owner_connections_end_backoff (owner_connections_t *self)
{
    size_t index = 0;
    for (owner_connection_t *conn = NULL; (conn = s_each (self, &index, conn));) {
        conn->asked = conn->asked_first = 0;
        if (zmtp_client_end_backoff (conn->client))
            s_track_state (self, conn);
    }
}

//  A reply shows that the connection works.
static void
s_confirm (owner_connections_t *self, owner_connection_t *conn)
{
    bool was_ready = conn->ready;
    conn->since = conn->asked = conn->asked_first = 0;
    conn->ready = true;
    if (!was_ready && self->config.ready)
        self->config.ready (self->config.ready_arg, conn->node, conn->actor);
}

//  A PING would wait behind a transfer, so the other member's part in that transfer counts as its reply.
static void
s_note_progress (owner_connections_t *self, owner_connection_t *conn, uint64_t now)
{
    unsigned signs = zmtp_client_take_progress (conn->client);
    if (!conn->open || !signs) {
        conn->download_since = 0;
        return;
    }
    conn->progress_at = conn->used = now;
    if (signs & (ZMTP_CLIENT_REPORTED | ZMTP_CLIENT_RECEIVING))
        s_confirm (self, conn);
    if (!(signs & ZMTP_CLIENT_CONTINUED))
        conn->download_since = 0;
    else if (!conn->download_since)
        conn->download_since = now;
    else if (now >= conn->download_since + ZMTP_PROGRESS_MS && self->config.downloading)
        self->config.downloading (self->config.ready_arg);
}

bool
owner_connections_receive (owner_connections_t *self, uint64_t *mark, bytes_t *body, uint64_t now)
{
    while (self->current || (self->current = zmtp_client_next (&self->source))) {
        bytes_t frames[3];
        owner_connection_t *conn = zmtp_client_owner (self->current);
        size_t count = zmtp_client_receive (self->current, frames, 3);
        s_track_state (self, conn);
        if (count == 0) {
            s_note_progress (self, conn, now);
            self->current = NULL;
            continue;
        }
        bool marked = count == 3 && frames[0].size == S_MARK_SIZE && frames[0].data[0] == S_MARK
                      && frames[1].size == 0;
        *mark = 0;
        if (marked)
            memcpy (mark, frames[0].data + 1, sizeof *mark);
        *body = marked || count == 1 ? frames[count - 1] : bytes_of (NULL, 0);
        if (body->size && conn->open && self->current == conn->client)
            s_confirm (self, conn);
        if (*mark != S_PING_MARK)
            return true;
    }
    return false;
}

const char *
owner_connections_address (const owner_connections_t *self)
{
    const owner_connection_t *conn = zmtp_client_owner (self->current);
    return conn->endpoint.host;
}

void
owner_connections_set_view (owner_connections_t *self, const view_t *before, const view_t *view)
{
    size_t index = 0;
    for (owner_connection_t *conn = s_each (self, &index, NULL), *next; conn; conn = next) {
        next = s_each (self, &index, conn);
        const member_t *member = view_member (view, conn->node);
        const member_t *was = before ? view_member (before, conn->node) : NULL;
        //  A member that has started again has other ports.
        if (!member || (member->status == MEMBER_SUSPECT && !member->quarantined)
            || (was && member_starts (was) != member_starts (member)))
            s_close (self, conn);
    }
}

//  Replaces a connection that has an old key, and reconnects. Returns the time of the next call.
static uint64_t
s_maintain (owner_connections_t *self, owner_connection_t *conn, uint64_t now)
{
    const curve_config_t *keys = context_keys (self->context);
    if (now >= conn->retired_until)
        s_destroy_client (self, &conn->retired);
    zmtp_client_t *next = conn->open && conn->keys != keys && !conn->retired ? s_new_client (self, conn)
                                                                             : NULL;
    if (next) {
        conn->retired = conn->client;
        conn->retired_until = now + S_RETIRED_MS;
        conn->client = next;
        conn->open = conn->ready = false;
    }
    if (zmtp_client_state (conn->client) == ZMTP_CLIENT_CLOSED)
        conn->keys = keys;
    return zmtp_client_connect (conn->client, conn->plaintext && keys && keys->optional ? NULL : keys, false,
                                now);
}

uint64_t
owner_connections_turn (owner_connections_t *self, uint64_t now)
{
    for (owner_connection_t *conn; (conn = LIST_FIRST (&self->unflushed));) {
        LIST_REMOVE (conn, link);
        conn->unflushed = false;
        zmtp_client_flush (conn->client);
        s_track_state (self, conn);
    }
    if (now >= self->maintain_at) {
        self->maintain_at = now + S_MAINTAIN_MS;
        size_t index = 0;
        for (owner_connection_t *conn = s_each (self, &index, NULL), *next; conn; conn = next) {
            next = s_each (self, &index, conn);
            if (now >= conn->used + self->config.idle)
                s_close (self, conn);
            else
                self->maintain_at = sooner (self->maintain_at, s_maintain (self, conn, now));
        }
    }
    return self->table.count ? self->maintain_at - now : UINT64_MAX;
}
