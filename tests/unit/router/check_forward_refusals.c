//  check_forward_refusals: what forward does when an owner refuses, when it is another one than was
//  thought, and when there is none.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/net.h"
#include "protocol/status.h"

//  ------------------------------------------------------------------------------------------------
//  Refusals

TEST_CASE ("refusals", .setup = net_set_up, .teardown = net_tear_down);

TEST (moved_is_followed_to_whom_it_names)
{
    net->owner[4] = owners_id (2); // The view says 1
    net_ask (1, OP_INCR, 4, 1);
    owners_run (net);
    net_answered ("ann", 1, ZGRID_OK, 1);
    ck_assert_uint_eq (net->bodies, 2);
    ck_assert_uint_eq (forward_stats (net->forward)->moved, 1);
}

TEST (moved_in_a_circle_is_not_followed_without_end)
{
    net->owner[4] = 110; // Nobody has it, and the name is nobody's
    net_ask (1, OP_INCR, 4, 1);
    owners_pass (net, 1000);
    net_open_still (1);
    ck_assert_uint_le (net->bodies, 20);
    net->owner[4] = owners_id (1);
    owners_pass (net, 300);
    net_answered ("ann", 1, ZGRID_OK, 1);
    ck_assert_uint_eq (net->run_count, 1);
}

TEST (two_that_name_each_other_are_not_asked_without_end)
{
    net->astray = true;
    net_ask (1, OP_INCR, 4, 1);
    owners_pass (net, 1000);
    net_open_still (1);
    ck_assert_uint_le (net->bodies, 20);
    net->astray = false;
    owners_pass (net, 300);
    net_answered ("ann", 1, ZGRID_OK, 1);
}

TEST (try_again_is_obeyed)
{
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = 1;
    net->refuse_retry = 70;
    net_ask (1, OP_PUT, 4, 9);
    owners_pass (net, 69);
    net_open_still (1);
    owners_pass (net, 1);
    net_answered ("ann", 1, ZGRID_OK, 9);
}

TEST (many_refused_requests_poll_less_often)
{
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = 1000000;
    net->refuse_retry = 2;
    for (uint64_t id = 1; id <= 4096; id++)
        net_ask (id, OP_GET, id % OWNERS_PARTITIONS, 0);
    owners_pass (net, 200);
    //  Each partition has 64 requests in flight, which would be sent 100 times at the requested interval
    ck_assert_uint_lt (1000000 - net->refuse_count, OWNERS_PARTITIONS * 64 * 12);
}

TEST (transaction_steps_have_their_own_window)
{
    bytes_t key = owners_key (1);
    buf_t body = BUF_INIT;
    owners_destroy (&net);
    net_begin (&(forward_config_t) { .window_records = 1 });
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = 1;
    net->refuse_retry = 70;
    net_ask (1, OP_GET, 1, 0);
    owners_run (net);
    wire_begin (&body);
    wire_request (&body, 2, OP_GET, bytes_str (WIRE_INTENT_MAP), &key, NULL, NULL);
    owners_say (net, "ann", false, &body);
    buf_clear (&body);
    owners_run (net);
    net_open_still (1);
    net_answered ("ann", 2, ZGRID_OK, 0);
    owners_pass (net, 70);
    net_all_gone ();
}

TEST (busy_is_tried_again_more_and_more_rarely)
{
    net->refuse = ZGRID_BUSY;
    net->refuse_count = 6;
    net_ask (1, OP_PUT, 4, 9);
    owners_pass (net, 314); // 5 + 10 + 20 + 40 + 80 + 160
    net_open_still (1);
    owners_pass (net, 1);
    net_answered ("ann", 1, ZGRID_OK, 9);
    ck_assert_uint_eq (net->bodies, 7);
}

static void
s_told (uint64_t id, unsigned status, const char *why)
{
    net_answered ("ann", id, status, 0);
    ck_assert_str_eq (owners_answer (net, "ann", id)->error, why);
}

TEST (who_is_busy_until_the_end_says_why)
{
    net->refuse = ZGRID_BUSY;
    net->refuse_count = 1000;
    net->refuse_why = "the copies are behind";
    net_ask (1, OP_PUT, 4, 9);
    owners_pass (net, 4500);
    net_open_still (1);
    owners_pass (net, 499); // Its client waits for five seconds, too
    s_told (1, ZGRID_BUSY, "the copies are behind");
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_why = "it moves";
    net_ask (2, OP_GET, 4, 0);
    owners_pass (net, 4999);
    s_told (2, ZGRID_TIMEOUT, "it moves");
    net_all_gone ();
}

