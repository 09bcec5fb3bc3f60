//  sim_redis: see sim_redis.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_redis.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim_gateway.h"
#include "sim_redis_history.h"

#define S_WRITERS 4
#define S_AUDITOR (REDIS_SUBSCRIBERS + S_WRITERS) // The subscribers come first, and this client last
#define S_PIPELINE_MAX 14
#define S_LONG_PIPELINE 300 // Its dependent commands take longer than the shortest deadline
#define S_MESSAGE_DELAY_MAX SIM_SECOND

typedef struct {
    struct redis_side *side;
    sim_socket_t socket;
    uint32_t connection;
    uint32_t pending; // Unanswered calls
    uint32_t oldest;  // No earlier call of the history is among them
    buf_t input;
} redis_client_t;

struct redis_side {
    redis_history_t history;
    redis_client_t clients[S_AUDITOR + 1];
    uint32_t connections, packets;
    uint64_t ready_us; // When the writers may start; 0 until that is known
    uint64_t last_reply_us;
    uint64_t last_fault_us[SIM_SLOTS_MAX];
    uint64_t audit_tick; // When the final values were requested; 0 if that has to be repeated
    bool is_judged;
};

//  ------------------------------------------------------------------------------------------------
//  Replies

typedef struct {
    uint8_t type;
    long number;  // An integer, or the size of a string or array
    bytes_t text; // A line, a string, or the encoded elements of an array
} resp_value_t;

//  Removes a RESP2 value from the input. Returns false if it is incomplete.
static bool
s_parse (bytes_t *input, resp_value_t *value)
{
    const uint8_t *end = input->size ? memchr (input->data, '\n', input->size) : NULL;
    if (!end)
        return false;
    size_t size = (size_t) (end - input->data);
    *value = (resp_value_t) { input->data[0], strtol ((const char *) input->data + 1, NULL, 10),
                              bytes_of (input->data + 1, size - 2) };
    bytes_t rest = bytes_after (*input, size + 1);
    if (value->type == '$' && value->number >= 0) {
        value->text = bytes_of (rest.data, (size_t) value->number);
        if (rest.size < value->text.size + 2)
            return false;
        rest = bytes_after (rest, value->text.size + 2);
    } else if (value->type == '*') {
        resp_value_t element;
        value->text = rest;
        for (long at = 0; at < value->number; at++)
            if (!s_parse (&rest, &element))
                return false;
        value->text.size -= rest.size;
    }
    *input = rest;
    return true;
}

static uint32_t
s_result (uint32_t key, const resp_value_t *value)
{
    if (value->number < 0)
        return 0;
    if (key < REDIS_STRINGS)
        return (uint32_t) value->number / REDIS_TOKEN_SIZE;
    return value->type == ':' ? (uint32_t) value->number : 1;
}

//  Returns CALL_UNANSWERED for an error that no fault explains.
static call_outcome_t
s_error_outcome (const sim_t *sim, const redis_call_t *call, bytes_t text)
{
    if (call->kind == CALL_RENAME && bytes_is (text, "ERR no such key"))
        return CALL_SUCCEEDED;
    if (call->kind == CALL_EXEC)
        (void) bytes_strip_prefix (&text, "EXECABORT Transaction discarded because of: ");
    else if (bytes_has_prefix (text, "EXECABORT"))
        return CALL_UNANSWERED;
    if (bytes_has_prefix (text, "TIMEOUT"))
        return CALL_TIMEOUT;
    if (bytes_has_prefix (text, "MAYBE"))
        return CALL_MAYBE;
    if (sim->plan.full && bytes_has_prefix (text, "OOM"))
        return CALL_REFUSED;
    static const char *const refusals[] = { "CLUSTERDOWN", "TRYAGAIN", "EXECABORT", "NOREPLICAS", "MISCONF" };
    for (size_t at = 0; at < sizeof refusals / sizeof refusals[0]; at++)
        if (bytes_has_prefix (text, refusals[at]))
            return CALL_REFUSED;
    return CALL_UNANSWERED;
}

