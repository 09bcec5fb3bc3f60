//  in_place: executes a series of operations for one RUN, directly on the stores and within a write set
//  (ADR 32). Nothing is encoded, and the keys need not be known in advance. A run that cannot continue is
//  rolled back. On a standalone node without a disk it may use all partitions, by borrowing their actors.
//  SPDX-License-Identifier: MPL-2.0
#ifndef IN_PLACE_H_INCLUDED
#define IN_PLACE_H_INCLUDED

#include "storage/writes/op_context.h"

typedef struct in_place in_place_t;

//  The first four are sent to gateways as the reason for declining a RUN.
typedef enum {
    IN_PLACE_DECLINED,
    IN_PLACE_SPANS,   // It needs a key of another partition
    IN_PLACE_IS_LONG, // It has used up its budget
    IN_PLACE_WRITES,  // It was sent with the option `read`, but tried to write
    IN_PLACE_DONE,    // The changes are made, and the RUN has been answered
    IN_PLACE_REFUSED  // Nothing has changed, and the RUN has been parked or answered with an error
} in_place_outcome_t;

typedef struct {
    //  Executes the operations and returns the value of the reply. It is repeated if memory had to be freed.
    value_t (*body) (void *arg);
    void *arg;
    int64_t work;     // See pages_source_t.budget
    size_t bytes_max; // For the results of all operations together, and for the reply
    bool one_slot;    // All keys must be in the slot of the RUN's key
    bool is_pipeline; // The commands are independent, so the run is declined where one of them would fail
} in_place_job_t;

//  With at most this many storage actors, a pipeline borrows them in ascending order even if it has to take
//  some that it may not need. The pipelines of several routers then take turns instead of being declined.
#define IN_PLACE_FEW_ACTORS 4

//  Returns NULL if out of memory.
in_place_t *
in_place_new (const storage_t *storage);
//  Accepts NULL.
void
in_place_destroy (in_place_t **self_p);

in_place_outcome_t
in_place_run (in_place_t *self, op_context_t *call, const in_place_job_t *job);
//  Executes and answers an EXEC from this node's own gateway, on keys of one map in any partitions. TRYAGAIN
//  means that nothing was done, and that it has to be committed in steps.
void
in_place_exec (in_place_t *self, op_context_t *call);

//  ------------------------------------------------------------------------------------------------
//  For the body. Functions that return bool return false once the run has been given up. A reply stays valid
//  until the next operation has ended, so it can serve as an argument of that operation.

//  `options` may be NULL.
bool
in_place_operation (in_place_t *self, op_t op, bytes_t key, const value_t *value, const options_t *options,
                    reply_t *reply);
//  Like QUERY or UPDATE. The command must not be one on strings, and must have a valid number of arguments.
bool
in_place_collection (in_place_t *self, const collection_command_t *command, bytes_t key, const bytes_t *args,
                     uint32_t count, reply_t *reply);
//  True if so much is stored that in_place_prefetch pays.
bool
in_place_wants_prefetch (const in_place_t *self);
//  Loads keys that are about to be used into the processor's cache, so that their misses overlap.
#define IN_PLACE_PREFETCHED 16
void
in_place_prefetch (in_place_t *self, const bytes_t *keys, uint32_t count);
//  Checks a condition of EXEC. A different version does not give up the run.
bool
in_place_has_version (in_place_t *self, bytes_t key, uint64_t version);
//  Executes SEQUENCE for the keys used since the last call, if the RUN has the option `publication`, and adds
//  the predecessors to `messages` (protocol/publication.h).
bool
in_place_sequence (in_place_t *self, buf_t *messages);
//  Takes work from the budget.
bool
in_place_spend (in_place_t *self, int64_t work);
//  Only the first reason counts.
bool
in_place_give_up (in_place_t *self, in_place_outcome_t reason);
bool
in_place_is_running (const in_place_t *self);
//  Marks the start of a command or script. In a pipeline, blocked clients come first at this point.
void
in_place_next_command (in_place_t *self);
//  Marks the start of a script or MULTI in a pipeline, whose changes watches must not deliver one by one.
void
in_place_note_transaction (in_place_t *self);
//  Increases with each operation that changes something.
uint32_t
in_place_changes (const in_place_t *self);
//  The size of the values that the run has stored, including the strings that it had to copy to edit them.
uint64_t
in_place_stored_bytes (const in_place_t *self);

#endif
