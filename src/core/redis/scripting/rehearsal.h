//  rehearsal: executes the commands of a script on copies of its keys, and notes what changes them, to be
//  done to the real keys afterwards as one record (ADR 32). It has a gateway and a storage of its own, so
//  commands behave and answer as for clients.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REHEARSAL_H_INCLUDED
#define REHEARSAL_H_INCLUDED

#include "redis/connection/exec_value.h"
#include "redis/gateway/gateway.h"
#include "listing.h"
#include "sandbox_time.h"

typedef struct rehearsal rehearsal_t;

//  NULL: out of memory. The caller owns it.
rehearsal_t *
rehearsal_new (const gateway_config_t *config);
//  Accepts NULL.
void
rehearsal_destroy (rehearsal_t **self_p);

//  What a script has logged: so many lines, and those that are kept: each an array of level and text.
#define REHEARSAL_LINE_MAX 512
#define REHEARSAL_LINES_MAX 100
typedef struct {
    uint64_t count;
    buf_t lines;
} rehearsal_log_t;
void
rehearsal_log_add (rehearsal_log_t *log, unsigned level, bytes_t text);

//  Begins a run, without changes. Time stands still until rehearsal_end, which forgets everything; `script`
//  must live as long.
typedef struct {
    read_set_t *keys;   // `used` is set
    listing_t *listing; // Its query is set if a page is missing
    uint32_t keys_max;  // More changes than this are refused
    const struct user
        *user;     // Who runs the script, for rehearsal_permits. NULL: unknown, so that call spoils the run
    size_t memory; // What one command may read; 0: no limit
    timestamps_t moment;
    sandbox_time_t *time;  // For TIME
    view_format_t format;  // The cluster's
    int64_t work;          // The budget of its collection commands (pages_source_t); 0: no limit
    exec_value_t *changes; // Gets the changes, in order
    rehearsal_log_t *log;  // Gets lines of rehearsal_log. NULL: there are none
    //  Reads a key that is not in the set, and adds it. Returns NULL if that is impossible at once. May be
    //  NULL.
    read_key_t *(*fetch) (void *arg, uint32_t database, bytes_t name);
    //  Claims working memory for changes of this total size. If it returns false, the run ends and has to be
    //  repeated.
    bool (*claim) (void *arg, uint64_t bytes);
    void *arg;
} rehearsal_script_t;

void
rehearsal_begin (rehearsal_t *self, const rehearsal_script_t *script);

//  The most that the replies of this run may add up to.
uint64_t
rehearsal_reply_max (const rehearsal_t *self);

//  Says who sends the following commands. False: out of memory.
typedef struct {
    uint32_t database;
    bool is_script;  // Otherwise a transaction, whose commands have been checked already
    bool reads;      // Commands that write are refused
    buf_t *messages; // Gets requests of PUBLISH, which have reached nobody yet
    bool is_last;    // Only one command is left in the run
    bool is_first;   // Nothing has come before it
    bool is_separate;     // The earlier commands of the run belong to other transactions
    uint64_t default_ttl; // Of the database's map; 0: none
} rehearsal_caller_t;
bool
rehearsal_enter (rehearsal_t *self, const rehearsal_caller_t *caller);
void
rehearsal_end (rehearsal_t *self);

//  Returns the command if a script may call it, or NULL. Such commands touch only their keys in the current
//  database.
const struct command *
rehearsal_find_for_scripts (const bytes_t *args, uint32_t count);
//  Executes a command. *reply: in RESP, with a zero behind it, valid until the next call. False: there is no
//  memory, too many keys are missing, or a page of a listing is.
bool
rehearsal_call (rehearsal_t *self, const bytes_t *args, uint32_t count, bytes_t *reply);
//  Tells whether the user may run a command. Returns NULL, or an error text if the command is invalid.
const char *
rehearsal_permits (rehearsal_t *self, const bytes_t *args, uint32_t count, bool *allowed);
void
rehearsal_speak (rehearsal_t *self, unsigned protocol);
void
rehearsal_log (rehearsal_t *self, unsigned level, bytes_t text);
//  What forbids that the changes are made, whatever the script has caught. NULL: nothing.
const char *
rehearsal_fault (const rehearsal_t *self);
//  True if the last command was refused as too large, and this reply of a script passes that error on.
bool
rehearsal_is_limit_error (const rehearsal_t *self, bytes_t reply);

//  True if the run has used up its `work`.
bool
rehearsal_is_exhausted (const rehearsal_t *self);

//  True if a command has used a key that is not in the set, as if it did not exist, a node that is not
//  there, or memory that it could not claim. The run then has to be repeated with everything that is missing.
bool
rehearsal_lacks (const rehearsal_t *self);
//  Becomes true once more keys are missing than are known. Running on until then at least doubles the keys
//  of each repetition, which keeps the total cost linear. Valid as long as the rehearsal.
const bool *
rehearsal_lacks_enough (const rehearsal_t *self);
//  Adds the missing keys in the order of their use, each as its database and its name.
void
rehearsal_list_missing (const rehearsal_t *self, buf_t *names);

#endif
