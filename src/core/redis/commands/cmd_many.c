//  cmd_many: commands with several keys. They have one record per key, and these form one transaction unless
//  the order is per key (connection/command_order.h).
//  SPDX-License-Identifier: MPL-2.0

#include <zgrid_error.h>

#include "protocol/feature.h"
#include "protocol/slot.h"
#include "redis/topology/cluster_redirect.h"
#include "commands.h"
#include "redis/transactions/transaction.h"

//  ------------------------------------------------------------------------------------------------
//  Sending

//  The state of each command starts with this.
typedef struct {
    op_t op;
    uint32_t first, count; // The keys among the arguments
    redis_reply_fn *then;  // Gets the reply for each key, with the key's index as the mark
} s_keys_t;

static grid_request_t
s_record (const redis_request_t *request, const s_keys_t *keys, bytes_t map, uint32_t index)
{
    uint32_t at = keys->first + (keys->op == OP_PUT ? 2 * index : index);
    value_t value = keys->op == OP_PUT ? value_bytes (request_arg (request, at + 1)) : value_nil ();
    return (grid_request_t) { keys->op, map, request_arg (request, at), true, value, NULL };
}

static void
s_send_separately (redis_request_t *request, const s_keys_t *keys, bytes_t map)
{
    for (uint32_t at = 0; at < keys->count && !request_is_done (request); at++) {
        grid_request_t record = s_record (request, keys, map, at);
        if (keys->op == OP_GET && !request_is_atomic (request)
                ? !request_read (request, record.key, keys->then, at)
                : !request_send (request, &record, keys->then, at))
            return;
    }
}

//  True if the command goes key by key after this refusal of its transaction. Single deletions need no memory
//  or disk space. At the previous format level, primaries refuse every transaction below min_sync, even one
//  that only reads.
static bool
s_falls_back (const redis_request_t *request, op_t op, const reply_t *reply)
{
    refusal_t reason = reply->status == ZGRID_UNAVAILABLE ? refusal_of (reply) : REFUSAL_NONE;
    if (op == OP_DEL)
        return reply->status == ZGRID_TOOBIG || reply->status == ZGRID_NOMEM || reason == REFUSAL_DISK;
    return op != OP_PUT && reason == REFUSAL_MIN_SYNC && request_view (request)
           && request_view (request)->level < FEATURE_ATOMIC_COMMANDS;
}

static void
s_executed (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    const s_keys_t keys = *(s_keys_t *) request_state (request, 0);
    reply_t one = { .status = ZGRID_MAYBE };
    mp_reader_t reader;
    (void) mark;
    buf_reset (request_scratch (request));
    if (s_falls_back (request, keys.op, reply) && request_may_send_more (request))
        s_send_separately (request, request_state (request, 0), request_map (request));
    else if (!exec_value_open (reply, keys.count, &reader))
        request_fail_status (request, reply->status == ZGRID_OK ? &one : reply);
    else
        for (uint32_t at = 0; at < keys.count; at++) {
            exec_value_next (&reader, &one);
            if (one.status != ZGRID_OK && one.status != ZGRID_NOTFOUND && !reply_found_collection (&one)) {
                request_fail_status (request, &one);
                return;
            }
            keys.then (request, &one, at);
        }
}

//  Whatever was stored can be deleted, so a deletion that is too large for a transaction goes key by key.
static void
s_send (redis_request_t *request, const s_keys_t *keys, bytes_t map)
{
    if (!request_is_atomic (request)) {
        s_send_separately (request, keys, map);
        return;
    }
    exec_value_t value = { .partitions = request_config (request)->partitions };
    const options_t options = { .given = request_default_options (request, keys->op) };
    for (uint32_t at = 0; at < keys->count && keys->count <= EXEC_RECORDS_LARGE; at++) {
        grid_request_t record = s_record (request, keys, map, at);
        record.options = options.given ? &options : nullptr;
        exec_value_record (&value, &record);
    }
    if (keys->count <= EXEC_RECORDS_LARGE && value.records.size <= request_config (request)->value_max) {
        if (keys->op == OP_PUT || request_keep (request))
            transaction_send (request, &value, s_executed, 0);
    } else if (keys->op == OP_DEL)
        s_send_separately (request, keys, map);
    else
        request_fail (request, "ERR a command on several keys is limited to 200,000 keys and to "
                               "limits.value_max bytes; split it up");
    exec_value_clear (&value);
}

