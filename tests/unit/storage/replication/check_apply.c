//  apply: patches on backups and learners, and the tombstones of a busy queue.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/replication/replica.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"

TEST_CASE ("all", .timeout = TEST_TIMEOUT);

static copies_t s_copies;
static uint64_t s_id;

static void
s_open (int in_sync)
{
    storage_config_t config = rig_config (1, 1);
    copies_open (&s_copies, 2, in_sync, &config);
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
}

static partition_t *
s_replica (int index)
{
    return replica_find (s_copies.storage[index], 0);
}

static void
s_add_push (buf_t *words, size_t size)
{
    static const char element[1000];
    wire_add_array (words, 2);
    wire_add_text (words, "RPUSH");
    wire_add_bytes (words, bytes_of (element, size));
}

static void
s_ask (copies_ask_t ask)
{
    ask.id = ++s_id;
    ask.key = "queue";
    copies_ask (&s_copies, 0, &ask);
}

static void
s_push (size_t size)
{
    buf_t words = BUF_INIT;
    s_add_push (&words, size);
    s_ask ((copies_ask_t) { .op = OP_UPDATE, .tree = buf_bytes (&words) });
    buf_clear (&words);
}

//  Every push but the first is a patch of a version that the same log entry has made.
static void
s_push_together (uint32_t count, size_t size)
{
    buf_t words = BUF_INIT, tree = BUF_INIT;
    bytes_t key = bytes_str ("queue");
    s_add_push (&words, size);
    wire_add_array (&tree, 2);
    wire_add_array (&tree, 0);
    wire_add_array (&tree, count);
    for (uint32_t id = 1; id <= count; id++)
        wire_request (&tree, id, OP_UPDATE, bytes_str ("map"), &key,
                      &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) }, NULL);
    s_ask ((copies_ask_t) { .op = OP_EXEC, .tree = buf_bytes (&tree) });
    buf_clear (&words);
    buf_clear (&tree);
}

static void
s_change_view (uint8_t in_sync, node_id_t learner)
{
    part_t *row = copies_part (&s_copies);
    row->epoch++;
    row->reps_count = in_sync;
    row->reps[1] = 2;
    row->learner = learner;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 200);
}

static void
s_assert_equal (void)
{
    ck_assert_uint_eq (storage_partition_digest (s_copies.storage[0], 0),
                       storage_partition_digest (s_copies.storage[1], 0));
}

//  ------------------------------------------------------------------------------------------------
//  Patches

enum { S_NO_ENTRY, S_OLDER_VERSION, S_TOO_SHORT, S_HARMS };

static void
s_harm_backup (int harm)
{
    storage_t *storage = s_copies.storage[1];
    store_t *store = map_store (map_find (storage, bytes_str ("map")), 0);
    lookup_t place = store_find (store, storage_hash (storage, bytes_str ("queue")), bytes_str ("queue"));
    uint64_t version = entry_version (place.entry);
    if (harm == S_NO_ENTRY)
        store_remove (store, &place);
    else if (harm == S_OLDER_VERSION)
        store_set_deadline (store, &place, version - 1, 0);
    else
        ck_assert (store_set_typed (store, &place, bytes_str ("x"), true, version, 0, 0));
}

TEST_LOOP (a_backup_that_cannot_apply_a_patch_is_rebuilt, 0, S_HARMS)
{
    s_open (2);
    s_push (200);
    s_push (200);
    copies_run (&s_copies, 200);
    s_harm_backup (_i);
    s_push (10);
    copies_run (&s_copies, 200);
    ck_assert_uint_eq (s_copies.storage[1]->stats->damaged, 1);
    ck_assert (replica_is (s_replica (1), REPLICA_BROKEN));

    s_ask ((copies_ask_t) { .op = OP_EXPIRE, .value = "1000" });
    for (int round = 0; round < 100 && !s_copies.asked[PEER_DROP_REPLICA]; round++)
        copies_run (&s_copies, 100);
    ck_assert_uint_gt (s_copies.asked[PEER_DROP_REPLICA], 0);
    ck_assert_ptr_null (copies_reply (&s_copies, s_id));
    s_change_view (1, 0);
    ck_assert (replica_is (s_replica (1), REPLICA_NORMAL)); // It keeps no leftover
    s_change_view (1, 2);
    s_change_view (2, 0);
    s_push (10);
    copies_run (&s_copies, 200);
    ck_assert_uint_eq (copies_reply (&s_copies, s_id)->status, ZGRID_OK);
    s_assert_equal ();
    copies_close (&s_copies);
}

