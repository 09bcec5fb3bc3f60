//  multi: the commands that a connection has queued since MULTI, and the keys that it watches. For clients
//  that know clusters all keys are in one slot, as in Redis Cluster.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MULTI_H_INCLUDED
#define MULTI_H_INCLUDED

#include "base/buf.h"
#include "base/key_index.h"
#include "redis/protocol/command.h"

//  A queued command, followed by its arguments.
typedef struct queued queued_t;
struct queued {
    queued_t *next;
    const command_t *command;
    redis_request_t *request; // While EXEC is in progress
    command_fn *answer;       // Set if the sandbox has its reply
    bool sandboxed;           // Set by multi_plan: it runs in the sandbox (trial.h)
    uint32_t count;
    bytes_t args[];
};

typedef struct {
    uint32_t database;
    bool known;       // The version is known
    uint64_t version; // Of a missing key: 0, or one with MISSING_KEYS_TAG
    buf_t key;
} watched_t;

typedef struct transaction transaction_t;

//  All zero: nothing queued or watched.
typedef struct {
    bool open;           // Between MULTI and EXEC
    bool broken;         // A command could not be queued: EXEC fails
    bool orders_messages;  // PUBLISH is part of the atomic step
    bool has_default_ttl;  // One of its databases has one
    bool has_atomic_flushes; // Set by multi_plan: they are part of the atomic step
    uint32_t slot;       // Slot of the keys plus 1; 0: no keys so far
    uint32_t count;      // Number of commands
    uint32_t records;    // Keys of all commands, plus commands without keys
    uint64_t bytes;      // Of all arguments and watched keys
    uint64_t oversize;   // Bytes of the arguments that each exceed bytes_max; not part of `bytes`
    queued_t *first, *last;
    watched_t *watched;
    uint32_t watched_count, watched_room;
    key_index_t watched_index;
    uint64_t unguarded;            // Hash of a key whose WATCH has failed, so EXEC must fail too; 0: none
    transaction_t *transaction;    // EXEC is in progress
    struct evaluation *evaluation; // Its sandbox run, if it has one
} multi_t;

//  What is accepted.
typedef struct {
    uint64_t bytes_max; // Of all arguments and watched keys
    uint64_t oversize_max; // Of the arguments that name larger stored values
    bool spread;        // Keys may be in several slots
    const hash_secret_t *secret;
} multi_limits_t;

//  Queues a command. Returns NULL, or an error text and changes nothing: the keys are in different slots, or
//  a limit is exceeded.
const char *
multi_queue (multi_t *self, const command_t *command, const bytes_t *args, uint32_t count,
             const multi_limits_t *limits);

//  Adds watched keys, with unknown versions; keys already watched keep theirs. NULL or an error, as above.
const char *
multi_watch (multi_t *self, uint32_t database, const bytes_t *keys, uint32_t count,
             const multi_limits_t *limits);
//  Records that a WATCH of this key has failed, which a client that pipelines does not know when it sends
//  EXEC. A client that watches the same key again is retrying, so multi_watch then forgets the failure.
void
multi_note_failed_watch (multi_t *self, bytes_t key);
//  Removes the keys whose versions did not become known.
void
multi_unwatch_unknown (multi_t *self);
void
multi_unwatch (multi_t *self);

//  Decides which commands run in the sandbox. Returns NULL, or the reason why the commands cannot take
//  effect in their order, with the offending command in *culprit_p. `level` is the cluster's format level.
const char *
multi_plan (multi_t *self, uint32_t partitions, uint32_t level, const command_t **culprit_p);
//  True if the command belongs to an atomic step. Valid after multi_plan.
bool
multi_is_atomic (const multi_t *self, const command_t *command);
//  A flush that is not part of an atomic step divides the transaction into several steps. Returns the flush
//  that ends the step which begins at `first`, or NULL.
queued_t *
multi_end_of_step (const multi_t *self, queued_t *first);

//  Resets everything. There must be no transaction.
void
multi_clear (multi_t *self);

//  True if the command has keys, so that its records belong to the atomic part of EXEC.
bool
multi_has_keys (const command_t *command);
//  True for FLUSHDB and FLUSHALL.
bool
multi_is_flush (const command_t *command);
//  True for a valid SELECT. Sets *database_p then.
bool
multi_selects (const queued_t *queued, uint32_t databases, uint32_t *database_p);

#define MULTI_TOO_MANY "ERR a transaction or script is limited to 200,000 keys or commands; split it up"
#define MULTI_TOO_LARGE "ERR a script or command needs more memory than gateway.transaction_bytes allows"

#endif
