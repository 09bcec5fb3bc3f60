//  check_shared_commits: increments, collections, named fences, shared commits and claims in TRANSACT.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "lib/transact_rig.h"
#include "storage/gate/claims.h"

#define S_MANY 100

static void
s_command (const char *text, const char *options)
{
    char line[64];
    snprintf (line, sizeof line, "%s", text);
    rig_request_t command = rig_command_request (line);
    command.options = rig_words (OP_UPDATE, NULL, NULL, options).options;
    wire_request (&s_records, ++s_records_count, command.op, command.map, &command.key, &command.value,
                  &command.options);
}

//  The text is valid until the next call.
static const char *
s_text (uint64_t number)
{
    static char text[24];
    snprintf (text, sizeof text, "%" PRIu64, number);
    return text;
}

//  Stores a new key, counts it in b, and pushes to c.
static void
s_order (uint64_t number)
{
    s_clear ();
    s_add (OP_PUT, s_text (number), "placed", "");
    s_add (OP_INCR, "b", NULL, "");
    s_command ("RPUSH c job", "queue");
}

static void
s_expect_orders (unsigned count)
{
    ck_assert (s_has ("b", s_text (count)));
    RIG_EXPECT (&s_rig, s_text (count), "LLEN c");
}

static const char *
s_lock (const char *name)
{
    answer_t answer = rig_do (&s_rig, OP_TRYLOCK, name, NULL, "px=500");
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    return s_text (answer.version);
}

TEST_CASE ("shared commits", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

//  ------------------------------------------------------------------------------------------------
//  Increments and collections

TEST_LOOP (a_record_that_fails_prevents_all, 0, 3)
{
    static const struct {
        const char *command;
        unsigned status;
        const char *message;
    } failures[] = { { "HINCRBY %s text 1", ZGRID_WRONGTYPE, "not an integer" },
                     { "HINCRBY %s one 9223372036854775807", ZGRID_OVERFLOW, "overflow" },
                     { "SADD %s x", ZGRID_WRONGTYPE, "wrong kind" },
                     { "HINCRBY %s one x", ZGRID_MALFORMED, "not an integer" },
                     { "SPOP %s", ZGRID_MALFORMED, "SPOP cannot" } };
    const char *key = (const char *[]) { "{a}near", "b", "z" }[_i];
    char line[64];
    for (size_t at = 0; at < sizeof failures / sizeof *failures; at++) {
        const char *command = failures[at].command, *gap = strchr (command, '%');
        s_add (OP_INCR, "a", NULL, "");
        snprintf (line, sizeof line, "HSET %s one 1 text x", key);
        s_command (line, "");
        snprintf (line, sizeof line, "%.*s%s%s", (int) (gap - command), command, key, gap + 2);
        s_command (line, "");
        s_expect_error (failures[at].status, failures[at].message);
        ck_assert (s_has (key, NULL));
    }
}

TEST (a_failed_condition_is_reported_before_a_failed_record)
{
    s_put_all ("new");
    s_submit (s_two, 1);
    s_run (1);
    s_two->stalled = true;
    s_clear ();
    s_if ("a", 0);
    s_command ("LSET z 0 x", "");
    s_ask (s_one, 2);
    s_two->stalled = false;
    s_pass (100);
    ck_assert_uint_eq (s_one->statuses[2], ZGRID_MISMATCH);
}

TEST (stream_ids_do_not_depend_on_when_the_commit_happens)
{
    s_command ("XADD b * f v", "");
    s_command ("XADD b MAXLEN 5 99999999999999-1 * v", "");
    s_expect_error (ZGRID_MALFORMED, "all XADDs");
}

TEST (a_preview_shows_the_writes_and_discards_them)
{
    uint64_t version = rig_command (&s_rig, "ZADD b 1 x").version;
    buf_t tree = BUF_INIT;
    s_command ("ZINCRBY b 2 x", "");
    s_command ("ZSCORE b x", "");
    wire_add_array (&tree, 2);
    wire_add_array (&tree, 0);
    intent_add_list (&tree, &(intent_list_t) { s_records_count, buf_bytes (&s_records) });
    rig_request_t preview = rig_words (OP_PREVIEW, "b", NULL, "");
    preview.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) };
    answer_t answer = rig_ask (&s_rig, &preview);
    ck_assert_str_eq (answer_text (answer), "3");
    ck_assert_uint_eq (answer.version, version);
    RIG_EXPECT (&s_rig, "1", "ZSCORE b x");
    buf_clear (&tree);
}

