//  server: see server.h.
//  SPDX-License-Identifier: MPL-2.0
#include "server.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "host/clocks.h"
#include "host/files.h"
#include "host/guests.h"
#include "host/keepalive.h"
#include "tcp_listen.h"

#define S_TLS_TURN_NS 1000000  // A turn starts TLS handshakes for this long; one may take 10 ms with RSA
#define S_RETRY_MS 10          // While TLS handshakes wait for their window, or for memory of other threads
#define S_GRACE_MS 7000        // See s_deserves_grace
#define S_DEFERRED EPOLLPRI    // An event of handshakes_due: it has let the other watches go first
#define S_DISCARDS 64          // Reads per call of server_discard
#define S_TLS_RECORD_MAX 16384 // Bytes of plaintext
#define S_SILENT_MAX 10000     // Connections of the whole process
#define S_SILENT_SHARE 4       // They may use one in this many descriptors

bool
server_open (server_base_t *self)
{
    poll_source_init (&self->source);
    handshakes_init (&self->handshakes);
    self->handshakes_due.source = &self->source;
    TAILQ_INIT (&self->stalled);
    return listeners_open (&self->listeners, &self->source);
}

void
server_close (server_base_t *self)
{
    listeners_close (&self->listeners);
    mem_free (self->deadlines.timers);
}

