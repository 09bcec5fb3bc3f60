//  check_client_stats: who sends messages is known, within bounds.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"

#include "monitoring/statistics/client_stats.h"
#include "base/mem.h"

static client_stats_t *s_guests;

static void
s_teardown (void)
{
    client_stats_destroy (&s_guests);
}

static bytes_t
s_route (uint32_t number)
{
    static uint8_t s_bytes[5];
    memcpy (s_bytes + 1, &number, sizeof number);
    return bytes_of (s_bytes, sizeof s_bytes);
}

static client_stat_t *
s_message (uint32_t number, uint64_t now)
{
    client_stat_t *guest = client_stats_touch (s_guests, s_route (number), now);
    guest->messages++;
    return guest;
}

static uint32_t
s_count (uint64_t now)
{
    uint32_t count = 0;
    while (client_stats_at (s_guests, count, now))
        count++;
    return count;
}

TEST_CASE ("guests", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (each_guest_is_counted_by_itself)
{
    s_guests = client_stats_new (100);
    for (uint32_t round = 0; round < 3; round++)
        for (uint32_t at = 0; at <= round * 10; at++)
            s_message (at, 1000 + round);

    ck_assert_uint_eq (s_count (2000), 21);
    ck_assert_uint_eq (client_stats_find (s_guests, s_route (0))->messages, 3);
    ck_assert_uint_eq (client_stats_find (s_guests, s_route (10))->messages, 2);
    ck_assert_uint_eq (client_stats_find (s_guests, s_route (20))->messages, 1);
    ck_assert_uint_eq (client_stats_find (s_guests, s_route (0))->first, 1000);
    ck_assert_uint_eq (client_stats_find (s_guests, s_route (0))->last, 1002);
    ck_assert_ptr_null (client_stats_find (s_guests, s_route (21)));
}

TEST (a_full_table_keeps_who_has_something_in_flight)
{
    s_guests = client_stats_new (64);
    for (uint32_t at = 0; at < 64; at++)
        s_message (at, 1)->in_flight = at % 8 == 0;
    for (uint32_t at = 1000; at < 1400; at++)
        s_message (at, 2);

    ck_assert_uint_eq (s_count (3), 64);
    for (uint32_t at = 0; at < 64; at += 8)
        ck_assert_ptr_nonnull (client_stats_find (s_guests, s_route (at)));
    for (uint32_t at = 1390; at < 1400; at++)
        ck_assert_uint_eq (client_stats_find (s_guests, s_route (at))->messages, 1);
}

TEST (when_all_have_something_in_flight_one_gives_way)
{
    s_guests = client_stats_new (32);
    for (uint32_t at = 0; at < 40; at++)
        s_message (at, 1)->in_flight = 1;

    ck_assert_uint_eq (s_count (2), 32);
    ck_assert_ptr_nonnull (client_stats_find (s_guests, s_route (39)));
}

TEST (the_silent_are_forgotten_and_the_others_found)
{
    s_guests = client_stats_new (100);
    for (uint32_t at = 0; at < 100; at++)
        s_message (at, at % 3 ? 5000 : 0);
    s_message (3, CLIENT_STATS_SILENT_MS);

    ck_assert_uint_eq (s_count (CLIENT_STATS_SILENT_MS + 10), 67);
    for (uint32_t at = 0; at < 100; at++)
        ck_assert_int_eq (client_stats_find (s_guests, s_route (at)) != NULL, at % 3 != 0 || at == 3);
    ck_assert_uint_eq (s_count (3 * (uint64_t) CLIENT_STATS_SILENT_MS), 0);
    s_message (7, 3 * (uint64_t) CLIENT_STATS_SILENT_MS);
    ck_assert_uint_eq (s_count (3 * (uint64_t) CLIENT_STATS_SILENT_MS), 1);
}

TEST (without_memory_there_is_no_table)
{
    for (uint64_t nth = 1; nth <= 3; nth++) {
        mem_fail_at (nth);
        client_stats_t *client_stats = client_stats_new (10);
        mem_fail_at (0);
        ck_assert_ptr_null (client_stats);
    }
}

//  Known clients are touched just ahead of the eviction hand, so each would be the next victim.
TEST (a_row_that_was_touched_recently_is_not_given_to_another_client)
{
    const uint32_t most = 4 * CLIENT_STATS_RECENT;
    const client_stat_t *rows[CLIENT_STATS_RECENT / 2];
    s_guests = client_stats_new (most);
    for (uint32_t number = 0; number < most; number++)
        s_message (number, 0);
    for (uint32_t number = 0; number < CLIENT_STATS_RECENT / 2; number++)
        rows[number] = s_message (number, 0);
    for (uint32_t number = 0; number < CLIENT_STATS_RECENT / 2; number++)
        s_message (most + number, 0);
    for (uint32_t number = 0; number < CLIENT_STATS_RECENT / 2; number++)
        ck_assert_ptr_eq (client_stats_find (s_guests, s_route (number)), rows[number]);
}