//  Stores the results of a reply. Returns CALL_UNANSWERED if the reply does not fit the call.
static call_outcome_t
s_read_results (const sim_t *sim, redis_call_t *call, const resp_value_t *reply)
{
    if (reply->type == '-')
        return s_error_outcome (sim, call, reply->text);
    bytes_t elements = reply->text;
    for (uint32_t at = 0; at < call->count + call->publishes; at++) {
        resp_value_t value = *reply;
        if (reply->type == '*' && !s_parse (&elements, &value))
            return CALL_UNANSWERED;
        if (value.type == '-') // A committed transaction can lose the replies of one of its partitions
            return bytes_has_prefix (value.text, "MAYBE") ? CALL_MAYBE : CALL_UNANSWERED;
        if (at < call->count)
            call->accesses[at].result = s_result (call->accesses[at].key, &value);
        else
            call->receivers = (uint32_t) value.number;
    }
    return CALL_SUCCEEDED;
}

static void
s_on_reply (redis_client_t *self, const resp_value_t *reply)
{
    redis_history_t *history = &self->side->history;
    sim_t *sim = history->sim;
    while (history->calls[self->oldest].connection != self->connection)
        self->oldest++;
    redis_call_t *call = &history->calls[self->oldest];
    if (call->preamble) {
        call->preamble--;
        return;
    }
    call->outcome = s_read_results (sim, call, reply);
    call->is_unavailable = call->outcome == CALL_REFUSED && !bytes_has_prefix (reply->text, "TRYAGAIN")
                           && !bytes_has_prefix (reply->text, "EXECABORT")
                           && !bytes_has_prefix (reply->text, "OOM");
    call->is_write_error = call->outcome == CALL_REFUSED
                           && (bytes_has_prefix (reply->text, "NOREPLICAS")
                               || bytes_has_prefix (reply->text, "MISCONF"));
    call->answered = ++history->tick;
    call->answered_us = self->side->last_reply_us = sim->now;
    call->resumed_us = self->socket.process->paused_until;
    TRACE (sim, "redis: call %u returns %u, %u %.*s", self->oldest, call->accesses[0].result,
           call->accesses[1].result, reply->type == '-' ? (int) reply->text.size : 0, reply->text.data);
    if (call->outcome == CALL_UNANSWERED)
        sim_fail (sim, "redis: call %u (%s) has the unexpected reply %.*s", self->oldest, call->name,
                  (int) reply->text.size, reply->text.data);
    sim->totals.redis_commands += call->outcome == CALL_SUCCEEDED;
    sim->totals.redis_timeouts += call->outcome == CALL_TIMEOUT || call->outcome == CALL_MAYBE;
    self->oldest++;
    self->pending--;
}

//  Notes which members are down, paused or cut off, or are suspected by any other.
static void
s_note_faults (struct redis_side *self)
{
    sim_t *sim = self->history.sim;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        const process_t *process = process_at (sim, slot);
        bool has_fault = !process || !process_is_up (process) || network_troubled (sim, slot);
        for (uint32_t at = 0; at < sim->plan.slots && !has_fault; at++) {
            const process_t *other = process_at (sim, at);
            if (other && other->view && process_is_up (other)) {
                const member_t *member = view_member (other->view, process->id);
                has_fault = !member || member->status == MEMBER_SUSPECT;
            }
        }
        if (has_fault)
            self->last_fault_us[slot] = sim->now;
    }
}

static void
s_on_message (redis_client_t *self, bytes_t text)
{
    redis_history_t *history = &self->side->history;
    uint32_t number, index = self->socket.index;
    if (!redis_history_scan (&text, '<', &number))
        return;
    assert (number < history->calls_count);
    redis_call_t *call = &history->calls[number];
    TRACE (history->sim, "redis: call %u is heard by subscriber %u", number, index);
    if (call->heard_on[index] == self->connection)
        sim_fail (history->sim, "redis, once: the message of call %u (%s) arrives twice", number, call->name);
    call->heard[index] = ++history->tick;
    call->heard_us[index] = history->sim->now;
    call->heard_on[index] = self->connection;
    s_note_faults (self->side);
    call->is_late[index] = self->side->last_fault_us[call->slot] >= call->sent_us
                           || self->side->last_fault_us[self->socket.process->slot] >= call->sent_us;
    history->sim->totals.redis_messages++;
}

static void
s_on_final_value (redis_client_t *self, const resp_value_t *reply)
{
    if (reply->type == '-')
        self->side->audit_tick = 0;
    else
        redis_history_set_final (&self->side->history, REDIS_LOGS - self->pending, reply->text);
    self->pending--;
}

