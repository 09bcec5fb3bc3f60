//  redis_request: see redis_request.h.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "base/timer_heap.h"
#include "data/collections/owned_rows.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "far_expiry.h"
#include "acl.h"
#include "connection_impl.h"
#include "gateway_impl.h"
#include "redis/protocol/resp_error.h"
#include "request_impl.h"
#include "upstream.h"
#include "isolation.h"

#define S_COPY_MAX (8u << 20) // Estimated bytes of values read at a time
#define S_SHOWN 128           // Bytes of an argument quoted in an error
#define S_KEEP_ROOM 4096      // Of a buffer that a spare request keeps
#define S_USUAL_EXCERPT 64    // Bytes of a typical command

//  Allocates a request or reuses a spare one; NULL if out of memory.
static redis_request_t *
s_allocate (gateway_t *gateway)
{
    redis_request_t *self = gateway->spare;
    if (self) {
        gateway->spare = self->next;
        gateway->spares--;
        request_prefetch (gateway->spare, offsetof (redis_request_t, timing.words) + S_USUAL_EXCERPT);
    } else if (!(self = mem_alloc_zero (1, sizeof (redis_request_t))))
        return NULL;
    self->next = NULL;
    self->gateway = gateway;
    self->state = REQUEST_UNSTARTED;
    self->in_multi = self->mute = false;
    self->order = (order_place_t) { 0 };
    self->tracked = 0;
    self->weight = 0;
    self->timing.is_timed = self->timing.has_failed = false;
    return self;
}

redis_request_t *
request_new (redis_connection_t *connection, const bytes_t *args, uint32_t count)
{
    redis_request_t *self = s_allocate (connection->gateway);
    if (!self)
        return NULL;
    self->connection = connection;
    self->args = args;
    self->count = count;
    self->mute = connection->mute || connection->skip;
    connection->skip = false;
    if (connection->last)
        connection->last->next = self;
    else
        connection->first = self;
    connection->last = self;
    connection->requests++;
    return self;
}

redis_request_t *
request_new_inner (redis_connection_t *connection, const command_t *command, const bytes_t *args,
                   uint32_t count)
{
    redis_request_t *self = s_allocate (connection->gateway);
    if (!self)
        return NULL;
    self->connection = connection;
    self->command = command;
    self->args = args;
    self->count = count;
    self->in_multi = true;
    return self;
}

static void
s_shrink (buf_t *buf)
{
    buf_trim (buf, S_KEEP_ROOM);
    buf_reset (buf);
}

static void
s_free (redis_request_t *self)
{
    buf_clear (&self->reply);
    buf_clear (&self->scratch);
    buf_clear (&self->kept);
    mem_free (self);
}

static void
s_recycle (redis_request_t *self)
{
    gateway_t *gateway = self->gateway;
    if (self->forget)
        self->forget (self);
    self->forget = NULL;
    self->on_confirmed = NULL;
    self->on_first = NULL;
    self->on_orphan_reply = NULL;
    s_shrink (&self->reply);
    s_shrink (&self->scratch);
    s_shrink (&self->kept);
    mem_free (self->kept_args);
    mem_free (self->memory);
    self->kept_args = NULL;
    self->memory = NULL;
    self->connection = NULL;
    self->command = NULL;
    self->pending = 0;
    if (gateway->spares >= GATEWAY_SPARE_REQUESTS) {
        s_free (self);
        return;
    }
    self->next = gateway->spare;
    gateway->spare = self;
    gateway->spares++;
}

void
request_free_spares (gateway_t *gateway)
{
    while (gateway->spare) {
        redis_request_t *next = gateway->spare->next;
        s_free (gateway->spare);
        gateway->spare = next;
    }
    gateway->spares = 0;
}

//  The only place that changes the state: never back to an earlier one.
static void
s_set_state (redis_request_t *self, redis_request_state_t state)
{
    if (state > self->state)
        self->state = state;
}

//  Frees the request when its connection, its handler and all pending replies are done with it.
static void
s_free_if_unused (redis_request_t *request)
{
    if (!request->connection && request->pending == 0 && request->state != REQUEST_RUNNING
        && request->state != REQUEST_ANSWERED)
        s_recycle (request);
}

