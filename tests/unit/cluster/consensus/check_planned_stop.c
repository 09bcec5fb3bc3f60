//  check_planned_stop: a member with persistence hands over its work, and catches up when it returns.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/grid.h"
#include "lib/test.h"

static grid_t s_grid;
static unsigned s_member, s_coordinator;

static void
s_setup (void)
{
    grid_init (&s_grid, 7);
    s_grid.disks = true;
    s_grid.config.partitions = 90;
    s_grid.config.return_wait = 60000;
    s_coordinator = grid_begin (&s_grid, 3);
    grid_run (&s_grid, 3000);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static cluster_stop_t
s_work (void)
{
    return cluster_stop_work (s_grid.nodes[s_member].cluster);
}

static bool
s_is_done (grid_t *grid)
{
    (void) grid;
    return s_work ().is_done;
}

static bool
s_has_caught_up (grid_t *grid)
{
    return cluster_has_caught_up (grid->nodes[s_member].cluster);
}

static void
s_begin_stop (unsigned node)
{
    s_member = node;
    cluster_stop (s_grid.nodes[node].cluster, s_grid.now);
}

static unsigned
s_replicas (unsigned node)
{
    const view_t *view = grid_view (&s_grid);
    unsigned count = 0;
    for (uint32_t at = 0; at < view->partitions; at++)
        count += part_has (&view->parts[at], grid_id (&s_grid, node));
    return count;
}

static void
s_stop (unsigned node)
{
    s_begin_stop (node);
    grid_until (&s_grid, 400, s_is_done);
    ck_assert (s_work ().is_handed_over);
    ck_assert_uint_eq (s_replicas (node), 0);
    ck_assert_uint_ne (grid_coordinator (&s_grid), node);
    grid_kill (&s_grid, node);
}

TEST_CASE ("planned_stop", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_member_hands_over_everything_and_gets_its_replicas_back, 0, 3)
{
    unsigned node = (s_coordinator + (unsigned) _i) % 3, other = (node + 1) % 3;
    s_stop (node);
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (s_replicas (other), 60); // Nothing is copied in the meantime
    ck_assert (view_is_voter (grid_view (&s_grid), grid_id (&s_grid, node)));
    s_grid.idle_storage = true;
    grid_return (&s_grid, node);
    grid_run (&s_grid, 2000);
    ck_assert (!s_has_caught_up (&s_grid));
    s_grid.idle_storage = false;
    grid_until (&s_grid, 5000, s_has_caught_up);
    ck_assert_uint_eq (s_replicas (node), 60);
    ck_assert (!view_member (grid_view (&s_grid), grid_id (&s_grid, node))->stopping);
}

TEST_LOOP (the_only_current_replica_serves_until_another_has_caught_up, 1, 3)
{
    unsigned first = s_coordinator, second = (first + (unsigned) _i) % 3;
    s_stop (first);
    grid_run (&s_grid, 2000);
    s_grid.idle_storage = true;
    grid_return (&s_grid, first);
    grid_run (&s_grid, 1000);
    s_begin_stop (second);
    grid_run (&s_grid, 5000);
    ck_assert (!s_work ().is_done);
    ck_assert_uint_eq (s_work ().only_replicas, 30);
    s_grid.idle_storage = false;
    grid_until (&s_grid, 10000, s_is_done);
    ck_assert_uint_eq (s_replicas (second), 0);
}

TEST (a_replacement_with_an_empty_disk_needs_its_replicas_and_its_vote)
{
    unsigned lost = 2;
    s_stop (lost);
    grid_run (&s_grid, 1000);
    s_member = grid_restart (&s_grid, lost, true);
    grid_until (&s_grid, 120000, s_has_caught_up);
    ck_assert_uint_eq (view_health (grid_view (&s_grid)).under_replicated, 0);
    ck_assert (view_is_voter (grid_view (&s_grid), grid_id (&s_grid, s_member)));
}

TEST (stopping_all_members_changes_nothing)
{
    uint64_t version = grid_view (&s_grid)->version;
    for (unsigned node = 0; node < 3; node++) {
        s_begin_stop (node);
        grid_run (&s_grid, 10);
    }
    for (s_member = 0; s_member < 3; s_member++)
        ck_assert (s_work ().is_done && !s_work ().is_handed_over);
    grid_run (&s_grid, 1000);
    ck_assert_uint_eq (grid_view (&s_grid)->version, version);
}

TEST (nobody_waits_for_a_member_that_was_stopped)
{
    s_stop (s_coordinator);
    grid_run (&s_grid, 2000);
    s_begin_stop ((s_coordinator + 1) % 3);
    ck_assert (s_work ().is_done && !cluster_stop_breaks_quorum (s_grid.nodes[s_member].cluster));
}

static bool
s_breaks_quorum (void)
{
    return cluster_stop_breaks_quorum (s_grid.nodes[s_member].cluster);
}

static bool
s_may_exit (grid_t *grid)
{
    return s_is_done (grid) && !s_breaks_quorum ();
}

//  Each of the three may be the coordinator, and the failure may be old or not noticed yet.
TEST_LOOP (a_member_keeps_the_quorum_until_the_failed_voter_is_back, 0, 6)
{
    unsigned failed = (s_coordinator + (unsigned) _i) % 3, staying = (failed + 2) % 3;
    grid_kill (&s_grid, failed);
    grid_run (&s_grid, _i < 3 ? 3000 : 10);
    s_begin_stop ((failed + 1) % 3);
    for (unsigned step = 0; step < 1000; step++) {
        ck_assert (!s_may_exit (&s_grid));
        grid_run (&s_grid, 10);
    }
    ck_assert (s_breaks_quorum () && grid_leased (&s_grid, s_member) && grid_leased (&s_grid, staying));
    grid_return (&s_grid, failed);
    grid_until (&s_grid, 20000, s_may_exit);
    ck_assert (s_work ().is_handed_over);
}

TEST (an_earlier_planned_stop_does_not_excuse_a_crash)
{
    unsigned failed = s_coordinator;
    s_stop (failed);
    grid_return (&s_grid, failed);
    grid_until (&s_grid, 10000, grid_healthy);
    grid_run (&s_grid, 1000);
    grid_kill (&s_grid, failed);
    grid_run (&s_grid, 3000);
    s_begin_stop ((failed + 1) % 3);
    ck_assert (s_breaks_quorum ());
}

TEST (members_that_stop_together_do_not_wait_for_a_failed_voter)
{
    grid_kill (&s_grid, 0);
    grid_run (&s_grid, 3000);
    s_begin_stop (1);
    s_begin_stop (2);
    grid_run (&s_grid, 10);
    for (s_member = 1; s_member < 3; s_member++)
        ck_assert (s_may_exit (&s_grid));
}

TEST (a_planned_stop_that_was_cut_short_is_not_a_failure)
{
    grid_kill (&s_grid, 2);
    grid_run (&s_grid, 3000);
    s_begin_stop (0);
    grid_run (&s_grid, 100);
    grid_kill (&s_grid, 0);
    grid_run (&s_grid, 2000);
    grid_return (&s_grid, 2);
    grid_run (&s_grid, 5000);
    ck_assert (grid_leased (&s_grid, 1));
    ck_assert (!view_member (grid_view (&s_grid), grid_id (&s_grid, 0))->stopping);
    s_begin_stop (1);
    ck_assert (!s_breaks_quorum ());
}

static void
s_grow_to_five (void)
{
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "set voters 5", &text), 0);
    grid_start (&s_grid, true);
    grid_start (&s_grid, true);
    grid_run (&s_grid, 20000);
    grid_until (&s_grid, 60000, grid_healthy);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 5);
}

