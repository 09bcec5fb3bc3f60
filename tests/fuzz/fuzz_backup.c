//  fuzz_backup: the files of a backup. The first byte says what the rest is. The target adds the headers and
//  checksums, which the fuzzer could not guess. Whatever is accepted must survive a round trip, and restored
//  entries must be safe to read, change and delete.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "cmd/transfer/copy/archive_collections.h"
#include "copied_entry.h"
#include "data/backup_files/archive_cut.h"
#include "data/backup_files/archive_file.h"
#include "data/backup_files/archive_merge.h"
#include "fuzz.h"
#include "lib/rig.h"
#include "protocol/companion_name.h"
#include "storage/replication/replica.h"

#define BACKUP_ID 7
#define NOW UINT64_C (1700000000000)
#define USED_MAX 6 // Collections that are used after a restore

enum { MANIFEST = 'M', RECORDS = 'R', ENTRIES = 'E', LOCKS = 'L', CHANGES = 'C' };

static hash_secret_t s_secret;

//  ------------------------------------------------------------------------------------------------
//  Entries and locks

static void
s_command (rig_t *rig, rig_request_t *request, op_t op, const char *command)
{
    buf_t encoded = BUF_INIT;
    uint32_t count = 1;
    for (const char *at = command; *at; at++)
        count += *at == ' ';
    wire_add_array (&encoded, count);
    for (bytes_t rest = bytes_str (command); rest.size;)
        wire_add_bytes (&encoded, bytes_cut (&rest, ' '));
    request->op = op;
    request->value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&encoded) };
    rig_ask (rig, request);
    buf_clear (&encoded);
}

//  Commands for other types fail at once, so each collection is given all of them.
static void
s_use_collection (rig_t *rig, bytes_t map, bytes_t key)
{
    static const char *const reads[] = {
        "HGETALL",  "HGET f1",     "SMEMBERS",   "LRANGE 0 -1",  "LINDEX 2",
        "ZRANK m1", "ZRANGE 0 -1", "XRANGE - +", "XINFO STREAM", "XPENDING g"
    };
    static const char *const writes[] = { "HSET f1 v", "HDEL f0 f2", "SADD x",     "SPOP 2",
                                          "LPUSH x",   "LSET 1 x",   "RPOP 2",     "ZADD 1.5 x",
                                          "ZPOPMIN 2", "XADD * f v", "XACK g 1-1", "XTRIM MAXLEN 1" };
    rig_request_t request = { .map = map, .key = key, .has_key = true };
    for (size_t at = 0; at < sizeof reads / sizeof *reads; at++)
        s_command (rig, &request, OP_QUERY, reads[at]);
    for (size_t at = 0; at < sizeof writes / sizeof *writes; at++)
        s_command (rig, &request, OP_UPDATE, writes[at]);
    static const op_t others[] = { OP_JOBS, OP_TAKE, OP_DEL };
    request.value = value_nil ();
    for (size_t at = 0; at < sizeof others / sizeof *others; at++) {
        request.op = others[at];
        rig_ask (rig, &request);
    }
}

//  Restores a chunk both as `zgrid restore` and as `zgrid restore --map` would.
static void
s_restore_entries (bytes_t chunk)
{
    archive_collections_t collections = { .heads = BUF_INIT };
    copy_error_t error = { .status = ZGRID_OK };
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry = { .left = 0 };
    snapshot_chunk_item_t item;
    rig_t rig;
    unsigned used = 0;
    rig_open (&rig, 1, 1);
    replica_restore (rig.storage[0], replica_find (rig.storage[0], 0), chunk, 0, rig.moment.now);
    for (const uint8_t *at = chunk.data;
         (item = snapshot_chunk_next (&at, chunk.data + chunk.size, &map, &entry)) != SNAPSHOT_CHUNK_END;) {
        assert (item != SNAPSHOT_CHUNK_BROKEN);
        if (item == SNAPSHOT_CHUNK_IS_ENTRY && is_companion (map.name))
            archive_collections_add_companion (&collections, &entry);
        else if (item == SNAPSHOT_CHUNK_IS_ENTRY && entry.is_collection && used++ < USED_MAX) {
            archive_collections_add_head (&collections, entry, 0);
            s_use_collection (&rig, map.name, entry.key);
        }
    }
    for (int tick = 0; tick < 3; tick++, rig.moment.now += 60000, rig.moment.wall += 60000)
        storage_tick (rig.storage[0], rig.moment.now);
    rig_verify (&rig);
    rig_close (&rig);
    bool is_read = archive_collections_read (&collections, &s_secret, NOW, copied_entry_check, NULL, &error);
    assert (is_read || error.status != ZGRID_OK);
    archive_collections_clear (&collections);
}

