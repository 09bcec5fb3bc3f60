//  check_ap_learner: a primary finds out when its learner has the entries of AP maps, and how they get there.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/ap_net.h"
#include "lib/test.h"
#include "storage/ap/ap_learner.h"

TEST_CASE ("ap_learner", .timeout = TEST_TIMEOUT);

enum { PRIMARY, BACKUP, LEARNER };

static void
s_start (uint64_t seed, int count, size_t size)
{
    ap_net_start (2, seed);
    char *text = calloc (size + 1, 1), key[24];
    ck_assert_ptr_nonnull (text);
    memset (text, 'x', size);
    for (int index = 0; index < count; index++) {
        snprintf (key, sizeof key, "key%d", index);
        ap_net_put (PRIMARY, key, text);
        ap_net_run (5);
    }
    free (text);
    ap_net_run (100);
}

static void
s_new_epoch (node_id_t learner)
{
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++) {
        ap_net.view->parts[partition].learner = learner;
        ap_net.view->parts[partition].epoch++;
    }
}

static void
s_add_learner (void)
{
    s_new_epoch (LEARNER + 1);
    for (uint32_t node = 0; node < AP_NODES; node++)
        ap_net_give_view (node);
}

//  Sums up the progress of all partitions.
static ap_learner_progress_t
s_progress (void)
{
    ap_learner_progress_t sum = { .is_complete = true };
    for (uint32_t local = 0; local < AP_PARTITIONS; local++) {
        ap_learner_progress_t one = ap_learner_progress (ap_net.nodes[PRIMARY].ap, local, ap_net.now);
        sum.is_complete &= one.is_complete;
        sum.has_failed |= one.has_failed;
        sum.active_at = one.active_at > sum.active_at ? one.active_at : sum.active_at;
        sum.bytes += one.bytes;
    }
    return sum;
}

//  Asks as a primary does, and returns true if the learner has confirmed everything within that time.
static bool
s_await (uint64_t duration)
{
    for (uint64_t waited = 0; waited < duration && !s_progress ().is_complete; waited += 10) {
        for (uint32_t local = 0; waited % 250 == 0 && local < AP_PARTITIONS; local++)
            ap_learner_ask (ap_net.nodes[PRIMARY].ap, local);
        ap_net_run (10);
    }
    return s_progress ().is_complete;
}

static ap_stats_t
s_stats (uint32_t node)
{
    return ap_stats (ap_net.nodes[node].ap);
}

static uint64_t
s_sent (void)
{
    return s_stats (PRIMARY).repaired + s_stats (BACKUP).repaired;
}

TEST_LOOP (a_learner_is_complete_only_with_every_entry, 0, 12)
{
    s_start ((uint64_t) _i, 1000, 2000);
    ap_net.loss = 20;
    s_add_learner ();
    ck_assert (!s_progress ().is_complete);
    ck_assert (s_await (60000));
    ck_assert_uint_eq (s_stats (LEARNER).entries, 1000);
    ck_assert_uint_ge (s_progress ().bytes, 1000 * 2000);
    ap_net_stop ();
}

TEST_LOOP (each_entry_is_sent_once_however_large_it_is, 0, 2)
{
    const int count = _i ? 24 : 1000;
    s_start (1, count, _i ? 1500000 : 2000);
    const uint64_t before = s_sent ();
    ap_net.bandwidth = 20 * PEER_SLOWEST_LINK;
    s_add_learner ();
    ap_net_run (25);
    ck_assert_uint_le (s_sent () - before, _i ? AP_PARTITIONS : 500);
    ck_assert (s_await (60000));
    ck_assert_uint_eq (s_stats (LEARNER).entries, count);
    ck_assert_uint_eq (s_sent () - before, count);
    ap_net_stop ();
}

TEST (a_new_epoch_needs_a_new_confirmation_but_no_new_copy)
{
    s_start (2, 100, 100);
    s_add_learner ();
    ck_assert (s_await (5000));
    ap_net_run (500);
    const uint64_t sent = s_sent ();
    s_add_learner ();
    ck_assert (!s_progress ().is_complete);
    ck_assert (s_await (5000));
    ck_assert_uint_eq (s_sent (), sent);
    ap_net_stop ();
}

//  It may still get a view in which it is not a learner, and would then drop its entries.
TEST (a_learner_with_an_old_view_confirms_nothing)
{
    s_start (3, 100, 100);
    s_add_learner ();
    ck_assert (s_await (5000));
    s_new_epoch (0);
    s_new_epoch (LEARNER + 1);
    ap_net_give_view (PRIMARY);
    ck_assert (!s_await (5000));
    ap_net_give_view (LEARNER);
    ck_assert (s_await (5000));
    ap_net_stop ();
}

