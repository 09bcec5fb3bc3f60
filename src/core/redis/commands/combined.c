//  combined: see combined.h.
//  SPDX-License-Identifier: MPL-2.0
#include "combined.h"

#include <inttypes.h>
#include <stdio.h>
#include <zgrid_error.h>

#include "base/text/args.h"
#include "commands.h"
#include "redis/scripting/evaluation.h"
#include "replacement.h"
#include "data/partition/log_entry.h"

bool
combined_enter (redis_request_t *request)
{
    if (!request_in_sandbox (request))
        evaluation_run_command (request, NULL);
    return request_in_sandbox (request);
}

static bool
s_call (redis_request_t *request, collection_command_id_t command, bytes_t key, const bytes_t *args,
        uint32_t count, reply_t *reply)
{
    //  A blocking move has waited for its turn, and must not yield to its own ticket
    //  (storage/gate/tickets.h).
    static const options_t ticket = { .given = OPT_ticket };
    bool has_ticket = request_command (request)->flags & COMMAND_BLOCKING;
    if (request_is_in_place (request) && !has_ticket
        && collection_commands[command].type != COLLECTION_STRING)
        return request_call_collection (request, command, key, args, count, reply);
    grid_request_t record = collection_record (request, command, key, args, count, request_words (request));
    record.options = has_ticket ? &ticket : NULL;
    return request_call (request, &record, reply);
}

bool
combined_call (redis_request_t *request, collection_command_id_t command, bytes_t key, const bytes_t *args,
               uint32_t count, value_t *result)
{
    reply_t reply;
    *result = value_nil ();
    if (!s_call (request, command, key, args, count, &reply))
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
//  ZRANGESTORE

typedef struct {
    redis_request_t *request;
    packer_t set;
} s_range_t;

//  Replaces the members by the result of a ZRANGE on the source.
static bool
s_query_range (s_range_t *self, const bytes_t *args, uint32_t count)
{
    value_t result;
    buf_discard (&self->set.members);
    if (!combined_call (self->request, COLLECTION_ZRANGE, request_arg (self->request, 2), args, count,
                        &result))
        return false;
    mp_reader_t reader = mp_of (result.bytes);
    if (mp_array (&reader, &self->set.count) && buf_reserve (&self->set.members, result.bytes.size))
        buf_add_and_release (&self->set.members, bytes_of (reader.at, (size_t) (reader.end - reader.at)));
    return !self->set.members.failed || request_fail (self->request, REDIS_OOM);
}

static bool
s_has_option (const redis_request_t *request, const char *option)
{
    for (uint32_t at = 5; at < request_count (request); at++)
        if (word_is (request_arg (request, at), option))
            return true;
    return false;
}

//  Replaces the members, which are a range of the sorted set, by the same members with their scores.
static bool
s_add_scores (s_range_t *self)
{
    const bytes_t key = request_arg (self->request, 2);
    bool is_descending = self->set.is_descending;
    mp_reader_t reader = mp_of (buf_bytes (&self->set.members));
    char first[sizeof "-9223372036854775808"], last[sizeof first];
    bytes_t member;
    value_t rank;
    if (!mp_bytes (&reader, &member))
        return true;
    if (!combined_call (self->request, is_descending ? COLLECTION_ZREVRANK : COLLECTION_ZRANK, key, &member,
                        1, &rank))
        return false;
    //  The rank is nil only if the sandbox lacks nodes, and then the run is repeated anyway.
    int64_t start = rank.kind == VALUE_INT ? rank.integer : 0;
    snprintf (first, sizeof first, "%" PRId64, start);
    snprintf (last, sizeof last, "%" PRId64, rank.kind == VALUE_INT ? start + self->set.count - 1 : 0);
    const bytes_t args[] = { bytes_str (first), bytes_str (last), bytes_str ("WITHSCORES"),
                             bytes_str ("REV") };
    return s_query_range (self, args, is_descending ? 4 : 3);
}

//  BYLEX does not allow WITHSCORES, so such a range is read twice.
static bool
s_read_range (s_range_t *self)
{
    redis_request_t *request = self->request;
    const bytes_t with_scores = bytes_str ("WITHSCORES");
    bool is_by_lex = s_has_option (request, "BYLEX");
    buf_t *args = request_scratch (request);
    buf_reset (args);
    buf_add (args, request_args (request) + 3, 2 * sizeof (bytes_t));
    if (!is_by_lex)
        buf_add (args, &with_scores, sizeof with_scores);
    buf_add (args, request_args (request) + 5, (request_count (request) - 5) * sizeof (bytes_t));
    if (args->failed)
        return request_fail (request, REDIS_OOM);
    return s_query_range (self, (const bytes_t *) (void *) args->data,
                          (uint32_t) (args->size / sizeof (bytes_t)))
           && (!is_by_lex || s_add_scores (self));
}

void
cmd_zrangestore (redis_request_t *request)
{
    s_range_t range = { request, { COLLECTION_ZSET, .is_descending = s_has_option (request, "REV") } };
    if (s_has_option (request, "WITHSCORES"))
        request_fail_syntax (request);
    else if (combined_enter (request) && s_read_range (&range)
             && replacement_store (request, request_arg (request, 1), LOG_CAUSE_ZRANGESTORE, &range.set))
        request_int (request, range.set.count);
    packer_clear (&range.set);
}
