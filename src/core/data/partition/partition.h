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
    stall_timer_t stall; // How long it has answered without making progress (commit_stalls.c)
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
    bool stored;                        // The disk has something of this replica
    bool unjoined;    // The disk has a learner's chunks, but no record that the learner joined
    bool blocks_trim; // The disk needs space, but no snapshot of the replica can be written
    uint8_t state;    // replica_disk_state_t; changed only by s_set_state in replica_journal.c
    uint8_t reset;    // journal_begins_t: how the replica starts again after DISK_RESET_DUE
} replica_journal_t;

typedef struct {
    uint32_t map;      // Its number
    uint64_t position; // In its index
    uint64_t lock;     // The position in the lock table, which is read first
} contents_place_t;

//  The comparison of a leftover with its primary (contents_check.h).
typedef struct {
    uint64_t number, sent_at;     // Of the current batch; 0: the check has not started
    contents_place_t place, next; // Where that batch begins and ends
    unsigned unanswered;          // How often that batch has been repeated
    node_id_t backup;             // The in-sync replica that is asked instead of a silent primary, or 0
    bool is_surplus;              // Only this check keeps the replica
    bool is_unjudged;             // It was loaded, and only the primary can tell if its history differs
    bool is_probe, was_probed;    // A probe is an empty batch, by which the primary judges only the log
    bool is_last, has_passed;
} contents_check_t;

//  What a replica needs to return after a restart, or after it has left the in-sync set.
typedef struct {
    uint64_t loaded, loaded_at; // Entries up to `loaded` came from disk, and their TTLs count from loaded_at
    uint64_t learned;    // A learner's data was loaded. It may include uncommitted entries up to here, unless
                         // a later entry was committed; 0: none
    uint64_t replayed;   // The tables may already reflect entries up to here, so their patches need not fit
    uint64_t tentative;  // A promotion that ran out of memory has applied uncommitted entries up to here
    uint64_t last_before_start; // The last log entry that was written before this process started
    uint64_t latest_deadline;   // Among the entries that were loaded; 0: none (loaded_deadlines.h)
    bool has_deadlines;  // A deadline or the lease of a lock was loaded
    part_jump_t jumps[JUMPS_MAX]; // The newest comes first
    bool has_newer_entries;       // The loaded tables are ahead of the commit index
    bool has_holes;      // Its disk has lost data in the middle, so its histories must end
    bool stays_marked;   // It has left the set, but its disk calls it damaged until the data is dropped
    bool unreadable;     // While loading: one of its records could not be read
    uint64_t commit;     // Leftover: its commit index when it left the in-sync set
    uint64_t keep_until; // Leftover: it is dropped after this time, if other members have all replicas
    uint64_t offered;    // The epoch in which it last offered its data to the coordinator
    fork_log_t left;     // Leftover: its log when it left the in-sync set; `last` is 0 if that proves nothing
    bool diverged;       // Leftover: it must be saved before it is dropped (diverged.h)
    bool unconfirmed;    // Nothing shows that the entries for which it is saved were acknowledged
    contents_check_t contents;
} replica_recovery_t;

//  A candidate's search for a better replica outside the in-sync set (former_replicas.h).
typedef struct {
    uint64_t epoch, members; // The epoch and a hash of the member list, for which the answers are valid
    uint64_t since, resend_at;
    node_id_t best; // 0 if no replica is known to be ahead
    log_end_msg_t best_end;
    uint8_t answered[(VIEW_MEMBERS_MAX + 7) / 8]; // One bit for each member of the view
} former_search_t;

//  The states of a replica in the comparison of logs after a restart. log_check.c has the transitions.
typedef enum {
    LOG_CHECKED,   // It has kept running, or has led, followed or left the in-sync set since its start
    LOG_UNCHECKED, // It was loaded from disk, and has not been compared with another replica yet
    LOG_CANDIDATE  // It is unchecked, and the view makes it the primary, but it has not taken that role yet
} log_check_state_t;

//  Whether the replica's committed entries belong to the history that the cluster continues.
typedef enum {
    LINEAGE_SHARED,      // Nothing shows otherwise
    LINEAGE_CONFLICTING, // Some would be lost if its rival won
    LINEAGE_FOREIGN      // They belong to a history that the cluster has abandoned (log_jump.h)
} lineage_t;

//  The comparison of logs after a restart (log_check.h). All fields are 0 once it is over.
typedef struct {
    log_check_state_t state;
    lineage_t lineage;
    struct {
        node_id_t id;
        bool same_tenure;    // Both logs come from the same primary
        bool same_deadlines; // It has restarted too, and has computed the same deadlines
    } rival;                 // The possible primary that this replica was last compared with
    bool reported;           // An alarm has said that this replica is behind
    uint64_t checksum;       // Of the loaded entries; 0 if unknown
    uint64_t fork_epoch;     // The epoch in which it last asked the coordinator to record a fork
    uint64_t yield_epoch;    // The epoch in which it last asked a former replica to take over
    struct {
        node_id_t id;
        uint64_t epoch;
    } successor; // The backup to which it last offered its role
    former_search_t search;
} replica_check_t;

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
    replica_recovery_t recovery;
    stall_timer_t commit_stall; // For how long the oldest uncommitted entry has waited
    replica_check_t check;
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

//  True from a restart until the replica leads, follows or leaves the in-sync set. Candidates are unchecked.
static inline bool
replica_is_unchecked (const partition_t *part)
{
    return part->check.state != LOG_CHECKED;
}

static inline bool
replica_is_candidate (const partition_t *part)
{
    return part->check.state == LOG_CANDIDATE;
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
