//  combined: see combined.h.
//  SPDX-License-Identifier: MPL-2.0
#include "combined.h"

#include <inttypes.h>
#include <stdio.h>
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
    //  A blocking move has waited for its turn, and must not yield to its own ticket (storage/tickets.h).
    static const options_t ticket = { .given = OPT_ticket };
    if (request_command (request)->flags & COMMAND_BLOCKING && request_has_feature (request, FEATURE_TICKETS))
        record.options = &ticket;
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

#define S_BATCH 1024 // Members in one lookup command
//  A lookup in the tree takes several times as long as reading a member, so a set that is not much larger
//  than the result is read whole.
#define S_SCAN_FACTOR 2
#define S_SCAN_MAX 65536

//  The members stay encoded, because a pointer to each would often take more memory than the member.
typedef struct {
    redis_request_t *request;
    buf_t members; // For packer_read_member
    uint32_t count;
} s_result_t;

//  Adds the members that a command returns.
static bool
s_append (s_result_t *self, collection_command_id_t command, bytes_t key, const bytes_t *args, uint32_t count)
{
    const gateway_config_t *config = request_config (self->request);
    value_t result;
    uint32_t added = 0;
    if (!combined_call (self->request, command, key, args, count, &result))
        return false;
    if (self->members.size + result.bytes.size > config->value_max + config->transaction_bytes)
        return request_fail (self->request,
                             "ERR the sets together are larger than gateway.transaction_bytes");
    mp_reader_t reader = mp_of (result.bytes);
    if (mp_array (&reader, &added) && buf_reserve (&self->members, result.bytes.size))
        buf_add_and_release (&self->members, bytes_of (reader.at, (size_t) (reader.end - reader.at)));
    self->count += added;
    return !self->members.failed || request_fail (self->request, REDIS_OOM);
}

//  Empties the result, and returns a reader of its former members. Each can be put back with s_retain.
static mp_reader_t
s_take_members (s_result_t *self)
{
    mp_reader_t reader = mp_of (buf_bytes (&self->members));
    self->members.size = self->count = 0;
    return reader;
}

//  `start` is where the member's encoding begins. Returns the member in its new place.
static bytes_t
s_retain (s_result_t *self, const uint8_t *start, bytes_t member)
{
    size_t size = (size_t) (member.data + member.size - start);
    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): the member was read from this buffer
    memmove (self->members.data + self->members.size, start, size);
    self->members.size += size;
    self->count++;
    return bytes_of (self->members.data + self->members.size - member.size, member.size);
}

static bool
s_unite (s_result_t *self, const bytes_t *keys, uint32_t count)
{
    for (uint32_t at = 0; at < count; at++)
        if (!s_append (self, COLLECTION_SMEMBERS, keys[at], NULL, 0))
            return false;
    bool stores = request_command (self->request)->flags & COMMAND_WRITE;
    if (count == 1
        || (stores && self->count > S_SCAN_MAX && replacement_packs (self->request, self->members.size)))
        return true;
    key_index_t seen = { .secret = request_secret (self->request) };
    mp_reader_t reader = s_take_members (self);
    bool complete = true;
    bytes_t member;
    for (const uint8_t *start = reader.at; complete && mp_bytes (&reader, &member); start = reader.at)
        if (key_index_find (&seen, 0, member) == KEY_INDEX_NONE)
            complete = key_index_add (&seen, 0, s_retain (self, start, member), 0);
    key_index_clear (&seen);
    return complete || request_fail (self->request, REDIS_OOM);
}

static bool
s_filter_by_scan (s_result_t *self, bytes_t key, bool keeps_members)
{
    key_index_t other = { .secret = request_secret (self->request) };
    value_t result;
    bytes_t member;
    uint32_t count = 0;
    if (!combined_call (self->request, COLLECTION_SMEMBERS, key, NULL, 0, &result))
        return false;
    mp_reader_t reader = mp_of (result.bytes);
    bool complete = mp_array (&reader, &count) && key_index_reserve (&other, count);
    while (complete && count-- && mp_bytes (&reader, &member))
        complete = key_index_add (&other, 0, member, 0);
    reader = s_take_members (self);
    for (const uint8_t *start = reader.at; mp_bytes (&reader, &member); start = reader.at)
        if ((key_index_find (&other, 0, member) != KEY_INDEX_NONE) == keeps_members)
            s_retain (self, start, member);
    key_index_clear (&other);
    return complete || request_fail (self->request, REDIS_OOM);
}

typedef struct {
    bytes_t members[S_BATCH];
    uint32_t count;
    mp_reader_t answers; // One for each member
} s_batch_t;

