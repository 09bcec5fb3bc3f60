//  recovery_state: what a replica remembers in order to return after a restart, or after it has left the
//  in-sync set. Private to this directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RECOVERY_STATE_H_INCLUDED
#define RECOVERY_STATE_H_INCLUDED

#include "cluster/view/log_history.h"
#include "data/partition/partition.h"
#include "storage/feeds/entry_walk.h"

typedef struct {
    entry_place_t entry;
    uint64_t lock; // The position in the lock table, which is read first
} contents_place_t;

//  The comparison of a leftover with its primary (contents_check.h).
typedef struct {
    uint64_t number, sent_at;     // Of the current batch; 0: the check has not started
    uint64_t question; // The number of the empty batches that ask about it
    contents_place_t place, next; // Where that batch begins and ends
    unsigned unanswered;          // How many questions have had no answer
    node_id_t backup;             // The in-sync replica that is asked instead of a silent primary, or 0
    bool is_surplus;              // Only this check keeps the replica
    bool is_unjudged;             // It was loaded, and only the primary can tell if its history differs
    bool is_probe, was_probed;    // A probe is an empty batch, by which the primary judges only the log
    bool is_last, has_passed;
} contents_check_t;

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

//  See resync_base.h.
typedef enum {
    RESYNC_FROM_NOTHING,
    RESYNC_FROM_ENTRIES, // They are compared with the primary's, and everything else is sent again
    RESYNC_FROM_LOG      // All its state is committed, so the primary's log may be enough
} resync_base_t;

//  What a replica needs to return after a restart, or after it has left the in-sync set.
typedef struct replica_recovery {
    uint64_t loaded, loaded_at; // Entries up to `loaded` came from disk, and their TTLs count from loaded_at
    uint64_t learned;    // A learner's data was loaded. It may include uncommitted entries up to here, unless
                         // a later entry was committed; 0: none
    uint64_t replayed;   // The tables may already reflect entries up to here, so their patches need not fit
    uint64_t tentative;  // A promotion that ran out of memory has applied uncommitted entries up to here
    uint64_t latest_deadline;   // Among the entries that were loaded; 0: none (loaded_deadlines.h)
    bool has_deadlines;  // A deadline or the lease of a lock was loaded
    bool has_newer_entries;       // The tables, as loaded or learned, are ahead of the commit index
    bool has_holes;      // Its disk has lost data in the middle, so its histories must end
    bool stays_marked;   // It has left the set, but its disk calls it damaged until the data is dropped
    bool unreadable;     // While loading: one of its records could not be read
    uint64_t commit;     // Leftover: its commit index when it left the in-sync set
    uint64_t offered;    // The epoch in which it last offered its data to the coordinator
    log_history_t left;     // Leftover: its log when it left the set; `last` is 0 if that proves nothing
    log_history_t forced; // Its log when it learned of the open fork (forks.h)
    resync_base_t base;   // Leftover: what a resync can build on. Learner: what it has built on
    bool diverged;       // Leftover: it must be saved before it is dropped (diverged.h)
    bool unconfirmed;    // Nothing shows that the entries for which it is saved were acknowledged
    contents_check_t contents;
    replica_check_t check;
} replica_recovery_t;

//  True from a restart until the replica leads, follows or leaves the in-sync set. Candidates are unchecked.
static inline bool
replica_is_unchecked (const partition_t *part)
{
    return part->recovery->check.state != LOG_CHECKED;
}

static inline bool
replica_is_candidate (const partition_t *part)
{
    return part->recovery->check.state == LOG_CANDIDATE;
}

#endif
