//  cmd_combine: unions, intersections and differences of sets and sorted sets. They run in a sandbox
//  (combined.h).
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text/args.h"
#include "base/mem.h"
#include "commands.h"
#include "element_sort.h"
#include "elements.h"
#include "replacement.h"
#include "data/partition/log_entry.h"

#define S_BATCH 1024 // Members in one lookup command
//  A source is read whole if it is at most this many times as large as the result, because a lookup takes
//  several times as long as reading a member. After a pause, each lookup also has to fetch a node.
#define S_SCAN_FACTOR 2
#define S_SCAN_FACTOR_WITH_PAUSES 64
//  Each run opens all sources, so the cost of pausing at each one grows with the square of their number.
#define S_PAUSING_SOURCES_MAX 512
#define S_MEMBER_WORK 40 // For request_spend: looking up or sorting one member

typedef enum { S_UNION, S_INTERSECTION, S_DIFFERENCE } set_operation_t;

typedef struct {
    redis_request_t *request;
    set_operation_t operation;
    collection_type_t type; // Of the result
    enum { S_SUM, S_MIN, S_MAX } aggregate;
    bool stores, only_counts, with_scores;
    int64_t limit;
    element_source_t *sources;
    uint32_t sources_count;
    elements_t result;
} combination_t;

//  ------------------------------------------------------------------------------------------------
//  Arguments

static bool
s_open_sources (combination_t *self, uint32_t first, uint32_t count)
{
    redis_request_t *request = self->request;
    if (!combined_enter (request))
        return false;
    self->sources = mem_alloc (count * sizeof *self->sources);
    if (!self->sources)
        return request_fail (request, REDIS_OOM);
    self->sources_count = count;
    for (uint32_t at = 0; at < count; at++) {
        element_source_t *source = &self->sources[at];
        if (!elements_open (request, request_arg (request, first + at), source))
            return false;
        if (source->type != COLLECTION_SET && source->type != self->type)
            return request_fail (request, REDIS_WRONG_TYPE);
        source->position = at;
    }
    return true;
}

static bool
s_read_cardinality_arguments (combination_t *self)
{
    redis_request_t *request = self->request;
    int64_t keys = 0;
    if (!word_int (request_arg (request, 1), &keys) || keys <= 0)
        return request_fail (request, "ERR numkeys should be greater than 0");
    if (keys > request_count (request) - 2)
        return request_fail (request, "ERR Number of keys can't be greater than number of args");
    for (int64_t at = 2 + keys; at < request_count (request); at += 2)
        if (at + 1 == request_count (request) || !word_is (request_arg (request, at), "LIMIT"))
            return request_fail_syntax (request);
        else if (!word_int (request_arg (request, at + 1), &self->limit) || self->limit < 0)
            return request_fail (request, "ERR LIMIT can't be negative");
    return s_open_sources (self, 2, (uint32_t) keys);
}

static void
s_read_weights (combination_t *self, const bytes_t *weights)
{
    for (uint32_t at = 0; at < self->sources_count && !request_is_done (self->request); at++)
        if (!word_double (weights[at], false, &self->sources[at].weight))
            request_fail (self->request, "ERR weight value is not a float");
}

static void
s_read_aggregate (combination_t *self, bytes_t word)
{
    if (word_is (word, "SUM"))
        self->aggregate = S_SUM;
    else if (word_is (word, "MIN"))
        self->aggregate = S_MIN;
    else if (word_is (word, "MAX"))
        self->aggregate = S_MAX;
    else
        request_fail_syntax (self->request);
}

static bool
s_read_options (combination_t *self)
{
    redis_request_t *request = self->request;
    const bytes_t *args = request_args (request);
    bool aggregates = self->operation != S_DIFFERENCE && !self->only_counts;
    for (uint32_t at = request_command (request)->numkeys_position + 1U + self->sources_count;
         at < request_count (request) && !request_is_done (request); at++) {
        uint32_t following = request_count (request) - at - 1;
        if (aggregates && following >= self->sources_count && word_is (args[at], "WEIGHTS")) {
            s_read_weights (self, &args[at + 1]);
            at += self->sources_count;
        } else if (aggregates && following && word_is (args[at], "AGGREGATE"))
            s_read_aggregate (self, args[++at]);
        else if (!self->stores && !self->only_counts && word_is (args[at], "WITHSCORES"))
            self->with_scores = true;
        else if (!self->only_counts || !following || !word_is (args[at], "LIMIT"))
            request_fail_syntax (request);
        else if (!word_int (args[++at], &self->limit) || self->limit < 0)
            request_fail (request, "ERR LIMIT can't be negative");
    }
    return !request_is_done (request);
}

