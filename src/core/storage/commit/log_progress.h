//  log_progress: how far a partition's log has reached its followers and the disk. storage/replication
//  records that, and this directory decides from it what is committed and what may be trimmed. No other
//  directory may include this header.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_PROGRESS_H_INCLUDED
#define LOG_PROGRESS_H_INCLUDED

#include "base/stall_timer.h"
#include "data/partition/follower_state.h"
#include "storage/maps/storage_types.h"

//  A follower (a backup or the learner), as its primary sees it in one epoch.
typedef struct {
    node_id_t id;           // 0: none
    uint32_t actor;         // The storage actor of that member that has the partition
    follower_state_t state; // After the start of the epoch, only copy_handle changes it
    bool up;                // The view does not list its member as SUSPECT
    bool keeps;             // The view says that its member has a data directory
    bool has_gap;           // Its last acknowledgement reported lost data, which has not been resent yet
    uint64_t gap_mark;      // How far the connection must drain before that gap causes a resend
    uint64_t ack;           // The last entry that it has acknowledged
    uint64_t sent;          // The last entry sent
    uint64_t part, part_sent; // For large entries: bytes acknowledged of ack + 1, and sent of sent + 1
    uint64_t part_held;       // The bytes of ack + 1 that it reported last; less than `part` if it lost some
    uint64_t in_full_upto;    // Entries up to here are being resent, and so have no references to intents
    uint64_t commit_sent, commit_has; // The commit index sent to it, and the one that it has applied
    uint64_t progress_at;             // When `ack` last grew, or nothing was outstanding
    uint64_t last_heard_at, declined_at, sent_at, resent_at;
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

//  The followers of a primary or a candidate.
typedef struct replica_copies {
    copy_t others[VIEW_REPS_MAX]; // The backups; replica_primary_t has their number
    copy_t learner;
    bool misses_replica; // There are too few replicas, so more of the log is kept for one that returns
} replica_copies_t;

//  What the journal has of the replica, in any role.
typedef struct replica_journal {
    uint64_t written, synced;       // The last log entry given to the journal, and the last one on disk
    uint64_t commit, tenure;        // The commit index and tenure last given to the journal
    uint64_t sync_first, sync_last; // The sync points that may not be on disk (replica_intents.c)
    bool stored;                    // The disk has something of this replica
    bool unjoined;                  // The disk has a learner's chunks, but no record that the learner joined
    bool blocks_trim;               // The disk needs space, but no snapshot of the replica can be written
    uint8_t reset;                  // journal_begins_t: how the replica starts again after DISK_RESET_DUE
} replica_journal_t;

//  The last entry that a member may acknowledge or commit before its next sync; UINT64_MAX: any.
static inline uint64_t
replica_sync_limit (const storage_config_t *config, const replica_journal_t *journal)
{
    if (!config->member || journal->sync_last <= journal->synced)
        return UINT64_MAX;
    return journal->synced >= journal->sync_first ? journal->synced : journal->sync_first - 1;
}

#endif
