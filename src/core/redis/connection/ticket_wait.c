//  ticket_wait: see ticket_wait.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ticket_wait.h"

#include "base/mem.h"
#include "connection_impl.h"
#include "gateway_impl.h"
#include "request_impl.h"
#include "upstream.h"

//  These keep a ticket's requests from queueing behind those of its client, or behind each other.
#define S_WAIT_LANE (1U << 29)
#define S_RELEASE_LANE (1U << 28)

//  It outlives its client until its requests have been answered.
struct ticket_wait {
    redis_request_t asker;
    ticket_wait_fn *then; // NULL: the client no longer waits
    void *arg;
    uint64_t number;
    ticket_demand_t demand;
    uint32_t unanswered;
    bool is_used;
    bytes_t map, key;
};

static void
s_replied (redis_request_t *asker, const reply_t *reply, uint64_t mark);

//  Returns false if out of memory. A ticket that cannot be released expires.
static bool
s_send (ticket_wait_t *self, bool releases)
{
    gateway_t *gateway = self->asker.gateway;
    uint64_t demand = OPT_type | OPT_count | (self->demand.moves ? 0 : OPT_plain);
    const options_t options = { .given = OPT_ticket | OPT_wait | (releases ? OPT_release : demand),
                                .ticket = self->number,
                                .wait = releases ? 0 : WIRE_WAIT_MAX,
                                .type = bytes_str (collection_type_name (self->demand.type)),
                                .count = self->demand.count };
    const grid_request_t wait = { OP_WAIT, self->map, self->key, true, value_nil (), &options };
    self->asker.lane = (uint32_t) self->number ^ (releases ? S_RELEASE_LANE : S_WAIT_LANE);
    bool is_sent = upstream_add (gateway->upstream, &self->asker, &wait, NULL, s_replied, 0,
                                 gateway->moment.now);
    self->unanswered += is_sent;
    gateway->blocking.waits += is_sent;
    return is_sent;
}

static void
s_replied (redis_request_t *asker, const reply_t *reply, uint64_t mark)
{
    ticket_wait_t *self = asker->memory;
    (void) mark;
    self->unanswered--;
    asker->gateway->blocking.waits--;
    if (self->then) {
        if (reply->status != ZGRID_NOTFOUND || !s_send (self, false))
            self->then (self->arg, reply->status == ZGRID_OK);
        return;
    }
    //  The first release may have overtaken the WAIT.
    if (reply->status == ZGRID_OK)
        (void) s_send (self, true);
    if (!self->unanswered)
        mem_free (self);
}

ticket_wait_t *
ticket_wait_new (const redis_request_t *request, bytes_t key, ticket_demand_t demand, ticket_wait_fn *then,
                 void *arg)
{
    gateway_t *gateway = request->gateway;
    bytes_t map = request_map (request);
    ticket_wait_t *self = mem_alloc (sizeof *self + map.size + key.size);
    if (!self)
        return NULL;
    if (!gateway->blocking.last_ticket) // The upper half identifies this gateway
        gateway->blocking.last_ticket = request_random (request) << 32;
    *self = (ticket_wait_t) { .asker = { .gateway = gateway, .system = true, .memory = self },
                              .then = then,
                              .arg = arg,
                              .number = ++gateway->blocking.last_ticket,
                              .demand = demand };
    uint8_t *names = (uint8_t *) (self + 1);
    self->map = bytes_of (memcpy (names, map.data, map.size), map.size);
    self->key = bytes_of (memcpy (names + map.size, key.data, key.size), key.size);
    if (!s_send (self, false)) {
        mem_free (self);
        return NULL;
    }
    gateway->group->tickets++;
    ++*gateway_group_tickets_for (gateway->group, key);
    return self;
}

uint64_t
ticket_wait_use (ticket_wait_t *self)
{
    self->is_used = true;
    return self->number;
}

void
ticket_wait_destroy (ticket_wait_t **self_p)
{
    ticket_wait_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    self->then = NULL;
    self->asker.gateway->group->tickets--;
    --*gateway_group_tickets_for (self->asker.gateway->group, self->key);
    if (!self->is_used)
        (void) s_send (self, true);
    if (!self->unanswered)
        mem_free (self);
}
