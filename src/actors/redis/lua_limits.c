//  lua_limits: stops scripts that use too many instructions, too much CPU time or too much memory.
//
//  Lua calls a hook after a number of instructions and at every function call. One instruction can take time
//  in proportion to the size of a string or table, so the interval shrinks as the largest memory block grows.
//  Loops in C get no hooks and call machine_work instead. Once a script has been stopped, every further
//  instruction fails, so pcall cannot keep it alive.
//  SPDX-License-Identifier: MPL-2.0
#include "host/clocks.h"

#ifdef HAVE_LUA
#    include <time.h>

#    include "base/mem.h"
#    include "lua_impl.h"

#    define S_STEP_NS 50            // CPU time that is allowed for each instruction of the limit
#    define S_BYTE_NS 2             // Extra time for each byte that a script receives
#    define S_STORED_BYTE_NS 8      // And for each that it stores, which may need new pages
#    define S_TIMED_STEPS_MIN 20000 // Less than a millisecond cannot be measured reliably
#    define S_COMPILE_BYTE_NS 150
#    define S_COMPILE_NS_MAX 10000000
#    define S_SAMPLE_NS 500000
#    define S_STEPS_MAX (UINT64_C (1) << 50)
#    define S_INTERVAL_MAX 1000 // Instructions between two checks
#    define S_CREDIT_MAX 32     // Units of work in C between two checks
#    define S_STEP_BYTES 8    // The slowest instructions process this much in the time of a few ordinary ones
#    define S_REPLY_GROWTH 16 // Short strings in a table take this many times the size of their reply
#    define S_CLASS_MIN 12    // Blocks under 4 KiB are not counted

machine_t *
machine_of (lua_State *lua)
{
    void *self;
    (void) lua_getallocf (lua, &self);
    return self;
}

//  ------------------------------------------------------------------------------------------------
//  Stopping

void
machine_push_stop (lua_State *lua, script_end_t end)
{
    lua_createtable (lua, 0, 3);
    lua_pushstring (lua, end == SCRIPT_LARGE ? MACHINE_LARGE : machine_of (lua)->stop_reason);
    lua_setfield (lua, -2, "err");
}

int
machine_stop (lua_State *lua, script_end_t end)
{
    machine_t *self = machine_of (lua);
    self->end = end;
    machine_check_soon (self);
    machine_push_stop (lua, end);
    return lua_error (lua);
}

//  ------------------------------------------------------------------------------------------------
//  Time and instructions

static uint64_t
s_timed_steps (uint64_t steps)
{
    return steps < S_TIMED_STEPS_MIN ? S_TIMED_STEPS_MIN : steps > S_STEPS_MAX ? S_STEPS_MAX : steps;
}

//  An upper bound for the thread's CPU time. Reading it takes a system call, which many short scripts share.
static uint64_t
s_cpu_time_bound (uint64_t now)
{
    static _Thread_local uint64_t sampled_at, sample;
    if (now - sampled_at > S_SAMPLE_NS) {
        sampled_at = now;
        sample = clocks_ns (CLOCK_THREAD_CPUTIME_ID);
    }
    return sample + (now - sampled_at);
}

//  How many operations on the largest block fit into about the script's time limit.
static int
s_interval (const machine_t *self)
{
    unsigned largest = self->block_classes ? 31 - (unsigned) __builtin_clz (self->block_classes)
                                           : S_CLASS_MIN;
    uint64_t interval = s_timed_steps (self->steps_limit) * S_STEP_BYTES >> largest;
    return interval < 1 ? 1 : interval > S_INTERVAL_MAX ? S_INTERVAL_MAX : (int) interval;
}

static void
s_renew_credit (machine_t *self)
{
    int interval = s_interval (self);
    self->credit = (uint64_t) (interval < S_CREDIT_MAX ? interval : S_CREDIT_MAX);
}

void
machine_start (machine_t *self, uint64_t steps)
{
    uint64_t time = s_timed_steps (steps) * S_STEP_NS;
    self->end = SCRIPT_ENDED;
    self->steps = self->steps_limit = steps;
    self->extra_bytes = 0;
    self->allowance = NULL;
    self->stop_reason = MACHINE_LONG;
    self->has_progressed = false;
    s_renew_credit (self);
    uint64_t now = clocks_ns (CLOCK_MONOTONIC);
    self->next_check = now + time;
    self->deadline = s_cpu_time_bound (now) + time;
}

void
machine_allow_bytes (machine_t *self, uint64_t bytes)
{
    bytes = bytes < self->limit - self->extra_bytes ? bytes : self->limit - self->extra_bytes;
    self->extra_bytes += bytes;
    self->deadline += bytes * S_BYTE_NS;
}

void
machine_allow_compiling (machine_t *self, uint64_t bytes)
{
    self->deadline += sooner (bytes * S_COMPILE_BYTE_NS, S_COMPILE_NS_MAX);
}

void
machine_note_progress (machine_t *self, uint64_t reply_bytes)
{
    const script_allowance_t *allowance = self->allowance;
    if (!allowance)
        return;
    if (allowance->memory_max > self->limit)
        self->limit = sooner (self->limit + S_REPLY_GROWTH * reply_bytes, allowance->memory_max);
    if (allowance->renews_steps && !*self->run->lacks) {
        self->steps = self->steps_limit;
        self->has_progressed = true;
    }
}

