//  replicated_log: see replicated_log.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replicated_log.h"

#include "base/invariant.h"
#include "storage/feeds/replica_feed.h"
#include "storage/feeds/replica_history.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"
#include "held_replies.h"
#include "log_progress.h"
#include "transactions_impl.h"

//  A lease counts only if it belongs to the generation of this actor's view (replication 4).
static uint64_t
s_generation (const storage_t *self)
{
    return LEFT_OUT (lease_view) ? atomic_load (&((lease_t *) (uintptr_t) self->lease)->word)
                                 : self->cluster.generation;
}

bool
replica_lease (const storage_t *self, uint64_t now)
{
    return self->cluster.alone || HOLDS (lease, lease_valid (self->lease, s_generation (self), now));
}

bool
replica_read_lease (const storage_t *self, uint64_t now)
{
    return self->cluster.alone || HOLDS (lease, lease_covers_reads (self->lease, s_generation (self), now));
}

//  A learner that has asked to join may be in sync already, in a view that has not arrived here.
bool
replica_reads_locally (const storage_t *self, const partition_t *part, uint64_t now)
{
    bool is_lone = part->primary.others_count == 0
                   && HOLDS (read_lease_joint, part->primary.move.state != MOVE_JOINT);
    return is_lone ? replica_lease (self, now) : replica_read_lease (self, now);
}

bool
replica_append (storage_t *self, partition_t *part, const change_t *change)
{
    if (!oplog_open (&part->log, change ? log_entry_size (change->map, 0, 0) : LOG_ENTRY_HEAD))
        return false;
    buf_t *out = oplog_bytes (&part->log);
    size_t begin = log_entry_begin (out);
    bytes_t none = bytes_of (NULL, 0);
    if (change)
        log_entry_change (out, change->kind, change->map, none, none, none, change->left);
    log_entry_end (out, begin);
    oplog_close (&part->log);
    part->sequence++;
    replica_touch (self, part);
    return true;
}

bool
replica_serves (const storage_t *self, const partition_t *part)
{
    if (self->cluster.alone)
        return true;
    return part->role == ROLE_PRIMARY && !primary_is_sealed (&part->primary)
           && replica_lease (self, self->cluster.now);
}

bool
replica_full (const storage_t *self, const partition_t *part)
{
    if (log_range_is_exhausted (part))
        return true;
    //  An empty log accepts one entry of any size (replication 5, rule 6)
    return part->log.count && !self->cluster.alone
           && (part->log.count >= self->config.log_records
               || oplog_size (&part->log) >= self->config.log_bytes || replica_edits_are_behind (self, part));
}

void
replica_touch (storage_t *self, partition_t *part)
{
    if (part->dirty)
        return;
    part->dirty = true;
    self->logs.dirty[self->logs.dirty_count++] = (uint32_t) (part - self->partitions);
}

//  ------------------------------------------------------------------------------------------------
//  Commit

static uint64_t
s_majority (const partition_t *part)
{
    uint64_t acks[VIEW_REPS_MAX] = { part->sequence };
    unsigned count = 1;
    for (unsigned at = 0; at < part->primary.others_count; at++) {
        uint64_t ack = copy_is_streaming (&part->copies->others[at]) ? part->copies->others[at].ack : 0;
        unsigned place = count++;
        for (; place && acks[place - 1] < ack; place--)
            acks[place] = acks[place - 1];
        acks[place] = ack;
    }
    return acks[(count - 1) / 2];
}

//  An entry is committed when every in-sync replica has it (replication 5, rule 5). A learner counts from the
//  moment when it may be asked to join, because the view can make it a backup at any time (9, rule 4).
static uint64_t
s_commit (const storage_t *self, const partition_t *part, uint64_t now)
{
    uint64_t commit = part->sequence;
    if (self->config.durable == DURABLE_ALWAYS && part->journal->synced < commit && !LEFT_OUT (ack_synced))
        commit = part->journal->synced;
    uint64_t limit = replica_sync_limit (&self->config, part->journal);
    commit = limit < commit ? limit : commit;
    if (LEFT_OUT (commit_all))
        return commit;
    if (LEFT_OUT (promote_in_sync_all))
        return s_majority (part);
    for (unsigned at = 0; at < part->primary.others_count; at++) {
        const copy_t *copy = &part->copies->others[at];
        uint64_t ack = copy_is_streaming (copy) || LEFT_OUT (ack_epoch) ? copy->ack : 0;
        commit = ack < commit ? ack : commit;
    }
    if (part->primary.move.state == MOVE_JOINT && !LEFT_OUT (join_counts))
        commit = part->copies->learner.ack < commit ? part->copies->learner.ack : commit;
    //  A single copy commits immediately, but only with a lease, and not while its standby may be elected
    if (part->primary.others_count == 0
        && (!replica_lease (self, now) || !HOLDS (standby_blocks, !part->standby)))
        return part->commit;
    return commit;
}

