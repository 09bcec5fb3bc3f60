//  zmtp_server: see zmtp_server.h. Descriptors are level-triggered, and each is read once per turn. A
//  connection has buffers only while part of a message or reply is in them.
//  SPDX-License-Identifier: MPL-2.0
#include "zmtp_server.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "host/keepalive.h"
#include "base/timer_heap.h"
#include "host/guests.h"
#include "listeners.h"
#include "tcp_listen.h"
#include "wire/first_line.h"
#include "wire/zmtp_conn.h"

#define S_EVENTS 256        // Per turn
#define S_HANDSHAKE_MS 3000 // Timeout of the handshake
#define S_READY_MS 2000     // A SUB that is taken for a DEALER gives up for good
#define S_READ 65536        // Bytes read at once
#define S_WRITE 65536       // More reply bytes than this are written before the end of the turn
#define S_KEEP 65536        // Buffer size that is kept for the next message
//  Connections that may keep a buffer of that size for the rest of a message; others keep only what they need
#define S_HALVES 64
#define S_STEPS 4                                // Of handshakes with keys per turn; each takes 0.1 ms
#define S_SHARED_MIN 65536                       // Frames of larger messages are passed without copying
#define S_LISTENER UINT64_C (0xffffffff00000000) // Marks a listener in an event, with its index
#define S_QUEUE (S_LISTENER | LISTENERS_MAX)     // Marks the queue of connections
#define S_RESERVE 8       // Fraction of the common limit reserved for replies to accepted requests
#define S_FAREWELL_MS 100 // How long to wait for the client to close its end

typedef struct conn {
    int fd;
    tls_t *tls; // NULL: not encrypted by TLS
    uint32_t place, generation;
    zmtp_conn_t zmtp;
    uint64_t counted;  // Its bytes in the common counter
    uint64_t deadline; // Of its handshake
    uint64_t guest;    // Bytes held for it during that
    bool blocked;      // The socket's buffer is full: waits for its descriptor
    bool changed;      // In the list of those to be written
    bool broken;       // To be closed
    bool half;         // One of `halves`
    bool leaves;       // To be passed on
    bool foreign;      // It does not speak ZMTP: `in` has the beginning of its first line
    bool draining;     // Open only for outstanding replies; its input is discarded
    struct conn *next_changed;
    struct conn *older, *younger; // The list of connections in their handshake
    conn_entry_t entry;
} conn_t;

struct zmtp_server {
    zmtp_server_config_t config;
    zmtp_limits_t limits;
    stats_t *counters;
    const certificate_t *certificate; // For TLS, or NULL
    int epoll;
    listeners_t listeners;
    uint64_t now;
    conn_t **conns; // By index; NULL: free
    uint32_t conns_room, conns_end, free_from;
    uint32_t blocked; // Connections
    uint32_t halves;  // The same
    conn_t *changed;
    conn_t *oldest, *youngest;
    conn_t *waited; // The oldest of those whose READY is still waited for
    buf_t spare_in; // For the next connection that is read
    struct epoll_event events[S_EVENTS];
    int event, events_count;
    bool polled;     // In this turn
    int steps;       // The same: of handshakes with keys
    conn_t *current; // The one whose messages are being received
};

//  ------------------------------------------------------------------------------------------------
//  Connections

static conn_t *
s_at (const zmtp_server_t *self, uint32_t place, uint32_t generation)
{
    conn_t *conn = place < self->conns_end ? self->conns[place] : NULL;
    return conn && conn->generation == generation && !conn->broken ? conn : NULL;
}

static conn_t *
s_find (const zmtp_server_t *self, bytes_t route)
{
    uint32_t place, generation;
    if (route.size != ZMTP_SERVER_ROUTE)
        return NULL;
    memcpy (&place, route.data + 1, 4);
    memcpy (&generation, route.data + 5, 4);
    return s_at (self, place, generation);
}

//  Unwritten replies and incomplete large messages count towards a common limit of all clients.
static void
s_count (zmtp_server_t *self, conn_t *conn)
{
    uint64_t bytes = conn->blocked ? zmtp_conn_unsent (&conn->zmtp) : 0;
    if (self->config.counts)
        conn_entry_set (&conn->entry.waiting_bytes, bytes);
    if (conn->zmtp.in.room > 2 * S_KEEP)
        bytes += conn->zmtp.in.room;
    if (bytes == conn->counted)
        return;
    atomic_fetch_add (&self->config.waiting->bytes, bytes - conn->counted);
    conn->counted = bytes;
}

