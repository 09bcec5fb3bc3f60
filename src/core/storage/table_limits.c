//  table_limits: see table_limits.h.
//  SPDX-License-Identifier: MPL-2.0
#include "table_limits.h"

#include "queues/queue_tracker.h"
#include "replication/replica.h"
#include "state/storage_state.h"
#include "limits/storage_limits.h"

#define S_INTERVAL_MS 1000
#define S_WAITING "waiting requests in one storage actor; use fewer blocked clients, or add members"
#define S_NAMES "locks and fenced keys in one partition; run `zgrid upgrade finish`"

static void
s_check (storage_t *storage, uint64_t used, uint64_t limit, const char *what, uint64_t now)
{
    storage->table_limits.is_near |= used > limit / 2;
    alarms_check_limit (&storage->alarms, used, limit, what, now);
}

static void
s_check_waiters (storage_t *storage, const lock_waiters_t *envelopes, size_t bytes, uint64_t now)
{
    s_check (storage, envelopes->count, LOCK_WAITERS_ALL_MAX, S_WAITING, now);
    s_check (storage, envelopes->bytes, LOCK_WAITERS_BYTES_MAX, "bytes of " S_WAITING, now);
    s_check (storage, bytes, WAITER_BYTES_MAX, "bytes of " S_WAITING, now);
}

static uint64_t
s_learner_lock_bytes (const storage_t *storage)
{
    uint64_t largest = 0;
    for (uint32_t local = 0; storage->cluster.learning && local < storage->local_partitions; local++) {
        uint64_t bytes = replica_lock_backlog (&storage->partitions[local]);
        largest = bytes > largest ? bytes : largest;
    }
    return largest;
}

void
table_limits_review (storage_t *storage, uint64_t now)
{
    if (now < storage->table_limits.due_at)
        return;
    storage->table_limits = (table_limits_t) { .due_at = now + S_INTERVAL_MS };
    s_check (storage, s_learner_lock_bytes (storage), REPLICA_LOCK_BACKLOG_MAX,
             "bytes of lock changes in one migration; reduce the load until it ends", now);
    s_check_waiters (storage, &storage->cluster.parked, 0, now);
    s_check_waiters (storage, &storage->waiters.envelopes, storage->waiters.bytes, now);
    s_check_waiters (storage, &storage->intent_waiters.envelopes, storage->intent_waiters.bytes, now);
    s_check (storage, storage->tickets.bytes, WAITER_BYTES_MAX, "bytes of " S_WAITING, now);
    metadata_check_limit (storage, limits_bytes_left (storage), now);
    if (storage_level (storage) >= FEATURE_MANY_FENCES)
        return;
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        const partition_t *part = &storage->partitions[local];
        if (part->role != ROLE_PRIMARY)
            continue;
        s_check (storage, part->locks.names.count, LOCKS_LEVEL_4_NAMES, S_NAMES, now);
        s_check (storage, part->locks.bytes, LOCKS_LEVEL_4_BYTES, "bytes of " S_NAMES, now);
    }
}

void
table_limits_report (const storage_t *storage, stats_t *stats)
{
    stats->learner_lock_bytes = s_learner_lock_bytes (storage);
    stats->tracked_queues = storage->queues ? storage->queues->by_name.count : 0;
    stats->missing_keys = (uint64_t) storage->missing_keys.count + storage->loads.count;
    stats->waiter_bytes = storage->cluster.parked.bytes + storage->waiters.envelopes.bytes
                          + storage->waiters.bytes + storage->intent_waiters.envelopes.bytes
                          + storage->intent_waiters.bytes + storage->tickets.bytes;
}
