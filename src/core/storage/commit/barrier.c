//  barrier: see barrier.h.
//  SPDX-License-Identifier: MPL-2.0
#include "barrier.h"

#include "replicated_log.h"
#include "transactions_impl.h"

bool
barrier_covers (const partition_t *part, uint64_t id)
{
    return part->role == ROLE_PRIMARY && part->transactions->barrier.id == id
           && part->transactions->barrier.tenure == part->tenure;
}

uint64_t
barrier_position (const partition_t *part)
{
    return part->transactions->barrier.position;
}

bool
barrier_is_holding (const partition_t *part)
{
    return part->transactions->barrier.holds;
}

void
barrier_note_early_reply (const storage_t *self, partition_t *part)
{
    if (self->logs.barrier.needs_release)
        part->transactions->barrier.id = 0;
}

static void
s_end_hold (storage_t *self, uint64_t now)
{
    if (!self->logs.barrier.until)
        return;
    self->logs.barrier.until = 0;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        self->partitions[local].transactions->barrier.holds = false;
        replica_advance (self, &self->partitions[local], now);
    }
}

static void
s_record_positions (storage_t *self, uint64_t id)
{
    self->logs.barrier = (barrier_t) { .id = id };
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        part->transactions->barrier = (barrier_position_t) { .id = part->role == ROLE_PRIMARY ? id : 0,
                                                             .tenure = part->tenure,
                                                             .position = part->sequence,
                                                             .holds = self->cluster.waits };
    }
}

void
barrier_hold (storage_t *self, uint64_t id, uint64_t now)
{
    if (self->logs.barrier.id == id)
        return;
    s_end_hold (self, now); // No write waits for two barriers in a row
    s_record_positions (self, id);
    if (self->cluster.waits) {
        self->logs.barrier.until = now + BARRIER_HOLD_MS;
        self->logs.barrier.needs_release = true;
    } else if (self->config.node_barrier)
        atomic_store (self->config.node_barrier, id);
}

void
barrier_release (storage_t *self, uint64_t id, uint64_t now)
{
    if (self->logs.barrier.id != id || !self->logs.barrier.needs_release)
        return;
    self->logs.barrier.needs_release = false;
    //  A hold that has timed out is still good if nothing was committed since. A member that has become a
    //  standalone node no longer tracks its commits.
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        if (part->commit > part->transactions->barrier.position || !self->cluster.waits)
            part->transactions->barrier.id = 0;
    }
    s_end_hold (self, now);
}

uint64_t
barrier_tick (storage_t *self, uint64_t now)
{
    if (now >= self->logs.barrier.until)
        s_end_hold (self, now);
    return self->logs.barrier.until ? self->logs.barrier.until - now : UINT64_MAX;
}

uint64_t
storage_node_barrier (const storage_t *self)
{
    return self->config.node_barrier && !self->cluster.waits ? atomic_load (self->config.node_barrier) : 0;
}

void
storage_follow_barrier (storage_t *self, uint64_t id)
{
    if (id && id != self->logs.barrier.id && !self->logs.barrier.until)
        s_record_positions (self, id);
}
