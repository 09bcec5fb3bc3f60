//  archive_file: see archive_file.h.
//  SPDX-License-Identifier: MPL-2.0
#include "archive_file.h"

#include "base/hash.h"
#include "protocol/companion_name.h"
#include "snapshot_chunk.h"
#include "cluster/view/numbering.h"
#include "protocol/wire.h"

#define S_MANIFEST ((journal_kind_t) 16)
#define S_FIELDS 5       // Of the manifest, before the name of the map
#define S_ROW_FIELDS 4   // Of a file in it, before the number of hidden entries
#define S_VERSION_PART 1 // Of the file of a partition
//  The first version of the manifest with each property
#define S_VERSION_NAMES_MAP 2
#define S_VERSION_COUNTS_HIDDEN 3
#define S_VERSION_NO_OLD_HASHES 6

//  All formats have the same head, but versions of their own.
static journal_state_t
s_open (journal_head_t *head, journal_kind_t kind, bytes_t file)
{
    journal_state_t state = journal_head_decode (head, kind, file);
    if (state != JOURNAL_SOUND && state != JOURNAL_LATER)
        return state;
    if (head->kind != kind)
        return JOURNAL_FOREIGN;
    return head->version > ARCHIVE_VERSION ? JOURNAL_LATER : JOURNAL_SOUND;
}

//  ------------------------------------------------------------------------------------------------
//  The manifest: head, size u64, MessagePack, sum u64 of both

archive_row_t
archive_row (const archive_manifest_t *self, uint32_t at)
{
    archive_row_t row;
    memcpy (&row, self->rows.data + at * sizeof row, sizeof row);
    return row;
}

static void
s_add_tree (const archive_manifest_t *self, buf_t *out)
{
    wire_add_array (out, S_FIELDS + 1 + (self->barrier > 0));
    wire_add_uint (out, self->partitions);
    wire_add_uint (out, self->epoch);
    wire_add_bytes (out, self->release);
    wire_add_array (out, archive_rows (self));
    for (uint32_t at = 0; at < archive_rows (self); at++) {
        archive_row_t row = archive_row (self, at);
        wire_add_array (out, S_ROW_FIELDS + 1);
        wire_add_uint (out, row.partition);
        wire_add_uint (out, row.size);
        wire_add_uint (out, row.entries);
        wire_add_uint (out, row.sum);
        wire_add_uint (out, row.hidden);
    }
    wire_add_array (out, self->orders_count);
    buf_add (out, self->orders.data, self->orders.size);
    wire_add_bytes (out, self->map);
    if (self->barrier)
        wire_add_uint (out, self->barrier);
}

void
archive_manifest_encode (const archive_manifest_t *self, buf_t *out)
{
    uint8_t head[JOURNAL_HEAD];
    uint64_t size = 0;
    journal_head_t named = self->head;
    named.kind = S_MANIFEST;
    named.version = self->has_old_hashes ? S_VERSION_NO_OLD_HASHES - 1 : ARCHIVE_VERSION;
    journal_head_encode (&named, head);
    buf_add (out, head, sizeof head);
    size_t begin = out->size;
    buf_add (out, &size, sizeof size);
    s_add_tree (self, out);
    if (out->failed)
        return;
    size = out->size - begin - sizeof size;
    memcpy (out->data + begin, &size, sizeof size);
    bytes_t body = bytes_of (out->data + begin, out->size - begin);
    uint64_t sum = hash_sum (self->head.folder, &body, 1);
    buf_add (out, &sum, sizeof sum);
}

//  Skips fields of later releases.
static bool
s_skip (mp_reader_t *reader, uint32_t count)
{
    while (count--)
        if (!mp_skip (reader))
            return false;
    return true;
}

static bool
s_read_row (mp_reader_t *reader, bool counts_hidden, archive_row_t *row)
{
    uint32_t fields, known = S_ROW_FIELDS + counts_hidden;
    uint64_t partition;
    if (!mp_array (reader, &fields) || fields < known || !mp_uint (reader, &partition)
        || partition > ARCHIVE_AP || !mp_uint (reader, &row->size) || !mp_uint (reader, &row->entries)
        || !mp_uint (reader, &row->sum) || (counts_hidden && !mp_uint (reader, &row->hidden)))
        return false;
    row->partition = (uint32_t) partition;
    return s_skip (reader, fields - known);
}

