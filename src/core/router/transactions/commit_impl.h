//  commit_impl: the state of a commit, which its three files share. commit.c has the state machine and
//  explains the terms, commit_send.c builds the requests, and commit_receive.c interprets the replies.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMIT_IMPL_H_INCLUDED
#define COMMIT_IMPL_H_INCLUDED

#include <assert.h>

#include "commit_parts.h"

//  The top of commit.c describes each state.
typedef enum {
    COMMIT_PREPARING,
    COMMIT_DECIDING,
    COMMIT_FINISHING,
    COMMIT_FORGETTING,
    COMMIT_RELEASING,
    COMMIT_DEFERRING,
    COMMIT_WITHDRAWING,
    COMMIT_RECORDING,
    COMMIT_AWAITING,
    COMMIT_EXECUTING,
    COMMIT_PROBING,
    COMMIT_VALIDATING,
    COMMIT_SCREENING,
    COMMIT_CLAIMING,
    COMMIT_OVER
} commit_state_t;

//  What the commit knows to be final. It changes at most once, in commit_set_decision.
typedef enum {
    DECISION_NONE,      // Nothing is known to be final, although the commit may have a reason to fail
    DECISION_COMMITTED, // This attempt has committed the transaction
    DECISION_DUPLICATE, // Another attempt with the same session has committed it
    DECISION_FAILED     // The home has recorded a failure under the session
} commit_decision_t;

//  Why a committed transaction must be answered with MAYBE. A later value overrides an earlier one.
typedef enum {
    DOUBT_NONE,
    DOUBT_MIN_SYNC,     // A part may have fewer replicas than min_sync requires, or may not be on disk
    DOUBT_RECORD_FAILED // A record has failed after the decision, and the caller will not see its reply
} commit_doubt_t;

//  What the outcome tells the caller.
typedef enum {
    REPORT_REPLIES,   // The reply of every record
    REPORT_SEQUENCES, // Only the values of the records with COMMIT_SEQUENCE_ID
    REPORT_STATUS     // Only a status, which the home can record under a session
} commit_report_t;

struct commit {
    //  The request. See commit_request_t for the fields of the same name.
    commit_port_t port;
    uint64_t serial;
    commit_parts_t parts;
    commit_report_t report;
    bool has_session, is_native;
    bool by_parts; // As in its intents
    bool is_lazy;  // All parts share one log, so only the steps of FINISHING wait for the disk
    request_key_t request_key;
    option_set_t options;
    uint64_t fence, ticket;
    uint64_t *contended_until;
    log_positions_t *positions;
    buf_t strictest_map;    // The written map with the largest min_sync; empty if that is 1
    bool is_home_strictest; // A record of the home names that map

    //  Time limits
    uint64_t until;        // When it stops waiting for other transactions
    uint64_t allowance;    // The time that it had at first
    uint64_t defers_until; // It ignores claims after this time; 0: it never defers
    uint64_t defer_ms;     // The limit of the current wait for a claim
    bool yields;           // See commit_yield

    //  Progress
    commit_state_t state;
    uint32_t pending;        // Requests whose replies have not arrived
    uint32_t next_part;      // The current state has dealt with the parts before this one
    uint32_t next_contended; // The contended parts before this one have been asked to prepare
    uint32_t retries;        // How often it has released its parts in order to prepare them again
    uint32_t reads;          // How often it has entered PROBING
    bool is_quiet;           // No key that it has read has changed since PROBING began
    bool has_conflict;       // Since PREPARING or PROBING began, it has found a key locked or changed
    commit_part_t *claimed;  // The part that has met another transaction's claim, or NULL
    bool was_screened;       // It has been in SCREENING
    bool has_finished_part;  // A part has confirmed its execution, so the decision is on disk too
    bool needs_resolver;     // It may leave intents behind
    buf_t intent_keys;       // The encoded keys of all its intents

    //  The outcome
    commit_decision_t decision;
    commit_doubt_t doubt;
    unsigned status; // Why the transaction fails; 0: nothing speaks against it
    buf_t meta;      // From the reply that gave the status
    buf_t sequences; // For REPORT_SEQUENCES

    //  Buffers in which commit_send.c builds a request
    struct {
        buf_t exec, intent, list, conditions;
    } scratch;
};

static inline commit_part_t *
commit_home (const commit_t *self)
{
    return self->parts.items;
}

static inline bool
commit_is_sliced (const commit_t *self)
{
    return commit_home (self)->slice != 0;
}

//  True if the transaction writes to a map that needs more than one replica.
static inline bool
commit_needs_min_sync (const commit_t *self)
{
    return self->strictest_map.size != 0;
}

//  True if the current round has met neither a failure nor a conflict.
static inline bool
commit_is_unopposed (const commit_t *self)
{
    return !self->status && !self->has_conflict;
}

//  A decision is never changed (invariant I9 in replication 12).
static inline void
commit_set_decision (commit_t *self, commit_decision_t decision)
{
    assert (self->decision == DECISION_NONE);
    self->decision = decision;
}

//  The commit does not know what has become of the part's intent.
static inline void
commit_leave_to_resolver (commit_t *self, commit_part_t *part)
{
    part->state = PART_DOUBTFUL;
    self->needs_resolver = true;
}

static inline void
commit_add_doubt (commit_t *self, commit_doubt_t doubt)
{
    if (doubt > self->doubt)
        self->doubt = doubt;
}

#endif
