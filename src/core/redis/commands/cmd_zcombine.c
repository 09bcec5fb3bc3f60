//  cmd_zcombine: unions, intersections and differences of sorted sets. They run in a sandbox (combined.h).
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/args.h"
#include "base/mem.h"
#include "commands.h"
#include "elements.h"
#include "replacement.h"
#include "replication/log_entry.h"

#define S_BATCH 1024 // Members in one lookup command

typedef enum {
    S_UNION = LOG_CAUSE_ZUNIONSTORE,
    S_INTERSECTION = LOG_CAUSE_ZINTERSTORE,
    S_DIFFERENCE = LOG_CAUSE_ZDIFFSTORE
} set_operation_t;

typedef struct {
    redis_request_t *request;
    set_operation_t operation;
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
s_open_sources (combination_t *self)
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
    if (!elements_enter (request))
        return false;
    self->sources = mem_alloc ((size_t) count * sizeof *self->sources);
    if (!self->sources)
        return request_fail (request, REDIS_OOM);
    self->sources_count = (uint32_t) count;
    for (uint32_t at = 0; at < self->sources_count; at++) {
        if (!elements_open (request, request_arg (request, first + at), &self->sources[at]))
            return false;
        if (self->sources[at].type == COLLECTION_LIST)
            return request_fail (request, REDIS_WRONG_TYPE);
        self->sources[at].position = at;
    }
    return true;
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

//  ------------------------------------------------------------------------------------------------
//  Computing the result

static double
s_aggregate (const combination_t *self, double total, double score)
{
    if (self->aggregate == S_SUM)
        return isnan (total + score) ? 0 : total + score;
    return (self->aggregate == S_MIN ? score < total : score > total) ? score : total;
}

//  Sorting finds the duplicates with much less memory than a hash table would need.
static void
s_merge_duplicates (combination_t *self)
{
    element_t *items = self->result.items;
    uint32_t kept = 0;
    elements_sort (&self->result, element_compare_values);
    for (uint32_t at = 0; at < self->result.count; at++)
        if (kept && bytes_equal (items[kept - 1].value, items[at].value))
            items[kept - 1].score = s_aggregate (self, items[kept - 1].score, items[at].score);
        else
            items[kept++] = items[at];
    self->result.count = kept;
}

//  Looks up a batch of the result's members in a source. Returns its size, or 0 after sending an error.
static uint32_t
s_look_up (const combination_t *self, const element_source_t *source, uint32_t first, mp_reader_t *answers)
{
    bytes_t members[S_BATCH];
    uint32_t count = 0, answered;
    uint64_t bytes = 0, bytes_max = request_config (self->request)->value_max / 2;
    value_t result;
    for (; count < S_BATCH && first + count < self->result.count; count++) {
        members[count] = self->result.items[first + count].value;
        bytes += members[count].size + sizeof (uint64_t);
        if (count && bytes > bytes_max)
            break;
    }
    collection_command_id_t command = source->type == COLLECTION_SET ? COLLECTION_SMISMEMBER
                                                                     : COLLECTION_ZMSCORE;
    if (!combined_call (self->request, command, source->key, members, count, &result))
        return 0;
    *answers = mp_of (result.bytes);
    return mp_array (answers, &answered) || request_fail (self->request, REDIS_OOM) ? count : 0;
}

//  Intersects the result with a source, or subtracts the source, without reading all of it.
static bool
s_filter (combination_t *self, const element_source_t *source)
{
    uint32_t kept = 0;
    for (uint32_t first = 0, count; first < self->result.count; first += count) {
        mp_reader_t answers;
        mp_token_t answer;
        count = s_look_up (self, source, first, &answers);
        if (count == 0)
            return false;
        for (uint32_t at = first; at < first + count && mp_next (&answers, &answer); at++) {
            element_t item = self->result.items[at];
            bool is_member = answer.kind == MP_REAL || (answer.kind == MP_INT && answer.integer);
            double score = answer.kind == MP_REAL ? answer.real : 1;
            if (is_member)
                item.score = s_aggregate (self, item.score, score * source->weight);
            if (is_member == (self->operation == S_INTERSECTION))
                self->result.items[kept++] = item;
        }
    }
    self->result.count = kept;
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
    uint32_t read_whole = self->operation == S_UNION ? self->sources_count : 1;
    if (self->operation != S_DIFFERENCE && self->sources_count > 1)
        qsort (self->sources, self->sources_count, sizeof *self->sources, s_compare_sizes);
    if (!elements_read (&self->result, self->sources, read_whole))
        return false;
    if (read_whole > 1)
        s_merge_duplicates (self);
    for (uint32_t at = read_whole; at < self->sources_count; at++)
        if (self->sources[at].count && !s_filter (self, &self->sources[at]))
            return false;
    if (!self->only_counts)
        elements_sort (&self->result, element_compare_scores);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Commands

static void
s_store (combination_t *self)
{
    redis_request_t *request = self->request;
    buf_t pairs = BUF_INIT;
    for (uint32_t at = 0; at < self->result.count; at++) {
        wire_add_bytes (&pairs, self->result.items[at].value);
        wire_add_real (&pairs, self->result.items[at].score);
    }
    packer_t set = { COLLECTION_ZSET, pairs, .count = self->result.count };
    elements_clear (&self->result);
    if (elements_check_buffer (request, &pairs)
        && replacement_store (request, request_arg (request, 1), self->operation, &set))
        request_int (request, set.count);
    packer_clear (&set);
}

static void
s_reply (const combination_t *self)
{
    resp_writer_t writer = request_writer (self->request);
    bool is_flat = writer.protocol < 3;
    resp_write_array (writer, (uint64_t) self->result.count * (self->with_scores && is_flat ? 2 : 1));
    for (uint32_t at = 0; at < self->result.count; at++) {
        if (self->with_scores && !is_flat)
            resp_write_array (writer, 2);
        resp_write_bulk (writer, self->result.items[at].value);
        if (self->with_scores)
            resp_write_double (writer, self->result.items[at].score);
    }
    request_done (self->request);
}

//  As in Redis, a key of the wrong type is reported before an invalid option.
static void
s_combine (redis_request_t *request, set_operation_t operation, bool only_counts)
{
    combination_t self = { request, operation, .only_counts = only_counts, .result.request = request,
                           .stores = request_command (request)->flags & COMMAND_WRITE };
    if (s_open_sources (&self) && s_read_options (&self) && s_compute (&self)) {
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
cmd_zunion (redis_request_t *request)
{
    s_combine (request, S_UNION, false);
}

void
cmd_zinter (redis_request_t *request)
{
    s_combine (request, S_INTERSECTION, false);
}

void
cmd_zintercard (redis_request_t *request)
{
    s_combine (request, S_INTERSECTION, true);
}

void
cmd_zdiff (redis_request_t *request)
{
    s_combine (request, S_DIFFERENCE, false);
}
