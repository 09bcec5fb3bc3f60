//  journal_writer: see journal_writer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_writer.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "actors/runtime/actor.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "base/text/text.h"
#include "journal_newest.h"

#define S_FILE_MAX (64u << 20) // Size of a file, unless a block is larger
#define S_FILE_MIN (256u << 10)
#define S_AHEAD (256u << 10)
#define S_REPLACED_MAX 64 // Snapshots that wait for a sync to be deleted
#define S_STEP_MS 500     // Smaller steps of the wall clock are not recorded until they add up
#define S_MINUTE_MS 60000
#define S_SPARE "spare" // A file of the log that is no longer needed
#define S_RESERVE_MIN (4u << 20)
#define S_CHECKED_MIN 32 // Files that journal_writer_check looks at in one call, at least
#define S_CHECK_CALLS 8  // Calls in which it looks at all of them
#define S_FREE_PART 20   // Of a full disk this part has to become free

typedef struct {
    uint64_t number;
    uint32_t partition;
} s_snapshot_t;

struct journal_writer {
    const folder_t *folder;
    journal_files_t *background;
    const _Atomic bool *has_view;
    uint32_t checked; // Cursor of journal_writer_check
    uint16_t version;
    uint64_t node, cluster;
    journal_table_t table;
    journal_span_t *files; // The last one is being written
    uint32_t files_count, files_room;
    int file;
    uint64_t end;    // Position of the next block
    uint64_t synced; // The log is on disk up to there
    uint64_t dirty;  // Bytes written since
    uint64_t written;
    uint64_t log_bytes, file_bytes, snapshots;
    uint64_t *sizes;     // Of the snapshot of each place
    uint64_t free, used; // See journal_writer_free
    uint64_t logs;       // Bytes of all files of the log
    uint64_t synced_at, sync_ns;
    uint64_t slowest[2], minute; // Of the present minute and the one before; when it ends
    directory_clock_t clock;
    cluster_time_t *time;
    uint64_t wall_offset; // The Unix time minus the directory's clock, as the current file records it
    uint8_t *zeros;       // S_AHEAD of them; NULL: the log is not synced often
    uint64_t filled;      // Position up to which they were written
    bool spare;           // There is one, with the size of the next file
    bool short_of_room;
    buf_t table_records;
    buf_t replaced; // s_snapshot_t: needed until the log on disk names their successors
    //  The snapshot being written
    int part; // -1: none
    uint64_t part_number, part_size;
    char part_name[JOURNAL_NAME];
};

const char *
journal_register_name (uint64_t number)
{
    return number % 2 ? "register.1" : "register.0";
}

void
journal_log_name (char name[JOURNAL_NAME], uint64_t position)
{
    snprintf (name, JOURNAL_NAME, "log-%016" PRIx64, position);
}

void
journal_part_name (char name[JOURNAL_NAME], uint32_t partition, uint64_t number)
{
    snprintf (name, JOURNAL_NAME, "part-%" PRIu32 "-%" PRIu64, partition, number);
}

bool
journal_part_is_void (const journal_table_t *table, const char *name)
{
    uint32_t partition = UINT32_MAX;
    uint64_t number = 0;
    char own[JOURNAL_NAME];
    if (sscanf (name, "part-%" SCNu32 "-%" SCNu64, &partition, &number) != 2)
        return false;
    journal_part_name (own, partition, number);
    return strcmp (own, name) == 0 && partition < table->partitions
           && table->places[partition].snapshot != number;
}

journal_outcome_t
journal_outcome_of_errno (void)
{
    if (errno == ENOSPC || errno == EDQUOT)
        return JOURNAL_FULL;
    return folder_is_transient (errno) ? JOURNAL_RETRY : JOURNAL_FAILED;
}

static journal_outcome_t
s_outcome (bool written)
{
    return written ? JOURNAL_WRITTEN : journal_outcome_of_errno ();
}

//  ------------------------------------------------------------------------------------------------
//  Files that are no longer needed

//  Keeps one to be written again.
static void
s_delete (journal_writer_t *self, const journal_span_t *span)
{
    char name[JOURNAL_NAME];
    journal_log_name (name, span->position);
    self->logs -= span->bytes;
    if (!self->spare && span->bytes == self->file_bytes && !self->short_of_room
        && folder_rename (self->folder, name, S_SPARE))
        self->spare = true;
    else
        journal_files_remove (self->background, name);
}

