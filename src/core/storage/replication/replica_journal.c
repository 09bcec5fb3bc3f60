//  replica_journal: follows what the disk has of each replica, and takes the snapshots that make old log
//  entries dispensable.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "storage/feeds/snapshot_reader.h"
#include "storage/ap/ap.h"
#include "cluster/health/disk_watch.h"
#include "data/journal_files/journal_block.h"
#include "storage/limits/storage_maps.h"
#include "storage/commit/held_replies.h"
#include "storage/commit/log_journal.h"
#include "replica.h"

//  ------------------------------------------------------------------------------------------------
//  Copies of a cluster

uint64_t
replica_kept (const storage_t *self, const partition_t *part)
{
    bool waits = self->config.member
                 && (self->config.durable == DURABLE_ALWAYS || part->role == ROLE_LEARNER);
    uint64_t limit = waits && !LEFT_OUT (ack_synced) ? part->journal->synced
                                                     : replica_sync_limit (&self->config, part->journal);
    return limit < part->follower.matched ? limit : part->follower.matched;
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
    const buf_t *unsynced = &self->logs.unsynced;
    uint32_t local = (uint32_t) (part - self->partitions);
    unsynced_entries_t item;
    if (!self->config.member)
        return;
    part->journal->written = part->journal->written < last ? part->journal->written : last;
    part->journal->synced = part->journal->synced < last ? part->journal->synced : last;
    part->recovery->loaded = part->recovery->loaded < last ? part->recovery->loaded : last;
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
    buf_clear (&part->following->partial);
    part->following->partial_seq = 0;
    part->sequence = part->commit = part->follower.matched = start;
    part->removed = part->tenure = part->tenure_start = 0;
    part->follower.commit = part->following->epoch = part->follower.tenure = 0;
    part->recovery->loaded = part->recovery->replayed = part->recovery->tentative = 0;
    memset (part->jumps, 0, sizeof part->jumps);
    part->recovery->left = (log_history_t) { .source = LOG_OF_FORMER_REPLICA };
    part->recovery->has_holes = part->recovery->has_newer_entries = false;
    part->journal->tenure = part->recovery->check.checksum = 0;
    replica_state_set (&part->state, REPLICA_NORMAL);
}

//  Without memory the journal does not learn it, and a copy that comes back once more seems to be older than
//  it is.
void
replica_note_settled (storage_t *self, const partition_t *part)
{
    buf_t *settled = &self->replication->settled;
    uint32_t id = part->id;
    buf_add (settled, &id, sizeof id);
    settled->failed = false;
}

void
replica_begin (storage_t *self, partition_t *part, uint64_t start, journal_begins_t how)
{
    if (part->recovery->stays_marked)
        replica_note_settled (self, part);
    part->recovery->stays_marked = false;
    replica_drop_data (self, part, start);
    replica_void (self, part, 0);
    part->journal->written = part->journal->synced = part->journal->commit = part->sequence;
    if (!self->config.member
        || (how == JOURNAL_BEGINS_GONE && !part->journal->stored && part->disk_state != DISK_RESET_DUE))
        return;
    if (part->disk_state == DISK_CHECKPOINTING)
        storage_cut_end (self);
    replica_set_disk_state (part, DISK_RESET_DUE);
    part->journal->reset = (uint8_t) how;
    replica_touch (self, part);
}

//  ------------------------------------------------------------------------------------------------
//  On disk

buf_t *
storage_settled (storage_t *self)
{
    return &self->replication->settled;
}

bool
storage_is_kept (storage_t *self)
{
    return !replica_unsynced (self);
}

void
storage_synced (storage_t *self, uint64_t batch, uint64_t now)
{
    buf_t *unsynced = &self->logs.unsynced;
    size_t count = unsynced->size / sizeof (unsynced_entries_t), done = 0;
    unsynced_entries_t item;
    self->logs.synced = batch;
    replica_ap_synced (self, batch);
    for (; done < count; done++) {
        memcpy (&item, unsynced->data + done * sizeof item, sizeof item);
        if (item.batch > batch)
            break;
        partition_t *part = &self->partitions[item.local];
        part->journal->synced = item.upto > part->journal->synced ? item.upto : part->journal->synced;
        replica_advance (self, part, now);
        if (part->role != ROLE_BACKUP && part->role != ROLE_LEARNER)
            continue;
        part->following->ack_due = true;
        replica_touch (self, part);
    }
    if (done == 0)
        return;
    unsynced->size -= done * sizeof item;
    memmove (unsynced->data, unsynced->data + done * sizeof item, unsynced->size);
}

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
    if (self->logs.halt == HALT_FAILED || halt == self->logs.halt)
        return;
    self->logs.halt_reason = s_halts[halt].reason;
    if (s_halts[halt].alarm)
        alarms_raise (&self->alarms, FINDING_DISK, 0, 0, bytes_str (s_halts[halt].alarm), now);
    //  A hang began well before it was noticed, so primaries hand over their role without further delay
    if (self->logs.halt < HALT_FULL)
        self->replication->halted_at = (halt == HALT_HUNG || halt == HALT_STUCK) && now > DISK_HUNG_MS
                                           ? now - DISK_HUNG_MS
                                           : now;
    halt = halt < HALT_FAILED ? halt : HALT_FAILED;
    self->logs.halt = (uint8_t) halt;
    alarms_stand (&self->alarms, FINDING_DISK, s_halts[halt].alarm != NULL);
    if (halt != HALT_FAILED || self->config.member)
        return;
    //  Whether the last writes are on disk will not become known. What is in memory can still be read
    replica_ap_lost (self);
    for (uint32_t local = 0; self->cluster.waits && local < self->local_partitions; local++) {
        replica_abandon (self, &self->partitions[local]);
        self->partitions[local].journal->synced = UINT64_MAX;
        replica_advance (self, &self->partitions[local], now);
    }
}

