//  log_jump: see log_jump.h.
//  SPDX-License-Identifier: MPL-2.0
#include "log_jump.h"

#include "storage/commit/log_journal.h"

uint64_t
log_jump_target (const storage_t *self, const partition_t *part, uint64_t epoch)
{
    uint64_t seed = self->config.jump_seed;
    uint64_t random = seed ? hash_mix (hash_mix (seed + part->id) + epoch) : 0;
    return numbering_jump_target (&self->cluster.view->numbering, epoch, random);
}

void
log_jump_to (partition_t *part, uint64_t target, uint32_t tenure)
{
    if (target > part->sequence) {
        jumps_add (part->jumps, (part_jump_t) { .from = part->sequence, .to = target, .tenure = tenure });
        part->sequence = target;
    }
    part->commit = part->journal->written = part->journal->synced = part->sequence;
    oplog_reset (&part->log, part->sequence);
}

//  A primary commits its tail and may get a new tenure before it reports the fork, so both are noted first.
void
log_jump_note_fork (partition_t *part, const part_t *row)
{
    if (forks_are_open (row->forks) && part->epoch < row->forks[0].epoch)
        part->recovery->forced = (log_history_t) { .last = part->sequence,
                                                   .commit = part->commit,
                                                   .tenure = replica_log_tenure (part, false) };
}

//  The empty entry lies beyond the fork that the primary has just reported. If its tenure began before that
//  fork, a replica that leaves before the jump would take it for a lost write. The old tenure has no entries,
//  so only its name changes.
bool
log_jump_needs_tenure (const partition_t *part, const part_t *row)
{
    return row->sealed && !forks_are_open (row->forks) && part->tenure < row->forks[0].epoch
           && part->sequence == part->tenure_start && !LEFT_OUT (seal_tenure);
}

//  The empty entry makes the end of the log unique to this tenure. On each disk it also replaces abandoned
//  entries beyond that end, which would otherwise count as committed after the jump.
bool
log_jump_tick (storage_t *self, partition_t *part, uint64_t now)
{
    if (!part->primary.awaits_jump)
        return false;
    bool is_written = !self->config.member || part->journal->written >= part->sequence;
    if (forks_are_open (self->cluster.view->parts[part->id].forks))
        replica_request (self, part, PEER_FORK, part->recovery->forced.last, now);
    else if (part->sequence == part->tenure_start)
        replica_append (self, part, NULL);
    else if (HOLDS (jump_committed, part->commit == part->sequence) && is_written)
        replica_request (self, part, PEER_JUMP, part->sequence, now);
    return true;
}

//  A disk that was rolled back can have a log of the same length, but not one that ends in the same tenure.
static bool
s_ends_at_jump (const partition_t *part, const part_jump_t *jump)
{
    bool was_in_sync = replica_is_in_sync (part)
                       || (replica_is (part, REPLICA_LOADED) && !part->journal->unjoined);
    return jump->to && was_in_sync && part->sequence == jump->from
           && replica_log_tenure (part, replica_is_unchecked (part)) == jump->tenure;
}

//  Later records refer to the new position, so the disk must jump too. Returns false if out of memory.
static bool
s_write_jump (storage_t *self, partition_t *part, const part_jump_t *jump)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    if (part->journal->written < part->sequence)
        replica_write (self, &local, 1);
    if (part->journal->written < part->sequence)
        return false;
    journal_record_t record = { .partition = (uint16_t) part->id,
                                .what = JOURNAL_JUMP,
                                .count = jump->tenure,
                                .number = jump->to,
                                .commit = jump->from };
    buf_t *out = self->cluster.port.journal (self->cluster.port.arg, ++self->logs.batch);
    size_t before = out->size;
    journal_record_end (out, journal_record_begin (&record, out));
    if (out->failed) {
        out->size = before;
        out->failed = false;
        return false;
    }
    part->journal->commit = jump->to;
    return true;
}

bool
log_jump_follow (storage_t *self, partition_t *part, const part_t *row, uint64_t now)
{
    if (!s_ends_at_jump (part, &row->jump))
        return true;
    replica_age (part, now);
    part->follower.matched = part->sequence;
    if (!replica_apply (self, part, part->sequence, now))
        return false;
    if (self->config.member && self->logs.halt != HALT_FAILED && !s_write_jump (self, part, &row->jump))
        return false;
    log_jump_to (part, row->jump.to, row->jump.tenure);
    part->follower.matched = part->follower.commit = part->removed = part->sequence;
    return true;
}
