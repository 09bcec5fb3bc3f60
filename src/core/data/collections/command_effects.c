//  command_effects: describes the commands that have not described themselves; see effects.h.
//  SPDX-License-Identifier: MPL-2.0
#include "collection_impl.h"
#include "effects.h"
#include "job_list.h"
#include "owned_rows.h"
#include "stream.h"

static uint32_t
s_length_before (const collection_op_t *op)
{
    return op->stored.is_collection
               ? collection_count (bytes_of (op->stored.value.data, op->stored.value.size))
               : 0;
}

static void
s_add_words (effects_t *self, const bytes_t *words, uint32_t count)
{
    for (uint32_t at = 0; at < count; at++)
        effects_add (self, words[at]);
}

//  A pop would send the elements back to the client that repeats it.
static void
s_describe_list_pop (const collection_op_t *op, bool is_from_back)
{
    int64_t count = s_length_before (op) - op_length (op);
    effects_begin (op->effects, "LTRIM", 2);
    effects_add_number (op->effects, is_from_back ? 0 : count);
    effects_add_number (op->effects, is_from_back ? -1 - count : -1);
}

static void
s_describe_sorted_pop (const collection_op_t *op)
{
    effects_begin (op->effects, op->command->name, 1);
    effects_add_number (op->effects, s_length_before (op) - op_length (op));
}

static void
s_describe_random_pop (const collection_op_t *op)
{
    mp_reader_t members = mp_of (buf_bytes (op->reply));
    uint32_t count = 1;
    if (op->count)
        (void) mp_array (&members, &count);
    effects_begin (op->effects, "SREM", count);
    buf_add (&op->effects->commands, members.at, (size_t) (members.end - members.at));
}

//  Approximate trimming may differ between servers, so the resulting length is given.
static void
s_describe_trim (const collection_op_t *op)
{
    effects_begin (op->effects, "XTRIM", 2);
    effects_add (op->effects, bytes_str ("MAXLEN"));
    effects_add_number (op->effects, op_length (op));
}

static void
s_describe_new_entry (const collection_op_t *op)
{
    uint32_t first_field = stream_id_position (op->args, op->count) + 1;
    effects_begin (op->effects, "XADD", 1 + op->count - first_field);
    buf_add (&op->effects->commands, op->reply->data, op->reply->size); // The ID
    s_add_words (op->effects, op->args + first_field, op->count - first_field);
    if (op_length (op) <= s_length_before (op))
        s_describe_trim (op);
}

bool
effects_finish (const collection_op_t *op)
{
    const collection_command_t *command = op->command;
    if (command == &collection_commands[COLLECTION_UNPACK] || op->is_converted)
        return false;
    if (op->effects->count || command == &owned_rows_command) // An OWN may have no rows
        return !op->effects->commands.failed;
    if (command == &job_commands[JOB_POP_DUE] || command == &job_commands[JOB_POP_DEAD]
        || command->function == list_pop)
        s_describe_list_pop (op, command == &collection_commands[COLLECTION_RPOP]);
    else if (command->function == zset_pop)
        s_describe_sorted_pop (op);
    else if (command->function == set_pop)
        s_describe_random_pop (op);
    else if (command->function == stream_trim)
        s_describe_trim (op);
    else if (command->function == stream_add)
        s_describe_new_entry (op);
    else if (command->name) {
        effects_begin (op->effects, command->name, op->count);
        s_add_words (op->effects, op->args, op->count);
    }
    return op->effects->count && !op->effects->commands.failed;
}
