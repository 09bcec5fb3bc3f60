//  archive_file: backups are read as they were written, or refused.
//  SPDX-License-Identifier: MPL-2.0
#include "data/backup_files/archive_file.h"
#include "lib/test.h"
#include "data/backup_files/snapshot_chunk.h"

#define FOLDER 0x1122334455667788

static const journal_head_t s_head = { .folder = FOLDER, .cluster = 5, .wall = 1234567 };

static void
s_add_record (buf_t *out, uint32_t partition, journal_what_t what, uint32_t flags, bytes_t body)
{
    const journal_record_t record = { .partition = (uint16_t) partition,
                                      .what = (uint16_t) what,
                                      .number = 100,
                                      .commit = 1000000,
                                      .tenure = 3,
                                      .count = flags };
    size_t begin = journal_record_begin (&record, out);
    buf_add (out, body.data, body.size);
    journal_record_end (out, begin);
}

static void
s_add_number (buf_t *out, uint32_t partition, journal_what_t what, uint64_t number)
{
    s_add_record (out, partition, what, 0, bytes_of (&number, sizeof number));
}

static void
s_add_block (archive_part_t *part, buf_t *file, buf_t *records)
{
    uint8_t head[JOURNAL_BLOCK];
    bytes_t rest = buf_bytes (records), what;
    while (archive_part_read (part, &rest, &what) != ARCHIVE_END)
        ck_assert (what.size > 0);
    archive_part_add (part, buf_bytes (records), head);
    buf_add (file, head, sizeof head);
    buf_add (file, records->data, records->size);
    buf_clear (records);
}

//  A file with three entries, one of them in two parts.
static archive_row_t
s_write (uint32_t partition, buf_t *file)
{
    archive_part_t part;
    uint8_t head[JOURNAL_HEAD];
    buf_t records = BUF_INIT, chunk = BUF_INIT;
    archive_part_begin (&part, FOLDER, partition);
    archive_part_head (&part, &s_head, head);
    buf_add (file, head, sizeof head);
    s_add_number (&records, partition, JOURNAL_MOMENT, 4096);
    s_add_record (&records, partition, JOURNAL_STATE, CHUNK_LOCKS, bytes_str ("locks"));
    s_add_block (&part, file, &records);
    snapshot_chunk_add_map (&chunk, &(snapshot_chunk_map_t) { bytes_str ("m"), 0 });
    snapshot_chunk_add_entry (&chunk,
                              &(snapshot_chunk_entry_t) { bytes_str ("a"), bytes_str ("1"), 7, 0, 0, false });
    snapshot_chunk_add_entry (
        &chunk, &(snapshot_chunk_entry_t) { bytes_str ("b"), bytes_str ("2"), 8, 50, 0, false });
    s_add_record (&records, partition, JOURNAL_ITEMS, 0, buf_bytes (&chunk));
    s_add_record (&records, partition, JOURNAL_ITEMS, CHUNK_MORE, bytes_of (chunk.data, 20));
    s_add_block (&part, file, &records);
    s_add_record (&records, partition, JOURNAL_ITEMS, 0, bytes_of (chunk.data + 20, chunk.size - 20));
    s_add_number (&records, partition, JOURNAL_WHOLE, 4);
    s_add_block (&part, file, &records);
    ck_assert (part.whole);
    ck_assert_uint_eq (part.row.entries, 4);
    ck_assert_uint_eq (part.row.size, file->size);
    archive_part_end (&part);
    buf_clear (&chunk);
    return part.row;
}

//  Reads a file to its end, as the tool does. False: it is not whole.
static bool
s_read (bytes_t file, uint64_t folder, uint32_t partition, const archive_row_t *row, unsigned *found)
{
    archive_part_t part;
    size_t at = JOURNAL_HEAD;
    bool good = true;
    archive_part_begin (&part, folder, partition);
    good = archive_part_open (&part, file) == JOURNAL_SOUND;
    while (good && !part.whole) {
        bytes_t records, what;
        size_t size = file.size - at < JOURNAL_BLOCK ? 0 : archive_part_next (&part, file.data + at);
        good = size && size <= file.size - at
               && archive_part_take (&part, bytes_of (file.data + at, size), &records);
        at += size;
        archive_what_t next = ARCHIVE_END;
        while (good && (next = archive_part_read (&part, &records, &what)) != ARCHIVE_END) {
            good = next != ARCHIVE_DAMAGED;
            found[next]++;
        }
    }
    good = good && at == file.size && archive_part_is (&part, row);
    archive_part_end (&part);
    return good;
}

TEST (a_file_is_read_as_it_was_written)
{
    buf_t file = BUF_INIT;
    unsigned found[4] = { 0 };
    archive_row_t row = s_write (3, &file);
    ck_assert (s_read (buf_bytes (&file), FOLDER, 3, &row, found));
    ck_assert_uint_eq (found[ARCHIVE_LOCKS], 1);
    ck_assert_uint_eq (found[ARCHIVE_ENTRIES], 2);
    buf_clear (&file);
}

