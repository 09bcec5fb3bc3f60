//  blocking: see blocking.h.
//  SPDX-License-Identifier: MPL-2.0
#include "blocking.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "collection_reply.h"
#include "connection_impl.h"
#include "gateway_impl.h"
#include "request_impl.h"
#include "upstream.h"

#define S_RETRY_MS 100
#define S_KEYS_MAX 4096 // Of one command; each costs a request to its primary

typedef struct queue s_queue_t;

//  A blocked command's place in the queue of one key.
typedef struct queue_place {
    TAILQ_ENTRY (queue_place) link;
    s_queue_t *queue;      // NULL: it is in none
    ticket_wait_t *ticket; // Instead of a queue; may be NULL
    struct blocked *blocked;
} s_place_t;

typedef enum { S_ATTEMPTING, S_WAITING, S_RETRYING } s_state_t;

typedef struct blocked {
    heap_timer_t timer; // Must be first
    redis_request_t *request;
    blocking_attempt_fn *attempt;
    s_state_t state;
    bool has_waited, has_had_ticket;
    ticket_demand_t demand; // Its count is 0 for a reader
    s_place_t *called;      // Whose ticket the current attempt is for; may be NULL
    uint64_t arrival, until;
    s_queue_t *woken_by;
    uint32_t first, count;
    s_place_t places[];
} s_blocked_t;

struct queue {
    hash_link_t link;
    redis_request_t asker; // Receives the reply to WAIT
    TAILQ_HEAD (places, queue_place) places;
    bool is_asking;
    //  Until the clients that it has woken are done, another WAIT would report the same elements again.
    uint32_t woken;
    bool has_version;
    uint64_t version;
    bytes_t map, key;
};

static blocking_t *
s_of (const redis_request_t *request)
{
    return &request->gateway->blocking;
}

//  ------------------------------------------------------------------------------------------------
//  Queues

static uint64_t
s_queue_hash (const redis_request_t *request, bytes_t key, const uint64_t *version)
{
    uint64_t database = request->connection->database;
    return hash_key (&request->gateway->secret, key)
           ^ hash_mix (database + hash_mix (version ? *version + 1 : 0));
}

static s_queue_t *
s_find_queue (const redis_request_t *request, bytes_t key, const uint64_t *version)
{
    hash_link_t *link = hash_table_find (&s_of (request)->queues, s_queue_hash (request, key, version));
    while (link && !bytes_equal (((s_queue_t *) link)->key, key))
        link = hash_table_next (link);
    return (s_queue_t *) link;
}

static s_queue_t *
s_make_queue (const redis_request_t *request, bytes_t key, const uint64_t *version)
{
    s_queue_t *queue = s_find_queue (request, key, version);
    bytes_t map = request_map (request);
    if (queue || !hash_table_reserve (&s_of (request)->queues)
        || !(queue = mem_alloc_zero (1, sizeof *queue + map.size + key.size)))
        return queue;
    uint8_t *names = (uint8_t *) (queue + 1);
    queue->map = bytes_of (memcpy (names, map.data, map.size), map.size);
    queue->key = bytes_of (memcpy (names + map.size, key.data, key.size), key.size);
    queue->asker = (redis_request_t) { .gateway = request->gateway, .system = true, .memory = queue };
    queue->has_version = version != NULL;
    queue->version = version ? *version : 0;
    queue->link.hash = s_queue_hash (request, key, version);
    TAILQ_INIT (&queue->places);
    hash_table_add (&s_of (request)->queues, &queue->link);
    return queue;
}

//  A client that has lost a race for an element keeps its place.
static void
s_enqueue (s_queue_t *queue, s_place_t *place)
{
    const s_place_t *last = TAILQ_LAST (&queue->places, places);
    s_place_t *next = last && last->blocked->arrival > place->blocked->arrival ? TAILQ_FIRST (&queue->places)
                                                                               : NULL;
    while (next && next->blocked->arrival <= place->blocked->arrival)
        next = TAILQ_NEXT (next, link);
    place->queue = queue;
    if (next)
        TAILQ_INSERT_BEFORE (next, place, link);
    else
        TAILQ_INSERT_TAIL (&queue->places, place, link);
}

