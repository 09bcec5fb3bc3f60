//  snapshot_reader: reads the tables, locks and sessions of a partition for a learner, piece by piece, while
//  writes go on (replication 9). It skips entries changed since it began, because the learner gets those
//  through the log. So a lost piece need not be stored: the same range is read again and can only have become
//  smaller.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SNAPSHOT_READER_H_INCLUDED
#define SNAPSHOT_READER_H_INCLUDED

#include "data/locks/lock_reader.h"
#include "data/watches/history_chunk.h"
#include "range_sums.h"

//  Position: all maps with smaller numbers are read, and of this map all entries with smaller hashes.
typedef struct {
    uint32_t map;
    uint64_t hash;
} snapshot_reader_place_t;

typedef enum { SNAPSHOT_READER_ENTRIES, SNAPSHOT_READER_LARGE, SNAPSHOT_READER_SESSIONS,
    SNAPSHOT_READER_LAST, SNAPSHOT_READER_SUMS } snapshot_reader_kind_t;

//  Describes a piece, so that it can be read again.
typedef struct {
    snapshot_reader_kind_t kind;
    unsigned flags;                   // CHUNK_LAST…
    snapshot_reader_place_t from, to; // ENTRIES: the range, without `to`
    size_t begin, end;                // LARGE: the range in snapshot_reader_t.large
    uint64_t first, next;             // SESSIONS: positions for dedup_encode. SUMS: the first range
    size_t bytes;                     // Size when it was first read
} snapshot_reader_piece_t;

//  For a learner with a head start it begins AT_SUMS, and waits AT_DIFFERENCES for snapshot_reader_narrow.
//  If the sessions have left results out, it goes from AT_LAST to AT_RESULTS, and back.
typedef enum { SNAPSHOT_READER_AT_ENTRIES, SNAPSHOT_READER_AT_LOCKS, SNAPSHOT_READER_AT_HISTORY,
    SNAPSHOT_READER_AT_SESSIONS, SNAPSHOT_READER_AT_LAST, SNAPSHOT_READER_AT_END, SNAPSHOT_READER_AT_SUMS,
    SNAPSHOT_READER_AT_DIFFERENCES, SNAPSHOT_READER_AT_RESULTS } snapshot_reader_stage_t;

typedef struct snapshot_reader {
    snapshot_reader_stage_t stage;
    uint64_t base;                 // Later changes are sent through the log
    uint64_t newest;               // The last version that is read
    uint64_t upto;                 // The log's last entry at the latest read
    size_t most;                   // Maximum size of a piece
    snapshot_reader_place_t place; // Start of the next piece
    lock_reader_t locks;
    history_chunk_place_t history;
    uint64_t sessions_at;
    buf_t omitted; // The request_key_t of each result that the sessions have left out; and how many are done
    size_t omitted_at;
    buf_t large; // An entry too large for one piece, or some locks, history or results; and the bytes sent
    size_t large_at;
    bool large_waits; // The next entry is large too: wait until the learner has this one
    bool tired;       // It scanned many buckets without finding entries to send; continues later
    bool skips_kept;  // It reads for a backup, which omits kept entries
    buf_t items;      // Scratch
    uint64_t entries; // Number of entries read, without repetitions
    range_sums_t ranges; // Its bits are 0 if all entries are read
} snapshot_reader_t;

void
    snapshot_reader_begin (snapshot_reader_t *self, uint64_t base, size_t most);
void
    snapshot_reader_end (snapshot_reader_t *self);

//  Before the first piece: the learner has a copy without versions above `since`, and wants so many ranges.
//  False: out of memory.
bool
    snapshot_reader_compare (snapshot_reader_t *self, storage_t *storage, const partition_t *part,
                             uint64_t since, uint64_t wanted);
//  The learner has compared all sums: only what it lacks is read. False: malformed.
bool
    snapshot_reader_narrow (snapshot_reader_t *self, bytes_t differ);

//  Appends the next piece to out. all_there: the learner has all pieces so far, which the last one requires.
//  False: not now (large_waits, tired, or the last one), or out of memory (out->failed); nothing changed
//  then.
bool
    snapshot_reader_next (snapshot_reader_t *self, storage_t *storage, partition_t *part, buf_t *out,
                          snapshot_reader_piece_t *piece, bool all_there, uint64_t now);

//  Appends a piece again.
void
    snapshot_reader_again (snapshot_reader_t *self, storage_t *storage, partition_t *part, buf_t *out,
                           const snapshot_reader_piece_t *piece, uint64_t now);

//  The learner has all parts of the large entry.
void
    snapshot_reader_forget_large (snapshot_reader_t *self);

//  Approximate number of bytes to send.
uint64_t
    snapshot_reader_estimate (storage_t *storage, const partition_t *part);

//  True if a running snapshot may omit an entry of this version once it changes. A newer entry has already
//  been logged whole since the snapshot began.
bool
replica_snapshot_needs_value (const storage_t *self, const partition_t *part, uint64_t version);

#endif
