//  check_clock: members go by the median of the voters' wall clocks, and know when their own is wrong.
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>

#include "lib/grid.h"
#include "lib/test.h"

#define S_HOUR 3600000

static grid_t s_grid;
static int64_t s_errors[GRID_MAX];

static void
s_setup (void)
{
    grid_init (&s_grid, 3);
    memset (s_errors, 0, sizeof s_errors);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

//  A node's clock is wrong by so much from now on.
static void
s_set (unsigned node, int64_t wrong)
{
    uint64_t wall = UINT64_C (1700000000000) + s_grid.now + (uint64_t) wrong;
    s_errors[node] = wrong;
    cluster_clock (s_grid.nodes[node].cluster, s_grid.now, wall);
}

static int64_t
s_skew (unsigned node)
{
    s_set (node, s_errors[node]); // A beacon passes its clocks in every turn
    return cluster_skew (s_grid.nodes[node].cluster);
}

//  A reading may be late by what a message takes.
static void
s_expect (unsigned node, int64_t skew)
{
    ck_assert_int_ge (s_skew (node), skew);
    ck_assert_int_le (s_skew (node), skew + (skew ? 2 * GRID_DELAY_MAX : 0));
}

TEST_CASE ("clock", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (one_wrong_clock_of_many_is_found_by_its_node_alone)
{
    grid_begin (&s_grid, 5);
    for (unsigned node = 0; node < 5; node++) // No node has a wall clock yet
        ck_assert_int_eq (cluster_skew (s_grid.nodes[node].cluster), 0);
    for (unsigned node = 0; node < 5; node++)
        s_set (node, 0);
    for (unsigned wrong = 0; wrong < 5; wrong++) {
        s_set (wrong, wrong % 2 ? -S_HOUR : S_HOUR);
        grid_run (&s_grid, 6000); // A reading with less delay stays for 5 s
        for (unsigned node = 0; node < 5; node++)
            s_expect (node, node != wrong ? 0 : wrong % 2 ? -S_HOUR : S_HOUR);
        s_set (wrong, 0);
        s_expect (wrong, 0); // At once
        grid_run (&s_grid, 6000);
    }
}

TEST (two_members_go_by_one_clock)
{
    grid_begin (&s_grid, 2);
    s_set (0, S_HOUR);
    s_set (1, 0);
    grid_run (&s_grid, 6000);
    ck_assert ((s_skew (0) != 0) != (s_skew (1) != 0)); // That of the only voter
}

TEST (a_node_that_is_alone_goes_by_its_own)
{
    grid_begin (&s_grid, 1);
    s_set (0, S_HOUR);
    grid_run (&s_grid, 1000);
    s_expect (0, 0);
}

//  ------------------------------------------------------------------------------------------------
//  Changes of voters

static bool
s_runs (unsigned node)
{
    return node < s_grid.count && s_grid.nodes[node].cluster;
}

//  Runs the cluster as beacons do. Fails if any member's time is ever further than `slack` from `error`.
static void
s_run (uint64_t milliseconds, int64_t error, int64_t slack)
{
    for (uint64_t until = s_grid.now + milliseconds; s_grid.now < until; grid_run (&s_grid, 1))
        for (unsigned node = 0; node < GRID_MAX; node++) {
            int64_t found = s_runs (node) ? s_errors[node] - s_skew (node) : error;
            if (llabs (found - error) > slack
                && cluster_time_state (s_grid.nodes[node].cluster) == CLUSTER_TIME_KNOWN)
                ck_abort_msg ("the time of member %u is off by %lld ms", node, (long long) found);
        }
}

static void
s_keep_time (uint64_t milliseconds, int64_t error)
{
    s_run (milliseconds, error, 1000);
}

static void
s_move_time (int64_t error)
{
    s_run (7000, error, INT64_MAX);
    s_keep_time (1000, error);
}

static void
s_drain (unsigned node, int64_t error)
{
    cluster_leave (s_grid.nodes[node].cluster, s_grid.now);
    s_keep_time (15000, error);
    ck_assert_ptr_null (view_member (grid_view (&s_grid), grid_id (&s_grid, node)));
    grid_kill (&s_grid, node);
}

static unsigned
s_add (int64_t own_error, int64_t error)
{
    unsigned node = grid_start (&s_grid, true);
    s_errors[node] = own_error;
    s_run (8000, error, INT64_MAX);
    return node;
}

//  The clock of each member in turn is ahead or behind, and that member is the last to remain.
TEST_LOOP (a_wrong_clock_is_not_followed_when_it_becomes_the_only_one, 0, 6)
{
    unsigned wrong = _i % 3;
    grid_begin (&s_grid, 3);
    s_keep_time (1000, 0);
    s_errors[wrong] = _i < 3 ? 2 * S_HOUR : -2 * S_HOUR;
    s_keep_time (2000, 0);
    s_drain ((wrong + 1) % 3, 0);
    s_drain ((wrong + 2) % 3, 0);
    s_errors[wrong] *= 2;
    s_keep_time (20000, 0);

    unsigned newcomer = s_add (0, 0); // It has never seen the clock lose
    s_keep_time (1000, 0);
    s_expect (newcomer, 0);

    s_errors[wrong] = 0; // Once it has been corrected, the only voter's clock counts again
    s_keep_time (1000, 0);
    s_errors[wrong] = S_HOUR;
    s_move_time (S_HOUR);
}

TEST (two_wrong_clocks_of_five_are_not_followed_as_two_of_three)
{
    s_grid.config.voters_max = 5;
    grid_begin (&s_grid, 5);
    s_keep_time (1000, 0);
    s_errors[0] = s_errors[1] = S_HOUR;
    s_keep_time (7000, 0);
    s_drain (2, 0);
    s_drain (3, 0);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 3);
    s_keep_time (20000, 0);

    s_errors[4] = S_HOUR; // They were right after all
    s_move_time (S_HOUR);
}

TEST (new_voters_outvote_a_founder_with_a_wrong_clock)
{
    grid_begin (&s_grid, 1);
    s_errors[0] = S_HOUR;
    s_add (0, S_HOUR);
    s_keep_time (1000, S_HOUR);
    s_add (0, 0);
    s_move_time (0);
}
