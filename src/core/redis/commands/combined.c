//  combined: see combined.h.
//  SPDX-License-Identifier: MPL-2.0
#include "combined.h"

#include <zgrid_error.h>

#include "base/args.h"
#include "base/key_index.h"
#include "commands.h"
#include "redis/scripting/evaluation.h"
#include "replacement.h"
#include "replication/log_entry.h"

bool
combined_enter (redis_request_t *request)
{
    if (!collection_is_available (request))
        return false;
    if (!request_in_sandbox (request))
        evaluation_run_command (request, NULL);
    return request_in_sandbox (request);
}

bool
combined_call (redis_request_t *request, collection_command_id_t command, bytes_t key, const bytes_t *args,
               uint32_t count, value_t *result)
{
    grid_request_t record = collection_record (request, command, key, args, count, request_words (request));
    reply_t reply;
    *result = value_nil ();
    if (!request_call (request, &record, &reply))
        return request_fail (request, REDIS_OOM);
    if (!collection_has_result (request, &reply))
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

typedef enum {
    S_UNION = LOG_CAUSE_SUNIONSTORE,
    S_INTERSECTION = LOG_CAUSE_SINTERSTORE,
    S_DIFFERENCE = LOG_CAUSE_SDIFFSTORE
} s_algebra_t;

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
    const gateway_config_t *config = request_config (self->request);
    buf_t *all = request_scratch (self->request);
    key_index_t seen = { .secret = request_secret (self->request) };
    value_t result;
    buf_reset (all);
    for (uint32_t at = 0; at < count; at++) {
        if (!combined_call (self->request, COLLECTION_SMEMBERS, keys[at], NULL, 0, &result))
            return false;
        if (all->size + result.bytes.size > config->value_max + config->transaction_bytes)
            return request_fail (self->request,
                                 "ERR the sets together are larger than gateway.transaction_bytes");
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

//  A lookup in the tree takes several times as long as reading a member, so a set that is not much larger
//  than the result is read whole.
#define S_SCAN_FACTOR 2
#define S_SCAN_MAX 65536

static bool
s_filter_by_scan (s_result_t *self, bytes_t key, bool keeps_members)
{
    key_index_t other = { .secret = request_secret (self->request) };
    value_t result;
    uint32_t count = 0, kept = 0;
    if (!combined_call (self->request, COLLECTION_SMEMBERS, key, NULL, 0, &result))
        return false;
    mp_reader_t reader = mp_of (result.bytes);
    bool complete = mp_array (&reader, &count) && key_index_reserve (&other, count);
    for (bytes_t member; complete && count-- && mp_bytes (&reader, &member);)
        complete = key_index_add (&other, 0, member, 0);
    for (uint32_t at = 0; at < s_length (self); at++)
        if ((key_index_find (&other, 0, s_members (self)[at]) != KEY_INDEX_NONE) == keeps_members)
            s_members (self)[kept++] = s_members (self)[at];
    self->members.size = kept * sizeof (bytes_t);
    key_index_clear (&other);
    return complete || request_fail (self->request, REDIS_OOM);
}

//  Keeps the members that are in another set, or those that are not.
static bool
s_filter (s_result_t *self, bytes_t key, bool keeps_members)
{
    uint32_t length = s_length (self), kept = 0;
    value_t result;
    int64_t size;
    if (length == 0)
        return true;
    if (!s_count (self->request, COLLECTION_SCARD, key, &size))
        return false;
    if (size <= S_SCAN_MAX && size <= (int64_t) length * S_SCAN_FACTOR)
        return s_filter_by_scan (self, key, keeps_members);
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
        if (!stores) {
            resp_write_set (request_writer (request), s_length (&result));
            for (uint32_t at = 0; at < s_length (&result); at++)
                resp_write_bulk (request_writer (request), s_members (&result)[at]);
            request_done (request);
        } else if (replacement_store (request, algebra, s_members (&result), NULL, s_length (&result)))
            request_int (request, s_length (&result));
    }
    buf_clear (&result.members);
}

void
cmd_sunion (redis_request_t *request)
{
    s_combine_sets (request, S_UNION, request_command (request)->flags & COMMAND_WRITE);
}

void
cmd_sinter (redis_request_t *request)
{
    s_combine_sets (request, S_INTERSECTION, request_command (request)->flags & COMMAND_WRITE);
}

void
cmd_sdiff (redis_request_t *request)
{
    s_combine_sets (request, S_DIFFERENCE, request_command (request)->flags & COMMAND_WRITE);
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

//  Appends the strings of a result to `members`, and its numbers to `scores`.
static void
s_unzip (value_t result, buf_t *members, buf_t *scores)
{
    mp_reader_t reader = mp_of (result.bytes);
    for (mp_token_t token; !mp_at_end (&reader) && mp_next (&reader, &token);)
        if (token.kind == MP_BYTES)
            buf_add (members, &token.bytes, sizeof token.bytes);
        else if (token.kind == MP_REAL)
            buf_add (scores, &token.real, sizeof token.real);
}

static bool
s_has_option (const redis_request_t *request, const char *option)
{
    for (uint32_t at = 5; at < request_count (request); at++)
        if (word_is (request_arg (request, at), option))
            return true;
    return false;
}

//  BYLEX does not allow WITHSCORES, so those scores have to be looked up.
static bool
s_read_range (s_result_t *self, buf_t *scores)
{
    redis_request_t *request = self->request;
    const bytes_t source = request_arg (request, 2), with_scores = bytes_str ("WITHSCORES");
    bool is_by_lex = s_has_option (request, "BYLEX");
    buf_t *args = &self->members;
    value_t result;
    buf_add (args, request_args (request) + 3, 2 * sizeof (bytes_t));
    if (!is_by_lex)
        buf_add (args, &with_scores, sizeof with_scores);
    buf_add (args, request_args (request) + 5, (request_count (request) - 5) * sizeof (bytes_t));
    if (args->failed)
        return request_fail (request, REDIS_OOM);
    if (!combined_call (request, COLLECTION_ZRANGE, source, s_members (self), s_length (self), &result)
        || !s_keep (request, &result, request_scratch (request)))
        return false;
    buf_reset (&self->members);
    s_unzip (result, &self->members, scores);
    if (is_by_lex && s_length (self)) {
        if (!combined_call (request, COLLECTION_ZMSCORE, source, s_members (self), s_length (self), &result))
            return false;
        s_unzip (result, &self->members, scores);
    }
    //  Scores are also missing if the sandbox lacks nodes, and then the run is repeated anyway.
    return (!self->members.failed && scores->size == s_length (self) * sizeof (double))
           || request_fail (request, REDIS_OOM);
}

static void
s_reverse (bytes_t *members, double *scores, uint32_t count)
{
    for (uint32_t low = 0, high = count - 1; low < count / 2; low++, high--) {
        bytes_t member = members[low];
        double score = scores[low];
        members[low] = members[high];
        scores[low] = scores[high];
        members[high] = member;
        scores[high] = score;
    }
}

void
cmd_zrangestore (redis_request_t *request)
{
    s_result_t range = { request, BUF_INIT };
    buf_t buffer = BUF_INIT;
    if (s_has_option (request, "WITHSCORES"))
        request_fail_syntax (request);
    else if (combined_enter (request) && s_read_range (&range, &buffer)) {
        double *scores = (double *) (void *) buffer.data;
        if (scores && s_has_option (request, "REV"))
            s_reverse (s_members (&range), scores, s_length (&range));
        if (replacement_store (request, LOG_CAUSE_ZRANGESTORE, s_members (&range), scores, s_length (&range)))
            request_int (request, s_length (&range));
    }
    buf_clear (&range.members);
    buf_clear (&buffer);
}
