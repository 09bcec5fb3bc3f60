//  check_bootstrap: how a cluster begins and how nodes come to it.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;

static void
s_setup (void)
{
    grid_init (&s_grid, 7);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static cluster_state_t
s_state (unsigned node)
{
    return cluster_state (s_grid.nodes[node].cluster);
}

TEST_CASE ("founding", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (a_node_without_seeds_founds_a_cluster_of_one)
{
    grid_start (&s_grid, false);

    grid_run (&s_grid, 1);

    ck_assert_int_eq (s_state (0), CLUSTER_MEMBER);
    const view_t *view = cluster_view (s_grid.nodes[0].cluster);
    ck_assert_uint_eq (view->version, 1);
    ck_assert_uint_eq (view->members_count, 1);
    ck_assert (cluster_is_coordinator (s_grid.nodes[0].cluster));
    //  Alone it needs nobody's leave
    ck_assert (lease_valid (&s_grid.nodes[0].lease, 1, LEASE_FOREVER - 1));
}

TEST (seeds_alone_never_found)
{
    s_grid.config.seeds = NULL;
    grid_start (&s_grid, false);
    grid_kill (&s_grid, 0);
    grid_start (&s_grid, true);

    grid_run (&s_grid, 60000);

    ck_assert_int_eq (s_state (1), CLUSTER_MEETING);
    ck_assert_ptr_null (cluster_view (s_grid.nodes[1].cluster));
}

TEST (bootstrap_founds_even_with_seeds)
{
    s_grid.config.bootstrap = true;
    grid_start (&s_grid, true);

    grid_run (&s_grid, 1);

    ck_assert_int_eq (s_state (0), CLUSTER_MEMBER);
}

//  The first member is started again as it was the first time; the others run on.
static void
s_restart_founder (bool kill)
{
    if (!kill) {
        cluster_leave (s_grid.nodes[0].cluster, s_grid.now);
        for (unsigned tries = 0; tries < 30 && s_state (0) != CLUSTER_LEFT; tries++)
            grid_run (&s_grid, 1000);
    }
    grid_kill (&s_grid, 0);
    grid_run (&s_grid, 100);
    unsigned again = grid_restart (&s_grid, 0, false);
    grid_until (&s_grid, 15000, grid_healthy);
    ck_assert_int_eq (s_state (again), CLUSTER_MEMBER);
    ck_assert_uint_eq (cluster_view (s_grid.nodes[again].cluster)->cluster,
                       cluster_view (s_grid.nodes[1].cluster)->cluster);
    ck_assert_uint_eq (s_grid.nodes[1].events[EVENT_FOREIGN], 0);
}

TEST_LOOP (a_founder_that_comes_back_is_called_by_its_cluster, 0, 2)
{
    s_grid.config.found_at_once = false;
    grid_start (&s_grid, false);
    for (unsigned node = 1; node < 4; node++)
        grid_start (&s_grid, true);
    grid_until (&s_grid, 15000, grid_healthy);
    s_restart_founder (_i);
}

//  The last member with data has no majority, and still no empty cluster begins beside it.
TEST_LOOP (a_founder_that_comes_back_while_another_is_down_founds_none, 0, 3)
{
    s_grid.config.found_at_once = false;
    s_grid.config.bootstrap = _i > 0;
    grid_start (&s_grid, false);
    grid_start (&s_grid, true);
    grid_start (&s_grid, true);
    grid_until (&s_grid, 15000, grid_healthy);
    grid_kill (&s_grid, 1);
    if (_i != 1) // Or both at once
        grid_run (&s_grid, 3000);
    grid_kill (&s_grid, 0);
    unsigned founder = grid_restart (&s_grid, 0, false);
    grid_run (&s_grid, 20000);
    ck_assert_int_eq (s_state (founder), CLUSTER_JOINING);
    ck_assert_str_eq (cluster_foreign (s_grid.nodes[2].cluster), "");

    s_grid.config.bootstrap = false;
    unsigned other = grid_restart (&s_grid, 1, true);
    grid_run (&s_grid, 20000);
    ck_assert_int_eq (s_state (other), CLUSTER_JOINING);
    ck_assert_uint_eq (grid_admin (&s_grid, 2, "refound accept-data-loss", NULL), ZGRID_OK);
    grid_run (&s_grid, 20000);
    ck_assert_int_eq (s_state (founder), CLUSTER_MEMBER);
    ck_assert_int_eq (s_state (other), CLUSTER_MEMBER);
}

//  As the node does.
static void
s_begin_stuck_anew (void)
{
    for (unsigned node = 0; node < s_grid.count; node++)
        if (s_grid.nodes[node].cluster && s_state (node) == CLUSTER_STUCK) {
            grid_kill (&s_grid, node);
            grid_restart (&s_grid, node, true);
        }
}

//  Whoever waits for a cluster whose last member has ended waits no longer.
TEST_LOOP (the_last_member_ends_while_others_wait_for_it, 0, 2)
{
    s_grid.config.found_at_once = false;
    s_grid.config.expect = _i ? 0 : 3;
    grid_start (&s_grid, false);
    grid_start (&s_grid, true);
    grid_start (&s_grid, true);
    grid_until (&s_grid, 15000, grid_healthy);
    uint64_t cluster = cluster_view (s_grid.nodes[0].cluster)->cluster;
    grid_kill (&s_grid, 1);
    grid_kill (&s_grid, 2);
    unsigned waits = grid_restart (&s_grid, 1, true);
    grid_restart (&s_grid, 2, true);
    grid_run (&s_grid, 20000);
    ck_assert_int_eq (s_state (waits), CLUSTER_JOINING);
    grid_kill (&s_grid, 0);
    unsigned last = grid_restart (&s_grid, 0, false);
    for (unsigned second = 0; second < 15; second++) {
        grid_run (&s_grid, 1000);
        s_begin_stuck_anew ();
    }
    grid_until (&s_grid, 10000, grid_healthy);
    ck_assert_uint_ne (cluster_view (s_grid.nodes[last].cluster)->cluster, cluster);
    ck_assert_uint_eq (cluster_view (s_grid.nodes[last].cluster)->members_count, 3);
}

TEST (a_founder_with_seeds_asks_them_first)
{
    grid_begin (&s_grid, 3);
    s_grid.config.bootstrap = true;
    grid_kill (&s_grid, 1);
    unsigned again = grid_restart (&s_grid, 1, true);
    grid_until (&s_grid, 15000, grid_healthy);
    ck_assert_int_eq (s_state (again), CLUSTER_MEMBER);
    ck_assert_uint_eq (cluster_view (s_grid.nodes[again].cluster)->cluster,
                       cluster_view (s_grid.nodes[2].cluster)->cluster);
}

TEST (several_that_are_told_to_found_one_alone_found_one_together)
{
    s_grid.config.bootstrap = true;
    for (unsigned node = 0; node < 3; node++) {
        grid_start (&s_grid, true);
        for (unsigned other = 0; other < 3; other++) {
            char seed[40];
            snprintf (seed, sizeof seed, "tcp://10.0.0.%u:7000", other);
            cluster_add_seed (s_grid.nodes[node].cluster, seed);
        }
    }
    grid_until (&s_grid, 10000, grid_healthy);
    for (unsigned node = 0; node < 3; node++)
        ck_assert_uint_eq (cluster_view (s_grid.nodes[node].cluster)->members_count, 3);
}

TEST (another_cluster_at_a_known_address_is_told_by_both)
{
    grid_begin (&s_grid, 2);
    s_grid.config.found_at_once = true;
    unsigned other = grid_start (&s_grid, false);
    grid_run (&s_grid, 2000);
    ck_assert_str_eq (cluster_foreign (s_grid.nodes[0].cluster), "");
    cluster_add_seed (s_grid.nodes[0].cluster, "tcp://10.0.0.2:7000");
    grid_run (&s_grid, 5000);
    ck_assert_str_eq (cluster_foreign (s_grid.nodes[0].cluster), "tcp://10.0.0.2:7000");
    ck_assert_str_eq (cluster_foreign (s_grid.nodes[other].cluster), "tcp://10.0.0.0:7000");
    ck_assert_uint_eq (s_grid.nodes[0].events[EVENT_FOREIGN], 1);
    grid_kill (&s_grid, other);
    grid_run (&s_grid, 61000);
    ck_assert_str_eq (cluster_foreign (s_grid.nodes[0].cluster), "");
}

TEST (others_join_and_copies_voters_and_leases_follow)
{
    grid_start (&s_grid, false);
    grid_start (&s_grid, true);
    grid_until (&s_grid, 5000, grid_healthy);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 1);
    grid_start (&s_grid, true);
    grid_until (&s_grid, 5000, grid_healthy);

    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 3);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 3);
    ck_assert (!lease_valid (&s_grid.nodes[0].lease, 1, s_grid.now + 800));
}

