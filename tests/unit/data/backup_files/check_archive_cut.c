//  check_archive_cut: which changes a backup selects when a transaction is under way at the barrier.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "data/backup_files/archive_changes.h"
#include "data/backup_files/archive_cut.h"
#include "data/partition/intent.h"
#include "lib/test.h"
#include "data/backup_files/snapshot_chunk.h"

#define HOME "{1}00000000000000aa.1.1" // In partition 0
#define PART "{2}00000000000000aa.1.1" // In partition 1

static archive_cut_t *s_cut;
static buf_t s_log[2], s_selected[2];
static bool s_by_parts;

static void
s_set_up (void)
{
    s_by_parts = false;
    s_cut = archive_cut_new (2, bytes_str (""));
    for (uint32_t partition = 0; partition < 2; partition++)
        archive_cut_begin (s_cut, partition, 0, 1000);
}

static void
s_tear_down (void)
{
    archive_cut_destroy (&s_cut);
    for (uint32_t partition = 0; partition < 2; partition++) {
        buf_clear (&s_log[partition]);
        buf_clear (&s_selected[partition]);
    }
}

static void
s_log_change (uint32_t partition, uint64_t number, change_kind_t kind, bytes_t map, const char *key,
              bytes_t value)
{
    buf_t *log = &s_log[partition];
    buf_add (log, &number, sizeof number);
    size_t begin = log_entry_begin (log);
    log_entry_change (log, kind, map, bytes_str (key), value, bytes_str (""), 0);
    log_entry_end (log, begin);
}

static void
s_put (uint32_t partition, uint64_t number, const char *key)
{
    s_log_change (partition, number, CHANGE_PUT, bytes_str ("m"), key, bytes_str ("value"));
}

static buf_t
s_intent (intent_state_t state)
{
    buf_t parts = BUF_INIT, value = BUF_INIT;
    wire_add_bytes (&parts, bytes_str (HOME));
    wire_add_bytes (&parts, bytes_str (PART));
    intent_write (&value,
                  &(intent_t) { .state = state, .by_parts = s_by_parts, .parts = { 2, buf_bytes (&parts) } });
    buf_clear (&parts);
    return value;
}

static void
s_store_intent (uint32_t partition, uint64_t number, intent_state_t state)
{
    buf_t value = s_intent (state);
    s_log_change (partition, number, CHANGE_PUT, intent_map (), partition ? PART : HOME, buf_bytes (&value));
    buf_clear (&value);
}

//  A transaction writes "ann" in partition 0 and "bob" in partition 1, with other writes in between.
static void
s_log_transaction (void)
{
    s_store_intent (0, 1, INTENT_PREPARED);
    s_store_intent (1, 1, INTENT_PREPARED);
    s_store_intent (0, 2, INTENT_COMMITTED);
    s_put (0, 2, "ann");
    s_put (1, 2, "early");
    s_log_change (1, 3, CHANGE_REMOVE, intent_map (), PART, bytes_str (""));
    s_put (1, 3, "bob");
    s_put (1, 4, "late");
}

//  Delivers the wanted changes, as far as they are at or before log entry `upto`.
static void
s_fetch (uint64_t upto)
{
    for (uint32_t partition = 0; partition < 2; partition++) {
        archive_changes_t log = { .rest = buf_bytes (&s_log[partition]) };
        buf_t reply = BUF_INIT;
        uint64_t after;
        if (!archive_cut_wants (s_cut, partition, &after))
            continue;
        archive_changes_add_time (&reply, 2000);
        while (archive_changes_next (&log))
            if (log.number > after && log.number <= upto)
                buf_add (&reply, log.item.data, log.item.size);
        ck_assert (archive_cut_take (s_cut, partition, buf_bytes (&reply), upto, &s_selected[partition]));
        buf_clear (&reply);
    }
}

static const char *
s_selected_keys (void)
{
    static char keys[100];
    size_t size = 0;
    keys[0] = 0;
    for (uint32_t partition = 0; partition < 2; partition++)
        for (archive_changes_t reader = { .rest = buf_bytes (&s_selected[partition]) };
             archive_changes_next (&reader);)
            if (!bytes_equal (reader.change.map, intent_map ()))
                size += (size_t) snprintf (keys + size, sizeof keys - size, "%.*s ",
                                           (int) reader.change.key.size, reader.change.key.data);
    return keys;
}