static void
s_hinted (redis_request_t *asker, const reply_t *reply, uint64_t mark);

//  Sends the next WAIT if the queue needs one, or frees the queue. If there is no memory to ask, its clients
//  are left to their timers.
static void
s_attend (s_queue_t *queue)
{
    gateway_t *gateway = queue->asker.gateway;
    options_t options = { .given = OPT_wait | (queue->has_version ? OPT_ifversion : OPT_plain),
                          .wait = WIRE_WAIT_MAX,
                          .ifversion = queue->version };
    const grid_request_t wait = { OP_WAIT, queue->map, queue->key, true, value_nil (), &options };
    if (queue->is_asking || queue->woken)
        return;
    if (TAILQ_EMPTY (&queue->places)) {
        hash_table_remove (&gateway->blocking.queues, &queue->link);
        mem_free (queue);
        return;
    }
    for (const s_place_t *place = TAILQ_FIRST (&queue->places); place && queue->has_version;
         place = TAILQ_NEXT (place, link))
        options.count++;
    options.given |= options.count > 1 ? OPT_plain | OPT_count : 0; // For the table `queues`
    queue->is_asking = upstream_add (gateway->upstream, &queue->asker, &wait, NULL, s_hinted, 0,
                                     gateway->moment.now);
    gateway->blocking.waits += queue->is_asking;
    if (!queue->is_asking)
        timer_heap_set (&gateway->blocking.timers, &TAILQ_FIRST (&queue->places)->blocked->timer,
                        gateway->moment.now + S_RETRY_MS);
}

static void
s_leave_queues (s_blocked_t *self)
{
    for (s_place_t *place = self->places; place < self->places + self->count; place++) {
        s_queue_t *queue = place->queue;
        if (place != self->called)
            ticket_wait_destroy (&place->ticket);
        if (!queue)
            continue;
        TAILQ_REMOVE (&queue->places, place, link);
        place->queue = NULL;
        if (TAILQ_EMPTY (&queue->places))
            s_attend (queue);
    }
}

static void
s_drop_called_ticket (s_blocked_t *self)
{
    if (self->called)
        ticket_wait_destroy (&self->called->ticket);
    self->called = NULL;
}

static void
s_end_attempt (s_blocked_t *self)
{
    s_queue_t *queue = self->woken_by;
    self->woken_by = NULL;
    s_drop_called_ticket (self);
    if (queue && --queue->woken == 0)
        s_attend (queue);
}

//  ------------------------------------------------------------------------------------------------
//  Blocked commands

static void
s_attempt (s_blocked_t *self)
{
    s_leave_queues (self);
    self->state = S_ATTEMPTING;
    if (self->has_waited)
        command_stats_restart (self->request);
    timer_heap_set (&s_of (self->request)->timers, &self->timer, BLOCKING_FOREVER);
    self->attempt (self->request);
}

static void
s_sleep (s_blocked_t *self, s_state_t state, uint64_t until)
{
    self->state = state;
    self->has_waited = true;
    self->request->timing.began = 0;
    timer_heap_set (&s_of (self->request)->timers, &self->timer, sooner (until, self->until));
}

