//  check_replica_restore: copies of a cluster whose members keep them on disk: what is acknowledged is
//  there, and what is read back is a copy like any other.
//  SPDX-License-Identifier: MPL-2.0
#include "data/journal_files/journal_block.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "data/partition/oplog.h"

#include <stdio.h>
#include "monitoring/statistics/stats.h"

static copies_t s_copies;

static storage_config_t
s_config (void)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = DURABLE_ALWAYS;
    config.member = true;
    memset (config.seed, 0, sizeof config.seed);
    return config;
}

static void
s_put (int index, uint64_t id, const char *key, const char *value)
{
    copies_ask (&s_copies, index, &(copies_ask_t) { .op = OP_PUT, .id = id, .key = key, .value = value });
}

static void
s_sync (int index)
{
    storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
    storage_flush (s_copies.storage[index], s_copies.now);
    copies_pump (&s_copies);
}

TEST_CASE ("replica_restore", .timeout = TEST_TIMEOUT);

TEST (a_write_waits_for_every_disk)
{
    storage_config_t config = s_config ();
    for (int last = 0; last < 2; last++) { // Whichever is slower
        copies_open (&s_copies, 2, 2, &config);
        copies_run (&s_copies, 100);
        s_put (0, 1, "a", "1");
        copies_pump (&s_copies);
        ck_assert_ptr_null (copies_reply (&s_copies, 1));
        s_sync (!last);
        ck_assert_ptr_null (copies_reply (&s_copies, 1));
        s_sync (last);
        ck_assert_uint_eq (copies_reply (&s_copies, 1)->status, ZGRID_OK);
        copies_close (&s_copies);
    }
}

//  Reads back what a member has given to its disk that many milliseconds ago.
static storage_t *
s_read_after (int index, uint64_t passed)
{
    storage_config_t config = s_config ();
    config.returns = true;
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = buf_bytes (&s_copies.journal[index]);
    journal_record_t record;
    restore_clock_t clock = { s_copies.now, s_copies.now - passed };
    while (journal_record_next (&record, &log))
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert_uint_eq (log.size, 0);
    storage_restored (storage);
    return storage;
}

static storage_t *
s_read_back (int index)
{
    return s_read_after (index, 0);
}

TEST (a_learner_is_read_back_whole_or_not_at_all)
{
    storage_config_t config = s_config ();
    copies_open (&s_copies, 2, 1, &config);
    for (uint64_t id = 1; id <= 100; id++) {
        char key[8];
        snprintf (key, sizeof key, "k%u", (unsigned) id % 1000);
        s_put (0, id, key, "value");
    }
    s_sync (0);
    copies_part (&s_copies)->learner = 2;
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    size_t half = 0;
    for (int round = 0; round < 100 && s_copies.states[MOVE_JOINT] == 0; round++) {
        copies_run (&s_copies, 5);
        half = half ? half : s_copies.journal[1].size;
        s_sync (0);
        if (round > 20) { // Until then its disk has nothing, and it says nothing
            ck_assert (round > 21 || s_copies.states[MOVE_CATCHING_UP] == 0);
            s_sync (1);
        }
    }
    ck_assert_uint_eq (s_copies.states[MOVE_JOINT], 1);
    storage_t *again = s_read_back (1);
    ck_assert_uint_eq (storage_partition_digest (again, 0),
                       storage_partition_digest (s_copies.storage[0], 0));
    storage_destroy (&again);
    copies_close (&s_copies);
}

