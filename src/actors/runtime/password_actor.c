//  password_actor: see password_actor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "password_actor.h"

#include <sodium.h>

#include "actors/runtime/answerer.h"
#include "base/mem.h"
#include "host/password.h"

static void
s_destroy (void **self_p)
{
    answerer_t *self = *self_p;
    if (self)
        answerer_close (self);
    mem_free (self);
    *self_p = NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    void *self = mem_alloc_zero (1, sizeof (answerer_t));
    (void) why;
    if (self && !answerer_open (self, args))
        s_destroy (&self);
    return self;
}

static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    answerer_t *self = arg;
    const bytes_t *frames = self->frames.frames;
    (void) which;
    (void) moment;
    if (!multipart_receive (&self->frames, self->socket))
        return false;
    if (self->frames.count == 4) {
        uint8_t good = password_check (frames[2], (const char *) frames[3].data);
        sodium_memzero (zmq_msg_data (&self->frames.messages[2]), frames[2].size);
        bytes_t reply[2] = { frames[1], bytes_of (&good, 1) };
        multipart_send (self->socket, frames[0], reply, 2, NULL);
    }
    return true;
}

const actor_spec_t password_actor_spec = {
    .name = "password",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = answerer_sockets,
    .receive = s_receive,
};
