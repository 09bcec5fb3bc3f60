/*  zgrid_watch.h: follow the changes to a key, a prefix or a map.

    SPDX-License-Identifier: MPL-2.0

    A watch delivers every committed change once, and in order for each key. It continues through failovers
    and migrations, and retries for as long as the cluster is unreachable. It needs only the `read`
    permission. A slow watcher does not slow down writers, and buffers at most two batches.

    The cursor is the position after the last change that the program has received. Save it to resume later,
    in any process and at any member. It also advances while nothing changes, so save it after a receive has
    timed out, too. The servers keep a bounded history; zgrid_cursor_expired tells when to start again.

    A watch uses its client's connection and thread, and must be destroyed before the client. A client can
    have many watches and make other calls in between. In a forked child, an inherited watch continues from
    its cursor, independently of the parent.
*/
#ifndef ZGRID_WATCH_H_INCLUDED
#define ZGRID_WATCH_H_INCLUDED

#include <zgrid_client.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct zgrid_watch zgrid_watch_t;

//  Without a key or a prefix, the watch covers the whole map.
typedef struct {
    size_t size;           // sizeof (zgrid_watch_options_t)
    zgrid_bytes_t key;     // Watch only this key. Not set if its data is NULL
    zgrid_bytes_t prefix;  // Watch only the keys with this prefix. Not set if its data is NULL
    bool snapshot;         // First deliver the existing entries as changes, with no gap after them
    uint32_t batch;        // Maximum number of changes in a batch (0: 256; at most 10,000)
    const char *cursor;    // Resume here. The cursor remembers the key, the prefix and the snapshot
    uint32_t heartbeat_ms; // Interval of empty batches while nothing changes (0: 5,000; at most 60,000)
    uint32_t reserved;     // Padding, which is ignored
    bool elements;         // Report what has changed in a collection, and leased jobs. Also set it to resume
    char padding[7];       // Ignored
    bool transactions;     // Allow zgrid_watch_transactions and zgrid_watch_sync. Also set it to resume
} zgrid_watch_options_t;

#define ZGRID_WATCH_OPTIONS_INIT                                                                             \
    {                                                                                                        \
        sizeof (zgrid_watch_options_t), { NULL, 0 }, { NULL, 0 }, false, 0, NULL, 0, 0, false, { 0 }, false  \
    }

typedef enum {
    ZGRID_CHANGE_PUT = 0,       // The value or the TTL was set
    ZGRID_CHANGE_DELETE = 1,    // A client removed the entry
    ZGRID_CHANGE_EXPIRE = 2,    // Its TTL or idle time ran out
    ZGRID_CHANGE_EVICT = 3,     // It was removed to free memory
    ZGRID_CHANGE_COLLECTION = 4, // A hash, list, set, sorted set or stream was written
    //  Only with the option `elements`. The value is a MessagePack map, as in protocol.md (R104).
    ZGRID_CHANGE_ELEMENTS = 5, // The commands that have changed a collection
    ZGRID_CHANGE_LEASE = 6     // A job of a list or sorted set was leased, or its lease has ended
} zgrid_change_kind_t;

typedef struct {
    int kind; // zgrid_change_kind_t
    zgrid_bytes_t key;
    zgrid_bytes_t value; // The value for a PUT, the type such as "list" for a COLLECTION, and otherwise empty
    uint64_t version;
    int64_t ttl_ms; // Milliseconds left, or -1 if there is no TTL
} zgrid_change_t;

//  Returns "put", "delete", "expire", "evict", "collection", "elements" or "lease".
ZGRID_EXPORT const char *
zgrid_change_kind_name (int kind);

//  Returns true if a watch that failed with this status must start again from a snapshot. That is the case
//  for ZGRID_CURSOR_EXPIRED, and for ZGRID_CLUSTER_MISMATCH, which follows a restart without persistence.
ZGRID_EXPORT bool
zgrid_cursor_expired (int status);

