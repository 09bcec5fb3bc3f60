//  server: see server.h.
//  SPDX-License-Identifier: MPL-2.0
#include "server.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "host/files.h"
#include "host/guests.h"
#include "host/keepalive.h"

#define S_HANDSHAKES 4         // Steps per turn
#define S_DISCARDS 64          // Reads per call of server_discard
#define S_TLS_RECORD_MAX 16384 // Bytes of plaintext
#define S_SILENT_MAX 10000     // Connections of the whole process
#define S_SILENT_SHARE 4       // They may use one in this many descriptors

bool
server_open (server_base_t *self)
{
    poll_source_init (&self->source);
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

void
server_remove (server_base_t *self, server_conn_t *conn, moved_conn_t *to)
{
    conn_table_remove (self->table, &conn->entry);
    server_end_silence (conn);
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

server_conn_t *
server_next (server_base_t *self, uint32_t *events)
{
    poll_watch_t *watch;
    do
        watch = poll_source_take (&self->source, events);
    while (watch && listeners_handle (&self->listeners, watch, self->now));
    return (server_conn_t *) watch;
}

bool
server_may_handshake (server_base_t *self)
{
    return self->handshakes++ < S_HANDSHAKES;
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
server_peek (const server_base_t *self, server_conn_t *conn, uint8_t *first)
{
    if (conn->tls)
        return s_result (tls_recv (conn->tls, conn->watch.fd, first, 1, true));
    ssize_t size = s_result (recv (conn->watch.fd, first, 1, MSG_PEEK | MSG_DONTWAIT));
    if (size != 1 || *first != TLS_FIRST_BYTE || !self->certificate)
        return size;
    conn->tls = tls_new (self->certificate);
    if (conn->tls)
        return 0;
    denial_log_handshake (self->denials, "TLS", tls_unavailable (self->certificate), conn->entry.address,
                          self->now);
    return SERVER_FAILED;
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
    if (self->counts)
        conn_entry_add (&conn->entry.bytes_in, (uint64_t) size);
    return size;
}

ssize_t
server_write (const server_base_t *self, server_conn_t *conn, bytes_t data)
{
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
    const struct linger abort = { .l_onoff = 1, .l_linger = 0 };
    setsockopt (conn->watch.fd, SOL_SOCKET, SO_LINGER, &abort, sizeof abort);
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
server_expired (const server_base_t *self)
{
    if (self->deadlines.count == 0 || self->deadlines.timers[0]->at > self->now)
        return NULL;
    return (server_conn_t *) (void *) ((char *) self->deadlines.timers[0]
                                       - offsetof (server_conn_t, deadline));
}

uint64_t
server_turn (server_base_t *self)
{
    self->handshakes = 0;
    uint64_t next = listeners_turn (&self->listeners, self->now);
    return self->deadlines.count ? sooner (next, self->deadlines.timers[0]->at - self->now) : next;
}