TEST_CASE ("archive_cut", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (only_the_last_write_to_each_node_is_kept)
{
    static const hash_secret_t secret = { { 1, 2, 3 } };
    static const char *const nodes[] = { "a", "b", "a", "c", "a" };
    for (uint64_t at = 0; at < 5; at++) {
        s_log_change (0, at + 1, CHANGE_PUT, bytes_str ("\xffm"), nodes[at], bytes_str ("node"));
        s_put (0, at + 1, "k");
    }
    s_log_change (0, 6, CHANGE_REMOVE, bytes_str ("\xffm"), "b", bytes_str (""));
    s_fetch (6);
    archive_changes_compact (&s_selected[0], &secret);
    ck_assert_str_eq (s_selected_keys (), "k k k c k a k b ");
}

//  If both parts are prepared at the barrier, the transaction may have been acknowledged.
TEST_LOOP (a_transaction_by_parts_needs_no_decision, 0, 2)
{
    s_by_parts = true;
    s_log_transaction ();
    archive_cut_set_barrier (s_cut, (const uint64_t[]) { 1, (uint64_t) _i });
    for (unsigned round = 0; round < 2 && !archive_cut_settle (s_cut); round++)
        s_fetch (4);
    ck_assert (archive_cut_settle (s_cut));
    ck_assert_str_eq (s_selected_keys (), _i ? "ann bob " : "");
}

TEST (an_undecided_transaction_is_left_out)
{
    s_log_transaction ();
    archive_cut_set_barrier (s_cut, (const uint64_t[]) { 1, 2 });
    ck_assert (!archive_cut_settle (s_cut));
    s_fetch (4);
    ck_assert (archive_cut_settle (s_cut));
    ck_assert_str_eq (s_selected_keys (), "early ");
}

TEST (a_committed_transaction_is_completed_and_nothing_else_is_added)
{
    s_log_transaction ();
    archive_cut_set_barrier (s_cut, (const uint64_t[]) { 2, 1 });
    for (int polls = 0; polls < 2; polls++) {
        s_fetch (2);
        ck_assert (!archive_cut_settle (s_cut));
    }
    s_fetch (4);
    ck_assert (archive_cut_settle (s_cut));
    ck_assert_str_eq (s_selected_keys (), "ann bob ");
}

TEST (a_partition_that_loses_its_changes_voids_the_barrier)
{
    s_log_transaction ();
    archive_cut_set_barrier (s_cut, (const uint64_t[]) { 2, 1 });
    s_fetch (2);
    ck_assert (!archive_cut_settle (s_cut));
    archive_cut_drop (s_cut, 1);
    ck_assert (!archive_cut_follows (s_cut, 1));
    ck_assert (!archive_cut_settle (s_cut));
}

//  With _i, the part is finished while its snapshot is being read, before the chunk with its intent arrives.
TEST_LOOP (intents_in_a_snapshot_count_unless_a_change_has_removed_them, 0, 2)
{
    buf_t chunk = BUF_INIT, value = s_intent (INTENT_PREPARED);
    snapshot_chunk_add_map (&chunk, &(snapshot_chunk_map_t) { intent_map (), 0 });
    snapshot_chunk_add_entry (
        &chunk, &(snapshot_chunk_entry_t) { .key = bytes_str (PART), .value = buf_bytes (&value) });
    s_log_transaction ();
    archive_cut_begin (s_cut, 1, 1, 1000);
    s_fetch (_i ? 3 : 2);
    ck_assert (archive_cut_scan (s_cut, 1, buf_bytes (&chunk)));
    ck_assert (archive_cut_replay (s_cut, 1, buf_bytes (&s_selected[1])));
    archive_cut_set_barrier (s_cut, (const uint64_t[]) { _i ? 3 : 2, _i ? 3 : 2 });
    ck_assert_int_eq (archive_cut_settle (s_cut), _i);
    s_fetch (4);
    ck_assert (archive_cut_settle (s_cut));
    ck_assert_str_eq (s_selected_keys (), "ann early bob ");
    buf_clear (&chunk);
    buf_clear (&value);
}

TEST (a_backup_of_one_map_skips_the_others)
{
    archive_cut_destroy (&s_cut);
    s_cut = archive_cut_new (2, bytes_str ("other"));
    archive_cut_begin (s_cut, 0, 0, 1000);
    s_put (0, 1, "skipped");
    s_log_change (0, 2, CHANGE_PUT, bytes_str ("other"), "kept", bytes_str (""));
    s_fetch (2);
    ck_assert_str_eq (s_selected_keys (), "kept ");
}

TEST (truncated_changes_are_rejected)
{
    s_put (0, 1, "key");
    for (size_t size = 1; size < s_log[0].size; size++)
        ck_assert (!archive_cut_take (s_cut, 0, bytes_of (s_log[0].data, size), 1, &s_selected[0]));
}
