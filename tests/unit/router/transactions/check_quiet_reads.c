//  check_quiet_reads: a read of several partitions takes one round exactly if its keys are quiet.
//  SPDX-License-Identifier: MPL-2.0
#include "router/transactions/committer.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "protocol/slot.h"
#include "storage/maps/storage_state.h"

constexpr uint32_t S_PARTITIONS = 8;
constexpr uint32_t S_QUEUE = 16;

//  The tests read "a" and "b", which are in different partitions. "{a}x" is beside "a".
static rig_t s_rig;
static log_positions_t *s_positions;
static committer_t *s_committer;
static struct {
    op_t op;
    buf_t key, value;
    uint64_t tag;
} s_queue[S_QUEUE];
static uint32_t s_count;
static unsigned s_probes, s_answers;
static char s_seen[3]; // The first byte of each value in the last answer, or '-' for a missing key

static bool
s_ask (void *, const commit_ask_t *ask, uint64_t tag)
{
    ck_assert_uint_lt (s_count, S_QUEUE);
    s_queue[s_count] = (typeof (*s_queue)) { .op = ask->op, .tag = tag };
    buf_add (&s_queue[s_count].key, ask->key.data, ask->key.size);
    buf_add (&s_queue[s_count++].value, ask->value.bytes.data, ask->value.bytes.size);
    s_probes += ask->op == OP_PROBE;
    return true;
}

static void
s_answer (void *, committer_caller_t, const reply_t *outcome)
{
    mp_reader_t reader = mp_of (outcome->value.bytes);
    uint32_t count;
    ck_assert_uint_eq (outcome->status, ZGRID_OK);
    ck_assert (mp_array (&reader, &count) && count <= 2);
    memset (s_seen, 0, sizeof s_seen);
    for (uint32_t at = 0; at < count; at++) {
        reply_t reply;
        ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
        s_seen[at] = reply.value.kind == VALUE_BYTES ? (char) reply.value.bytes.data[0] : '-';
    }
    ck_assert (mp_at_end (&reader));
    s_answers++;
}

static void
s_put (const char *key, const char *value)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, key, value, "").status, ZGRID_OK);
}

static void
s_set_up (void)
{
    static _Atomic uint64_t start;
    rig_open (&s_rig, 1, S_PARTITIONS);
    s_positions = log_positions_new (S_PARTITIONS);
    s_committer = committer_new (
        &(committer_config_t) {
            .node = 1, .partitions = S_PARTITIONS, .start = &start, .positions = s_positions },
        &(committer_port_t) { .ask = s_ask, .answer = s_answer });
    s_count = s_probes = s_answers = 0;
    s_put ("a", "1");
    s_put ("b", "1");
}

static void
s_tear_down (void)
{
    committer_destroy (&s_committer);
    log_positions_destroy (&s_positions);
    rig_close (&s_rig);
}

//  Executes the oldest request. One that meets a lock goes to the end of the queue.
static void
s_step (void)
{
    auto asked = s_queue[0];
    memmove (s_queue, s_queue + 1, --s_count * sizeof *s_queue);
    const rig_request_t request = { .op = asked.op,
                                    .map = intent_map (),
                                    .key = buf_bytes (&asked.key),
                                    .has_key = true,
                                    .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&asked.value) } };
    if (rig_ask (&s_rig, &request).status == ZGRID_TRYAGAIN) {
        s_queue[s_count++] = asked;
        return;
    }
    reply_t reply;
    mp_reader_t reader = mp_of (buf_bytes (&s_rig.out));
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    committer_reply (s_committer, asked.tag, &reply, s_rig.moment.now);
    buf_clear (&asked.key);
    buf_clear (&asked.value);
}

//  Starts a transaction on "a" and "b". With `needs_missing`, the first is only a condition.
static void
s_submit (op_t op, const char *value, bool needs_missing, bool queues)
{
    buf_t conditions = BUF_INIT, records = BUF_INIT;
    for (unsigned at = 0; at < 2; at++) {
        rig_request_t record = rig_words (op, at ? "b" : "a", value, "");
        if (at == 0 && needs_missing)
            intent_add_condition (&conditions, record.map, record.key, 0);
        else
            wire_request (&records, at + 1, op, record.map, &record.key, &record.value, nullptr);
    }
    const committer_job_t job = { .request = { .conditions = { needs_missing, buf_bytes (&conditions) },
                                               .records = { 2U - needs_missing, buf_bytes (&records) },
                                               .until = s_rig.moment.now + 5000 },
                                  .queues = queues };
    ck_assert (committer_submit (s_committer, &job, s_rig.moment.now));
    buf_clear (&conditions);
    buf_clear (&records);
}

static void
s_begin_read (void)
{
    s_probes = 0;
    s_submit (OP_GET, nullptr, false, true);
}

//  Returns the number of rounds that the reads have taken.
static unsigned
s_finish (void)
{
    while (s_count)
        s_step ();
    ck_assert (committer_is_idle (s_committer));
    return s_probes / 2;
}

static unsigned
s_read (const char *expected)
{
    s_begin_read ();
    unsigned rounds = s_finish ();
    ck_assert_str_eq (s_seen, expected);
    return rounds;
}

//  As the replicas on this member would.
static void
s_learn_positions (void)
{
    for (uint32_t id = 0; id < S_PARTITIONS; id++)
        log_positions_note (s_positions, id,
                            (log_position_t) { 0, s_rig.storage[0]->partitions[id].sequence });
}

