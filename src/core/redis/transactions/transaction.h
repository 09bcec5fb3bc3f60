//  transaction: executes EXEC. The records of all queued commands with keys are sent as one atomic request;
//  its reply is distributed to the commands, each of which writes its part of EXEC's reply. Commands without
//  keys start in their turn. A flush that cannot be atomic divides it into such steps (multi.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRANSACTION_H_INCLUDED
#define TRANSACTION_H_INCLUDED

#include "redis/connection/exec_value.h"
#include "redis/connection/redis_request.h"
#include "redis/connection/multi.h"

//  Receives the outcome of a step, in which MISMATCH means that a watched key has changed. If the step was
//  refused, `outcome` is NULL and `refusal` is the error.
typedef void (transaction_outcome_fn) (redis_request_t *exec, const reply_t *outcome, const char *refusal);
//  Executes the sandboxed commands from `first` up to, not including, `end` (trial.h).
typedef void (transaction_sandbox_fn) (redis_request_t *exec, queued_t *first, const queued_t *end,
                                       transaction_outcome_fn *then);

//  What a connection may queue and watch. spread: its keys may be in several slots (cluster_spans).
multi_limits_t
    transaction_limits (const gateway_t *gateway, bool spread);

//  Executes the commands queued by the request's connection, provided that its watched keys are unchanged.
//  The reply may come later; then the queue and the watches are cleared. multi_plan must have accepted them.
void
    transaction_run (redis_request_t *request, transaction_sandbox_fn *sandbox);

//  Calls the handler of a queued command.
void
    transaction_begin_command (queued_t *queued);

//  Executes conditions and records atomically, in whichever partitions their keys are: by one EXEC, or by a
//  transaction over all of them (commits.h). `then` receives EXEC's reply. The value may be cleared
//  afterwards. False: an error was sent and the request is done.
bool
    transaction_send (redis_request_t *request, const exec_value_t *value, redis_reply_fn *then,
                      uint64_t mark);

#endif
