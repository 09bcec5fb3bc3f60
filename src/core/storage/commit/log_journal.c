//  log_journal: see log_journal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "log_journal.h"

#include "storage/feeds/replica_feed.h"
#include "data/backup_files/snapshot_chunk.h"
#include "data/journal_files/journal_block.h"
#include "log_progress.h"
#include "replicated_log.h"

//  A reset and a snapshot never overlap: the snapshot would bring back the data that the reset discards.
void
replica_set_disk_state (partition_t *part, replica_disk_state_t next)
{
    assert (part->disk_state == DISK_APPENDING || next == DISK_APPENDING || next == part->disk_state);
    part->disk_state = (uint8_t) next;
}

//  Completes records that were added behind an offset. False: out of memory, and they are not there.
static bool
s_added (buf_t *out, size_t before)
{
    if (!out->failed)
        return true;
    out->size = before;
    out->failed = false;
    return false;
}

static bool
s_add_begin (partition_t *part, buf_t *out)
{
    size_t before = out->size;
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_BEGINS,
                                .number = part->journal->written,
                                .count = part->journal->reset };
    if (part->disk_state != DISK_RESET_DUE)
        return true;
    journal_record_end (out, journal_record_begin (&record, out));
    if (!s_added (out, before))
        return false;
    replica_set_disk_state (part, DISK_APPENDING);
    part->journal->stored = part->journal->reset != JOURNAL_BEGINS_GONE;
    return true;
}

//  A later tenure wins over a longer log (log_check.h), so a replica must not claim it while catching up.
static uint64_t
s_log_tenure (const partition_t *part)
{
    if (part->role == ROLE_PRIMARY)
        return part->tenure;
    return part->follower.matched >= part->follower.tenure_start ? part->follower.tenure : 0;
}

//  A backup applies committed entries only after this record is made. The record includes them, because it
//  may become the only proof that they were committed (diverged.h).
static uint64_t
s_known_commit (const partition_t *part)
{
    uint64_t announced = sooner (part->follower.commit, part->follower.matched);
    return part->role == ROLE_BACKUP && announced > part->commit ? announced : part->commit;
}

//  Adds the partition's new entries as one record. False: out of memory, they stay.
static bool
s_add_entries (storage_t *self, partition_t *part, buf_t *out)
{
    uint64_t last = oplog_last (&part->log);
    size_t before = out->size;
    bytes_t slice;
    if (!s_add_begin (part, out))
        return false;
    if (part->journal->written >= last)
        return true;
    uint32_t count = oplog_slice (&part->log, part->journal->written + 1, SIZE_MAX, &slice);
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_ENTRIES,
                                .number = part->journal->written + 1,
                                .commit = self->cluster.waits ? s_known_commit (part) : last,
                                .tenure = (uint32_t) s_log_tenure (part),
                                .count = count };
    size_t begin = journal_record_begin (&record, out);
    buf_add (out, slice.data, slice.size);
    journal_record_end (out, begin);
    //  An empty record makes the journal sync: before a learner counts (durability 7), and for a sync point
    if ((part->role == ROLE_LEARNER && self->config.durable == DURABLE_LATER)
        || (self->config.member && part->journal->sync_last > part->journal->written)) {
        record.number += count;
        record.count = 0;
        journal_record_end (out, journal_record_begin (&record, out));
    }
    bool joined = part->journal->unjoined && part->role != ROLE_LEARNER;
    if (joined)
        journal_record_end (
            out, journal_record_begin (
                     &(journal_record_t) { .partition = record.partition, .what = JOURNAL_WHOLE }, out));
    if (!s_added (out, before))
        return false;
    part->journal->unjoined = part->journal->unjoined && !joined;
    part->journal->commit = record.commit;
    part->journal->tenure = record.tenure;
    return true;
}

static void
s_written (storage_t *self, partition_t *part, buf_t *pending)
{
    uint64_t last = oplog_last (&part->log);
    unsynced_entries_t item = { self->logs.batch, (uint32_t) (part - self->partitions), last };
    if (self->cluster.waits) {
        part->journal->written = last;
        if (pending)
            buf_add (pending, &item, sizeof item); // Reserved
        return;
    }
    for (uint64_t seq = part->journal->written + 1; self->feeding && seq <= last; seq++)
        replica_feed_entry (self, part, seq, oplog_entry (&part->log, seq));
    part->journal->written = last;
    oplog_drop (&part->log, last);
}

