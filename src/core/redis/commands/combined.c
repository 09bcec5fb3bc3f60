//  combined: see combined.h.
//  SPDX-License-Identifier: MPL-2.0
#include "combined.h"

#include <stdio.h>
#include <zgrid_error.h>

#include "base/args.h"
#include "base/key_index.h"
#include "commands.h"
#include "redis/scripting/evaluation.h"

bool
combined_enter (redis_request_t *request)
{
    if (!collection_is_available (request))
        return false;
    if (!request_in_sandbox (request))
        evaluation_run_command (request, NULL);
    return request_in_sandbox (request);
}

static bool
s_call (redis_request_t *request, const grid_request_t *record, reply_t *reply)
{
    return request_call (request, record, reply) || request_fail (request, REDIS_OOM);
}

bool
combined_call (redis_request_t *request, collection_command_id_t command, bytes_t key, const bytes_t *args,
               uint32_t count, value_t *result)
{
    grid_request_t record = collection_record (request, command, key, args, count, request_words (request));
    reply_t reply;
    if (!s_call (request, &record, &reply) || !collection_has_result (request, &reply))
        return false;
    *result = reply.value;
    return true;
}

static bool
s_count (redis_request_t *request, collection_command_id_t command, bytes_t key, int64_t *count_p)
{
    value_t result;
    bool counted = combined_call (request, command, key, NULL, 0, &result);
    *count_p = counted ? result.integer : 0;
    return counted;
}

//  Copies a result, so that it survives the next call.
static bool
s_keep (redis_request_t *request, value_t *result, buf_t *copy)
{
    buf_reset (copy);
    buf_add (copy, result->bytes.data, result->bytes.size);
    result->bytes = buf_bytes (copy);
    return !copy->failed || request_fail (request, REDIS_OOM);
}

//  Replaces whatever the first key holds by the result of a command, and replies with `length`.
static void
s_store (redis_request_t *request, collection_command_id_t command, const buf_t *args, uint32_t length)
{
    grid_request_t removal = { OP_DEL, request_map (request), request_arg (request, 1),
                               true,   value_nil (),          NULL };
    reply_t reply;
    value_t result;
    if (args->failed)
        request_fail (request, REDIS_OOM);
    else if (s_call (request, &removal, &reply)
             && (length == 0
                 || combined_call (request, command, request_arg (request, 1),
                                   (const bytes_t *) (void *) args->data,
                                   (uint32_t) (args->size / sizeof (bytes_t)), &result)))
        request_int (request, length);
}

//  ------------------------------------------------------------------------------------------------
//  Moving an element. The destination's type is checked before the source is changed.

bool
combined_read_ends (redis_request_t *request, bool *from_left_p, bool *to_left_p)
{
    *from_left_p = word_is (request_arg (request, 3), "LEFT");
    *to_left_p = word_is (request_arg (request, 4), "LEFT");
    return ((*from_left_p || word_is (request_arg (request, 3), "RIGHT"))
            && (*to_left_p || word_is (request_arg (request, 4), "RIGHT")))
           || request_fail_syntax (request);
}

//  Pushing first keeps a list with one element from disappearing, with its TTL, when it is rotated.
void
combined_move (redis_request_t *request, bool from_left, bool to_left)
{
    const bytes_t source = request_arg (request, 1), index = bytes_str (from_left ? "0" : "-1");
    value_t element, result;
    if (!combined_call (request, COLLECTION_LINDEX, source, &index, 1, &element))
        return;
    if (element.kind != VALUE_NIL
        && !(s_keep (request, &element, request_scratch (request))
             && combined_call (request, to_left ? COLLECTION_LPUSH : COLLECTION_RPUSH,
                               request_arg (request, 2), &element.bytes, 1, &result)
             && combined_call (request, from_left ? COLLECTION_LPOP : COLLECTION_RPOP, source, NULL, 0,
                               &result)))
        return;
    collection_write (request_writer (request), element, SHAPE_PLAIN);
    request_done (request);
}

void
cmd_lmove (redis_request_t *request)
{
    bool from_left, to_left;
    if (combined_read_ends (request, &from_left, &to_left) && combined_enter (request))
        combined_move (request, from_left, to_left);
}