static void
s_count_snapshots (journal_writer_t *self)
{
    self->snapshots = 0;
    for (uint32_t at = 0; at < self->table.partitions; at++)
        self->snapshots += self->table.places[at].snapshot ? self->sizes[at] : 0;
}

//  Deletes the files of the log in front of what is needed.
static void
s_delete_old (journal_writer_t *self)
{
    uint64_t needed = journal_table_needed (&self->table);
    uint32_t gone = 0;
    while (gone + 1 < self->files_count && self->files[gone].position + self->files[gone].size <= needed)
        s_delete (self, &self->files[gone++]);
    self->files_count -= gone;
    memmove (self->files, self->files + gone, self->files_count * sizeof *self->files);
}

//  After a sync: what new snapshots have replaced.
static void
s_delete_replaced (journal_writer_t *self)
{
    s_snapshot_t snapshot;
    char name[JOURNAL_NAME];
    if (self->replaced.size == 0)
        return;
    for (size_t at = 0; at < self->replaced.size; at += sizeof snapshot) {
        memcpy (&snapshot, self->replaced.data + at, sizeof snapshot);
        if (snapshot.number == 0) // The partition had none
            continue;
        journal_part_name (name, snapshot.partition, snapshot.number);
        journal_files_remove (self->background, name);
    }
    buf_reset (&self->replaced);
    s_delete_old (self);
    if (self->short_of_room)
        journal_files_wait (self->background);
}

//  ------------------------------------------------------------------------------------------------
//  Writing

//  The directory's clock at that time of the boot clock (durability 24).
static uint64_t
s_clock (journal_writer_t *self, uint64_t boot)
{
    if (!self->clock.runs && self->time && atomic_load (&self->time->state) == CLUSTER_TIME_KNOWN) {
        timestamps_t own = actor_moment ();
        own = (timestamps_t) { boot, own.wall - (own.now - boot) };
        directory_clock_resume (&self->clock, boot, own.wall, cluster_time_apply (self->time, own).wall);
    }
    return directory_clock_read (&self->clock, boot);
}

//  The Unix time that belongs to the value that s_clock has just returned for that moment.
static uint64_t
s_wall (const journal_writer_t *self, timestamps_t moment)
{
    return directory_clock_wall (&self->clock, cluster_time_apply (self->time, moment).wall);
}

bool
journal_writer_knows_time (const journal_writer_t *self)
{
    return self->clock.runs;
}

//  Writes a block at an offset of a file.
static journal_outcome_t
s_write_block (const journal_writer_t *self, int file, uint64_t offset, journal_block_t *block,
               const bytes_t *parts, size_t count)
{
    uint8_t head[JOURNAL_BLOCK];
    struct iovec all[JOURNAL_PARTS + 1] = { { head, sizeof head } };
    journal_block_encode (block, self->folder->self.head.folder, parts, count, head);
    for (size_t at = 0; at < count; at++)
        all[at + 1] = (struct iovec) { (void *) (uintptr_t) parts[at].data, parts[at].size };
    return s_outcome (folder_write_at (file, all, count + 1, offset));
}

static bool
s_write_head (const journal_writer_t *self, int file, journal_kind_t kind, uint64_t number, uint64_t wall)
{
    uint8_t bytes[JOURNAL_HEAD];
    journal_head_t head = { kind,       self->version, self->folder->self.head.folder, self->cluster, number,
                            self->node, wall };
    journal_head_encode (&head, bytes);
    return folder_write_bytes (file, bytes_of (bytes, sizeof bytes), 0);
}

//  For journal_writer_report.
static void
s_note_sync (journal_writer_t *self, uint64_t took)
{
    self->synced_at = actor_boot ();
    self->sync_ns = self->sync_ns ? self->sync_ns - self->sync_ns / 8 + took / 8 : took;
    if (self->synced_at >= self->minute) {
        self->slowest[1] = self->synced_at < self->minute + S_MINUTE_MS ? self->slowest[0] : 0;
        self->slowest[0] = 0;
        self->minute = self->synced_at + S_MINUTE_MS;
    }
    self->slowest[0] = took > self->slowest[0] ? took : self->slowest[0];
}

