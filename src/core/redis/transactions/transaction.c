//  transaction: see transaction.h.
//  SPDX-License-Identifier: MPL-2.0
#include "transaction.h"

#include <stdio.h>

#include <zgrid_error.h>

#include "base/mem.h"
#include "redis/connection/exec_value.h"
#include "redis/connection/commits.h"
#include "redis/connection/multi.h"
#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_parts.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/route.h"
#include "protocol/status.h"

//  A record, and the command that needs its reply.
typedef struct {
    redis_request_t *request;
    redis_reply_fn *then;
    uint64_t mark;
} s_item_t;

struct transaction {
    redis_connection_t *connection;
    redis_request_t *outer; // EXEC
    queued_t *at;           // The current command
    bool collecting;        // Records of commands are being collected
    bool failed;            // Not all records could be added
    bool sent;              // The current step
    bool flushed;           // It is not the first step
    bool running;           // Within s_continue
    queued_t *end;          // Of the current step
    transaction_sandbox_fn *sandbox;
    exec_value_t value;
    s_item_t *items;
    uint32_t count, room;
    buf_t replies;
    mp_reader_t reader;
    uint32_t delivered; // Replies already delivered
};

//  ------------------------------------------------------------------------------------------------
//  Completion

static void
s_destroy (transaction_t **self_p)
{
    transaction_t *self = *self_p;
    for (uint32_t at = self->delivered; at < self->count; at++)
        self->items[at].request->pending--;
    for (queued_t *queued = self->connection->multi.first; queued; queued = queued->next)
        if (queued->request)
            request_leave (queued->request);
    exec_value_clear (&self->value);
    buf_clear (&self->replies);
    mem_free (self->items);
    mem_free (self);
    *self_p = NULL;
}

//  Clears the queue. Returns the EXEC request, which must be answered.
static redis_request_t *
s_end (transaction_t *self)
{
    redis_connection_t *connection = self->connection;
    redis_request_t *outer = self->outer;
    command_stats_describe_exec (outer);
    s_destroy (&connection->multi.transaction);
    multi_clear (&connection->multi);
    return outer;
}

static void
s_fail (transaction_t *self, const char *why)
{
    char text[640];
    snprintf (text, sizeof text, "%s because of: %s",
              self->flushed ? "ERR Transaction stopped after FLUSHDB or FLUSHALL"
                            : "EXECABORT Transaction discarded",
              why);
    request_fail (s_end (self), text);
}

//  Joins the replies of all commands.
static void
s_write_reply (transaction_t *self)
{
    resp_writer_t writer = request_writer (self->outer);
    gateway_counters (self->connection->gateway)->transactions++;
    resp_write_array (writer, self->connection->multi.count);
    for (const queued_t *queued = self->connection->multi.first; queued; queued = queued->next) {
        buf_add (writer.out, queued->request->reply.data, queued->request->reply.size);
        writer.out->failed = writer.out->failed || queued->request->reply.failed;
    }
    request_done (s_end (self));
}

//  ------------------------------------------------------------------------------------------------
//  Records

static bool
s_accepts (const transaction_t *self, const grid_request_t *record)
{
    return self->collecting && (op_info (record->op)->routing == ROUTING_KEY || record->op == OP_DESTROY);
}

static bool
s_add (transaction_t *self, redis_request_t *request, const grid_request_t *record, redis_reply_fn *then,
       uint64_t mark)
{
    if (self->count >= EXEC_RECORDS_LARGE
        || !mem_reserve (&self->items, &self->room, self->count, sizeof (s_item_t))) {
        self->failed = true;
        return false;
    }
    if (record->op == OP_DESTROY)
        exec_value_flush (&self->value, record->map);
    else
        exec_value_record (&self->value, record);
    self->items[self->count++] = (s_item_t) { request, then, mark };
    return true;
}

//  SELECT runs later, in its turn, but the keys of the commands after it belong to the new database.
static void
s_select (const transaction_t *self, const queued_t *queued)
{
    uint32_t database;
    if (multi_selects (queued, gateway_config (self->connection->gateway)->databases, &database))
        redis_connection_select (self->connection, database);
}

void
transaction_begin_command (queued_t *queued)
{
    redis_request_t *request = queued->request;
    request_begin (request);
    gateway_config (request->gateway)->execute (request);
    request_release (request);
}

//  Runs the handlers of the step's atomic commands, to collect their records.
static void
s_collect (transaction_t *self)
{
    uint32_t database = self->connection->database;
    self->collecting = true;
    for (queued_t *queued = self->at; queued != self->end; queued = queued->next)
        if (multi_is_atomic (&self->connection->multi, queued->command))
            transaction_begin_command (queued);
        else
            s_select (self, queued);
    self->collecting = false;
    if (self->connection->database != database)
        self->failed = !redis_connection_select (self->connection, database) || self->failed;
}

