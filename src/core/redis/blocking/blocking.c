//  blocking: see blocking.h.
//  SPDX-License-Identifier: MPL-2.0
#include "blocking.h"

#include <zgrid_error.h>

#include "redis/connection/acl.h"
#include "base/mem.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/gateway_parts.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/upstream.h"

#define S_RETRY_MS 100
#define S_KEYS_MAX 4096 // Of one command; each costs a request to its primary
#define S_CHECK_MS 6000 // How long a WAIT may be silent before its key is checked
#define S_ALIGN_MS 2000 // Checks are due at multiples of this, so that threads wake up less often
#define S_ROUND_MS 64   // The pause between batches of checks. Renewals are aligned to it as well
#define S_ROUND_SHARE 8 // A batch takes at most this fraction of the gateway's window

//  A shared WAIT reports the number of its clients, so it is renewed instead of being checked.
#define S_SHARED_MS (S_CHECK_MS - S_ALIGN_MS - S_ROUND_MS)

//  These keep a wait's requests from queueing behind those of its client, or behind each other.
#define S_PARKED_LANE (1U << 29)
#define S_IMMEDIATE_LANE (1U << 28)

typedef enum { S_PARK, S_CHECK, S_RELEASE } s_purpose_t;

//  A blocked command's place in the wait for one of its keys.
typedef struct wait_place {
    TAILQ_ENTRY (wait_place) link;
    struct key_wait *wait; // NULL: it is in none
    struct blocked *blocked;
} s_place_t;

//  A wait with a ticket has one client, and any other is shared by all that wait for the same version of its
//  key. It outlives its clients until its requests have been answered.
typedef struct key_wait {
    hash_link_t link; // Unused if it has a ticket
    TAILQ_ENTRY (key_wait) by_check;
    TAILQ_HEAD (places, wait_place) places;
    uint64_t ticket, version, began, check_at;
    uint32_t generation; // Counts the parked WAITs, because only the last one is renewed
    uint32_t unanswered;
    uint32_t woken; // Clients whose attempts have to end before the wait is renewed or released
    bool is_parked, is_ticket_used, is_ticket_dropped;
    bytes_t map, key;
    redis_request_t asker;
} s_wait_t;

typedef struct blocked {
    heap_timer_t timer; // Must be first
    redis_request_t *request;
    blocking_command_t command;
    bool is_attempting, has_waited, has_had_ticket;
    uint32_t called_key; // See blocking_called_key
    uint64_t arrival, until;
    s_wait_t *woken_by;
    s_place_t places[];
} s_blocked_t;

static blocking_t *
s_of (const redis_request_t *request)
{
    return gateway_parts (request->gateway)->blocking;
}

static void
s_sleep (s_blocked_t *self, bool retries)
{
    const gateway_t *gateway = self->request->gateway;
    uint64_t until = retries ? sooner (self->until, gateway_now (gateway) + S_RETRY_MS) : self->until;
    self->is_attempting = false;
    self->has_waited = true;
    self->request->timing.began = 0;
    timer_heap_set (&s_of (self->request)->timers, &self->timer,
                    gateway_parts (gateway)->blocking->stopped ? 0 : until);
}

//  ------------------------------------------------------------------------------------------------
//  Waits

static redis_reply_fn s_replied, s_checked;

static options_t
s_options (const s_wait_t *self, s_purpose_t purpose)
{
    options_t options = { .given = OPT_wait, .ticket = self->ticket, .ifversion = self->version };
    const s_place_t *place = TAILQ_FIRST (&self->places);
    if (purpose == S_RELEASE)
        options.given |= OPT_ticket | OPT_release;
    else if (purpose == S_PARK && self->ticket) {
        const blocking_command_t *command = &place->blocked->command;
        options.given |= OPT_ticket | OPT_type | OPT_count | (command->moves ? 0 : OPT_plain);
        options.type = bytes_str (collection_type_name (command->type));
        options.count = command->elements;
        options.wait = WIRE_GATEWAY_WAIT_MAX - gateway_now (self->asker.gateway) % S_ROUND_MS;
    } else
        options.given |= OPT_plain | (self->ticket ? 0 : OPT_ifversion);
    if (purpose == S_PARK && !self->ticket) {
        //  A shared WAIT cannot be cancelled. Its length grows with its age, or abandoned ones would pile up.
        options.wait = sooner (WIRE_WAIT_MAX + gateway_now (self->asker.gateway) - self->began, S_SHARED_MS);
        for (; place; place = TAILQ_NEXT (place, link))
            options.count++;
        options.given |= options.count > 1 ? OPT_count : 0; // For the table `queues`
    }
    return options;
}

