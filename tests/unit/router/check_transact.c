//  check_transact: TRANSACT is atomic and happens once, whichever of its steps are delayed or lost.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/transact_rig.h"
#include "storage/limits/storage_limits.h"
#include "monitoring/statistics/stats.h"

TEST_CASE ("one attempt", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (writes_happen_if_the_conditions_hold, 0, 2)
{
    options_t options = _i ? s_in_session (0) : (options_t) { .given = 0 };
    uint64_t version = rig_do (&s_rig, OP_PUT, "d", "old", "").version;
    s_if ("d", version);
    s_put_all ("1");
    s_add (OP_DEL, "d", NULL, "");
    s_add (OP_DEL, "missing", NULL, "");
    s_add (OP_PUT, "timed", "1", "px=5000");
    s_submit_with (s_one, 1, options);
    s_run (S_ALL);
    ck_assert_uint_eq (s_one->statuses[1], ZGRID_OK);
    ck_assert_int_eq (s_last (s_one).value.kind, VALUE_NIL);
    ck_assert (s_all_have ("1") && s_has ("d", NULL));
    ck_assert_int_eq (rig_do (&s_rig, OP_TTL, "timed", NULL, "").value.integer, 5000);
    s_delete_all ();
    s_submit_with (s_one, 2, options);
    s_run (S_ALL);
    ck_assert_uint_eq (s_one->statuses[2], ZGRID_MISMATCH);
    ck_assert (s_all_have (NULL) && transact_is_drained (s_one->transact));
}

TEST (one_partition_takes_one_step)
{
    s_if ("{t}a", 0);
    s_add (OP_PUT, "{t}a", "1", "");
    s_add (OP_PUT, "{t}b", "1", "");
    s_executed = 0;
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_OK);
    ck_assert_uint_eq (s_executed, 1);
    ck_assert_uint_eq (s_ask (s_two, 1), ZGRID_OK);
    ck_assert_uint_eq (s_ask (s_two, 2), ZGRID_MISMATCH);
    s_delete_all ();
    ck_assert_uint_eq (s_ask (s_one, 2), ZGRID_MISMATCH);
    ck_assert (s_has ("{t}b", NULL));
}

TEST_LOOP (reads_return_a_reply_for_each_record, 0, 2)
{
    const char *missing = _i ? "b" : "{a}b";
    uint64_t version = rig_do (&s_rig, OP_PUT, "a", "1", "").version;
    uint32_t count;
    reply_t reply;
    s_add (OP_GET, missing, NULL, "watch");
    s_add (OP_GET, "a", NULL, "withttl");
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_OK);
    mp_reader_t reader = mp_of (s_last (s_one).value.bytes);
    ck_assert (mp_array (&reader, &count) && count == 2);
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    ck_assert (reply.id == 101 && reply.status == ZGRID_NOTFOUND);
    s_clear ();
    s_if (missing, reply.version);
    s_if ("a", version);
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    ck_assert (reply.id == 102 && reply.version == version && reply.meta.size);
    ck_assert_uint_eq (s_ask (s_one, 2), ZGRID_OK);
    ck_assert_int_eq (s_last (s_one).value.kind, VALUE_NIL);
    rig_do (&s_rig, OP_PUT, missing, "1", "");
    rig_do (&s_rig, OP_DEL, missing, NULL, "");
    ck_assert_uint_eq (s_ask (s_one, 3), ZGRID_MISMATCH);
    s_clear ();
    ck_assert_uint_eq (s_ask (s_one, 4), ZGRID_OK);
}

