//  check_swept_partitions: when the sweep for old hashes begins and ends in the view.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;

static void
s_setup (void)
{
    grid_init (&s_grid, 31);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static void
s_order (const char *words)
{
    const char *text;
    ck_assert_msg (grid_admin (&s_grid, 0, words, &text) == ZGRID_OK, "%s: %s", words, text);
    grid_run (&s_grid, 500);
}

static void
s_upgrade (void)
{
    s_grid.config.level = VIEW_LEVEL_OLDEST;
    grid_begin (&s_grid, 3);
    ck_assert (view_format (grid_view (&s_grid)).has_old_hashes && !grid_view (&s_grid)->hash_sweep);
    for (unsigned node = 0; node < 3; node++)
        s_grid.nodes[node].cluster->config.level = VIEW_LEVEL;
    const char *text;
    for (unsigned attempt = 0; attempt < 5 && grid_admin (&s_grid, 0, "upgrade finish", &text); attempt++)
        grid_run (&s_grid, 500);
    grid_run (&s_grid, 500);
    ck_assert (grid_view (&s_grid)->level == VIEW_LEVEL && grid_view (&s_grid)->hash_sweep);
}

//  The primaries of the partitions from `first` on report a sweep.
static void
s_report (uint32_t first, uint64_t sweep)
{
    const view_t *view = grid_view (&s_grid);
    view_t *copy = view_copy (view);
    for (uint32_t partition = first; partition < copy->partitions; partition++) {
        const part_t *part = &copy->parts[partition];
        cluster_request (s_grid.nodes[grid_number (&s_grid, part->primary)].cluster, PEER_SWEPT, partition,
                         part->epoch, sweep, s_grid.now);
    }
    view_destroy (&copy);
    grid_run (&s_grid, 500);
}

static bool
s_has_old_hashes (void)
{
    return view_format (grid_view (&s_grid)).has_old_hashes;
}

TEST_CASE ("sweep", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (it_ends_when_every_partition_has_reported_this_sweep)
{
    s_upgrade ();
    uint64_t sweep = grid_view (&s_grid)->hash_sweep;
    s_report (0, sweep - 1);
    s_report (1, sweep);
    ck_assert (s_has_old_hashes ());
    s_report (0, sweep);
    ck_assert (!s_has_old_hashes ());
}

TEST (the_report_of_an_earlier_epoch_does_not_count)
{
    s_upgrade ();
    uint64_t sweep = grid_view (&s_grid)->hash_sweep;
    s_report (1, sweep);
    part_t last = grid_view (&s_grid)->parts[grid_view (&s_grid)->partitions - 1];
    cluster_request (s_grid.nodes[grid_number (&s_grid, last.primary)].cluster, PEER_EXTEND,
                     grid_view (&s_grid)->partitions - 1, last.epoch, 0, s_grid.now);
    grid_run (&s_grid, 500);
    part_t first = grid_view (&s_grid)->parts[0];
    cluster_request (s_grid.nodes[grid_number (&s_grid, first.primary)].cluster, PEER_SWEPT, 0, first.epoch,
                     sweep, s_grid.now);
    grid_run (&s_grid, 500);
    ck_assert (s_has_old_hashes ());
    s_report (grid_view (&s_grid)->partitions - 1, sweep);
    ck_assert (!s_has_old_hashes ());
}

TEST (only_the_restore_of_an_older_backup_starts_it_in_a_new_cluster)
{
    static const struct {
        const char *end;
        bool sweeps;
    } restores[] = { { "restore end current", false },
                     { "restore end", true },
                     { "restore end current", false } };
    grid_begin (&s_grid, 3);
    s_order ("restore end");
    ck_assert (!s_has_old_hashes ());
    for (size_t at = 0; at < sizeof restores / sizeof *restores; at++) {
        s_order ("restore begin 2");
        s_order ("restore empty 1");
        s_order (restores[at].end);
        ck_assert_int_eq (s_has_old_hashes (), restores[at].sweeps);
    }
}
