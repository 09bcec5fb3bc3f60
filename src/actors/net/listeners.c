//  listeners: see listeners.h.
//  SPDX-License-Identifier: MPL-2.0
#include "listeners.h"

#include <errno.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "host/context.h"
#include "host/files.h"
#include "host/local_socket.h"
#include "tcp_listen.h"

#define S_ACCEPTS 64          // Per turn
#define S_BACKLOG 1024        // Connections waiting to be accepted
#define S_ACCEPT_AGAIN_MS 100 // After running out of memory or descriptors

bool
listeners_open (listeners_t *self, poll_source_t *source)
{
    self->source = source;
    self->spare = -1;
    return !self->queue
           || poll_watch_add (self->watches, source, conn_queue_descriptor (self->queue, self->lane),
                              EPOLLIN);
}

void
listeners_drop_sockets (listeners_t *self)
{
    for (; self->count; self->count--) {
        poll_watch_remove (&self->watches[self->count]);
        local_socket_close (self->watches[self->count].fd);
    }
}

void
listeners_close (listeners_t *self)
{
    poll_watch_remove (self->watches);
    listeners_drop_sockets (self);
    if (self->spare >= 0)
        close (self->spare);
    self->spare = -1;
}

bool
listeners_adopt (listeners_t *self, int fd, const char **why)
{
    if (self->spare < 0)
        self->spare = eventfd (0, EFD_CLOEXEC);
    if (self->count < LISTENERS_MAX && self->spare >= 0
        && poll_watch_add (&self->watches[self->count + 1], self->source, fd, EPOLLIN)) {
        self->count++;
        return true;
    }
    *why = self->count == LISTENERS_MAX ? "too many endpoints" : strerror (errno);
    local_socket_close (fd);
    return false;
}

char *
listeners_add (listeners_t *self, const char *endpoint, const char **why)
{
    char name[TCP_NAME_MAX], text[TCP_NAME_MAX + 8];
    bool local = strncmp (endpoint, "ipc:", 4) == 0;
    int fd = local ? local_socket_listen (endpoint, S_BACKLOG, why) : tcp_listen (endpoint, S_BACKLOG, why);
    if (fd < 0 || !listeners_adopt (self, fd, why))
        return NULL;
    if (local) {
        context_serve (files_place (fd));
        return local_socket_endpoint (fd);
    }
    tcp_name (fd, false, name);
    snprintf (text, sizeof text, "tcp://%s", name);
    return strdup (text);
}

void
listeners_pause (listeners_t *self, bool paused)
{
    for (size_t at = 0; at <= self->count; at++)
        if (self->watches[at].source)
            poll_watch_change (&self->watches[at], paused ? 0 : EPOLLIN);
}

static void
s_refuse (const listeners_t *self, moved_conn_t *conn)
{
    if (self->refuse)
        self->refuse (self->arg, conn);
    moved_conn_close (conn);
}

//  Without a free descriptor, the reserved one accepts the client and closes it: otherwise the client would
//  wait, and the listener would stay readable.
static bool
s_turn_away (listeners_t *self, int listener)
{
    if (self->spare >= 0)
        close (self->spare);
    moved_conn_t conn = { .fd = accept4 (listener, NULL, NULL, SOCK_CLOEXEC) };
    if (conn.fd >= 0)
        s_refuse (self, &conn);
    self->spare = eventfd (0, EFD_CLOEXEC);
    files_count_refused (conn.fd >= 0);
    return conn.fd >= 0;
}

static void
s_accept (listeners_t *self, int listener, uint64_t now)
{
    for (int count = 0; count < S_ACCEPTS; count++) {
        moved_conn_t conn = { .fd = accept4 (listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC) };
        if (conn.fd >= 0) {
            bool reserved = !self->members && conn.fd >= files_reserve_begin ();
            files_count_refused (reserved);
            if (reserved || !self->add (self->arg, &conn, false))
                s_refuse (self, &conn);
        } else if (errno == EAGAIN)
            return;
        else if (errno != ECONNABORTED && errno != EINTR
                 && !((errno == EMFILE || errno == ENFILE) && s_turn_away (self, listener))) {
            listeners_pause (self, true);
            self->accept_again = now + S_ACCEPT_AGAIN_MS;
            return;
        }
    }
}

bool
listeners_handle (listeners_t *self, const poll_watch_t *watch, uint64_t now)
{
    if ((uintptr_t) watch - (uintptr_t) self->watches >= sizeof self->watches)
        return false;
    moved_conn_t conn;
    if (watch != self->watches)
        s_accept (self, watch->fd, now);
    else
        for (int count = 0; count < S_ACCEPTS && conn_queue_take (self->queue, self->lane, &conn); count++)
            if (!self->add (self->arg, &conn, true))
                s_refuse (self, &conn);
    return true;
}

uint64_t
listeners_turn (listeners_t *self, uint64_t now)
{
    if (self->accept_again && now >= self->accept_again) {
        self->accept_again = 0;
        listeners_pause (self, false);
    }
    return self->accept_again ? self->accept_again - now : UINT64_MAX;
}
