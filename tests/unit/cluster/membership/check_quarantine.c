//  check_quarantine: how the coordinator decides which member is at fault, and what becomes of a removed
//  replica.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/grid.h"
#include "lib/test.h"

static grid_t s_grid;
static unsigned s_leader, s_one, s_other; // The coordinator at the start, and the two other members

static void
s_set_up (void)
{
    grid_init (&s_grid, 7);
    s_leader = grid_begin (&s_grid, 3);
    s_one = (s_leader + 1) % 3;
    s_other = (s_leader + 2) % 3;
}

static void
s_tear_down (void)
{
    grid_clear (&s_grid);
}

static const member_t *
s_member (unsigned node)
{
    return view_member (grid_view (&s_grid), grid_id (&s_grid, node));
}

static void
s_assert_nobody_is_suspected (void)
{
    for (unsigned node = 0; node < 3; node++)
        ck_assert_uint_eq (cluster_stats (s_grid.nodes[node].cluster)->suspects, 0);
}

typedef struct {
    unsigned from, to;
} s_link_t;

static void
s_report_for (uint64_t milliseconds, link_kind_t kind, const s_link_t *links, size_t count)
{
    for (uint64_t passed = 0; passed < milliseconds; passed += 100) {
        for (size_t at = 0; at < count; at++)
            cluster_request (s_grid.nodes[links[at].from].cluster, PEER_LINK_DOWN, 0, kind,
                             grid_id (&s_grid, links[at].to), s_grid.now);
        grid_run (&s_grid, 100);
    }
}

//  A partition of that primary.
static uint32_t
s_partition_of (unsigned node)
{
    uint32_t partition = 0;
    while (grid_view (&s_grid)->parts[partition].primary != grid_id (&s_grid, node))
        partition++;
    return partition;
}

static part_t
s_row (uint32_t partition)
{
    return grid_view (&s_grid)->parts[partition];
}

static void
s_request (unsigned from, peer_type_t what, uint32_t partition, node_id_t node)
{
    cluster_request (s_grid.nodes[from].cluster, what, partition, s_row (partition).epoch, node, s_grid.now);
    grid_run (&s_grid, 200);
}

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_backup_is_removed_if_it_declines_but_not_on_the_word_of_its_primary)
{
    s_grid.idle_storage = true;
    uint32_t partition = s_partition_of (s_one);
    part_t row = s_row (partition);
    node_id_t backup = row.reps[row.reps[0] == row.primary];
    s_request (s_one, PEER_RECONF, partition, backup);
    ck_assert_uint_eq (s_row (partition).reps_count, 2);
    s_request (s_one, PEER_DROP_REPLICA, partition, backup);
    ck_assert_uint_eq (s_row (partition).reps_count, 1);
    ck_assert (!s_row (partition).electable);
}

TEST (one_failed_link_convicts_nobody)
{
    const s_link_t links[] = { { s_one, s_other }, { s_other, s_one } };
    s_report_for (5000, LINK_REPLICATION, links, 2);
    s_assert_nobody_is_suspected ();
    for (unsigned node = 0; node < 3; node++)
        ck_assert_uint_eq (s_grid.nodes[node].events[EVENT_COORDINATOR], node == s_leader);
}

TEST (nobody_is_convicted_when_all_links_fail)
{
    const s_link_t links[] = { { 0, 1 }, { 1, 2 }, { 2, 0 } };
    s_report_for (5000, LINK_REPLICATION, links, 3);
    s_assert_nobody_is_suspected ();
}

TEST (a_member_that_accuses_everyone_is_quarantined_until_its_links_work)
{
    const s_link_t links[] = { { s_one, s_leader }, { s_one, s_other } };
    s_report_for (20000, LINK_REPLICATION, links, 2);
    ck_assert_uint_eq (s_member (s_one)->status, MEMBER_SUSPECT);
    ck_assert_uint_eq (s_member (s_one)->quarantined, LINK_REPLICATION);
    ck_assert_uint_eq (s_grid.nodes[s_leader].events[EVENT_MEMBER_QUARANTINED], 1);
    for (uint32_t partition = 0; partition < grid_view (&s_grid)->partitions; partition++)
        ck_assert_uint_ne (s_row (partition).primary, grid_id (&s_grid, s_one));
    grid_until (&s_grid, 10000, grid_healthy);
    ck_assert_uint_eq (s_member (s_one)->quarantined, LINK_NONE);
}

