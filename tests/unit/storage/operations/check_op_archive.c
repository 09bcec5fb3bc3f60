//  op_archive: what BACKUP reads is the partition at the moment of the first piece, whatever is written
//  meanwhile.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "data/backup_files/archive_file.h"
#include "data/backup_files/archive_merge.h"
#include "data/tree/pages.h"
#include "lib/command_rig.h"
#include "lib/copies.h"
#include "lib/dice.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "data/locks/lock.h"
#include "storage/feeds/archive.h"
#include "data/partition/log_entry.h"
#include "data/backup_files/snapshot_chunk.h"
#include "monitoring/statistics/stats.h"

#define KEYS 3000
#define ID 77

typedef struct {
    bool there;
    uint64_t version, left;
    char value[64];
} seen_t;

static rig_t s_rig;
static seen_t s_model[2][KEYS], s_found[2][KEYS]; // By map

static void
s_open (void)
{
    storage_config_t config = rig_config (1, 1);
    config.move_bytes = 700;
    ck_assert (rig_open_with (&s_rig, &config, NULL));
}

static bytes_t
s_map (unsigned map)
{
    return bytes_str (map ? "other" : "m");
}

static rig_request_t
s_ask (op_t op, unsigned map, const char *key)
{
    return (rig_request_t) { .op = op, .map = s_map (map), .key = bytes_str (key), .has_key = true };
}

//  What the entries are now.
static void
s_look (void)
{
    for (unsigned at = 0; at < 2 * KEYS; at++) {
        char key[16];
        snprintf (key, sizeof key, "k%u", at % KEYS);
        rig_request_t ask = s_ask (OP_GET, at / KEYS, key);
        ask.options.given = OPT_withttl;
        answer_t answer = rig_ask (&s_rig, &ask);
        seen_t *seen = &s_model[at / KEYS][at % KEYS];
        *seen = (seen_t) { .there = answer.status == ZGRID_OK, .version = answer.version };
        if (!seen->there)
            continue;
        seen->left = answer.meta.ttl < 0 ? 0 : (uint64_t) answer.meta.ttl;
        snprintf (seen->value, sizeof seen->value, "%.*s", (int) answer.value.bytes.size,
                  (const char *) answer.value.bytes.data);
    }
}

static void
s_change (dice_t *dice, uint64_t number)
{
    static const op_t ops[] = { OP_PUT, OP_PUT, OP_PUT, OP_DEL, OP_PEXPIRE, OP_PERSIST, OP_APPEND };
    char key[16], value[300];
    snprintf (key, sizeof key, "k%u", dice_roll (dice, KEYS));
    rig_request_t ask = s_ask (ops[dice_roll (dice, 7)], dice_roll (dice, 2), key);
    snprintf (value, sizeof value, "%llu", (unsigned long long) number);
    if (ask.op == OP_PEXPIRE)
        ask.value = value_int (1000000 + dice_roll (dice, 60000));
    else if (ask.op == OP_PUT || ask.op == OP_APPEND)
        ask.value = value_bytes (bytes_str (value));
    rig_ask (&s_rig, &ask);
    if (dice_roll (dice, 4))
        return;
    //  Only a string that is longer than its patch is patched. The bit is in the part that s_compare checks.
    for (unsigned at = 0; at < 2; at++) {
        snprintf (value, sizeof value, "SETBIT k%u %u %u", (unsigned) (number % 100),
                  at ? dice_roll (dice, 8) : 400, dice_roll (dice, 2));
        ask = rig_command_request (value);
        ck_assert_uint_eq (rig_ask (&s_rig, &ask).status, ZGRID_OK);
    }
}

static answer_t
s_read (uint64_t id, int64_t piece)
{
    rig_request_t ask = s_ask (OP_BACKUP, 0, "any");
    ask.value = value_int (piece);
    ask.options.given = OPT_ifversion;
    ask.options.ifversion = id;
    return rig_ask (&s_rig, &ask);
}

