//  check_commit: transactions over several partitions: all or nothing, isolated from each other, whoever
//  dies.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "router/transactions/resolver.h"
#include "lib/dice.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/operations/in_place.h"
#include "storage/storage_reader.h"

#define S_PARTITIONS 8
#define S_KEYS 6
#define S_QUEUE 64
#define S_OWNER 0x1234

//  A request under way to the storage, of a transaction or (commit NULL) of the resolver.
typedef struct {
    commit_t **commit;
    op_t op;
    buf_t key, value;
    bool tree;
    options_t options;
    uint32_t mark;
} s_ask_t;

static rig_t s_rig;
static s_ask_t s_queue[S_QUEUE];
static uint32_t s_count;
static uint32_t *s_tags;
static uint64_t s_serial;
static bool s_alive; // The owner of all transactions is a member
static bool s_answers_early;

static void
s_set_up (void)
{
    rig_open (&s_rig, 1, S_PARTITIONS);
    s_tags = intent_tags (S_PARTITIONS);
    s_count = 0;
    s_alive = true;
    s_answers_early = false;
}

static void
s_drop (uint32_t at)
{
    buf_clear (&s_queue[at].key);
    buf_clear (&s_queue[at].value);
    memmove (s_queue + at, s_queue + at + 1, (s_count - at - 1) * sizeof *s_queue);
    s_count--;
}