journal_outcome_t
journal_writer_sync (journal_writer_t *self)
{
    if (self->dirty == 0)
        return JOURNAL_WRITTEN;
    uint64_t began = actor_nanoseconds ();
    uint64_t first = self->files[self->files_count - 1].position;
    uint64_t from = self->synced > first ? self->synced : first;
    if (!folder_write_back (self->file, from - first, self->end - from)
        || !folder_sync_file (self->file, true))
        return JOURNAL_FAILED;
    s_note_sync (self, actor_nanoseconds () - began);
    self->synced = self->end;
    self->dirty = 0;
    self->table.joins = false;
    s_delete_replaced (self);
    return JOURNAL_WRITTEN;
}

bool
journal_writer_joins (const journal_writer_t *self)
{
    return self->table.joins;
}

//  Space that is only reserved becomes a part of the file when it is first written, and then a sync has to
//  write the file system's own log as well. So it is filled in advance, for many syncs at once.
//  False: the disk has failed.
static bool
s_fill (journal_writer_t *self, const journal_span_t *span)
{
    uint64_t end = span->position + span->size, size = end - self->end < S_AHEAD ? end - self->end : S_AHEAD;
    if (self->end <= self->filled || size == 0)
        return true;
    if (!folder_write_bytes (self->file, bytes_of (self->zeros, size), self->end - span->position))
        return journal_outcome_of_errno () != JOURNAL_FAILED;
    self->filled = self->end + size;
    return true;
}

static journal_outcome_t
s_append (journal_writer_t *self, const bytes_t *parts, size_t count, uint64_t clock)
{
    const journal_span_t *span = &self->files[self->files_count - 1];
    journal_block_t block = { .position = self->end, .synced = self->synced, .clock = clock };
    journal_outcome_t outcome = s_write_block (self, self->file, self->end - span->position, &block, parts,
                                               count);
    if (outcome != JOURNAL_WRITTEN)
        return outcome;
    for (size_t at = 0; at < count; at++)
        journal_table_note (&self->table, self->end, parts[at]);
    self->end += block.size;
    self->dirty += block.size;
    self->written += block.size;
    return !self->zeros || s_fill (self, span) ? JOURNAL_WRITTEN : JOURNAL_FAILED;
}

static void
s_see_part (void *arg, const char *name)
{
    journal_writer_t *self = arg;
    if (journal_part_is_void (&self->table, name) && strcmp (name, self->part_name) != 0
        && !folder_remove (self->folder, name))
        self->table.voided = true;
}

//  Copies that are no longer here have left their snapshots. Only once the table on disk names none of them.
//  After an error it is tried again with the next log file.
static void
s_remove_void (journal_writer_t *self)
{
    if (!self->table.voided)
        return;
    journal_files_wait (self->background);
    self->table.voided = false;
    if (!folder_list (self->folder, "part-", s_see_part, self))
        self->table.voided = true;
    s_count_snapshots (self);
}

//  Takes the spare file into use: its blocks are allocated already, so syncs take less time. The disk has to
//  know its present name before the content changes, and that the old header is void before it is renamed.
//  Then a power failure leaves either a file that is not needed, or an empty one. *file is -1 if the spare
//  cannot be used. False: a write or sync has failed.
static bool
s_reuse_spare (journal_writer_t *self, const char *name, int *file)
{
    static const uint8_t zeros[JOURNAL_HEAD];
    self->spare = false;
    *file = folder_open_file (self->folder, S_SPARE, O_RDWR);
    bool synced = *file < 0
                  || (folder_sync (self->folder)
                      && folder_write_bytes (*file, bytes_of (zeros, sizeof zeros), 0)
                      && folder_sync_file (*file, true));
    if (*file >= 0 && synced && folder_rename (self->folder, S_SPARE, name))
        return true;
    int error = errno;
    if (*file >= 0)
        close (*file);
    *file = -1;
    (void) folder_remove (self->folder, S_SPARE); // If it stays, the next spare replaces it
    errno = error;
    return synced;
}

