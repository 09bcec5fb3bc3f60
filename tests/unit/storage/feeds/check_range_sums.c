//  check_range_sums: a copy that comes back from a disk receives only what differs, and is equal afterwards,
//  in memory and on its disk.
//  SPDX-License-Identifier: MPL-2.0
#include "data/journal_files/journal_block.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/feeds/range_sums.h"
#include "storage/maps/map.h"
#include "storage/maps/storage_state.h"

#include <stdio.h>
#include "storage/limits/storage_maps.h"
#include "monitoring/statistics/stats.h"

#define S_ENTRIES 5000

static copies_t s_copies;
static uint64_t s_move_bytes;

static storage_config_t
s_config (void)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = DURABLE_ALWAYS;
    config.member = true;
    config.log_records = 64; // Eight of them are kept for members that return
    config.move_bytes = s_move_bytes;
    memset (config.seed, 0, sizeof config.seed);
    return config;
}

static void
s_sync (void)
{
    copies_pump (&s_copies);
    for (int index = 0; index < 2; index++) {
        storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
        storage_flush (s_copies.storage[index], s_copies.now);
    }
    copies_pump (&s_copies);
}

static void
s_pass (uint64_t ms)
{
    for (uint64_t end = s_copies.now + ms; s_copies.now < end;) {
        copies_run (&s_copies, 10);
        s_sync ();
    }
}

//  Keys are in three maps. The reply may wait.
static void
s_request (int index, op_t op, unsigned number, const char *value)
{
    static const char *const maps[] = { "first", "second", "third" };
    char key[16];
    snprintf (key, sizeof key, "key%u", number);
    s_copies.reply_count = 0;
    copies_ask (&s_copies, index,
                &(copies_ask_t) { .op = op,
                                  .id = 1,
                                  .map = maps[number % 3],
                                  .key = op == OP_DESTROY ? NULL : key,
                                  .value = value,
                                  .token = op == OP_EXPIRE ? 600 + 60 * number : 0 });
}

static void
s_write (op_t op, unsigned number, const char *value)
{
    s_request ((int) copies_part (&s_copies)->primary - 1, op, number, value);
    s_sync ();
    ck_assert_ptr_nonnull (copies_reply (&s_copies, 1));
}

static void
s_set_row (int primary, int backup, int learner)
{
    part_t *part = copies_part (&s_copies);
    *part = (part_t) { .epoch = part->epoch + 1,
                       .primary = (node_id_t) primary,
                       .learner = (node_id_t) learner,
                       .reps_count = backup ? 2 : 1,
                       .reps = { (node_id_t) primary, (node_id_t) backup } };
    copies_publish (&s_copies, -1);
}

static void
s_open (uint64_t move_bytes, unsigned entries)
{
    s_move_bytes = move_bytes;
    storage_config_t config = s_config ();
    copies_open (&s_copies, 2, 2, &config);
    for (int at = 0; at < 2; at++)
        s_copies.view->members[at].generation = (uint64_t) 1024 << MEMBER_STARTS_SHIFT | 1;
    s_set_row (1, 2, 0);
    s_pass (100);
    for (unsigned number = 0; number < entries; number++)
        s_write (OP_PUT, number, "a value as it was in the beginning");
    s_pass (2000);
}

//  Reads the first bytes of a member's disk.
static storage_t *
s_read_back (int index, size_t bytes)
{
    storage_config_t config = s_config ();
    config.returns = true;
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = bytes_of (s_copies.journal[index].data, bytes);
    journal_record_t record;
    restore_clock_t clock = { s_copies.now, s_copies.now };
    while (journal_record_next (&record, &log))
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert (storage_restored (storage));
    return storage;
}

//  It starts again, and the other one has gone on alone.
static void
s_restart (int index)
{
    copies_return (&s_copies, index, s_read_back (index, s_copies.journal[index].size));
    s_set_row (2 - index, 0, 0);
    s_pass (50);
}

static void
s_begin_learning (int index)
{
    s_copies.streamed = s_copies.states[MOVE_JOINT] = 0;
    s_set_row (2 - index, 0, index + 1);
}

