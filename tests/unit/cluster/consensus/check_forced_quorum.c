//  check_forced_quorum: what becomes of the partitions when one of three members continues alone.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

TEST_CASE ("forced quorum", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (every_partition_forks_and_keeps_only_its_surviving_replicas)
{
    grid_init (&s_grid, 5);
    s_grid.disks = true;
    unsigned survivor = (grid_begin (&s_grid, 3) + 1) % 3, lost = 0;
    node_id_t id = grid_id (&s_grid, survivor);
    s_grid.nodes[survivor].cut = true;
    grid_run (&s_grid, 3000);
    view_t *abandoned = view_copy (grid_view (&s_grid));
    view_t *before = view_copy (cluster_view (s_grid.nodes[survivor].cluster));
    for (unsigned other = 1; other < 3; other++)
        grid_kill (&s_grid, (survivor + other) % 3);
    s_grid.idle_storage = true;
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, survivor, "refound accept-data-loss", &text), ZGRID_OK);
    for (uint32_t partition = 0; partition < before->partitions; partition++) {
        const part_t *part = &grid_view (&s_grid)->parts[partition];
        bool survives = part_has (&before->parts[partition], id);
        ck_assert (part->sealed && forks_are_open (part->forks));
        ck_assert_uint_gt (part->forks[0].epoch, abandoned->parts[partition].epoch);
        ck_assert_uint_eq (part->reps_count, survives ? 1 : 2);
        ck_assert ((part->primary == id) == survives);
        lost += !survives;
    }
    ck_assert (lost > 0 && lost < before->partitions);
    view_destroy (&abandoned);
    view_destroy (&before);
}
