//  elements: see elements.h.
//  SPDX-License-Identifier: MPL-2.0
#include "elements.h"

#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <zgrid_error.h>

#include "base/text/args.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "data/collections/packer.h"
#include "redis/transactions/read_set.h"

#define S_WINDOW 16384
//  For request_spend. It sends a command with more than two windows to the thread on which it can pause.
//  Small sources are exempt, because many commands can share one budget.
#define S_ELEMENT_WORK 16
#define S_EXEMPT_ELEMENTS 4096
#define S_FLOAT64 0xcb // MessagePack's tag. Scores always have this form, so that they can be overwritten
#define S_SCORE_SIZE (1 + sizeof (double))
#define S_NUMBER_SIZE sizeof "18446744073709551615"

bool
elements_open (redis_request_t *request, bytes_t key, element_source_t *source)
{
    static const struct {
        collection_type_t type;
        collection_command_id_t length;
    } kinds[] = { { COLLECTION_SET, COLLECTION_SCARD },
                  { COLLECTION_ZSET, COLLECTION_ZCARD },
                  { COLLECTION_LIST, COLLECTION_LLEN } };
    reply_t reply = { .status = ZGRID_WRONGTYPE };
    *source = (element_source_t) { .key = key, .weight = 1 };
    for (size_t at = 0; at < sizeof kinds / sizeof *kinds && reply.status == ZGRID_WRONGTYPE; at++) {
        grid_request_t length = collection_record (request, kinds[at].length, key, NULL, 0,
                                                   request_words (request));
        if (!request_call (request, &length, &reply))
            return request_fail (request, REDIS_OOM);
        source->type = kinds[at].type;
    }
    if (!collection_has_result (request, &reply))
        return false;
    source->count = (uint32_t) reply.value.integer;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Pausing

void
elements_begin (elements_t *self, redis_request_t *request, bool has_scores, bool may_pause)
{
    read_set_t *keys = may_pause ? request_own_keys (request) : NULL;
    elements_t *paused = keys ? read_set_resume (keys) : NULL;
    *self = paused ? *paused : (elements_t) { .has_scores = has_scores };
    self->request = request;
    self->keys = keys;
    mem_free (paused);
}

void
elements_clear (elements_t *self)
{
    buf_discard (&self->values);
    buf_discard (&self->marks);
    member_index_clear (&self->index);
    self->count = 0;
}

static void
s_destroy_paused (void *paused)
{
    elements_clear (paused);
    mem_free (paused);
}

//  The client never sees the error, because the run is repeated.
static bool
s_pause (elements_t *self)
{
    elements_t *paused = mem_alloc (sizeof *paused);
    if (paused) {
        size_t bytes = self->values.size + self->marks.size + member_index_bytes (&self->index);
        *paused = *self;
        *self = (elements_t) { .request = paused->request };
        read_set_pause (paused->keys, (paused_command_t) { paused, s_destroy_paused, bytes });
    }
    return request_fail (self->request, "ERR the command has paused");
}

bool
elements_query (elements_t *self, collection_command_id_t command, bytes_t key, const bytes_t *args,
                uint32_t count, value_t *result)
{
    if (!combined_call (self->request, command, key, args, count, result))
        return false;
    if (!self->keys)
        return true;
    if (request_will_run_again (self->request))
        return s_pause (self);
    node_cache_reset (read_set_find (self->keys, request_database (self->request), key)->nodes);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Reading the sources

static bytes_t
s_print (char text[S_NUMBER_SIZE], uint64_t number)
{
    return bytes_of (text, (size_t) snprintf (text, S_NUMBER_SIZE, "%" PRIu64, number));
}

//  These two set the cursor to 0 at the end of the source.
static bool
s_read_set (elements_t *self, const element_source_t *source, mp_reader_t *reader)
{
    char cursor[S_NUMBER_SIZE], count[S_NUMBER_SIZE];
    bool is_whole = !self->keys || source->count <= S_WINDOW;
    value_t result;
    uint32_t parts;
    bytes_t next;
    if (is_whole) {
        if (!elements_query (self, COLLECTION_SMEMBERS, source->key, NULL, 0, &result))
            return false;
        *reader = mp_of (result.bytes);
        return true;
    }
    const bytes_t args[] = { s_print (cursor, self->cursor), bytes_str ("COUNT"), s_print (count, S_WINDOW) };
    if (!elements_query (self, COLLECTION_SSCAN, source->key, args, 3, &result))
        return false;
    *reader = mp_of (result.bytes);
    return (mp_array (reader, &parts) && mp_bytes (reader, &next) && word_uint (next, &self->cursor))
           || request_fail (self->request, REDIS_OOM);
}

static bool
s_read_range (elements_t *self, const element_source_t *source, element_window_t *window)
{
    char first[S_NUMBER_SIZE], last[S_NUMBER_SIZE];
    uint64_t end = self->keys ? sooner (self->cursor + S_WINDOW, source->count) : source->count;
    const bytes_t args[] = { s_print (first, source->first + self->cursor),
                             s_print (last, source->first + end - 1), bytes_str ("WITHSCORES") };
    value_t result;
    if (!elements_query (self, source->type == COLLECTION_LIST ? COLLECTION_LRANGE : COLLECTION_ZRANGE,
                         source->key, args, window->has_scores ? 3 : 2, &result))
        return false;
    window->reader = mp_of (result.bytes);
    self->cursor = end < source->count ? end : 0;
    return true;
}

bool
elements_read_window (elements_t *self, const element_source_t *source, element_window_t *window)
{
    *window = (element_window_t) { .has_scores = self->has_scores && source->type == COLLECTION_ZSET };
    if (source->count) {
        int64_t work = source->count > S_EXEMPT_ELEMENTS ? (int64_t) source->count * S_ELEMENT_WORK : 0;
        if (!request_spend (self->request, work)
            || !(source->type == COLLECTION_SET ? s_read_set (self, source, &window->reader)
                                                : s_read_range (self, source, window)))
            return false;
        if (!mp_array (&window->reader, &window->count))
            return request_fail (self->request, REDIS_OOM);
    }
    self->sources_done += self->cursor == 0;
    return true;
}

bool
element_window_next (element_window_t *self, bytes_t *value, double *score)
{
    *score = 1;
    return self->has_scores ? packer_read_member (&self->reader, value, score)
                            : !mp_at_end (&self->reader) && mp_bytes (&self->reader, value);
}

//  ------------------------------------------------------------------------------------------------
//  The buffer

bool
elements_check_buffer (redis_request_t *request, const buf_t *buffer)
{
    const gateway_config_t *config = request_config (request);
    if (buffer->size > config->value_max + config->transaction_bytes)
        return request_fail (request, "ERR the command reads more than gateway.transaction_bytes allows");
    return !buffer->failed || request_fail (request, REDIS_OOM);
}

static bool
s_count_appended (elements_t *self, uint32_t count)
{
    self->values.failed |= ckd_add (&self->count, self->count, count);
    return elements_check_buffer (self->request, &self->values);
}

static void
s_write_score (uint8_t *at, double score)
{
    uint64_t bits = htobe64 (bytes_load8 ((const uint8_t *) &score));
    at[0] = S_FLOAT64;
    memcpy (at + 1, &bits, sizeof bits);
}

bool
elements_append (elements_t *self, bytes_t value, double score)
{
    const size_t header_max = 5;
    if (buf_reserve_and_release (&self->values, header_max + value.size + S_SCORE_SIZE)) {
        wire_add_bytes (&self->values, value);
        if (self->has_scores) {
            s_write_score (self->values.data + self->values.size, isnan (score) ? 0 : score);
            self->values.size += S_SCORE_SIZE;
        }
    }
    return s_count_appended (self, 1);
}

static bool
s_append_window (elements_t *self, element_window_t *window, double weight)
{
    bytes_t value;
    double score;
    if (!self->has_scores) { // The reply already has the right form
        bytes_t encoded = bytes_of (window->reader.at, (size_t) (window->reader.end - window->reader.at));
        if (buf_reserve_and_release (&self->values, encoded.size))
            buf_add_and_release (&self->values, encoded);
        return s_count_appended (self, window->count);
    }
    while (element_window_next (window, &value, &score))
        if (!elements_append (self, value, score * weight))
            return false;
    return true;
}

bool
elements_append_source (elements_t *self, const element_source_t *source)
{
    element_window_t window;
    for (uint32_t done = self->sources_done; done == self->sources_done;)
        if (!elements_read_window (self, source, &window) || !s_append_window (self, &window, source->weight))
            return false;
    return true;
}

bool
elements_next (const elements_t *self, size_t *offset, bytes_t *value, double *score)
{
    if (*offset >= self->values.size)
        return false;
    mp_reader_t reader = mp_of (bytes_after (buf_bytes (&self->values), *offset));
    mp_token_t token = { .real = 0 };
    if (!mp_bytes (&reader, value) || (self->has_scores && !mp_next (&reader, &token)))
        return false;
    *score = token.real;
    *offset = (size_t) (reader.at - self->values.data);
    return true;
}

void
elements_set_score (elements_t *self, size_t offset, double score)
{
    bytes_t value;
    double previous;
    if (self->has_scores && elements_next (self, &offset, &value, &previous))
        s_write_score (self->values.data + offset - S_SCORE_SIZE, score);
}

bool
elements_reset_marks (elements_t *self)
{
    size_t size = self->values.size / 8 + 1;
    buf_reset (&self->marks);
    if (!buf_reserve (&self->marks, size))
        return request_fail (self->request, REDIS_OOM);
    memset (self->marks.data, 0, size);
    self->marks.size = size;
    return true;
}

void
elements_retain (elements_t *self, bool keeps_marked)
{
    size_t kept = 0;
    bytes_t value;
    double score;
    member_index_clear (&self->index);
    self->count = 0;
    for (size_t start = 0, end = 0; elements_next (self, &end, &value, &score); start = end)
        if ((self->marks.data[start / 8] >> start % 8 & 1) == keeps_marked) {
            memmove (self->values.data + kept, self->values.data + start, end - start);
            kept += end - start;
            self->count++;
        }
    if (self->values.size - kept > MEM_PAGE_MAX)
        mem_release (self->values.data + kept, self->values.size - kept);
    self->values.size = kept;
}