TEST (where_trying_again_is_too_late_the_refusal_is_the_answer)
{
    net->refuse = ZGRID_BUSY;
    net->refuse_count = 1;
    net->refuse_retry = 600000;
    net->refuse_why = "acknowledge something";
    net_ask (1, OP_PUT, 4, 9);
    net_ask (2, OP_PUT, 4, 10); // Is not held up by the first
    owners_pass (net, 10);
    s_told (1, ZGRID_BUSY, "acknowledge something");
    net_answered ("ann", 2, ZGRID_OK, 10);
    ck_assert_uint_eq (net->run_count, 1);
}

//  The runs have the router's session, the client's session, and a session for which there is no room.
TEST_LOOP (a_router_waits_only_for_its_own_ack, 0, 3)
{
    const options_t options = { .given = _i == 1 ? OPT_session : 0,
                                .session = value_bytes (bytes_str ("0123456789abcdef")) };
    net->refuse = ZGRID_BUSY;
    net->refuse_count = 1;
    net->refuse_retry = 20;
    net->refuse_why = _i == 2 ? "memory is too full for another session"
                              : "the session has too much; send `ack`";
    net->refuse_reason = _i == 2 ? REFUSAL_NO_ROOM_FOR_SESSION : REFUSAL_NEEDS_ACK;
    owners_ask (net, "ann", 1, OP_PUT, 4, 9, &options);
    owners_pass (net, 100);
    if (_i == 0)
        net_answered ("ann", 1, ZGRID_OK, 9);
    else
        s_told (1, ZGRID_BUSY, net->refuse_why);
}

TEST (unavailable_may_be_a_failover_but_not_for_ever)
{
    net->refuse = ZGRID_UNAVAILABLE;
    net->refuse_count = 1000;
    net->refuse_why = "the disk is full";
    net->refuse_reason = REFUSAL_DISK;
    net_ask (1, OP_PUT, 4, 9);
    net_ask (2, OP_GET, 5, 0);
    owners_pass (net, 2900);
    net_open_still (1);
    net_open_still (2);
    owners_pass (net, 300);
    s_told (1, ZGRID_UNAVAILABLE, "the disk is full");
    net_answered ("ann", 2, ZGRID_UNAVAILABLE, 0);
    ck_assert_uint_eq (net->run_count, 0);
    net_all_gone ();
}

TEST (other_statuses_are_answers)
{
    static const unsigned s_final[] = { ZGRID_NOTFOUND, ZGRID_EXISTS, ZGRID_NOMEM, ZGRID_WRONGTYPE };
    for (uint32_t at = 0; at < sizeof s_final / sizeof s_final[0]; at++) {
        net->refuse = s_final[at];
        net->refuse_count = 1;
        net_ask (at + 1, OP_PUT, 4, 9);
        owners_run (net);
        net_answered ("ann", at + 1, s_final[at], 0);
    }
    ck_assert_uint_eq (net->bodies, 4);
}

//  ------------------------------------------------------------------------------------------------
//  Views

TEST (a_new_view_sends_at_once_what_waited_for_the_old_owner)
{
    net->dead[1] = true;
    net_ask (1, OP_INCR, 4, 1);
    owners_pass (net, 100);
    net_open_still (1);
    net->owner[4] = net->listed[4] = owners_id (2);
    owners_publish (net);
    owners_run (net);
    net_answered ("ann", 1, ZGRID_OK, 1);
}

TEST (while_a_copy_takes_over_records_wait)
{
    net->dead[1] = true;
    net->lose_replies = 1;
    net_ask (1, OP_INCR, 4, 1); // Executed there before it died? Lost here
    owners_pass (net, 100);
    net->status[1] = MEMBER_SUSPECT;
    owners_publish (net);
    net_ask (2, OP_INCR, 1, 1);
    uint32_t bodies = net->bodies;
    owners_pass (net, 1500);
    net_open_still (1);
    net_open_still (2);
    ck_assert_uint_eq (net->bodies, bodies);
    for (uint32_t at = 0; at < OWNERS_PARTITIONS; at++)
        if (net->owner[at] == owners_id (1))
            net->owner[at] = net->listed[at] = owners_id (2);
    net->lose_replies = 0;
    owners_publish (net);
    owners_run (net);
    net_answered ("ann", 1, ZGRID_OK, 1);
    net_answered ("ann", 2, ZGRID_OK, 1);
    net_all_gone ();
}

