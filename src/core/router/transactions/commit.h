//  commit: executes records on keys of several partitions as one transaction (replication 13): all of them or
//  none, whoever dies, and isolated from all other operations on its keys.
//
//  Each part is prepared by an EXEC that checks its conditions and stores an intent. Usually the caller gets
//  its answer at this point (ADR 126). The EXEC at the first part, its home, then records the decision: it
//  replaces the intent and executes the records there. Finally the others execute theirs.
//
//  If other transactions use the keys, it releases its parts. It then prepares the contended ones in the
//  order of partitions, waiting for each, and the rest without waiting. So there are no deadlocks.
//
//  Keys in a single partition need no intent: one EXEC checks the conditions and executes the records. A
//  transaction that only reads first tries without intents too (commit_probes.h). A large one has several
//  parts in a partition (commit_parts.h), which are executed in order.
//
//  A client with a session may send the same transaction to several members, so several attempts may run at
//  once. The home records the first outcome under that session, and every attempt reports it (ADR 33).
//
//  commit.c describes the states and has their transitions.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMIT_H_INCLUDED
#define COMMIT_H_INCLUDED

#include "data/partition/intent.h"
#include "data/partition/dedup.h"
#include "data/partition/log_positions.h"

#define COMMIT_PARTS_MAX 65535
//  Records with this ID are SEQUENCE. A commit with `parts` returns their values, joined as its own value.
#define COMMIT_SEQUENCE_ID UINT32_MAX
#define COMMIT_ATTEMPTS 4096 // At most; an intent's serial divided by this is that of commit_new

//  Sends a record on the map of intents. The reply has to be passed on once, with the same mark; BUSY and
//  TRYAGAIN are repeated by the caller. False: out of memory, nothing was sent.
typedef struct {
    op_t op;
    bytes_t key; // Empty: none
    value_t value;
    const options_t *options; // NULL: none
    uint64_t id;              // The record's ID if the options contain a session, otherwise 0
    uint64_t until;           // The reply is of no use after this time; 0: it is always needed
    bool repeatable;          // It may be executed twice, so it needs no session
} commit_ask_t;
typedef bool (commit_ask_fn) (void *arg, const commit_ask_t *ask, uint32_t mark);

typedef struct {
    commit_ask_fn *ask;
    void *arg;
    uint32_t partitions;
    const uint32_t *tags;  // intent_tags; must live as long
    uint64_t owner, start; // As in intent_name_t
} commit_port_t;

typedef struct commit commit_t;

typedef enum {
    COMMIT_EXECUTE,
    COMMIT_SCREEN, // Only finds out, without locks, whether it would fail. It waits for claims on its keys
    COMMIT_CLAIM   // Its records are CLAIMs, which are sent to one partition after another
} commit_mode_t;

//  What a transaction does. The lists are as in EXEC, and must be well-formed.
typedef struct {
    intent_list_t conditions;
    //  They may end with removals of reservations, one for each partition at most, which get no reply. Such a
    //  transaction already holds locks, so it fails with LOCKED instead of waiting.
    intent_list_t records;
    uint64_t until; // When it gives up waiting for other transactions
    //  The outcome is OK only if every record has succeeded, and it has no value. Only for native writes.
    bool brief;
    bool has_session; // Requires `brief`
    request_key_t request_key;
    commit_mode_t mode;
    bool is_native;   // As in intent_t. It fails with LOCKED if another transaction has claimed a key
    bool defers; // It is not native, and waits for claims during the first half of its time
    uint64_t ticket;  // See storage/gate/claims.h
    option_set_t options; // OPT_fence, OPT_acks, OPT_oversize and OPT_ticket, for the steps that prepare it
    uint64_t fence;       // Checked for the key of each record when it is prepared
    //  It may be answered once all parts are prepared. The replies then come from a trial, so their versions
    //  mean nothing.
    bool may_answer_early;
    bool is_stale;        // A condition is known to fail, so only the session has to be consulted
    uint64_t slice_bytes; // The cost of one slice; 0: the transaction is not sliced
    bytes_t costs;        // For each record, a u32 with the bytes of its changes and its reply; may be empty
    bool is_consumed; // The lists are not needed afterward, so their pages are released as they are divided
    //  Replaces the bytes of the lists if another thread has divided them already. The commit takes its
    //  content, and the outcome then has no value, as with `brief`. May be NULL.
    struct commit_parts *parts;
    const view_t *view; // Only read by commit_new; NULL if the node is alone
    uint32_t largest_min_sync; // Of that view
    //  By partition, until when it expects conflicts there. It updates this array, which may be NULL.
    uint64_t *contended_until;
    log_positions_t *positions; // For quiet_reads.h; NULL: a read always takes two rounds
} commit_request_t;

//  Starts a transaction, and copies the request. serial: another number each time. NULL: out of memory, or
//  malformed.
commit_t *
commit_new (const commit_port_t *port, uint64_t serial, const commit_request_t *request, uint64_t now);
//  Accepts NULL. What is prepared stays prepared, if it is not over: then a resolver has to end it.
void
commit_destroy (commit_t **self_p);

//  The reply to what was asked with that mark.
void
commit_reply (commit_t *self, const reply_t *reply, uint32_t mark, uint64_t now);

//  Makes it fail with LOCKED, instead of trying again, if this attempt finds keys in use.
void
commit_yield (commit_t *self);

//  True: the outcome is known.
bool
commit_is_answered (const commit_t *self);
//  True if it is answered, but has not yet sent the requests that unlock its keys.
[[nodiscard]] bool
commit_keeps_keys (const commit_t *self);
//  True if an answered COMMIT_SCREEN has found nothing. Otherwise its outcome is that of the transaction.
bool
commit_has_passed (const commit_t *self);
//  True: nothing is left to be done. It may be destroyed.
bool
commit_is_over (const commit_t *self);
//  Iterates over the keys of the intents that a commit may have left behind. *position starts at 0. Returns
//  false after the last one.
bool
commit_next_leftover (const commit_t *self, uint32_t *position, bytes_t *key);

//  The outcome, as EXEC would have replied. The reply is valid until the next call with this buffer. Commands
//  whose replies were lost have MAYBE. If none of the commands writes, the whole outcome is TIMEOUT instead.
reply_t
commit_outcome (commit_t *self, buf_t *room);

#endif
