//  check_slow_members: when the coordinator quarantines a slow member, and when it only reports it.
//  SPDX-License-Identifier: MPL-2.0
#include "monitoring/checkup/stuck_threads.h"
#include "cluster/health/wait_window.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;
static unsigned s_leader, s_one, s_other; // The coordinator at the start, and two other members
static char s_text[VIEW_MAP_MAX + 1];     // Of the last finding

static void
s_begin (unsigned members)
{
    grid_init (&s_grid, 11);
    s_grid.config.slow_wait = 1000;
    s_leader = grid_begin (&s_grid, members);
    s_one = (s_leader + 1) % members;
    s_other = (s_leader + 2) % members;
}

static void
s_tear_down (void)
{
    grid_clear (&s_grid);
}

static link_kind_t
s_quarantine (unsigned node)
{
    return (link_kind_t) view_member (grid_view (&s_grid), grid_id (&s_grid, node))->quarantined;
}

static unsigned
s_count_quarantines (void)
{
    unsigned count = 0;
    for (unsigned node = 0; node < s_grid.count; node++)
        count += s_grid.nodes[node].events[EVENT_MEMBER_QUARANTINED];
    return count;
}

//  Member `from` waits for the disk of `node` if that is itself, and otherwise for its acknowledgements.
typedef struct {
    unsigned from, node;
    wait_summary_t summary;
} s_wait_t;

static void
s_report_for (uint64_t milliseconds, const s_wait_t *waits, size_t count)
{
    for (uint64_t passed = 0; passed < milliseconds; passed += WAIT_REPORT_MS) {
        for (const s_wait_t *wait = waits; wait < waits + count; wait++)
            cluster_request (
                s_grid.nodes[wait->from].cluster, PEER_WAITS, 0,
                wait_summary_pack (wait->summary, wait->from == wait->node ? LINK_SLOW_DISK : LINK_SLOW_ACKS),
                grid_id (&s_grid, wait->node), s_grid.now);
        grid_run (&s_grid, WAIT_REPORT_MS);
    }
}

static void
s_slow_disk_for (uint64_t milliseconds, unsigned node, uint16_t wait)
{
    s_report_for (milliseconds, &(s_wait_t) { node, node, { wait, wait } }, 1);
}

//  What a health check at member `asked` says about `node`; FINDING_LIMIT: nothing.
static finding_kind_t
s_check (unsigned asked, unsigned node)
{
    cluster_t *cluster = s_grid.nodes[asked].cluster;
    uint64_t survey = cluster_survey (cluster, s_grid.now);
    grid_run (&s_grid, 50);
    view_t *view = cluster_observe (cluster, survey);
    finding_t finding = { .kind = FINDING_LIMIT };
    cluster_find_slowness (cluster, view, view_member (view, grid_id (&s_grid, node)), &finding, s_text,
                           sizeof s_text);
    view_destroy (&view);
    return finding.kind;
}

TEST_CASE ("slow", .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_slow_disk_is_quarantined_once_and_returns_when_it_is_fast, 0, 2)
{
    s_begin (3);
    unsigned slow = _i ? s_leader : s_one;
    s_slow_disk_for (3000, slow, 4000);
    ck_assert_uint_eq (s_quarantine (slow), LINK_SLOW_DISK);
    s_slow_disk_for (90000, slow, 600); // Two syncs of this disk would still take too long
    ck_assert_uint_eq (s_quarantine (slow), LINK_SLOW_DISK);
    ck_assert_uint_eq (s_count_quarantines (), 1);
    for (uint32_t partition = 0; partition < grid_view (&s_grid)->partitions; partition++)
        ck_assert (!part_has (&grid_view (&s_grid)->parts[partition], grid_id (&s_grid, slow)));
    grid_until (&s_grid, 10000, grid_healthy);
}

TEST (a_relapse_doubles_the_quarantine)
{
    s_begin (3);
    s_slow_disk_for (1000, s_one, 2000);
    grid_until (&s_grid, 25000, grid_healthy);
    grid_run (&s_grid, 3000);
    s_slow_disk_for (1000, s_one, 2000);
    ck_assert_uint_gt (grid_until (&s_grid, 45000, grid_healthy), 35000);
}

TEST (a_member_that_restarts_is_not_judged_by_the_reports_of_its_last_run)
{
    grid_init (&s_grid, 11);
    s_grid.config.slow_wait = 1000;
    s_grid.disks = true;
    unsigned slow = (grid_begin (&s_grid, 3) + 1) % 3;
    s_slow_disk_for (3000, slow, 4000);
    grid_kill (&s_grid, slow);
    grid_return (&s_grid, slow);
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (s_count_quarantines (), 1);
    ck_assert_uint_eq (s_quarantine (slow), LINK_NONE);
}