static void
s_mark (zmtp_server_t *self, conn_t *conn)
{
    if (conn->changed)
        return;
    conn->changed = true;
    conn->next_changed = self->changed;
    self->changed = conn;
}

//  It is closed at the end of the turn, so pointers to it stay valid until then.
//  Returns false.
static bool
s_break (zmtp_server_t *self, conn_t *conn)
{
    conn->broken = true;
    s_mark (self, conn);
    return false;
}

//  The handshake is over.
static void
s_grow_up (zmtp_server_t *self, conn_t *conn)
{
    if (!conn->deadline)
        return;
    conn->deadline = 0;
    guests_hold (&conn->guest, 0);
    if (self->waited == conn)
        self->waited = conn->younger;
    *(conn->older ? &conn->older->younger : &self->oldest) = conn->younger;
    *(conn->younger ? &conn->younger->older : &self->youngest) = conn->older;
}

static void
s_log_handshake (const zmtp_server_t *self, const conn_t *conn, const char *protocol, const char *failure)
{
    denial_log_handshake (self->config.denials, protocol, failure, conn->entry.address, self->now);
}

//  Frees it; closes its descriptor unless that was passed on.
static void
s_drop (zmtp_server_t *self, conn_t *conn, bool closes)
{
    s_grow_up (self, conn);
    conn_table_remove (self->config.table, &conn->entry);
    if (self->config.gone)
        self->config.gone (self->config.gone_arg, bytes_of (conn->entry.id, ZMTP_SERVER_ROUTE));
    atomic_fetch_sub (&self->config.waiting->bytes, conn->counted);
    self->blocked -= conn->blocked;
    self->halves -= conn->half;
    self->conns[conn->place] = NULL;
    if (conn->place < self->free_from)
        self->free_from = conn->place;
    if (self->current == conn)
        self->current = NULL;
    if (conn->tls) {
        s_log_handshake (self, conn, "TLS", tls_failure (conn->tls));
        tls_finish (conn->tls, conn->fd);
    }
    tls_destroy (&conn->tls);
    if (closes)
        close (conn->fd);
    else
        epoll_ctl (self->epoll, EPOLL_CTL_DEL, conn->fd, NULL);
    zmtp_conn_clear (&conn->zmtp);
    mem_free (conn);
}

static bool
s_make_room (zmtp_server_t *self)
{
    while (self->free_from < self->conns_end && self->conns[self->free_from])
        self->free_from++;
    if (self->free_from < self->conns_end)
        return true;
    if (self->conns_end == self->conns_room) {
        uint32_t room = self->conns_room ? 2 * self->conns_room : 16;
        conn_t **conns = mem_resize (self->conns, room * sizeof (conn_t *));
        if (!conns)
            return false;
        self->conns = conns;
        self->conns_room = room;
    }
    self->conns[self->conns_end++] = NULL;
    return true;
}

//  Without keys every client is known as soon as it speaks. False: too much is held for those who are not.
static bool
s_is_welcome (const zmtp_server_t *self, conn_t *conn)
{
    return !self->config.curve || !conn->deadline
           || guests_hold (&conn->guest, sizeof *conn + sizeof (curve_t) + conn->zmtp.in.room);
}