uint64_t
storage_live_bytes (storage_t *self)
{
    return self->pool.used_bytes + (self->ap ? ap_stats (self->ap).bytes : 0);
}

uint32_t
storage_stored (const storage_t *self, uint32_t *returning)
{
    uint32_t stored = 0;
    *returning = 0;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        stored += part->journal->stored;
        *returning += part->journal->stored && part->role != ROLE_PRIMARY && part->role != ROLE_BACKUP;
    }
    return stored;
}

//  ------------------------------------------------------------------------------------------------
//  Snapshots

bool
storage_cut (storage_t *self, uint32_t partition)
{
    storage_cut_end (self);
    if (partition >= self->config.partitions)
        return replica_ap_cut (self, partition);
    partition_t *part = &self->partitions[partition / self->config.actors];
    bool possible = replica_is_in_sync (part) && part->disk_state != DISK_RESET_DUE;
    snapshot_reader_t *reader = possible ? mem_alloc (sizeof *reader) : NULL;
    if (!reader) {
        part->journal->blocks_trim = true;
        replica_touch (self, part);
        return false;
    }
    //  Of a copy without others everything will be committed. The snapshot counts once the log is on disk
    uint64_t base = part->sequence;
    if (self->config.member && !LEFT_OUT (cut_committed)) {
        //  Durability 9 and 11: what is not committed is written again, behind it
        base = LEFT_OUT (cut_base) ? base : part->commit;
        part->journal->written = LEFT_OUT (cut_log) ? part->journal->written : part->commit;
        replica_touch (self, part);
    }
    snapshot_reader_begin (reader, base, self->config.move_bytes);
    //  What others have logged need not have the whole of an entry that it changes
    if (self->config.member)
        reader->newest = UINT64_MAX;
    self->logs.cut = reader;
    self->replication->cut_part = part;
    replica_set_disk_state (part, DISK_CHECKPOINTING);
    if (self->config.member)
        replica_log_publications (self, part, self->cluster.now);
    return true;
}

void
storage_cut_end (storage_t *self)
{
    self->replication->cut_ap = 0;
    if (!self->logs.cut)
        return;
    snapshot_reader_end (self->logs.cut);
    mem_free (self->logs.cut);
    self->logs.cut = NULL;
    replica_set_disk_state (self->replication->cut_part, DISK_APPENDING);
}

//  Durability 10: everything that it saw is committed, and the journal has it.
static bool
s_counts (const storage_t *self, const partition_t *part)
{
    uint64_t upto = self->replication->cut_upto;
    return !self->config.member || LEFT_OUT (cut_committed) || LEFT_OUT (cut_counts)
           || (part->journal->written >= upto && (part->role != ROLE_PRIMARY || part->commit >= upto));
}

bool
storage_cut_next (storage_t *self, buf_t *out, uint64_t now)
{
    snapshot_reader_t *reader = self->logs.cut;
    partition_t *part = self->replication->cut_part;
    if (self->replication->cut_ap)
        return replica_ap_cut_next (self, out);
    if (!reader)
        return false;
    if (reader->stage == SNAPSHOT_READER_AT_END) {
        if (!s_counts (self, part))
            return true;
        if (self->logs.gather_until) // The log has first what the snapshot omits
            replica_write (self, self->logs.dirty, self->logs.dirty_count);
        journal_record_t whole = { .partition = (uint16_t) part->id,
                                   .what = JOURNAL_WHOLE,
                                   .number = reader->base,
                                   .tenure = (uint32_t) part->tenure };
        if (self->config.member)
            whole.count = (uint32_t) part->journal->tenure;
        journal_record_end (out, journal_record_begin (&whole, out));
        storage_cut_end (self);
        return false;
    }
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_ITEMS,
                                .number = reader->base };
    snapshot_reader_piece_t piece = { .flags = 0 };
    size_t begin = journal_record_begin (&record, out);
    self->replication->cut_upto = part->role == ROLE_PRIMARY ? part->sequence : part->commit;
    if (snapshot_reader_next (reader, self, part, out, &piece, true, now)) {
        journal_record_turn (out, begin, journal_piece_kind (piece.flags), piece.flags);
        journal_record_end (out, begin);
    } else
        out->size = begin;
    snapshot_reader_forget_large (reader); // Nothing has to be read again
    return true;
}