TEST (a_learner_that_refuses_entries_fails)
{
    s_start (4, 100, 100);
    ap_net_keep ();
    ap_net.nodes[LEARNER].full = true;
    s_add_learner ();
    ck_assert (!s_await (5000));
    ck_assert (s_progress ().has_failed);
    ap_net.nodes[LEARNER].full = false;
    s_add_learner ();
    ck_assert (!s_progress ().has_failed);
    ck_assert (s_await (5000));
    ap_net_stop ();
}

TEST (a_silent_or_finished_learner_shows_no_activity)
{
    s_start (5, 100, 100);
    ap_net_cut (PRIMARY, LEARNER, true);
    s_add_learner ();
    ck_assert (!s_await (5000));
    ck_assert_uint_eq (s_progress ().active_at, 0);
    ap_net_cut (PRIMARY, LEARNER, false);
    ck_assert (s_await (5000));
    const uint64_t finished_at = ap_net.now;
    ap_net_run (10000);
    ck_assert_uint_le (s_progress ().active_at, finished_at);
    ap_net_stop ();
}

TEST_LOOP (conflicts_on_a_hot_key_do_not_hold_up_a_learner, 0, 5)
{
    s_start ((uint64_t) _i + 6, 100, 100);
    s_add_learner ();
    for (int step = 0; step < 200; step++) {
        ap_net_put (PRIMARY, "key1", "primary");
        ap_net_run (5);
        ap_net_put (BACKUP, "key1", "backup");
        ap_net_run (5);
    }
    ck_assert (s_progress ().is_complete);
    ap_net_stop ();
}

//  With _i, it is not added again, and must drop entries that would otherwise outlive their tombstones.
TEST_LOOP (a_former_replica_keeps_its_entries_for_a_while_if_none_has_replaced_it, 0, 2)
{
    s_start (11, 100, 100);
    const uint64_t sent = s_sent ();
    ap_net.view->copies = 2;
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++)
        ap_net_set_reps (partition, &(node_id_t) { PRIMARY + 1 }, 1);
    ap_net_give_view (PRIMARY);
    ap_net_give_view (BACKUP);
    ap_net_run (_i ? AP_GRACE / 2 + 1000 : 5000);
    ck_assert_uint_eq (s_stats (BACKUP).entries, _i ? 0 : 100);
    s_new_epoch (BACKUP + 1);
    ap_net_give_view (PRIMARY);
    ap_net_give_view (BACKUP);
    ck_assert (s_await (5000));
    ck_assert_uint_eq (s_stats (BACKUP).entries, 100);
    ck_assert (_i || s_sent () == sent);
    ap_net_stop ();
}

TEST (a_large_value_in_transit_counts_as_progress)
{
    s_start (12, 1, 10000000);
    ap_net.bandwidth = PEER_SLOWEST_LINK;
    s_add_learner ();
    ck_assert (!s_await (2000));
    const uint64_t bytes = s_progress ().bytes;
    ck_assert (!s_await (2000));
    ck_assert_uint_gt (s_progress ().bytes, bytes);
    ck_assert (s_await (10000));
    ap_net_stop ();
}

TEST (pushes_that_share_a_slow_link_are_not_resent)
{
    s_start (13, 1000, 2000);
    const uint64_t before = s_sent ();
    ap_net.bandwidth = PEER_SLOWEST_LINK / 3;
    s_add_learner ();
    ck_assert (s_await (20000));
    ck_assert (!s_progress ().has_failed);
    ck_assert_uint_le (s_sent () - before, 1100);
    ap_net_stop ();
}

TEST (a_view_starts_comparisons_only_where_it_has_changed_something)
{
    s_start (14, 100, 100);
    ap_net_give_view (PRIMARY);
    ap_net_run (2000); // Until the writes' pings are answered, and a round has compared every share
    uint64_t carried[2];
    for (int has_returned = 0; has_returned < 2; has_returned++) {
        const uint64_t before = ap_net.carried;
        ap_net.view->parts[0].epoch++;
        view_member (ap_net.view, BACKUP + 1)->generation += (uint64_t) has_returned;
        ap_net_give_view (PRIMARY);
        ap_net_run (100);
        carried[has_returned] = ap_net.carried - before;
    }
    ck_assert_uint_gt (carried[0], 0);
    ck_assert_uint_eq (carried[1], AP_PARTITIONS * carried[0]);
    ap_net_stop ();
}