//  Detaches the request from its connection. It is kept until all its requests to the grid are answered.
void
request_leave (redis_request_t *request)
{
    if (request->connection->blocked)
        request->connection->blocked_hooks->on_leave (request);
    request->connection->writes -= request->writes;
    request->writes = 0;
    request->connection = NULL;
    s_free_if_unused (request);
}

void
request_begin (redis_request_t *request)
{
    s_set_state (request, REQUEST_RUNNING);
}

void
request_release (redis_request_t *request)
{
    s_set_state (request, request_is_done (request) ? REQUEST_DONE : REQUEST_WAITING);
    s_free_if_unused (request);
}

void
request_orphan_all (redis_connection_t *connection)
{
    if (connection->multi.transaction)
        connection->transaction_hooks->destroy (&connection->multi.transaction);
    while (connection->first) {
        redis_request_t *request = connection->first;
        connection->first = request->next;
        request_leave (request);
    }
    connection->last = NULL;
    connection->requests = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Arguments

uint32_t
request_count (const redis_request_t *request)
{
    return request->count;
}

bytes_t
request_arg (const redis_request_t *request, uint32_t index)
{
    return request->args[index];
}

const command_t *
request_command (const redis_request_t *request)
{
    return request->command;
}

redis_connection_t *
request_connection (const redis_request_t *request)
{
    return request->connection;
}

gateway_t *
request_gateway (const redis_request_t *request)
{
    return request->gateway;
}

bytes_t
request_map (const redis_request_t *request)
{
    return buf_bytes (&request->connection->map);
}

timestamps_t
request_moment (const redis_request_t *request)
{
    return request->gateway->context.moment;
}

uint32_t
request_pending (const redis_request_t *request)
{
    return request->pending;
}

bool
request_is_done (const redis_request_t *request)
{
    return request->state >= REQUEST_ANSWERED;
}

void
request_set_weight (redis_request_t *request, uint32_t weight)
{
    redis_connection_t *connection = request->connection;
    if (!connection || request->in_multi || request->weight || connection->requests_max <= 0)
        return;
    request->weight = (int32_t) sooner (weight, request->gateway->context.config.requests_max);
    connection->requests_max -= request->weight;
}

bool
request_in_multi (const redis_request_t *request)
{
    return request->in_multi;
}

bool
request_keep (redis_request_t *request)
{
    if (request->kept_args)
        return true;
    size_t sum = 0;
    for (uint32_t arg = 0; arg < request->count; arg++)
        sum += request->args[arg].size;
    bytes_t *args = mem_alloc (request->count * sizeof (bytes_t));
    if (!args || !buf_reserve (&request->kept, sum + 1)) {
        mem_free (args);
        return request_fail (request, REDIS_OOM);
    }
    for (uint32_t arg = 0; arg < request->count; arg++) {
        args[arg] = bytes_of (request->kept.data + request->kept.size, request->args[arg].size);
        buf_add (&request->kept, request->args[arg].data, request->args[arg].size);
    }
    request->args = request->kept_args = args;
    return true;
}

void *
request_state (redis_request_t *request, size_t size)
{
    if (!request->memory)
        request->memory = mem_alloc_zero (1, size);
    if (!request->memory)
        request_fail (request, REDIS_OOM);
    return request->memory;
}

buf_t *
request_scratch (redis_request_t *request)
{
    return &request->scratch;
}

//  ------------------------------------------------------------------------------------------------
//  Replies

bytes_t
request_value (const value_t *value, char room[24])
{
    if (value->kind == VALUE_BYTES)
        return value->bytes;
    if (value->kind != VALUE_INT)
        return bytes_of (NULL, 0);
    return bytes_of (room, (size_t) snprintf (room, 24, "%lld", (long long) value->integer));
}

resp_writer_t
request_writer (redis_request_t *request)
{
    redis_connection_t *connection = request->connection;
    bool first = connection->first == request && !request->mute;
    connection->replying = connection->replying || first;
    return (resp_writer_t) { first ? &connection->output : &request->reply, connection->protocol };
}

void
request_continue_when_first (redis_request_t *request, deferred_t *deferred)
{
    bool is_first = request->connection->first == request;
    request->on_first = is_first ? NULL : deferred;
    request->pending += is_first;
    if (is_first)
        TAILQ_INSERT_TAIL (&request->gateway->deferred, deferred, list);
}

//  Copies the buffered reply of each next command to the output when all earlier ones are complete.
static void
s_advance (redis_connection_t *connection)
{
    while (connection->first && request_is_done (connection->first)) {
        redis_request_t *request = connection->first;
        connection->first = request->next;
        if (request->next && request->next->next) {
            request_prefetch_reply (request->next->next);
            request_prefetch (request->next->next->next, offsetof (redis_request_t, timing));
        }
        connection->requests--;
        connection->requests_max += request->weight;
        if (request->tracked && connection->tracker)
            connection->listener->replied (request);
        request_leave (request);
        redis_request_t *next = connection->first;
        if (connection->pushes.size) {
            buf_add (&connection->output, connection->pushes.data, connection->pushes.size);
            buf_reset (&connection->pushes);
        }
        connection->replying = next && next->reply.size && !next->mute;
        if (!next)
            connection->last = NULL;
        else if (!next->mute)
            buf_add (&connection->output, next->reply.data, next->reply.size);
        if (next && next->on_first)
            request_continue_when_first (next, next->on_first);
    }
}

static void
s_tell_transaction (const redis_connection_t *connection, const redis_request_t *request)
{
    if (connection->multi.transaction)
        connection->transaction_hooks->on_done (connection->multi.transaction, request);
}

void
request_done (redis_request_t *request)
{
    redis_connection_t *connection = request->connection;
    s_set_state (request, request->state == REQUEST_RUNNING ? REQUEST_ANSWERED : REQUEST_DONE);
    if (request->in_multi) {
        command_stats_finish (request);
        s_tell_transaction (connection, request);
        return;
    }
    s_tell_transaction (connection, request);
    command_stats_finish (request);
    if (connection->batching.current)
        connection->batching.on_done (request);
    order_finish (&connection->order, &request->order);
    if (connection->first == request)
        s_advance (connection);
    redis_connection_touch (connection);
    if (connection->state != CONNECTION_RUNNING)
        redis_connection_resume (connection);
}

void
request_ok (redis_request_t *request)
{
    resp_write_status (request_writer (request), "OK");
    request_done (request);
}

void
request_int (redis_request_t *request, int64_t number)
{
    resp_write_int (request_writer (request), number);
    request_done (request);
}

void
request_text (redis_request_t *request)
{
    if (request->scratch.failed) {
        request_fail (request, "ERR out of memory");
        return;
    }
    resp_write_verbatim (request_writer (request), "txt", buf_bytes (&request->scratch));
    request_done (request);
}

static void
s_fail (redis_request_t *request, refusal_t reason)
{
    request->gateway->context.stats.errors++;
    request->timing.has_failed = true;
    request->refusal = reason <= REFUSAL_SENT_MAX ? (uint8_t) reason : REFUSAL_NONE;
    request_done (request);
}

//  A real Sentinel never sends these errors, nor does a server without cluster support send CLUSTERDOWN. Some
//  clients give up on them, but all of them try another member after a broken connection.
static bool
s_must_disconnect (const redis_request_t *request, resp_error_t error)
{
    const gateway_t *gateway = request->gateway;
    if (error == RESP_ERROR_LOADING)
        return request->connection->is_sentinel;
    return gateway_hides_cluster (gateway) && (gateway->context.isolated || gateway->context.lacks_lease)
           && error == RESP_ERROR_CLUSTERDOWN;
}

//  The client gets no replies to its later commands, so it could not tell that they had run without this one.
static void
s_close_after (redis_request_t *request, redis_connection_state_t state)
{
    order_note_timeout (request);
    redis_connection_close (request->connection, state);
}

bool
request_fail_with (redis_request_t *request, refusal_t reason, const char *text)
{
    info_count_errors (&request->gateway->error_codes, text, 1);
    if (s_must_disconnect (request, resp_error_of (bytes_str (text))))
        s_close_after (request, CONNECTION_DEAD);
    else
        resp_write_error (request_writer (request), text);
    s_fail (request, reason);
    return false;
}

bool
request_fail (redis_request_t *request, const char *text)
{
    return request_fail_with (request, REFUSAL_NONE, text);
}

void
request_fail_and_close (redis_request_t *request, const char *text)
{
    s_close_after (request, CONNECTION_REFUSED);
    request_fail (request, text);
}

bool
request_fail_syntax (redis_request_t *request)
{
    return request_fail (request, "ERR syntax error");
}

bool
request_fail_integer (redis_request_t *request)
{
    request_fail (request, "ERR value is not an integer or out of range");
    return false;
}

bool
request_exceeds_value_max (const redis_request_t *request)
{
    return request->timing.has_failed
           && (request->refusal == REFUSAL_VALUE_MAX || request->refusal == REFUSAL_COLLECTION_VALUE_MAX);
}

bool
request_fail_for (redis_request_t *request, refusal_t reason)
{
    char error[sizeof "WRONGTYPE " + WIRE_ERROR_MAX];
    bool has_code = reason == REFUSAL_NOT_A_HYPERLOGLOG || reason == REFUSAL_CORRUPT_HYPERLOGLOG;
    const char *code = has_code                        ? ""
                       : reason == REFUSAL_OWNED_TABLE ? "WRONGTYPE "
                       : reason == REFUSAL_MIRRORED    ? "READONLY "
                                                       : "ERR ";
    snprintf (error, sizeof error, "%s%s", code, refusal_text (reason));
    return request_fail_with (request, reason, error);
}

//  Redis's text comes first: clients search for it.
void
request_fail_long (redis_request_t *request)
{
    request_fail_with (request, REFUSAL_VALUE_MAX,
                       "ERR string exceeds maximum allowed size (proto-max-bulk-len), which is "
                       "limits.value_max");
}

void
request_fail_arity (redis_request_t *request)
{
    char name[COMMAND_NAME_SIZE];
    resp_write_errorf (request_writer (request), "ERR wrong number of arguments for '%s' command",
                       command_lower_name (request->command, name));
    s_fail (request, REFUSAL_NONE);
}

void
request_count_lookup (redis_request_t *request, const reply_t *reply)
{
    request->gateway->context.stats.hits += reply->status == ZGRID_OK;
    request->gateway->context.stats.misses += reply->status == ZGRID_NOTFOUND;
}

void
request_reply_int (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status != ZGRID_OK)
        request_fail_status (request, reply);
    else
        request_int (request, reply->value.integer);
}

