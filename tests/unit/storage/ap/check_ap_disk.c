//  check_ap_disk: what maps in ap mode have comes back from the disk, with and without snapshots, and
//  removals stay removed, however long a member was away.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/ap_net.h"
#include "lib/test.h"
#include "protocol/slot.h"
#include "protocol/status.h"

#define KEYS 60

static char s_name[24];

static const char *
s_key (uint32_t number)
{
    snprintf (s_name, sizeof s_name, "key%u", number);
    return s_name;
}

static void
s_ask (uint32_t node, op_t op, const char *key)
{
    ck_assert_uint_eq (ap_net_ask (node, op, key, value_nil (), NULL).status, ZGRID_OK);
}

static void
s_destroy (uint32_t node)
{
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++) {
        const options_t options = { .given = OPT_partition, .partition = partition };
        ck_assert_uint_eq (ap_net_ask (node, OP_DESTROY, NULL, value_nil (), &options).status, ZGRID_OK);
    }
}

static void
s_anything (uint32_t node, bool destroys)
{
    const char *key = s_key (ap_net_roll (KEYS));
    uint32_t what = ap_net_roll (200) + !destroys;
    const options_t soon = { .given = OPT_px, .time = 1 + ap_net_roll (400) };
    if (what == 0)
        s_destroy (node);
    else if (what < 60)
        ap_net_ask (node, OP_DEL, key, value_nil (), NULL);
    else
        ap_net_ask (node, OP_PUT, key, value_bytes (bytes_str (s_name)), what < 80 ? &soon : NULL);
}

//  All members, at once.
static void
s_power_cut (uint64_t away)
{
    for (uint32_t index = 0; index < AP_NODES; index++)
        ap_net_end (index);
    ap_net.now += away;
    for (uint32_t index = 0; index < AP_NODES; index++) {
        ap_net_return (index);
        ap_net_give_view (index);
    }
}

//  ------------------------------------------------------------------------------------------------

TEST_CASE ("ap_disk", .timeout = TEST_TIMEOUT);

TEST_LOOP (what_is_read_back_is_what_was_there, 0, 30)
{
    uint64_t digests[3][AP_PARTITIONS];
    ap_net_start (3, (uint64_t) _i + 1);
    ap_net_keep ();
    ap_net.loss = 30;
    for (int step = 0; step < 600; step++) {
        s_anything (ap_net_roll (3), _i % 2);
        ap_net_run (5 * ap_net_roll (3));
    }
    for (uint32_t index = 0; index < 3; index++)
        for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++)
            digests[index][partition] = ap_digest (ap_net.nodes[index].ap, partition);
    s_power_cut (0);
    for (uint32_t index = 0; index < 3; index++) {
        ap_verify (ap_net.nodes[index].ap);
        //  Tombstones of one DESTROY may say that they have replaced different writes, until members compare
        for (uint32_t partition = 0; _i % 2 == 0 && partition < AP_PARTITIONS; partition++)
            ck_assert_uint_eq (ap_digest (ap_net.nodes[index].ap, partition), digests[index][partition]);
    }
    ap_net.loss = 0;
    ap_net_run (6000);
    ap_net_check_converged ();
    ap_net_stop ();
}

//  Replaces what the disk has of a partition from before a position by a snapshot.
static void
s_replace (ap_node_t *node, uint32_t partition, size_t from, const buf_t *snapshot)
{
    buf_t next = BUF_INIT;
    bytes_t rest = buf_bytes (&node->journal);
    journal_record_t record;
    buf_add (&next, snapshot->data, snapshot->size);
    for (const uint8_t *at = rest.data; journal_record_next (&record, &rest); at = rest.data)
        if (record.partition != AP_PARTITIONS + partition || (size_t) (at - node->journal.data) >= from)
            buf_add (&next, at, (size_t) (rest.data - at));
    buf_clear (&node->journal);
    node->journal = next;
}

//  Written while changes go on, in small pieces.
TEST_LOOP (a_snapshot_replaces_the_log_before_it, 0, 30)
{
    ap_node_t *node = &ap_net.nodes[0];
    ap_net_start (1, (uint64_t) _i + 1);
    ap_net_keep ();
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++) {
        buf_t snapshot = BUF_INIT;
        for (int step = 0; step < 300; step++)
            s_anything (0, true);
        ap_net_run (10);
        size_t from = node->journal.size;
        ap_cut (node->ap, partition);
        while (ap_cut_next (node->ap, &snapshot, 100)) {
            s_anything (0, true);
            if (ap_net_roll (5) == 0)
                ap_net_run (5);
        }
        s_replace (node, partition, from, &snapshot);
        buf_clear (&snapshot);
    }
    ap_net_run (10);
    uint64_t digests[AP_PARTITIONS];
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++)
        digests[partition] = ap_digest (node->ap, partition);
    s_power_cut (0);
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++)
        ck_assert_uint_eq (ap_digest (node->ap, partition), digests[partition]);
    ap_net_stop ();
}

