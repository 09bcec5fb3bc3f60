//  check_numbering: the ranges of epochs through upgrades and restores, and other wraps in a cluster.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "cluster/cluster_impl.h"
#include "cluster/view/lease.h"
#include "cluster/view/view.h"
#include "lib/test.h"
#include "data/locks/lock.h"

#define WIDE(epoch) ((uint64_t) (epoch) << NUMBERING_WIDE_BITS)
#define RANGE (UINT64_C (1) << NUMBERING_BITS)

static const numbering_t s_new = { 0, 1, NUMBERING_BITS };
static view_t *s_view;

static const numbering_t *
s_open (uint64_t epoch)
{
    s_view = view_new (2);
    s_view->parts[0].epoch = 3;
    s_view->parts[1].epoch = epoch;
    return &s_view->numbering;
}

static void
s_close (void)
{
    view_destroy (&s_view);
}

TEST_CASE ("numbering", .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST (a_million_restarts_leave_tokens_to_the_clock)
{
    ck_assert_uint_lt (numbering_start (&s_new, 4000000), LOCK_CLOCK_BASE);
    ck_assert_uint_le (numbering_start (&s_new, LOCK_EPOCH_MAX + 1), NUMBERING_EXACT_MAX);
}

TEST (an_upgrade_narrows_only_the_ranges_of_future_epochs)
{
    const numbering_t *numbering = s_open (100);
    ck_assert_uint_eq (numbering_hard_limit (numbering, 100), UINT64_MAX);
    ck_assert (numbering_upgrade (s_view));
    ck_assert (!numbering_upgrade (s_view));
    for (uint64_t epoch = 1; epoch < 200; epoch++) {
        uint64_t start = numbering_start (numbering, epoch);
        ck_assert_uint_eq (start, epoch <= 101 ? WIDE (epoch) : WIDE (101) + (epoch - 101) * RANGE);
        ck_assert_uint_eq (numbering_epoch_of (numbering, start), epoch);
        ck_assert_uint_eq (numbering_epoch_of (numbering, start - 1), epoch - 1);
        ck_assert_uint_gt (numbering_soft_limit (numbering, epoch), start);
        ck_assert (numbering_is_jump (numbering, start, numbering_hard_limit (numbering, epoch - 1) + 1000));
        ck_assert (!numbering_is_jump (numbering, start, start - 1000000));
    }
}

TEST_LOOP (a_restore_starts_above_the_backup_and_above_the_cluster, 0, 4)
{
    static const uint64_t backups[] = { 1, 97, 5000, LOCK_EPOCH_MAX - 1 };
    const numbering_t *numbering = s_open (100000);
    s_view->numbering = s_new;
    ck_assert (!numbering_restore (s_view, LOCK_EPOCH_MAX, 0) && !numbering_restore (s_view, UINT64_MAX, 0));
    ck_assert (numbering_restore (s_view, backups[_i], 0));
    uint64_t start = numbering_start (numbering, s_view->restored), own = numbering_start (&s_new, 100001);
    ck_assert_uint_eq (start, own > WIDE (backups[_i] + 1) ? own : WIDE (backups[_i] + 1));
    ck_assert_uint_eq (s_view->parts[0].epoch, s_view->restored);
    ck_assert_uint_lt (numbering_epoch_of (numbering, start - 1), s_view->restored);
    ck_assert_uint_le (numbering_start (numbering, 100000), start);
}

TEST (a_restore_shifts_the_ranges_at_random)
{
    const numbering_t *numbering = s_open (10);
    s_view->numbering = s_new;
    ck_assert (numbering_restore (s_view, 1, 12345));
    ck_assert_uint_eq (numbering_start (numbering, s_view->restored), WIDE (2) + 12345);
    for (uint64_t epoch = s_view->restored; epoch < 3000; epoch++) {
        uint64_t next = numbering_start (numbering, epoch + 1);
        ck_assert_uint_eq (numbering_epoch_of (numbering, next - 1), epoch);
        ck_assert (numbering_is_jump (numbering, next, numbering_hard_limit (numbering, epoch)));
        ck_assert (!numbering_is_jump (numbering, next + 1, numbering_hard_limit (numbering, epoch)));
        ck_assert_uint_ge (WIDE (numbering_backup_epoch (numbering, epoch) + 1), next);
    }
}

TEST (the_wide_range_of_a_backup_covers_all_its_numbers)
{
    for (uint64_t epoch = 1; epoch < 5000; epoch++)
        ck_assert_uint_ge (WIDE (numbering_backup_epoch (&s_new, epoch) + 1),
                           numbering_start (&s_new, epoch + 1));
}

TEST (a_log_gets_epochs_for_2_to_the_50_entries)
{
    uint64_t epoch = 1;
    while (numbering_soft_limit (&s_new, epoch) < UINT64_C (1) << 50)
        epoch = numbering_extend (&s_new, epoch, numbering_soft_limit (&s_new, epoch));
    ck_assert_uint_lt (epoch, LOCK_EPOCH_MAX / 4);
    ck_assert_uint_gt (numbering_soft_limit (&s_new, numbering_extend (&s_new, 1, WIDE (3))), WIDE (3));
    ck_assert_uint_eq (numbering_extend (&s_new, 1, UINT64_MAX), VIEW_EPOCH_MAX);
}

TEST (a_lease_tells_generations_apart_when_they_wrap)
{
    lease_t lease;
    lease_init (&lease);
    for (uint64_t generation = LEASE_GENERATION_MASK; generation < LEASE_GENERATION_MASK + 3; generation++) {
        lease_set (&lease, 1000, generation);
        ck_assert (lease_valid (&lease, generation, 999));
        ck_assert (!lease_valid (&lease, generation, 1000) && !lease_valid (&lease, generation - 1, 999));
    }
}

TEST (the_list_of_removed_members_keeps_the_newest)
{
    static cluster_t cluster;
    const node_id_t last = 2 * CLUSTER_GONE_MAX + 5;
    for (node_id_t id = 1; id <= last; id++)
        gone_add (&cluster, id, "");
    for (node_id_t id = 1; id <= last; id++)
        ck_assert (gone_has (&cluster, id) == (id > last - CLUSTER_GONE_MAX));
    mem_free (cluster.gone);
}

TEST (jumps_land_anywhere_well_before_the_soft_limit)
{
    uint64_t start = numbering_start (&s_new, 7), choices = UINT64_C (1) << 27;
    ck_assert_uint_eq (numbering_jump_target (&s_new, 7, 12345), start + 12345);
    ck_assert_uint_eq (numbering_jump_target (&s_new, 7, UINT64_MAX), start + choices - 1);
    ck_assert_uint_le (start + 2 * choices, numbering_soft_limit (&s_new, 7));
    ck_assert_uint_lt (numbering_jump_target (&s_new, LOCK_EPOCH_MAX, UINT64_MAX), NUMBERING_EXACT_MAX);
}
