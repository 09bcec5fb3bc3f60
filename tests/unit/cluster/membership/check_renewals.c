//  check_renewals: how long a failover waits, in virtual time.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "lib/grid.h"
#include "lib/test.h"

static grid_t s_grid;
static node_id_t s_victim;

static bool
s_has_failed_over (grid_t *grid)
{
    const view_t *view = grid_view (grid);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].primary == s_victim)
            return false;
    return true;
}

//  Kills one of three members, and returns the milliseconds until it is no longer a primary.
static uint64_t
s_failover_time (int victim, bool refuses_connections)
{
    grid_init (&s_grid, (uint64_t) victim + 1);
    s_grid.config.timing.lease = s_grid.config.timing.detection = 1000;
    unsigned node = (grid_begin (&s_grid, 3) + (unsigned) victim) % 3;
    grid_run (&s_grid, 3000);
    s_victim = grid_id (&s_grid, node);
    grid_kill (&s_grid, node);
    grid_run (&s_grid, 10);
    for (unsigned other = 0; other < 3 && refuses_connections; other++)
        if (other != node)
            cluster_unreachable (s_grid.nodes[other].cluster, s_victim, s_grid.now);
    uint64_t took = 10 + grid_until (&s_grid, 5000, s_has_failed_over);
    grid_clear (&s_grid);
    return took;
}

TEST_CASE ("renewals", .timeout = TEST_TIMEOUT);

TEST_LOOP (a_killed_member_is_replaced_after_its_read_lease, 0, 3)
{
    uint64_t took = s_failover_time (_i, true);
    ck_assert_uint_gt (took, 250);
    ck_assert_uint_lt (took, 500);
}

TEST_LOOP (a_silent_member_is_replaced_as_soon_as_it_is_suspected, 0, 3)
{
    uint64_t took = s_failover_time (_i, false);
    ck_assert_uint_gt (took, 875);
    ck_assert_uint_lt (took, 1100);
}

//  The voter had accepted a change of voters, which the next coordinator has replaced with the old set.
TEST (a_voter_renews_leases_after_its_change_of_voters_was_abandoned)
{
    grid_init (&s_grid, 1);
    unsigned leader = grid_begin (&s_grid, 3), voter = (leader + 1) % 3;
    cluster_t *cluster = s_grid.nodes[leader].cluster;
    heartbeat_on_hb_ack (cluster, grid_id (&s_grid, voter),
                         PEER_MESSAGE (HB_ACK, .sent_at = cluster->heartbeat_tag | cluster->sent_at,
                                       .cfg = grid_view (&s_grid)->cfg + 1));
    grid_kill (&s_grid, (leader + 2) % 3);
    grid_run (&s_grid, 1500);
    ck_assert (grid_leased (&s_grid, leader));
    grid_clear (&s_grid);
}
