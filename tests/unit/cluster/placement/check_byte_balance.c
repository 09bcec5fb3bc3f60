//  byte_balance: a cluster whose members report sizes places replicas where they fit, comes to rest, and says
//  how much memory it lacks.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/view/sizes.h"
#include "monitoring/checkup/checkup.h"
#include "protocol/status.h"
#include "lib/grid.h"
#include "lib/test.h"

#define S_MB (UINT64_C (1) << 20)
#define S_PARTITIONS 31
#define S_MEMBERS_MAX 8

static grid_t s_grid;
static partition_size_t s_sizes[S_PARTITIONS];
static uint64_t s_limits[S_MEMBERS_MAX], s_dice;
static unsigned s_learners; // How often a partition was seen with a learner

static void
s_set_up (void)
{
    grid_init (&s_grid, 41);
    s_grid.config.partitions = S_PARTITIONS;
    memset (s_sizes, 0, sizeof s_sizes);
    for (unsigned at = 0; at < S_MEMBERS_MAX; at++)
        s_limits[at] = 100 * S_MB;
}

static void
s_tear_down (void)
{
    grid_clear (&s_grid);
}

static uint64_t
s_roll (uint64_t sides)
{
    return hash_random (&s_dice) % sides;
}

static void
s_report (unsigned node)
{
    cluster_t *cluster = s_grid.nodes[node].cluster;
    const view_t *view = cluster ? cluster_view (cluster) : NULL;
    uint32_t actors = s_grid.nodes[node].member.actors;
    for (uint32_t actor = 0; view && actor < actors; actor++) {
        buf_t report = BUF_INIT;
        sizes_encode_limit ((size_limit_t) { s_limits[node], 0 }, &report);
        for (uint32_t partition = actor; partition < S_PARTITIONS; partition += actors)
            if (part_has (&view->parts[partition], grid_id (&s_grid, node)))
                sizes_encode_partition (partition, s_sizes[partition], &report);
        cluster_set_sizes (cluster, actor, buf_bytes (&report));
        buf_clear (&report);
    }
}

static void
s_run (unsigned seconds)
{
    for (unsigned step = 0; step < seconds * 100; step++) {
        for (unsigned node = 0; step % 50 == 0 && node < s_grid.count; node++)
            s_report (node);
        grid_run (&s_grid, 10);
        for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
            s_learners += grid_view (&s_grid)->parts[partition].learner != 0;
    }
}

static void
s_begin (unsigned members)
{
    grid_begin (&s_grid, members);
    s_run (20);
    s_learners = 0;
}

static bool
s_holds (unsigned node, uint32_t partition)
{
    return part_has (&grid_view (&s_grid)->parts[partition], grid_id (&s_grid, node));
}

static uint64_t
s_bytes (unsigned node)
{
    uint64_t bytes = 0;
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        bytes += s_holds (node, partition) ? s_sizes[partition].bytes : 0;
    return bytes;
}

static unsigned
s_count (unsigned node)
{
    unsigned count = 0;
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        count += s_holds (node, partition);
    return count;
}

static void
s_set_all (uint64_t bytes, uint64_t kept)
{
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        s_sizes[partition] = (partition_size_t) { bytes, kept, 0 };
}

//  Gives this size to two partitions that are on the same two members.
static void
s_grow_neighbors (uint64_t bytes)
{
    const part_t *parts = grid_view (&s_grid)->parts;
    for (uint32_t one = 0; one < S_PARTITIONS; one++)
        for (uint32_t other = 0; other < one; other++)
            if (part_has (&parts[one], parts[other].reps[0])
                && part_has (&parts[one], parts[other].reps[1])) {
                s_sizes[one] = s_sizes[other] = (partition_size_t) { bytes, bytes, 0 };
                return;
            }
    ck_abort ();
}

static void
s_expect_rest (void)
{
    uint64_t version = grid_view (&s_grid)->version;
    s_run (15);
    ck_assert_uint_eq (grid_view (&s_grid)->version, version);
    ck_assert_uint_eq (grid_view (&s_grid)->moves_total, 0);
}

static void
s_note (void *arg, const finding_t *finding)
{
    finding_t *wanted = arg;
    if (finding->kind == wanted->kind)
        wanted->number += finding->number + (finding->kind == FINDING_CAPACITY_UNKNOWN);
}

//  The sum of the numbers of that finding, as a member sees it after a survey.
static uint64_t
s_finding (unsigned node, finding_kind_t kind)
{
    cluster_t *cluster = s_grid.nodes[node].cluster;
    finding_t wanted = { .kind = kind };
    cluster_survey (cluster, s_grid.now);
    grid_run (&s_grid, 100);
    cluster_find_capacity (cluster, cluster_view (cluster), s_note, &wanted);
    return wanted.number;
}

