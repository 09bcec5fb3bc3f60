//  replicated_log: all that operations, queues and limits know about replication. They append to a
//  partition's log, and core/storage/replication sends it to the other replicas at the end of the turn.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICATED_LOG_H_INCLUDED
#define REPLICATED_LOG_H_INCLUDED

#include "storage/requests/call.h"

#define REPLICA_GATHER_MS 2    // Entries wait so long for the journal, if no reply waits for them,
#define REPLICA_GATHER_BYTES 32768 // or until a partition has this many bytes

//  ------------------------------------------------------------------------------------------------
//  What this member may do

//  True if the member is alone, or has a lease of the current generation at that time.
bool
replica_lease (const storage_t *self, uint64_t now);
//  The same for the shorter read lease.
bool
replica_read_lease (const storage_t *self, uint64_t now);
//  True if no other member can have replaced this primary, so that its reads need no confirmation.
bool
replica_reads_locally (const storage_t *self, const partition_t *part, uint64_t now);
//  True if it is the primary, not sealed, and has a lease. Only then may it change data.
bool
replica_serves (const storage_t *self, const partition_t *part);
//  True if the log has reached its limit.
bool
replica_full (const storage_t *self, const partition_t *part);

//  True if the primary has to wait for a higher epoch before it accepts another write.
static inline bool
log_range_is_exhausted (const partition_t *part)
{
    return part->sequence >= part->hard_limit && part->hard_limit && part->role == ROLE_PRIMARY
           && !LEFT_OUT (range_limit);
}

//  ------------------------------------------------------------------------------------------------
//  Appending and committing

//  Appends a log entry with one change that has no key, or with none. Returns false if memory runs out.
bool
replica_append (storage_t *self, partition_t *part, const change_t *change);
//  Starts or ends the history of a map with a log entry; an empty name ends all. False: out of memory.
bool
replica_log_watch (storage_t *self, partition_t *part, bytes_t map, bool starts, uint64_t now);
//  Schedules the partition for sending at the end of the turn.
void
replica_touch (storage_t *self, partition_t *part);
//  Commits entries that all in-sync copies have, and releases the replies that waited for them.
void
replica_advance (storage_t *self, partition_t *part, uint64_t now);
//  A partition whose last entry reaches the disk after all others of this storage; NULL: all are there.
partition_t *
replica_unsynced (storage_t *self);

//  ------------------------------------------------------------------------------------------------
//  Steps of transactions (replica_intents.c)

//  For an EXEC with the option `lazy` that has logged an entry: true if its reply need not wait for a sync.
[[nodiscard]] bool
replica_is_lazy_step (const struct op_context *call);
//  Passes the entries of the current message's lazy steps to the journal, which frees their replies.
void
replica_enqueue_lazy_steps (storage_t *self);

//  The rest is for DURABLE_LATER.

//  Call after an entry was appended to the partition's log.
void
replica_note_sync_point (partition_t *part);
//  Call before a record is executed. False: its reply would have to wait and cannot, and TRYAGAIN was sent.
bool
replica_admit_step (struct op_context *call);
//  Call after a record was executed, if logs_t.orders_steps is set. True: the reply must wait for
//  logs_t.step_batch.
bool
replica_order_step (struct op_context *call);

#endif
