//  tcp_server: see tcp_server.h. Descriptors are level-triggered: a connection that must not be read is not
//  polled.
//  SPDX-License-Identifier: MPL-2.0
#include "tcp_server.h"

#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "host/files.h"
#include "base/mem.h"
#include "host/keepalive.h"
#include "inflight_replies.h"

#define S_EVENTS 512               // Per turn
#define S_ACCEPTS 64               // Per turn
#define S_STEPS 4                  // Of TLS handshakes per turn; each takes up to half a millisecond
#define S_ACCEPT_AGAIN_MS 100      // Retry interval after accepting failed for lack of descriptors or memory
#define S_OTHER_FILES 256          // Descriptors reserved for the rest of the process
#define S_FAREWELL_MS 2000         // How long a refused client may be silent before it reads the error
#define S_REFUSED_MS 60000         // How long it may continue to send
#define S_REFUSED_BYTES (1u << 30) // And how much: the rest of the longest command

//  One connection.
typedef struct conn {
    int fd;
    tls_t *tls;         // NULL: not encrypted
    uint32_t waited;    // Events registered with epoll
    void *connection;   // Of the protocol; NULL: its first byte is awaited
    bool ended;         // The client has closed its side
    uint64_t farewell;  // Deadline for its first byte, or for closing it after the last output; 0: none
    uint64_t refused;   // The latest deadline
    uint64_t discarded; // Bytes received after the error
    bool paused;        // In the list of connections that are read without an event, if at all
    LIST_ENTRY (conn) all, pauses;
    conn_entry_t entry;
} tcp_conn_t;

