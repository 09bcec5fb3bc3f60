//  tcp_server: see tcp_server.h. Descriptors are level-triggered: a connection that must not be read is not
//  polled.
//  SPDX-License-Identifier: MPL-2.0
#include "tcp_server.h"

#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "host/files.h"
#include "base/mem.h"
#include "actors/base/inflight_replies.h"
#include "server.h"
#include "base/text/text.h"

#define S_OTHER_FILES 256          // Descriptors reserved for the rest of the process
#define S_FAREWELL_MS 2000         // How long a refused client may be silent before it reads the error
#define S_REFUSED_MS 60000         // How long it may continue to send
#define S_REFUSED_BYTES (1u << 30) // And how much: the rest of the longest command

//  One connection.
typedef struct conn {
    server_conn_t base;    // It has a deadline while its first byte is awaited, and during a lingering close
    void *connection;      // Of the protocol; NULL: its first byte is awaited
    bool ended;            // The client has closed its side
    uint64_t linger_until; // The latest deadline of a lingering close; 0: that has not begun
    uint64_t discarded;    // Bytes received after the error
    bool paused;           // In the list of connections that are read without an event, if at all
    LIST_ENTRY (conn) all, pauses;
} tcp_conn_t;

struct tcp_server {
    const tcp_protocol_t *protocol;
    void *service; // NULL: not open yet
    server_base_t base;
    conn_queue_t *shared;
    _Atomic uint32_t *clients, own_clients;
    uint32_t most;
    uint32_t unwritten; // Connections with unwritten output
    LIST_HEAD (, conn) all, paused;
    char endpoint[TCP_NAME_MAX + 8];
    uint16_t port;
    struct sockaddr_storage address; // Of the endpoint
    socklen_t address_size;          // 0: there is no endpoint, or the server is closed
    int backlog;
    int reserved; // Holds the port while the server does not listen; -1: none
};

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

//  The number of clients for which there are descriptors.
static uint32_t
s_most (uint32_t wanted)
{
    uint32_t limit = (uint32_t) files_limit ();
    if (limit > S_OTHER_FILES && limit - S_OTHER_FILES >= wanted)
        return wanted;
    return limit > 2 * S_OTHER_FILES ? limit - S_OTHER_FILES : limit / 2;
}

//  Members and Redis clients get the host as it is written.
static bool
s_bind (tcp_server_t *self, const char *endpoint, int backlog, buf_t *why)
{
    endpoint_t read;
    const char *fault = endpoint_read (bytes_str (endpoint), &read);
    if (!fault && read.kind == ENDPOINT_NAME && if_nametoindex (read.host))
        fault = "use the network interface's address instead of its name";
    int fd = fault ? -1 : tcp_listen (endpoint, backlog, &fault);
    if (fd < 0 || !listeners_adopt (&self->base.listeners, fd, &fault))
        return text_fail (why, "%s: %s", endpoint, fault);
    self->port = files_port (fd);
    self->backlog = backlog;
    self->address_size = sizeof self->address;
    if (getsockname (fd, (struct sockaddr *) &self->address, &self->address_size) != 0)
        return text_fail (why, "%s: %s", endpoint, strerror (errno));
    snprintf (self->endpoint, sizeof self->endpoint, "%.*s:%u", (int) (strrchr (endpoint, ':') - endpoint),
              endpoint, (unsigned) self->port);
    return true;
}

static void
s_unpause (tcp_server_t *self, tcp_conn_t *conn)
{
    if (!conn->paused)
        return;
    conn->paused = false;
    LIST_REMOVE (conn, pauses);
}

static void
s_pause (tcp_server_t *self, tcp_conn_t *conn)
{
    if (conn->paused)
        return;
    conn->paused = true;
    LIST_INSERT_HEAD (&self->paused, conn, pauses);
}

//  Output that the socket has not taken counts towards the limit for all clients. False: that is exceeded,
//  and more waits for this client than before.
static bool
s_count (tcp_conn_t *conn, uint64_t unsent)
{
    uint64_t before = atomic_load_explicit (&conn->base.entry.waiting_bytes, memory_order_relaxed);
    if (unsent == before)
        return true;
    waiting_t *all = inflight_replies_waiting ();
    conn_entry_set (&conn->base.entry.waiting_bytes, unsent);
    uint64_t others = atomic_fetch_add (&all->bytes, unsent - before) - before;
    return unsent < before || others + unsent <= atomic_load (&all->most);
}

static void
s_end (tcp_server_t *self, tcp_conn_t *conn)
{
    s_count (conn, 0);
    s_unpause (self, conn);
    if (conn->base.watch.wanted & EPOLLOUT)
        self->unwritten--;
    LIST_REMOVE (conn, all);
    if (conn->connection)
        self->protocol->close (conn->connection);
    --*self->clients; // Before the client can see the end, and connect again
    server_remove (&self->base, &conn->base, NULL);
    mem_free (conn);
}