static void
s_read_locks (bytes_t encoded)
{
    locks_t locks = { .secret = &s_secret }, again = { .secret = &s_secret };
    buf_t written = BUF_INIT;
    if (locks_decode (&locks, encoded, NOW) == LOCKS_DECODED) {
        locks_verify (&locks);
        locks_encode (&locks, UINT64_MAX, LOCKS_FOR_REPLICA, NOW, &written);
        locks_decode_result_t result = locks_decode (&again, buf_bytes (&written), NOW);
        assert (result == LOCKS_DECODED && locks_digest (&again) == locks_digest (&locks));
    }
    locks_clear (&locks);
    locks_clear (&again);
    buf_clear (&written);
}

//  ------------------------------------------------------------------------------------------------
//  Files

static void
s_read_manifest (bytes_t file)
{
    archive_manifest_t manifest, again;
    buf_t written = BUF_INIT;
    if (archive_manifest_decode (&manifest, file) == JOURNAL_SOUND) {
        archive_manifest_encode (&manifest, &written);
        journal_state_t state = archive_manifest_decode (&again, buf_bytes (&written));
        assert (state == JOURNAL_SOUND && again.partitions == manifest.partitions);
        assert (again.epoch == manifest.epoch && again.barrier == manifest.barrier);
        assert (bytes_equal (again.map, manifest.map) && archive_rows (&again) == archive_rows (&manifest));
        assert (bytes_equal (buf_bytes (&again.orders), buf_bytes (&manifest.orders)));
        archive_manifest_clear (&again);
    }
    archive_manifest_clear (&manifest);
    buf_clear (&written);
}

//  The first byte is the manifest's version.
static void
s_wrap_manifest (bytes_t input)
{
    archive_manifest_t empty = { .head.folder = BACKUP_ID };
    buf_t file = BUF_INIT;
    uint8_t version = 0;
    bytes_take (&input, &version, 1);
    archive_manifest_encode (&empty, &file);
    (void) archive_manifest_decode (&empty, buf_bytes (&file));
    journal_head_t head = empty.head;
    archive_manifest_clear (&empty);
    head.version = version;
    journal_head_encode (&head, file.data);
    file.size = JOURNAL_HEAD;
    buf_add (&file, &(uint64_t) { input.size }, sizeof (uint64_t));
    buf_add (&file, input.data, input.size);
    bytes_t body = bytes_after (buf_bytes (&file), JOURNAL_HEAD);
    buf_add (&file, &(uint64_t) { hash_sum (BACKUP_ID, &body, 1) }, sizeof (uint64_t));
    s_read_manifest (buf_bytes (&file));
    buf_clear (&file);
}

static void
s_read_partition (bytes_t file)
{
    archive_part_t part;
    bytes_t records, contents;
    archive_what_t what = ARCHIVE_END;
    archive_part_begin (&part, BACKUP_ID, 0);
    bool is_open = archive_part_open (&part, file) == JOURNAL_SOUND;
    while (is_open && what == ARCHIVE_END && file.size - part.row.size >= JOURNAL_BLOCK) {
        bytes_t rest = bytes_after (file, part.row.size);
        size_t size = archive_part_next (&part, rest.data);
        if (size == 0 || size > rest.size || !archive_part_take (&part, bytes_of (rest.data, size), &records))
            break;
        while ((what = archive_part_read (&part, &records, &contents)) != ARCHIVE_END
               && what != ARCHIVE_DAMAGED)
            if (what == ARCHIVE_LOCKS)
                s_read_locks (contents);
            else
                assert (snapshot_chunk_is_sound (contents));
    }
    assert (part.row.size <= file.size && part.row.hidden <= part.row.entries);
    archive_part_end (&part);
}

