//  op_own: OWN, which creates and changes an owned table: a hash that is a kept entry (ADR 120).
//  SPDX-License-Identifier: MPL-2.0
#include "base/fault_rules.h"
#include "data/collections/owned_rows.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/intents.h"
#include "storage/commit/write_set.h"
#include "storage/limits/request_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/maps/cache_exemption.h"
#include "storage/writes/collection_call.h"
#include "op_keep.h"

//  Each function that returns bool returns false after replying.

static bool
s_read_request (op_context_t *call, owned_rows_t *rows)
{
    const options_t *options = &call->options;
    if (!owned_rows_decode (rows, call->request->value))
        return call_malformed (call,
                               "the value must be an array of fields, each followed by its value or nil");
    if (!(options->given & OPT_instance) || !(options->given & OPT_step) || !options->instance
        || !options->step)
        return call_malformed (call, "OWN needs the options instance and step, and neither may be 0");
    if (!(options->given & (OPT_reset | OPT_owner)))
        return call_malformed (call, "OWN needs the option reset to create a table, or owner to change one");
    rows->step = options->step;
    rows->is_loading = options->given & OPT_loading;
    return true;
}

static bool
s_check_sizes (op_context_t *call, const owned_rows_t *rows)
{
    if (rows->count > WIRE_OWN_ROWS_MAX || rows->bytes > WIRE_OWN_BYTES_MAX) {
        call->storage->stats->toobig++;
        return call_refuse (
            call, ZGRID_TOOBIG,
            "one commit of an owned table is limited to 10,000 rows and 8 MiB; load the rows in "
            "pieces");
    }
    return request_limits_allow_value (call, rows->largest)
           || call_exceeds_value_max (call, "value", rows->largest);
}

static bool
s_has_table (const op_context_t *call, const keeper_t *keeper)
{
    return keeper->has_entry && entry_is_owned_table (call->place.entry);
}

//  Answers a request that repeats the last one, or that a later one has overtaken.
static bool
s_check_step (op_context_t *call, const keeper_t *keeper, uint64_t step)
{
    uint64_t last = s_has_table (call, keeper)
                        ? owned_head_number (entry_value (call->place.entry), HEAD_STEP)
                        : 0;
    if (HOLDS (own_step, step > last))
        return true;
    if (step < last)
        return call_refuse (call, ZGRID_MISMATCH,
                            "the table has already seen a higher step; use a new step for each request");
    keep_answer (call, keeper, entry_version (call->place.entry));
    return false;
}

static bool
s_may_write (op_context_t *call, keeper_t *keeper)
{
    if (call->options.given & OPT_reset)
        return keep_choose_token (call, keeper);
    return keep_require_entry (call, keeper)
           && (s_has_table (call, keeper)
               || call_refuse (call, ZGRID_NOTFOUND, "the entry is not a table; send OWN with reset"));
}

//  Computes the new nodes without storing them.
static bool
s_draft (op_context_t *call, const keeper_t *keeper, owned_rows_t *rows)
{
    collection_op_t *op = &rows->op;
    rows->created = s_has_table (call, keeper)
                        ? owned_head_number (entry_value (call->place.entry), HEAD_CREATED)
                        : call_next_version (call);
    call_prepare_command (call, op);
    if (call->options.given & OPT_reset)
        op->stored = (collection_key_t) { .exists = false };
    command_execute (op);
    return op->status == ZGRID_OK || call_refuse_command (call, op);
}

static bool
s_make_room (op_context_t *call, const keeper_t *keeper, const owned_rows_t *rows)
{
    const tree_draft_t *draft = rows->op.pages->source.arg;
    call->frees = rows->only_removes && s_has_table (call, keeper);
    return call->frees || keep_make_room (call, draft->pages.head->view.size + draft_growth (draft));
}

//  The old collection is removed instead of being emptied, because a table's nodes need a separate ID.
static bool
s_remove_old_entry (op_context_t *call)
{
    call->command = OP_DEL;
    if (!call_remove (call, NULL))
        return false;
    call_turn_to (call, call->request);
    return true;
}

static void
s_commit (op_context_t *call, const keeper_t *keeper, const owned_rows_t *rows)
{
    bool replaces = call->options.given & OPT_reset && call->place.entry;
    uint64_t version = 0;
    if (replaces) // A local read must not find the key missing between the two changes
        call_lock_readers (call);
    write_set_begin (call);
    if (!replaces || s_remove_old_entry (call)) {
        call->command = LOG_CAUSE_KEEP;
        if (call_commit_command (call, &rows->op, 0, &version))
            keep_store_record (call, keeper, version);
    }
    write_set_end (call);
    if (replaces)
        intents_publish (call->storage, call->partition);
}

void
op_own (op_context_t *call)
{
    keeper_t keeper;
    owned_rows_t rows;
    if (!s_read_request (call, &rows) || !keep_identify (call, &keeper)
        || !s_check_step (call, &keeper, rows.step) || !s_may_write (call, &keeper)
        || !s_check_sizes (call, &rows))
        return;
    if (s_draft (call, &keeper, &rows) && s_make_room (call, &keeper, &rows)
        && keep_prepare_record (call, &keeper))
        s_commit (call, &keeper, &rows);
    pages_close (rows.op.pages);
}
