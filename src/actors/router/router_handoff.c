//  router_handoff: carries transactions to other routers (router/handoff.h). The first router of this node
//  receives them on its inproc endpoint, and other members on their public ones.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#define S_MARK 'h' // The first byte of an envelope, which must not look like a body
#define S_ENVELOPE_SIZE 9

//  A commit can take long enough to make the connection look silent, so PINGs go along with it.
static bool
s_is_reachable (void *arg, node_id_t node)
{
    router_t *self = arg;
    if (node == self->node)
        return self->first_router && !self->is_stopping && !(self->directory->stuck_routers & 1);
    if (!router_open_line (self, node, FORWARD_ROUTER))
        return false;
    owner_connections_probe (self->owners, node, FORWARD_ROUTER, self->now);
    return owner_connections_is_ready (self->owners, node, FORWARD_ROUTER, self->now);
}

static bool
s_send (void *arg, node_id_t node, uint64_t mark, bytes_t body)
{
    router_t *self = arg;
    if (node != self->node)
        return owner_connections_send (self->owners, node, FORWARD_ROUTER, mark, body, self->now);
    uint8_t envelope[S_ENVELOPE_SIZE] = { S_MARK };
    memcpy (envelope + 1, &mark, sizeof mark);
    const bytes_t frames[] = { bytes_str (""), body };
    return multipart_send (self->first_router, bytes_of (envelope, sizeof envelope), frames, 2, NULL) == 0;
}

handoff_port_t
router_handoff_port (router_t *self)
{
    return (handoff_port_t) { self, s_is_reachable, s_send };
}

bool
router_receive_handoff (router_t *self)
{
    multipart_t *in = &self->frames;
    uint64_t mark;
    multipart_close (in);
    if (!multipart_receive (in, self->first_router))
        return false;
    if (in->count == 3 && in->frames[0].size == S_ENVELOPE_SIZE) {
        memcpy (&mark, in->frames[0].data + 1, sizeof mark);
        transact_receive (self->transact, mark, in->frames[2], self->now);
    }
    return true;
}
