//  check_contents_check: which replicas are saved before they are replaced or dropped, and which are not.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/replication/contents_check.h"
#include "storage/replication/diverged.h"
#include "storage/maps/map.h"

#define S_KEYS 3000 // More than one batch
#define S_HOUR 3600000

//  What happens to the replica of member 2.
enum { S_RESYNCED, S_REBUILT, S_DROPPED, S_MOVED, S_DRAINED, S_ROUTES };

//  What can go wrong with the primary's locks.
enum { S_TOKEN, S_FREED, S_NAME, S_FENCE, S_LOST, S_LOCK_DAMAGES };

static copies_t s_copies;
static bool s_has_disks;

static storage_config_t
s_config (void)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = s_has_disks ? DURABLE_ALWAYS : config.durable;
    config.member = s_has_disks;
    config.log_records = 64;
    memset (config.seed, 0, sizeof config.seed);
    return config;
}

static void
s_sync (void)
{
    copies_pump (&s_copies);
    for (int index = 0; s_has_disks && index < 3; index++) {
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

static const copies_reply_t *
s_ask (copies_ask_t ask)
{
    ask.id = 1;
    s_copies.reply_count = 0;
    copies_ask (&s_copies, 0, &ask);
    s_sync ();
    ck_assert_uint_eq (copies_reply (&s_copies, 1)->status, ZGRID_OK);
    return copies_reply (&s_copies, 1);
}

static void
s_write (op_t op, unsigned number)
{
    char key[16];
    snprintf (key, sizeof key, "key%u", number);
    s_ask ((copies_ask_t) { .op = op,
                            .map = number % 2 ? "odd" : "even",
                            .key = key,
                            .value = op == OP_PUT ? "value" : NULL,
                            .px = op == OP_DEL ? 0 : S_HOUR });
}

static void
s_set_row (node_id_t backup, node_id_t learner)
{
    part_t *row = copies_part (&s_copies);
    *row = (part_t) { .epoch = row->epoch + 1,
                      .primary = 1,
                      .learner = learner,
                      .reps_count = 1 + !!backup,
                      .reps = { 1, backup } };
    copies_publish (&s_copies, -1);
}

static void
s_restart_backup (void)
{
    storage_config_t config = s_config ();
    restore_clock_t clock = { s_copies.now, s_copies.now };
    config.returns = true;
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = buf_bytes (&s_copies.journal[1]);
    for (journal_record_t record; journal_record_next (&record, &log);)
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert (storage_restored (storage));
    copies_return (&s_copies, 1, storage);
}

//  Fills both replicas, and then takes that of member 2 out of the in-sync set, unless a move will do that.
static void
s_open (int route, bool has_disks)
{
    s_has_disks = has_disks;
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 3, 2, &config);
    for (unsigned number = 0; number < S_KEYS; number++) {
        s_write (OP_PUT, number);
        s_write (OP_TRYLOCK, number);
    }
    s_ask ((copies_ask_t) { .op = OP_PUT, .map = "odd", .key = "fenced", .value = "value", .fence = 7 });
    s_pass (2000);
    if (route == S_RESYNCED)
        s_restart_backup ();
    if (route == S_DRAINED)
        view_member (s_copies.view, 2)->status = MEMBER_LEAVING;
    s_set_row (route >= S_MOVED ? 2 : 0, 0);
    s_pass (50);
}

static void
s_close (void)
{
    copies_close (&s_copies);
}

static void
s_replace (int route)
{
    s_set_row (route >= S_MOVED ? 2 : 0, route >= S_DROPPED ? 3 : 2);
    s_pass (3000); // A snapshot waits for two seconds if the backup is cut off
    if (route >= S_DROPPED)
        s_set_row (3, 0);
    s_pass (1000);
}

static store_t *
s_store (int index)
{
    return map_find_store (s_copies.storage[index], s_copies.storage[index]->partitions, bytes_str ("odd"));
}

static lookup_t
s_find (int index)
{
    const bytes_t key = bytes_str ("key2001");
    return store_find (s_store (index), hash_key (&s_copies.storage[index]->secret, key), key);
}

static void
s_corrupt_primary (void)
{
    *(uint8_t *) (uintptr_t) entry_value (s_find (0).entry).data = 'V';
}

static lock_t *
s_lock (const char *key)
{
    return locks_find (&s_copies.storage[0]->partitions->locks, bytes_str ("odd"), bytes_str (key));
}

static void
s_corrupt_locks (int damage)
{
    lock_t *lock = s_lock ("key2001");
    if (damage == S_FENCE)
        s_lock ("fenced")->fence--;
    else if (damage == S_NAME)
        lock->name[lock->map_size] = 'K';
    else if (damage == S_LOST)
        lock->hash ^= UINT64_C (1) << 63;
    else
        lock->token = damage == S_FREED ? 0 : lock->token - 1;
}

static bool
s_has_old_value (void)
{
    return s_store (1) && s_find (1).entry && *entry_value (s_find (1).entry).data == 'v';
}

static void
s_expect_replaced (int route)
{
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), DIVERGED_NONE);
    ck_assert_uint_eq (s_copies.states[MOVE_JOINT], 1);
    ck_assert_uint_eq (s_copies.storage[1]->tallies[0].entries,
                       route >= S_DROPPED ? 0 : s_copies.storage[0]->tallies[0].entries);
}