TEST (slow_acknowledgements_need_two_witnesses)
{
    s_begin (3);
    const s_wait_t waits[] = { { s_one, s_other, { 2000, 2000 } },
                               { s_one, s_leader, { 2000, 2000 } },
                               { s_leader, s_one, { 2000, 2000 } },
                               { s_other, s_one, { 2000, 2000 } } };
    s_report_for (5000, waits, 3);
    ck_assert_uint_eq (s_count_quarantines (), 0);
    s_report_for (5000, waits, 4);
    ck_assert_uint_eq (s_quarantine (s_one), LINK_SLOW_ACKS);
    ck_assert_uint_eq (s_count_quarantines (), 1);
}

TEST (nobody_is_quarantined_if_another_member_is_becoming_as_slow)
{
    s_begin (3);
    const s_wait_t waits[] = { { s_other, s_other, { 0, 400 } }, { s_one, s_one, { 1500, 1500 } } };
    s_report_for (10000, waits, 2);
    ck_assert_uint_eq (s_count_quarantines (), 0);
    ck_assert_uint_eq (s_check (s_leader, s_one), FINDING_SLOW);
    ck_assert_str_eq (s_text, "disk; it keeps its replicas because other members are slow too");
}

TEST (a_minority_of_slow_disks_is_quarantined)
{
    s_begin (5);
    const s_wait_t waits[] = { { s_other, s_other, { 3000, 3000 } },
                               { s_one, s_one, { 3000, 3000 } },
                               { s_leader, s_leader, { 3000, 3000 } } };
    s_report_for (10000, waits, 2);
    ck_assert (s_quarantine (s_one) && s_quarantine (s_other));
    ck_assert_uint_eq (view_health (grid_view (&s_grid)).lost, 0);
    s_report_for (10000, waits, 3);
    ck_assert_uint_eq (s_count_quarantines (), 2);
}

TEST_LOOP (a_member_that_is_needed_is_only_reported, 0, 2)
{
    s_begin (3);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, _i ? "map orders min_sync 2" : "set copies 1", NULL),
                       0);
    grid_run (&s_grid, 5000);
    s_slow_disk_for (10000, s_one, 4000);
    ck_assert_uint_eq (s_count_quarantines (), 0);
    ck_assert_uint_eq (s_check (s_other, s_one), FINDING_SLOW);
    ck_assert_ptr_nonnull (strstr (s_text, _i ? "min_sync" : "last in-sync replica"));
}

TEST (a_quarantined_member_returns_if_writes_need_it)
{
    s_begin (3);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "set copies 3", NULL), 0);
    grid_run (&s_grid, 5000);
    s_slow_disk_for (5000, s_one, 4000);
    ck_assert_uint_eq (s_quarantine (s_one), LINK_SLOW_DISK);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "map orders min_sync 3", NULL), 0);
    s_slow_disk_for (10000, s_one, 4000);
    ck_assert_uint_eq (s_quarantine (s_one), LINK_NONE);
    ck_assert_uint_eq (s_count_quarantines (), 1);
}

//  The member is needed before its least time is over or afterward, and briefly or for longer than that time.
TEST_LOOP (a_return_that_writes_have_forced_is_no_relapse, 0, 4)
{
    s_begin (3);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "set copies 3", NULL), 0);
    grid_run (&s_grid, 5000);
    s_slow_disk_for (_i & 1 ? 30000 : 5000, s_one, 4000);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "map orders min_sync 3", NULL), 0);
    s_slow_disk_for (_i & 2 ? 30000 : 5000, s_one, 4000);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "map orders min_sync 1", NULL), 0);
    s_slow_disk_for (2000, s_one, 4000);
    ck_assert_uint_eq (s_count_quarantines (), 2);
    grid_until (&s_grid, 25000, grid_healthy);
}

TEST (a_needed_member_returns_although_it_has_no_replica_left)
{
    s_begin (3);
    s_slow_disk_for (30000, s_one, 4000);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "set copies 3", NULL), 0);
    ck_assert_uint_eq (grid_admin (&s_grid, s_leader, "map orders min_sync 3", NULL), 0);
    s_slow_disk_for (10000, s_one, 4000);
    ck_assert_uint_eq (s_quarantine (s_one), LINK_NONE);
    ck_assert_uint_eq (s_count_quarantines (), 1);
}