//  ------------------------------------------------------------------------------------------------
//  Commands that reply with a number of keys

typedef struct {
    s_keys_t keys;
    int64_t found;
    uint32_t left;
    unsigned failure;   // The status of the first error, whose meta is in request_scratch
    bool has_succeeded; // For some key
    bool has_timed_out; // For some key
} s_sum_t;

//  Returns true after the last reply, unless the command has failed. Even then it waits for all replies, so
//  that later commands cannot overtake the rest of it.
static bool
s_is_complete (redis_request_t *request, s_sum_t *sum, const reply_t *reply)
{
    if (reply->status == ZGRID_OK)
        sum->has_succeeded = true;
    else if (reply->status != ZGRID_NOTFOUND && (!sum->failure || reply->status == ZGRID_MAYBE)) {
        sum->failure = reply->status;
        buf_reset (request_scratch (request));
        buf_add (request_scratch (request), reply->meta.data, reply->meta.size);
    }
    //  The router has already cancelled the commands that waited for this key. Later ones must not pass them.
    if (sum->failure && !sum->has_timed_out)
        sum->has_timed_out = request_cancel_after_timeout (request, reply);
    if (--sum->left || !sum->failure)
        return sum->left == 0;
    bool is_partial = sum->has_succeeded && op_info (sum->keys.op)->writes
                      && (sum->failure == ZGRID_TIMEOUT || sum->failure == ZGRID_UNAVAILABLE);
    request_fail_status (request, &(reply_t) { .status = is_partial ? ZGRID_MAYBE : sum->failure,
                                               .meta = buf_bytes (request_scratch (request)) });
    return false;
}

static void
s_one (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_sum_t *sum = request_state (request, sizeof (s_sum_t));
    (void) mark;
    if (request_command (request)->flags & COMMAND_READONLY)
        request_count_lookup (request, reply);
    sum->found += reply->status == ZGRID_OK;
    if (s_is_complete (request, sum, reply))
        request_int (request, sum->found);
}

void
many_count (redis_request_t *request, op_t op, bytes_t map, uint32_t first)
{
    uint32_t count = request_count (request);
    s_sum_t *sum = request_state (request, sizeof (s_sum_t));
    if (!sum)
        return;
    sum->left = count - first;
    sum->keys = (s_keys_t) { op, first, sum->left, s_one };
    s_send (request, &sum->keys, map);
}

static void
s_count (redis_request_t *request, op_t op)
{
    many_count (request, op, request_map (request), 1);
}

void
cmd_del (redis_request_t *request)
{
    s_count (request, OP_DEL);
}

void
cmd_unlink (redis_request_t *request)
{
    s_count (request, OP_DEL);
}

void
cmd_exists (redis_request_t *request)
{
    s_count (request, OP_EXISTS);
}

void
cmd_touch (redis_request_t *request)
{
    s_count (request, OP_TOUCH);
}

//  ------------------------------------------------------------------------------------------------
//  MGET: values in the order of the keys, whatever the order of the replies

typedef struct {
    s_sum_t sum;
    struct {
        size_t offset, size;
        bool found;
    } values[];
} s_values_t;

static void
s_write_values (redis_request_t *request, const s_values_t *values)
{
    const buf_t *bytes = request_scratch (request);
    uint32_t count = request_count (request) - 1;
    if (bytes->failed) {
        request_fail (request, REDIS_OOM);
        return;
    }
    resp_writer_t writer = request_writer (request);
    resp_write_array (writer, count);
    for (uint32_t at = 0; at < count; at++)
        if (values->values[at].found)
            resp_write_bulk (writer,
                             bytes_of (bytes->data + values->values[at].offset, values->values[at].size));
        else
            resp_write_nil (writer);
    request_done (request);
}