//  The record that says what is committed comes later than the entries: at the next write, or never.
TEST (a_ttl_counts_from_its_own_write)
{
    storage_config_t config = s_config ();
    copies_open (&s_copies, 2, 2, &config);
    for (uint64_t id = 1; id <= 2; id++) {
        copies_ask (&s_copies, 0,
                    &(copies_ask_t) {
                        .op = OP_PUT, .id = id, .key = id == 1 ? "a" : "b", .value = "1", .px = 100000 });
        copies_pump (&s_copies);
        s_sync (0);
        s_sync (1);
    }
    config.returns = true;
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = buf_bytes (&s_copies.journal[0]);
    journal_record_t record;
    restore_clock_t clock = { 100000, 60000 }; // Forty seconds ago; the next ones twenty
    while (journal_record_next (&record, &log)) {
        ck_assert (storage_restore (storage, &record, &clock));
        if (record.count && record.body.size)
            clock.then = 80000;
    }
    ck_assert (storage_restored (storage));
    copies_t again;
    copies_adopt (&again, storage, 2, 110000);
    for (uint64_t id = 1; id <= 2; id++) {
        copies_ask (&again, 0, &(copies_ask_t) { .op = OP_TTL, .id = id, .key = id == 1 ? "a" : "b" });
        copies_run (&again, 0);
        ck_assert_int_eq (copies_reply (&again, id)->number, id == 1 ? 50000 : 70000);
    }
    copies_close (&again);
    copies_close (&s_copies);
}

static void
s_open_members (void)
{
    storage_config_t config = s_config ();
    copies_open (&s_copies, 2, 2, &config);
    for (int at = 0; at < 2; at++)
        s_copies.view->members[at].generation = (uint64_t) 1024 << MEMBER_STARTS_SHIFT | 1;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
}

//  Lets time pass, with disks that sync every 10 ms.
static void
s_pass (uint64_t ms)
{
    for (uint64_t end = s_copies.now + ms; s_copies.now < end;) {
        copies_run (&s_copies, 10);
        for (int index = 0; index < 2; index++)
            storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
    }
}

//  Its disk does not know that the last write was committed, and the primary has it no more: it is large.
TEST (a_backup_that_is_killed_and_starts_goes_on_at_once)
{
    static char value[100001];
    memset (value, 'v', sizeof value - 1);
    s_open_members ();
    s_put (0, 1, "a", "1");
    s_pass (100);
    s_put (0, 2, "b", value);
    s_pass (1000);
    ck_assert_uint_eq (copies_reply (&s_copies, 2)->status, ZGRID_OK);
    copies_return (&s_copies, 1, s_read_back (1));
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    s_put (0, 3, "c", "3");
    s_pass (100);
    ck_assert_ptr_nonnull (copies_reply (&s_copies, 3));
    ck_assert_uint_eq (copies_reply (&s_copies, 3)->status, ZGRID_OK);
    copies_close (&s_copies);
}

static void
s_hand_over (int index)
{
    copies_part (&s_copies)->primary = (node_id_t) index + 1;
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    s_pass (500);
}

static void
s_set_row (int learner, int reps)
{
    part_t *part = copies_part (&s_copies);
    part->learner = (node_id_t) learner;
    part->reps_count = (uint8_t) reps;
    part->epoch++;
    copies_publish (&s_copies, -1);
    s_pass (500);
}

//  What it missed comes from the log, with entries that were made long ago.
TEST (times_go_on_in_a_copy_that_returns)
{
    s_open_members ();
    s_put (0, 1, "a", "1");
    s_pass (200);
    storage_t *again = s_read_back (1);
    s_copies.cut[0][1] = s_copies.cut[1][0] = true;
    s_set_row (0, 1);
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = 2, .key = "k", .value = "v", .px = 60000 });
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_LOCK, .id = 3, .key = "l", .px = 60000 });
    s_pass (50000);
    copies_return (&s_copies, 1, again);
    s_copies.cut[0][1] = s_copies.cut[1][0] = false;
    s_set_row (2, 1);
    ck_assert_uint_eq (s_copies.streamed, 0); // The log was enough
    ck_assert_uint_eq (s_copies.states[MOVE_JOINT], 1);
    s_set_row (0, 2);
    s_hand_over (1);
    copies_ask (&s_copies, 1, &(copies_ask_t) { .op = OP_TTL, .id = 4, .key = "k" });
    s_pass (50);
    ck_assert_int_le (copies_reply (&s_copies, 4)->number, 10000);
    ck_assert_int_gt (copies_reply (&s_copies, 4)->number, 5000);
    s_pass (10000);
    copies_ask (&s_copies, 1, &(copies_ask_t) { .op = OP_LOCK, .id = 5, .key = "l", .px = 60000 });
    s_pass (50);
    ck_assert_uint_eq (copies_reply (&s_copies, 5)->status, ZGRID_OK);
    copies_close (&s_copies);
}

