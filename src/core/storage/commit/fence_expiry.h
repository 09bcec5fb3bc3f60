//  fence_expiry: a primary discards a fence an hour after it has found the fence's entry missing. The start
//  and the progress of that hour are in the log, so they survive restarts, failovers and migrations
//  (replication 10).
//  SPDX-License-Identifier: MPL-2.0
#ifndef FENCE_EXPIRY_H_INCLUDED
#define FENCE_EXPIRY_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

//  Returns the change that sets a fence and cancels its expiry. Without a token, it only records the clock.
lock_change_t
fence_change (const partition_t *part, bytes_t map, bytes_t key, uint64_t token, uint64_t now);

//  Handles the timer of a fence. Returns true if the caller must log `change`.
bool
fence_expiry_check (partition_t *part, lock_t *lock, bool has_entry, uint64_t now, lock_change_t *change);

//  Cancels the expiry of a fence whose entry was created again, perhaps by a request without a token.
void
fence_expiry_cancel (storage_t *storage, partition_t *part, bytes_t map, bytes_t key, uint64_t now);

//  Returns when the lock table's clock and allowance must next be logged, or UINT64_MAX.
uint64_t
fence_clock_due (const storage_t *storage, const partition_t *part);

#endif
