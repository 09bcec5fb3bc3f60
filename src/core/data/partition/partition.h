//  partition: the state of one replica of a partition.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PARTITION_H_INCLUDED
#define PARTITION_H_INCLUDED

#include <assert.h>

#include "base/fault_rules.h"
#include "base/stall_timer.h"
#include "cluster/view/jumps.h"
#include "cluster/migration/migration.h"
#include "cluster/membership/peer.h"
#include "data/locks/lock.h"
#include "dedup.h"
#include "follower_state.h"
#include "lock_index.h"
#include "oplog.h"
#include "pending_replies.h"
#include "read_guard.h"
#include "replica_state.h"

//  A follower (a backup or the learner), as its primary sees it in one epoch.
typedef struct {
    node_id_t id;           // 0: none
    uint32_t actor;         // The storage actor of that member that has the partition
    follower_state_t state; // After the start of the epoch, only copy_handle changes it
    bool up;                // The view does not list its member as SUSPECT
    bool keeps;             // The view says that its member has a data directory
    bool has_gap;           // Its last acknowledgement reported lost data, which has not been resent yet
    uint64_t ack;           // The last entry that it has acknowledged
    uint64_t sent;          // The last entry sent
    uint64_t part, part_sent; // For large entries: bytes acknowledged of ack + 1, and sent of sent + 1
    uint64_t part_held;       // The bytes of ack + 1 that it reported last; less than `part` if it lost some
    uint64_t commit_sent, commit_has; // The commit index sent to it, and the one that it has applied
    uint64_t progress_at;             // When `ack` last grew, or nothing was outstanding
    uint64_t last_heard_at, sent_at, resent_at;
    stall_timer_t stall; // How long it has answered without making progress (commit_waits.c)
    log_end_msg_t end;   // Where its log ends, from FOLLOWER_COMPARED on
} copy_t;

static inline void
copy_handle (copy_t *self, follower_event_t event)
{
    self->state = follower_state_after (self->state, event);
}

static inline bool
copy_is_streaming (const copy_t *self)
{
    return follower_state_is_streaming (self->state);
}

typedef struct {
    uint64_t entries, bytes;
} room_t;

typedef struct sender sender_t;
typedef struct receiver receiver_t;

typedef enum {
    PRIMARY_INACTIVE,  // No view has made this replica the primary, or its promotion is not complete
    PRIMARY_UNLOGGED,  // No disk and no other replica needs its writes, so they bypass the log
    PRIMARY_STREAMING, // Writes go to the log
    PRIMARY_YIELDING   // Its disk or its data is bad, so it is sealed until another replica takes over
} primary_state_t;

//  Where a barrier (barrier.h) cuts the log.
typedef struct {
    uint64_t id; // Of the barrier; 0 if the position is not valid
    uint64_t tenure, position;
    bool holds; // In this tenure, nothing beyond the position may be committed for now
} barrier_position_t;

//  What a primary needs to replicate its log and to migrate the partition.
typedef struct {
    uint8_t state; // primary_state_t; see primary_set_state
    bool counted;  // Its entries count against the limits (storage_limits.c)
    bool awaits_jump; // It is sealed until the view records where its log continues (log_jump.h)
    bool misses_replica; // There are too few replicas, so more of the log is kept for one that returns
    uint8_t others_count;
    copy_t others[VIEW_REPS_MAX]; // The backups
    copy_t learner;
    sender_t *sender;      // Sends the snapshot to the learner; NULL until there is a lease and enough memory
    const struct snapshot_reader *snapshot; // Belongs to the sender, and is valid only with one
    migration_info_t move; // The migration to the learner, or the handover of this role; see replica_move
    uint64_t snapshot_after; // No snapshot begins before this time, because the learner is not ready
    uint64_t move_at;      // When its state last changed
    uint64_t confirmed_message; // The last of `late_messages` for which it has appended a log entry
    uint64_t requested_at; // When it last sent a request to the coordinator
    uint64_t since;        // When it became the primary; another member recorded the earlier accesses
    uint64_t outage_at, outage_sequence, below_min_sync_at; // When it last rejected ACKs (job_grace.c)
    uint64_t drain_until;  // A DESTROY waits for intents: no new one is prepared before this time
    uint64_t reported, maybe_reported; // The previous primary published changes this far: certainly, possibly
    barrier_position_t barrier;
    bool is_shrinking;  // Another member has asked it to evict (replica_room.h)
    room_t shrink_to; // The number and memory of its entries at which that ends
} replica_primary_t;

