//  archive_file: the files of a backup (doc/dev/formats.md). Each partition has one, with blocks of records
//  as in a storage folder (data/journal_files/journal_block.h). The manifest is written last: without it
//  there is no backup.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ARCHIVE_FILE_H_INCLUDED
#define ARCHIVE_FILE_H_INCLUDED

#include "data/journal_files/journal_block.h"

#define ARCHIVE_VERSION 6            // Of the format; older ones are read, later ones refused
#define ARCHIVE_AP 0xffff            // The partition of the file with maps in ap mode
#define ARCHIVE_BLOCK_MAX (1u << 30) // Larger blocks are damage

//  One file, as the manifest has it.
typedef struct {
    uint32_t partition;
    uint64_t size;    // Bytes
    uint64_t entries; // Number of them
    uint64_t sum;     // Of the heads of all blocks, which have the sums of the blocks
    uint64_t hidden;  // How many of the entries belong to companions, which users do not see
} archive_row_t;

typedef struct {
    journal_head_t head; // folder: the backup's random id; wall: when it was complete
    uint32_t partitions;
    uint64_t epoch;  // The largest one of a partition
    bytes_t release; // That wrote it
    buf_t rows;      // archive_row_t…
    buf_t orders;    // Requests for ADMIN that declare the maps, as MessagePack: arrays of words
    uint32_t orders_count;
    bytes_t map;      // The only map in the backup; empty in a backup of the whole cluster
    uint64_t barrier; // The Unix time in milliseconds that all partitions are as of; 0 if they differ
    bool has_old_hashes; // Strings in the encoding of data/old_formats/old_hash.h are hashes
} archive_manifest_t;

//  The entries that users see.
static inline uint64_t
archive_row_keys (archive_row_t row)
{
    return row.entries - row.hidden;
}

static inline uint32_t
archive_rows (const archive_manifest_t *self)
{
    return (uint32_t) (self->rows.size / sizeof (archive_row_t));
}
archive_row_t
archive_row (const archive_manifest_t *self, uint32_t at);

void
archive_manifest_encode (const archive_manifest_t *self, buf_t *out);
//  release, map and orders are copies or refer to the file's bytes. The caller clears it, even on failure.
journal_state_t
archive_manifest_decode (archive_manifest_t *self, bytes_t file);
void
archive_manifest_clear (archive_manifest_t *self);

//  ------------------------------------------------------------------------------------------------
//  Files of partitions, written and read from the beginning to the end

typedef struct {
    uint64_t folder;
    archive_row_t row;       // So far
    uint64_t number, moment; // Log entry and Unix time in milliseconds of the archive
    uint64_t epoch, bytes;   // Of the partition; bytes: estimated size
    bool begun, whole;
    buf_t large;                         // Parts of what is continued in the next record
    bool joined;                         // They were returned as a whole
} archive_part_t;

void
archive_part_begin (archive_part_t *self, uint64_t folder, uint32_t partition);
void
archive_part_end (archive_part_t *self);

//  Writing: the file's beginning, and the head of a block with these records.
void
archive_part_head (archive_part_t *self, const journal_head_t *like, uint8_t head[JOURNAL_HEAD]);
void
archive_part_add (archive_part_t *self, bytes_t records, uint8_t head[JOURNAL_BLOCK]);

//  Reading: checks the beginning. Then the size of the block that begins with these bytes (0: it is damaged),
//  and the block as a whole.
journal_state_t
archive_part_open (archive_part_t *self, bytes_t head);
size_t
archive_part_next (const archive_part_t *self, const uint8_t head[JOURNAL_BLOCK]);
bool
archive_part_take (archive_part_t *self, bytes_t block, bytes_t *records);

//  False: a reply to BACKUP with that version is of another moment than the pieces before it, and the
//  partition has to be read again. A late repetition of the first request makes the member begin anew.
static inline bool
archive_part_continues (const archive_part_t *self, uint64_t version)
{
    return !self->begun || version == self->number;
}

//  What the records of a block contain. Also to be called for those that are written: it counts.
typedef enum {
    ARCHIVE_END,     // No more in this block
    ARCHIVE_ENTRIES, // snapshot_chunk.h
    ARCHIVE_LOCKS,   // locks_decode
    ARCHIVE_DAMAGED
} archive_what_t;
archive_what_t
archive_part_read (archive_part_t *self, bytes_t *records, bytes_t *what);

//  The entries and sizes of the file are those of the row.
static inline bool
archive_part_is (const archive_part_t *self, const archive_row_t *row)
{
    return self->whole && self->row.partition == row->partition && self->row.size == row->size
           && self->row.entries == row->entries && self->row.sum == row->sum;
}

#endif