static void
s_found (unsigned expect, unsigned many)
{
    s_grid.config.expect = expect;
    grid_start (&s_grid, false); // It is everybody's seed and has none
    for (unsigned node = 1; node < many; node++)
        grid_start (&s_grid, true);
    uint64_t took = grid_until (&s_grid, 10000, grid_healthy);
    printf ("%u that expected each other were one cluster after %llu ms\n", many, (unsigned long long) took);
}

TEST (three_that_expect_each_other_found_one_cluster)
{
    s_found (3, 3);

    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 3);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 3);
}

TEST (five_that_expect_each_other_found_one_cluster)
{
    s_grid.config.voters_max = 5;
    s_found (5, 5);

    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 5);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 5);
}

TEST (five_find_together_while_messages_are_lost)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        grid_clear (&s_grid);
        grid_init (&s_grid, seed);
        s_grid.loss = 20;
        s_grid.config.expect = 5;
        for (unsigned node = 0; node < 5; node++)
            grid_start (&s_grid, node > 0);
        grid_run (&s_grid, 10000);
        s_grid.loss = 0;
        grid_until (&s_grid, 10000, grid_healthy);

        for (unsigned node = 0; node < 5; node++)
            ck_assert_uint_eq (cluster_view (s_grid.nodes[node].cluster)->cluster,
                               grid_view (&s_grid)->cluster);
    }
}

