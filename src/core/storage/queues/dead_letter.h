//  dead_letter: the reasons why jobs have failed, and the operation REQUEUE. A reason is a hidden part of the
//  job's list item (data/collections/job_list.h), so it is replicated, saved and deleted together with the
//  job.
//
//  Except for dead_letter_may_keep, a function returns false after it has replied or parked the call.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DEAD_LETTER_H_INCLUDED
#define DEAD_LETTER_H_INCLUDED

#include "data/collections/job_list.h"
#include "storage/companions/job_lease.h"

//  Replaces the value [receipt, reason] of an ACK by the receipt. A long reason is truncated.
bool
dead_letter_parse_release (op_context_t *call, value_t *value, bytes_t *reason);
//  The reason for a job that is released without one. The call must be at its lease.
bytes_t
dead_letter_default_reason (const op_context_t *call);
//  True if the memory limits allow storing the reason. A job can always die without it.
bool
dead_letter_may_keep (const op_context_t *call, bytes_t reason);

//  Sets lease->reason to a copy of the reason of the job that lease->command is about to pop.
bool
dead_letter_read_reason (op_context_t *call, job_lease_t *lease, uint8_t copy[JOB_REASON_MAX]);

//  Encodes the dead letters that a JOBS request asks for. They are valid until the next command.
bool
dead_letter_list (op_context_t *call, bytes_t *letters);

#endif