//  As in Redis, a key of the wrong type is reported before an invalid option.
static bool
s_read_sorted_set_arguments (combination_t *self)
{
    redis_request_t *request = self->request;
    uint32_t first = request_command (request)->numkeys_position + 1U;
    char name[COMMAND_NAME_SIZE], error[2 * COMMAND_NAME_SIZE];
    int64_t count;
    if (!word_int (request_arg (request, first - 1), &count))
        return request_fail_integer (request);
    if (count < 1) {
        snprintf (error, sizeof error, "ERR at least 1 input key is needed for '%s' command",
                  command_lower_name (request_command (request), name));
        return request_fail (request, error);
    }
    if (count > request_count (request) - first)
        return request_fail_syntax (request);
    return s_open_sources (self, first, (uint32_t) count) && s_read_options (self);
}

static bool
s_read_arguments (combination_t *self)
{
    uint32_t first = self->stores ? 2 : 1;
    if (self->type == COLLECTION_ZSET)
        return s_read_sorted_set_arguments (self);
    return self->only_counts ? s_read_cardinality_arguments (self)
                             : s_open_sources (self, first, request_count (self->request) - first);
}

//  ------------------------------------------------------------------------------------------------
//  Computing the result

static void
s_aggregate (combination_t *self, size_t offset, double score)
{
    size_t end = offset;
    bytes_t member;
    double total;
    if (!self->result.has_scores || self->operation == S_DIFFERENCE
        || !elements_next (&self->result, &end, &member, &total))
        return;
    if (self->aggregate == S_SUM)
        total = isnan (total + score) ? 0 : total + score;
    else if (self->aggregate == S_MIN ? score < total : score > total)
        total = score;
    elements_set_score (&self->result, offset, total);
}

static bool
s_build_index (combination_t *self)
{
    elements_t *result = &self->result;
    uint64_t seed = hash_key (request_secret (self->request), self->sources[0].key);
    return member_index_build (&result->index, buf_bytes (&result->values), result->count, seed)
           || request_fail (self->request, REDIS_OOM);
}

static bool
s_unite_window (combination_t *self, const element_source_t *source)
{
    elements_t *result = &self->result;
    element_window_t window;
    bytes_t member;
    double score;
    if (!elements_read_window (result, source, &window))
        return false;
    while (element_window_next (&window, &member, &score)) {
        if (!member_index_has_room (&result->index) && !s_build_index (self))
            return false;
        size_t offset = member_index_find_or_add (&result->index, buf_bytes (&result->values), member);
        score *= source->weight;
        if (offset < result->values.size)
            s_aggregate (self, offset, isnan (score) ? 0 : score);
        else if (!elements_append (result, member, score))
            return false;
    }
    return true;
}

//  This and the next function mark some of the result's members that are also in a source.
static bool
s_mark_by_scan (combination_t *self, const element_source_t *source)
{
    elements_t *result = &self->result;
    element_window_t window;
    bytes_t member;
    double score;
    if (!elements_read_window (result, source, &window) || (!result->index.slots && !s_build_index (self)))
        return false;
    while (element_window_next (&window, &member, &score)) {
        size_t offset = member_index_find (&result->index, buf_bytes (&result->values), member);
        if (offset != SIZE_MAX) {
            elements_mark (result, offset);
            s_aggregate (self, offset, score * source->weight);
        }
    }
    return true;
}

//  The cursor is the offset of the first member to look up.
static bool
s_mark_by_lookup (combination_t *self, const element_source_t *source)
{
    elements_t *result = &self->result;
    bytes_t members[S_BATCH];
    size_t offsets[S_BATCH + 1] = { result->cursor }, end = result->cursor;
    size_t bytes_max = request_config (self->request)->value_max / 4;
    uint32_t count = 0, answered;
    double score;
    while (count < S_BATCH && elements_next (result, &end, &members[count], &score)
           && (count == 0 || end - offsets[0] <= bytes_max))
        offsets[++count] = end;
    value_t reply;
    if (!elements_query (result, source->type == COLLECTION_SET ? COLLECTION_SMISMEMBER : COLLECTION_ZMSCORE,
                         source->key, members, count, &reply))
        return false;
    mp_reader_t answers = mp_of (reply.bytes);
    if (!mp_array (&answers, &answered))
        return request_fail (self->request, REDIS_OOM);
    mp_token_t answer;
    for (uint32_t at = 0; at < count && mp_next (&answers, &answer); at++)
        if (answer.kind == MP_REAL || (answer.kind == MP_INT && answer.integer)) {
            elements_mark (result, offsets[at]);
            s_aggregate (self, offsets[at], (answer.kind == MP_REAL ? answer.real : 1) * source->weight);
        }
    result->cursor = offsets[count] < result->values.size ? offsets[count] : 0;
    result->sources_done += result->cursor == 0;
    return true;
}

//  Takes one step in intersecting the result with a source, or in subtracting the source.
static bool
s_filter (combination_t *self, const element_source_t *source)
{
    elements_t *result = &self->result;
    uint64_t factor = result->keys ? S_SCAN_FACTOR_WITH_PAUSES : S_SCAN_FACTOR;
    bool scans = source->count <= result->count * factor;
    if (result->cursor == 0
        && !(request_spend (self->request, scans ? 0 : (int64_t) result->count * S_MEMBER_WORK)
             && elements_reset_marks (result)))
        return false;
    if (!(scans ? s_mark_by_scan (self, source) : s_mark_by_lookup (self, source)))
        return false;
    if (result->cursor == 0)
        elements_retain (result, self->operation == S_INTERSECTION);
    return true;
}