static void
s_wrap_records (bytes_t records)
{
    archive_part_t part;
    uint8_t heads[JOURNAL_HEAD + JOURNAL_BLOCK];
    buf_t file = BUF_INIT;
    records.size -= records.size % 8;
    archive_part_begin (&part, BACKUP_ID, 0);
    archive_part_head (&part, &(journal_head_t) { .folder = BACKUP_ID }, heads);
    archive_part_add (&part, records, heads + JOURNAL_HEAD);
    archive_part_end (&part);
    buf_add (&file, heads, sizeof heads);
    buf_add (&file, records.data, records.size);
    s_read_partition (buf_bytes (&file));
    buf_clear (&file);
}

//  ------------------------------------------------------------------------------------------------
//  The changes that are merged into a snapshot while a backup is taken

//  Returns the number of bytes in keys and values, which must not depend on the number of passes.
static uint64_t
s_merge (bytes_t changes, bytes_t snapshot, uint32_t keys_max)
{
    archive_merge_t merge = { changes, bytes_str (""), NOW, keys_max, &s_secret, .failed = false };
    buf_t merged = BUF_INIT, locks = BUF_INIT;
    snapshot_chunk_map_t map;
    snapshot_chunk_entry_t entry;
    uint64_t bytes = 0;
    while (archive_merge_next_pass (&merge)) {
        archive_merge_filter (&merge, snapshot, &merged);
        while (archive_merge_add_changed (&merge, 100, &merged))
            continue;
    }
    for (const uint8_t *at = merged.data; merged.size && at < merged.data + merged.size;) {
        snapshot_chunk_item_t item = snapshot_chunk_next (&at, merged.data + merged.size, &map, &entry);
        assert (item != SNAPSHOT_CHUNK_BROKEN);
        bytes += item == SNAPSHOT_CHUNK_IS_ENTRY ? entry.key.size + entry.value.size : 0;
    }
    bytes = merge.failed ? UINT64_MAX : bytes;
    locks_encode (&(locks_t) { .secret = &s_secret }, 0, LOCKS_FOR_BACKUP, NOW, &locks);
    archive_merge_locks (&merge, buf_bytes (&locks), UINT64_MAX, NOW, &merged);
    archive_merge_clear (&merge);
    buf_clear (&merged);
    buf_clear (&locks);
    return bytes;
}

static void
s_read_changes (bytes_t changes)
{
    buf_t snapshot = BUF_INIT, selected = BUF_INIT;
    snapshot_chunk_add_map (&snapshot, &(snapshot_chunk_map_t) { bytes_str ("m"), 1 });
    snapshot_chunk_add_entry (&snapshot,
                              &(snapshot_chunk_entry_t) { bytes_str ("k"), bytes_str ("old"), .version = 1 });
    archive_cut_t *cut = archive_cut_new (1, bytes_str (""));
    archive_cut_begin (cut, 0, 0, NOW);
    archive_cut_set_barrier (cut, &(uint64_t) { 100 });
    //  The second pass looks beyond the barrier for the rest of committed transactions.
    if (archive_cut_take (cut, 0, changes, 200, &selected)
        && archive_cut_replay (cut, 0, buf_bytes (&selected))
        && (archive_cut_settle (cut) || archive_cut_take (cut, 0, changes, 200, &selected))) {
        archive_changes_compact (&selected, &s_secret);
        uint64_t in_one_pass = s_merge (buf_bytes (&selected), buf_bytes (&snapshot), ARCHIVE_MERGE_KEYS);
        uint64_t in_several = s_merge (buf_bytes (&selected), buf_bytes (&snapshot), 8);
        assert (in_one_pass == in_several);
    }
    archive_cut_destroy (&cut);
    buf_clear (&snapshot);
    buf_clear (&selected);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    static const uint8_t seed[HASH_SEED_SIZE];
    if (size == 0)
        return 0;
    bytes_t input = bytes_of (data + 1, size - 1);
    hash_secret (&s_secret, seed);
    if (data[0] == MANIFEST)
        s_wrap_manifest (input);
    else if (data[0] == RECORDS)
        s_wrap_records (input);
    else if (data[0] == ENTRIES && snapshot_chunk_is_sound (input))
        s_restore_entries (input);
    else if (data[0] == LOCKS)
        s_read_locks (input);
    else if (data[0] == CHANGES)
        s_read_changes (input);
    else {
        s_read_manifest (input);
        s_read_partition (input);
    }
    return 0;
}