static void
s_expect_saved_first (int route)
{
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), 0);
    ck_assert (s_has_old_value ());
    diverged_release (s_copies.storage[1], 0);
    s_pass (1000);
    ck_assert (!s_has_old_value ());
    s_expect_replaced (route);
}

TEST_CASE ("contents check", .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST_LOOP (other_contents_under_the_same_version_are_saved_first, 0, S_ROUTES)
{
    s_open (_i, true);
    s_corrupt_primary ();
    for (unsigned number = 0; number < 200; number++)
        s_write (number % 3 ? OP_PUT : OP_DEL, number);
    s_replace (_i);
    s_expect_saved_first (_i);
}

TEST_LOOP (a_key_that_the_primary_has_lost_is_saved_first, 0, S_ROUTES)
{
    s_open (_i, true);
    lookup_t place = s_find (0);
    store_remove (s_store (0), &place);
    s_replace (_i);
    s_expect_saved_first (_i);
}

TEST_LOOP (older_entries_and_other_deadlines_are_not_saved, 0, S_ROUTES)
{
    s_open (_i, true);
    lookup_t place = s_find (1);
    store_set_deadline (s_store (1), &place, entry_version (place.entry), 0);
    for (unsigned number = 0; number < 200; number++)
        s_write (number % 3 ? OP_PUT : OP_DEL, number);
    s_replace (_i);
    s_expect_replaced (_i);
}

TEST_LOOP (a_lock_or_fence_that_the_primary_has_changed_is_saved_first, 0, S_LOCK_DAMAGES * 2)
{
    int route = _i % 2 ? S_MOVED : S_RESYNCED;
    s_open (route, true);
    s_corrupt_locks (_i / 2);
    s_replace (route);
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), 0);
    ck_assert_uint_eq (s_copies.storage[1]->partitions->locks.held, S_KEYS);
}

TEST (older_locks_and_fences_are_not_saved)
{
    s_open (S_REBUILT, true);
    s_ask ((copies_ask_t) { .op = OP_UNLOCK, .map = "odd", .key = "key1", .token = s_lock ("key1")->token });
    s_ask ((copies_ask_t) { .op = OP_UNLOCK, .map = "odd", .key = "key3", .token = s_lock ("key3")->token });
    s_write (OP_TRYLOCK, 3);
    s_ask ((copies_ask_t) { .op = OP_PUT, .map = "odd", .key = "fenced", .value = "value", .fence = 8 });
    s_replace (S_REBUILT);
    s_expect_replaced (S_REBUILT);
}

TEST_LOOP (a_loaded_replica_has_its_log_judged_before_anything_replaces_it, 0, 2)
{
    s_has_disks = true;
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 3, 2, &config);
    for (unsigned number = 0; number < 10; number++)
        s_write (OP_PUT, number);
    s_pass (2000);
    if (_i) // The primary's history has skipped the replica's last entries
        s_copies.storage[0]->partitions->jumps[0] = (part_jump_t) { .from = 2, .to = UINT64_MAX };
    s_restart_backup ();
    s_set_row (0, 0);
    s_pass (1000);
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), _i ? 0 : DIVERGED_NONE);
    ck_assert (_i || replica_is (s_copies.storage[1]->partitions, REPLICA_HEAD_START));
    if (!_i)
        return;
    s_set_row (0, 3);
    s_pass (1000);
    s_set_row (3, 0);
    diverged_release (s_copies.storage[1], 0);
    s_pass (1000);
    ck_assert_uint_eq (s_copies.storage[1]->tallies[0].entries, 0); // Or the next start would save it again
}

//  Both logs have jumped to 2, but the replica's disk has lost everything up to entry 4.
TEST (the_start_of_a_log_on_disk_is_not_taken_for_another_jump)
{
    s_has_disks = true;
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 3, 2, &config);
    for (unsigned number = 0; number < 10; number++)
        s_write (OP_PUT, number);
    s_pass (2000);
    s_restart_backup ();
    s_copies.storage[0]->partitions->jumps[0] = (part_jump_t) { .to = 2 };
    s_copies.storage[1]->partitions->jumps[0] = (part_jump_t) { .to = 4, .merged = true };
    s_set_row (0, 0);
    s_pass (1000);
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), DIVERGED_NONE);
}