//  The error code that Redis has for this reason of UNAVAILABLE. NULL: the partition itself is unavailable.
static const char *
s_unavailable_code (refusal_t reason)
{
    return reason == REFUSAL_DISK ? "MISCONF" : reason == REFUSAL_MIN_SYNC ? "NOREPLICAS" : NULL;
}

bool
request_fail_unavailable (redis_request_t *request, const char *error)
{
    order_note_refusal (request, error);
    return request_fail (request, error);
}

static void
s_fail_unavailable (redis_request_t *request, refusal_t reason, const char *text)
{
    const char *code = s_unavailable_code (reason);
    char error[WIRE_ERROR_MAX + sizeof "NOREPLICAS Writes are rejected: "];
    if (code) {
        snprintf (error, sizeof error, "%s Writes are rejected: %s", code, text);
        request_fail_unavailable (request, error);
    } else if (request->gateway->context.isolated) {
        order_note_refusal (request, ISOLATION_ERROR);
        request_fail_and_close (request, ISOLATION_ERROR);
    } else if (request->order.is_refused)
        request_fail (request, order_cancellation_error (request->connection, &request->order));
    else
        request_fail_unavailable (request, REDIS_CLUSTERDOWN);
}

bool
request_cancel_after_timeout (redis_request_t *request, const reply_t *reply)
{
    if (reply->status != ZGRID_TIMEOUT && reply->status != ZGRID_MAYBE)
        return false;
    order_note_timeout (request);
    return true;
}

