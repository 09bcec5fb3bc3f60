//  op_collection: lets other operations run commands on a collection.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_COLLECTION_H_INCLUDED
#define OP_COLLECTION_H_INCLUDED

#include "calls/op_context.h"

//  Functions that return bool return false after they have replied with an error.

//  Executes op->command with op->args on the call's place, without storing anything or replying. The result
//  is in op->reply until the next command.
void
call_try_command (op_context_t *call, collection_op_t *op);
//  The same, but replies if the command fails.
bool
call_run_command (op_context_t *call, collection_op_t *op);
//  Stores what a command has changed, without evicting anything. *version_p stays 0 if nothing has changed.
bool
call_commit_command (op_context_t *call, const collection_op_t *op, uint64_t deadline, uint64_t *version_p);

//  The steps of QUERY and UPDATE for a caller that has its own draft, and has set op->reply. The first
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

#endif
