//  sim_redis_judge: checks that writes execute once, that transactions are atomic and linearizable, and that
//  no message arrives before its commit.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <stdlib.h>

#include "sim_precedence.h"
#include "sim_redis_history.h"

static void
s_fail (const redis_history_t *self, const char *rule, const redis_call_t *call, const char *what,
        const redis_call_t *other)
{
    if (other)
        sim_fail (self->sim, "redis, %s: call %td (%s) %s call %td (%s)", rule, call - self->calls,
                  call->name, what, other - self->calls, other->name);
    else
        sim_fail (self->sim, "redis, %s: call %td (%s) %s", rule, call - self->calls, call->name, what);
}

//  ------------------------------------------------------------------------------------------------
//  What the contract promises

static bool
s_is_transaction (const redis_call_t *call)
{
    return call->kind == CALL_SCRIPT || call->kind == CALL_EXEC;
}

static bool
s_is_atomic (const redis_call_t *call)
{
    return call->count < 2 || s_is_transaction (call);
}

//  ------------------------------------------------------------------------------------------------
//  Each write executes once

static void
s_check_writes (const redis_history_t *self, const redis_call_t *call)
{
    bool succeeded = call->outcome == CALL_SUCCEEDED;
    bool is_whole = s_is_atomic (call) && redis_call_has_effect (call);
    uint32_t removed = 0;
    if ((call->outcome == CALL_TIMEOUT && redis_call_has_effect (call))
        || (call->outcome == CALL_REFUSED && is_whole))
        s_fail (self, "once", call, "took effect, although its error says that it did not", NULL);
    for (const redis_access_t *access = call->accesses; access < call->accesses + call->count; access++) {
        removed += access->kind == ACCESS_REMOVE && access->version;
        if (access->kind == ACCESS_READ || access->kind == ACCESS_REMOVE)
            continue;
        if (!access->version && (succeeded || access->applied))
            s_fail (self, "once", call, "has lost a write", NULL);
        else if (!access->version && is_whole)
            s_fail (self, "atomicity", call, "took effect only in part", NULL);
        else if (succeeded && access->result != access->version)
            s_fail (self, "once", call, "has a reply that does not match its write", NULL);
    }
    if (succeeded && call->accesses[0].kind == ACCESS_REMOVE && call->accesses[0].result != removed)
        s_fail (self, "once", call, "has miscounted the keys that it removed", NULL);
}

//  ------------------------------------------------------------------------------------------------
//  One sequence of operations explains all replies, commits and messages

typedef struct {
    const redis_history_t *history;
    precedence_t *graph;
    uint32_t log_writers[REDIS_LOGS][REDIS_CALLS_MAX + 2], cell_writers[REDIS_KEYS_MAX][3];
} sequence_t;

//  An atomic call is one operation, and any other call has one for each key. They are numbered from 1.
//  Returns 0 if the operation is not known to have happened.
static uint32_t
s_operation (const sequence_t *self, const redis_call_t *call, uint32_t at)
{
    bool is_atomic = s_is_atomic (call);
    bool has_effect = is_atomic ? redis_call_has_effect (call) : call->accesses[at].version != 0;
    if (call->outcome != CALL_SUCCEEDED && !has_effect)
        return 0;
    return 1 + (uint32_t) (call - self->history->calls) * REDIS_ACCESSES + (is_atomic ? 0 : at);
}

//  Returns the operations that wrote a key, indexed by version.
static uint32_t *
s_writers (sequence_t *self, uint32_t key)
{
    return key < REDIS_LOGS ? self->log_writers[key] : self->cell_writers[key];
}

static void
s_order (sequence_t *self, uint32_t earlier, uint32_t later)
{
    if (earlier && later)
        precedence_add (self->graph, earlier, later);
}

//  A write takes effect when it is committed. One that spans partitions may do so once it has been prepared.
static void
s_add_intervals (sequence_t *self, const redis_call_t *call)
{
    for (uint32_t at = 0; at == 0 || at < call->count; at++) {
        const redis_access_t *access = &call->accesses[at];
        uint32_t operation = s_operation (self, call, at);
        if (!operation)
            continue;
        uint64_t prepared = access->key < REDIS_LOGS ? call->prepared
                                                     : self->history->keys[access->key].prepared;
        precedence_not_before (self->graph, operation, call->sent);
        precedence_not_before (self->graph, operation,
                               prepared && prepared < access->applied ? prepared : access->applied);
        precedence_not_after (self->graph, operation, access->applied);
        if (call->outcome == CALL_SUCCEEDED)
            precedence_not_after (self->graph, operation, call->answered);
        if (access->version)
            s_writers (self, access->key)[access->version] = operation;
    }
}

static void
s_add_versions (sequence_t *self, const redis_call_t *call)
{
    for (uint32_t at = 0; at < call->count; at++) {
        const redis_access_t *access = &call->accesses[at];
        const uint32_t *writers = s_writers (self, access->key);
        uint32_t operation = s_operation (self, call, at);
        uint32_t seen = access->kind == ACCESS_READ ? access->result : 0;
        bool is_cell = access->key >= REDIS_LOGS;
        if (access->version)
            s_order (self, writers[access->version - 1], operation);
        else if (call->outcome != CALL_SUCCEEDED)
            continue;
        else if (seen > (is_cell ? 1 : REDIS_CALLS_MAX) || (seen && !writers[seen]))
            s_fail (self->history, "atomicity", call, "has read a write that was never committed", NULL);
        else if (seen || !is_cell || !writers[2]) { // Otherwise the cell may also have been removed already
            s_order (self, writers[seen], operation);
            s_order (self, operation, writers[seen + 1]);
        }
    }
}

static void
s_add_messages (sequence_t *self, const redis_call_t *call)
{
    for (uint32_t at = 0; at < REDIS_SUBSCRIBERS; at++)
        precedence_not_after (self->graph, s_operation (self, call, 0), call->heard[at]);
}

//  Adds one kind of constraint for every call, and blames `rule` if no sequence is left.
static void
s_constrain (sequence_t *self, void (*add) (sequence_t *, const redis_call_t *), const char *rule)
{
    const redis_call_t *calls = self->history->calls;
    uint32_t earlier, later;
    for (uint32_t at = 0; at < self->history->calls_count; at++)
        add (self, &calls[at]);
    if (precedence_check (self->graph, &earlier, &later))
        return;
    const redis_call_t *call = &calls[(later - 1) / REDIS_ACCESSES];
    if (earlier == later)
        s_fail (self->history, rule, call, "was visible before all of it was committed", NULL);
    else
        s_fail (self->history, rule, call, "has overtaken", &calls[(earlier - 1) / REDIS_ACCESSES]);
}

static void
s_check_sequence (const redis_history_t *history)
{
    sequence_t *self = calloc (1, sizeof *self);
    assert (self);
    self->history = history;
    self->graph = precedence_new (1 + history->calls_count * REDIS_ACCESSES);
    s_constrain (self, s_add_intervals, "atomicity");
    s_constrain (self, s_add_versions, "atomicity");
    s_constrain (self, s_add_messages, "rule 4");
    precedence_destroy (&self->graph);
    free (self);
}

void
redis_judge (const redis_history_t *self)
{
    const redis_call_t *end = self->calls + self->calls_count;
    for (const redis_call_t *call = self->calls; call < end; call++)
        s_check_writes (self, call);
    s_check_sequence (self);
}