//  Opens a watch, and waits up to the client's timeout for its first cursor. Every change that commits after
//  the call returns is delivered. `options` may be NULL, and is copied. Returns ZGRID_OK; ZGRID_MALFORMED for
//  a cursor that is garbled or belongs to another map; ZGRID_CLUSTER_MISMATCH for a cursor from another
//  cluster; ZGRID_CURSOR_EXPIRED; ZGRID_NOT_IN_AP_MODE. After an error, *self_p is NULL and
//  zgrid_client_error has the reason.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_watch_new (zgrid_watch_t **self_p, zgrid_client_t *client, const char *map,
                 const zgrid_watch_options_t *options);

//  Opens a watch without waiting, for event loops. Its first batch shows that it is open, and errors are
//  returned in place of that batch. Returns NULL if out of memory.
ZGRID_EXPORT zgrid_watch_t *
zgrid_watch_start (zgrid_client_t *client, const char *map, const zgrid_watch_options_t *options);

//  Closes a watch and sets *self_p to NULL. Accepts NULL.
ZGRID_EXPORT void
zgrid_watch_destroy (zgrid_watch_t **self_p);

//  Receives the next change, which is valid until the next receive on this watch. Waits up to timeout_ms, or
//  without a limit if that is -1. Returns ZGRID_OK, or ZGRID_TIMEOUT if there is no change yet. Any other
//  status is final, and zgrid_client_error has the reason.
ZGRID_EXPORT int
zgrid_watch_next (zgrid_watch_t *self, zgrid_change_t *change, int timeout_ms);

//  Receives all buffered changes at once, or waits for the next batch. Returns as zgrid_watch_next does. A
//  batch can be empty: when the watch opens, when the snapshot ends, and as a heartbeat on a quiet map.
//  An empty batch still updates the cursor and the two states below.
ZGRID_EXPORT int
zgrid_watch_next_batch (zgrid_watch_t *self, const zgrid_change_t **changes, size_t *count, int timeout_ms);

//  Returns the cursor, which is printable ASCII without spaces and is valid until the next receive. It is
//  empty if zgrid_watch_start had no cursor and the first batch has not been received yet.
ZGRID_EXPORT const char *
zgrid_watch_cursor (const zgrid_watch_t *self);

//  Returns true until the whole snapshot has been received, including the changes made while it ran.
ZGRID_EXPORT bool
zgrid_watch_in_snapshot (const zgrid_watch_t *self);

//  Returns false if the program has received everything that the servers knew of when they sent the last
//  batch, including the snapshot.
ZGRID_EXPORT bool
zgrid_watch_behind (const zgrid_watch_t *self);

//  With the option `transactions`, returns a number for each change of the last zgrid_watch_next_batch, or
//  NULL in place of all zeros. The changes of a transaction across partitions have the same number in the
//  watches of all maps. Other changes have 0, and were made together if they have the same partition and
//  version.
ZGRID_EXPORT const uint64_t *
zgrid_watch_transactions (const zgrid_watch_t *self);

//  With that option, starts to catch up without waiting. Once zgrid_watch_is_synced returns true, the program
//  has received all earlier writes, and the rest of every transaction that any watch had begun to deliver.
ZGRID_EXPORT void
zgrid_watch_sync (zgrid_watch_t *self);
ZGRID_EXPORT bool
zgrid_watch_is_synced (const zgrid_watch_t *self);

//  Calls fn (watch, arg) whenever a batch or an error arrives, in the same way as the callback of a future,
//  and immediately if one is waiting. fn should receive with a timeout of 0 until it gets ZGRID_TIMEOUT,
//  because the next batch is requested only when this one is used up. It may destroy the watch.
typedef void (zgrid_watch_fn) (zgrid_watch_t *watch, void *arg);
ZGRID_EXPORT void
zgrid_watch_on_ready (zgrid_watch_t *self, zgrid_watch_fn *fn, void *arg);

#ifdef __cplusplus
}
#endif

#endif
