//  diverged: see diverged.h.
//  SPDX-License-Identifier: MPL-2.0
#include "diverged.h"

#include "log_check.h"

#define S_ARCHIVE_ID UINT64_MAX // Backups choose their IDs at random

//  A learner's commit index starts at the end of the primary's log, so it proves nothing.
void
diverged_on_leave (storage_t *self, partition_t *part)
{
    bool is_learner = part->check.unchecked ? part->journal.unjoined || part->commit <= part->recovery.learned
                                            : part->role == ROLE_LEARNER;
    part->recovery.left_commit = is_learner ? 0 : part->commit;
    part->recovery.left_tenure = log_check_tenure (self, part);
}

static bool
s_is_beyond_fork (const view_t *view, const replica_recovery_t *replica, const part_t *row)
{
    uint64_t earliest = numbering_epoch_of (&view->numbering, replica->left_commit);
    uint64_t tenure = replica->left_tenure > earliest ? replica->left_tenure : earliest;
    if (replica->left_commit == 0 || earliest < view->restored)
        return false;
    if (tenure > row->epoch) // The view itself was rolled back
        return true;
    //  A lone replica jumps at a fork. Several do not, and then only the tenure tells the branches apart.
    bool is_dated = replica->left_tenure || row->fork.alone || view->copies <= 2;
    return is_dated && tenure < row->fork.epoch && replica->left_commit > row->fork.last;
}

bool
diverged_detect (storage_t *self, partition_t *part, const part_t *row)
{
    if (part->recovery.diverged)
        return true;
    if (!part->check.conflicts && !s_is_beyond_fork (self->cluster.view, &part->recovery, row))
        return false;
    part->recovery.left_commit = 0;
    part->recovery.diverged = self->config.member;
    self->cluster.has_diverged = true;
    if (!self->config.member)
        alarms_raise (&self->alarms, FINDING_DIVERGED, part->id, 0,
                      bytes_str ("they are lost, because it has no storage.path"), self->cluster.now);
    return part->recovery.diverged;
}

uint32_t
diverged_next (storage_t *self)
{
    for (uint32_t local = 0; self->cluster.has_diverged && local < self->local_partitions; local++)
        if (self->partitions[local].recovery.diverged)
            return self->partitions[local].id;
    self->cluster.has_diverged = false;
    return DIVERGED_NONE;
}

archive_manifest_t
diverged_manifest (const storage_t *self, uint32_t partition, uint64_t wall)
{
    journal_head_t head = { .folder = wall << 16 | partition,
                            .cluster = self->cluster.view->cluster,
                            .wall = wall };
    return (archive_manifest_t) { .head = head, .partitions = self->config.partitions };
}

archive_answer_t
diverged_read (storage_t *self, uint32_t partition, uint64_t piece, timestamps_t moment, bytes_t *records)
{
    partition_t *part = replica_find (self, partition);
    uint64_t last;
    if (!part->recovery.diverged)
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
    replica_find (self, partition)->recovery.diverged = false;
}
