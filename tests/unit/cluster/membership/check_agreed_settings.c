//  agreed_settings: which requests change the values in force, and what a health check says about the rest.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/membership/agreed_settings.h"
#include "cluster/health/settings_report.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;
static buf_t s_text;

static void
s_set_up (void)
{
    grid_init (&s_grid, 83);
    s_grid.disks = true;
}

static void
s_tear_down (void)
{
    grid_clear (&s_grid);
    buf_clear (&s_text);
}

static const agreed_settings_t *
s_agreed (void)
{
    return &grid_view (&s_grid)->agreed;
}

static void
s_restart (unsigned node, uint64_t lease, uint64_t detection)
{
    grid_kill (&s_grid, node);
    s_grid.config.timing.lease = lease;
    s_grid.config.timing.detection = detection;
    grid_return (&s_grid, node);
    grid_run (&s_grid, 15000);
    grid_until (&s_grid, 30000, grid_healthy);
}

static void
s_request_policy (unsigned node, map_policy_t policy)
{
    ck_assert (cluster_set_settings (s_grid.nodes[node].cluster, policy, bytes_of (NULL, 0)));
    grid_run (&s_grid, 2000);
}

static void
s_describe (void *view, const finding_t *finding)
{
    finding_describe (finding, view, &s_text);
}

static const char *
s_findings (void)
{
    cluster_t *cluster = s_grid.nodes[0].cluster;
    uint64_t survey = cluster_survey (cluster, s_grid.now);
    grid_run (&s_grid, 2000);
    view_t *view = cluster_observe (cluster, survey);
    buf_reset (&s_text);
    cluster_find_settings (cluster, view, s_describe, view);
    view_destroy (&view);
    buf_add (&s_text, "", 1);
    return (const char *) s_text.data;
}

static void
s_expect_finding (const char *text)
{
    const char *found = s_findings ();
    ck_assert_msg (strstr (found, text), "the findings are: %s", found);
}

TEST_CASE ("agreed", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_rolling_restart_changes_the_lease_with_its_last_member)
{
    static const uint64_t s_leases[] = { 800, 5000, 400 };
    grid_begin (&s_grid, 3);
    for (unsigned round = 1; round < 3; round++) {
        for (unsigned node = 0; node < 3; node++) {
            ck_assert_uint_eq (cluster_timing (s_grid.nodes[0].cluster).lease, s_leases[round - 1]);
            if (node)
                s_expect_finding ("but the cluster uses");
            s_restart (node, s_leases[round], s_leases[round]);
        }
        ck_assert_uint_eq (s_agreed ()->lease, s_leases[round]);
        ck_assert_uint_eq (grid_view (&s_grid)->former_lease, 0);
        ck_assert_str_eq (s_findings (), "");
    }
}

TEST (much_shorter_timeouts_make_nobody_suspect)
{
    s_grid.config.timing.lease = s_grid.config.timing.detection = 5000;
    cluster_t *coordinator = s_grid.nodes[grid_begin (&s_grid, 5)].cluster;
    for (unsigned node = 0; node < 5; node++) {
        s_grid.nodes[node].cluster->settings.requested.lease = 500;
        s_grid.nodes[node].cluster->settings.requested.detection = 300;
    }
    grid_run (&s_grid, 10000);
    ck_assert_uint_eq (s_agreed ()->lease, 500);
    ck_assert (cluster_is_coordinator (coordinator));
    ck_assert_uint_eq (cluster_stats (coordinator)->suspects, 0);
}

TEST (revived_handover_requests_do_not_change_a_primary)
{
    cluster_t *coordinator = s_grid.nodes[grid_begin (&s_grid, 3)].cluster;
    grid_run (&s_grid, 5000);
    const part_t before = grid_view (&s_grid)->parts[0];
    node_id_t backup = before.reps[before.reps[0] == before.primary];
    coordinator->coord.pleas[0] = coordinator->coord.pleas[1] = (plea_t) { 0, before.epoch, backup,
                                                                           coordinator->now };
    draft_t draft = { .cluster = coordinator, .base = cluster_view (coordinator), .changed = true };
    draft.view = view_copy (draft.base);
    coordinator_copies (&draft);
    ck_assert_uint_eq (draft.view->parts[0].primary, before.primary);
    view_destroy (&draft.view);
}

TEST (an_unusable_timing_is_never_put_in_force)
{
    grid_begin (&s_grid, 3);
    for (unsigned node = 0; node < 3; node++)
        s_restart (node, 4000, 300);
    ck_assert_uint_eq (s_agreed ()->lease, 800);
}