//  Else it would lose, until they come again, entries that may have been acknowledged.
TEST (a_copy_keeps_entries_whose_times_others_reckon_differently)
{
    s_open_members ();
    s_put (0, 1, "a", "1");
    s_pass (100);
    for (uint64_t id = 2; id < 5; id++)
        copies_ask (&s_copies, 0,
                    &(copies_ask_t) { .op = OP_PUT, .id = id, .key = "k", .value = "v", .px = 60000 });
    s_pass (100);
    ck_assert_uint_eq (copies_reply (&s_copies, 4)->status, ZGRID_OK);
    storage_t *first = s_read_after (0, 20000), *second = s_read_after (1, 20002);
    copies_return (&s_copies, 0, first);
    copies_return (&s_copies, 1, second);
    size_t before = s_copies.journal[1].size;
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    s_pass (500);
    ck_assert_uint_gt (s_copies.asked[PEER_SEAL], 0);
    uint64_t last = storage_partition_state (s_copies.storage[0], 0).last;
    copies_part (&s_copies)->sealed = true;
    s_set_row (0, 2);
    bytes_t added = bytes_after (buf_bytes (&s_copies.journal[1]), before);
    //  Only commit indexes and the empty entry of the seal are new.
    for (journal_record_t record; journal_record_next (&record, &added);)
        ck_assert (record.what == JOURNAL_ENTRIES
                   && (record.count ? record.number == last + 1 : record.body.size == 0));
    ck_assert_uint_eq (added.size, 0);
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[1], 0).commit,
                       storage_partition_state (s_copies.storage[0], 0).last);
    copies_close (&s_copies);
}

//  Until others have as many as there should be.
TEST (a_copy_that_is_needed_is_kept)
{
    s_open_members ();
    for (uint64_t id = 1; id <= 2; id++) { // The second tells the disk that the first is committed
        s_put (0, id, id == 1 ? "a" : "b", "1");
        s_pass (200);
    }
    copies_return (&s_copies, 1, s_read_back (1));
    s_set_row (0, 1);
    s_pass (70000);
    ck_assert_uint_ge (storage_stats (s_copies.storage[1])->entries, 1);
    s_copies.view->copies = 1;
    s_set_row (0, 1);
    s_pass (70000);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->entries, 0);
    copies_close (&s_copies);
}

//  A learner got what the primary had not committed. The primary starts again without it, and gives its
//  number to another entry.
TEST (a_head_start_has_nothing_that_was_not_committed)
{
    s_open_members ();
    s_set_row (0, 1);
    s_put (0, 1, "a", "1");
    s_pass (100);
    storage_t *primary = s_read_back (0);
    s_put (0, 2, "b", "2");
    copies_part (&s_copies)->learner = 2;
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    for (int round = 0; round < 50; round++) {
        copies_run (&s_copies, 10);
        s_sync (1);
    }
    ck_assert_uint_eq (s_copies.states[MOVE_JOINT], 0);
    storage_t *learner = s_read_back (1);
    copies_return (&s_copies, 0, primary);
    copies_return (&s_copies, 1, learner);
    s_copies.view->copies = 1; // Otherwise the primary would wait for the coordinator to record a fork
    s_set_row (0, 1);
    s_put (0, 3, "b", "3");
    s_pass (100);
    s_set_row (2, 1);
    ck_assert_uint_eq (s_copies.states[MOVE_JOINT], 1);
    ck_assert_uint_eq (storage_partition_digest (s_copies.storage[1], 0),
                       storage_partition_digest (s_copies.storage[0], 0));
    copies_close (&s_copies);
}

