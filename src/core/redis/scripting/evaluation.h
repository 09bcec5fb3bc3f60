//  evaluation: executes a script, or the commands and scripts of a transaction, in a sandbox with copies of
//  their keys (rehearsal.h, ADR 32), and commits their changes optimistically (optimistic.h). It discovers
//  the keys that scripts do not declare, and moves long runs to another thread. A job whose keys share a
//  partition is first offered to that partition's primary (job_offer.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef EVALUATION_H_INCLUDED
#define EVALUATION_H_INCLUDED

#include "redis/protocol/script_text.h"
#include "redis/transactions/transaction.h"

typedef struct evaluation evaluation_t;
typedef struct scripting scripting_t;

//  The state for scripts, made when it is first needed, and destroyed with the gateway. NULL: this gateway
//  has no interpreter, or no memory.
scripting_t *
scripting_of (gateway_t *gateway);
//  Checks that a text is a program. False: an error was sent.
bool
scripting_compile (redis_request_t *request, bytes_t text, const char *id);

//  Stops the long scripts of that user, or of everyone if it is NULL, unless they are already being
//  committed. Returns false if there are none.
bool
scripting_kill (gateway_t *gateway, const char *user);

//  Executes EVAL or a variant, whose text has been loaded. Within a transaction it only adds the script to
//  the transaction's evaluation.
typedef struct {
    bytes_t text;
    const char *id;
    uint32_t keys; // The number of KEYS
    bool reads;    // The script may not write
} evaluation_script_t;
void
evaluation_run (redis_request_t *request, const evaluation_script_t *script);

//  Executes the request's own command in a sandbox. If `intercept` is not NULL, it sees the outcome and the
//  reply first, and returns true if it takes over the request.
typedef bool (evaluation_intercept_fn) (redis_request_t *request, const reply_t *outcome, bytes_t reply);
void
evaluation_run_command (redis_request_t *request, evaluation_intercept_fn *intercept);

//  ------------------------------------------------------------------------------------------------
//  For transactions. If one of these functions runs out of memory, the outcome reports it.

//  The request owns the evaluation. Returns NULL if out of memory; then an error was sent.
evaluation_t *
evaluation_new (redis_request_t *exec, transaction_outcome_fn *then);
//  Sets the database of the commands that are added next.
void
evaluation_select (evaluation_t *self, uint32_t database);
void
evaluation_add_command (evaluation_t *self, redis_request_t *command);
void
evaluation_watch (evaluation_t *self, uint32_t database, bytes_t key, uint64_t version);
void
evaluation_start (evaluation_t *self);
//  After a successful outcome, answers a command, whose messages have been published by then. Must be
//  called for each command, in the order in which they were added.
void
evaluation_answer (redis_request_t *request);

#endif
