//  journal_queue: see journal_queue.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_queue.h"

#include <pthread.h>

#include "base/mem.h"
#include "host/context.h"

struct journal_queue {
    pthread_mutex_t lock; // Held only during a send, which never blocks
    void *socket;
};

journal_queue_t *
journal_queue_new (const char *inproc)
{
    journal_queue_t *self = mem_alloc (sizeof *self);
    if (!self)
        return nullptr;
    *self = (journal_queue_t) { PTHREAD_MUTEX_INITIALIZER, sock_new_connected (ZMQ_DEALER, inproc, 0, 0) };
    if (!self->socket)
        journal_queue_destroy (&self);
    return self;
}

void
journal_queue_destroy (journal_queue_t **self_p)
{
    journal_queue_t *self = *self_p;
    if (!self)
        return;
    sock_close (&self->socket);
    pthread_mutex_destroy (&self->lock);
    mem_free (self);
    *self_p = nullptr;
}

bool
journal_queue_send (journal_queue_t *self, const journal_msg_t *head, zmq_msg_t *body)
{
    pthread_mutex_lock (&self->lock);
    bool is_sent = inner_msg_send (self->socket, nullptr, bytes_of (head, sizeof *head), body);
    pthread_mutex_unlock (&self->lock);
    return is_sent;
}
