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

#define FORCE "refound accept-data-loss"

//  Starts four members with persistence, and returns a voter or the member that does not vote.
static unsigned
s_begin_with (bool voter)
{
    grid_init (&s_grid, 5);
    s_grid.disks = true;
    s_grid.config.restart_wait = 60000;
    grid_begin (&s_grid, 4);
    unsigned node = 0;
    while (view_is_voter (grid_view (&s_grid), grid_id (&s_grid, node)) != voter)
        node++;
    return node;
}

static void
s_kill_all (void)
{
    for (unsigned node = 0; node < s_grid.count; node++)
        grid_kill (&s_grid, node);
}

TEST_LOOP (a_restarted_survivor_forces_a_quorum_once_it_has_listened_for_the_voters, 0, 2)
{
    unsigned survivor = s_begin_with (_i);
    ck_assert_uint_eq (grid_admin (&s_grid, survivor, "map orders ttl 5000", NULL), ZGRID_OK);
    grid_run (&s_grid, 500);
    s_kill_all ();
    grid_return (&s_grid, survivor);
    ck_assert_uint_eq (grid_admin (&s_grid, survivor, FORCE, NULL), ZGRID_TRYAGAIN);
    grid_run (&s_grid, 3000);
    ck_assert_uint_eq (grid_admin (&s_grid, survivor, FORCE, NULL), ZGRID_OK);
    grid_run (&s_grid, 3000);
    ck_assert (grid_leased (&s_grid, survivor));
    ck_assert_str_eq (view_map (grid_view (&s_grid), bytes_str ("orders"))->name, "orders");
}

//  Their disks fail, so the other voters are back but cannot readmit anybody.
TEST_LOOP (a_restarted_member_refuses_while_a_majority_is_back, 0, 2)
{
    unsigned survivor = s_begin_with (_i);
    s_kill_all ();
    for (unsigned node = 0; node < s_grid.count; node++) {
        s_grid.nodes[node].broken = node != survivor;
        grid_return (&s_grid, node);
    }
    for (unsigned step = 0; step < 100; step++) {
        ck_assert_uint_ne (grid_admin (&s_grid, survivor, FORCE, NULL), ZGRID_OK);
        grid_run (&s_grid, 50);
    }
    ck_assert (!cluster_view (s_grid.nodes[survivor].cluster));
    ck_assert_uint_eq (grid_admin (&s_grid, survivor, FORCE, NULL), ZGRID_MISMATCH);
}

TEST_LOOP (an_unchecked_adopted_copy_cannot_force_a_quorum, 0, 2)
{
    unsigned survivor = s_begin_with (_i);
    s_kill_all ();
    s_grid.nodes[survivor].vote.adopted = true;
    grid_return (&s_grid, survivor);
    grid_run (&s_grid, 10000);
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, survivor, FORCE, &text), ZGRID_MISMATCH);
    ck_assert (strstr (text, "adopted copy"));
}
