//  gateway_group: what the gateways of one node share, so that clients see them as one server. Each gateway
//  runs on the thread of its router. Rare commands reach the others through gateway_port_t.visit. The data
//  path uses only the atomic variables below, and never waits for another gateway.
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATEWAY_GROUP_H_INCLUDED
#define GATEWAY_GROUP_H_INCLUDED

#include "base/hash.h"
#include "router/transactions/committer.h"
#include "redis/notifications/subscriptions.h"
#include "working_memory.h"

#define GATEWAY_GROUP_MAX 64                // Gateways
#define GATEWAY_INBOX_BYTES_MAX (16u << 20) // Of the invalidations that wait for one gateway

//  An invalidation for a connection of another gateway (CLIENT TRACKING REDIRECT).
typedef struct gateway_notice {
    struct gateway_notice *next;
    uint64_t connection;
    uint64_t databases; // Bit mask of those that the keys may belong to
    size_t size;
    uint8_t keys[]; // A RESP array; empty: all keys
} gateway_notice_t;

typedef struct {
    gateway_notice_t *_Atomic newest;
    _Atomic uint64_t bytes;
    _Atomic bool overflowed; // A notice was dropped
} gateway_inbox_t;

//  Initialize with zeros. It must outlive its gateways.
typedef struct {
    _Atomic uint64_t last_id;        // Of connections
    _Atomic uint64_t memory;         // Bytes of all buffers, as last reported by each gateway
    _Atomic uint64_t used, nonempty; // Bit masks of databases: selected so far; found with keys by INFO
    _Atomic uint64_t slow_since, samples_since; // SLOWLOG RESET and LATENCY RESET, Unix time in milliseconds
    _Atomic uint64_t last_slow,
        last_slow_reset;                    // Numbers of slow commands: the newest, and that at the reset
    _Atomic uint64_t start;                     // See intent_name_t; 0 before the first gateway exists
    _Atomic uint32_t long_scripts;              // On the script thread, or waiting for it
    _Atomic bool is_stopping;                   // That thread is being stopped, which ends its scripts
    _Atomic uint64_t log_second, log_lines;     // Lines of redis.log in that second
    _Atomic uint32_t tickets, tickets_by_key[4096]; // Of blocked clients (blocking.h)
    _Atomic uint64_t *queued_ms;                // See committer_config_t
    log_positions_t *positions;                 // The same
    committer_locks_t locks;
    working_memory_t working_memory;
    subscriptions_totals_t subscriptions;
    gateway_inbox_t inboxes[GATEWAY_GROUP_MAX];
    _Atomic bool was_probed;           // See gateway_port_t.probed
    _Atomic bool has_sentinel_clients; // SENTINEL has been used since the start
    subscriptions_totals_t sentinel_subscriptions;
} gateway_group_t;

//  Frees the notices that were never delivered.
void
    gateway_group_clear (gateway_group_t *self);

//  Adds a notice, from any thread. Returns true if the inbox's gateway has to be woken.
bool
    gateway_inbox_post (gateway_inbox_t *self, uint64_t connection, uint64_t databases, bytes_t keys);
//  Removes all notices and returns them, oldest first. The caller frees each with mem_free.
gateway_notice_t *
    gateway_inbox_take (gateway_inbox_t *self);

//  Counts the tickets for this key, and for others with a similar hash.
static inline _Atomic uint32_t *
gateway_group_tickets_for (gateway_group_t *self, bytes_t key)
{
    size_t count = sizeof self->tickets_by_key / sizeof *self->tickets_by_key;
    return &self->tickets_by_key[hash_bytes (key) % count];
}

#endif
