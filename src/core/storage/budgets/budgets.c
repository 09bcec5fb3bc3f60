//  budgets: see budgets.h.
//  SPDX-License-Identifier: MPL-2.0
#include "budgets.h"

#include "base/hash.h"
#include "base/mem.h"
#include "cluster/view/view.h"
#include "base/sizing.h"
#include "budget.h"

#define S_SLACK 16 // Fractions of the process's limit, and of the entries' size, that one step changes
#define S_STEP_MS 1000
#define S_WORKING_COPIES 4        // Working memory also passes through interpreters, messages and logs
#define S_WORKING_LINGER_MS 10000 // The allocator takes about this long to return it

#define S_GRACE_FACTOR 6 // A stored collection is up to this many times as large as its intents
#define S_GRACE_MS 2000
#define S_GARBAGE_MS 250           // Steps are a millisecond apart, but may reach a replica in bursts
#define S_WAITING_MS 300           // Longer than the time between two ticks
#define S_GRACE_BYTES_PER_MS 32768 // Deleted collections are freed faster than this

typedef struct s_map {
    budget_pair_t pair; // Must be first, because budgets_leave gets its address
    struct s_map *next;
    uint32_t users;
    size_t size;
    uint8_t name[];
} s_map_t;

#define S_NAME_BUCKETS 1024

struct budgets {
    budget_pair_t node;
    uint64_t process, bytes; // Limits: of the process, and of the node's entries as configured
    uint64_t step_at;        // Time of the next reduction
    pressure_t state;
    _Atomic uint64_t working;             // See budgets_add_working
    uint64_t working_peak, working_until; // Its recent maximum, and for how long that counts
    uint64_t overhead;                    // What the process needed beyond its entries before that
    _Atomic uint64_t grace_bytes, grace_until, garbage_until, waiting_until;
    _Atomic bool evicts;
    _Atomic uint64_t history[SIZING_ACTORS_MAX]; // Bytes, by storage actor
    atomic_flag busy; // Guards the list; held briefly when a map or its limits come or go
    s_map_t *maps;
    _Atomic uint32_t names[S_NAME_BUCKETS]; // Counts the maps by hash, so that a miss rarely needs the lock
};

budgets_t *
budgets_new (void)
{
    return mem_alloc_zero (1, sizeof (budgets_t));
}

void
budgets_destroy (budgets_t **self_p)
{
    budgets_t *self = *self_p;
    if (!self)
        return;
    while (self->maps) {
        s_map_t *map = self->maps;
        self->maps = map->next;
        mem_free (map);
    }
    mem_free (self);
    *self_p = NULL;
}

budget_pair_t *
budgets_node (budgets_t *self)
{
    return &self->node;
}

void
budgets_set_limits (budgets_t *self, const memory_limits_t *limits)
{
    self->process = limits->process;
    self->bytes = memory_limits_bytes (limits);
    self->evicts = limits->policy != MAP_POLICY_NODE && limits->policy != MAP_POLICY_NONE;
    self->step_at = 0;
    self->state = PRESSURE_NONE;
    self->node.bytes.target = 0;
    //  When a limit is removed, its budget stays as it is. An actor that has not heard of the change yet
    //  would otherwise take 0 for the limit, and evict everything.
    if (self->bytes)
        budget_set (&self->node.bytes, self->bytes);
    if (limits->entries)
        budget_set (&self->node.entries, limits->entries);
}

bool
budgets_evict (const budgets_t *self)
{
    return self && self->evicts;
}

bool
budgets_bounded (const budgets_t *self)
{
    return self->process != 0;
}

void
budgets_add_working (budgets_t *self, uint64_t bytes)
{
    if (self && bytes)
        self->working += bytes;
}

uint64_t
budgets_grace (const budgets_t *self, uint64_t now)
{
    return self && now < self->grace_until ? self->grace_bytes : 0;
}

//  Actors may overwrite each other's values, but each reports again in its next turn.
void
budgets_report_intents (budgets_t *self, uint64_t bytes, uint64_t now)
{
    if (!self || bytes < BUDGET_GRACE_LEAST)
        return;
    uint64_t grace = budgets_grace (self, now);
    bytes *= S_GRACE_FACTOR;
    if (bytes < grace / S_SLACK) // Small transactions must not prolong the grace of a large one
        return;
    self->grace_bytes = grace = bytes > grace ? bytes : grace;
    self->grace_until = now + S_GRACE_MS + grace / S_GRACE_BYTES_PER_MS;
}

void
budgets_end_grace (budgets_t *self)
{
    if (self)
        self->grace_until = 0;
}

void
budgets_report_garbage (budgets_t *self, uint64_t now)
{
    if (self)
        self->garbage_until = now + S_GARBAGE_MS;
}

bool
budgets_are_freeing_garbage (const budgets_t *self, uint64_t now)
{
    return self && now < self->garbage_until;
}

void
budgets_report_waiting_writes (budgets_t *self, uint64_t now)
{
    if (self)
        self->waiting_until = now + S_WAITING_MS;
}

