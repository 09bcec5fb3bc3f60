//  replica: shared by primaries, backups and learners; see replica.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replica.h"

#include "data/partition/log_positions.h"
#include "storage/commit/intents.h"

#define S_REPEATS_MAX 256 // Repeated requests of a storage actor for each `resend` interval

//  This runs for every view. Only a serving replica indexes its intents, which takes long for a large commit.
void
replica_share (storage_t *self, partition_t *part)
{
    bool is_open = part->role == ROLE_PRIMARY && !primary_is_sealed (&part->primary);
    if (self->cluster.restoring || (self->cluster.waits && !is_open)) {
        read_guard_stop (part->shared);
        intents_forget (self, part);
        return;
    }
    intents_publish (self, part);
    if (self->cluster.waits)
        read_guard_serve (part->shared, self->cluster.generation, part->commit, part->removed);
    else
        read_guard_serve (part->shared, self->cluster.generation, SHARED_COMMIT_ALL, 0);
}

//  A restore stores entries with old versions, which a position from its beginning would make look quiet.
void
replica_share_position (const storage_t *self, const partition_t *part)
{
    bool follows = part->role == ROLE_BACKUP && replica_follows_epoch (part);
    if (!self->config.positions || self->cluster.restoring || !(follows || replica_serves (self, part)))
        return;
    uint64_t committed = follows               ? sooner (part->follower.commit, part->follower.matched)
                         : self->cluster.waits ? part->commit
                                               : part->sequence;
    log_positions_note (
        self->config.positions, part->id,
        (log_position_t) { part->epoch, LEFT_OUT (quiet_committed) ? part->sequence : committed });
}

//  After a full restart, every partition asks at once. Thousands of repeats would crowd out the heartbeats.
static uint64_t
s_request_interval (const storage_t *self, peer_type_t what)
{
    bool follows_restart = what == PEER_SEAL || what == PEER_JUMP || what == PEER_FORK;
    return self->config.resend * (1 + (follows_restart ? self->local_partitions / S_REPEATS_MAX : 0));
}

void
replica_request (storage_t *self, partition_t *part, peer_type_t what, node_id_t node, uint64_t now)
{
    if (part->leading->requested_at && now - part->leading->requested_at < s_request_interval (self, what))
        return;
    part->leading->requested_at = now;
    replica_send_request (self, part, what, node);
}

void
replica_move (storage_t *self, partition_t *part, migration_state_t state, uint64_t now)
{
    //  I5: a handover leaves nothing uncommitted. A yielding primary leaves the in-sync set instead.
    assert (state != MOVE_HANDOVER || part->primary.state == PRIMARY_YIELDING
            || part->commit == part->sequence);
    migration_set (&part->primary.move, state);
    part->leading->move_at = now;
    if (state != MIGRATION_NONE)
        self->cluster.port.moved (self->cluster.port.arg, &part->primary.move);
}