struct server {
    const tcp_protocol_t *protocol;
    void *service; // NULL: not open yet
    int epoll, listener;
    const conn_queue_t *passed;
    uint32_t lane;
    conn_table_t *table;
    denial_log_t *denials;
    bool guarded; // The first byte tells whether a client speaks TLS
    const certificate_t *certificate;
    int steps;             // Of handshakes, in this turn
    bool listening;        // The listening socket is polled
    uint64_t accept_again; // 0: accepting is possible
    uint32_t count, most;
    uint32_t unwritten;     // Connections with unwritten output
    uint64_t now, farewell; // Time of the present turn; earliest `farewell` of a connection, UINT64_MAX: none
    LIST_HEAD (, conn) all, paused;
    char endpoint[TCP_NAME_MAX + 8];
    uint16_t port;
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
static int
s_bind (tcp_server_t *self, const char *endpoint, int backlog, buf_t *why)
{
    endpoint_t read;
    const char *fault = endpoint_read (bytes_str (endpoint), &read);
    if (!fault && read.kind == ENDPOINT_NAME && if_nametoindex (read.host))
        fault = "use the network interface's address instead of its name";
    int fd = fault ? -1 : tcp_listen (endpoint, backlog, &fault);
    if (fd < 0) {
        buf_add_text (why, endpoint);
        buf_add_text (why, ": ");
        buf_add_text (why, fault);
        return -1;
    }
    self->port = files_port (fd);
    snprintf (self->endpoint, sizeof self->endpoint, "%.*s:%u", (int) (strrchr (endpoint, ':') - endpoint),
              endpoint, (unsigned) self->port);
    return fd;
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
    self->passed = config->passed;
    self->lane = config->lane;
    self->table = config->table;
    self->denials = config->denials;
    self->listener = config->endpoint ? s_bind (self, config->endpoint, config->backlog, why) : -1;
    bool bound = !config->endpoint || self->listener >= 0;
    self->epoll = bound ? epoll_create1 (EPOLL_CLOEXEC) : -1;
    self->farewell = UINT64_MAX;
    if (bound && self->epoll < 0)
        buf_add_text (why, "out of file descriptors");
    if (self->epoll < 0)
        tcp_server_destroy (&self);
    else
        self->most = s_most (config->clients_max);
    return self;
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
    uint64_t before = atomic_load_explicit (&conn->entry.waiting_bytes, memory_order_relaxed);
    if (unsent == before)
        return true;
    waiting_t *all = inflight_replies_waiting ();
    conn_entry_set (&conn->entry.waiting_bytes, unsent);
    uint64_t others = atomic_fetch_add (&all->bytes, unsent - before) - before;
    return unsent < before || others + unsent <= atomic_load (&all->most);
}

static void
s_end (tcp_server_t *self, tcp_conn_t *conn)
{
    conn_table_remove (self->table, &conn->entry);
    s_count (conn, 0);
    s_unpause (self, conn);
    if (conn->waited & EPOLLOUT)
        self->unwritten--;
    LIST_REMOVE (conn, all);
    if (conn->connection)
        self->protocol->close (conn->connection);
    if (conn->tls) {
        denial_log_handshake (self->denials, "TLS", tls_failure (conn->tls), conn->entry.address, self->now);
        tls_finish (conn->tls, conn->fd);
    }
    tls_destroy (&conn->tls);
    close (conn->fd); // This also removes it from epoll
    mem_free (conn);
    self->count--;
}

void
tcp_server_destroy (tcp_server_t **self_p)
{
    tcp_server_t *self = *self_p;
    if (!self)
        return;
    while (!LIST_EMPTY (&self->all))
        s_end (self, LIST_FIRST (&self->all));
    if (self->listener >= 0)
        close (self->listener);
    if (self->epoll >= 0)
        close (self->epoll);
    mem_free (self);
    *self_p = NULL;
}

void
tcp_server_guard (tcp_server_t *self, const certificate_t *certificate)
{
    self->guarded = true;
    self->certificate = certificate;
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

int
tcp_server_descriptor (const tcp_server_t *self)
{
    return self->epoll;
}

bool
tcp_server_idle (const tcp_server_t *self)
{
    return self->unwritten == 0;
}

//  ------------------------------------------------------------------------------------------------
//  Accepting connections

static void
s_listen (tcp_server_t *self, bool on)
{
    if (self->listening == on)
        return;
    int change = on ? EPOLL_CTL_ADD : EPOLL_CTL_DEL;
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = NULL };
    bool changed = self->listener < 0 || epoll_ctl (self->epoll, change, self->listener, &event) == 0;
    event.data.ptr = &self->passed;
    if (self->passed)
        changed = epoll_ctl (self->epoll, change, conn_queue_descriptor (self->passed, self->lane), &event)
                      == 0
                  && changed;
    if (changed)
        self->listening = on;
}

void
tcp_server_open (tcp_server_t *self, void *service)
{
    self->service = service;
    s_listen (self, true);
}

static void
s_wait_for (tcp_server_t *self, tcp_conn_t *conn, uint32_t events)
{
    if (conn->waited == events)
        return;
    struct epoll_event event = { .events = events, .data.ptr = conn };
    if (epoll_ctl (self->epoll, EPOLL_CTL_MOD, conn->fd, &event) != 0)
        return;
    self->unwritten += (events & EPOLLOUT) != 0;
    self->unwritten -= (conn->waited & EPOLLOUT) != 0;
    conn->waited = events;
}

void
tcp_server_close (tcp_server_t *self)
{
    s_listen (self, false);
    if (self->listener >= 0)
        close (self->listener);
    self->listener = -1;
    for (tcp_conn_t *conn = LIST_FIRST (&self->all); conn; conn = LIST_NEXT (conn, all)) {
        conn->ended = true;
        s_wait_for (self, conn, conn->waited & EPOLLOUT);
    }
}

//  Opens the connection of the protocol. False: out of memory.
static bool
s_begin (tcp_server_t *self, tcp_conn_t *conn)
{
    char address[TCP_NAME_MAX], local[TCP_NAME_MAX];
    tcp_name (conn->fd, true, address);
    tcp_name (conn->fd, false, local);
    conn->farewell = 0;
    conn->connection = self->protocol->open (self->service, address, local, conn->tls != NULL, conn);
    return conn->connection != NULL;
}

//  known: its first byte has been looked at. NULL: out of memory or descriptors; the caller keeps fd and
//  tls.
static tcp_conn_t *
s_add (tcp_server_t *self, int fd, tls_t *tls, bool known)
{
    int on = 1;
    setsockopt (fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    keepalive_set (fd, KEEPALIVE_SERVER);
    tcp_conn_t *conn = mem_alloc_zero (1, sizeof (tcp_conn_t));
    if (!conn)
        return NULL;
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = conn };
    *conn = (tcp_conn_t) { .fd = fd, .tls = tls, .waited = EPOLLIN };
    if ((known && !s_begin (self, conn)) || epoll_ctl (self->epoll, EPOLL_CTL_ADD, fd, &event) != 0) {
        if (conn->connection)
            self->protocol->close (conn->connection);
        mem_free (conn);
        return NULL;
    }
    if (!known) {
        conn->farewell = self->now + TLS_HANDSHAKE_MS;
        self->farewell = conn->farewell < self->farewell ? conn->farewell : self->farewell;
    }
    if (tls) // Its first bytes have left the socket
        s_pause (self, conn);
    LIST_INSERT_HEAD (&self->all, conn, all);
    self->count++;
    conn_entry_init (&conn->entry, fd, self->protocol->door, 0, self->now);
    conn_table_add (self->table, &conn->entry);
    return conn;
}

//  Refuses a connection above the limit of clients, with the protocol's error.
static void
s_refuse (tcp_server_t *self, int fd, tls_t *tls)
{
    bytes_t full = self->protocol->refuse (self->service);
    (void) !(tls ? tls_send (tls, fd, full.data, full.size)
                 : send (fd, full.data, full.size, MSG_NOSIGNAL | MSG_DONTWAIT));
    tls_destroy (&tls);
    close (fd);
}

//  `size` bytes have been put into the protocol's buffer.
static void
s_received (const tcp_server_t *self, tcp_conn_t *conn, size_t size)
{
    self->protocol->read (conn->connection, size);
    conn_entry_add (&conn->entry.bytes_in, size);
    conn_entry_set (&conn->entry.messages, self->protocol->requests (conn->connection));
    conn_entry_set (&conn->entry.last, self->now);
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
    s_received (self, conn, received.size);
    return true;
}

//  Connections that came to the router's port and do not speak ZMTP.
static void
s_accept_passed (tcp_server_t *self)
{
    moved_conn_t moved;
    for (int count = 0; count < S_ACCEPTS && conn_queue_take (self->passed, self->lane, &moved); count++) {
        tcp_conn_t *conn = self->count < self->most ? s_add (self, moved.fd, moved.tls, true) : NULL;
        if (!conn)
            s_refuse (self, moved.fd, moved.tls);
        else if (!s_replay (self, conn, buf_bytes (&moved.in)))
            s_end (self, conn);
        buf_clear (&moved.in);
    }
}

//  Without descriptors, connections wait in the kernel's queue.
static void
s_accept (tcp_server_t *self, uint64_t now)
{
    for (int count = 0; count < S_ACCEPTS; count++) {
        int fd = accept4 (self->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && (errno == ECONNABORTED || errno == EINTR))
            continue;
        if (fd < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            return;
        bool reserved = fd >= files_reserve_begin ();
        files_count_refused (reserved);
        if (reserved || (fd >= 0 && self->count >= self->most)) {
            s_refuse (self, fd, NULL);
            continue;
        }
        if (fd >= 0 && s_add (self, fd, NULL, !self->guarded))
            continue;
        if (fd >= 0)
            close (fd);
        s_listen (self, false);
        self->accept_again = now + S_ACCEPT_AGAIN_MS;
        return;
    }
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
            s_wait_for (self, conn, conn->waited & EPOLLOUT);
            return true;
        }
        size_t room = 0;
        uint8_t *at = self->protocol->room (conn->connection, &room);
        if (!at || room == 0)
            return false;
        ssize_t size = conn->tls ? tls_recv (conn->tls, conn->fd, at, room, false)
                                 : recv (conn->fd, at, room, MSG_DONTWAIT);
        if (size < 0)
            return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
        if (size == 0) {
            conn->ended = true;
            self->protocol->finish (conn->connection);
            s_wait_for (self, conn, conn->waited & EPOLLOUT);
            return true;
        }
        s_received (self, conn, (size_t) size);
        if ((size_t) size < room || self->protocol->end (conn->connection) != TCP_OPEN)
            return true;
    }
    return true;
}