static int
s_compare_sizes (const void *left, const void *right)
{
    const element_source_t *a = left, *b = right;
    if (a->count != b->count)
        return a->count < b->count ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

//  Starting with the smallest source keeps an intersection cheap, and rounds sums as Redis does.
static bool
s_compute (combination_t *self)
{
    elements_t *result = &self->result;
    bool is_union = self->operation == S_UNION,
         has_scores = self->type == COLLECTION_ZSET && !self->only_counts;
    if (self->sources_count > 1 && (self->operation == S_INTERSECTION || (is_union && has_scores)))
        qsort (self->sources, self->sources_count, sizeof *self->sources, s_compare_sizes);
    elements_begin (result, self->request, has_scores, self->sources_count <= S_PAUSING_SOURCES_MAX);
    if (result->sources_done == 0 && !elements_append_source (result, self->sources))
        return false;
    while (result->sources_done < self->sources_count && (is_union || result->count)) {
        const element_source_t *source = &self->sources[result->sources_done];
        if (!(is_union ? s_unite_window (self, source) : s_filter (self, source)))
            return false;
    }
    member_index_clear (&result->index);
    return !has_scores
           || (request_spend (self->request, (int64_t) result->count * S_MEMBER_WORK)
               && (element_sort (&result->values, ORDER_BY_SCORE, false)
                   || request_fail (self->request, REDIS_OOM)));
}

//  ------------------------------------------------------------------------------------------------
//  Commands

static void
s_store (combination_t *self)
{
    static const unsigned causes[][2] = { [S_UNION] = { LOG_CAUSE_SUNIONSTORE, LOG_CAUSE_ZUNIONSTORE },
                                          [S_INTERSECTION] = { LOG_CAUSE_SINTERSTORE, LOG_CAUSE_ZINTERSTORE },
                                          [S_DIFFERENCE] = { LOG_CAUSE_SDIFFSTORE, LOG_CAUSE_ZDIFFSTORE } };
    redis_request_t *request = self->request;
    packer_t set = { self->type, self->result.values, .count = self->result.count };
    self->result.values = (buf_t) BUF_INIT;
    elements_clear (&self->result);
    if (replacement_store (request, request_arg (request, 1),
                           causes[self->operation][self->type == COLLECTION_ZSET], &set))
        request_int (request, set.count);
}

static void
s_reply (const combination_t *self)
{
    resp_writer_t writer = request_writer (self->request);
    bool is_flat = writer.protocol < 3;
    bytes_t member;
    double score;
    if (self->type == COLLECTION_SET)
        resp_write_set (writer, self->result.count);
    else
        resp_write_array (writer, (uint64_t) self->result.count * (self->with_scores && is_flat ? 2 : 1));
    for (size_t offset = 0; elements_next (&self->result, &offset, &member, &score);) {
        if (self->with_scores && !is_flat)
            resp_write_array (writer, 2);
        resp_write_bulk (writer, member);
        if (self->with_scores)
            resp_write_double (writer, score);
    }
    request_done (self->request);
}

static void
s_combine (redis_request_t *request, collection_type_t type, set_operation_t operation, bool only_counts)
{
    combination_t self = { request, operation, type, .only_counts = only_counts,
                           .stores = request_command (request)->flags & COMMAND_WRITE };
    if (s_read_arguments (&self) && s_compute (&self)) {
        if (only_counts)
            request_int (request,
                         self.limit && self.limit < self.result.count ? self.limit : self.result.count);
        else if (self.stores)
            s_store (&self);
        else
            s_reply (&self);
    }
    elements_clear (&self.result);
    mem_free (self.sources);
}

void
cmd_sunion (redis_request_t *request)
{
    s_combine (request, COLLECTION_SET, S_UNION, false);
}

void
cmd_sinter (redis_request_t *request)
{
    s_combine (request, COLLECTION_SET, S_INTERSECTION, false);
}

void
cmd_sintercard (redis_request_t *request)
{
    s_combine (request, COLLECTION_SET, S_INTERSECTION, true);
}

void
cmd_sdiff (redis_request_t *request)
{
    s_combine (request, COLLECTION_SET, S_DIFFERENCE, false);
}

void
cmd_zunion (redis_request_t *request)
{
    s_combine (request, COLLECTION_ZSET, S_UNION, false);
}

void
cmd_zinter (redis_request_t *request)
{
    s_combine (request, COLLECTION_ZSET, S_INTERSECTION, false);
}

void
cmd_zintercard (redis_request_t *request)
{
    s_combine (request, COLLECTION_ZSET, S_INTERSECTION, true);
}

void
cmd_zdiff (redis_request_t *request)
{
    s_combine (request, COLLECTION_ZSET, S_DIFFERENCE, false);
}
