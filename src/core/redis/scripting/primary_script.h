//  primary_script: the operation RUN, which executes Redis commands and scripts in place at the primary of
//  their keys (executor.h). The reply is recorded like that of any write, so a retry does not run them again.
//  Its value is a batch (batch_format.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef PRIMARY_SCRIPT_H_INCLUDED
#define PRIMARY_SCRIPT_H_INCLUDED

#include "script_runner.h"

//  For storage_config_t. Only the limits, the interpreter and `execute` of the configuration are used.
storage_scripts_t
primary_script_functions (const gateway_config_t *config);

#endif