void
cmd_rpoplpush (redis_request_t *request)
{
    if (combined_enter (request))
        combined_move (request, false, true);
}

void
cmd_smove (redis_request_t *request)
{
    const bytes_t *args = request_args (request);
    int64_t size, unused;
    value_t found, added;
    if (!combined_enter (request) || !s_count (request, COLLECTION_SCARD, args[1], &size)
        || (size && !s_count (request, COLLECTION_SCARD, args[2], &unused)))
        return;
    bool stays = bytes_equal (args[1], args[2]);
    if (combined_call (request, stays ? COLLECTION_SISMEMBER : COLLECTION_SREM, args[1], &args[3], 1, &found)
        && (!found.integer || combined_call (request, COLLECTION_SADD, args[2], &args[3], 1, &added)))
        request_int (request, found.integer);
}

//  ------------------------------------------------------------------------------------------------
//  Unions, intersections and differences of sets

typedef enum { S_UNION, S_INTERSECTION, S_DIFFERENCE } s_algebra_t;

typedef struct {
    redis_request_t *request;
    buf_t members; // Of type bytes_t; they point into the request's scratch buffer
} s_result_t;

static uint32_t
s_length (const s_result_t *self)
{
    return (uint32_t) (self->members.size / sizeof (bytes_t));
}

static bytes_t *
s_members (const s_result_t *self)
{
    return (bytes_t *) (void *) self->members.data;
}

//  Makes the result the union of these sets.
static bool
s_unite (s_result_t *self, const bytes_t *keys, uint32_t count)
{
    buf_t *all = request_scratch (self->request);
    key_index_t seen = { .secret = request_secret (self->request) };
    value_t result;
    buf_reset (all);
    for (uint32_t at = 0; at < count; at++) {
        if (!combined_call (self->request, COLLECTION_SMEMBERS, keys[at], NULL, 0, &result))
            return false;
        if (all->size + result.bytes.size > request_config (self->request)->value_max)
            return request_fail (self->request, "ERR the sets together are larger than limits.value_max");
        buf_add (all, result.bytes.data, result.bytes.size);
    }
    mp_reader_t reader = mp_of (buf_bytes (all));
    bool complete = !all->failed;
    for (mp_token_t token; complete && !mp_at_end (&reader) && mp_next (&reader, &token);)
        if (token.kind == MP_BYTES
            && (count == 1 || key_index_find (&seen, 0, token.bytes) == KEY_INDEX_NONE)) {
            buf_add (&self->members, &token.bytes, sizeof token.bytes);
            complete = !self->members.failed && (count == 1 || key_index_add (&seen, 0, token.bytes, 0));
        }
    key_index_clear (&seen);
    return complete || request_fail (self->request, REDIS_OOM);
}

//  Keeps the members that are in another set, or those that are not.
static bool
s_filter (s_result_t *self, bytes_t key, bool keeps_members)
{
    uint32_t length = s_length (self), kept = 0;
    value_t result;
    if (length == 0)
        return true;
    if (!combined_call (self->request, COLLECTION_SMISMEMBER, key, s_members (self), length, &result))
        return false;
    mp_reader_t answers = mp_of (result.bytes);
    uint64_t is_member;
    (void) mp_array (&answers, &length);
    for (uint32_t at = 0; at < length && mp_uint (&answers, &is_member); at++)
        if ((is_member != 0) == keeps_members)
            s_members (self)[kept++] = s_members (self)[at];
    self->members.size = kept * sizeof (bytes_t);
    return true;
}

//  An intersection starts with the smallest set, so that it never reads a large one whole.
static bool
s_compute (s_result_t *self, s_algebra_t algebra, const bytes_t *keys, uint32_t count)
{
    uint32_t first = 0;
    int64_t smallest = INT64_MAX, size;
    if (algebra == S_UNION)
        return s_unite (self, keys, count);
    for (uint32_t at = 0; at < count; at++) {
        if (!s_count (self->request, COLLECTION_SCARD, keys[at], &size))
            return false;
        if (algebra == S_INTERSECTION && size < smallest) {
            smallest = size;
            first = at;
        }
    }
    bool computed = s_unite (self, &keys[first], 1);
    for (uint32_t at = 0; computed && at < count; at++)
        computed = at == first || s_filter (self, keys[at], algebra == S_INTERSECTION);
    return computed;
}

