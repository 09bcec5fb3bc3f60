//  hidden_jobs: makes the leased and delayed jobs of a native queue follow its key, although they are stored
//  elsewhere. A write that deletes or replaces the queue removes them in the same log entry. Expiry needs no
//  such step, because the schedule and each lease carry the queue's expiry time.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HIDDEN_JOBS_H_INCLUDED
#define HIDDEN_JOBS_H_INCLUDED

#include "leased_jobs.h"

//  True if the call may delete or replace a queue that has such jobs, or change its TTL.
bool
hidden_jobs_are_affected (op_context_t *call);
//  Executes such a call, and applies its outcome to those jobs.
void
hidden_jobs_follow (op_context_t *call, op_fn *handler);

//  Removes the jobs of a queue that has been replaced. Needs a write set, and leaves the call at the queue.
//  Returns false after replying with an error.
[[nodiscard]] bool
hidden_jobs_discard (op_context_t *call, const request_t *queue);

bool
hidden_jobs_has_schedule (op_context_t *call, const request_t *queue);

//  False while some members may not know FEATURE_QUEUE_MOVES.
bool
hidden_jobs_can_move (const op_context_t *call);

//  The deadline that jobs get from the list at the call's place, or 0.
uint64_t
hidden_jobs_deadline (const op_context_t *call);
//  Converts a deadline to Unix time in milliseconds. 0 stays 0.
uint64_t
hidden_jobs_wall_time (const op_context_t *call, uint64_t deadline);

#endif