//  NULL without memory.
static conn_t *
s_register (zmtp_server_t *self, int fd, const zmtp_t *peer)
{
    int on = 1;
    conn_t *conn = s_make_room (self) ? mem_alloc_zero (1, sizeof (conn_t)) : NULL;
    if (!conn)
        return NULL;
    setsockopt (fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    keepalive_set (fd, self->config.members ? KEEPALIVE_MEMBER : KEEPALIVE_SERVER);
    conn->fd = fd;
    conn->zmtp.peer = *peer;
    conn->place = self->free_from;
    conn->generation = conn_entry_init (&conn->entry, fd, self->config.door, conn->place, self->now);
    uint64_t mark = (uint64_t) conn->generation << 32 | conn->place;
    struct epoll_event event = { .events = EPOLLIN, .data.u64 = mark };
    if (epoll_ctl (self->epoll, EPOLL_CTL_ADD, fd, &event) != 0) {
        mem_free (conn);
        return NULL;
    }
    self->conns[conn->place] = conn;
    conn_table_add (self->config.table, &conn->entry);
    return conn;
}

//  False without memory.
static bool
s_add (zmtp_server_t *self, int fd)
{
    zmtp_t peer = { .server = true,
                    .takes_sub = self->config.subs != NULL,
                    .is_sub = self->config.only_subs,
                    .only_sub = self->config.only_subs };
    if (self->config.curve)
        peer.curve = curve_new (self->config.curve, true);
    conn_t *conn = self->config.curve && !peer.curve ? NULL : s_register (self, fd, &peer);
    if (!conn) {
        curve_destroy (&peer.curve);
        return false;
    }
    conn->deadline = self->now + S_HANDSHAKE_MS;
    conn->older = self->youngest;
    *(self->youngest ? &self->youngest->younger : &self->oldest) = conn;
    self->youngest = conn;
    self->waited = self->waited ? self->waited : conn;
    if (!s_is_welcome (self, conn))
        s_break (self, conn);
    return true;
}

//  A connection stays here if the lane whose turn it is has no space.
static bool
s_deal_out (void *arg, int fd)
{
    zmtp_server_t *self = arg;
    return (self->config.shared && conn_queue_put (self->config.shared, &(moved_conn_t) { .fd = fd }))
           || s_add (self, fd);
}

//  Passes it on.
static void
s_move (zmtp_server_t *self, conn_t *conn, conn_queue_t *to)
{
    moved_conn_t moved = { .fd = conn->fd, .tls = conn->tls, .peer = conn->zmtp.peer, .in = conn->zmtp.in };
    conn->tls = NULL;
    conn->zmtp.peer.curve = NULL;
    conn->zmtp.in = (buf_t) BUF_INIT;
    s_drop (self, conn, false);
    if (!conn_queue_put (to, &moved))
        moved_conn_close (&moved);
}

//  Takes over a connection; what has been received of it is looked at next.
static void
s_accept_moved (zmtp_server_t *self)
{
    moved_conn_t moved;
    while (self->config.shared && conn_queue_take (self->config.shared, self->config.lane, &moved))
        if (!s_add (self, moved.fd))
            moved_conn_close (&moved);
    if (!self->config.from || !conn_queue_take (self->config.from, 0, &moved))
        return;
    conn_t *conn = s_register (self, moved.fd, &moved.peer);
    if (!conn) {
        moved_conn_close (&moved);
        return;
    }
    conn->tls = moved.tls;
    conn->zmtp.in = moved.in;
    self->current = conn;
}

//  ------------------------------------------------------------------------------------------------
//  Create and destroy

zmtp_server_t *
zmtp_server_new (const zmtp_server_config_t *config, stats_t *counters)
{
    zmtp_server_t *self = mem_alloc_zero (1, sizeof (zmtp_server_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->limits = (zmtp_limits_t) { config->frame_max, config->message_max, config->output_max };
    self->counters = counters;
    self->epoll = epoll_create1 (EPOLL_CLOEXEC);
    self->listeners = (listeners_t) {
        .epoll = self->epoll, .mark = S_LISTENER, .members = config->members, .add = s_deal_out, .arg = self
    };
    struct epoll_event event = { .events = EPOLLIN, .data.u64 = S_QUEUE };
    const conn_queue_t *queue = config->shared ? config->shared : config->from;
    if (!listeners_open (&self->listeners) || self->epoll < 0
        || (queue
            && epoll_ctl (self->epoll, EPOLL_CTL_ADD, conn_queue_descriptor (queue, config->lane), &event)
                   != 0))
        zmtp_server_destroy (&self);
    return self;
}

char *
zmtp_server_listen (zmtp_server_t *self, const char *endpoint, const char **why)
{
    return listeners_add (&self->listeners, endpoint, why);
}

void
zmtp_server_set_certificate (zmtp_server_t *self, const certificate_t *certificate)
{
    self->certificate = certificate;
}

int
zmtp_server_descriptor (const zmtp_server_t *self)
{
    return self->epoll;
}

bool
zmtp_server_wants_turn (const zmtp_server_t *self)
{
    return self->changed != NULL;
}

bool
zmtp_server_is_idle (const zmtp_server_t *self)
{
    return self->blocked == 0 && !self->changed;
}

//  ------------------------------------------------------------------------------------------------
//  Reading

//  Looks at the client's first byte, inside TLS if there is any. As recv.
static ssize_t
s_peek (zmtp_server_t *self, conn_t *conn, uint8_t *first)
{
    if (!conn->tls) {
        ssize_t size = recv (conn->fd, first, 1, MSG_PEEK | MSG_DONTWAIT);
        if (size != 1 || *first != TLS_FIRST_BYTE || !self->certificate)
            return size;
        conn->tls = tls_new (self->certificate);
        if (!conn->tls)
            s_log_handshake (self, conn, "TLS", tls_unavailable (self->certificate));
        conn->zmtp.peer.covered = true;
    }
    errno = EPROTO;
    return conn->tls ? tls_recv (conn->tls, conn->fd, first, 1, true) : -1;
}

//  Receives more of the first line, which tells HTTP from Redis. After a peek the socket would stay
//  readable.
static first_line_t
s_read_first_line (zmtp_server_t *self, conn_t *conn)
{
    uint8_t part[FIRST_LINE_MAX];
    size_t room = sizeof part - conn->zmtp.in.size;
    ssize_t size = conn->tls ? tls_recv (conn->tls, conn->fd, part, room, false)
                             : recv (conn->fd, part, room, MSG_DONTWAIT);
    if (size > 0)
        buf_add (&conn->zmtp.in, part, (size_t) size);
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR) || conn->zmtp.in.failed
        || !s_is_welcome (self, conn)) {
        s_break (self, conn);
        return FIRST_LINE_INCOMPLETE;
    }
    return first_line_protocol (buf_bytes (&conn->zmtp.in));
}

//  Passes on a connection that does not speak ZMTP as soon as its protocol is known, or closes it.
static void
s_pass_foreign (zmtp_server_t *self, conn_t *conn)
{
    first_line_t protocol = self->config.http ? s_read_first_line (self, conn) : FIRST_LINE_REDIS;
    if (protocol == FIRST_LINE_INCOMPLETE)
        return;
    conn_queue_t *to = protocol == FIRST_LINE_HTTP ? self->config.http : self->config.redis;
    if (to) {
        curve_destroy (&conn->zmtp.peer.curve);
        conn->zmtp.peer = (zmtp_t) { 0 };
        s_move (self, conn, to);
        return;
    }
    uint8_t nowhere[4096]; // Closing with unread input would reset the connection
    self->counters->foreign++;
    (void) !recv (conn->fd, nowhere, sizeof nowhere, MSG_DONTWAIT);
    s_drop (self, conn, true);
}

//  True: the connection does not speak ZMTP, or its first byte has not arrived yet.
static bool
s_pass (zmtp_server_t *self, conn_t *conn)
{
    if (!conn->foreign) {
        uint8_t first;
        if (conn->zmtp.peer.greeted || conn->zmtp.in.size)
            return false;
        ssize_t size = s_peek (self, conn, &first);
        if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR))
            s_break (self, conn);
        if (size <= 0 || first == ZMTP_FIRST_BYTE)
            return size <= 0;
        conn->foreign = true;
    }
    s_pass_foreign (self, conn);
    return true;
}

