//  zap_actor: see zap_actor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zap_actor.h"

#include "answerer.h"
#include "base/mem.h"

#define S_ENDPOINT "inproc://zeromq.zap.01" // By RFC 27

typedef struct {
    answerer_t answerer;
    zap_actor_args_t args;
} s_zap_t;

static void
s_destroy (void **self_p)
{
    s_zap_t *self = *self_p;
    if (self)
        answerer_close (&self->answerer);
    mem_free (self);
    *self_p = NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    static const char s_taken[] = "another ZAP authentication handler is already running in this process";
    s_zap_t *self = mem_alloc_zero (1, sizeof (s_zap_t));
    if (!self)
        return NULL;
    self->args = *(const zap_actor_args_t *) args;
    if (!answerer_open (&self->answerer, S_ENDPOINT)) {
        if (self->answerer.socket && zmq_errno () == EADDRINUSE)
            buf_add (why, s_taken, sizeof s_taken - 1);
        s_destroy ((void **) &self);
    }
    return self;
}

//  A request: routing id, an empty frame, then what zap_read takes. The reply has the same envelope.
static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    s_zap_t *self = arg;
    zap_request_t request;
    char user[2 * CURVE_KEY + 1];
    bytes_t reply[1 + ZAP_REPLY_FRAMES];
    (void) which;
    (void) moment;
    if (!multipart_receive (&self->answerer.frames, self->answerer.socket))
        return false;
    const bytes_t *frames = self->answerer.frames.frames;
    if (self->answerer.frames.count > 2 && zap_read (frames + 2, self->answerer.frames.count - 2, &request)) {
        zap_verdict_t verdict = self->args.judge (self->args.arg, &request);
        reply[0] = bytes_of (NULL, 0);
        zap_reply (&request, verdict, user, reply + 1);
        multipart_send (self->answerer.socket, frames[0], reply, 1 + ZAP_REPLY_FRAMES, NULL);
    }
    return true;
}

const actor_spec_t zap_actor_spec = {
    .name = "zap",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = answerer_sockets,
    .receive = s_receive,
};