TEST (an_invalid_record_prevents_all)
{
    static const struct {
        op_t op;
        unsigned status;
        const char *map, *key, *value, *options, *text;
    } cases[] = {
        { OP_GET, ZGRID_MALFORMED, "m", "b", NULL, "", "only GET" },
        { OP_GETDEL, ZGRID_MALFORMED, "m", "b", NULL, "", "only PUT, DEL" },
        { OP_PUT, ZGRID_MALFORMED, "m", NULL, "1", "", "key" },
        { OP_PUT, ZGRID_MALFORMED, "m", "b", NULL, "", "value" },
        { OP_PUT, ZGRID_MALFORMED, "m", "b", "1", "nx", "options" },
        { OP_DEL, ZGRID_MALFORMED, "m", "b", NULL, "ifversion=1", "options" },
        { OP_PUT, ZGRID_MALFORMED, "m", "b", "1", "px=0", "TTL" },
        { OP_PUT, ZGRID_TOOBIG, "m", "b", "1", "ex=4000000000", "100 years" },
        { OP_PUT, ZGRID_TOOBIG, "m", "b", "1", "exat=18446744073709551615", "100 years" },
        { OP_PUT, ZGRID_MALFORMED, "", "b", "1", "", "map name" },
        { OP_PUT, ZGRID_MALFORMED, WIRE_INTENT_MAP, "b", "1", "", "reserved" },
        { OP_PUT, ZGRID_NOT_IN_AP_MODE, "ap", "b", "1", "", "CP map" },
    };
    for (size_t at = 0; at < sizeof cases / sizeof cases[0]; at++) {
        s_add (OP_PUT, "a", "1", "");
        s_map = cases[at].map;
        s_add (cases[at].op, cases[at].key, cases[at].value, cases[at].options);
        s_expect_error (cases[at].status, cases[at].text);
    }
    s_map = WIRE_INTENT_MAP;
    s_if ("a", 0);
    s_expect_error (ZGRID_MALFORMED, "reserved");
}

TEST (limits_are_named)
{
    static char large[S_VALUE_MAX / 2 + 1];
    char key[16];
    memset (large, 'x', sizeof large - 1);
    s_put_all (large);
    s_expect_error (ZGRID_TOOBIG, "limits.value_max");
    s_add (OP_PUT, "a", "1", "");
    s_add (OP_PUT, large + sizeof large - 70000, "1", "");
    s_expect_error (ZGRID_TOOBIG, "limits.key_max");
    for (const char *const *name = (const char *const[]) { "b", "c", NULL }; *name; name++) {
        rig_do (&s_rig, OP_PUT, *name, large, "");
        s_add (OP_GET, *name, NULL, "");
    }
    s_expect_error (ZGRID_TOOBIG, "limits.value_max");
    for (unsigned at = 0; at < TRANSACT_ITEMS_MAX; at++) {
        snprintf (key, sizeof key, "k%u", at);
        s_if (key, 0);
        s_add (OP_PUT, key, "1", "");
    }
    ck_assert_uint_eq (s_ask (s_one, 99), ZGRID_OK);
    s_add (OP_PUT, "a", "1", "");
    s_expect_error (ZGRID_TOOBIG, "10,000");
}

TEST_LOOP (a_map_beyond_the_limit_prevents_all, 0, 2)
{
    storage_config_t config = rig_config (1, S_PARTITIONS);
    config.maps_max = 2;
    s_tear_down ();
    s_open_with (&config);
    rig_do (&s_rig, OP_PUT, "z", "1", "");
    s_add (OP_PUT, "a", "1", "");
    for (const char *const *name = (const char *const[]) { "second", "third", NULL }; *name; name++) {
        s_map = *name;
        s_add (OP_PUT, _i ? "b" : "a", "1", "");
    }
    s_expect_error (ZGRID_TOOBIG, "limits.maps");
}

TEST (transactions_on_the_same_keys_run_in_order_without_conflicts)
{
    char value[16];
    for (uint64_t id = 1; id < S_IDS; id++) {
        snprintf (value, sizeof value, "%u", (unsigned) id);
        s_clear ();
        s_put_all (value);
        s_submit (s_one, id);
    }
    s_run (S_ALL); // No time passes, so nothing was retried
    for (uint64_t id = 1; id < S_IDS; id++)
        ck_assert_uint_eq (s_one->statuses[id], ZGRID_OK);
    ck_assert (s_all_have (value));
}

TEST (a_transaction_that_cannot_get_its_keys_times_out)
{
    s_put_all ("1");
    s_submit (s_two, 1);
    s_run (1);
    s_two->stalled = true;
    s_submit_with (s_one, 2, (options_t) { .given = OPT_deadline, .deadline = 800 });
    s_submit_with (s_one, 3, (options_t) { .given = OPT_deadline, .deadline = 800 });
    s_pass (790);
    ck_assert_uint_eq (s_one->statuses[2], ZGRID_TIMEOUT);
    ck_assert_uint_eq (s_one->statuses[3], ZGRID_TIMEOUT);
}

