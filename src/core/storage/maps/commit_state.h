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

//  Replies that depend on log entries. A mark says which entry one reply has to wait for.
typedef struct {
    reply_dep_t *marks; // Of the message being executed
    bool *mark_waits;   // One for each mark
    uint32_t mark_count, mark_room;
    bool marks_lost; // There was no memory for a mark
    pending_replies_t pending;
    bool has_ready; // See replica_send_ready_replies
    buf_t body;     // Scratch buffer for rebuilt replies
} replies_t;

#endif
