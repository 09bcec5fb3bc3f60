//  exec_guards: the records that decide whether an EXEC may run at all: HELD, OUTCOME and CLAIM. All these
//  functions return false after replying.
//  SPDX-License-Identifier: MPL-2.0
#ifndef EXEC_GUARDS_H_INCLUDED
#define EXEC_GUARDS_H_INCLUDED

#include "exec_room.h"

static inline bool
op_is_guard (unsigned op)
{
    return op == OP_HELD || op == OP_OUTCOME || op == OP_CLAIM;
}

//  Checks the guards among the records. It may add log entries, so no write set may be open.
bool
exec_check_guards (op_context_t *call, const exec_item_t *records, uint32_t count);

//  op_outcome.c: checks that the session of the call's OUTCOME can take its result.
bool
call_check_outcome (op_context_t *call);

//  Reserves memory for the results, because they are stored when the write set can no longer be rolled back.
bool
call_reserve_outcomes (op_context_t *call, const exec_item_t *records, uint32_t count);

#endif