TEST (a_broken_backup_keeps_its_other_keys_if_it_is_promoted)
{
    s_open (2);
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = ++s_id, .key = "other", .value = "kept" });
    s_push (200);
    copies_run (&s_copies, 200);
    s_harm_backup (S_NO_ENTRY);
    s_push (10);
    copies_run (&s_copies, 200);
    ck_assert (replica_is (s_replica (1), REPLICA_BROKEN));
    copies_part (&s_copies)->primary = copies_part (&s_copies)->reps[0] = 2;
    s_change_view (1, 0);
    copies_ask (&s_copies, 1, &(copies_ask_t) { .op = OP_GET, .id = ++s_id, .key = "other" });
    ck_assert_str_eq (copies_reply (&s_copies, s_id)->text, "kept");
    copies_close (&s_copies);
}

//  The split needs the first companion store, so the entry can fail after its first patches.
TEST_LOOP (a_log_entry_that_runs_out_of_memory_is_applied_again, 1, 8)
{
    s_open (2);
    s_push (200);
    copies_run (&s_copies, 200);
    s_push_together (8, 400);
    copies_pump (&s_copies);
    ck_assert_uint_lt (s_replica (1)->commit, s_replica (0)->commit);
    mem_fail_at ((uint64_t) _i);
    bool applied = replica_apply (s_copies.storage[1], s_replica (1), s_replica (0)->commit, s_copies.now);
    mem_fail_at (0);
    ck_assert (!applied || _i > 1);
    copies_run (&s_copies, 200);
    ck_assert_uint_eq (s_copies.storage[1]->stats->damaged, 0);
    s_assert_equal ();
    copies_close (&s_copies);
}

//  Sets the bits in one log entry, and returns by how much the log has grown.
static size_t
s_set_bits (const char *const *offsets, uint32_t count)
{
    buf_t words = BUF_INIT, tree = BUF_INIT;
    bytes_t key = bytes_str ("queue");
    size_t before = oplog_size (&s_replica (0)->log);
    wire_add_array (&tree, 2);
    wire_add_array (&tree, 0);
    wire_add_array (&tree, count);
    for (uint32_t at = 0; at < count; at++) {
        buf_reset (&words);
        wire_add_array (&words, 3);
        wire_add_text (&words, "SETBIT");
        wire_add_text (&words, offsets[at]);
        wire_add_text (&words, "1");
        wire_request (&tree, at + 1, OP_UPDATE, bytes_str ("map"), &key,
                      &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) }, NULL);
    }
    s_ask ((copies_ask_t) { .op = OP_EXEC, .tree = buf_bytes (&tree) });
    buf_clear (&words);
    buf_clear (&tree);
    return oplog_size (&s_replica (0)->log) - before;
}

static size_t
s_set_bit (const char *offset)
{
    size_t logged = s_set_bits (&offset, 1);
    copies_run (&s_copies, 200);
    return logged;
}

TEST (a_learner_gets_a_bitmap_once_and_then_patches)
{
    s_open (1);
    s_set_bit ("80000");
    s_copies.room = 0; // No chunk is sent
    s_change_view (1, 2);
    ck_assert_uint_gt (s_set_bit ("1"), 10000);
    ck_assert_uint_lt (s_set_bit ("2"), 100);
    s_copies.room = SIZE_MAX;
    copies_run (&s_copies, 200);
    s_change_view (2, 0);
    ck_assert_uint_lt (s_set_bit ("160000"), 100);
    s_assert_equal ();
    copies_close (&s_copies);
}