TEST (more_than_were_expected_are_one_cluster_as_well)
{
    s_found (3, 7);

    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 7);
}

TEST (nobody_founds_before_all_have_met)
{
    s_grid.config.expect = 3;
    grid_start (&s_grid, false);
    grid_start (&s_grid, true);

    grid_run (&s_grid, 60000);

    ck_assert_int_eq (s_state (0), CLUSTER_MEETING);
    ck_assert_int_eq (s_state (1), CLUSTER_MEETING);
}

TEST_LOOP (nodes_that_may_only_join_never_bootstrap, 0, 3)
{
    s_grid.config.join_only = true;
    s_grid.config.bootstrap = _i == 1;
    s_grid.config.expect = _i == 2 ? 3 : 0;
    for (unsigned node = 0; node < 3; node++)
        grid_start (&s_grid, node > 0);

    grid_run (&s_grid, 60000);

    for (unsigned node = 0; node < 3; node++)
        ck_assert_int_eq (s_state (node), CLUSTER_MEETING);
}

TEST (a_node_that_may_only_join_joins)
{
    grid_start (&s_grid, false);
    s_grid.config.join_only = true;
    grid_start (&s_grid, true);

    grid_until (&s_grid, 10000, grid_healthy);

    ck_assert_int_eq (s_state (1), CLUSTER_MEMBER);
}

//  Returns the view that a standalone node leaves on its disk, and starts the grid over with this seed.
static view_t *
s_standalone_view (uint64_t seed)
{
    grid_start (&s_grid, false);
    grid_run (&s_grid, 1);
    view_t *view = view_copy (cluster_view (s_grid.nodes[0].cluster));
    grid_clear (&s_grid);
    grid_init (&s_grid, seed);
    s_grid.config.found_at_once = false;
    return view;
}

//  The seeds vary which of the three nodes has the smallest ID.
TEST_LOOP (new_nodes_join_a_standalone_node_that_has_data, 0, 12)
{
    view_t *before = s_standalone_view (100 + (uint64_t) _i);
    s_grid.config.before = before;
    s_grid.config.bootstrap = _i % 2;
    s_grid.config.expect = _i % 2 ? 0 : 3;
    grid_start (&s_grid, false);
    s_grid.config.before = NULL;
    s_grid.config.bootstrap = false;
    s_grid.config.expect = 3;
    grid_start (&s_grid, true);
    grid_start (&s_grid, true);

    grid_run (&s_grid, 15000);

    for (unsigned node = 0; node < 3; node++) {
        ck_assert_int_eq (s_state (node), CLUSTER_MEMBER);
        ck_assert_uint_eq (cluster_view (s_grid.nodes[node].cluster)->cluster, before->cluster);
    }
    view_destroy (&before);
}

TEST (a_standalone_node_does_not_grow_beside_another_cluster)
{
    view_t *before = s_standalone_view (100);
    grid_start (&s_grid, false);
    grid_run (&s_grid, 5000);
    s_grid.config.before = before;
    s_grid.config.expect = 3;
    grid_start (&s_grid, true);

    grid_run (&s_grid, 5000);

    ck_assert_int_eq (s_state (1), CLUSTER_REFUSED);
    view_destroy (&before);
}

TEST (a_promise_to_a_dead_founder_is_stuck)
{
    s_grid.config.expect = 3;
    for (unsigned node = 0; node < 3; node++)
        grid_start (&s_grid, node > 0);
    unsigned founder = 0;
    for (unsigned node = 1; node < 3; node++)
        if (grid_id (&s_grid, node) < grid_id (&s_grid, founder))
            founder = node;
    //  Until the others have promised themselves to it, and it is not told so
    while (s_grid.nodes[founder].sent < 4)
        grid_run (&s_grid, 1);
    s_grid.nodes[founder].cut = true;
    grid_run (&s_grid, 45000);

    unsigned stuck = 0;
    for (unsigned node = 0; node < 3; node++)
        stuck += node != founder && s_state (node) == CLUSTER_STUCK;
    ck_assert (stuck == 2 || (stuck == 0 && s_state (1) == CLUSTER_MEETING));
}