static void
s_combine_sets (redis_request_t *request, s_algebra_t algebra, bool stores)
{
    s_result_t result = { request, BUF_INIT };
    uint32_t first = stores ? 2 : 1;
    if (combined_enter (request)
        && s_compute (&result, algebra, request_args (request) + first, request_count (request) - first)) {
        if (stores)
            s_store (request, COLLECTION_SADD, &result.members, s_length (&result));
        else {
            resp_write_set (request_writer (request), s_length (&result));
            for (uint32_t at = 0; at < s_length (&result); at++)
                resp_write_bulk (request_writer (request), s_members (&result)[at]);
            request_done (request);
        }
    }
    buf_clear (&result.members);
}

void
cmd_set_algebra (redis_request_t *request)
{
    const char *name = request_command (request)->name;
    s_combine_sets (request,
                    name[1] == 'U'   ? S_UNION
                    : name[1] == 'I' ? S_INTERSECTION
                                     : S_DIFFERENCE,
                    request_command (request)->flags & COMMAND_WRITE);
}

void
cmd_sintercard (redis_request_t *request)
{
    s_result_t result = { request, BUF_INIT };
    int64_t keys = 0, limit = 0;
    if (!word_int (request_arg (request, 1), &keys) || keys <= 0)
        request_fail (request, "ERR numkeys should be greater than 0");
    else if (keys > request_count (request) - 2)
        request_fail (request, "ERR Number of keys can't be greater than number of args");
    for (int64_t at = 2 + keys; !request_is_done (request) && at < request_count (request); at += 2)
        if (at + 1 == request_count (request) || !word_is (request_arg (request, at), "LIMIT"))
            request_fail_syntax (request);
        else if (!word_int (request_arg (request, at + 1), &limit) || limit < 0)
            request_fail (request, "ERR LIMIT can't be negative");
    if (!request_is_done (request) && combined_enter (request)
        && s_compute (&result, S_INTERSECTION, request_args (request) + 2, (uint32_t) keys))
        request_int (request, limit && limit < s_length (&result) ? limit : s_length (&result));
    buf_clear (&result.members);
}

//  ------------------------------------------------------------------------------------------------
//  ZRANGESTORE

#define S_SCORE_SIZE 32

//  Appends each member's score and name to `args`. The scores are printed into `scores`.
static bool
s_list_scored (redis_request_t *request, value_t members, buf_t *args, buf_t *scores)
{
    mp_reader_t reader = mp_of (members.bytes);
    uint32_t count = 0;
    (void) mp_array (&reader, &count);
    if (!buf_reserve (scores, (size_t) count * S_SCORE_SIZE))
        return request_fail (request, REDIS_OOM);
    for (bytes_t pair[2]; count-- && mp_bytes (&reader, &pair[1]); scores->size += S_SCORE_SIZE) {
        char *text = (char *) scores->data + scores->size;
        value_t score;
        if (!combined_call (request, COLLECTION_ZSCORE, request_arg (request, 2), &pair[1], 1, &score))
            return false;
        pair[0] = bytes_of (text, (size_t) snprintf (text, S_SCORE_SIZE, "%.17g", score.real));
        buf_add (args, pair, sizeof pair);
    }
    return true;
}

void
cmd_zrangestore (redis_request_t *request)
{
    buf_t args = BUF_INIT, scores = BUF_INIT;
    value_t members;
    for (uint32_t at = 5; at < request_count (request); at++)
        if (word_is (request_arg (request, at), "WITHSCORES")) {
            request_fail_syntax (request);
            return;
        }
    if (combined_enter (request)
        && combined_call (request, COLLECTION_ZRANGE, request_arg (request, 2), request_args (request) + 3,
                          request_count (request) - 3, &members)
        && s_keep (request, &members, request_scratch (request))
        && s_list_scored (request, members, &args, &scores))
        s_store (request, COLLECTION_ZADD, &args, (uint32_t) (scores.size / S_SCORE_SIZE));
    buf_clear (&args);
    buf_clear (&scores);
}
