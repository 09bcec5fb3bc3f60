//  cmd_bits: bitmaps and HyperLogLogs. A command on one key runs at its primary, so the string never travels
//  (data/collections/string_commands.h). Commands on several keys run in a sandbox (combined.h).
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "base/text/args.h"
#include "data/collections/hyperloglog.h"
#include "data/collections/string_commands.h"
#include "combined.h"
#include "commands.h"

static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (collection_has_result (request, reply)) {
        if (request_command (request)->flags & COMMAND_READONLY)
            request_count_lookup (request,
                                  &(reply_t) { .status = reply->version ? ZGRID_OK : ZGRID_NOTFOUND });
        request_int (request, reply->value.integer);
    }
}

void
cmd_bits (redis_request_t *request)
{
    const collection_command_t *command = collection_find (bytes_str (request_command (request)->name));
    collection_command_id_t id = (collection_command_id_t) (command - collection_commands);
    const bytes_t *args = request_args (request) + 2;
    uint32_t count = request_count (request) - 2;
    buf_t *words = request_words (request);
    grid_request_t record = collection_record (request, id, request_arg (request, 1), args, count, words);
    if (record.value.kind == VALUE_NIL)
        request_fail (request, REDIS_OOM);
    else
        request_send (request, &record, s_replied, 0);
    buf_trim (words, REQUEST_WORDS_KEEP);
}

//  ------------------------------------------------------------------------------------------------
//  Several keys. These functions return false after they have sent an error.

//  Executes an operation on the key in that argument. The reply is valid until the next call.
static bool
s_call (redis_request_t *request, op_t op, uint32_t argument, value_t value, reply_t *reply)
{
    grid_request_t record = { op, request_map (request), request_arg (request, argument), true, value, NULL };
    if (!request_call (request, &record, reply))
        return request_fail (request, REDIS_OOM);
    return reply->status == ZGRID_NOTFOUND || collection_has_result (request, reply);
}

//  The value is nil if the key is missing.
static bool
s_get (redis_request_t *request, uint32_t argument, value_t *value)
{
    reply_t reply;
    if (!s_call (request, OP_GET, argument, value_nil (), &reply))
        return false;
    *value = reply.status == ZGRID_OK ? reply.value : value_nil ();
    return !request_is_unswept_hash (request, value->bytes) || request_fail (request, REDIS_WRONG_TYPE);
}

static bool
s_merge_keys (redis_request_t *request, hyperloglog_t *counter)
{
    if (!combined_enter (request))
        return false;
    hyperloglog_init (counter);
    for (uint32_t at = 1; at < request_count (request); at++) {
        value_t value;
        if (!s_get (request, at, &value))
            return false;
        refusal_t reason = value.kind == VALUE_NIL ? REFUSAL_NONE : hyperloglog_merge (counter, value.bytes);
        if (reason)
            return request_fail_for (request, reason);
    }
    return true;
}

void
cmd_pfcount (redis_request_t *request)
{
    hyperloglog_t counter;
    if (request_count (request) == 2)
        cmd_bits (request);
    else if (s_merge_keys (request, &counter))
        request_int (request, hyperloglog_count (&counter));
}

void
cmd_pfmerge (redis_request_t *request)
{
    hyperloglog_t counter;
    value_t result;
    if (!s_merge_keys (request, &counter))
        return;
    bytes_t merged = hyperloglog_encode (&counter);
    if (combined_call (request, COLLECTION_PFMERGE, request_arg (request, 1), &merged, 1, &result))
        request_ok (request);
}

typedef enum { S_AND, S_OR, S_XOR, S_NOT, S_OPERATORS } bit_operator_t;

//  The shorter operand is padded with zeros. Returns false if out of memory.
static bool
s_combine (buf_t *result, bit_operator_t how, bytes_t source)
{
    if (source.size > result->size) {
        if (!buf_reserve (result, source.size - result->size))
            return false;
        memset (result->data + result->size, how == S_NOT ? UINT8_MAX : 0, source.size - result->size);
        result->size = source.size;
    } else if (how == S_AND && source.size < result->size)
        memset (result->data + source.size, 0, result->size - source.size);
    uint8_t *target = result->data;
    for (size_t at = 0; at < source.size; at++)
        if (how == S_AND)
            target[at] &= source.data[at];
        else if (how == S_OR)
            target[at] |= source.data[at];
        else
            target[at] ^= source.data[at];
    return true;
}

static void
s_store_combination (redis_request_t *request, bit_operator_t how, buf_t *result)
{
    value_t source;
    reply_t reply;
    for (uint32_t at = 3; at < request_count (request); at++)
        if (!s_get (request, at, &source)
            || !(s_combine (result, at == 3 && how == S_AND ? S_OR : how, source.bytes)
                 || request_fail (request, REDIS_OOM)))
            return;
    if (result->size ? s_call (request, OP_PUT, 2, value_bytes (buf_bytes (result)), &reply)
                     : s_call (request, OP_DEL, 2, value_nil (), &reply))
        request_int (request, (int64_t) result->size);
}

void
cmd_bitop (redis_request_t *request)
{
    static const char *const names[] = { "AND", "OR", "XOR", "NOT" };
    buf_t result = BUF_INIT;
    bit_operator_t how = S_AND;
    while (how < S_OPERATORS && !word_is (request_arg (request, 1), names[how]))
        how++;
    if (how == S_OPERATORS)
        request_fail_syntax (request);
    else if (how == S_NOT && request_count (request) != 4)
        request_fail (request, "ERR BITOP NOT must be called with a single source key.");
    else if (combined_enter (request))
        s_store_combination (request, how, &result);
    buf_discard (&result);
}
