//  backpressure: see backpressure.h. A list of slow clients: usually it is empty.
//  SPDX-License-Identifier: MPL-2.0
#include "backpressure.h"

#include "base/mem.h"
#include "monitoring/statistics/stats.h"

#define S_RETRY_MS 5
#define S_FRAMES_MAX 64 // Frames per message; a queued message with more is dropped

typedef struct queued_message {
    struct queued_message *next;
    uint64_t records;
    uint64_t bytes;
    size_t count;
    size_t sizes[S_FRAMES_MAX];
    uint8_t data[];
} queued_message_t;

typedef struct client_queue {
    struct client_queue *next;
    queued_message_t *first, *last;
    uint64_t records, bytes; // Queued
    uint64_t since;          // Time of the last successful send, or when the queue was created
    uint64_t muted_until;    // 0: not muted
    size_t id_size;
    uint8_t id[255];
} client_queue_t;

struct backpressure {
    backpressure_config_t config;
    stats_t *counters;
    client_queue_t *routes;
    uint32_t count;
    uint64_t waiting;
};

backpressure_t *
backpressure_new (const backpressure_config_t *config, stats_t *counters)
{
    backpressure_t *self = mem_alloc_zero (1, sizeof (backpressure_t));
    if (self) {
        self->config = *config;
        self->counters = counters;
    }
    return self;
}

static void
s_pop (backpressure_t *self, client_queue_t *route)
{
    queued_message_t *message = route->first;
    route->first = message->next;
    if (!route->first)
        route->last = NULL;
    route->records -= message->records;
    route->bytes -= message->bytes;
    self->waiting--;
    if (self->config.waiting)
        atomic_fetch_sub (&self->config.waiting->bytes, message->bytes);
    mem_free (message);
}

static void
s_drop_all (backpressure_t *self, client_queue_t *route)
{
    while (route->first) {
        self->counters->dropped++;
        s_pop (self, route);
    }
}

static void
s_forget (backpressure_t *self, client_queue_t **link)
{
    client_queue_t *route = *link;
    while (route->first)
        s_pop (self, route);
    *link = route->next;
    self->count--;
    mem_free (route);
}

void
backpressure_destroy (backpressure_t **self_p)
{
    backpressure_t *self = *self_p;
    if (!self)
        return;
    while (self->routes)
        s_forget (self, &self->routes);
    mem_free (self);
    *self_p = NULL;
}

static client_queue_t *
s_find (const backpressure_t *self, bytes_t id)
{
    for (client_queue_t *route = self->routes; route; route = route->next)
        if (bytes_equal (bytes_of (route->id, route->id_size), id))
            return route;
    return NULL;
}

bool
backpressure_is_slow (const backpressure_t *self, bytes_t id)
{
    client_queue_t *route = self->routes ? s_find (self, id) : NULL;
    return route && route->first;
}

//  True if so many more bytes fit into the limit for all clients.
static bool
s_room (const backpressure_t *self, uint64_t bytes)
{
    waiting_t *waiting = self->config.waiting;
    return !waiting
           || atomic_load_explicit (&waiting->bytes, memory_order_relaxed) + bytes
                  <= atomic_load_explicit (&waiting->most, memory_order_relaxed);
}

backpressure_verdict_t
backpressure_arrival (backpressure_t *self, bytes_t id, uint64_t now)
{
    client_queue_t *route = self->routes ? s_find (self, id) : NULL;
    if (!route)
        return BACKPRESSURE_ACCEPT;
    if (now < route->muted_until || route->bytes >= 2 * self->config.window_bytes
        || route->records >= 2 * self->config.window_records) {
        self->counters->discarded++;
        return BACKPRESSURE_DISCARD;
    }
    if (route->first && !s_room (self, 1))
        return BACKPRESSURE_BUSY;
    bool full = route->records >= self->config.window_records || route->bytes >= self->config.window_bytes;
    return full ? BACKPRESSURE_BUSY : BACKPRESSURE_ACCEPT;
}

static client_queue_t *
s_make (backpressure_t *self, bytes_t id, uint64_t now)
{
    if (self->count >= self->config.routes_max || id.size > 255)
        return NULL;
    client_queue_t *route = mem_alloc_zero (1, sizeof (client_queue_t));
    if (!route)
        return NULL;
    memcpy (route->id, id.data, id.size);
    route->id_size = id.size;
    route->since = now;
    route->next = self->routes;
    self->routes = route;
    self->count++;
    return route;
}

