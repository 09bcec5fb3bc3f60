//  verifier_impl: the state that the verifier's files and the VERIFY operation share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef VERIFIER_IMPL_H_INCLUDED
#define VERIFIER_IMPL_H_INCLUDED

#include "storage/feeds/slice_digest.h"
#include "replica.h"
#include "verifier.h"

#define VERIFIER_INTERVAL_MS (UINT64_C (12) * 3600 * 1000) // Between two passes over a partition
#define VERIFIER_RECHECK_MS 60000 // The same after a new epoch, a difference or a repair
#define VERIFIER_EXTRA_BITS 2     // A replica reads a slice of up to four times the usual size
#define VERIFIER_DELAY_MAX (UINT64_C (1) << 40)
#define VERIFIER_REPORT_MAX (VIEW_REPS_MAX * (SLICE_SAMPLE_MAX + 256))

//  These numbers are sent to other members.
typedef enum { OUTCOME_EQUAL, OUTCOME_DIFFERENT, OUTCOME_REPAIRED } verify_outcome_t;

typedef struct {
    uint64_t started_at; // 0: there is no such pass
    uint64_t entries, bytes;
    uint64_t unconverged; // Entries of AP maps that could not be compared
    unsigned replicas;
} verify_totals_t;

typedef struct {
    node_id_t id;   // Of an in-sync replica; 0: unused
    node_id_t vote; // Replicas with the same value count as one; see verifier_repair.c
} verify_origin_t;

//  What the verifier knows about one partition.
typedef struct {
    bool differs;         // The replicas differ, and an operator has to choose
    uint64_t repaired_at; // When the last repair began; 0: never
    buf_t report;         // A MessagePack array with what each replica had at the last difference
    //  A replica that applies an entry late gives it a later deadline, so the longest delay is tolerated.
    uint64_t delay, watched_seq, watched_at;
    digest_please_msg_t request; // Backup: the primary's latest request
    verify_origin_t origins[VIEW_REPS_MAX];
    uint64_t origins_epoch; // The epoch that `origins` describes
    node_id_t last_primary; // The primary of that epoch
    //  Primary
    uint64_t tenure; // The fields below belong to this tenure
    uint64_t epoch, due_at;
    bool is_requested;    // An operator is waiting for a pass
    verify_totals_t last; // Of the last complete pass
    uint64_t repair_until; // 0: no repair is running
    node_id_t trusted[VIEW_REPS_MAX]; // The replicas that the repair keeps; 0: unused
} verify_state_t;

typedef enum {
    STEP_COMPARE, // Compares the slice at the cursor
    STEP_SCRUB,   // Repeats it after each replica has removed its corrupt AP records
    STEP_LOCATE   // Bisects it to find a key that differs
} verify_step_t;

//  In the arrays and bit masks here, replica 0 is the primary and the backups follow.
typedef struct {
    partition_t *part; // NULL: no pass is running
    uint64_t epoch;
    bool is_requested;
    verify_totals_t totals;
    slice_t cursor;
    unsigned outvoted; // Replicas that differed from a majority in some slice
    bool is_tied;      // Some slice had no majority
    bool has_scrubbed;
    //  The current step
    verify_step_t step;
    slice_t slice;
    uint64_t sent_at, due_at;
    unsigned awaited, attempts;
    slice_digest_t digests[VIEW_REPS_MAX];
} verify_pass_t;

typedef struct verifier {
    verify_pass_t pass;
    uint64_t number; // Of the last request
    uint64_t created_at;
    uint64_t review_at, reviewed_version; // The next visit to all partitions, and the view at the last one
    uint64_t start_at;                    // When it next looks for a pass to start
    uint32_t next_local;                  // Where that search begins
    bool is_repairing;
    verify_state_t states[]; // By local partition
} verifier_t;

static inline verify_state_t *
verifier_state (const storage_t *storage, const partition_t *part)
{
    return &storage->replication->verifier->states[part - storage->partitions];
}

static inline node_id_t
verifier_replica (const storage_t *storage, const partition_t *part, unsigned number)
{
    return number ? part->copies->others[number - 1].id : storage->cluster.self;
}

static inline uint64_t
verifier_interval (const storage_t *storage)
{
    return storage->config.verify_interval ? storage->config.verify_interval : VERIFIER_INTERVAL_MS;
}

static inline uint64_t
verifier_recheck (const storage_t *storage)
{
    return sooner (verifier_interval (storage), VERIFIER_RECHECK_MS);
}

//  True if the bytes are empty or are one MessagePack value, so that they can be embedded in a reply.
static inline bool
verifier_can_embed (bytes_t bytes, size_t limit)
{
    mp_reader_t reader = mp_of (bytes);
    return bytes.size == 0 || (bytes.size <= limit && mp_skip (&reader) && mp_at_end (&reader));
}

//  verifier.c: creates the verifier if needed, and brings it up to date with the view. Returns false if
//  there is no view, or if memory runs out.
bool
verifier_prepare (storage_t *storage, uint64_t now);

//  verifier_pass.c --------------------------------------------------
//  True if this is a serving primary that has backups and is in contact with all of them.
bool
verifier_can_compare (const storage_t *storage, const partition_t *part);
void
verifier_begin_pass (storage_t *storage, partition_t *part, uint64_t now);
//  Starts the next step if it is due, or ends a pass that cannot continue.
void
verifier_continue_pass (storage_t *storage, uint64_t now);
void
verifier_end_pass (verifier_t *self, uint64_t now);
//  Like the other message handlers, it returns false if the message is malformed.
bool
verifier_on_digest (storage_t *storage, partition_t *part, node_id_t from, const digest_msg_t *message,
                    uint64_t now);

//  verifier_backup.c --------------------------------------------------
bool
verifier_on_request (storage_t *storage, partition_t *part, const digest_please_msg_t *request, uint64_t now);
bool
verifier_on_verdict (storage_t *storage, const partition_t *part, const verdict_msg_t *verdict, uint64_t now);

//  verifier_repair.c: votes --------------------------------------------------
//  Notes the replicas that have joined the in-sync set. Call it for every view.
void
verifier_follow_replicas (const storage_t *storage, const partition_t *part);
//  Call when a pass has found all replicas equal.
void
verifier_confirm_replicas (verify_state_t *state);
//  True if a majority could repair this partition, but some of its replicas still share a vote.
bool
verifier_lacks_votes (const storage_t *storage, const partition_t *part);
//  True if the replicas in this bit mask, which agree, have enough independent votes to overrule the rest.
bool
verifier_is_majority (const storage_t *storage, const partition_t *part, unsigned group);

//  verifier_repair.c --------------------------------------------------
//  Records an outcome, schedules the next pass and informs the backups.
void
verifier_conclude (storage_t *storage, const partition_t *part, verify_outcome_t outcome, uint64_t now);
//  Has all replicas rebuilt that are not in the bit mask `trusted`.
void
verifier_begin_repair (storage_t *storage, const partition_t *part, unsigned trusted, uint64_t now);
//  Returns false once the repair has ended.
bool
verifier_continue_repair (storage_t *storage, partition_t *part, uint64_t now);

#endif
