//  sim_scenario_parts: see sim_scenario_parts.h. A commit and a resolver put their requests into queues, and
//  each scenario chooses when those are delivered. The members' own resolvers step in after six seconds.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_scenario_parts.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/partition/intent_reference.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "router/transactions/resolver.h"
#include "storage/limits/storage_maps.h"

static constexpr uint32_t S_QUEUE = 8;
static constexpr uint64_t S_TTL_MS = 60000;
static constexpr size_t S_LARGE = INTENT_REFERENCE_MIN + 1000;

typedef struct {
    buf_t body;
    uint32_t mark;
} s_request_t;

typedef struct {
    s_request_t requests[S_QUEUE];
    uint32_t count;
} s_queue_t;

//  Scenarios run one after the other, so one state is enough.
static struct {
    sim_t *sim;
    process_t *gateway;
    uint32_t *tags;
    commit_t *commit;
    resolver_t *resolver;
    s_queue_t of_commit, of_resolver;
    char home[INTENT_KEY_MAX];
    buf_t records, reply, outcome;
    uint32_t records_count;
    uint64_t last_id;
} s_state;

static void
s_run_for (uint64_t milliseconds)
{
    quiet_run (s_state.sim, s_state.sim->now + milliseconds * 1000);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

void
parts_scenario_on_reply (bytes_t body)
{
    buf_reset (&s_state.reply);
    buf_add (&s_state.reply, body.data, body.size);
}

static void
s_submit (const buf_t *body)
{
    buf_reset (&s_state.reply);
    router_submit (s_state.gateway, SIM_PARTS_CLIENT, buf_bytes (body));
}

static reply_t
s_await_reply (void)
{
    for (unsigned waited = 0; !s_state.reply.size && waited < 30000; waited++)
        s_run_for (1);
    reply_t reply = { .status = ZGRID_MAYBE };
    mp_reader_t reader;
    if (wire_open (buf_bytes (&s_state.reply), &reader))
        (void) wire_next_reply (&reader, &reply);
    return reply;
}

//  The key "0" is in the first partition, which is the transaction's home, and "1" in the second.
static void
s_encode (buf_t *out, op_t op, const char *key, const char *words, const options_t *options)
{
    char name[32];
    buf_t command = BUF_INIT;
    value_t value = words ? value_bytes (bytes_str (words)) : value_nil ();
    if (op == OP_UPDATE || op == OP_QUERY) {
        uint32_t count = 1;
        for (const char *at = words; *at; at++)
            count += *at == ' ';
        wire_add_array (&command, count);
        for (bytes_t rest = bytes_str (words); count--;)
            wire_add_bytes (&command, bytes_cut (&rest, ' '));
        value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&command) };
    }
    if (key)
        snprintf (name, sizeof name, "{%" PRIu32 "}%s", s_state.tags[key[0] - '0'], key);
    bytes_t encoded = bytes_str (key ? name : "");
    wire_request (out, ++s_state.last_id, op, bytes_str ("map"), key ? &encoded : nullptr, &value, options);
    buf_clear (&command);
}

static void
s_send (op_t op, const char *key, const char *words)
{
    buf_t body = BUF_INIT;
    wire_begin (&body);
    s_encode (&body, op, key, words, nullptr);
    s_submit (&body);
    buf_clear (&body);
}

static reply_t
s_call (op_t op, const char *key, const char *words)
{
    s_send (op, key, words);
    return s_await_reply ();
}

static bool
s_enqueue (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    s_queue_t *queue = arg;
    assert (queue->count < S_QUEUE);
    s_request_t *request = &queue->requests[queue->count++];
    *request = (s_request_t) { .mark = mark };
    wire_begin (&request->body);
    wire_request (&request->body, ++s_state.last_id, ask->op, intent_map (), &ask->key, &ask->value,
                  ask->options);
    if (!s_state.home[0])
        memcpy (s_state.home, ask->key.data, ask->key.size);
    return true;
}

typedef enum { S_DELIVERED, S_REQUEST_LOST, S_REPLY_LOST } s_fate_t;

//  Deals with the oldest request of the queue.
static void
s_step (s_queue_t *queue, s_fate_t fate)
{
    s_request_t request = queue->requests[0];
    memmove (queue->requests, queue->requests + 1, --queue->count * sizeof request);
    reply_t reply = { .status = ZGRID_MAYBE };
    if (fate != S_REQUEST_LOST) {
        s_submit (&request.body);
        reply_t real = s_await_reply ();
        reply = fate == S_DELIVERED ? real : reply;
    }
    buf_clear (&request.body);
    uint64_t now = process_local (s_state.gateway);
    if (queue == &s_state.of_commit)
        commit_reply (s_state.commit, &reply, request.mark, now);
    else
        resolver_reply (s_state.resolver, &reply, request.mark, now);
}

