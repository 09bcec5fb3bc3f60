//  lua_machine: see lua_machine.h.
//
//  Scripts see tables without content, whose metatables lead to the real ones and refuse assignments. After a
//  script that has put something there by other ways (table.insert), the next one gets a new state.
//  SPDX-License-Identifier: MPL-2.0
#include "lua_machine.h"

static _Atomic uint64_t s_compiled_scripts;

uint64_t
lua_compiled_scripts (void)
{
    return s_compiled_scripts;
}

#ifdef HAVE_LUA
#    include <math.h>
#    include <string.h>

#    include "base/mem.h"
#    include "lua_impl.h"
#    include "redis/protocol/resp_writer.h"

#    define S_CHUNK "@user_script"
#    define S_FUNCTIONS 256        // Compiled scripts that are kept
#    define S_GARBAGE (256u << 10) // Bytes that may wait to be collected
#    define S_SOURCE_PIECE 256     // Bytes that are compiled between two checks of the time
#    define S_CHECK_STEPS 200000   // A syntax check may take as long as this many instructions
#    define S_NUMBER_SIZE 64       // Longer strings are slow to convert to a number

//  ------------------------------------------------------------------------------------------------
//  Functions of Lua that Redis changes, or that could escape the limits

//  As in Redis 7, the error of a command arrives as its text.
static int
s_pcall (lua_State *lua)
{
    luaL_checkany (lua, 1);
    lua_pushboolean (lua, 1); // Now, because the results may fill the stack
    lua_insert (lua, 1);
    if (lua_pcall (lua, lua_gettop (lua) - 2, LUA_MULTRET, 0) == 0)
        return lua_gettop (lua);
    machine_check (lua);
    if (lua_istable (lua, -1)) {
        lua_getfield (lua, -1, "err");
        if (lua_isstring (lua, -1))
            lua_replace (lua, -2);
        else
            lua_pop (lua, 1);
    }
    lua_pushboolean (lua, 0);
    lua_replace (lua, 1);
    return 2;
}

//  Calls the handler in the upvalue. Not when the script is being stopped: within a hook nothing would stop
//  the handler.
static int
s_catch (lua_State *lua)
{
    if (machine_of (lua)->end != SCRIPT_ENDED)
        return 1;
    lua_settop (lua, 1);
    lua_pushvalue (lua, lua_upvalueindex (1));
    lua_insert (lua, 1);
    lua_call (lua, 1, 1);
    return 1;
}

static int
s_xpcall (lua_State *lua)
{
    luaL_checkany (lua, 2);
    lua_settop (lua, 2);
    lua_pushcclosure (lua, s_catch, 1);
    lua_insert (lua, 1);
    lua_pushboolean (lua, 1);
    lua_insert (lua, 2);
    if (lua_pcall (lua, 0, LUA_MULTRET, 1)) {
        machine_check (lua);
        lua_pushboolean (lua, 0);
        lua_replace (lua, 2);
    }
    return lua_gettop (lua) - 1;
}

//  Some constructs take quadratic time to compile, so the compiler gets its source in small pieces, and none
//  once the time is up. This must never run script code: Lua does not protect the chunk's name from the
//  garbage collector while it reads the first piece (CVE-2025-49844).
static const char *
s_read_source (lua_State *lua, void *arg, size_t *size)
{
    bytes_t *rest = arg;
    if (rest->size == 0 || !machine_may_continue (machine_of (lua)))
        return NULL;
    *size = rest->size < S_SOURCE_PIECE ? rest->size : S_SOURCE_PIECE;
    *rest = bytes_of (rest->data + *size, rest->size - *size);
    return (const char *) rest->data - *size;
}

