//  sim_pubsub: see sim_pubsub.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_pubsub.h"

#include <assert.h>
#include <stdlib.h>

#include "router/pubsub/pubsub.h"
#include "sim_gateway.h"
#include "sim_mailbox.h"

enum { S_REQUEST, S_GATEWAY_FOLLOWS, S_MEMBER_FOLLOWS, S_MESSAGE };

struct sim_pubsub {
    process_t *process;
    mailbox_t mailbox;
    pubsub_t *pubsub;
    subscribers_t *gateways, *members;
    buf_t follows; // All frames sent to other members, which a new connection repeats
    process_t *publishers[SIM_SLOTS_MAX];
    uint64_t last_arrival[SIM_SLOTS_MAX];
};

static void
s_on_arrival (sim_t *sim, event_t *event)
{
    sim_pubsub_t *self = sim->processes[event->process]->pubsub;
    if (self)
        mailbox_post (&self->mailbox, event->kind, event_body (event))->number = event->number;
    event_free (event);
}

static void
s_transmit (sim_pubsub_t *self, const process_t *to, unsigned kind, uint32_t number, bytes_t body)
{
    sim_t *sim = self->process->sim;
    event_t *event = event_new (s_on_arrival, body);
    event->process = to->index;
    event->kind = kind;
    event->number = number;
    bool is_slow = sim->faults_on && chance_of (&sim->chance.redis, 0.03);
    uint64_t arrival = sim->now
                       + chance_between (&sim->chance.redis, 200,
                                         is_slow ? 300000 : sim->network->latency_max);
    if (arrival > self->last_arrival[to->slot])
        self->last_arrival[to->slot] = arrival;
    sim_at (sim, self->last_arrival[to->slot], event);
}

static bool
s_is_following (const sim_pubsub_t *self, bytes_t topic)
{
    bool is_following = false;
    mp_reader_t reader = mp_of (buf_bytes (&self->follows));
    for (bytes_t frame; mp_bytes (&reader, &frame);)
        if (bytes_equal (bytes_after (frame, 1), topic))
            is_following = frame.data[0];
    return is_following;
}

static void
s_send (void *arg, bytes_t topic, bytes_t body, bool here, bool members)
{
    sim_pubsub_t *self = arg;
    sim_t *sim = self->process->sim;
    buf_t message = BUF_INIT;
    buf_add (&message, topic.data, topic.size);
    buf_add (&message, body.data, body.size);
    if (here)
        gateways_receive_message (self->process, buf_bytes (&message), (uint32_t) topic.size);
    for (uint32_t slot = 0; members && slot < sim->plan.slots_max; slot++) {
        const process_t *to = process_at (sim, slot);
        if (to && subscribers_is_open (self->members, to->index) && s_is_following (to->pubsub, topic)
            && !sim->network->cut[self->process->slot][slot])
            s_transmit (self, to, S_MESSAGE, (uint32_t) topic.size, buf_bytes (&message));
    }
    buf_clear (&message);
}

static bytes_t
s_frame (uint8_t frame[1 + SUBSCRIBERS_FRAME_MAX], bytes_t topic, bool on)
{
    assert (topic.size <= SUBSCRIBERS_FRAME_MAX);
    frame[0] = on;
    memcpy (frame + 1, topic.data, topic.size);
    return bytes_of (frame, 1 + topic.size);
}

static void
s_follow (void *arg, bytes_t topic, bool on)
{
    sim_pubsub_t *self = arg;
    uint8_t space[1 + SUBSCRIBERS_FRAME_MAX];
    bytes_t frame = s_frame (space, topic, on);
    wire_add_bytes (&self->follows, frame);
    for (uint32_t slot = 0; slot < SIM_SLOTS_MAX; slot++)
        if (self->publishers[slot])
            s_transmit (self, self->publishers[slot], S_MEMBER_FOLLOWS, self->process->index, frame);
}

//  Where the reply to a RELEASE goes.
typedef struct {
    uint64_t router, number;
} address_t;

static void
s_reply (void *arg, bytes_t encoded, bytes_t record)
{
    sim_pubsub_t *self = arg;
    address_t address;
    memcpy (&address, encoded.data, sizeof address);
    gateways_receive_published (self->process, (uint32_t) address.router, address.number, record);
}

