//  commit_state: the logs and replies of a storage actor on their way to a commit. storage/commit manages
//  them. Every request touches them, so they are part of `struct storage` instead of being behind a pointer.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMIT_STATE_H_INCLUDED
#define COMMIT_STATE_H_INCLUDED

#include "data/partition/pending_replies.h"
#include "storage_types.h"

//  A storage actor's latest barrier.
typedef struct {
    uint64_t id;        // 0 if there has been none
    uint64_t until;     // When the hold times out; 0 if nothing is being held
    bool needs_release; // The positions are valid only if they are still the limit of commits at the release
} barrier_t;

//  What the logs of all partitions share.
typedef struct {
    //  Entries that wait for the end of the turn
    uint32_t *dirty; // Local partitions with something to write or send, without duplicates
    uint32_t dirty_count;
    bool gathered_much;    // A partition's log has REPLICA_GATHER_BYTES
    uint64_t gather_until; // See storage_flush_soon; 0: nothing is being gathered
    //  Entries on their way to the disk
    uint8_t halt;                // halt_t: why no log entries can be written; at most HALT_FAILED
    const char *halt_reason;     // `halt` in words, for clients
    uint64_t batch, synced;      // The last batch given to the journal, and the last one on disk
    uint64_t ap_batch;           // The last one with a change to an AP map
    buf_t unsynced;              // The entries in the batches between those two
    bool orders_steps;           // Standalone: replies to transactions' steps wait for the journal
    uint64_t step_batch;         // Standalone: the batch with the last such step
    struct snapshot_reader *cut; // Reads the snapshot of a partition for the disk; NULL: none
    uint64_t replay_lag;         // While a member reads its disk: how long ago the present record was written
    //  Commits
    barrier_t barrier;
    storage_commit_fn *watch; // Tests use it to see every committed entry
    void *watch_arg;
} logs_t;

//  A voter that confirms reads (commit/read_quorum.h).
typedef struct {
    node_id_t id;
    uint32_t actor;    // The storage actor that is asked
    bool can_answer;   // It is another member, has storage actors and is not SUSPECT
    bool is_quick;     // It was among the first to answer, so it gets every question
    uint64_t answered; // The newest question that it has answered
} read_voter_t;

//  The number of a question grows with the time of its reads, so a heartbeat can be compared with it.
typedef struct {
    uint64_t standing; // Of the view; 0 while this member is SUSPECT, which nobody may confirm
    uint64_t wanted;   // The question that the newest read waits for
    uint64_t asked;    // The newest one that was sent
    uint64_t repeat_at, asked_all_at, heartbeat_at;
    bool is_late;         // The quick voters have not answered in time
    bool needs_heartbeat; // Too few voters can answer
    uint32_t voters_count;
    read_voter_t voters[2 * VIEW_VOTERS_MAX];
    buf_t message; // Scratch buffer
} read_quorum_t;

//  Replies that depend on log entries. A mark says which entry one reply has to wait for.
typedef struct {
    reply_dep_t *marks; // Of the message being executed
    bool *mark_waits;   // One for each mark
    uint32_t mark_count, mark_room;
    bool marks_lost; // There was no memory for a mark
    uint64_t question; // That its reads wait for (commit/read_quorum.h); 0: none
    uint64_t confirmed;  // The newest question that a majority of the voters has answered
    waits_t unconfirmed; // The replies that wait only for their question, by its number
    read_quorum_t quorum;
    pending_replies_t pending;
    bool has_ready; // See replica_send_ready_replies
    buf_t body;     // Scratch buffer for rebuilt replies
} replies_t;

#endif
