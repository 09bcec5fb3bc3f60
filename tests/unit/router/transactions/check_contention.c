//  check_contention: a committer joins the transactions in its queue, and rejects stale ones out of turn.
//  Under load, it also joins unrelated ones.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "router/transactions/committer.h"
#include "router/transactions/contention.h"
#include "base/mem.h"
#include "protocol/slot.h"
#include "lib/rig.h"
#include "lib/test.h"

#define S_PARTITIONS 8
#define S_CALLERS 20

static rig_t s_rig;
static committer_t *s_committer;
static view_t *s_view;
static uint32_t s_silent; // The partition that never answers
static buf_t s_replies;   // Each is preceded by its tag
static unsigned s_steps, s_answers;
static struct {
    unsigned status;
    int64_t first_result;
} s_outcomes[S_CALLERS];

static bool
s_ask (void *arg, const commit_ask_t *ask, uint64_t tag)
{
    (void) arg;
    if (slot_partition (slot_of_key (ask->key), S_PARTITIONS) == s_silent)
        return true;
    rig_request_t request = {
        .op = ask->op, .map = intent_map (), .key = ask->key, .has_key = true, .value = ask->value
    };
    if (ask->options)
        request.options = *ask->options;
    rig_ask (&s_rig, &request);
    wire_add_uint (&s_replies, tag);
    buf_add (&s_replies, s_rig.out.data, s_rig.out.size);
    s_steps++;
    return true;
}

static void
s_answer (void *arg, committer_caller_t caller, const reply_t *outcome)
{
    (void) arg;
    mp_reader_t reader = mp_of (outcome->value.bytes);
    uint32_t count;
    reply_t first;
    s_answers++;
    s_outcomes[caller.number].status = outcome->status;
    if (outcome->value.kind == VALUE_TREE && mp_array (&reader, &count)
        && wire_next_reply (&reader, &first) == WIRE_RECORD)
        s_outcomes[caller.number].first_result = first.value.integer;
}

static void
s_set_up (void)
{
    static _Atomic uint64_t start;
    rig_open (&s_rig, 1, S_PARTITIONS);
    //  Every test crosses the wrap of the transaction numbers.
    s_committer = committer_new (
        &(committer_config_t) {
            .node = 1, .partitions = S_PARTITIONS, .start = &start, .last_number = COMMITTER_NUMBER_MAX - 1 },
        &(committer_port_t) { .ask = s_ask, .answer = s_answer });
    s_steps = s_answers = 0;
    s_silent = UINT32_MAX;
}

static void
s_tear_down (void)
{
    committer_destroy (&s_committer);
    view_destroy (&s_view);
    rig_close (&s_rig);
}

//  Increments "a" and another key. With a version, it stores both instead, provided that "a" has that
//  version.
static void
s_submit (unsigned caller, const char *other, uint64_t version)
{
    buf_t conditions = BUF_INIT, records = BUF_INIT;
    for (unsigned at = 0; at < 2; at++) {
        rig_request_t record = rig_words (version ? OP_PUT : OP_INCR, at ? other : "a",
                                          version ? "new" : NULL, "");
        wire_request (&records, at + 1, record.op, record.map, &record.key, &record.value, NULL);
        if (version && at == 0)
            intent_add_condition (&conditions, record.map, record.key, version);
    }
    committer_job_t job = { .request = { { version != 0, buf_bytes (&conditions) },
                                         { 2, buf_bytes (&records) },
                                         .until = s_rig.moment.now + 5000,
                                         .brief = version != 0 },
                            .caller.number = caller,
                            .queues = true,
                            .join_bytes = 1 << 20 };
    ck_assert (committer_submit (s_committer, &job, s_rig.moment.now));
    buf_clear (&conditions);
    buf_clear (&records);
}

