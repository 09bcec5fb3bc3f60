//  check_forward_locks: a LOCK that stands in line is answered late, is in nobody's way, and keeps its
//  place. tests/lib/fake_owners is the cluster around it.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/net.h"
#include "protocol/status.h"

//  A LOCK of "ann"; wait 0: it does not say.
static void
s_lock (uint64_t id, uint32_t partition, uint64_t wait)
{
    options_t options = { .given = wait ? OPT_wait : 0, .wait = wait };
    owners_ask (net, "ann", id, OP_LOCK, partition, 0, &options);
    owners_run (net);
}

TEST_CASE ("locks", .setup = net_set_up, .teardown = net_tear_down);

TEST (a_lock_is_answered_when_it_is_granted)
{
    net->locked = true;
    s_lock (1, 3, 60000);
    owners_pass (net, 59000);
    net_open_still (1);
    ck_assert_uint_eq (forward_waiting (net->forward), 1);
    owners_grant (net, 0, 77, false);
    owners_run (net);
    owners_pass (net, 2);
    net_answered ("ann", 1, ZGRID_OK, 77);
    net_all_gone ();
}

TEST (others_of_the_same_body_and_key_are_not_held_up)
{
    buf_t body = BUF_INIT;
    bytes_t key = owners_key (3);
    net->locked = true;
    wire_begin (&body);
    wire_request (&body, 1, OP_LOCK, bytes_str ("map"), &key, NULL, NULL);
    wire_request (&body, 2, OP_LOCK, bytes_str ("map"), &key, NULL, NULL);
    wire_request (&body, 3, OP_INCR, bytes_str ("map"), &key, NULL, NULL);
    wire_request (&body, 4, OP_UNLOCK, bytes_str ("map"), &key, NULL, NULL);
    owners_say (net, "ann", false, &body);
    owners_pass (net, 4000);
    net_open_still (1);
    net_open_still (2);
    net_answered ("ann", 3, ZGRID_OK, 1);
    net_answered ("ann", 4, ZGRID_OK, 1);
    ck_assert_uint_eq (net->parked_count, 2);
    buf_clear (&body);
}

TEST (a_lock_goes_behind_what_was_asked_before_for_its_key)
{
    net->locked = true;
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = 1;
    net_ask (1, OP_UNLOCK, 3, 0);
    s_lock (2, 3, 1000);
    ck_assert_uint_eq (net->parked_count, 0);
    owners_pass (net, 100);
    net_answered ("ann", 1, ZGRID_OK, 0);
    ck_assert_uint_eq (net->parked_count, 1);
}

TEST (a_thousand_in_line_leave_the_window_free)
{
    owners_destroy (&net);
    net_begin (&(forward_config_t) { .window_records = 1000 });
    net->locked = true;
    for (uint64_t id = 1; id <= 1000; id++)
        s_lock (id, 3, 30000);
    ck_assert_uint_eq (net->parked_count, 1000);
    s_lock (1001, 3, 30000); // They have a bound of their own
    net_answered ("ann", 1001, ZGRID_BUSY, 0);
    for (uint64_t id = 2001; id <= 3000; id++)
        net_ask (id, OP_GET, 3, 0);
    owners_run (net);
    for (uint64_t id = 2001; id <= 3000; id++)
        net_answered ("ann", id, ZGRID_OK, 0);
    for (uint32_t at = 0; at < 1000; at++)
        owners_grant (net, at, at + 1, false);
    owners_pass (net, 2);
    net_answered ("ann", 1, ZGRID_OK, 1);
    net_answered ("ann", 1000, ZGRID_OK, 1000);
    net_all_gone ();
}

TEST (the_wait_is_told_and_gets_shorter)
{
    net->locked = true;
    net->lose_requests = 1;
    s_lock (1, 3, 20000);
    owners_pass (net, 600);
    ck_assert_uint_eq (net->parked_count, 1);
    ck_assert_uint_eq (net->parked[0].wait, 19500);
    s_lock (2, 3, 0); // As long as its deadline
    ck_assert_uint_eq (net->parked[1].wait, 5000);
    options_t options = { .given = OPT_wait | OPT_deadline, .wait = 300, .deadline = 100 };
    owners_ask (net, "ann", 3, OP_LOCK, 3, 0, &options);
    owners_run (net);
    ck_assert_uint_eq (net->parked[2].wait, 300);
    owners_pass (net, 300);
    net_open_still (3);
}