static void
s_join (int index)
{
    for (int round = 0; round < 3000 && s_copies.states[MOVE_JOINT] == 0; round++)
        s_pass (10);
    ck_assert_uint_eq (s_copies.states[MOVE_JOINT], 1);
    s_set_row (2 - index, index + 1, 0);
    s_pass (2000);
    uint64_t digest = storage_partition_digest (s_copies.storage[!index], 0);
    ck_assert_uint_eq (storage_partition_digest (s_copies.storage[index], 0), digest);
    storage_t *again = s_read_back (index, s_copies.journal[index].size);
    ck_assert_uint_eq (storage_partition_digest (again, 0), digest);
    storage_destroy (&again);
}

//  Returns how many entries the primary has sent.
static uint64_t
s_learn (int index)
{
    s_begin_learning (index);
    s_join (index);
    return s_copies.move.entries;
}

TEST_CASE ("range_sums", .timeout = TEST_TIMEOUT);

TEST (only_changed_entries_are_sent_and_written)
{
    s_open (0, S_ENTRIES);
    size_t whole = s_copies.journal[1].size;
    s_restart (1);
    for (unsigned number = 0; number < 50; number++)
        s_write (OP_PUT, number * 110, "changed, or new");
    ck_assert_uint_eq (s_learn (1), 50);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->ranges_replaced, 0);
    ck_assert_uint_lt (s_copies.journal[1].size - whole, whole / 100);
    copies_close (&s_copies);
}

TEST (the_range_of_a_removed_key_is_sent_whole)
{
    s_open (0, S_ENTRIES);
    s_restart (1);
    s_write (OP_DEL, 7, NULL);
    for (unsigned number = 0; number < 20; number++)
        s_write (OP_PUT, 8, "changed");
    uint64_t sent = s_learn (1);
    ck_assert (sent > 10 && sent < 100);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->ranges_replaced, 1);
    copies_close (&s_copies);
}

TEST (a_destroyed_map_and_a_returned_lock_do_not_come_back)
{
    s_open (0, 600);
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_LOCK, .id = 2, .key = "l", .px = 600000, .session = 1 });
    s_pass (2000);
    uint64_t token = (uint64_t) copies_reply (&s_copies, 2)->number;
    s_restart (1);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_UNLOCK, .id = 3, .key = "l", .token = token });
    s_write (OP_DESTROY, 1, NULL);
    for (unsigned number = 0; number < 20; number++)
        s_write (OP_PUT, 0, "changed");
    s_learn (1);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->entries, 400);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->locks, 0);
    copies_close (&s_copies);
}

//  Small chunks, one at a time; a third of all messages is lost.
TEST_LOOP (writes_go_on_and_messages_are_lost_meanwhile, 0, 16)
{
    static const op_t ops[] = { OP_PUT, OP_PUT, OP_DEL, OP_EXPIRE };
    static char large[700];
    uint64_t random = (uint64_t) _i;
    memset (large, 'l', sizeof large - 1);
    s_open (100 + 50 * (uint64_t) _i, 900);
    s_restart (1);
    for (int round = 0; round < 3000 && (round <= 60 || s_copies.states[MOVE_JOINT] == 0); round++) {
        uint64_t dice = hash_random (&random);
        op_t op = round == 70 + _i && _i % 4 == 0 ? OP_DESTROY : ops[dice % 4];
        if (round == 60)
            s_begin_learning (1);
        s_copies.room = 1;
        s_request (0, op, (unsigned) (dice >> 8) % 1000,
                   op != OP_PUT ? NULL
                   : dice >> 60 ? "changed"
                                : large);
        if (round > 60 && (dice >> 32) % 3 == 0)
            copies_lose (&s_copies);
        s_copies.cut[1][0] = (dice >> 40) % 3 == 0;
        s_pass (10);
    }
    s_copies.room = SIZE_MAX;
    s_copies.cut[1][0] = false;
    s_join (1);
    ck_assert_uint_gt (storage_stats (s_copies.storage[1])->ranges_replaced, 0);
    copies_close (&s_copies);
}