//  It is answered before its tombstones are written; and a snapshot may have read the entries meanwhile.
TEST_LOOP (a_destroyed_map_stays_empty, 0, 2)
{
    ap_node_t *node = &ap_net.nodes[0];
    ap_net_start (1, 1);
    ap_net_keep ();
    for (uint32_t key = 0; key < KEYS; key++)
        ap_net_put (0, s_key (key), "x");
    s_destroy (0);
    ap_net_put (0, "later", "x");
    for (uint32_t partition = 0; _i && partition < AP_PARTITIONS; partition++) {
        buf_t snapshot = BUF_INIT;
        size_t from = node->journal.size;
        ap_cut (node->ap, partition);
        while (ap_cut_next (node->ap, &snapshot, 1000))
            ;
        s_replace (node, partition, from, &snapshot);
        buf_clear (&snapshot);
    }
    s_power_cut (0);
    ck_assert_uint_eq (ap_stats (node->ap).entries, 1);
    ap_net_expect (0, "later", "x");
    ap_net_run (100);
    ck_assert_uint_eq (ap_stats (node->ap).entries, 1);
    ap_net_stop ();
}

//  ------------------------------------------------------------------------------------------------
//  Removals

static void
s_give_all (const node_id_t *ids, uint8_t count, node_id_t learner)
{
    for (uint32_t partition = 0; partition < AP_PARTITIONS; partition++) {
        ap_net_set_reps (partition, ids, count);
        ap_net.view->parts[partition].learner = learner;
    }
    for (uint32_t index = 0; index < AP_NODES; index++)
        if (ap_net.nodes[index].ap)
            ap_net_give_view (index);
}

//  The others have forgotten that they removed it. Member 3 is not listed, or learns.
TEST_LOOP (an_old_folder_brings_nothing_back, 0, 2)
{
    static const node_id_t present[] = { 1, 2 };
    ap_net_start (3, 1);
    ap_net_keep ();
    ap_net_put (0, "removed", "x");
    ap_net_put (0, "kept", "x");
    ap_net_run (3000);
    ap_net_end (2);
    s_give_all (present, 2, 0);
    s_ask (1, OP_DEL, "removed");
    ap_net_run (AP_GRACE + 3000);
    ck_assert_uint_eq (ap_stats (ap_net.nodes[0].ap).tombstones, 0);
    ap_net_return (2);
    s_give_all (present, 2, _i ? 3 : 0);
    ap_net_run (3000);
    s_give_all (present, 2, 3);
    ap_net_run (3000);
    ap_net_set_reps (0, present, 2);
    node_id_t all[] = { 1, 2, 3 };
    s_give_all (all, 3, 0);
    ap_net_run (3000);
    ap_net_expect_everywhere (3, "removed", NULL);
    ap_net_expect_everywhere (3, "kept", "x");
    ap_net_check_converged ();
    //  Nor does the disk, after it was used again
    ap_net_end (2);
    ap_net_return (2);
    ap_net_give_view (2);
    ap_net_run (3000);
    ap_net_expect_everywhere (3, "removed", NULL);
    ap_net_stop ();
}

//  One that was away for a moment brings what only it has.
TEST (a_young_folder_is_merged)
{
    static const node_id_t present[] = { 1, 2 };
    ap_net_start (3, 1);
    ap_net_keep ();
    ap_net_put (0, "removed", "x");
    ap_net_run (3000);
    ap_net.loss = 100;
    ap_net_put (2, "only here", "x");
    ap_net_end (2);
    ap_net.loss = 0;
    s_give_all (present, 2, 0);
    s_ask (1, OP_DEL, "removed");
    ap_net_run (AP_GRACE / 4);
    ap_net_return (2);
    ap_net_give_view (2);
    ap_net_run (5000);
    ap_net_expect_everywhere (2, "removed", NULL);
    ap_net_expect_everywhere (2, "only here", "x");
    ck_assert_uint_eq (ap_stats (ap_net.nodes[2].ap).entries, 0); // It has handed over
    ap_net_stop ();
}

//  The last removal has not reached member 3. Nobody was there while its tombstone would have ended.
TEST (removals_outlast_a_time_in_which_all_were_away)
{
    ap_net_start (3, 1);
    ap_net_keep ();
    ap_net_put (0, "removed", "x");
    ap_net_put (0, "kept", "x");
    ap_net_run (3000);
    ap_net_cut (0, 2, true);
    ap_net_cut (1, 2, true);
    s_ask (0, OP_DEL, "removed");
    ap_net_run (100);
    ap_net_cut (0, 2, false);
    ap_net_cut (1, 2, false);
    s_power_cut (3 * AP_GRACE);
    ap_net_expect (2, "removed", "x");
    ap_net_run (5000);
    ap_net_expect_everywhere (3, "removed", NULL);
    ap_net_expect_everywhere (3, "kept", "x");
    ap_net_run (AP_GRACE);
    ck_assert_uint_eq (ap_stats (ap_net.nodes[0].ap).tombstones, 0);
    ap_net_check_converged ();
    ap_net_stop ();
}

//  ------------------------------------------------------------------------------------------------
TEST (a_full_disk_refuses_changes_and_catches_up)
{
    ap_net_start (3, 1);
    ap_net_keep ();
    ap_net_put (0, "a", "1");
    ap_net_run (100);
    ap_net.nodes[2].full = true;
    size_t size = ap_net.nodes[2].journal.size;
    ck_assert_uint_eq (ap_net_ask (2, OP_PUT, "a", value_bytes (bytes_str ("2")), NULL).status, ZGRID_NOMEM);
    ap_net_put (0, "a", "3");
    ap_net_run (5000);
    ap_net_expect (2, "a", "1");
    ck_assert_uint_eq (ap_net.nodes[2].journal.size, size);
    ap_net.nodes[2].full = false;
    ap_net_run (5000);
    ap_net_expect_everywhere (3, "a", "3");
    s_power_cut (0);
    ap_net_expect_everywhere (3, "a", "3");
    ap_net_stop ();
}
