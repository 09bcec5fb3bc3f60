//  footprint: measures how much memory each replica of a storage actor takes, and how much of that could be
//  evicted. Making room and placing replicas both depend on these figures (ADR 68).
//  SPDX-License-Identifier: MPL-2.0
#ifndef FOOTPRINT_H_INCLUDED
#define FOOTPRINT_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

//  What a reduction is planned from. No replica is in both sums.
typedef struct {
    room_t reducible; // What can be evicted from the replicas that are in sync
    room_t unsynced;  // All that learners and former replicas hold
} reduction_basis_t;

typedef struct {
    uint64_t due_at;          // When the next measurement may be taken
    uint64_t kept_due_at;     // The same for kept entries, which take longer to measure
    room_t primaries;         // What this actor can evict itself
    room_t backups, learners; // What other members can evict from its replicas
    uint64_t published;       // Its contribution to the node's budget_t.evictable
    reduction_basis_t basis;  // Its contribution to footprint_node_basis
    uint32_t primary_count, backup_count;
} footprint_t;

//  What could be evicted from one replica right now. The bytes do not include hash tables.
room_t
footprint_evictable (storage_t *storage, uint32_t local);

//  Updates storage_t.footprint and each partition's `evictable`. Does nothing before `due_at`.
void
footprint_measure (storage_t *storage, uint64_t now);

//  The bytes that eviction could free in this actor's replicas, as last measured.
uint64_t
footprint_actor_evictable (const storage_t *storage);

//  The bytes that eviction could free on the whole node, as last measured.
uint64_t
footprint_node_evictable (const storage_t *storage);

//  The sums of all actors of the node, as last measured.
reduction_basis_t
footprint_node_basis (const storage_t *storage);

//  Adds this actor's report for cluster_set_sizes (cluster/view/sizes.h).
void
storage_encode_sizes (storage_t *self, uint64_t now, buf_t *out);

//  What eviction could free of one map, in all of this actor's replicas.
room_t
footprint_of_map (storage_t *storage, const map_t *map);

#endif