static void
s_drain (s_queue_t *queue)
{
    while (queue->count && !s_state.sim->failed)
        s_step (queue, S_DELIVERED);
}

//  ------------------------------------------------------------------------------------------------
//  The transaction

static void
s_add (op_t op, const char *key, const char *words, const options_t *options)
{
    s_encode (&s_state.records, op, key, words, options);
    s_state.records_count++;
}

//  Adds a write in each of two partitions, and starts the commit.
static void
s_begin (void)
{
    s_add (OP_PUT, "0", "value", nullptr);
    s_add (OP_PUT, "1", "value", &(options_t) { .given = OPT_px, .time = S_TTL_MS });
    const process_t *gateway = s_state.gateway;
    commit_port_t port = { s_enqueue,    &s_state.of_commit, s_state.sim->plan.partitions,
                           s_state.tags, gateway->id,        1 };
    uint64_t now = process_local (gateway);
    commit_request_t request = { .records = { s_state.records_count, buf_bytes (&s_state.records) },
                                 .until = now + 5000,
                                 .may_answer_early = true,
                                 .view = gateway->view,
                                 .largest_min_sync = view_largest_min_sync (gateway->view) };
    s_state.commit = commit_new (&port, 1, &request, now);
    assert (s_state.commit);
}

static reply_t
s_acknowledge (void)
{
    s_begin ();
    s_step (&s_state.of_commit, S_DELIVERED);
    s_step (&s_state.of_commit, S_DELIVERED);
    reply_t outcome = commit_outcome (s_state.commit, &s_state.outcome);
    if (!commit_is_answered (s_state.commit) || outcome.status != ZGRID_OK)
        sim_fail (s_state.sim, "a transaction is not acknowledged after one round");
    return outcome;
}

static void
s_begin_resolver (void)
{
    resolver_add (s_state.resolver, bytes_str (s_state.home), true);
    (void) resolver_turn (s_state.resolver, process_local (s_state.gateway));
}

//  Waits for the members' resolvers, and compares both keys with the transaction's outcome.
static void
s_expect_outcome (void)
{
    s_run_for (10000);
    unsigned outcome = commit_outcome (s_state.commit, &s_state.outcome).status;
    unsigned first = s_call (OP_GET, "0", nullptr).status, second = s_call (OP_GET, "1", nullptr).status;
    unsigned expected = outcome == ZGRID_OK ? ZGRID_OK : ZGRID_NOTFOUND;
    if (first != second || (outcome != ZGRID_MAYBE && first != expected))
        sim_fail (s_state.sim, "the outcome is %s, but reads get %s and %s", status_name ((int) outcome),
                  status_name ((int) first), status_name ((int) second));
}

//  ------------------------------------------------------------------------------------------------
//  Scenarios

static void
s_committer_vanishes (void)
{
    s_acknowledge ();
    s_expect_outcome ();
}

static void
s_preparation_is_late (void)
{
    s_begin ();
    s_step (&s_state.of_commit, S_DELIVERED);
    s_begin_resolver ();
    s_drain (&s_state.of_resolver);
    s_drain (&s_state.of_commit);
    s_expect_outcome ();
}

//  The resolver has found both parts prepared, and is about to decide, when the committer gives up.
static void
s_reply_is_lost (void)
{
    s_begin ();
    s_step (&s_state.of_commit, S_DELIVERED);
    s_step (&s_state.of_commit, S_REPLY_LOST);
    s_begin_resolver ();
    s_step (&s_state.of_resolver, S_DELIVERED);
    s_step (&s_state.of_resolver, S_DELIVERED);
    s_step (&s_state.of_resolver, S_DELIVERED);
    s_drain (&s_state.of_commit);
    s_drain (&s_state.of_resolver);
    s_expect_outcome ();
}

static void
s_decision_is_lost (void)
{
    s_acknowledge ();
    s_step (&s_state.of_commit, S_REQUEST_LOST);
    s_drain (&s_state.of_commit);
    s_expect_outcome ();
}

//  The decision reaches only the home's primary, whose disk then dies. The former backups have the intent.
static void
s_decision_has_one_replica (void)
{
    sim_t *sim = s_state.sim;
    const part_t row = check_newest (sim)->parts[0];
    process_t *primary = process_of (sim, row.primary);
    s_acknowledge ();
    sim->network->sick = primary->slot;
    sim->network->impaired = true;
    uint32_t backups[VIEW_FLOOR_COPIES], count = 0;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        sim->network->impairments[CHANNEL_MIGRATION][0][slot].loss = 1;
        for (uint32_t at = 0; at < row.reps_count; at++)
            if (row.reps[at] == sim->at[slot]->id && row.reps[at] != row.primary)
                backups[count++] = slot;
    }
    for (uint32_t at = 0; at < count; at++)
        process_kill (sim->at[backups[at]], 1000 * SIM_SECOND);
    s_run_for (15000);
    process_lose_machine (primary);
    sim->network->impaired = false;
    for (uint32_t at = 0; at < count; at++)
        process_start (sim, backups[at]);
    s_run_for (10000);
    for (uint32_t partition = 0; partition < 2; partition++) {
        const bytes_t words[] = { bytes_str ("recover"), bytes_str (partition ? "1" : "0"),
                                  bytes_str ("accept-data-loss") };
        sim->check.accepted[partition] = sim->check.newest;
        process_admin (nemesis_coordinator (sim), words, 3);
        s_run_for (5000);
    }
    s_expect_outcome ();
}