TEST (the_window_limits_the_bytes_in_flight)
{
    static char large[S_VALUE_MAX / 4];
    memset (large, 'x', sizeof large - 1);
    s_put_all (large);
    for (uint64_t id = 1; id <= 6; id++)
        s_submit (s_one, id);
    s_run (S_ALL);
    ck_assert_uint_eq (s_one->statuses[5], ZGRID_OK);
    ck_assert_uint_eq (s_one->statuses[6], ZGRID_BUSY);
}

//  An allocation fails while the router accepts the request and its duplicate, or after one of the steps.
TEST_LOOP (a_router_without_memory_changes_all_keys_or_none, 0, 4)
{
    for (uint64_t nth = 1; nth < (_i ? 15 : 50); nth++) {
        s_reset ();
        s_put_all ("1");
        mem_fail_at (_i ? 0 : nth);
        s_submit (s_one, 1);
        s_submit (s_one, 1);
        s_turn ();
        for (int step = 1; step <= _i; step++) {
            s_execute (0);
            mem_fail_at (step == _i ? nth : 0);
            s_turn ();
        }
        mem_fail_at (0);
        s_pass (1000);
        ck_assert (s_all_have ("1") || (s_all_have (NULL) && s_one->statuses[1] != ZGRID_OK));
        unsigned status = s_ask (s_two, 1);
        ck_assert (status == ZGRID_OK ? s_all_have ("1") : status == ZGRID_NOMEM && s_all_have (NULL));
    }
}

TEST (the_decisions_of_several_clients_share_a_message)
{
    char key[16];
    for (uint64_t id = 1; id <= 10; id++) {
        s_clear ();
        snprintf (key, sizeof key, "k%u", (unsigned) id);
        s_add (OP_PUT, key, "1", "");
        s_submit (s_one, id);
    }
    ck_assert (s_run (1) && s_count == 0);
    ck_assert (s_one->statuses[1] == ZGRID_OK && s_one->statuses[10] == ZGRID_OK);
}

//  ------------------------------------------------------------------------------------------------

TEST_CASE ("several attempts", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_retry_after_the_commit_succeeds_and_writes_nothing, 0, 2)
{
    if (_i)
        s_if ("a", 0);
    s_put_all ("1");
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_OK);
    rig_do (&s_rig, OP_PUT, "b", "later", "");
    rig_do (&s_rig, OP_PUT, "c", "later", "");
    ck_assert_uint_eq (s_ask (s_two, 1), ZGRID_OK);
    ck_assert (s_has ("a", "1") && s_has ("b", "later") && s_has ("c", "later"));
}

TEST_LOOP (a_late_duplicate_of_a_mismatch_does_not_succeed, 0, 3)
{
    const char key[] = { (char) ('a' + _i), 0 };
    rig_do (&s_rig, OP_PUT, key, "there", "");
    s_if (key, 0);
    s_put_all ("1");
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_MISMATCH);
    s_delete_all ();
    ck_assert_uint_eq (s_ask (s_two, 1), ZGRID_MISMATCH);
    ck_assert (s_all_have (NULL));
}

TEST (concurrent_attempts_write_once)
{
    dice_t dice = { .seed = dice_seed (32) };
    s_put_all ("1");
    for (uint64_t id = 1; id < 200; id++) {
        uint64_t puts = 0;
        s_submit (s_one, id);
        s_run (dice_roll (&dice, 4));
        s_submit (s_two, id);
        while (s_one->statuses[id] == S_NO_REPLY || s_two->statuses[id] == S_NO_REPLY) {
            if (s_count)
                s_execute (dice_roll (&dice, s_count));
            else
                rig_pass (&s_rig, 1);
            s_turn ();
            if (!puts && (s_one->statuses[id] == ZGRID_OK || s_two->statuses[id] == ZGRID_OK))
                puts = (uint64_t) rig_do (&s_rig, OP_SIZE, NULL, NULL, "").value.integer;
        }
        s_run (S_ALL);
        ck_assert (s_one->statuses[id] == ZGRID_OK && s_two->statuses[id] == ZGRID_OK && puts == 3);
        s_delete_all ();
    }
}

static void
s_report_orphan (void *arg, open_intent_t *intent)
{
    wire_add_bytes (arg, intent->key);
    wire_add_uint (arg, true);
}

