//  primary_script: the operation RUN, which executes Redis commands and scripts in place at the primary of
//  their keys (executor.h). The reply is recorded like that of any write, so a retry does not run them again.
//
//  Gateways send a batch (batch_format.h). Those of releases 0.3 and 0.4 use an older form:
//
//      request = [protocol, seed, one slot only, (key count + 1 or 0, read only, script, [arguments])…]
//      reply   = [lines logged, log, (reply, messages)…]
//
//  A key count of 0 stands for a command of a transaction. A script is given by its SHA-1 in hexadecimal
//  digits, or by an array that holds its text. NOTFOUND asks for the text. MISMATCH without an error text
//  means that nothing was done and the gateway has to run the job itself; its value is an
//  in_place_outcome_t.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PRIMARY_SCRIPT_H_INCLUDED
#define PRIMARY_SCRIPT_H_INCLUDED

#include "script_runner.h"

//  For storage_config_t. Only the limits, the interpreter and `execute` of the configuration are used.
storage_scripts_t
primary_script_functions (const gateway_config_t *config);

#endif
