//  check_watch_feed: watchers that share their polls get exactly what they would have read alone.
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>

#include "lib/watch_rig.h"
#include "data/watches/watch_poll.h"

#define S_WAIT 60000
#define S_PREFIXES 6
#define S_KEYS 10 // For each prefix

static void
s_setup_crowd (void)
{
    s_setup ();
    s_stop ();
    s_config.history_bytes = 64u << 20;
    s_start (bytes_of (NULL, 0), false);
}

TEST_CASE ("feed", .setup = s_setup_crowd, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

static void
s_write (const char *key, const char *value)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, key, value, "").status, ZGRID_OK);
}

static int
s_resume (unsigned client, const char *cursor, uint64_t wait, uint64_t count)
{
    s_client = client;
    return s_ask_in ("m", NULL, cursor,
                     (options_t) { .given = OPT_wait | OPT_count, .wait = wait, .count = count });
}

static int
s_wait (unsigned client)
{
    return s_resume (client, s_all[client].cursor, S_WAIT, 20);
}

static void
s_open_as (unsigned client, const char *key, option_set_t flags)
{
    s_client = client;
    ck_assert_int_eq (s_ask_in ("m", key, NULL, (options_t) { .given = flags }), ZGRID_OK);
}

//  Each client watches "p", or its own prefix from "p0/" on. All have settled into waiting when it returns.
static void
s_gather_crowd (unsigned clients, bool differ)
{
    char prefix[16];
    for (unsigned client = 0; client < clients; client++) {
        snprintf (prefix, sizeof prefix, differ ? "p%u/" : "p", client);
        s_open_as (client, prefix, OPT_prefix);
        ck_assert_int_eq (s_wait (client), -1);
    }
    s_run (5000);
}

static unsigned
s_polls_in (uint64_t milliseconds)
{
    s_polls = 0;
    s_run (milliseconds);
    return s_polls;
}

TEST_LOOP (an_idle_crowd_polls_like_one_watcher, 0, 2)
{
    s_gather_crowd (S_CLIENTS, _i);
    ck_assert_uint_le (s_polls_in (12000), 4);
    s_write ("p7/key", "v");
    s_run (0);
    for (unsigned client = 0; client < S_CLIENTS; client++)
        ck_assert_str_eq (s_all[client].changes, !_i || client == 7 ? "put p7/key=v" : "");
    ck_assert (s_all[7].reachable && !s_all[7].more);
}

TEST (a_reply_is_encoded_once_for_those_that_would_get_the_same)
{
    s_gather_crowd (S_CLIENTS, false);
    s_write ("p", "1");
    s_run (0);
    ck_assert_uint_eq (forward_stats (s_forward)->copied_replies, S_CLIENTS - 1);
    //  The first client takes one change at a time, and the last one misses a turn.
    ck_assert_int_eq (s_resume (0, s_all[0].cursor, S_WAIT, 1), -1);
    for (unsigned client = 1; client < S_CLIENTS - 1; client++)
        ck_assert_int_eq (s_wait (client), -1);
    s_write ("p", "2");
    s_write ("p", "3");
    s_run (100);
    ck_assert_str_eq (s_all[0].changes, "put p=2");
    for (unsigned client = 1; client < S_CLIENTS - 1; client++) {
        ck_assert_str_eq (s_all[client].changes, "put p=2 put p=3");
        ck_assert_int_eq (s_wait (client), -1);
    }
    s_write ("p", "4");
    s_run (100);
    ck_assert_str_eq (s_all[S_CLIENTS - 2].changes, "put p=4");
    ck_assert_int_eq (s_wait (0), ZGRID_OK);
    ck_assert_str_eq (s_all[0].changes, "put p=3 put p=4");
    ck_assert_int_eq (s_wait (S_CLIENTS - 1), ZGRID_OK);
    ck_assert_str_eq (s_all[S_CLIENTS - 1].changes, "put p=2 put p=3 put p=4");
}

