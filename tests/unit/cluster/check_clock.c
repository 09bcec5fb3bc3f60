//  check_clock: members go by the median of the voters' wall clocks, and know when their own is wrong.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/grid.h"
#include "lib/test.h"

#define S_HOUR 3600000

static grid_t s_grid;
static int64_t s_errors[5];

static void
s_setup (void)
{
    grid_init (&s_grid, 3);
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
    for (unsigned node = 0; node < 5; node++) // Releases that do not tell theirs: nobody can say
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
