//  check_hash_sweep: a primary converts old hashes through its log, and reports only when that is committed.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "data/old_formats/old_hash.h"
#include "data/partition/intent.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/limits/storage_limits.h"
#include "storage/maps/map.h"
#include "storage/requests/call.h"

#define S_FIELDS "\1\0\0\0\1\0\0\0a1\1\0\0\0\1\0\0\0b2"
#define S_MAP "sessions"

static const char s_hash[] = OLD_HASH_PREFIX S_FIELDS;
static copies_t s_copies;
static uint64_t s_id;

static void
s_open (uint64_t memory_limit)
{
    storage_config_t config = rig_config (1, 1);
    config.memory_limit = memory_limit;
    copies_open_settled (&s_copies, 2, 2, &config);
    s_copies.view->level = VIEW_LEVEL_OLDEST;
    copies_publish (&s_copies, -1);
}

static void
s_teardown (void)
{
    copies_close (&s_copies);
}

static unsigned
s_put (const char *key, bytes_t value, uint64_t ttl)
{
    s_copies.reply_count = 0;
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { OP_PUT, S_MAP, key, .id = ++s_id, .entries = value, .px = ttl });
    copies_pump (&s_copies);
    return copies_reply (&s_copies, s_id)->status;
}

static unsigned
s_put_hash (unsigned number)
{
    char key[16];
    snprintf (key, sizeof key, "h%u", number);
    return s_put (key, bytes_of (s_hash, sizeof s_hash - 1), number ? 0 : 600000);
}

static const entry_t *
s_entry (int member, const char *key)
{
    storage_t *storage = s_copies.storage[member];
    return map_find_entry (storage, storage->partitions, bytes_str (S_MAP), bytes_str (key));
}

static void
s_expect_hashes (unsigned count, bool are_converted)
{
    for (unsigned number = 0; number < 2 * count; number++) {
        char key[16];
        snprintf (key, sizeof key, "h%u", number / 2);
        const entry_t *entry = s_entry ((int) number % 2, key);
        assert (entry && entry_is_collection (entry) == are_converted);
        assert (!are_converted || entry_elements (entry) == 2);
    }
}

static void
s_raise_level (void)
{
    view_raise_level (s_copies.view, VIEW_LEVEL);
    copies_publish (&s_copies, -1);
}

static void
s_run (unsigned ticks)
{
    while (ticks--) {
        for (int member = 0; member < s_copies.count; member++) {
            lease_set (&s_copies.lease[member], s_copies.now + 60000, 1);
            (void) storage_tick (s_copies.storage[member], s_copies.now);
        }
        copies_run (&s_copies, 5);
    }
}

static void
s_run_until_reported (void)
{
    for (unsigned tick = 0; tick < 10000 && !s_copies.asked[PEER_SWEPT]; tick++)
        s_run (1);
    ck_assert_uint_eq (s_copies.asked[PEER_SWEPT], 1);
    ck_assert_uint_eq (s_copies.asked_node, s_copies.view->hash_sweep);
    s_run (20);
}

//  Stores or removes the intent of a transaction that writes an old hash to h0.
static void
s_change_intent (op_t op)
{
    char name[INTENT_KEY_MAX];
    buf_t record = BUF_INIT, intent = BUF_INIT, change = BUF_INIT, tree = BUF_INIT;
    intent_key (name, 1, &(intent_name_t) { .owner = 1 });
    bytes_t key = bytes_str ("h0"), intent_name = bytes_str (name);
    value_t value = value_bytes (bytes_of (s_hash, sizeof s_hash - 1));
    wire_request (&record, 2, OP_PUT, bytes_str (S_MAP), &key, &value, nullptr);
    intent_write (&intent, &(intent_t) { .state = INTENT_PREPARED, .records = { 1, buf_bytes (&record) } });
    value = value_bytes (buf_bytes (&intent));
    wire_request (&change, 1, op, intent_map (), &intent_name, op == OP_PUT ? &value : nullptr, nullptr);
    intent_exec (&tree, &(intent_under_t) {}, nullptr, &change, &(intent_list_t) {});
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { OP_EXEC, WIRE_INTENT_MAP, name, .id = ++s_id, .tree = buf_bytes (&tree) });
    copies_pump (&s_copies);
    ck_assert_uint_eq (copies_reply (&s_copies, s_id)->status, ZGRID_OK);
    buf_clear (&record);
    buf_clear (&intent);
    buf_clear (&change);
    buf_clear (&tree);
}

