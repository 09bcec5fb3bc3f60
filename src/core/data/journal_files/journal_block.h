//  journal_block: logs and snapshots consist of blocks, each with a sum, and blocks of records. A log's
//  positions count the bytes of all its files, heads included.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_BLOCK_H_INCLUDED
#define JOURNAL_BLOCK_H_INCLUDED

#include "journal_file.h"

#define JOURNAL_BLOCK 40  // Bytes of a block's head
#define JOURNAL_RECORD 32 // Bytes of a record's head

typedef struct {
    uint32_t size;     // Of the whole block, a multiple of 8
    uint64_t position; // Of its first byte
    uint64_t synced;   // When it was written, the log was on disk up to there
    uint64_t clock;    // The folder's clock in milliseconds
} journal_block_t;

//  Writes the head of a block whose records are the concatenation of the parts. Sets the size.
void
    journal_block_encode (journal_block_t *self, uint64_t folder, const bytes_t *records, size_t count,
                          uint8_t head[JOURNAL_BLOCK]);

//  Reads the block at the beginning of some bytes. False: there is none of that position, or it is incomplete
//  or damaged.
bool
    journal_block_decode (journal_block_t *self, uint64_t folder, uint64_t position, bytes_t bytes,
                          bytes_t *records);

//  The size that such a block has by its own account, which may be damaged. 0: none of that position.
size_t
    journal_block_size (uint64_t position, bytes_t bytes);

//  ------------------------------------------------------------------------------------------------
//  Records

typedef enum {
    JOURNAL_ENTRIES = 1, // `count` entries from `number` on (log_entry.h); 0: what came before is synced now
    //  In backups: what follows is as of log entry `number` (data/backup_files/archive_file.h)
    JOURNAL_MOMENT = 16,
    JOURNAL_ITEMS = 5,   // Entries of the table (snapshot_chunk.h); count: flags (CHUNK_…)
    JOURNAL_STATE = 7,   // Sessions or locks; count: flags
    JOURNAL_WHOLE = 8,   // The snapshot is complete; in the log: the learner has joined
    JOURNAL_SNAPSHOT =
        11, // The snapshot `number` counts; body: position from which the log is needed, u64, or JOURNAL_NONE
    //  Of a map in ap mode: its name, then what journal_ap_t says (storage/ap/ap_disk.c)
    JOURNAL_AP = 12,
    JOURNAL_ACCEPTED = 14, // An operator has accepted damage before position `number`
    JOURNAL_JUMP = 17,     // The log is committed up to its end at `commit`, and continues after `number`;
                           // count: the tenure of its last entry
    JOURNAL_BEGINS = 15 // In clusters: what was written of the partition is void, and its entries go on
                        // behind `number`; count: journal_begins_t
} journal_what_t;

//  `count` of JOURNAL_AP
typedef enum {
    JOURNAL_AP_RECORDS,   // Records follow, as in AP_PUSH; they are merged by version
    JOURNAL_AP_DESTROYED, // All entries with versions below `number` were deleted
    JOURNAL_AP_GONE       // The partition has no entries of that map here any more
} journal_ap_t;

typedef enum {
    JOURNAL_BEGINS_EMPTY, // It is whole
    JOURNAL_BEGINS_LEARNER, // Its pieces follow
    JOURNAL_BEGINS_GONE // There is no copy here any more
} journal_begins_t;

#define JOURNAL_LAST 1u // In `count` of pieces: the last one (CHUNK_LAST)

typedef struct journal_record {
    uint16_t partition;
    uint16_t what; // journal_what_t
    uint64_t number;
    uint64_t commit; // Entries up to there were committed when it was written
    uint32_t tenure;
    uint32_t count;
    bytes_t body;
} journal_record_t;

//  To write a record: begin, append its body to the buffer, end. begin returns the record's offset.
size_t
    journal_record_begin (const journal_record_t *self, buf_t *out);
void
    journal_record_end (buf_t *out, size_t begin);
//  Changes `what` and `count` of a record before its end, when its body is known.
void
    journal_record_turn (buf_t *out, size_t begin, journal_what_t what, uint32_t count);

//  Reads the next record and advances. False: there is none, or it is malformed; then bytes are left.
bool
    journal_record_next (journal_record_t *self, bytes_t *records);

#endif
