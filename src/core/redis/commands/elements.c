//  elements: see elements.h.
//  SPDX-License-Identifier: MPL-2.0
#include "elements.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <zgrid_error.h>

#include "base/mem.h"
#include "collection/packer.h"

#define S_SORT_WORK 40 // Sorting an element takes about as long as reading this many

bool
elements_enter (redis_request_t *request)
{
    if (!request_has_feature (request, FEATURE_SORTING))
        return request_fail (request, "ERR this command needs format level 4; run `zgrid upgrade finish`");
    return combined_enter (request);
}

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

bool
elements_check_buffer (redis_request_t *request, const buf_t *buffer)
{
    const gateway_config_t *config = request_config (request);
    if (buffer->size > config->value_max + config->transaction_bytes)
        return request_fail (request, "ERR the command reads more than gateway.transaction_bytes allows");
    return !buffer->failed || request_fail (request, REDIS_OOM);
}

static bool
s_append (elements_t *self, const element_source_t *source)
{
    char first[sizeof "4294967295"], last[sizeof first];
    snprintf (first, sizeof first, "%u", source->first);
    snprintf (last, sizeof last, "%u", source->first + source->count - 1);
    const bytes_t args[] = { bytes_str (first), bytes_str (last), bytes_str ("WITHSCORES") };
    value_t result;
    bool has_read;
    if (source->type == COLLECTION_SET)
        has_read = combined_call (self->request, COLLECTION_SMEMBERS, source->key, NULL, 0, &result);
    else if (source->type == COLLECTION_LIST)
        has_read = combined_call (self->request, COLLECTION_LRANGE, source->key, args, 2, &result);
    else
        has_read = combined_call (self->request, COLLECTION_ZRANGE, source->key, args, 3, &result);
    if (!has_read)
        return false;
    uint32_t count = 0;
    mp_reader_t reader = mp_of (result.bytes);
    if (mp_array (&reader, &count))
        buf_add_and_release (&self->values, bytes_of (reader.at, (size_t) (reader.end - reader.at)));
    if (__builtin_add_overflow (self->capacity, count, &self->capacity))
        self->values.failed = true;
    return elements_check_buffer (self->request, &self->values);
}

static void
s_decode (elements_t *self, const element_source_t *source, size_t start)
{
    mp_reader_t reader = mp_of (bytes_of (self->values.data + start, source->end - start));
    double score = 1;
    bytes_t value;
    while (self->count < self->capacity
           && packer_read_member (&reader, &value, source->type == COLLECTION_ZSET ? &score : NULL)) {
        double weighted = score * source->weight;
        self->items[self->count++] = (element_t) { value, .score = isnan (weighted) ? 0 : weighted };
    }
}

bool
elements_read (elements_t *self, element_source_t *sources, uint32_t count)
{
    for (element_source_t *source = sources; source < sources + count; source++) {
        if (!request_spend (self->request, (int64_t) source->count * S_SORT_WORK)
            || (source->count && !s_append (self, source)))
            return false;
        source->end = self->values.size;
    }
    if (self->capacity == 0)
        return true;
    self->items = mem_alloc (self->capacity * sizeof *self->items);
    if (!self->items)
        return request_fail (self->request, REDIS_OOM);
    for (uint32_t at = 0; at < count; at++)
        s_decode (self, &sources[at], at ? sources[at - 1].end : 0);
    return true;
}

void
elements_sort (elements_t *self, int (*compare) (const void *, const void *))
{
    if (self->count > 1)
        qsort (self->items, self->count, sizeof *self->items, compare);
}

int
element_compare_scores (const void *left, const void *right)
{
    const element_t *a = left, *b = right;
    int order = (a->score > b->score) - (a->score < b->score);
    return order ? order : bytes_compare (a->value, b->value);
}

int
element_compare_values (const void *left, const void *right)
{
    const element_t *a = left, *b = right;
    int order = bytes_compare (a->value, b->value);
    return order ? order : (a->value.data > b->value.data) - (a->value.data < b->value.data);
}

void
elements_clear (elements_t *self)
{
    if (self->items)
        mem_discard (self->items, self->capacity * sizeof *self->items);
    buf_discard (&self->values);
    *self = (elements_t) { .request = self->request };
}