static void
s_on_data (void *arg, bytes_t data)
{
    redis_client_t *self = arg;
    buf_add (&self->input, data.data, data.size);
    bytes_t rest = buf_bytes (&self->input);
    for (resp_value_t reply; s_parse (&rest, &reply);) {
        if (self->socket.index < REDIS_SUBSCRIBERS)
            s_on_message (self, reply.text);
        else if (!self->pending)
            sim_fail (self->side->history.sim, "redis: connection %u gets an extra reply", self->connection);
        else if (self->socket.index == S_AUDITOR)
            s_on_final_value (self, &reply);
        else
            s_on_reply (self, &reply);
    }
    memmove (self->input.data, rest.data, rest.size);
    self->input.size = rest.size;
}

static void
s_on_close (void *arg)
{
    redis_client_t *self = arg;
    TRACE (self->side->history.sim, "redis: connection %u closes", self->connection);
    if (self->socket.index == S_AUDITOR)
        self->side->audit_tick = 0;
    redis_history_t *history = &self->side->history;
    for (redis_call_t *call = history->calls; call < history->calls + history->calls_count; call++)
        if (call->connection == self->connection && !call->answered)
            call->abandoned_us = history->sim->now;
    self->pending = 0;
    buf_clear (&self->input);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

//  A lone member relies on the order of its inproc sockets, which only a faultless network keeps.
static bool
s_is_left_alone (const sim_t *sim, const process_t *process)
{
    return process->view && process->view->members_count == 1 && sim->plan.slots > 1;
}

static bool
s_connect (redis_client_t *self)
{
    sim_t *sim = self->side->history.sim;
    if (self->socket.process)
        return !s_is_left_alone (sim, self->socket.process);
    process_t *process = process_at (sim, chance_below (&sim->chance.redis, sim->plan.slots));
    if (!process || !process_is_up (process) || !process->view || !process->actors_count)
        return false;
    if (s_is_left_alone (sim, process))
        return false;
    self->connection = ++self->side->connections;
    gateways_connect (process, &self->socket);
    if (self->socket.index < REDIS_SUBSCRIBERS)
        gateways_write (&self->socket, bytes_str ("SUBSCRIBE " REDIS_CHANNEL "\r\n"));
    return true;
}

static void
s_send_pipeline (redis_client_t *self)
{
    redis_history_t *history = &self->side->history;
    sim_t *sim = history->sim;
    bool is_long = sim->plan.faultless && history->calls_count == 0;
    uint32_t length = is_long ? S_LONG_PIPELINE : 1 + chance_below (&sim->chance.redis, S_PIPELINE_MAX);
    uint32_t theme = is_long ? REDIS_THEME_LOGS : chance_below (&sim->chance.redis, REDIS_THEMES);
    if (!is_long
        && choose_if (sim->seed, "all publish", 0.3)) // Messages rarely race unless all clients publish
        theme = REDIS_THEME_TRANSACTIONS;
    if (history->calls_count + length > REDIS_CALLS_MAX)
        return;
    TRACE (sim, "redis: connection %u sends %u calls to router %u of n%u", self->connection, length,
           self->socket.router, self->socket.process->slot);
    buf_t packet = BUF_INIT;
    self->side->packets++;
    self->pending += length;
    history->tick++;
    while (length--) {
        redis_call_t *call = redis_workload_add (history, theme, &packet);
        call->connection = self->connection;
        call->slot = self->socket.process->slot;
        call->packet = self->side->packets;
        call->sent = history->tick;
        call->sent_us = sim->now;
    }
    gateways_write (&self->socket, buf_bytes (&packet));
    buf_clear (&packet);
}

//  Without faults nothing may fail or be lost, so the writers wait for the cluster and the subscribers.
static bool
s_is_ready (struct redis_side *self)
{
    sim_t *sim = self->history.sim;
    char why[300];
    if (!sim->plan.faultless)
        return true;
    for (uint32_t index = 0; index < REDIS_SUBSCRIBERS; index++)
        if (!self->clients[index].socket.process)
            return false;
    if (!self->ready_us && check_settled (sim, why, sizeof why))
        self->ready_us = sim->now + S_MESSAGE_DELAY_MAX;
    return self->ready_us && sim->now >= self->ready_us;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    redis_client_t *self = &sim->redis->clients[event->number];
    s_note_faults (sim->redis);
    if (sim->now >= sim->plan.quiet) {
        event_free (event);
        return;
    }
    sim_at (
        sim,
        sim->now
            + chance_between (&sim->chance.redis, 1000, chance_of (&sim->chance.redis, 0.3) ? 10000 : 300000),
        event);
    if (!s_connect (self) || self->socket.index < REDIS_SUBSCRIBERS || !s_is_ready (sim->redis))
        return;
    if (process_is_up (self->socket.process) && chance_of (&sim->chance.redis, 0.03))
        gateways_disconnect (&self->socket);
    else if (!self->pending || (self->pending < S_PIPELINE_MAX && chance_of (&sim->chance.redis, 0.2)))
        s_send_pipeline (self);
}

static void
s_request_final_values (redis_client_t *self)
{
    for (uint32_t key = 0; key < REDIS_LOGS; key++) {
        char line[40];
        (void) snprintf (line, sizeof line,
                         key < REDIS_STRINGS ? "GET " REDIS_KEY "\r\n" : "LRANGE " REDIS_KEY " 0 -1\r\n",
                         key);
        gateways_write (&self->socket, bytes_str (line));
    }
    self->pending = REDIS_LOGS;
    self->side->audit_tick = ++self->side->history.tick;
}

//  ------------------------------------------------------------------------------------------------
//  The schedule

void
redis_side_plan (sim_t *sim)
{
    plan_t *plan = &sim->plan;
    gateways_plan (sim);
    if (choose_if (sim->seed, "one partition", 0.25))
        plan->partitions = 1;
    if (plan->ingredients == WITH (gateway) && choose_if (sim->seed, "calm gateway", 0.2)) {
        plan->faultless = plan->on_time = true;
        plan->sessions_short = false;
        plan->timing.era = 600000;
        plan->log_records = plan->log_bytes = 0;
        if (choose_if (sim->seed, "standalone", 0.25)) {
            plan->slots = plan->slots_max = plan->copies = 1;
            plan->witnesses = 0;
            plan->actors[0] = 1 + choose_below (sim->seed, "standalone actors", SIM_ACTORS_MAX);
            plan->expect = false;
        }
    }
    TRACE (sim, "redis: %u members, %u partitions, %s order, a deadline of %u ms", plan->slots,
           plan->partitions, plan->orders_per_key ? "per-key" : "strict", (unsigned) plan->gateway_deadline);
}

void
redis_side_start (sim_t *sim)
{
    if (!(sim->plan.ingredients & WITH (gateway)))
        return;
    struct redis_side *self = sim->redis = calloc (1, sizeof *self);
    assert (self);
    self->history.sim = sim;
    self->history.keys_count = REDIS_LOGS;
    for (uint32_t index = 0; index <= S_AUDITOR; index++) {
        redis_client_t *client = &self->clients[index];
        client->side = self;
        client->socket = (sim_socket_t) {
            .index = index, .arg = client, .on_data = s_on_data, .on_close = s_on_close
        };
        if (index != S_AUDITOR) {
            event_t *event = event_new (s_on_step, bytes_of (NULL, 0));
            event->number = index;
            sim_at (sim, SIM_SECOND / 2, event);
        }
    }
}

void
redis_side_committed (sim_t *sim, bytes_t entry)
{
    if (sim->redis)
        redis_history_committed (&sim->redis->history, entry);
}

bool
redis_side_settled (sim_t *sim, char *why, size_t size)
{
    struct redis_side *self = sim->redis;
    if (!self || self->is_judged)
        return true;
    for (const redis_client_t *client = self->clients; client <= self->clients + S_AUDITOR; client++)
        if (client->pending) {
            (void) snprintf (why, size, "Redis connection %u waits for %u replies", client->connection,
                             client->pending);
            return false;
        }
    (void) snprintf (why, size, "the final values of the Redis keys cannot be read");
    if (sim->now < self->last_reply_us + S_MESSAGE_DELAY_MAX)
        return false;
    //  A write with an unknown outcome may have been committed after the values were read.
    if (self->audit_tick <= self->history.last_write) {
        if (s_connect (&self->clients[S_AUDITOR]))
            s_request_final_values (&self->clients[S_AUDITOR]);
        return false;
    }
    redis_judge (&self->history);
    self->is_judged = true;
    return true;
}

void
redis_side_destroy (sim_t *sim)
{
    free (sim->redis);
    sim->redis = NULL;
}