static void
s_tear_down (void)
{
    mem_fail_at (0);
    while (s_count)
        s_drop (0);
    mem_free (s_tags);
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

static bool
s_ask (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    ck_assert_uint_lt (s_count, S_QUEUE);
    s_ask_t *queued = &s_queue[s_count++];
    *queued = (s_ask_t) { .commit = arg, .op = ask->op, .mark = mark, .tree = ask->value.kind == VALUE_TREE };
    buf_add (&queued->key, ask->key.data, ask->key.size);
    buf_add (&queued->value, ask->value.bytes.data, ask->value.bytes.size);
    if (ask->options)
        queued->options = *ask->options;
    return true;
}

static bool
s_is_gone (void *arg, const intent_name_t *name)
{
    (void) arg;
    ck_assert_uint_eq (name->owner, S_OWNER);
    return !s_alive;
}

//  Executes a request, and passes the reply on. What has to be repeated goes to the end of the queue.
static void
s_execute (uint32_t at, resolver_t *resolver)
{
    s_ask_t asked = s_queue[at];
    rig_request_t ask = { .op = asked.op,
                          .map = intent_map (),
                          .key = buf_bytes (&asked.key),
                          .has_key = asked.key.size != 0,
                          .value = { .kind = asked.tree ? VALUE_TREE : VALUE_NIL,
                                     .bytes = buf_bytes (&asked.value) },
                          .options = asked.options };
    memmove (s_queue + at, s_queue + at + 1, (s_count - at - 1) * sizeof *s_queue);
    s_count--;
    if (rig_ask (&s_rig, &ask).status == ZGRID_TRYAGAIN) {
        s_queue[s_count++] = asked;
        return;
    }
    reply_t reply;
    mp_reader_t reader = mp_of (buf_bytes (&s_rig.out));
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    if (asked.commit)
        commit_reply (*asked.commit, &reply, asked.mark, s_rig.moment.now);
    else
        resolver_reply (resolver, &reply, asked.mark, s_rig.moment.now);
    buf_clear (&asked.key);
    buf_clear (&asked.value);
}

//  ------------------------------------------------------------------------------------------------
//  Transactions in words

typedef struct {
    commit_t *commit;
    buf_t conditions, records;
    intent_list_t c, r;
    bool is_sliced;
} s_work_t;

static const char *const s_names[S_KEYS] = { "a", "b", "c", "d", "e", "f" };

static void
s_if (s_work_t *self, const char *key, uint64_t version)
{
    wire_add_array (&self->conditions, 3);
    wire_add_text (&self->conditions, "m");
    wire_add_text (&self->conditions, key);
    wire_add_uint (&self->conditions, version);
    self->c.count++;
}

static void
s_add (s_work_t *self, op_t op, const char *key, const char *value)
{
    rig_request_t ask = rig_words (op, key, value, "");
    wire_request (&self->records, ++self->r.count, op, ask.map, &ask.key, &ask.value, &ask.options);
}

static void
s_start (s_work_t *self)
{
    commit_port_t port = { s_ask, &self->commit, S_PARTITIONS, s_tags, S_OWNER, 1 };
    self->c.bytes = buf_bytes (&self->conditions);
    self->r.bytes = buf_bytes (&self->records);
    commit_request_t request = { .conditions = self->c,
                                 .records = self->r,
                                 .slice_bytes = self->is_sliced,
                                 .may_answer_early = s_answers_early,
                                 .until = s_rig.moment.now + 5000 };
    self->commit = commit_new (&port, ++s_serial, &request, s_rig.moment.now);
    buf_clear (&self->conditions);
    buf_clear (&self->records);
    ck_assert_ptr_nonnull (self->commit);
}

//  All keys get the value.
static void
s_set_all (s_work_t *self, const char *value)
{
    for (unsigned at = 0; at < S_KEYS; at++)
        s_add (self, OP_PUT, s_names[at], value);
    s_start (self);
}

//  Until nothing is asked any more.
static void
s_run (void)
{
    while (s_count)
        s_execute (0, NULL);
}

static unsigned
s_end (s_work_t *self)
{
    buf_t room = BUF_INIT;
    ck_assert (commit_is_over (self->commit));
    unsigned status = commit_outcome (self->commit, &room).status;
    buf_clear (&room);
    commit_destroy (&self->commit);
    *self = (s_work_t) { .commit = NULL };
    return status;
}

static bool
s_has (const char *key, const char *value)
{
    answer_t answer = rig_do (&s_rig, OP_GET, key, NULL, "");
    return value ? answer_is (&answer, value) : answer.status == ZGRID_NOTFOUND;
}

//  How many keys have the value.
static unsigned
s_have (const char *value)
{
    unsigned count = 0;
    for (unsigned at = 0; at < S_KEYS; at++)
        count += s_has (s_names[at], value);
    return count;
}

static int64_t
s_intents (void)
{
    rig_request_t ask = { .op = OP_SIZE, .map = intent_map (), .value = value_nil () };
    return rig_ask (&s_rig, &ask).value.integer;
}

//  ------------------------------------------------------------------------------------------------

TEST_CASE ("transactions over partitions", .setup = s_set_up, .teardown = s_tear_down,
           .timeout = TEST_TIMEOUT);

TEST_LOOP (keys_of_several_partitions_change_together, 0, 2)
{
    s_answers_early = _i;
    s_work_t work = { .commit = NULL };
    buf_t room = BUF_INIT;
    s_if (&work, "a", 0);
    s_add (&work, OP_PUT, "a", "1");
    s_add (&work, OP_INCR, "b", NULL);
    s_add (&work, OP_INCR, "a", NULL);
    s_add (&work, OP_GET, "none", NULL);
    s_add (&work, OP_APPEND, "c", "xyz");
    s_start (&work);
    s_run ();
    reply_t outcome = commit_outcome (work.commit, &room), reply;
    mp_reader_t reader = mp_of (outcome.value.bytes);
    uint32_t count;
    ck_assert_uint_eq (outcome.status, ZGRID_OK);
    ck_assert (mp_array (&reader, &count) && count == 5);
    static const int64_t numbers[] = { 0, 1, 2, 0, 3 };
    for (uint32_t at = 0; at < count; at++) {
        ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
        ck_assert_uint_eq (reply.status, at == 3 ? ZGRID_NOTFOUND : ZGRID_OK);
        ck_assert_int_eq (reply.value.kind == VALUE_INT ? reply.value.integer : 0, numbers[at]);
    }
    buf_clear (&room);
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    ck_assert_int_eq (s_intents (), 0);
}

TEST (a_condition_that_fails_anywhere_prevents_all)
{
    s_work_t work = { .commit = NULL };
    uint64_t version = rig_do (&s_rig, OP_PUT, "f", "0", "").version;
    for (unsigned wrong = 0; wrong < 2; wrong++) {
        s_if (&work, "f", version + wrong);
        s_if (&work, "e", 0);
        s_set_all (&work, "new");
        s_run ();
        ck_assert_uint_eq (s_end (&work), wrong ? ZGRID_MISMATCH : ZGRID_OK);
        ck_assert_uint_eq (s_have ("new"), wrong ? 0 : S_KEYS);
        ck_assert_int_eq (s_intents (), 0);
        for (unsigned at = 0; at < S_KEYS; at++)
            rig_do (&s_rig, OP_DEL, s_names[at], NULL, "");
        version = rig_do (&s_rig, OP_PUT, "f", "0", "").version;
    }
}

TEST (what_a_part_refuses_prevents_all)
{
    s_work_t work = { .commit = NULL };
    static char large[70000];
    memset (large, 'k', sizeof large - 1);
    s_add (&work, OP_PUT, "a", "1");
    s_add (&work, OP_PUT, large, "1"); // Longer than limits.key_max
    s_start (&work);
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_TOOBIG);
    ck_assert (s_has ("a", NULL));
    ck_assert_int_eq (s_intents (), 0);
}

