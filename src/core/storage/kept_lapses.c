//  kept_lapses: removes the kept entries whose owners have stopped renewing them (ADR 108).
//  SPDX-License-Identifier: MPL-2.0
#include "base/fault_rules.h"
#include "data/locks/keep_record.h"
#include "storage/commit/replica_lock.h"
#include "storage/commit/replicated_log.h"
#include "storage/requests/lapse_log.h"
#include "housekeeping_impl.h"

#define S_TICK_MS 200    // An outage that is shorter than this may go unnoticed
#define S_PAUSE_MS 400   // With this long between ticks, the thread has stalled, and renewals may be waiting
#define S_OUTAGE_MS 3000 // After a longer stall, owners may have gone to look for other members
#define S_RETRY_MS 50
#define S_STEPS_PER_TICK 512

//  Removes the entry with an ordinary UNKEEP, which waits for transactions and replicas as a client's does.
//  If that is not possible now, the record stays.
static void
s_remove_entry (storage_t *storage, const lock_t *record, uint64_t now)
{
    buf_t name = BUF_INIT; // The request outlives the record
    buf_add (&name, record->name, (size_t) record->map_size + record->key_size);
    if (!name.failed) {
        const request_t request = { .id = 1,
                                    .op = OP_UNKEEP,
                                    .map = bytes_of (name.data + 1, record->map_size - 1u),
                                    .key = bytes_after (buf_bytes (&name), record->map_size),
                                    .has_key = true,
                                    .value = value_int ((int64_t) record->token) };
        storage_execute_own (storage, &request, &(options_t) { .given = 0 }, now);
    }
    buf_clear (&name);
}

static void
s_lapse (storage_t *storage, partition_t *part, lock_t *record, uint64_t now)
{
    const entry_t *entry = map_find_entry (storage, part, bytes_after (lock_map (record), 1),
                                           lock_key (record));
    const lock_change_t change = {
        .kind = LOCK_FREED, .map = lock_map (record), .key = lock_key (record), .token = record->token
    };
    uint32_t count = part->locks.lapses.count;
    if (entry && entry_version (entry) == record->seq)
        s_remove_entry (storage, record, now);
    else {
        lapse_log_add_record (storage, part, record, entry ? LAPSE_OVERWRITTEN : LAPSE_DELETED, now);
        (void) replica_lock_log (storage, part, &change, now);
    }
    if (part->locks.lapses.count == count)
        keep_record_extend (&part->locks, record, now + S_RETRY_MS);
}

//  Returns when the next record is due.
static uint64_t
s_sweep (storage_t *storage, partition_t *part, unsigned *steps, uint64_t now)
{
    locks_t *locks = &part->locks;
    uint64_t before = part->sequence, due = LEFT_OUT (keep_lapses) ? now - 1000 : now;
    lock_t *record;
    for (; (record = keep_record_next (locks)) && record->lease.at <= due && *steps; --*steps) {
        uint64_t at = LEFT_OUT (keep_grace) ? now : keep_record_lapses_at (locks, record);
        if (record->seq > replica_visible (storage, part)) // The owner is still waiting for its token
            at = now + record->ttl;
        if (at > now)
            keep_record_extend (locks, record, at);
        else
            s_lapse (storage, part, record, now);
    }
    if (part->sequence != before)
        replica_advance (storage, part, now);
    record = keep_record_next (locks);
    return record ? record->lease.at : UINT64_MAX;
}

//  Makes up for the time in which owners could not renew, because the thread did not run or the member had no
//  lease. `last` is the time of the previous tick. Returns true if they can renew now.
static bool
s_account_for_stalls (storage_t *storage, partition_t *part, uint64_t last, uint64_t now)
{
    locks_t *locks = &part->locks;
    bool serves = replica_serves (storage, part) && !storage->cluster.restoring;
    if (!locks->stalled_since && (!serves || now >= last + S_PAUSE_MS))
        locks->stalled_since = last;
    if (!serves)
        return false;
    uint64_t stall = locks->stalled_since ? now - locks->stalled_since : 0;
    if (stall > S_OUTAGE_MS || locks->served_since == 0 || locks->served_since < part->primary.since)
        locks->served_since = now;
    else if (stall) // It began up to one tick after `stalled_since`, which the grace period covers.
        keep_record_add_stall (locks, stall - sooner (stall, S_TICK_MS), now);
    locks->stalled_since = 0;
    return true;
}

uint64_t
kept_lapses_tick (storage_t *storage, uint64_t now)
{
    uint64_t last = storage->housekeeping->lapses_at, next = UINT64_MAX;
    unsigned steps = S_STEPS_PER_TICK;
    storage->cluster.now = now;
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        partition_t *part = &storage->partitions[local];
        if (part->locks.lapses.count == 0)
            continue;
        next = sooner (next, now + S_TICK_MS);
        if (s_account_for_stalls (storage, part, last ? last : now, now))
            next = sooner (next, s_sweep (storage, part, &steps, now));
    }
    storage->housekeeping->lapses_at = next == UINT64_MAX ? 0 : now;
    return next == UINT64_MAX ? next : next > now ? next - now : 1;
}
