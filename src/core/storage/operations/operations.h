//  operations: the steps that handlers offer to each other and to storage/execute.c.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OPERATIONS_H_INCLUDED
#define OPERATIONS_H_INCLUDED

#include "storage/budgets/room_verdict.h"
#include "storage/writes/op_context.h"

//  op_key.c: calls the handler of the call's operation, unless it needs a string and finds a collection.
void
call_dispatch (op_context_t *call, op_fn *handler);

//  True for a write that restarts the idle timer even if it changes nothing. A conditional one does not, or
//  clients that poll for a lock with `nx` would keep the entry of a dead holder from becoming idle.
static inline bool
write_counts_as_access (unsigned op, option_set_t given)
{
    bool is_conditional = (op == OP_PUT || op == OP_CAS || op == OP_DEL)
                          && given & (OPT_nx | OPT_ifversion | OPT_ifeq);
    return op_has_trait (op, TRAIT_ENTRY) && op_info (op)->writes && !is_conditional;
}

//  op_exec.c: checks that another map and key belong to the call's partition. False: replied.
bool
exec_check_place (op_context_t *call, const request_t *request);
//  Executes EXEC, PREVIEW or PROBE, after call_admit.
void
exec_operation (op_context_t *call, op_fn *const handlers[OP_LIMIT]);

//  The owners of the kept entries that a DESTROY has removed. Initialize with zeros.
typedef struct {
    buf_t records; // const lock_t *
    size_t room;   // What their removal needs in the log
} flushed_owners_t;

//  op_scan.c: executes and answers a DESTROY within a write set. The lock table cannot be rolled back, so it
//  only adds to `owners`.
void
call_destroy_in_group (op_context_t *call, flushed_owners_t *owners);
//  Removes those owners once the set has been published, while its log entry is still open.
void
call_forget_owners (op_context_t *call, const flushed_owners_t *owners);

//  op_sequence.c: logs a change of a write set that concerns no entry. Returns false after replying.
bool
call_log_change (op_context_t *call, const change_t *change);

//  op_lock.c: executes LOCK and the related operations, after call_admit.
void
lock_operation (op_context_t *call, op_fn *handler);
//  Checks that memory allows another name in the lock table. Returns false after replying.
bool
call_admit_lock_name (op_context_t *call, bytes_t map, bytes_t key);
//  Checks the call's HELD. Returns false after replying.
bool
call_check_holder (op_context_t *call);
//  Checks the option fence before the operation. False: replied, and it must not be executed.
bool
call_fence (op_context_t *call);
//  The same for the entry of another key of the partition.
bool
call_fence_key (op_context_t *call, bytes_t map, bytes_t key);

//  op_keep.c: counts an owner's KEEP as a renewal before it is admitted. An owner has one request in flight,
//  so its entry would otherwise lapse for as long as its new value is refused.
void
call_renew_by_keep (op_context_t *call);

//  exec_guards.c: the records that decide whether an EXEC may run at all: HELD, OUTCOME and CLAIM. All these
//  functions return false after replying.

//  Checks the guards among the records. It may add log entries, so no write set may be open.
bool
exec_check_guards (op_context_t *call, const exec_item_t *records, uint32_t count);

//  op_outcome.c: checks that the session of the call's OUTCOME can take its result.
bool
call_check_outcome (op_context_t *call);

//  Reserves memory for the results, because they are stored when the write set can no longer be rolled back.
bool
call_reserve_outcomes (op_context_t *call, const exec_item_t *records, uint32_t count);

//  op_probe.c: appends the last item of the reply to a PROBE. `items` has the conditions, and then the
//  records. Returns false after refusing the request.
[[nodiscard]] bool
probe_add_versions (op_context_t *call, const exec_item_t *items, uint32_t conditions, uint32_t records,
                    buf_t *replies);

//  exec_room.c: makes room for everything that a transaction will store, before any of it is executed.
//  Adds the estimated growth to *promise. Changes call->request.
room_verdict_t
exec_make_room (op_context_t *call, const exec_item_t *records, uint32_t count, bool is_slice,
                bool is_in_order, promise_t *promise);

//  op_collection.c: QUERY and UPDATE for a caller that has its own draft, and has set op->reply. The first
//  command runs on the call's place, and further ones on the draft. Storing needs the same place again.
bool
call_begin_draft (op_context_t *call, collection_op_t *op, tree_draft_t *draft);
bool
call_continue_draft (op_context_t *call, collection_op_t *op);
bool
call_store_draft (op_context_t *call, const collection_op_t *op);

//  Answers a GET with the option `nodes`, for a collection.
void
call_export_collection (op_context_t *call, const meta_t *meta);
//  The same with the call's status, for a string or a missing key that has leased jobs. A script can put a
//  list there and rename it. Returns false without replying if there are no such jobs.
bool
call_export_leased_jobs (op_context_t *call, uint64_t version, const meta_t *meta);

#endif