//  ------------------------------------------------------------------------------------------------
//  Named fences

TEST_LOOP (only_the_holder_of_a_lock_commits, 0, 4)
{
    s_add (OP_HELD, _i & 1 ? "a" : "b", s_lock (_i & 1 ? "a" : "b"), "");
    s_add (_i & 2 ? OP_GET : OP_INCR, "a", NULL, "");
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_OK);
    rig_pass (&s_rig, 500);
    ck_assert_uint_eq (s_ask (s_one, 2), ZGRID_FENCED);
    ck_assert (s_has ("a", _i & 2 ? NULL : "1"));
}

//  The first transaction is acknowledged but not executed. It replaces the entry, or only depends on it.
TEST_LOOP (an_acknowledged_write_dismisses_the_owner_at_once, 0, 2)
{
    bool replaces = _i;
    answer_t kept = rig_do (&s_rig, OP_KEEP, "c", "here", "px=3000");
    const char *token = s_text ((uint64_t) kept.value.integer);
    s_if ("c", rig_do (&s_rig, OP_GET, "c", NULL, "").version);
    s_add (OP_PUT, "a", "1", "");
    s_add (OP_PUT, replaces ? "c" : "b", "1", "");
    s_submit (s_one, 1);
    s_run (1);
    s_one->stalled = true;
    ck_assert_uint_eq (s_one->statuses[1], ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENEW, "c", token, "").status,
                       replaces ? ZGRID_TRYAGAIN : ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_HELD, "c", token, "").status, replaces ? ZGRID_TRYAGAIN : ZGRID_OK);
    s_clear ();
    s_add (OP_HELD, "c", token, "");
    s_add (OP_PUT, "fenced", "1", "");
    s_submit (s_two, 2);
    s_pass (100);
    s_one->stalled = false;
    s_pass (500);
    ck_assert_uint_eq (s_two->statuses[2], replaces ? ZGRID_FENCED : ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENEW, "c", token, "").status,
                       replaces ? ZGRID_REPLACED : ZGRID_OK);
}

//  The transaction locks the dead letters, but not their queue.
TEST (counting_jobs_waits_for_acknowledged_dead_letters)
{
    s_add (OP_PUT, "a", "1", "");
    s_command ("RPUSH {c}.dead job", "queue");
    s_submit (s_one, 1);
    s_run (1);
    s_one->stalled = true;
    ck_assert_uint_eq (s_one->statuses[1], ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_JOBS, "c", NULL, "").status, ZGRID_TRYAGAIN);
    s_one->stalled = false;
    s_pass (500);
    ck_assert_uint_eq (rig_do (&s_rig, OP_JOBS, "c", NULL, "").status, ZGRID_OK);
}

TEST (a_prepared_fence_delays_only_the_next_holder)
{
    const char *token = s_lock ("c");
    s_add (OP_HELD, "c", token, "");
    s_add (OP_PUT, "a", "first", "");
    s_submit (s_one, 1);
    s_run (1);
    s_one->stalled = true;

    s_clear ();
    s_add (OP_HELD, "c", token, "");
    s_add (OP_PUT, "b", "second", "");
    ck_assert_uint_eq (s_ask (s_two, 2), ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_LEASE, "c", token, "px=10").status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "c", "leader", "").status, ZGRID_OK);
    rig_pass (&s_rig, 20);
    ck_assert_uint_eq (rig_do (&s_rig, OP_TRYLOCK, "c", NULL, "").status, ZGRID_LOCKED);
    s_one->stalled = false;
    s_pass (100);
    ck_assert (s_has ("a", "first"));
    s_lock ("c");
}