//  After a failure each client makes another attempt, which either reports the error or retries.
static void
s_hinted (redis_request_t *asker, const reply_t *reply, uint64_t mark)
{
    s_queue_t *queue = asker->memory;
    bool failed = reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND;
    uint64_t count = failed || queue->has_version ? UINT64_MAX : (uint64_t) reply->value.integer;
    (void) mark;
    asker->gateway->blocking.waits--;
    //  An empty stream exists without elements, and a pop has to report its type.
    count = reply->status == ZGRID_NOTFOUND ? 0 : count ? count : 1;
    for (; count && !TAILQ_EMPTY (&queue->places); count--) {
        s_blocked_t *blocked = TAILQ_FIRST (&queue->places)->blocked;
        if (failed) {
            s_leave_queues (blocked);
            s_sleep (blocked, S_RETRYING, asker->gateway->moment.now + S_RETRY_MS);
        } else {
            blocked->woken_by = queue;
            queue->woken++;
            s_attempt (blocked);
        }
    }
    queue->is_asking = false;
    s_attend (queue);
}

static void
s_ticket_ended (void *arg, bool is_called)
{
    s_place_t *place = arg;
    s_blocked_t *self = place->blocked;
    if (is_called) {
        self->called = place;
        s_attempt (self);
    } else {
        s_leave_queues (self);
        s_sleep (self, S_RETRYING, self->request->gateway->moment.now + S_RETRY_MS);
    }
}

static void
s_forget (redis_request_t *request)
{
    s_blocked_t *self = request->connection->blocked;
    if (self->request != request)
        return;
    request->connection->blocked = NULL;
    request->connection->has_backlog = !self->has_waited;
    s_leave_queues (self);
    s_end_attempt (self);
    timer_heap_unset (&s_of (request)->timers, &self->timer);
    mem_free (self);
}

static void
s_finish (redis_connection_t *connection)
{
    blocking_interrupt (connection, NULL);
}

static const blocking_hooks_t s_hooks = { s_forget, s_finish };

void
blocking_begin (redis_request_t *request, uint32_t first, uint32_t count, uint64_t timeout_ms,
                blocking_attempt_fn *attempt)
{
    blocking_begin_pop (request, first, count, timeout_ms, attempt, (ticket_demand_t) { .count = 0 });
}

void
blocking_begin_pop (redis_request_t *request, uint32_t first, uint32_t count, uint64_t timeout_ms,
                    blocking_attempt_fn *attempt, ticket_demand_t demand)
{
    blocking_t *blocking = s_of (request);
    uint64_t now = request->gateway->moment.now;
    if (count > S_KEYS_MAX)
        request_fail (request, "ERR a command can wait for at most 4,096 keys");
    if (count > S_KEYS_MAX || !collection_is_available (request) || !request_keep (request))
        return;
    s_blocked_t *self = timer_heap_reserve (&blocking->timers, blocking->timers.count + 1)
                            ? mem_alloc_zero (1, sizeof *self + count * sizeof (s_place_t))
                            : NULL;
    if (!self) {
        request_fail (request, REDIS_OOM);
        return;
    }
    self->request = request;
    self->attempt = attempt;
    self->demand = demand;
    self->arrival = ++blocking->arrivals;
    //  The clock is rounded down, and a timeout must never end early.
    self->until = timeout_ms < BLOCKING_FOREVER - now - 1 ? now + timeout_ms + 1 : BLOCKING_FOREVER;
    self->first = first;
    self->count = count;
    request->connection->blocked = self;
    request->connection->blocked_hooks = &s_hooks;
    s_attempt (self);
}

static void
s_time_out (redis_request_t *request)
{
    resp_write_nil_array (request_writer (request));
    request_done (request);
}

static bool
s_is_over (const s_blocked_t *self)
{
    return self->request->gateway->moment.now >= self->until || self->request->connection->finished;
}

//  Returns false if out of memory.
static bool
s_wait_for_key (s_blocked_t *self, uint32_t index, const uint64_t *version)
{
    s_place_t *place = &self->places[index];
    bytes_t key = self->request->args[self->first + index];
    place->blocked = self;
    if (self->demand.count && request_has_feature (self->request, FEATURE_TICKETS)) {
        self->has_had_ticket = true;
        place->ticket = ticket_wait_new (self->request, key, self->demand, s_ticket_ended, place);
        return place->ticket != NULL;
    }
    s_queue_t *queue = s_make_queue (self->request, key, version);
    if (!queue)
        return false;
    s_enqueue (queue, place);
    s_attend (queue);
    return true;
}

