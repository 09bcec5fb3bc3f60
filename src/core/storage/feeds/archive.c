//  archive: see archive.h.
//  SPDX-License-Identifier: MPL-2.0
#include "archive.h"

#include "base/fault_rules.h"
#include "base/mem.h"
#include "data/journal_files/journal_block.h"
#include "storage/maps/map.h"
#include "monitoring/statistics/stats.h"
#include "data/backup_files/snapshot_chunk.h"
#include "snapshot_reader.h"

#define S_KEPT_RECORD (64u << 10) // Bytes from which a record of kept entries gets no more
#define S_READS 8                 // Most reads of the table for one piece, if few entries are found
#define S_NO_MAP UINT32_MAX

struct archive {
    uint64_t id;
    partition_t *part;
    uint64_t tenure; // Of the partition, when it began
    snapshot_reader_t reader;
    timestamps_t since; // The moment of the archive
    uint64_t asked_at;
    uint64_t pieces;  // Number of those given
    uint64_t entries; // In them
    buf_t piece;      // The last one
    lock_reader_t locks;
    buf_t kept;     // Records with entries that have changed since
    size_t kept_at; // Bytes given
    size_t open;    // Where the last record begins, which gets more; SIZE_MAX: none
    uint32_t map;   // Of the last entry in it
    bool whole;
    size_t checkpoint_size; // Of `kept`
    uint64_t checkpoint_entries;
};

//  ------------------------------------------------------------------------------------------------
//  Entries kept aside

static void
s_seal (archive_t *archive)
{
    if (archive->open != SIZE_MAX)
        journal_record_end (&archive->kept, archive->open);
    archive->open = SIZE_MAX;
}

static void
s_add_kept (archive_t *archive, const map_t *map, const snapshot_chunk_entry_t *item)
{
    buf_t *kept = &archive->kept;
    if (archive->open == SIZE_MAX) {
        const journal_record_t record = { .partition = (uint16_t) archive->part->id,
                                          .what = JOURNAL_ITEMS,
                                          .number = archive->reader.base };
        archive->open = journal_record_begin (&record, kept);
        archive->map = S_NO_MAP;
    }
    if (archive->map != map->number)
        snapshot_chunk_add_map (kept, &(snapshot_chunk_map_t) { map_name (map), 0 });
    archive->map = map->number;
    snapshot_chunk_add_entry (kept, item);
    archive->entries++;
    if (kept->size - archive->open >= S_KEPT_RECORD)
        s_seal (archive);
}

void
archive_keep (storage_t *self, const store_t *store, const entry_t *entry)
{
    archive_t *archive = self->archive;
    const map_t *map = store->map;
    const snapshot_reader_place_t *place = &archive->reader.place;
    if (LEFT_OUT (archive_kept) || archive->whole || &self->partitions[store->partition] != archive->part
        || entry_version (entry) > archive->reader.base || map->number < place->map)
        return;
    snapshot_chunk_entry_t item = { .version = entry_version (entry),
                                    .is_collection = entry_is_collection (entry) };
    entry_parts (entry, &item.key, &item.value);
    if (map->number == place->map && hash_key (&self->secret, item.key) < place->hash)
        return;
    if (keep_record_covers (&archive->part->locks, map_name (map), item.key, item.version)
        || key_is_table_node (map_name (map), item.key))
        return;
    uint64_t deadline = entry_deadline (entry), since = archive->since.now;
    item.left = deadline == 0 ? 0 : deadline > since ? deadline - since : 1;
    if (archive->kept.size - archive->kept_at + snapshot_chunk_entry_size (&item) <= ARCHIVE_KEPT_MAX)
        s_add_kept (archive, map, &item);
    else
        archive->kept.failed = true;
    if (archive->kept.failed)
        archive_end (self);
}