//  Prepared and not decided: others wait for what they must not see or change.
TEST (others_wait_for_the_keys)
{
    s_work_t work = { .commit = NULL };
    s_if (&work, "b", 0);
    s_add (&work, OP_PUT, "a", "1");
    s_add (&work, OP_PUT, "b", "1");
    s_add (&work, OP_PUT, "c", "1");
    s_start (&work);
    for (uint32_t left = s_count; left; left--)
        s_execute (0, NULL);
    ck_assert_uint_eq (s_count, 1); // The decision
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "a", "2", "").status, ZGRID_TRYAGAIN);
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "d", "2", "").status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "b", "2", "").status, ZGRID_TRYAGAIN);
    ck_assert_uint_eq (rig_do (&s_rig, OP_GET, "b", NULL, "").status, ZGRID_TRYAGAIN);
    ck_assert_uint_eq (rig_do (&s_rig, OP_EXISTS, "c", NULL, "").status, ZGRID_TRYAGAIN);
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "{c}x", "2", "").status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENAME, "{c}x", "c", "").status, ZGRID_TRYAGAIN);
    buf_t tree = BUF_INIT, first = BUF_INIT;
    rig_request_t put = rig_words (OP_PUT, "a", "3", "");
    intent_under_t none = { .version = 0 };
    wire_request (&first, 1, OP_PUT, put.map, &put.key, &put.value, NULL);
    intent_exec (&tree, &none, NULL, &first, NULL);
    rig_request_t exec = rig_words (OP_EXEC, "a", NULL, "");
    exec.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) };
    ck_assert_uint_eq (rig_ask (&s_rig, &exec).status, ZGRID_TRYAGAIN);
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    ck_assert_uint_eq (rig_ask (&s_rig, &exec).status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "b", "2", "").status, ZGRID_OK);
    ck_assert (s_has ("a", "3") && s_has ("c", "1"));
    buf_clear (&tree);
    buf_clear (&first);
}

static void
s_prepare_all (void)
{
    for (uint32_t left = s_count; left; left--)
        s_execute (0, NULL);
}

TEST (listings_wait_for_an_acknowledged_transaction)
{
    s_work_t work = { .commit = NULL };
    rig_request_t other = { .op = OP_SIZE, .map = bytes_str ("other"), .value = value_nil () };
    s_answers_early = true;
    s_set_all (&work, "new");
    s_prepare_all ();
    ck_assert (commit_is_answered (work.commit));
    ck_assert_uint_eq (rig_do (&s_rig, OP_SIZE, NULL, NULL, "").status, ZGRID_TRYAGAIN);
    ck_assert_uint_eq (rig_do (&s_rig, OP_SCAN, NULL, NULL, "").status, ZGRID_TRYAGAIN);
    ck_assert_uint_eq (rig_ask (&s_rig, &other).status, ZGRID_OK);
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    ck_assert_int_eq (rig_do (&s_rig, OP_SIZE, NULL, NULL, "").value.integer, S_KEYS);
}

//  If the expiry took effect at once, the increment would create a new key that never expires.
TEST (a_time_that_passes_after_the_trial_still_applies_to_later_records)
{
    s_work_t work = { .commit = NULL };
    char soon[24];
    snprintf (soon, sizeof soon, "%llu", (unsigned long long) s_rig.moment.wall + 100);
    s_answers_early = true;
    s_add (&work, OP_PUT, "a", "1");
    s_add (&work, OP_PEXPIREAT, "a", soon);
    s_add (&work, OP_INCR, "a", NULL);
    s_add (&work, OP_PUT, "b", "1");
    s_start (&work);
    s_prepare_all ();
    s_rig.moment.now += 200;
    s_rig.moment.wall += 200;
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    s_rig.moment.now += 2;
    s_rig.moment.wall += 2;
    ck_assert (s_has ("a", NULL) && s_has ("b", "1"));
}

