//  check_master_role: an operator can move the master's role, and balancing avoids moving it.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/placement/master_role.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;
static const char *s_text;

static void
s_setup (void)
{
    grid_init (&s_grid, 11);
    s_grid.disks = true;
    s_grid.config.partitions = 1;
    s_grid.config.copies = 3;
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static void
s_begin (void)
{
    grid_begin (&s_grid, 3);
    grid_run (&s_grid, 3000);
}

static const part_t *
s_part (void)
{
    const view_t *view = grid_view (&s_grid);
    return &view->parts[master_role_partition (view)];
}

static unsigned
s_master (void)
{
    return grid_number (&s_grid, s_part ()->primary);
}

static unsigned
s_move_to (unsigned asked, unsigned heir)
{
    char words[32];
    snprintf (words, sizeof words, "failover n%u", heir);
    return grid_admin (&s_grid, asked, words, &s_text);
}

TEST_CASE ("master_role", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (any_member_moves_the_role_and_balancing_leaves_it, 0, 2)
{
    s_grid.config.partitions = _i ? 30 : 1;
    s_begin ();
    unsigned visited = 0;
    for (unsigned asked = 0; asked < 3; asked++) {
        unsigned former = s_master ();
        ck_assert_uint_eq (grid_admin (&s_grid, asked, "failover", &s_text), ZGRID_OK);
        unsigned master = s_master ();
        ck_assert_uint_ne (master, former);
        grid_run (&s_grid, 5000);
        ck_assert_uint_eq (s_master (), master);
        ck_assert_uint_eq (s_part ()->reps_count, 3);
        visited |= 1u << master;
    }
    ck_assert_uint_eq (visited, 7);
    ck_assert_int_eq (s_part ()->pinned, _i);
}

static void
s_assert_master_stays (unsigned master)
{
    for (unsigned step = 0; step < 200; step++) {
        grid_run (&s_grid, 50);
        ck_assert_uint_eq (s_master (), master);
    }
    ck_assert (grid_healthy (&s_grid));
    const view_t *view = grid_view (&s_grid);
    unsigned primaries[GRID_MAX] = { 0 };
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        primaries[grid_number (&s_grid, view->parts[partition].primary)]++;
    for (unsigned member = 0; member < s_grid.count; member++)
        ck_assert_uint_ge (primaries[member], view->partitions / s_grid.count);
}

TEST_LOOP (members_that_join_do_not_take_the_role, 2, 4)
{
    s_grid.config.partitions = 61;
    s_grid.config.copies = (uint8_t) _i;
    s_begin ();
    unsigned master = s_master ();
    while (s_grid.count < 7) {
        grid_start (&s_grid, true);
        s_assert_master_stays (master);
    }
}

//  Each member restarts in turn, so this covers both a replica and the former master.
TEST_LOOP (members_that_return_do_not_take_the_role, 2, 4)
{
    s_grid.config.partitions = 61;
    s_grid.config.copies = (uint8_t) _i;
    s_grid.config.return_wait = 60000;
    s_begin ();
    for (unsigned member = 0; member < 3; member++) {
        grid_kill (&s_grid, member);
        grid_run (&s_grid, 5000);
        unsigned master = s_master ();
        ck_assert_uint_ne (master, member);
        grid_return (&s_grid, member);
        s_assert_master_stays (master);
    }
}

TEST (a_heavier_member_gets_the_role_back_only_after_unpin)
{
    grid_begin (&s_grid, 2);
    s_grid.config.self.weight = 500;
    unsigned heavy = grid_start (&s_grid, true);
    grid_run (&s_grid, 10000);
    ck_assert_uint_eq (s_master (), heavy);
    ck_assert_uint_eq (s_move_to (0, 1), ZGRID_OK);
    ck_assert_str_eq (s_text, "n1 is the master");
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (s_master (), 1);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "unpin 0", &s_text), ZGRID_OK);
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (s_master (), heavy);
}

TEST (only_a_running_member_with_the_data_can_take_over)
{
    s_grid.config.copies = 2;
    s_grid.config.return_wait = 60000;
    s_begin ();
    unsigned master = s_master (), replica = (master + 1) % 3, empty = (master + 2) % 3;
    if (!part_has (s_part (), grid_id (&s_grid, replica))) {
        empty = replica;
        replica = (master + 2) % 3;
    }
    ck_assert_uint_eq (s_move_to (master, empty), ZGRID_MISMATCH);
    ck_assert_uint_eq (s_move_to (master, 9), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_move_to (empty, master), ZGRID_OK);
    grid_kill (&s_grid, replica);
    grid_run (&s_grid, 3000);
    ck_assert_uint_eq (grid_admin (&s_grid, empty, "failover", &s_text), ZGRID_UNAVAILABLE);
    ck_assert_uint_eq (s_master (), master);
}

//  Either replica may be the one that is next in turn, and either running member may be asked.
TEST_LOOP (a_replica_that_has_just_died_is_passed_over, 0, 4)
{
    s_begin ();
    unsigned master = s_master (), dead = (master + 1 + _i % 2) % 3, healthy = 3 - master - dead;
    grid_kill (&s_grid, dead);
    unsigned status = grid_admin (&s_grid, _i < 2 ? master : healthy, "failover", &s_text);
    ck_assert_msg (status == ZGRID_OK, "%s", s_text);
    ck_assert_uint_eq (s_master (), healthy);
}

TEST_LOOP (a_named_replica_that_has_just_died_is_rejected, 1, 3)
{
    s_begin ();
    unsigned master = s_master (), dead = (master + (unsigned) _i) % 3;
    grid_kill (&s_grid, dead);
    ck_assert_uint_eq (s_move_to (master, dead), ZGRID_MISMATCH);
    ck_assert_uint_eq (s_master (), master);
}

TEST (a_second_failover_is_rejected_while_the_first_is_in_progress)
{
    s_begin ();
    s_grid.idle_storage = true;
    const bytes_t word = bytes_str ("failover");
    ck_assert (cluster_admin (s_grid.nodes[0].cluster, &word, 1, s_grid.now));
    grid_run (&s_grid, 500);
    ck_assert_uint_eq (grid_admin (&s_grid, 1, "failover", &s_text), ZGRID_EXISTS);
}