//  Between the first record and the last piece it is neither the earlier copy nor the new one.
TEST (a_process_that_ends_meanwhile_leaves_no_mixture)
{
    s_open (400, 600);
    uint64_t earlier = storage_partition_digest (s_copies.storage[1], 0);
    size_t before = s_copies.journal[1].size;
    s_restart (1);
    for (unsigned number = 0; number < 30; number++)
        s_write (number % 10 ? OP_PUT : OP_DEL, number, number % 10 ? "changed" : NULL);
    s_learn (1);
    uint64_t later = storage_partition_digest (s_copies.storage[0], 0);
    bytes_t rest = bytes_of (s_copies.journal[1].data + before, s_copies.journal[1].size - before);
    journal_record_t record;
    unsigned empty = 0;
    while (journal_record_next (&record, &rest)) {
        storage_t *storage = s_read_back (1, s_copies.journal[1].size - rest.size);
        uint64_t digest = storage_partition_digest (storage, 0);
        empty += storage_stats (storage)->entries == 0;
        ck_assert (digest == earlier || digest == later || storage_stats (storage)->entries == 0);
        storage_destroy (&storage);
    }
    ck_assert_uint_gt (empty, 3);
    copies_close (&s_copies);
}

//  The one that takes over has no log of its time as a backup, and a learner's disk has only chunks.
TEST (nothing_is_sent_if_nothing_was_written)
{
    s_open (0, 200);
    s_restart (0);
    s_learn (0);
    ck_assert_uint_eq (s_copies.streamed, 0);
    copies_return (&s_copies, 0, s_read_back (0, 0)); // It returns with an empty disk
    s_set_row (2, 0, 0);
    s_pass (50);
    ck_assert_uint_eq (s_learn (0), 200);
    s_restart (0);
    s_learn (0);
    ck_assert_uint_eq (s_copies.streamed, 0);
    copies_close (&s_copies);
}

TEST (nor_if_it_was_stopped_right_after_a_write)
{
    s_open (0, 200);
    s_write (OP_PUT, 1, "changed");
    s_pass (100);
    storage_write_commits (s_copies.storage[0]);
    s_restart (0);
    s_learn (0);
    ck_assert_uint_eq (s_copies.streamed, 0);
    copies_close (&s_copies);
}

//  A migration would find this in its contents check first, so the test compares the sums directly.
TEST (another_value_under_the_same_version_is_replaced)
{
    s_open (0, 300);
    storage_t *primary = s_copies.storage[0], *backup = s_copies.storage[1];
    const entry_t *entry = map_find_entry (primary, primary->partitions, bytes_str ("first"),
                                           bytes_str ("key6"));
    *(uint8_t *) (uintptr_t) entry_value (entry).data = 'A';
    range_sums_t sent, received = { .since = primary->partitions->sequence };
    buf_t sums = BUF_INIT, removal = BUF_INIT;
    ck_assert (range_sums_begin (&sent, primary, primary->partitions, received.since, 0));
    range_sums_write (&sent, primary, primary->partitions, 0, 65536, &sums);
    ck_assert (range_sums_compare (&received, backup, backup->partitions, buf_bytes (&sums), &removal));
    ck_assert (range_sums_done (&received));
    range_sums_end (&sent);
    range_sums_end (&received);
    buf_clear (&sums);
    buf_clear (&removal);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->ranges_replaced, 1);
    copies_close (&s_copies);
}

TEST (a_newer_entry_does_not_hide_a_removal_in_another_map)
{
    copies_ask_t removed = { .op = OP_PUT, .id = 1, .map = "a", .key = "b", .value = "1" };
    copies_ask_t newer = { .op = OP_PUT, .id = 1, .map = "b", .key = "a", .value = "2" };
    s_open (0, 10);
    copies_ask (&s_copies, 0, &removed);
    s_pass (2000);
    s_restart (1);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_DEL, .id = 1, .map = "a", .key = "b" });
    for (unsigned number = 0; number < 20; number++) {
        copies_ask (&s_copies, 0, &newer);
        s_sync ();
    }
    s_learn (1);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->ranges_replaced, 1);
    copies_close (&s_copies);
}

//  Moves the deadline of one key, and returns the new one.
static uint64_t
s_shift_deadline (storage_t *storage, int64_t shift)
{
    const bytes_t key = bytes_str ("key6");
    store_t *store = map_store (map_find (storage, bytes_str ("first")), 0);
    lookup_t place = store_find (store, hash_key (&storage->secret, key), key);
    uint64_t deadline = entry_deadline (place.entry) + (uint64_t) shift;
    ck_assert (store_set_deadline (store, &place, entry_version (place.entry), deadline));
    return deadline;
}