//  Bytecode could do anything: only text is compiled.
static int
s_compile (lua_State *lua, const char *text, size_t size, const char *name)
{
    const machine_t *self = machine_of (lua);
    bytes_t rest = bytes_of (text, size);
    if (size && text[0] == LUA_SIGNATURE[0]) {
        lua_pushfstring (lua, "%s: bytecode is not allowed", name);
        return LUA_ERRSYNTAX;
    }
    int status = lua_load (lua, s_read_source, &rest, name);
    if (self->end != SCRIPT_ENDED) // Only a part of the source may have been read
        machine_stop (lua, self->end);
    return status;
}

static int
s_loadstring (lua_State *lua)
{
    size_t size;
    const char *text = luaL_checklstring (lua, 1, &size);
    if (s_compile (lua, text, size, luaL_optstring (lua, 2, text)) == 0)
        return 1;
    lua_pushnil (lua);
    lua_insert (lua, -2);
    return 2;
}

//  load: the function returns the parts of the text.
static int
s_load (lua_State *lua)
{
    const char *name = luaL_optstring (lua, 2, "=(load)");
    luaL_checktype (lua, 1, LUA_TFUNCTION);
    lua_settop (lua, 2);
    luaL_Buffer source;
    luaL_buffinit (lua, &source);
    for (;;) {
        lua_pushvalue (lua, 1);
        lua_call (lua, 0, 1);
        if (lua_isnil (lua, -1) || (lua_isstring (lua, -1) && lua_objlen (lua, -1) == 0))
            break;
        if (!lua_isstring (lua, -1))
            return luaL_error (lua, "reader function must return a string");
        luaL_addvalue (&source);
    }
    lua_pop (lua, 1);
    luaL_pushresult (&source);
    size_t size;
    const char *text = lua_tolstring (lua, -1, &size);
    if (s_compile (lua, text, size, name) == 0)
        return 1;
    lua_pushnil (lua);
    lua_insert (lua, -2);
    return 2;
}

//  Only tells: memory is collected as needed.
static int
s_collect (lua_State *lua)
{
    static const char *const options[] = { "count",   "step",     "collect",    "stop",
                                           "restart", "setpause", "setstepmul", NULL };
    int option = luaL_checkoption (lua, 1, "collect", options);
    if (option == 1)
        lua_pushboolean (lua, 1); // Scripts may repeat "step" until it reports the end of a cycle
    else
        lua_pushnumber (lua, option == 0 ? (double) machine_of (lua)->used / 1024 : 0);
    return 1;
}

//  Calls the function in the upvalue, which converts any number of arguments to numbers without calling a
//  hook. Long strings are converted here first, to find out whether the script has time for that.
static int
s_call_variadic (lua_State *lua)
{
    int count = lua_gettop (lua);
    machine_charge (lua, (uint64_t) count / 4);
    for (int at = 1; at <= count; at++)
        if (lua_type (lua, at) == LUA_TSTRING && lua_objlen (lua, at) > S_NUMBER_SIZE) {
            (void) lua_isnumber (lua, at);
            machine_check (lua);
        }
    return lua_tocfunction (lua, lua_upvalueindex (1)) (lua);
}

//  The generator of lrand48, as in Redis.
static void
s_seed (machine_t *self, uint32_t seed)
{
    self->random = (uint64_t) seed << 16 | 0x330e;
}

static int
s_random (lua_State *lua)
{
    machine_t *self = machine_of (lua);
    self->random = (self->random * UINT64_C (0x5deece66d) + 11) & ((UINT64_C (1) << 48) - 1);
    double part = (double) ((self->random >> 17) % INT32_MAX) / INT32_MAX;
    int count = lua_gettop (lua);
    if (count > 2)
        return luaL_error (lua, "wrong number of arguments");
    int low = count == 2 ? luaL_checkint (lua, 1) : 1, high = count ? luaL_checkint (lua, count) : 1;
    luaL_argcheck (lua, low <= high, count, "interval is empty");
    lua_pushnumber (lua, count ? floor (part * ((double) high - low + 1)) + low : part);
    return 1;
}

static int
s_randomseed (lua_State *lua)
{
    s_seed (machine_of (lua), (uint32_t) luaL_checkint (lua, 1));
    return 0;
}