//  This fraction of a log's limits is kept as a backlog for a replica that returns. It is larger while one is
//  missing, as far as the backlogs of all partitions together stay small.
#define S_BACKLOG_RECORDS 8
#define S_BACKLOG_BYTES 64
#define S_BACKLOG_MISSED 4
#define S_BACKLOGS_MAX (32u << 20)

static bool
s_backlog_is_full (const storage_t *self, const partition_t *part, uint64_t records)
{
    uint64_t bytes = oplog_size (&part->log);
    if (part->copies->misses_replica && records <= self->config.log_records / S_BACKLOG_MISSED
        && bytes <= sooner (self->config.log_bytes / S_BACKLOG_MISSED,
                            S_BACKLOGS_MAX / self->config.partitions))
        return false;
    return records > self->config.log_records / S_BACKLOG_RECORDS
           || bytes > self->config.log_bytes / S_BACKLOG_BYTES;
}

//  While a backup is being restored, there is no backlog, because the TTLs in it could not be renewed.
static void
s_drop (const storage_t *self, partition_t *part, uint64_t upto)
{
    oplog_t *log = &part->log;
    uint64_t extra = upto > log->base ? upto - log->base : 0;
    if (!(self->config.member || part->copies->misses_replica) || self->cluster.restoring)
        oplog_drop (log, upto);
    else if (s_backlog_is_full (self, part, extra))
        oplog_drop (log, log->base + (extra + 1) / 2);
}

//  Drops entries that all copies have, including the learner, so that they need not be sent again.
static void
s_trim (const storage_t *self, partition_t *part)
{
    uint64_t upto = part->commit;
    if (part->primary.snapshot && part->primary.move.state == MOVE_LEARNER) // It may need what there is
        return;
    if (part->primary.snapshot && part->copies->learner.ack < upto)
        upto = part->copies->learner.ack;
    if (self->config.member && part->journal->written < upto) // Written again after a snapshot (storage_cut)
        upto = part->journal->written;
    s_drop (self, part, upto);
}

//  True if every replica that could become the primary has acknowledged that entry.
static bool
s_is_on_all_successors (const partition_t *part, uint64_t seq)
{
    for (unsigned at = 0; at < part->primary.others_count; at++)
        if (!copy_is_streaming (&part->copies->others[at]) || part->copies->others[at].ack < seq)
            return false;
    return part->primary.move.state != MOVE_JOINT || part->copies->learner.ack >= seq;
}

void
replica_advance (storage_t *self, partition_t *part, uint64_t now)
{
    if (part->role != ROLE_PRIMARY || (self->config.durable && !self->cluster.waits)) // As replica_write
        return;
    uint64_t commit = s_commit (self, part, now);
    const barrier_position_t *barrier = &part->transactions->barrier;
    if (barrier->holds && barrier->tenure == part->tenure && commit > barrier->position)
        commit = barrier->position;
    if (commit > part->commit) {
        //  The commit index never passes the last entry (I5), and no failover can lose a commit (I4).
        assert_costly (commit <= part->sequence && s_is_on_all_successors (part, commit));
        for (uint64_t seq = part->commit + 1; self->feeding && seq <= commit; seq++)
            if (seq > part->log.base && seq <= oplog_last (&part->log))
                replica_feed_entry (self, part, seq, oplog_entry (&part->log, seq));
        for (uint64_t seq = part->commit + 1; self->logs.watch && seq <= commit; seq++)
            if (seq > part->log.base && seq <= oplog_last (&part->log))
                self->logs.watch (self->logs.watch_arg, part->id, part->epoch, seq,
                                  oplog_entry (&part->log, seq));
        if (self->waiting[WAIT_CHANGES] && self->cluster.waits)
            replica_announce_history (self, part, commit);
        part->commit = commit;
        read_guard_commit (part->shared, commit);
        if (part->primary.others_count)
            replica_touch (self, part);
    }
    s_trim (self, part);
    replica_answer (self, part);
}

bool
replica_log_watch (storage_t *self, partition_t *part, bytes_t map, bool starts, uint64_t now)
{
    bool logs = primary_logs_writes (&part->primary);
    bytes_t none = bytes_of (NULL, 0);
    if (logs && !oplog_open (&part->log, log_entry_size (map, 0, 0)))
        return false;
    if (starts && !histories_open (&self->histories, map, (uint32_t) (part - self->partitions), now)) {
        if (logs)
            oplog_cancel (&part->log);
        return false;
    }
    if (logs) {
        buf_t *out = oplog_bytes (&part->log);
        size_t begin = log_entry_begin (out);
        log_entry_change (out, CHANGE_WATCH, map, none, none, none, starts);
        log_entry_set_watched (out, begin + LOG_ENTRY_HEAD);
        log_entry_end (out, begin);
        oplog_close (&part->log);
        replica_touch (self, part);
    }
    change_t change = { .kind = CHANGE_WATCH, .map = map, .left = starts };
    replica_record_change (self, part, &change, ++part->sequence, now);
    return true;
}