static bool
s_has_room (const zmtp_server_t *self, uint64_t bytes)
{
    uint64_t most = atomic_load_explicit (&self->config.waiting->most, memory_order_relaxed);
    return atomic_load_explicit (&self->config.waiting->bytes, memory_order_relaxed) + bytes
           <= (self->config.yields ? most / 2 : most);
}

//  Reads once. True if there was data.
static bool
s_read (zmtp_server_t *self, conn_t *conn)
{
    if (!conn->zmtp.in.data) {
        conn->zmtp.in = self->spare_in;
        self->spare_in = (buf_t) BUF_INIT;
    }
    size_t wanted = conn->zmtp.missing > S_READ ? conn->zmtp.missing
                    : conn->zmtp.in.size        ? S_READ / 4
                                                : S_READ;
    bool large = wanted > S_READ;
    if (conn->tls) // No event reports what TLS has buffered
        wanted = large ? wanted + TLS_ROOM : TLS_ROOM;
    if ((large && !s_has_room (self, wanted)) || !buf_reserve (&conn->zmtp.in, wanted)) {
        self->counters->busy++;
        return s_break (self, conn);
    }
    s_count (self, conn);
    if (!s_is_welcome (self, conn))
        return s_break (self, conn);
    uint8_t *end = conn->zmtp.in.data + conn->zmtp.in.size;
    size_t room = conn->zmtp.in.room - conn->zmtp.in.size;
    ssize_t size = conn->tls ? tls_recv (conn->tls, conn->fd, end, room, false)
                             : recv (conn->fd, end, room, MSG_DONTWAIT);
    if (size > 0) {
        conn_entry_set (&conn->entry.last, self->now);
        if (self->config.counts)
            conn_entry_add (&conn->entry.bytes_in, (uint64_t) size);
        zmtp_conn_received (&conn->zmtp, (size_t) size);
        return conn->zmtp.missing == 0;
    }
    if (size == 0 || (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR))
        s_break (self, conn);
    return false;
}