TEST (no_byte_can_change_or_be_missing)
{
    buf_t file = BUF_INIT;
    unsigned found[4] = { 0 };
    archive_row_t row = s_write (3, &file);
    for (size_t at = 0; at < file.size; at++) {
        ck_assert_msg (!s_read (bytes_of (file.data, at), FOLDER, 3, &row, found), "cut at %zu", at);
        file.data[at] ^= 0x10;
        ck_assert_msg (!s_read (buf_bytes (&file), FOLDER, 3, &row, found), "changed at %zu", at);
        file.data[at] ^= 0x10;
    }
    buf_add (&file, "more", 4);
    ck_assert (!s_read (buf_bytes (&file), FOLDER, 3, &row, found));
    buf_clear (&file);
}

TEST (a_file_of_another_backup_or_partition_is_foreign)
{
    buf_t file = BUF_INIT;
    archive_part_t part;
    s_write (3, &file);
    archive_part_begin (&part, FOLDER, 4);
    ck_assert_int_eq (archive_part_open (&part, buf_bytes (&file)), JOURNAL_FOREIGN);
    archive_part_begin (&part, FOLDER + 1, 3);
    ck_assert_int_eq (archive_part_open (&part, buf_bytes (&file)), JOURNAL_FOREIGN);
    buf_clear (&file);
}

//  ------------------------------------------------------------------------------------------------
//  The manifest

static void
s_write_manifest (buf_t *file)
{
    archive_manifest_t manifest = {
        .head = s_head, .partitions = 2, .epoch = 9, .release = bytes_str ("1.2")
    };
    for (uint32_t at = 0; at < 2; at++) {
        archive_row_t row = { at, 1000 + at, 10 * at, 77, 0 };
        buf_add (&manifest.rows, &row, sizeof row);
    }
    static const uint8_t order[] = { 0x91, 0xa1, 'x' };
    buf_add (&manifest.orders, order, sizeof order);
    manifest.orders_count = 1;
    archive_manifest_encode (&manifest, file);
    archive_manifest_clear (&manifest);
}

TEST (a_manifest_is_read_as_it_was_written)
{
    buf_t file = BUF_INIT;
    archive_manifest_t manifest;
    s_write_manifest (&file);
    ck_assert_int_eq (archive_manifest_decode (&manifest, buf_bytes (&file)), JOURNAL_SOUND);
    ck_assert_uint_eq (manifest.head.folder, FOLDER);
    ck_assert_uint_eq (manifest.partitions, 2);
    ck_assert_uint_eq (manifest.epoch, 9);
    ck_assert (bytes_equal (manifest.release, bytes_str ("1.2")));
    ck_assert_uint_eq (archive_rows (&manifest), 2);
    ck_assert_uint_eq (archive_row (&manifest, 1).size, 1001);
    ck_assert_uint_eq (archive_row (&manifest, 1).entries, 10);
    ck_assert_uint_eq (manifest.orders_count, 1);
    ck_assert_uint_eq (manifest.orders.size, 3);
    archive_manifest_clear (&manifest);
    buf_clear (&file);
}

TEST_LOOP (a_manifest_has_version_5_only_with_old_hashes, 0, 4)
{
    archive_manifest_t written = { .head = s_head,
                                   .map = bytes_str (_i & 1 ? "jobs" : ""),
                                   .barrier = 1234,
                                   .has_old_hashes = _i & 2 },
                       read;
    buf_t file = BUF_INIT;
    buf_add (&written.rows, &(archive_row_t) { .entries = 10, .hidden = _i & 2 }, sizeof (archive_row_t));
    archive_manifest_encode (&written, &file);
    ck_assert_int_eq (archive_manifest_decode (&read, buf_bytes (&file)), JOURNAL_SOUND);
    ck_assert_uint_eq (read.head.version, _i & 2 ? 5 : 6);
    ck_assert (read.has_old_hashes == written.has_old_hashes);
    ck_assert (bytes_equal (read.map, written.map) && read.barrier == 1234);
    ck_assert_uint_eq (archive_row_keys (archive_row (&read, 0)), 10 - (_i & 2));
    archive_manifest_clear (&written);
    archive_manifest_clear (&read);
    buf_clear (&file);
}

TEST (a_changed_manifest_is_refused)
{
    buf_t file = BUF_INIT;
    archive_manifest_t manifest;
    s_write_manifest (&file);
    for (size_t at = 0; at < file.size; at++) {
        ck_assert_int_ne (archive_manifest_decode (&manifest, bytes_of (file.data, at)), JOURNAL_SOUND);
        archive_manifest_clear (&manifest);
        file.data[at] ^= 1;
        ck_assert_int_ne (archive_manifest_decode (&manifest, buf_bytes (&file)), JOURNAL_SOUND);
        archive_manifest_clear (&manifest);
        file.data[at] ^= 1;
    }
    buf_clear (&file);
}

TEST (a_later_format_is_told_from_damage)
{
    buf_t file = BUF_INIT;
    archive_manifest_t manifest;
    s_write_manifest (&file);
    journal_head_t later = s_head;
    later.kind = (journal_kind_t) 16;
    later.version = ARCHIVE_VERSION + 1;
    journal_head_encode (&later, file.data);
    ck_assert_int_eq (archive_manifest_decode (&manifest, buf_bytes (&file)), JOURNAL_LATER);
    ck_assert_uint_eq (manifest.head.version, ARCHIVE_VERSION + 1);
    archive_manifest_clear (&manifest);
    buf_clear (&file);
}
