//  server: see server.h.
//  SPDX-License-Identifier: MPL-2.0
#include "server.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "host/keepalive.h"

#define S_HANDSHAKES 4 // Steps per turn
#define S_DISCARDS 64  // Reads per call of server_discard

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

ssize_t
server_read (const server_base_t *self, server_conn_t *conn, void *data, size_t capacity)
{
    ssize_t size = conn->tls ? tls_recv (conn->tls, conn->watch.fd, data, capacity, false)
                             : recv (conn->watch.fd, data, capacity, MSG_DONTWAIT);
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
    if (size > 0 && self->counts)
        conn_entry_add (&conn->entry.bytes_out, (uint64_t) size);
    return s_result (size);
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
