//  collection: see collection.h.
//  SPDX-License-Identifier: MPL-2.0
#include "base/fault_rules.h"
#include "collection_impl.h"
#include "protocol/command_name.h"
#include "effects.h"
#include "data/tree/garbage.h"
#include "owned_rows.h"
#include "unswept_hash.h"
#include "string_commands.h"

#define S_FREED_AT_ONCE 8 // Nodes that a command frees itself
#define S_SAMPLES 16      // Elements from which USAGE estimates
#define S_ENTRY_BYTES 40  // Overhead of an entry and its slot in the index

const collection_command_t collection_commands[COLLECTION_COMMANDS] = {
#define COLLECTION_COMMAND(name, function, variant, type, arity, access, shape, event)                       \
    { #name, sizeof #name - 1, function,      variant, COLLECTION_##type,                                    \
      arity, ACCESS_##access,  SHAPE_##shape, event },
#include "protocol/collection_command.def"
#undef COLLECTION_COMMAND
};

const collection_command_t *
collection_find (bytes_t name)
{
    collection_command_id_t id = command_name_find (name);
    return id == COLLECTION_COMMANDS ? NULL : &collection_commands[id];
}

//  Reads the name, and leaves the reader at the first of *count_p arguments.
static const collection_command_t *
s_read_command (value_t words, mp_reader_t *reader, uint32_t *count_p)
{
    collection_command_id_t id = command_name_read (words, reader, count_p);
    return id == COLLECTION_COMMANDS ? NULL : &collection_commands[id];
}

const collection_command_t *
collection_command_of (value_t words)
{
    mp_reader_t reader;
    uint32_t count;
    return s_read_command (words, &reader, &count);
}

bool
collection_may_lose_elements (unsigned op, value_t value)
{
    const collection_command_t *command = op == OP_UPDATE ? collection_command_of (value) : NULL;
    if (command)
        return command->access & ACCESS_REMOVES;
    if (op == OP_EXPIRE || op == OP_PEXPIRE)
        return value.kind != VALUE_INT || value.integer <= 0;
    return op_has_trait (op, TRAIT_EMPTIES);
}

//  Celery pops a job, and then stores it in this hash through another connection. If that is refused, the
//  worker exits and the job is lost. Applications may put a prefix before the name.
#define S_CELERY_JOBS "unacked"

bool
collection_keeps_job (const collection_command_t *command, bytes_t key)
{
    size_t size = sizeof S_CELERY_JOBS - 1;
    return command == &collection_commands[COLLECTION_HSET] && key.size >= size
           && bytes_is (bytes_after (key, key.size - size), S_CELERY_JOBS);
}

bool
collection_takes_job (const collection_command_t *command)
{
    switch (command ? command - collection_commands : -1) {
        case COLLECTION_LPOP:
        case COLLECTION_RPOP:
        case COLLECTION_LREM:
        case COLLECTION_SPOP:
        case COLLECTION_SREM:
        case COLLECTION_ZPOPMIN:
        case COLLECTION_ZPOPMAX:
        case COLLECTION_ZREM:
        case COLLECTION_XREADGROUP:
        case COLLECTION_XACK:
            return true;
        default:
            return false;
    }
}

static void
s_read_pinned (collection_op_t *op, mp_reader_t *reader)
{
    mp_reader_t rest = *reader;
    if (op_has (op, VARIANT_PINNED) && op->count >= 2 && mp_uint (&rest, &op->pinned.wall)
        && mp_uint (&rest, &op->pinned.value_max)) {
        op->count -= 2;
        *reader = rest;
    } else
        op->pinned = (collection_inputs_t) { 0, 0 };
}

bool
collection_decode (collection_op_t *op, value_t words, buf_t *scratch)
{
    mp_reader_t reader;
    op->status = ZGRID_OK;
    op->command = s_read_command (words, &reader, &op->count);
    if (!op->command)
        return op_reject (op,
                          "the value must be an array that starts with a supported command, such as RPUSH");
    s_read_pinned (op, &reader);
    int arity = op->command->arity;
    if (arity < 0 ? op->count < (uint32_t) -arity - 2 : op->count != (uint32_t) arity - 2)
        return op_reject (op, "wrong number of arguments");
    buf_reset (scratch);
    if (!buf_reserve (scratch, op->count * sizeof (bytes_t)) || (op->count && !scratch->data)) {
        op->status = ZGRID_NOMEM;
        op->refusal = REFUSAL_NONE;
        op->error = "out of memory";
        return false;
    }
    bytes_t *args = (bytes_t *) (void *) scratch->data;
    for (uint32_t at = 0; at < op->count; at++)
        if (!mp_bytes (&reader, &args[at]))
            return op_reject (op, "every argument must be bin or str, including numbers");
    op->args = args;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Types

const char *
collection_type_name (collection_type_t type)
{
    static const char *const names[] = { "string", "hash", "list", "set", "zset", "stream" };
    return names[type <= COLLECTION_STREAM ? type : COLLECTION_NONE];
}

collection_type_t
collection_type_of (bytes_t head)
{
    //  A head with a damaged type must remain a collection, so that commands report the damage.
    return head_type (head) == COLLECTION_NONE ? COLLECTION_HASH : head_type (head);
}

uint32_t
collection_count (bytes_t head)
{
    if (head_type (head) == COLLECTION_NONE)
        return 0;
    uint32_t items = bytes_load4 (head.data + HEAD_COUNT), stale = 0;
    if (head.data[HEAD_FLAGS] & HEAD_GROUPS && head_type (head) == COLLECTION_STREAM) {
        uint32_t others = bytes_load4 (head.data + HEAD_GROUP_ITEMS);
        return others < items ? items - others : 0;
    }
    if (head_type (head) != COLLECTION_ZSET)
        return items;
    if (head_fixed_size (head) == HEAD_INDEX_SIZE && head.size >= HEAD_INDEX_SIZE)
        stale = bytes_load4 (head.data + HEAD_STALE);
    return stale < items ? (items - stale) / 2 : 0; // Each member also has an index item
}

//  ------------------------------------------------------------------------------------------------
//  Executing

//  Every route to a collection passes here, even that of a script's sandbox, which has a copy of the head.
//  Commands for other types fail anyway.
static bool
s_would_change_owned_table (const collection_op_t *op)
{
    const collection_command_t *command = op->command;
    return command->access != ACCESS_READS && op->stored.is_collection
           && head_is_owned (bytes_of (op->stored.value.data, op->stored.value.size))
           && (command->type == COLLECTION_HASH || command->type == COLLECTION_NONE)
           && command != &owned_rows_command && !LEFT_OUT (own_protected);
}

static bool
s_may_be_empty (const pages_t *pages)
{
    return pages_type (pages) == COLLECTION_STREAM
           || (head_is_owned (bytes_of (pages_head (pages), pages->root)) && !LEFT_OUT (own_empty));
}

static void
s_run_command (collection_op_t *op)
{
    static const struct {
        unsigned status;
        refusal_t refusal;
        const char *error;
    } failures[] = {
        [PAGES_NO_MEMORY] = { ZGRID_NOMEM, REFUSAL_NONE, "out of memory" },
        [PAGES_TOO_LARGE] = { ZGRID_TOOBIG, REFUSAL_COLLECTION_VALUE_MAX,
                              "the command changes too much of a collection at once; split it up, "
                              "or raise limits.value_max" },
        [PAGES_EXHAUSTED] = { ZGRID_TOOBIG, REFUSAL_NONE,
                              "the collection cannot grow any further; continue in a new key" },
        [PAGES_DAMAGED] = { ZGRID_MISMATCH, REFUSAL_NONE,
                            "the collection is damaged; delete the key or restore a backup" }
    };
    pages_t *pages = op->pages;
    op->error = NULL;
    op->created_consumer = op->is_mere_attempt = false;
    if (s_would_change_owned_table (op))
        op_refuse (op, REFUSAL_OWNED_TABLE, NULL);
    else
        op->command->function (op);
    op->has_garbage = pages->garbage.size != 0;
    if (op_is_sound (op) && pages->garbage.size)
        garbage_settle (pages, S_FREED_AT_ONCE);
    if (op->reply->failed || pages->garbage.failed)
        pages_fail (pages, PAGES_NO_MEMORY);
    if (pages->status != PAGES_OK) {
        op->status = failures[pages->status].status;
        op->refusal = failures[pages->status].refusal;
        op->error = failures[pages->status].error;
    }
    op->changed = op->status == ZGRID_OK && pages->changed;
    op->emptied = op->changed && tree_count (pages) == 0 && !s_may_be_empty (pages);
}

void
collection_execute (collection_op_t *op)
{
    op->status = ZGRID_OK;
    if (op->effects) {
        buf_reset (&op->effects->commands);
        op->effects->count = 0;
    }
    pages_close (op->pages);
    collection_type_t wanted = op->command->type;
    op->is_converted = op->stored.is_unswept_hash && (wanted == COLLECTION_HASH || wanted == COLLECTION_NONE);
    if (op->is_converted)
        unswept_hash_open (op);
    s_run_command (op);
}

void
collection_continue (collection_op_t *op)
{
    op->status = ZGRID_OK;
    op->is_converted = true;
    op->pages->changed = false;
    s_run_command (op);
}

bool
collection_pin (value_t words, value_t result, collection_inputs_t inputs, buf_t *pinned)
{
    mp_reader_t args;
    uint32_t arg_count;
    const collection_command_t *command = s_read_command (words, &args, &arg_count);
    if (command && command->variant & VARIANT_PINNED) {
        wire_add_array (pinned, 3 + arg_count);
        wire_add_text (pinned, command->name);
        wire_add_uint (pinned, inputs.wall);
        wire_add_uint (pinned, inputs.value_max);
        buf_add (pinned, args.at, (size_t) (args.end - args.at));
        return true;
    }
    if (command == &collection_commands[COLLECTION_SPOP]) {
        mp_reader_t members = mp_of (result.bytes);
        uint32_t count = 1;
        bool many = result.kind == VALUE_TREE && mp_array (&members, &count);
        wire_add_array (pinned, 1 + count);
        wire_add_text (pinned, "SREM");
        if (many)
            buf_add (pinned, members.at, (size_t) (members.end - members.at));
        else
            wire_add_bytes (pinned, result.bytes);
        return true;
    }
    if (command != &collection_commands[COLLECTION_XADD])
        return false;
    collection_op_t op = { .count = 0 };
    buf_t scratch = BUF_INIT;
    if (collection_decode (&op, words, &scratch) && op.args) {
        uint32_t id = stream_id_position (op.args, op.count);
        wire_add_array (pinned, 1 + op.count);
        wire_add_text (pinned, "XADD");
        for (uint32_t at = 0; at < op.count; at++)
            wire_add_bytes (pinned, at == id ? result.bytes : op.args[at]);
    } else
        pinned->failed = true;
    buf_clear (&scratch);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Commands for all types

void
collection_length (collection_op_t *op)
{
    if (op_open (op))
        wire_add_uint (op->reply, op_length (op));
}

uint64_t
collection_estimate_bytes (pages_t *pages)
{
    tree_cursor_t cursor;
    tree_item_t item;
    uint64_t count = tree_count (pages), samples = count < S_SAMPLES ? count : S_SAMPLES, bytes = 0;
    for (uint64_t at = 0; at < samples; at++)
        if (tree_read_rank (&cursor, pages, (uint32_t) ((2 * at + 1) * count / (2 * samples)), &item))
            bytes += pages->width + 1 + item.payload.size + tree_read_note (&cursor).size;
    bytes = samples ? bytes / samples * count : 0;
    return pages->key.size + pages->root + bytes + (1 + bytes / PAGE_SIZE_MAX) * S_ENTRY_BYTES;
}

void
collection_usage (collection_op_t *op)
{
    if (op_open (op))
        wire_add_uint (op->reply, collection_estimate_bytes (op->pages));
}

void
collection_is_queue (collection_op_t *op)
{
    if (op_open (op))
        wire_add_uint (op->reply, (pages_head (op->pages)[HEAD_FLAGS] & HEAD_QUEUE) != 0);
}