//  ------------------------------------------------------------------------------------------------
//  Shared commits

TEST_LOOP (waiting_transactions_share_a_commit_and_are_not_repeated, 0, 3)
{
    char token[24];
    snprintf (token, sizeof token, "%s", s_lock ("leader"));
    for (s_router_t *router = s_one; router <= s_two; router++) {
        uint64_t before = s_executed;
        for (uint64_t id = 1; id <= S_MANY; id++) {
            options_t options = s_in_session (0);
            options.given |= _i == 1 ? OPT_fence : 0;
            options.fence = 7;
            s_order (id);
            s_if (s_text (id), 0);
            if (_i == 2)
                s_add (OP_HELD, "leader", token, "");
            s_submit_with (router, id, options);
        }
        s_pass (100);
        for (uint64_t id = 1; id <= S_MANY; id++)
            ck_assert_uint_eq (router->statuses[id], ZGRID_OK);
        ck_assert (router == s_two || s_executed - before < S_MANY);
        s_expect_orders (S_MANY);
    }
}

//  The first router stops after each of its steps in turn, while the clients resend to the second.
TEST_LOOP (overlapping_attempts_commit_once, 0, 10)
{
    for (s_router_t *router = s_one; router <= s_two; router++) {
        for (uint64_t sent = 0; sent < 20; sent++) {
            s_order (1 + sent % 10);
            s_submit (router, 1 + sent % 10);
        }
        s_run ((uint32_t) _i);
        s_one->stalled = true;
    }
    s_pass (100);
    s_one->stalled = false;
    s_pass (3000);
    for (uint64_t id = 1; id <= 10; id++)
        ck_assert (s_one->statuses[id] == ZGRID_OK && s_two->statuses[id] == ZGRID_OK);
    s_expect_orders (10);
}

TEST (a_failure_affects_only_its_own_transaction)
{
    static const unsigned expected[10] = { ZGRID_MISMATCH, ZGRID_FENCED, ZGRID_WRONGTYPE, ZGRID_NOTFOUND };
    for (uint64_t id = 1; id <= S_MANY; id++) {
        s_order (id);
        if (id % 10 == 0)
            s_if (s_text (id), 12345);
        else if (id % 10 == 1)
            s_add (OP_HELD, "leader", "1", "");
        else if (id % 10 == 2)
            s_add (OP_INCR, s_text (id), NULL, "");
        else if (id % 10 == 3)
            s_add (OP_ACK, "c", s_text (UINT64_C (1000000000000000) + id), "");
        s_submit (s_one, id);
    }
    for (unsigned round = 0; round < 40; round++) { // One by one, they would take hundreds
        s_run (1);
        rig_pass (&s_rig, 5);
    }
    for (uint64_t id = 1; id <= S_MANY; id++)
        ck_assert_uint_eq (s_one->statuses[id], expected[id % 10]);
    s_expect_orders (S_MANY * 6 / 10);
}

TEST (a_job_is_acknowledged_by_one_transaction)
{
    char receipt[17] = "";
    rig_command (&s_rig, "RPUSH a job");
    memcpy (receipt, answer_text (rig_do (&s_rig, OP_TAKE, "a", NULL, "")) + 1, sizeof receipt - 1);
    for (uint64_t id = 1; id <= 4; id++) {
        s_order (id);
        if (id > 1)
            s_add (OP_ACK, "a", receipt, "");
        s_submit (s_one, id);
    }
    s_pass (100);
    s_expect_orders (2);
}

