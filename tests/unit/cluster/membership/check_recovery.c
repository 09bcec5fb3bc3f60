//  check_recovery: when an operator accepts the loss of a partition, the coordinator asks members with a
//  folder for copies that had left the set, and takes the newest.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;
static unsigned s_living[3];

static const part_t *
s_part (void)
{
    return &grid_view (&s_grid)->parts[0];
}

//  Of five members, those with the copies of partition 0 end.
static void
s_lose (bool disks)
{
    grid_init (&s_grid, 23);
    s_grid.disks = disks;
    s_grid.config.voters_max = 5;
    grid_begin (&s_grid, 5);
    const part_t part = *s_part ();
    for (unsigned node = 0, count = 0; node < 5; node++)
        if (part_has (&part, grid_id (&s_grid, node)))
            grid_kill (&s_grid, node);
        else
            s_living[count++] = node;
    grid_run (&s_grid, 5000);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static uint64_t
s_recover (void)
{
    const bytes_t words[] = { bytes_str ("recover"), bytes_str ("0"), bytes_str ("accept-data-loss") };
    uint64_t number = cluster_admin (s_grid.nodes[s_living[0]].cluster, words, 3, s_grid.now);
    grid_run (&s_grid, 500);
    return number;
}

static void
s_offer (unsigned living, uint64_t epoch, uint64_t offer)
{
    grid_node_t *node = &s_grid.nodes[s_living[living]];
    ck_assert_uint_gt (node->offer_requests, 0);
    cluster_request (node->cluster, PEER_OFFER, 0, epoch, offer, s_grid.now);
    grid_run (&s_grid, 300);
}

static const char *
s_answer (uint64_t number, unsigned wanted)
{
    unsigned status;
    const char *text;
    ck_assert (cluster_answer (s_grid.nodes[s_living[0]].cluster, number, &status, &text, s_grid.now));
    ck_assert_uint_eq (status, wanted);
    return text;
}

TEST_CASE ("recovery", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (the_newest_copy_is_taken_whoever_has_it, 0, 3)
{
    s_lose (true);
    uint64_t number = s_recover (), epoch = s_part ()->epoch;
    for (unsigned at = 0; at < 3; at++) {
        ck_assert_uint_eq (s_part ()->epoch, epoch);
        s_offer (at, epoch, at == (unsigned) _i ? 9 : at);
    }
    ck_assert_ptr_nonnull (
        strstr (s_answer (number, ZGRID_OK), "partition 0 resumes from an older replica on n"));
    ck_assert_uint_eq (s_part ()->primary, grid_id (&s_grid, s_living[_i]));
}

TEST (without_a_copy_it_begins_empty)
{
    s_lose (true);
    uint64_t number = s_recover (), epoch = s_part ()->epoch;
    for (unsigned at = 0; at < 3; at++)
        s_offer (at, epoch, 0);
    ck_assert_str_eq (s_answer (number, ZGRID_OK), "");
    ck_assert_uint_gt (s_part ()->epoch, epoch);
}

TEST (an_offer_of_another_epoch_is_no_answer)
{
    s_lose (true);
    uint64_t number = s_recover (), epoch = s_part ()->epoch;
    for (unsigned at = 0; at < 3; at++)
        s_offer (at, epoch - (at == 2), 5);
    grid_run (&s_grid, 3300);
    ck_assert_ptr_nonnull (strstr (s_answer (number, ZGRID_TRYAGAIN), "has not answered"));
    ck_assert_uint_eq (s_part ()->epoch, epoch);
}

//  A second member dies while it rebuilds a replica of the first.
TEST (a_rebuild_whose_source_has_died_does_not_block_the_others)
{
    grid_init (&s_grid, 23);
    s_grid.config.voters_max = 5;
    s_grid.config.partitions = 60;
    s_grid.config.moves_max = 1;
    grid_begin (&s_grid, 5);
    grid_run (&s_grid, 20000);
    grid_kill (&s_grid, 4);
    node_id_t source = 0;
    while (!source) {
        grid_run (&s_grid, 1);
        for (uint32_t partition = 0; partition < s_grid.config.partitions; partition++)
            if (grid_view (&s_grid)->parts[partition].learner)
                source = grid_view (&s_grid)->parts[partition].primary;
    }
    grid_kill (&s_grid, grid_number (&s_grid, source));
    grid_run (&s_grid, 20000);

    const view_t *view = grid_view (&s_grid);
    ck_assert_uint_gt (view_health (view).lost, 0);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        ck_assert_uint_ne (view_live (view, &view->parts[partition]), 1);
}

static uint64_t
s_recover_all (void)
{
    const bytes_t words[] = { bytes_str ("recover"), bytes_str ("all"), bytes_str ("accept-data-loss") };
    return cluster_admin (s_grid.nodes[s_living[0]].cluster, words, 3, s_grid.now);
}

//  With persistence, a different member offers an older replica of each partition.
TEST_LOOP (all_lost_partitions_are_recovered_with_one_request, 0, 2)
{
    grid_init (&s_grid, 23);
    s_grid.disks = _i;
    s_grid.config.voters_max = 5;
    s_grid.config.copies = 1;
    grid_begin (&s_grid, 5);
    for (unsigned node = 0; node < 5; node++)
        if (node < 3)
            s_living[node] = node;
        else
            grid_kill (&s_grid, node);
    grid_run (&s_grid, 5000);
    view_t *before = view_copy (grid_view (&s_grid));
    ck_assert_uint_ge (view_health (before).lost, 2);

    uint64_t number = s_recover_all ();
    for (unsigned round = 0; round < 20; round++) {
        grid_run (&s_grid, 50);
        for (uint32_t partition = 0; partition < before->partitions; partition++)
            for (unsigned node = 0; node < 3; node++)
                cluster_request (s_grid.nodes[node].cluster, PEER_OFFER, partition,
                                 before->parts[partition].epoch, node == partition % 3 ? 7 : 0, s_grid.now);
    }
    s_answer (number, ZGRID_OK);
    const view_t *after = grid_view (&s_grid);
    ck_assert_uint_eq (view_health (after).lost, 0);
    for (uint32_t partition = 0; partition < before->partitions; partition++) {
        node_id_t primary = after->parts[partition].primary;
        if (view_live (before, &before->parts[partition]))
            ck_assert_uint_eq (primary, before->parts[partition].primary);
        else if (s_grid.disks)
            ck_assert_uint_eq (primary, grid_id (&s_grid, partition % 3));
    }
    view_destroy (&before);
}

//  A partition is reported as lost once the connection to its replica closes, before that member is SUSPECT.
TEST (a_partition_can_be_recovered_as_soon_as_it_is_reported_lost)
{
    grid_init (&s_grid, 23);
    s_grid.config.copies = 1;
    s_living[0] = grid_begin (&s_grid, 3);
    uint32_t partition = 0;
    while (grid_view (&s_grid)->parts[partition].primary == grid_id (&s_grid, s_living[0]))
        partition++;
    const part_t part = grid_view (&s_grid)->parts[partition];
    cluster_t *coordinator = s_grid.nodes[s_living[0]].cluster;
    grid_kill (&s_grid, grid_number (&s_grid, part.primary));
    cluster_gone (coordinator, part.primary);

    char digits[12];
    snprintf (digits, sizeof digits, "%u", partition);
    const bytes_t words[] = { bytes_str ("recover"), bytes_str (digits), bytes_str ("accept-data-loss") };
    uint64_t number = cluster_admin (coordinator, words, 3, s_grid.now);
    grid_run (&s_grid, 4500);
    s_answer (number, ZGRID_OK);
    ck_assert_uint_gt (grid_view (&s_grid)->parts[partition].epoch, part.epoch);
}

TEST (members_without_a_folder_are_not_asked)
{
    s_lose (false);
    s_answer (s_recover (), ZGRID_OK);
    for (unsigned at = 0; at < 3; at++)
        ck_assert_uint_eq (s_grid.nodes[s_living[at]].offer_requests, 0);
}