void
tcp_server_destroy (tcp_server_t **self_p)
{
    tcp_server_t *self = *self_p;
    if (!self)
        return;
    while (!LIST_EMPTY (&self->all))
        s_end (self, LIST_FIRST (&self->all));
    server_close (&self->base);
    if (self->reserved >= 0)
        close (self->reserved);
    mem_free (self);
    *self_p = NULL;
}

void
tcp_server_guard (tcp_server_t *self, const certificate_t *certificate)
{
    self->base.certificate = certificate;
}

const char *
tcp_server_endpoint (const tcp_server_t *self)
{
    return self->endpoint;
}

uint16_t
tcp_server_port (const tcp_server_t *self)
{
    return self->port;
}

uint32_t
tcp_server_most (const tcp_server_t *self)
{
    return self->most;
}

poll_source_t *
tcp_server_source (tcp_server_t *self)
{
    return &self->base.source;
}

uint64_t
tcp_server_in_transit (void *owner)
{
    return server_in_transit (&((tcp_conn_t *) owner)->base);
}

void
tcp_server_reset (void *owner)
{
    server_reset (&((tcp_conn_t *) owner)->base);
}

bool
tcp_server_lacks_certificate (const void *owner)
{
    const tls_t *tls = ((const tcp_conn_t *) owner)->base.tls;
    return tls && tls_lacks_certificate (tls);
}

bytes_t
tcp_server_id (const void *owner)
{
    return bytes_of (((const tcp_conn_t *) owner)->base.entry.id, CONN_ID_SIZE);
}

bool
tcp_server_idle (const tcp_server_t *self)
{
    return self->unwritten == 0;
}

//  ------------------------------------------------------------------------------------------------
//  Accepting connections

void
tcp_server_open (tcp_server_t *self, void *service)
{
    self->service = service;
    listeners_pause (&self->base.listeners, false);
}

//  A socket that is bound but does not listen makes the kernel refuse connections, and keeps it from giving
//  the port to an outgoing one.
const char *
tcp_server_listen (tcp_server_t *self, bool listens)
{
    listeners_t *listeners = &self->base.listeners;
    if (!self->address_size || listens == (listeners->count > 0))
        return NULL;
    listeners_drop_sockets (listeners);
    if (self->reserved < 0)
        self->reserved = tcp_bind ((const struct sockaddr *) &self->address, self->address_size);
    if (!listens)
        return NULL;
    if (self->reserved < 0 || listen (self->reserved, self->backlog) != 0)
        return strerror (errno);
    const char *why = NULL;
    listeners_adopt (listeners, self->reserved, &why);
    self->reserved = -1;
    return why;
}

static void
s_wait_for (tcp_server_t *self, tcp_conn_t *conn, uint32_t events)
{
    if (conn->base.watch.wanted == events)
        return;
    self->unwritten += (events & EPOLLOUT) != 0;
    self->unwritten -= (conn->base.watch.wanted & EPOLLOUT) != 0;
    poll_watch_change (&conn->base.watch, events);
}

void
tcp_server_close (tcp_server_t *self)
{
    listeners_close (&self->base.listeners);
    self->address_size = 0;
    for (tcp_conn_t *conn = LIST_FIRST (&self->all); conn; conn = LIST_NEXT (conn, all)) {
        conn->ended = true;
        s_wait_for (self, conn, conn->base.watch.wanted & EPOLLOUT);
    }
}

//  Opens the connection of the protocol. False: out of memory.
static bool
s_begin (tcp_server_t *self, tcp_conn_t *conn)
{
    char address[TCP_NAME_MAX], local[TCP_NAME_MAX];
    tcp_name (conn->base.watch.fd, true, address);
    tcp_name (conn->base.watch.fd, false, local);
    server_end_handshake (&self->base, &conn->base);
    conn->connection = self->protocol->open (self->service, address, local, conn->base.tls != NULL, conn);
    return conn->connection != NULL;
}

//  Sends the protocol's error to a client that is above the limit.
static void
s_refuse (void *arg, const moved_conn_t *conn)
{
    const tcp_server_t *self = arg;
    bytes_t full = self->protocol->refuse (self->service);
    (void) !(conn->tls ? tls_send (conn->tls, conn->fd, full.data, full.size)
                       : send (conn->fd, full.data, full.size, MSG_NOSIGNAL | MSG_DONTWAIT));
}

//  `size` bytes have been put into the protocol's buffer.
static void
s_received (const tcp_server_t *self, tcp_conn_t *conn, size_t size)
{
    self->protocol->read (conn->connection, size);
    conn_entry_set (&conn->base.entry.messages, self->protocol->requests (conn->connection));
}

