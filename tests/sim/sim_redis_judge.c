//  sim_redis_judge: checks a history against the guarantees for Redis connections (doc/consistency.md). It
//  shares no code or table with the gateway. Each write must execute once, and these rules must hold:
//
//  1. With one partition or on a standalone node, a connection's commands take effect in order.
//  2. With gateway.order=per-key, those for one key do, and so do barriers and messages (s_waits_for).
//  3. By default, rule 1 holds for any number of partitions, and commands on several keys are atomic.
//  4. Messages of transactions that share a key arrive in the order of their commits, and never before them.
//  5. Only a command's own time counts against its deadline, and a timeout cancels those that waited for it.
//  6. A refusal cancels those that waited for it and may add data.
//  7. Commands that share a commit do not share its refusal.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <stdlib.h>

#include "protocol/publication.h"
#include "sim_precedence.h"
#include "sim_redis_history.h"

#define S_SLACK_US 250000 // Allows for clock drift and busy threads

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

static const char *
s_order_rule (const plan_t *plan)
{
    return plan->partitions == 1 || plan->slots == 1 ? "rule 1" : plan->orders_per_key ? "rule 2" : "rule 3";
}

static bool
s_is_total (const plan_t *plan)
{
    return plan->partitions == 1 || plan->slots == 1 || !plan->orders_per_key;
}

static bool
s_is_transaction (const redis_call_t *call)
{
    return call->kind == CALL_SCRIPT || call->kind == CALL_EXEC;
}

static bool
s_is_atomic (const plan_t *plan, const redis_call_t *call)
{
    return call->count < 2 || s_is_transaction (call) || plan->partitions == 1 || !plan->orders_per_key;
}

//  Returns true if the two calls and all between them are scripts with one key.
static bool
s_are_simple_scripts (const redis_call_t *earlier, const redis_call_t *later)
{
    for (const redis_call_t *call = earlier; call <= later; call++)
        if (call->connection == later->connection && (call->kind != CALL_SCRIPT || call->count > 1))
            return false;
    return true;
}

//  Returns true if two calls of a connection keep their order, whatever their keys are.
static bool
s_waits_for (const plan_t *plan, const redis_call_t *earlier, const redis_call_t *later)
{
    if (s_is_total (plan))
        return true;
    if (later->kind == CALL_PLAIN)
        return earlier->kind != CALL_PLAIN && earlier->kind != CALL_PUBLISH;
    return !s_are_simple_scripts (earlier, later);
}

static bool
s_has_expired (const redis_call_t *call)
{
    return call->outcome == CALL_TIMEOUT || call->outcome == CALL_MAYBE;
}

//  ------------------------------------------------------------------------------------------------
//  Each write executes once

