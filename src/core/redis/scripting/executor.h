//  executor: runs Redis commands and scripts directly on the stores of a primary (ADR 32). Everything in one
//  run shares a write set, so it is either committed as one log entry or leaves no trace.
//  SPDX-License-Identifier: MPL-2.0
#ifndef EXECUTOR_H_INCLUDED
#define EXECUTOR_H_INCLUDED

#include "script_runner.h"
#include "storage/operations/in_place.h"

typedef struct executor executor_t;

//  Only the limits, the interpreter and `execute` of the configuration are used. Returns NULL if out of
//  memory.
executor_t *
executor_new (const gateway_config_t *config, const storage_t *storage);
//  Accepts NULL.
void
executor_destroy (executor_t **self_p);

typedef struct {
    //  Runs the commands with the functions below, and returns the value of the RUN's reply. It is called a
    //  second time if memory had to be freed, so it must begin by resetting its output.
    value_t (*body) (void *arg);
    void *arg;
    unsigned protocol;    // Of the replies
    uint32_t seed;        // For the random numbers of scripts
    bool one_slot;        // All keys must be in the slot of the RUN's key
    bool is_pipeline;     // The commands are independent, so blocked clients must be served between them
    bytes_t channels;     // See batch_request_t
    rehearsal_log_t *log; // Gets the lines of redis.log
} executor_job_t;

//  Executes the job for a RUN, on the map of that request. With IN_PLACE_DONE and IN_PLACE_REFUSED the call
//  has been answered or parked. Any other outcome means that nothing has changed, and the caller must reply.
in_place_outcome_t
executor_run (executor_t *self, op_context_t *call, const executor_job_t *job);

//  These two append one reply in RESP, which may be an error. They return false if the run has been given
//  up, and the body should then return at once. `messages` gets the requests of PUBLISH.
bool
executor_command (executor_t *self, const bytes_t *args, uint32_t count, buf_t *reply, buf_t *messages);
//  Uses the step's args, count, keys_count, text, id and reads.
bool
executor_script (executor_t *self, const script_step_t *step, buf_t *reply, buf_t *messages);
//  The run itself, for in_place_prefetch.
in_place_t *
executor_in_place (const executor_t *self);
//  Gives up the run unless the key has this version, as WATCH has read it.
bool
executor_check_version (executor_t *self, bytes_t key, uint64_t version);
//  Gives up the run. Returns false.
bool
executor_decline (executor_t *self);

//  How many lookups of this run have found their key, and how many have not, as INFO counts them.
void
executor_lookups (const executor_t *self, uint64_t *hits_p, uint64_t *misses_p);

#endif