TEST (replay_leaves_a_newer_bitmap_as_it_is)
{
    static const char *const offsets[] = { "1", "2", "3", "90000", "4", "160000" };
    buf_t entry = BUF_INIT;
    s_open (2);
    s_set_bit ("80000");
    s_set_bits (offsets, 6);
    uint64_t seq = s_replica (0)->sequence;
    bytes_t logged = oplog_entry (&s_replica (0)->log, seq);
    buf_add (&entry, logged.data, logged.size);
    copies_run (&s_copies, 200);
    s_replica (1)->recovery->replayed = seq;
    for (int round = 0; round < 2; round++) {
        ck_assert (
            replica_apply_entry (s_copies.storage[1], s_replica (1), buf_bytes (&entry), seq, s_copies.now));
        s_assert_equal ();
        s_set_bit ("5");
    }
    buf_clear (&entry);
    copies_close (&s_copies);
}

TEST_LOOP (a_backup_notices_a_bitmap_that_differs, 0, S_HARMS)
{
    s_open (2);
    s_set_bit ("80000");
    s_harm_backup (_i);
    s_set_bit ("1");
    ck_assert (replica_is (s_replica (1), REPLICA_BROKEN));
    copies_close (&s_copies);
}

//  ------------------------------------------------------------------------------------------------
//  Tombstones

//  Takes the first element, and returns the lease's receipt.
static const char *
s_take (char receipt[17])
{
    s_ask ((copies_ask_t) { .op = OP_TAKE });
    const copies_reply_t *reply = copies_reply (&s_copies, s_id);
    ck_assert_uint_eq (reply->status, ZGRID_OK);
    uint64_t mask = hash_key (&s_copies.storage[0]->secret, bytes_str ("receipt"));
    snprintf (receipt, 17, "%016" PRIx64, reply->version ^ mask);
    return receipt;
}

static void
s_acknowledge (const char *receipt, uint64_t extension)
{
    s_ask ((copies_ask_t) { .op = OP_ACK, .value = receipt, .px = extension });
    ck_assert_uint_eq (copies_reply (&s_copies, s_id)->status, ZGRID_OK);
}

TEST (a_learner_keeps_no_tombstones_for_nodes_and_leases_that_are_newer_than_its_snapshot)
{
    char receipt[17];
    s_open (1);
    s_copies.room = 0; // No chunk is sent
    s_change_view (1, 2);
    for (int count = 0; count < 20; count++)
        s_push (400);
    for (int count = 0; count < 50; count++) {
        s_push (count % 2 ? 400 : 1000);
        s_acknowledge (s_take (receipt), 5000);
        s_acknowledge (receipt, 0);
        copies_run (&s_copies, 10);
    }
    copies_run (&s_copies, 100);
    ck_assert_uint_eq (s_replica (1)->commit, s_replica (0)->commit);
    ck_assert (!replica_learn_complete (s_replica (1)));
    ck_assert (!s_replica (1)->follower.by_number); // The first tombstone sets it
    s_copies.room = SIZE_MAX;
    copies_run (&s_copies, 200);
    s_change_view (2, 0);
    s_assert_equal ();
    copies_close (&s_copies);
}