//  ------------------------------------------------------------------------------------------------
//  The tables that scripts see

static int
s_refuse_change (lua_State *lua)
{
    return luaL_error (lua, "Attempt to modify a readonly table");
}

static int
s_refuse_name (lua_State *lua)
{
    const char *name = lua_isstring (lua, 2) ? lua_tostring (lua, 2) : "?";
    return luaL_error (lua, "Script attempted to access nonexistent global variable '%s'", name);
}

//  Replaces the table on top of the stack by a guard: an empty table that leads to it.
static void
s_guard (lua_State *lua)
{
    const machine_t *self = machine_of (lua);
    lua_newtable (lua);
    lua_createtable (lua, 0, 3);
    lua_pushvalue (lua, -3);
    lua_setfield (lua, -2, "__index");
    lua_pushcfunction (lua, s_refuse_change);
    lua_setfield (lua, -2, "__newindex");
    lua_pushboolean (lua, 0);
    lua_setfield (lua, -2, "__metatable");
    lua_setmetatable (lua, -2);
    lua_rawgeti (lua, LUA_REGISTRYINDEX, self->guards);
    lua_pushvalue (lua, -2);
    lua_pushvalue (lua, -4);
    lua_rawset (lua, -3);
    lua_pop (lua, 1);
    lua_remove (lua, -2);
}

static int
s_rawset (lua_State *lua)
{
    luaL_checktype (lua, 1, LUA_TTABLE);
    luaL_checkany (lua, 2);
    luaL_checkany (lua, 3);
    lua_settop (lua, 3);
    machine_note_write (lua, 1);
    lua_rawset (lua, 1);
    return 1;
}

//  rawget, next and pairs look behind a guard, because scripts use them to find out which libraries exist.
static int
s_rawget (lua_State *lua)
{
    luaL_checktype (lua, 1, LUA_TTABLE);
    luaL_checkany (lua, 2);
    lua_pushvalue (lua, 2);
    lua_rawget (lua, 1);
    if (lua_isnil (lua, -1) && machine_push_guarded (lua, 1)) {
        lua_pushvalue (lua, 2);
        lua_rawget (lua, -2);
    }
    return 1;
}

static int
s_next (lua_State *lua)
{
    luaL_checktype (lua, 1, LUA_TTABLE);
    lua_settop (lua, 2);
    if (machine_push_guarded (lua, 1))
        lua_replace (lua, 1);
    if (lua_next (lua, 1))
        return 2;
    lua_pushnil (lua);
    return 1;
}

//  Upvalue: s_next.
static int
s_pairs (lua_State *lua)
{
    luaL_checktype (lua, 1, LUA_TTABLE);
    lua_pushvalue (lua, lua_upvalueindex (1));
    lua_pushvalue (lua, 1);
    lua_pushnil (lua);
    return 3;
}

static void
s_open (lua_State *lua, const char *name, lua_CFunction open)
{
    lua_pushcfunction (lua, open);
    lua_pushstring (lua, name);
    lua_call (lua, 1, 0);
}

//  Sets functions in the table on top of the stack; NULL removes one.
static void
s_set (lua_State *lua, const luaL_Reg *list)
{
    for (; list->name; list++) {
        if (list->func)
            lua_pushcfunction (lua, list->func);
        else
            lua_pushnil (lua);
        lua_setfield (lua, -2, list->name);
    }
}

//  Puts s_call_variadic before the functions that need it. The globals are at index 1.
static void
s_wrap_variadic (lua_State *lua)
{
    static const char *const names[][2] = { { "math", "max" },      { "math", "min" }, { "string", "char" },
                                            { "string", "format" }, { "bit", "band" }, { "bit", "bor" },
                                            { "bit", "bxor" } };
    for (size_t at = 0; at < sizeof names / sizeof names[0]; at++) {
        lua_getfield (lua, 1, names[at][0]);
        lua_getfield (lua, -1, names[at][1]);
        lua_pushcclosure (lua, s_call_variadic, 1);
        lua_setfield (lua, -2, names[at][1]);
        lua_pop (lua, 1);
    }
}