TEST_LOOP (the_waits_of_a_crowd_end_together_if_it_allows_early_replies, 0, 2)
{
    uint64_t asked_at[S_CLIENTS];
    unsigned moments = 0;
    for (unsigned client = 0; client < S_CLIENTS; client++)
        s_open_as (client, "p", OPT_prefix);
    for (s_client = 0; s_client < S_CLIENTS; s_client++, s_run (10)) {
        asked_at[s_client] = s_rig.moment.now;
        const options_t options = { .given = OPT_wait | (_i ? OPT_checkpoints : 0), .wait = 1500 };
        ck_assert_int_eq (s_ask_in ("m", NULL, s_got.cursor, options), -1);
    }
    s_run (1600);
    for (unsigned client = 0; client < S_CLIENTS; client++) {
        ck_assert (s_all[client].count == 1 && s_all[client].status == ZGRID_OK);
        ck_assert_uint_le (s_all[client].at - asked_at[client], 1500);
        ck_assert_uint_ge (s_all[client].at - asked_at[client], _i ? 1250 : 1500);
        moments += client == 0 || s_all[client].at != s_all[client - 1].at;
    }
    ck_assert (_i ? moments <= 3 : moments == S_CLIENTS);
}

TEST (the_polls_end_with_the_last_watcher)
{
    s_gather_crowd (8, true);
    s_run (S_WAIT + 6000);
    for (unsigned client = 0; client < 8; client++)
        ck_assert (s_all[client].count == 1 && s_all[client].status == ZGRID_OK);
    ck_assert_uint_eq (forward_stats (s_forward)->watchers, 0);
    ck_assert_uint_eq (forward_turn (s_forward, s_rig.moment.now), UINT64_MAX);
}

//  Returns the longest time from a write until a client has it. There are 200 steps, each with some writes.
static uint64_t
s_longest_delay (unsigned clients, unsigned writes, uint64_t step_ms, unsigned *replies)
{
    uint64_t longest = 0;
    char now[24];
    for (unsigned step = 0; step < 200; step++) {
        snprintf (now, sizeof now, "%llu", (unsigned long long) s_rig.moment.now);
        for (unsigned write = 0; write < writes; write++)
            s_write ("p", now);
        s_run (step_ms);
        for (unsigned client = 0; client < clients; client++)
            while (s_all[client].count) {
                uint64_t delay = s_all[client].at
                                 - strtoull (s_all[client].changes + strlen ("put p="), NULL, 10);
                longest = delay > longest ? delay : longest;
                *replies += client == 0;
                s_wait (client);
            }
    }
    return longest;
}

TEST (a_busy_crowd_gathers_for_at_most_50_ms)
{
    unsigned replies = 0;
    s_gather_crowd (S_CLIENTS, false);
    ck_assert_uint_le (s_longest_delay (S_CLIENTS, 2, 5, &replies), 50);
    replies = 0; // The first changes were a burst, which is not gathered
    ck_assert_uint_le (s_longest_delay (S_CLIENTS, 2, 5, &replies), 50);
    ck_assert_uint_le (replies, 25);
}

TEST (a_crowd_does_not_gather_while_the_router_has_time)
{
    unsigned replies = 0;
    s_gather_crowd (S_CLIENTS, false);
    ck_assert_uint_eq (s_longest_delay (S_CLIENTS, 1, 10, &replies), 0);
    ck_assert_uint_eq (replies, 200);
}

TEST (a_crowd_stops_gathering_when_the_writes_slow_down)
{
    unsigned replies = 0;
    s_gather_crowd (S_CLIENTS, false);
    ck_assert_uint_ge (s_longest_delay (S_CLIENTS, 2, 5, &replies), 30);
    replies = 0;
    s_longest_delay (S_CLIENTS, 1, 10, &replies);
    ck_assert_uint_ge (replies, 180);
    ck_assert_uint_eq (s_longest_delay (S_CLIENTS, 1, 10, &replies), 0);
}

