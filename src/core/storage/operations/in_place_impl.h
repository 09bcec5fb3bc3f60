//  in_place_impl: the state of a run (in_place.h), which its source files share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef IN_PLACE_IMPL_H_INCLUDED
#define IN_PLACE_IMPL_H_INCLUDED

#include "in_place.h"

#define IN_PLACE_DRAFTS 8      // Collections that stay open at a time
#define IN_PLACE_DRAFT_KEY 256 // Those with longer keys are stored after each command
#define IN_PLACE_AWAITED_KEYS 32

//  The part of a run that belongs to one storage actor.
typedef struct {
    op_context_t *call; // NULL: the run has not needed this actor
    op_context_t borrowed;
    room_t before;  // The actor's usage when its write set began
    room_t growth;  // Of the latest attempt, which is also the estimate for the next run
    room_t granted; // The growth for which room has been made
    bool adds;      // An operation was of a kind that full memory refuses
    uint32_t expired, idled;
} in_place_actor_t;

//  A partition that the run may have changed, and its state before that.
typedef struct in_place_partition {
    struct in_place_partition *next;
    storage_t *storage;
    partition_t *part; // NULL: the run has only read it
    uint64_t sequence, removed;
} in_place_partition_t;

//  A collection whose changes have not been stored yet.
typedef struct {
    collection_op_t op;
    const collection_command_t *writer; // The last command that changed it
    op_context_t *call;
    uint32_t used_at; // In operations of the run
    tree_draft_t draft;
    uint8_t key[IN_PLACE_DRAFT_KEY];
} open_draft_t;

struct in_place {
    const in_place_job_t *job;
    op_context_t *call; // Of the RUN
    partition_t *home;  // The partition of the RUN's key
    uint32_t slot;      // And its slot
    bool only_reads, may_span;
    bool has_transaction; // See in_place_note_transaction
    bool has_taken_job; // See collection_takes_job

    in_place_outcome_t outcome; // IN_PLACE_DONE until the run is given up
    unsigned refusal;           // The status for IN_PLACE_REFUSED. TRYAGAIN waits for a key
    refusal_t reason;
    char error[WIRE_ERROR_MAX];
    int64_t work;
    size_t bytes;
    uint32_t operations, changes;
    uint64_t saw;

    bytes_t publication;    // Its ID; may be empty
    buf_t unsequenced_keys; // For in_place_sequence, each after its size
    uint64_t last_key_hash;

    request_t request;            // The current operation
    buf_t replies[2], results[2]; // Operations use these in turn

    in_place_actor_t *actors;                  // By index
    in_place_actor_t *joined[VIEW_ACTORS_MAX]; // In the order in which they were needed
    uint32_t joined_count;
    in_place_partition_t *partitions, *written; // By ID, and as a list

    uint64_t awaited[IN_PLACE_AWAITED_KEYS]; // Hashes of keys that had blocked clients but no elements
    uint32_t awaited_count;

    open_draft_t *drafts[IN_PLACE_DRAFTS + 1]; // The open ones come first, and the next one is a spare
    uint32_t open_count;
    open_draft_t draft_memory[IN_PLACE_DRAFTS + 1];
};

static inline room_t
in_place_usage (const storage_t *storage)
{
    return (room_t) { .entries = storage->pool.entries, .bytes = storage->pool.used_bytes };
}

static inline bool
in_place_has_limits (const op_context_t *call)
{
    const storage_config_t *config = &call->storage->config;
    return config->memory_limit || config->entries_limit || (call->map && call->map->eviction);
}

//  Partitions have separate logs, so changes in several of them are atomic only if there are no logs.
static inline bool
in_place_has_no_logs (const storage_t *storage)
{
    return storage->cluster.alone && !storage->cluster.waits && storage->config.durable == DURABLE_NOT
           && !storage->cluster.restoring;
}

//  in_place_scope.c

//  Adds the actor of a context to the run.
void
in_place_join (in_place_t *self, op_context_t *call);
void
in_place_begin_write_set (in_place_t *self, in_place_actor_t *actor);
//  Returns the context for a key, with its partition and store but without its place. NULL: given up.
op_context_t *
in_place_enter (in_place_t *self, bytes_t key);
//  Must precede any change in the context's partition.
void
in_place_prepare_write (in_place_t *self, op_context_t *call);
//  Gives up with an error for the client. Returns false.
bool
in_place_refuse (in_place_t *self, unsigned status, const char *error);
//  The same with the error in a reply, and for a failed allocation.
bool
in_place_refuse_like (in_place_t *self, const reply_t *reply);
bool
in_place_refuse_no_memory (in_place_t *self);

//  in_place_ops.c

//  Stores the open collections, or discards them if the run has been given up.
void
in_place_close_drafts (in_place_t *self);

#endif
