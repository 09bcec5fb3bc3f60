//  replica_migration: the source's side of migrating a partition (migration.h): state, sealing for a
//  handover, and reporting.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/feeds/replica_feed.h"
#include "replica.h"

void
replica_move_begin (storage_t *self, partition_t *part, migration_state_t state, node_id_t target,
                    uint64_t now)
{
    part->primary.move = (migration_info_t) {
        .partition = part->id, .epoch = part->epoch, .target = target, .state = part->primary.move.state
    };
    replica_move (self, part, state, now);
}

void
replica_move_over (storage_t *self, partition_t *part, const part_t *row, uint64_t now)
{
    const migration_info_t *move = &part->primary.move;
    replica_snapshot_end (part);
    part->leading->snapshot_after = 0;
    if (move->state == MIGRATION_NONE)
        return;
    bool done = (move->state == MOVE_JOINT && part_has (row, move->target))
                || (move->state == MOVE_HANDOVER && row->primary == move->target);
    replica_move (self, part, done ? MOVE_DONE : MOVE_ABORTED, now);
    replica_move (self, part, MIGRATION_NONE, now);
}

//  ------------------------------------------------------------------------------------------------
//  Handover

static void
s_seal (storage_t *self, partition_t *part, node_id_t target, uint64_t now)
{
    replica_move_begin (self, part, MOVE_SEALED, target, now);
    replica_share (self, part);
    if (self->feeding) // Before the next owner changes anything
        replica_feed_gone (self, part);
}

//  Only one migration at a time: the role stays while a copy is being added.
void
storage_hand_over (storage_t *self, uint32_t partition, uint64_t epoch, node_id_t node)
{
    partition_t *part = replica_find (self, partition);
    if (!part || self->cluster.alone || part->role != ROLE_PRIMARY || part->epoch != epoch
        || part->primary.move.state != MIGRATION_NONE || !primary_find_copy (part, node))
        return;
    s_seal (self, part, node, self->cluster.now);
    self->replication->replicate_at = 0;
}

//  Durability 25: what this disk does not take the others have, and one of them can go on: at once if it has
//  failed, which is final. Copies whose disks take nothing are silent.
static bool
s_yields (const storage_t *self, const partition_t *part, uint64_t now)
{
    uint64_t patience = self->logs.halt == HALT_FAILED ? 0 : REPLICA_FULL_DISK;
    if (self->logs.halt < HALT_FULL || part->primary.others_count == 0
        || part->primary.move.state != MIGRATION_NONE || now - self->replication->halted_at < patience
        || now - part->leading->move_at < patience || !replica_lease (self, now))
        return false;
    for (unsigned at = 0; at < part->primary.others_count; at++) {
        const copy_t *copy = &part->copies->others[at];
        if (!copy->up || !copy_is_streaming (copy) || now - copy->last_heard_at > REPLICA_IDLE * 3 / 2)
            return false;
    }
    return true;
}

void
replica_yield (storage_t *self, partition_t *part, uint64_t now)
{
    replica_move_over (self, part, &self->cluster.view->parts[part->id], now);
    part->copies->learner.id = 0;
    s_seal (self, part, part->copies->others[0].id, now);
    primary_set_state (&part->primary, PRIMARY_YIELDING);
    replica_move (self, part, MOVE_HANDOVER, now);
    self->replication->replicate_at = 0;
}

//  A sealed primary requests the handover once everything is committed and the target has it (replication 9,
//  rule 5).
bool
replica_handover_tick (storage_t *self, partition_t *part, uint64_t now)
{
    if (s_yields (self, part, now))
        replica_yield (self, part, now);
    if (part->primary.move.state != MOVE_SEALED && part->primary.move.state != MOVE_HANDOVER)
        return false;
    if (part->primary.state == PRIMARY_YIELDING) {
        replica_request (self, part, PEER_RECONF, self->cluster.self, now);
        return true;
    }
    const copy_t *copy = primary_find_copy (part, part->primary.move.target);
    bool ready = HOLDS (seal, part->commit == part->sequence && copy_is_streaming (copy)
                                  && copy->ack == part->sequence);
    if (part->primary.move.state == MOVE_SEALED && ready)
        replica_move (self, part, MOVE_HANDOVER, now);
    if (part->primary.move.state == MOVE_HANDOVER)
        replica_request (self, part, PEER_HANDOVER, part->primary.move.target, now);
    else if (now - part->leading->move_at > REPLICA_SEALED) { // Not requested yet: can be undone
        replica_move (self, part, MOVE_ABORTED, now);
        replica_move (self, part, MIGRATION_NONE, now);
        replica_share (self, part);
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Sending snapshots

//  The partition that sends first changes each time.
void
storage_stream (storage_t *self, uint64_t now)
{
    self->cluster.now = now;
    uint32_t first = self->replication->stream_first++ % self->local_partitions;
    for (uint32_t step = 0; step < self->local_partitions; step++) {
        partition_t *part = &self->partitions[(first + step) % self->local_partitions];
        if (part->primary.move.state == MOVE_SNAPSHOT)
            replica_snapshot_send (self, part, now);
    }
}

size_t
storage_moves (storage_t *self, migration_info_t *moves, size_t room)
{
    size_t count = 0;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const migration_info_t *move = &self->partitions[local].primary.move;
        if (move->state == MIGRATION_NONE)
            continue;
        if (count < room)
            moves[count] = *move;
        count++;
    }
    return count;
}
