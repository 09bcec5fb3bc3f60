//  replica: shared by primaries, backups and learners; see replica.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replica.h"

#include "transactions/intents.h"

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

void
replica_request (storage_t *self, partition_t *part, peer_type_t what, node_id_t node, uint64_t now)
{
    if (part->primary.requested_at && now - part->primary.requested_at < self->config.resend)
        return;
    part->primary.requested_at = now;
    replica_send_request (self, part, what, node);
}

void
replica_move (storage_t *self, partition_t *part, migration_state_t state, uint64_t now)
{
    migration_set (&part->primary.move, state);
    part->primary.move_at = now;
    if (state != MIGRATION_NONE)
        self->cluster.port.moved (self->cluster.port.arg, &part->primary.move);
}
