//  replica_journal: what a storage gives to the journal, so that it is on disk: new log entries, and
//  snapshots by which old entries become dispensable.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "journal/disk_watch.h"
#include "journal/journal_block.h"
#include "capture/snapshot_chunk.h"
#include "capture/snapshot_reader.h"
#include "eventual/ap.h"
#include "state/map.h"
#include "replica.h"

//  A reset and a snapshot never overlap: the snapshot would bring back the data that the reset discards.
static void
s_set_state (replica_journal_t *self, replica_disk_state_t next)
{
    assert (self->state == DISK_APPENDING || next == DISK_APPENDING || next == self->state);
    self->state = (uint8_t) next;
}

//  ------------------------------------------------------------------------------------------------
//  New entries

//  Entries that the journal has not reported as synced, by the batch that they were in.
typedef struct {
    uint64_t batch;
    uint32_t local;
    uint64_t upto;
} s_pending_t;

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
                                .number = part->journal.written,
                                .count = part->journal.reset };
    if (part->journal.state != DISK_RESET_DUE)
        return true;
    journal_record_end (out, journal_record_begin (&record, out));
    if (!s_added (out, before))
        return false;
    s_set_state (&part->journal, DISK_APPENDING);
    part->journal.stored = part->journal.reset != JOURNAL_BEGINS_GONE;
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
    if (part->journal.written >= last)
        return true;
    uint32_t count = oplog_slice (&part->log, part->journal.written + 1, SIZE_MAX, &slice);
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_ENTRIES,
                                .number = part->journal.written + 1,
                                .commit = self->cluster.waits ? s_known_commit (part) : last,
                                .tenure = (uint32_t) s_log_tenure (part),
                                .count = count };
    size_t begin = journal_record_begin (&record, out);
    buf_add (out, slice.data, slice.size);
    journal_record_end (out, begin);
    //  An empty record makes the journal sync: before a learner counts (durability 7), and for a sync point
    if ((part->role == ROLE_LEARNER && self->config.durable == DURABLE_LATER)
        || (self->config.member && part->journal.sync_last > part->journal.written)) {
        record.number += count;
        record.count = 0;
        journal_record_end (out, journal_record_begin (&record, out));
    }
    bool joined = part->journal.unjoined && part->role != ROLE_LEARNER;
    if (joined)
        journal_record_end (
            out, journal_record_begin (
                     &(journal_record_t) { .partition = record.partition, .what = JOURNAL_WHOLE }, out));
    if (!s_added (out, before))
        return false;
    part->journal.unjoined = part->journal.unjoined && !joined;
    part->journal.commit = record.commit;
    part->journal.tenure = record.tenure;
    part->journal.commit_at = self->cluster.now;
    return true;
}

static void
s_written (storage_t *self, partition_t *part, buf_t *pending)
{
    uint64_t last = oplog_last (&part->log);
    s_pending_t item = { self->cluster.batch, (uint32_t) (part - self->partitions), last };
    if (self->cluster.waits) {
        part->journal.written = last;
        if (pending)
            buf_add (pending, &item, sizeof item); // Reserved
        return;
    }
    for (uint64_t seq = part->journal.written + 1; self->feeding && seq <= last; seq++)
        replica_feed_entry (self, part, seq, oplog_entry (&part->log, seq));
    part->journal.written = last;
    oplog_drop (&part->log, last);
}

//  True if there is something to write.
static bool
s_is_due (const storage_t *self, const partition_t *part)
{
    return part->journal.state == DISK_RESET_DUE
           || (part->journal.written < oplog_last (&part->log)
               && (part->role == ROLE_PRIMARY || (self->config.member && part->role != ROLE_NONE)));
}

