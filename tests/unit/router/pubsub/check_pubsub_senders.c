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

typedef enum { S_CRASHES, S_STOPS, S_IS_CUT_OFF } s_fate_t;

//  Nothing arrives from the other member any more, and the view says so.
static void
s_lose_member (s_fate_t fate)
{
    const member_t gone = { .id = 2,
                            .mesh_port = 1,
                            .status = MEMBER_SUSPECT,
                            .generation = s_generation,
                            .stopping = fate == S_STOPS,
                            .quarantined = fate == S_IS_CUT_OFF ? LINK_REPLICATION : LINK_NONE };
    view_t *view = view_new (4);
    ck_assert (view && view_add_member (view, &gone));
    s_mesh_drops = true;
    pubsub_set_view (s_local, view);
    view_destroy (&view);
}

static void
s_hear_new_process (void)
{
    buf_t body = BUF_INIT;
    message_add (&body, &(message_t) { 2, bytes_str (TALLY_CHANNEL), TALLY_FLAGS + 1, bytes_str ("") });
    pubsub_relay (s_local, TALLY_TOPIC, buf_bytes (&body));
    buf_clear (&body);
}

//  The view has the member back before its first report arrives.
static void
s_restart_member (void)
{
    s_set_view (0);
    s_run (500);
    s_hear_new_process ();
    s_run (2 * TALLY_REPEAT_MS);
}

static void
s_wait_for_verdict (void)
{
    s_run (TALLY_SILENCE_MS + 2 * TALLY_REPEAT_MS);
}

//  The other member becomes a replica, and reports that it has had no publisher.
static void
s_start_with_replica (const char *mode, const char *subscription)
{
    s_start (mode, subscription);
    s_master = 1;
    s_set_view (0);
    s_run (2 * TALLY_REPEAT_MS);
}

TEST_LOOP (a_member_that_vanishes_with_its_very_first_message_disconnects_subscribers, 0, 2)
{
    if (_i)
        s_start_with_replica ("single", "SUBSCRIBE news\r\n");
    else
        s_start ("sentinel", "SUBSCRIBE news\r\n");
    s_client_publishes ("news");
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    ck_assert (!s_is_open (s_client));
}

TEST_LOOP (the_crash_of_a_replica_disconnects_subscribers_only_if_it_had_a_publisher, 0, 2)
{
    s_start_with_replica ("sentinel", "SUBSCRIBE news\r\n");
    if (_i)
        s_client_publishes ("unrelated");
    s_run (S_STEP_MS);
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) == !_i);
    s_restart_member ();
    ck_assert (s_is_open (s_client) == !_i);
}

//  The new process's first report already counts a message, which has arrived only in the first run.
TEST_LOOP (losing_the_first_message_of_a_restarted_replica_disconnects, 0, 2)
{
    const tally_entry_t first = {
        .kind = TOPIC_CHANNEL, .name = bytes_str ("news"), .count = 1, .since_join = 1, .last_age = 1
    };
    buf_t report = BUF_INIT, body = BUF_INIT;
    s_start_with_replica ("sentinel", "SUBSCRIBE news\r\n");
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    s_restart_member ();
    ck_assert (s_is_open (s_client));
    if (_i == 0) {
        message_add (&body, &(message_t) { 2, bytes_str ("news"), 1, bytes_str ("hello") });
        pubsub_relay (s_local, bytes_of ("cnews", sizeof "cnews"), buf_bytes (&body));
        buf_reset (&body);
    }
    tally_add_entry (&report, &first);
    message_add (&body, &(message_t) { 2, bytes_str (TALLY_CHANNEL), TALLY_FLAGS + 1, buf_bytes (&report) });
    pubsub_relay (s_local, TALLY_TOPIC, buf_bytes (&body));
    buf_clear (&report);
    buf_clear (&body);
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client) == !_i);
    ck_assert (s_is_open (s_bystander));
}

TEST (a_replica_announces_its_first_publisher_before_it_acknowledges_a_message)
{
    s_start_with_replica ("sentinel", "SUBSCRIBE news\r\n");
    s_mesh_drops = s_remote_barriers_drop = true;
    s_client_publishes ("news");
    s_run (S_STEP_MS);
    ck_assert (!pubsub_may_acknowledge (s_remote, s_now));
    s_remote_barriers_drop = false;
    s_run (PUBSUB_SYNC_AGAIN_MS + S_STEP_MS);
    s_client_publishes ("news");
    ck_assert (pubsub_may_acknowledge (s_remote, s_now) && s_is_open (s_client));
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    ck_assert (!s_is_open (s_client));
}

