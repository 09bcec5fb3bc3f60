//  loaded_deadlines: keeps a replica from staying in sync with deadlines that only it has computed
//  (replication 14).
//
//  A restarted member subtracts its downtime from the TTLs on its disk, and measures that downtime with wall
//  clocks. If they were stepped meanwhile, all its deadlines are off by the step. It also starts the leases
//  of locks again. So a replica that has loaded a deadline or a lease defers to one that has kept running,
//  and returns through a resync, which compares every TTL.
//
//  If all replicas have restarted, none has better knowledge. A step shifts all deadlines alike, so they
//  compare only their longest TTLs. The later deadlines win, because they expire nothing early.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOADED_DEADLINES_H_INCLUDED
#define LOADED_DEADLINES_H_INCLUDED

#include "replica.h"

//  Call once a returning member has loaded the replica. It reads every entry that has a deadline.
void
loaded_deadlines_scan (storage_t *self, partition_t *part);

//  Adds the longest TTL to the description of an unchecked replica's log.
void
loaded_deadlines_describe (const storage_t *self, const partition_t *part, log_end_msg_t *own);

//  True if both replicas have restarted, and nothing shows that they have computed different deadlines.
bool
loaded_deadlines_agree (const log_end_msg_t *own, const log_end_msg_t *other);

//  True if a candidate must leave the role of primary to the other replica, provided that its log allows it.
bool
loaded_deadlines_defer (const partition_t *part, const log_end_msg_t *own, const log_end_msg_t *other);

//  True if a backup must leave the in-sync set instead of following its primary.
bool
loaded_deadlines_need_resync (const partition_t *part);

#endif
