//  listeners: see listeners.h.
//  SPDX-License-Identifier: MPL-2.0
#include "listeners.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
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

static int
s_nothing (void)
{
    return eventfd (0, EFD_CLOEXEC);
}

bool
listeners_open (listeners_t *self)
{
    self->spare = s_nothing ();
    return self->spare >= 0;
}

void
listeners_close (listeners_t *self)
{
    while (self->count)
        local_socket_close (self->fds[--self->count]);
    if (self->spare >= 0)
        close (self->spare);
    self->spare = -1;
}

char *
listeners_add (listeners_t *self, const char *endpoint, const char **why)
{
    char name[TCP_NAME_MAX], text[TCP_NAME_MAX + 8];
    bool local = strncmp (endpoint, "ipc:", 4) == 0;
    *why = "too many endpoints";
    int fd = self->count == LISTENERS_MAX ? -1
             : local                      ? local_socket_listen (endpoint, S_BACKLOG, why)
                                          : tcp_listen (endpoint, S_BACKLOG, why);
    if (fd < 0)
        return NULL;
    struct epoll_event event = { .events = EPOLLIN, .data.u64 = self->mark + self->count };
    epoll_ctl (self->epoll, EPOLL_CTL_ADD, fd, &event);
    self->fds[self->count++] = fd;
    if (local) {
        context_serve (files_place (fd));
        return local_socket_endpoint (fd);
    }
    tcp_name (fd, false, name);
    snprintf (text, sizeof text, "tcp://%s", name);
    return strdup (text);
}

static void
s_poll (listeners_t *self, bool on)
{
    for (size_t at = 0; at < self->count; at++) {
        struct epoll_event event = { .events = EPOLLIN, .data.u64 = self->mark + at };
        epoll_ctl (self->epoll, on ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, self->fds[at], &event);
    }
}

//  Without a free descriptor, the reserved one accepts the client and closes it: otherwise the client would
//  wait, and the listener would stay readable.
static bool
s_turn_away (listeners_t *self, int listener)
{
    if (self->spare >= 0)
        close (self->spare);
    int fd = accept4 (listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd >= 0)
        close (fd);
    self->spare = s_nothing ();
    files_count_refused (fd >= 0);
    return fd >= 0;
}

void
listeners_accept (listeners_t *self, uint64_t mark, uint64_t now)
{
    int listener = self->fds[mark - self->mark];
    for (int count = 0; count < S_ACCEPTS; count++) {
        int fd = accept4 (listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && (errno == ECONNABORTED || errno == EINTR))
            continue;
        if (fd < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            return;
        if (fd < 0 && (errno == EMFILE || errno == ENFILE) && s_turn_away (self, listener))
            continue;
        bool reserved = !self->members && fd >= files_reserve_begin ();
        if (fd >= 0 && !reserved && self->add (self->arg, fd))
            continue;
        if (fd >= 0)
            close (fd);
        files_count_refused (reserved);
        if (reserved)
            continue;
        s_poll (self, false);
        self->accept_again = now + S_ACCEPT_AGAIN_MS;
        return;
    }
}

uint64_t
listeners_turn (listeners_t *self, uint64_t now)
{
    if (self->accept_again && now >= self->accept_again) {
        self->accept_again = 0;
        s_poll (self, true);
    }
    return self->accept_again ? self->accept_again - now : UINT64_MAX;
}