void
request_fail_status (redis_request_t *request, const reply_t *reply)
{
    static const struct {
        int status;
        const char *text;
    } table[] = {
        { ZGRID_WRONGTYPE, "ERR value is not an integer or out of range" },
        { ZGRID_OVERFLOW, "ERR increment or decrement would overflow" },
        { ZGRID_NOMEM, REDIS_OOM },
        { ZGRID_TIMEOUT, "TIMEOUT The command was not executed in time" },
        { ZGRID_MAYBE, "MAYBE The reply was lost: the command may or may not have been executed" },
        { ZGRID_DENIED, "NOPERM Permission denied" },
    };
    char text[WIRE_ERROR_MAX];
    if (reply_found_collection (reply)) {
        request_fail (request, REDIS_WRONG_TYPE);
        return;
    }
    request_cancel_after_timeout (request, reply);
    if (reply->status == ZGRID_NOMEM)
        request->gateway->context.full_until = request->gateway->context.moment.now + GATEWAY_FULL_MS;
    wire_reply_text (reply, text);
    refusal_t reason = refusal_of (reply);
    if (reason == REFUSAL_OWNED_TABLE || reason == REFUSAL_MIRRORED) {
        request_fail_for (request, reason);
        return;
    }
    if (reply->status == ZGRID_UNAVAILABLE) {
        s_fail_unavailable (request, reason, text);
        return;
    }
    if (reply->status == ZGRID_PARTIAL) {
        request_fail_unavailable (request, "CLUSTERDOWN Some hash slots are not served");
        return;
    }
    //  The command began before the member counted as isolated. After MAYBE, the next one is refused.
    if (request->gateway->context.isolated && reply->status == ZGRID_TIMEOUT) {
        request_fail_and_close (request, ISOLATION_ERROR);
        return;
    }
    for (size_t at = 0; at < sizeof table / sizeof table[0]; at++)
        if (table[at].status == (int) reply->status) {
            request_fail (request, table[at].text);
            return;
        }
    if (reason == REFUSAL_VALUE_MAX) {
        request_fail_long (request);
        return;
    }
    resp_write_errorf (request_writer (request), "ERR %s %s", status_name ((int) reply->status),
                       text[0] ? text : status_text ((int) reply->status));
    s_fail (request, reason);
}