TEST_CASE ("sweep", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (every_replica_gets_the_hashes_with_their_ttls)
{
    s_open (0);
    for (unsigned number = 0; number < 300; number++)
        ck_assert_int_eq (s_put_hash (number), ZGRID_OK);
    ck_assert_int_eq (s_put ("text", bytes_of (s_hash, sizeof s_hash - 2), 0), ZGRID_OK);
    uint64_t deadline = entry_deadline (s_entry (0, "h0"));
    s_run (50);
    s_expect_hashes (300, false);
    ck_assert_int_eq (storage_entry_type (s_copies.storage[0], s_entry (0, "h1")), COLLECTION_HASH);
    s_raise_level ();
    s_run (1);
    ck_assert_uint_eq (s_copies.asked[PEER_SWEPT], 0); // One tick does only a part
    s_run_until_reported ();
    s_expect_hashes (300, true);
    ck_assert_uint_eq (entry_deadline (s_entry (0, "h0")), deadline);
    ck_assert (entry_deadline (s_entry (1, "h0")) && !entry_deadline (s_entry (1, "h1")));
    ck_assert (!entry_is_collection (s_entry (0, "text")));
}

TEST (afterward_the_same_bytes_are_a_string)
{
    s_open (0);
    s_raise_level ();
    s_run_until_reported ();
    s_copies.view->hash_sweep = 0;
    copies_publish (&s_copies, -1);
    ck_assert_int_eq (s_put_hash (1), ZGRID_OK);
    s_run (300);
    ck_assert_int_eq (storage_entry_type (s_copies.storage[0], s_entry (0, "h1")), COLLECTION_NONE);
    ck_assert_uint_eq (s_copies.asked[PEER_SWEPT], 1);
}

TEST (a_full_node_waits_for_room)
{
    unsigned count = 0;
    s_open (1 << 19);
    while (s_put_hash (count) == ZGRID_OK)
        count++;
    ck_assert_uint_gt (count, 1000);
    s_raise_level ();
    s_run (300);
    ck_assert_uint_eq (s_copies.asked[PEER_SWEPT], 0);
    ck_assert_int_gt (limits_bytes_left (s_copies.storage[0]), (1 << 19) / 20);
    for (int member = 0; member < s_copies.count; member++)
        storage_set_limits (s_copies.storage[member], &(memory_limits_t) { .bytes = 1 << 22 });
    s_run_until_reported ();
    s_expect_hashes (count, true);
}

TEST (a_full_cache_evicts_to_make_room)
{
    s_open (0);
    for (int member = 0; member < s_copies.count; member++)
        storage_set_limits (s_copies.storage[member],
                            &(memory_limits_t) { .bytes = 1 << 19, .policy = MAP_POLICY_LRU });
    for (unsigned number = 0; number < 10000; number++)
        ck_assert_int_eq (s_put_hash (number), ZGRID_OK);
    ck_assert (!s_entry (0, "h1"));
    s_raise_level ();
    s_run_until_reported ();
}

TEST (the_report_waits_for_the_commit_and_is_repeated)
{
    s_open (0);
    ck_assert_int_eq (s_put_hash (0), ZGRID_OK);
    s_copies.cut[0][1] = true;
    s_raise_level ();
    s_run (40);
    ck_assert (entry_is_collection (s_entry (0, "h0")));
    ck_assert_uint_eq (s_copies.asked[PEER_SWEPT], 0);
    s_copies.cut[0][1] = false;
    s_run_until_reported ();
    s_expect_hashes (1, true);
    s_run (220);
    ck_assert_uint_eq (s_copies.asked[PEER_SWEPT], 2);
}

TEST (the_sweep_waits_for_a_transaction_that_was_prepared_earlier)
{
    s_open (0);
    s_change_intent (OP_PUT);
    s_raise_level ();
    s_run (100);
    ck_assert_uint_eq (s_copies.asked[PEER_SWEPT], 0);
    s_change_intent (OP_DEL);
    s_run_until_reported ();
}

TEST (a_new_primary_finishes_the_sweep)
{
    s_open (0);
    for (unsigned number = 0; number < 100; number++)
        ck_assert_int_eq (s_put_hash (number), ZGRID_OK);
    s_raise_level ();
    s_run (2);
    copies_part (&s_copies)->epoch++;
    copies_part (&s_copies)->primary = 2;
    copies_publish (&s_copies, -1);
    s_run_until_reported ();
    s_expect_hashes (100, true);
}
