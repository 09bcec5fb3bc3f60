//  lua_impl: shared by the files lua*.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_LUA_IMPL_H_INCLUDED
#define ZGRID_LUA_IMPL_H_INCLUDED

#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>
#include <setjmp.h>

#include "redis/scripting/interpreter.h"
#include "base/block_cache.h"
#include "base/timer_heap.h"

#define MACHINE_LONG "ERR Script killed: it ran more instructions than gateway.script_steps allows"
#define MACHINE_LARGE "ERR Script killed: it used more memory than gateway.script_bytes allows"
//  Lua's lexer and string functions keep sizes in an int, which larger strings would overflow.
#define MACHINE_BLOCK_MAX ((size_t) 1 << 29)

typedef struct {
    lua_State *state;
    lua_State *running;          // The state or coroutine that executes the script; NULL between scripts
    uint64_t used, limit;        // Bytes
    uint64_t base_limit;         // Before the script's commands have raised it
    uint64_t rest;               // Bytes in use after the last collection
    block_cache_t cache;         // Small blocks that Lua has freed
    uint32_t blocks[32];         // Number of large memory blocks in each size class
    uint32_t block_classes;      // One bit for each class that has blocks
    uint64_t steps, steps_limit; // Instructions left, and at the start
    uint64_t deadline;           // In nanoseconds of the thread's CPU time
    uint64_t next_check;         // The deadline cannot pass before this time of the monotonic clock
    uint64_t extra_bytes;        // For which the deadline was extended
    uint64_t credit;             // Units of work until the next check
    script_end_t end;            // Other than ENDED: the script is being stopped
    bool has_progressed;         // It has executed a command since its deadline was set
    bool dirty;                  // The next script needs a new state
    jmp_buf panic;               // Where errors go that Lua cannot catch
    const script_allowance_t *allowance; // May be NULL
    const char *stop_reason;             // The error for SCRIPT_LONG
    const script_run_t *run;
    uint64_t runs;     // Number of scripts so far
    unsigned protocol; // Chosen with redis.setresp
    buf_t *reply;
    struct {
        bytes_t reply;
        const void *table; // What the script has received in its place. NULL: no reply is being relayed
    } relay;
    uint64_t random; // State of math.random
    bytes_t *args;   // Of redis.call
    uint32_t args_room;
    buf_t numbers;                          // Arguments that were numbers
    buf_t text;                             // A string that a library function is building
    int globals, hidden, guards, functions; // In the registry: the tables of lua_machine.c
    int on_error, prepare;                  // Two of its functions, which every run needs
    uint32_t functions_count;
    uint64_t flushes; // The number of flushes that `functions` reflects
} machine_t;

//  lua_limits.c: the machine that a state belongs to.
machine_t *
machine_of (lua_State *lua);
//  The lua_Alloc of a machine.
void *
machine_allocate (void *arg, void *block, size_t before, size_t after);
//  Begins to count instructions, and the CPU time that they are allowed to take.
void
machine_start (machine_t *self, uint64_t steps);
//  Allows extra time for copying data that the script receives, up to the size of its memory.
void
machine_allow_bytes (machine_t *self, uint64_t bytes);
//  Allows extra time for compiling the script. Otherwise a long text would never get into the cache of a
//  thread for short scripts, however quickly it runs.
void
machine_allow_compiling (machine_t *self, uint64_t bytes);
//  Extends the limits of a long script after a command whose reply has that size.
void
machine_note_progress (machine_t *self, uint64_t reply_bytes);
//  False if the script has been stopped or its time is up. Raises no error.
bool
machine_may_continue (machine_t *self);
//  Makes the next instruction or call of `running` check the limits.
void
machine_check_soon (machine_t *self);
//  Begins to count the instructions of `running`.
void
machine_set_hook (machine_t *self);
//  The same, but one instruction may be executed first.
void
machine_check_after_one (machine_t *self);
//  The limit on the size of the script's reply, which grows along with that on its memory.
static inline uint64_t
machine_reply_max (const machine_t *self)
{
    return self->run->reply_max + self->limit - self->base_limit;
}

//  Ends the script: no pcall can catch it.
int
machine_stop (lua_State *lua, script_end_t end);
//  Pushes the error of a script that was ended.
void
machine_push_stop (lua_State *lua, script_end_t end);
//  Ends the script unless it may continue.
void
machine_check (lua_State *lua);
//  Calls machine_check every few units. Loops in C report one unit for each operation on a string or table.
void
machine_work (lua_State *lua, uint64_t units);
//  The same, and the units also count as instructions.
void
machine_charge (lua_State *lua, uint64_t steps);

//  These build a string in `text`, which the caller resets first, and end the script if it gets too long. No
//  script code may run in between. machine_extend returns the added space, and machine_push_text returns 1.
uint8_t *
machine_extend (lua_State *lua, size_t size);
void
machine_append (lua_State *lua, const void *data, size_t size);
int
machine_push_text (lua_State *lua);

//  lua_table.c: must precede a raw write to a table that the script has supplied. If that is a global
//  table, the state is not used again.
void
machine_note_write (lua_State *lua, int table);
//  If the table at this positive index is a guard, pushes the table behind it and returns true.
bool
machine_push_guarded (lua_State *lua, int table);

//  lua_redis.c: the table `redis`, on top of the stack afterwards.
void
machine_open_redis (lua_State *lua);
//  Add the value on top of the stack to the reply, and remove it; as an error, with its place.
void
machine_write_reply (lua_State *lua);
void
machine_write_error (lua_State *lua);

//  lua_relay.c: pushes a stand-in for the reply of a command and returns true, if that is worth trying.
bool
machine_begin_relay (lua_State *lua, bytes_t reply);
//  Like machine_write_reply, if the value on top of the stack is that stand-in. Otherwise returns false.
bool
machine_finish_relay (lua_State *lua);

//  lua_text.c, lua_table.c, lua_coroutine.c: replace the functions that could escape the limits, in the
//  library on top of the stack.
void
machine_guard_string (lua_State *lua);
void
machine_guard_table (lua_State *lua);
void
machine_guard_coroutine (lua_State *lua);
//  lua_table.c: the global function `unpack`.
int
machine_unpack (lua_State *lua);
//  lua_bit.c, lua_json.c, lua_msgpack.c, lua_struct.c: the libraries that Redis adds; on top of the stack
//  afterwards.
void
machine_open_bit (lua_State *lua);
void
machine_open_json (lua_State *lua);
void
machine_open_msgpack (lua_State *lua);
void
machine_open_struct (lua_State *lua);

#endif