void
replica_write (storage_t *self, const uint32_t *locals, uint32_t count)
{
    replication_t *cluster = &self->cluster;
    buf_t *unsynced = &cluster->unsynced;
    bool lost = cluster->halt == HALT_FAILED; // Then there are only removals of what has expired
    if (lost && self->config.member)          // Others take over: nothing is acknowledged any more
        return;
    bool reserved = lost || buf_reserve (unsynced, count * sizeof (s_pending_t));
    buf_t *out = lost ? NULL : cluster->port.journal (cluster->port.arg, ++cluster->batch);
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

//  ------------------------------------------------------------------------------------------------
//  Copies of a cluster

uint64_t
replica_kept (const storage_t *self, const partition_t *part)
{
    bool waits = self->config.member
                 && (self->config.durable == DURABLE_ALWAYS || part->role == ROLE_LEARNER);
    uint64_t limit = waits && !LEFT_OUT (ack_synced) ? part->journal.synced
                                                     : replica_sync_limit (&self->config, &part->journal);
    return limit < part->follower.matched ? limit : part->follower.matched;
}

//  Durability 21: else a returned copy would not count its last writes, although nothing has changed since.
void
replica_write_commit (storage_t *self, partition_t *part)
{
    replication_t *cluster = &self->cluster;
    if (part->journal.commit >= part->commit || part->journal.written != part->commit
        || (part->role != ROLE_PRIMARY && part->role != ROLE_BACKUP) || !part->journal.stored
        || part->journal.state == DISK_RESET_DUE || !replica_is (part, REPLICA_VERIFIED) || cluster->halt)
        return;
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_ENTRIES,
                                .commit = part->commit,
                                .tenure = (uint32_t) part->journal.tenure };
    buf_t *out = cluster->port.journal (cluster->port.arg, ++cluster->batch);
    size_t before = out->size;
    journal_record_end (out, journal_record_begin (&record, out));
    if (s_added (out, before))
        part->journal.commit = part->commit;
}

void
storage_write_commits (storage_t *self)
{
    for (uint32_t local = 0; self->config.member && local < self->local_partitions; local++)
        replica_write_commit (self, &self->partitions[local]);
}

void
replica_void (storage_t *self, partition_t *part, uint64_t last)
{
    const buf_t *unsynced = &self->cluster.unsynced;
    uint32_t local = (uint32_t) (part - self->partitions);
    s_pending_t item;
    if (!self->config.member)
        return;
    part->journal.written = part->journal.written < last ? part->journal.written : last;
    part->journal.synced = part->journal.synced < last ? part->journal.synced : last;
    part->recovery.loaded = part->recovery.loaded < last ? part->recovery.loaded : last;
    //  Other entries will have these numbers
    for (size_t at = 0; at < unsynced->size; at += sizeof item) {
        memcpy (&item, unsynced->data + at, sizeof item);
        if (item.local != local || item.upto <= last)
            continue;
        item.upto = last;
        memcpy (unsynced->data + at, &item, sizeof item);
    }
}

void
replica_drop_data (storage_t *self, partition_t *part, uint64_t start)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    read_guard_stop (part->shared);
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)); number++)
        if (map_store (map, local))
            map_drop_store (map, local);
    dedup_clear (&part->sessions);
    locks_clear (&part->locks);
    replica_drop_history (self, part);
    oplog_clear (&part->log);
    oplog_reset (&part->log, start);
    buf_clear (&part->follower.partial);
    part->follower.partial_seq = 0;
    part->sequence = part->commit = part->follower.matched = start;
    part->removed = part->tenure = part->tenure_start = 0;
    part->follower.commit = part->follower.epoch = part->follower.tenure = 0;
    part->recovery.loaded = part->recovery.replayed = 0;
    part->recovery.left = (fork_log_t) { .last = 0 };
    part->journal.tenure = part->check.checksum = 0;
    replica_state_set (&part->state, REPLICA_NORMAL);
}

void
replica_begin (storage_t *self, partition_t *part, uint64_t start, journal_begins_t how)
{
    replica_drop_data (self, part, start);
    replica_void (self, part, 0);
    part->journal.written = part->journal.synced = part->journal.commit = part->sequence;
    if (!self->config.member
        || (how == JOURNAL_BEGINS_GONE && !part->journal.stored && part->journal.state != DISK_RESET_DUE))
        return;
    if (part->journal.state == DISK_CHECKPOINTING)
        storage_cut_end (self);
    s_set_state (&part->journal, DISK_RESET_DUE);
    part->journal.reset = (uint8_t) how;
    replica_touch (self, part);
}

static journal_what_t
s_kind (uint64_t flags)
{
    return flags & (CHUNK_SESSIONS | CHUNK_LOCKS) ? JOURNAL_STATE : JOURNAL_ITEMS;
}