TEST (a_log_gives_memory_back_after_a_burst)
{
    static char value[1001];
    memset (value, 'v', sizeof value - 1);
    oplog_t log = { .base = 0 };
    for (unsigned at = 0; at < 4000; at++)
        ck_assert (oplog_append (&log, bytes_str (value)));
    oplog_drop (&log, 3999);
    ck_assert_uint_le (log.bytes.room, 1u << 16);
    ck_assert (bytes_equal (oplog_entry (&log, 4000), bytes_str (value)));
    ck_assert (oplog_append (&log, bytes_str ("next")));
    ck_assert (bytes_equal (oplog_entry (&log, 4001), bytes_str ("next")));
    oplog_clear (&log);
}

//  ------------------------------------------------------------------------------------------------
//  Jumps of the sequence number

static void
s_next_epoch (void)
{
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
}

static void
s_run_syncing (int index)
{
    for (int round = 0; round < 20; round++) {
        copies_run (&s_copies, 10);
        s_sync (index);
    }
}

//  The primary restarts, and its disk has lost everything after that many bytes.
static void
s_restart_primary (size_t synced)
{
    copies_lose (&s_copies);
    s_copies.journal[0].size = synced;
    copies_return (&s_copies, 0, s_read_back (0));
}

//  A lone primary restarts, which makes its log jump, and gets a learner. Only the learner's disk syncs.
static void
s_jump_with_learner (bool has_data)
{
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 2, 1, &config);
    s_put (0, 1, "a", "1");
    s_restart_primary (has_data ? s_copies.journal[0].size : 0);
    copies_part (&s_copies)->learner = 2;
    s_next_epoch ();
    s_run_syncing (1);
}

TEST (a_learner_joins_only_after_the_primary_has_synced_its_jump)
{
    for (int has_data = 0; has_data < 2; has_data++) {
        s_jump_with_learner (has_data);
        ck_assert_uint_eq (s_copies.asked[PEER_JOIN], 0);
        s_sync (0);
        s_run_syncing (1);
        ck_assert_uint_gt (s_copies.asked[PEER_JOIN], 0);
        copies_close (&s_copies);
    }
}

TEST (a_backup_that_is_ahead_takes_over_even_if_it_has_only_jumped)
{
    storage_config_t config = s_config ();
    for (uint64_t entries = 0; entries < 2; entries++) {
        copies_open_settled (&s_copies, 2, 2, &config);
        journal_record_t jump = { .what = JOURNAL_BEGINS,
                                  .number = (UINT64_C (2) << 40) + entries,
                                  .count = JOURNAL_BEGINS_EMPTY };
        journal_record_end (&s_copies.journal[1], journal_record_begin (&jump, &s_copies.journal[1]));
        s_restart_primary (0);
        copies_return (&s_copies, 1, s_read_back (1));
        s_next_epoch ();
        copies_run (&s_copies, 50);
        s_put (0, 1, "a", "1");
        s_run_syncing (0);
        s_run_syncing (1);
        ck_assert_uint_eq (copies_reply (&s_copies, 1)->status, ZGRID_TRYAGAIN);
        copies_run (&s_copies, 30000);
        ck_assert_uint_eq (s_copies.asked_node, 1);
        ck_assert_uint_eq (s_copies.asked[PEER_DROP_REPLICA], 0);
        copies_close (&s_copies);
    }
}

TEST (a_primary_repeats_the_jump_of_a_restore_that_its_disk_has_lost)
{
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 2, 2, &config);
    size_t synced = s_copies.journal[0].size;
    s_copies.view->restored = 2;
    s_next_epoch ();
    s_run_syncing (1);
    s_restart_primary (synced);
    s_next_epoch ();
    copies_run (&s_copies, 50);
    s_put (0, 1, "a", "1");
    s_run_syncing (0);
    s_run_syncing (1);
    ck_assert_uint_eq (copies_reply (&s_copies, 1)->version, (UINT64_C (2) << 40) + 1);
    copies_close (&s_copies);
}