static void
s_deliver_replies (void)
{
    (void) committer_turn (s_committer, s_rig.moment.now);
    while (s_replies.size) {
        buf_t replies = s_replies;
        mp_reader_t reader = mp_of (buf_bytes (&replies));
        reply_t reply;
        s_replies = (buf_t) BUF_INIT;
        for (uint64_t tag; !mp_at_end (&reader) && mp_uint (&reader, &tag)
                           && wire_next_reply (&reader, &reply) == WIRE_RECORD;)
            committer_reply (s_committer, tag, &reply, s_rig.moment.now);
        buf_clear (&replies);
    }
}

static void
s_run (void)
{
    s_deliver_replies ();
    ck_assert (committer_is_idle (s_committer));
    ck_assert_uint_eq (s_answers, S_CALLERS);
}

TEST_CASE ("contention", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (waiting_transactions_share_one_commit)
{
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        s_submit (caller, "b", 0);
    s_run ();
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        ck_assert_int_eq (s_outcomes[caller].first_result, caller + 1);
    ck_assert_uint_eq (s_steps, 10); // Five for the first, and five for all others
}

TEST_LOOP (a_refused_transaction_does_not_fail_the_others, 1, 4)
{
    static char too_long[70000];
    unsigned culprit = (unsigned) _i;
    memset (too_long, 'k', sizeof too_long - 1);
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        s_submit (caller, caller == culprit ? too_long : "b", 0);
    s_run ();
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        ck_assert_uint_eq (s_outcomes[caller].status, caller == culprit ? ZGRID_TOOBIG : ZGRID_OK);
    ck_assert_int_eq (s_outcomes[S_CALLERS - 1].first_result, S_CALLERS - 1);
}

//  In the second run, the first transaction is stale too.
TEST_LOOP (stale_transactions_take_no_turn, 0, 2)
{
    uint64_t version = rig_do (&s_rig, OP_PUT, "a", "old", "").version;
    if (_i)
        rig_do (&s_rig, OP_PUT, "a", "other", "");
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        s_submit (caller, "b", version);
    s_run ();
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        ck_assert_uint_eq (s_outcomes[caller].status, caller || _i ? ZGRID_MISMATCH : ZGRID_OK);
    ck_assert_uint_le (s_steps, 5);
}

TEST_LOOP (a_write_that_returns_the_old_value_is_not_joined, 0, 2)
{
    buf_t records = BUF_INIT;
    rig_request_t put = rig_words (OP_PUT, "a", "new", _i ? "get" : "");
    wire_request (&records, 1, put.op, put.map, &put.key, &put.value, &put.options);
    ck_assert (contention_may_join (&(commit_request_t) { .records = { 1, buf_bytes (&records) } }, false)
               == !_i);
    buf_clear (&records);
}

//  ------------------------------------------------------------------------------------------------
//  Unrelated transactions

constexpr unsigned S_CULPRIT = 10; // It arrives when the committer is busy
constexpr uint32_t S_LAST = S_PARTITIONS - 1;

//  All partitions are on the members 1 and 2, and the first is their primary.
static void
s_make_cluster (void)
{
    s_view = view_new (S_PARTITIONS);
    s_view->level = VIEW_LEVEL;
    s_view->members = mem_alloc_zero (3, sizeof (member_t));
    for (; s_view->members_count < 3; s_view->members_count++)
        s_view->members[s_view->members_count].id = 1 + s_view->members_count;
    for (uint32_t at = 0; at < S_PARTITIONS; at++)
        s_view->parts[at] = (part_t) { .primary = 1, .reps_count = 2, .reps = { 1, 2 } };
    committer_set_view (s_committer, s_view);
}

//  The caller's own key in a partition. It is valid until the next call.
static const char *
s_key (unsigned caller, uint32_t partition)
{
    static char key[32];
    snprintf (key, sizeof key, "{%u}%u", committer_tags (s_committer)[partition], caller);
    return key;
}

//  Adds `caller` + 1 to its keys in the first and in another partition. With a version, that of the second
//  key is a condition.
static void
s_submit_unrelated (committer_t *committer, unsigned caller, uint32_t partition, uint64_t version)
{
    buf_t conditions = BUF_INIT, records = BUF_INIT;
    const value_t amount = value_int (caller + 1);
    for (unsigned at = 0; at < 2; at++) {
        rig_request_t record = rig_words (OP_INCR, s_key (caller, at ? partition : 0), nullptr, "");
        wire_request (&records, at + 1, record.op, record.map, &record.key, &amount, nullptr);
        if (version && at == 1)
            intent_add_condition (&conditions, record.map, record.key, version);
    }
    const committer_job_t job = { .request = { { version != 0, buf_bytes (&conditions) },
                                               { 2, buf_bytes (&records) },
                                               .until = s_rig.moment.now + 5000 },
                                  .caller.number = caller,
                                  .queues = true,
                                  .join_bytes = 1 << 20 };
    s_outcomes[caller].status = ZGRID_MAYBE;
    ck_assert (committer_submit (committer, &job, s_rig.moment.now));
    buf_clear (&conditions);
    buf_clear (&records);
}

//  All callers but one have succeeded, and have taken effect once.
static void
s_expect_success_except (unsigned culprit)
{
    for (unsigned caller = 0; caller < S_CALLERS; caller++) {
        ck_assert ((s_outcomes[caller].status == ZGRID_OK) == (caller != culprit));
        if (caller == culprit)
            continue;
        ck_assert_int_eq (s_outcomes[caller].first_result, caller + 1);
        ck_assert_int_eq (rig_do (&s_rig, OP_INCR, s_key (caller, 0), nullptr, "").value.integer, caller + 2);
    }
}

//  In the second run, they have conditions.
TEST_LOOP (unrelated_transactions_share_a_commit_under_load, 0, 2)
{
    s_make_cluster ();
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        s_submit_unrelated (s_committer, caller, 1,
                            _i ? rig_do (&s_rig, OP_INCR, s_key (caller, 1), nullptr, "").version : 0);
    s_run ();
    s_expect_success_except (S_CALLERS);
    ck_assert_uint_eq (s_steps, 20); // Five for each of the first three, and five for all others
}

TEST (a_failed_condition_does_not_fail_unrelated_transactions)
{
    s_make_cluster ();
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        s_submit_unrelated (s_committer, caller, 1, caller == S_CULPRIT ? 12345 : 0);
    s_run ();
    s_expect_success_except (S_CULPRIT);
    ck_assert_uint_eq (s_outcomes[S_CULPRIT].status, ZGRID_MISMATCH);
}

TEST (a_locked_key_does_not_hold_up_unrelated_transactions)
{
    static _Atomic uint64_t start;
    committer_t *other = committer_new (
        &(committer_config_t) { .node = 2, .partitions = S_PARTITIONS, .start = &start },
        &(committer_port_t) { .ask = s_ask, .answer = s_answer });
    s_submit_unrelated (other, S_CULPRIT, 1, 0);
    committer_destroy (&other); // Its intents stay
    buf_clear (&s_replies);

    s_make_cluster ();
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        s_submit_unrelated (s_committer, caller, 1, 0);
    s_run ();
    s_expect_success_except (S_CULPRIT);
}

//  The silent partition has another primary, has another backup, or is sealed.
TEST_LOOP (a_silent_partition_does_not_hold_up_unrelated_transactions, 0, 3)
{
    s_make_cluster ();
    s_view->parts[S_LAST].primary = _i == 0 ? 2 : 1;
    s_view->parts[S_LAST].reps[1] = _i == 1 ? 3 : 2;
    s_view->parts[S_LAST].sealed = _i == 2;
    s_silent = S_LAST;
    for (unsigned caller = 0; caller < S_CALLERS; caller++)
        s_submit_unrelated (s_committer, caller, caller == S_CULPRIT ? S_LAST : 1, 0);
    s_deliver_replies ();
    s_expect_success_except (S_CULPRIT);
}