static void
s_note (bytes_t chunk)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map;
    snapshot_chunk_entry_t entry;
    snapshot_chunk_item_t item;
    unsigned of = 0;
    while ((item = snapshot_chunk_next (&at, end, &map, &entry)) != SNAPSHOT_CHUNK_END) {
        ck_assert_int_ne (item, SNAPSHOT_CHUNK_BROKEN);
        if (item == SNAPSHOT_CHUNK_IS_MAP) {
            of = !bytes_equal (map.name, s_map (0));
            continue;
        }
        char key[16];
        snprintf (key, sizeof key, "%.*s", (int) entry.key.size, (const char *) entry.key.data);
        seen_t *seen = &s_found[of][atoi (key + 1)];
        ck_assert_msg (!seen->there, "%s is there twice", key);
        *seen = (seen_t) { .there = true, .version = entry.version, .left = entry.left };
        snprintf (seen->value, sizeof seen->value, "%.*s", (int) entry.value.size,
                  (const char *) entry.value.data);
    }
}

//  Takes a piece. True: it was the last.
static bool
s_take (archive_part_t *part, const answer_t *answer)
{
    bytes_t records = answer->value.bytes, what;
    archive_what_t found;
    ck_assert_uint_eq (answer->status, ZGRID_OK);
    while ((found = archive_part_read (part, &records, &what)) != ARCHIVE_END) {
        ck_assert_int_ne (found, ARCHIVE_DAMAGED);
        if (found == ARCHIVE_ENTRIES)
            s_note (what);
    }
    return part->whole;
}

static void
s_compare (void)
{
    for (unsigned at = 0; at < 2 * KEYS; at++) {
        const seen_t *wanted = &s_model[at / KEYS][at % KEYS], *found = &s_found[at / KEYS][at % KEYS];
        ck_assert_msg (wanted->there == found->there && wanted->version == found->version
                           && wanted->left == found->left && strcmp (wanted->value, found->value) == 0,
                       "map %u, k%u: %d %llu %s, not %d %llu %s", at / KEYS, at % KEYS, found->there,
                       (unsigned long long) found->version, found->value, wanted->there,
                       (unsigned long long) wanted->version, wanted->value);
    }
}

TEST_CASE ("op_archive", .timeout = TEST_TIMEOUT);

TEST (the_partition_is_read_as_it_was_at_the_first_piece)
{
    for (uint64_t round = 0; round < dice_rounds (10); round++) {
        dice_t dice = { .seed = dice_seed (5) + round };
        archive_part_t part;
        uint64_t number = 0;
        s_open ();
        while (number < 9000)
            s_change (&dice, number++);
        //  Two entries that are larger than a piece
        char large[2000];
        memset (large, 'x', sizeof large);
        large[sizeof large - 1] = 0;
        rig_do (&s_rig, OP_PUT, "k1", large, "");
        rig_do (&s_rig, OP_PUT, "k2", large, "px=5000000");
        s_look ();
        memset (s_found, 0, sizeof s_found);
        archive_part_begin (&part, 1, 0);
        answer_t answer = s_read (ID, 0);
        for (int64_t piece = 1; !s_take (&part, &answer); piece++) {
            for (unsigned changes = dice_roll (&dice, 20); changes; changes--)
                s_change (&dice, number++);
            answer = s_read (ID, piece);
            if (dice_roll (&dice, 4) == 0) // The reply was lost
                answer = s_read (ID, piece);
        }
        s_compare ();
        archive_part_end (&part);
        rig_verify (&s_rig);
        rig_close (&s_rig);
    }
}

static answer_t
s_follow (uint64_t id, const char *words)
{
    char options[32];
    snprintf (options, sizeof options, "ifversion=%llu", (unsigned long long) id);
    return rig_do (&s_rig, OP_BACKUP, "any", words, options);
}

