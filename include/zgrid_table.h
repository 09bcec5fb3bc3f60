/*  zgrid_table.h: followed tables, which are read-only local copies of a map or of a prefix.

    SPDX-License-Identifier: MPL-2.0

    A table is read without a round trip, and is therefore not linearizable. It keeps its contents during an
    outage. After an expired cursor or a restore, it loads a new snapshot and swaps that in whole. It retries
    whatever an operator can undo, such as a denial, and is stale meanwhile.

    A table changes by whole commits. A commit is one write or one transaction, or several whole ones, so the
    table never shows part of a transaction. Writes that stay within one hash tag arrive in their order, but
    separate writes to different hash tags have no order.

    Like a watch, a table uses its client's connection and thread, and must be destroyed before the client. It
    is updated only within its own waits, zgrid_client_process and the client's blocking calls, so all reads
    between two such calls see the same state.
*/
#ifndef ZGRID_TABLE_H_INCLUDED
#define ZGRID_TABLE_H_INCLUDED

#include <zgrid_client.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct zgrid_table zgrid_table_t;

typedef enum {
    ZGRID_TABLE_SET = 0,     // The key is new, or has a different value
    ZGRID_TABLE_DEL = 1,     // The key was removed from the table
    ZGRID_TABLE_SYNCED = 2,  // The table has caught up, for the first time or after it was stale
    ZGRID_TABLE_STALE = 3,   // The table may be outdated; see zgrid_table_stale_reason
    ZGRID_TABLE_SKIPPED = 4, // The key holds a collection and is left out. The value names its type
    ZGRID_TABLE_FAILED = 5,  // The table gets no more updates; see zgrid_table_error
    //  Only with the option `rows`. A hash that is removed is one ZGRID_TABLE_DEL, whatever its size.
    ZGRID_TABLE_HASH = 6,    // The key holds a new hash, or `loading` or `owned` has changed
    ZGRID_TABLE_ROW_SET = 7, // A row is new, or has a different value
    ZGRID_TABLE_ROW_DEL = 8  // A row was removed from a hash that remains
} zgrid_table_event_t;

//  Receives a zgrid_table_event_t after the whole commit is visible. The key and the value are empty if the
//  event has none. It runs like the callback of a future, and may read the table but must not destroy it.
typedef void (zgrid_table_fn) (void *arg, int event, zgrid_bytes_t key, zgrid_bytes_t value);

//  One difference that a commit has made. Each of its three byte strings is followed by a zero byte.
typedef struct {
    int event;           // A zgrid_table_event_t that concerns a key or a row
    bool owned, loading; // Of a hash after the commit; see zgrid_table_hash_t
    zgrid_bytes_t key, field, value;
} zgrid_table_change_t;

//  Receives all differences of a commit, if there are any. It runs like a zgrid_table_fn, and after those of
//  the same commit. The changes are valid during the call.
typedef void (zgrid_commit_fn) (void *arg, const zgrid_table_change_t *changes, size_t count);

typedef struct {
    size_t size;               // sizeof (zgrid_table_options_t)
    zgrid_bytes_t prefix;      // Follow only the keys with this prefix
    zgrid_table_fn *on_change; // May be NULL. It gets all events except those of rows
    void *arg;                 // For the callbacks
    uint64_t max_entries;      // The table fails with ZGRID_TOOBIG beyond this (0: 1,000,000)
    uint64_t max_bytes;        // The same for the total size of keys, values and rows (0: 1 GiB)
    zgrid_commit_fn *on_commit; // May be NULL
    bool rows; // Also follow the rows of hashes and owned tables
} zgrid_table_options_t;

#define ZGRID_TABLE_OPTIONS_INIT                                                                             \
    {                                                                                                        \
        sizeof (zgrid_table_options_t), { NULL, 0 }, NULL, NULL, 0, 0, NULL, false                           \
    }

//  Starts to follow a map, without waiting for a server. `options` may be NULL, and is copied. Returns
//  ZGRID_OK, ZGRID_MALFORMED or ZGRID_NOMEM. After an error, *self_p is NULL and zgrid_client_error has the
//  reason.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_table_new (zgrid_table_t **self_p, zgrid_client_t *client, const char *map,
                 const zgrid_table_options_t *options);

//  Destroys a table and sets *self_p to NULL. Accepts NULL.
ZGRID_EXPORT void
zgrid_table_destroy (zgrid_table_t **self_p);

//  Waits until the table is not stale, for up to timeout_ms or without a limit if that is -1. Returns
//  ZGRID_OK, ZGRID_TIMEOUT, or the error that has ended the table. Until the servers have first accepted the
//  table, it also returns their rejection, although the table keeps trying.
ZGRID_EXPORT int
zgrid_table_wait_synced (zgrid_table_t *self, int timeout_ms);

//  Waits until the table has every write that was acknowledged before this call, to any client. That takes at
//  least one round trip. Returns as zgrid_table_wait_synced does, or ZGRID_MALFORMED in a callback.
ZGRID_EXPORT int
zgrid_table_sync (zgrid_table_t *self, int timeout_ms);

//  Returns true before the first snapshot, after a failure, and from at most 5 s into an outage until the
//  table has caught up again. A table also becomes stale if you do not run its client for that long.
ZGRID_EXPORT bool
zgrid_table_stale (const zgrid_table_t *self);

//  Returns why the table is stale, and copies the message to `why`, which has `size` bytes. Returns ZGRID_OK
//  if it is synced, or has only just started.
ZGRID_EXPORT int
zgrid_table_stale_reason (const zgrid_table_t *self, char *why, size_t size);

//  The same, but only for an error that has ended the table, such as ZGRID_TOOBIG for its limits, or a
//  rejection that is being retried, such as ZGRID_DENIED or ZGRID_NOT_IN_AP_MODE. An outage is not an error.
ZGRID_EXPORT int
zgrid_table_error (const zgrid_table_t *self, char *why, size_t size);

//  Returns false if the key is missing or holds a hash. Otherwise sets *value, unless that is NULL, to bytes
//  that are followed by a zero byte and are valid until the table is next updated.
ZGRID_EXPORT bool
zgrid_table_get (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_bytes_t *value);

//  Returns the number of entries. A hash counts as one.
ZGRID_EXPORT size_t
zgrid_table_size (const zgrid_table_t *self);

//  Calls fn for each entry, in no particular order, with ZGRID_TABLE_SET or ZGRID_TABLE_HASH. fn must not use
//  the client.
ZGRID_EXPORT void
zgrid_table_each (const zgrid_table_t *self, zgrid_table_fn *fn, void *arg);

typedef struct {
    size_t count; // Of its rows
    bool owned;   // It is an owned table (zgrid_presence.h), which exists even without rows
    bool loading; // Its owner is storing rows in pieces. They appear in the commit that ends the load
} zgrid_table_hash_t;

//  Returns false unless the key holds a hash. Otherwise sets *hash, unless that is NULL.
ZGRID_EXPORT bool
zgrid_table_hash (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_table_hash_t *hash);

//  Like zgrid_table_get, for one row of a hash.
ZGRID_EXPORT bool
zgrid_table_row (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_bytes_t field, zgrid_bytes_t *value);

//  Like zgrid_table_each, for the rows of a hash. fn gets ZGRID_TABLE_ROW_SET, the field and the value.
ZGRID_EXPORT void
zgrid_table_each_row (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_table_fn *fn, void *arg);

#ifdef __cplusplus
}
#endif

#endif
