//  sim_interpreter: takes the place of Lua, which is not part of the core. Every script executes the commands
//  in its ARGV, each of which ends with the word ";", and returns the array of their replies.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_INTERPRETER_H_INCLUDED
#define SIM_INTERPRETER_H_INCLUDED

#include "redis/scripting/interpreter.h"

//  The gateway guesses from a script's text whether it writes.
#define SIM_SCRIPT_WRITES "redis.call('append')"
#define SIM_SCRIPT_READS "redis.call('strlen')"
//  This one exceeds the limit for short scripts after its last command, so its writes must be rolled back.
#define SIM_SCRIPT_LONG "redis.call('append') spin()"

extern const interpreter_port_t sim_interpreter;

#endif
