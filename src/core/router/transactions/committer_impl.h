//  committer_impl: the state that committer.c and committer_queue.c share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMITTER_IMPL_H_INCLUDED
#define COMMITTER_IMPL_H_INCLUDED

#include <sys/queue.h>

#include "base/hash_table.h"
#include "committer.h"
#include "contention.h"
#include "resolver.h"

//  A larger transaction is queued only by its first keys. Key hashes are short, so it would otherwise hold up
//  all other transactions.
#define RUN_PLACES_MAX 2048

//  How a transaction uses a key.
enum {
    USE_CONDITION = 1,
    USE_CHANGE = 2,
    USE_EXCLUSIVE = 4 // No other native transaction in the same commit may change it
};

typedef struct run run_t;

//  A run's place in the queue of a key hash.
typedef struct place {
    struct place *previous, *next;
    run_t *run;
    uint16_t hash;
    uint8_t uses;
    uint8_t joined_uses; // Those of this run and of the earlier runs in its commit
} place_t;

//  A transaction.
struct run {
    hash_link_t link; // The hash is its number
    hash_link_t in_requests; // The hash is that of its session and ID, or 0 if it is not in that table
    buf_t retries;           // A committer_caller_t for each later attempt that waits for its outcome
    TAILQ_ENTRY (run) in_ready;
    committer_t *committer;
    committer_job_t job;
    buf_t lists;      // The job's conditions and records, for as long as it may have to begin
    commit_t *commit; // NULL: it has not begun
    run_t *leader;    // The run whose commit includes this one, which may be itself; NULL: it is not joined
    run_t *next_joined;
    contention_t contention;
    uint64_t queued_at; // 0 once its wait has been counted
    uint64_t members;   // From run_members; 0: it is joined only with runs that share its keys
    uint64_t defers_until; // A native transaction ignores claims after this time
    bool answered;
    bool is_mixed; // It leads a *mixed* commit, which includes unrelated runs
    bool writes; // Valid once it has been queued
    bool is_yielding;   // Its commit gives up after a conflict, so that it can move to another router
    uint8_t yields;     // How often that has happened
    uint8_t suspicions; // How often it was screened because a commit had failed
    uint32_t blocked; // The number of queues in which it is not the first
    uint32_t count;
    place_t places[];
};

struct committer {
    committer_config_t config;
    committer_port_t port;
    uint64_t start;
    resolver_t *resolver;
    const view_t *view;
    uint32_t largest_min_sync; // Of that view
    uint32_t *tags;       // NULL before the first transaction
    place_t **tails;      // The same. By key hash, the last place in its queue
    uint64_t *contended_until; // See commit_request_t. NULL before the first shared commit
    contention_losers_t *losers; // NULL before the first native transaction with a condition
    hash_table_t runs;
    hash_table_t requests; // The unanswered native runs that have a session
    TAILQ_HEAD (, run) ready; // They have reached the front of all their queues
    uint64_t last_number;
    uint32_t large_runs; // Those that may lock keys by which they are not queued
    uint32_t unmixed_runs; // This many of the next runs stay out of mixed commits, because one has failed
    bool is_stalled; // The last commit ran out of time, so overdue ones would only wait in vain, one by one
    buf_t outcome;
};

//  True if the cluster can commit a transaction in one round.
[[nodiscard]] bool
committer_has_one_round (const committer_t *self);

//  True if that applies whatever maps a transaction names, so that its records are tried before the decision.
static inline bool
committer_tries_all (const committer_t *self)
{
    return committer_has_one_round (self)
           && (self->largest_min_sync == 1 || self->largest_min_sync <= self->view->floor);
}

//  Appends the run to the queues of its keys, and sets `blocked`.
void
run_enqueue (run_t *run);

//  Removes the run from any place in its queues. Those that it alone has held up become ready.
void
run_dequeue (run_t *run);

//  Returns a bit set of the members that a queued run needs, and of their roles. Returns 0 if the run must
//  stay out of mixed commits.
[[nodiscard]] uint64_t
run_members (const run_t *run);

//  Links the runs that can share the leader's commit with `leader` and `next_joined`. Unrelated ones are
//  taken out of `ready`.
void
run_gather (run_t *leader, uint64_t now);

#endif