static unsigned
s_running_voter (unsigned stopped)
{
    const node_id_t *voters = grid_view (&s_grid)->voters;
    return grid_number (&s_grid, voters[voters[0] == grid_id (&s_grid, stopped)]);
}

//  The crash leaves three voters, and the second of them is stopped before the first has been replaced.
TEST_LOOP (five_members_keep_the_quorum_through_a_crash_and_two_stops, 0, 5)
{
    s_grow_to_five ();
    grid_kill (&s_grid, (unsigned) _i);
    grid_run (&s_grid, 8000);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 3);
    for (unsigned stops = 0, stopped = (unsigned) _i; stops < 2; stops++) {
        s_begin_stop (s_running_voter (stopped));
        grid_until (&s_grid, 20000, s_may_exit);
        grid_kill (&s_grid, stopped = s_member);
        grid_run (&s_grid, 1);
    }
    grid_run (&s_grid, 10000);
    ck_assert_uint_ne (grid_coordinator (&s_grid), GRID_MAX);
    ck_assert (grid_leased (&s_grid, grid_coordinator (&s_grid)));
}

TEST_LOOP (five_members_that_stop_in_turn_never_wait_for_the_quorum, 0, 2)
{
    s_grow_to_five ();
    for (unsigned node = 0; node < 5; node++) {
        s_begin_stop (node);
        for (unsigned step = 0; step == 0 || !s_work ().is_done; step++) {
            ck_assert (step < 1000 && !s_breaks_quorum ());
            grid_run (&s_grid, 10);
        }
        grid_kill (&s_grid, node);
        grid_run (&s_grid, _i ? 5000 : 1);
    }
}

