//  optimistic: runs a command that reads keys, computes changes from them, and commits the changes if the
//  keys still have the versions that were read. Scripts, transactions in a sandbox, RENAME and COPY
//  all work this way. The caller supplies the computation, and this module owns the reads, the retries and
//  the deadline.
//
//  Two rules give every command its turn on a contended key (ADR 32):
//  - Commands of this gateway that have the same queue number run one at a time, in order of arrival.
//  - After a conflict, the next attempt locks its keys before it reads them (reservation.h).
//
//  When its turn comes, a command may take those behind it along as *followers*, so that they share its reads
//  and its commit (ADR 69). They come from its queue, or from a *chain*: the scripts that a connection has
//  pipelined, each of which otherwise waits for the one before it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OPTIMISTIC_H_INCLUDED
#define OPTIMISTIC_H_INCLUDED

#include "reservation.h"
#include "redis/node/working_memory.h"
#include "redis/connection/acl.h"
#include "publisher.h"

#define OPTIMISTIC_NO_QUEUE 0
#define OPTIMISTIC_KEY_BYTES 256 // What a key counts for against gateway.transaction_bytes

typedef struct optimistic optimistic_t;

typedef struct {
    //  Called when all keys are known, once for each attempt. It must lead to optimistic_commit,
    //  optimistic_read or optimistic_end, at once or later.
    void (*compute) (optimistic_t *self);
    //  Receives the outcome, and answers the request. MISMATCH means that a watched key has changed.
    void (*finish) (optimistic_t *self, const reply_t *outcome);
    //  Called after a conflict, before the keys are read again. May be NULL.
    void (*conflict) (optimistic_t *self);
    //  Frees the caller's part of the state when the request ends. May be NULL.
    void (*clear) (optimistic_t *self);
    //  Adds the work of a waiting command of the same kind, or returns false. May be NULL.
    bool (*join) (optimistic_t *self, optimistic_t *follower);
    //  Takes out the follower that was added last, and gives it its results.
    void (*separate) (optimistic_t *self, optimistic_t *follower);
    //  See optimistic_chain.
    void (*begin) (optimistic_t *self);
    //  Adds the messages of the command and its followers to `publisher` after the commit. May be NULL.
    void (*collect_messages) (optimistic_t *self);
} optimistic_ops_t;

//  The first member of the caller's state. Callers use the first six fields.
struct optimistic {
    redis_request_t *request;
    read_set_t keys;
    exec_value_t changes; // Records only; empty when `compute` is called
    uint64_t bytes_max;   // Limit for the values of all keys together
    uint64_t bytes;       // Their present size
    publisher_t publisher;

    const optimistic_ops_t *ops;
    struct optimistic_queue *queue; // Set while it is this command's turn
    deferred_t waiting;
    reservation_t *reservation;
    uint64_t deadline;
    uint32_t conflicts;
    bool cannot_reserve;
    bool has_met_claim; // The next attempt takes no locks, so that its commit can wait for the claimant
    uint32_t progress; // See optimistic_read
    uint32_t reading;  // Unanswered reads
    uint32_t next_read; // Position in `keys`
    uint64_t renewed_at_bytes; // The deadline is renewed whenever a collection's fetched nodes have doubled
    TAILQ_HEAD (optimistic_followers, deferred) followers;
    uint32_t own_keys; // Those that it had declared before it had followers
    uint32_t followers_count;
    bool runs_alone;
    bool has_begun; // Otherwise it is still in its chain
    bool reads_again;   // A collection has more nodes to fetch
    uint64_t queued_at, queued_ms; // The latter includes its followers' waits, and is reported at the commit
    working_share_t memory;
    struct {
        uint64_t bytes, since; // Of the last wait
        uint64_t total_ms;
        uint32_t count;
        void (*then) (optimistic_t *self, bool is_claimed);
    } memory_wait;
    acl_verdict_t verdict;  // On the slices
    uint64_t users_changes; // The gateway's count when `compute` was called
    unsigned failure;  // The status of the first read that failed
    buf_t failure_meta;
};

//  Creates the request's state, of `size` zeroed bytes. It replaces the state of an earlier call. Returns
//  NULL if out of memory; then an error was sent and the request is done.
void *
    optimistic_new (redis_request_t *request, const optimistic_ops_t *ops, size_t size);

//  Adds a key that every attempt reads, and marks it as used. Returns NULL if out of memory, which `finish`
//  will be told.
read_key_t *
    optimistic_declare (optimistic_t *self, uint32_t database, bytes_t name);

//  Makes the command fail with this status instead of computing anything.
void
    optimistic_fail_later (optimistic_t *self, unsigned status);

//  The queue number for commands on that key.
uint64_t
    optimistic_queue_of (const optimistic_t *self, bytes_t name);

//  Promises that the command uses only its declared keys, so that optimistic_chain may begin it at once.
void
    optimistic_confine (optimistic_t *self);

//  Calls `begin` once the earlier commands of the connection are done, unless one of them takes this one
//  along.
void
    optimistic_chain (optimistic_t *self);

//  Waits for the command's turn, and makes the first attempt.
void
    optimistic_start (optimistic_t *self, uint64_t queue);

//  Reads the keys that `compute` has added, and calls it again. `progress` counts what the command has
//  found so far. The deadline is renewed whenever that number has doubled, so that a large command is not
//  mistaken for one that is stuck.
void
    optimistic_read (optimistic_t *self, uint32_t progress);

//  Copies a value from this node's memory into an empty buffer. Returns false if the primary has to be asked,
//  as for a value that is larger than size_max.
bool
    optimistic_read_local (const optimistic_t *self, uint32_t database, bytes_t name, size_t size_max,
                           buf_t *value, gateway_found_t *found);

//  Returns the Unix time at which such a value expires, or 0.
uint64_t
    optimistic_expiry_of (const optimistic_t *self, const gateway_found_t *found);

//  Unlocks the keys, if they are locked. Required before sending any other request, which could otherwise
//  be queued behind a request that is waiting for those locks.
void
    optimistic_unlock (optimistic_t *self);

//  Orders the messages of the open publisher by the keys that were used. Like the next function, it may be
//  called on another thread.
void
    optimistic_sequence (optimistic_t *self, const user_t *user);

//  Must precede optimistic_commit if `changes` is to be sliced. It takes long, and may be called on another
//  thread. `user` has the permissions from when `compute` was called.
void
    optimistic_slice (optimistic_t *self, const user_t *user);

//  Commits `changes`, provided that the keys that are marked as used or watched are unchanged.
void
    optimistic_commit (optimistic_t *self);

//  Starts over without the followers, because a limit or a failure may be due to any one of them. Returns
//  false if there are none.
bool
    optimistic_retry_alone (optimistic_t *self);

//  Renews the deadline after a computation that has its own time limit.
void
    optimistic_renew_deadline (optimistic_t *self);

//  Ends the command without changing anything. `finish` is not called.
void
    optimistic_end (optimistic_t *self);

#endif
