//  check_pubsub_natives: native subscribers learn of every gap, even if no message follows it.
//  SPDX-License-Identifier: MPL-2.0
#include "two_members.h"

#define NEWS bytes_of ("cnews", sizeof "cnews")

static subscribers_t *s_natives;
static bool s_is_full;
static unsigned s_notices;

static bool
s_queue (void *arg, uint32_t key, bytes_t topic, bytes_t body)
{
    (void) arg;
    (void) key;
    ck_assert (bytes_equal (topic, NEWS));
    s_notices += !s_is_full && body.size == WIRE_SIGNATURE_SIZE;
    return !s_is_full;
}

static void
s_ignore_gap (void *arg, uint32_t key)
{
    (void) arg;
    (void) key;
}

static const subscribers_outlet_t s_outlet = { nullptr, s_queue, s_ignore_gap };

static void
s_run (uint64_t milliseconds)
{
    for (uint64_t end = s_now + milliseconds; s_now < end; s_now += S_STEP_MS)
        s_step ();
}

//  The subscriber asks for no confirmation, and the member has no Redis subscriber.
static void
s_begin (void)
{
    const subscribers_config_t config = { .listed = true, .subscriptions_max = 10 };
    s_set_up (redis_rig_config ());
    s_set_view (0);
    subscribers_port_t port = pubsub_native_port (s_local);
    s_natives = subscribers_new (&config, pubsub_topics (s_local), &port);
    subscribers_open (s_natives, 0);
    s_is_full = false;
    s_notices = 0;
}

static void
s_begin_subscribed (void)
{
    s_begin ();
    s_subscribe (s_natives, NEWS, true);
    s_run (500);
}

static void
s_end (void)
{
    subscribers_destroy (&s_natives);
    s_tear_down ();
}

static void
s_publish (const char *channel)
{
    pubsub_publish (s_remote, bytes_str (channel), bytes_str ("hello"), false);
}

TEST_CASE ("members", .teardown = s_end);

TEST_LOOP (only_the_topic_that_has_lost_its_last_message_has_a_gap, 0, 2)
{
    s_begin_subscribed ();
    s_publish (_i ? "news" : "other");
    s_mesh_drops = true;
    s_run (3000);
    s_mesh_drops = false;
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert_uint_eq (s_native_gaps, _i);
}

//  A Redis client with the same pattern does not receive these channels, so it must stay connected.
TEST_LOOP (a_pattern_has_a_gap_in_channels_that_redis_patterns_skip, 0, 4)
{
    const char *channel = _i & 1 ? "\1shard" : KEY_EVENT_CHANNEL "default";
    bool is_lost = _i & 2;
    s_begin ();
    s_subscribe (s_natives, bytes_of ("p*", sizeof "p*"), true);
    s_run (500);
    s_publish (channel);
    s_run (500);
    const topic_t *pattern = topics_find (pubsub_topics (s_local), TOPIC_PATTERN, bytes_str ("*"));
    uint64_t for_gateways = pattern->passed;
    s_mesh_drops = is_lost;
    s_publish (channel);
    s_run (500);
    s_mesh_drops = false;
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert_uint_eq (s_native_gaps, is_lost);
    ck_assert_uint_eq (pattern->passed, for_gateways);
}

TEST (key_events_that_another_member_drops_leave_a_gap_for_a_pattern)
{
    s_begin ();
    s_subscribe (s_natives, bytes_of ("p*", sizeof "p*"), true);
    s_run (500);
    pubsub_events_lost (s_remote);
    s_run (2 * TALLY_REPEAT_MS);
    ck_assert_uint_eq (s_native_gaps, 1);
}

TEST (a_proxy_gets_its_notice_once_all_members_know_the_subscription)
{
    s_begin ();
    subscribers_mark_proxy (s_natives, 0);
    s_subscribe (s_natives, NEWS, true);
    pubsub_turn (s_local, s_now);
    ck_assert (subscribers_report_starts (s_natives, 0, pubsub_ended_rounds (s_local), &s_outlet));
    ck_assert_uint_eq (s_notices, 0);
    s_run (500);
    for (int again = 0; again < 2; again++) {
        ck_assert (!subscribers_report_starts (s_natives, 0, pubsub_ended_rounds (s_local), &s_outlet));
        s_subscribe (s_natives, NEWS, true);
    }
    ck_assert_uint_eq (s_notices, 1);
}

TEST (messages_before_the_confirmation_are_no_gap)
{
    s_begin ();
    s_mesh_is_cut = true;
    s_subscribe (s_natives, NEWS, true);
    s_run (200);
    s_publish ("news");
    s_run (200);
    s_mesh_is_cut = false;
    for (size_t at = 0, sizes[2]; at < s_unsent.size; at += sizeof sizes + sizes[0]) {
        memcpy (sizes, s_unsent.data + at, sizeof sizes);
        s_subscribe (s_mesh, bytes_of (s_unsent.data + at + sizeof sizes, sizes[0]), sizes[1]);
    }
    s_run (3000);
    ck_assert_uint_eq (s_native_gaps, 0);
}

TEST (a_silent_member_leaves_a_gap)
{
    s_begin_subscribed ();
    s_mesh_drops = true;
    s_run (TALLY_SILENCE_MS + 1000);
    ck_assert_uint_eq (s_native_gaps, 1);
}

TEST (dropped_key_events_leave_a_gap_for_their_subscribers)
{
    s_begin_subscribed ();
    s_subscribe (s_natives,
                 bytes_of ("c" KEY_EVENT_CHANNEL "default", sizeof ("c" KEY_EVENT_CHANNEL "default")), true);
    s_run (500);
    s_write_key ();
    s_run (500);
    pubsub_events_lost (s_local);
    s_run (500);
    ck_assert_uint_eq (s_native_gaps, 1);
}

TEST_CASE ("queues", .setup = s_begin_subscribed, .teardown = s_end);

static void
s_offer (uint64_t publisher, bool fits)
{
    buf_t body = BUF_INIT;
    message_add (&body, &(message_t) { publisher, bytes_str ("news"), 1, bytes_str ("hello") });
    s_is_full = !fits;
    subscribers_send (s_natives, NEWS, buf_bytes (&body), &s_outlet);
    s_is_full = false;
    buf_clear (&body);
}

static subscribers_gaps_t
s_report (bool ages)
{
    return subscribers_report_gaps (s_natives, 0, ages, &s_outlet);
}

TEST_LOOP (only_a_message_from_the_same_publisher_reveals_a_gap, 1, 3)
{
    s_offer (1, true);
    s_offer (1, false);
    ck_assert (!s_report (false).is_due && !s_report (false).is_due && s_report (true).is_pending);
    s_offer ((uint64_t) _i, true);
    subscribers_gaps_t gaps = s_report (true);
    ck_assert (gaps.is_due == (_i == 2) && !gaps.is_pending);
    ck_assert_uint_eq (s_notices, _i == 2);
}

TEST (no_number_reveals_the_loss_of_a_first_message)
{
    s_offer (1, false);
    s_offer (1, true);
    ck_assert (s_report (false).is_due && s_notices == 1);
}

TEST (a_notice_waits_for_room)
{
    subscribers_lose (s_natives, NEWS, &s_outlet);
    s_is_full = true;
    ck_assert (s_report (false).is_pending);
    s_is_full = false;
    ck_assert (!s_report (false).is_pending && s_notices == 1);
}
