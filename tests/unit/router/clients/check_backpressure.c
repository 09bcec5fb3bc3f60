//  check_backpressure: clients that do not take their replies.
//  SPDX-License-Identifier: MPL-2.0
#include "router/clients/backpressure.h"
#include "lib/test.h"
#include "monitoring/statistics/stats.h"

static const backpressure_config_t s_config = {
    .window_records = 100, .window_bytes = 1000, .mute_after = 10000, .mute_for = 60000, .routes_max = 3
};
static stats_t s_stats;
static backpressure_t *s_flow;

static void
s_set_up (void)
{
    s_stats = (stats_t) { 0 };
    s_flow = backpressure_new (&s_config, &s_stats);
    ck_assert_ptr_nonnull (s_flow);
}

static void
s_tear_down (void)
{
    backpressure_destroy (&s_flow);
}

//  A world that takes `room` messages and notes them.
typedef struct {
    int room;
    backpressure_sent_t refusal;
    int taken;
    char text[256];
} s_world_t;

static backpressure_sent_t
s_send (void *arg, bytes_t route, const bytes_t *frames, size_t count)
{
    s_world_t *world = arg;
    assert (route.size == 2);
    if (world->taken == world->room)
        return world->refusal;
    for (size_t at = 0; at < count; at++)
        strncat (world->text, (const char *) frames[at].data, frames[at].size);
    strcat (world->text, ";");
    world->taken++;
    return BACKPRESSURE_SENT;
}

static void
s_keep (const char *route, const char *text, uint64_t records, uint64_t now)
{
    bytes_t frames[2] = { bytes_str (text), bytes_str ("!") };
    backpressure_keep (s_flow, bytes_str (route), frames, 2, records, now);
}

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down);

TEST (an_unknown_client_is_served)
{
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 0), BACKPRESSURE_ACCEPT);
    ck_assert (!backpressure_is_slow (s_flow, bytes_str ("r1")));
    ck_assert_uint_eq (backpressure_next (s_flow), UINT64_MAX);
}

TEST (what_waits_leaves_in_order_and_the_client_is_forgotten)
{
    s_keep ("r1", "one", 1, 0);
    s_keep ("r1", "two", 1, 1);
    ck_assert (backpressure_is_slow (s_flow, bytes_str ("r1")));
    ck_assert (!backpressure_is_slow (s_flow, bytes_str ("r2")));
    ck_assert_uint_eq (backpressure_waiting (s_flow), 2);

    s_world_t world = { .room = 10 };
    backpressure_retry (s_flow, s_send, &world, 2);

    ck_assert_str_eq (world.text, "one!;two!;");
    ck_assert_uint_eq (backpressure_waiting (s_flow), 0);
    ck_assert_uint_eq (s_stats.queued, 2);
    ck_assert_uint_eq (backpressure_next (s_flow), UINT64_MAX);
}

TEST (a_full_window_refuses_and_twice_the_window_discards)
{
    s_keep ("r1", "a", 99, 0);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 0), BACKPRESSURE_ACCEPT);
    s_keep ("r1", "b", 1, 0);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 0), BACKPRESSURE_BUSY);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r2"), 0), BACKPRESSURE_ACCEPT);
    s_keep ("r1", "c", 100, 0);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 0), BACKPRESSURE_DISCARD);
    ck_assert_uint_eq (s_stats.discarded, 1);
}

TEST (bytes_count_as_well_as_records)
{
    char text[1001];
    memset (text, 'x', 1000);
    text[1000] = 0;
    s_keep ("r1", text, 1, 0);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 0), BACKPRESSURE_BUSY);
    s_keep ("r1", text, 1, 0);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 0), BACKPRESSURE_DISCARD);
}

TEST (a_client_that_takes_nothing_is_muted_for_a_while)
{
    s_world_t full = { .room = 0, .refusal = BACKPRESSURE_FULL };
    s_keep ("r1", "a", 1, 0);
    backpressure_retry (s_flow, s_send, &full, 9999);
    ck_assert_uint_eq (s_stats.muted, 0);
    backpressure_retry (s_flow, s_send, &full, 10000);
    ck_assert_uint_eq (s_stats.muted, 1);
    ck_assert_uint_eq (s_stats.dropped, 1);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 10001), BACKPRESSURE_DISCARD);
    s_keep ("r1", "b", 1, 10002);
    ck_assert_uint_eq (s_stats.dropped, 2);

    backpressure_retry (s_flow, s_send, &full, 70000);
    ck_assert_int_eq (backpressure_arrival (s_flow, bytes_str ("r1"), 70000), BACKPRESSURE_ACCEPT);
}

TEST (progress_puts_the_muting_off)
{
    s_keep ("r1", "a", 1, 0);
    s_keep ("r1", "b", 1, 0);
    s_world_t one = { .room = 1, .refusal = BACKPRESSURE_FULL };
    backpressure_retry (s_flow, s_send, &one, 9000);
    backpressure_retry (s_flow, s_send, &one, 18999);
    ck_assert_uint_eq (s_stats.muted, 0);
    backpressure_retry (s_flow, s_send, &one, 19000);
    ck_assert_uint_eq (s_stats.muted, 1);
}

TEST (a_client_that_is_gone_is_forgotten)
{
    s_keep ("r1", "a", 1, 0);
    s_keep ("r1", "b", 1, 0);
    s_world_t gone = { .room = 0, .refusal = BACKPRESSURE_GONE };
    backpressure_retry (s_flow, s_send, &gone, 1);
    ck_assert_uint_eq (s_stats.dropped, 2);
    ck_assert_uint_eq (backpressure_waiting (s_flow), 0);
    ck_assert (!backpressure_is_slow (s_flow, bytes_str ("r1")));
}

TEST (there_are_so_many_slow_clients_and_no_more)
{
    s_keep ("r1", "a", 1, 0);
    s_keep ("r2", "a", 1, 0);
    s_keep ("r3", "a", 1, 0);
    s_keep ("r4", "a", 1, 0);
    ck_assert_uint_eq (backpressure_waiting (s_flow), 3);
    ck_assert_uint_eq (s_stats.dropped, 1);
}

TEST (above_the_process_limit_only_a_little_input_and_begun_frames_are_read)
{
    waiting_t waiting = { .bytes = 4, .most = 0, .most_for_input = 16 };
    ck_assert (waiting_admits_input (&waiting, (waiting_input_t) { .wanted = 12 }));
    ck_assert (!waiting_admits_input (&waiting, (waiting_input_t) { .wanted = 13 }));
    ck_assert (waiting_admits_input (&waiting, (waiting_input_t) { .wanted = 40, .is_member = true }));
    waiting.bytes = 44;
    ck_assert (waiting_admits_input (&waiting, (waiting_input_t) { .held = 40, .wanted = 30 }));
    ck_assert (!waiting_admits_input (&waiting, (waiting_input_t) { .wanted = 1, .is_member = true }));
    //  Without that pressure, only members may overshoot the limit.
    waiting.most = 50;
    waiting.most_for_input = 0;
    ck_assert (!waiting_admits_input (&waiting, (waiting_input_t) { .held = 40, .wanted = 30 }));
    ck_assert (waiting_admits_input (&waiting, (waiting_input_t) { .wanted = 30, .is_member = true }));
}