static void
s_check_writes (const redis_history_t *self, const redis_call_t *call)
{
    bool succeeded = call->outcome == CALL_SUCCEEDED;
    bool is_whole = s_is_atomic (&self->sim->plan, call) && redis_call_has_effect (call);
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
//  Rules 1 to 3: one sequence of operations explains all replies, commits and messages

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
    bool is_atomic = s_is_atomic (&self->history->sim->plan, call);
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
        if (!access->is_early)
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

static bool
s_is_plain_read (const plan_t *plan, const redis_call_t *call)
{
    bool is_plain = call->count == 1 || (call->count > 1 && !s_is_atomic (plan, call));
    for (uint32_t at = 0; at < call->count; at++)
        is_plain = is_plain && call->accesses[at].kind == ACCESS_READ;
    return is_plain;
}

static void
s_add_connection_order (sequence_t *self, const redis_call_t *later)
{
    for (const redis_call_t *earlier = self->history->calls; earlier < later; earlier++) {
        //  A call with an unknown outcome may take effect after calls that the gateway received later.
        bool is_concurrent = earlier->outcome == CALL_SUCCEEDED && earlier->answered > later->sent;
        if (earlier->connection != later->connection || (!is_concurrent && earlier->packet != later->packet))
            continue;
        //  A router relies on its connections to keep the order of reads that it sends only once.
        const plan_t *plan = &self->history->sim->plan;
        if (plan->reorders && s_is_plain_read (plan, earlier) && s_is_plain_read (plan, later))
            continue;
        bool waits = s_waits_for (plan, earlier, later);
        for (uint32_t from = 0; from == 0 || from < earlier->count; from++)
            for (uint32_t to = 0; to == 0 || to < later->count; to++)
                if (waits || (earlier->count && earlier->accesses[from].key == later->accesses[to].key))
                    s_order (self, s_operation (self, earlier, from), s_operation (self, later, to));
    }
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
    s_constrain (self, s_add_connection_order, s_order_rule (&history->sim->plan));
    precedence_destroy (&self->graph);
    free (self);
}

//  ------------------------------------------------------------------------------------------------
//  Rule 4: messages

static bool
s_writes_before (const redis_call_t *first, const redis_call_t *second)
{
    for (const redis_access_t *a = first->accesses; a < first->accesses + first->count; a++)
        for (const redis_access_t *b = second->accesses; b < second->accesses + second->count; b++)
            if (a->key == b->key && a->version && a->version < b->version)
                return true;
    return false;
}

static bool
s_writes_between (const redis_call_t *first, const redis_call_t *call, const redis_call_t *second)
{
    for (const redis_access_t *access = call->accesses; access < call->accesses + call->count; access++) {
        const redis_call_t one_key = { .count = 1, .accesses = { *access } };
        if (s_writes_before (first, &one_key) && s_writes_before (&one_key, second))
            return true;
    }
    return false;
}

//  The later call waits only for the last one that wrote its key and published, which may have ended with
//  MAYBE and been given up. If its connection has closed, nobody has seen that reply.
static bool
s_has_maybe_between (const redis_history_t *self, const redis_call_t *first, const redis_call_t *second)
{
    for (const redis_call_t *call = self->calls; call < self->calls + self->calls_count; call++)
        if ((call->outcome == CALL_MAYBE || (call->outcome == CALL_UNANSWERED && !self->sim->plan.faultless))
            && call->publishes && call->slot == first->slot && s_writes_between (first, call, second))
            return true;
    return false;
}

static void
s_check_message (const redis_history_t *self, const redis_call_t *call, uint32_t subscriber)
{
    const plan_t *plan = &self->sim->plan;
    if (plan->faultless && call->outcome == CALL_SUCCEEDED) {
        if (!call->heard[subscriber])
            s_fail (self, "rule 4", call, "has lost its message in a healthy cluster", NULL);
        if (call->receivers != REDIS_SUBSCRIBERS)
            s_fail (self, "rule 4", call, "has miscounted the subscribers", NULL);
    }
    for (const redis_call_t *other = self->calls; other < self->calls + self->calls_count; other++) {
        if (other->heard_on[subscriber] != call->heard_on[subscriber]
            || other->heard[subscriber] <= call->heard[subscriber])
            continue;
        //  Messages cannot wait indefinitely for a member that has failed, or for an unknown outcome.
        bool may_pass = other->is_late[subscriber] || call->is_late[subscriber]
                        || other->outcome == CALL_MAYBE;
        bool has_timed_out = call->heard_us[subscriber] + S_SLACK_US
                             >= other->sent_us + PUBLICATION_WAIT_MS * UINT64_C (1000);
        if (s_writes_before (other, call) && !may_pass && !s_has_maybe_between (self, other, call))
            s_fail (self, "rule 4", call, "was heard before the earlier commit of", other);
        else if (other < call && other->connection == call->connection && other->outcome == CALL_SUCCEEDED
                 && s_waits_for (plan, other, call) && !has_timed_out)
            s_fail (self, "message order", call, "was heard before its connection's earlier", other);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Rule 5: deadlines

//  A call that failed may have lost only its reply, and then its successors were right to go ahead.
static bool
s_is_unexecuted_write (const redis_call_t *call)
{
    for (uint32_t at = 0; at < call->count; at++)
        if (call->accesses[at].kind == ACCESS_APPEND || call->accesses[at].kind == ACCESS_CREATE)
            return !redis_call_has_effect (call);
    return false;
}

//  Any other call may also wait for later ones, which share its batch.
static bool
s_is_last (const redis_history_t *self, const redis_call_t *call)
{
    for (const redis_call_t *later = call + 1; later < self->calls + self->calls_count; later++)
        if (later->connection == call->connection)
            return later->sent > call->answered;
    return true;
}

//  A deadline starts only when the gateway's window has room, which the calls of other connections may fill.
//  Returns the time by which those have left it, or 0 if they did not fill it.
static uint64_t
s_window_opens_at (const redis_history_t *self, const redis_call_t *call)
{
    uint64_t records = 0, opens_at = 0, deadline = self->sim->plan.gateway_deadline * 1000;
    for (const redis_call_t *earlier = self->calls; earlier < call; earlier++) {
        //  A call that was still waiting when its connection closed may only then have entered the window.
        uint64_t since = earlier->abandoned_us ? earlier->abandoned_us : earlier->sent_us;
        bool was_open = earlier->answered ? earlier->answered > call->sent : since + deadline > call->sent_us;
        if (earlier->slot != call->slot || !was_open)
            continue;
        records += earlier->count;
        //  The end of a call whose connection has closed is unknown.
        uint64_t ended_at = earlier->answered ? earlier->answered_us : call->answered_us;
        opens_at = ended_at > opens_at ? ended_at : opens_at;
    }
    return records >= config_value_at (self->sim, CONFIG_limits_window_records, call->slot) ? opens_at : 0;
}

static void
s_check_deadline (const redis_history_t *self, const redis_call_t *call)
{
    const plan_t *plan = &self->sim->plan;
    const uint64_t deadline = plan->gateway_deadline * 1000;
    const redis_call_t *blocker = NULL;
    bool follows_timeout = false;
    uint64_t first_since = call->sent_us > call->resumed_us ? call->sent_us : call->resumed_us;
    for (const redis_call_t *earlier = self->calls; earlier < call; earlier++) {
        if (earlier->connection != call->connection || earlier->answered < call->sent)
            continue;
        first_since = earlier->answered_us > first_since ? earlier->answered_us : first_since;
        //  A refusal hides a timeout on an isolated member, or for the second key of a call.
        follows_timeout |= s_has_expired (earlier) || earlier->outcome == CALL_REFUSED;
        bool has_same_key = earlier->count == 1 && call->count == 1
                            && earlier->accesses[0].key == call->accesses[0].key;
        if (!blocker && earlier->packet == call->packet && s_has_expired (earlier)
            && s_is_unexecuted_write (earlier) && (has_same_key || s_waits_for (plan, earlier, call)))
            blocker = earlier;
    }
    //  Transactions take several requests, each of which has the deadline.
    bool is_one_request = call->count == 1 && !s_is_transaction (call) && call->kind != CALL_RENAME;
    if (blocker && (call->outcome == CALL_SUCCEEDED || redis_call_has_effect (call)))
        s_fail (self, "rule 5", call, "was executed after the failure of", blocker);
    else if (blocker && call->answered_us > first_since + S_SLACK_US)
        s_fail (self, "rule 5", call, "did not fail at once after", blocker);
    else if (is_one_request && call->answered_us > first_since + deadline + S_SLACK_US
             && s_is_last (self, call)
             && call->answered_us > s_window_opens_at (self, call) + deadline + S_SLACK_US)
        s_fail (self, "rule 5", call, "was answered long after its deadline", NULL);
    else if (is_one_request && call->outcome == CALL_TIMEOUT && !follows_timeout
             && call->answered_us + S_SLACK_US < call->sent_us + deadline)
        s_fail (self, "rule 5", call, "timed out before its deadline", NULL);
    else if (plan->faultless && !plan->full && call->answered && call->outcome != CALL_SUCCEEDED)
        s_fail (self, "rule 5", call, "failed in a healthy cluster", NULL);
}

//  ------------------------------------------------------------------------------------------------
//  Rules 6 and 7: refusals

//  The text of a script names only its first command, and the gateway has nothing else to go by.
static bool
s_shares_refusals (const plan_t *plan, const redis_call_t *call)
{
    bool adds = call->accesses[0].kind == ACCESS_APPEND || call->accesses[0].kind == ACCESS_CREATE;
    return call->kind == CALL_PLAIN ? adds && s_is_total (plan) : call->kind != CALL_SCRIPT || adds;
}

static void
s_check_refusals (const redis_history_t *self, const redis_call_t *call)
{
    if (call->is_write_error && call->kind == CALL_PLAIN && call->count == 1
        && call->accesses[0].kind == ACCESS_READ)
        s_fail (self, "rule 7", call, "has the error of a write", NULL);
    if (!s_shares_refusals (&self->sim->plan, call) || !redis_call_has_effect (call))
        return;
    for (const redis_call_t *earlier = self->calls; earlier < call; earlier++)
        if (earlier->connection == call->connection && earlier->packet == call->packet
            && earlier->is_unavailable && s_is_unexecuted_write (earlier)
            && s_waits_for (&self->sim->plan, earlier, call))
            s_fail (self, "rule 6", call, "was executed after the refusal of", earlier);
}

void
redis_judge (const redis_history_t *self)
{
    const redis_call_t *end = self->calls + self->calls_count;
    for (const redis_call_t *call = self->calls; call < end; call++)
        s_check_writes (self, call);
    s_check_sequence (self);
    for (const redis_call_t *call = self->calls; call < end; call++) {
        s_check_deadline (self, call);
        s_check_refusals (self, call);
        for (uint32_t subscriber = 0; call->publishes && subscriber < REDIS_SUBSCRIBERS; subscriber++)
            s_check_message (self, call, subscriber);
    }
}