uint64_t
replica_write_piece (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries)
{
    replication_t *cluster = &self->cluster;
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = (uint16_t) s_kind (flags),
                                .count = (uint32_t) flags };
    s_pending_t item = { cluster->batch + 1, (uint32_t) (part - self->partitions), 0 };
    bool reserved = buf_reserve (&cluster->unsynced, sizeof item);
    cluster->unsynced.failed = false;
    if (!reserved || cluster->halt == HALT_FAILED)
        return 0;
    buf_t *out = cluster->port.journal (cluster->port.arg, ++cluster->batch);
    if (!s_add_begin (part, out))
        return 0;
    size_t before = out->size, begin = journal_record_begin (&record, out);
    buf_add (out, entries.data, entries.size);
    journal_record_end (out, begin);
    if (!s_added (out, before))
        return 0;
    buf_add (&cluster->unsynced, &item, sizeof item);
    part->journal.unjoined = true;
    return item.batch;
}

//  ------------------------------------------------------------------------------------------------
//  On disk

partition_t *
replica_unsynced (storage_t *self)
{
    const replication_t *cluster = &self->cluster;
    for (uint32_t at = cluster->dirty_count; at-- > 0;) {
        partition_t *part = &self->partitions[cluster->dirty[at]];
        if (part->journal.written < part->sequence)
            return part;
    }
    s_pending_t last;
    if (cluster->unsynced.size == 0)
        return NULL;
    memcpy (&last, cluster->unsynced.data + cluster->unsynced.size - sizeof last, sizeof last);
    return &self->partitions[last.local];
}

buf_t *
storage_settled (storage_t *self)
{
    return &self->cluster.settled;
}

bool
storage_is_kept (storage_t *self)
{
    return !replica_unsynced (self);
}

void
storage_synced (storage_t *self, uint64_t batch, uint64_t now)
{
    buf_t *unsynced = &self->cluster.unsynced;
    size_t count = unsynced->size / sizeof (s_pending_t), done = 0;
    s_pending_t item;
    self->cluster.synced = batch;
    replica_ap_synced (self, batch);
    for (; done < count; done++) {
        memcpy (&item, unsynced->data + done * sizeof item, sizeof item);
        if (item.batch > batch)
            break;
        partition_t *part = &self->partitions[item.local];
        part->journal.synced = item.upto > part->journal.synced ? item.upto : part->journal.synced;
        replica_advance (self, part, now);
        if (part->role != ROLE_BACKUP && part->role != ROLE_LEARNER)
            continue;
        part->follower.ack_due = true;
        replica_touch (self, part);
    }
    if (done == 0)
        return;
    unsynced->size -= done * sizeof item;
    memmove (unsynced->data, unsynced->data + done * sizeof item, unsynced->size);
}

//  Redis clients get MISCONF for reasons that begin with "the disk".
static const struct {
    const char *reason; // For clients
    const char *alarm;  // Completes the sentence of FINDING_DISK
} s_halts[] = { [HALT_BEHIND] = { "the disk is behind", NULL },
                [HALT_FULL] = { "the disk is full", "is full" },
                [HALT_EXHAUSTED] = { "the disk is full, and its reserve is used up", "is full" },
                [HALT_HUNG] = { "the disk does not respond", "does not respond" },
                [HALT_STUCK] = { "the disk is not being written, because a thread is stuck", NULL },
                [HALT_FAILED] = { "the disk has failed", "has failed" },
                [HALT_MISSING] = { "the disk has lost the data directory or one of its files",
                                   "has lost the data directory or one of its files" } };

void
storage_halt (storage_t *self, halt_t halt, uint64_t now)
{
    replication_t *cluster = &self->cluster;
    if (cluster->halt == HALT_FAILED || halt == cluster->halt)
        return;
    cluster->halt_reason = s_halts[halt].reason;
    if (s_halts[halt].alarm)
        alarms_raise (&self->alarms, FINDING_DISK, 0, 0, bytes_str (s_halts[halt].alarm), now);
    //  A hang began well before it was noticed, so primaries hand over their role without further delay
    if (cluster->halt < HALT_FULL)
        cluster->halted_at = (halt == HALT_HUNG || halt == HALT_STUCK) && now > DISK_HUNG_MS
                                 ? now - DISK_HUNG_MS
                                 : now;
    halt = halt < HALT_FAILED ? halt : HALT_FAILED;
    cluster->halt = (uint8_t) halt;
    alarms_stand (&self->alarms, FINDING_DISK, s_halts[halt].alarm != NULL);
    if (halt != HALT_FAILED || self->config.member)
        return;
    //  Whether the last writes are on disk will not become known. What is in memory can still be read
    replica_ap_lost (self);
    for (uint32_t local = 0; cluster->waits && local < self->local_partitions; local++) {
        replica_abandon (self, &self->partitions[local]);
        self->partitions[local].journal.synced = UINT64_MAX;
        replica_advance (self, &self->partitions[local], now);
    }
}