//  Appends the changes after *position, and advances it.
static void
s_fetch_changes (uint64_t *position, buf_t *changes)
{
    for (uint64_t before = UINT64_MAX; before != *position;) {
        char words[32];
        before = *position;
        snprintf (words, sizeof words, "after %llu", (unsigned long long) before);
        answer_t answer = s_follow (ID, words);
        ck_assert_uint_eq (answer.status, ZGRID_OK);
        buf_add (changes, answer.value.bytes.data, answer.value.bytes.size);
        *position = answer.version;
    }
}

//  Starts to follow the partition, and appends its snapshot. Returns the snapshot's last log entry.
static uint64_t
s_fetch_snapshot (buf_t *snapshot)
{
    archive_part_t part;
    memset (s_found, 0, sizeof s_found);
    archive_part_begin (&part, 1, 0);
    ck_assert_uint_eq (s_follow (ID, "follow").status, ZGRID_OK);
    for (int64_t piece = 0; !part.whole; piece++) {
        answer_t answer = s_read (ID, piece);
        s_take (&part, &answer);
        buf_add (snapshot, answer.value.bytes.data, answer.value.bytes.size);
    }
    archive_part_end (&part);
    memset (s_found, 0, sizeof s_found);
    return part.number;
}

static void
s_merge_pass (archive_merge_t *merge, bytes_t snapshot)
{
    archive_part_t part;
    buf_t out = BUF_INIT;
    bytes_t chunk;
    archive_part_begin (&part, 1, 0);
    for (archive_what_t found; (found = archive_part_read (&part, &snapshot, &chunk)) != ARCHIVE_END;)
        if (found == ARCHIVE_ENTRIES)
            archive_merge_filter (merge, chunk, &out);
    while (archive_merge_add_changed (merge, 1000, &out))
        ;
    s_note (buf_bytes (&out));
    archive_part_end (&part);
    buf_clear (&out);
}

//  Bit 0 of _i forces several passes, and bit 1 destroys a map in between.
TEST_LOOP (a_snapshot_merged_with_its_changes_equals_the_partition, 0, 4)
{
    static const hash_secret_t secret = { { 1, 2, 3 } };
    dice_t dice = { .seed = dice_seed (9) };
    buf_t snapshot = BUF_INIT, changes = BUF_INIT;
    uint64_t number = 0, passes = 0;
    s_open ();
    while (number < 6000)
        s_change (&dice, number++);
    uint64_t position = s_fetch_snapshot (&snapshot), moment = s_rig.moment.wall;
    for (; number < 12000; number++) {
        s_change (&dice, number);
        if (number == 9000 && (_i & 2))
            rig_ask (&s_rig, &(rig_request_t) { .op = OP_DESTROY, .map = s_map (1) });
        if (number % 500 == 0)
            rig_pass (&s_rig, 30);
        if (number % 1700 == 0)
            s_fetch_changes (&position, &changes);
    }
    s_fetch_changes (&position, &changes);
    s_look ();
    for (unsigned at = 0; at < 2 * KEYS; at++) // In a backup, TTLs count from the snapshot
        if (s_model[at / KEYS][at % KEYS].left)
            s_model[at / KEYS][at % KEYS].left += s_rig.moment.wall - moment;
    archive_merge_t merge = { .changes = buf_bytes (&changes),
                              .moment = moment,
                              .keys_max = _i & 1 ? 500 : ARCHIVE_MERGE_KEYS,
                              .secret = &secret };
    for (; archive_merge_next_pass (&merge); passes++)
        s_merge_pass (&merge, buf_bytes (&snapshot));
    ck_assert (!merge.failed);
    ck_assert_int_eq (passes > 1, _i & 1);
    s_compare ();
    archive_merge_clear (&merge);
    buf_clear (&snapshot);
    buf_clear (&changes);
    rig_close (&s_rig);
}