bool
budgets_have_waiting_writes (const budgets_t *self, uint64_t now)
{
    return self && now < self->waiting_until;
}

//  The part of the process's growth that working memory explains.
static uint64_t
s_transient_bytes (budgets_t *self, uint64_t overhead, uint64_t now)
{
    uint64_t working = self->working;
    if (working >= self->working_peak || now >= self->working_until) {
        self->working_peak = working;
        self->working_until = now + S_WORKING_LINGER_MS;
    }
    if (self->working_peak == 0 || overhead < self->overhead)
        self->overhead = overhead;
    uint64_t growth = overhead - self->overhead, most = self->working_peak * S_WORKING_COPIES;
    return growth < most ? growth : most;
}

pressure_t
budgets_process (budgets_t *self, uint64_t resident, uint64_t now)
{
    budget_t *bytes = &self->node.bytes;
    int64_t held = (int64_t) atomic_load (&bytes->limit) - atomic_load (&bytes->left);
    uint64_t used = held > 0 ? (uint64_t) held : 0, limit = self->bytes;
    resident -= s_transient_bytes (self, resident > used ? resident - used : 0, now);
    if (resident <= self->process) {
        uint64_t room = used + (self->process - resident);
        limit = room < limit ? room : limit;
        bytes->target = 0;
        //  Slightly less than the interval that counts
        if (resident < self->process - self->process / S_SLACK)
            self->state = PRESSURE_NONE;
        else if (self->state == PRESSURE_OVER) // A full cache always stays this close to the limit
            self->state = PRESSURE_FULL;
    } else {
        uint64_t excess = resident - self->process, most = used / S_SLACK;
        bytes->target = excess < used ? used - excess : 1;
        self->state = excess > self->process / S_SLACK ? PRESSURE_OVER : PRESSURE_FULL;
        if (now < self->step_at)
            return self->state;
        self->step_at = now + S_STEP_MS;
        limit = used - (excess < most ? excess : most);
    }
    budget_set (bytes, limit ? limit : 1); // 0 would mean no limit
    return self->state;
}

static void
s_lock (budgets_t *self)
{
    while (atomic_flag_test_and_set_explicit (&self->busy, memory_order_acquire))
        ;
}

static void
s_unlock (budgets_t *self)
{
    atomic_flag_clear_explicit (&self->busy, memory_order_release);
}

static _Atomic uint32_t *
s_bucket (budgets_t *self, bytes_t name)
{
    return &self->names[hash_bytes (name) % S_NAME_BUCKETS];
}

static s_map_t *
s_find (const budgets_t *self, bytes_t name)
{
    s_map_t *map = self->maps;
    while (map && !bytes_equal (bytes_of (map->name, map->size), name))
        map = map->next;
    return map;
}

bool
budgets_have_map (budgets_t *self, bytes_t name)
{
    if (atomic_load_explicit (s_bucket (self, name), memory_order_relaxed) == 0)
        return false;
    s_lock (self);
    bool found = s_find (self, name) != NULL;
    s_unlock (self);
    return found;
}

budget_pair_t *
budgets_join (budgets_t *self, bytes_t name)
{
    s_map_t *fresh = mem_alloc_zero (1, sizeof (s_map_t) + name.size);
    if (!fresh)
        return NULL;
    fresh->size = name.size;
    memcpy (fresh->name, name.data, name.size);
    s_lock (self);
    s_map_t *map = s_find (self, name);
    if (!map) {
        ++*s_bucket (self, name);
        map = fresh;
        map->next = self->maps;
        self->maps = map;
    }
    map->users++;
    s_unlock (self);
    if (map != fresh)
        mem_free (fresh);
    return &map->pair;
}

void
budgets_leave (budgets_t *self, budget_pair_t *pair)
{
    s_map_t *map = (s_map_t *) pair;
    s_lock (self);
    bool last = --map->users == 0;
    for (s_map_t **link = &self->maps; last && *link; link = &(*link)->next)
        if (*link == map) {
            *link = map->next;
            --*s_bucket (self, bytes_of (map->name, map->size));
            break;
        }
    s_unlock (self);
    if (last)
        mem_free (map);
}

_Atomic uint64_t *
budgets_map_used_at (budget_pair_t *pair)
{
    return &pair->used_at;
}

//  This is max-min fairness: actors below the level keep what they have, and the others divide the rest.
uint64_t
budgets_share_history (budgets_t *self, uint32_t actor, uint32_t actors, uint64_t share, uint64_t bytes)
{
    if (atomic_load_explicit (&self->history[actor], memory_order_relaxed) != bytes)
        atomic_store_explicit (&self->history[actor], bytes, memory_order_relaxed);
    for (uint64_t level = share;;) {
        uint64_t rest = share * actors, contenders = 1;
        for (uint32_t other = 0; other < actors; other++) {
            uint64_t held = atomic_load_explicit (&self->history[other], memory_order_relaxed);
            if (other != actor && held >= level)
                contenders++;
            else if (other != actor)
                rest -= held < rest ? held : rest;
        }
        if (rest / contenders <= level)
            return level;
        level = rest / contenders;
    }
}