TEST (where_no_copy_is_alive_it_is_said_at_once)
{
    net->status[1] = net->status[2] = MEMBER_SUSPECT;
    net->listed[6] = 0;
    owners_publish (net);
    net_ask (1, OP_PUT, 1, 1); // Copies on members 1 and 2
    net_ask (2, OP_GET, 6, 0); // Nobody
    owners_run (net);
    net_answered ("ann", 1, ZGRID_UNAVAILABLE, 0);
    net_answered ("ann", 2, ZGRID_UNAVAILABLE, 0);
    ck_assert_uint_eq (net->bodies, 0);
}

TEST (an_ap_map_is_served_by_another_copy_while_the_primary_is_silent)
{
    net->ap = true;
    owners_publish (net);
    net->dead[2] = true;
    net_ask (1, OP_PUT, 2, 8); // Copies on member 2, and on this node
    owners_pass (net, 499);
    net_open_still (1);
    owners_pass (net, 1);
    net_answered ("ann", 1, ZGRID_OK, 8);
    net_ask (2, OP_GET, 5, 0); // The same storage actors are not asked in vain again
    net_ask (3, OP_GET, 2, 0);
    owners_run (net);
    net_answered ("ann", 3, ZGRID_OK, 8);
    net->dead[2] = false;
    owners_pass (net, 5000);
    uint32_t bodies = net->bodies;
    net_ask (4, OP_PUT, 2, 9);
    owners_run (net);
    net_answered ("ann", 4, ZGRID_OK, 9);
    ck_assert_uint_eq (net->bodies, bodies + 1);
    net->status[2] = MEMBER_SUSPECT;
    owners_publish (net);
    net_ask (5, OP_GET, 2, 0);
    owners_run (net);
    net_answered ("ann", 5, ZGRID_OK, 9);
}

TEST (an_old_view_is_passed_over)
{
    net->version = 10;
    owners_publish (net);
    net->version = 3;
    for (uint32_t at = 0; at < OWNERS_PARTITIONS; at++)
        net->listed[at] = 0;
    owners_publish (net);
    net_ask (1, OP_PUT, 1, 1);
    owners_run (net);
    net_answered ("ann", 1, ZGRID_OK, 1);
    ck_assert_uint_eq (forward_view (net->forward)->version, 11);
}

//  ------------------------------------------------------------------------------------------------
//  Without a connection

TEST (a_write_that_could_not_be_sent_is_not_in_doubt)
{
    options_t options = { .given = OPT_deadline, .deadline = 1500 };
    net->apart[1] = true;
    owners_ask (net, "ann", 1, OP_INCR, 4, 1, &options);
    owners_ask (net, "ann", 2, OP_INCR, 3, 1, NULL);
    owners_pass (net, 1399);
    net_open_still (1);
    net_answered ("ann", 2, ZGRID_OK, 1);
    owners_pass (net, 1); // Before the client has given up
    net_answered ("ann", 1, ZGRID_TIMEOUT, 0);
    ck_assert_uint_eq (net->bodies, 1);
    net_all_gone ();
}

TEST (once_there_is_a_connection_all_is_sent_at_once)
{
    net->apart[1] = true;
    for (uint64_t id = 1; id <= 5; id++)
        net_ask (id, OP_INCR, 4, 1);
    owners_run (net);
    ck_assert_uint_eq (net->bodies, 0);
    net->apart[1] = false;
    forward_ready (net->forward, owners_id (1), 0);
    owners_run (net);
    net_answered ("ann", 5, ZGRID_OK, 5);
    net_all_gone ();
}

TEST (without_a_connection_a_record_takes_one_detour_at_most)
{
    net->apart[1] = true;
    net->detour = owners_id (2);
    net_ask (1, OP_INCR, 4, 1);
    owners_run (net);
    net_answered ("ann", 1, ZGRID_OK, 1);
    ck_assert_uint_eq (net->detoured, 1);
    ck_assert_ptr_nonnull (memmem (net->last.data, net->last.size, "relayed", 7));

    options_t options = { .given = OPT_relayed };
    owners_ask (net, "ann", 2, OP_INCR, 4, 1, &options);
    owners_pass (net, 5000);
    net_answered ("ann", 2, ZGRID_TIMEOUT, 0);
    ck_assert_uint_eq (net->detoured, 1);
    net_all_gone ();
}