TEST (destroy_waits_for_transactions_and_is_not_starved)
{
    s_work_t first = { .commit = NULL }, second = { .commit = NULL };
    rig_request_t other = { .op = OP_DESTROY, .map = bytes_str ("other"), .value = value_nil () };
    s_set_all (&first, "first");
    s_prepare_all ();
    s_execute (0, NULL); // The decision
    ck_assert_uint_eq (rig_ask (&s_rig, &other).status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_DESTROY, NULL, NULL, "").status, ZGRID_TRYAGAIN);
    s_add (&second, OP_PUT, "x", "second");
    s_add (&second, OP_PUT, "y", "second");
    s_start (&second);
    for (unsigned step = 0; step < 50; step++)
        s_execute (0, NULL);
    ck_assert_uint_eq (s_end (&first), ZGRID_OK);
    ck_assert (!commit_is_answered (second.commit));
    ck_assert_int_eq (rig_do (&s_rig, OP_DESTROY, NULL, NULL, "").value.integer, S_KEYS);
    rig_pass (&s_rig, 100);
    s_run ();
    ck_assert_uint_eq (s_end (&second), ZGRID_OK);
    ck_assert (s_have (NULL) == S_KEYS && s_has ("x", "second"));
}

//  Otherwise the counter would begin again without a time to live, although its version was checked.
TEST (a_locked_key_expires_after_its_transaction)
{
    s_work_t work = { .commit = NULL };
    rig_do (&s_rig, OP_PUT, "c", "70", "px=10");
    s_if (&work, "a", rig_do (&s_rig, OP_PUT, "a", "7", "px=100").version);
    s_rig.moment.now += 20; // No sweep: the preparation has to find that "c" has expired
    s_add (&work, OP_INCR, "a", NULL);
    s_add (&work, OP_INCR, "c", NULL);
    s_start (&work);
    s_prepare_all ();
    rig_pass (&s_rig, 10000);
    rig_settle (&s_rig);
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    ck_assert (s_has ("a", NULL) && s_has ("c", "1"));
}

static uint64_t
s_clock (void)
{
    return s_rig.moment.now;
}

static int
s_read_locally (const char *name)
{
    epochs_t *epochs = epochs_new (1);
    storage_reader_t *reader = storage_reader_new (s_rig.storage, 1, S_PARTITIONS, epochs, s_clock);
    bytes_t key = bytes_str (name);
    buf_t copy = BUF_INIT;
    local_entry_t entry;
    storage_reader_get (reader, bytes_str ("m"), &key, &copy, &entry);
    buf_clear (&copy);
    storage_reader_destroy (&reader);
    epochs_destroy (&epochs);
    return entry.status;
}

TEST (local_readers_leave_locked_keys_to_the_storage)
{
    s_work_t work = { .commit = NULL };
    rig_do (&s_rig, OP_PUT, "a", "old", "");
    s_set_all (&work, "new");
    s_prepare_all ();
    for (unsigned at = 0; at < S_KEYS; at++)
        ck_assert_int_eq (s_read_locally (s_names[at]), LOCAL_ASK);
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    for (unsigned at = 0; at < S_KEYS; at++)
        ck_assert_int_eq (s_read_locally (s_names[at]), ZGRID_OK);
}

//  Executes the work as a standalone node without a disk does: as one EXEC over all partitions.
static unsigned
s_run_spanning (const s_work_t *work)
{
    buf_t tree = BUF_INIT, body = BUF_INIT, out = BUF_INIT;
    bytes_t key = bytes_str ("a");
    reply_t reply;
    wire_add_array (&tree, 2);
    wire_add_array (&tree, work->c.count);
    buf_add (&tree, work->conditions.data, work->conditions.size);
    wire_add_array (&tree, work->r.count);
    buf_add (&tree, work->records.data, work->records.size);
    wire_request (&body, 1, OP_EXEC, bytes_str ("m"), &key,
                  &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) }, NULL);
    request_batch_t batch = { .reader = mp_of (buf_bytes (&body)), .moment = s_rig.moment };
    batch.lender = &(const storage_lender_t) { NULL, NULL }; // One actor has all partitions
    batch.spanning = in_place_new (s_rig.storage[0]);
    ck_assert (!storage_batch (s_rig.storage[0], &batch, &out, SIZE_MAX));
    mp_reader_t reader = mp_of (buf_bytes (&out));
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    buf_clear (&tree);
    buf_clear (&body);
    buf_clear (&out);
    in_place_destroy (&batch.spanning);
    return reply.status;
}