//  Takes the key that routes EXEC from a record or a condition.
static bool
s_place (const exec_value_t *value, grid_request_t *record)
{
    mp_reader_t reader = mp_of (buf_bytes (&value->records));
    request_t request;
    uint32_t count;
    if (value->records_count) {
        if (wire_next_request (&reader, &request) != WIRE_RECORD)
            return false;
        record->map = request.map;
        record->key = request.key;
        return true;
    }
    reader = mp_of (buf_bytes (&value->conditions));
    return mp_array (&reader, &count) && mp_bytes (&reader, &record->map) && mp_bytes (&reader, &record->key);
}

multi_limits_t
transaction_limits (const gateway_t *gateway, bool spread)
{
    return (multi_limits_t) { .bytes_max = gateway_config (gateway)->value_max,
                              .oversize_max = gateway_config (gateway)->limits.request_max,
                              .spread = spread,
                              .secret = gateway_secret (gateway) };
}

bool
transaction_send (redis_request_t *request, const exec_value_t *value, redis_reply_fn *then, uint64_t mark)
{
    static const options_t whole_only = { .given = OPT_whole };
    gateway_t *gateway = request->gateway;
    grid_request_t record = { .op = OP_EXEC, .has_key = true };
    buf_t *encoded = request_scratch (request);
    unsigned obstacles = exec_value_obstacles (value);
    bool large = obstacles & (OBSTACLE_MANY_RECORDS | OBSTACLE_MANY_CONDITIONS);
    bool plain = route_choose (ROUTE_EXEC, obstacles) == ROUTE_EXEC;
    //  It must fit into one message, and preparing an intent sends the conditions twice
    if (large && !value->is_sliced && !value->has_oversize
        && value->records.size + 2 * value->conditions.size > gateway_config (gateway)->value_max)
        return request_fail (
            request, "ERR a transaction of more than 1,024 keys cannot exceed limits.value_max bytes");
    bool needs_check = gateway_users (gateway) && !value->slices; // See optimistic_slice
    buf_reset (encoded);
    bool whole = !value->conditions.failed && !value->records.failed && !value->takeovers.failed
                 && (!(plain || needs_check) || exec_value_write (value, encoded));
    record.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (encoded) };
    record.options = value->is_whole && value->records_count > 1 ? &whole_only : NULL;
    if (whole && plain && s_place (value, &record))
        return request_send (request, &record, then, mark);
    acl_verdict_t verdict = whole && needs_check ? acl_check_record (request->connection->user, &record)
                                                 : ACL_ALLOWED;
    if (verdict != ACL_ALLOWED) {
        request_refuse (request, verdict);
        return false;
    }
    if (whole && !plain
        && commits_send (gateway_parts (gateway)->commits, request, value, then, mark, gateway_now (gateway)))
        return true;
    return request_fail (request, REDIS_OOM);
}

static void
s_continue (transaction_t *self);

static void
s_replied (redis_request_t *outer, const reply_t *reply, uint64_t mark)
{
    transaction_t *self = outer->connection->multi.transaction;
    gateway_stats_t *stats = gateway_counters (outer->gateway);
    (void) mark;
    if (reply->status == ZGRID_MISMATCH) {
        stats->transactions_aborted++;
        resp_write_nil_array (request_writer (outer));
        request_done (s_end (self));
    } else if (reply->status == ZGRID_NOMEM)
        s_fail (self, REDIS_OOM);
    else if (reply->status == ZGRID_NOT_IN_AP_MODE)
        s_fail (self, "a map in ap mode has no transactions");
    else if (reply->status != ZGRID_OK && reply->status != ZGRID_MAYBE && self->flushed)
        s_fail (self, status_text ((int) reply->status));
    else if (reply->status != ZGRID_OK)
        request_fail_status (s_end (self), reply);
    else {
        buf_add (&self->replies, reply->value.bytes.data, reply->value.bytes.size);
        reply_t copy = *reply;
        copy.value.bytes = buf_bytes (&self->replies);
        //  They were executed, but the replies are lost: each command reports that
        if (self->replies.failed || !exec_value_open (&copy, self->count, &self->reader))
            self->reader = mp_of (bytes_of (NULL, 0));
        s_continue (self);
    }
}

static void
s_sandbox_ended (redis_request_t *outer, const reply_t *outcome, const char *refusal)
{
    transaction_t *self = outer->connection->multi.transaction;
    if (refusal)
        s_fail (self, refusal);
    else if (outcome->status != ZGRID_OK)
        s_replied (outer, outcome, 0);
    else
        s_continue (self);
}