TEST (an_ap_map_does_not_wait_for_a_connection)
{
    net->ap = true;
    owners_publish (net);
    net->apart[2] = true;
    net_ask (1, OP_PUT, 2, 8); // Copies on member 2, and on this node
    owners_pass (net, 500);
    net_answered ("ann", 1, ZGRID_OK, 8);
    net_all_gone ();
}

//  ------------------------------------------------------------------------------------------------
//  Pages without a key

//  Everything a scan of that client finds, until its cursor ends. Returns how many replies it took.
static uint32_t
s_scan_all (const char *client, int64_t *sum)
{
    options_t options = { .given = OPT_cursor | OPT_count, .cursor = 0, .count = 1 };
    uint64_t id = 100;
    *sum = 0;
    do {
        owners_ask (net, client, ++id, OP_SCAN, 0, 0, &options);
        owners_pass (net, 600);
        const answer_t *answer = owners_answer (net, client, id);
        ck_assert_ptr_nonnull (answer);
        ck_assert_uint_eq (answer->status, ZGRID_OK);
        *sum += answer->count;
        options.cursor = answer->cursor;
    } while (options.cursor);
    return (uint32_t) id - 100;
}

TEST_CASE ("pages", .setup = net_set_up, .teardown = net_tear_down);

TEST (a_scan_goes_on_in_a_partition_with_many_pages_that_are_empty)
{
    int64_t sum;
    for (uint32_t at = 0; at < OWNERS_PARTITIONS; at++)
        net->pages[at] = at % 3 * 2;
    ck_assert_uint_eq (s_scan_all ("ann", &sum), 1);
    ck_assert_int_eq (sum, 0);
    net_all_gone ();
    net->numbers[5] = 9;
    net->numbers[7] = 9;
    ck_assert_uint_eq (s_scan_all ("bob", &sum), 2);
    ck_assert_int_eq (sum, 2);
    net_all_gone ();
}

//  The write may be waiting for a lock that only this scan, which is the resolver's, can end.
TEST (a_scan_of_intents_overtakes_a_refused_write)
{
    options_t options = { .given = OPT_cursor, .cursor = 0 };
    buf_t body = BUF_INIT;
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = 1;
    net->refuse_retry = 70;
    net->pages[0] = 3;
    net_ask (1, OP_PUT, 0, 9);
    owners_run (net);
    wire_begin (&body);
    wire_request (&body, 2, OP_SCAN, bytes_str (WIRE_INTENT_MAP), NULL, NULL, &options);
    owners_say (net, "ann", false, &body);
    buf_clear (&body);
    owners_run (net);
    net_open_still (1);
    ck_assert_ptr_nonnull (owners_answer (net, "ann", 2));
    owners_pass (net, 70);
    net_all_gone ();
}

TEST (those_behind_a_scan_go_on_while_it_finds_nothing)
{
    options_t options = { .given = OPT_cursor, .cursor = 0 };
    net->pages[0] = 3;
    net->hold = true;
    owners_ask (net, "ann", 1, OP_SCAN, 0, 0, &options);
    owners_run (net);
    net_ask (2, OP_PUT, 0, 7); // Waits for the first page, and not for the others
    owners_ask (net, "ann", 3, OP_SCAN, 0, 0, &options);
    net_ask (4, OP_GET, 0, 0);
    net->hold = false;
    owners_run (net);
    net_answered ("ann", 2, ZGRID_OK, 7);
    net_answered ("ann", 4, ZGRID_OK, 7);
    ck_assert_uint_eq (owners_answer (net, "ann", 1)->count, 1);
    ck_assert_uint_eq (owners_answer (net, "ann", 3)->count, 1);
    net_all_gone ();
}

TEST (a_scan_that_finds_nothing_for_long_tells_where_it_is)
{
    options_t options = { .given = OPT_cursor, .cursor = 0 };
    net->pages[0] = 5000;
    net->lose_replies = 1;
    owners_ask (net, "ann", 1, OP_SCAN, 0, 0, &options);
    owners_pass (net, 499);
    net_open_still (1);
    owners_pass (net, 1);
    ck_assert_uint_eq (owners_answer (net, "ann", 1)->count, 0);
    ck_assert_uint_eq (owners_answer (net, "ann", 1)->cursor, UINT64_C (1) << 33 | 1);
    net_all_gone ();
}