static void
s_open_libraries (lua_State *lua)
{
    static const luaL_Reg base[] = { { "pcall", s_pcall },
                                     { "xpcall", s_xpcall },
                                     { "load", s_load },
                                     { "loadstring", s_loadstring },
                                     { "collectgarbage", s_collect },
                                     { "unpack", machine_unpack },
                                     { "rawset", s_rawset },
                                     { "rawget", s_rawget },
                                     { "next", s_next },
                                     { "dofile", NULL },
                                     { "loadfile", NULL },
                                     { "print", NULL },
                                     { "newproxy", NULL },
                                     { NULL, NULL } };
    static const luaL_Reg math[] = { { "random", s_random }, { "randomseed", s_randomseed }, { NULL, NULL } };
    s_open (lua, "", luaopen_base);
    s_open (lua, LUA_TABLIBNAME, luaopen_table);
    s_open (lua, LUA_STRLIBNAME, luaopen_string);
    s_open (lua, LUA_MATHLIBNAME, luaopen_math);
    lua_pushvalue (lua, LUA_GLOBALSINDEX);
    s_set (lua, base);
    lua_getfield (lua, 1, "next");
    lua_pushcclosure (lua, s_pairs, 1);
    lua_setfield (lua, 1, "pairs");
    lua_getfield (lua, -1, LUA_MATHLIBNAME);
    s_set (lua, math);
    lua_getfield (lua, -2, LUA_COLIBNAME);
    machine_guard_coroutine (lua);
    lua_getfield (lua, 1, LUA_STRLIBNAME);
    machine_guard_string (lua);
    lua_getfield (lua, 1, LUA_TABLIBNAME);
    machine_guard_table (lua);
    lua_settop (lua, 1);
    machine_open_redis (lua);
    lua_setfield (lua, -2, "redis");
    machine_open_bit (lua);
    lua_setfield (lua, -2, "bit");
    machine_open_struct (lua);
    lua_setfield (lua, -2, "struct");
    machine_open_msgpack (lua);
    lua_setfield (lua, -2, "cmsgpack");
    machine_open_json (lua);
    lua_setfield (lua, -2, "cjson");
    s_wrap_variadic (lua);
    lua_pop (lua, 1);
}

//  Puts guards before all tables. The stack is empty before and afterwards.
static int
s_build (lua_State *lua)
{
    static const char *const tables[] = { LUA_TABLIBNAME, LUA_STRLIBNAME, LUA_MATHLIBNAME,
                                          LUA_COLIBNAME,  "redis",        "bit",
                                          "struct",       "cmsgpack",     "cjson" };
    machine_t *self = machine_of (lua);
    lua_settop (lua, 0);
    lua_newtable (lua);
    self->guards = luaL_ref (lua, LUA_REGISTRYINDEX);
    lua_newtable (lua);
    self->functions = luaL_ref (lua, LUA_REGISTRYINDEX);
    s_open_libraries (lua);
    lua_pushvalue (lua, LUA_GLOBALSINDEX);
    for (size_t at = 0; at < sizeof tables / sizeof tables[0]; at++) {
        lua_getfield (lua, 1, tables[at]);
        if (lua_istable (lua, -1)) {
            s_guard (lua);
            lua_setfield (lua, 1, tables[at]);
        } else
            lua_pop (lua, 1);
    }
    lua_getfield (lua, 1, "redis");
    lua_setfield (lua, 1, "server"); // Valkey's name for it
    lua_pushliteral (lua, "");       // All strings share a metatable
    if (lua_getmetatable (lua, -1)) {
        lua_pushboolean (lua, 0);
        lua_setfield (lua, -2, "__metatable");
    }
    lua_settop (lua, 1);
    lua_pushvalue (lua, 1);
    self->hidden = luaL_ref (lua, LUA_REGISTRYINDEX);
    lua_createtable (lua, 0, 1);
    lua_pushcfunction (lua, s_refuse_name);
    lua_setfield (lua, -2, "__index");
    lua_setmetatable (lua, 1);
    s_guard (lua);
    lua_rawgeti (lua, LUA_REGISTRYINDEX, self->hidden);
    lua_pushvalue (lua, 1);
    lua_setfield (lua, -2, "_G");
    lua_pop (lua, 1);
    self->globals = luaL_ref (lua, LUA_REGISTRYINDEX);
    lua_gc (lua, LUA_GCCOLLECT, 0);
    return 0;
}

