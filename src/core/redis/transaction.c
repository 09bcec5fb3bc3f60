//  transaction: see transaction.h.
//  SPDX-License-Identifier: MPL-2.0
#include "transaction.h"

#include <stdio.h>

#include <zgrid_error.h>

#include "base/mem.h"
#include "exec_value.h"
#include "gateway_impl.h"
#include "args.h"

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
    bool sent;
    bool running;            // Within s_continue
    transaction_way_fn *way; // NULL: as records
    exec_value_t value;
    s_item_t *items;
    uint32_t count, room;
    buf_t replies;
    mp_reader_t reader;
    uint32_t delivered; // Replies already delivered
};

static const char s_memory[] = "OOM command not allowed when used memory > 'maxmemory'.";

//  ------------------------------------------------------------------------------------------------
//  Completion

void
transaction_destroy (transaction_t **self_p)
{
    transaction_t *self = *self_p;
    if (!self)
        return;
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
    transaction_destroy (&connection->multi.transaction);
    multi_clear (&connection->multi);
    return outer;
}

void
transaction_forget (redis_connection_t *connection)
{
    transaction_destroy (&connection->multi.transaction);
    multi_clear (&connection->multi);
}

static void
s_fail (transaction_t *self, const char *why)
{
    char text[256];
    snprintf (text, sizeof text, "EXECABORT Transaction discarded because of: %s", why);
    request_fail (s_end (self), text);
}

//  Joins the replies of all commands.
static void
s_write_reply (transaction_t *self)
{
    resp_writer_t writer = request_writer (self->outer);
    self->connection->gateway->stats.transactions++;
    resp_write_array (writer, self->connection->multi.count);
    for (const queued_t *queued = self->connection->multi.first; queued; queued = queued->next) {
        buf_add (writer.out, queued->request->reply.data, queued->request->reply.size);
        writer.out->failed = writer.out->failed || queued->request->reply.failed;
    }
    request_done (s_end (self));
}

//  ------------------------------------------------------------------------------------------------
//  Records

bool
transaction_accepts (const transaction_t *self, const grid_request_t *record)
{
    return self && self->collecting && op_info (record->op)->routing == ROUTING_KEY;
}

bool
transaction_add (transaction_t *self, redis_request_t *request, const grid_request_t *record,
                 redis_reply_fn *then, uint64_t mark)
{
    if (self->count == EXEC_RECORDS_MAX
        || !mem_reserve (&self->items, &self->room, self->count, sizeof (s_item_t))) {
        self->failed = true;
        return false;
    }
    exec_value_record (&self->value, record);
    self->items[self->count++] = (s_item_t) { request, then, mark };
    return true;
}

//  SELECT runs later, in its turn, but the keys of the commands after it belong to the new database.
static void
s_select (const transaction_t *self, const queued_t *queued)
{
    int64_t database;
    if (strcmp (queued->command->name, "SELECT") == 0 && word_int (queued->args[1], &database)
        && database >= 0 && database < self->connection->gateway->config.databases)
        redis_connection_select (self->connection, (uint32_t) database);
}

static void
s_begin (queued_t *queued)
{
    redis_request_t *request = queued->request;
    request_begin (request);
    request->gateway->config.execute (request);
    request_release (request);
}

//  Runs the handlers of commands with keys, from the current one on, to collect their records.
static void
s_collect (transaction_t *self)
{
    uint32_t database = self->connection->database;
    self->collecting = true;
    for (queued_t *queued = self->at; queued; queued = queued->next)
        if (multi_has_keys (queued->command))
            s_begin (queued);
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

bool
transaction_send (redis_request_t *request, const exec_value_t *value, redis_reply_fn *then, uint64_t mark)
{
    gateway_t *gateway = request->gateway;
    grid_request_t record = { .op = OP_EXEC, .has_key = true };
    buf_t *encoded = request_scratch (request);
    buf_reset (encoded);
    if (!value->spread && exec_value_write (value, encoded) && s_place (value, &record)) {
        record.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (encoded) };
        return request_send (request, &record, then, mark);
    }
    if (value->spread && gateway->users && exec_value_write (value, encoded)) {
        record.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (encoded) };
        acl_verdict_t verdict = acl_check_record (request->connection->user, &record);
        if (verdict != ACL_ALLOWED) {
            request_refuse (request, verdict);
            return false;
        }
    }
    if (value->spread && !encoded->failed && !value->conditions.failed && !value->records.failed
        && commits_send (gateway->commits, request, value, then, mark, gateway->moment.now))
        return true;
    request_fail (request, s_memory);
    return false;
}

