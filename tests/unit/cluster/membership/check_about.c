//  check_about: clusters with members of this release and of the previous one, the format level, and names.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;

static void
s_setup (void)
{
    grid_init (&s_grid, 13);
    snprintf (s_grid.config.self.release, sizeof s_grid.config.self.release, "9.9");
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static uint32_t s_members;

static bool
s_is_whole (grid_t *grid)
{
    return grid_healthy (grid) && grid_view (grid)->members_count == s_members;
}

//  Takes a member away and starts another one of that level in its place.
static unsigned
s_replace (unsigned node, uint8_t level)
{
    s_grid.config.level = level;
    grid_kill (&s_grid, node);
    unsigned started = grid_restart (&s_grid, node, node != 0);
    for (unsigned other = 0; node == 0 && other < started; other++)
        if (s_grid.nodes[other].cluster) { // The first one's address is everybody's seed: it needs another
            cluster_add_seed (s_grid.nodes[started].cluster, "tcp://10.0.0.1:7000");
            break;
        }
    s_members = grid_view (&s_grid)->members_count;
    grid_until (&s_grid, 40000, s_is_whole);
    return started;
}

static bool
s_refused_one (grid_t *grid)
{
    return cluster_state (grid->nodes[grid->count - 1].cluster) == CLUSTER_REFUSED;
}

//  Starts one more, which is not taken: why.
static const char *
s_refusal (void)
{
    unsigned node = grid_start (&s_grid, true);
    grid_until (&s_grid, 10000, s_refused_one);
    return cluster_why (s_grid.nodes[node].cluster);
}

//  Asked of the newest one.
static unsigned
s_finish (const char **text)
{
    return grid_admin (&s_grid, s_grid.count - 1, "upgrade finish", text);
}

TEST_CASE ("about", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (members_are_replaced_one_by_one_and_back_until_an_operator_ends_it)
{
    const char *text;
    char wanted[80];
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_begin (&s_grid, 3);
    unsigned first = s_replace (1, 0), second = s_replace (2, 0);
    ck_assert_uint_eq (grid_view (&s_grid)->level, VIEW_LEVEL_OLDEST);
    grid_run (&s_grid, 1000);
    ck_assert_uint_eq (s_finish (&text), ZGRID_MISMATCH);
    snprintf (wanted, sizeof wanted, "no known support for format level %d: n0", VIEW_LEVEL);
    ck_assert_str_eq (text, wanted);
    second = s_replace (second, VIEW_LEVEL_OLDEST);
    second = s_replace (second, 0);
    s_replace (0, 0);
    grid_run (&s_grid, 3000);
    ck_assert_uint_eq (grid_view (&s_grid)->level, VIEW_LEVEL_OLDEST);

    ck_assert_msg (s_finish (&text) == ZGRID_OK, "%s", text);
    snprintf (wanted, sizeof wanted, "the cluster now uses format level %d", VIEW_LEVEL);
    ck_assert_str_eq (text, wanted);
    grid_until (&s_grid, 5000, grid_healthy);
    const view_t *view = cluster_view (s_grid.nodes[first].cluster);
    ck_assert_uint_eq (view->level, VIEW_LEVEL);
    ck_assert_uint_eq (s_finish (&text), ZGRID_OK);

    s_grid.config.level = VIEW_LEVEL_OLDEST;
    snprintf (wanted, sizeof wanted, "format level %d, which this release does not support", VIEW_LEVEL);
    ck_assert_ptr_nonnull (strstr (s_refusal (), wanted));
    //  And what changes from then on reaches everybody as before
    ck_assert_uint_eq (grid_admin (&s_grid, first, "set copies 3", NULL), ZGRID_OK);
    grid_until (&s_grid, 10000, grid_healthy);
}

TEST (what_members_say_of_themselves_is_known_everywhere)
{
    about_t about;
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_begin (&s_grid, 3);
    unsigned first = s_replace (1, 0), second = s_replace (2, 0);
    grid_run (&s_grid, 3000);
    ck_assert (cluster_about (s_grid.nodes[first].cluster, grid_id (&s_grid, second), &about));
    ck_assert_str_eq (about.release, "9.9");
    ck_assert_uint_eq (about.level, VIEW_LEVEL);
    ck_assert (cluster_about (s_grid.nodes[first].cluster, grid_id (&s_grid, first), &about));
    ck_assert (cluster_about (s_grid.nodes[first].cluster, grid_id (&s_grid, 0), &about));
    ck_assert_uint_eq (about.level, VIEW_LEVEL_OLDEST);
}

TEST (a_refused_upgrade_asks_again_for_a_report_that_was_lost)
{
    const char *text;
    s_grid.disks = true;
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_begin (&s_grid, 3);
    s_grid.config.level = VIEW_LEVEL;
    for (unsigned node = 0; node < 3; node++) {
        grid_kill (&s_grid, node);
        grid_return (&s_grid, node);
        grid_run (&s_grid, 20000);
    }
    grid_until (&s_grid, 5000, grid_healthy);
    peer_find (s_grid.nodes[0].cluster, grid_id (&s_grid, 2))->about.level = VIEW_LEVEL_OLDEST;
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "upgrade finish", &text), ZGRID_MISMATCH);
    grid_run (&s_grid, 100);
    ck_assert_msg (grid_admin (&s_grid, 0, "upgrade finish", &text) == ZGRID_OK, "%s", text);
    ck_assert_uint_eq (grid_view (&s_grid)->level, VIEW_LEVEL);
}