static void
s_schedule_check (s_wait_t *self)
{
    blocking_t *blocking = s_of (&self->asker);
    if (self->check_at)
        TAILQ_REMOVE (&blocking->by_check, self, by_check);
    else if (TAILQ_EMPTY (&blocking->by_check))
        TAILQ_INIT (&blocking->by_check);
    self->check_at = (gateway_now (self->asker.gateway) + S_CHECK_MS) / S_ALIGN_MS * S_ALIGN_MS;
    TAILQ_INSERT_TAIL (&blocking->by_check, self, by_check);
}

static void
s_send (s_wait_t *self, s_purpose_t purpose)
{
    gateway_t *gateway = self->asker.gateway;
    blocking_t *blocking = gateway_parts (gateway)->blocking;
    const options_t options = s_options (self, purpose);
    const grid_request_t wait = { OP_WAIT, self->map, self->key, true, value_nil (), &options };
    self->generation += purpose == S_PARK;
    self->asker.lane = (uint32_t) self->ticket ^ (purpose == S_PARK ? S_PARKED_LANE : S_IMMEDIATE_LANE);
    bool is_sent = upstream_add (gateway_parts (gateway)->upstream, &self->asker, &wait, NULL,
                                 purpose == S_CHECK ? s_checked : s_replied,
                                 purpose == S_RELEASE ? 0 : self->generation, gateway_now (gateway));
    self->unanswered += is_sent;
    blocking->waits += is_sent;
    blocking->checks += is_sent && purpose == S_CHECK;
    if (purpose != S_PARK)
        return;
    self->is_parked = is_sent;
    s_schedule_check (self);
    if (!is_sent)
        s_sleep (TAILQ_FIRST (&self->places)->blocked, true);
}

//  Parks the next WAIT if clients need one. Without clients, it gives up the ticket and frees the wait.
static void
s_update (s_wait_t *self)
{
    gateway_t *gateway = self->asker.gateway;
    blocking_t *blocking = gateway_parts (gateway)->blocking;
    if (self->woken || !TAILQ_EMPTY (&self->places)) {
        if (!self->woken && !self->is_parked)
            s_send (self, S_PARK);
        return;
    }
    if (self->ticket && !self->is_ticket_dropped) {
        self->is_ticket_dropped = true;
        gateway_group (gateway)->tickets--;
        --*gateway_group_tickets_for (gateway_group (gateway), self->key);
        if (!self->is_ticket_used || self->unanswered)
            s_send (self, S_RELEASE);
    }
    if (self->unanswered)
        return;
    if (!self->ticket)
        hash_table_remove (&blocking->shared, &self->link);
    TAILQ_REMOVE (&blocking->by_check, self, by_check);
    mem_free (self);
}

//  This and the next two functions return NULL if out of memory.
static s_wait_t *
s_new_wait (const redis_request_t *request, bytes_t key)
{
    bytes_t map = request_map (request);
    s_wait_t *self = mem_alloc_zero (1, sizeof *self + map.size + key.size);
    if (!self)
        return NULL;
    uint8_t *names = (uint8_t *) (self + 1);
    self->map = bytes_of (memcpy (names, map.data, map.size), map.size);
    self->key = bytes_of (memcpy (names + map.size, key.data, key.size), key.size);
    self->asker = (redis_request_t) { .gateway = request->gateway, .system = true, .memory = self };
    self->began = gateway_now (request->gateway);
    TAILQ_INIT (&self->places);
    return self;
}

static s_wait_t *
s_new_ticket (const redis_request_t *request, bytes_t key)
{
    gateway_t *gateway = request->gateway;
    blocking_t *blocking = gateway_parts (gateway)->blocking;
    s_wait_t *self = s_new_wait (request, key);
    if (!self)
        return NULL;
    if (!blocking->last_ticket) // The upper half identifies this gateway
        blocking->last_ticket = request_random (request) << 32;
    self->ticket = ++blocking->last_ticket;
    gateway_group (gateway)->tickets++;
    ++*gateway_group_tickets_for (gateway_group (gateway), key);
    return self;
}

static s_wait_t *
s_share_wait (const redis_request_t *request, bytes_t key, uint64_t version)
{
    hash_table_t *shared = &s_of (request)->shared;
    uint64_t hash = hash_key (gateway_secret (request->gateway), key)
                    ^ hash_mix (request->connection->database + hash_mix (version + 1));
    for (hash_link_t *link = hash_table_find (shared, hash); link; link = hash_table_next (link))
        if (bytes_equal (((s_wait_t *) link)->key, key))
            return (s_wait_t *) link;
    s_wait_t *self = hash_table_reserve (shared) ? s_new_wait (request, key) : NULL;
    if (!self)
        return NULL;
    self->version = version;
    self->link.hash = hash;
    hash_table_add (shared, &self->link);
    return self;
}