TEST (a_push_does_not_share_a_commit_with_a_string_in_its_place)
{
    for (uint64_t id = 1; id <= 3; id++) {
        s_clear ();
        s_add (OP_INCR, "b", NULL, "");
        if (id == 2)
            s_add (OP_PUT, "c", "text", "");
        else
            s_command ("RPUSH c job", "queue");
        s_submit (s_one, id);
    }
    s_pass (100);
    ck_assert_uint_eq (s_one->statuses[3], ZGRID_WRONGTYPE);
    ck_assert (s_has ("b", "2"));
}

//  The seat is overwritten, deleted or created.
TEST_LOOP (the_losers_for_one_seat_are_rejected_together, 0, 3)
{
    uint64_t version = _i == 2 ? 0 : rig_do (&s_rig, OP_PUT, "a", "free", "").version;
    for (uint64_t id = 1; id < S_IDS; id++) {
        s_order (id);
        s_if ("a", version);
        s_if (s_text (id), 0);
        s_add (_i == 1 ? OP_DEL : OP_PUT, "a", _i == 1 ? NULL : "sold", "");
        s_submit (s_one, id);
    }
    ck_assert (!s_run (60));
    for (uint64_t id = 1; id < S_IDS; id++)
        ck_assert_uint_eq (s_one->statuses[id], id == 1 ? ZGRID_OK : ZGRID_MISMATCH);
}

TEST_LOOP (losers_that_arrive_one_by_one_lock_nothing, 0, 2)
{
    s_if ("a", _i ? 0 : rig_do (&s_rig, OP_PUT, "a", "free", "").version);
    s_put_all ("sold");
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_OK);
    ck_assert_uint_eq (s_ask (s_one, 2), ZGRID_MISMATCH);
    s_submit (s_one, 3);
    while (s_run (1))
        ck_assert (s_all_have ("sold"));
    ck_assert_uint_eq (s_one->statuses[3], ZGRID_MISMATCH);
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_OK);
    s_delete_all ();
    ck_assert_uint_eq (s_ask (s_one, 4), _i ? ZGRID_OK : ZGRID_MISMATCH);
}

//  ------------------------------------------------------------------------------------------------
//  Claims

static void
s_submit_ticket (uint64_t id, uint64_t ticket)
{
    s_submit_with (s_one, id, (options_t) { .given = OPT_ticket, .ticket = ticket });
    s_pass (20);
    s_clear ();
}

static void
s_claim (uint64_t id, uint64_t ticket, const char *age, const char *options)
{
    s_clear ();
    s_add (OP_CLAIM, "a", age, options);
    s_add (OP_CLAIM, "b", age, options);
    s_submit_ticket (id, ticket);
}

TEST (writers_wait_for_a_claimant_and_readers_do_not)
{
    s_claim (1, 77, "300", "px=1000");
    ck_assert_uint_eq (s_one->statuses[1], ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_INCR, "b", NULL, "").status, ZGRID_TRYAGAIN);
    s_order (2);
    ck_assert_uint_eq (s_ask (s_one, 2), S_NO_REPLY);
    s_clear ();
    s_add (OP_GET, "a", NULL, "");
    s_add (OP_GET, "b", NULL, "");
    ck_assert_uint_eq (s_ask (s_one, 3), ZGRID_OK);

    s_order (4); // It needs c, which the waiting transaction must not hold
    s_if ("b", 0);
    s_submit_ticket (4, 77);
    s_pass (200);
    ck_assert_uint_eq (s_one->statuses[4], ZGRID_OK);
    s_expect_orders (2);
}

TEST (a_series_of_claims_does_not_make_a_writer_time_out)
{
    for (uint64_t id = 1; id <= 5; id++) {
        s_clear ();
        s_add (OP_CLAIM, id % 2 ? "b" : "c", "300", "px=1300");
        s_submit_ticket (id, id);
        if (id == 1) {
            s_order (9);
            s_submit (s_one, 9);
        }
        s_pass (900);
    }
    ck_assert_uint_eq (s_one->statuses[9], ZGRID_OK);
}