//  The range of a removed key has fewer TTLs on the primary, which must not affect the ranges after it.
TEST_LOOP (only_the_range_of_a_wrong_deadline_is_replaced, 0, 10)
{
    static const struct {
        int64_t shift;
        bool repaired;
    } cases[] = { { 60000, true }, { -60000, true }, { 3000, true }, { -3000, true }, { 1500, false } };
    s_open (_i % 2 ? 2000 : 0, 2000);
    for (unsigned number = 0; number < 2000; number += 2)
        s_write (OP_EXPIRE, number, NULL);
    s_pass (1000);
    s_restart (1);
    uint64_t late = s_shift_deadline (s_copies.storage[1], 0) - s_shift_deadline (s_copies.storage[0], 0);
    s_shift_deadline (s_copies.storage[1], cases[_i / 2].shift - (int64_t) late);
    s_write (OP_DEL, 100, NULL);
    for (unsigned number = 200; number < 220; number++)
        s_write (OP_EXPIRE, number, NULL);
    ck_assert_uint_lt (s_learn (1), 200);
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->ranges_replaced, 1 + cases[_i / 2].repaired);
    uint64_t right = s_shift_deadline (s_copies.storage[0], 0),
             own = s_shift_deadline (s_copies.storage[1], 0);
    ck_assert ((own >= right && own < right + 1000) == cases[_i / 2].repaired);
    copies_close (&s_copies);
}

//  The primary's log would suffice here.
TEST (a_loaded_deadline_is_corrected)
{
    s_open (0, 2000);
    s_write (OP_EXPIRE, 6, NULL);
    s_pass (2000);
    s_restart (1);
    s_shift_deadline (s_copies.storage[1], -5000);
    ck_assert_uint_le (s_learn (1), 100);
    uint64_t right = s_shift_deadline (s_copies.storage[0], 0);
    uint64_t own = s_shift_deadline (s_copies.storage[1], 0);
    ck_assert (own >= right && own < right + 1000);
    copies_close (&s_copies);
}

TEST (ttl_counts_must_fit_into_their_chunk)
{
    const range_sums_t ranges = { .since = 1 };
    uint32_t words[9] = { 3 | RANGE_SUMS_TTLS, 0, 1, 0, 0, 1 };
    for (size_t size = 0; size <= sizeof words; size++)
        ck_assert (range_sums_are_sound (&ranges, bytes_of (words, size)) == (size == sizeof words));
    words[6] = 1u << 29; // The size in bytes would overflow
    ck_assert (!range_sums_are_sound (&ranges, bytes_of (words, sizeof words)));
}

TEST (malformed_sums_and_removals_are_refused)
{
    static const struct {
        uint32_t words[5];
        size_t size;
        bool sound;
    } sums[] = { { { 3, 0, 1 }, 20, true },  { { 3, 0, 1 }, 8, false },   { { 3, 0, 1 }, 19, false },
                 { { 2, 0, 1 }, 20, false }, { { 64, 0, 1 }, 20, false }, { { 3, 1, 1 }, 20, false },
                 { { 3, 0, 0 }, 20, false }, { { 3, 0, 2 }, 20, false } },
      removals[] = { { { 3, 1, 0, 7 }, 16, true },
                     { { 3, 1, 0, 7, 8 }, 20, false },
                     { { 3, 1, 0, UINT32_MAX, 0 }, 20, false },
                     { { 0, 1, 0, 0 }, 16, false },
                     { { 3, 1 }, 8, false } };
    range_sums_t ranges = { .since = 1 };
    s_open (0, 10);
    storage_t *storage = s_copies.storage[1];
    for (size_t at = 0; at < sizeof sums / sizeof *sums; at++)
        ck_assert (range_sums_are_sound (&ranges, bytes_of (sums[at].words, sums[at].size))
                   == sums[at].sound);
    for (size_t at = 0; at < sizeof removals / sizeof *removals; at++)
        ck_assert (
            range_sums_remove (storage, storage->partitions, bytes_of (removals[at].words, removals[at].size))
            == removals[at].sound);
    ck_assert (range_sums_begin (&ranges, storage, storage->partitions, 1, UINT64_MAX));
    ck_assert_uint_eq (ranges.bits, RANGE_SUMS_BITS_MAX);
    ck_assert (!range_sums_accept (&ranges, bytes_str ("short")));
    range_sums_end (&ranges);
    copies_close (&s_copies);
}