void
request_help (redis_request_t *request, const char *command, const char *const *lines, size_t count)
{
    char text[120];
    resp_writer_t writer = request_writer (request);
    snprintf (text, sizeof text, "%s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", command);
    resp_write_array (writer, count + 3);
    resp_write_status (writer, text);
    for (size_t at = 0; at < count; at++)
        resp_write_status (writer, lines[at]);
    resp_write_status (writer, "HELP");
    resp_write_status (writer, "    Print this help.");
    request_done (request);
}

bool
request_fail_word (redis_request_t *request, const char *before, bytes_t word, const char *behind)
{
    char text[S_SHOWN + 200];
    snprintf (text, sizeof text, "%s%.*s%s", before, (int) (word.size < S_SHOWN ? word.size : S_SHOWN),
              (const char *) word.data, behind);
    request_fail (request, text);
    return false;
}

void
request_fail_sub (redis_request_t *request, const char *command)
{
    char behind[40];
    snprintf (behind, sizeof behind, "'. Try %s HELP.", command);
    request_fail_word (request, "ERR unknown subcommand or wrong number of arguments for '",
                       request_arg (request, 1), behind);
}

//  ------------------------------------------------------------------------------------------------
//  The grid

//  The estimate rises at once after a large reply and falls slowly after small ones.
static void
s_learn_size (redis_connection_t *connection, const reply_t *reply)
{
    bool sized = reply->value.kind == VALUE_BYTES || reply->value.kind == VALUE_TREE;
    uint64_t less = connection->expected - connection->expected / 4,
             size = sized ? reply->value.bytes.size : 0;
    less = less > GATEWAY_REPLY_LEAST ? less : GATEWAY_REPLY_LEAST;
    connection->expected = size > less ? size : less;
}