static void
s_value (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    static const reply_t missing = { .status = ZGRID_NOTFOUND };
    char number[24];
    s_values_t *values = request_state (request, 0);
    bytes_t value = request_value (&reply->value, number);
    bool found = values->values[mark].found = reply->status == ZGRID_OK && !values->sum.failure;
    request_count_lookup (request, reply);
    if (found) {
        values->values[mark].offset = request_scratch (request)->size;
        values->values[mark].size = value.size;
        buf_add (request_scratch (request), value.data, value.size);
    }
    if (s_is_complete (request, &values->sum, reply_found_collection (reply) ? &missing : reply))
        s_write_values (request, values);
}

void
cmd_mget (redis_request_t *request)
{
    uint32_t count = request_count (request) - 1;
    s_values_t *values = request_state (request, sizeof (s_values_t) + count * sizeof (values->values[0]));
    if (!values)
        return;
    values->sum.left = count;
    values->sum.keys = (s_keys_t) { OP_GET, 1, count, s_value };
    if (!request_is_atomic (request)
        || !request_read_snapshot (request, request_args (request) + 1, count, s_value))
        s_send (request, &values->sum.keys, request_map (request));
}

//  ------------------------------------------------------------------------------------------------
//  MSET

static void
s_stored (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_sum_t *sum = request_state (request, sizeof (s_sum_t));
    (void) mark;
    if (s_is_complete (request, sum, reply))
        request_ok (request);
}

void
cmd_mset (redis_request_t *request)
{
    uint32_t count = request_count (request);
    s_sum_t *sum = count % 2 ? request_state (request, sizeof (s_sum_t)) : NULL;
    if (count % 2 == 0)
        request_fail_arity (request);
    if (!sum)
        return;
    sum->left = count / 2;
    sum->keys = (s_keys_t) { OP_PUT, 1, sum->left, s_stored };
    s_send (request, &sum->keys, request_map (request));
}

//  ------------------------------------------------------------------------------------------------
//  MSETNX: atomic, all or nothing

static void
s_stored_new (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t reader;
    reply_t one = { .status = ZGRID_MAYBE };
    uint32_t count = (uint32_t) mark;
    if (reply->status == ZGRID_MISMATCH) {
        request_int (request, 0);
        return;
    }
    if (!exec_value_open (reply, count, &reader)) {
        request_fail_status (request, reply->status == ZGRID_OK ? &one : reply);
        return;
    }
    for (uint32_t at = 0; at < count; at++) {
        exec_value_next (&reader, &one);
        if (one.status != ZGRID_OK) {
            request_fail_status (request, &one);
            return;
        }
    }
    request_int (request, 1);
}

static bool
s_in_one_slot (const redis_request_t *request)
{
    for (uint32_t at = 3; at < request_count (request); at += 2)
        if (slot_of_key (request_arg (request, at)) != slot_of_key (request_arg (request, 1)))
            return false;
    return true;
}

void
cmd_msetnx (redis_request_t *request)
{
    uint32_t count = request_count (request);
    exec_value_t value = { .partitions = request_config (request)->partitions };
    if (count % 2 == 0) {
        request_fail_arity (request);
        return;
    }
    if (!cluster_spans (request) && !s_in_one_slot (request)) {
        request_fail (request, "CROSSSLOT Keys in request don't hash to the same slot");
        return;
    }
    if (count / 2 > EXEC_RECORDS_LARGE) {
        request_fail (request, MULTI_TOO_MANY);
        return;
    }
    static const options_t keeps_jobs = { .given = OPT_whole }; // Of a queue without an entry
    for (uint32_t at = 1; at < count; at += 2) {
        grid_request_t put = { OP_PUT,
                               request_map (request),
                               request_arg (request, at),
                               true,
                               value_bytes (request_arg (request, at + 1)),
                               &keeps_jobs };
        exec_value_condition (&value, request_map (request), request_arg (request, at), 0);
        exec_value_record (&value, &put);
    }
    transaction_send (request, &value, s_stored_new, count / 2);
    exec_value_clear (&value);
}
