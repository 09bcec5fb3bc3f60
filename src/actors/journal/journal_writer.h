//  journal_writer: writes the files of a node's log and its snapshots. Logs have 64 MiB or less, reserved in
//  advance, so that a full disk is noticed before something cannot be written.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_WRITER_H_INCLUDED
#define JOURNAL_WRITER_H_INCLUDED

#include "actors/runtime/cluster_time.h"
#include "data/journal_files/directory_clock.h"
#include "data/journal_files/journal_shrink.h"
#include "storage/storage.h"
#include "journal_files.h"

#define JOURNAL_PARTS 64 // Most parts of a block
#define JOURNAL_SHIFT 40 // A block of a snapshot has the position number << 40 | offset
#define JOURNAL_FILES_MAX 65536
#define JOURNAL_PAGE 4096 // What is reserved for a file is a multiple of this

//  One file of the log.
typedef struct {
    uint64_t position, size;
    uint64_t bytes; // On disk: less than `size` if the unused end was cut off
} journal_span_t;

//  What was there at the start (journal_load.h).
typedef struct {
    const folder_t *folder;
    uint16_t version; // Of the files that are written
    uint64_t node, cluster;
    journal_table_t table;
    journal_span_t *files; // By position, ascending
    uint32_t files_count, files_room;
    uint64_t end;       // Position behind the last block; 0: there is none
    directory_clock_t clock;
    cluster_time_t *time; // May be NULL
    uint64_t *sizes;    // Bytes of the snapshot of each place of the table
    _Atomic bool has_view; // The registers have been written
} journal_state_at_start_t;

typedef enum {
    JOURNAL_WRITTEN,
    JOURNAL_FULL,  // Nothing was written; it may be tried again
    JOURNAL_RETRY, // The same, but for lack of descriptors or memory: see errno
    JOURNAL_FAILED // For good: see errno
} journal_outcome_t;

//  What errno means for a call that has changed nothing, or that can be repeated as a whole.
journal_outcome_t
    journal_outcome_of_errno (void);

typedef struct journal_writer journal_writer_t;

//  Takes over table, files and sizes. log_bytes: the log from which partitions get new snapshots, unless
//  there is more data. often: the log is synced after each block. Begins a new file. NULL: see why.
journal_writer_t *
    journal_writer_new (journal_state_at_start_t *start, uint64_t log_bytes, bool often, buf_t *why);

//  Syncs nothing. Accepts NULL.
void
    journal_writer_destroy (journal_writer_t **self_p);

//  Writes a block of so many parts, each some whole records.
journal_outcome_t
    journal_writer_write (journal_writer_t *self, const bytes_t *parts, size_t count);

//  True if something of that must be on disk before it is done, whatever storage.sync says.
bool
    journal_writer_joins (const journal_writer_t *self);

//  Puts everything written so far on disk.
journal_outcome_t
    journal_writer_sync (journal_writer_t *self);

//  Notes in the log that all of it is on disk, so that damage can be told from a torn end.
journal_outcome_t
    journal_writer_mark (journal_writer_t *self);

//  The header of a log file has the cluster's time, and its first block the directory's clock at that moment.
//  The next start computes the downtime from this pair, so a new file is begun if the time was stepped.
journal_outcome_t
    journal_writer_follow_clock (journal_writer_t *self, timestamps_t now);

//  False while a returning member waits for the cluster's time. It must not write snapshots until then,
//  because it may have loaded its data by a wrong clock.
bool
    journal_writer_knows_time (const journal_writer_t *self);

//  Bytes written to the log so far.
uint64_t
    journal_writer_bytes (const journal_writer_t *self);

//  Syncs the log and cuts off what was reserved, by which the next start knows that nothing is missing.
journal_outcome_t
    journal_writer_finish (journal_writer_t *self);

//  Bytes of the log and of snapshots, and of the log what is not on disk; when it was synced last, on the
//  boot clock; nanoseconds that syncs take: about the mean of the last eight, and the slowest of a minute or
//  two.
#define JOURNAL_REPORT(FIELD)                                                                                \
    FIELD (log_bytes) FIELD (snapshot_bytes) FIELD (unsynced_bytes)                                          \
    FIELD (synced_at) FIELD (sync_ns) FIELD (slowest_ns)

typedef struct {
#define FIELD(name) uint64_t name;
    JOURNAL_REPORT (FIELD)
#undef FIELD
} journal_report_t;

journal_report_t
    journal_writer_report (const journal_writer_t *self);

//  Checks that the directory and its files still exist. Called once a second; a large number of files is
//  spread over several calls. False: `name` is missing, or the directory itself if that is empty.
bool
    journal_writer_check (journal_writer_t *self, char name[JOURNAL_NAME]);

//  Bytes that the disk has left; the last known value if the file system does not say.
uint64_t
    journal_writer_free (journal_writer_t *self);
//  The used and the free bytes of the disk, as of the last journal_writer_free.
uint64_t
journal_writer_capacity (const journal_writer_t *self);

//  ------------------------------------------------------------------------------------------------
//  A full disk (durability 25). A file holds space back: for the entries that are under way then, for
//  removals, and for snapshots that make files of the log dispensable.

#define JOURNAL_RESERVE "reserve"

//  Releases that space. From now on files of the log are small, and all but the last are due for snapshots.
void
    journal_writer_release (journal_writer_t *self);
//  True from then on, or if there was no space to hold back at the start.
bool
    journal_writer_is_short (const journal_writer_t *self);
//  Holds it back again, if a twentieth of the disk is free, and enough for a file of the log as well.
bool
    journal_writer_reserve (journal_writer_t *self);

//  ------------------------------------------------------------------------------------------------
//  Snapshots: one at a time

const journal_table_t *
    journal_writer_table (const journal_writer_t *self);
//  Without the live bytes, which only the storages know.
journal_usage_t
    journal_writer_usage (const journal_writer_t *self);
//  Syncs the log, and deletes every file that is no longer needed.
journal_outcome_t
    journal_writer_trim (journal_writer_t *self);

//  The partition that should get one now; UINT32_MAX: none.
uint32_t
    journal_writer_due (journal_writer_t *self);
//  Everything that was written belongs to it; what comes later is behind it.
journal_outcome_t
    journal_writer_cut (journal_writer_t *self, uint32_t partition);
journal_outcome_t
    journal_writer_piece (journal_writer_t *self, bytes_t records);
//  It is complete, and is synced while the log goes on.
void
    journal_writer_cut_sync (journal_writer_t *self);
//  True if journal_writer_cut_done is to be called now: it will not wait, or the log has to wait with it.
bool
    journal_writer_cut_is_due (const journal_writer_t *self);
//  Waits until it is on disk. Then it counts, unless the log has made it void meanwhile. What it replaces is
//  deleted after the next sync.
journal_outcome_t
    journal_writer_cut_done (journal_writer_t *self);
void
    journal_writer_cut_drop (journal_writer_t *self);

//  ------------------------------------------------------------------------------------------------

//  Ends a damaged snapshot behind its sound bytes, so that it is read in the same way from now on. Creates a
//  missing one. False: see errno.
bool
    journal_part_seal (const journal_state_at_start_t *start, uint32_t place, uint64_t sound);

const char *
    journal_register_name (uint64_t number);
void
    journal_log_name (char name[JOURNAL_NAME], uint64_t position);
void
    journal_part_name (char name[JOURNAL_NAME], uint32_t partition, uint64_t number);
//  True if that is the name of a snapshot that does not count.
bool
    journal_part_is_void (const journal_table_t *table, const char *name);

#endif