TEST (merged_locks_have_the_tokens_that_were_granted_after_the_snapshot)
{
    static const hash_secret_t secret = { { 1, 2, 3 } };
    buf_t snapshot = BUF_INIT, changes = BUF_INIT, merged = BUF_INIT;
    archive_part_t part;
    locks_t locks = { .secret = &secret };
    char token[24];
    s_open ();
    snprintf (token, sizeof token, "%lld",
              (long long) rig_do (&s_rig, OP_TRYLOCK, "old", NULL, "px=9000").value.integer);
    uint64_t position = s_fetch_snapshot (&snapshot);
    archive_merge_t merge = { .moment = s_rig.moment.wall, .secret = &secret };
    ck_assert_uint_eq (rig_do (&s_rig, OP_UNLOCK, "old", token, "").status, ZGRID_OK);
    int64_t granted = rig_do (&s_rig, OP_TRYLOCK, "new", NULL, "px=3600000").value.integer;
    s_fetch_changes (&position, &changes);
    merge.changes = buf_bytes (&changes);
    bytes_t records = buf_bytes (&snapshot), encoded;
    archive_part_begin (&part, 1, 0);
    ck_assert_int_eq (archive_part_read (&part, &records, &encoded), ARCHIVE_LOCKS);
    archive_merge_locks (&merge, encoded, position, s_rig.moment.wall - 1, &merged); // The clock was set back
    ck_assert_int_eq (locks_decode (&locks, buf_bytes (&merged), 0), LOCKS_DECODED);
    ck_assert_ptr_null (locks_find (&locks, s_map (0), bytes_str ("old")));
    ck_assert_int_eq (locks_find (&locks, s_map (0), bytes_str ("new"))->token, granted);
    ck_assert_int_eq (locks.last, granted);
    locks_clear (&locks);
    archive_part_end (&part);
    buf_clear (&snapshot);
    buf_clear (&changes);
    buf_clear (&merged);
    rig_close (&s_rig);
}

TEST (one_backup_at_a_time_follows_the_changes)
{
    s_open ();
    ck_assert_uint_eq (s_follow (ID, "after 0").status, ZGRID_MISMATCH);
    ck_assert_uint_eq (s_follow (ID, "after x").status, ZGRID_MALFORMED);
    ck_assert_uint_eq (s_follow (ID, "follow").status, ZGRID_OK);
    ck_assert_uint_eq (s_follow (ID + 1, "follow").status, ZGRID_BUSY);
    ck_assert_uint_eq (s_follow (ID + 1, "stop").status, ZGRID_OK);
    ck_assert_uint_eq (s_follow (ID, "after 0").status, ZGRID_OK);
    ck_assert_uint_eq (s_follow (ID, "stop").status, ZGRID_OK);
    ck_assert_uint_eq (s_follow (ID + 1, "after 0").status, ZGRID_MISMATCH);
    ck_assert_uint_eq (s_follow (ID, "follow").status, ZGRID_BUSY);
    rig_pass (&s_rig, ARCHIVE_IDLE + 1000);
    ck_assert_uint_eq (s_follow (ID, "follow").status, ZGRID_OK);
    rig_close (&s_rig);
}

TEST (one_reader_at_a_time)
{
    s_open ();
    for (unsigned at = 0; at < 1000; at++)
        s_change (&(dice_t) { .seed = at }, at);
    ck_assert_uint_eq (s_read (ID, 1).status, ZGRID_MISMATCH);
    ck_assert_uint_eq (s_read (ID, 0).status, ZGRID_OK);
    ck_assert_uint_eq (s_read (ID + 1, 0).status, ZGRID_BUSY);
    ck_assert_uint_eq (s_read (ID, 1).status, ZGRID_OK);
    ck_assert_uint_eq (s_read (ID, 3).status, ZGRID_MISMATCH);
    ck_assert_uint_eq (s_read (ID, 0).status, ZGRID_OK); // It begins again
    ck_assert_uint_eq (s_read (ID, 1).status, ZGRID_OK);
    //  It asks no more
    rig_pass (&s_rig, ARCHIVE_IDLE + 1000);
    ck_assert_uint_eq (s_read (ID + 1, 0).status, ZGRID_OK);
    ck_assert_uint_eq (s_read (ID, 2).status, ZGRID_BUSY);
    rig_close (&s_rig);
}