static unsigned
s_move (uint32_t partition, unsigned from, unsigned to)
{
    char words[64];
    const char *text = NULL;
    snprintf (words, sizeof words, "move %u n%u n%u", partition, from, to);
    return grid_admin (&s_grid, 0, words, &text);
}

static unsigned
s_first (uint32_t partition, bool holds)
{
    unsigned node = 0;
    while (s_holds (node, partition) != holds)
        node++;
    return node;
}

TEST_CASE ("balance", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (two_large_partitions_are_separated_with_and_without_a_limit, 0, 2)
{
    for (unsigned at = 0; _i && at < S_MEMBERS_MAX; at++)
        s_limits[at] = 0;
    s_begin (4);
    s_grow_neighbors (48 * S_MB);
    s_run (3);
    ck_assert_uint_eq (s_learners, 0); // It may be a short burst
    s_run (20);
    for (unsigned node = 0; node < 4; node++)
        ck_assert_uint_eq (s_bytes (node), 48 * S_MB);
    s_expect_rest ();
    s_learners = 0;
    grid_node_t *coordinator = &s_grid.nodes[grid_coordinator (&s_grid)];
    s_set_all (0, 0);
    s_run (20);
    ck_assert (!cluster_view (coordinator->cluster)->by_bytes);
    s_expect_rest ();
}

TEST (moderate_differences_and_full_caches_move_nothing)
{
    s_begin (4);
    s_grow_neighbors (6 * S_MB);
    s_run (15);
    s_set_all (6 * S_MB, 0);
    s_run (15);
    ck_assert_uint_eq (s_learners, 0);
    ck_assert_uint_eq (s_finding (0, FINDING_CAPACITY), 0);
}

static void
s_describe_floor (void *arg, const finding_t *finding)
{
    if (finding->kind == FINDING_NO_FLOOR)
        finding_describe (finding, nullptr, arg);
}

static void
s_expect_advice_on_floor (const char *words)
{
    cluster_t *cluster = s_grid.nodes[0].cluster;
    buf_t text = BUF_INIT;
    s_run (2);
    uint64_t survey = cluster_survey (cluster, s_grid.now);
    grid_run (&s_grid, 100);
    checkup_t *checkup = checkup_new (cluster, grid_id (&s_grid, 0), survey, s_grid.now);
    const health_t health = { .view = checkup->view,
                              .alarms = checkup->findings,
                              .alarms_count = checkup->count };
    health_find (&health, s_describe_floor, &text);
    buf_add (&text, "", 1);
    const char *advice = strchr ((const char *) text.data, ';');
    ck_assert_msg (advice && strstr (advice, words) && !strstr (advice, "min_sync is 1"), "%s", text.data);
    buf_clear (&text);
    checkup_destroy (&checkup);
}

TEST (a_third_replica_is_advised_only_if_it_fits)
{
    s_begin (3);
    s_set_all (2 * S_MB, 2 * S_MB);
    s_expect_advice_on_floor ("two, run `zgrid set copies 3`");
    s_set_all (4 * S_MB, 4 * S_MB);
    s_expect_advice_on_floor ("two, first raise memory.limit");
    s_set_all (4 * S_MB, 0);
    s_expect_advice_on_floor ("would evict entries");
}

TEST_LOOP (a_member_that_joins_a_tight_cluster_gets_its_share_but_not_the_masters_role, 0, 2)
{
    s_begin (3);
    s_set_all (4 * S_MB, 4 * S_MB);
    node_id_t master = grid_view (&s_grid)->parts[0].primary;
    if (_i) // The master becomes the member that is worst off
        s_limits[grid_number (&s_grid, master)] = 90 * S_MB;
    s_run (10);
    ck_assert (grid_view (&s_grid)->by_bytes);
    grid_start (&s_grid, true);
    s_run (40);
    ck_assert_uint_ge (s_count (3), 15);
    ck_assert_uint_eq (grid_view (&s_grid)->parts[0].primary, master);
    s_expect_rest ();
}

TEST (a_small_member_gets_only_what_fits)
{
    s_limits[3] = 10 * S_MB;
    s_begin (3);
    s_set_all (2 * S_MB, 2 * S_MB);
    s_run (2);
    grid_start (&s_grid, true);
    s_run (40);
    ck_assert_uint_gt (s_bytes (3), 0);
    ck_assert_uint_le (s_bytes (3), s_limits[3] * 3 / 4);
    s_expect_rest ();
}

TEST_LOOP (any_sizes_come_to_rest_even_if_they_keep_changing_a_little, 0, 25)
{
    s_dice = (uint64_t) _i;
    unsigned members = 3 + (unsigned) s_roll (4);
    for (unsigned at = 0; at < members; at++)
        s_limits[at] = s_roll (6) ? (40 + s_roll (120)) * S_MB : 0;
    s_begin (members);
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++) {
        uint64_t bytes = s_roll (8) ? s_roll (3 * S_MB) : s_roll (60 * S_MB);
        s_sizes[partition] = (partition_size_t) { bytes, s_roll (4) ? bytes : 0, 0 };
    }
    s_run (40);
    s_expect_rest ();
    for (unsigned round = 0; round < 8; round++) {
        uint64_t version = grid_view (&s_grid)->version;
        for (uint32_t partition = round % 2; partition < S_PARTITIONS; partition += 2) {
            partition_size_t *size = &s_sizes[partition];
            size->bytes = round / 2 % 2 ? size->bytes / 101 * 100 : size->bytes / 100 * 101;
            size->kept = size->kept ? size->bytes : 0;
        }
        s_run (7);
        ck_assert (round < 4 || grid_view (&s_grid)->version == version);
    }
    ck_assert (grid_healthy (&s_grid));
}

