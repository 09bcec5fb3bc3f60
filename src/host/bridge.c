//  bridge: see bridge.h.
//  SPDX-License-Identifier: MPL-2.0
#include "bridge.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "files.h"
#include "base/mem.h"
#include "threads.h"

#define S_FILES_END 3   // Two sockets, and a reserve
#define S_MESSAGES 64   // From one socket, before others are read
#define S_FULL_MS 1     // Retry interval for a message that must wait
#define S_REPLIES 65536 // That may wait for a socket of the host: others are lost, so more than its window

struct bridge {
    pthread_t thread;
    bool runs;
    int bell; // Readable when the thread must end
    size_t count;
    void **sockets;         // Pairs of outer and inner socket
    zmq_pollitem_t *events; // For them and the bell
};

static bool
s_has_room (void *socket)
{
    int events = 0;
    size_t size = sizeof events;
    return zmq_getsockopt (socket, ZMQ_EVENTS, &events, &size) == 0 && (events & ZMQ_POLLOUT);
}

//  An empty frame after the routing id turns it into an envelope (doc/reference/protocol.md, "Envelopes").
static void
s_add_empty (void *to)
{
    zmq_send (to, "", 0, ZMQ_DONTWAIT | ZMQ_SNDMORE);
}

//  Forwards one message. False: there is none.
static bool
s_pass (bridge_t *self, size_t at)
{
    void *from = self->sockets[at], *to = self->sockets[at ^ 1];
    bool reply = at % 2;
    zmq_msg_t frame;
    bool more = true;
    zmq_msg_init (&frame);
    for (size_t count = 0; more; count++) {
        if (!sock_receive (from, &frame))
            return false;
        more = zmq_msg_more (&frame);
        if (reply && count == 1)
            continue;
        if (zmq_msg_send (&frame, to, ZMQ_DONTWAIT | (more ? ZMQ_SNDMORE : 0)) == -1)
            zmq_msg_close (&frame); // Its client has disconnected
        if (!reply && count == 0)
            s_add_empty (to);
    }
    return true;
}

//  True if a message must wait.
static bool
s_turn (bridge_t *self)
{
    bool waits = false;
    for (size_t at = 0; at < 2 * self->count; at++) {
        if (!(self->events[at].revents & ZMQ_POLLIN))
            continue;
        int left = S_MESSAGES;
        bool room;
        while ((room = s_has_room (self->sockets[at ^ 1])) && left && s_pass (self, at))
            left--;
        waits = waits || !room;
    }
    return waits;
}

static void *
s_run (void *arg)
{
    bridge_t *self = arg;
    threads_set_name ("bridge");
    zmq_pollitem_t *bell = &self->events[2 * self->count];
    //  Another error: one of the contexts is ending, and waits for its sockets
    while (zmq_poll (self->events, (int) (2 * self->count) + 1, -1) >= 0 || errno == EINTR) {
        bool waits = s_turn (self);
        if (bell->revents)
            break;
        if (waits)
            zmq_poll (bell, 1, S_FULL_MS);
    }
    for (size_t at = 0; at < 2 * self->count; at++)
        sock_close (&self->sockets[at]);
    return NULL;
}

static bool
s_open (bridge_t *self, void *outside, context_t *inside, const char *endpoint, size_t at)
{
    int linger = 0, replies = S_REPLIES;
    void **sockets = &self->sockets[2 * at];
    sockets[0] = zmq_socket (outside, ZMQ_ROUTER);
    sockets[1] = context_socket (inside, ZMQ_DEALER);
    if (!sockets[0] || !sockets[1])
        return false;
    zmq_setsockopt (sockets[0], ZMQ_LINGER, &linger, sizeof linger);
    zmq_setsockopt (sockets[0], ZMQ_SNDHWM, &replies, sizeof replies);
    for (size_t side = 0; side < 2; side++)
        self->events[2 * at + side] = (zmq_pollitem_t) { .socket = sockets[side], .events = ZMQ_POLLIN };
    return sock_connect (sockets[1], endpoint) == 0 && sock_bind (sockets[0], endpoint) == 0;
}

//  CZMQ's context starts its threads with its first socket, and aborts the process if that fails.
static bool
s_start (bridge_t *self, context_t *inside, const char *const *endpoints)
{
    if (!files_allow (S_FILES_END * self->count + 8) || !threads_allow (3))
        return false;
    sigset_t before;
    threads_mask (&before);
    void *outside = context_czmq ();
    bool opened = outside;
    for (size_t at = 0; opened && at < self->count; at++)
        opened = s_open (self, outside, inside, endpoints[at], at);
    int error = errno;
    threads_unmask (&before);
    self->bell = opened ? eventfd (0, EFD_CLOEXEC) : -1;
    if (self->bell >= 0) {
        self->events[2 * self->count] = (zmq_pollitem_t) { .fd = self->bell, .events = ZMQ_POLLIN };
        error = threads_start (&self->thread, s_run, self);
        self->runs = !error;
    }
    errno = error;
    return self->runs;
}

bridge_t *
bridge_new (context_t *context, const char *const *endpoints, size_t count)
{
    bridge_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->bell = -1;
    self->count = count;
    self->sockets = mem_alloc_zero (2 * count, sizeof *self->sockets);
    self->events = mem_alloc_zero (2 * count + 1, sizeof *self->events);
    if (!self->sockets || !self->events || !s_start (self, context, endpoints)) {
        int error = errno;
        bridge_destroy (&self);
        errno = error;
    }
    return self;
}

void
bridge_destroy (bridge_t **self_p)
{
    bridge_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    if (self->runs) {
        eventfd_write (self->bell, 1);
        pthread_join (self->thread, NULL);
    }
    for (size_t at = 0; self->sockets && at < 2 * self->count; at++)
        sock_close (&self->sockets[at]);
    if (self->bell >= 0)
        close (self->bell);
    mem_free (self->events);
    mem_free (self->sockets);
    mem_free (self);
}