bool
server_add (server_base_t *self, server_conn_t *conn, const moved_conn_t *from, uint32_t index)
{
    if (!timer_heap_reserve (&self->deadlines, self->count + 1)
        || !poll_watch_add (&conn->watch, &self->source, from->fd, EPOLLIN))
        return false;
    int on = 1;
    setsockopt (from->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    keepalive_set (from->fd, self->listeners.members ? KEEPALIVE_MEMBER : KEEPALIVE_SERVER);
    conn->tls = from->tls;
    if (from->tls || from->in.size) // No event reports the bytes that have already left the socket
        poll_watch_raise (&conn->watch, EPOLLIN);
    conn_entry_init (&conn->entry, from->fd, self->door, index, self->now);
    conn_table_add (self->table, &conn->entry);
    self->count++;
    return true;
}

//  Keeps track of the TLS handshakes that hold memory.
static void
s_set_opening (server_base_t *self, server_conn_t *conn, bool is_opening, bool is_stalled)
{
    self->opening += is_opening;
    self->opening -= conn->is_opening;
    if (is_stalled && !conn->is_stalled)
        TAILQ_INSERT_TAIL (&self->stalled, conn, stalls);
    else if (!is_stalled && conn->is_stalled)
        TAILQ_REMOVE (&self->stalled, conn, stalls);
    conn->is_opening = is_opening;
    conn->is_stalled = is_stalled;
}

void
server_remove (server_base_t *self, server_conn_t *conn, moved_conn_t *to)
{
    conn_table_remove (self->table, &conn->entry);
    server_end_silence (conn);
    handshakes_remove (&self->handshakes, &conn->handshake);
    s_set_opening (self, conn, false, false);
    server_set_deadline (self, conn, 0);
    poll_watch_remove (&conn->watch);
    self->count--;
    if (to) {
        to->fd = conn->watch.fd;
        to->tls = conn->tls;
        return;
    }
    if (conn->tls) {
        denial_log_handshake (self->denials, "TLS", tls_failure (conn->tls), conn->entry.address, self->now);
        tls_finish (conn->tls, conn->watch.fd);
    }
    tls_destroy (&conn->tls);
    close (conn->watch.fd);
}

//  ------------------------------------------------------------------------------------------------
//  Handshakes

void
server_begin_handshake (server_base_t *self, server_conn_t *conn, uint64_t ms)
{
    if (conn->stage == SERVER_OPEN)
        conn->stage = SERVER_UNKNOWN;
    conn->clock_since = self->now;
    server_set_deadline (self, conn, self->now + ms);
}

void
server_end_handshake (server_base_t *self, server_conn_t *conn)
{
    conn->stage = SERVER_OPEN;
    server_set_deadline (self, conn, 0);
}

//  Returns when the client's latest input arrived, which is long ago if this thread was busy or suspended.
//  Only TCP keeps that time.
static uint64_t
s_arrival (const server_base_t *self, const server_conn_t *conn)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    if (self->now <= conn->clock_since
        || getsockopt (conn->watch.fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return self->now;
    return self->now - sooner (info.tcpi_last_data_recv, self->now - conn->clock_since);
}

//  Stops the client's clock, as of the arrival of its unread input.
static void
s_stop_clock (server_base_t *self, server_conn_t *conn)
{
    conn->stopped_at = conn->deadline.place ? conn->deadline.at : 0;
    conn->clock_since = s_arrival (self, conn);
    server_set_deadline (self, conn, 0);
}

static void
s_start_clock (server_base_t *self, server_conn_t *conn)
{
    if (conn->stopped_at && self->now > conn->clock_since)
        conn->stopped_at += self->now - conn->clock_since;
    server_set_deadline (self, conn, conn->stopped_at);
    conn->clock_since = self->now;
}

//  Sets the stage from the client's first bytes, and returns the queue for its first step. Members start
//  without waiting for clients, because the cluster depends on them.
static handshake_kind_t
s_classify (const server_base_t *self, server_conn_t *conn)
{
    uint8_t first[ZMTP_MEMBER_MARK_SIZE];
    ssize_t size = self->certificate || self->has_curve
                       ? recv (conn->watch.fd, first, sizeof first, MSG_PEEK | MSG_DONTWAIT)
                       : 0;
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
        return HANDSHAKE_BEGUN;
    bool is_tls = size > 0 && self->certificate && first[0] == TLS_FIRST_BYTE;
    bool is_curve = size > 0 && self->has_curve && first[0] == ZMTP_FIRST_BYTE;
    conn->stage = is_tls || is_curve ? SERVER_SECURING : SERVER_GREETING;
    if (is_tls)
        return HANDSHAKE_NEW_TLS;
    return is_curve && !zmtp_has_member_mark (bytes_of (first, (size_t) size)) ? HANDSHAKE_NEW_CURVE
                                                                               : HANDSHAKE_BEGUN;
}

static void
s_queue (server_base_t *self, server_conn_t *conn, handshake_kind_t kind)
{
    s_stop_clock (self, conn);
    s_set_opening (self, conn, conn->is_opening, false);
    handshakes_add (&self->handshakes, &conn->handshake, kind);
}

static bool
s_has_hung_up (const server_conn_t *conn)
{
    struct pollfd item = { .fd = conn->watch.fd, .events = POLLRDHUP };
    return poll (&item, 1, 0) == 1;
}

//  Removes a connection from its queue, so that its owner can read it. A client that has given up waiting
//  must not cost a signature: with enough of those, the server would never reach one that is still there.
static void
s_release (server_base_t *self, server_conn_t *conn)
{
    handshakes_remove (&self->handshakes, &conn->handshake);
    s_start_clock (self, conn);
    poll_watch_change (&conn->watch, (conn->watch.wanted & ~(uint32_t) EPOLLRDHUP) | EPOLLIN);
    bool needs_signature = conn->tls ? !tls_has_replied (conn->tls)
                                     : conn->handshake.kind == HANDSHAKE_NEW_TLS;
    conn->is_abandoned = needs_signature && s_has_hung_up (conn);
}

//  Returns the events of a connection in its handshake that its owner may handle now.
static uint32_t
s_filter_events (server_base_t *self, server_conn_t *conn, uint32_t events)
{
    if (!(events & ~(uint32_t) EPOLLOUT))
        return events;
    if (conn->handshake.waits && (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))) {
        s_release (self, conn);
        return events | EPOLLIN;
    }
    if (conn->handshake.waits) { // Its input would be reported in every turn
        poll_watch_change (&conn->watch, (conn->watch.wanted & ~(uint32_t) EPOLLIN) | EPOLLRDHUP);
        return events & EPOLLOUT;
    }
    handshake_kind_t kind = conn->stage == SERVER_UNKNOWN ? s_classify (self, conn) : HANDSHAKE_BEGUN;
    if (conn->stage != SERVER_SECURING) {
        s_stop_clock (self, conn);
        s_start_clock (self, conn);
        return events;
    }
    s_queue (self, conn, kind);
    poll_watch_raise (&self->handshakes_due, EPOLLIN);
    return events & EPOLLOUT;
}

//  When memory is short, new clients wait instead of being refused. One handshake may always run, because
//  the memory may be held by clients that never leave.
static bool
s_has_memory_for_tls (const server_base_t *self)
{
    return self->opening == 0 || !guests_are_crowded ();
}

static server_conn_t *
s_next_handshake (server_base_t *self)
{
    bool has_time = !self->tls_until_ns || clocks_ns (CLOCK_MONOTONIC) < self->tls_until_ns;
    handshake_t *next = handshakes_take (&self->handshakes, has_time && s_has_memory_for_tls (self),
                                         self->now);
    if (!next)
        return NULL;
    if (next->kind == HANDSHAKE_NEW_TLS && !self->tls_until_ns)
        self->tls_until_ns = clocks_ns (CLOCK_MONOTONIC) + S_TLS_TURN_NS;
    server_conn_t *conn = (server_conn_t *) (void *) ((char *) next - offsetof (server_conn_t, handshake));
    s_release (self, conn);
    return conn;
}

//  True if the client has answered in time, but the server has not noticed yet.
static bool
s_has_answered (const server_base_t *self, const server_conn_t *conn)
{
    uint8_t first;
    return conn->stage != SERVER_OPEN && recv (conn->watch.fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 1
           && s_arrival (self, conn) < conn->deadline.at;
}

//  During a burst the clients' machines are overloaded too. Closing a handshake that has been signed would
//  only make the server sign it again, so it gets more time, once, unless its memory is needed.
static bool
s_deserves_grace (const server_base_t *self, const server_conn_t *conn)
{
    return conn->is_opening && !conn->had_grace && tls_has_replied (conn->tls)
           && handshakes_wait (&self->handshakes, HANDSHAKE_NEW_TLS) && !guests_are_crowded ();
}

//  It costs a client nothing to send half of a message, so such clients must not make others wait for memory.
//  Shutting a socket down makes its owner close it in the next turn.
static void
s_evict_stalled (server_base_t *self)
{
    for (int count = 0; count < HANDSHAKES_STARTS && !TAILQ_EMPTY (&self->stalled) && guests_are_crowded ();
         count++) {
        server_conn_t *oldest = TAILQ_FIRST (&self->stalled);
        s_set_opening (self, oldest, true, false);
        shutdown (oldest->watch.fd, SHUT_RDWR);
    }
}

//  Returns the milliseconds until the handshakes need another turn.
static uint64_t
s_turn_handshakes (server_base_t *self)
{
    handshakes_t *handshakes = &self->handshakes;
    handshakes_end_turn (handshakes);
    self->tls_until_ns = 0;
    s_evict_stalled (self);
    if (self->handshakes_due.events) // The owner is not reading at present, and must not spin
        return 1;
    bool tls_waits = handshakes_wait (handshakes, HANDSHAKE_NEW_TLS);
    if (!handshakes_wait (handshakes, HANDSHAKE_BEGUN) && !handshakes_wait (handshakes, HANDSHAKE_NEW_CURVE)
        && !(tls_waits && s_has_memory_for_tls (self) && handshakes_window_is_open (handshakes, self->now)))
        return tls_waits ? S_RETRY_MS : UINT64_MAX;
    poll_watch_raise (&self->handshakes_due, EPOLLIN);
    return 0;
}

//  ------------------------------------------------------------------------------------------------
//  Input and output

server_conn_t *
server_next (server_base_t *self, uint32_t *events)
{
    for (;;) {
        server_conn_t *conn = self->works_on_handshakes ? s_next_handshake (self) : NULL;
        if (conn) {
            *events = EPOLLIN;
            return conn;
        }
        poll_watch_t *watch = poll_source_take (&self->source, events);
        self->works_on_handshakes = watch == &self->handshakes_due;
        if (!watch)
            return NULL;
        if (self->works_on_handshakes && poll_source_is_ready (&self->source) && !(*events & S_DEFERRED)) {
            //  The other events go first, once, because they may continue handshakes that have begun
            self->works_on_handshakes = false;
            poll_watch_raise (watch, S_DEFERRED);
        } else if (!self->works_on_handshakes && !listeners_handle (&self->listeners, watch, self->now)) {
            conn = (server_conn_t *) watch;
            if (conn->stage == SERVER_OPEN || (*events = s_filter_events (self, conn, *events)))
                return conn;
        }
    }
}

//  Translates the result of recv or send.
static ssize_t
s_result (ssize_t size)
{
    if (size >= 0)
        return size ? size : SERVER_EOF;
    return errno == EAGAIN || errno == EINTR ? 0 : SERVER_FAILED;
}

ssize_t
server_peek (server_base_t *self, server_conn_t *conn, uint8_t *first)
{
    if (!conn->tls) {
        if (conn->stage == SERVER_UNKNOWN) // A byte that arrives only now must not get past the queues
            return 0;
        ssize_t size = s_result (recv (conn->watch.fd, first, 1, MSG_PEEK | MSG_DONTWAIT));
        if (size != 1 || *first != TLS_FIRST_BYTE || !self->certificate)
            return size;
        conn->tls = tls_new (self->certificate);
        if (conn->tls && self->checks_certificates)
            tls_defer_certificate_check (conn->tls);
        //  A pooled connection may have been silent until just before its deadline.
        if (conn->deadline.at < self->now + SERVER_HANDSHAKE_MS)
            server_set_deadline (self, conn, self->now + SERVER_HANDSHAKE_MS);
    }
    if (!conn->tls) {
        denial_log_handshake (self->denials, "TLS", tls_unavailable (self->certificate), conn->entry.address,
                              self->now);
        return SERVER_FAILED;
    }
    ssize_t size = conn->is_abandoned ? SERVER_EOF
                                      : s_result (tls_recv (conn->tls, conn->watch.fd, first, 1, true));
    if (size < 0 || tls_is_open (conn->tls))
        handshakes_finish (&self->handshakes, &conn->handshake);
    s_set_opening (self, conn, !tls_is_open (conn->tls), !tls_has_replied (conn->tls));
    return size;
}

bool
server_keep_silent (server_base_t *self, server_conn_t *conn)
{
    uint32_t most = (uint32_t) sooner (S_SILENT_MAX, (uint64_t) files_limit () / S_SILENT_SHARE);
    bool is_in_handshake = conn->tls && !tls_is_open (conn->tls);
    conn->is_silent = !is_in_handshake && guests_admit_silent (most);
    if (conn->is_silent)
        server_set_deadline (self, conn, 0);
    return conn->is_silent;
}

bool
server_end_silence (server_conn_t *conn)
{
    if (!conn->is_silent)
        return false;
    conn->is_silent = false;
    guests_release_silent ();
    return true;
}

ssize_t
server_read (const server_base_t *self, server_conn_t *conn, void *data, size_t capacity)
{
    ssize_t size = conn->tls ? tls_recv (conn->tls, conn->watch.fd, data, capacity, false)
                             : recv (conn->watch.fd, data, capacity, MSG_DONTWAIT);
    if (size < 0 && errno == ECONNRESET)
        conn->was_reset = true;
    if (size <= 0)
        return s_result (size);
    conn_entry_set (&conn->entry.last, self->now);
    conn->received += (uint64_t) size;
    if (self->counts)
        conn_entry_add (&conn->entry.bytes_in, (uint64_t) size);
    return size;
}

ssize_t
server_write (const server_base_t *self, server_conn_t *conn, bytes_t data)
{
    data.size = data.size < SERVER_WRITE_MAX ? data.size : SERVER_WRITE_MAX;
    ssize_t size = conn->tls ? tls_send (conn->tls, conn->watch.fd, data.data, data.size)
                             : send (conn->watch.fd, data.data, data.size, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size < 0 && errno == ECONNRESET)
        conn->was_reset = true;
    if (size > 0 && self->counts)
        conn_entry_add (&conn->entry.bytes_out, (uint64_t) size);
    return s_result (size);
}

static int
s_socket_option (int fd, int option)
{
    int value = 0;
    socklen_t size = sizeof value;
    return getsockopt (fd, SOL_SOCKET, option, &value, &size) == 0 ? value : 0;
}

uint64_t
server_in_transit (server_conn_t *conn)
{
    int fd = conn->watch.fd, unacknowledged = 0;
    if (!conn->family)
        conn->family = s_socket_option (fd, SO_DOMAIN);
    //  A Unix socket writes directly into the client's receive queue, and reports a reset if the client
    //  closes its socket with unread input.
    if (conn->family == AF_UNIX) {
        conn->was_reset = conn->was_reset || s_socket_option (fd, SO_ERROR) == ECONNRESET;
        return conn->was_reset ? UINT64_MAX : 0;
    }
    if (ioctl (fd, SIOCOUTQ, &unacknowledged) != 0)
        return UINT64_MAX;
    //  The client cannot decrypt the beginning of a TLS record until it has the end.
    return (uint64_t) unacknowledged + (conn->tls && unacknowledged ? S_TLS_RECORD_MAX : 0);
}

void
server_reset (const server_conn_t *conn)
{
    tcp_reset_on_close (conn->watch.fd);
}

void
server_shut_down (server_conn_t *conn)
{
    if (conn->tls)
        tls_finish (conn->tls, conn->watch.fd);
    shutdown (conn->watch.fd, SHUT_WR);
}

ssize_t
server_discard (const server_conn_t *conn)
{
    char nowhere[16384]; // With MSG_TRUNC, TCP discards the bytes without copying them
    ssize_t total = 0, size = 1;
    for (int count = 0; count < S_DISCARDS && size > 0; count++) {
        size = s_result (recv (conn->watch.fd, nowhere, sizeof nowhere, MSG_DONTWAIT | MSG_TRUNC));
        total += size;
    }
    return size < 0 ? size : total;
}

void
server_set_deadline (server_base_t *self, server_conn_t *conn, uint64_t at)
{
    if (at)
        timer_heap_set (&self->deadlines, &conn->deadline, at);
    else
        timer_heap_unset (&self->deadlines, &conn->deadline);
}

server_conn_t *
server_expired (server_base_t *self)
{
    while (self->deadlines.count && self->deadlines.timers[0]->at <= self->now) {
        server_conn_t *conn = (server_conn_t *) (void *) ((char *) self->deadlines.timers[0]
                                                          - offsetof (server_conn_t, deadline));
        if (s_has_answered (self, conn))
            s_queue (self, conn, conn->stage == SERVER_UNKNOWN ? s_classify (self, conn) : HANDSHAKE_BEGUN);
        else if (s_deserves_grace (self, conn)) {
            conn->had_grace = true;
            server_set_deadline (self, conn, conn->deadline.at + S_GRACE_MS);
        } else
            return conn;
    }
    return NULL;
}

uint64_t
server_turn (server_base_t *self)
{
    uint64_t next = sooner (s_turn_handshakes (self), listeners_turn (&self->listeners, self->now));
    return self->deadlines.count ? sooner (next, self->deadlines.timers[0]->at - self->now) : next;
}