TEST_CASE ("capacity", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_failure_that_would_not_fit_is_announced_and_nothing_is_sent_in_vain)
{
    grid_begin (&s_grid, 3);
    ck_assert_uint_eq (s_finding (0, FINDING_CAPACITY_UNKNOWN), 1);
    s_set_all (3 * S_MB, 3 * S_MB);
    s_run (20);
    ck_assert_uint_eq (s_finding (1, FINDING_CAPACITY) + s_finding (1, FINDING_CAPACITY_UNKNOWN), 0);
    s_set_all (4 * S_MB, 4 * S_MB);
    s_run (10);
    ck_assert_uint_eq (s_finding (1, FINDING_CAPACITY), 2 * (4 * S_PARTITIONS - 100) * S_MB);
    ck_assert_uint_eq (s_finding (1, FINDING_MEMORY_MISSING), 0);
    grid_kill (&s_grid, 2);
    s_run (20);
    ck_assert_uint_eq (s_bytes (0), 104 * S_MB);
    ck_assert_uint_eq (s_finding (0, FINDING_MEMORY_MISSING), 2 * (4 * S_PARTITIONS - 100) * S_MB);
    s_learners = 0;
    s_run (10);
    ck_assert_uint_eq (s_learners, 0);
    s_limits[0] = s_limits[1] = 200 * S_MB;
    s_run (10);
    ck_assert_uint_eq (s_count (0) + s_count (1), 2 * S_PARTITIONS);
}

TEST (an_older_report_of_a_backup_does_not_replace_that_of_the_primary)
{
    s_begin (3);
    s_set_all (4 * S_MB, 4 * S_MB);
    s_run (10);
    const view_t *view = grid_view (&s_grid);
    for (unsigned node = 0; node < 3; node++) {
        for (uint32_t partition = 0; partition < S_PARTITIONS; partition++) {
            uint64_t bytes = view->parts[partition].primary == grid_id (&s_grid, node) ? 4 * S_MB : S_MB;
            s_sizes[partition] = (partition_size_t) { bytes, bytes, 0 };
        }
        s_report (node);
    }
    for (unsigned node = 0; node < 3; node++)
        ck_assert_uint_eq (s_finding (node, FINDING_CAPACITY), 2 * (4 * S_PARTITIONS - 100) * S_MB);
}

TEST (missing_replicas_avoid_a_member_without_room)
{
    s_limits[0] = 20 * S_MB;
    s_begin (4);
    s_set_all (S_MB, S_MB);
    s_run (20);
    uint64_t before = s_bytes (0);
    grid_kill (&s_grid, 3);
    s_run (10);
    ck_assert_uint_eq (s_count (0) + s_count (1) + s_count (2), 2 * S_PARTITIONS);
    ck_assert_uint_le (s_bytes (0), before > 15 * S_MB ? before : 15 * S_MB);
}

//  The cache is full, or has room for the missing member's replicas.
TEST_LOOP (only_a_rebuild_that_would_evict_waits_for_the_missing_member, 0, 2)
{
    s_grid.config.return_wait = 20000;
    s_begin (4);
    s_set_all (_i ? S_MB : 13 * S_MB / 2, 0);
    s_run (5);
    s_learners = 0;
    s_grid.nodes[(grid_coordinator (&s_grid) + 1) % 4].cut = true;
    s_run (15);
    ck_assert ((s_learners > 0) == _i);
    char names[32];
    uint64_t left;
    const cluster_t *coordinator = s_grid.nodes[grid_coordinator (&s_grid)].cluster;
    ck_assert (
        (cluster_deferred_rebuilds (coordinator, REBUILD_WAIT_EVICTION, names, sizeof names, &left) == 0)
        == _i);
    s_run (15);
    ck_assert_uint_gt (s_learners, 0);
}

