//  replica_lock: changes locks through the log.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_LOCK_H_INCLUDED
#define REPLICA_LOCK_H_INCLUDED

#include "storage/requests/call.h"

//  Writes the reply to a LOCK that was granted.
void
lock_reply (buf_t *out, uint64_t id, uint64_t token, uint64_t lease);
//  Applies a lock change of entry `seq`, including its effect on a session; runs on every copy. False: out of
//  memory; retry later.
bool
replica_lock_change (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t seq,
                     uint64_t now);
//  For the primary only, like the following: makes a lock change in its own log entry. False: not possible
//  now.
bool
replica_lock_log (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t now);
//  Call it before a held lock is freed. If an entry has the lock's name, the token becomes that entry's
//  floor, so that earlier holders stay fenced out after the lock itself is forgotten.
void
replica_lock_keep_token (storage_t *self, partition_t *part, const lock_t *lock, uint64_t now);
//  Ends an expired lease. False: not possible now.
bool
replica_lock_expire (storage_t *self, partition_t *part, lock_t *lock, uint64_t now);
//  Frees all held locks of a map; waiters are served next. False: not possible now, some are left.
bool
replica_lock_free_map (storage_t *self, partition_t *part, bytes_t map, uint64_t now);
//  The partition's next fencing token; 0 if tokens are exhausted.
uint64_t
replica_lock_token (const storage_t *self, const partition_t *part, uint64_t now);
//  Grants a free lock to the first waiter, and removes waiters whose time is over. False: not possible now,
//  retried later. The lock may be freed by this call.
bool
replica_lock_serve (storage_t *self, partition_t *part, lock_t *lock, uint64_t now);
//  Updates the storage's next timer from the partition's deadlines.
void
replica_lock_wake (storage_t *self, const partition_t *part);
//  Processes expired leases and waits. Returns the milliseconds until the next one; UINT64_MAX: none.
uint64_t
replica_lock_tick (storage_t *self, uint64_t now);

//  Repeats the reply of log entry `seq` if it was not recorded for lack of memory.
void
lock_replay (op_context_t *call, uint64_t seq);

//  Makes the next replica_lock_tick look at the timers of all partitions.
void
replica_lock_check_timers (storage_t *self);

void
replica_lock_close (storage_t *self);

#endif