//  Looks up the next members in a set. Returns false at the end, or after an error.
static bool
s_look_up (redis_request_t *request, bytes_t key, mp_reader_t *members, s_batch_t *batch)
{
    value_t result;
    uint32_t answered;
    for (batch->count = 0; batch->count < S_BATCH && mp_bytes (members, &batch->members[batch->count]);)
        batch->count++;
    if (batch->count == 0
        || !combined_call (request, COLLECTION_SMISMEMBER, key, batch->members, batch->count, &result))
        return false;
    batch->answers = mp_of (result.bytes);
    return mp_array (&batch->answers, &answered) || request_fail (request, REDIS_OOM);
}

//  Keeps the members that are in another set, or those that are not.
static bool
s_filter (s_result_t *self, bytes_t key, bool keeps_members)
{
    int64_t size;
    uint64_t is_member;
    if (self->count == 0)
        return true;
    if (!s_count (self->request, COLLECTION_SCARD, key, &size))
        return false;
    if (size <= S_SCAN_MAX && size <= (int64_t) self->count * S_SCAN_FACTOR)
        return s_filter_by_scan (self, key, keeps_members);
    mp_reader_t reader = s_take_members (self);
    const uint8_t *start = reader.at;
    for (s_batch_t batch; s_look_up (self->request, key, &reader, &batch);)
        for (uint32_t at = 0; at < batch.count && mp_uint (&batch.answers, &is_member); at++) {
            if ((is_member != 0) == keeps_members)
                s_retain (self, start, batch.members[at]);
            start = batch.members[at].data + batch.members[at].size;
        }
    return !request_is_done (self->request);
}

static void
s_store (s_result_t *self, unsigned cause, collection_type_t type, bool is_descending)
{
    packer_t set = { type, self->members, self->count, .is_descending = is_descending };
    self->members = (buf_t) BUF_INIT;
    if (replacement_store (self->request, request_arg (self->request, 1), cause, &set))
        request_int (self->request, set.count);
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
    s_result_t result = { .request = request };
    uint32_t first = stores ? 2 : 1;
    if (combined_enter (request)
        && s_compute (&result, algebra, request_args (request) + first, request_count (request) - first)) {
        if (!stores) {
            resp_write_set (request_writer (request), result.count);
            mp_reader_t reader = mp_of (buf_bytes (&result.members));
            for (bytes_t member; mp_bytes (&reader, &member);)
                resp_write_bulk (request_writer (request), member);
            request_done (request);
        } else
            s_store (&result, algebra, COLLECTION_SET, false);
    }
    buf_discard (&result.members);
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
    s_result_t result = { .request = request };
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
        request_int (request, limit && limit < result.count ? limit : result.count);
    buf_discard (&result.members);
}

//  ------------------------------------------------------------------------------------------------
//  ZRANGESTORE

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
s_add_scores (s_result_t *self, bytes_t key, bool is_descending)
{
    mp_reader_t reader = mp_of (buf_bytes (&self->members));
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
    snprintf (last, sizeof last, "%" PRId64, rank.kind == VALUE_INT ? start + self->count - 1 : 0);
    const bytes_t args[] = { bytes_str (first), bytes_str (last), bytes_str ("WITHSCORES"),
                             bytes_str ("REV") };
    buf_discard (&self->members);
    self->count = 0;
    return s_append (self, COLLECTION_ZRANGE, key, args, is_descending ? 4 : 3);
}

//  BYLEX does not allow WITHSCORES, so such a range is read twice.
static bool
s_read_range (s_result_t *self)
{
    redis_request_t *request = self->request;
    const bytes_t source = request_arg (request, 2), with_scores = bytes_str ("WITHSCORES");
    bool is_by_lex = s_has_option (request, "BYLEX");
    buf_t *args = request_scratch (request);
    buf_reset (args);
    buf_add (args, request_args (request) + 3, 2 * sizeof (bytes_t));
    if (!is_by_lex)
        buf_add (args, &with_scores, sizeof with_scores);
    buf_add (args, request_args (request) + 5, (request_count (request) - 5) * sizeof (bytes_t));
    if (args->failed)
        return request_fail (request, REDIS_OOM);
    return s_append (self, COLLECTION_ZRANGE, source, (const bytes_t *) (void *) args->data,
                     (uint32_t) (args->size / sizeof (bytes_t)))
           && (!is_by_lex || s_add_scores (self, source, s_has_option (request, "REV")));
}

void
cmd_zrangestore (redis_request_t *request)
{
    s_result_t range = { .request = request };
    if (s_has_option (request, "WITHSCORES"))
        request_fail_syntax (request);
    else if (combined_enter (request) && s_read_range (&range))
        s_store (&range, LOG_CAUSE_ZRANGESTORE, COLLECTION_ZSET, s_has_option (request, "REV"));
    buf_discard (&range.members);
}
