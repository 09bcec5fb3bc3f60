//  lua_machine: Lua 5.1 for scripts of Redis clients, if liblua5.1 is available. Scripts see what Redis 7
//  shows them, and nothing else: no files, no processes, no code but text. They leave nothing behind for
//  the next one.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_LUA_MACHINE_H_INCLUDED
#define ZGRID_LUA_MACHINE_H_INCLUDED

#include "redis/scripting/interpreter.h"

//  NULL: the program was built without it.
const interpreter_port_t *
    lua_interpreter (void);

//  Counts the compiled scripts of all interpreters in the process. Any thread may call it.
uint64_t
    lua_compiled_scripts (void);

#endif
