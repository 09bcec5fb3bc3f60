//  check_pubsub_senders: Redis subscribers are disconnected if a member may have taken messages with it.
//  SPDX-License-Identifier: MPL-2.0
#include "redis_subscribers.h"

TEST_CASE ("members that vanish", .teardown = s_stop);

static void
s_client_publishes (const char *channel)
{
    const request_t request = { .op = OP_PUBLISH,
                                .has_key = true,
                                .key = bytes_str (channel),
                                .value = value_bytes (bytes_str ("hello")) };
    uint64_t published = pubsub_stats (s_remote)->published;
    buf_t reply = BUF_INIT;
    pubsub_answer (s_remote, &request, &reply);
    ck_assert_uint_eq (pubsub_stats (s_remote)->published, published + 1);
    buf_clear (&reply);
}

//  Nothing arrives from the other member any more, and the view says so.
static void
s_lose_member (bool is_stopping)
{
    const member_t gone = { .id = 2, .mesh_port = 1, .status = MEMBER_SUSPECT, .stopping = is_stopping };
    view_t *view = view_new (4);
    ck_assert (view && view_add_member (view, &gone));
    view->level = FEATURE_MESSAGE_TALLIES;
    s_mesh_drops = true;
    pubsub_set_view (s_local, view);
    view_destroy (&view);
}

static void
s_wait_for_verdict (void)
{
    s_run (TALLY_SILENCE_MS + 2 * TALLY_REPEAT_MS);
}

TEST_LOOP (a_crash_disconnects_subscribers_only_if_the_member_had_a_publisher, 0, 2)
{
    s_start ("sentinel", FEATURE_MESSAGE_TALLIES, "SUBSCRIBE news\r\n");
    if (_i)
        s_client_publishes ("unrelated");
    s_run (S_STEP_MS);
    s_lose_member (false);
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) == !_i);
}

TEST (a_crash_disconnects_the_subscribers_of_key_events)
{
    s_start ("sentinel", FEATURE_MESSAGE_TALLIES, "SUBSCRIBE __keyevent@0__:set\r\n");
    s_write_key ();
    s_run (S_STEP_MS);
    s_lose_member (false);
    s_wait_for_verdict ();
    s_expect_disconnect ();
}

TEST (those_who_subscribe_after_a_crash_stay_connected)
{
    s_start ("sentinel", FEATURE_MESSAGE_TALLIES, "PING\r\n");
    s_client_publishes ("news");
    s_run (S_STEP_MS);
    s_lose_member (false);
    s_run (S_STEP_MS);
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) && !s_is_open (s_bystander));
}

TEST_LOOP (a_planned_stop_disconnects_subscribers_only_if_its_final_report_is_lost, 0, 2)
{
    s_start ("single", FEATURE_MESSAGE_TALLIES, "SUBSCRIBE news\r\n");
    s_mesh_drops = _i;
    s_client_publishes ("news");
    pubsub_finish (s_remote);
    s_lose_member (true);
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) == !_i);
}

TEST (a_first_publisher_is_assumed_if_the_member_was_cut_off_before_its_crash)
{
    s_start ("sentinel", FEATURE_MESSAGE_TALLIES, "SUBSCRIBE news\r\n");
    s_mesh_drops = true;
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client));
    s_lose_member (false);
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (!s_is_open (s_client));
}

TEST (a_quick_restart_does_not_hide_a_crash)
{
    buf_t body = BUF_INIT;
    s_start ("sentinel", FEATURE_MESSAGE_TALLIES, "SUBSCRIBE news\r\n");
    s_client_publishes ("news");
    s_run (S_STEP_MS);
    s_mesh_drops = true;
    message_add (&body, &(message_t) { 2, bytes_str (TALLY_CHANNEL), TALLY_FLAGS + 1, bytes_str ("") });
    pubsub_relay (s_local, TALLY_TOPIC, buf_bytes (&body));
    buf_clear (&body);
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (!s_is_open (s_client));
}