TEST (a_report_that_an_announcement_has_overtaken_does_not_undo_it)
{
    s_start_with_replica ("sentinel", "SUBSCRIBE news\r\n");
    s_now += TALLY_REPEAT_MS;
    pubsub_turn (s_remote, s_now);
    ck_assert_uint_gt (s_mesh_queue.size, 0);
    s_mesh_drops = true;
    s_client_publishes ("news");
    s_run (S_STEP_MS);
    ck_assert (pubsub_may_acknowledge (s_remote, s_now));
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    ck_assert (!s_is_open (s_client));
}

//  By the time it gives up, the other member has noticed the silence, unless it counts this one as crashed.
TEST_LOOP (an_unanswered_announcement_ends_only_while_the_member_has_a_lease, 0, 2)
{
    s_start_with_replica ("sentinel", "SUBSCRIBE news\r\n");
    s_mesh_drops = s_remote_barriers_drop = true;
    if (!_i)
        lease_set (&s_remote_lease, s_now, 0);
    s_client_publishes ("news");
    for (uint64_t end = s_now + 2 * TALLY_SILENCE_MS;
         s_now < end && !pubsub_may_acknowledge (s_remote, s_now);)
        s_run (S_STEP_MS);
    ck_assert (pubsub_may_acknowledge (s_remote, s_now) == _i && !s_is_open (s_client));
}

TEST_LOOP (only_a_replica_in_sentinel_mode_waits_with_its_first_acknowledgement, 0, 2)
{
    if (_i == 0)
        s_start_with_replica ("single", "PING\r\n");
    else
        s_start ("sentinel", "PING\r\n");
    s_client_publishes ("news");
    ck_assert (pubsub_may_acknowledge (s_remote, s_now));
}

TEST (a_replica_in_another_mode_counts_as_a_publisher_from_its_start)
{
    s_start_without_subscribers ("sentinel");
    subscribers_destroy (&s_mesh);
    pubsub_destroy (&s_remote);
    s_remote = s_new_member (2, false, &s_mesh_queue, &s_mesh);
    s_master = 1;
    s_set_view (0);
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    ck_assert (!s_is_open (s_client));
}

TEST_LOOP (a_member_that_was_suspected_may_have_missed_an_announcement, 0, 2)
{
    s_start_with_replica ("sentinel", "SUBSCRIBE news\r\n");
    s_mesh_drops = !_i;
    s_generation++;
    s_set_view (0);
    s_run (2 * TALLY_REPEAT_MS); // A report settles the question
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) == _i);
}

TEST (a_crash_disconnects_the_subscribers_of_key_events)
{
    s_start_with_replica ("sentinel", "SUBSCRIBE __keyevent@0__:set\r\n");
    s_write_key ();
    s_run (S_STEP_MS);
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    s_expect_disconnect ();
}

TEST_LOOP (those_who_subscribe_after_a_crash_stay_connected, 0, 2)
{
    s_start ("sentinel", "PING\r\n");
    s_client_publishes ("news");
    s_run (S_STEP_MS);
    s_lose_member (S_CRASHES);
    s_run (S_STEP_MS);
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_run (_i ? 2 * TALLY_SILENCE_MS : 1000);
    s_restart_member ();
    ck_assert (s_is_open (s_client) && !s_is_open (s_bystander));
}

TEST_LOOP (a_planned_stop_disconnects_subscribers_only_if_its_final_report_is_lost, 0, 2)
{
    s_start ("single", "SUBSCRIBE news\r\n");
    s_mesh_drops = _i;
    s_client_publishes ("news");
    pubsub_finish (s_remote);
    s_lose_member (S_STOPS);
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) == !_i);
}

//  The disconnects repeat only if the member is known to have a publisher.
TEST_LOOP (a_lasting_cut_disconnects_subscribers, 0, 2)
{
    s_start_with_replica ("sentinel", "PING\r\n");
    if (_i)
        s_client_publishes ("news");
    s_run (S_STEP_MS);
    s_lose_member (S_IS_CUT_OFF);
    s_wait_for_verdict ();
    ck_assert (!s_is_open (s_bystander));
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) == !_i);
    s_lose_member (S_CRASHES);
    s_wait_for_verdict ();
    ck_assert (!s_is_open (s_client));
}

TEST (an_unconfirmed_subscription_survives_the_end_of_a_member)
{
    s_start ("sentinel", "PING\r\n");
    s_client_publishes ("news");
    s_mesh_is_cut = true;
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_run (S_STEP_MS);
    pubsub_finish (s_remote);
    s_run (S_STEP_MS);
    s_lose_member (S_STOPS);
    s_run (2 * TOPICS_KEEP_MS); // The barrier's topic is freed, and must not be in any report
    ck_assert (s_is_open (s_client));
}