TEST (a_standalone_node_executes_a_transaction_at_once_if_its_conditions_hold)
{
    s_work_t work = { .commit = NULL };
    s_if (&work, "a", rig_do (&s_rig, OP_PUT, "a", "old", "px=100").version);
    s_add (&work, OP_PUT, "b", "new");
    s_if (&work, "c", 0);
    ck_assert_uint_eq (s_run_spanning (&work), ZGRID_OK);
    ck_assert_int_eq (s_read_locally ("b"), ZGRID_OK);
    rig_do (&s_rig, OP_DEL, "b", NULL, NULL);
    s_rig.moment.now += 200;
    ck_assert_uint_eq (s_run_spanning (&work), ZGRID_MISMATCH);
    ck_assert_int_eq (s_read_locally ("b"), ZGRID_NOTFOUND);
    buf_clear (&work.conditions);
    buf_clear (&work.records);
}

//  Requests are executed in any order: at the end all keys are those of one transaction, and none waits
//  forever.
TEST (transactions_follow_one_another)
{
    static const char *const values[] = { "one", "two", "three" };
    dice_t dice = { .seed = dice_seed (7) };
    for (unsigned round = 0; round < 300; round++) {
        s_work_t works[3] = { { .commit = NULL } };
        for (unsigned at = 0; at < 3; at++)
            s_set_all (&works[at], values[at]);
        for (unsigned steps = 0; s_count; steps++) {
            ck_assert_uint_lt (steps, 20000);
            s_execute (dice_roll (&dice, s_count), NULL);
        }
        unsigned done = 0;
        for (unsigned at = 0; at < 3; at++)
            done += s_end (&works[at]) == ZGRID_OK;
        ck_assert_uint_eq (done, 3);
        ck_assert_uint_eq (s_have ("one") % S_KEYS + s_have ("two") % S_KEYS + s_have ("three") % S_KEYS, 0);
        ck_assert_int_eq (s_intents (), 0);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Gateways that die

//  Reports all intents, as their primaries do when the owner is alive but has made no progress.
static void
s_report_all (resolver_t *resolver)
{
    reply_t reply;
    uint32_t count;
    rig_ask (&s_rig, &(rig_request_t) { .op = OP_SCAN,
                                        .map = intent_map (),
                                        .options = { .given = OPT_count, .count = 1000 } });
    mp_reader_t reader = mp_of (buf_bytes (&s_rig.out));
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    reader = mp_of (reply.value.bytes);
    ck_assert (mp_array (&reader, &count));
    for (bytes_t key; mp_bytes (&reader, &key);)
        resolver_add (resolver, key, false);
}

static void
s_resolve (resolver_t *resolver, unsigned rounds)
{
    if (s_alive)
        s_report_all (resolver);
    else
        resolver_scan (resolver, s_rig.moment.now);
    while (rounds--) {
        uint64_t next = resolver_turn (resolver, s_rig.moment.now);
        while (s_count)
            s_execute (0, resolver);
        if (next == UINT64_MAX)
            next = resolver_turn (resolver, s_rig.moment.now);
        rig_pass (&s_rig, next == UINT64_MAX ? 1000 : next);
    }
}

//  The gateway of a transaction dies after so many requests. Its last ones may still arrive, after the
//  resolver.
static void
s_die_after (unsigned requests, bool late, bool alive)
{
    resolver_t *resolver = resolver_new (s_ask, s_is_gone, NULL);
    s_work_t work = { .commit = NULL };
    s_ask_t lost[S_QUEUE];
    uint32_t lost_count = 0;
    s_set_all (&work, "new");
    for (unsigned at = 0; at < requests && s_count; at++)
        s_execute (0, NULL);
    for (; s_count; s_count--)
        lost[lost_count++] = s_queue[s_count - 1];
    bool is_acknowledged = commit_is_answered (work.commit);
    commit_destroy (&work.commit);
    work = (s_work_t) { .commit = NULL };
    s_alive = alive;
    s_resolve (resolver, alive ? 12 : 6);
    unsigned have = s_have ("new");
    ck_assert_msg ((have == 0 && !is_acknowledged) || have == S_KEYS, "%u requests: %u keys", requests, have);
    for (uint32_t at = 0; at < lost_count; at++) {
        rig_request_t ask = { .op = lost[at].op,
                              .map = intent_map (),
                              .key = buf_bytes (&lost[at].key),
                              .has_key = true,
                              .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&lost[at].value) },
                              .options = lost[at].options };
        if (late)
            rig_ask (&s_rig, &ask);
        buf_clear (&lost[at].key);
        buf_clear (&lost[at].value);
    }
    s_resolve (resolver, alive ? 12 : 6);
    //  If no part had arrived, there was nothing to abort, and the late preparations commit the transaction.
    ck_assert_uint_eq (s_have ("new"), s_answers_early && late && requests == 0 ? S_KEYS : have);
    //  Nothing is in the way any more
    s_set_all (&work, "after");
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    resolver_destroy (&resolver);
}

