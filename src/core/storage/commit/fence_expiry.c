//  fence_expiry: see fence_expiry.h.
//  SPDX-License-Identifier: MPL-2.0
#include "fence_expiry.h"

#include "base/fault_rules.h"
#include "storage/maps/storage_state.h"
#include "transactions_impl.h"

lock_change_t
fence_change (const partition_t *part, bytes_t map, bytes_t key, uint64_t token, uint64_t now)
{
    return (lock_change_t) { .kind = LOCK_FENCE,
                             .map = map,
                             .key = key,
                             .token = token,
                             .timed = true,
                             .number = locks_time (&part->locks, now),
                             .lease = part->locks.allowance };
}

bool
fence_expiry_check (partition_t *part, lock_t *lock, bool has_entry, uint64_t now, lock_change_t *change)
{
    uint64_t wait = 0;
    *change = (lock_change_t) { .kind = LOCK_FENCE, .map = lock_map (lock), .key = lock_key (lock) };
    if (!has_entry && lock->fence_idle) {
        wait = lock->fence_ends - sooner (lock->fence_ends, locks_time (&part->locks, now));
        if (!wait && part->primary.snapshot) // A learner would have to keep the removal in its bounded queue
            wait = LOCK_FLOOR_STEP;
    } else if (!lock->fence_ends && has_entry)
        wait = LOCK_FLOOR;
    else {
        *change = fence_change (part, lock_map (lock), lock_key (lock), lock->fence, now);
        change->over = !has_entry;
    }
    if (wait)
        locks_postpone (&part->locks, &lock->floor, now + wait);
    return wait == 0;
}

void
fence_expiry_cancel (storage_t *storage, partition_t *part, bytes_t map, bytes_t key, uint64_t now)
{
    lock_t *lock = locks_find (&part->locks, map, key);
    if (!lock || LEFT_OUT (fence_revived))
        return;
    lock->fence_idle = false;
    if (lock->fence_ends) { // The write's log entry is still open, so the next tick tells the replicas
        locks_postpone (&part->locks, &lock->floor, now);
        storage->transactions->locks_at = 0;
    }
}

uint64_t
fence_clock_due (const storage_t *storage, const partition_t *part)
{
    const locks_t *locks = &part->locks;
    if (!(locks->expiring || locks->must_log_allowance) || LEFT_OUT (fence_clock))
        return UINT64_MAX;
    if (locks->must_log_allowance && !storage->cluster.restoring)
        return 0;
    return locks->expiring ? locks->clock.at + LOCK_FLOOR_STEP : UINT64_MAX;
}
