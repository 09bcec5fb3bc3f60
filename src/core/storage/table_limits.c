//  table_limits: see housekeeping_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/limits/metadata_memory.h"
#include "storage/limits/storage_limits.h"
#include "storage/queues/queue_tracker.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"
#include "housekeeping_impl.h"

#define S_INTERVAL_MS 1000
#define S_WAITING "waiting requests in one storage actor; use fewer blocked clients, or add members"

static void
s_check (storage_t *storage, uint64_t used, uint64_t limit, const char *what, uint64_t now)
{
    storage->housekeeping->table_limits.is_near |= used > limit / 2;
    alarms_check_limit (&storage->alarms, used, limit, what, now);
}

void
table_limits_review (storage_t *storage, uint64_t now)
{
    if (now < storage->housekeeping->table_limits.due_at)
        return;
    storage->housekeeping->table_limits = (table_limits_t) { .due_at = now + S_INTERVAL_MS };
    s_check (storage, replication_lock_backlog (storage), REPLICA_LOCK_BACKLOG_MAX,
             "bytes of lock changes in one migration; reduce the load until it ends", now);
    for (wait_kind_t kind = 0; kind < WAIT_KINDS; kind++) {
        s_check (storage, storage->waiting[kind], PARKED_MAX, S_WAITING, now);
        s_check (storage, parking_bytes (storage, kind), PARKED_BYTES_MAX, "bytes of " S_WAITING, now);
    }
    metadata_check_limit (storage, limits_bytes_left (storage), now);
}

void
table_limits_report (const storage_t *storage, stats_t *stats)
{
    stats->learner_lock_bytes = replication_lock_backlog (storage);
    stats->tracked_queues = queue_tracker_count (storage);
    stats->missing_keys = (uint64_t) storage->missing_keys.count + storage->loads.count;
}