TEST (failed_requests_count_against_their_receiver_only)
{
    const s_link_t outgoing[] = { { s_one, s_leader }, { s_one, s_other } };
    s_report_for (3000, LINK_REQUESTS, outgoing, 2);
    s_assert_nobody_is_suspected ();
    grid_run (&s_grid, 2000);
    const s_link_t incoming[] = { { s_leader, s_one }, { s_other, s_one } };
    s_report_for (1000, LINK_REQUESTS, incoming, 2);
    ck_assert_uint_eq (s_member (s_one)->quarantined, LINK_REQUESTS);

    //  It still acknowledges the log, so no primary asks to remove it.
    s_report_for (5000, LINK_REQUESTS, incoming, 2);
    ck_assert_uint_eq (view_health (grid_view (&s_grid)).under_replicated, 0);
    ck_assert_uint_eq (view_health (grid_view (&s_grid)).moving, 0);
}

TEST (failures_from_the_time_of_a_cut_do_not_count_after_it)
{
    const s_link_t links[] = { { s_one, s_leader }, { s_one, s_other } };
    s_grid.nodes[s_one].cut = true;
    grid_run (&s_grid, 4000);
    ck_assert_uint_eq (s_member (s_one)->status, MEMBER_SUSPECT);
    s_grid.nodes[s_one].cut = false;
    for (int step = 0; step < 50 && s_member (s_one)->status == MEMBER_SUSPECT; step++)
        s_report_for (100, LINK_REPLICATION, links, 2);
    s_report_for (100, LINK_REPLICATION, links, 2);
    grid_run (&s_grid, 3000);
    ck_assert_uint_eq (s_member (s_one)->status, MEMBER_UP);
    ck_assert_uint_eq (s_grid.nodes[s_leader].events[EVENT_MEMBER_QUARANTINED], 0);

    s_report_for (1000, LINK_REPLICATION, links, 2);
    ck_assert_uint_eq (s_member (s_one)->quarantined, LINK_REPLICATION);
}

TEST (a_sick_coordinator_resigns_and_is_quarantined)
{
    const s_link_t links[] = { { s_one, s_leader }, { s_other, s_leader } };
    s_report_for (4000, LINK_REPLICATION, links, 2);
    ck_assert_uint_ne (grid_coordinator (&s_grid), s_leader);
    ck_assert_uint_eq (s_member (s_leader)->quarantined, LINK_REPLICATION);
}

TEST (the_holder_of_an_only_replica_is_not_quarantined)
{
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "set copies 1", &text), 0);
    grid_run (&s_grid, 5000);
    const s_link_t links[] = { { s_one, s_leader }, { s_one, s_other } };
    s_report_for (3000, LINK_REPLICATION, links, 2);
    s_assert_nobody_is_suspected ();
}

static bool
s_cut_leader_from_one (const grid_t *grid, unsigned from, unsigned to)
{
    (void) grid;
    return (from == s_leader && to == s_one) || (from == s_one && to == s_leader);
}

TEST (a_coordinator_that_alone_misses_a_member_makes_way_for_one_that_hears_both)
{
    s_grid.cut = s_cut_leader_from_one;
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (grid_coordinator (&s_grid), s_other);
    s_assert_nobody_is_suspected ();
}

TEST (a_standby_is_electable_until_the_primary_commits_alone)
{
    s_grid.idle_storage = true;
    uint32_t partition = s_partition_of (s_one);
    grid_kill (&s_grid, s_one);
    grid_run (&s_grid, 1800);
    ck_assert_uint_eq (s_row (partition).standby, grid_id (&s_grid, s_one));
    ck_assert (s_row (partition).electable);
    s_request (grid_number (&s_grid, s_row (partition).primary), PEER_COMMIT_ALONE, partition,
               grid_id (&s_grid, s_one));
    ck_assert_uint_eq (s_row (partition).standby, grid_id (&s_grid, s_one));
    ck_assert (!s_row (partition).electable);
    s_grid.idle_storage = false;
    grid_run (&s_grid, 1000);
    ck_assert_uint_eq (s_row (partition).reps_count, 2);
    ck_assert_uint_eq (s_row (partition).standby, 0);
}
