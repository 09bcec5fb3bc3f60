//  script_runner: runs scripts and commands on copies of their keys: an interpreter and a rehearsal
//  (rehearsal.h) together. A gateway has one for short scripts, and another thread one for long ones.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SCRIPT_RUNNER_H_INCLUDED
#define SCRIPT_RUNNER_H_INCLUDED

#include "interpreter.h"
#include "rehearsal.h"
#include "redis/protocol/script_text.h"

//  Jobs within these limits run on a router or a storage actor. Others would delay its clients, and get a
//  thread.
#define SCRIPT_SHORT_STEPS 20000
#define SCRIPT_SHORT_BYTES (4u << 20)
#define SCRIPT_SHORT_COMMANDS 1024
#define SCRIPT_SHORT_SCRIPTS 256
#define SCRIPT_SHORT_WORK 500000 // See pages_source_t.budget; about 10 ms

//  A script, or a command of a transaction.
typedef struct {
    redis_request_t *request; // Owns the arguments. Only the gateway's thread may use it
    const bytes_t *args;
    uint32_t count;
    uint32_t database;
    uint64_t default_ttl; // Of that database's map
    bool is_script;
    bool reads;          // The script may not write
    uint32_t keys_count; // Of the script
    bytes_t text;        // Without its first line, see script_body
    bytes_t source;      // With that line; only a gateway sets it
    char id[SCRIPT_ID_SIZE + 1];
    //  Results
    buf_t reply;
    buf_t messages; // Requests of PUBLISH, to be sent afterwards
    bool is_denied; // The user may not publish one of them
} script_step_t;

//  What a run needs, and its results. The buffers belong to who made it.
typedef struct script_job {
    script_step_t *steps;
    uint32_t count, capacity;
    uint32_t scripts;           // How many of the steps are scripts
    bool is_transaction;        // Otherwise the steps are separate commands that only share a commit
    unsigned protocol;          // Of the replies
    uint32_t seed;              // Of random numbers: the same if the script begins again
    rehearsal_script_t sandbox; // Its keys, and what gets its changes
    struct user *own_user;      // See script_job_keep_user
    uint64_t time_left;         // Of gateway.script_time; 0: no limit
    script_allowance_t allowance;
    bool reads_long_replies; // An earlier run has ended with SCRIPT_AGAIN
    //  Called with sandbox.arg after each run, on the same thread, for work that grows with the run. May be
    //  NULL.
    void (*digest) (void *arg);
    //  Results
    script_end_t end;
    unsigned status; // NOMEM or TOOBIG if the replies could not be kept
    buf_t error;     // An error in RESP if a limit was exceeded. Then nothing may be committed
    rehearsal_log_t log;
    buf_t missing; // With LEFT: see rehearsal_list_missing
} script_job_t;

void
script_job_clear (script_job_t *self);
void
script_job_discard_results (script_job_t *self);
bool
script_job_has_messages (const script_job_t *self);
//  Replaces `sandbox.user` by a copy, because the users may be reloaded while another thread runs the job.
//  Returns false if out of memory.
bool
script_job_keep_user (script_job_t *self);

typedef struct script_runner script_runner_t;

//  steps and bytes: limits of a script. NULL: out of memory. The caller owns it.
script_runner_t *
script_runner_new (const gateway_config_t *config, uint64_t steps, uint64_t bytes);
//  Accepts NULL.
void
script_runner_destroy (script_runner_t **self_p);

//  As interpreter_port_t.compile.
bool
script_runner_compile (script_runner_t *self, bytes_t text, const char *id, buf_t *why);
void
script_runner_run (script_runner_t *self, script_job_t *job);

#endif
