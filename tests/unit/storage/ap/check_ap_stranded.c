//  check_ap_stranded: a member knows when it may have the only copy of writes to an AP map.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/ap_net.h"
#include "lib/test.h"
#include "storage/ap/ap_impl.h"

TEST_CASE ("ap_stranded", .timeout = TEST_TIMEOUT);

enum { PRIMARY, BACKUP };

static void
s_put_numbered (uint32_t node, int number)
{
    char key[24];
    snprintf (key, sizeof key, "key%d", number);
    ap_net_put (node, key, "value");
}

static void
s_start (uint64_t seed)
{
    ap_net_start (2, seed);
    ap_net_keep ();
    ap_net_give_view (PRIMARY);
    ap_net_give_view (BACKUP);
    for (int number = 0; number < 100; number++)
        s_put_numbered (PRIMARY, number);
    ap_net_run (100);
}

static void
s_set_replicas (const node_id_t *ids, uint8_t count, node_id_t learner)
{
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++) {
        ap_net_set_reps (partition, ids, count);
        ap_net.view->parts[partition].learner = learner;
    }
}

static void
s_write_while_cut_off (void)
{
    s_start (15);
    ap_net_cut (PRIMARY, BACKUP, true);
    ap_net_put (BACKUP, "late", "only here");
}

//  The backup returns as no replica, or as a learner that then joins.
static void
s_remove_backup (bool rejoins)
{
    s_set_replicas (&(node_id_t) { PRIMARY + 1 }, 1, rejoins ? BACKUP + 1 : 0);
    ap_net_give_view (BACKUP);
    s_set_replicas ((node_id_t[]) { PRIMARY + 1, BACKUP + 1 }, rejoins ? 2 : 1, 0);
    ap_net_give_view (PRIMARY);
    ap_net_give_view (BACKUP);
}

static bool
s_stays_stranded (uint64_t duration)
{
    for (uint64_t waited = 0; waited < duration && ap_has_stranded_writes (ap_net.nodes[BACKUP].ap);
         waited += 5)
        ap_net_run (5);
    return ap_has_stranded_writes (ap_net.nodes[BACKUP].ap);
}

TEST_LOOP (writes_of_a_member_that_was_cut_off_are_stranded_until_a_replica_has_them, 0, 4)
{
    s_write_while_cut_off ();
    if (_i & 2) {
        ap_net_end (BACKUP);
        ap_net_return (BACKUP);
    }
    s_remove_backup (_i & 1);
    ck_assert (s_stays_stranded (5000));
    ap_net_cut (PRIMARY, BACKUP, false);
    ck_assert (!s_stays_stranded (5000));
    ap_net_expect (PRIMARY, "late", "only here");
    ap_net_stop ();
}

TEST_LOOP (writes_stay_stranded_while_the_replica_refuses_them, 0, 2)
{
    s_write_while_cut_off ();
    ap_net.nodes[PRIMARY].full = true;
    ap_net_cut (PRIMARY, BACKUP, false);
    s_remove_backup (_i);
    ck_assert (s_stays_stranded (30000));
    ap_net.nodes[PRIMARY].full = false;
    ck_assert (!s_stays_stranded (5000));
    ap_net_expect (PRIMARY, "late", "only here");
    ap_net_stop ();
}

//  The other replica has never had an entry of the map, so it sends no digests.
TEST (a_share_without_entries_is_not_stranded)
{
    ap_net_start (2, 16);
    ap_net_cut (PRIMARY, BACKUP, true);
    ap_net_put (BACKUP, "late", "only here");
    ck_assert_uint_eq (ap_net_ask (BACKUP, OP_DEL, "late", value_nil (), NULL).status, ZGRID_OK);
    s_remove_backup (true);
    ck_assert (s_stays_stranded (5000));
    ck_assert_uint_eq (ap_net.nodes[BACKUP].ap->stranded, 1);
    ap_net_run (2 * AP_GRACE);
    ck_assert_uint_eq (ap_net.nodes[BACKUP].ap->stranded, 0);
    ap_net_cut (PRIMARY, BACKUP, false); // Until now, its pings were late
    ck_assert (!s_stays_stranded (5000));
    ap_net_stop ();
}

TEST (writes_that_arrive_in_time_are_never_stranded)
{
    s_start (17);
    for (int number = 0; number < 2000; number++) {
        s_put_numbered (BACKUP, number);
        ap_net_run (10);
        ck_assert (!s_stays_stranded (0));
    }
    ap_net_stop ();
}

TEST (a_write_that_a_full_replica_refuses_is_stranded)
{
    s_start (18);
    ap_net.nodes[PRIMARY].full = true;
    ap_net_put (BACKUP, "late", "only here");
    ap_net_run (1500);
    ck_assert (s_stays_stranded (30000));
    ap_net.nodes[PRIMARY].full = false;
    ck_assert (!s_stays_stranded (5000));
    ap_net_expect (PRIMARY, "late", "only here");
    ap_net_stop ();
}

//  The others have no quorum, so the view does not change.
TEST_LOOP (writes_during_a_cut_are_stranded_although_the_member_stays_in_sync, 0, 24)
{
    const int count = 150 + 9 * _i;
    s_start ((uint64_t) _i);
    ap_net_cut (PRIMARY, BACKUP, true);
    for (int number = 100; number < 100 + count; number++) {
        s_put_numbered (BACKUP, number);
        ap_net_run (10);
    }
    ck_assert (s_stays_stranded (0));
    ap_net_cut (PRIMARY, BACKUP, false);
    ck_assert (!s_stays_stranded (1900));
    ck_assert_uint_eq (ap_stats (ap_net.nodes[PRIMARY].ap).entries, 100 + count);
    ap_net_stop ();
}

TEST (writes_are_stranded_after_a_restart_although_the_member_stays_in_sync)
{
    s_write_while_cut_off ();
    ap_net_end (BACKUP);
    ap_net_return (BACKUP);
    ap_net_give_view (BACKUP);
    ck_assert (s_stays_stranded (500));
    ap_net_cut (PRIMARY, BACKUP, false);
    ck_assert (!s_stays_stranded (1000));
    ap_net_expect (PRIMARY, "late", "only here");
    ap_net_stop ();
}

//  The primary answers digests from before the cut, and sees no difference.
TEST (an_outdated_answer_confirms_nothing)
{
    s_write_while_cut_off ();
    ap_net.view->members[PRIMARY].generation++;
    ap_net_give_view (BACKUP);
    buf_t answer = BUF_INIT;
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++) {
        buf_reset (&answer);
        peer_encode (&answer, PEER_MESSAGE (AP_PULL, .map = bytes_str ("m"), .partition = partition,
                                            .epoch = 1, .has_stranding = true, .stranding = 1));
        ck_assert (ap_net_receive (BACKUP, PRIMARY + 1, buf_bytes (&answer)));
    }
    ck_assert (s_stays_stranded (0));
    buf_clear (&answer);
    ap_net_stop ();
}