void
archive_checkpoint (storage_t *self)
{
    archive_t *archive = self->archive;
    s_seal (archive);
    archive->checkpoint_size = archive->kept.size;
    archive->checkpoint_entries = archive->entries;
    if (archive->kept.failed)
        archive_end (self);
}

void
archive_roll_back (storage_t *self)
{
    archive_t *archive = self->archive;
    archive->open = SIZE_MAX;
    archive->kept.size = archive->checkpoint_size;
    archive->entries = archive->checkpoint_entries;
}

void
archive_give_up (storage_t *self, uint32_t local)
{
    if (self->archive->part == &self->partitions[local] && !self->archive->whole)
        archive_end (self);
}

//  ------------------------------------------------------------------------------------------------

void
archive_end (storage_t *self)
{
    archive_t *archive = self->archive;
    if (!archive)
        return;
    self->stats->archive_ended += !archive->whole;
    snapshot_reader_end (&archive->reader);
    buf_clear (&archive->piece);
    lock_reader_close (&archive->locks);
    buf_clear (&archive->kept);
    mem_free (archive);
    self->archive = NULL;
}

void
archive_tick (storage_t *self, uint64_t now)
{
    if (self->archive && now - self->archive->asked_at > ARCHIVE_IDLE)
        archive_end (self);
}

static bool
s_begin (storage_t *self, partition_t *part, uint64_t id, timestamps_t moment)
{
    archive_end (self);
    archive_t *archive = mem_alloc_zero (1, sizeof *archive);
    if (!archive)
        return false;
    self->archive = archive;
    *archive = (archive_t) {
        .id = id, .part = part, .tenure = part->tenure, .since = moment, .open = SIZE_MAX, .map = S_NO_MAP
    };
    //  What is not committed yet will be, or the partition gets another primary, which knows no archive
    snapshot_reader_begin (&archive->reader, part->sequence, self->config.move_bytes);
    archive->reader.skips_kept = true;
    return lock_reader_open (&archive->locks, &part->locks, part->sequence, LOCKS_FOR_BACKUP, moment.now);
}

//  ------------------------------------------------------------------------------------------------
//  Pieces

static void
s_add_record (const archive_t *archive, journal_record_t record, bytes_t body, buf_t *out)
{
    record.partition = (uint16_t) archive->part->id;
    record.number = archive->reader.base;
    size_t begin = journal_record_begin (&record, out);
    buf_add (out, body.data, body.size);
    journal_record_end (out, begin);
}

static void
s_add_beginning (storage_t *self, archive_t *archive, buf_t *out)
{
    const view_t *view = self->cluster.view;
    uint64_t bytes = snapshot_reader_estimate (self, archive->part);
    uint64_t epoch = view ? numbering_backup_epoch (&view->numbering, archive->part->epoch)
                          : archive->part->epoch;
    s_add_record (archive,
                  (journal_record_t) {
                      .what = JOURNAL_MOMENT, .commit = archive->since.wall, .tenure = (uint32_t) epoch },
                  bytes_of (&bytes, sizeof bytes), out);
}

static void
s_add_locks (archive_t *archive, buf_t *out)
{
    buf_t piece = BUF_INIT;
    lock_reader_read (&archive->locks, archive->reader.most, &piece);
    unsigned flags = CHUNK_LOCKS | (lock_reader_is_open (&archive->locks) ? CHUNK_MORE : 0);
    s_add_record (archive, (journal_record_t) { .what = JOURNAL_STATE, .count = flags }, buf_bytes (&piece),
                  out);
    out->failed |= piece.failed;
    buf_clear (&piece);
}