//  All complete messages have been received.
static void
s_put_aside (zmtp_server_t *self, conn_t *conn)
{
    if (zmtp_conn_unsent (&conn->zmtp) && !conn->blocked) // The handshake, or the answer to a command
        s_mark (self, conn);
    zmtp_conn_compact (&conn->zmtp);
    size_t left = conn->zmtp.in.size;
    buf_t small = BUF_INIT;
    if (left && !conn->half && self->halves >= S_HALVES && conn->zmtp.in.room <= 2 * S_KEEP)
        buf_add (&small, conn->zmtp.in.data, left);
    bool half = left && !small.size;
    if (!half && !self->spare_in.data && conn->zmtp.in.room <= 2 * S_KEEP) {
        self->spare_in = conn->zmtp.in;
        buf_reset (&self->spare_in);
        conn->zmtp.in = small;
    } else if (!half) {
        buf_clear (&conn->zmtp.in);
        conn->zmtp.in = small;
    }
    self->halves += half;
    self->halves -= conn->half;
    conn->half = half;
    s_count (self, conn);
    s_is_welcome (self, conn); // It holds less
}

static void
s_block (zmtp_server_t *self, conn_t *conn, bool on)
{
    if (conn->blocked == on)
        return;
    uint64_t mark = (uint64_t) conn->generation << 32 | conn->place;
    struct epoll_event event = { .events = EPOLLIN | (on ? EPOLLOUT : 0u), .data.u64 = mark };
    epoll_ctl (self->epoll, EPOLL_CTL_MOD, conn->fd, &event);
    conn->blocked = on;
    self->blocked += on ? 1 : UINT32_MAX;
}

