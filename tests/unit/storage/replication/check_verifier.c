//  verifier: what a comparison of replicas finds, what it tolerates, and what it does about a difference.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "storage/ap/ap_impl.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/replication/verifier_impl.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"
#include "monitoring/statistics/stats.h"

#define S_KEYS 200
#define S_HOUR 3600000

static copies_t s_copies;

static void
s_close (void)
{
    copies_close (&s_copies);
}

TEST_CASE ("all", .teardown = s_close, .timeout = TEST_TIMEOUT);

static unsigned
s_ask (copies_ask_t ask)
{
    ask.id = 1;
    s_copies.reply_count = 0;
    copies_ask (&s_copies, 0, &ask);
    copies_pump (&s_copies);
    return s_copies.reply_count ? s_copies.replies[0].status : ZGRID_TIMEOUT;
}

static unsigned
s_request (const char *words)
{
    return s_ask ((copies_ask_t) { .op = OP_VERIFY, .key = "any", .value = words });
}

static void
s_fill (const char *map)
{
    for (unsigned number = 0; number < S_KEYS; number++) {
        char key[16];
        snprintf (key, sizeof key, "key%u", number);
        s_ask ((copies_ask_t) { .op = OP_PUT,
                                .map = map,
                                .key = key,
                                .value = "value",
                                .px = (uint64_t) (number % 2) * number * S_HOUR });
    }
    copies_run (&s_copies, 100);
}

static void
s_open (int replicas)
{
    storage_config_t config = rig_config (1, 1);
    config.verify_step = 16;
    copies_open_settled (&s_copies, 3, replicas, &config);
    s_fill ("map");
}

static const stats_t *
s_stats (void)
{
    return s_copies.storage[0]->stats;
}

static verify_state_t *
s_state (void)
{
    return &s_copies.storage[0]->replication->verifier->states[0];
}

static void
s_verify (void)
{
    uint64_t before = s_stats ()->verify_passes;
    ck_assert_uint_eq (s_request ("0"), ZGRID_OK);
    copies_run (&s_copies, 1000);
    ck_assert_uint_eq (s_stats ()->verify_passes, before + 1);
}

static bool
s_has_alarm (int index)
{
    return s_copies.storage[index]->alarms.list[FINDING_REPLICAS_DIFFER - ALARM_FIRST].stands;
}

static bool
s_reports (const char *text)
{
    const buf_t *report = &s_state ()->report;
    for (size_t at = 0; at + strlen (text) <= report->size; at++)
        if (memcmp (report->data + at, text, strlen (text)) == 0)
            return true;
    return false;
}

static map_t *
s_map (int index)
{
    return map_find (s_copies.storage[index], bytes_str ("map"));
}

static lookup_t
s_find (const store_t *store, const char *key)
{
    return store_find (store, hash_key (store->pool->secret, bytes_str (key)), bytes_str (key));
}

static void
s_flip_last_byte (bytes_t bytes)
{
    ((uint8_t *) (uintptr_t) bytes.data)[bytes.size - 1] ^= 0x40;
}

enum { S_VALUE, S_NAME, S_VERSION, S_EARLY, S_LATE, S_NO_TTL, S_MISSING, S_DAMAGES };

static void
s_damage (int index, const char *key, int damage)
{
    store_t *store = map_store (s_map (index), 0);
    lookup_t place = s_find (store, key);
    uint64_t deadline = entry_deadline (place.entry) + (damage == S_LATE ? 60000 : 0);
    if (damage == S_VALUE || damage == S_NAME)
        s_flip_last_byte (damage == S_VALUE ? entry_value (place.entry) : entry_key (place.entry));
    else if (damage == S_MISSING)
        store_remove (store, &place);
    else
        store_set_deadline (store, &place, entry_version (place.entry) - (damage == S_VERSION),
                            damage == S_NO_TTL ? 0 : deadline - (damage == S_EARLY ? 60000 : 0));
}

static void
s_next_epoch (void)
{
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 500);
}

//  That member becomes a copy of member 1.
static void
s_add_copy (node_id_t member)
{
    part_t *row = copies_part (&s_copies);
    row->learner = member;
    s_next_epoch ();
    row->learner = 0;
    row->reps[row->reps_count++] = member;
    s_next_epoch ();
}