//  What a backup or a learner needs to follow the primary's log.
typedef struct {
    uint64_t matched;       // The log equals the primary's up to here; the rest is from an earlier tenure
    uint64_t commit;        // The primary's commit index, which may be ahead of this log
    uint64_t epoch, tenure; // In which it last synchronized with the primary
    uint64_t tenure_start;  // The log belongs to that tenure only once it matches up to here
    uint64_t heard_at;      // When it last received a message from the primary
    uint64_t acked_at;      // When it last sent an acknowledgement
    bool ack_due;           // More of its log is on disk than the primary knows
    bool has_gap;           // The primary's last message began beyond the data received so far
    bool by_number;         // Learner: it remembers removed entries by the numbers of their maps
    receiver_t *receiver;   // Learner: receives the snapshot
    buf_t partial;          // A large entry that is arriving in parts
    uint64_t partial_seq, partial_size;
    uint64_t partial_at; // When its first part arrived
    uint64_t no_room_since; // Learner: since when it has waited for evictions; 0: it does not
    uint64_t digest_at;     // Backup: the log entry after which it owes a digest (verifier.h); 0: none
} replica_follower_t;

typedef enum {
    DISK_APPENDING,    // New log entries go to the journal
    DISK_RESET_DUE,    // The journal must first be told to discard what it has of the replica
    DISK_CHECKPOINTING // A snapshot of the replica is being written as well
} replica_disk_state_t;

//  What the journal has of the replica, in any role.
typedef struct {
    uint64_t written, synced;           // The last log entry given to the journal, and the last one on disk
    uint64_t commit, tenure; // The commit index and tenure last given to the journal
    uint64_t sync_first, sync_last;     // The sync points that may not be on disk (replica_intents.c)
    uint64_t last_before_start; // The last log entry that was written before this process started
    bool stored;                        // The disk has something of this replica
    bool unjoined;    // The disk has a learner's chunks, but no record that the learner joined
    bool blocks_trim; // The disk needs space, but no snapshot of the replica can be written
    uint8_t state;    // replica_disk_state_t; changed only by s_set_state in replica_journal.c
    uint8_t reset;    // journal_begins_t: how the replica starts again after DISK_RESET_DUE
} replica_journal_t;

typedef struct partition {
    read_guard_t *shared; // Guard for local readers, in storage_t.words
    uint32_t id;
    uint8_t role; // role_t; only s_set_role in replica_view.c changes it
    bool dirty;   // Listed in logs_t.dirty
    bool standby; // Primary: its standby is electable. Otherwise: this is that standby
    replica_condition_t state;
    uint64_t sequence; // Last log entry; also the version of what it wrote
    uint64_t hard_limit; // A primary accepts no write beyond this position (replica.h); 0 without a view
    uint64_t commit;
    uint64_t removed;       // Last log entry that removed something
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
    replica_journal_t journal;
    struct replica_recovery *recovery; // Private to storage/replication
    part_jump_t jumps[JUMPS_MAX];      // The last jumps of the log; the newest comes first
    uint64_t keep_until; // Outside the in-sync set: it is dropped after this time if others have all replicas
    stall_timer_t commit_stall; // For how long the oldest uncommitted entry has waited
    room_t evictable; // As of the last footprint_measure
    room_t kept;      // The kept entries in maps that evict, which `evictable` leaves out
    bool is_planned;     // It was in sync when the current reduction was planned (reduction.h)
    room_t planned_from; // Its `evictable` at that time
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

//  True if a backup has accepted NEW_EPOCH from the primary of the present epoch.
static inline bool
replica_follows_epoch (const partition_t *part)
{
    return part->follower.epoch == part->epoch;
}

//  True if this is the primary, or a backup that has the data.
static inline bool
replica_is_in_sync (const partition_t *part)
{
    return part->role == ROLE_PRIMARY || (part->role == ROLE_BACKUP && !replica_is (part, REPLICA_MISSING));
}

//  The tenure in which the replica's log last grew, or 0 if that is unknown.
static inline uint64_t
replica_log_tenure (const partition_t *part, bool on_disk)
{
    if (on_disk)
        return part->journal.tenure;
    return part->tenure > part->follower.tenure ? part->tenure : part->follower.tenure;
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

//  The snapshot has begun, and the learner receives the log.
static inline bool
primary_feeds_learner (const replica_primary_t *self)
{
    return self->move.state >= MOVE_SNAPSHOT && self->move.state <= MOVE_JOINT;
}

//  The backup or the learner on that member; NULL if there is none.
static inline copy_t *
primary_find_copy (replica_primary_t *self, node_id_t id)
{
    for (unsigned at = 0; at < self->others_count; at++)
        if (self->others[at].id == id)
            return &self->others[at];
    return id && self->learner.id == id ? &self->learner : NULL;
}

//  True while chunks of a snapshot or checkpoint are being read or are in flight.
static inline bool
replica_snapshot_running (const partition_t *part)
{
    return part->journal.state == DISK_CHECKPOINTING
           || (part->primary.sender && part->primary.move.state <= MOVE_SNAPSHOT);
}

#endif