static bool
s_read_tree (archive_manifest_t *self, bytes_t tree)
{
    mp_reader_t reader = mp_of (tree);
    uint32_t fields, rows;
    uint64_t partitions;
    if (!mp_array (&reader, &fields) || fields < S_FIELDS || !mp_uint (&reader, &partitions)
        || !mp_uint (&reader, &self->epoch) || !mp_bytes (&reader, &self->release)
        || !mp_array (&reader, &rows) || partitions > UINT16_MAX)
        return false;
    self->partitions = (uint32_t) partitions;
    self->has_old_hashes = self->head.version < S_VERSION_NO_OLD_HASHES;
    while (rows--) {
        archive_row_t row = { .size = 0 };
        if (!s_read_row (&reader, self->head.version >= S_VERSION_COUNTS_HIDDEN, &row))
            return false;
        buf_add (&self->rows, &row, sizeof row);
    }
    if (!mp_array (&reader, &self->orders_count))
        return false;
    const uint8_t *begin = reader.at;
    if (!s_skip (&reader, self->orders_count))
        return false;
    buf_add (&self->orders, begin, (size_t) (reader.at - begin));
    bool names_map = self->head.version >= S_VERSION_NAMES_MAP;
    if (names_map && (fields == S_FIELDS || !mp_bytes (&reader, &self->map)))
        return false;
    mp_reader_t extra = reader;
    if (fields == (uint32_t) S_FIELDS + names_map || !mp_uint (&extra, &self->barrier))
        self->barrier = 0;
    return !self->rows.failed && !self->orders.failed && s_skip (&reader, fields - S_FIELDS - names_map);
}

journal_state_t
archive_manifest_decode (archive_manifest_t *self, bytes_t file)
{
    *self = (archive_manifest_t) { .partitions = 0 };
    journal_state_t state = s_open (&self->head, S_MANIFEST, file);
    if (state != JOURNAL_SOUND)
        return state;
    const uint8_t *at = file.data + JOURNAL_HEAD;
    size_t there = file.size - JOURNAL_HEAD;
    if (there < 16 || bytes_load8 (at) != there - 16)
        return JOURNAL_DAMAGED;
    bytes_t body = bytes_of (at, there - 8);
    if (hash_sum (self->head.folder, &body, 1) != bytes_load8 (at + there - 8)
        || !s_read_tree (self, bytes_of (at + 8, there - 16)))
        return JOURNAL_DAMAGED;
    return JOURNAL_SOUND;
}

void
archive_manifest_clear (archive_manifest_t *self)
{
    buf_clear (&self->rows);
    buf_clear (&self->orders);
}

//  ------------------------------------------------------------------------------------------------
//  Files of partitions

void
archive_part_begin (archive_part_t *self, uint64_t folder, uint32_t partition)
{
    *self = (archive_part_t) { .folder = folder, .row = { .partition = partition } };
}

void
archive_part_end (archive_part_t *self)
{
    buf_clear (&self->large);
}

//  The position of the next block, which no other file of the backup has.
static uint64_t
s_position (const archive_part_t *self)
{
    return (uint64_t) self->row.partition << 44 | self->row.size;
}

static void
s_count (archive_part_t *self, const uint8_t *head, size_t size, size_t whole)
{
    bytes_t bytes = bytes_of (head, size);
    self->row.sum = hash_sum (self->row.sum, &bytes, 1);
    self->row.size += whole;
}

void
archive_part_head (archive_part_t *self, const journal_head_t *like, uint8_t head[JOURNAL_HEAD])
{
    journal_head_t named = *like;
    named.kind = JOURNAL_PART;
    named.version = S_VERSION_PART;
    named.number = self->row.partition;
    journal_head_encode (&named, head);
    s_count (self, head, JOURNAL_HEAD, JOURNAL_HEAD);
}

void
archive_part_add (archive_part_t *self, bytes_t records, uint8_t head[JOURNAL_BLOCK])
{
    journal_block_t block = { .position = s_position (self) };
    journal_block_encode (&block, self->folder, &records, 1, head);
    s_count (self, head, JOURNAL_BLOCK, block.size);
}

