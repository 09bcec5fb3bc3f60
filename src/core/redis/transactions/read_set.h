//  read_set: copies of the keys that an optimistic transaction has read, with their versions.
//  SPDX-License-Identifier: MPL-2.0
#ifndef READ_SET_H_INCLUDED
#define READ_SET_H_INCLUDED

#include "base/key_index.h"
#include "base/buf.h"
#include "base/timer_heap.h"
#include "storage/maps/missing_keys.h"
#include "storage/storage.h"
#include "node_cache.h"
#include "base/lazy_free.h"

//  What a run has done to a key, as far as its idle timer is concerned.
typedef enum { KEY_NOT_ACCESSED, KEY_ACCESSED, KEY_WRITTEN } key_access_t;

typedef struct {
    buf_t name, value; // An integer is stored as text
    buf_t *leased;     // Of a queue, as in leased_jobs_export (leased_jobs.h); NULL: it has no leased jobs
    uint32_t database;
    uint32_t expected_size;   // Of its next read; 0: unknown
    uint64_t version;         // 0: the key does not exist
    uint64_t watched_version; // As WATCH saw it
    uint64_t paused_version;  // When the command paused
    uint64_t expires_at;      // Unix time in milliseconds; 0: never
    uint64_t read_at_us;      // When another member has read it, by that member's script_clock; otherwise 0
    node_cache_t *nodes;      // Of a collection, whose head is the value; NULL: it has never had any
    uint8_t access;           // A key_access_t, of the last run
    bool must_touch;          // A run has accessed it, so reading it restarts its idle timer
    bool is_collection;
    bool is_integer;
    bool known;    // The value, version and TTL have been read
    bool used;     // The result of the last attempt depends on the key
    bool declared; // Named in the request, so every attempt reads it
    bool watched;
    bool was_read;  // By this attempt or an earlier one
    bool contended; // It has changed between two reads
    bool reserved;  // The command's reservation covers it
    bool has_new_version; // It was found or has changed since the time was chosen (sandbox_time.h)
    //  What the last run has done to the jobs of this queue.
    bool has_copied_leases, has_ended_leases, has_deleted_schedule, has_changed_ttl;
} read_key_t;

//  What a command has computed from the keys so far, while it waits for more of their nodes.
typedef struct {
    void *state; // NULL if no command has paused
    void (*destroy) (void *state);
    uint64_t bytes;
} paused_command_t;

//  Initialize with the secret of the index, and otherwise zeros.
typedef struct read_set {
    key_index_t index;
    read_key_t *keys;
    uint32_t count, capacity;
    paused_command_t paused;
    uint32_t pauses; // How many there have been
    uint32_t default_limit; // Bytes of a read whose size is unknown; 0: reads have no limit
    bool peeks;             // Reads do not restart idle timers, except those of keys with must_touch
} read_set_t;

//  Returns NULL if the key is not in the set. Pointers to keys are valid until a key is added or removed.
read_key_t *
read_set_find (const read_set_t *self, uint32_t database, bytes_t name);
//  Returns the key, adding it as unknown if necessary, or NULL if out of memory.
read_key_t *
read_set_add (read_set_t *self, uint32_t database, bytes_t name);
//  Removes the keys that are not declared, used or reserved.
void
read_set_prune (read_set_t *self);
//  Frees the nodes of large collections, which become unknown but keep their versions. A paused command
//  has to start over.
void
read_set_forget_nodes (read_set_t *self);
//  The same, and also frees all values that are not tiny.
void
read_set_free_values (read_set_t *self);
//  Returns the most bytes that the next read of this key may return, or 0 if there is no limit.
uint64_t
read_set_limit (const read_set_t *self, const read_key_t *key);
//  Returns the option `peek` if the next read of this key must not restart its idle timer, or 0.
static inline option_set_t
read_set_peek_option (const read_set_t *self, const read_key_t *key)
{
    return self->peeks && !key->must_touch ? OPT_peek : 0;
}
//  Called after a complete run. The keys that it has accessed without writing them become unknown, and their
//  next read restarts their idle timers. Returns true if there are any.
bool
read_set_touch_accessed (read_set_t *self);
//  Returns the latest Unix time up to `wall` at which no key has expired yet.
uint64_t
read_set_last_valid (const read_set_t *self, uint64_t wall);

//  The stored values and elements in a set that exceed limits.value_max (ADR 106).
typedef struct {
    uint64_t largest; // 0: there are none
    uint64_t bytes;   // All that has been read of their keys
} oversize_t;
oversize_t
read_set_oversize (const read_set_t *self, uint64_t value_max);

//  Takes over a command's state until read_set_resume.
void
read_set_pause (read_set_t *self, paused_command_t command);
//  Gives that state back to the caller. Returns NULL if there is none, or if a key has changed meanwhile.
void *
read_set_resume (read_set_t *self);
//  Removes all keys. The set can be used again.
void
read_set_clear (read_set_t *self);
//  The same, but leaves a large set to be freed in steps.
void
read_set_discard (read_set_t *self, lazy_queue_t *garbage);

//  Stores what was read, and marks the key as known. Returns false if out of memory.
bool
read_key_store (read_key_t *key, bytes_t value, uint64_t version, uint64_t expires_at);

//  The same for a collection or a key with leased jobs, given the result of a GET with the option `nodes`.
//  The key stays unknown while more nodes have to be fetched.
bool
read_key_store_nodes (read_key_t *key, bytes_t result, uint64_t version, uint64_t expires_at);

//  Returns the version for a condition on the leases that a run has copied (leased_jobs.h), or 0 if it
//  needs none.
uint64_t
read_key_lease_condition (const read_key_t *key);

//  Returns the milliseconds that a key has left at this Unix time, at least 1, or -1 if it never expires.
static inline int64_t
read_key_ttl (const read_key_t *key, uint64_t wall)
{
    if (!key->expires_at)
        return -1;
    return key->expires_at > wall ? (int64_t) sooner (key->expires_at - wall, INT64_MAX) : 1;
}

//  True if WATCH found the key missing, so that its version has to be read with the option `watch`.
static inline bool
read_key_watches_absence (const read_key_t *key)
{
    return key->watched && key->watched_version & MISSING_KEYS_TAG;
}

#endif