TEST (a_withdrawn_request_does_not_count_and_a_dead_member_does_not_block)
{
    grid_begin (&s_grid, 3);
    s_request_policy (2, MAP_POLICY_LRU);
    s_request_policy (1, MAP_POLICY_LRU);
    s_request_policy (2, MAP_POLICY_NONE);
    s_request_policy (0, MAP_POLICY_LRU);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_NONE);
    grid_kill (&s_grid, 2);
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_LRU);
}

TEST (a_restart_of_the_last_member_that_objects_does_not_turn_on_eviction)
{
    s_grid.config.return_wait = 20000;
    grid_begin (&s_grid, 3);
    s_request_policy (0, MAP_POLICY_LRU);
    s_request_policy (1, MAP_POLICY_LRU);
    grid_kill (&s_grid, 2);
    grid_run (&s_grid, 10000);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_NONE);
    grid_run (&s_grid, 20000);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_LRU);
}

static bool
s_has_view (grid_t *grid)
{
    return cluster_view (grid->nodes[0].cluster) != NULL;
}

TEST_LOOP (a_new_cluster_evicts_at_once_unless_any_founder_objects, 0, 4)
{
    s_grid.config.timing.lease = s_grid.config.timing.detection = 5000;
    s_grid.config.expect = 3;
    for (int node = 0; node < 3; node++) {
        cluster_t *cluster = s_grid.nodes[grid_start (&s_grid, true)].cluster;
        cluster_set_settings (cluster, node == _i ? MAP_POLICY_NONE : MAP_POLICY_LRU, bytes_of (NULL, 0));
    }
    grid_until (&s_grid, 30000, s_has_view);
    grid_run (&s_grid, 150);
    ck_assert_uint_eq (s_agreed ()->policy, _i < 3 ? MAP_POLICY_NONE : MAP_POLICY_LRU);
}

TEST (one_of_two_members_cannot_decide_while_the_other_is_down)
{
    unsigned voter = grid_begin (&s_grid, 2);
    grid_kill (&s_grid, 1 - voter);
    s_request_policy (voter, MAP_POLICY_LRU);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_NONE);
}

TEST (a_view_without_agreed_settings_keeps_mixed_policies_and_takes_the_longest_lease)
{
    grid_begin (&s_grid, 3);
    grid_kill_and_convert (&s_grid);
    for (unsigned node = 0; node < 3; node++) {
        s_grid.config.timing.lease = node == 1 ? 900 : 800;
        grid_return (&s_grid, node);
    }
    s_request_policy (1, MAP_POLICY_LRU);
    grid_until (&s_grid, 30000, grid_healthy);
    grid_run (&s_grid, 2000);
    s_expect_finding ("each uses its own");
    ck_assert_uint_eq (s_agreed ()->lease, 900);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_NODE);
    s_request_policy (1, MAP_POLICY_NONE);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_NONE);
}

TEST_LOOP (a_check_names_the_member_that_differs_from_the_majority, 0, 3)
{
    grid_begin (&s_grid, 3);
    for (int node = 0; node < 3; node++) {
        buf_t report = BUF_INIT;
        settings_report_add (&report, REPORTED_VALUE, "gateway.map", node == _i ? "odd" : "default");
        cluster_set_settings (s_grid.nodes[node].cluster, MAP_POLICY_NONE, buf_bytes (&report));
        buf_clear (&report);
    }
    s_expect_finding ("gateway.map is \"odd\" on member");
}

TEST (malformed_requests_are_rejected)
{
    const settings_msg_t bad[] = { { .policy = 0 },
                                   { .policy = MAP_POLICY_VOLATILE_LRU + 1 },
                                   { .policy = 1, .lease = VIEW_TIMEOUT_MAX + 1 },
                                   { .policy = 1, .report = bytes_str ("\1\xa1x") },
                                   { .policy = 1, .report = bytes_str ("\1\xa1x\xa1\xff") } };
    grid_begin (&s_grid, 2);
    for (size_t at = 0; at < sizeof bad / sizeof *bad; at++)
        ck_assert (!agreed_settings_on_message (s_grid.nodes[0].cluster, grid_id (&s_grid, 1),
                                                &(peer_message_t) { PEER_SETTINGS, .settings = bad[at] }));
}

TEST (volatile_lru_can_be_agreed_and_set_for_a_map)
{
    grid_begin (&s_grid, 3);
    for (unsigned node = 0; node < 3; node++)
        s_request_policy (node, MAP_POLICY_VOLATILE_LRU);
    ck_assert_uint_eq (s_agreed ()->policy, MAP_POLICY_VOLATILE_LRU);
    ck_assert_str_eq (s_findings (), "");
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m policy volatile-lru", NULL), ZGRID_OK);
}
