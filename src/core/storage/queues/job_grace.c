//  job_grace: see job_grace.h.
//  SPDX-License-Identifier: MPL-2.0
#include "job_grace.h"

#include "storage/companions/job_lease.h"
#include "storage/commit/replicated_log.h"
#include "queues_impl.h"

//  When a paused process resumes, the beacon may renew the member's lease before this actor sees that it had
//  ended. Ticks are frequent while entries can expire, so one that comes after that end reveals the pause.
static bool
s_was_paused (storage_t *storage, uint64_t now)
{
    uint64_t end = storage->queues->seen_lease_end;
    storage->queues->seen_lease_end = storage->pool.expiring && !storage->cluster.alone
                                          ? lease_end (storage->lease)
                                          : 0;
    return end && now >= end;
}

//  A disk that is merely full still accepts ACKs.
void
job_grace_tick (storage_t *storage, uint64_t now)
{
    if (!storage->cluster.view)
        return;
    if (!s_was_paused (storage, now) && replica_lease (storage, now) && storage->logs.halt <= HALT_FULL)
        return;
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        partition_t *part = &storage->partitions[local];
        part->queues->outage_at = now;
        part->queues->outage_sequence = part->sequence;
    }
}

static bool
s_is_recent (uint64_t at, uint64_t now)
{
    return at && now < at + JOB_GRACE_MS;
}

//  A partition below min_sync keeps rejecting ACKs after a failover, until enough replicas are in sync again.
static bool
s_lacked_replicas (const storage_t *storage, partition_t *part, const store_t *companion, uint64_t now)
{
    const view_t *view = storage->cluster.view;
    unsigned needed = view ? view_min_sync (view, companion_owner (map_name (companion->map))) : 1;
    if (part->primary.others_count + 1u < needed)
        part->queues->below_min_sync_at = now;
    return needed > 1 && s_is_recent (part->queues->below_min_sync_at, now);
}

//  A lease that was granted or extended after the outage has a later version, and ends on time.
bool
job_grace_holds (storage_t *storage, const store_t *companion, const entry_t *entry, uint64_t now)
{
    partition_t *part = &storage->partitions[companion->partition];
    const struct partition_queues *state = part->queues;
    bytes_t key = entry_key (entry);
    uint64_t version = entry_version (entry);
    if (part->role != ROLE_PRIMARY || (key.size != LEASE_KEY_SIZE && !lease_is_placeholder_key (key)))
        return false;
    return s_lacked_replicas (storage, part, companion, now)
           || (version <= part->tenure_start && s_is_recent (part->primary.since, now))
           || (version <= state->outage_sequence && s_is_recent (state->outage_at, now));
}