TEST_CASE ("quiet reads", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_key_is_quiet_until_it_changes)
{
    ck_assert_uint_eq (s_read ("11"), 2);
    ck_assert_uint_eq (s_read ("11"), 1);
    s_put ("{a}x", "1");
    ck_assert_uint_eq (s_read ("11"), 1);
    s_put ("a", "2");
    ck_assert_uint_eq (s_read ("21"), 2);
    ck_assert_uint_eq (s_read ("21"), 1);
}

TEST (a_missing_key_stays_quiet_while_others_are_removed)
{
    rig_do (&s_rig, OP_DEL, "a", nullptr, "");
    ck_assert_uint_eq (s_read ("-1"), 2);
    s_put ("{a}x", "1");
    rig_do (&s_rig, OP_DEL, "{a}x", nullptr, "");
    ck_assert_uint_eq (s_read ("-1"), 1);
    s_put ("a", "2");
    rig_do (&s_rig, OP_DEL, "a", nullptr, "");
    ck_assert_uint_eq (s_read ("-1"), 2);
}

TEST (a_condition_on_a_missing_key_counts_as_a_read)
{
    rig_do (&s_rig, OP_DEL, "a", nullptr, "");
    s_read ("-1");
    for (unsigned rounds = 1; rounds <= 2; rounds++) {
        s_probes = 0;
        s_submit (OP_GET, nullptr, true, true);
        ck_assert_uint_eq (s_finish (), rounds);
        s_put ("a", "2");
        rig_do (&s_rig, OP_DEL, "a", nullptr, "");
    }
}

//  Both keys change between the replies of the two partitions, in one way after another.
TEST_LOOP (a_change_during_the_round_is_never_read_in_part, 0, 4)
{
    rig_do (&s_rig, OP_PEXPIRE, "a", "50", "");
    rig_do (&s_rig, OP_PEXPIRE, "b", "50", "");
    s_read ("11");
    s_begin_read ();
    s_step ();
    for (unsigned at = 0; _i < 2 && at < 2; at++)
        rig_do (&s_rig, _i ? OP_DEL : OP_PUT, at ? "b" : "a", _i ? nullptr : "2", "");
    if (_i == 2)
        rig_do (&s_rig, OP_DESTROY, nullptr, nullptr, "");
    if (_i == 3)
        s_rig.moment.now += 60;
    s_finish ();
    ck_assert_str_eq (s_seen, _i ? "--" : "22");
}

TEST (a_position_from_during_the_round_does_not_count)
{
    s_read ("11");
    s_begin_read ();
    s_step ();
    s_put ("a", "2");
    s_put ("b", "2");
    s_learn_positions ();
    s_finish ();
    ck_assert_str_eq (s_seen, "22");
}

TEST (a_position_of_another_epoch_does_not_count)
{
    s_read ("11");
    s_rig.storage[0]->partitions[slot_partition (slot_of_key (bytes_str ("a")), S_PARTITIONS)].epoch++;
    ck_assert_uint_eq (s_read ("11"), 2);
    ck_assert_uint_eq (s_read ("11"), 1);
}

//  The read begins after each step of a write in turn, and does not queue behind it.
TEST_LOOP (a_transaction_is_read_whole, 0, 6)
{
    s_read ("11");
    s_submit (OP_PUT, "2", false, true);
    for (int step = 0; step < _i && s_count; step++)
        s_step ();
    s_learn_positions ();
    uint32_t writes = s_count;
    s_submit (OP_GET, nullptr, false, false);
    for (; writes; writes--) { // The read's requests go first
        auto first = s_queue[0];
        memmove (s_queue, s_queue + 1, (s_count - 1) * sizeof *s_queue);
        s_queue[s_count - 1] = first;
    }
    while (s_count) {
        s_step ();
        ck_assert_int_eq (s_seen[0], s_seen[1]);
    }
    ck_assert_uint_eq (s_answers, 3);
}

TEST (reads_wait_only_for_queued_writes)
{
    s_read ("11");
    s_begin_read ();
    s_submit (OP_GET, nullptr, false, true);
    ck_assert_uint_eq (s_count, 4);
    s_submit (OP_PUT, "2", false, true);
    s_submit (OP_GET, nullptr, false, true);
    ck_assert_uint_eq (s_count, 4);
    s_finish ();
    ck_assert_uint_eq (s_answers, 5);
    ck_assert_str_eq (s_seen, "22");
}

TEST (older_members_get_no_probe)
{
    const view_t view = { .level = VIEW_LEVEL_OLDEST };
    committer_set_view (s_committer, &view);
    ck_assert_uint_eq (s_read ("11"), 0);
}

TEST (a_probe_cannot_write)
{
    buf_t value = BUF_INIT;
    rig_request_t request = rig_words (OP_DEL, "a", nullptr, "");
    wire_add_array (&value, 2);
    wire_add_array (&value, 0);
    wire_add_array (&value, 1);
    wire_request (&value, 1, OP_DEL, request.map, &request.key, nullptr, nullptr);
    request.op = OP_PROBE;
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&value) };
    ck_assert_uint_eq (rig_ask (&s_rig, &request).status, ZGRID_MALFORMED);
    buf_clear (&value);
}