//  Gives the protocol what the router has read already. False: out of memory.
static bool
s_replay (const tcp_server_t *self, tcp_conn_t *conn, bytes_t received)
{
    size_t room = 0;
    if (received.size == 0 || self->protocol->end (conn->connection) != TCP_OPEN)
        return true;
    uint8_t *at = self->protocol->room (conn->connection, &room);
    if (room < received.size)
        return false;
    memcpy (at, received.data, received.size);
    conn_entry_add (&conn->base.entry.bytes_in, received.size);
    s_received (self, conn, received.size);
    return true;
}

//  With keys, the first byte is awaited unless a router has already read it.
static bool
s_add (void *arg, moved_conn_t *from, bool queued)
{
    tcp_server_t *self = arg;
    if (!queued && self->shared && conn_queue_put (self->shared, from))
        return true;
    tcp_conn_t *conn = (*self->clients)++ < self->most ? mem_alloc_zero (1, sizeof (tcp_conn_t)) : NULL;
    if (!conn || !server_add (&self->base, &conn->base, from, 0)) {
        --*self->clients;
        mem_free (conn);
        return false;
    }
    LIST_INSERT_HEAD (&self->all, conn, all);
    if (self->base.certificate && !from->tls && !from->in.size)
        server_begin_handshake (&self->base, &conn->base, SERVER_HANDSHAKE_MS);
    else if (!s_begin (self, conn) || !s_replay (self, conn, buf_bytes (&from->in)))
        s_end (self, conn);
    buf_clear (&from->in);
    return true;
}

tcp_server_t *
tcp_server_new (const tcp_protocol_t *protocol, const tcp_server_config_t *config, buf_t *why)
{
    tcp_server_t *self = mem_alloc_zero (1, sizeof (tcp_server_t));
    if (!self) {
        buf_add_text (why, "out of memory");
        return NULL;
    }
    self->protocol = protocol;
    self->reserved = -1;
    self->shared = config->shared;
    self->clients = config->clients ? config->clients : &self->own_clients;
    self->most = s_most (config->clients_max);
    self->base = (server_base_t) { .listeners = { .queue = config->passed,
                                                  .lane = config->lane,
                                                  .add = s_add,
                                                  .refuse = s_refuse,
                                                  .arg = self },
                                   .table = config->table,
                                   .door = protocol->door,
                                   .counts = true,
                                   .checks_certificates = protocol->checks_certificates,
                                   .denials = config->denials };
    if (server_open (&self->base)
        && (!config->endpoint || s_bind (self, config->endpoint, config->backlog, why)))
        listeners_pause (&self->base.listeners, true);
    else
        tcp_server_destroy (&self);
    return self;
}

//  ------------------------------------------------------------------------------------------------
//  Input and output

//  Reads until the socket is empty, so that large values arrive in one turn. False: the connection has ended.
static bool
s_read_socket (tcp_server_t *self, tcp_conn_t *conn)
{
    for (int count = 0; count < 4; count++) {
        if (!self->protocol->wants (conn->connection) || !self->protocol->has_room (self->service)) {
            s_pause (self, conn);
            s_wait_for (self, conn, conn->base.watch.wanted & EPOLLOUT);
            return true;
        }
        size_t room = 0;
        uint8_t *at = self->protocol->room (conn->connection, &room);
        if (!at || room == 0)
            return false;
        ssize_t size = server_read (&self->base, &conn->base, at, room);
        if (size == SERVER_FAILED)
            return false;
        s_received (self, conn, size == SERVER_EOF ? 0 : (size_t) size);
        if (size == SERVER_EOF) {
            conn->ended = true;
            self->protocol->finish (conn->connection);
            s_wait_for (self, conn, conn->base.watch.wanted & EPOLLOUT);
            return true;
        }
        if ((size_t) size < room || self->protocol->end (conn->connection) != TCP_OPEN)
            return true;
    }
    return true;
}

static bool
s_read (tcp_server_t *self, tcp_conn_t *conn)
{
    bool alive = s_read_socket (self, conn);
    if (alive && conn->base.tls && !conn->ended && tls_has_more (conn->base.tls))
        s_pause (self, conn); // No event reports what TLS has buffered
    return alive;
}

//  The first byte of a client shows whether it speaks TLS; the first one inside it ends the handshake. False:
//  the connection has ended.
static bool
s_meet (tcp_server_t *self, tcp_conn_t *conn)
{
    uint8_t first;
    if (conn->ended)
        return false;
    if (server_end_silence (&conn->base))
        server_begin_handshake (&self->base, &conn->base, SERVER_HANDSHAKE_MS);
    ssize_t size = server_peek (&self->base, &conn->base, &first);
    return size == 0 || (size > 0 && s_begin (self, conn) && s_read (self, conn));
}