//  The rig's storage has no view, so this stands in for its intent monitor.
static void
s_remove_second_member (void)
{
    buf_t report = BUF_INIT;
    s_set_view (s_one, 1);
    storage_t *storage = s_rig.storage[0];
    for (uint32_t at = 0; at < S_PARTITIONS; at++)
        lock_index_visit (intents_index (storage, &storage->partitions[at]), s_report_orphan, &report);
    transact_resolve (s_one->transact, buf_bytes (&report));
    buf_clear (&report);
}

//  The first router stalls after each of its steps in turn, and is removed from the cluster. It continues
//  when the retry has been answered.
TEST_LOOP (a_retry_completes_what_a_failed_member_began, 0, 2)
{
    for (uint32_t steps = 0; steps < 6; steps++) {
        s_reset ();
        if (_i)
            s_if ("b", 0);
        s_put_all ("1");
        s_submit (s_two, 1);
        s_run (steps);
        s_two->stalled = true;
        s_submit (s_one, 1);
        s_remove_second_member ();
        while (s_one->statuses[1] == S_NO_REPLY)
            s_pass (20);
        ck_assert_uint_eq (s_one->statuses[1], ZGRID_OK);
        ck_assert_int_eq (rig_do (&s_rig, OP_SIZE, NULL, NULL, "").value.integer, 3);
        s_pass (500);
        s_delete_all ();
        s_two->stalled = false;
        s_pass (1000);
        ck_assert_uint_eq (s_two->statuses[1], ZGRID_OK);
        ck_assert (s_all_have (NULL));
    }
}

//  The abort must not be recorded as a MISMATCH, because the transaction has no conditions.
TEST (an_aborted_attempt_can_be_retried)
{
    s_decide_at_home ();
    s_put_all ("1");
    s_submit (s_two, 1);
    s_run (1);
    s_two->stalled = true;
    s_remove_second_member ();
    s_pass (400);
    s_two->stalled = false;
    s_pass (100);
    ck_assert_uint_eq (s_two->statuses[1], ZGRID_TIMEOUT);
    ck_assert (s_all_have (NULL));
    ck_assert_uint_eq (s_ask (s_two, 1), ZGRID_OK);
    ck_assert (s_all_have ("1"));
}

//  Records a later request of the session in every partition, with this `ack`.
static void
s_acknowledge (uint64_t ack)
{
    for (const char *const *key = (const char *const[]) { "{a}x", "{b}x", "{c}x", NULL }; *key; key++) {
        rig_request_t ask = rig_words (OP_DEL, *key, NULL, "");
        ask.options = s_in_session (ack);
        ck_assert_uint_eq (rig_ask (&s_rig, &ask).status, ZGRID_NOTFOUND);
    }
}

TEST (an_acknowledged_request_is_stale)
{
    s_acknowledge (2);
    s_put_all ("1");
    ck_assert_uint_eq (s_ask (s_one, 1), ZGRID_STALE_REQUEST);
    ck_assert (s_all_have (NULL));
}

//  The decision is repeated although it was executed, so the other parts have to stay.
TEST_LOOP (an_ack_during_the_decision_does_not_tear_the_transaction, 0, 2)
{
    if (_i)
        s_decide_at_home ();
    s_put_all ("1");
    s_submit (s_one, 1);
    s_run (1);
    s_one->deaf = true;
    s_run (1);
    s_one->deaf = false;
    s_acknowledge (2);
    s_pass (2000);
    ck_assert_uint_eq (s_one->statuses[1], ZGRID_OK);
    ck_assert (s_all_have ("1"));
}

//  ------------------------------------------------------------------------------------------------

static char s_receipt[17];

static void
s_set_up_job (void)
{
    s_set_up ();
    rig_command (&s_rig, "RPUSH b job");
    memcpy (s_receipt, answer_text (rig_do (&s_rig, OP_TAKE, "b", NULL, "px=500")) + 1, sizeof s_receipt - 1);
}

//  Stores a, acknowledges the job of b, and pushes to c.
static void
s_finish_job (const char *push_options)
{
    char line[] = "RPUSH c next";
    s_add (OP_PUT, "a", "result", "");
    s_add (OP_ACK, "b", s_receipt, "");
    rig_request_t push = rig_command_request (line);
    push.options = rig_words (OP_UPDATE, NULL, NULL, push_options).options;
    wire_request (&s_records, ++s_records_count, push.op, push.map, &push.key, &push.value, &push.options);
}