TEST (a_late_chunk_does_not_bring_back_a_lease_that_was_extended_and_acknowledged)
{
    char receipt[17];
    s_open (1);
    s_push (200);
    s_take (receipt);
    s_copies.room = 0;
    s_change_view (1, 2);
    s_copies.room = 1; // For one chunk, which is held back
    storage_replicate (s_copies.storage[0], s_copies.now += 10);
    ck_assert_uint_eq (s_copies.streamed, 1);
    copies_message_t chunk = s_copies.messages[0];
    s_copies.messages[0].bytes = NULL;
    copies_lose (&s_copies);
    s_acknowledge (receipt, 5000);
    s_acknowledge (receipt, 0);
    copies_run (&s_copies, 200);
    ck_assert_uint_eq (s_replica (1)->commit, s_replica (0)->commit);
    ck_assert_ptr_null (storage_peer (s_copies.storage[1], bytes_of (chunk.bytes, chunk.size), s_copies.now));
    free (chunk.bytes);
    s_copies.room = SIZE_MAX;
    copies_run (&s_copies, 500);
    s_change_view (2, 0);
    s_assert_equal ();
    copies_close (&s_copies);
}

//  ------------------------------------------------------------------------------------------------
//  Uncommitted entries

TEST (a_backup_acknowledges_no_uncommitted_entry_before_it_follows_the_new_epoch)
{
    s_open (2);
    s_copies.cut[1][0] = true;
    s_push (10);
    copies_pump (&s_copies);
    s_copies.cut[0][1] = true;
    s_change_view (2, 0);
    s_copies.cut[1][0] = false;
    replica_send_ack (s_copies.storage[1], s_replica (1));
    replica_touch (s_copies.storage[1], s_replica (1));
    storage_flush (s_copies.storage[1], s_copies.now);
    partition_t *primary = s_replica (0);
    uint64_t commit = primary->commit;
    //  The answer to NEW_EPOCH overtakes that acknowledgement
    replica_new_epoch_ack (s_copies.storage[0], primary, primary->copies->others, commit, s_copies.now);
    copies_pump (&s_copies);
    ck_assert_uint_eq (primary->commit, commit);
    copies_close (&s_copies);
}

TEST (a_repeated_take_waits_until_the_end_of_its_lease_is_committed)
{
    s_open (2);
    s_push (1000);
    const copies_ask_t take = { .op = OP_TAKE, .key = "queue", .id = ++s_id, .session = 1 };
    copies_ask (&s_copies, 0, &take);
    copies_run (&s_copies, 50);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_DESTROY, .id = ++s_id });
    s_copies.reply_count = 0;
    copies_ask (&s_copies, 0, &take);
    ck_assert_ptr_null (copies_reply (&s_copies, take.id));
    copies_run (&s_copies, 50);
    ck_assert_uint_eq (copies_reply (&s_copies, take.id)->status, ZGRID_NOTFOUND);
    copies_close (&s_copies);
}

//  ------------------------------------------------------------------------------------------------
//  Backups that answer but make no progress

TEST_LOOP (a_backup_that_lacks_an_acknowledged_entry_is_removed_with_or_without_later_writes, 0, 2)
{
    s_open (2);
    s_push (10);
    copies_lose (&s_copies);
    s_replica (0)->copies->others[0].ack = s_replica (0)->sequence;
    if (_i)
        s_push (10);
    copies_run (&s_copies, 19000);
    ck_assert_uint_eq (s_copies.asked[PEER_DROP_REPLICA], 0);
    ck_assert ((s_copies.asked[PEER_RECONF] > 0) == _i); // The coordinator ignores this for a healthy member
    copies_run (&s_copies, 3000);
    ck_assert_uint_gt (s_copies.asked[PEER_DROP_REPLICA], 0);
    copies_close (&s_copies);
}

TEST (a_backup_is_not_blamed_for_entries_that_cannot_reach_it)
{
    s_open (2);
    s_copies.cut[0][1] = true;
    s_push (10);
    for (unsigned second = 0; second < 30; second++) {
        replica_touch (s_copies.storage[1], s_replica (1)); // It repeats its last acknowledgement
        copies_run (&s_copies, 1000);
    }
    s_copies.cut[0][1] = false;
    copies_run (&s_copies, 1000);
    ck_assert_uint_eq (s_copies.asked[PEER_DROP_REPLICA], 0);
    copies_close (&s_copies);
}
