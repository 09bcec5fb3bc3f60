//  sim_pubsub: see sim_pubsub.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_pubsub.h"

#include <assert.h>
#include <stdlib.h>

#include "router/pubsub/pubsub.h"
#include "sim_gateway.h"
#include "sim_mailbox.h"
#include "sim_ports.h"

#define S_RECONNECT_MS 100
#define S_PROBE_CHANNEL "probe"
#define S_PROBE_TOPIC bytes_of ("c" S_PROBE_CHANNEL, sizeof "c" S_PROBE_CHANNEL)

enum { S_REQUEST, S_GATEWAY_FOLLOWS, S_MEMBER_FOLLOWS, S_MEMBER_LEFT, S_MESSAGE, S_END, S_PROBE };

//  The connection on which a member subscribes at another one.
typedef struct {
    process_t *subscriber;
    process_t *publisher; // NULL while it is broken
    uint32_t number;      // The publisher's key for it
    buf_t topics;         // The subscriptions that the publisher has received
    uint64_t last_arrival[2];
    uint64_t full_until; // The publisher drops messages until then
} link_t;

struct sim_pubsub {
    process_t *process;
    mailbox_t mailbox;
    pubsub_t *pubsub;
    subscribers_t *gateways, *members;
    const view_t *view;
    buf_t topics;                // Its subscriptions, which a new connection repeats
    link_t links[SIM_SLOTS_MAX]; // By the publisher's slot
    uint64_t connect_at;         // Local
    uint32_t accepted;           // The number of connections that others have made
    buf_t held;                  // Replies that wait for pubsub_may_acknowledge
    struct {
        buf_t topics;
        uint64_t full_until; // Messages to it are dropped until then
    } routers[SIM_ROUTERS_MAX];
    const process_t *sender; // Of the message that is being relayed
    uint64_t probe_arrivals[SIM_SLOTS_MAX];
};

//  ------------------------------------------------------------------------------------------------
//  Sets of topics

static bool
s_has_topic (const buf_t *topics, bytes_t wanted)
{
    mp_reader_t reader = mp_of (buf_bytes (topics));
    for (bytes_t topic; mp_bytes (&reader, &topic);)
        if (bytes_equal (topic, wanted))
            return true;
    return false;
}

static void
s_apply_frame (buf_t *topics, bytes_t frame)
{
    buf_t changed = BUF_INIT;
    mp_reader_t reader = mp_of (buf_bytes (topics));
    for (bytes_t topic; mp_bytes (&reader, &topic);)
        if (!bytes_equal (topic, bytes_after (frame, 1)))
            wire_add_bytes (&changed, topic);
    if (frame.data[0])
        wire_add_bytes (&changed, bytes_after (frame, 1));
    buf_clear (topics);
    *topics = changed;
}

static bytes_t
s_frame (uint8_t frame[1 + SUBSCRIBERS_FRAME_MAX], bytes_t topic, bool on)
{
    assert (topic.size <= SUBSCRIBERS_FRAME_MAX);
    frame[0] = on;
    memcpy (frame + 1, topic.data, topic.size);
    return bytes_of (frame, 1 + topic.size);
}

//  ------------------------------------------------------------------------------------------------
//  Connections between members

//  Returns NULL unless that process is running, and is connected to the publisher.
static link_t *
s_link (const process_t *subscriber, const process_t *publisher)
{
    link_t *link = subscriber && subscriber->pubsub ? &subscriber->pubsub->links[publisher->slot] : NULL;
    return link && link->publisher == publisher ? link : NULL;
}

//  Whatever is in transit gets lost.
static void
s_break (link_t *link)
{
    if (!link || !link->publisher)
        return;
    TRACE (link->publisher->sim, "pubsub: n%u loses its connection to n%u", link->subscriber->slot,
           link->publisher->slot);
    if (link->publisher->pubsub)
        mailbox_post (&link->publisher->pubsub->mailbox, S_MEMBER_LEFT, bytes_of (NULL, 0))->number =
            link->number;
    link->publisher = NULL;
    buf_clear (&link->topics);
}

static bool
s_is_cut (const process_t *subscriber, const process_t *publisher)
{
    const network_t *network = subscriber->sim->network;
    return network->cut[subscriber->slot][publisher->slot] || network->cut[publisher->slot][subscriber->slot]
           || ports_block_pubsub (subscriber, publisher);
}

