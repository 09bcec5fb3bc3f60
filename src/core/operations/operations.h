//  operations: the steps that handlers offer to each other and to storage/execute.c.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OPERATIONS_H_INCLUDED
#define OPERATIONS_H_INCLUDED

#include "calls/op_context.h"

//  op_key.c: calls the handler of the call's operation, unless it needs a string and finds a collection.
void
call_dispatch (op_context_t *call, op_fn *handler);

//  op_exec.c: checks that another map and key belong to the call's partition. False: replied.
bool
exec_check_place (op_context_t *call, const request_t *request);
//  Executes EXEC or PREVIEW, after call_admit.
void
exec_operation (op_context_t *call, op_fn *const handlers[OP_LIMIT]);

//  op_sequence.c: logs a change of a write set that concerns no entry. Returns false after replying.
bool
call_log_change (op_context_t *call, const change_t *change);

//  op_lock.c: executes LOCK and the related operations, after call_admit.
void
lock_operation (op_context_t *call, op_fn *handler);
//  Checks the call's HELD. Returns false after replying.
bool
call_check_holder (op_context_t *call);
//  Checks the option fence before the operation. False: replied, and it must not be executed.
bool
call_fence (op_context_t *call);
//  The same for the entry of another key of the partition.
bool
call_fence_key (op_context_t *call, bytes_t map, bytes_t key);

#endif
