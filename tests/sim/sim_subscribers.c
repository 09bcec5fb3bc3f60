//  sim_subscribers: see sim_subscribers.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_subscribers.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "router/pubsub/tally.h"
#include "sim_gateway.h"

#define S_CLIENTS (SIM_SOCKETS_MAX - SIM_SUBSCRIBERS_SOCKET)
#define S_PUBLISHERS 3 // They come first, and the other clients subscribe
#define S_CHANNELS 3
#define S_ALL_CHANNELS S_CHANNELS // Stands for a pattern
#define S_MESSAGES_MAX 1000
#define S_WORK_MAX (12 * SIM_SECOND)

//  A vanished member is noticed after the silence, and the report of that may have to be repeated.
#define S_PATIENCE ((TALLY_SILENCE_MS + 3 * TALLY_REPEAT_MS) * UINT64_C (1000))

typedef struct {
    uint32_t channel;
    uint32_t connection; // Of its publisher
    const process_t *process;
    bool is_acknowledged;
} publication_t;

typedef struct {
    sim_t *sim;
    sim_socket_t socket;
    buf_t input;
    uint32_t connection;
    uint32_t pending; // The number of a publisher's unanswered message, plus 1
    uint32_t channel;
    bool is_confirmed;
    bool must_stay;         // It has subscribed in a healthy cluster that will have no faults
    const view_t *views[2]; // Those of its member when it subscribed, and when that was confirmed
    uint32_t first;         // The first message that it has to get
    bool has_heard[S_MESSAGES_MAX];
} redis_peer_t;

struct subscribers_side {
    redis_peer_t clients[S_CLIENTS];
    publication_t messages[S_MESSAGES_MAX];
    uint32_t count, connections;
    uint64_t settled_at; // When the cluster had recovered and all publishers had their replies; 0 before that
};

//  ------------------------------------------------------------------------------------------------
//  The judge

static bool
s_wants (const redis_peer_t *self, const publication_t *message)
{
    return self->channel == S_ALL_CHANNELS || self->channel == message->channel;
}

static bool
s_counts_as_gone (const view_t *view, const process_t *process)
{
    const member_t *member = view_member (view, process->id);
    return !member || member->status == MEMBER_SUSPECT;
}

//  The documented exception: the message's member already counted as gone, kept its lease because its clocks
//  had stood still, and has ended since.
static bool
s_cannot_be_reported (const redis_peer_t *self, const publication_t *message)
{
    return !message->process->alive && process_lost_time (message->process)
           && (s_counts_as_gone (self->views[0], message->process)
               || s_counts_as_gone (self->views[1], message->process));
}

//  Returns the number of a message that the subscriber still has to get, or SIM_NOBODY.
static uint32_t
s_find_gap (const redis_peer_t *self)
{
    const struct subscribers_side *side = self->sim->subscribers;
    for (uint32_t number = self->first; self->is_confirmed && number < side->count; number++)
        if (side->messages[number].is_acknowledged && s_wants (self, &side->messages[number])
            && !self->has_heard[number] && !s_cannot_be_reported (self, &side->messages[number]))
            return number;
    return SIM_NOBODY;
}

static void
s_on_message (redis_peer_t *self, uint32_t number)
{
    sim_t *sim = self->sim;
    const publication_t *messages = sim->subscribers->messages;
    assert (number < sim->subscribers->count);
    TRACE (sim, "subscribers: connection %u hears message %u", self->connection, number);
    if (self->has_heard[number] || !s_wants (self, &messages[number]))
        sim_fail (sim, "subscribers: connection %u gets message %u twice or from another channel",
                  self->connection, number);
    for (uint32_t later = number + 1; later < sim->subscribers->count; later++)
        if (self->has_heard[later] && messages[number].is_acknowledged
            && messages[later].connection == messages[number].connection
            && messages[later].channel == messages[number].channel)
            sim_fail (sim, "subscribers: message %u has overtaken message %u", later, number);
    self->has_heard[number] = true;
    sim->totals.messages_heard++;
}

