//  collection_reply: see collection_reply.h.
//  SPDX-License-Identifier: MPL-2.0
#include "collection_reply.h"

#include <stdio.h>
#include <zgrid_error.h>

#include "data/collections/owned_rows.h"

grid_request_t
collection_record (const redis_request_t *request, collection_command_id_t command, bytes_t key,
                   const bytes_t *args, uint32_t count, buf_t *words)
{
    const collection_command_t *found = &collection_commands[command];
    buf_reset (words);
    wire_add_array (words, 1 + count);
    wire_add_bytes (words, bytes_of (found->name, found->size));
    for (uint32_t at = 0; at < count; at++)
        wire_add_bytes (words, args[at]);
    //  Without memory the record has no value, so that it is refused instead of executed in part.
    value_t value = words->failed ? value_nil ()
                                  : (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (words) };
    return (grid_request_t) {
        found->access == ACCESS_READS ? OP_QUERY : OP_UPDATE, request_map (request), key, true, value, NULL
    };
}

bool
collection_can_query_strings (const redis_request_t *request)
{
    const view_t *view = request_view (request);
    bytes_t map = request_map (request);
    return map.size < WIRE_MAP_NAME_MAX && !(view && view_map (view, map)->mode == MAP_AP);
}

bool
collection_has_result (redis_request_t *request, const reply_t *reply)
{
    char text[WIRE_ERROR_MAX], error[sizeof "ERR " + WIRE_ERROR_MAX];
    if (reply->status == ZGRID_OK)
        return true;
    refusal_t reason = refusal_of (reply);
    if (reply->status == ZGRID_WRONGTYPE)
        return refusal_status (reason) == ZGRID_WRONGTYPE ? request_fail_for (request, reason)
                                                          : request_fail (request, REDIS_WRONG_TYPE);
    if (reply->status == ZGRID_MALFORMED || reply->status == ZGRID_MISMATCH
        || reply->status == ZGRID_TOOBIG) {
        wire_reply_text (reply, text);
        snprintf (error, sizeof error, "ERR %s", text);
        bool has_code = reason == REFUSAL_NO_GROUP || reason == REFUSAL_GROUP_EXISTS;
        return request_fail_with (request, reason, has_code ? text : error);
    }
    request_fail_status (request, reply);
    return false;
}

//  Most elements have the type bin 8, which mp_bytes reads without a function call.
static inline bool
s_next_token (mp_reader_t *result, mp_token_t *token)
{
    if (result->end - result->at < 2 || *result->at != 0xc4)
        return mp_next (result, token);
    token->kind = MP_BYTES;
    return mp_bytes (result, &token->bytes);
}

static void
s_write_values (resp_writer_t writer, mp_reader_t *result, uint64_t count)
{
    for (mp_token_t token; count; count--)
        if (!s_next_token (result, &token))
            return;
        else if (token.kind == MP_BYTES)
            resp_write_bulk (writer, token.bytes);
        else if (token.kind == MP_INT)
            resp_write_int (writer, token.integer);
        else if (token.kind == MP_REAL)
            resp_write_double (writer, token.real);
        else if (token.kind == MP_ARRAY || token.kind == MP_MAP) {
            uint64_t elements = (uint64_t) token.integer << (token.kind == MP_MAP);
            if (token.kind == MP_MAP)
                resp_write_map (writer, elements / 2);
            else
                resp_write_array (writer, elements);
            count += elements;
        } else
            resp_write_nil (writer);
}

void
collection_write_next (resp_writer_t writer, mp_reader_t *result)
{
    s_write_values (writer, result, 1);
}

static void
s_write_array (resp_writer_t writer, mp_reader_t result, collection_shape_t shape)
{
    uint32_t count = 0, pair;
    (void) mp_array (&result, &count);
    mp_reader_t first = result;
    if (shape == SHAPE_PAIRS && writer.protocol < 3 && count && mp_array (&first, &pair)) {
        resp_write_array (writer, 2 * (uint64_t) count);
        while (count-- && mp_array (&result, &pair))
            s_write_values (writer, &result, 2);
        return;
    }
    if (shape == SHAPE_MAP)
        resp_write_map (writer, count / 2);
    else if (shape == SHAPE_SET)
        resp_write_set (writer, count);
    else
        resp_write_array (writer, count);
    s_write_values (writer, &result, count);
}

void
collection_write (resp_writer_t writer, value_t result, collection_shape_t shape)
{
    if (shape == SHAPE_STATUS)
        resp_write_status (writer, "OK");
    else if (result.kind == VALUE_INT)
        resp_write_int (writer, result.integer);
    else if (result.kind == VALUE_BYTES)
        resp_write_bulk (writer, result.bytes);
    else if (result.kind == VALUE_REAL)
        resp_write_double (writer, result.real);
    else if (result.kind == VALUE_TREE)
        s_write_array (writer, mp_of (result.bytes), shape);
    else if (shape == SHAPE_COUNTED)
        resp_write_nil_array (writer);
    else
        resp_write_nil (writer);
}
