//  job_move: moves jobs from a queue's schedule or dead letters to the back of the queue.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOB_MOVE_H_INCLUDED
#define JOB_MOVE_H_INCLUDED

#include "calls/op_context.h"
#include "collection/job_list.h"

//  Runs `pop` on the source, and `push` on the queue with the pop's reply as its argument. The call must have
//  a write set. Returns false after replying with an error.
bool
job_move (op_context_t *call, const request_t *source, const request_t *queue, collection_op_t *pop,
          job_command_id_t push);

#endif