TEST (witnesses_vote_but_hold_nothing)
{
    s_grid.config.expect = 3;
    grid_start (&s_grid, false);
    grid_start (&s_grid, true);
    s_grid.config.self.witness = true;
    grid_start (&s_grid, true);
    grid_until (&s_grid, 10000, grid_healthy);

    const view_t *view = grid_view (&s_grid);
    ck_assert_uint_eq (view->voters_count, 3);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        ck_assert (!part_has (&view->parts[partition], grid_id (&s_grid, 2)));
}

TEST (another_partition_count_is_refused)
{
    grid_start (&s_grid, false);
    s_grid.config.partitions = 16;
    grid_start (&s_grid, true);

    grid_run (&s_grid, 3000);

    ck_assert_int_eq (s_state (0), CLUSTER_MEMBER);
    ck_assert_int_eq (s_state (1), CLUSTER_REFUSED);
    ck_assert_ptr_nonnull (strstr (cluster_why (s_grid.nodes[1].cluster), "partitions"));
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 1);
}

//  What a member of another cluster says.
static void
s_say (peer_type_t type, uint64_t cluster, node_id_t from, node_id_t to, uint64_t a, uint64_t b, uint64_t c)
{
    buf_t body = BUF_INIT;
    peer_head_t head = { cluster, from, to };
    peer_begin (&body, &head);
    uint8_t words[64];
    size_t size = 0;
    uint64_t fields[] = { type, a, b, c };
    words[size++] = 0x94;
    for (unsigned index = 0; index < 4; index++) {
        words[size++] = 0xcf;
        for (int shift = 56; shift >= 0; shift -= 8)
            words[size++] = (uint8_t) (fields[index] >> shift);
    }
    buf_add (&body, words, size);
    grid_deliver (&s_grid, 0, buf_bytes (&body));
    buf_clear (&body);
}

TEST (two_clusters_never_merge)
{
    grid_start (&s_grid, false);
    grid_run (&s_grid, 10);
    uint64_t first = cluster_view (s_grid.nodes[0].cluster)->cluster;
    grid_start (&s_grid, false);
    grid_run (&s_grid, 10);
    uint64_t second = cluster_view (s_grid.nodes[1].cluster)->cluster;
    ck_assert_uint_ne (first, second);
    uint64_t refused = cluster_stats (s_grid.nodes[0].cluster)->refused;

    s_say (PEER_HB, second, grid_id (&s_grid, 1), grid_id (&s_grid, 0), 1, 1, 9);
    s_say (PEER_REQ_VOTE, second, grid_id (&s_grid, 1), grid_id (&s_grid, 0), 1, 1, 9);

    ck_assert_uint_eq (cluster_stats (s_grid.nodes[0].cluster)->refused, refused + 2);
    cluster_add_seed (s_grid.nodes[1].cluster, "tcp://10.0.0.0:7000");
    grid_run (&s_grid, 5000);
    ck_assert_int_eq (s_state (0), CLUSTER_MEMBER);
    ck_assert_int_eq (s_state (1), CLUSTER_MEMBER);
    ck_assert_uint_eq (cluster_view (s_grid.nodes[0].cluster)->members_count, 1);
    ck_assert_uint_eq (cluster_view (s_grid.nodes[1].cluster)->members_count, 1);
}

TEST (who_hears_of_two_clusters_joins_one_of_them)
{
    grid_start (&s_grid, false);
    grid_start (&s_grid, false);
    grid_run (&s_grid, 10);

    grid_start (&s_grid, true);
    cluster_add_seed (s_grid.nodes[2].cluster, "tcp://10.0.0.1:7000");
    grid_run (&s_grid, 5000);

    ck_assert_int_eq (s_state (2), CLUSTER_MEMBER);
    uint32_t first = cluster_view (s_grid.nodes[0].cluster)->members_count;
    uint32_t second = cluster_view (s_grid.nodes[1].cluster)->members_count;
    ck_assert_uint_eq (first + second, 3);
}

TEST (twenty_join_at_once)
{
    grid_start (&s_grid, false);
    for (unsigned node = 1; node < 20; node++)
        grid_start (&s_grid, true);

    uint64_t took = grid_until (&s_grid, 20000, grid_healthy);

    printf ("19 joined one after %llu ms, version %llu\n", (unsigned long long) took,
            (unsigned long long) grid_view (&s_grid)->version);
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 20);
}

TEST (idle_members_rarely_wake_up)
{
    grid_begin (&s_grid, 3);
    unsigned turns = 0;

    for (unsigned ms = 0; ms < 1000; ms++) {
        turns += s_grid.nodes[0].next <= s_grid.now + 1;
        grid_run (&s_grid, 1);
    }

    ck_assert_uint_lt (turns, 100);
}
