//  collection_call: see collection_call.h.
//  SPDX-License-Identifier: MPL-2.0
#include "collection_call.h"

#include "storage/commit/min_sync.h"
#include "storage/companions/companions.h"
#include "storage/limits/storage_maps.h"
#include "storage/maps/accepted_sizes.h"
#include "monitoring/statistics/stats.h"
#include "command_buffers.h"
#include "watch_notes.h"

#define S_REPLY_SLACK 65536 // A reply may exceed limits.value_max by this much, so that any element fits

void
call_prepare_draft (op_context_t *call, collection_op_t *op, tree_draft_t *draft)
{
    storage_t *storage = call->storage;
    entry_t *entry = call->place.entry;
    draft_begin (draft, storage, call->partition, call->request->map, call_next_version (call));
    op->pages = &draft->pages;
    op->key = call->request->key;
    op->stored = (collection_key_t) { .exists = entry != NULL,
                                      .is_collection = entry && entry_is_collection (entry) };
    if (entry)
        op->stored.value = draft_view (entry);
    op->stored.is_unswept_hash = !op->stored.is_collection && call_type (call) == COLLECTION_HASH;
    op->wall = call_as_of (call).wall;
    op->random = &storage->random;
    op->value_max = storage->config.value_max;
    op->reply_max = accepted_value_max (storage) + S_REPLY_SLACK;
    if (call->request->op == OP_QUERY) // A write is repeated at the primary, where its reply has to fit too
        op->reply_max += storage->sandbox.reply_slack;
    //  XINFO STREAM returns two entries, which may both be from before limits.value_max was lowered.
    if (storage->largest_accepted > op->value_max && op->command == &collection_commands[COLLECTION_XINFO])
        op->reply_max += storage->largest_accepted;
    op->omits_elements = false;
    op->is_read_only = op->command == &collection_commands[COLLECTION_XREADY]
                       && (call->storage->logs.halt
                           || !min_sync_is_met (call->storage, call->partition, call->request->map));
    bool is_watched = call->request->op != OP_QUERY && watch_notes_are_wanted (call, call->request->map);
    op->effects = is_watched ? &storage->commands->effects : NULL;
}

void
call_prepare_command (op_context_t *call, collection_op_t *op)
{
    op->reply = &call->storage->commands->result;
    buf_trim (op->reply, COMMAND_BUFFER_KEEP);
    call_prepare_draft (call, op, &call->storage->companions->draft);
    if (call->request->value.kind == VALUE_TREE) // This draft is stored or discarded during the request
        op->pages->source.lasting = call->request->value.bytes;
}

//  A script that lacks a node will be repeated. Until then it continues as if the collection were empty, to
//  find out what else it lacks.
void
call_try_command (op_context_t *call, collection_op_t *op)
{
    call_prepare_command (call, op);
    command_execute (op);
    if (!call->storage->companions->draft.lacks)
        return;
    op->stored = (collection_key_t) { .exists = false };
    command_execute (op);
    op->changed = false;
}

bool
call_refuse_command (op_context_t *call, const collection_op_t *op)
{
    stats_t *stats = call->storage->stats;
    stats->malformed += op->status == ZGRID_MALFORMED;
    stats->nomem += op->status == ZGRID_NOMEM;
    stats->toobig += op->status == ZGRID_TOOBIG;
    stats->damaged += op->pages && op->pages->status == PAGES_DAMAGED;
    if (op->status == ZGRID_NOMEM)
        call_note_no_memory (call);
    return call_refuse_with (call, op->status, op->refusal, op->error);
}

bool
call_run_command (op_context_t *call, collection_op_t *op)
{
    call_try_command (call, op);
    return op->status == ZGRID_OK || call_refuse_command (call, op);
}

bool
call_commit_command (op_context_t *call, const collection_op_t *op, uint64_t deadline, uint64_t *version_p)
{
    if (!op->changed)
        return true;
    tree_draft_t *draft = op->pages->source.arg;
    const tree_page_t *head = draft->pages.head;
    uint64_t version = call_next_version (call);
    draft_change_t logged;
    draft_describe (draft, head, version, &logged);
    uint64_t bytes = draft_log_size (draft, version) + draft_head_log_size (draft, version);
    if (!call_count_change (call, "change", bytes, DRAFT_LOG_SLACK))
        return false;
    if (op->emptied)
        return call_erase (call, draft, version_p);
    const call_value_t value = { .first = bytes_of (head->view.data, head->view.size),
                                 .type = pages_type (&draft->pages),
                                 .draft = draft,
                                 .patch = logged.is_patch ? &logged : NULL };
    //  Outside a group, nothing else keeps the note from making the log entry too large.
    bool may_note = !op->command || (op->effects && (call->grouped || bytes <= op->value_max / 4));
    if (may_note)
        watch_note_collection (call, op);
    bool is_stored = call_make_store (call) && call_put (call, &value, deadline, version_p);
    call->note = NULL;
    return is_stored;
}
