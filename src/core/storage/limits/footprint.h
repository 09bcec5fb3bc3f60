//  footprint: measures how much memory each replica of a storage actor takes, and how much of that could be
//  evicted. It reports the sums to the other actors (budget.h), and the sizes to the coordinator (ADR 68).
//  SPDX-License-Identifier: MPL-2.0
#ifndef FOOTPRINT_H_INCLUDED
#define FOOTPRINT_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/budgets/budget.h"
#include "storage/maps/storage_types.h"

typedef struct {
    uint64_t due_at;      // When the next routine measurement is taken
    uint64_t earliest_at; // When one may be taken for a decision that needs current figures
    uint64_t kept_due_at; // The same for kept entries, which take longer to measure
    //  The actor's state at the last measurement, which shows whether that is still current
    room_t usage;
    uint64_t expiring, settings;
    room_t candidates; // Its primaries' entries with a TTL, if the node's policy is volatile-lru
    //  The results
    budget_report_t entries, bytes;
    uint64_t evictable; // Bytes, in all replicas
    bool has_queues;    // In its primaries. They count as evictable entries, although they are not
} footprint_t;

struct eviction;

//  What could be evicted from one replica right now. The bytes do not include hash tables.
room_t
footprint_evictable (storage_t *storage, uint32_t local);

//  Measures and reports the actor's replicas, at most every 50 ms.
void
footprint_measure (storage_t *storage, uint64_t now);

//  Makes the actor's report for the limits of the node or a map current. Returns false if it cannot, because
//  measuring again would take too much of the actor's time.
bool
footprint_refresh (storage_t *storage, struct eviction *scope, uint64_t now);

//  Reports without measuring the replicas, which is enough for a map.
void
footprint_report (storage_t *storage, struct eviction *scope, uint64_t now);

//  Reports if the actor's usage has changed by much, so that the others need not wait for its next tick.
void
footprint_follow (storage_t *storage, struct eviction *scope, room_t usage, uint64_t now);

//  The bytes that eviction could free in this actor's replicas, as last measured.
uint64_t
footprint_actor_evictable (const storage_t *storage);

//  The bytes that eviction could free on the whole node, as last measured.
uint64_t
footprint_node_evictable (const storage_t *storage);

//  Adds this actor's report for cluster_set_sizes (cluster/view/sizes.h).
void
storage_encode_sizes (storage_t *self, uint64_t now, buf_t *out);

//  What eviction could free of one map, in all of this actor's replicas.
room_t
footprint_of_map (storage_t *storage, const map_t *map);

#endif