void
request_reply (redis_request_t *request, redis_reply_fn *then, const reply_t *reply, uint64_t mark)
{
    if (request->system) {
        then (request, reply, mark);
        return;
    }
    request->pending--;
    if (mark & GATEWAY_MARK_WRITES && request->connection) {
        request->writes--;
        request->connection->writes--;
        if (request->tracked && request->connection->tracker)
            request->connection->listener->wrote (request, reply->version);
    }
    if (request->connection && !request_is_done (request)) {
        //  The many counts behind one command, such as RANDOMKEY, say nothing about the size of values
        if (request->pending == 0 || reply->value.kind != VALUE_INT)
            s_learn_size (request->connection, reply);
        then (request, reply, mark & ~GATEWAY_MARK_WRITES);
        return;
    }
    if (request->on_orphan_reply)
        request->on_orphan_reply (request, reply, mark & ~GATEWAY_MARK_WRITES);
    s_free_if_unused (request);
}

void
request_refuse (redis_request_t *request, acl_verdict_t verdict)
{
    char text[ACL_TEXT_MAX];
    acl_explain (verdict, request->command, text);
    request->gateway->context.stats.denied++;
    const gateway_port_t *port = &request->gateway->context.port;
    const redis_connection_t *connection = request->connection;
    if (port->denied && connection && connection->user)
        port->denied (port->arg, connection->user->name, text, connection->address);
    request_fail (request, text);
}

//  False: the user may not send this record, and an error was sent. Rights that are not over maps were
//  checked with the whole command: INFO tells the sizes of all maps, and SPUBLISH counts subscribers.
static bool
s_may_send (redis_request_t *request, const grid_request_t *record)
{
    if (request->command->rights & (RIGHT_MONITOR | RIGHT_PUBLISH) && record->op != OP_PUBLISH)
        return true;
    acl_verdict_t verdict = acl_check_record (request->connection->user, record);
    if (verdict != ACL_ALLOWED)
        request_refuse (request, verdict);
    return verdict == ACL_ALLOWED;
}

bool
request_send (redis_request_t *request, const grid_request_t *record, redis_reply_fn *then, uint64_t mark)
{
    return (!request->gateway->context.users || s_may_send (request, record))
           && request_send_as_server (request, record, then, mark);
}

static bool
s_may_have_blocked_clients (const gateway_t *gateway, const grid_request_t *record)
{
    gateway_group_t *group = gateway->context.group;
    return *gateway_group_tickets_for (group, record->key)
           || (op_has_trait (record->op, TRAIT_COPIES)
               && *gateway_group_tickets_for (group, record->value.bytes));
}

//  A standalone node delays a request for blocked clients only if nothing can overtake it (ADR 57).
static void
s_offer_to_yield (redis_request_t *request, grid_request_t *record, options_t *options)
{
    const gateway_t *gateway = request->gateway;
    if ((gateway->context.view && gateway->context.view->members_count > 1) || request->in_multi
        || !request->connection || request->connection->last != request || !record->has_key
        || !s_may_have_blocked_clients (gateway, record)
        || !collection_may_lose_elements (record->op, record->value))
        return;
    if (record->options != options)
        *options = record->options ? *record->options : (options_t) { 0 };
    options->given |= OPT_yield;
    record->options = options;
    order_make_barrier (request);
}

option_set_t
request_default_options (const redis_request_t *request, op_t op)
{
    const redis_connection_t *connection = request->connection;
    if (connection && connection->skips_kept && (op == OP_SCAN || op == OP_SIZE))
        return OPT_skipkept;
    return connection && connection->peeks && (op == OP_GET || op == OP_QUERY) ? OPT_peek : 0;
}

