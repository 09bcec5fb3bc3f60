//  commit_parts: see commit_parts.h.
//  SPDX-License-Identifier: MPL-2.0
#include "commit_parts.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/timer_heap.h"
#include "protocol/status.h"
#include "protocol/slot.h"

#define S_EXPECTED_PARTS 64
#define S_RELEASE_BYTES (2 << 20)
#define S_SLICE_ITEMS 2048 // A primary needs a few milliseconds for this many conditions and records

typedef struct {
    commit_parts_t *parts;
    const commit_request_t *request;
    uint32_t partitions;
    struct {
        uint32_t first, last; // Numbers of parts, plus 1
    } * by_partition;
} divider_t;

static bool
s_has_room (const divider_t *self, const commit_part_t *part, uint64_t cost)
{
    return !self->request->slice_bytes
           || (part->conditions_count + part->records_count < S_SLICE_ITEMS
               && part->cost + cost <= self->request->slice_bytes);
}

//  Returns the part for a partition's next condition or record, or NULL if out of memory.
static commit_part_t *
s_part_for (divider_t *self, uint32_t partition, uint64_t cost)
{
    commit_parts_t *parts = self->parts;
    uint32_t last = self->by_partition[partition].last;
    if (!last || !s_has_room (self, &parts->items[last - 1], cost)) {
        uint32_t slice = last ? parts->items[last - 1].slice + 1 : self->request->slice_bytes != 0;
        if (parts->count == COMMIT_PARTS_MAX
            || !mem_reserve (&parts->items, &parts->capacity, parts->count, sizeof *parts->items))
            return NULL;
        parts->items[parts->count] = (commit_part_t) { .partition = partition,
                                                       .slice = slice,
                                                       .number = parts->count };
        last = self->by_partition[partition].last = ++parts->count;
        if (slice <= 1)
            self->by_partition[partition].first = last;
    }
    parts->items[last - 1].cost += cost;
    return &parts->items[last - 1];
}

static uint32_t
s_partition (const divider_t *self, bytes_t key)
{
    return slot_partition (slot_of_key (key), self->partitions);
}

static bool
s_add_condition (divider_t *self, mp_reader_t *reader)
{
    const uint8_t *start = reader->at;
    bytes_t map, key;
    if (!intent_next_condition (reader, &map, &key))
        return false;
    size_t size = (size_t) (reader->at - start);
    commit_part_t *part = s_part_for (self, s_partition (self, key), size);
    if (!part)
        return false;
    buf_add (&part->conditions, start, size);
    part->conditions_count++;
    return !part->conditions.failed;
}

//  The first slice removes the reservation, because the others would conflict with it.
static bool
s_add_takeover (divider_t *self, const request_t *record)
{
    uint32_t partition = s_partition (self, record->key), first = self->by_partition[partition].first;
    commit_part_t *part = first ? &self->parts->items[first - 1] : s_part_for (self, partition, 0);
    if (!part)
        return false;
    buf_add (&part->takeover, record->raw.data, record->raw.size);
    self->parts->takes_over = true;
    return !part->takeover.failed;
}

static bool
s_add_record (divider_t *self, mp_reader_t *reader)
{
    commit_parts_t *parts = self->parts;
    request_t record;
    if (wire_next_request (reader, &record) != WIRE_RECORD)
        return false;
    if (intent_ends_reservation (&record))
        return s_add_takeover (self, &record);
    bytes_t costs = self->request->costs;
    size_t offset = parts->records * sizeof (uint32_t);
    uint64_t cost = record.raw.size + (offset < costs.size ? bytes_load4 (costs.data + offset) : 0);
    commit_part_t *part = s_part_for (self, s_partition (self, record.key), cost);
    if (!part)
        return false;
    buf_add (&part->records, record.raw.data, record.raw.size);
    part->records_count++;
    parts->writes = parts->writes || op_info (record.op)->writes;
    parts->pins_lock = parts->pins_lock || record.op == OP_HELD;
    parts->publishes = parts->publishes || record.op == OP_SEQUENCE;
    parts->places[parts->records++] = part->number;
    return !part->records.failed;
}

static int
s_compare (const void *left, const void *right)
{
    const commit_part_t *a = left, *b = right;
    return a->partition != b->partition ? (int) a->partition - (int) b->partition
                                        : (int) a->slice - (int) b->slice;
}

static bool
s_sort (commit_parts_t *self)
{
    uint32_t *indexes = mem_alloc (self->count * sizeof *indexes);
    if (!indexes)
        return false;
    qsort (self->items, self->count, sizeof *self->items, s_compare);
    for (uint32_t at = 0; at < self->count; at++)
        indexes[self->items[at].number] = at;
    for (uint32_t at = 0; at < self->records; at++)
        self->places[at] = indexes[self->places[at]];
    mem_free (indexes);
    return true;
}

static bool
s_add_list (divider_t *self, const intent_list_t *list, bool (*add) (divider_t *, mp_reader_t *))
{
    mp_reader_t reader = mp_of (list->bytes);
    const uint8_t *released = reader.at;
    for (uint32_t at = 0; at < list->count; at++) {
        if (!add (self, &reader))
            return false;
        if (self->request->is_consumed && reader.at - released > S_RELEASE_BYTES) {
            mem_release ((void *) (uintptr_t) released, (size_t) (reader.at - released));
            released = reader.at;
        }
    }
    return true;
}

bool
commit_parts_divide (commit_parts_t *self, const commit_request_t *request, uint32_t partitions)
{
    divider_t divider = { self, request, partitions,
                          mem_alloc_zero (partitions, sizeof *divider.by_partition) };
    //  A small transaction usually has a part for each key. Growing the array would copy it several times.
    self->capacity = (uint32_t) sooner (sooner (request->records.count + 1, partitions), S_EXPECTED_PARTS);
    self->items = mem_alloc (self->capacity * sizeof *self->items);
    self->places = mem_alloc ((request->records.count + 1) * sizeof *self->places);
    bool ok = divider.by_partition && self->items && self->places
              && s_add_list (&divider, &request->conditions, s_add_condition)
              && s_add_list (&divider, &request->records, s_add_record);
    mem_free (divider.by_partition);
    return ok && self->count && s_sort (self);
}

void
commit_parts_clear (commit_parts_t *self)
{
    for (uint32_t at = 0; at < self->count; at++) {
        commit_part_t *part = &self->items[at];
        buf_clear (&part->conditions);
        buf_clear (&part->records);
        buf_clear (&part->takeover);
        buf_clear (&part->replies);
        buf_clear (&part->probes);
    }
    mem_free (self->items);
    mem_free (self->places);
}

bool
commit_parts_lack_replies (const commit_parts_t *self)
{
    for (const commit_part_t *part = self->items; part < self->items + self->count; part++)
        if (part->records_count && part->replies.size == 0)
            return true;
    return false;
}

void
commit_parts_merge_replies (commit_parts_t *self, buf_t *out)
{
    for (uint32_t at = 0; at < self->count; at++)
        self->items[at].reader = mp_of (buf_bytes (&self->items[at].replies));
    wire_add_array (out, self->records);
    for (uint32_t at = 0; at < self->records; at++) {
        mp_reader_t *reader = &self->items[self->places[at]].reader;
        const uint8_t *begin = reader->at;
        if (mp_skip (reader))
            buf_add (out, begin, (size_t) (reader->at - begin));
        else
            wire_reply (out, at + 1, ZGRID_MAYBE, value_nil (), 0, NULL);
    }
}
