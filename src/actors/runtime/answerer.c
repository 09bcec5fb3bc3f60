//  answerer: see answerer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "answerer.h"

#include "host/context.h"

bool
answerer_open (answerer_t *self, const char *endpoint)
{
    self->socket = sock_new (ZMQ_ROUTER);
    return self->socket && sock_bind (self->socket, endpoint) == 0;
}

void
answerer_close (answerer_t *self)
{
    multipart_close (&self->frames);
    sock_close_bound (&self->socket);
}

size_t
answerer_sockets (void *arg, void **sockets)
{
    const answerer_t *self = arg;
    sockets[0] = self->socket;
    return 1;
}
