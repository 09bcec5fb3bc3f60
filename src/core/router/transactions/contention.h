//  contention: decides which of the transactions in a committer's queue need no turn of their own, because
//  they can be joined with another or are certain to fail.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CONTENTION_H_INCLUDED
#define CONTENTION_H_INCLUDED

#include "commit.h"

//  True if joining the transaction cannot push another over a limit after the decision. Unless the commit
//  `is_tried` when it is prepared, the sizes of its changes and replies must therefore depend only on its
//  arguments.
bool
contention_may_join (const commit_request_t *request, bool is_tried);

//  What a transaction's outcome reveals about the conditions of others. All fields hold hashes, or 0.
#define CONTENTION_CONDITIONS 8
typedef struct {
    uint64_t overwritten[CONTENTION_CONDITIONS]; // Conditions on keys that it stores
    uint64_t all;                                // Its list of conditions, if a mismatch is permanent
} contention_t;

contention_t
contention_of (const commit_request_t *request);

//  True if a condition of `waiting` must fail, now that the transaction has ended with this status.
bool
contention_is_stale (const contention_t *ended, unsigned status, const commit_request_t *waiting);

//  Conditions that have recently lost. A client that orders its commits sends them one at a time, so they
//  never meet the winner in a queue. Initialize with zeros.
#define CONTENTION_LOSERS 1024
typedef struct {
    uint64_t stale[CONTENTION_LOSERS];    // A commit has replaced that version
    uint64_t doubtful[CONTENTION_LOSERS]; // It was part of a transaction that ended in MISMATCH
} contention_losers_t;

//  Remembers what the outcome of a transaction reveals.
void
contention_remember (contention_losers_t *self, const contention_t *ended, unsigned status,
                     const commit_request_t *request);

//  Marks a new transaction as stale, or for screening, if it has such a condition. Returns true if it did.
bool
contention_recall (const contention_losers_t *self, commit_request_t *request);

#endif
