//  check_replica_floor: when the cluster's min_sync rises and falls, and what a partition below it gets.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/consensus/replica_floor.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;

static void
s_set_up (void)
{
    grid_init (&s_grid, 7);
    s_grid.config.copies = 3;
}

static void
s_tear_down (void)
{
    grid_clear (&s_grid);
}

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

static uint32_t
s_floor (void)
{
    return view_floor (grid_view (&s_grid));
}

static void
s_order (const char *words)
{
    ck_assert_uint_eq (grid_admin (&s_grid, grid_coordinator (&s_grid), words, nullptr), ZGRID_OK);
}

static void
s_settle (void)
{
    grid_run (&s_grid, 1000);
    grid_until (&s_grid, 20000, grid_healthy);
}

TEST_LOOP (a_new_cluster_has_a_floor_with_three_replicas_on_three_members, 0, 4)
{
    s_grid.config.copies = _i & 1 ? 3 : 2;
    grid_begin (&s_grid, _i & 2 ? 3 : 2);
    ck_assert_uint_eq (s_floor (), _i == 3 ? 2 : 1);
}

TEST (it_rises_only_when_the_third_replicas_are_in_sync)
{
    grid_begin (&s_grid, 2);
    s_grid.idle_storage = true;
    grid_start (&s_grid, true);
    grid_run (&s_grid, 3000);
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 3);
    ck_assert_uint_eq (s_floor (), 1);
    s_grid.idle_storage = false;
    s_settle ();
    ck_assert_uint_eq (s_floor (), 2);
}

TEST (a_failure_does_not_lower_it_even_when_the_member_is_forgotten)
{
    s_grid.config.voters_max = 1;
    unsigned coordinator = grid_begin (&s_grid, 3);
    grid_kill (&s_grid, (coordinator + 1) % 3);
    grid_kill (&s_grid, (coordinator + 2) % 3);
    grid_run (&s_grid, s_grid.config.timing.forget + 10000);
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 1);
    ck_assert_uint_eq (s_floor (), 2);
}

TEST_LOOP (a_drain_lowers_it_only_if_fewer_than_three_members_stay, 3, 5)
{
    char words[20];
    unsigned coordinator = grid_begin (&s_grid, (unsigned) _i);
    snprintf (words, sizeof words, "drain n%u", (coordinator + 1) % 3);
    s_order (words);
    grid_run (&s_grid, 10000);
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, (unsigned) _i - 1);
    ck_assert_uint_eq (s_floor (), _i == 3 ? 1 : 2);
}

TEST (it_follows_the_replication_factor_unless_the_operator_has_lowered_it)
{
    grid_begin (&s_grid, 3);
    s_order ("set copies 2");
    ck_assert_uint_eq (s_floor (), 1);
    s_settle ();
    s_order ("set copies 3");
    s_settle ();
    ck_assert_uint_eq (s_floor (), 2);
    s_order ("set min_sync 1");
    s_order ("set copies 3");
    s_settle ();
    ck_assert_uint_eq (s_floor (), 1);
    s_order ("set min_sync 2");
    ck_assert_uint_eq (s_floor (), 2);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "set min_sync 3", nullptr), ZGRID_MALFORMED);
}

TEST (a_forced_quorum_lowers_it)
{
    grid_begin (&s_grid, 3);
    grid_kill (&s_grid, 1);
    grid_kill (&s_grid, 2);
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (s_floor (), 2);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "refound accept-data-loss", nullptr), ZGRID_OK);
    grid_run (&s_grid, 3000);
    ck_assert_uint_eq (s_floor (), 1);
}

TEST (an_upgrade_leaves_it_until_the_operator_sets_the_replication_factor)
{
    s_grid.disks = true;
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_begin (&s_grid, 3);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "set min_sync 2", nullptr), ZGRID_MISMATCH);
    s_grid.config.level = VIEW_LEVEL;
    for (unsigned node = 0; node < 3; node++) {
        grid_kill (&s_grid, node);
        grid_return (&s_grid, node);
        s_settle ();
    }
    s_order ("upgrade finish");
    s_settle ();
    ck_assert_uint_eq (s_floor (), 1);
    s_order ("set copies 3");
    ck_assert_uint_eq (s_floor (), 2);
}

TEST_LOOP (a_standalone_node_gets_the_defaults_when_it_becomes_a_member, 0, 2)
{
    view_t *view = view_new (1);
    ck_assert_ptr_nonnull (view);
    replica_floor_bootstrap (&(cluster_config_t) { .before = view, .is_standalone = _i, .copies = 3 }, view);
    ck_assert_uint_eq (view->copies, _i ? 1 : 3);
    ck_assert_uint_eq (view->floor_wanted, _i ? 0 : 2);
    ck_assert_uint_eq (view_floor (view), 1);
    view_destroy (&view);
}

TEST (only_partitions_below_it_are_rebuilt_before_their_members_return)
{
    s_grid.disks = true;
    s_grid.config.voters_max = 5;
    s_grid.config.return_wait = 60000;
    grid_begin (&s_grid, 5);
    const part_t first = grid_view (&s_grid)->parts[0];
    grid_kill (&s_grid, grid_number (&s_grid, first.reps[0]));
    grid_kill (&s_grid, grid_number (&s_grid, first.reps[1]));
    grid_run (&s_grid, 10000);
    const view_t *view = grid_view (&s_grid);
    ck_assert_uint_eq (view_live (view, &view->parts[0]), 2);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        ck_assert_uint_ge (view_live (view, &view->parts[partition]), 2);
}
