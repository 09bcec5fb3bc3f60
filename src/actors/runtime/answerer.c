//  answerer: see answerer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "answerer.h"

#include "host/context.h"

bool
answerer_open (answerer_t *self, const char *endpoint)
{
    self->endpoint = endpoint;
    self->socket = sock_new (ZMQ_ROUTER);
    self->bound = self->socket && sock_bind (self->socket, endpoint) == 0;
    return self->bound;
}

void
answerer_close (answerer_t *self)
{
    multipart_close (&self->frames);
    if (self->bound)
        zmq_unbind (self->socket, self->endpoint);
    sock_close (&self->socket);
}

size_t
answerer_sockets (void *arg, void **sockets)
{
    const answerer_t *self = arg;
    sockets[0] = self->socket;
    return 1;
}

//  There is nothing to do without a question.
uint64_t
answerer_turn (void *arg, const timestamps_t *moment)
{
    (void) arg;
    (void) moment;
    return UINT64_MAX;
}