bool
request_send_as_server (redis_request_t *request, const grid_request_t *record, redis_reply_fn *then,
                        uint64_t mark)
{
    gateway_t *gateway = request->gateway;
    options_t options;
    grid_request_t adapted;
    record = far_expiry_adapt (gateway, record, &adapted, &options);
    if (gateway->context.port.call_collection) {
        reply_t reply;
        if (!gateway->context.port.call (gateway->context.port.arg, record, &reply))
            return request_fail (request, REDIS_OOM);
        then (request, &reply, mark);
        return !request_is_done (request);
    }
    option_set_t chosen = request_default_options (request, record->op);
    if (chosen) {
        options = record->options ? *record->options : (options_t) { 0 };
        options.given |= chosen;
        adapted = *record;
        adapted.options = &options;
        record = &adapted;
    }
    transaction_t *transaction = request->in_multi ? request->connection->multi.transaction : NULL;
    if (transaction && request->connection->transaction_hooks->accepts (transaction, record)) {
        if (!request->connection->transaction_hooks->add (transaction, request, record, then, mark))
            return request_fail (request, REDIS_OOM);
        request->pending++;
        return true;
    }
    //  Publishing changes no entry
    bool writes = op_info (record->op)->writes && record->op != OP_PUBLISH;
    if (writes && gateway->context.group->tickets) {
        adapted = *record;
        record = &adapted;
        s_offer_to_yield (request, &adapted, &options);
    }
    //  Earlier queued reads may have to go to the grid: they must be sent before this record
    bool is_ordered = writes || request->order.kind == ORDER_PLAIN;
    for (uint32_t at = 0; is_ordered && !gateway->reading && at < gateway->reads_count; at++)
        if (gateway->reads[at].request->connection == request->connection)
            request_flush_reads (gateway);
    shared_buffer_t *owner = NULL;
    if (record->op == OP_PUT && record->value.kind == VALUE_BYTES
        && record->value.bytes.size >= UPSTREAM_SHARED_MIN)
        owner = redis_connection_share_input (request->connection, record->value.bytes);
    if (!upstream_add (gateway->parts.upstream, request, record, owner, then,
                       mark | (writes ? GATEWAY_MARK_WRITES : 0), gateway->context.moment.now))
        return request_fail (request, REDIS_OOM);
    request->pending++;
    if (!writes)
        order_note_sent_read (request, record->key);
    request->writes += writes;
    request->connection->writes += writes;
    return true;
}

static bool
s_send_get (redis_request_t *request, bytes_t key, redis_reply_fn *then, uint64_t mark)
{
    grid_request_t record = { OP_GET, request_map (request), key, true, value_nil (), NULL };
    return request_send (request, &record, then, mark);
}

//  Builds the reply that the grid would have sent.
static void
s_found (const read_t *read, const gateway_found_t *found, const buf_t *copy)
{
    uint8_t meta[14] = { 0x81, 0xa3, 't', 't', 'l', 0xd3 }; // A map with one pair, a 64-bit integer
    reply_t reply = { .status = (unsigned) found->status };
    if (found->status == ZGRID_OK) {
        reply.value = value_bytes (bytes_of (copy->data + found->offset, found->size));
        reply.version = found->version;
        for (unsigned byte = 0; byte < 8; byte++)
            meta[6 + byte] = (uint8_t) ((uint64_t) found->ttl >> (56 - 8 * byte));
        reply.meta = bytes_of (meta, sizeof meta);
    }
    read->request->gateway->context.stats.local++;
    s_learn_size (read->request->connection, &reply);
    read->then (read->request, &reply, read->mark);
}

//  Executes reads of the same map.
static void
s_read (gateway_t *gateway, const read_t *reads, uint32_t count)
{
    bytes_t keys[GATEWAY_READS_MAX];
    gateway_found_t found[GATEWAY_READS_MAX];
    for (uint32_t at = 0; at < count; at++)
        keys[at] = reads[at].key;
    uint64_t unreadable = order_unreadable_actors (gateway);
    buf_reset (&gateway->copy);
    gateway->context.port.read (gateway->context.port.arg, request_map (reads[0].request), keys, count,
                                SIZE_MAX, &gateway->copy, found);
    command_stats_tick (&gateway->command_stats);
    for (uint32_t at = 0; at < count; at++) {
        redis_request_t *request = reads[at].request;
        request->pending--;
        if (!request->connection || request_is_done (request))
            s_free_if_unused (request);
        else if (found[at].status == GATEWAY_READ_REMOTE
                 || ((unreadable || request->connection->order.sent_reads)
                     && !order_may_read_locally (request->connection, reads[at].key, unreadable)))
            s_send_get (request, reads[at].key, reads[at].then, reads[at].mark);
        else
            s_found (&reads[at], &found[at], &gateway->copy);
    }
}