static bool
s_read (tcp_server_t *self, tcp_conn_t *conn)
{
    bool alive = s_read_socket (self, conn);
    if (alive && conn->tls && !conn->ended && tls_has_more (conn->tls))
        s_pause (self, conn); // No event reports what TLS has buffered
    return alive;
}

//  The first byte of a client shows whether it speaks TLS; the first one inside it ends the handshake. False:
//  the connection has ended.
static bool
s_meet (tcp_server_t *self, tcp_conn_t *conn)
{
    uint8_t first;
    if (conn->tls && self->steps++ >= S_STEPS)
        return true; // Its descriptor stays readable
    ssize_t size = conn->tls ? tls_recv (conn->tls, conn->fd, &first, 1, true)
                             : recv (conn->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT);
    if (size < 0)
        return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
    if (size == 1 && !conn->tls && first == TLS_FIRST_BYTE) {
        conn->tls = tls_new (self->certificate);
        if (!conn->tls)
            denial_log_handshake (self->denials, "TLS", tls_unavailable (self->certificate),
                                  conn->entry.address, self->now);
        return conn->tls != NULL;
    }
    return size == 1 && s_begin (self, conn) && s_read (self, conn);
}

//  If a connection is closed while the client sends, TCP resets it, and the client never reads the error. So
//  only the output is shut down, and further input is discarded until the client closes.
static bool
s_part (tcp_server_t *self, tcp_conn_t *conn)
{
    if (conn->ended || self->protocol->end (conn->connection) != TCP_LAST
        || !self->protocol->refused (conn->connection))
        return false;
    if (conn->tls)
        tls_finish (conn->tls, conn->fd);
    if (shutdown (conn->fd, SHUT_WR) != 0)
        return false;
    conn->farewell = self->now + S_FAREWELL_MS;
    conn->refused = self->now + S_REFUSED_MS;
    if (self->farewell > conn->farewell)
        self->farewell = conn->farewell;
    s_unpause (self, conn);
    s_wait_for (self, conn, EPOLLIN);
    return true;
}

