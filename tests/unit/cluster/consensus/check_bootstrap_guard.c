//  check_bootstrap_guard: nodes with empty disks bootstrap a cluster only if no seed can have data.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;
static uint32_t s_hosts;

static void
s_setup (void)
{
    grid_init (&s_grid, 7);
    s_grid.disks = true;
    s_grid.config.found_at_once = false;
    s_grid.config.expect = 2;
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static cluster_t *
s_node (unsigned node)
{
    return s_grid.nodes[node].cluster;
}

//  Starts a node with three seeds, whose addresses end with `suffix`.
static void
s_start (const char *suffix)
{
    unsigned node = grid_start (&s_grid, false);
    for (unsigned seed = 0; seed < 3; seed++) {
        char endpoint[CLUSTER_ENDPOINT_MAX];
        snprintf (endpoint, sizeof endpoint, "tcp://10.0.0.%u%s:7000", seed, suffix);
        cluster_add_seed (s_node (node), endpoint);
    }
}

static void
s_assert_all_wait (void)
{
    grid_run (&s_grid, 60000);
    for (unsigned node = 0; node < s_grid.count; node++)
        ck_assert_int_eq (cluster_state (s_node (node)), CLUSTER_MEETING);
}

static void
s_assert_one_cluster (void)
{
    grid_until (&s_grid, 20000, grid_healthy);
    for (unsigned node = 0; node < s_grid.count; node++)
        ck_assert_uint_eq (cluster_view (s_node (node))->members_count, s_grid.count);
}

static unsigned
s_init (unsigned node)
{
    unsigned status;
    const char *text;
    const bytes_t word = bytes_str ("init");
    uint64_t number = cluster_admin (s_node (node), &word, 1, s_grid.now);
    ck_assert (cluster_answer (s_node (node), number, &status, &text, s_grid.now));
    s_grid.nodes[node].next = s_grid.now;
    return status;
}

TEST_CASE ("seeds", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

//  In the second round, the seeds are spelled differently from the addresses that the nodes advertise.
TEST_LOOP (a_majority_waits_for_the_last_seed, 0, 2)
{
    const char *suffix = _i ? ".alias" : "";
    char text[200], expected[200];
    s_start (suffix);
    s_start (suffix);

    s_assert_all_wait ();
    cluster_describe_seeds (s_node (0), text, sizeof text);
    snprintf (expected, sizeof expected, "tcp://10.0.0.2%s:7000 has not answered", suffix);
    ck_assert_str_eq (text, expected);

    s_start (suffix);
    s_assert_one_cluster ();
}

TEST (another_new_node_does_not_stand_in_for_a_seed)
{
    for (unsigned node = 0; node < 4; node++)
        s_start (".alias");
    s_grid.nodes[2].cut = true;

    s_assert_all_wait ();
}

static uint32_t
s_count_hosts (void *, const char *)
{
    return s_hosts;
}

TEST (every_machine_behind_a_name_must_answer)
{
    s_hosts = 2;
    for (unsigned node = 0; node < 3; node++) {
        s_start (".alias");
        s_node (node)->port.count_hosts = s_count_hosts;
    }
    s_assert_all_wait ();

    s_hosts = 1;
    s_assert_one_cluster ();
}

TEST (nodes_without_persistence_need_only_the_expected_number)
{
    s_grid.disks = false;
    s_start ("");
    s_start ("");

    s_assert_one_cluster ();
}

TEST_LOOP (one_node_that_has_lost_its_data_holds_back_the_others, 0, 3)
{
    for (int node = 0; node < 3; node++) {
        s_grid.config.has_joined = node == _i;
        s_start ("");
    }
    s_assert_all_wait ();

    ck_assert_uint_eq (s_init (0), ZGRID_OK);
    s_assert_one_cluster ();
}

TEST_LOOP (no_setting_lets_a_node_that_has_lost_its_data_start_over, 0, 2)
{
    s_grid.config.has_joined = true;
    s_grid.config.expect = 0;
    s_grid.config.bootstrap = _i;
    grid_start (&s_grid, false);
    s_assert_all_wait ();

    ck_assert_uint_eq (s_init (0), ZGRID_OK);
    s_assert_one_cluster ();
}

TEST (a_node_that_has_lost_its_data_joins_a_running_cluster)
{
    s_grid.config.expect = 0;
    s_grid.config.bootstrap = true;
    s_start ("");
    s_grid.config.has_joined = true;
    s_start ("");

    s_assert_one_cluster ();
}

TEST_CASE ("init", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (init_on_one_node_or_both_makes_one_cluster, 1, 3)
{
    s_start ("");
    s_start ("");
    s_assert_all_wait ();

    for (int node = 0; node < _i; node++)
        ck_assert_uint_eq (s_init ((unsigned) node), ZGRID_OK);

    s_assert_one_cluster ();
    ck_assert_uint_eq (s_init (0), ZGRID_EXISTS);
}

TEST (init_takes_the_waiting_nodes_along_so_that_the_first_write_has_two_replicas)
{
    s_grid.config.copies = 3;
    s_grid.config.has_joined = true;
    for (unsigned node = 0; node < 3; node++)
        s_start ("");
    s_assert_all_wait ();

    ck_assert_uint_eq (s_init (1), ZGRID_OK);
    for (unsigned step = 0; step < 2000 && !cluster_view (s_node (1)); step++)
        grid_run (&s_grid, 5);

    ck_assert_uint_eq (cluster_view (s_node (1))->members_count, 3);
    ck_assert_uint_eq (view_floor (cluster_view (s_node (1))), 2);
}

TEST_LOOP (init_is_rejected_by_a_witness_and_by_a_node_that_may_only_join, 0, 2)
{
    s_grid.config.self.witness = _i == 0;
    s_grid.config.join_only = _i == 1;
    s_start ("");

    ck_assert_uint_eq (s_init (0), ZGRID_MISMATCH);
    s_assert_all_wait ();
}

TEST (init_is_rejected_beside_a_member_that_has_data)
{
    for (unsigned node = 0; node < 3; node++)
        s_start ("");
    s_assert_one_cluster ();
    for (unsigned node = 0; node < 3; node++)
        grid_kill (&s_grid, node);
    grid_return (&s_grid, 0);
    unsigned empty = grid_restart (&s_grid, 1, true);
    grid_run (&s_grid, 2000);

    ck_assert_uint_eq (s_init (0), ZGRID_EXISTS);
    ck_assert_uint_eq (s_init (empty), ZGRID_EXISTS);
}