//  ------------------------------------------------------------------------------------------------
//  Running

//  Adds to an error where it happened. Level 1 has raised it; a function of C has no line.
static int
s_handle (lua_State *lua)
{
    lua_Debug where;
    bool known = lua_getstack (lua, 1, &where) && lua_getinfo (lua, "Sl", &where);
    for (int level = 2; known && strcmp (where.what, "C") == 0; level++)
        known = lua_getstack (lua, level, &where) && lua_getinfo (lua, "Sl", &where);
    if (!lua_istable (lua, -1)) {
        const char *text = lua_tostring (lua, -1);
        lua_pushfstring (lua, "ERR %s", text ? text : luaL_typename (lua, -1));
        lua_createtable (lua, 0, 3);
        lua_insert (lua, -2);
        lua_setfield (lua, -2, "err");
    }
    if (known) {
        lua_pushstring (lua, where.source);
        lua_setfield (lua, -2, "source");
        lua_pushinteger (lua, where.currentline);
        lua_setfield (lua, -2, "line");
    }
    return 1;
}

static void
s_push_words (lua_State *lua, const char *name, const bytes_t *words, uint32_t count)
{
    lua_createtable (lua, (int) count, 0);
    for (uint32_t at = 0; at < count; at++) {
        machine_allow_bytes (machine_of (lua), words[at].size);
        machine_work (lua, 1);
        lua_pushlstring (lua, (const char *) words[at].data, words[at].size);
        lua_rawseti (lua, -2, (int) at + 1);
    }
    lua_rawgeti (lua, LUA_REGISTRYINDEX, machine_of (lua)->hidden);
    lua_insert (lua, -2);
    lua_setfield (lua, -2, name);
    lua_pop (lua, 1);
}

//  The next script may need their memory.
static void
s_forget_words (lua_State *lua)
{
    static const char *const names[] = { "KEYS", "ARGV" };
    lua_rawgeti (lua, LUA_REGISTRYINDEX, machine_of (lua)->hidden);
    for (unsigned at = 0; at < 2; at++) {
        lua_pushnil (lua);
        lua_setfield (lua, -2, names[at]);
    }
    lua_pop (lua, 1);
}

static _Atomic uint64_t s_flushes;

static void
s_flush (void)
{
    s_flushes++;
}

//  Pushes the compiled script, or the reason why it is none.
static bool
s_push_function (lua_State *lua, bytes_t text, const char *id)
{
    machine_t *self = machine_of (lua);
    if (self->functions_count >= S_FUNCTIONS || self->flushes != s_flushes) {
        self->flushes = s_flushes;
        lua_newtable (lua);
        lua_rawseti (lua, LUA_REGISTRYINDEX, self->functions);
        s_compiled_scripts -= self->functions_count;
        self->functions_count = 0;
    }
    lua_rawgeti (lua, LUA_REGISTRYINDEX, self->functions);
    lua_getfield (lua, -1, id);
    if (lua_isnil (lua, -1)) {
        lua_pop (lua, 1);
        machine_allow_compiling (self, text.size);
        if (s_compile (lua, (const char *) text.data, text.size, S_CHUNK) != 0) {
            lua_remove (lua, -2);
            return false;
        }
        lua_pushvalue (lua, -1);
        lua_setfield (lua, -3, id);
        self->functions_count++;
        s_compiled_scripts++;
    }
    lua_remove (lua, -2);
    return true;
}

