//  op_collection: lets other operations run commands on a collection.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_COLLECTION_H_INCLUDED
#define OP_COLLECTION_H_INCLUDED

#include "calls/op_context.h"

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