//  Sends the atomic part of the current step. False: EXEC is waiting, or has failed.
static bool
s_send (transaction_t *self)
{
    const multi_t *multi = &self->connection->multi;
    buf_t *map = request_scratch (self->outer);
    self->sent = true;
    for (const queued_t *queued = self->at; queued != self->end; queued = queued->next)
        if (queued->sandboxed) {
            self->sandbox (self->outer, self->at, self->end, s_sandbox_ended);
            return false;
        }
    s_collect (self);
    for (uint32_t at = 0; at < multi->watched_count; at++) {
        self->failed = !gateway_map (self->connection->gateway, multi->watched[at].database, map)
                       || self->failed;
        exec_value_condition (&self->value, buf_bytes (map), buf_bytes (&multi->watched[at].key),
                              multi->watched[at].version);
    }
    if (self->count == 0 && multi->watched_count == 0 && !self->failed)
        return true;
    if (self->failed) {
        s_fail (self, self->count >= EXEC_RECORDS_LARGE ? MULTI_TOO_MANY : REDIS_OOM);
        return false;
    }
    if (transaction_send (self->outer, &self->value, s_replied, 0)) // Otherwise `self` is gone
        exec_value_clear (&self->value);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Running the commands

//  Delivers the replies to a command's records.
static void
s_deliver (transaction_t *self, const redis_request_t *request)
{
    while (self->delivered < self->count && self->items[self->delivered].request == request) {
        const s_item_t *item = &self->items[self->delivered++];
        reply_t reply;
        exec_value_next (&self->reader, &reply);
        request_reply (item->request, item->then, &reply, item->mark);
    }
}

//  The flush that ends the current step is done.
static void
s_begin_next_step (transaction_t *self)
{
    multi_unwatch (&self->connection->multi);
    buf_reset (&self->replies);
    self->count = self->delivered = 0;
    self->sent = false;
    self->flushed = true;
    self->end = multi_end_of_step (&self->connection->multi, self->end->next);
}

//  Runs commands until one has to wait.
static void
s_continue (transaction_t *self)
{
    self->running = true;
    for (; self->at; self->at = self->at->next) {
        queued_t *queued = self->at;
        //  With watched keys nothing may run before the grid has confirmed that they are unchanged
        if (!self->sent
            && (multi_is_atomic (&self->connection->multi, queued->command) || queued->sandboxed
                || self->connection->multi.watched_count)
            && !s_send (self))
            return;
        s_deliver (self, queued->request);
        command_fn *answer = queued->answer;
        queued->answer = NULL;
        if (answer)
            answer (queued->request);
        else if (queued->request->state == REQUEST_UNSTARTED)
            transaction_begin_command (queued);
        if (!request_is_done (queued->request)) {
            self->running = false;
            return;
        }
        if (queued == self->end)
            s_begin_next_step (self);
    }
    if (!self->sent && self->connection->multi.watched_count && !s_send (self))
        return;
    s_write_reply (self);
}

//  EXEC itself is done before its commands only if it has failed.
static void
s_on_done (transaction_t *self, const redis_request_t *request)
{
    if (request == self->outer)
        (void) s_end (self);
    else if (request->in_multi && !self->running && !self->collecting && self->at
             && request_is_done (self->at->request))
        s_continue (self);
}

void
transaction_run (redis_request_t *request, transaction_sandbox_fn *sandbox)
{
    static const transaction_hooks_t hooks = { s_accepts, s_add, s_on_done, s_destroy };
    redis_connection_t *connection = request->connection;
    connection->transaction_hooks = &hooks;
    transaction_t *self = connection->multi.transaction = mem_alloc_zero (1, sizeof (transaction_t));
    connection->multi.open = false;
    if (!self) {
        multi_clear (&connection->multi);
        request_fail (request, REDIS_OOM);
        return;
    }
    self->connection = connection;
    self->value.partitions = gateway_config (connection->gateway)->partitions;
    //  A merged command must not fail because of a limit on the whole commit. It would succeed alone.
    self->value.is_whole = connection->batching.current != NULL;
    self->outer = request;
    self->sandbox = sandbox;
    self->at = connection->multi.first;
    self->end = multi_end_of_step (&connection->multi, self->at);
    //  The sandbox needs the arguments of EXEC, and may start only after an earlier command has waited.
    if (!request_keep (request))
        return;
    for (queued_t *queued = self->at; queued; queued = queued->next) {
        queued->request = request_new_inner (connection, queued->command, queued->args, queued->count);
        if (!queued->request) {
            s_fail (self, REDIS_OOM);
            return;
        }
    }
    s_continue (self);
}