TEST_LOOP (a_member_above_either_limit_drops_a_former_replica_that_others_have, 0, 2)
{
    s_has_disks = true;
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 3, 2, &config);
    for (unsigned number = 0; number < 10; number++)
        s_write (OP_PUT, number);
    s_pass (2000);
    s_restart_backup ();
    s_set_row (0, 3);
    s_pass (1000);
    s_set_row (3, 0);
    s_pass (1000);
    storage_t *returned = s_copies.storage[1];
    ck_assert_uint_eq (returned->tallies[0].entries, 10);
    storage_set_limits (returned, &(memory_limits_t) { .entries = _i ? 5 : 0, .bytes = _i ? 0 : 100 });
    storage_tick (returned, s_copies.now);
    s_pass (2000);
    ck_assert_uint_eq (returned->tallies[0].entries, 0);
}

TEST (a_leaving_member_asks_to_stay_until_its_replica_is_saved)
{
    s_open (S_DRAINED, true);
    s_corrupt_primary ();
    s_replace (S_DRAINED);
    s_copies.asked[PEER_LINGER] = 0;
    s_pass (s_copies.storage[1]->config.silence / 4);
    ck_assert_uint_gt (s_copies.asked[PEER_LINGER], 0);
    diverged_release (s_copies.storage[1], 0);
    s_copies.asked[PEER_LINGER] = 0;
    s_pass (1000);
    ck_assert_uint_eq (s_copies.asked[PEER_LINGER], 0);
}

TEST_LOOP (a_full_disk_keeps_a_differing_replica_until_it_is_saved, S_DROPPED, S_ROUTES)
{
    s_open (_i, true);
    s_corrupt_primary ();
    storage_halt (s_copies.storage[1], HALT_FULL, s_copies.now);
    s_replace (_i);
    s_expect_saved_first (_i);
}

TEST_LOOP (a_full_disk_drops_an_equal_replica, S_DROPPED, S_ROUTES)
{
    s_open (_i, true);
    storage_halt (s_copies.storage[1], HALT_FULL, s_copies.now);
    s_replace (_i);
    s_expect_replaced (_i);
}

TEST_LOOP (a_backup_judges_a_moved_replica_if_the_primary_is_unreachable, 0, 4)
{
    int route = _i % 2 ? S_MOVED : S_DRAINED;
    bool differs = _i / 2;
    s_open (route, true);
    if (differs)
        s_corrupt_primary (); // The new backup copies this value
    s_set_row (2, 3);
    s_pass (1000);
    s_copies.cut[1][0] = true;
    s_set_row (3, 0);
    for (unsigned number = 0; number < 200; number++)
        s_write (number % 3 ? OP_PUT : OP_DEL, number);
    s_pass (3 * s_copies.storage[1]->config.silence);
    ck_assert_uint_eq (s_copies.asked[PEER_STAY], 0);
    if (differs) {
        ck_assert (!diverged_is_unconfirmed (s_copies.storage[1], 0));
        s_expect_saved_first (route);
    } else
        s_expect_replaced (route);
}

TEST_LOOP (a_moved_replica_is_kept_until_any_replica_has_judged_it, S_MOVED, S_ROUTES)
{
    s_open (_i, true);
    s_copies.cut[1][0] = s_copies.cut[1][2] = true;
    s_replace (_i);
    s_pass (15 * s_copies.storage[1]->config.silence);
    ck_assert (s_has_old_value ());
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), DIVERGED_NONE);
    ck_assert_int_eq (s_copies.asked[PEER_STAY] > 0, _i == S_DRAINED);
    s_copies.cut[1][0] = false;
    s_pass (3 * s_copies.storage[1]->config.silence);
    s_expect_replaced (_i);
}

TEST (a_loaded_replica_keeps_its_leaving_member_until_a_primary_has_judged_it)
{
    s_open (S_DRAINED, true);
    s_copies.cut[1][0] = true;
    s_restart_backup ();
    s_set_row (0, 0);
    s_pass (15 * s_copies.storage[1]->config.silence);
    ck_assert (s_has_old_value ());
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), DIVERGED_NONE);
    ck_assert_uint_gt (s_copies.asked[PEER_STAY], 0);
    s_copies.cut[1][0] = false;
    s_pass (2 * s_copies.storage[1]->config.silence);
    s_copies.asked[PEER_STAY] = s_copies.asked[PEER_LINGER] = 0;
    s_pass (1000);
    ck_assert_uint_eq (s_copies.asked[PEER_STAY] + s_copies.asked[PEER_LINGER], 0);
}

