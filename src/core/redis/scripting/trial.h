//  trial: executes a step of a transaction in the sandbox (evaluation.h), if records cannot express one of
//  its commands: scripts, MSETNX, changes to hashes, RENAME and COPY across slots, and commands that list
//  keys before a later write. All commands with keys run there in order, and their changes are committed
//  together.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRIAL_H_INCLUDED
#define TRIAL_H_INCLUDED

#include "redis/transactions/transaction.h"

//  A transaction_sandbox_fn.
void
    trial_run (redis_request_t *exec, queued_t *first, const queued_t *end, transaction_outcome_fn *then);

#endif
