//  diverged: see diverged.h.
//  SPDX-License-Identifier: MPL-2.0
#include "diverged.h"

#include "replica.h"

#define S_ARCHIVE_ID UINT64_MAX // Backups choose their IDs at random

//  A learner's commit index starts at the end of the primary's log, so it proves nothing. Nor does that
//  of a corrupt disk, but its entries count, because a recovery may continue without them.
void
diverged_on_leave (storage_t *self, partition_t *part)
{
    uint64_t learned = part->recovery->has_holes ? 0 : part->recovery->learned;
    bool is_learner = replica_is_unchecked (part) ? part->journal->unjoined : part->role == ROLE_LEARNER;
    bool has_commits = !is_learner
                       && (!replica_is_unchecked (part) || part->commit > part->recovery->learned);
    bool has_entries = !is_learner && (!replica_is_unchecked (part) || part->sequence > learned);
    part->recovery->contents = (contents_check_t) { .number = 0 };
    part->recovery->left = (log_history_t) {
        .source = LOG_OF_FORMER_REPLICA,
        .jump = part->jumps[0],
        .last = has_entries ? part->sequence : 0,
        .commit = has_commits ? part->commit : 0,
        .tenure = replica_log_tenure (part, self->config.member),
        .earliest = numbering_epoch_of (&self->cluster.view->numbering, part->commit),
        .followed = part->tenure > part->follower.tenure ? part->tenure : part->follower.tenure
    };
}

void
diverged_mark (storage_t *self, partition_t *part, log_order_t order)
{
    part->recovery->left = (log_history_t) { .source = LOG_OF_FORMER_REPLICA };
    part->recovery->base = RESYNC_FROM_NOTHING;
    part->recovery->diverged = self->config.member;
    part->recovery->unconfirmed = order == LOG_UNKNOWN;
    self->replication->has_diverged = true;
    //  Saving applies the rest of the log to the tables, so a resync cannot build on them afterward.
    if (replica_is (part, REPLICA_HEAD_START))
        replica_state_set (&part->state, REPLICA_LEFTOVER);
    if (!self->config.member)
        alarms_raise (&self->alarms, FINDING_DIVERGED, part->id, 0,
                      bytes_str ("they are lost, because it has no storage.path"), self->cluster.now);
}

//  It has skipped a patch, so it must not be offered for a recovery, like a replica from a corrupt disk.
void
diverged_keep_broken (storage_t *self, partition_t *part)
{
    if (!self->config.member)
        return;
    replica_state_set (&part->state, REPLICA_LEFTOVER);
    part->recovery->has_holes = true;
    part->keep_until = 0;
    diverged_mark (self, part, LOG_DIVERGED);
}

bool
diverged_detect (storage_t *self, partition_t *part, const part_t *row)
{
    if (part->recovery->diverged)
        return true;
    const log_history_t recorded = log_history_of_row (row);
    log_order_t order = part->recovery->check.lineage == LINEAGE_SHARED
                            ? log_history_compare (&part->recovery->left, &recorded, self->cluster.view)
                            : LOG_DIVERGED;
    if (order == LOG_BEHIND || (order == LOG_UNKNOWN && !self->config.member))
        return false;
    diverged_mark (self, part, order);
    return part->recovery->diverged;
}

uint32_t
diverged_next (storage_t *self)
{
    uint32_t next = DIVERGED_NONE;
    for (uint32_t local = 0; self->replication->has_diverged && local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        if (part->recovery->diverged && !part->recovery->unconfirmed)
            return part->id;
        if (part->recovery->diverged && next == DIVERGED_NONE)
            next = part->id;
    }
    self->replication->has_diverged = next != DIVERGED_NONE;
    return next;
}

bool
diverged_is_unconfirmed (storage_t *self, uint32_t partition)
{
    return replica_find (self, partition)->recovery->unconfirmed;
}

archive_manifest_t
diverged_manifest (const storage_t *self, uint32_t partition, uint64_t wall)
{
    journal_head_t head = { .folder = wall << 16 | partition,
                            .cluster = self->cluster.view->cluster,
                            .wall = wall };
    return (archive_manifest_t) { .head = head,
                                  .partitions = self->config.partitions,
                                  .has_old_hashes = storage_format (self).has_old_hashes };
}

archive_answer_t
diverged_read (storage_t *self, uint32_t partition, uint64_t piece, timestamps_t moment, bytes_t *records)
{
    partition_t *part = replica_find (self, partition);
    uint64_t last;
    if (!part->recovery->diverged)
        return ARCHIVE_GONE;
    if (piece == 0 && !replica_is (part, REPLICA_DEMOTED)) {
        replica_age (part, moment.now);
        part->follower.matched = part->sequence;
        if (!replica_apply (self, part, part->sequence, moment.now))
            return ARCHIVE_NO_ROOM;
    }
    return archive_read (self, (uint32_t) (part - self->partitions), S_ARCHIVE_ID, piece, moment, records,
                         &last);
}

void
diverged_release (storage_t *self, uint32_t partition)
{
    partition_t *part = replica_find (self, partition);
    part->recovery->diverged = false;
    part->keep_until = 0; // If it stayed on disk, the next start would save it again
}