static void
s_write_syntax (lua_State *lua, buf_t *reply)
{
    const char *why = lua_tostring (lua, -1);
    buf_add_text (reply, "ERR Error compiling script (new function): ");
    buf_add_text (reply, why);
}

//  Sets KEYS and ARGV and returns the compiled script, or returns the reason why it does not compile.
static int
s_prepare (lua_State *lua)
{
    const script_run_t *run = machine_of (lua)->run;
    if (!s_push_function (lua, run->text, run->id))
        return 1;
    lua_pushvalue (lua, LUA_GLOBALSINDEX);
    lua_setfenv (lua, -2); // An earlier run may have changed it
    s_push_words (lua, "KEYS", run->keys, run->keys_count);
    s_push_words (lua, "ARGV", run->argv, run->argv_count);
    return 1;
}

//  Lua would allocate a new closure for each lua_pushcfunction.
static void
s_push_own (lua_State *lua, int *reference_p, lua_CFunction function)
{
    if (!*reference_p) {
        lua_pushcfunction (lua, function);
        *reference_p = luaL_ref (lua, LUA_REGISTRYINDEX);
    }
    lua_rawgeti (lua, LUA_REGISTRYINDEX, *reference_p);
}

static int
s_run (lua_State *lua)
{
    machine_t *self = machine_of (lua);
    const script_run_t *run = self->run;
    lua_settop (lua, 0);
    lua_rawgeti (lua, LUA_REGISTRYINDEX, self->globals);
    lua_replace (lua, LUA_GLOBALSINDEX);
    s_push_own (lua, &self->on_error, s_handle);
    s_push_own (lua, &self->prepare, s_prepare);
    int status = lua_pcall (lua, 0, 1, 0);
    if (status == 0 && !lua_isfunction (lua, -1)) {
        buf_t why = BUF_INIT;
        s_write_syntax (lua, &why);
        resp_write_error_bytes ((resp_writer_t) { self->reply, run->protocol }, buf_bytes (&why));
        buf_clear (&why);
        return 0;
    }
    if (status == 0) {
        self->running = lua;
        machine_set_hook (self);
        status = lua_pcall (lua, 0, 1, 1);
        self->running = NULL;
        lua_sethook (lua, NULL, 0, 0);
    }
    if (status != 0 && self->relay.table && self->end == SCRIPT_ENDED) // The stand-in may be the cause
        self->end = SCRIPT_AGAIN;
    if (self->end != SCRIPT_ENDED && status != LUA_ERRRUN) // It ended before it could be stopped
        machine_push_stop (lua, self->end);
    if (status != 0 || self->end != SCRIPT_ENDED)
        machine_write_error (lua);
    else if (!machine_finish_relay (lua))
        machine_write_reply (lua);
    s_forget_words (lua);
    return 0;
}

//  Lua would end the process after an error outside any protected call. A script can cause one: memory runs
//  out while the stack of a suspended coroutine grows.
static int
s_panic (lua_State *lua)
{
    longjmp (machine_of (lua)->panic, 1);
}

//  Calls a function in the state, and returns false if it raised an error.
static bool
s_protect (machine_t *self, lua_CFunction function, void *arg)
{
    if (setjmp (self->panic)) {
        self->running = NULL;
        self->dirty = true;
        return false;
    }
    if (lua_cpcall (self->state, function, arg) == 0)
        return true;
    lua_settop (self->state, 0);
    return false;
}

static void
s_close (machine_t *self)
{
    if (self->state)
        lua_close (self->state);
    block_cache_clear (&self->cache);
    self->on_error = self->prepare = 0;
    self->state = NULL;
    s_compiled_scripts -= self->functions_count;
    self->functions_count = 0;
}

