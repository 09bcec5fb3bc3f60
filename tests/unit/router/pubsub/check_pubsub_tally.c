//  check_pubsub_tally: in sentinel and single mode, exactly the Redis subscribers that have lost messages
//  are disconnected.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "redis/connection/gateway_access.h"
#include "redis_subscribers.h"
#include "router/pubsub/recent_channels.h"

static void
s_publish (pubsub_t *member, const char *channel)
{
    pubsub_publish (member, bytes_str (channel), bytes_str ("hello"), false);
}

//  Drops everything in one queue for a while, including the reports.
static void
s_drop_for_a_while (bool *drops)
{
    *drops = true;
    s_run (3000);
    *drops = false;
    s_run (2 * TALLY_REPEAT_MS);
}

TEST_CASE ("losses", .teardown = s_stop);

static const struct {
    const char *subscription, *channel;
} s_kinds[] = { { "SUBSCRIBE news\r\n", "news" },
                { "PSUBSCRIBE n*\r\n", "news" },
                { "SSUBSCRIBE news\r\n", "\1news" } };

TEST_LOOP (losing_the_only_message_between_members_disconnects, 0, 3)
{
    s_start ("sentinel", s_kinds[_i].subscription);
    s_publish (s_remote, s_kinds[_i].channel);
    s_drop_for_a_while (&s_mesh_drops);
    s_expect_disconnect ();
}

TEST_LOOP (losing_a_message_within_the_member_disconnects, 0, 2)
{
    s_start ("single", "SUBSCRIBE news\r\n");
    s_publish (_i ? s_local : s_remote, "news");
    s_drop_for_a_while (&s_local_drops);
    s_expect_disconnect ();
}

//  The queue is full from before the subscription until after the message, so the first report is lost too.
TEST (losing_a_message_right_after_the_subscription_disconnects)
{
    s_start ("single", "PING\r\n");
    s_local_drops = true;
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_run (SUBSCRIPTIONS_BARRIER_MS + 500);
    s_publish (s_local, "news");
    s_drop_for_a_while (&s_local_drops);
    s_expect_disconnect ();
}

TEST (lost_key_events_disconnect_their_subscribers)
{
    s_start ("sentinel", "SUBSCRIBE __keyevent@0__:set\r\n");
    s_write_key ();
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
    pubsub_events_lost (s_remote);
    s_run (2 * TALLY_REPEAT_MS);
    s_expect_disconnect ();
}

TEST_LOOP (a_pattern_is_not_disconnected_for_channels_that_it_never_receives, 0, 2)
{
    s_start ("sentinel", "PSUBSCRIBE *\r\n");
    s_write_key ();
    s_publish (s_remote, "\1news");
    s_drop_for_a_while (_i ? &s_mesh_drops : &s_local_drops);
    s_write_key ();
    s_publish (s_remote, "news");
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
    s_publish (s_remote, "news");
    s_drop_for_a_while (_i ? &s_mesh_drops : &s_local_drops);
    s_expect_disconnect ();
}

//  The subscription is confirmed without the other member. The members' clocks differ by an hour.
static void
s_subscribe_during_a_cut (int kind)
{
    s_start ("sentinel", "PING\r\n");
    s_remote_ahead = 3600000;
    s_run (S_STEP_MS);
    s_mesh_is_cut = true;
    s_send (s_client, s_kinds[kind].subscription);
    s_run (3000);
}

static void
s_heal (void)
{
    bytes_t rest = buf_bytes (&s_unsent);
    s_mesh_is_cut = false;
    for (size_t head[2]; bytes_take (&rest, head, sizeof head); rest = bytes_after (rest, head[0]))
        s_subscribe (s_mesh, bytes_of (rest.data, head[0]), head[1]);
}

TEST_LOOP (a_message_that_was_published_before_the_member_knew_the_subscriber_is_a_loss, 0, 3)
{
    s_subscribe_during_a_cut (_i);
    s_publish (s_remote, s_kinds[_i].channel);
    s_run (1000);
    s_heal ();
    s_publish (s_remote, s_kinds[_i].channel);
    s_run (2 * TALLY_REPEAT_MS);
    s_expect_disconnect ();
}

//  By the two clocks, the message is a minute older than the subscription.
TEST_LOOP (that_loss_is_found_if_the_clock_of_the_subscribers_member_stood_still, 0, 3)
{
    s_subscribe_during_a_cut (_i);
    s_publish (s_remote, s_kinds[_i].channel);
    s_remote_ahead += 60000;
    s_run (S_STEP_MS);
    s_heal ();
    s_run (2 * TALLY_REPEAT_MS);
    s_expect_disconnect ();
}

TEST_LOOP (that_loss_is_found_after_messages_to_many_other_channels, 0, 3)
{
    char channel[20];
    s_subscribe_during_a_cut (_i);
    s_publish (s_remote, s_kinds[_i].channel);
    for (int at = 0; at < 20 * RECENT_CHANNELS_SLOTS; at++) {
        snprintf (channel, sizeof channel, "%d", at);
        s_publish (s_remote, channel);
    }
    s_run (1000);
    s_heal ();
    s_run (2 * TALLY_REPEAT_MS);
    s_expect_disconnect ();
}

