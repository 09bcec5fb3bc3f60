//  check_resync_base: a replica that has left the in-sync set without a restart fetches only the difference.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/replication/resync_base.h"

#define S_KEYS 3000
#define S_VALUE "a value that is long enough to outweigh the checksums"

static copies_t s_copies;
static bool s_has_disks;

static storage_config_t
s_config (void)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = s_has_disks ? DURABLE_ALWAYS : config.durable;
    config.member = s_has_disks;
    config.log_records = 256;
    memset (config.seed, 0, sizeof config.seed);
    return config;
}

static void
s_sync (void)
{
    copies_pump (&s_copies);
    for (int index = 0; s_has_disks && index < 2; index++) {
        storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
        storage_flush (s_copies.storage[index], s_copies.now);
    }
    copies_pump (&s_copies);
}

static void
s_pass (uint64_t ms)
{
    for (uint64_t end = s_copies.now + ms; s_copies.now < end; s_sync ())
        copies_run (&s_copies, 10);
}

static void
s_write (op_t op, unsigned number)
{
    char key[16];
    snprintf (key, sizeof key, "key%u", number);
    s_copies.reply_count = 0;
    copies_ask (&s_copies, (int) copies_part (&s_copies)->primary - 1,
                &(copies_ask_t) { .op = op,
                                  .id = 1,
                                  .key = op == OP_DESTROY ? NULL : key,
                                  .value = op == OP_PUT ? S_VALUE : NULL });
    s_sync ();
}

static void
s_open (bool has_disks)
{
    s_has_disks = has_disks;
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 2, 2, &config);
    for (unsigned number = 0; number < S_KEYS; number++)
        s_write (OP_PUT, number);
    s_pass (100);
}

static void
s_close (void)
{
    copies_close (&s_copies);
}

//  The member with that ID leaves the in-sync set.
static void
s_remove (node_id_t id, bool is_silent)
{
    part_t *row = copies_part (&s_copies);
    *row = (part_t) { .epoch = row->epoch + 1, .primary = 3 - id, .reps_count = 1, .reps = { 3 - id } };
    view_member (s_copies.view, id)->status = is_silent ? MEMBER_SUSPECT : MEMBER_UP;
    copies_publish (&s_copies, -1);
    s_pass (50);
}

static uint64_t
s_checksum (storage_t *storage)
{
    return range_sums_total (storage, storage->partitions);
}

static uint64_t
s_checksum_after_restart (int index)
{
    storage_config_t config = s_config ();
    restore_clock_t clock = { s_copies.now, s_copies.now };
    config.returns = true;
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = buf_bytes (&s_copies.journal[index]);
    for (journal_record_t record; journal_record_next (&record, &log);)
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert (storage_restored (storage));
    uint64_t checksum = s_checksum (storage);
    storage_destroy (&storage);
    return checksum;
}

//  Lets the member join again, and checks its memory and its disk. Returns the entries that it was sent.
static uint64_t
s_rejoin (node_id_t id)
{
    part_t *row = copies_part (&s_copies);
    memset (s_copies.cut, 0, sizeof s_copies.cut);
    view_member (s_copies.view, id)->status = MEMBER_UP;
    row->learner = id;
    row->epoch++;
    copies_publish (&s_copies, -1);
    s_pass (500);
    ck_assert_uint_gt (s_copies.asked[PEER_JOIN], 0);
    uint64_t sent = s_copies.move.entries;
    row->reps[row->reps_count++] = id;
    row->learner = 0;
    row->epoch++;
    copies_publish (&s_copies, -1);
    s_write (OP_PUT, 2 * S_KEYS);
    s_pass (1500);
    storage_verify (s_copies.storage[id - 1]);
    ck_assert_uint_eq (s_checksum (s_copies.storage[0]), s_checksum (s_copies.storage[1]));
    if (s_has_disks)
        ck_assert_uint_eq (s_checksum_after_restart ((int) id - 1), s_checksum (s_copies.storage[0]));
    return sent;
}

TEST_CASE ("resync base", .teardown = s_close, .timeout = TEST_TIMEOUT);

//  The primary or the backup is silent, with or without disks.
TEST_LOOP (a_silent_member_gets_only_the_log, 0, 4)
{
    s_open (_i / 2);
    s_remove (1 + _i % 2, true);
    for (unsigned number = 0; number < 25; number++)
        s_write (number % 2 ? OP_PUT : OP_DEL, number);
    s_rejoin (1 + _i % 2);
    ck_assert_uint_eq (s_copies.streamed, 0);
}

TEST_LOOP (a_member_that_has_missed_more_than_the_log_gets_the_changed_entries, 0, 2)
{
    s_open (_i);
    s_remove (2, true);
    s_write (OP_DEL, 1000);
    for (unsigned number = 0; number < 200; number++)
        s_write (OP_PUT, number);
    uint64_t sent = s_rejoin (2);
    ck_assert_uint_ge (sent, 200);
    ck_assert_uint_lt (sent, 400);
}

TEST_LOOP (a_replica_that_was_removed_for_another_reason_is_compared, 0, 2)
{
    s_open (_i);
    storage_t *backup = s_copies.storage[1];
    store_t *store = map_store (map_numbered (backup, 0), 0);
    lookup_t found = store_find (store, hash_key (&backup->secret, bytes_str ("key7")), bytes_str ("key7"));
    store_remove (store, &found);
    s_remove (2, false);
    ck_assert_uint_lt (s_rejoin (2), 200);
}

//  The former primary has changed, created and removed keys without committing that. Its successor has
//  received these entries or not, and then removes one of those keys.
TEST_LOOP (a_former_primary_undoes_what_it_has_not_committed, 0, 4)
{
    s_open (_i / 2);
    s_copies.cut[1][0] = true;
    s_copies.cut[0][1] = _i % 2;
    s_write (OP_PUT, 1);
    s_write (OP_PUT, 2);
    s_write (OP_PUT, S_KEYS);
    s_write (OP_DEL, 3);
    s_remove (1, true);
    s_write (OP_DEL, 2);
    ck_assert_uint_lt (s_rejoin (1), 500);
}

TEST (a_former_primary_cannot_undo_a_destroy)
{
    s_open (true);
    s_copies.cut[0][1] = true;
    s_write (OP_DESTROY, 0);
    s_remove (1, true);
    ck_assert_uint_eq (s_rejoin (1), S_KEYS);
}

//  Its first writes bypass the log, because no other member could hold a replica.
TEST (a_primary_keeps_a_backlog_only_while_it_misses_a_replica)
{
    s_has_disks = false;
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 2, 2, &config);
    s_copies.view->copies = 1;
    s_remove (2, false);
    s_write (OP_PUT, 1);
    const partition_t *part = s_copies.storage[0]->partitions;
    ck_assert (!primary_logs_writes (&part->primary));
    s_copies.view->copies = 2;
    s_rejoin (2);
    ck_assert_uint_eq (part->commit, part->sequence);
    s_remove (2, true);
    s_write (OP_PUT, 2);
    ck_assert_uint_eq (part->log.count, 1);
    s_copies.view->members_count = 1;
    copies_publish (&s_copies, 0);
    ck_assert (!primary_logs_writes (&part->primary));
}