static void
s_answer (sim_pubsub_t *self, uint32_t router, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    buf_t reply = BUF_INIT;
    bool opened = wire_open (body, &reader);
    while (opened && wire_next_request (&reader, &request) == WIRE_RECORD) {
        if (request.op == OP_RELEASE) {
            address_t address = { router, request.id };
            pubsub_release (self->pubsub, &request, bytes_of (&address, sizeof address));
            continue;
        }
        buf_reset (&reply);
        pubsub_answer (self->pubsub, &request, &reply);
        gateways_receive_published (self->process, router, request.id, buf_bytes (&reply));
    }
    buf_clear (&reply);
}

static void
s_receive (void *arg, const event_t *event)
{
    sim_pubsub_t *self = arg;
    uint64_t now = process_local (self->process);
    bytes_t body = event_body (event), token;
    switch (event->kind) {
        case S_REQUEST:
            s_answer (self, event->number, body);
            break;
        case S_GATEWAY_FOLLOWS:
            if (subscribers_receive (self->gateways, 0, body, now, &token) == SUB_EVENT_SYNC)
                pubsub_sync (self->pubsub, token);
            break;
        case S_MEMBER_FOLLOWS:
            if (subscribers_receive (self->members, event->number, body, now, &token) == SUB_EVENT_SYNC)
                pubsub_sync_member (self->pubsub, token);
            break;
        default:
            pubsub_relay (self->pubsub, bytes_of (body.data, event->number),
                          bytes_after (body, event->number));
    }
}

static uint64_t
s_turn (void *arg)
{
    sim_pubsub_t *self = arg;
    return pubsub_turn (self->pubsub, process_local (self->process));
}

void
sim_pubsub_request (sim_pubsub_t *self, uint32_t router, bytes_t body)
{
    mailbox_post (&self->mailbox, S_REQUEST, body)->number = router;
}

void
sim_pubsub_follow (sim_pubsub_t *self, bytes_t topic, bool on)
{
    uint8_t space[1 + SUBSCRIBERS_FRAME_MAX];
    mailbox_post (&self->mailbox, S_GATEWAY_FOLLOWS, s_frame (space, topic, on));
}

void
sim_pubsub_set_view (sim_pubsub_t *self, const view_t *view)
{
    for (uint32_t at = 0; at < view->members_count; at++) {
        process_t *other = process_of (self->process->sim, view->members[at].id);
        if (!other || !other->pubsub || other == self->process || self->publishers[other->slot] == other)
            continue;
        self->publishers[other->slot] = other;
        subscribers_open (other->pubsub->members, self->process->index);
        mp_reader_t reader = mp_of (buf_bytes (&self->follows));
        for (bytes_t frame; mp_bytes (&reader, &frame);)
            s_transmit (self, other, S_MEMBER_FOLLOWS, self->process->index, frame);
    }
    pubsub_set_view (self->pubsub, view);
    subscribers_keep (self->members, view, process_local (self->process));
    mailbox_wake (&self->mailbox);
}

sim_pubsub_t *
sim_pubsub_new (process_t *process, audience_t *audience)
{
    sim_pubsub_t *self = calloc (1, sizeof *self);
    assert (self);
    self->process = process;
    self->mailbox = (mailbox_t) { .process = process, .arg = self, .receive = s_receive, .turn = s_turn };
    pubsub_config_t config = { .node = process->id,
                               .message_max = 65536,
                               .idle_max = 65536,
                               .lease = &process->lease,
                               .audience = audience };
    self->pubsub = pubsub_new (
        &config, &(pubsub_port_t) { .arg = self, .send = s_send, .follow = s_follow, .reply = s_reply });
    assert (self->pubsub);
    subscribers_port_t port = pubsub_subscribers_port (self->pubsub);
    subscribers_config_t gateways = { .keyless = true, .counts = true, .subscriptions_max = UINT32_MAX };
    subscribers_config_t members = { .members = true, .subscriptions_max = UINT32_MAX };
    self->gateways = subscribers_new (&gateways, pubsub_topics (self->pubsub), &port);
    self->members = subscribers_new (&members, pubsub_topics (self->pubsub), &port);
    assert (self->gateways && self->members);
    return self;
}

void
sim_pubsub_destroy (sim_pubsub_t **self_p)
{
    sim_pubsub_t *self = *self_p;
    subscribers_destroy (&self->gateways);
    subscribers_destroy (&self->members);
    pubsub_destroy (&self->pubsub);
    mailbox_clear (&self->mailbox);
    buf_clear (&self->follows);
    free (self);
    *self_p = NULL;
}