TEST (where_the_line_is_full_it_waits_as_long_as_in_it)
{
    net->refuse = ZGRID_BUSY;
    net->refuse_count = 1000;
    net->refuse_why = "too many wait";
    s_lock (1, 3, 1000);
    owners_pass (net, 700);
    net_open_still (1);
    owners_pass (net, 300);
    net_answered ("ann", 1, ZGRID_BUSY, 0);
    ck_assert_str_eq (owners_answer (net, "ann", 1)->error, "too many wait");
    net_all_gone ();
}

TEST (without_an_answer_it_is_in_doubt_after_the_wait_and_some)
{
    net->locked = true;
    s_lock (1, 3, 1000);
    owners_pass (net, 5999);
    net_open_still (1);
    owners_pass (net, 1);
    net_answered ("ann", 1, ZGRID_MAYBE, 0);
    //  One that never reached its owner is certain
    net->full = true;
    s_lock (2, 3, 1000);
    owners_pass (net, 6000);
    net_answered ("ann", 2, ZGRID_TIMEOUT, 0);
    net_all_gone ();
}

TEST (a_new_owner_and_a_new_epoch_are_asked_at_once)
{
    net->locked = true;
    s_lock (1, 3, 30000);
    owners_pass (net, 20000);
    uint32_t askings = net->parked[0].askings;
    ck_assert_uint_le (askings, 8); // 0.5, 1, 2, 4, 4… seconds
    net->owner[3] = net->listed[3] = owners_id (2);
    owners_publish (net);
    owners_run (net);
    ck_assert_uint_eq (net->parked[0].askings, askings + 1);
    ck_assert_uint_eq (net->parked_count, 1);
    ck_assert_uint_eq (net->parked[0].wait, 10000);
    owners_publish (net);
    owners_run (net);
    ck_assert_uint_eq (net->parked[0].askings, askings + 2);
    owners_grant (net, 0, 5, false);
    owners_pass (net, 2);
    net_answered ("ann", 1, ZGRID_OK, 5);
}

TEST (a_lost_grant_is_asked_for_again)
{
    net->locked = true;
    s_lock (1, 3, 30000);
    owners_grant (net, 0, 9, true);
    owners_pass (net, 600);
    net_answered ("ann", 1, ZGRID_OK, 9);
    net_all_gone ();
}

TEST (who_waits_does_not_pin_what_is_remembered_of_others)
{
    net->locked = true;
    s_lock (1, 3, 30000);
    for (uint64_t id = 2; id <= 10; id++) {
        net_ask (id, OP_INCR, 3, 1);
        owners_run (net);
    }
    //  The ack of the last of them is its own id: 1 for its group each, 1 for itself
    ck_assert_uint_eq (net->acked[0][3], net->runs[net->run_count - 1].id);
    ck_assert_uint_lt (net->acked[1][3], net->acked[0][3]);
    ck_assert_int_ne (memcmp (net->parked[0].run.session, net->runs[0].session, SESSION_SIZE), 0);
}

TEST (one_that_does_not_wait_is_like_any_other)
{
    net->locked = true;
    options_t options = { .given = OPT_wait, .wait = 0 };
    owners_ask (net, "ann", 1, OP_LOCK, 3, 0, &options);
    options.wait = 60001; // For the owner to complain of
    owners_ask (net, "ann", 2, OP_LOCK, 4, 0, &options);
    ck_assert_uint_eq (forward_waiting (net->forward), 0);
    owners_run (net);
    ck_assert_uint_eq (net->parked[0].wait + net->parked[1].wait, 60001);
    owners_pass (net, 5000);
    net_answered ("ann", 1, ZGRID_MAYBE, 0);
    net_all_gone ();
}

TEST (who_closes_sends_those_in_line_away)
{
    net->locked = true;
    for (uint64_t id = 1; id <= 40; id++)
        s_lock (id, (uint32_t) id % OWNERS_PARTITIONS, 1000 * id);
    net->full = true;
    s_lock (41, 3, 500);
    net_ask (42, OP_GET, 5, 0);
    forward_dismiss (net->forward, net->now);
    for (uint64_t id = 1; id <= 40; id++)
        net_answered ("ann", id, ZGRID_MAYBE, 0);
    net_answered ("ann", 41, ZGRID_TIMEOUT, 0);
    ck_assert_uint_eq (forward_waiting (net->forward), 0);
    ck_assert_uint_eq (forward_count (net->forward), 1);
    net->full = false;
    owners_pass (net, 10);
    net_answered ("ann", 42, ZGRID_OK, 0);
    net_all_gone ();
}

