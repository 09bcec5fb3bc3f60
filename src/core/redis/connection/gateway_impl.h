//  gateway_impl: the private state of a gateway. Only the files that implement the gateway include this, and
//  tools/check-layers.sh lists them. All others use gateway_context.h, gateway_access.h and gateway_parts.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATEWAY_IMPL_H_INCLUDED
#define GATEWAY_IMPL_H_INCLUDED

#include "command_order.h"
#include "gateway_access.h"
#include "gateway_parts.h"
#include "redis/node/info_counters.h"

#define GATEWAY_SPARE_REQUESTS 4096
#define GATEWAY_FULL_MS 10000
#define GATEWAY_PROTOCOLS 2                      // RESP 2 and 3
#define GATEWAY_READ_REMOTE (-1)                 // gateway_found_t.status

#define GATEWAY_WINDOWS 16 // Queued records, in windows, including the one in flight

//  A read that is queued to be executed together with others.
typedef struct {
    redis_request_t *request;
    bytes_t key;
    redis_reply_fn *then;
    uint64_t mark;
} read_t;

struct gateway {
    gateway_context_t context;
    gateway_parts_t parts;
    gateway_group_t own_group; // Used if the port has no group
    uint64_t memory;           // Its share of the group's

    //  Connections
    TAILQ_HEAD (, connection) connections; // Oldest first
    hash_table_t by_id;                    // The same connections; the id is the hash
    LIST_HEAD (, connection) ready;        // With output, or to be closed
    LIST_HEAD (, connection) resuming;     // May continue with input already read
    bool stalled;                          // Some connection stopped because the gateway was full
    uint64_t resume_backlog; // The largest backlog at which a paused subscriber may continue, or 0

    //  Requests
    redis_request_t *spare;
    uint32_t spares;
    read_t reads[GATEWAY_READS_MAX];
    uint32_t reads_count;
    bool reading; // Results of reads are being delivered
    buf_t copy;   // Values found by reads
    buf_t words;  // The value of a QUERY or UPDATE that is being sent
    TAILQ_HEAD (, deferred) deferred;
    TAILQ_HEAD (, deferred) postponed; // They wait for another thread, and look again at `postponed_until`
    uint64_t postponed_until;
    hash_table_t queues; // Of optimistic commands that take turns (optimistic.c)
    lazy_queue_t garbage;

    //  Messages and scripts
    subscriptions_t *subscriptions;
    subscriptions_t *sentinel_subscriptions; // Of the Sentinel port, which receives no published messages
    buf_t encoded[GATEWAY_PROTOCOLS];        // A published message for each protocol; empty: not encoded yet
    script_texts_t texts;                    // Scripts that were sent here, or copied from another gateway
    uint32_t batch_seed;                     // For the random numbers of scripts

    //  Reasons why a write may be refused or delayed (command_order.c)
    bool is_evicting;          // Large writes may have to wait (storage/limits/storage_limits.h)
    bool has_evicting_maps;    // Some map has its own eviction policy
    bool has_faults;           // Some partition has a suspected replica, or too few for some map
    order_extent_t extents[ORDER_EXTENTS];

    //  INFO and CONFIG
    command_stats_t command_stats;
    info_errors_t error_codes;
    info_sample_t samples[2]; // The last one and the one before it, at least a second apart
    uint64_t probe_at;        // When a plain INFO looks at all databases again
    char **tuned;             // Values that CONFIG SET has stored, by setting; NULL: none
    uint32_t tuned_count;
};

_Static_assert (offsetof (gateway_t, context) == 0, "gateway_context relies on this");
_Static_assert (offsetof (gateway_t, parts) == sizeof (gateway_context_t), "gateway_parts relies on this");

#endif