TEST (a_map_that_is_destroyed_ends_the_reading)
{
    s_open ();
    for (unsigned at = 0; at < 1000; at++)
        s_change (&(dice_t) { .seed = at }, at);
    ck_assert_uint_eq (s_read (ID, 0).status, ZGRID_OK);
    rig_do (&s_rig, OP_DESTROY, NULL, NULL, "");
    ck_assert_uint_eq (s_read (ID, 1).status, ZGRID_MISMATCH);
    ck_assert_uint_eq (s_read (ID + 1, 0).status, ZGRID_OK);
    rig_close (&s_rig);
}

//  ------------------------------------------------------------------------------------------------
//  RESTORE

static copies_t s_copies;

static unsigned
s_status (uint64_t id)
{
    copies_run (&s_copies, 50);
    const copies_reply_t *reply = copies_reply (&s_copies, id);
    ck_assert_ptr_nonnull (reply);
    return reply->status;
}

static void
s_restoring (uint64_t restoring)
{
    s_copies.view->restoring = restoring;
    copies_publish (&s_copies, -1);
}

static void
s_begin_restore (void)
{
    storage_config_t config = rig_config (1, 1);
    copies_open (&s_copies, 2, 2, &config);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = 1, .key = "old", .value = "1" });
    ck_assert_uint_eq (s_status (1), ZGRID_OK);
    s_restoring (6);
    copies_part (&s_copies)->epoch = s_copies.view->restored = 9;
    s_restoring (7);
}

static void
s_add (buf_t *chunk, const char *key, const char *value, uint64_t version, uint64_t left)
{
    if (chunk->size == 0)
        snapshot_chunk_add_map (chunk, &(snapshot_chunk_map_t) { bytes_str ("map"), 0 });
    snapshot_chunk_add_entry (
        chunk, &(snapshot_chunk_entry_t) { bytes_str (key), bytes_str (value), version, left, 0, false });
}

TEST (what_is_restored_is_the_same_on_all_copies_and_keeps_its_version)
{
    buf_t chunk = BUF_INIT;
    s_begin_restore ();
    s_add (&chunk, "a", "1", 77, 0);
    s_add (&chunk, "b", "2", 78, 50000);
    copies_ask_t ask = { .op = OP_RESTORE, .id = 2, .key = "any", .entries = buf_bytes (&chunk) };
    copies_ask (&s_copies, 0, &ask);
    ck_assert_uint_eq (s_status (2), ZGRID_OK);
    ask.id = 3; // Again: the answer was lost
    copies_ask (&s_copies, 0, &ask);
    ck_assert_uint_eq (s_status (3), ZGRID_OK);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_RESTORE, .id = 4, .key = "any" });
    ck_assert_uint_eq (s_status (4), ZGRID_OK);
    ck_assert_int_eq (copies_reply (&s_copies, 4)->number, 2);
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_RESTORE, .id = 5, .key = "lock", .fence = 70, .px = 5000 });
    ck_assert_uint_eq (s_status (5), ZGRID_OK);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_GET, .id = 6, .key = "a" });
    ck_assert_uint_eq (s_status (6), ZGRID_UNAVAILABLE);
    ck_assert (storage_partition_digest (s_copies.storage[0], 0)
               == storage_partition_digest (s_copies.storage[1], 0));
    s_restoring (0);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_GET, .id = 7, .key = "a" });
    ck_assert_uint_eq (s_status (7), ZGRID_OK);
    ck_assert_uint_eq (copies_reply (&s_copies, 7)->version, 77);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_GET, .id = 8, .key = "old" });
    ck_assert_uint_eq (s_status (8), ZGRID_NOTFOUND);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = 9, .key = "a", .value = "3" });
    ck_assert_uint_eq (s_status (9), ZGRID_OK);
    ck_assert_uint_gt (copies_reply (&s_copies, 9)->version, UINT64_C (9) << 40);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_TRYLOCK, .id = 10, .key = "lock" });
    ck_assert_uint_eq (s_status (10), ZGRID_LOCKED);
    ck_assert (storage_partition_digest (s_copies.storage[0], 0)
               == storage_partition_digest (s_copies.storage[1], 0));
    copies_close (&s_copies);
    buf_clear (&chunk);
}