bool
subscribers_side_settled (sim_t *sim, char *why, size_t size)
{
    struct subscribers_side *side = sim->subscribers;
    if (!side)
        return true;
    (void) snprintf (why, size, "a publisher waits for its reply");
    for (uint32_t at = 0; at < S_PUBLISHERS; at++)
        if (side->clients[at].pending)
            return false;
    if (!side->settled_at)
        side->settled_at = sim->now;
    for (const redis_peer_t *client = side->clients; client < side->clients + S_CLIENTS; client++) {
        if (s_find_gap (client) == SIM_NOBODY)
            continue;
        (void) snprintf (why, size, "connection %u at n%u lacks message %u, and is still open",
                         client->connection, client->socket.process->slot, s_find_gap (client));
        if (sim->now > side->settled_at + S_PATIENCE)
            sim_fail (sim, "subscribers: %s", why);
        return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Clients

//  No name or message contains a line break, so the lines of RESP can be read one by one.
static void
s_on_line (redis_peer_t *self, bytes_t line)
{
    struct subscribers_side *side = self->sim->subscribers;
    if (self->pending) {
        TRACE (self->sim, "subscribers: message %u gets %.*s", self->pending - 1, (int) line.size, line.data);
        side->messages[self->pending - 1].is_acknowledged = line.data[0] == ':';
        self->pending = 0;
    } else if (bytes_is (line, "subscribe") || bytes_is (line, "psubscribe")) {
        TRACE (self->sim, "subscribers: connection %u is confirmed", self->connection);
        self->is_confirmed = true;
        self->views[1] = self->socket.process->view;
        self->first = side->count;
    } else if (line.data[0] == '#')
        s_on_message (self, (uint32_t) strtoul ((const char *) line.data + 1, NULL, 10));
}

static void
s_on_data (void *arg, bytes_t data)
{
    redis_peer_t *self = arg;
    buf_add (&self->input, data.data, data.size);
    bytes_t rest = buf_bytes (&self->input);
    while (rest.size && memchr (rest.data, '\n', rest.size)) {
        bytes_t line = bytes_cut (&rest, '\n');
        s_on_line (self, bytes_of (line.data, line.size - 1));
    }
    if (rest.size)
        memmove (self->input.data, rest.data, rest.size);
    self->input.size = rest.size;
}

static void
s_on_close (void *arg)
{
    redis_peer_t *self = arg;
    TRACE (self->sim, "subscribers: connection %u closes", self->connection);
    if (self->must_stay)
        sim_fail (self->sim, "subscribers: connection %u is closed in a healthy cluster", self->connection);
    self->sim->totals.gaps_reported += s_find_gap (self) != SIM_NOBODY;
    buf_clear (&self->input);
    *self = (redis_peer_t) { .sim = self->sim, .socket = self->socket };
}

static void
s_subscribe (redis_peer_t *self)
{
    sim_t *sim = self->sim;
    char line[40], why[SIM_WHY_MAX];
    self->channel = chance_below (&sim->chance.subscribers, S_CHANNELS + 1);
    self->views[0] = self->socket.process->view;
    self->must_stay = sim->plan.faultless && check_settled (sim, why, sizeof why);
    if (self->channel == S_ALL_CHANNELS)
        (void) snprintf (line, sizeof line, "PSUBSCRIBE topic*\r\n");
    else
        (void) snprintf (line, sizeof line, "SUBSCRIBE topic%u\r\n", self->channel);
    TRACE (sim, "subscribers: connection %u sends %.*s to router %u of n%u", self->connection,
           (int) strlen (line) - 2, line, self->socket.router, self->socket.process->slot);
    gateways_write (&self->socket, bytes_str (line));
}

static void
s_publish (redis_peer_t *self)
{
    struct subscribers_side *side = self->sim->subscribers;
    uint32_t channel = chance_below (&self->sim->chance.subscribers, S_CHANNELS);
    char line[40];
    (void) snprintf (line, sizeof line, "PUBLISH topic%u #%u\r\n", channel, side->count);
    TRACE (self->sim, "subscribers: message %u goes to topic%u through n%u", side->count, channel,
           self->socket.process->slot);
    side->messages[side->count++] = (publication_t) { .channel = channel,
                                                      .connection = self->connection,
                                                      .process = self->socket.process };
    self->pending = side->count;
    gateways_write (&self->socket, bytes_str (line));
}

static bool
s_connect (redis_peer_t *self)
{
    sim_t *sim = self->sim;
    process_t *process = process_at (sim, chance_below (&sim->chance.subscribers, sim->plan.slots_max));
    if (!process || !process_is_up (process) || !process->view || !process->actors_count)
        return false;
    self->connection = ++sim->subscribers->connections;
    gateways_connect (process, &self->socket);
    return true;
}

static void
s_act (redis_peer_t *self, bool publishes)
{
    sim_t *sim = self->sim;
    if (!self->socket.process) {
        if (s_connect (self) && !publishes)
            s_subscribe (self);
    } else if (process_is_up (self->socket.process) && s_find_gap (self) == SIM_NOBODY && !self->pending
               && chance_of (&sim->chance.subscribers, 0.05)) {
        self->must_stay = false;
        gateways_disconnect (&self->socket);
        return;
    }
    if (publishes && self->socket.process && !self->pending && sim->subscribers->count < S_MESSAGES_MAX)
        s_publish (self);
}

//  One reported gap covers all the others of its connection, so some schedules have very few messages.
static void
s_on_step (sim_t *sim, event_t *event)
{
    static const uint64_t intervals[] = { 100000, 500000, 2 * SIM_SECOND, 6 * SIM_SECOND };
    if (sim->now >= sooner (sim->plan.quiet, S_WORK_MAX)) {
        event_free (event);
        return;
    }
    bool publishes = event->number < S_PUBLISHERS;
    if (sim->now)
        s_act (&sim->subscribers->clients[event->number], publishes);
    uint64_t interval = intervals[choose_below (sim->seed, publishes ? "publishers" : "subscribers", 4)];
    sim_at (sim, sim->now + chance_between (&sim->chance.subscribers, 1000, interval), event);
}

void
subscribers_side_plan (sim_t *sim)
{
    plan_t *plan = &sim->plan;
    gateways_plan (sim);
    if (plan->gateway_mode == MODE_DEFAULT)
        plan->gateway_mode = choose_if (sim->seed, "sentinel mode", 0.5) ? MODE_SENTINEL : MODE_SINGLE;
    TRACE (sim, "subscribers: %s mode", plan->gateway_mode == MODE_SENTINEL ? "sentinel" : "single");
}

void
subscribers_side_start (sim_t *sim)
{
    if (!(sim->plan.ingredients & WITH (subscribers)))
        return;
    sim->subscribers = calloc (1, sizeof *sim->subscribers);
    assert (sim->subscribers);
    for (uint32_t at = 0; at < S_CLIENTS; at++) {
        redis_peer_t *client = &sim->subscribers->clients[at];
        client->sim = sim;
        client->socket = (sim_socket_t) {
            .index = SIM_SUBSCRIBERS_SOCKET + at, .arg = client, .on_data = s_on_data, .on_close = s_on_close
        };
        event_t *event = event_new (s_on_step, bytes_of (NULL, 0));
        event->number = at;
        sim_at (sim, 0, event);
    }
}