void
request_flush_reads (gateway_t *gateway)
{
    read_t reads[GATEWAY_READS_MAX];
    while (gateway->reads_count) {
        uint32_t count = gateway->reads_count;
        memcpy (reads, gateway->reads, count * sizeof (read_t));
        gateway->reads_count = 0; // Reads added by callbacks belong to the next round
        gateway->reading = true;
        for (uint32_t first = 0, end; first < count; first = end) {
            end = first + 1;
            uint64_t size = reads[first].request->connection ? reads[first].request->connection->expected : 0;
            while (reads[first].request->connection && end < count && reads[end].request->connection
                   && (size += reads[end].request->connection->expected) <= S_COPY_MAX
                   && bytes_equal (request_map (reads[end].request), request_map (reads[first].request)))
                end++;
            if (reads[first].request->connection)
                s_read (gateway, reads + first, end - first);
            else {
                reads[first].request->pending--;
                s_free_if_unused (reads[first].request);
            }
        }
        gateway->reading = false;
    }
    buf_trim (&gateway->copy, 4 * GATEWAY_OUTPUT_PAUSE);
}

//  In a cluster, some key usually has another primary, so looking up the others would be in vain.
static bool
s_are_local (const gateway_t *gateway, const bytes_t *keys, uint32_t count)
{
    const view_t *view = gateway_is_standalone (gateway) ? nullptr : gateway_view (gateway);
    for (uint32_t at = 0; view && at < count; at++)
        if (view->parts[slot_partition (slot_of_key (keys[at]), view->partitions)].primary
            != gateway_config (gateway)->node)
            return false;
    return true;
}

//  If two passes agree, all keys had these values at the moment between them.
bool
request_read_snapshot (redis_request_t *request, const bytes_t *keys, uint32_t count, redis_reply_fn *then)
{
    gateway_t *gateway = request->gateway;
    gateway_found_t passes[2][GATEWAY_READS_MAX];
    bytes_t map = request_map (request);
    if (!gateway->context.port.read || count > GATEWAY_READS_MAX || request->connection->peeks
        || request->connection->first != request || order_unreadable_actors (gateway))
        return false;
    for (uint32_t at = 0; gateway->context.users && at < count; at++)
        if (acl_check_record (request->connection->user,
                              &(grid_request_t) { .op = OP_GET, .map = map, .key = keys[at] })
            != ACL_ALLOWED)
            return false;
    if (!s_are_local (gateway, keys, count))
        return false;
    buf_reset (&gateway->copy);
    gateway_found_t *found = passes[0];
    gateway->context.port.read (gateway->context.port.arg, map, keys, count, SIZE_MAX, &gateway->copy, found);
    if (!found->is_snapshot) {
        buf_reset (&gateway->copy);
        found = passes[1];
        gateway->context.port.read (gateway->context.port.arg, map, keys, count, SIZE_MAX, &gateway->copy,
                                    found);
    }
    for (uint32_t at = 0; at < count; at++) {
        const gateway_found_t *first = &passes[0][at], *second = &found[at];
        if (first->status == GATEWAY_READ_REMOTE || first->status != second->status
            || first->version != second->version)
            return false;
    }
    for (uint32_t at = 0; at < count; at++)
        s_found (&(read_t) { .request = request, .then = then, .mark = at }, &found[at], &gateway->copy);
    return true;
}

bool
request_read (redis_request_t *request, bytes_t key, redis_reply_fn *then, uint64_t mark)
{
    gateway_t *gateway = request->gateway;
    grid_request_t record = { .op = OP_GET, .map = request_map (request), .key = key };
    if (gateway->context.users && !s_may_send (request, &record))
        return false;
    if (gateway->reads_count == GATEWAY_READS_MAX && !gateway->reading)
        request_flush_reads (gateway);
    if (!gateway->context.port.read || request->connection->writes || request->in_multi
        || request->connection->peeks || gateway->reads_count == GATEWAY_READS_MAX)
        return s_send_get (request, key, then, mark);
    gateway->reads[gateway->reads_count++] = (read_t) { request, key, then, mark };
    request->pending++;
    return true;
}