//  Creates a log file, and writes its header and the table. If that fails, the previous file stays in use.
static journal_outcome_t
s_begin_file (journal_writer_t *self, uint64_t position, uint64_t size)
{
    char name[JOURNAL_NAME];
    int file = -1, previous = self->file;
    uint64_t end = self->end, filled = self->filled;
    journal_log_name (name, position);
    if (self->spare && size == self->file_bytes && !s_reuse_spare (self, name, &file))
        return JOURNAL_FAILED;
    if (file >= 0)
        self->filled = position + size;
    else
        file = folder_create (self->folder, name, size);
    if (file < 0)
        return journal_outcome_of_errno ();
    self->file = file;
    self->files[self->files_count++] = (journal_span_t) { position, size, size };
    self->end = position + JOURNAL_HEAD;
    bytes_t table = buf_bytes (&self->table_records);
    timestamps_t moment = actor_moment ();
    uint64_t clock = s_clock (self, moment.now), wall = s_wall (self, moment);
    journal_outcome_t outcome = s_outcome (s_write_head (self, file, JOURNAL_LOG, position, wall));
    if (outcome == JOURNAL_WRITTEN)
        outcome = s_append (self, &table, 1, clock);
    if (outcome == JOURNAL_WRITTEN) {
        self->logs += size;
        self->wall_offset = wall - clock;
        if (previous >= 0)
            close (previous);
        return outcome;
    }
    int error = errno;
    close (file);
    self->file = previous;
    self->files_count--;
    self->end = end;
    self->filled = filled;
    if (!folder_remove (self->folder, name) || !folder_sync (self->folder))
        return JOURNAL_FAILED;
    errno = error;
    return outcome;
}

//  Begins a file with room for a block of that size. Its first block has the table of snapshots, so that
//  older files are needed only for their records. The last file must be on disk as a whole: see
//  journal_reader.h.
static journal_outcome_t
s_next_file (journal_writer_t *self, uint64_t size)
{
    self->dirty += self->file >= 0; // Even if only a mark is missing
    journal_outcome_t outcome = journal_writer_sync (self);
    if (outcome != JOURNAL_WRITTEN)
        return outcome;
    const journal_span_t *last = self->files_count ? &self->files[self->files_count - 1] : NULL;
    uint64_t position = last ? last->position + last->size : 0;
    errno = ENOSPC;
    if (self->files_count >= JOURNAL_FILES_MAX)
        return JOURNAL_FULL;
    buf_t *records = &self->table_records;
    buf_reset (records);
    journal_table_encode (&self->table, records);
    if (records->failed
        || !mem_reserve (&self->files, &self->files_room, self->files_count, sizeof *self->files)) {
        errno = ENOMEM;
        return JOURNAL_RETRY;
    }
    size += JOURNAL_HEAD + JOURNAL_BLOCK + records->size + JOURNAL_BLOCK;
    uint64_t least = self->short_of_room ? S_FILE_MIN : self->file_bytes;
    size = size > least ? (size + JOURNAL_PAGE - 1) / JOURNAL_PAGE * JOURNAL_PAGE : least;
    outcome = s_begin_file (self, position, size);
    if (outcome != JOURNAL_WRITTEN)
        return outcome;
    if (journal_writer_sync (self) != JOURNAL_WRITTEN || !folder_sync (self->folder))
        return JOURNAL_FAILED;
    journal_newest_write (self->folder, position);
    s_remove_void (self);
    return JOURNAL_WRITTEN;
}

//  Begins the next file before the current one is full, and gives back the space that was reserved for it.
static journal_outcome_t
s_leave_file (journal_writer_t *self)
{
    char name[JOURNAL_NAME];
    uint64_t used = self->end - self->files[self->files_count - 1].position;
    journal_outcome_t outcome = s_next_file (self, 0);
    if (outcome != JOURNAL_WRITTEN)
        return outcome;
    journal_span_t *span = &self->files[self->files_count - 2];
    journal_log_name (name, span->position);
    if (!folder_cut (self->folder, name, used))
        return folder_is_transient (errno) ? JOURNAL_WRITTEN : JOURNAL_FAILED;
    self->logs -= span->bytes - used;
    span->bytes = used;
    return JOURNAL_WRITTEN;
}

//  True if the file has room for a block of that size.
static bool
s_fits (const journal_writer_t *self, uint64_t size)
{
    const journal_span_t *span = &self->files[self->files_count - 1];
    return self->end + size <= span->position + span->size;
}

static journal_outcome_t
s_make_room (journal_writer_t *self, uint64_t size)
{
    return s_fits (self, size) ? JOURNAL_WRITTEN : s_next_file (self, size);
}

