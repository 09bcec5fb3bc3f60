//  check_admission: what happens when a node meets a release or a cluster that is too old. A node that is
//  told to know only S_TOO_OLD plays such a release.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/membership/admission.h"
#include "cluster/view/view_codec.h"
#include "lib/grid.h"
#include "lib/test.h"

#define S_TOO_OLD (VIEW_LEVEL_OLDEST - 1)

static grid_t s_grid;
static unsigned s_sent[PEER_LIMIT]; // To s_watched, by type
static unsigned s_watched;

static void
s_setup (void)
{
    grid_init (&s_grid, 29);
    memset (s_sent, 0, sizeof s_sent);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static cluster_t *
s_cluster (unsigned node)
{
    return s_grid.nodes[node].cluster;
}

static unsigned
s_start (uint8_t level, bool join)
{
    s_grid.config.level = level;
    return grid_start (&s_grid, join);
}

static void
s_expect_refused (unsigned node, const char *cause)
{
    const char *why = cluster_why (s_cluster (node));
    ck_assert_int_eq (cluster_state (s_cluster (node)), CLUSTER_REFUSED);
    ck_assert_msg (strstr (why, cause) && strstr (why, ADMISSION_REMEDY), "%s", why);
}

static bool
s_count_sent (const grid_t *grid, unsigned from, unsigned to)
{
    s_sent[grid->nodes[from].last] += to == s_watched;
    return false;
}

static void
s_watch (unsigned node)
{
    s_watched = node;
    s_grid.cut = s_count_sent;
}

static void
s_deliver (unsigned from, unsigned to, uint64_t cluster, const peer_message_t *message)
{
    buf_t body = BUF_INIT;
    peer_begin (&body, &(peer_head_t) { cluster, grid_id (&s_grid, from), grid_id (&s_grid, to) });
    peer_encode (&body, message);
    grid_deliver (&s_grid, to, buf_bytes (&body));
    buf_clear (&body);
}

static void
s_meet_without_identity (peer_type_t type, unsigned from, unsigned to, uint64_t cluster)
{
    buf_t member = BUF_INIT;
    member_encode_fixed (&s_grid.nodes[from].member, &member);
    meet_msg_t meet = { .partitions = 8, .member = buf_bytes (&member), .others = bytes_str ("\x90") };
    s_deliver (from, to, cluster, &(peer_message_t) { type, .meet = meet });
    buf_clear (&member);
}

//  Publishes a view of level 1 with one member. Only what admission.c reads of it is filled in.
static void
s_publish_level_1 (unsigned from, unsigned to, unsigned listed)
{
    buf_t view = BUF_INIT;
    wire_add_array (&view, VIEW_HEAD_LEVEL + VIEW_LISTS);
    for (unsigned field = 0; field < VIEW_HEAD_LEVEL; field++)
        wire_add_uint (&view, 1);
    wire_add_array (&view, 1);
    member_encode_fixed (&s_grid.nodes[listed].member, &view);
    wire_add_array (&view, 0);
    wire_add_array (&view, 0);
    s_deliver (from, to, s_cluster (from)->cluster,
               PEER_MESSAGE (PUBLISH, .version = 1000, .view = buf_bytes (&view)));
    buf_clear (&view);
}

TEST_CASE ("admission", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

//  ------------------------------------------------------------------------------------------------
//  Nodes that are too old

TEST (an_old_node_cannot_join)
{
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_begin (&s_grid, 3);
    unsigned old = s_start (S_TOO_OLD, true);
    grid_run (&s_grid, 2000);
    s_expect_refused (old, "this release is too old");
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 3);
}

TEST (a_node_without_an_identity_cannot_join)
{
    grid_begin (&s_grid, 1);
    s_grid.config.join_only = true;
    unsigned old = s_start (VIEW_LEVEL, false);
    s_meet_without_identity (PEER_MEET, old, 0, 0);
    grid_run (&s_grid, 100);
    s_expect_refused (old, "this release is too old");
}

TEST (an_old_node_does_not_count_toward_a_bootstrap)
{
    s_grid.config.expect = 3;
    s_start (VIEW_LEVEL, false);
    s_start (VIEW_LEVEL_OLDEST, true);
    unsigned old = s_start (S_TOO_OLD, true);
    grid_run (&s_grid, 5000);
    s_expect_refused (old, "this release is too old");
    ck_assert_ptr_null (grid_view (&s_grid));

    s_start (VIEW_LEVEL, true);
    grid_until (&s_grid, 15000, grid_healthy);
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 3);
    ck_assert_uint_eq (grid_view (&s_grid)->level, VIEW_LEVEL_OLDEST);
}