//  True if there is something to write.
static bool
s_is_due (const storage_t *self, const partition_t *part)
{
    return part->disk_state == DISK_RESET_DUE
           || (part->journal->written < oplog_last (&part->log)
               && (part->role == ROLE_PRIMARY || (self->config.member && part->role != ROLE_NONE)));
}

void
replica_write (storage_t *self, const uint32_t *locals, uint32_t count)
{
    buf_t *unsynced = &self->logs.unsynced;
    bool lost = self->logs.halt == HALT_FAILED; // Then there are only removals of what has expired
    if (lost && self->config.member)            // Others take over: nothing is acknowledged any more
        return;
    bool reserved = lost || buf_reserve (unsynced, count * sizeof (unsynced_entries_t));
    buf_t *out = lost ? NULL : self->cluster.port.journal (self->cluster.port.arg, ++self->logs.batch);
    for (uint32_t at = 0; at < count; at++) {
        partition_t *part = &self->partitions[locals[at]];
        if (!s_is_due (self, part))
            continue;
        if (reserved && (lost || s_add_entries (self, part, out)))
            s_written (self, part, lost ? NULL : unsynced);
        else
            replica_touch (self, part); // Once there is memory
    }
    unsynced->failed = false;
}

static void
s_write_commit (storage_t *self, partition_t *part)
{
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_ENTRIES,
                                .commit = part->commit,
                                .tenure = (uint32_t) part->journal->tenure };
    buf_t *out = self->cluster.port.journal (self->cluster.port.arg, ++self->logs.batch);
    size_t before = out->size;
    journal_record_end (out, journal_record_begin (&record, out));
    if (s_added (out, before))
        part->journal->commit = part->commit;
}

//  Durability 21: else a returned copy would not count its last writes, although nothing has changed since.
bool
replica_write_commit (storage_t *self, partition_t *part)
{
    if (part->journal->commit >= part->commit || part->journal->written != part->commit
        || (part->role != ROLE_PRIMARY && part->role != ROLE_BACKUP) || !part->journal->stored
        || part->disk_state == DISK_RESET_DUE || !replica_is (part, REPLICA_VERIFIED) || self->logs.halt)
        return false;
    s_write_commit (self, part);
    return true;
}

bool
replica_write_all (storage_t *self, partition_t *part)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    if (self->logs.halt >= HALT_FULL)
        return false;
    if (s_is_due (self, part))
        replica_write (self, &local, 1);
    if (part->disk_state == DISK_RESET_DUE || part->journal->written < part->commit)
        return false;
    if (part->journal->commit < part->commit)
        s_write_commit (self, part);
    return part->journal->commit == part->commit;
}

journal_what_t
journal_piece_kind (uint64_t flags)
{
    return flags & (CHUNK_SESSIONS | CHUNK_LOCKS) ? JOURNAL_STATE : JOURNAL_ITEMS;
}

uint64_t
replica_write_piece (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries)
{
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = (uint16_t) journal_piece_kind (flags),
                                .count = (uint32_t) flags };
    unsynced_entries_t item = { self->logs.batch + 1, (uint32_t) (part - self->partitions), 0 };
    bool reserved = buf_reserve (&self->logs.unsynced, sizeof item);
    self->logs.unsynced.failed = false;
    if (!reserved || self->logs.halt == HALT_FAILED)
        return 0;
    buf_t *out = self->cluster.port.journal (self->cluster.port.arg, ++self->logs.batch);
    if (!s_add_begin (part, out))
        return 0;
    size_t before = out->size, begin = journal_record_begin (&record, out);
    buf_add (out, entries.data, entries.size);
    journal_record_end (out, begin);
    if (!s_added (out, before))
        return 0;
    buf_add (&self->logs.unsynced, &item, sizeof item);
    part->journal->unjoined = true;
    return item.batch;
}

partition_t *
replica_unsynced (storage_t *self)
{
    for (uint32_t at = self->logs.dirty_count; at-- > 0;) {
        partition_t *part = &self->partitions[self->logs.dirty[at]];
        if (part->journal->written < part->sequence)
            return part;
    }
    unsynced_entries_t last;
    if (self->logs.unsynced.size == 0)
        return NULL;
    memcpy (&last, self->logs.unsynced.data + self->logs.unsynced.size - sizeof last, sizeof last);
    return &self->partitions[last.local];
}
