//  partition: the state of one replica of a partition, as far as the layers of a storage actor share it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PARTITION_H_INCLUDED
#define PARTITION_H_INCLUDED

#include <assert.h>

#include "base/fault_rules.h"
#include "cluster/view/jumps.h"
#include "cluster/migration/migration.h"
#include "data/locks/lock.h"
#include "dedup.h"
#include "lock_index.h"
#include "oplog.h"
#include "pending_replies.h"
#include "read_guard.h"
#include "replica_state.h"

typedef struct {
    uint64_t entries, bytes;
} room_t;

typedef enum {
    PRIMARY_INACTIVE,  // No view has made this replica the primary, or its promotion is not complete
    PRIMARY_UNLOGGED,  // No disk and no other replica needs its writes, so they bypass the log
    PRIMARY_STREAMING, // Writes go to the log
    PRIMARY_YIELDING   // Its disk or its data is bad, so it is sealed until another replica takes over
} primary_state_t;

//  What all layers may know about a primary.
typedef struct {
    uint8_t state; // primary_state_t; see primary_set_state
    bool awaits_jump; // It is sealed until the view records where its log continues (log_jump.h)
    uint8_t others_count; // The number of its backups
    const struct snapshot_reader *snapshot; // Reads the snapshot for the learner; NULL if none is being added
    migration_info_t move; // The migration to the learner, or the handover of this role; see replica_move
    uint64_t since;        // When it became the primary; another member recorded the earlier accesses
} replica_primary_t;

//  What all layers may know about a backup or a learner.
typedef struct {
    uint64_t matched;       // The log equals the primary's up to here; the rest is from an earlier tenure
    uint64_t commit;        // The primary's commit index, which may be ahead of this log
    uint64_t tenure;        // In which it last synchronized with the primary
    uint64_t tenure_start;  // The log belongs to that tenure only once it matches up to here
    uint64_t heard_at;      // When it last received a message from the primary
    bool by_number;         // Learner: it remembers removed entries by the numbers of their maps
} replica_follower_t;

typedef enum {
    DISK_APPENDING,    // New log entries go to the journal
    DISK_RESET_DUE,    // The journal must first be told to discard what it has of the replica
    DISK_CHECKPOINTING // A snapshot of the replica is being written as well
} replica_disk_state_t;

typedef struct partition {
    read_guard_t *shared; // Guard for local readers, in storage_t.words
    uint32_t id;
    uint8_t role; // role_t; only s_set_role in replica_view.c changes it
    bool dirty;   // Listed in logs_t.dirty
    bool standby; // Primary: its standby is electable. Otherwise: this is that standby
    uint8_t disk_state; // replica_disk_state_t; see replica_set_disk_state
    replica_condition_t state;
    uint64_t sequence; // Last log entry; also the version of what it wrote
    uint64_t hard_limit; // A primary accepts no write beyond this position (replica.h); 0 without a view
    uint64_t commit;
    uint64_t removed;       // Last log entry that removed something
    uint64_t last_before_start; // Last log entry that was written before this process started
    uint64_t reads, writes; // Records with a key of this partition
    uint64_t epoch, tenure, tenure_start;
    node_id_t primary_id;
    oplog_t log;
    dedup_t sessions;
    lock_index_t locked_keys;
    locks_t locks;
    waits_t waits;
    struct log_tail *tail; // log_tail.h; NULL unless a backup is being made
    replica_primary_t primary;
    replica_follower_t follower;
    part_jump_t jumps[JUMPS_MAX];      // The last jumps of the log; the newest comes first
    uint64_t keep_until; // Outside the in-sync set: it is dropped after this time if others have all replicas
    //  Each layer defines its own state, so a new field there concerns no other layer. These pointers are
    //  never NULL, because the states share one allocation with the partition.
    struct partition_capture *capture;           // storage/feeds
    struct partition_transactions *transactions; // storage/commit
    struct partition_memory *memory;
    struct partition_queues *queues;             // storage/queues
    struct replica_copies *copies;               // storage/commit and storage/replication
    struct replica_journal *journal;             // storage/commit and storage/replication
    struct replica_leading *leading;             // storage/replication
    struct replica_following *following;         // storage/replication
    struct replica_recovery *recovery;           // storage/replication
} partition_t;

//  The deadline of an entry with `left` milliseconds to live at `now`; 0: none. What was read from the disk
//  may be from before the machine's start: then `now` is negative, and entries that are over get the earliest
//  deadline.
static inline uint64_t
replica_deadline (uint64_t now, uint64_t left)
{
    int64_t at = (int64_t) (now + left);
    return left == 0 ? 0 : at > 0 ? (uint64_t) at : 1;
}

static inline bool
replica_is (const partition_t *part, replica_state_t state)
{
    return part->state.data == state || part->state.trust == state;
}

//  True if this is the primary, or a backup that has the data.
static inline bool
replica_is_in_sync (const partition_t *part)
{
    return part->role == ROLE_PRIMARY || (part->role == ROLE_BACKUP && !replica_is (part, REPLICA_MISSING));
}

//  The only function that changes a primary's state. A primary with backups must log its writes.
static inline void
primary_set_state (replica_primary_t *self, primary_state_t next)
{
    assert (next != PRIMARY_YIELDING || self->state == PRIMARY_STREAMING);
    assert (next >= PRIMARY_STREAMING || self->others_count == 0);
    self->state = (uint8_t) next;
}

static inline bool
primary_logs_writes (const replica_primary_t *self)
{
    return self->state >= PRIMARY_STREAMING;
}

//  The role is being handed over, or the log is about to jump: no request is executed.
static inline bool
primary_is_sealed (const replica_primary_t *self)
{
    return ((self->move.state == MOVE_SEALED || self->move.state == MOVE_HANDOVER) && !LEFT_OUT (seal))
           || (self->awaits_jump && !LEFT_OUT (jump_sealed));
}

//  True while chunks of a snapshot or checkpoint are being read or are in flight.
static inline bool
replica_snapshot_running (const partition_t *part)
{
    return part->disk_state == DISK_CHECKPOINTING
           || (part->primary.snapshot && part->primary.move.state <= MOVE_SNAPSHOT);
}

#endif