TEST (a_shorter_delay_is_a_hint_even_at_a_member_that_does_not_vote)
{
    s_begin (4);
    unsigned outsider = 0;
    while (view_is_voter (grid_view (&s_grid), grid_id (&s_grid, outsider)))
        outsider++;
    s_slow_disk_for (10000, s_leader, 800);
    ck_assert_uint_eq (s_count_quarantines (), 0);
    ck_assert_uint_eq (s_check (outsider, s_leader), FINDING_SLOWER);
    ck_assert_uint_eq (s_check (outsider, s_one), FINDING_LIMIT);
}

//  In the second run, the whole machine is overloaded.
TEST_LOOP (a_member_is_quarantined_if_it_alone_lacks_cpu_time, 0, 2)
{
    s_begin (3);
    for (unsigned round = 0; round < 30; round++) {
        s_grid.nodes[s_one].paused_until = s_grid.now + 450;
        if (_i)
            s_grid.nodes[s_other].paused_until = s_grid.now + 250;
        grid_run (&s_grid, 500);
    }
    ck_assert_uint_eq (s_quarantine (s_one), _i ? LINK_NONE : LINK_SLOW_CPU);
    grid_until (&s_grid, 30000, grid_healthy);
}

//  `reporters` has a bit for each member that says that the work of `node` stands still. GRID_MAX: its own.
static void
s_stall_for (uint64_t milliseconds, unsigned reporters, unsigned node)
{
    for (uint64_t passed = 0; passed < milliseconds; passed += WAIT_REPORT_MS) {
        for (unsigned from = 0; from < s_grid.count; from++)
            if (reporters >> from & 1)
                cluster_request (s_grid.nodes[from].cluster, PEER_WAITS, 0,
                                 wait_summary_pack (wait_summary_of_stall (5000 + passed), LINK_STUCK),
                                 grid_id (&s_grid, node == GRID_MAX ? from : node), s_grid.now);
        grid_run (&s_grid, WAIT_REPORT_MS);
    }
}

TEST_LOOP (a_stuck_member_stays_out_until_it_recovers_even_without_slow_wait, 0, 2)
{
    grid_init (&s_grid, 11);
    unsigned stuck = (grid_begin (&s_grid, 3) + (unsigned) _i) % 3;
    s_stall_for (70000, 1u << stuck, stuck);
    ck_assert_uint_eq (s_quarantine (stuck), LINK_STUCK);
    ck_assert_uint_eq (s_count_quarantines (), 1);
    grid_until (&s_grid, 10000, grid_healthy);
}

TEST (a_stall_that_others_report_needs_two_witnesses)
{
    s_begin (3);
    s_stall_for (5000, 1u << s_leader, s_one);
    ck_assert_uint_eq (s_count_quarantines (), 0);
    s_stall_for (1000, 1u << s_leader | 1u << s_other, s_one);
    ck_assert_uint_eq (s_quarantine (s_one), LINK_STUCK);
}

TEST (a_stall_is_only_reported_if_all_members_have_one)
{
    s_begin (3);
    s_stall_for (30000, 7, GRID_MAX);
    ck_assert_uint_eq (s_count_quarantines (), 0);
    ck_assert_uint_eq (s_check (s_other, s_one), FINDING_STALLED);
    ck_assert_ptr_nonnull (strstr (s_text, "other members are slow too"));
}

TEST (a_quarantined_member_cannot_force_a_quorum_while_the_voters_are_there)
{
    const char *text;
    s_begin (3);
    s_slow_disk_for (5000, s_one, 4000);
    ck_assert (!grid_leased (&s_grid, s_one));
    ck_assert_uint_eq (grid_admin (&s_grid, s_one, "refound accept-data-loss", &text), ZGRID_MISMATCH);
}

TEST (a_stuck_thread_raises_an_alarm_and_reaches_the_coordinator)
{
    alarms_t alarms = { .changed = false };
    s_begin (3);
    cluster_t *cluster = s_grid.nodes[s_one].cluster;
    stuck_threads_report (cluster, grid_id (&s_grid, s_one), &alarms, 6000, "journal", s_grid.now);
    grid_run (&s_grid, 1000);
    ck_assert (alarms_any_stands (&alarms));
    ck_assert_uint_eq (s_quarantine (s_one), LINK_STUCK);
    stuck_threads_report (cluster, grid_id (&s_grid, s_one), &alarms, 0, "", s_grid.now);
    ck_assert (!alarms_any_stands (&alarms));
}

TEST (a_slow_disk_whose_vote_is_needed_is_only_reported)
{
    s_begin (3);
    grid_kill (&s_grid, s_other);
    grid_run (&s_grid, 10000);
    s_slow_disk_for (5000, s_one, 4000);
    ck_assert_uint_eq (s_check (s_leader, s_one), FINDING_SLOW);
    ck_assert_ptr_nonnull (strstr (s_text, "a quorum needs its vote"));
}