journal_outcome_t
journal_writer_write (journal_writer_t *self, const bytes_t *parts, size_t count)
{
    uint64_t size = JOURNAL_BLOCK;
    for (size_t at = 0; at < count; at++)
        size += parts[at].size;
    journal_outcome_t outcome = s_make_room (self, size);
    return outcome == JOURNAL_WRITTEN ? s_append (self, parts, count, s_clock (self, actor_boot ()))
                                      : outcome;
}

//  Not worth a new file.
journal_outcome_t
journal_writer_mark (journal_writer_t *self)
{
    if (!s_fits (self, JOURNAL_BLOCK))
        return JOURNAL_WRITTEN;
    journal_outcome_t outcome = s_append (self, NULL, 0, s_clock (self, actor_boot ()));
    self->dirty = 0; // It need not reach the disk
    return outcome;
}

journal_outcome_t
journal_writer_follow_clock (journal_writer_t *self, timestamps_t now)
{
    uint64_t clock = s_clock (self, now.now);
    int64_t step = (int64_t) (s_wall (self, now) - clock - self->wall_offset);
    return step >= S_STEP_MS || step <= -S_STEP_MS ? s_leave_file (self) : JOURNAL_WRITTEN;
}

uint64_t
journal_writer_bytes (const journal_writer_t *self)
{
    return self->written;
}

journal_outcome_t
journal_writer_finish (journal_writer_t *self)
{
    journal_outcome_t outcome = journal_writer_sync (self);
    const journal_span_t *span = &self->files[self->files_count - 1];
    if (outcome == JOURNAL_WRITTEN)
        outcome = journal_writer_mark (self); // Also of the time
    if (outcome == JOURNAL_WRITTEN
        && (!folder_truncate (self->file, self->end - span->position)
            || !folder_sync_file (self->file, false)))
        outcome = JOURNAL_FAILED;
    return outcome;
}

journal_report_t
journal_writer_report (const journal_writer_t *self)
{
    return (journal_report_t) { .log_bytes = self->logs,
                                .snapshot_bytes = self->snapshots,
                                .unsynced_bytes = self->dirty,
                                .synced_at = self->synced_at,
                                .sync_ns = self->sync_ns,
                                .slowest_ns = self->slowest[0] > self->slowest[1] ? self->slowest[0]
                                                                                  : self->slowest[1] };
}

uint64_t
journal_writer_free (journal_writer_t *self)
{
    struct statvfs disk;
    if (fstatvfs (self->folder->folder, &disk) == 0) {
        self->free = (uint64_t) disk.f_bavail * disk.f_frsize;
        self->used = (uint64_t) (disk.f_blocks - disk.f_bfree) * disk.f_frsize;
    }
    return self->free;
}

uint64_t
journal_writer_capacity (const journal_writer_t *self)
{
    return self->used + self->free;
}

//  ------------------------------------------------------------------------------------------------
//  Files that were deleted by another program

//  Looks at an old log file or a snapshot. index: counts the log files first, then the places of the table.
static bool
s_has_file (const journal_writer_t *self, uint32_t index, char name[JOURNAL_NAME])
{
    if (index < self->files_count)
        journal_log_name (name, self->files[index].position);
    else if (self->table.places[index - self->files_count].snapshot)
        journal_part_name (name, index - self->files_count,
                           self->table.places[index - self->files_count].snapshot);
    else
        return true;
    return !folder_lacks (self->folder, name, -1);
}

//  Without the newest file, the older ones would pass for a complete log at the next start. A file of that
//  name that is too short for a block makes the next start report the damage.
static void
s_mark_lost_log (const journal_writer_t *self, const char *name)
{
    static const uint8_t stub[JOURNAL_HEAD + 8];
    if (folder_lacks (self->folder, name, -1))
        (void) folder_replace (self->folder, name, bytes_of (stub, sizeof stub)); // Nothing else can be done
}