TEST (a_lone_watcher_does_not_gather_single_changes)
{
    unsigned replies = 0;
    s_gather_crowd (1, false);
    ck_assert_uint_eq (s_longest_delay (1, 1, 5, &replies), 0);
}

TEST (a_slow_watcher_delays_nobody_and_misses_nothing)
{
    s_gather_crowd (3, false);
    s_write ("p", "1");
    s_run (100);
    for (unsigned step = 0; step < 4; step++) {
        ck_assert (s_wait (1) == -1 && s_wait (2) == -1);
        s_write ("p", "2");
        s_run (0);
        ck_assert_str_eq (s_all[1].changes, "put p=2");
        s_run (1100);
    }
    ck_assert_int_eq (s_wait (0), ZGRID_OK);
    ck_assert_str_eq (s_all[0].changes, "put p=2 put p=2 put p=2 put p=2");
}

TEST (a_watcher_without_a_wait_sees_writes_that_the_crowd_is_still_gathering)
{
    s_gather_crowd (S_CLIENTS, false);
    for (unsigned write = 0; write < 20; write++) // Enough to make the router short of time
        s_write ("p", "1");
    s_run (0);
    s_write ("p", "2");
    ck_assert_int_eq (s_wait (1), -1);
    ck_assert_int_eq (s_resume (0, s_all[0].cursor, 0, 20), ZGRID_OK);
    ck_assert_str_eq (s_all[0].changes, "put p=2");
}

TEST (prefixes_leave_a_feed_that_is_full_of_other_keys)
{
    s_gather_crowd (8, true);
    for (unsigned step = 0; step < 3000; step++) {
        s_write ("other", "v");
        s_run (5 * (step % 4 == 0));
    }
    s_polls = 0;
    for (unsigned step = 0; step < 100; step++) {
        s_write ("other", "v");
        s_run (5);
    }
    ck_assert_uint_le (s_polls, 8);
    s_write ("p3/key", "v");
    s_run (0);
    ck_assert_str_eq (s_all[3].changes, "put p3/key=v");
}

TEST (a_large_value_travels_only_if_a_watcher_wants_it)
{
    static char large[2 * WATCH_REPLY_BYTES];
    memset (large, 'x', sizeof large - 1);
    s_gather_crowd (8, true);
    s_write ("other", large);
    s_write ("p3/key", "v");
    s_run (100);
    ck_assert_str_eq (s_all[3].changes, "put p3/key=v");
    ck_assert_uint_lt (s_replies.room, sizeof large / 2);
}

TEST (a_cursor_from_lost_writes_expires_although_a_feed_runs)
{
    char lost[sizeof s_got.cursor];
    s_open_as (0, "p", OPT_prefix);
    s_stop ();
    buf_reset (&s_journal);
    memcpy (lost, s_all[0].cursor, sizeof lost);
    s_start (bytes_of (NULL, 0), true);
    for (unsigned at = 0; at < 100; at++)
        s_write ("p", "v");
    s_gather_crowd (4, false);
    ck_assert_int_eq (s_resume (5, lost, S_WAIT, 20), ZGRID_CURSOR_EXPIRED);
    ck_assert_uint_eq (s_all[1].count, 0);
}

TEST (every_subscriber_learns_that_a_partition_is_unreachable)
{
    s_gather_crowd (4, false);
    s_view->parts[3].primary = 0;
    s_publish_view ();
    s_run (S_WAIT + 1000);
    for (unsigned client = 0; client < 4; client++)
        ck_assert_uint_eq (s_all[client].status, ZGRID_UNAVAILABLE);
}