static void
s_continue (transaction_t *self);

static void
s_replied (redis_request_t *outer, const reply_t *reply, uint64_t mark)
{
    transaction_t *self = outer->connection->multi.transaction;
    gateway_stats_t *stats = &outer->gateway->stats;
    (void) mark;
    if (reply->status == ZGRID_MISMATCH) {
        stats->transactions_aborted++;
        resp_write_nil_array (request_writer (outer));
        request_done (s_end (self));
    } else if (reply->status == ZGRID_NOMEM)
        s_fail (self, s_memory);
    else if (reply->status == ZGRID_NOT_IN_AP_MODE)
        s_fail (self, "a map in ap mode has no transactions");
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

//  What the way has left with the commands are their replies.
static void
s_performed (redis_request_t *outer, const reply_t *reply, uint64_t mark)
{
    transaction_t *self = outer->connection->multi.transaction;
    if (reply->status != ZGRID_OK) {
        s_replied (outer, reply, mark);
        return;
    }
    self->running = true;
    for (const queued_t *queued = self->at; queued; queued = queued->next) {
        redis_request_t *request = queued->request;
        if (request->state != REQUEST_NEW || request->reply.size == 0)
            continue;
        outer->gateway->stats.errors += *request->reply.data == '-';
        request_begin (request);
        request_done (request);
        request_release (request);
    }
    s_continue (self);
}

//  False: EXEC is waiting, or has failed.
static bool
s_send (transaction_t *self)
{
    const multi_t *multi = &self->connection->multi;
    buf_t *map = request_scratch (self->outer);
    self->sent = true;
    if (self->way) {
        self->way (self->outer, s_performed);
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
        s_fail (self, self->count >= EXEC_RECORDS_MAX ? "more than 1,024 records" : s_memory);
        return false;
    }
    redis_connection_t *connection = self->connection;
    if (!transaction_send (self->outer, &self->value, s_replied, 0)) // An error was sent
        transaction_forget (connection);
    else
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

//  Runs commands until one has to wait.
static void
s_continue (transaction_t *self)
{
    self->running = true;
    for (; self->at; self->at = self->at->next) {
        queued_t *queued = self->at;
        //  With watched keys nothing may run before the grid has confirmed that they are unchanged
        if (!self->sent && (multi_has_keys (queued->command) || self->connection->multi.watched_count)
            && !s_send (self))
            return;
        s_deliver (self, queued->request);
        if (queued->request->state == REQUEST_NEW)
            s_begin (queued);
        if (!request_is_done (queued->request)) {
            self->running = false;
            return;
        }
    }
    if (!self->sent && self->connection->multi.watched_count && !s_send (self))
        return;
    s_write_reply (self);
}

void
transaction_done (transaction_t *self)
{
    if (self && !self->running && !self->collecting && self->at && request_is_done (self->at->request))
        s_continue (self);
}

void
transaction_run (redis_request_t *request, transaction_way_fn *way)
{
    redis_connection_t *connection = request->connection;
    transaction_t *self = connection->multi.transaction = mem_alloc_zero (1, sizeof (transaction_t));
    connection->multi.open = false;
    if (!self) {
        multi_clear (&connection->multi);
        request_fail (request, s_memory);
        return;
    }
    self->connection = connection;
    self->value.partitions = connection->gateway->config.partitions;
    self->outer = request;
    self->way = way;
    self->at = connection->multi.first;
    for (queued_t *queued = self->at; queued; queued = queued->next) {
        queued->request = request_new_inner (connection, queued->command, queued->args, queued->count);
        if (!queued->request) {
            s_fail (self, s_memory);
            return;
        }
    }
    s_continue (self);
}
