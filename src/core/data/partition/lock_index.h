//  lock_index: finds the intent that locks a key, in constant time. It is derived from a partition's intents,
//  and is neither replicated nor stored. Keys are identified by their 64-bit hashes, so a collision only
//  makes a request wait.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOCK_INDEX_H_INCLUDED
#define LOCK_INDEX_H_INCLUDED

#include "base/hash_table.h"
#include "data/entries/store.h"

//  What prepared intents will add. It is estimated when they are prepared, so a later primary does not know
//  it.
typedef struct {
    uint64_t entries, bytes;
    uint64_t deferred_bytes; // More bytes, for which entries are evicted only after the commit
} promise_t;

//  An intent that still has to be ended. The times and `owner_starts` belong to intent_monitor.c.
typedef struct {
    bytes_t key;
    uint64_t version;
    bool locks_keys; // Otherwise it is a decision that waits for the other parts
    uint64_t seen_at, report_at, owner_starts;
} open_intent_t;

//  Initialize with zeros.
typedef struct {
    hash_table_t intents, locks;
    uint64_t summary;          // The read_guard_bit of every locked key
    promise_t promised;        // By all intents
    promise_t next_promise;    // Set by the caller, for an intent that the next update finds
    uint64_t next_prepared_at; // The same
    bool is_incomplete;        // Memory was short, so every key counts as locked
} lock_index_t;

void
lock_index_clear (lock_index_t *self);

//  Follows the changes in the partition's store of intents, which may be NULL. Only new intents are decoded.
void
lock_index_update (lock_index_t *self, store_t *intents, const hash_secret_t *secret);

//  Visits all intents except the records of aborts.
void
lock_index_visit (const lock_index_t *self, void (*visit) (void *arg, open_intent_t *intent), void *arg);

//  Identifies the holder of an intent's locks. The slices of a transaction share their locks.
uint64_t
lock_index_holder (bytes_t intent_key);

//  The hash under which a key is locked. A queue shares its lock with its schedule, which a push may change.
uint64_t
lock_index_hash (const hash_secret_t *secret, bytes_t key);

//  The hash under which a prepared HELD pins a lock. It differs from that of the entry with the same name.
uint64_t
lock_index_pin (const hash_secret_t *secret, bytes_t map, bytes_t key);

//  True if the key with this hash is locked by anyone but the two holders, each of which may be 0.
bool
lock_index_conflicts (const lock_index_t *self, uint64_t key_hash, const uint64_t own[2]);
//  True if a transaction that may have been acknowledged has yet to write the key.
bool
lock_index_may_have_changed (const lock_index_t *self, uint64_t key_hash);

//  True if any key of the map with this hash is locked.
bool
lock_index_has_map (const lock_index_t *self, uint64_t map_hash);

//  True if a key of that map is locked by an intent with `by_parts` that was prepared no later than `time`.
[[nodiscard]] bool
lock_index_may_be_acknowledged (const lock_index_t *self, uint64_t map_hash, uint64_t time);

//  Returns when this primary has prepared the intent, or 0 if it has found it in the store.
[[nodiscard]] uint64_t
lock_index_prepared_at (const lock_index_t *self, const hash_secret_t *secret, const entry_t *intent);

//  Adds the promises of the intents that use the map with this hash.
void
lock_index_add_promises (const lock_index_t *self, uint64_t map_hash, promise_t *sum);

//  The key that a request waits for, and the holders whose locks it may ignore (lock_index_conflicts).
typedef struct {
    uint64_t key_hash, own[2];
} intent_conflict_t;

#endif