static void
s_size_follows (void)
{
    s_acknowledge ();
    s_send (OP_SIZE, nullptr, nullptr);
    s_run_for (100);
    bool is_early = s_state.reply.size != 0;
    s_run_for (6000); // The members' resolvers take over
    reply_t reply = is_early ? s_await_reply () : s_call (OP_SIZE, nullptr, nullptr);
    if (reply.status != ZGRID_OK || reply.value.integer != 2)
        sim_fail (s_state.sim, "after a transaction with two keys, SIZE gets %s and %" PRId64,
                  status_name ((int) reply.status), reply.value.integer);
}

//  Sends a command with the value of an earlier reply as its argument, and returns the resulting number.
static int64_t
s_ask_about (op_t op, const char *key, const char *command, const reply_t *reply)
{
    char words[64];
    snprintf (words, sizeof words, "%s %.*s", command, (int) reply->value.bytes.size,
              reply->value.bytes.data);
    reply_t answer = s_call (op, key, words);
    return answer.status == ZGRID_OK ? answer.value.integer : -1;
}

static void
s_execution_is_late (void)
{
    s_add (OP_UPDATE, "1stream", "XADD * field value", nullptr);
    s_add (OP_UPDATE, "1set", "SADD a b c d e f g h i j k l m n o p q r s t u v w x y z", nullptr);
    s_add (OP_UPDATE, "1set", "SPOP", nullptr);
    mp_reader_t replies = mp_of (s_acknowledge ().value.bytes);
    uint32_t count;
    reply_t added, filled, popped;
    if (!mp_array (&replies, &count) || wire_next_reply (&replies, &added) != WIRE_RECORD
        || wire_next_reply (&replies, &filled) != WIRE_RECORD
        || wire_next_reply (&replies, &popped) != WIRE_RECORD) {
        sim_fail (s_state.sim, "the replies of the trial are missing");
        return;
    }
    s_run_for (1000);
    s_drain (&s_state.of_commit);
    if (s_call (OP_TTL, "1", nullptr).value.integer > (int64_t) S_TTL_MS - 900)
        sim_fail (s_state.sim, "a TTL counts from after the acknowledgement");
    if (s_ask_about (OP_UPDATE, "1stream", "XDEL", &added) != 1)
        sim_fail (s_state.sim, "a stream lacks the ID that was acknowledged");
    if (s_ask_about (OP_QUERY, "1set", "SISMEMBER", &popped) != 0)
        sim_fail (s_state.sim, "a set still has the member that was popped");
}

//  Returns the final value of the keys "0large" and "1large". The home's entry has two values for its key.
static bytes_t
s_acknowledge_large (void)
{
    static char value[S_LARGE + 1];
    for (size_t at = 0; at < S_LARGE; at++)
        value[at] = (char) ('a' + hash_mix (at) % 26);
    s_add (OP_PUT, "0large", value + 1, nullptr);
    s_add (OP_PUT, "0large", value, nullptr);
    s_add (OP_PUT, "1large", value, &(options_t) { .given = OPT_px, .time = S_TTL_MS });
    s_acknowledge ();
    return bytes_str (value);
}

//  Returns what a replica has under a key, or nothing.
static bytes_t
s_stored (node_id_t node, uint32_t partition, bytes_t name, bytes_t key)
{
    const process_t *process = process_of (s_state.sim, node);
    storage_t *storage = process->actors[partition % process->actors_count].storage;
    map_t *map = map_find (storage, name);
    store_t *store = map ? map_store (map, partition / process->actors_count) : nullptr;
    const entry_t *entry = store ? store_find (store, hash_key (&storage->secret, key), key).entry : nullptr;
    return entry ? entry_value (entry) : bytes_of (nullptr, 0);
}