TEST_CASE ("jobs and fences", .setup = s_set_up_job, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_job_is_finished_or_returned_whenever_its_lease_ends, 0, 4)
{
    s_finish_job ("queue");
    s_submit (s_one, 1);
    s_run ((uint32_t) _i);
    rig_pass (&s_rig, 1700);
    s_submit (s_two, 1);
    s_pass (3000);
    ck_assert_uint_eq (s_two->statuses[1], _i ? ZGRID_OK : ZGRID_NOTFOUND);
    ck_assert (s_has ("a", _i ? "result" : NULL));
    RIG_EXPECT (&s_rig, _i ? "0" : "1", "LLEN b");
    RIG_EXPECT (&s_rig, _i ? "1" : "0", "LLEN c");
}

TEST (a_push_that_would_fail_prevents_the_transaction)
{
    s_add (OP_PUT, "c", "text", "");
    s_finish_job ("queue");
    s_expect_error (ZGRID_WRONGTYPE, "stores a string");
    rig_do (&s_rig, OP_PUT, "{c}.zgrid-delayed", "text", "");
    s_finish_job ("queue delay=5");
    s_expect_error (ZGRID_WRONGTYPE, "another type");
}

TEST (a_prepared_push_locks_the_schedule)
{
    s_finish_job ("queue delay=5");
    s_submit (s_one, 1);
    s_run (1);
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "{c}.zgrid-delayed", "text", "").status, ZGRID_TRYAGAIN);
    s_pass (100);
    RIG_EXPECT (&s_rig, "1", "LLEN {c}.zgrid-delayed");
}

TEST (a_stale_fence_on_any_key_prevents_the_transaction)
{
    rig_do (&s_rig, OP_EXISTS, "c", NULL, "fence=8");
    s_finish_job ("queue");
    for (uint64_t fence = 7; fence <= 8; fence++) {
        s_submit_with (s_one, fence, (options_t) { .given = OPT_fence, .fence = fence });
        s_pass (100);
        ck_assert_uint_eq (s_one->statuses[fence], fence == 7 ? ZGRID_FENCED : ZGRID_OK);
        ck_assert (s_has ("a", fence == 7 ? NULL : "result"));
    }
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "a", "late", "fence=7").status, ZGRID_FENCED);
}

TEST (replicas_leave_a_reserve_for_workers)
{
    while (storage_stats (s_rig.storage[0])->used_bytes < (1U << 20))
        ck_assert_uint_eq (rig_command (&s_rig, "RPUSH b x*1000").status, ZGRID_OK);
    storage_set_limits (s_rig.storage[0], &(memory_limits_t) { .bytes = 950U << 10 });
    for (int is_alone = 0; is_alone < 2; is_alone++) {
        s_rig.storage[0]->cluster.alone = is_alone;
        ck_assert (!storage_fits_worker_reserve (s_rig.storage[0], NULL, (room_t) { 1, 1 }, RESERVE_HALF));
        ck_assert (storage_fits_worker_reserve (s_rig.storage[0], NULL, (room_t) { 1, 1 }, RESERVE_WHOLE)
                   != is_alone);
    }
}

TEST (workers_drain_a_backlog_that_fills_the_memory)
{
    storage_config_t config = rig_config (1, S_PARTITIONS);
    config.memory_limit = 1U << 20;
    s_tear_down ();
    s_open_with (&config);
    while (rig_command (&s_rig, "RPUSH b x*1000").status == ZGRID_OK)
        ;
    memcpy (s_receipt, answer_text (rig_do (&s_rig, OP_TAKE, "b", NULL, "")) + 1, sizeof s_receipt - 1);
    char key[16] = "0";
    for (unsigned count = 1; rig_do (&s_rig, OP_PUT, key, "", "").status == ZGRID_OK; count++)
        snprintf (key, sizeof key, "%u", count);
    s_put_all ("result");
    s_expect_error (ZGRID_NOMEM, "memory");
    s_finish_job ("queue");
    ck_assert_uint_eq (s_ask (s_one, 500), ZGRID_OK);
}