//  A reader of a consumer group that has lost the race for an entry keeps its place.
static void
s_join (s_wait_t *self, s_place_t *place, s_blocked_t *blocked)
{
    const s_place_t *last = TAILQ_LAST (&self->places, places);
    s_place_t *next = last && last->blocked->arrival > blocked->arrival ? TAILQ_FIRST (&self->places) : NULL;
    while (next && next->blocked->arrival <= blocked->arrival)
        next = TAILQ_NEXT (next, link);
    *place = (s_place_t) { .wait = self, .blocked = blocked };
    if (next)
        TAILQ_INSERT_BEFORE (next, place, link);
    else
        TAILQ_INSERT_TAIL (&self->places, place, link);
    s_update (self);
}

//  ------------------------------------------------------------------------------------------------
//  Blocked commands

static void
s_leave_waits (s_blocked_t *self)
{
    for (s_place_t *place = self->places; place < self->places + self->command.keys; place++)
        if (place->wait) {
            TAILQ_REMOVE (&place->wait->places, place, link);
            s_update (place->wait);
            place->wait = NULL;
        }
}

static void
s_attempt (s_blocked_t *self)
{
    s_leave_waits (self);
    self->is_attempting = true;
    if (self->has_waited)
        command_stats_restart (self->request);
    timer_heap_set (&s_of (self->request)->timers, &self->timer, BLOCKING_FOREVER);
    self->command.attempt (self->request);
}

static void
s_end_attempt (s_blocked_t *self)
{
    s_wait_t *wait = self->woken_by;
    self->woken_by = NULL;
    self->called_key = 0;
    if (wait && --wait->woken == 0)
        s_update (wait);
}

//  After a failure each client makes another attempt, which either reports the error or retries.
static void
s_wake (s_wait_t *wait, const reply_t *reply)
{
    bool failed = reply->status != ZGRID_OK;
    wait->woken++; // Keeps the wait alive while its clients leave
    while (!TAILQ_EMPTY (&wait->places)) {
        const s_place_t *place = TAILQ_FIRST (&wait->places);
        s_blocked_t *blocked = place->blocked;
        if (failed) {
            s_leave_waits (blocked);
            s_sleep (blocked, true);
            continue;
        }
        if (wait->ticket)
            blocked->called_key = blocked->command.first_key + (uint32_t) (place - blocked->places);
        blocked->woken_by = wait;
        wait->woken++;
        s_attempt (blocked);
    }
    wait->woken--;
}

static void
s_replied (redis_request_t *asker, const reply_t *reply, uint64_t generation)
{
    s_wait_t *wait = asker->memory;
    wait->unanswered--;
    s_of (asker)->waits--;
    if (wait->is_ticket_dropped && reply->status == ZGRID_OK) // The release has overtaken this WAIT
        s_send (wait, S_RELEASE);
    if (wait->is_parked && (generation == wait->generation || reply->status == ZGRID_OK)) {
        wait->is_parked = false;
        if (reply->status != ZGRID_NOTFOUND)
            s_wake (wait, reply);
    }
    s_update (wait);
}

//  If the key is ready, the parked WAIT or its reply may be lost. It is then renewed as if it had expired,
//  which keeps a ticket's place. Otherwise the reply is passed on under generation 0, which has no effect.
static void
s_checked (redis_request_t *asker, const reply_t *reply, uint64_t generation)
{
    static const reply_t expired = { .status = ZGRID_NOTFOUND };
    s_of (asker)->checks--;
    s_replied (asker, reply->status == ZGRID_OK ? &expired : reply,
               reply->status == ZGRID_NOTFOUND ? 0 : generation);
}