//  Without subscribers, this member has asked for no reports, and so does not know the earlier process.
TEST_LOOP (a_restart_is_a_loss_for_the_first_subscriber_too, 0, 2)
{
    s_start_without_subscribers ("single");
    if (_i) { // An earlier outage
        s_lose_member (S_CRASHES);
        s_set_view (0);
    }
    s_run (500);
    s_mesh_is_cut = true;
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_run (2 * SUBSCRIPTIONS_BARRIER_MS);
    ck_assert (s_is_open (s_client));
    s_hear_new_process ();
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (!s_is_open (s_client));
}

TEST (a_member_that_returns_unheard_and_is_then_removed_disconnects_subscribers)
{
    s_start ("single", "SUBSCRIBE news\r\n");
    s_lose_member (S_CRASHES);
    s_run (2 * TALLY_REPEAT_MS);
    s_set_view (0);
    s_client_publishes ("news");
    view_t *view = view_new (4);
    ck_assert (view);
    pubsub_set_view (s_local, view);
    view_destroy (&view);
    s_wait_for_verdict ();
    ck_assert (!s_is_open (s_client));
}

TEST (a_quick_restart_does_not_hide_a_crash)
{
    s_start ("sentinel", "SUBSCRIBE news\r\n");
    s_client_publishes ("news");
    s_run (S_STEP_MS);
    s_mesh_drops = true;
    s_hear_new_process ();
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (!s_is_open (s_client));
}

TEST (a_member_acknowledges_messages_only_while_it_has_a_read_lease)
{
    s_start ("single", "PING\r\n");
    lease_enable_read_lease (&s_remote_lease, 1000);
    lease_set (&s_remote_lease, s_now + 980, 0);
    s_client_publishes ("news");
    ck_assert (pubsub_may_acknowledge (s_remote, s_now));
    ck_assert (!pubsub_may_acknowledge (s_remote, s_now + 375));
    lease_init (&s_remote_lease);
}

TEST (an_isolated_member_refuses_messages)
{
    const request_t request = { .op = OP_PUBLISH,
                                .has_key = true,
                                .key = bytes_str ("news"),
                                .value = value_bytes (bytes_str ("hello")) };
    buf_t out = BUF_INIT;
    reply_t reply;
    s_start ("single", "PING\r\n");
    lease_postpone_isolation (&s_remote_lease, 0, 1000, s_now);
    pubsub_set_time (s_remote, s_now + LEASE_ISOLATION_MS);
    ck_assert (!pubsub_answer (s_remote, &request, &out));
    mp_reader_t reader = mp_of (buf_bytes (&out));
    ck_assert (wire_next_reply (&reader, &reply) == WIRE_RECORD && reply.status == ZGRID_UNAVAILABLE);
    ck_assert_uint_eq (pubsub_stats (s_remote)->published, 0);
    buf_clear (&out);
    lease_init (&s_remote_lease);
}

//  Only this member gets the view, and nothing arrives from the other one.
static void
s_show_member (member_status_t status, uint64_t generation, node_id_t primary)
{
    const member_t other = { .id = 2, .mesh_port = 1, .status = status, .generation = generation };
    view_t *view = view_new (4);
    ck_assert (view && view_add_member (view, &other));
    view->agreed.lease = 8000; // The read lease lasts 3 seconds
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at].primary = primary;
    s_mesh_drops = true;
    pubsub_set_view (s_local, view);
    view_destroy (&view);
}

//  The client subscribes during the read lease, after it, or after a failover.
TEST_LOOP (a_suspected_member_counts_as_a_publisher_until_its_read_lease_has_ended, 0, 3)
{
    s_start ("sentinel", "PING\r\n");
    s_show_member (MEMBER_SUSPECT, s_generation, 2);
    s_run (_i == 1 ? 3500 : 500);
    s_show_member (MEMBER_SUSPECT, s_generation, _i == 2 ? 1 : 2);
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_wait_for_verdict ();
    ck_assert (s_is_open (s_client) == (_i != 0));
}

//  This member sees both views, misses the one with the return, or misses the one with the second suspicion.
TEST_LOOP (a_member_that_returns_and_ends_unheard_disconnects_those_who_subscribed_meanwhile, 0, 3)
{
    s_start ("single", "PING\r\n");
    s_show_member (MEMBER_SUSPECT, s_generation, 1);
    s_wait_for_verdict ();
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_run (2 * TALLY_REPEAT_MS);
    if (_i != 1)
        s_show_member (MEMBER_UP, s_generation + 1, 1);
    ck_assert (s_is_open (s_client));
    if (_i == 2) {
        s_show_member (MEMBER_UP, s_generation + 2, 1);
        s_hear_new_process ();
        s_run (2 * TALLY_REPEAT_MS);
    } else {
        s_show_member (MEMBER_SUSPECT, s_generation + 1, 1);
        s_wait_for_verdict ();
    }
    ck_assert (!s_is_open (s_client));
}