static void
s_write (zmtp_server_t *self, conn_t *conn)
{
    while (zmtp_conn_unsent (&conn->zmtp) && !conn->broken) {
        const uint8_t *data = conn->zmtp.out.data + conn->zmtp.written;
        size_t rest = zmtp_conn_unsent (&conn->zmtp);
        ssize_t size = conn->tls ? tls_send (conn->tls, conn->fd, data, rest)
                                 : send (conn->fd, data, rest, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (size >= 0 && self->config.counts)
            conn_entry_add (&conn->entry.bytes_out, (uint64_t) size);
        if (size >= 0)
            zmtp_conn_wrote (&conn->zmtp, (size_t) size, S_KEEP);
        else if (errno == EAGAIN || errno == EWOULDBLOCK)
            break;
        else if (errno != EINTR)
            s_break (self, conn);
    }
    s_block (self, conn, zmtp_conn_unsent (&conn->zmtp) && !conn->broken);
    s_count (self, conn);
}

//  Closes it after sending the replies and the greeting, which shows the client the protocol.
static void
s_refuse (zmtp_server_t *self, conn_t *conn)
{
    s_write (self, conn);
    s_break (self, conn);
}

static void
s_reject_oversized (zmtp_server_t *self, conn_t *conn)
{
    const zmtp_server_config_t *config = &self->config;
    bytes_t route = bytes_of (conn->entry.id, ZMTP_SERVER_ROUTE);
    self->counters->toobig++;
    zmtp_conn_skip (&conn->zmtp);
    conn->draining = config->defers_close && config->defers_close (config->defers_close_arg, route);
    if (!conn->draining)
        s_refuse (self, conn);
}

//  True when the handshake is complete.
static bool
s_shake_hands (zmtp_server_t *self, conn_t *conn)
{
    const char *fault = zmtp_conn_handshake (&conn->zmtp);
    bool open = conn->zmtp.peer.state == ZMTP_OPEN;
    if (fault) {
        ++*(self->config.curve ? &self->counters->handshakes_refused : &self->counters->foreign);
        s_log_handshake (self, conn, "ZeroMQ", fault);
        s_refuse (self, conn);
        return false;
    }
    if (open) {
        self->counters->handshakes += zmtp_user (&conn->zmtp.peer) != NULL;
        s_grow_up (self, conn);
    }
    conn->leaves = open && conn->zmtp.peer.is_sub && !self->config.only_subs;
    if (conn->leaves)
        s_mark (self, conn);
    return open && !conn->leaves;
}

//  Finds the end of the next message. False: incomplete, or the connection ends. ahead: earlier messages
//  are not answered yet, so a frame that is too large must not end it now.
static bool
s_scan (zmtp_server_t *self, conn_t *conn, bool ahead)
{
    zmtp_conn_step_t step = zmtp_conn_scan (&conn->zmtp, &self->limits);
    if (step <= ZMTP_CONN_INCOMPLETE)
        return step == ZMTP_CONN_COMPLETE;
    self->counters->foreign += step == ZMTP_CONN_FORGED;
    if (step != ZMTP_CONN_TOO_LARGE)
        s_break (self, conn);
    else if (!ahead)
        s_reject_oversized (self, conn);
    return false;
}

//  A large message keeps its buffer; the bytes after it are moved.
static void
s_share (conn_t *conn, multipart_t *message)
{
    buf_t rest = BUF_INIT;
    size_t left = conn->zmtp.in.size - conn->zmtp.scanned;
    if (left)
        buf_add (&rest, conn->zmtp.in.data + conn->zmtp.scanned, left);
    shared_buffer_t *shared = rest.failed ? NULL : shared_buffer_new (&conn->zmtp.in);
    if (!shared) {
        buf_clear (&rest);
        return;
    }
    shared_buffer_take (shared, &conn->zmtp.in);
    message->shared = shared;
    conn->zmtp.in = rest;
    conn->zmtp.begin = conn->zmtp.scanned = 0;
}

static void
s_deliver (conn_t *conn, multipart_t *message)
{
    memcpy (message->route, conn->entry.id, ZMTP_SERVER_ROUTE);
    message->frames[0] = bytes_of (message->route, ZMTP_SERVER_ROUTE);
    message->address = conn->entry.address;
    bool large = conn->zmtp.scanned - conn->zmtp.begin >= S_SHARED_MIN;
    size_t count = 1 + zmtp_conn_take (&conn->zmtp, message->frames + 1, MULTIPART_MAX - 1);
    message->overflow = count > MULTIPART_MAX;
    message->count = message->overflow ? MULTIPART_MAX : count;
    if (large)
        s_share (conn, message);
}

//  Handshakes with keys take long: others are served between them. Its descriptor stays readable.
static bool
s_waits (zmtp_server_t *self, const conn_t *conn)
{
    return conn->zmtp.peer.curve && self->steps++ >= S_STEPS;
}

//  True if self->current may have a message.
static void
s_event (zmtp_server_t *self, const struct epoll_event *event)
{
    if (event->data.u64 == S_QUEUE) {
        s_accept_moved (self);
        return;
    }
    if (event->data.u64 >= S_LISTENER) {
        listeners_accept (&self->listeners, event->data.u64, self->now);
        return;
    }
    conn_t *conn = s_at (self, (uint32_t) event->data.u64, (uint32_t) (event->data.u64 >> 32));
    if (!conn)
        return;
    if (event->events & EPOLLOUT)
        s_mark (self, conn);
    if (!(event->events & ~(uint32_t) EPOLLOUT))
        return;
    if (conn->zmtp.peer.state != ZMTP_OPEN && (s_waits (self, conn) || s_pass (self, conn)))
        return;
    if (s_read (self, conn))
        self->current = conn;
    if (conn->draining)
        zmtp_conn_skip (&conn->zmtp);
}

bool
zmtp_server_has_more (zmtp_server_t *self)
{
    conn_t *conn = self->current;
    return conn && !conn->broken && s_scan (self, conn, true);
}

bool
zmtp_server_receive (zmtp_server_t *self, multipart_t *message, uint64_t now)
{
    self->now = now;
    for (;;) {
        conn_t *conn = self->current;
        if (conn && !conn->broken && (conn->zmtp.peer.state == ZMTP_OPEN || s_shake_hands (self, conn))
            && s_scan (self, conn, false)) {
            if (self->config.counts)
                conn_entry_add (&conn->entry.messages, 1);
            s_deliver (conn, message);
            return true;
        }
        if (conn && !conn->broken)
            s_put_aside (self, conn);
        self->current = NULL;
        if (self->event == self->events_count) {
            if (self->polled)
                return false;
            self->polled = true;
            self->event = 0;
            self->events_count = epoll_wait (self->epoll, self->events, S_EVENTS, 0);
            if (self->events_count <= 0) {
                self->events_count = 0;
                return false;
            }
        }
        s_event (self, &self->events[self->event++]);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Writing

static bool
s_may_queue (const zmtp_server_t *self, const conn_t *conn, const bytes_t *frames, size_t count)
{
    uint64_t size = 0;
    for (size_t at = 0; at < count; at++)
        size += frames[at].size + ZMTP_SEALED_MORE;
    return zmtp_conn_unsent (&conn->zmtp) + size <= self->config.output_max && s_has_room (self, size);
}

static backpressure_sent_t
s_send (zmtp_server_t *self, conn_t *conn, const bytes_t *frames, size_t count)
{
    if (!conn || conn->zmtp.peer.state != ZMTP_OPEN)
        return BACKPRESSURE_GONE;
    if ((conn->blocked && !s_may_queue (self, conn, frames, count))
        || !zmtp_conn_send (&conn->zmtp, frames, count))
        return BACKPRESSURE_FULL;
    if (conn->blocked)
        s_count (self, conn);
    else if (zmtp_conn_unsent (&conn->zmtp) >= S_WRITE)
        s_write (self, conn);
    else
        s_mark (self, conn);
    return BACKPRESSURE_SENT;
}

backpressure_sent_t
zmtp_server_send (zmtp_server_t *self, bytes_t route, const bytes_t *frames, size_t count)
{
    return s_send (self, s_find (self, route), frames, count);
}

backpressure_sent_t
zmtp_server_send_to (zmtp_server_t *self, uint32_t place, const bytes_t *frames, size_t count)
{
    conn_t *conn = place < self->conns_end ? self->conns[place] : NULL;
    return s_send (self, conn && !conn->broken ? conn : NULL, frames, count);
}

bool
zmtp_server_is_connected (const zmtp_server_t *self, bytes_t route)
{
    return s_find (self, route) != NULL;
}

const uint8_t *
zmtp_server_user (const zmtp_server_t *self, bytes_t route)
{
    const conn_t *conn = s_find (self, route);
    return conn ? zmtp_user (&conn->zmtp.peer) : NULL;
}

void
zmtp_server_review (zmtp_server_t *self, bool (*stays) (void *arg, const uint8_t *user), void *arg)
{
    for (uint32_t place = 0; place < self->conns_end; place++) {
        conn_t *conn = self->conns[place];
        if (conn && !stays (arg, zmtp_user (&conn->zmtp.peer)))
            s_break (self, conn);
    }
}

static bool
s_has_valid_key (void *arg, const uint8_t *user)
{
    const curve_config_t *curve = arg;
    return !user || curve->knows (curve->arg, user);
}

void
zmtp_server_check_users (zmtp_server_t *self)
{
    if (!self->config.curve)
        return;
    curve_config_t curve = *self->config.curve;
    zmtp_server_review (self, s_has_valid_key, &curve);
}

void
zmtp_server_refuse (zmtp_server_t *self, bytes_t route, const char *reason)
{
    conn_t *conn = s_find (self, route);
    if (!conn)
        return;
    if (reason)
        zmtp_write_error (&conn->zmtp.peer, reason, &conn->zmtp.out);
    s_refuse (self, conn);
}

uint64_t
zmtp_server_unread (const zmtp_server_t *self, bytes_t route)
{
    const conn_t *conn = s_find (self, route);
    return conn ? zmtp_conn_unsent (&conn->zmtp) : 0;
}

bool
zmtp_server_refuses (zmtp_server_t *self, bytes_t route)
{
    uint64_t most = atomic_load_explicit (&self->config.waiting->most, memory_order_relaxed);
    if (atomic_load_explicit (&self->config.waiting->bytes, memory_order_relaxed) <= most - most / S_RESERVE)
        return false;
    const conn_t *conn = s_find (self, route);
    return conn && conn->counted;
}

static void
s_write_all (zmtp_server_t *self)
{
    while (self->changed) {
        conn_t *conn = self->changed;
        self->changed = conn->next_changed;
        conn->changed = false;
        if (!conn->broken)
            s_write (self, conn);
        if (conn->changed)
            continue;
        if (conn->broken || (conn->leaves && conn->blocked))
            s_drop (self, conn, true);
        else if (conn->leaves)
            s_move (self, conn, self->config.subs);
    }
}

//  Clients may wait for the server's READY as well. Returns the time of the next one; UINT64_MAX: none.
static uint64_t
s_go_first (zmtp_server_t *self)
{
    for (; self->waited; self->waited = self->waited->younger) {
        uint64_t due = self->waited->deadline - S_HANDSHAKE_MS + S_READY_MS;
        if (due > self->now)
            return due - self->now;
        if (zmtp_go_first (&self->waited->zmtp.peer, &self->waited->zmtp.out))
            s_mark (self, self->waited);
    }
    return UINT64_MAX;
}

uint64_t
zmtp_server_turn (zmtp_server_t *self, uint64_t now)
{
    self->now = now;
    self->polled = false;
    self->steps = 0;
    while (self->oldest && self->oldest->deadline <= now) {
        self->counters->handshakes_late += !self->oldest->broken;
        s_break (self, self->oldest);
        s_grow_up (self, self->oldest);
    }
    uint64_t next = sooner (s_go_first (self), listeners_turn (&self->listeners, now));
    s_write_all (self);
    if (self->oldest && self->oldest->deadline - now < next)
        next = self->oldest->deadline - now;
    return next;
}

//  Closing with unread input resets the connection, and the client would lose the last replies. So the
//  sending side is shut down first, and the connection is closed when the client has closed it, too.
static void
s_farewell (zmtp_server_t *self)
{
    uint32_t left = self->conns_end;
    for (int waited = 0; left && waited <= (self->blocked ? self->config.linger : S_FAREWELL_MS); waited++) {
        left = 0;
        for (uint32_t place = 0; place < self->conns_end; place++) {
            conn_t *conn = self->conns[place];
            if (!conn)
                continue;
            if (!conn->deadline && !conn->broken)
                s_write (self, conn);
            if (!conn->blocked && conn->tls)
                tls_finish (conn->tls, conn->fd);
            if (!conn->blocked)
                shutdown (conn->fd, SHUT_WR);
            if (conn->deadline || conn->broken || tcp_is_over (conn->fd))
                s_drop (self, conn, true);
            else
                left++;
        }
        if (left)
            poll (NULL, 0, 1);
    }
}

void
zmtp_server_destroy (zmtp_server_t **self_p)
{
    zmtp_server_t *self = *self_p;
    if (!self)
        return;
    listeners_close (&self->listeners);
    s_farewell (self);
    for (uint32_t place = 0; place < self->conns_end; place++)
        if (self->conns[place])
            s_drop (self, self->conns[place], true);
    if (self->epoll >= 0)
        close (self->epoll);
    buf_clear (&self->spare_in);
    mem_free (self->conns);
    mem_free (self);
    *self_p = NULL;
}
