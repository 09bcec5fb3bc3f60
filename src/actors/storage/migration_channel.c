//  migration_channel: see migration_channel.h.
//  SPDX-License-Identifier: MPL-2.0
#include "migration_channel.h"

#include "actors/base/inflight_bytes.h"
#include "host/context.h"
#include "base/mem.h"

struct migration_channel {
    uint32_t index;
    void *socket;
    int64_t room; // Granted bytes; a batch may exceed the rest
    bool asked;   // WANT was sent
    bool heals;
    zmq_msg_t body;
    bool holds; // body must be closed
};

migration_channel_t *
migration_channel_new (uint32_t index, const char *inproc)
{
    migration_channel_t *self = mem_alloc_zero (1, sizeof (migration_channel_t));
    if (!self)
        return NULL;
    self->index = index;
    self->socket = sock_new_connected (ZMQ_DEALER, inproc, 0, 0); // Limited by bytes on both sides
    migration_msg_t here = { .kind = MIGRATION_MSG_HERE, .actor = index };
    if (!self->socket || !inner_msg_send (self->socket, NULL, bytes_of (&here, sizeof here), NULL))
        migration_channel_destroy (&self);
    return self;
}

static void
s_close_body (migration_channel_t *self)
{
    if (self->holds)
        zmq_msg_close (&self->body);
    self->holds = false;
}

void
migration_channel_destroy (migration_channel_t **self_p)
{
    migration_channel_t *self = *self_p;
    if (!self)
        return;
    s_close_body (self);
    sock_close (&self->socket);
    mem_free (self);
    *self_p = NULL;
}

void *
migration_channel_socket (migration_channel_t *self)
{
    return self->socket;
}

//  Early enough that the grant arrives before the rest is used up.
static void
s_request_credit (migration_channel_t *self)
{
    if (self->asked || self->room > MIGRATION_MSG_MOST / 2)
        return;
    migration_msg_t want = { .kind = self->heals ? MIGRATION_MSG_HEAL : MIGRATION_MSG_WANT,
                             .actor = self->index,
                             .bytes = (uint64_t) (MIGRATION_MSG_MOST - self->room) };
    self->asked = inner_msg_send (self->socket, NULL, bytes_of (&want, sizeof want), NULL);
}

//  The request is repeated with the other priority, because the old one may take long.
void
migration_channel_heals (migration_channel_t *self, bool heals)
{
    if (heals && !self->heals)
        self->asked = false;
    self->heals = heals;
}

size_t
migration_channel_room (migration_channel_t *self)
{
    s_request_credit (self);
    return self->room >= MIGRATION_MSG_LEAST ? (size_t) self->room : 0;
}

void
migration_channel_send (migration_channel_t *self, node_id_t to, uint32_t actor, buf_t *body)
{
    migration_msg_t head = { .kind = MIGRATION_MSG_BATCH, .actor = actor, .node = to };
    size_t size = body->size;
    zmq_msg_t message;
    if (size && inflight_bytes_message (body, &message)) {
        inner_msg_send (self->socket, NULL, bytes_of (&head, sizeof head), &message);
        self->room -= (int64_t) size;
    }
    buf_clear (body);
}

bool
migration_channel_receive (migration_channel_t *self, bytes_t *body, bool *granted)
{
    migration_msg_t head;
    *body = bytes_of (NULL, 0);
    *granted = false;
    s_close_body (self);
    if (!inner_msg_receive (self->socket, NULL, &head, sizeof head, &self->body))
        return false;
    self->holds = true;
    if (head.kind == MIGRATION_MSG_GRANT) {
        self->asked = false;
        self->room += (int64_t) head.bytes;
        *granted = true;
    } else if (head.kind == MIGRATION_MSG_BATCH)
        *body = bytes_of (zmq_msg_data (&self->body), zmq_msg_size (&self->body));
    return true;
}
