//  limits_impl: the private state of this directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LIMITS_IMPL_H_INCLUDED
#define LIMITS_IMPL_H_INCLUDED

#include "eviction.h"
#include "followed_maps.h"
#include "footprint.h"
#include "limit_usage.h"
#include "metadata_memory.h"
#include "storage_maps.h"

//  How a replica takes part in the plan (memory_plan.h).
typedef enum { GROUP_NONE, GROUP_PRIMARIES, GROUP_BACKUPS } plan_group_t;

struct partition_memory {
    bool is_counted; // It is a primary, so its entries count toward the limits of their maps
    bool is_growing; // It is a learner that has needed room, unlike one that only holds outdated data
    //  As of the last measurement (footprint.h)
    uint8_t group; // plan_group_t
    room_t evictable;
    room_t kept;     // The kept entries in maps that evict, which `evictable` leaves out
    uint64_t weight; // In bytes
    //  Targets (memory_targets.h)
    bool is_shrinking, has_request;
    room_t shrink_to; // Primary: the number and memory of its entries at which it stops evicting
    uint64_t least_entries; // It also stops at this number
    room_t keep;      // Backup: what its primary will be asked to keep
};

struct limits {
    eviction_t eviction;   // The node's, with its limits
    eviction_t **evictors; // Of the maps
    uint32_t evictors_count, evictors_room;
    uint32_t primaries;       // Partitions whose primary is here,
    uint32_t node_primaries;  // and in all actors of the node
    uint32_t follow;          // Next map whose reservations are adjusted
    uint32_t extra_evictions; // By large writes in this turn
    bool maps_declared;       // In the last view
    bool limits_due;          // Out of memory: call limits_refresh again
    uint8_t fit;              // This member's member_fit_t; FIT_ENOUGH where no verdict will come
    bool grants_grace;      // See limits_report_intents
    uint64_t alarm_bytes;     // Size of the last write that memory.limit refused
    uint64_t alarm_map_bytes; // And of the last one that a map's limit refused
    uint64_t waiting_since, deferred_at, retry_ms; // Of large writes that have got ROOM_LATER
    uint64_t settings;        // For budget_report_t
    footprint_t footprint;
    followed_maps_t followed;
    metadata_memory_t metadata;
    uint64_t sessions_checked; // The last view version whose expired sessions have been dropped
    uint64_t shed_results_at;  // The earliest time for the next large_results_shed
    //  memory_targets.c
    bool is_shrinking, has_requests; // Some partition has that flag
    bool could_ask;                  // At the last tick, it was allowed to ask other members to evict
    uint64_t send_at;                // When it may ask them again
    uint64_t short_until;            // Ticks are frequent until then
    buf_t plan_replicas;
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

static inline eviction_t *
limits_node (const storage_t *storage)
{
    return &storage->limits->eviction;
}

#endif
