//  committer: runs the transactions (commit.h) of one gateway or router, and a resolver for those that were
//  abandoned. Transactions that share keys queue up here in the order of their arrival, which is much cheaper
//  than conflicting at the partitions. Those that have waited are joined into one commit where possible.
//  Under load, so are unrelated Redis transactions that arrive in the same turn (ADR 126).
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMITTER_H_INCLUDED
#define COMMITTER_H_INCLUDED

#include "base/hash.h"
#include "cluster/view/view.h"
#include "commit.h"

#define COMMITTER_GATEWAYS_MAX 64 // The indexes below this belong to gateways, and as many more to routers
#define COMMITTER_RESOLVER_TAGS 65536 // The tags below this belong to the resolver's requests
#define COMMITTER_NUMBER_MAX ((UINT64_C (1) << 45) - 1) // Transactions are numbered from 1 to this

typedef struct committer committer_t;
typedef struct committer_job committer_job_t;

//  The keys that the committers of a standalone node may have locked. Initialize it with zeros.
typedef struct {
    _Atomic bool any;
    _Atomic uint64_t large_runs, large_until; // While there are any, and until then, every key may be locked
    _Atomic uint16_t until[UINT16_MAX + 1]; // By committer_hash, in seconds that wrap around
} committer_locks_t;

typedef struct {
    node_id_t node;
    uint32_t partitions;
    uint32_t index;           // Unique within the node
    _Atomic uint64_t *start;  // Shared by the node's committers, and initially 0; see intent_name_t
    uint64_t random;          // The first committer stores this in *start
    committer_locks_t *locks; // Shared by the node's committers; NULL: nobody needs them
    uint64_t locks_linger;    // How long a key stays in `locks`, because refusals may still be on their way
    _Atomic uint64_t *queued_ms; // The node's total of the time that transactions have queued; may be NULL
    log_positions_t *positions;  // Shared by the node; NULL: reads always take two rounds
    uint64_t last_number; // Numbering continues after this; only tests set it
} committer_config_t;

//  Identifies the caller's request.
typedef union {
    void *pointer;
    uint64_t number;
} committer_caller_t;

typedef struct {
    void *arg;
    //  Like commit_ask_fn. The reply goes to committer_reply with the same tag, but not during this call.
    bool (*ask) (void *arg, const commit_ask_t *ask, uint64_t tag);
    //  Receives the outcome of each transaction once. It may submit further ones.
    void (*answer) (void *arg, committer_caller_t caller, const reply_t *outcome);
    //  True if a name from committer_name_reservation is still in use. May be NULL.
    bool (*is_claimed) (void *arg, const intent_name_t *name);
    //  These two are needed only for jobs with `may_move`. The first reports one that has found a key locked,
    //  and returns true if it had better run elsewhere. The second returns true if it has taken the job over.
    bool (*conflict) (void *arg, const committer_job_t *job);
    bool (*move) (void *arg, const committer_job_t *job);
} committer_port_t;

//  Returns NULL if out of memory.
committer_t *
committer_new (const committer_config_t *config, const committer_port_t *port);

//  Drops the remaining transactions without answering them. Accepts NULL.
void
committer_destroy (committer_t **self_p);

struct committer_job {
    commit_request_t request;
    committer_caller_t caller;
    bool queues;  // It waits for earlier transactions with the same keys
    bool expires; // It gets TIMEOUT instead of a try if its time has run out in the queue
    uint64_t join_bytes; // It may be joined with others, up to this size of all their records; 0: never
    uint64_t extra_bytes; // What it counts for beyond the size of its records
    uint32_t home;        // The lowest of its partitions. Only a native transaction with a session needs it
    bool needs_versions;  // Its replies must have the versions of its writes, so it cannot be answered early
    bool may_move;        // It is a native transaction that another router could run
};

//  Copies a transaction and starts it as soon as possible, which may be in the next committer_turn. It is
//  never answered during this call. Returns false if out of memory, in which case nothing was done. `parts`
//  is not copied, and must live until the answer. A native transaction that is already running here gets that
//  attempt's answer instead.
bool
committer_submit (committer_t *self, const committer_job_t *job, uint64_t now);

void
committer_reply (committer_t *self, uint64_t tag, const reply_t *reply, uint64_t now);

//  The view must stay valid until the next call; NULL means that this node is alone.
void
committer_set_view (committer_t *self, const view_t *view);

//  Returns the milliseconds until the next call; UINT64_MAX: after the next event.
uint64_t
committer_turn (committer_t *self, uint64_t now);

//  True if it has no transactions.
bool
committer_is_idle (const committer_t *self);

//  See resolver_add.
void
committer_resolve (committer_t *self, bytes_t key, bool is_orphan);

//  See resolver_scan.
void
committer_scan (committer_t *self, uint64_t now);

//  See resolver_is_busy.
bool
committer_is_resolving (const committer_t *self);

//  The result of intent_tags, or NULL if out of memory.
const uint32_t *
committer_tags (committer_t *self);

//  Returns a new name for the intents of a reservation.
intent_name_t
committer_name_reservation (committer_t *self);

//  ------------------------------------------------------------------------------------------------
//  Locked keys. On a standalone node a gateway has to know them in order to keep pipelines in order.

//  The hash by which a key is queued and announced.
uint16_t
committer_hash (bytes_t key);

//  Tells the node's other committers that a key is about to be locked.
void
committer_announce (const committer_t *self, uint16_t hash, uint64_t now);

//  False if committer_may_lock is false for every key.
bool
committer_may_lock_any (const committer_t *self);

//  True if a transaction of this committer, or an announced one, may lock a key with this hash.
bool
committer_may_lock (const committer_t *self, uint16_t hash, uint64_t now);

#endif
