//  job_move: see job_move.h.
//  SPDX-License-Identifier: MPL-2.0
#include "job_move.h"

#include "calls/collection_call.h"
#include "queue_mark.h"

static bool
s_change (op_context_t *call, const request_t *list, collection_op_t *op, collection_command_id_t event)
{
    uint64_t version;
    call_turn_to (call, list);
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + event);
    return call_run_command (call, op)
           && call_commit_command (call, op, queue_mark_apply (call, op, true), &version);
}

bool
job_move (op_context_t *call, const request_t *source, const request_t *queue, collection_op_t *pop,
          job_command_id_t push)
{
    if (!s_change (call, source, pop, COLLECTION_LPOP))
        return false;
    buf_t popped = *pop->reply; // The next command would overwrite it
    bytes_t jobs = buf_bytes (&popped);
    *pop->reply = (buf_t) BUF_INIT;
    collection_op_t op = { .command = &job_commands[push], .args = &jobs, .count = 1 };
    bool is_moved = s_change (call, queue, &op, COLLECTION_RPUSH);
    buf_clear (&popped);
    return is_moved;
}