TEST_LOOP (a_silent_primary_is_noticed_within_two_seconds_if_the_waits_are_short, 1, 3)
{
    for (unsigned round = 0; round < 3; round++)
        for (unsigned client = 0; client < (unsigned) _i; client++) {
            if (round == 0)
                s_open_as (client, "p", OPT_prefix);
            s_resume (client, s_all[client].cursor, 1500, 20);
            s_run (1500);
        }
    s_resume (0, s_all[0].cursor, 2000, 20);
    for (unsigned step = 0; step < 500; step++) { // The storage actor does nothing
        rig_pass (&s_rig, 5);
        forward_turn (s_forward, s_rig.moment.now);
    }
    ck_assert_uint_eq (s_all[0].count, 0);
}

//  ------------------------------------------------------------------------------------------------
//  Random schedules. Each key's values count up, so a watcher must see every number once and in order.

static unsigned s_written[S_PREFIXES][S_KEYS], s_seen[S_CLIENTS][S_PREFIXES][S_KEYS];

static bool
s_covers (unsigned client, unsigned prefix, unsigned key)
{
    unsigned own = client % (S_PREFIXES + 2);
    return own == S_PREFIXES || own == prefix || (own > S_PREFIXES && prefix == 0 && key == 0);
}

static void
s_open_own (unsigned client)
{
    char key[16];
    unsigned own = client % (S_PREFIXES + 2);
    snprintf (key, sizeof key, own > S_PREFIXES ? "p0/0" : "p%u/", own);
    s_open_as (client, own == S_PREFIXES ? NULL : key, own < S_PREFIXES ? OPT_prefix : 0);
    memcpy (s_seen[client], s_written, sizeof s_written);
}

//  Accepts the client's last reply, or only its first change. Returns the cursor after that.
static const char *
s_accept (unsigned client, bool first_only)
{
    got_t *got = &s_all[client];
    ck_assert_uint_eq (got->status, ZGRID_OK);
    for (char *at = got->changes; (at = strchr (at, '/'));) {
        unsigned prefix = (unsigned) (at[-1] - '0'), key = (unsigned) (at[1] - '0');
        ck_assert (s_covers (client, prefix, key));
        ck_assert_uint_eq (strtoul (at + 3, &at, 10), ++s_seen[client][prefix][key]);
        if (first_only)
            return got->after_first;
    }
    return got->cursor;
}

TEST_LOOP (each_watcher_gets_each_change_once_and_in_order, 0, 20)
{
    unsigned seed = (unsigned) _i, clients = 2 + (unsigned) _i * (S_CLIENTS - 2) / 19, opened = 0;
    char key[16], value[16];
    memset (s_written, 0, sizeof s_written);
    for (unsigned step = 0; step < 4000; step++) {
        unsigned dice = (unsigned) rand_r (&seed), client = dice / 1000 % clients,
                 other = (unsigned) rand_r (&seed);
        if (dice % 1000 < 10 && opened < clients)
            s_open_own (opened++);
        else if (dice % 1000 < 300) {
            unsigned prefix = other % S_PREFIXES, number = other / S_PREFIXES % S_KEYS;
            snprintf (key, sizeof key, "p%u/%u", prefix, number);
            snprintf (value, sizeof value, "%u", ++s_written[prefix][number]);
            s_write (key, value);
        } else if (dice % 1000 < 400)
            s_run (other % 100 ? other % 20 : 2500);
        else if (client < opened && s_all[client].count)
            s_resume (client, s_accept (client, other % 10 == 0), other % 17 ? 1000 : 0, 1 + other % 23);
    }
    for (unsigned client = 0; client < opened; client++) {
        s_run (s_all[client].count ? 0 : 1100);
        do
            ck_assert_int_eq (s_resume (client, s_accept (client, false), 0, 20), ZGRID_OK);
        while (s_all[client].changes[0]);
        for (unsigned at = 0; at < S_PREFIXES * S_KEYS; at++)
            if (s_covers (client, at / S_KEYS, at % S_KEYS))
                ck_assert_uint_eq (s_seen[client][at / S_KEYS][at % S_KEYS],
                                   s_written[at / S_KEYS][at % S_KEYS]);
    }
}