//  The stopping member waits for a new replica, so that replica must not wait for the member's return.
TEST (a_member_of_a_full_cache_can_stop_while_another_is_drained)
{
    s_grid.disks = true;
    s_grid.config.return_wait = 60000;
    s_begin (4);
    s_set_all (13 * S_MB / 2, 0);
    s_run (5);
    const part_t *part = &grid_view (&s_grid)->parts[5];
    cluster_t *stopping = s_grid.nodes[grid_number (&s_grid, part->primary)].cluster;
    node_id_t backup = part->reps[part->reps[0] == part->primary];
    s_grid.idle_storage = true;
    cluster_leave (s_grid.nodes[grid_number (&s_grid, backup)].cluster, s_grid.now);
    s_run (1);
    cluster_stop (stopping, s_grid.now);
    s_run (1);
    s_grid.idle_storage = false;
    s_run (10);
    ck_assert (cluster_stop_work (stopping).is_handed_over);
}

TEST (a_returned_member_gets_its_own_partitions_back)
{
    s_begin (4);
    unsigned away = (grid_coordinator (&s_grid) + 1) % 4;
    bool had[S_PARTITIONS];
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        had[partition] = s_holds (away, partition);
    s_grid.nodes[away].cut = true;
    s_run (4);
    ck_assert_uint_eq (s_count (away), 0);
    s_grid.nodes[away].cut = false;
    s_run (10);
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        ck_assert (s_holds (away, partition) == had[partition]);
    s_expect_rest ();
}

TEST_CASE ("by hand", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_moved_partition_stays_until_it_is_unpinned, 0, 2)
{
    s_begin (4);
    const part_t *part = &grid_view (&s_grid)->parts[5];
    unsigned from = grid_number (&s_grid, part->reps[_i]), to = s_first (5, false);
    ck_assert_uint_eq (s_move (5, from, to), ZGRID_OK);
    s_run (20);
    ck_assert (s_holds (to, 5) && !s_holds (from, 5) && grid_view (&s_grid)->parts[5].pinned);
    s_expect_rest ();
    const char *text = NULL;
    ck_assert_uint_eq (grid_admin (&s_grid, 1, "unpin 5", &text), ZGRID_OK);
    ck_assert (!grid_view (&s_grid)->parts[5].pinned);
}

static void
s_return_with_limit (unsigned node, uint64_t limit)
{
    grid_kill (&s_grid, node);
    s_run (3);
    s_limits[node] = limit;
    grid_return (&s_grid, node);
    s_run (20);
}

TEST_LOOP (a_member_that_is_far_too_small_holds_nothing_until_it_has_room, 0, 2)
{
    s_grid.disks = true;
    s_grid.config.return_wait = 10000;
    s_set_all (S_MB, _i ? S_MB : 0);
    s_begin (3);
    s_return_with_limit (1, 4 * S_MB);
    ck_assert_uint_eq (s_count (1), 0);
    s_expect_rest ();
    s_limits[1] = 40 * S_MB;
    s_run (20);
    ck_assert_uint_ge (s_count (1), 20);
}

TEST (a_rolling_restart_can_shrink_a_whole_cache)
{
    s_grid.disks = true;
    s_set_all (S_MB, 0);
    s_begin (3);
    for (unsigned node = 0; node < 3; node++)
        s_return_with_limit (node, 4 * S_MB);
    for (unsigned node = 0; node < 3; node++)
        ck_assert_uint_ge (s_count (node), 20);
}

TEST (impossible_moves_are_refused)
{
    s_begin (4);
    unsigned holder = s_first (5, true), other = s_first (5, false);
    ck_assert_uint_eq (s_move (5, other, holder), ZGRID_MISMATCH);
    ck_assert_uint_eq (s_move (5, holder, holder), ZGRID_MISMATCH);
    ck_assert_uint_eq (s_move (S_PARTITIONS, holder, other), ZGRID_NOTFOUND);
    s_limits[other] = S_MB;
    s_sizes[5] = (partition_size_t) { 2 * S_MB, 2 * S_MB, 0 };
    s_run (2);
    ck_assert_uint_eq (s_move (5, holder, other), ZGRID_MISMATCH);
}

TEST (a_failed_move_keeps_the_replica)
{
    s_begin (4);
    unsigned from = s_first (5, true), to = s_first (5, false);
    s_grid.nodes[to].full = true;
    ck_assert_uint_eq (s_move (5, from, to), ZGRID_OK);
    s_run (5);
    ck_assert (s_holds (from, 5) && !grid_view (&s_grid)->parts[5].replaced);
}