TEST_LOOP (whoever_dies_all_is_done_or_nothing, 0, 2)
{
    for (unsigned alive = 0; alive < 2; alive++)
        for (unsigned late = 0; late < 2; late++)
            for (unsigned requests = 0; requests < 20; requests++) {
                s_answers_early = _i;
                s_die_after (requests, late, alive);
                s_tear_down ();
                s_set_up ();
            }
}

//  That a transaction was given up is remembered for an hour.
TEST (many_that_were_given_up_keep_nobody_waiting)
{
    resolver_t *resolver = resolver_new (s_ask, s_is_gone, NULL);
    s_work_t work = { .commit = NULL };
    buf_t value = BUF_INIT;
    intent_write (&value, &(intent_t) { .state = INTENT_ABORTED });
    for (unsigned at = 0; at < 3 * RESOLVER_LIST_MAX; at++) {
        char key[INTENT_KEY_MAX];
        intent_key (key, s_tags[at % S_PARTITIONS], &(intent_name_t) { S_OWNER, 1, .serial = 1000000 + at });
        rig_request_t ask = { .op = OP_PUT,
                              .map = intent_map (),
                              .key = bytes_str (key),
                              .has_key = true,
                              .value = value_bytes (buf_bytes (&value)) };
        ck_assert_uint_eq (rig_ask (&s_rig, &ask).status, ZGRID_OK);
    }
    buf_clear (&value);
    s_set_all (&work, "new");
    for (unsigned prepared = s_count; prepared; prepared--)
        s_execute (0, NULL);
    while (s_count)
        s_drop (0);
    commit_destroy (&work.commit);
    work = (s_work_t) { .commit = NULL };
    s_alive = false;
    s_resolve (resolver, 20);
    s_set_all (&work, "after");
    s_run ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    resolver_destroy (&resolver);
}

TEST (without_memory_all_is_done_or_nothing)
{
    unsigned done = 0, refused = 0;
    for (uint64_t nth = 1; nth < 150; nth++) {
        s_work_t work = { .commit = NULL };
        commit_port_t port = { s_ask, &work.commit, S_PARTITIONS, s_tags, S_OWNER, 1 };
        for (unsigned at = 0; at < S_KEYS; at++)
            s_add (&work, OP_PUT, s_names[at], "new");
        work.r.bytes = buf_bytes (&work.records);
        mem_fail_at (nth);
        commit_request_t request = { .records = work.r, .until = s_rig.moment.now + 5000 };
        work.commit = commit_new (&port, ++s_serial, &request, s_rig.moment.now);
        mem_fail_at (0);
        buf_clear (&work.records);
        if (work.commit) {
            s_run ();
            done += s_end (&work) == ZGRID_OK;
        } else
            refused++;
        unsigned have = s_have ("new");
        ck_assert_msg (have == 0 || have == S_KEYS, "at %d: %u keys", (int) nth, have);
        for (unsigned at = 0; at < S_KEYS; at++)
            rig_do (&s_rig, OP_DEL, s_names[at], NULL, "");
    }
    ck_assert_uint_gt (done, 0);
    ck_assert_uint_gt (refused, 0);
}

//  A failover outlasts the deadline of one request, at each step of the transaction in turn.
TEST (reads_return_every_value_or_time_out)
{
    static const reply_t lost = { .status = ZGRID_MAYBE };
    bool reached = true;
    for (unsigned victim = 0; reached; victim++) {
        s_work_t work = { .commit = NULL };
        buf_t room = BUF_INIT;
        for (unsigned at = 0; at < S_KEYS; at++)
            s_add (&work, OP_GET, s_names[at], NULL);
        s_start (&work);
        for (unsigned step = 0; s_count && step < victim; step++)
            s_execute (0, NULL);
        reached = s_count > 0;
        if (reached) {
            uint32_t mark = s_queue[0].mark;
            s_drop (0);
            commit_reply (work.commit, &lost, mark, s_rig.moment.now);
        }
        s_run ();
        reply_t outcome = commit_outcome (work.commit, &room), reply;
        mp_reader_t reader = mp_of (outcome.value.bytes);
        uint32_t count = 0;
        ck_assert (outcome.status == ZGRID_OK ? mp_array (&reader, &count) && count == S_KEYS
                                              : reached && outcome.status == ZGRID_TIMEOUT);
        while (count-- > 0) {
            ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
            ck_assert_uint_eq (reply.status, ZGRID_NOTFOUND);
        }
        buf_clear (&room);
        commit_destroy (&work.commit);
        s_tear_down (); // The lost request may have left keys locked
        s_set_up ();
    }
}

