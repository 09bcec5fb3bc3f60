//  metadata_memory: counts locks, fences and sessions toward memory.limit (replication 19).
//
//  They are never evicted. Entries make room for them, but only when a client's write adds data. Loading,
//  replicating or upgrading therefore never evicts or rejects anything because of them (ADR 87).
//
//  A partition that had them before they counted keeps an allowance (lock.h), so its workload still fits.
//  SPDX-License-Identifier: MPL-2.0
#ifndef METADATA_MEMORY_H_INCLUDED
#define METADATA_MEMORY_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

//  These sizes are per storage actor.
#define METADATA_UNCOUNTED (256U << 10)   // A few sessions must not crowd the entries out of a small limit
#define METADATA_LOCK_RESERVE (4U << 20)  // Locks up to this size are granted even if memory is full
#define METADATA_FENCE_RESERVE (1U << 20) // The same for the fences of missing keys

//  A node that evicts stops adding metadata at these shares of its limit. Otherwise it would evict every
//  entry, and then refuse all writes. Sessions get more, so that fences cannot lock out new clients.
#define METADATA_NAMES_PERCENT 75
#define METADATA_SESSIONS_PERCENT 90

typedef struct {
    uint64_t locks, fences, sessions;
    uint64_t results;   // The part of `sessions` that is kept for retries
    uint64_t allowance; // This much of their sum does not count
} metadata_bytes_t;

typedef struct {
    metadata_bytes_t bytes; // The last measurement, plus what was admitted since
    uint64_t due_at;        // Of the next measurement
    uint64_t published;     // This actor's part of the node's total
} metadata_memory_t;

struct storage;

//  Adds up the tables of all replicas in this actor.
metadata_bytes_t
metadata_measure (const struct storage *storage);

//  This many bytes of an actor's results do not count toward the limit. Like replies that are on their way,
//  they must not displace entries, and a value that has been removed must leave room for another at once.
uint64_t
metadata_uncounted_results (const struct storage *storage);

//  Call after loading data whose metadata did not count toward the limit when it was written. It gives an
//  allowance to each partition that has none, and returns true if there was such a partition.
bool
metadata_grant_allowances (struct storage *storage);

//  Keeps the node's total up to date. Call it at `due_at`, with the result of limits_bytes_left.
void
metadata_follow (struct storage *storage, int64_t left, uint64_t now);

//  The bytes that count toward the node's limit, from all actors.
uint64_t
metadata_node_bytes (const struct storage *storage);

//  True if the node evicts, and metadata takes at least this share of its limit.
bool
metadata_crowds_out_cache (const struct storage *storage, unsigned percent);
//  Raises FINDING_NEAR_LIMIT before that happens, or before metadata fills a node that does not evict.
void
metadata_check_limit (struct storage *storage, int64_t left, uint64_t now);

//  In the following functions, `left` is the result of limits_bytes_left.

//  Returns by how much the node would exceed its limit with `more` bytes, or 0 if no metadata counts.
uint64_t
metadata_excess (const struct storage *storage, int64_t left, uint64_t more);

//  Returns true if a write may add this many bytes, because they fit or eviction will make room for them.
bool
metadata_admit_write (struct storage *storage, int64_t left, uint64_t bytes, uint64_t now);

//  The same for a new name in a lock table. Neither function evicts, so pointers to entries stay valid.
typedef enum { METADATA_LOCK, METADATA_FENCE_OF_ENTRY, METADATA_FENCE_OF_MISSING_KEY } metadata_kind_t;
bool
metadata_admit_name (struct storage *storage, int64_t left, metadata_kind_t kind, uint64_t bytes,
                     uint64_t now);

//  The part of the node's metadata that the entries have to make room for. It grows with each write that was
//  admitted without room, and the plan subtracts it from the limit.
uint64_t
metadata_charged (struct storage *storage);

//  True if this actor adds anything to the node's total.
bool
metadata_is_counted (const struct storage *storage);

#endif