TEST (a_pass_reads_every_entry_once_and_adds_nothing_to_the_log)
{
    s_open (3);
    uint64_t last = storage_partition_state (s_copies.storage[0], 0).last;
    s_verify ();
    ck_assert_uint_eq (s_state ()->last.entries, S_KEYS);
    ck_assert_uint_eq (s_stats ()->verify_differences, 0);
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[0], 0).last, last);
}

TEST (the_order_of_maps_and_the_size_of_tables_do_not_matter)
{
    s_open (2);
    map_t *map = map_find_or_copy (s_copies.storage[1], bytes_str ("second"));
    index_expect (&map_make_store (s_copies.storage[1], map, 0)->index, 20 * S_KEYS);
    s_fill ("first");
    s_fill ("second");
    s_verify ();
    ck_assert_uint_eq (s_stats ()->verify_differences, 0);
}

TEST (passes_run_in_the_background)
{
    s_open (2);
    copies_run (&s_copies, 3 * VERIFIER_RECHECK_MS);
    ck_assert_uint_eq (s_stats ()->verify_passes, 1);
    s_damage (1, "key100", S_VALUE);
    s_copies.now += VERIFIER_INTERVAL_MS;
    lease_set (&s_copies.lease[0], s_copies.now + S_HOUR, 1);
    copies_run (&s_copies, 5000);
    ck_assert (s_has_alarm (0));
}

TEST_LOOP (two_replicas_that_differ_are_both_kept_and_the_key_is_named, 0, 2 * S_DAMAGES)
{
    s_open (2);
    s_damage (_i % 2, "key101", _i / 2);
    s_verify ();
    ck_assert (s_has_alarm (0) && s_reports ("key101"));
    ck_assert_uint_eq (s_copies.asked[PEER_DROP_REPLICA] + s_copies.asked[PEER_RECONF], 0);
}

TEST (a_lock_that_differs_is_named)
{
    s_open (2);
    s_ask ((copies_ask_t) { .op = OP_TRYLOCK, .key = "printer" });
    s_verify ();
    locks_find (&s_copies.storage[1]->partitions->locks, bytes_str ("map"), bytes_str ("printer"))->token++;
    s_verify ();
    ck_assert (s_has_alarm (0) && s_reports ("printer"));
}

TEST (the_alarm_ends_when_a_write_removes_the_difference)
{
    s_open (2);
    s_damage (1, "key1", S_VALUE);
    s_verify ();
    s_fill ("map");
    copies_run (&s_copies, VERIFIER_RECHECK_MS + 3000);
    ck_assert (!s_has_alarm (0));
}

TEST (the_alarm_follows_a_handover)
{
    s_open (2);
    s_damage (1, "key1", S_VALUE);
    s_verify ();
    copies_part (&s_copies)->primary = 2;
    s_next_epoch ();
    ck_assert (!s_has_alarm (0) && s_has_alarm (1));
}

TEST (a_new_copy_of_one_side_does_not_settle_a_tie)
{
    s_open (2);
    s_damage (0, "key1", S_VALUE);
    s_verify ();
    s_add_copy (3);
    s_verify ();
    ck_assert (s_has_alarm (0));
    ck_assert_uint_eq (s_stats ()->verify_repairs, 0);
}

TEST_LOOP (a_copy_and_its_source_do_not_outvote_another_replica, 0, 3)
{
    s_open (2);
    s_damage (0, "key1", S_VALUE);
    s_add_copy (3);
    copies_part (&s_copies)->primary = (node_id_t) _i + 1;
    s_next_epoch ();
    copies_run (&s_copies, VERIFIER_RECHECK_MS + 3000);
    ck_assert (s_has_alarm (_i));
    ck_assert_uint_eq (s_copies.storage[_i]->stats->verify_repairs, 0);
}

TEST_LOOP (a_new_copy_or_its_source_can_be_outvoted, 0, 2)
{
    s_open (2);
    s_add_copy (3);
    s_damage (2 * _i, "key1", S_VALUE);
    s_verify ();
    ck_assert_uint_eq (s_stats ()->verify_repairs, 1);
}