void
blocking_wait (redis_request_t *request, const uint64_t *versions)
{
    s_blocked_t *self = request->connection->blocked;
    if (s_is_over (self)) {
        s_time_out (request);
        return;
    }
    s_sleep (self, S_WAITING, s_of (request)->stopped ? 0 : BLOCKING_FOREVER);
    s_drop_called_ticket (self);
    for (uint32_t at = 0; at < self->count; at++)
        if (!s_wait_for_key (self, at, versions ? &versions[at] : NULL)) {
            request_fail (request, REDIS_OOM);
            return;
        }
    s_end_attempt (self);
}

bool
blocking_retry (redis_request_t *request, const reply_t *failure)
{
    s_blocked_t *self = request->connection->blocked;
    if (failure->status != ZGRID_TIMEOUT && failure->status != ZGRID_UNAVAILABLE)
        return false;
    if (s_is_over (self))
        s_time_out (request);
    else {
        s_sleep (self, S_RETRYING, request->gateway->moment.now + S_RETRY_MS);
        s_end_attempt (self);
    }
    return true;
}

uint32_t
blocking_called_key (const redis_request_t *request)
{
    const s_blocked_t *self = request->connection->blocked;
    return self->called ? self->first + (uint32_t) (self->called - self->places) : 0;
}

void
blocking_add_ticket (const redis_request_t *request, options_t *options)
{
    const s_blocked_t *self = request->connection->blocked;
    options->given |= request_has_feature (request, FEATURE_TICKETS) ? OPT_ticket : 0;
    options->ticket = self->called ? ticket_wait_use (self->called->ticket) : 0;
}

bool
blocking_has_had_ticket (const redis_request_t *request)
{
    return request->connection->blocked->has_had_ticket;
}

bool
blocking_has_backlog (const redis_request_t *request)
{
    return request->connection->has_backlog && !request->connection->blocked->has_waited;
}

bool
blocking_is_abandoned (const redis_request_t *request)
{
    return request->connection->finished && request->connection->blocked->has_waited;
}

bool
blocking_interrupt (redis_connection_t *connection, const char *error)
{
    const s_blocked_t *self = connection->blocked;
    if (!self || self->state == S_ATTEMPTING)
        return false;
    if (error)
        request_fail (self->request, error);
    else
        s_time_out (self->request);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The gateway

static void
s_disconnect (s_blocked_t *self)
{
    redis_request_t *request = self->request;
    redis_connection_close (request->connection, CONNECTION_CLOSING);
    request_done (request);
}

uint64_t
blocking_turn (gateway_t *gateway)
{
    timer_heap_t *timers = &gateway->blocking.timers;
    uint64_t now = gateway->moment.now;
    bool any = false;
    for (; timers->count && timers->timers[0]->at <= now; any = true) {
        s_blocked_t *blocked = (s_blocked_t *) timers->timers[0];
        if (gateway->blocking.stopped)
            s_disconnect (blocked);
        else if (now >= blocked->until)
            s_time_out (blocked->request);
        else
            s_attempt (blocked);
    }
    return any                                                          ? 0
           : timers->count && timers->timers[0]->at != BLOCKING_FOREVER ? timers->timers[0]->at - now
                                                                        : UINT64_MAX;
}

void
blocking_stop (gateway_t *gateway)
{
    const redis_connection_t *connection;
    gateway->blocking.stopped = true;
    TAILQ_FOREACH (connection, &gateway->connections, list)
        if (connection->blocked && connection->blocked->state != S_ATTEMPTING)
            s_disconnect (connection->blocked);
}

void
blocking_clear (blocking_t *self)
{
    hash_table_clear (&self->queues, NULL);
    mem_free (self->timers.timers);
}