TEST (the_oldest_claimant_goes_next)
{
    s_claim (1, 1, "300", "px=1000");
    s_claim (2, 2, "300", "px=1000");
    s_claim (3, 3, "900", "px=1000");
    s_claim (4, 1, NULL, "release");
    s_pass (100);
    ck_assert_uint_eq (s_one->statuses[2], S_NO_REPLY);
    ck_assert_uint_eq (s_one->statuses[3], ZGRID_OK);
}

TEST (a_silent_claimant_expires_and_writers_go_before_the_next)
{
    s_claim (1, 1, "300", "px=3600000");
    s_claim (2, 2, "300", "px=1000");
    ck_assert_uint_eq (rig_do (&s_rig, OP_INCR, "b", NULL, "").status, ZGRID_TRYAGAIN);
    s_pass (CLAIM_HOLD_MAX_MS);
    ck_assert_uint_eq (rig_do (&s_rig, OP_INCR, "b", NULL, "").status, ZGRID_OK);
    s_pass (300);
    ck_assert_uint_eq (s_one->statuses[2], ZGRID_OK);
}

//  ------------------------------------------------------------------------------------------------
//  Handoffs

//  Lets two orders conflict, and then submits a third, which the second router hands to the first.
static void
s_hand_off_third_order (void)
{
    s_two->hands_off = true;
    for (uint64_t id = 1; id <= 2; id++) {
        s_order (id);
        s_submit (&s_routers[id - 1], id);
    }
    s_pass (500);
    ck_assert (transact_is_drained (s_one->transact));
    s_order (3);
    s_submit (s_two, 3);
    ck_assert (!transact_is_drained (s_one->transact));
}

TEST (hot_transactions_run_at_the_primary_until_their_keys_cool_down)
{
    s_hand_off_third_order ();
    s_command ("SADD b x", "");
    s_submit (s_two, 4);
    s_pass (11000);
    ck_assert_uint_eq (s_two->statuses[3], ZGRID_OK);
    ck_assert_uint_eq (s_two->statuses[4], ZGRID_WRONGTYPE);
    s_expect_orders (3);
    s_order (5);
    s_submit (s_two, 5);
    ck_assert (transact_is_drained (s_one->transact));
    s_pass (100);
}

TEST_LOOP (a_transaction_that_is_taken_back_runs_once, 0, 8)
{
    s_hand_off_third_order ();
    s_run ((uint32_t) _i / 2);
    s_one->stalled = true;
    if (_i % 2)
        s_two->hands_off = false;
    else
        transact_note_reconnect (s_two->transact, 1);
    s_pass (300);
    ck_assert (_i >= 2 || s_two->statuses[3] == ZGRID_OK);
    s_one->stalled = false;
    s_pass (1000);
    ck_assert_uint_eq (s_two->statuses[3], ZGRID_OK);
    s_expect_orders (3);
}

TEST (a_timeout_after_taking_it_back_is_no_proof_of_failure)
{
    s_decide_at_home ();
    s_hand_off_third_order ();
    s_run (2);
    s_one->stalled = true;
    s_two->hands_off = false;
    s_pass (5100);
    ck_assert_uint_eq (s_two->statuses[3], ZGRID_MAYBE);
    s_one->stalled = false;
    s_pass (1000);
    s_expect_orders (3);
}

TEST (waiting_transactions_move_after_a_conflict)
{
    s_two->hands_off = true;
    s_order (1);
    s_submit (s_one, 1);
    s_run (1);
    s_one->stalled = true;
    for (uint64_t id = 2; id <= S_MANY; id++) {
        s_order (id);
        s_submit (s_two, id);
        s_submit (s_two, id);
    }
    s_run (S_ALL);
    s_one->stalled = false;
    s_two->stalled = true; // It has no steps left to send
    s_executed = 0;
    s_pass (100);
    ck_assert (transact_is_drained (s_two->transact));
    ck_assert_uint_lt (s_executed, S_MANY / 2);
    s_expect_orders (S_MANY);
}