//  Decides whether a message meets with a fault that only the judge of subscribers expects.
static bool
s_has_mishap (sim_t *sim, const char *name)
{
    return sim->subscribers && sim->faults_on && choose_if (sim->seed, name, 0.3)
           && chance_of (&sim->chance.subscribers, 0.01);
}

static bool
s_is_full (sim_t *sim, uint64_t *full_until, const char *name)
{
    if (sim->now >= *full_until && s_has_mishap (sim, name)) {
        *full_until = sim->now + chance_between (&sim->chance.subscribers, 1, 1500000);
        TRACE (sim, "pubsub: %s until %.3f", name, (double) *full_until / 1e6);
    }
    return sim->now < *full_until;
}

static void
s_on_arrival (sim_t *sim, event_t *event)
{
    link_t *link = s_link (sim->processes[event->a], sim->processes[event->b]);
    if (link && link->number == event->number) {
        process_t *to = event->kind == S_MEMBER_FOLLOWS ? link->publisher : link->subscriber;
        if (event->kind == S_END)
            s_break (link);
        else if (to->pubsub) {
            event_t *item = mailbox_post (&to->pubsub->mailbox, event->kind, event_body (event));
            item->a = event->a;
            item->b = event->b;
            item->number = event->number;
            item->actor = event->actor;
        }
    }
    event_free (event);
}

static void
s_transmit (link_t *link, unsigned kind, bytes_t body, size_t topic_size)
{
    sim_t *sim = link->subscriber->sim;
    if (s_is_cut (link->subscriber, link->publisher) || s_has_mishap (sim, "broken pub/sub connections")) {
        s_break (link);
        return;
    }
    event_t *event = event_new (s_on_arrival, body);
    event->a = link->subscriber->index;
    event->b = link->publisher->index;
    event->kind = kind;
    event->number = link->number;
    event->actor = (uint32_t) topic_size;
    bool is_slow = sim->faults_on && chance_of (&sim->chance.redis, 0.03);
    uint64_t arrival = sim->now
                       + chance_between (&sim->chance.redis, 200,
                                         is_slow ? 300000 : sim->network->latency_max);
    uint64_t *last = &link->last_arrival[kind == S_MEMBER_FOLLOWS];
    if (arrival > *last)
        *last = arrival;
    sim_at (sim, *last, event);
}