static void
s_forget (redis_request_t *request)
{
    s_blocked_t *self = request->connection->blocked;
    if (self->request != request)
        return;
    request->connection->blocked = NULL;
    request->connection->has_backlog = !self->has_waited;
    s_leave_waits (self);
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
blocking_begin (redis_request_t *request, blocking_command_t command, uint64_t timeout_ms)
{
    blocking_t *blocking = s_of (request);
    uint64_t now = gateway_now (request->gateway);
    uint32_t count = command.keys;
    if (count > S_KEYS_MAX)
        request_fail (request, "ERR a command can wait for at most 4,096 keys");
    if (count > S_KEYS_MAX || !request_keep (request))
        return;
    s_blocked_t *self = timer_heap_reserve (&blocking->timers, blocking->timers.count + 1)
                            ? mem_alloc_zero (1, sizeof *self + count * sizeof (s_place_t))
                            : NULL;
    if (!self) {
        request_fail (request, REDIS_OOM);
        return;
    }
    self->request = request;
    self->command = command;
    self->arrival = ++blocking->arrivals;
    //  The clock is rounded down, and a timeout must never end early.
    self->until = timeout_ms < BLOCKING_FOREVER - now - 1 ? now + timeout_ms + 1 : BLOCKING_FOREVER;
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
    return gateway_now (self->request->gateway) >= self->until || self->request->connection->finished;
}

void
blocking_wait (redis_request_t *request, const uint64_t *versions)
{
    s_blocked_t *self = request->connection->blocked;
    if (s_is_over (self)) {
        s_time_out (request);
        return;
    }
    s_sleep (self, false);
    s_end_attempt (self);
    self->has_had_ticket = self->command.elements > 0;
    for (uint32_t at = 0; at < self->command.keys; at++) {
        bytes_t key = request->args[self->command.first_key + at];
        s_wait_t *wait = self->has_had_ticket ? s_new_ticket (request, key)
                                              : s_share_wait (request, key, versions[at]);
        if (!wait) {
            request_fail (request, REDIS_OOM);
            return;
        }
        s_join (wait, &self->places[at], self);
    }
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
        s_sleep (self, true);
        s_end_attempt (self);
    }
    return true;
}

uint32_t
blocking_called_key (const redis_request_t *request)
{
    return request->connection->blocked->called_key;
}

void
blocking_add_ticket (const redis_request_t *request, options_t *options)
{
    const s_blocked_t *self = request->connection->blocked;
    options->given |= OPT_ticket;
    options->ticket = self->called_key ? self->woken_by->ticket : 0;
    if (self->called_key)
        self->woken_by->is_ticket_used = true;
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

void
blocking_check_permission (redis_connection_t *connection)
{
    if (!connection->blocked || connection->blocked->is_attempting || !connection->user)
        return;
    redis_request_t *request = connection->blocked->request;
    uint32_t which;
    acl_verdict_t verdict = acl_check (request->gateway, connection->user, request->command, request->args,
                                       request->count, request_map (request), &which);
    if (verdict != ACL_ALLOWED)
        request_refuse (request, verdict);
}

bool
blocking_interrupt (redis_connection_t *connection, const char *error)
{
    const s_blocked_t *self = connection->blocked;
    if (!self || self->is_attempting)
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

//  Returns the time of the next call.
static uint64_t
s_check_waits (gateway_t *gateway)
{
    blocking_t *self = gateway_parts (gateway)->blocking;
    uint64_t now = gateway_now (gateway);
    s_wait_t *wait = TAILQ_FIRST (&self->by_check);
    if (!wait || wait->check_at > now || self->round_at > now)
        return !wait ? UINT64_MAX : wait->check_at > self->round_at ? wait->check_at : self->round_at;
    self->round_at = now + S_ROUND_MS;
    //  One slow reply keeps its whole batch in the window, so rounds must not overlap.
    uint32_t left = self->checks ? 0 : (gateway_config (gateway)->window_records - 1) / S_ROUND_SHARE + 1;
    for (; left && wait->check_at <= now; left--, wait = TAILQ_FIRST (&self->by_check)) {
        s_schedule_check (wait);
        if (!TAILQ_EMPTY (&wait->places))
            s_send (wait, S_CHECK);
        else if (wait->is_ticket_dropped && wait->is_parked) // The release has missed its WAIT
            s_send (wait, S_RELEASE);
    }
    return now;
}

uint64_t
blocking_turn (gateway_t *gateway)
{
    blocking_t *blocking = gateway_parts (gateway)->blocking;
    timer_heap_t *timers = &blocking->timers;
    uint64_t now = gateway_now (gateway);
    bool any = false;
    for (; timers->count && timers->timers[0]->at <= now; any = true) {
        s_blocked_t *blocked = (s_blocked_t *) timers->timers[0];
        if (blocking->stopped)
            s_disconnect (blocked);
        else if (now >= blocked->until)
            s_time_out (blocked->request);
        else
            s_attempt (blocked);
    }
    uint64_t next = sooner (s_check_waits (gateway), timers->count ? timers->timers[0]->at : UINT64_MAX);
    return any ? 0 : next == UINT64_MAX ? next : next - now;
}

void
blocking_stop (gateway_t *gateway)
{
    const redis_connection_t *connection;
    gateway_parts (gateway)->blocking->stopped = true;
    GATEWAY_EACH_CONNECTION (connection, gateway)
        if (connection->blocked && !connection->blocked->is_attempting)
            s_disconnect (connection->blocked);
}

void
blocking_clear (blocking_t *self)
{
    hash_table_clear (&self->shared, NULL);
    mem_free (self->timers.timers);
}