//  Discards input. False: the client has closed the connection.
static bool
s_pass_over (const tcp_server_t *self, tcp_conn_t *conn)
{
    uint64_t next = self->now + S_FAREWELL_MS;
    conn->farewell = next < conn->refused ? next : conn->refused;
    char nowhere[16384]; // MSG_TRUNC: TCP discards the bytes without copying them
    for (int count = 0; count < 64; count++) {
        ssize_t size = recv (conn->fd, nowhere, sizeof nowhere, MSG_DONTWAIT | MSG_TRUNC);
        if (size <= 0)
            return size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR);
        conn->discarded += (uint64_t) size;
    }
    return conn->discarded < S_REFUSED_BYTES;
}

static void
s_end_farewells (tcp_server_t *self)
{
    uint64_t next = UINT64_MAX;
    for (tcp_conn_t *conn = LIST_FIRST (&self->all), *after; conn; conn = after) {
        after = LIST_NEXT (conn, all);
        if (conn->farewell && conn->farewell <= self->now)
            s_end (self, conn);
        else if (conn->farewell && conn->farewell < next)
            next = conn->farewell;
    }
    self->farewell = next;
}

//  Writes the output. False: the connection has ended.
static bool
s_write (tcp_server_t *self, tcp_conn_t *conn)
{
    if (conn->farewell)
        return self->protocol->end (conn->connection) != TCP_DEAD;
    for (;;) {
        bytes_t output = self->protocol->output (conn->connection);
        if (self->protocol->end (conn->connection) == TCP_DEAD)
            return false;
        if (output.size == 0)
            break;
        ssize_t size = conn->tls ? tls_send (conn->tls, conn->fd, output.data, output.size)
                                 : send (conn->fd, output.data, output.size, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
            s_wait_for (self, conn, conn->waited | EPOLLOUT);
            s_count (conn, output.size); // One reply is always allowed
            return true;
        }
        if (size < 0)
            return false;
        self->protocol->wrote (conn->connection, (size_t) size);
        conn_entry_add (&conn->entry.bytes_out, (uint64_t) size);
    }
    s_count (conn, 0);
    if (self->protocol->end (conn->connection) != TCP_OPEN)
        return s_part (self, conn);
    s_wait_for (self, conn, conn->waited & ~(uint32_t) EPOLLOUT);
    return true;
}

bool
tcp_server_read (tcp_server_t *self, uint64_t now)
{
    struct epoll_event events[S_EVENTS];
    self->now = now;
    self->steps = 0;
    int count = epoll_wait (self->epoll, events, S_EVENTS, 0);
    for (int at = 0; at < count; at++) {
        tcp_conn_t *conn = events[at].data.ptr;
        uint32_t what = events[at].events;
        if (!conn) {
            s_accept (self, now);
            continue;
        }
        if (events[at].data.ptr == &self->passed) {
            s_accept_passed (self);
            continue;
        }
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
            alive = conn->farewell ? s_pass_over (self, conn) : s_read (self, conn);
        if (!alive)
            s_end (self, conn);
    }
    return count == S_EVENTS;
}

bool
tcp_server_write (tcp_server_t *self)
{
    tcp_conn_t *conn;
    bool any = false;
    while (self->service && (conn = self->protocol->ready (self->service))) {
        any = true;
        bool alive;
        if (!(conn->waited & EPOLLOUT) || self->protocol->end (conn->connection) == TCP_DEAD)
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
    self->now = now;
    if (now >= self->farewell)
        s_end_farewells (self);
    if (self->accept_again && now >= self->accept_again) {
        self->accept_again = 0;
        s_listen (self, true);
    }
    bool room = LIST_EMPTY (&self->paused) || self->protocol->has_room (self->service), again = false;
    for (tcp_conn_t *conn = room ? LIST_FIRST (&self->paused) : NULL, *next; conn; conn = next) {
        next = LIST_NEXT (conn, pauses);
        if (conn->ended || self->protocol->wants (conn->connection)) {
            s_unpause (self, conn);
            if (conn->ended)
                continue;
            s_wait_for (self, conn, conn->waited | EPOLLIN);
            if (!conn->tls || !tls_has_more (conn->tls))
                continue;
            again = true;
            if (!s_read (self, conn))
                s_end (self, conn);
        }
    }
    if (again)
        return 0;
    uint64_t next = self->accept_again ? self->accept_again : UINT64_MAX;
    next = self->farewell < next ? self->farewell : next;
    return next == UINT64_MAX ? UINT64_MAX : next - now;
}