//  Connects to the members of the view that are running and can be reached.
static void
s_connect (sim_pubsub_t *self)
{
    for (uint32_t at = 0; self->view && at < self->view->members_count; at++) {
        process_t *other = process_of (self->process->sim, self->view->members[at].id);
        if (!other || !other->pubsub || other == self->process || s_link (self->process, other)
            || s_is_cut (self->process, other))
            continue;
        link_t *link = &self->links[other->slot];
        s_break (link);
        *link = (link_t) { .subscriber = self->process,
                           .publisher = other,
                           .number = ++other->pubsub->accepted };
        subscribers_open (other->pubsub->members, link->number);
        uint8_t space[1 + SUBSCRIBERS_FRAME_MAX];
        mp_reader_t reader = mp_of (buf_bytes (&self->topics));
        for (bytes_t topic; link->publisher && mp_bytes (&reader, &topic);)
            s_transmit (link, S_MEMBER_FOLLOWS, s_frame (space, topic, true), 0);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Callbacks of pubsub_t

static void
s_send (void *arg, bytes_t topic, bytes_t body, bool here, bool members)
{
    sim_pubsub_t *self = arg;
    sim_t *sim = self->process->sim;
    buf_t message = BUF_INIT;
    buf_add (&message, topic.data, topic.size);
    buf_add (&message, body.data, body.size);
    if (here && self->sender && bytes_equal (topic, S_PROBE_TOPIC))
        self->probe_arrivals[self->sender->slot] = sim->now;
    for (uint32_t router = 0; here && router < SIM_ROUTERS_MAX; router++)
        if (s_has_topic (&self->routers[router].topics, topic)
            && !s_is_full (sim, &self->routers[router].full_until, "full queues to gateways"))
            gateways_receive_message (self->process, router, buf_bytes (&message), (uint32_t) topic.size);
    for (uint32_t slot = 0; members && slot < sim->plan.slots_max; slot++) {
        link_t *link = s_link (process_at (sim, slot), self->process);
        if (link && s_has_topic (&link->topics, topic)
            && !s_is_full (sim, &link->full_until, "full queues to members"))
            s_transmit (link, S_MESSAGE, buf_bytes (&message), topic.size);
    }
    buf_clear (&message);
}

static void
s_follow (void *arg, bytes_t topic, bool on)
{
    sim_pubsub_t *self = arg;
    uint8_t space[1 + SUBSCRIBERS_FRAME_MAX];
    bytes_t frame = s_frame (space, topic, on);
    s_apply_frame (&self->topics, frame);
    for (link_t *link = self->links; link < self->links + SIM_SLOTS_MAX; link++)
        if (link->publisher)
            s_transmit (link, S_MEMBER_FOLLOWS, frame, 0);
}

//  Where a reply goes.
typedef struct {
    uint64_t router, number;
} address_t;

static void
s_reply (void *arg, bytes_t encoded, bytes_t record)
{
    sim_pubsub_t *self = arg;
    address_t address;
    if (!pubsub_may_acknowledge (self->pubsub, process_local (self->process))) {
        wire_add_bytes (&self->held, encoded);
        wire_add_bytes (&self->held, record);
        return;
    }
    memcpy (&address, encoded.data, sizeof address);
    gateways_receive_published (self->process, (uint32_t) address.router, address.number, record);
}

//  ------------------------------------------------------------------------------------------------
//  Turns

static void
s_answer (sim_pubsub_t *self, uint32_t router, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    buf_t reply = BUF_INIT;
    bool opened = wire_open (body, &reader);
    while (opened && wire_next_request (&reader, &request) == WIRE_RECORD) {
        address_t address = { router, request.id };
        if (request.op == OP_RELEASE) {
            pubsub_release (self->pubsub, &request, bytes_of (&address, sizeof address));
            continue;
        }
        buf_reset (&reply);
        if (pubsub_answer (self->pubsub, &request, &reply))
            s_reply (self, bytes_of (&address, sizeof address), buf_bytes (&reply));
        else
            gateways_receive_published (self->process, router, request.id, buf_bytes (&reply));
    }
    buf_clear (&reply);
}

static bool
s_is_wanted_here (const sim_pubsub_t *self, bytes_t topic)
{
    for (uint32_t router = 0; router < SIM_ROUTERS_MAX; router++)
        if (s_has_topic (&self->routers[router].topics, topic))
            return true;
    return false;
}

//  The gateways share one socket, which reports only a topic's first subscription and the end of its last.
static void
s_receive_gateway_frame (sim_pubsub_t *self, uint32_t router, bytes_t frame, uint64_t now)
{
    bytes_t token, topic = bytes_after (frame, 1);
    bool was_wanted = s_is_wanted_here (self, topic);
    s_apply_frame (&self->routers[router].topics, frame);
    if (was_wanted != s_is_wanted_here (self, topic)
        && subscribers_receive (self->gateways, 0, frame, now, &token) == SUB_EVENT_SYNC)
        pubsub_sync (self->pubsub, token);
}

static void
s_receive_member_frame (sim_pubsub_t *self, const event_t *event, uint64_t now)
{
    bytes_t token;
    link_t *link = s_link (self->process->sim->processes[event->a], self->process);
    if (link && link->number == event->number)
        s_apply_frame (&link->topics, event_body (event));
    if (subscribers_receive (self->members, event->number, event_body (event), now, &token) == SUB_EVENT_SYNC)
        pubsub_sync_member (self->pubsub, token);
}

static void
s_receive (void *arg, const event_t *event)
{
    sim_pubsub_t *self = arg;
    uint64_t now = process_local (self->process);
    bytes_t body = event_body (event);
    pubsub_set_time (self->pubsub, now);
    switch (event->kind) {
        case S_REQUEST:
            s_answer (self, event->number, body);
            break;
        case S_GATEWAY_FOLLOWS:
            s_receive_gateway_frame (self, event->number, body, now);
            break;
        case S_MEMBER_FOLLOWS:
            s_receive_member_frame (self, event, now);
            break;
        case S_MEMBER_LEFT:
            subscribers_close (self->members, event->number, now);
            break;
        case S_PROBE:
            pubsub_publish (self->pubsub, bytes_str (S_PROBE_CHANNEL), bytes_str ("hello"), false);
            break;
        default:
            self->sender = self->process->sim->processes[event->b];
            pubsub_relay (self->pubsub, bytes_of (body.data, event->actor), bytes_after (body, event->actor));
            self->sender = NULL;
    }
}

static uint64_t
s_turn (void *arg)
{
    sim_pubsub_t *self = arg;
    uint64_t now = process_local (self->process);
    pubsub_set_time (self->pubsub, now);
    if (now >= self->connect_at) {
        self->connect_at = now + S_RECONNECT_MS;
        s_connect (self);
    }
    uint64_t next = pubsub_turn (self->pubsub, now);
    if (pubsub_may_acknowledge (self->pubsub, now)) {
        mp_reader_t reader = mp_of (buf_bytes (&self->held));
        for (bytes_t address, record; mp_bytes (&reader, &address) && mp_bytes (&reader, &record);)
            s_reply (self, address, record);
        buf_clear (&self->held);
    } else if (self->held.size)
        next = sooner (next, PUBSUB_HELD_POLL_MS);
    return sooner (next, self->connect_at - now);
}

void
sim_pubsub_request (sim_pubsub_t *self, uint32_t router, bytes_t body)
{
    mailbox_post (&self->mailbox, S_REQUEST, body)->number = router;
}

void
sim_pubsub_follow (sim_pubsub_t *self, uint32_t router, bytes_t topic, bool on)
{
    uint8_t space[1 + SUBSCRIBERS_FRAME_MAX];
    mailbox_post (&self->mailbox, S_GATEWAY_FOLLOWS, s_frame (space, topic, on))->number = router;
}

void
sim_pubsub_publish_probe (sim_pubsub_t *self)
{
    mailbox_post (&self->mailbox, S_PROBE, bytes_of (NULL, 0));
}

uint64_t
sim_pubsub_probe_arrival (const sim_pubsub_t *self, const process_t *publisher)
{
    return self->probe_arrivals[publisher->slot];
}

void
sim_pubsub_set_view (sim_pubsub_t *self, const view_t *view)
{
    self->view = view;
    for (link_t *link = self->links; link < self->links + SIM_SLOTS_MAX; link++)
        if (link->publisher && !view_member (view, link->publisher->id))
            s_break (link);
    s_connect (self);
    pubsub_set_time (self->pubsub, process_local (self->process));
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
                               .sentinel_mode = process->sim->plan.gateway_mode == MODE_SENTINEL,
                               .audience = audience };
    for (size_t at = 0; at < sizeof config.seed; at++)
        config.seed[at] = (uint8_t) chance_below (&process->sim->chance.subscribers, 256);
    self->pubsub = pubsub_new (
        &config, &(pubsub_port_t) { .arg = self, .send = s_send, .follow = s_follow, .reply = s_reply });
    assert (self->pubsub);
    subscribers_port_t port = pubsub_subscribers_port (self->pubsub);
    subscribers_config_t gateways = { .keyless = true, .counts = true, .subscriptions_max = UINT32_MAX };
    subscribers_config_t members = { .members = true, .subscriptions_max = UINT32_MAX };
    self->gateways = subscribers_new (&gateways, pubsub_topics (self->pubsub), &port);
    self->members = subscribers_new (&members, pubsub_topics (self->pubsub), &port);
    assert (self->gateways && self->members);
    if (process->sim->plan.ingredients & WITH (checks)) {
        uint8_t space[1 + SUBSCRIBERS_FRAME_MAX];
        bytes_t token;
        subscribers_receive (self->gateways, 0, s_frame (space, S_PROBE_TOPIC, true), process_local (process),
                             &token);
    }
    return self;
}

void
sim_pubsub_stop (sim_pubsub_t *self)
{
    process_t *process = self->process;
    bool is_orderly = cluster_state (process->cluster) == CLUSTER_LEFT
                      || (process->stopping && cluster_stop_work (process->cluster).is_done);
    if (is_orderly)
        pubsub_finish (self->pubsub);
    for (uint32_t slot = 0; slot < process->sim->plan.slots_max; slot++) {
        link_t *link = s_link (process_at (process->sim, slot), process);
        if (link && is_orderly)
            s_transmit (link, S_END, bytes_of (NULL, 0), 0);
        else
            s_break (link);
        s_break (&self->links[slot]);
    }
}

void
sim_pubsub_destroy (sim_pubsub_t **self_p)
{
    sim_pubsub_t *self = *self_p;
    subscribers_destroy (&self->gateways);
    subscribers_destroy (&self->members);
    pubsub_destroy (&self->pubsub);
    mailbox_clear (&self->mailbox);
    for (uint32_t router = 0; router < SIM_ROUTERS_MAX; router++)
        buf_clear (&self->routers[router].topics);
    buf_clear (&self->topics);
    buf_clear (&self->held);
    free (self);
    *self_p = NULL;
}
