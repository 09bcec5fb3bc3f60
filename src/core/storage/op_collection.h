//  op_collection: what other operations need to know of collections and leases.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_COLLECTION_H_INCLUDED
#define OP_COLLECTION_H_INCLUDED

#include "collection/collection.h"
#include "op_context.h"

//  op_collection.c. Functions that return bool return false after they have replied with an error.

//  The type of the entry at the call's place, as clients see it.
collection_type_t
call_type (const op_context_t *call);
//  Checks that the format level and the map allow collections.
bool
call_has_collections (op_context_t *call);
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
//  Answers a GET with the option `nodes`, for a collection.
void
call_export_collection (op_context_t *call, const meta_t *meta);

//  op_queue.c

//  Repeats the reply of the TAKE in log entry `seq`, which was not recorded because the lease has it.
void
lease_replay (op_context_t *call, uint64_t seq);
//  Returns the element of an expired lease to its queue, if that is possible now.
void
lease_end (storage_t *storage, bytes_t map, const entry_t *lease, uint64_t now);

#endif