static queued_message_t *
s_copy (const backpressure_t *self, const bytes_t *frames, size_t count, uint64_t records)
{
    size_t size = 0;
    for (size_t at = 0; at < count; at++)
        size += frames[at].size;
    if (count > S_FRAMES_MAX || !s_room (self, size))
        return NULL;
    queued_message_t *message = mem_alloc (sizeof (queued_message_t) + size);
    if (!message)
        return NULL;
    *message = (queued_message_t) { .records = records, .bytes = size, .count = count };
    uint8_t *to = message->data;
    for (size_t at = 0; at < count; at++) {
        message->sizes[at] = frames[at].size;
        if (frames[at].size)
            memcpy (to, frames[at].data, frames[at].size);
        to += frames[at].size;
    }
    return message;
}

void
backpressure_keep (backpressure_t *self, bytes_t id, const bytes_t *frames, size_t count, uint64_t records,
                   uint64_t now)
{
    client_queue_t *route = s_find (self, id);
    if (!route)
        route = s_make (self, id, now);
    queued_message_t *message = route && now >= route->muted_until ? s_copy (self, frames, count, records)
                                                                   : NULL;
    if (!message) {
        self->counters->dropped++;
        return;
    }
    if (!route->first)
        route->since = now;
    *(route->last ? &route->last->next : &route->first) = message;
    route->last = message;
    route->records += records;
    route->bytes += message->bytes;
    self->waiting++;
    if (self->config.waiting)
        atomic_fetch_add (&self->config.waiting->bytes, message->bytes);
    self->counters->queued++;
}

//  Sends as much as the client accepts. BACKPRESSURE_SENT: everything.
static backpressure_sent_t
s_send (backpressure_t *self, client_queue_t *route, backpressure_send_fn *send, void *arg, uint64_t now)
{
    while (route->first) {
        queued_message_t *message = route->first;
        bytes_t frames[S_FRAMES_MAX];
        const uint8_t *data = message->data;
        for (size_t at = 0; at < message->count; at++) {
            frames[at] = bytes_of (data, message->sizes[at]);
            data += message->sizes[at];
        }
        backpressure_sent_t sent = send (arg, bytes_of (route->id, route->id_size), frames, message->count);
        if (sent != BACKPRESSURE_SENT)
            return sent;
        route->since = now;
        s_pop (self, route);
    }
    return BACKPRESSURE_SENT;
}

void
backpressure_retry (backpressure_t *self, backpressure_send_fn *send, void *arg, uint64_t now)
{
    client_queue_t **link = &self->routes;
    while (*link) {
        client_queue_t *route = *link;
        backpressure_sent_t sent = s_send (self, route, send, arg, now);
        if (sent == BACKPRESSURE_FULL && now - route->since >= self->config.mute_after) {
            s_drop_all (self, route);
            route->muted_until = now + self->config.mute_for;
            self->counters->muted++;
        }
        if (sent == BACKPRESSURE_GONE)
            s_drop_all (self, route);
        //  Keep a muted client until its time is over
        if (!route->first && (sent == BACKPRESSURE_GONE || now >= route->muted_until))
            s_forget (self, link);
        else
            link = &route->next;
    }
}

uint64_t
backpressure_state (const backpressure_t *self, bytes_t id, uint64_t now, bool *muted)
{
    const client_queue_t *route = self->routes ? s_find (self, id) : NULL;
    *muted = route && now < route->muted_until;
    return route ? route->bytes : 0;
}

uint64_t
backpressure_waiting (const backpressure_t *self)
{
    return self->waiting;
}

uint64_t
backpressure_next (const backpressure_t *self)
{
    return self->waiting ? S_RETRY_MS : self->routes ? 1000 : UINT64_MAX;
}

//  A member's frame may overshoot the limit, which could otherwise be too low for it forever. So may a frame
//  that already has its buffer, which may itself have taken the process over memory.process. All other large
//  frames are refused meanwhile.
bool
waiting_admits_input (const waiting_t *self, waiting_input_t input)
{
    uint64_t all = atomic_load (&self->bytes), others = all - input.held;
    uint64_t most_for_input = atomic_load (&self->most_for_input);
    if (input.is_member && others < atomic_load (&self->most))
        return true;
    bool may_overshoot = input.is_member || input.held >= input.wanted;
    return may_overshoot ? others < most_for_input : all + input.wanted <= most_for_input;
}