static const options_t s_long_wait = { .given = OPT_wait | OPT_plain, .wait = WIRE_GATEWAY_WAIT_MAX };

TEST (a_gateway_parks_more_waits_than_its_window_and_each_is_sent_once)
{
    net_tear_down ();
    net_begin (&(forward_config_t) { .window_records = 4, .records_max = 16 });
    net->lose_requests = UINT32_MAX;
    for (uint64_t id = 1; id <= 13; id++)
        owners_ask (net, "", id, OP_WAIT, 1, 0, &s_long_wait);
    owners_pass (net, WIRE_GATEWAY_WAIT_MAX);
    ck_assert_uint_eq (forward_waiting (net->forward), 12);
    ck_assert_uint_eq (forward_stats (net->forward)->sent, 12);
    net_answered ("", 13, ZGRID_BUSY, 0);
}

TEST_LOOP (a_long_wait_ends_within_seconds_if_it_cannot_be_parked, 0, 2)
{
    net->apart[1] = net->apart[2] = _i;
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = UINT32_MAX;
    owners_ask (net, "", 1, OP_WAIT, 1, 0, &s_long_wait);
    owners_pass (net, 7100);
    net_answered ("", 1, ZGRID_TIMEOUT, 0);
    net_all_gone ();
}

TEST (a_parked_wait_follows_other_requests_on_a_detour)
{
    net->lose_requests = 1;
    owners_ask (net, "", 1, OP_WAIT, 4, 0, &s_long_wait);
    owners_pass (net, 10000);
    net->apart[1] = true;
    net->detour = owners_id (2);
    net_ask (2, OP_GET, 4, 0);
    owners_pass (net, 10);
    ck_assert_uint_eq (net->detoured, 2);
    net_all_gone ();
}

TEST (waiters_that_were_refused_together_keep_their_order)
{
    const options_t wait = { .given = OPT_wait, .wait = 60000 };
    net->locked = true;
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = 3 * 9;
    for (uint32_t number = 1; number <= 9; number++)
        owners_ask (net, "ann", number, OP_LOCK, 4, number, &wait);
    owners_pass (net, 100);
    ck_assert_uint_eq (net->parked_count, 9);
    for (uint32_t at = 0; at < 9; at++)
        ck_assert_int_eq (net->parked[at].run.value, at + 1);
}

//  The waiters either had no connection to their primary, or must follow the partition to another member.
TEST_LOOP (waiters_reach_the_primary_in_their_order_of_arrival, 0, 2)
{
    const options_t wait = { .given = OPT_wait, .wait = 60000 };
    uint32_t first = (uint32_t) (net->owner[4] - owners_id (0));
    char client[] = "c0";
    net->locked = true;
    net->apart[first] = true;
    for (int64_t number = 1; number <= 9; number++) {
        client[1] = (char) ('0' + number);
        owners_ask (net, client, 1, OP_LOCK, 4, number, &wait);
        owners_pass (net, 1);
    }
    if (_i) {
        net->owner[4] = net->listed[4] = owners_id (first == 1 ? 2 : 1);
        owners_publish (net);
    } else {
        net->apart[first] = false;
        forward_ready (net->forward, net->owner[4], 4 % OWNERS_ACTORS);
    }
    owners_run (net);
    ck_assert_uint_eq (net->parked_count, 9);
    for (uint32_t at = 0; at < 9; at++)
        ck_assert_int_eq (net->parked[at].run.value, at + 1);
}

TEST (a_resent_lock_shares_the_first_record_and_can_shorten_its_wait)
{
    options_t options = { .given = OPT_wait | OPT_session,
                          .wait = 60000,
                          .session = value_bytes (bytes_str ("0123456789abcdef")) };
    net->locked = true;
    for (unsigned round = 0; round < 5; round++) {
        owners_ask (net, "ann", 1, OP_LOCK, 4, 0, &options);
        owners_run (net);
    }
    ck_assert_uint_eq (forward_count (net->forward), 1);
    options.wait = 1;
    owners_ask (net, "ann", 1, OP_LOCK, 4, 0, &options);
    owners_run (net);
    ck_assert_uint_eq (net->parked_count, 1);
    ck_assert_uint_eq (net->parked[0].wait, 1);
    owners_grant (net, 0, 7, false);
    owners_run (net);
    net_answered ("ann", 1, ZGRID_OK, 7);
    ck_assert_uint_eq (net->answer_count, 1);
    net_all_gone ();
}