TEST (names_lead_to_their_partitions)
{
    for (uint32_t partitions = 1; partitions < 300; partitions += 37) {
        uint32_t *tags = intent_tags (partitions);
        for (uint32_t partition = 0; partition < partitions; partition++) {
            char key[INTENT_KEY_MAX];
            intent_key (key, tags[partition],
                        &(intent_name_t) { UINT64_MAX - 5, UINT32_MAX, UINT64_MAX, .slice = COMMIT_PARTS_MAX,
                                           .read_only = partition % 2 });
            rig_request_t ask = { .op = OP_GET, .key = bytes_str (key), .has_key = true };
            rig_t rig = { .actors = partitions, .partitions = partitions };
            ck_assert_uint_eq (rig_owner (&rig, &ask), partition);
            intent_name_t name = intent_name (bytes_str (key));
            ck_assert_uint_eq (name.owner, UINT64_MAX - 5);
            ck_assert (name.start == UINT32_MAX && name.serial == UINT64_MAX
                       && name.read_only == partition % 2);
        }
        mem_free (tags);
    }
    ck_assert_uint_eq (intent_name (bytes_str ("{1}abc")).owner, 0);
    ck_assert_uint_eq (intent_name (bytes_str ("")).owner, 0);
}

//  ------------------------------------------------------------------------------------------------
//  Slices, each of which holds one record

static void
s_append_digits (s_work_t *work)
{
    work->is_sliced = true;
    s_if (work, "a", 0);
    for (char digit[] = "1"; *digit <= '4'; ++*digit) {
        s_add (work, OP_APPEND, "a", digit);
        s_add (work, OP_APPEND, "b", digit);
    }
    s_start (work);
}

//  The coordinator dies after that many requests, which are executed in reverse order.
TEST_LOOP (slices_are_executed_in_order_or_not_at_all, 0, 21)
{
    resolver_t *resolver = resolver_new (s_ask, s_is_gone, NULL);
    s_work_t work = { .commit = NULL };
    s_append_digits (&work);
    for (int at = 0; at < _i && s_count; at++) {
        s_execute (s_count - 1, NULL);
        ck_assert (rig_do (&s_rig, OP_GET, "a", NULL, "").status != ZGRID_OK || s_has ("a", "1234"));
    }
    while (s_count)
        s_drop (0);
    commit_destroy (&work.commit);
    s_alive = false;
    s_resolve (resolver, 6);
    const char *expected = _i > 9 ? "1234" : NULL; // The decision follows nine preparations
    ck_assert (s_has ("a", expected) && s_has ("b", expected));
    resolver_destroy (&resolver);
}

TEST (a_decided_commit_that_is_cut_off_ends_after_one_round_of_timeouts)
{
    resolver_t *resolver = resolver_new (s_ask, s_is_gone, NULL);
    s_work_t work = { .is_sliced = true };
    char key[16];
    for (int number = 0; number < 40; number++) {
        snprintf (key, sizeof key, "key%d", number);
        s_add (&work, OP_PUT, key, "new");
    }
    s_start (&work);
    for (int request = 0; request <= 40; request++) // The preparations and the decision
        s_execute (0, NULL);
    for (size_t left = s_count; left > 0; left--) {
        commit_reply (work.commit, &(reply_t) { .status = ZGRID_MAYBE }, s_queue[0].mark, s_rig.moment.now);
        s_drop (0);
    }
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    s_alive = false;
    s_resolve (resolver, 6);
    ck_assert (s_has ("key0", "new") && s_has (key, "new"));
    resolver_destroy (&resolver);
}