//  Begins a lingering close if the client may still be sending, so that it can read the error.
static bool
s_part (tcp_server_t *self, tcp_conn_t *conn)
{
    if (conn->ended || self->protocol->end (conn->connection) != TCP_LAST
        || !self->protocol->refused (conn->connection))
        return false;
    server_shut_down (&conn->base);
    server_set_deadline (&self->base, &conn->base, self->base.now + S_FAREWELL_MS);
    conn->linger_until = self->base.now + S_REFUSED_MS;
    s_unpause (self, conn);
    s_wait_for (self, conn, EPOLLIN);
    return true;
}

//  Discards input. False: the client has closed the connection, or has sent too much.
static bool
s_discard (tcp_server_t *self, tcp_conn_t *conn)
{
    server_set_deadline (&self->base, &conn->base,
                         sooner (self->base.now + S_FAREWELL_MS, conn->linger_until));
    ssize_t size = server_discard (&conn->base);
    return size >= 0 && (conn->discarded += (uint64_t) size) < S_REFUSED_BYTES;
}

//  Writes the output. False: the connection has ended.
static bool
s_write (tcp_server_t *self, tcp_conn_t *conn)
{
    if (conn->linger_until)
        return self->protocol->end (conn->connection) != TCP_DEAD;
    for (size_t written = 0;;) {
        bytes_t output = self->protocol->output (conn->connection);
        if (self->protocol->end (conn->connection) == TCP_DEAD)
            return false;
        if (output.size == 0)
            break;
        ssize_t size = written < SERVER_WRITE_MAX ? server_write (&self->base, &conn->base, output) : 0;
        if (size == 0) {
            s_wait_for (self, conn, conn->base.watch.wanted | EPOLLOUT);
            s_count (conn, output.size); // One reply is always allowed
            return true;
        }
        if (size < 0)
            return false;
        written += (size_t) size;
        self->protocol->wrote (conn->connection, (size_t) size);
    }
    s_count (conn, 0);
    if (self->protocol->end (conn->connection) != TCP_OPEN)
        return s_part (self, conn);
    s_wait_for (self, conn, conn->base.watch.wanted & ~(uint32_t) EPOLLOUT);
    return true;
}

void
tcp_server_read (tcp_server_t *self, uint64_t now)
{
    uint32_t what;
    self->base.now = now;
    for (tcp_conn_t *conn; (conn = (tcp_conn_t *) server_next (&self->base, &what));) {
        if (!conn->connection) {
            if (!s_meet (self, conn))
                s_end (self, conn);
            continue;
        }
        //  A client that has only shut down its output still gets the replies
        bool alive = !(what & (EPOLLERR | EPOLLHUP)) || (what & EPOLLIN);
        if (alive && (what & EPOLLOUT))
            alive = s_write (self, conn);
        if (alive && (what & EPOLLIN) && !conn->ended)
            alive = conn->linger_until ? s_discard (self, conn) : s_read (self, conn);
        if (!alive)
            s_end (self, conn);
    }
}

bool
tcp_server_write (tcp_server_t *self)
{
    tcp_conn_t *conn;
    bool any = false;
    while (self->service && (conn = self->protocol->ready (self->service))) {
        any = true;
        bool alive;
        if (!(conn->base.watch.wanted & EPOLLOUT) || self->protocol->end (conn->connection) == TCP_DEAD)
            alive = s_write (self, conn);
        else { // The rest is written when the descriptor is writable
            alive = s_count (conn, self->protocol->output (conn->connection).size);
            if (!alive)
                self->protocol->count_slow (self->service);
        }
        if (!alive)
            s_end (self, conn);
    }
    return any;
}

uint64_t
tcp_server_resume (tcp_server_t *self, uint64_t now)
{
    self->base.now = now;
    for (server_conn_t *late; (late = server_expired (&self->base));) {
        tcp_conn_t *conn = (tcp_conn_t *) late;
        if (conn->connection || !self->protocol->has_pools || !server_keep_silent (&self->base, late))
            s_end (self, conn);
    }
    bool room = LIST_EMPTY (&self->paused) || self->protocol->has_room (self->service), again = false;
    for (tcp_conn_t *conn = room ? LIST_FIRST (&self->paused) : NULL, *next; conn; conn = next) {
        next = LIST_NEXT (conn, pauses);
        if (conn->ended || self->protocol->wants (conn->connection)) {
            s_unpause (self, conn);
            if (conn->ended)
                continue;
            s_wait_for (self, conn, conn->base.watch.wanted | EPOLLIN);
            if (!conn->base.tls || !tls_has_more (conn->base.tls))
                continue;
            again = true;
            if (!s_read (self, conn))
                s_end (self, conn);
        }
    }
    uint64_t next = server_turn (&self->base);
    return again ? 0 : next;
}
