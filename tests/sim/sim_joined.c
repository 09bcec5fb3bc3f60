//  sim_joined: see sim_joined.h.
//
//  The transactions of a round increment some of the same few counters, each by a different power of four. A
//  counter's digits in base 4 therefore show how often each transaction has been applied to it, and a reply
//  shows exactly which transactions came before.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_joined.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/status.h"

#define S_GATEWAYS 2
#define S_KEYS 4
#define S_ALL_KEYS ((1U << S_KEYS) - 1)
#define S_PER_ROUND 30 // As many digits as fit into a counter
#define S_TRANSACTIONS (8 * S_PER_ROUND)
#define S_BURST 8
#define S_DEADLINE_MS 1000 // It is short, so that faults often leave an outcome unknown
#define S_ASKS 64
#define S_FINAL_READ UINT64_MAX // In place of a transaction's number

typedef struct {
    unsigned keys;   // A bit for each counter that it increments
    bool is_invalid; // It also names a key that is too long, which fails any commit that includes it
    unsigned status; // MAYBE until it is answered
    uint64_t submitted_at, answered_at;
    uint64_t results[S_KEYS]; // 0 if unknown
} s_transaction_t;

typedef struct {
    buf_t body; // Empty if the slot is free
    uint64_t tag, until;
} s_ask_t;

typedef struct {
    sim_t *sim;
    uint32_t index;
    process_t *process;
    committer_t *committer;
    unsigned successes; // Caused by the current reply
    s_ask_t asks[S_ASKS];
} s_gateway_t;

struct joined_side {
    chance_t chance;
    s_gateway_t gateways[S_GATEWAYS];
    s_transaction_t transactions[S_TRANSACTIONS];
    uint32_t count, checked;
};

//  ------------------------------------------------------------------------------------------------
//  Checks

static unsigned
s_times_applied (uint64_t counter, uint32_t number)
{
    return counter >> 2 * (number % S_PER_ROUND) & 3;
}

//  Returns what is wrong with a transaction's effect on the final values, or NULL.
static const char *
s_check_effect (const s_transaction_t *self, uint32_t number, const uint64_t *finals)
{
    unsigned applied = 0;
    for (unsigned key = 0; key < S_KEYS; key++) {
        if (s_times_applied (finals[key], number) > 1)
            return "was applied twice";
        if (self->results[key] && !s_times_applied (self->results[key], number))
            return "got the reply of another one";
        applied |= s_times_applied (finals[key], number) << key;
    }
    if (!applied)
        return self->status == ZGRID_OK ? "was acknowledged but lost" : NULL;
    if (applied != self->keys || self->is_invalid)
        return "was applied in part";
    return self->status == ZGRID_OK || self->status == ZGRID_MAYBE ? NULL : "failed but was applied";
}

//  Returns what is wrong with the order of two transactions of a round, or NULL.
static const char *
s_check_order (const s_transaction_t *all, uint32_t one, uint32_t other, const uint64_t *finals)
{
    bool is_before = false;
    bool is_after = all[other].status == ZGRID_OK && all[other].answered_at < all[one].submitted_at;
    for (unsigned key = 0; key < S_KEYS; key++) {
        if (!all[one].results[key] || !(all[other].keys >> key & 1))
            continue;
        unsigned seen = s_times_applied (all[one].results[key], other);
        if (seen > s_times_applied (finals[key], other))
            return "saw a change that was undone";
        if (all[other].results[key] && seen == s_times_applied (all[other].results[key], one))
            return "is neither before nor after another one";
        is_after = is_after || seen;
        is_before = is_before || !seen;
    }
    return is_before && is_after ? "is both before and after another one" : NULL;
}

