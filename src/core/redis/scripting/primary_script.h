//  primary_script: the operation RUN, which executes a script at the primary of its keys (ADR 32). The
//  storage actor runs it in place (executor.h), so nothing can conflict. The reply is recorded like that of
//  any write, so a retry does not run the script again.
//
//      request = [protocol, seed, one slot only, (key count + 1 or 0, read only, script, [arguments])…]
//      reply   = [lines logged, log, (reply, messages)…]
//
//  A key count of 0 stands for a command of a transaction. A script is given by its SHA-1 in hexadecimal
//  digits, or by an array that holds its text. NOTFOUND asks for the text. MISMATCH without an error text
//  means that nothing was done and the gateway has to run the job itself; its value is a
//  primary_script_reason_t.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PRIMARY_SCRIPT_H_INCLUDED
#define PRIMARY_SCRIPT_H_INCLUDED

#include "script_runner.h"

typedef enum {
    PRIMARY_SCRIPT_DECLINED,
    PRIMARY_SCRIPT_SPANS,
    PRIMARY_SCRIPT_IS_LONG,
    PRIMARY_SCRIPT_WRITES // It was sent with the option `read`, but has made a change
} primary_script_reason_t;

//  For storage_config_t. Only the limits, the interpreter and `execute` of the configuration are used.
storage_scripts_t
primary_script_functions (const gateway_config_t *config);

//  The gateway's side. Without their texts, the scripts are named by their IDs.
void
primary_script_encode (const script_job_t *job, bool with_texts, bool one_slot, buf_t *out);
//  Stores the results in the job. Returns false if the reply is malformed or memory is short.
bool
primary_script_decode (script_job_t *job, value_t reply);

//  Guesses from the commands that the scripts name. A wrong guess only costs time.
bool
primary_script_seems_read_only (const script_job_t *job);

#endif