TEST (a_copy_gets_its_vote_once_all_replicas_were_equal)
{
    s_open (2);
    s_add_copy (3);
    s_verify ();
    s_damage (1, "key1", S_VALUE);
    s_verify ();
    ck_assert_uint_eq (s_stats ()->verify_repairs, 1);
}

TEST (two_copies_of_one_source_do_not_outvote_it)
{
    s_open (1);
    s_damage (0, "key1", S_VALUE);
    s_add_copy (2);
    s_add_copy (3);
    s_damage (0, "key1", S_VALUE); // The source is intact again, as after a reload from its disk
    s_verify ();
    ck_assert (s_has_alarm (0) && !s_stats ()->verify_repairs);
}

TEST_LOOP (a_restart_does_not_give_a_copy_its_own_vote, 0, 3)
{
    s_open (2);
    s_damage (0, "key1", S_VALUE);
    s_add_copy (3);
    copies_part (&s_copies)->primary = (node_id_t) _i + 1;
    for (int index = 0; index < 3; index++)
        verifier_close (s_copies.storage[index]); // A restart keeps none of this state
    s_next_epoch ();
    copies_run (&s_copies, VERIFIER_RECHECK_MS + 3000);
    ck_assert (s_has_alarm (_i));
    ck_assert_uint_eq (s_copies.storage[_i]->stats->verify_repairs, 0);
}

TEST (a_member_that_has_missed_a_resync_does_not_count_that_replica_as_independent)
{
    s_open (3);
    s_damage (0, "key1", S_VALUE);
    s_damage (2, "key1", S_VALUE);
    copies_part (&s_copies)->epoch += 2; // Meanwhile, member 3 has left and has copied member 1
    copies_part (&s_copies)->primary = 2;
    s_next_epoch ();
    copies_run (&s_copies, VERIFIER_RECHECK_MS + 3000);
    ck_assert (s_has_alarm (1) && !s_copies.storage[1]->stats->verify_repairs);
}

TEST_LOOP (repairs_are_automatic_again_within_seconds_of_a_restart, 0, 3)
{
    s_open (3);
    for (int index = 0; index < 3; index++)
        verifier_close (s_copies.storage[index]);
    s_next_epoch ();
    copies_run (&s_copies, 2000);
    s_damage (_i, "key1", S_VALUE);
    s_verify ();
    ck_assert_uint_eq (s_stats ()->verify_repairs, 1);
}

TEST (an_outvoted_primary_leaves_after_the_outvoted_backup)
{
    s_open (3);
    s_damage (0, "key1", S_VALUE);
    s_damage (2, "key2", S_VALUE);
    s_verify ();
    ck_assert (s_copies.asked[PEER_DROP_REPLICA] && !s_copies.asked[PEER_RECONF] && s_copies.asked_node == 3);
    copies_part (&s_copies)->reps_count = 2;
    copies_part (&s_copies)->learner = 3;
    s_next_epoch ();
    ck_assert (s_copies.asked[PEER_RECONF] && !s_copies.asked[PEER_JOIN] && s_copies.asked_node == 1);
}

TEST (nothing_is_discarded_if_every_replica_is_outvoted_somewhere)
{
    s_open (3);
    s_damage (0, "key1", S_VALUE);
    s_damage (1, "key2", S_VALUE);
    s_damage (2, "key3", S_VALUE);
    s_verify ();
    ck_assert (s_has_alarm (0) && !s_stats ()->verify_repairs);
}

TEST (an_empty_primary_does_not_make_a_backup_read_everything_in_one_step)
{
    s_open (2);
    map_drop_store (s_map (0), 0);
    s_verify ();
    ck_assert_uint_gt (s_stats ()->verify_differences, S_KEYS / 32);
}

TEST (a_deadline_that_an_outage_has_delayed_is_no_difference)
{
    s_open (2);
    s_copies.cut[0][1] = true;
    s_ask ((copies_ask_t) { .op = OP_PUT, .key = "late", .value = "value", .px = S_HOUR });
    copies_run (&s_copies, 120000);
    s_copies.cut[0][1] = false;
    copies_run (&s_copies, 2000);
    s_verify ();
    ck_assert_uint_eq (s_stats ()->verify_differences, 0);
}

