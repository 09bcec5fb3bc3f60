//  check_isolation: when a member counts as isolated (lease.h), under the timing of each profile.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/grid.h"
#include "lib/test.h"

#define S_STEP_MS 20

static const struct {
    uint64_t lease, detection;
} s_profiles[] = { { 500, 300 }, { 1000, 1000 }, { 5000, 5000 } };
#define S_PROFILES (sizeof s_profiles / sizeof *s_profiles)

static grid_t s_grid;

static void
s_start (size_t profile, unsigned members)
{
    grid_init (&s_grid, 7);
    s_grid.config.timing.lease = s_profiles[profile].lease;
    s_grid.config.timing.detection = s_profiles[profile].detection;
    s_grid.config.expect = members;
    for (unsigned node = 0; node < members; node++)
        grid_start (&s_grid, node > 0);
    grid_until (&s_grid, 120000, grid_healthy);
}

static void
s_tear_down (void)
{
    grid_clear (&s_grid);
}

static unsigned
s_count_isolated (void)
{
    unsigned count = 0;
    for (unsigned node = 0; node < s_grid.count; node++)
        count += s_grid.nodes[node].cluster && lease_is_isolated (&s_grid.nodes[node].lease, s_grid.now);
    return count;
}

static void
s_run_without_isolation (uint64_t milliseconds)
{
    for (uint64_t until = s_grid.now + milliseconds; s_grid.now < until;) {
        grid_run (&s_grid, S_STEP_MS);
        ck_assert_uint_eq (s_count_isolated (), 0);
    }
}

static bool
s_is_nobody_isolated (grid_t *grid)
{
    (void) grid;
    return s_count_isolated () == 0;
}

TEST_CASE ("isolation", .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (the_death_of_any_one_member_isolates_nobody, 0, 4 * S_PROFILES)
{
    s_start (_i / 4, 4);
    grid_kill (&s_grid, _i % 4);
    s_run_without_isolation (20 * s_grid.config.timing.lease + 5000);
}

TEST_LOOP (a_member_is_isolated_while_it_is_cut_off, 0, 2 * S_PROFILES)
{
    s_start (_i / 2, 3);
    uint64_t lease = s_grid.config.timing.lease;
    uint64_t grace = 2 * lease > LEASE_ISOLATION_MS ? 2 * lease : LEASE_ISOLATION_MS;
    grid_node_t *node = &s_grid.nodes[(grid_coordinator (&s_grid) + _i % 2) % 3];
    node->cut = true;
    s_run_without_isolation (grace);
    grid_run (&s_grid, lease_isolation_wait (&node->lease, s_grid.now));
    ck_assert (lease_is_isolated (&node->lease, s_grid.now));
    ck_assert_uint_eq (s_count_isolated (), 1);
    node->cut = false;
    grid_until (&s_grid, 4 * lease, s_is_nobody_isolated);
}

TEST (a_standalone_node_is_never_isolated)
{
    s_start (1, 1);
    s_run_without_isolation (10000);
    ck_assert_uint_eq (lease_isolation_wait (&s_grid.nodes[0].lease, s_grid.now), UINT64_MAX);
}