TEST (the_wait_ends_when_the_quorum_is_lost_anyway)
{
    grid_kill (&s_grid, 0);
    grid_run (&s_grid, 3000);
    s_begin_stop (1);
    ck_assert (s_breaks_quorum ());
    s_grid.nodes[2].cut = true;
    grid_until (&s_grid, 2000, s_may_exit);
}

TEST (a_member_keeps_the_quorum_that_it_forms_with_a_quarantined_voter)
{
    grid_kill (&s_grid, (s_coordinator + 1) % 3);
    grid_run (&s_grid, 3000);
    s_begin_stop (s_coordinator);
    member_t *slow = view_member (cluster_view (s_grid.nodes[s_member].cluster),
                                  grid_id (&s_grid, (s_coordinator + 2) % 3));
    slow->status = MEMBER_SUSPECT;
    slow->quarantined = LINK_SLOW_CPU;
    ck_assert (s_breaks_quorum ());
}

TEST_CASE ("two stops", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (the_only_replica_is_not_kept_for_another_stopping_member)
{
    grid_init (&s_grid, 7);
    s_grid.disks = true;
    s_grid.config.voters_max = 5;
    s_grid.config.return_wait = 60000;
    unsigned coordinator = grid_begin (&s_grid, 5), first = (coordinator + 1) % 5,
             second = (coordinator + 2) % 5;
    grid_run (&s_grid, 3000);
    s_grid.idle_storage = true; // No handover completes
    s_begin_stop (first);
    s_begin_stop (second);
    grid_run (&s_grid, 1000);
    uint32_t partition = 0;
    while (grid_view (&s_grid)->parts[partition].primary != grid_id (&s_grid, first))
        ck_assert_uint_lt (++partition, grid_view (&s_grid)->partitions);
    const part_t part = grid_view (&s_grid)->parts[partition];
    cluster_request (s_grid.nodes[first].cluster, PEER_DROP_REPLICA, partition, part.epoch,
                     part.reps[part.reps[0] == part.primary], s_grid.now);
    grid_run (&s_grid, 3000);
    ck_assert_uint_eq (grid_view (&s_grid)->parts[partition].reps_count, 1);
    ck_assert_uint_ne (grid_view (&s_grid)->parts[partition].learner, 0);
}