TEST (a_cluster_begins_at_the_newest_level_that_all_know)
{
    grid_begin (&s_grid, 3);
    ck_assert_uint_eq (grid_view (&s_grid)->level, VIEW_LEVEL);
    ck_assert_str_eq (grid_view (&s_grid)->members[0].release, "9.9");
    grid_clear (&s_grid);
    s_setup ();
    s_grid.config.expect = 3;
    for (unsigned node = 0; node < 3; node++) {
        s_grid.config.level = node == 1 ? VIEW_LEVEL_OLDEST : VIEW_LEVEL;
        grid_start (&s_grid, node > 0);
    }
    grid_until (&s_grid, 15000, grid_healthy);
    ck_assert_uint_eq (grid_view (&s_grid)->level, VIEW_LEVEL_OLDEST);
}

TEST (a_member_that_was_removed_before_the_upgrade_learns_it_afterward)
{
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_begin (&s_grid, 4);
    for (unsigned node = 1; node < 4; node++)
        s_replace (node, 0);
    s_grid.nodes[0].cut = true;
    grid_run (&s_grid, 40000); // It is forgotten
    const char *text;
    ck_assert_msg (s_finish (&text) == ZGRID_OK, "%s", text);
    s_grid.nodes[0].cut = false;
    grid_run (&s_grid, 10000);
    ck_assert_int_eq (cluster_state (s_grid.nodes[0].cluster), CLUSTER_REFUSED);
    ck_assert_ptr_nonnull (strstr (cluster_why (s_grid.nodes[0].cluster), "has forgotten this node"));
}

TEST (clusters_have_names_that_must_agree)
{
    static const char *const names[] = { "orders", "stock", "" };
    snprintf (s_grid.config.name, sizeof s_grid.config.name, "%s", names[0]);
    grid_begin (&s_grid, 2);
    ck_assert_str_eq (grid_view (&s_grid)->name, "orders");
    for (unsigned at = 1; at < 3; at++) {
        snprintf (s_grid.config.name, sizeof s_grid.config.name, "%s", names[at]);
        ck_assert_ptr_nonnull (strstr (s_refusal (), "the cluster is named orders"));
    }
    snprintf (s_grid.config.name, sizeof s_grid.config.name, "%s", names[0]);
    grid_start (&s_grid, true);
    grid_until (&s_grid, 10000, grid_healthy);
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 3);
    //  A running cluster gets another one
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "set name sales", NULL), ZGRID_OK);
    ck_assert_ptr_nonnull (strstr (s_refusal (), "is named sales"));
    snprintf (s_grid.config.name, sizeof s_grid.config.name, "sales");
    grid_start (&s_grid, true);
    grid_until (&s_grid, 10000, grid_healthy);
}

//  The fourth member does not vote, so it starts from a committed view. Only `_i` has a cluster.name, or all.
TEST_LOOP (the_coordinator_completes_a_converted_view, 0, 5)
{
    s_grid.disks = true;
    s_grid.config.self.keys = MEMBER_KEYS_ONLY;
    s_grid.config.self.syncs = 1;
    grid_begin (&s_grid, 4);
    grid_kill_and_convert (&s_grid);
    for (unsigned node = 0; node < 4; node++) {
        strcpy (s_grid.config.name, _i == 4 || node == (unsigned) _i ? "orders" : "");
        grid_return (&s_grid, node);
    }
    for (unsigned step = 0; step < 1000; step++) {
        for (unsigned node = 0; node < 4; node++)
            cluster_clock (s_grid.nodes[node].cluster, s_grid.now, s_grid.now + 1800000000000);
        grid_run (&s_grid, 10);
    }
    grid_until (&s_grid, 20000, grid_healthy);

    const view_t *view = grid_view (&s_grid);
    ck_assert_str_eq (view->name, "orders");
    ck_assert_uint_eq (view->agreed.lease, 800);
    ck_assert_uint_ge (view->era_began, 1800000000000);
    ck_assert_uint_eq (view->numbering.bits, NUMBERING_BITS);
    for (const member_t *member = view->members; member < view->members + 4; member++)
        ck_assert (!strcmp (member->release, "9.9") && member->keys == MEMBER_KEYS_ONLY && member->syncs);
    ck_assert_uint_eq (view->level, VIEW_LEVEL_OLDEST);
    ck_assert_uint_eq (s_finish (NULL), ZGRID_OK);
    ck_assert_uint_eq (grid_view (&s_grid)->level, VIEW_LEVEL);
}

TEST (a_restart_does_not_name_a_cluster_that_has_no_name_on_purpose)
{
    s_grid.disks = true;
    grid_begin (&s_grid, 3);
    strcpy (s_grid.config.name, "orders");
    grid_kill (&s_grid, 1);
    grid_return (&s_grid, 1);
    grid_until (&s_grid, 20000, grid_healthy);
    ck_assert_str_eq (grid_view (&s_grid)->name, "");
}

TEST (who_is_for_another_cluster_founds_none_with_these)
{
    s_grid.config.expect = 2;
    for (unsigned node = 0; node < 4; node++) {
        snprintf (s_grid.config.name, sizeof s_grid.config.name, "%s", node % 2 ? "stock" : "orders");
        grid_start (&s_grid, true);
        for (unsigned other = 0; other < 4; other++) {
            char seed[40];
            snprintf (seed, sizeof seed, "tcp://10.0.0.%u:7000", other);
            cluster_add_seed (s_grid.nodes[node].cluster, seed);
        }
    }
    grid_run (&s_grid, 10000);
    for (unsigned node = 0; node < 4; node++) {
        const view_t *view = cluster_view (s_grid.nodes[node].cluster);
        ck_assert_ptr_nonnull (view);
        ck_assert_uint_eq (view->members_count, 2);
        ck_assert_str_eq (view->name, node % 2 ? "stock" : "orders");
    }
}
