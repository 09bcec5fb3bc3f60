//  limits_impl: the private state of this directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LIMITS_IMPL_H_INCLUDED
#define LIMITS_IMPL_H_INCLUDED

#include "eviction.h"
#include "followed_maps.h"
#include "footprint.h"
#include "metadata_memory.h"
#include "reduction.h"
#include "storage_maps.h"

struct limits {
    eviction_t eviction;   // The node's
    eviction_t **evictors; // Of the maps
    uint32_t evictors_count, evictors_room;
    uint32_t primaries;       // Partitions whose primary is here,
    uint32_t node_primaries;  // and in all actors of the node
    portion_t entries, bytes; // Of the node's limits
    uint32_t follow;          // Next map whose portions are adjusted
    uint32_t extra_evictions; // By large writes in this turn
    bool cannot_wait;         // See eviction_debt_insist
    bool maps_declared;       // In the last view
    bool limits_due;          // Out of memory: call limits_refresh again
    uint8_t fit;              // This member's member_fit_t; FIT_ENOUGH where no verdict will come
    bool cannot_evict;        // A limit of the node needed an eviction, and none was possible here
    bool grants_grace;      // See limits_report_intents
    uint64_t alarm_bytes;     // Size of the last write that memory.limit refused
    uint64_t alarm_map_bytes; // And of the last one that a map's limit refused
    uint64_t debt_waiting_since, debt_refused_at, debt_retry_ms; // See eviction_debt_may_grow
    footprint_t footprint;
    followed_maps_t followed;
    metadata_memory_t metadata;
    reduction_t reduction;
    uint64_t sessions_checked; // The last view version whose expired sessions have been dropped
    //  Evictions for other members (replica_room.h)
    bool is_short;     // This member is asking others to evict
    bool is_shrinking; // Some partition is evicting for another member
    uint64_t ask_at;   // When it next checks whether it has to ask
    //  Maps
    map_t *retired;               // Maps that have given up their names: freed in the next turn
    uint32_t spare_at;            // Number of the next map to be checked for emptiness
    map_t *vacant;                // Stands in for removed maps, so that the others keep their numbers
    map_review_t review;
    struct {
        uint64_t shortest;       // Shortest idle time of all maps in milliseconds; 0: none has one
        uint32_t map, partition; // Position of the sweep for idle entries
        uint64_t place;          // In its store (index_each)
    } idle;
};

#endif