journal_state_t
archive_part_open (archive_part_t *self, bytes_t file)
{
    journal_head_t head;
    journal_state_t state = s_open (&head, JOURNAL_PART, file);
    if (state == JOURNAL_SOUND && (head.folder != self->folder || head.number != self->row.partition))
        return JOURNAL_FOREIGN;
    if (state == JOURNAL_SOUND)
        s_count (self, file.data, JOURNAL_HEAD, JOURNAL_HEAD);
    return state;
}

size_t
archive_part_next (const archive_part_t *self, const uint8_t head[JOURNAL_BLOCK])
{
    size_t size = bytes_load4 (head);
    bool good = size >= JOURNAL_BLOCK && size <= ARCHIVE_BLOCK_MAX
                && bytes_load8 (head + 8) == s_position (self);
    return good ? size : 0;
}

bool
archive_part_take (archive_part_t *self, bytes_t bytes, bytes_t *records)
{
    journal_block_t block;
    if (self->whole || !journal_block_decode (&block, self->folder, s_position (self), bytes, records)
        || block.size != bytes.size)
        return false;
    s_count (self, bytes.data, JOURNAL_BLOCK, bytes.size);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Records

//  Counts the entries. False: malformed.
static bool
s_count_entries (archive_part_t *self, bytes_t chunk)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry = { .left = 0 };
    if (!snapshot_chunk_is_sound (chunk))
        return false;
    for (;;) {
        snapshot_chunk_item_t item = snapshot_chunk_next (&at, end, &map, &entry);
        if (item == SNAPSHOT_CHUNK_END)
            return true;
        if (item != SNAPSHOT_CHUNK_IS_ENTRY)
            continue;
        self->row.entries++;
        self->row.hidden += is_companion (map.name);
    }
}

//  Joins what is in several records.
static archive_what_t
s_join (archive_part_t *self, const journal_record_t *record, bytes_t *what)
{
    buf_t *large = &self->large;
    bool more = record->count & CHUNK_MORE;
    if (large->size || more) {
        buf_add (large, record->body.data, record->body.size);
        *what = buf_bytes (large);
    } else
        *what = record->body;
    if (more || large->failed)
        return large->failed ? ARCHIVE_DAMAGED : ARCHIVE_END;
    if (record->what == JOURNAL_STATE)
        return ARCHIVE_LOCKS;
    return s_count_entries (self, *what) ? ARCHIVE_ENTRIES : ARCHIVE_DAMAGED;
}

static bool
s_begins (archive_part_t *self, const journal_record_t *record)
{
    if (self->begun || record->body.size < 8)
        return false;
    self->begun = true;
    self->number = record->number;
    self->moment = record->commit;
    //  The log may have entered another range while the backup followed it.
    uint64_t reached = record->number >> NUMBERING_WIDE_BITS;
    self->epoch = reached > record->tenure ? reached : record->tenure;
    self->bytes = bytes_load8 (record->body.data);
    return true;
}

archive_what_t
archive_part_read (archive_part_t *self, bytes_t *records, bytes_t *what)
{
    journal_record_t record;
    //  What was returned last was in there
    if (self->joined)
        buf_reset (&self->large);
    self->joined = false;
    while (journal_record_next (&record, records)) {
        bool sound = !self->whole && record.partition == self->row.partition;
        if (sound && record.what == JOURNAL_MOMENT)
            sound = s_begins (self, &record);
        else if (sound && record.what == JOURNAL_WHOLE)
            sound = self->whole = self->begun && self->large.size == 0 && record.body.size == 8
                                  && bytes_load8 (record.body.data) == self->row.entries;
        else if (sound && self->begun && record.number == self->number
                 && (record.what == JOURNAL_ITEMS || record.what == JOURNAL_STATE)) {
            archive_what_t found = s_join (self, &record, what);
            self->joined = found != ARCHIVE_END;
            if (found != ARCHIVE_END)
                return found;
        } else
            sound = false;
        if (!sound)
            return ARCHIVE_DAMAGED;
    }
    return records->size ? ARCHIVE_DAMAGED : ARCHIVE_END;
}