static unsigned
s_restore_head (uint64_t id)
{
    const uint8_t head[HEAD_SIZE] = { [HEAD_TYPE] = COLLECTION_LIST, [HEAD_NEXT] = 1 };
    buf_t chunk = BUF_INIT;
    snapshot_chunk_add_map (&chunk, &(snapshot_chunk_map_t) { bytes_str ("map"), 0 });
    snapshot_chunk_add_entry (&chunk, &(snapshot_chunk_entry_t) {
                                          bytes_str ("list"), bytes_of (head, sizeof head), 77, 1, 0, true });
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_RESTORE, .id = id, .key = "any", .entries = buf_bytes (&chunk) });
    buf_clear (&chunk);
    return s_status (id);
}

static void
s_sweep (void)
{
    for (int round = 0; round < 100; round++) {
        copies_run (&s_copies, 20);
        storage_tick (s_copies.storage[0], s_copies.now);
    }
}

TEST (an_expired_head_stays_until_its_nodes_have_been_restored)
{
    s_begin_restore ();
    ck_assert_uint_eq (s_restore_head (3), ZGRID_OK);
    s_sweep ();
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 1);
    s_copies.view->restoring = 0;
    copies_publish (&s_copies, -1);
    s_sweep ();
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 0);
    copies_close (&s_copies);
}

//  As the log is read back from a disk, when the time to live that the backup had is long over.
TEST (what_was_restored_and_then_prolonged_is_not_lost)
{
    buf_t chunk = BUF_INIT, log = BUF_INIT;
    const bytes_t none = bytes_of (NULL, 0);
    s_add (&chunk, "a", "1", 77, 5000);
    size_t begin = log_entry_begin (&log);
    log_entry_change (&log, CHANGE_RESTORE, bytes_str ("map"), none, buf_bytes (&chunk), none, 6000);
    log_entry_end (&log, begin);
    begin = log_entry_begin (&log);
    log_entry_change (&log, CHANGE_DEADLINE, bytes_str ("map"), bytes_str ("a"), none, none, 0);
    log_entry_end (&log, begin);
    const journal_record_t record = {
        .what = JOURNAL_ENTRIES, .number = 100, .count = 2, .body = buf_bytes (&log)
    };
    storage_config_t config = rig_config (1, 1);
    storage_t *storage = storage_new (&config, NULL);
    ck_assert (storage_restore (storage, &record, &(restore_clock_t) { 1000, 1000 }));
    ck_assert_uint_eq (storage_stats (storage)->entries, 1);
    storage_destroy (&storage);
    buf_clear (&chunk);
    buf_clear (&log);
}

TEST (entries_are_refused_unless_the_partition_has_begun_anew)
{
    buf_t chunk = BUF_INIT;
    storage_config_t config = rig_config (1, 1);
    s_add (&chunk, "a", "1", 77, 0);
    copies_ask_t ask = { .op = OP_RESTORE, .id = 2, .key = "any", .entries = buf_bytes (&chunk) };
    copies_open (&s_copies, 1, 1, &config);
    for (uint64_t restoring = 0; restoring < 8; restoring += 6, ask.id++) {
        s_restoring (restoring);
        copies_ask (&s_copies, 0, &ask);
        ck_assert_uint_eq (s_status (ask.id), ZGRID_UNAVAILABLE);
    }
    s_restoring (7);
    ask.entries = bytes_str ("no entries");
    copies_ask (&s_copies, 0, &ask);
    ck_assert_uint_eq (s_status (ask.id), ZGRID_MALFORMED);
    s_restoring (VIEW_EMPTIED);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_DESTROY, .id = 20 });
    ck_assert_uint_eq (s_status (20), ZGRID_OK);
    copies_close (&s_copies);
    buf_clear (&chunk);
}
