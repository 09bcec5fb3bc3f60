//  sim_redis_history: what the Redis clients sent and received, and when their writes were committed.
//
//  The workload makes every reply reveal the version of its key. The first REDIS_LOGS keys are *logs*: shared
//  strings and lists to which each write appends a unique token, so that their version is their length. The
//  other keys are *cells*, which one command creates (version 1) and at most one removes (version 2).
//
//  A *tick* counts the events of the history, and so orders those that happen at the same simulated time.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_REDIS_HISTORY_H_INCLUDED
#define SIM_REDIS_HISTORY_H_INCLUDED

#include "sim.h"

#define REDIS_CALLS_MAX 1000
#define REDIS_ACCESSES 2 // The most keys that one call uses
#define REDIS_STRINGS 4  // The logs below this are strings, and the others are lists
#define REDIS_LOGS 7
#define REDIS_KEYS_MAX (REDIS_LOGS + REDIS_CALLS_MAX * REDIS_ACCESSES)
#define REDIS_SUBSCRIBERS 2
#define REDIS_TOKEN_SIZE 6
#define REDIS_TOKEN "<%04u>" // Holds the number of a call
#define REDIS_KEY "[%04u]"
#define REDIS_CHANNEL "news"

//  The groups of commands that the contract in doc/consistency.md distinguishes.
typedef enum { CALL_PLAIN, CALL_RENAME, CALL_PUBLISH, CALL_SCRIPT, CALL_EXEC } call_kind_t;

typedef enum { CALL_UNANSWERED, CALL_SUCCEEDED, CALL_REFUSED, CALL_TIMEOUT, CALL_MAYBE } call_outcome_t;

typedef struct {
    enum { ACCESS_READ, ACCESS_APPEND, ACCESS_CREATE, ACCESS_REMOVE } kind;
    uint32_t key;
    uint32_t result;  // From the reply: the length of a log, or a number of cells
    uint32_t version; // That the write produced; 0 if it had no effect
    uint64_t applied; // The tick at which the write was committed; 0 if it never was
    bool is_early;    // It may have taken effect before that, see s_note_applied
} redis_access_t;

//  A command, or a whole MULTI block.
typedef struct {
    const char *name;
    call_kind_t kind;
    uint32_t connection;
    uint32_t slot; // Of its gateway
    uint32_t packet; // Calls with the same number reach the gateway together
    uint32_t count;
    redis_access_t accesses[REDIS_ACCESSES];
    bool publishes;
    uint32_t preamble; // The replies still to come before that of EXEC
    call_outcome_t outcome;
    bool is_unavailable;               // It was refused with CLUSTERDOWN, NOREPLICAS or MISCONF
    bool is_write_error;               // With one of the last two
    uint32_t receivers;                // The result of PUBLISH
    uint64_t sent, prepared, answered; // Ticks; `prepared` is that of the first intent with its token
    uint64_t heard[REDIS_SUBSCRIBERS];          // The ticks at which its message arrived
    uint64_t heard_us[REDIS_SUBSCRIBERS];       // The times at which it did
    uint32_t heard_on[REDIS_SUBSCRIBERS];       // The connections on which it did
    bool is_late[REDIS_SUBSCRIBERS]; // Its member or that of the subscriber had a fault in the meantime
    uint64_t sent_us, answered_us, resumed_us; // `resumed_us` is the end of its member's last pause
    uint64_t abandoned_us; // When its connection closed, if it had no answer by then
} redis_call_t;

typedef struct {
    redis_access_t *creation, *removal;
    uint64_t prepared; // The tick of the first intent that names the key
    bool is_string;
} redis_key_t;

typedef struct {
    sim_t *sim;
    uint64_t tick, last_write;
    uint32_t calls_count, keys_count;
    redis_call_t calls[REDIS_CALLS_MAX];
    redis_key_t keys[REDIS_KEYS_MAX];
} redis_history_t;

//  Finds the next token (`bracket` is '<') or key ('[') and skips it. Returns false if there is none.
bool
redis_history_scan (bytes_t *text, char bracket, uint32_t *number);

//  Notes the writes in a log entry that has just been committed.
void
redis_history_committed (redis_history_t *self, bytes_t entry);

//  Takes the versions of a log's writes from its final value.
void
redis_history_set_final (redis_history_t *self, uint32_t key, bytes_t value);

//  Returns true if any of its writes or its message took effect.
bool
redis_call_has_effect (const redis_call_t *call);

//  Adds a random call, and appends its RESP (sim_redis_workload.c). A `theme` selects the mix of commands.
#define REDIS_THEMES 8
#define REDIS_THEME_LOGS 0 // Only appends and reads, which depend on each other
#define REDIS_THEME_TRANSACTIONS 5
redis_call_t *
redis_workload_add (redis_history_t *self, uint32_t theme, buf_t *out);

//  Checks the contract (sim_redis_judge.c).
void
redis_judge (const redis_history_t *self);

#endif