TEST_LOOP (a_corrupt_ap_record_is_fetched_again, 0, 4)
{
    s_open (2);
    view_set_map (s_copies.view, &(map_settings_t) { .name = "ap", .mode = MAP_AP, .min_sync = 1 });
    copies_publish (&s_copies, -1);
    for (int index = 0; index < 2; index++)
        storage_clocks (s_copies.storage[index], (timestamps_t) { s_copies.now, 1700000000000 });
    s_fill ("ap");
    const store_t *store = ap_map (s_copies.storage[_i % 2]->ap, bytes_str ("ap"), false)->shares[0]->store;
    const entry_t *entry = s_find (store, "key1").entry;
    s_flip_last_byte (_i < 2 ? entry_value (entry) : entry_key (entry));
    s_verify ();
    s_verify ();
    ck_assert_uint_eq (s_stats ()->verify_repairs, 1);
    ck_assert_uint_eq (s_state ()->last.entries, 2 * S_KEYS);
    ck_assert_mem_eq (entry_value (s_find (store, "key1").entry).data + AP_HEAD, "value", 5);
}

TEST (an_operator_can_choose_only_among_replicas_that_differ)
{
    s_open (2);
    ck_assert_uint_eq (s_request ("keep m0"), ZGRID_MISMATCH);
    s_damage (1, "key1", S_VALUE);
    s_verify ();
    ck_assert_uint_eq (s_request ("keep m2"), ZGRID_MISMATCH);
    ck_assert_uint_eq (s_request ("keep "), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_request ("-1"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_request ("keep m0"), ZGRID_OK);
    ck_assert_uint_eq (s_request ("keep m1"), ZGRID_MISMATCH);
    copies_run (&s_copies, 100);
    ck_assert (s_copies.asked[PEER_DROP_REPLICA] && s_copies.asked_node == 2);
}

TEST (malformed_messages_are_rejected)
{
    s_open (2);
    const peer_message_t *messages[] = {
        PEER_MESSAGE (DIGEST_PLEASE, .epoch = 1, .bits = 33),
        PEER_MESSAGE (DIGEST_PLEASE, .epoch = 1, .bits = 2, .index = 4),
        PEER_MESSAGE (DIGEST_PLEASE, .epoch = 1, .partition = 1),
        PEER_MESSAGE (DIGEST, .epoch = 1, .ttls = bytes_str ("odd")),
        PEER_MESSAGE (DIGEST, .epoch = 1, .sample = bytes_str ("\x82")),
        PEER_MESSAGE (VERDICT, .epoch = 1, .outcome = 3),
    };
    for (size_t at = 0; at < sizeof messages / sizeof (const peer_message_t *); at++)
        ck_assert (!verifier_receive (s_copies.storage[1], 1, messages[at], s_copies.now));
}

TEST_LOOP (running_out_of_memory_is_no_difference, 1, 20)
{
    s_open (2);
    s_request ("0");
    mem_fail_at ((unsigned) _i);
    copies_run (&s_copies, 100);
    mem_fail_at (0);
    copies_run (&s_copies, 3000);
    ck_assert (s_stats ()->verify_passes == 1 && s_stats ()->verify_differences == 0);
}

TEST (a_new_epoch_is_followed_by_a_pass_within_a_minute)
{
    s_open (2);
    s_verify ();
    s_damage (1, "key1", S_LATE);
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, VERIFIER_RECHECK_MS + 5000);
    ck_assert (s_has_alarm (0));
}

TEST (a_backup_counts_the_silence_of_its_primary_as_a_delay)
{
    s_open (2);
    const verify_state_t *backup = &s_copies.storage[1]->replication->verifier->states[0];
    copies_run (&s_copies, 10000);
    ck_assert_uint_lt (backup->delay, 3000);
    s_copies.cut[0][1] = s_copies.cut[0][2] = true;
    copies_run (&s_copies, 40000);
    ck_assert_uint_gt (backup->delay, 37000);
}
