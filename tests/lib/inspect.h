//  inspect: reads and verifies the internal state of a storage, for tests and the simulator.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INSPECT_H_INCLUDED
#define INSPECT_H_INCLUDED

#include "cluster/view/view_codec.h"
#include "data/locks/lock.h"
#include "storage/storage.h"
#include "data/entries/store.h"

//  The state of a partition.
typedef struct {
    role_t role;
    uint64_t epoch;
    uint64_t last, commit; // Log entries: prepared, committed
    uint64_t tenure, tenure_start;
    bool sealed, complete;       // complete: a learner that has its snapshot
    bool leftover;               // It has left the in-sync set, and kept its data
    unsigned move;               // migration_state_t of the migration that this primary runs
    uint64_t log_bytes, waiting; // Uncommitted entries, waiting replies
    uint64_t sessions;
} partition_state_t;
partition_state_t
storage_partition_state (storage_t *self, uint32_t partition);

//  A digest of a partition's entries in AP maps.
uint64_t
storage_ap_digest (storage_t *self, uint32_t partition);

//  The version of a key's entry or tombstone in an AP map, or 0.
uint64_t
storage_ap_version (storage_t *self, uint32_t partition, bytes_t map_name, bytes_t key);

//  A digest of what all copies of a partition must have in common: entries (key, value, version, whether
//  there is a deadline, whether it is a collection) and sessions. Independent of their order.
uint64_t
storage_partition_digest (storage_t *self, uint32_t partition);

//  Equal for tables of locks with equal content, except times.
uint64_t
locks_digest (const locks_t *self);

//  Reports each log entry that a primary commits.
void
storage_watch (storage_t *self, storage_commit_fn *committed, void *arg);

//  Asserts that all totals are exact.
void
storage_verify (storage_t *self);

//  Asserts that kept entries and owned tables match their owners' records. This leaves out replicas that are
//  not in sync, and need not hold after a fuzzer has forged log entries.
void
storage_verify_owners (storage_t *self);

//  Asserts that the structure is consistent.
void
locks_verify (const locks_t *self);

//  Recounts everything and asserts that the accounting is exact.
void
store_verify (store_t *self);

//  Number of buckets examined by a search for this hash.
uint32_t
index_probes (const index_t *self, uint64_t hash);

//  True if both encode to the same bytes (version included).
static inline bool
view_equal (const view_t *self, const view_t *other)
{
    buf_t bytes = BUF_INIT, others = BUF_INIT;
    view_encode (self, &bytes);
    view_encode (other, &others);
    bool equal = !bytes.failed && !others.failed && bytes_equal (buf_bytes (&bytes), buf_bytes (&others));
    buf_clear (&bytes);
    buf_clear (&others);
    return equal;
}

#endif