TEST (a_member_that_returns_with_an_old_release_is_refused_until_it_has_the_new_one)
{
    s_grid.disks = true;
    grid_begin (&s_grid, 3);
    grid_kill_and_convert (&s_grid);
    s_watch (2);
    for (unsigned node = 0; node < 3; node++) {
        s_grid.config.level = node == 2 ? S_TOO_OLD : VIEW_LEVEL;
        grid_return (&s_grid, node);
    }
    grid_run (&s_grid, 5000);
    s_expect_refused (2, "this release is too old");
    ck_assert (grid_leased (&s_grid, 0) && grid_leased (&s_grid, 1));
    ck_assert_uint_eq (s_sent[PEER_PREVOTE_ANSWER] + s_sent[PEER_VOTE] + s_sent[PEER_HB_ACK], 0);
    ck_assert_uint_eq (member_starts (view_member (grid_view (&s_grid), grid_id (&s_grid, 2))), 1);

    grid_kill (&s_grid, 2);
    s_grid.config.level = VIEW_LEVEL;
    grid_return (&s_grid, 2);
    grid_until (&s_grid, 20000, grid_healthy);
    ck_assert (grid_leased (&s_grid, 2));
}

TEST (a_running_old_member_gets_no_votes_and_no_leases_and_is_reported_once)
{
    s_grid.disks = true;
    unsigned coordinator = grid_begin (&s_grid, 3), old = (coordinator + 1) % 3;
    s_cluster (old)->config.level = S_TOO_OLD;
    for (unsigned node = 0; node < 3; node++)
        about_ask (s_cluster (old), grid_id (&s_grid, node));
    grid_run (&s_grid, 2 * GRID_DELAY_MAX);
    s_watch (old);
    grid_run (&s_grid, 10000);
    ck_assert (!grid_leased (&s_grid, old));
    ck_assert (member_is (grid_view (&s_grid), grid_id (&s_grid, old), MEMBER_SUSPECT));
    ck_assert_uint_eq (s_sent[PEER_PREVOTE_ANSWER] + s_sent[PEER_VOTE] + s_sent[PEER_HB_ACK], 0);
    ck_assert (grid_leased (&s_grid, coordinator));
    ck_assert_uint_eq (s_grid.nodes[coordinator].events[EVENT_MEMBER_UNSUPPORTED], 1);
    ck_assert_uint_eq (s_grid.nodes[coordinator].events[EVENT_REFUSED], 0);
}

TEST (a_restarted_voter_acknowledges_no_heartbeat_before_it_knows_the_senders_level)
{
    s_grid.disks = true;
    grid_begin (&s_grid, 3);
    uint64_t cluster = grid_view (&s_grid)->cluster;
    grid_kill (&s_grid, 0);
    grid_return (&s_grid, 0);
    s_watch (1);
    s_deliver (1, 0, cluster, PEER_MESSAGE (HB, .sent_at = 1));
    ck_assert (s_sent[PEER_HB_ACK] == 0 && s_sent[PEER_ABOUT] > 0);
    s_deliver (1, 0, cluster, PEER_MESSAGE (ABOUT, .identity = about_identity (s_cluster (1))));
    s_deliver (1, 0, cluster, PEER_MESSAGE (HB, .sent_at = 1));
    ck_assert_uint_eq (s_sent[PEER_HB_ACK], 1);
}