//  Executes the transaction, and returns the bytes that storage actors have exchanged for that.
static uint64_t
s_execute_large (bytes_t value)
{
    sim_t *sim = s_state.sim;
    const uint64_t epochs[] = { check_newest (sim)->parts[0].epoch, check_newest (sim)->parts[1].epoch };
    uint64_t before = sim->network->carried[CHANNEL_DATA];
    s_drain (&s_state.of_commit);
    s_run_for (500);
    for (uint32_t partition = 0; partition < 2; partition++) {
        const part_t *row = &check_newest (sim)->parts[partition];
        char key[32];
        snprintf (key, sizeof key, "{%" PRIu32 "}%" PRIu32 "large", s_state.tags[partition], partition);
        if (row->epoch != epochs[partition])
            sim_fail (sim, "a large value has stalled partition %" PRIu32, partition);
        for (uint32_t at = 0; at < row->reps_count; at++)
            if (!bytes_equal (s_stored (row->reps[at], partition, bytes_str ("map"), bytes_str (key)), value))
                sim_fail (sim, "a replica of partition %" PRIu32 " lacks the large value", partition);
    }
    return sim->network->carried[CHANNEL_DATA] - before;
}

static void
s_values_travel_once (void)
{
    s_state.sim->network->in_order = true; // A part that is overtaken counts as lost
    uint64_t carried = s_execute_large (s_acknowledge_large ());
    if (carried >= S_LARGE)
        sim_fail (s_state.sim, "executing the intents has sent %" PRIu64 " bytes", carried);
}

static void
s_intent_differs (void)
{
    bytes_t value = s_acknowledge_large ();
    s_run_for (500);
    const part_t *row = &check_newest (s_state.sim)->parts[0];
    bytes_t intent = s_stored (row->reps[row->reps[0] == row->primary], 0, intent_map (),
                               bytes_str (s_state.home));
    assert (intent.size > 2 * S_LARGE);
    ((uint8_t *) (uintptr_t) intent.data)[intent.size - S_LARGE / 2] ^= 1;
    s_execute_large (value);
}

static const struct {
    const char *rule;
    void (*run) (void);
} s_scenarios[] = {
    { "parts_resolved", s_committer_vanishes },    { "parts_excluded", s_preparation_is_late },
    { "parts_release", s_reply_is_lost },          { "parts_decided", s_decision_is_lost },
    { "parts_floor", s_decision_has_one_replica }, { "parts_listed", s_size_follows },
    { "parts_moment", s_execution_is_late },       { "parts_random", s_execution_is_late },
    { "parts_reference", s_values_travel_once },   { "parts_in_full", s_intent_differs }
};
static constexpr size_t S_SCENARIOS = sizeof s_scenarios / sizeof s_scenarios[0];

//  ------------------------------------------------------------------------------------------------
//  Running them

static bool
s_is_never_gone (void *arg, const intent_name_t *name)
{
    return false;
}

//  The gateway's member has no replica of the home, so it survives every scenario.
static void
s_set_up (sim_t *sim)
{
    const part_t *row = &check_newest (sim)->parts[0];
    s_state.sim = sim;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        if (!part_has (row, sim->at[slot]->id))
            s_state.gateway = sim->at[slot];
    s_state.tags = intent_tags (sim->plan.partitions);
    s_state.resolver = resolver_new (s_enqueue, s_is_never_gone, &s_state.of_resolver);
    assert (s_state.gateway && s_state.tags && s_state.resolver);
}

static void
s_tear_down (void)
{
    commit_destroy (&s_state.commit);
    resolver_destroy (&s_state.resolver);
    for (uint32_t at = 0; at < s_state.of_commit.count; at++)
        buf_clear (&s_state.of_commit.requests[at].body);
    for (uint32_t at = 0; at < s_state.of_resolver.count; at++)
        buf_clear (&s_state.of_resolver.requests[at].body);
    buf_clear (&s_state.records);
    buf_clear (&s_state.reply);
    buf_clear (&s_state.outcome);
    mem_free (s_state.tags);
    memset (&s_state, 0, sizeof s_state);
}

bool
parts_scenario_run (const char *rule, char *why, size_t size)
{
    static sim_t sim;
    size_t index = 0;
    while (index < S_SCENARIOS && strcmp (s_scenarios[index].rule, rule) != 0)
        index++;
    if (index == S_SCENARIOS)
        return false;
    memset (&sim, 0, sizeof sim);
    quiet_plan (&sim, 5);
    sim.plan.copies = VIEW_FLOOR_COPIES;
    sim.plan.has_floor = sim.plan.disks = sim.plan.mishaps = true;
    quiet_start (&sim);
    if (quiet_settle (&sim, why, size)) {
        s_set_up (&sim);
        s_scenarios[index].run ();
        snprintf (why, size, "%.250s", sim.failed ? sim.why : "");
    }
    quiet_tear_down (&sim);
    s_tear_down ();
    return true;
}

bool
parts_scenarios_run (void)
{
    bool right = true;
    for (size_t index = 0; index < S_SCENARIOS; index++) {
        char why[300];
        parts_scenario_run (s_scenarios[index].rule, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenarios[index].rule, why[0] ? why : "right");
        right = right && !why[0];
    }
    return right;
}