TEST_LOOP (subscribing_during_a_cut_is_not_a_loss, 0, 3)
{
    s_subscribe_during_a_cut (_i);
    s_publish (s_remote, "unrelated");
    s_heal ();
    s_publish (s_remote, s_kinds[_i].channel);
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client) && s_is_open (s_bystander));
}

TEST_LOOP (a_key_event_that_was_skipped_for_lack_of_subscribers_is_a_loss_if_there_was_one, 0, 2)
{
    s_start ("sentinel", "PING\r\n");
    s_mesh_is_cut = true;
    s_send (s_client, "SUBSCRIBE __keyevent@0__:set\r\n");
    s_run (3000);
    if (_i)
        s_events_skipped_at = s_now;
    s_heal ();
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client) == !_i);
    ck_assert (s_is_open (s_bystander));
}

TEST (losing_the_first_report_does_not_hide_a_loss)
{
    s_subscribe_during_a_cut (0);
    s_mesh_drops = true;
    s_heal ();
    s_publish (s_remote, "news");
    s_drop_for_a_while (&s_mesh_drops);
    s_expect_disconnect ();
}

//  Messages have arrived since this member's own join, but the report for that join has not.
TEST (the_join_of_a_third_member_does_not_hide_a_loss)
{
    const tally_entry_t first = { .count = 300, .since_join = 2, .before_join_age = 20, .last_age = 1 };
    s_start ("sentinel", "PING\r\n");
    ck_assert (tally_shows_early_loss (&first, 50));
}

TEST_LOOP (a_message_before_a_subscription_that_its_member_has_confirmed_is_not_a_loss, 0, 3)
{
    s_start ("sentinel", "PING\r\n");
    s_publish (s_remote, s_kinds[_i].channel);
    s_send (s_client, s_kinds[_i].subscription);
    s_run (3 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
}

//  A third member asks for reports, so the channel's first one goes out before this member has asked too.
TEST (a_member_that_asks_for_reports_late_gets_them_before_its_confirmation)
{
    s_start_without_subscribers ("single");
    s_bystander = nullptr;
    s_run (S_STEP_MS);
    uint8_t frame[SUBSCRIBERS_FRAME_MAX + 1] = { true };
    bytes_t token;
    memcpy (frame + 1, TALLY_TOPIC.data, TALLY_TOPIC.size);
    subscribers_open (s_mesh, 1);
    subscribers_receive (s_mesh, 1, bytes_of (frame, TALLY_TOPIC.size + 1), s_now, &token);
    s_publish (s_remote, "news");
    s_gateway_follows (nullptr, bytes_of ("cnews", sizeof "cnews"), true);
    s_mesh_drops = true;
    s_run (S_STEP_MS);
    s_mesh_drops = false;
    s_send (s_client, "SUBSCRIBE news\r\n");
    s_run (3 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
}

TEST (key_events_that_only_another_gateway_wanted_are_not_a_loss)
{
    s_start ("single", "PING\r\n");
    const gateway_port_t port = { .follow = s_gateway_follows, .index = 1 };
    gateway_t *other = gateway_new (gateway_config (s_gateway), &port);
    subscriptions_watch (gateway_subscriptions (other), 0, true);
    s_run (500);
    s_write_key ();
    s_run (500);
    s_send (s_client, "SUBSCRIBE __keyevent@0__:set\r\n");
    s_run (3 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
    gateway_destroy (&other);
}

TEST (an_outage_without_messages_disconnects_nobody)
{
    s_start ("sentinel", "SUBSCRIBE news\r\n");
    s_publish (s_remote, "news");
    s_run (S_STEP_MS);
    s_drop_for_a_while (&s_mesh_drops);
    s_drop_for_a_while (&s_local_drops);
    s_run (2 * TOPICS_KEEP_MS);
    ck_assert (s_is_open (s_client) && s_is_open (s_bystander));
}

//  A report from the first subscription is still in flight when the second one starts.
TEST (messages_between_two_subscriptions_are_not_a_loss)
{
    s_start ("sentinel", "SUBSCRIBE news\r\n");
    s_publish (s_remote, "news");
    pubsub_turn (s_remote, s_now);
    s_send (s_client, "UNSUBSCRIBE news\r\n");
    gateway_settle (s_gateway);
    s_publish (s_remote, "news");
    s_send (s_client, "SUBSCRIBE news\r\n");
    gateway_settle (s_gateway);
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
}

TEST (a_message_in_an_unsent_batch_is_not_a_loss)
{
    s_start ("sentinel", "SUBSCRIBE news\r\n");
    s_publish (s_remote, "news");
    pubsub_sync_member (s_remote, bytes_of ("stoken", 7));
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert (s_is_open (s_client));
}

TEST (the_default_mode_disconnects_too)
{
    s_start ("default", "SUBSCRIBE news\r\n");
    s_publish (s_remote, "news");
    s_drop_for_a_while (&s_mesh_drops);
    s_expect_disconnect ();
}