uint64_t
storage_live_bytes (storage_t *self)
{
    return self->pool.used_bytes + (self->cluster.ap ? ap_stats (self->cluster.ap).bytes : 0);
}

uint32_t
storage_stored (const storage_t *self, uint32_t *returning)
{
    uint32_t stored = 0;
    *returning = 0;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        stored += part->journal.stored;
        *returning += part->journal.stored && part->role != ROLE_PRIMARY && part->role != ROLE_BACKUP;
    }
    return stored;
}

//  ------------------------------------------------------------------------------------------------
//  Snapshots

bool
storage_cut (storage_t *self, uint32_t partition)
{
    replication_t *cluster = &self->cluster;
    storage_cut_end (self);
    if (partition >= self->config.partitions)
        return replica_ap_cut (self, partition);
    partition_t *part = &self->partitions[partition / self->config.actors];
    bool possible = replica_is_in_sync (part) && part->journal.state != DISK_RESET_DUE;
    snapshot_reader_t *reader = possible ? mem_alloc (sizeof *reader) : NULL;
    if (!reader) {
        part->journal.blocks_trim = true;
        replica_touch (self, part);
        return false;
    }
    //  Of a copy without others everything will be committed. The snapshot counts once the log is on disk
    uint64_t base = part->sequence;
    if (self->config.member && !LEFT_OUT (cut_committed)) {
        //  Durability 9 and 11: what is not committed is written again, behind it
        base = LEFT_OUT (cut_base) ? base : part->commit;
        part->journal.written = LEFT_OUT (cut_log) ? part->journal.written : part->commit;
        replica_touch (self, part);
    }
    snapshot_reader_begin (reader, base, self->config.move_bytes);
    //  What others have logged need not have the whole of an entry that it changes
    if (self->config.member)
        reader->newest = UINT64_MAX;
    cluster->cut = reader;
    cluster->cut_part = part;
    s_set_state (&part->journal, DISK_CHECKPOINTING);
    return true;
}

void
storage_cut_end (storage_t *self)
{
    replication_t *cluster = &self->cluster;
    cluster->cut_ap = 0;
    if (!cluster->cut)
        return;
    snapshot_reader_end (cluster->cut);
    mem_free (cluster->cut);
    cluster->cut = NULL;
    s_set_state (&cluster->cut_part->journal, DISK_APPENDING);
}

//  Durability 10: everything that it saw is committed, and the journal has it.
static bool
s_counts (const storage_t *self, const partition_t *part)
{
    uint64_t upto = self->cluster.cut_upto;
    return !self->config.member || LEFT_OUT (cut_committed) || LEFT_OUT (cut_counts)
           || (part->journal.written >= upto && (part->role != ROLE_PRIMARY || part->commit >= upto));
}

bool
storage_cut_next (storage_t *self, buf_t *out, uint64_t now)
{
    replication_t *cluster = &self->cluster;
    snapshot_reader_t *reader = cluster->cut;
    partition_t *part = cluster->cut_part;
    if (cluster->cut_ap)
        return replica_ap_cut_next (self, out);
    if (!reader)
        return false;
    if (reader->stage == SNAPSHOT_READER_AT_END) {
        if (!s_counts (self, part))
            return true;
        if (cluster->gather_until) // The log has first what the snapshot omits
            replica_write (self, cluster->dirty, cluster->dirty_count);
        journal_record_t whole = { .partition = (uint16_t) part->id,
                                   .what = JOURNAL_WHOLE,
                                   .number = reader->base,
                                   .tenure = (uint32_t) part->tenure };
        if (self->config.member && cluster->view->level >= FEATURE_HISTORY_CHECK)
            whole.count = (uint32_t) part->journal.tenure;
        journal_record_end (out, journal_record_begin (&whole, out));
        storage_cut_end (self);
        return false;
    }
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_ITEMS,
                                .number = reader->base };
    snapshot_reader_piece_t piece = { .flags = 0 };
    size_t begin = journal_record_begin (&record, out);
    cluster->cut_upto = part->role == ROLE_PRIMARY ? part->sequence : part->commit;
    if (snapshot_reader_next (reader, self, part, out, &piece, true, now)) {
        journal_record_turn (out, begin, s_kind (piece.flags), piece.flags);
        journal_record_end (out, begin);
    } else
        out->size = begin;
    snapshot_reader_forget_large (reader); // Nothing has to be read again
    return true;
}