//  Makes a new state if there is none. False: there is no memory.
static bool
s_begin (machine_t *self)
{
    if (self->state)
        return true;
    self->dirty = false;
    self->state = lua_newstate (machine_allocate, self);
    if (self->state)
        lua_atpanic (self->state, s_panic);
    if (!self->state || !s_protect (self, s_build, NULL)) {
        s_close (self);
        return false;
    }
    self->rest = self->used;
    return true;
}

//  A collection allocates when it shrinks the table of strings, so it can fail.
static int
s_collect_all (lua_State *lua)
{
    lua_gc (lua, LUA_GCCOLLECT, 0);
    return 0;
}

//  Compiled scripts leave half of the memory to those that run.
static void
s_collect_garbage (machine_t *self)
{
    bool collected = s_protect (self, s_collect_all, NULL);
    self->rest = self->used;
    if (!collected || (self->rest > self->limit / 2 && self->functions_count))
        s_close (self);
}

static script_end_t
s_run_script (void *machine, const script_run_t *run, buf_t *reply)
{
    machine_t *self = machine;
    size_t before = reply->size;
    bool ready = s_begin (self);
    self->run = run;
    self->runs++;
    self->reply = reply;
    self->protocol = 2;
    self->relay.table = NULL;
    s_seed (self, run->seed);
    machine_start (self, run->steps);
    self->allowance = run->allowance;
    if (!ready || !s_protect (self, s_run, NULL)) { // There was no memory for what surrounds the script
        reply->size = before;
        resp_write_error ((resp_writer_t) { reply, run->protocol }, MACHINE_LARGE);
        self->end = SCRIPT_LARGE;
        self->dirty = true;
    }
    script_end_t end = self->end;
    self->limit = self->base_limit;
    if (self->dirty || self->used > self->limit)
        s_close (self);
    else if (end != SCRIPT_ENDED || self->used > 2 * self->rest + S_GARBAGE)
        s_collect_garbage (self);
    buf_trim (&self->numbers, S_GARBAGE);
    buf_trim (&self->text, S_GARBAGE);
    return end;
}

typedef struct {
    bytes_t text;
    const char *id;
    buf_t *why;
} s_check_t;

static int
s_check (lua_State *lua)
{
    const s_check_t *check = lua_touserdata (lua, 1);
    if (!s_push_function (lua, check->text, check->id))
        s_write_syntax (lua, check->why);
    return 0;
}

//  This runs on the thread that serves clients. A script that needs too much time or memory to compile here
//  is accepted unchecked: it is compiled when it runs, under the limits for long scripts.
static bool
s_compile_script (void *machine, bytes_t text, const char *id, buf_t *why)
{
    machine_t *self = machine;
    s_check_t check = { text, id, why };
    size_t before = why->size;
    for (int attempt = 0; attempt < 2 && s_begin (self); attempt++) {
        bool was_empty = self->functions_count == 0;
        self->run = NULL;
        machine_start (self, S_CHECK_STEPS);
        (void) s_protect (self, s_check, &check);
        if (!self->dirty)
            break;
        s_close (self); // Those that were compiled before may have taken the memory
        if (was_empty)
            break;
    }
    return why->size == before && !why->failed;
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

static void
s_destroy (void **machine_p)
{
    machine_t *self = *machine_p;
    if (!self)
        return;
    s_close (self);
    buf_clear (&self->numbers);
    buf_clear (&self->text);
    mem_free (self->args);
    mem_free (self);
    *machine_p = NULL;
}

static void *
s_create (uint64_t memory)
{
    machine_t *self = mem_alloc_zero (1, sizeof (machine_t));
    void *machine = self;
    if (!self)
        return NULL;
    self->limit = self->base_limit = memory;
    if (!s_begin (self))
        s_destroy (&machine);
    return machine;
}

const interpreter_port_t *
lua_interpreter (void)
{
    static const interpreter_port_t port = { s_create, s_destroy, s_compile_script, s_run_script, s_flush };
    return &port;
}

#else

const interpreter_port_t *
lua_interpreter (void)
{
    return NULL;
}

#endif
