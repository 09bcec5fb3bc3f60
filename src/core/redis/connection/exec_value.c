//  exec_value: see exec_value.h.
//  SPDX-License-Identifier: MPL-2.0
#include "exec_value.h"

#include <zgrid_error.h>

#include "data/collections/collection.h"
#include "protocol/slot.h"
#include "base/timer_heap.h"
#include "base/mem.h"
#include "route.h"

#define S_KEEP (64U << 10)

#define S_SEQUENCE_COST 128 // Its change in the log, and a usual reply
#define S_SLICE_BYTES (UINT64_C (512) << 10)

static void
s_place (exec_value_t *self, bytes_t key)
{
    uint32_t partition = slot_partition (slot_of_key (key), self->partitions) + 1;
    self->spread = self->spread || (self->partition && self->partition != partition);
    self->partition = partition;
}

void
exec_value_condition (exec_value_t *self, bytes_t map, bytes_t key, uint64_t version)
{
    intent_add_condition (&self->conditions, map, key, version);
    self->conditions_count++;
    s_place (self, key);
}

static void
s_note_worker (exec_value_t *self, unsigned op, bytes_t key, value_t words)
{
    const collection_command_t *command = op == OP_UPDATE ? collection_command_of (words) : NULL;
    self->takes_job |= collection_takes_job (command) || collection_keeps_job (command, key);
}

void
exec_value_record (exec_value_t *self, const grid_request_t *record)
{
    self->records_count++;
    wire_request (&self->records, self->records_count, record->op, record->map,
                  record->has_key ? &record->key : NULL, &record->value, record->options);
    s_place (self, record->key);
    s_note_worker (self, record->op, record->key, record->value);
    self->plain_puts += record->op == OP_PUT
                        && !(record->options && record->options->given & ~(OPT_ex | OPT_px));
}

void
exec_value_flush (exec_value_t *self, bytes_t map)
{
    exec_value_record (self,
                       &(grid_request_t) { OP_DESTROY, map, bytes_str (""), true, value_nil (), nullptr });
    self->has_flush = true;
}

void
exec_value_sequence (exec_value_t *self, bytes_t map, bytes_t key, bytes_t id)
{
    const value_t value = value_bytes (id);
    self->records_count++;
    wire_request (&self->records, COMMIT_SEQUENCE_ID, OP_SEQUENCE, map, &key, &value, NULL);
    exec_value_set_cost (self, S_SEQUENCE_COST);
    s_place (self, key);
}

void
exec_value_repeat (exec_value_t *self, const request_t *request)
{
    mp_reader_t reader = mp_of (request->raw);
    uint32_t parts;
    uint64_t id;
    if (!mp_array (&reader, &parts) || !mp_uint (&reader, &id))
        return;
    wire_add_array (&self->records, parts);
    wire_add_uint (&self->records, ++self->records_count);
    buf_add (&self->records, reader.at, (size_t) (reader.end - reader.at));
    s_place (self, request->key);
    s_note_worker (self, request->op, request->key, request->value);
}

void
exec_value_set_cost (exec_value_t *self, uint64_t bytes)
{
    for (size_t at = self->costs.size / sizeof (uint32_t) + 1; at <= self->records_count; at++) {
        uint32_t cost = at == self->records_count ? (uint32_t) sooner (bytes, UINT32_MAX) : 0;
        buf_add (&self->costs, &cost, sizeof cost);
    }
    self->records.failed = self->records.failed || self->costs.failed;
    self->total_cost += bytes;
    if (self->records.size > self->costed_size + self->largest_record)
        self->largest_record = self->records.size - self->costed_size;
    self->costed_size = self->records.size;
}

void
exec_value_take_over (exec_value_t *self, bytes_t key)
{
    wire_request (&self->takeovers, self->records_count + ++self->takeovers_count, OP_DEL, intent_map (),
                  &key, NULL, NULL);
}

bool
exec_value_slice (exec_value_t *self, uint64_t value_max)
{
    buf_add (&self->records, self->takeovers.data, self->takeovers.size);
    const commit_request_t request = {
        .conditions = { self->conditions_count, buf_bytes (&self->conditions) },
        .records = { self->records_count + self->takeovers_count, buf_bytes (&self->records) },
        .slice_bytes = sooner (S_SLICE_BYTES, value_max / 4 + 1),
        .costs = buf_bytes (&self->costs),
        .is_consumed = true
    };
    self->slices = mem_alloc_zero (1, sizeof *self->slices);
    bool sliced = self->slices && !self->conditions.failed && !self->records.failed && !self->takeovers.failed
                  && commit_parts_divide (self->slices, &request, self->partitions);
    buf_discard (&self->conditions);
    buf_discard (&self->records);
    self->records.failed = !sliced;
    return sliced;
}

unsigned
exec_value_obstacles (const exec_value_t *self)
{
    return (self->spread ? OBSTACLE_SEVERAL_PARTITIONS : 0U)
           | (self->records_count > EXEC_RECORDS_SMALL ? OBSTACLE_MANY_RECORDS : 0U)
           | (self->conditions_count > EXEC_RECORDS_SMALL ? OBSTACLE_MANY_CONDITIONS : 0U)
           | (self->has_oversize ? OBSTACLE_OVERSIZE : 0U) | (self->is_sliced ? OBSTACLE_SLICED : 0U)
           | (self->takeovers_count ? OBSTACLE_RESERVED : 0U) | (self->has_flush ? OBSTACLE_FLUSHES : 0U);
}

bool
exec_value_write (const exec_value_t *self, buf_t *out)
{
    wire_add_array (out, 2);
    wire_add_array (out, self->conditions_count);
    buf_add (out, self->conditions.data, self->conditions.size);
    wire_add_array (out, self->records_count);
    buf_add (out, self->records.data, self->records.size);
    return !out->failed && !self->conditions.failed && !self->records.failed;
}

void
exec_value_reset (exec_value_t *self)
{
    if (self->slices || self->takeovers.room
        || self->conditions.room + self->records.room + self->costs.room > S_KEEP)
        exec_value_clear (self);
    *self = (exec_value_t) { .partitions = self->partitions,
                             .conditions = self->conditions,
                             .records = self->records,
                             .costs = self->costs };
    buf_reset (&self->conditions);
    buf_reset (&self->records);
    buf_reset (&self->costs);
}

void
exec_value_clear (exec_value_t *self)
{
    buf_clear (&self->conditions);
    buf_clear (&self->records);
    buf_clear (&self->takeovers);
    buf_clear (&self->costs);
    if (self->slices)
        commit_parts_clear (self->slices);
    mem_free (self->slices);
    *self = (exec_value_t) { .partitions = self->partitions };
}

bool
exec_value_open (const reply_t *reply, uint32_t count, mp_reader_t *reader)
{
    uint32_t replies = 0;
    *reader = mp_of (reply->value.bytes);
    return reply->status == ZGRID_OK && reply->value.kind == VALUE_TREE && mp_array (reader, &replies)
           && replies >= count;
}

void
exec_value_next (mp_reader_t *reader, reply_t *reply)
{
    if (wire_next_reply (reader, reply) != WIRE_RECORD)
        *reply = (reply_t) { .status = ZGRID_MAYBE };
}