bool
journal_writer_check (journal_writer_t *self, char name[JOURNAL_NAME])
{
    const folder_t *folder = self->folder;
    name[0] = 0;
    if (folder_is_gone (folder))
        return false;
    snprintf (name, JOURNAL_NAME, FOLDER_IDENTITY);
    if (folder_lacks (folder, name, -1))
        return false;
    journal_log_name (name, self->files[self->files_count - 1].position);
    if (folder_lacks (folder, name, self->file)) {
        s_mark_lost_log (self, name);
        return false;
    }
    //  One register is enough, and the next view restores the other one
    snprintf (name, JOURNAL_NAME, "%s", journal_register_name (0));
    if (*self->has_view && folder_lacks (folder, name, -1)
        && folder_lacks (folder, journal_register_name (1), -1))
        return false;
    uint32_t total = self->files_count + self->table.partitions,
             count = total / S_CHECK_CALLS + S_CHECKED_MIN;
    for (count = count < total ? count : total; count > 0; count--) {
        self->checked = (self->checked + 1) % total;
        if (!s_has_file (self, self->checked, name))
            return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  A full disk

void
journal_writer_release (journal_writer_t *self)
{
    journal_files_wait (self->background);
    (void) folder_remove (self->folder, JOURNAL_RESERVE); // If they stay, the disk remains full
    (void) folder_remove (self->folder, S_SPARE);
    self->spare = false;
    self->short_of_room = true;
}

bool
journal_writer_is_short (const journal_writer_t *self)
{
    return self->short_of_room;
}

static uint64_t
s_reserve_bytes (const journal_writer_t *self)
{
    return self->file_bytes > S_RESERVE_MIN ? self->file_bytes : S_RESERVE_MIN;
}

//  The part of the reserve that snapshots leave for removals and for the vote.
static uint64_t
s_removal_bytes (const journal_writer_t *self)
{
    return s_reserve_bytes (self) / 2;
}

static journal_outcome_t
s_hold_back (journal_writer_t *self)
{
    if (!folder_hold_space (self->folder, JOURNAL_RESERVE, s_reserve_bytes (self)))
        return journal_outcome_of_errno ();
    self->short_of_room = false;
    return JOURNAL_WRITTEN;
}

bool
journal_writer_reserve (journal_writer_t *self)
{
    struct statvfs disk = { .f_blocks = 0 };
    if (fstatvfs (self->folder->folder, &disk) != 0 && errno != ENOSYS)
        return false;
    //  A file system that does not know its size is simply tried
    if (disk.f_blocks
        && (disk.f_bavail < disk.f_blocks / S_FREE_PART
            || (uint64_t) disk.f_bavail * disk.f_frsize < s_reserve_bytes (self) + self->file_bytes))
        return false;
    return s_hold_back (self) == JOURNAL_WRITTEN;
}

//  ------------------------------------------------------------------------------------------------
//  Snapshots

//  Durability 12
static uint64_t
s_log_most (const journal_writer_t *self)
{
    return self->snapshots > self->log_bytes ? self->snapshots : self->log_bytes;
}

const journal_table_t *
journal_writer_table (const journal_writer_t *self)
{
    return &self->table;
}

journal_usage_t
journal_writer_usage (const journal_writer_t *self)
{
    uint64_t needed = journal_table_needed (&self->table);
    uint64_t log = needed < self->end ? self->end - needed : 0; // This includes the unused ends of files
    return (journal_usage_t) { .stored = self->snapshots + (log < self->logs ? log : self->logs),
                               .written = self->written,
                               .end = self->end,
                               .full = self->short_of_room };
}

journal_outcome_t
journal_writer_trim (journal_writer_t *self)
{
    //  Snapshots of dropped copies are deleted with a new file. Without room for one they stay for now
    if (journal_writer_sync (self) == JOURNAL_FAILED
        || (self->table.voided && s_leave_file (self) == JOURNAL_FAILED))
        return JOURNAL_FAILED;
    s_delete_old (self);
    if (self->spare)
        self->spare = !folder_remove (self->folder, S_SPARE);
    return JOURNAL_WRITTEN;
}

uint32_t
journal_writer_due (journal_writer_t *self)
{
    uint64_t most = s_log_most (self);
    if (self->part >= 0 || (self->short_of_room && journal_writer_free (self) < s_removal_bytes (self)))
        return UINT32_MAX;
    if (self->short_of_room)
        most = self->end - self->files[self->files_count - 1].position;
    return journal_table_due (&self->table, self->end, most);
}

journal_outcome_t
journal_writer_cut (journal_writer_t *self, uint32_t partition)
{
    self->part_number = journal_table_cut (&self->table, partition);
    journal_part_name (self->part_name, partition, self->part_number);
    self->part = folder_create (self->folder, self->part_name, 0);
    self->part_size = JOURNAL_HEAD;
    return s_outcome (
        self->part >= 0
        && s_write_head (self, self->part, JOURNAL_PART, self->part_number, actor_moment ().wall));
}

journal_outcome_t
journal_writer_piece (journal_writer_t *self, bytes_t records)
{
    journal_block_t block = { .position = self->part_number << JOURNAL_SHIFT | self->part_size,
                              .clock = s_clock (self, actor_boot ()) };
    uint64_t replaced = self->table.cut != UINT32_MAX && self->table.places[self->table.cut].snapshot
                            ? self->sizes[self->table.cut]
                            : 0;
    //  On a full disk, only snapshots that free space or have next to no content may use the last room
    bool grows = self->part_size + records.size > (replaced > JOURNAL_PAGE ? replaced : JOURNAL_PAGE);
    if (self->short_of_room && grows && journal_writer_free (self) < s_removal_bytes (self) + records.size) {
        errno = ENOSPC;
        return JOURNAL_FULL;
    }
    journal_outcome_t outcome = s_write_block (self, self->part, self->part_size, &block, &records, 1);
    self->part_size += block.size;
    return outcome;
}

void
journal_writer_cut_drop (journal_writer_t *self)
{
    self->table.cut = UINT32_MAX;
    if (self->part < 0)
        return;
    journal_files_wait (self->background); // It may have the descriptor
    close (self->part);
    self->part = -1;
    if (!folder_remove (self->folder, self->part_name))
        self->table.voided = true; // See s_remove_void
    self->part_name[0] = 0;
}

void
journal_writer_cut_sync (journal_writer_t *self)
{
    journal_files_sync (self->background, self->part, self->part_size);
}

//  A log that outruns its snapshots would fill the disk.
bool
journal_writer_cut_is_due (const journal_writer_t *self)
{
    return journal_files_is_idle (self->background) || self->short_of_room
           || journal_table_due (&self->table, self->end, s_log_most (self) / 4 * 5) != UINT32_MAX;
}

//  Durability 10: the snapshot omits what changed meanwhile. That is in the log, in front of the record by
//  which the snapshot counts, and a log is not read beyond a gap. So the record needs no sync of its own:
//  until the next one, the snapshot before it and its log stay.
journal_outcome_t
journal_writer_cut_done (journal_writer_t *self)
{
    if (!journal_files_wait (self->background))
        return JOURNAL_FAILED;
    if (self->table.cut == UINT32_MAX) {
        journal_writer_cut_drop (self);
        return JOURNAL_WRITTEN;
    }
    s_snapshot_t before = { .partition = self->table.cut };
    journal_place_t place = self->table.places[before.partition];
    journal_outcome_t outcome = s_make_room (self, JOURNAL_BLOCK + JOURNAL_RECORD + sizeof place.first);
    if (outcome != JOURNAL_WRITTEN)
        return outcome;
    buf_t record = BUF_INIT;
    before.number = journal_table_cut_done (&self->table, &record);
    bytes_t bytes = buf_bytes (&record);
    errno = ENOMEM;
    outcome = record.failed || !buf_reserve (&self->replaced, sizeof before)
                  ? JOURNAL_RETRY
                  : s_append (self, &bytes, 1, s_clock (self, actor_boot ()));
    buf_clear (&record);
    self->replaced.failed = false;
    if (outcome != JOURNAL_WRITTEN)
        self->table.places[before.partition] = place;
    //  After a failed write the record may be on disk nevertheless, so the file has to stay
    if (outcome != JOURNAL_WRITTEN && outcome != JOURNAL_FAILED)
        return outcome;
    close (self->part);
    self->part = -1;
    self->part_name[0] = 0;
    if (outcome == JOURNAL_FAILED)
        return outcome;
    self->sizes[before.partition] = self->part_size;
    s_count_snapshots (self);
    buf_add (&self->replaced, &before, sizeof before);
    bool urgent = self->short_of_room || self->replaced.size >= S_REPLACED_MAX * sizeof before;
    return urgent ? journal_writer_sync (self) : JOURNAL_WRITTEN;
}

bool
journal_part_seal (const journal_state_at_start_t *start, uint32_t place, uint64_t sound)
{
    const journal_writer_t writer = {
        .folder = start->folder, .version = start->version, .node = start->node, .cluster = start->cluster
    };
    uint64_t number = start->table.places[place].snapshot, offset = sound ? sound : JOURNAL_HEAD;
    char name[JOURNAL_NAME];
    journal_part_name (name, place, number);
    int file = folder_open_file (start->folder, name, O_WRONLY | O_CREAT);
    if (file < 0)
        return false;
    const journal_record_t whole = { .partition = (uint16_t) place, .what = JOURNAL_WHOLE };
    journal_block_t block = { .position = number << JOURNAL_SHIFT | offset,
                              .clock = directory_clock_read (&start->clock, actor_boot ()) };
    buf_t record = BUF_INIT;
    journal_record_end (&record, journal_record_begin (&whole, &record));
    bytes_t bytes = buf_bytes (&record);
    //  The head last: behind a new one, blocks that were left out would count
    bool sealed = !record.failed
                  && s_write_block (&writer, file, offset, &block, &bytes, 1) == JOURNAL_WRITTEN
                  && folder_sync_file (file, false)
                  && (sound || s_write_head (&writer, file, JOURNAL_PART, number, actor_moment ().wall))
                  && folder_sync_file (file, false) && folder_sync (start->folder);
    int error = record.failed ? ENOMEM : errno;
    close (file);
    buf_clear (&record);
    errno = error;
    return sealed;
}

//  ------------------------------------------------------------------------------------------------

//  On a full disk too, so that reads are served.
static bool
s_begin_log (journal_writer_t *self)
{
    if (!folder_remove (self->folder, S_SPARE)) // It may have another size
        return false;
    //  The reserve comes first, or a log file of full size could take the space that snapshots need.
    journal_outcome_t outcome = s_hold_back (self);
    if (outcome == JOURNAL_WRITTEN)
        outcome = s_next_file (self, 0);
    if (outcome == JOURNAL_FULL) {
        journal_writer_release (self);
        outcome = s_next_file (self, 0);
    }
    return outcome == JOURNAL_WRITTEN;
}

journal_writer_t *
journal_writer_new (journal_state_at_start_t *start, uint64_t log_bytes, bool often, buf_t *why)
{
    journal_writer_t *self = mem_alloc_zero (1, sizeof (journal_writer_t));
    if (!self) {
        text_printf (why, "out of memory");
        return NULL;
    }
    *self = (journal_writer_t) { .folder = start->folder,
                                 .has_view = &start->has_view,
                                 .version = start->version,
                                 .node = start->node,
                                 .cluster = start->cluster,
                                 .table = start->table,
                                 .files = start->files,
                                 .files_count = start->files_count,
                                 .files_room = start->files_room,
                                 .file = -1,
                                 .synced = start->end,
                                 .log_bytes = log_bytes,
                                 .sizes = start->sizes,
                                 .clock = start->clock,
                                 .time = start->time,
                                 .part = -1 };
    self->file_bytes = log_bytes / 4 < S_FILE_MIN   ? S_FILE_MIN
                       : log_bytes / 4 > S_FILE_MAX ? S_FILE_MAX
                                                    : log_bytes / 4 / JOURNAL_PAGE * JOURNAL_PAGE;
    self->zeros = often ? mem_alloc_zero (1, S_AHEAD) : NULL; // Without memory syncs take longer
    start->table.places = NULL;
    start->files = NULL;
    start->sizes = NULL;
    for (uint32_t at = 0; at < self->files_count; at++)
        self->logs += self->files[at].bytes;
    s_count_snapshots (self);
    self->background = journal_files_new (self->folder);
    if (!self->background)
        errno = ENOMEM;
    if (!self->background || !s_begin_log (self)) {
        folder_fail (self->folder, "write to", NULL, why);
        journal_writer_destroy (&self);
    }
    return self;
}

void
journal_writer_destroy (journal_writer_t **self_p)
{
    journal_writer_t *self = *self_p;
    if (!self)
        return;
    journal_writer_cut_drop (self);
    journal_files_destroy (&self->background);
    if (self->file >= 0)
        close (self->file);
    journal_table_end (&self->table);
    mem_free (self->files);
    mem_free (self->sizes);
    buf_clear (&self->table_records);
    buf_clear (&self->replaced);
    mem_free (self->zeros);
    mem_free (self);
    *self_p = NULL;
}
