//  job_schedule: the delayed jobs of a queue (ADR 74). No timer moves them: a TAKE first moves those that are
//  due to the back of the queue, and a WAIT ends when one becomes due.
//
//  Functions that return bool return false after they have replied with an error.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOB_SCHEDULE_H_INCLUDED
#define JOB_SCHEDULE_H_INCLUDED

#include "storage/writes/op_context.h"
#include "data/collections/job_list.h"
#include "protocol/queue_keys.h"

//  Makes a request for the key with that suffix (protocol/queue_keys.h). It is valid until the next one is
//  made.
bool
job_related_request (op_context_t *call, const request_t *queue, const char *suffix, request_t *related);

//  Checks the option delay, and makes the request for the schedule.
bool
job_schedule_request (op_context_t *call, const request_t *queue, request_t *schedule);

//  Returns the milliseconds until the first delayed job is due, or UINT64_MAX if there is none.
uint64_t
job_schedule_wait (storage_t *storage, partition_t *part, bytes_t map, bytes_t queue, uint64_t wall);

//  True if the key at the call's place is a list, or does not exist.
static inline bool
call_may_hold_jobs (const op_context_t *call)
{
    return !call->place.entry || entry_is_list (call->place.entry);
}

void
job_schedule_close (storage_t *storage);

//  Moves jobs from a queue's schedule or dead letters to the back of the queue.
//  Runs `pop` on the source, and `push` on the queue with the pop's reply as its argument. The call must have
//  a write set. If the queue has to be created, it gets `deadline`.
bool
job_move (op_context_t *call, const request_t *source, const request_t *queue, collection_op_t *pop,
          job_command_id_t push, uint64_t deadline);

#endif
