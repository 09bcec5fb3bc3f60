//  watch_notes: see watch_notes.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_notes.h"

#include "storage/feeds/replica_history.h"
#include "data/collections/effects.h"
#include "storage/commit/write_set.h"
#include "command_buffers.h"

#define S_KEEP (256U << 10) // Buffer size that is kept between notes

bool
watch_notes_are_wanted (op_context_t *call, bytes_t map)
{
    return replica_history (call->storage, call->partition, map) != NULL;
}

bool
watch_notes_reserve (op_context_t *call, size_t size)
{
    if (!call->grouped || !primary_logs_writes (&call->partition->primary))
        return true;
    if (!call->logs_values || call->group_bytes + size > call->storage->config.value_max)
        return false;
    call->group_bytes += size;
    call->has_logged_value = true;
    return true;
}

static void
s_begin (buf_t *out, const char *type, uint32_t fields)
{
    buf_trim (out, S_KEEP);
    buf_reset (out);
    buf_add (out, type, strlen (type) + 1);
    wire_add_map (out, fields);
}

static void
s_add_flag (buf_t *out, const char *name, bool is_set)
{
    enum { S_FALSE = 0xc2, S_TRUE = 0xc3 }; // MessagePack
    wire_add_text (out, name);
    buf_add (out, &(uint8_t) { is_set ? S_TRUE : S_FALSE }, 1);
}

static void
s_attach (op_context_t *call, bytes_t map, bytes_t key)
{
    storage_t *storage = call->storage;
    const buf_t *text = &storage->commands->note_text;
    if (text->failed || text->size > storage->config.value_max / 2
        || !watch_notes_reserve (call, LOG_ENTRY_CHANGE_HEAD + map.size + key.size + text->size))
        return;
    storage->commands->note = (change_t) { CHANGE_NOTE, .watched = true, .map = map, .key = key,
                                           .value = buf_bytes (text) };
    call->note = &storage->commands->note;
}

static bool
s_is_increment (const collection_command_t *command)
{
    return command == &collection_commands[COLLECTION_HINCRBY]
           || command == &collection_commands[COLLECTION_HINCRBYFLOAT];
}

void
watch_note_collection (op_context_t *call, const collection_op_t *op)
{
    const entry_t *entry = call->place.entry;
    const effects_t *effects = op && op->command ? op->effects : NULL;
    buf_t *out = &call->storage->commands->note_text;
    if (!watch_notes_are_wanted (call, call->request->map)
        || (op && op->command && !(effects && effects_finish (op))))
        return;
    bytes_t head = op ? bytes_of (pages_head (op->pages), op->pages->root) : entry_value (entry);
    const char *type = collection_type_name (collection_type_of (head));
    //  A load would push everything else out of the history, so followers read the table when it has ended.
    bool is_load = head_is_loading (head)
                   || (entry && entry_is_collection (entry) && head_is_loading (entry_value (entry)));
    bool has_result = effects && s_is_increment (op->command);
    s_begin (out, type, 3 + 2 * head_is_owned (head) + !is_load + has_result);
    wire_add_text (out, "type");
    wire_add_text (out, type);
    wire_add_named_uint (out, "previous", entry ? entry_version (entry) : 0);
    s_add_flag (out, "queue", head_is_queue (head));
    if (head_is_owned (head)) {
        s_add_flag (out, "owned", true);
        s_add_flag (out, "loading", head_is_loading (head));
    }
    if (!is_load) {
        wire_add_text (out, "commands");
        wire_add_array (out, effects ? effects->count : 0);
        if (effects)
            buf_add (out, effects->commands.data, effects->commands.size);
    }
    if (has_result) {
        wire_add_text (out, "result");
        buf_add (out, op->reply->data, op->reply->size);
    }
    buf_trim (&call->storage->commands->effects.commands, S_KEEP);
    s_attach (call, call->request->map, call->request->key);
}

static void
s_begin_lease (buf_t *out, bytes_t lease_key, uint32_t fields)
{
    char receipt[LEASE_RECEIPT_DIGITS];
    lease_print_receipt (bytes_load8 (lease_key.data + PAGES_TAG_SIZE), receipt);
    s_begin (out, "", 1 + fields);
    wire_add_text (out, "receipt");
    wire_add_str (out, bytes_of (receipt, sizeof receipt));
}

void
watch_note_encode_lease (buf_t *out, bytes_t lease_key, const job_lease_t *lease, uint64_t taken)
{
    s_begin_lease (out, lease_key, 3U + (lease->expires_at != 0) + (taken != 0));
    if (lease->expires_at)
        wire_add_named_uint (out, "expires_at", lease->expires_at);
    if (taken)
        wire_add_named_uint (out, "taken", taken);
    wire_add_text (out, "command");
    wire_add_text (out, collection_commands[lease->command].name);
    s_add_flag (out, "queue", lease->is_queue);
    wire_add_text (out, "jobs");
    wire_add_array (out, lease_count (*lease));
    lease_encode_elements (lease, out);
}

//  The log entry holds the job already, so it has no room for a second copy of a very large one.
void
watch_note_lease (op_context_t *call, const lease_address_t *address, const job_lease_t *lease, bool begins)
{
    bytes_t map = companion_owner (address->request.map);
    buf_t *out = &call->storage->commands->note_text;
    if (!watch_notes_are_wanted (call, map))
        return;
    if (begins && lease->element.size <= call->storage->config.value_max / 4)
        watch_note_encode_lease (out, address->request.key, lease,
                                 call->place.entry ? lease_version (call->storage, call->place.entry) : 0);
    else {
        s_begin_lease (out, address->request.key, 1);
        s_add_flag (out, begins ? "oversized" : "ended", true);
    }
    s_attach (call, map, lease->queue);
}

//  ------------------------------------------------------------------------------------------------
//  Edits

change_kind_t
watch_encode_deadline (op_context_t *call, uint64_t *base_p, bytes_t *value_p)
{
    bytes_t value = entry_value (call->place.entry);
    //  A learner may lack the entry, because a chunk omits what is newer than the snapshot (replication 9)
    bool is_for_learner = !LEFT_OUT (log_whole) && replica_snapshot_running (call->partition);
    bool is_edit = !is_for_learner && !call->type;
    bytes_t logged = is_edit ? bytes_of (base_p, sizeof *base_p) : value;
    if (!is_for_learner && !(call->watched && watch_notes_reserve (call, logged.size)))
        return CHANGE_DEADLINE;
    *base_p = entry_version (call->place.entry);
    *value_p = logged;
    call->change = CHANGE_PUT; // The history gets the whole value either way
    uint64_t seq = call->partition->sequence + !(call->grouped && call->group_version);
    if (is_edit)
        replica_count_edit (call->storage, call->partition, seq, value.size);
    return is_edit ? CHANGE_DEADLINE : CHANGE_PUT;
}

bytes_t
watch_recorded_value (op_context_t *call, const call_value_t *value)
{
    storage_t *storage = call->storage;
    bytes_t whole = entry_value (call->place.entry);
    if (value->is_string_patch && call->watched
        && storage->write_set->notices.size + whole.size <= replica_patched_bytes_max (storage)) {
        call->change = CHANGE_PUT;
        replica_count_edit (storage, call->partition, call->partition->sequence, whole.size);
    }
    return call->change == CHANGE_STRING_PATCH ? value->first : whole;
}