//  The coordinator prepares one slice between two looks of the resolver, and stops early in the second loop.
TEST_LOOP (a_sliced_transaction_is_aborted_only_if_it_stands_still, 0, 2)
{
    resolver_t *resolver = resolver_new (s_ask, s_is_gone, NULL);
    s_work_t work = { .commit = NULL };
    s_append_digits (&work);
    for (int look = 0; look < 6; look++) {
        if (!_i || look < 3)
            s_execute (0, NULL);
        uint32_t waiting = s_count;
        s_report_all (resolver);
        resolver_turn (resolver, s_rig.moment.now);
        while (s_count > waiting)
            s_execute (waiting, resolver);
        rig_pass (&s_rig, INTENT_PATIENCE_MS);
    }
    s_run ();
    ck_assert_uint_eq (s_end (&work), _i ? ZGRID_TIMEOUT : ZGRID_OK);
    resolver_destroy (&resolver);
}

TEST (intents_without_replies_do_not_hold_up_others)
{
    resolver_t *resolver = resolver_new (s_ask, s_is_gone, NULL);
    s_work_t work = { .commit = NULL };
    for (unsigned at = 0; at < 200; at++) {
        char key[INTENT_KEY_MAX];
        intent_key (key, s_tags[0], &(intent_name_t) { S_OWNER, 1, .serial = 1000000 + at });
        resolver_add (resolver, bytes_str (key), true);
    }
    for (unsigned sent = 0; sent < 200; rig_pass (&s_rig, 100)) {
        resolver_turn (resolver, s_rig.moment.now);
        ck_assert_uint_gt (s_count, 0);
        for (; s_count; sent++)
            s_drop (0);
    }
    s_set_all (&work, "new");
    for (unsigned steps = s_count + 1; steps; steps--) // The preparations and the decision
        s_execute (0, NULL);
    while (s_count)
        s_drop (0);
    commit_destroy (&work.commit);
    s_resolve (resolver, 1);
    ck_assert_uint_eq (s_have ("new"), S_KEYS);
    resolver_destroy (&resolver);
}

//  One of the resolver's requests finds nothing, as if it had overtaken the preparation of that slice.
TEST_LOOP (a_resolver_does_not_skip_a_slice, 0, 12)
{
    resolver_t *resolver = resolver_new (s_ask, s_is_gone, NULL);
    s_work_t work = { .commit = NULL };
    s_append_digits (&work);
    for (int at = 0; at < 10; at++)
        s_execute (0, NULL);
    while (s_count)
        s_drop (0);
    commit_destroy (&work.commit);
    s_alive = false;
    resolver_scan (resolver, s_rig.moment.now);
    resolver_turn (resolver, s_rig.moment.now + RESOLVER_RETRY_MS);
    for (int reads = 0; s_count;) {
        uint32_t mark = s_queue[0].mark;
        if (s_queue[0].op == OP_GET && reads++ == _i) {
            s_drop (0);
            resolver_reply (resolver, &(reply_t) { .status = ZGRID_NOTFOUND }, mark, s_rig.moment.now);
        } else
            s_execute (0, resolver);
    }
    s_resolve (resolver, 6);
    ck_assert (s_has ("a", "1234") && s_has ("b", "1234"));
    resolver_destroy (&resolver);
}

//  ------------------------------------------------------------------------------------------------
//  Reads without locks

//  A key is created and removed between the two rounds of that many attempts.
TEST_LOOP (reads_take_locks_only_after_repeated_conflicts, 0, 4)
{
    s_work_t work = { 0 };
    bool has_locked = false;
    s_if (&work, "a", 0);
    s_add (&work, OP_GET, "b", NULL);
    s_start (&work);
    for (int attempt = 0; attempt < _i; attempt++) {
        s_prepare_all ();
        ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "a", "1", "").status, ZGRID_OK);
        rig_do (&s_rig, OP_DEL, "a", NULL, "");
        s_prepare_all ();
    }
    for (; s_count; s_execute (0, NULL))
        has_locked = has_locked || s_intents ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    ck_assert_int_eq (has_locked, _i == 3);
}

TEST (a_read_that_was_slow_takes_locks_after_its_first_conflict)
{
    s_work_t work = { 0 };
    bool has_locked = false;
    s_if (&work, "a", 0);
    s_add (&work, OP_GET, "b", NULL);
    s_start (&work);
    s_prepare_all ();
    rig_do (&s_rig, OP_PUT, "a", "1", "");
    rig_do (&s_rig, OP_DEL, "a", NULL, "");
    s_rig.moment.now += 500;
    for (; s_count; s_execute (0, NULL))
        has_locked = has_locked || s_intents ();
    ck_assert_uint_eq (s_end (&work), ZGRID_OK);
    ck_assert (has_locked);
}