//  Whole records, at least one.
static void
s_add_kept_records (archive_t *archive, buf_t *out)
{
    buf_t *kept = &archive->kept;
    s_seal (archive);
    size_t begin = archive->kept_at;
    while (archive->kept_at < kept->size && archive->kept_at - begin < archive->reader.most)
        archive->kept_at += (bytes_load4 (kept->data + archive->kept_at) + 7u) & ~(size_t) 7;
    buf_add (out, kept->data + begin, archive->kept_at - begin);
    if (archive->kept_at < kept->size / 2)
        return;
    if (archive->kept_at == kept->size)
        buf_clear (kept);
    else {
        kept->size -= archive->kept_at;
        memmove (kept->data, kept->data + archive->kept_at, kept->size);
    }
    archive->kept_at = 0;
}

//  Adds what the table has next, maybe nothing for now. False: it was read to its end.
static bool
s_add_entries (storage_t *self, archive_t *archive, buf_t *out)
{
    snapshot_reader_t *reader = &archive->reader;
    const journal_record_t record = { .partition = (uint16_t) archive->part->id,
                                      .what = JOURNAL_ITEMS,
                                      .number = reader->base };
    for (unsigned reads = 0; reads < S_READS; reads++) {
        snapshot_reader_piece_t piece = { .flags = 0 };
        size_t begin = journal_record_begin (&record, out);
        uint64_t before = reader->entries;
        bool read = snapshot_reader_next (reader, self, archive->part, out, &piece, true, archive->since.now);
        archive->entries += reader->entries - before;
        if (!read || reader->stage != SNAPSHOT_READER_AT_ENTRIES)
            out->size = begin;
        else {
            journal_record_turn (out, begin, JOURNAL_ITEMS, piece.flags);
            journal_record_end (out, begin);
        }
        if (reader->stage != SNAPSHOT_READER_AT_ENTRIES)
            return false;
        snapshot_reader_forget_large (reader);
        if (read || out->failed)
            return true;
    }
    return true;
}

static void
s_add_piece (storage_t *self, archive_t *archive, buf_t *out)
{
    const snapshot_reader_t *reader = &archive->reader;
    if (archive->pieces == 0)
        s_add_beginning (self, archive, out);
    if (lock_reader_is_open (&archive->locks)) {
        s_add_locks (archive, out);
        return;
    }
    //  The parts of a large entry stay together
    if (archive->kept.size && reader->large.size == 0) {
        s_add_kept_records (archive, out);
        return;
    }
    if (reader->stage == SNAPSHOT_READER_AT_ENTRIES && s_add_entries (self, archive, out))
        return;
    lock_reader_close (&archive->reader.locks); // It was opened after the last entry, and is not needed
    archive->whole = true;
    s_add_record (archive, (journal_record_t) { .what = JOURNAL_WHOLE },
                  bytes_of (&archive->entries, sizeof archive->entries), out);
}

archive_answer_t
archive_read (storage_t *self, uint32_t local, uint64_t id, uint64_t number, timestamps_t moment,
              bytes_t *records, uint64_t *upto)
{
    partition_t *part = &self->partitions[local];
    archive_tick (self, moment.now);
    archive_t *archive = self->archive;
    if (archive && archive->id != id && !archive->whole)
        return ARCHIVE_BUSY;
    bool known = archive && archive->id == id && archive->part == part && archive->tenure == part->tenure
                 && (number || archive->pieces == 1); // Else it begins again
    if (!known && number)
        return ARCHIVE_GONE;
    if (!known && !s_begin (self, part, id, moment)) {
        archive_end (self);
        return ARCHIVE_NO_ROOM;
    }
    archive = self->archive;
    archive->asked_at = moment.now;
    if (number == archive->pieces && !archive->whole) {
        buf_reset (&archive->piece);
        s_add_piece (self, archive, &archive->piece);
        archive->pieces++;
        self->stats->archive_bytes += archive->piece.size;
        if (archive->piece.failed || archive->reader.large.failed) {
            archive_end (self);
            return ARCHIVE_NO_ROOM;
        }
    } else if (number + 1 != archive->pieces)
        return ARCHIVE_GONE;
    *records = buf_bytes (&archive->piece);
    *upto = archive->reader.base;
    return ARCHIVE_READ;
}