//  Reading the thread's CPU time takes a system call. It cannot advance faster than the monotonic
//  clock, which is cheap to read, so that one decides when to look.
bool
machine_may_continue (machine_t *self)
{
    uint64_t now = clocks_ns (CLOCK_MONOTONIC);
    const script_allowance_t *allowance = self->allowance;
    if (self->end == SCRIPT_ENDED && allowance
        && (allowance->is_killed || *allowance->is_stopping || now >= allowance->until)) {
        self->end = SCRIPT_LONG;
        self->stop_reason = now >= allowance->until ? SCRIPT_LATE : SCRIPT_KILLED;
    }
    if (self->end == SCRIPT_ENDED && now >= self->next_check) {
        uint64_t used = clocks_ns (CLOCK_THREAD_CPUTIME_ID);
        if (self->has_progressed)
            self->deadline = used + s_timed_steps (self->steps_limit) * S_STEP_NS
                             + self->extra_bytes * S_BYTE_NS;
        self->has_progressed = false;
        const script_run_t *run = self->run;
        uint64_t stored = run && run->stored_bytes ? run->stored_bytes (run->arg) : 0;
        uint64_t deadline = self->deadline + stored * S_STORED_BYTE_NS;
        if (used >= deadline)
            self->end = SCRIPT_LONG;
        else
            self->next_check = now + (deadline - used);
    }
    return self->end == SCRIPT_ENDED;
}

void
machine_check (lua_State *lua)
{
    machine_t *self = machine_of (lua);
    if (!machine_may_continue (self))
        machine_stop (lua, self->end);
    s_renew_credit (self);
}

void
machine_work (lua_State *lua, uint64_t units)
{
    machine_t *self = machine_of (lua);
    if (units < self->credit)
        self->credit -= units;
    else
        machine_check (lua);
}

void
machine_charge (lua_State *lua, uint64_t steps)
{
    machine_t *self = machine_of (lua);
    if (self->end == SCRIPT_ENDED && self->steps < steps)
        machine_stop (lua, SCRIPT_LONG);
    machine_work (lua, steps);
    self->steps -= steps;
}

//  Lua collects when memory has doubled, and does not when there is none: that would halve the limit.
static void
s_collect_early (lua_State *lua, machine_t *self)
{
    if (self->used < self->limit / 2 || self->used < self->rest + self->rest / 2)
        return;
    lua_gc (lua, LUA_GCCOLLECT, 0);
    self->rest = self->used;
}

static void
s_hook (lua_State *lua, lua_Debug *where)
{
    machine_t *self = machine_of (lua);
    if (self->relay.table && self->end == SCRIPT_ENDED)
        machine_stop (lua, SCRIPT_AGAIN);
    if (where->event != LUA_HOOKCOUNT) {
        machine_work (lua, 1);
        return;
    }
    int count = lua_gethookcount (lua);
    self->credit = 0;
    machine_charge (lua, (uint64_t) count);
    s_collect_early (lua, self);
    if (s_interval (self) != count)
        lua_sethook (lua, s_hook, LUA_MASKCOUNT | LUA_MASKCALL, s_interval (self));
}

void
machine_set_hook (machine_t *self)
{
    uint64_t count = sooner ((uint64_t) s_interval (self), self->steps + 1);
    lua_sethook (self->running, s_hook, LUA_MASKCOUNT | LUA_MASKCALL,
                 self->end == SCRIPT_ENDED ? (int) count : 1);
}

void
machine_check_soon (machine_t *self)
{
    self->credit = 0;
    if (self->running)
        lua_sethook (self->running, s_hook, LUA_MASKCOUNT | LUA_MASKCALL, 1);
}

void
machine_check_after_one (machine_t *self)
{
    lua_sethook (self->state, s_hook, LUA_MASKCOUNT | LUA_MASKCALL, 2);
}

//  ------------------------------------------------------------------------------------------------
//  Memory

//  Blocks are counted by size class, which is the position of the highest bit of their size.
static void
s_count_block (machine_t *self, size_t size, bool added)
{
    if (size >> S_CLASS_MIN == 0)
        return;
    unsigned class = 31 - (unsigned) __builtin_clz ((uint32_t) size);
    uint32_t bit = UINT32_C (1) << class;
    if (added) {
        if (bit > self->block_classes)
            machine_check_soon (self);
        self->blocks[class]++;
        self->block_classes |= bit;
    } else if (--self->blocks[class] == 0)
        self->block_classes &= ~bit;
}

void *
machine_allocate (void *arg, void *block, size_t before, size_t after)
{
    machine_t *self = arg;
    void *resized = NULL;
    if (after == 0)
        block_cache_free (&self->cache, block, before);
    else {
        if (after <= before || (after <= MACHINE_BLOCK_MAX && self->used + (after - before) <= self->limit))
            resized = block_cache_resize (&self->cache, block, after);
        if (!resized) {
            self->end = self->end == SCRIPT_ENDED ? SCRIPT_LARGE : self->end;
            self->dirty = true; // The failed operation may have left an object half built
            machine_check_soon (self);
            return NULL;
        }
    }
    self->used += after - before;
    s_count_block (self, after, true);
    s_count_block (self, before, false);
    return resized;
}

uint8_t *
machine_extend (lua_State *lua, size_t size)
{
    machine_t *self = machine_of (lua);
    buf_t *text = &self->text;
    size_t most = self->limit < MACHINE_BLOCK_MAX ? (size_t) self->limit : MACHINE_BLOCK_MAX;
    if (size > most - text->size || !buf_reserve (text, size + 1))
        machine_stop (lua, SCRIPT_LARGE);
    text->size += size;
    return text->data + text->size - size;
}

void
machine_append (lua_State *lua, const void *data, size_t size)
{
    memcpy (machine_extend (lua, size), data, size);
}

int
machine_push_text (lua_State *lua)
{
    const buf_t *text = &machine_of (lua)->text;
    lua_pushlstring (lua, text->size ? (const char *) text->data : "", text->size);
    return 1;
}

#endif