//  ------------------------------------------------------------------------------------------------
//  Clusters that are too old

//  In the second round, the member runs the previous release, but the upgrade to that was never finished.
TEST_LOOP (a_new_node_fails_at_an_old_cluster_instead_of_bootstrapping_its_own, 0, 2)
{
    s_grid.config.level = S_TOO_OLD;
    grid_begin (&s_grid, 1);
    s_cluster (0)->config.level = _i ? VIEW_LEVEL_OLDEST : S_TOO_OLD;
    s_grid.config.bootstrap = true;
    unsigned node = s_start (VIEW_LEVEL, true);
    grid_run (&s_grid, 3000);
    s_expect_refused (node, "the cluster's format level is too old");
    ck_assert_uint_eq (s_grid.nodes[node].events[EVENT_FOUNDED], 0);
}

TEST (a_new_node_fails_at_a_cluster_that_sends_no_identity)
{
    s_grid.config.join_only = true;
    unsigned old = s_start (VIEW_LEVEL, false), node = s_start (VIEW_LEVEL, false);
    s_meet_without_identity (PEER_MEET_ANSWER, old, node, 77);
    s_expect_refused (node, "the cluster's format level is too old");
}

TEST_LOOP (a_returning_member_fails_while_the_others_still_run_the_old_cluster, 0, 2)
{
    s_grid.disks = true;
    grid_begin (&s_grid, 3);
    grid_kill (&s_grid, 0);
    grid_run (&s_grid, GRID_DELAY_MAX);
    grid_return (&s_grid, 0);
    if (_i)
        s_publish_level_1 (1, 0, 0);
    else {
        s_cluster (1)->config.level = s_cluster (2)->config.level = S_TOO_OLD;
        bootstrap_meet (s_cluster (1), 0, "tcp://10.0.0.0:7000");
        grid_run (&s_grid, 2 * GRID_DELAY_MAX);
    }
    s_expect_refused (0, "the cluster's format level is too old");
}

TEST (a_running_member_ignores_an_old_view)
{
    grid_begin (&s_grid, 3);
    uint64_t version = cluster_view (s_cluster (0))->version;
    s_publish_level_1 (1, 0, 0);
    ck_assert_int_eq (cluster_state (s_cluster (0)), CLUSTER_MEMBER);
    ck_assert_uint_eq (cluster_view (s_cluster (0))->version, version);
    ck_assert_uint_eq (s_grid.nodes[0].events[EVENT_REFUSED], 1);
}

//  ------------------------------------------------------------------------------------------------
//  The previous release

TEST (a_removed_member_asks_for_the_real_view_when_it_gets_a_reduced_one)
{
    grid_begin (&s_grid, 4);
    s_grid.nodes[3].cut = true;
    grid_run (&s_grid, 40000);
    ck_assert_uint_eq (grid_view (&s_grid)->members_count, 3);
    s_grid.nodes[3].cut = false;
    s_watch (0);
    s_publish_level_1 (0, 3, 0);
    ck_assert_uint_eq (s_sent[PEER_MEET], 1);
    grid_run (&s_grid, 2 * GRID_DELAY_MAX);
    ck_assert_ptr_nonnull (strstr (cluster_why (s_cluster (3)), "has forgotten this node"));
}

TEST (a_member_cannot_return_with_the_previous_release_after_the_upgrade)
{
    s_grid.disks = true;
    grid_begin (&s_grid, 3);
    grid_kill (&s_grid, 2);
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_return (&s_grid, 2);
    grid_run (&s_grid, 1000);
    ck_assert_int_eq (cluster_state (s_cluster (2)), CLUSTER_REFUSED);
    ck_assert_ptr_nonnull (strstr (cluster_why (s_cluster (2)), "which this release does not support"));
}