static void
s_check_round (sim_t *sim, const uint64_t *finals)
{
    struct joined_side *side = sim->joined;
    uint32_t first = side->checked;
    side->checked = first + S_PER_ROUND < side->count ? first + S_PER_ROUND : side->count;
    for (uint32_t one = first; one < side->checked && !sim->failed; one++) {
        const char *problem = s_check_effect (&side->transactions[one], one, finals);
        for (uint32_t other = first; other < side->checked && !problem; other++)
            problem = other == one ? NULL : s_check_order (side->transactions, one, other, finals);
        if (problem)
            sim_fail (sim, "joined: transaction %" PRIu32 " %s", one, problem);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Steps travel to the router of the same process, so they are delayed but never lost

static void
s_schedule (process_t *process, uint32_t gateway, event_fn *run, bytes_t body)
{
    sim_t *sim = process->sim;
    event_t *event = event_new (run, body);
    event->process = process->index;
    event->number = gateway;
    sim_at (sim, sim->now + chance_between (&sim->joined->chance, 1, 2000), event);
}

//  Returns NULL, and takes the event, if the gateway's process is dead or paused.
static s_gateway_t *
s_recipient (sim_t *sim, event_t *event)
{
    process_t *process = sim->processes[event->process];
    if (process->alive)
        return process_defer (process, event) ? NULL : &sim->joined->gateways[event->number];
    event_free (event);
    return NULL;
}

static void
s_on_send (sim_t *sim, event_t *event)
{
    const s_gateway_t *self = s_recipient (sim, event);
    if (!self)
        return;
    router_submit (self->process, SIM_JOINED_CLIENT + self->index, event_body (event));
    event_free (event);
}

static bool
s_ask (void *arg, const commit_ask_t *step, uint64_t tag)
{
    s_gateway_t *self = arg;
    uint32_t slot = 0;
    while (slot < S_ASKS && self->asks[slot].body.size)
        slot++;
    if (slot == S_ASKS)
        return false;
    s_ask_t *ask = &self->asks[slot];
    options_t options = step->options ? *step->options : (options_t) { .given = 0 };
    options.given |= OPT_deadline;
    options.deadline = S_DEADLINE_MS;
    ask->tag = tag;
    ask->until = process_local (self->process) + S_DEADLINE_MS;
    wire_begin (&ask->body);
    wire_request (&ask->body, slot + 1, step->op, intent_map (), step->key.size ? &step->key : NULL,
                  &step->value, &options);
    s_schedule (self->process, self->index, s_on_send, buf_bytes (&ask->body));
    return true;
}

static void
s_on_reply (sim_t *sim, event_t *event)
{
    s_gateway_t *self = s_recipient (sim, event);
    mp_reader_t reader;
    reply_t reply;
    if (!self)
        return;
    bool is_valid = wire_open (event_body (event), &reader)
                    && wire_next_reply (&reader, &reply) == WIRE_RECORD;
    assert (is_valid);
    s_ask_t *ask = &self->asks[reply.id - 1];
    uint64_t now = process_local (self->process);
    bool is_refused = reply.status == ZGRID_TRYAGAIN || reply.status == ZGRID_BUSY
                      || reply.status == ZGRID_MOVED;
    if (is_refused && now < ask->until)
        s_schedule (self->process, self->index, s_on_send, buf_bytes (&ask->body));
    else {
        buf_reset (&ask->body);
        self->successes = 0;
        committer_set_view (self->committer, self->process->view);
        committer_reply (self->committer, ask->tag,
                         is_refused ? &(reply_t) { .status = ZGRID_TIMEOUT } : &reply, now);
        sim->totals.commits_joined += self->successes > 1;
    }
    event_free (event);
}

void
joined_side_deliver (process_t *process, uint32_t client, bytes_t body)
{
    s_schedule (process, client - SIM_JOINED_CLIENT, s_on_reply, body);
}

//  ------------------------------------------------------------------------------------------------
//  Transactions

//  INCR replies with an integer, and GET with decimal digits.
static uint64_t
s_counter (value_t value)
{
    uint64_t counter = value.kind == VALUE_INT ? (uint64_t) value.integer : 0;
    for (size_t at = 0; value.kind == VALUE_BYTES && at < value.bytes.size; at++)
        counter = counter * 10 + (uint64_t) (value.bytes.data[at] - '0');
    return counter;
}

//  Returns the transaction's status. On a full disk, an EXEC within one partition succeeds but rejects every
//  record. That counts as a failure, so the final check makes sure that none of them was applied.
static unsigned
s_read_results (sim_t *sim, const reply_t *outcome, unsigned keys, uint64_t *results)
{
    mp_reader_t reader = mp_of (outcome->value.bytes);
    uint32_t count;
    unsigned status = ZGRID_OK;
    bool is_valid = mp_array (&reader, &count) && count == (uint32_t) __builtin_popcount (keys);
    for (unsigned key = 0; is_valid && key < S_KEYS; key++) {
        reply_t reply;
        if (!(keys >> key & 1))
            continue;
        is_valid = wire_next_reply (&reader, &reply) == WIRE_RECORD;
        if (is_valid && reply.status == ZGRID_OK)
            results[key] = s_counter (reply.value);
        else if (is_valid && reply.status == ZGRID_UNAVAILABLE)
            status = reply.status;
        else if (is_valid && reply.status != ZGRID_NOTFOUND && reply.status != ZGRID_MAYBE)
            sim_fail (sim, "joined: a record of a committed transaction got %s",
                      status_name ((int) reply.status));
    }
    if (!is_valid)
        sim_fail (sim, "joined: the replies do not match the transaction's records");
    return status;
}

static void
s_answer (void *arg, committer_caller_t caller, const reply_t *outcome)
{
    s_gateway_t *self = arg;
    sim_t *sim = self->sim;
    if (caller.number == S_FINAL_READ) {
        uint64_t finals[S_KEYS] = { 0 };
        if (outcome->status == ZGRID_OK && s_read_results (sim, outcome, S_ALL_KEYS, finals) == ZGRID_OK)
            s_check_round (sim, finals);
        return;
    }
    s_transaction_t *transaction = &sim->joined->transactions[caller.number];
    TRACE (sim, "joined: transaction %" PRIu64 " -> %s", caller.number, status_name ((int) outcome->status));
    if (transaction->answered_at)
        sim_fail (sim, "joined: transaction %" PRIu64 " was answered twice", caller.number);
    if (outcome->status == ZGRID_TOOBIG && !transaction->is_invalid)
        sim_fail (sim, "joined: transaction %" PRIu64 " got the error of another one", caller.number);
    transaction->answered_at = sim->now;
    transaction->status = outcome->status;
    if (outcome->status == ZGRID_OK) {
        transaction->status = s_read_results (sim, outcome, transaction->keys, transaction->results);
        self->successes++;
    }
}

static void
s_submit (s_gateway_t *self, uint32_t round, uint64_t number, const s_transaction_t *transaction)
{
    static const uint8_t long_key[70000];
    bool reads = number == S_FINAL_READ;
    value_t amount = { .kind = VALUE_INT, .integer = INT64_C (1) << 2 * (number % S_PER_ROUND) };
    buf_t records = BUF_INIT;
    uint32_t count = 0;
    for (unsigned at = 0; at <= S_KEYS; at++) {
        char name[32];
        snprintf (name, sizeof name, "round%" PRIu32 ".%u", round, at);
        bytes_t key = at < S_KEYS ? bytes_str (name) : bytes_of (long_key, sizeof long_key);
        if (at < S_KEYS ? transaction->keys >> at & 1 : transaction->is_invalid)
            wire_request (&records, ++count, reads ? OP_GET : OP_INCR, bytes_str ("joined"), &key,
                          reads ? NULL : &amount, NULL);
    }
    uint64_t now = process_local (self->process);
    committer_job_t job = { .request = { .records = { count, buf_bytes (&records) },
                                         .until = now + S_DEADLINE_MS },
                            .caller.number = number,
                            .queues = true,
                            .join_bytes = chance_of (&self->sim->joined->chance, 0.9) ? 1U << 17 : 0 };
    if (!committer_submit (self->committer, &job, now))
        s_answer (self, job.caller, &(reply_t) { .status = ZGRID_BUSY });
    buf_clear (&records);
}

static void
s_submit_burst (s_gateway_t *self)
{
    struct joined_side *side = self->sim->joined;
    for (uint32_t left = 1 + chance_below (&side->chance, S_BURST); left && side->count < S_TRANSACTIONS;
         left--) {
        uint32_t number = side->count++;
        s_transaction_t *transaction = &side->transactions[number];
        *transaction = (s_transaction_t) { .status = ZGRID_MAYBE, .submitted_at = self->sim->now };
        transaction->keys = 1 + chance_below (&side->chance, S_ALL_KEYS);
        transaction->is_invalid = chance_of (&side->chance, 0.02);
        TRACE (self->sim, "joined: n%" PRIu32 " submits transaction %" PRIu32, self->process->slot, number);
        s_submit (self, number / S_PER_ROUND, number, transaction);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Gateways

static void
s_stop (s_gateway_t *self)
{
    committer_destroy (&self->committer);
    for (uint32_t slot = 0; slot < S_ASKS; slot++)
        buf_clear (&self->asks[slot].body);
    self->process = NULL;
}

static void
s_start (s_gateway_t *self)
{
    sim_t *sim = self->sim;
    process_t *process = process_at (sim, chance_below (&sim->joined->chance, sim->plan.slots));
    if (!process || !process->view || !forward_view (process->forward))
        return;
    committer_config_t config = { .node = process->id,
                                  .partitions = sim->plan.partitions,
                                  .index = COMMITTER_GATEWAYS_MAX + 1 + self->index, // After the router's
                                  .start = &process->commit_start,
                                  .positions = process->positions };
    self->process = process;
    self->committer = committer_new (&config,
                                     &(committer_port_t) { .arg = self, .ask = s_ask, .answer = s_answer });
    assert (self->committer);
}

static bool
s_all_are_idle (const struct joined_side *side)
{
    for (uint32_t index = 0; index < S_GATEWAYS; index++)
        if (side->gateways[index].committer && !committer_is_idle (side->gateways[index].committer))
            return false;
    return true;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    struct joined_side *side = sim->joined;
    s_gateway_t *self = &side->gateways[event->number];
    sim_at (sim, sim->now + chance_between (&side->chance, 1000, 200000), event);
    if (self->process && !self->process->alive)
        s_stop (self);
    if (!self->process)
        s_start (self);
    if (!self->process || self->process->paused_until > sim->now)
        return;
    uint64_t now = process_local (self->process);
    committer_set_view (self->committer, self->process->view);
    committer_turn (self->committer, now);
    if (sim->is_working && (committer_is_idle (self->committer) || chance_of (&side->chance, 0.1)))
        s_submit_burst (self);
    else if (!sim->is_working && side->checked < side->count && s_all_are_idle (side))
        s_submit (self, side->checked / S_PER_ROUND, S_FINAL_READ, &(s_transaction_t) { .keys = S_ALL_KEYS });
}

void
joined_side_start (sim_t *sim)
{
    if (!sim->plan.joined)
        return;
    struct joined_side *side = sim->joined = calloc (1, sizeof *side);
    assert (side);
    side->chance = chance_named (sim->seed, "stream joined");
    for (uint32_t index = 0; index < S_GATEWAYS; index++) {
        event_t *event = event_new (s_on_step, bytes_of (NULL, 0));
        event->number = side->gateways[index].index = index;
        side->gateways[index].sim = sim;
        sim_at (sim, sim->now + chance_between (&side->chance, 200000, 900000), event);
    }
}

void
joined_side_destroy (sim_t *sim)
{
    for (uint32_t index = 0; sim->joined && index < S_GATEWAYS; index++)
        s_stop (&sim->joined->gateways[index]);
    free (sim->joined);
    sim->joined = NULL;
}

bool
joined_side_settled (sim_t *sim, char *why, size_t size)
{
    if (!sim->joined || sim->joined->checked == sim->joined->count)
        return true;
    snprintf (why, size, "the counters of joined transactions cannot be read");
    return false;
}