TEST (a_move_without_a_disk_does_not_wait_forever_for_an_unreachable_primary)
{
    s_open (S_DRAINED, false);
    s_copies.cut[1][0] = s_copies.cut[1][2] = true;
    s_replace (S_DRAINED);
    s_pass (15 * s_copies.storage[1]->config.silence);
    s_expect_replaced (S_DRAINED);
}

TEST (a_move_keeps_a_replica_while_the_check_lacks_memory)
{
    s_open (S_MOVED, true);
    s_set_row (2, 3);
    s_pass (1000);
    s_copies.cut[1][0] = true;
    s_set_row (3, 0);
    s_pass (1000);
    s_copies.cut[1][0] = false;
    mem_fail_at (1);
    s_pass (15 * s_copies.storage[1]->config.silence);
    mem_fail_at (0);
    ck_assert (s_has_old_value ());
    s_pass (3 * s_copies.storage[1]->config.silence);
    s_expect_replaced (S_MOVED);
}

TEST (a_member_without_a_disk_reports_the_difference)
{
    s_open (S_REBUILT, false);
    s_corrupt_primary ();
    s_replace (S_REBUILT);
    s_expect_replaced (S_REBUILT);
    ck_assert_uint_gt (s_copies.storage[1]->alarms.list[FINDING_DIVERGED - ALARM_FIRST].count, 0);
}

TEST_LOOP (nothing_is_replaced_while_messages_are_lost, 0, 2)
{
    s_open (S_RESYNCED, true);
    s_corrupt_primary ();
    s_set_row (0, 2);
    for (int round = 0; round < 100; round++) {
        s_copies.cut[_i][!_i] = round > 0;
        copies_run (&s_copies, 5);
        ck_assert (s_has_old_value ());
    }
    s_copies.cut[_i][!_i] = false;
    s_pass (3000);
    s_expect_saved_first (S_RESYNCED);
}

TEST (truncated_batches_are_rejected)
{
    const uint32_t words[7] = { 4, 1 }; // One group, with a name of four bytes and one fingerprint
    s_open (S_REBUILT, true);
    const size_t whole = sizeof words;
    for (size_t size = 1; size <= whole; size++) {
        const peer_message_t *message = PEER_MESSAGE (FINGERPRINTS, .epoch = copies_part (&s_copies)->epoch,
                                                      .batch = bytes_of (words, size));
        ck_assert_int_eq (contents_check_receive (s_copies.storage[0], 2, message, s_copies.now),
                          size == sizeof words);
        message = PEER_MESSAGE (FINGERPRINTS, .epoch = copies_part (&s_copies)->epoch,
                                .fences = bytes_of (words, size));
        ck_assert_int_eq (contents_check_receive (s_copies.storage[0], 2, message, s_copies.now), size == 16);
    }
}

TEST (a_backup_that_could_not_apply_a_patch_is_saved_before_it_is_rebuilt)
{
    s_has_disks = true;
    storage_config_t config = s_config ();
    copies_open_settled (&s_copies, 3, 2, &config);
    s_write (OP_PUT, 2001);
    s_pass (2000);
    storage_t *backup = s_copies.storage[1];
    replica_state_set (&backup->partitions->state, REPLICA_BROKEN);
    s_set_row (0, 0);
    s_pass (1000);
    s_replace (S_REBUILT);
    ck_assert_uint_eq (diverged_next (backup), 0);
    ck_assert_ptr_nonnull (s_find (1).entry);
    ck_assert_uint_eq (s_copies.asked[PEER_JOIN], 0);
    diverged_release (backup, 0);
    s_pass (3000);
    ck_assert_uint_gt (s_copies.asked[PEER_JOIN], 0);
    s_close ();
}

TEST_CASE ("late batches", .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST (a_late_batch_is_sent_again_only_once_it_is_known_to_be_lost)
{
    s_open (S_MOVED, true);
    s_set_row (2, 3);
    s_pass (1000);
    s_set_row (3, 0);
    size_t batches = 0;
    for (uint64_t end = s_copies.now + 1900; s_copies.now < end; s_copies.now += 10) {
        storage_replicate (s_copies.storage[1], s_copies.now);
        storage_flush (s_copies.storage[1], s_copies.now);
    }
    for (size_t at = 0; at < s_copies.message_count; at++)
        batches += s_copies.messages[at].from == 1 && s_copies.messages[at].size > 10000;
    ck_assert_uint_eq (batches, 1);
    copies_lose (&s_copies);
    s_pass (1000);
    ck_assert_ptr_null (s_store (1));
}
