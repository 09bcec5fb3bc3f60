//  pubsub_actor: delivers published messages to this node's subscribers, and to the members that have any.
//
//  On its pipe, it takes these commands in addition to those of all actors (actor.h):
//    ENDPOINT    Returns the endpoint for subscribers, with the actual port, or "" if there is none
//    MESH        Returns the endpoint for other members in the same way
//
//  On its inproc sockets, it takes:
//    ROUTER `inproc`   From the routers: a mark of up to PUBSUB_MARK_MAX bytes, and a body of PUBLISH,
//                      RELEASE, CHANNELS, NUMSUB and NUMPAT records without attachments. It replies with
//                      the same mark and their replies in order. The reply to a RELEASE comes separately
//    PULL `feed`       From the storage actors: one frame with a body of PUBLISH records. It does not reply,
//                      and counts invalid ones. With the option `fwd`, only this node's subscribers get them
//    DEALER            From the beacon (node_msg.h): VIEW and EVENTS. It sends HERE to request the view
//    XPUBs             From the Redis gateways and from subscribers in this process: subscriptions
//
//  On the network, it takes subscriptions from subscribers (sub_server.h) and from other members (an XPUB),
//  and sends them the matching messages. A SUB does the same in the other direction.
//
//  A subscription is "c" NAME 0 for a channel, "p" PATTERN 0 for a pattern, or "s" TOKEN 0 for a message
//  once all members know the earlier subscriptions (protocol/topic.h). A SUB needs ZMQ_SNDHWM 0 for more
//  than 1,000 of them. Subscribers receive two frames: the topic, and a body (protocol/message.h). A body
//  without messages on a channel or pattern is the notice of a gap.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PUBSUB_ACTOR_H_INCLUDED
#define PUBSUB_ACTOR_H_INCLUDED

#include "cluster/view/lease.h"
#include "actors/runtime/actor.h"
#include "actors/net/conn_queue.h"
#include "actors/net/conn_table.h"
#include "actors/base/log_fn.h"
#include "host/security/keyring.h"

#define PUBSUB_MARK_MAX 64

//  Counters, readable by any thread; their names follow "pubsub_" in stat.def.
#define PUBSUB_COUNTS(COUNT) \
    COUNT (subscribers) \
    COUNT (subscriptions) \
    COUNT (topics) \
    COUNT (patterns) \
    COUNT (idle_topics) \
    COUNT (queued_changes) \
    COUNT (unconfirmed_changes) \
    COUNT (reconnects) \
    COUNT (published) \
    COUNT (sent) \
    COUNT (received) \
    COUNT (dropped) \
    COUNT (refused) \
    COUNT (cut) \
    COUNT (junk)

//  Only the pubsub actor writes these, except that gateways add what they send to queued_changes, and storage
//  actors set events_skipped_at.
typedef struct {
#define COUNT(name) _Atomic uint64_t name;
    PUBSUB_COUNTS (COUNT)
#undef COUNT
    _Atomic uint64_t key_events; // As in topics_stats_t. Set before a barrier is answered
    _Atomic uint64_t events_skipped_at; // See pubsub_config_t
} pubsub_status_t;

typedef struct {
    node_id_t node; // This member
    const char *endpoint; // For subscribers; NULL: only inproc
    const conn_queue_t *clients; // Subscribers who came to the port for clients; NULL: none. Not owned
    conn_table_t *connections;   // Lists them; NULL: none does. Not owned
    const char *mesh_endpoint; // For other members (tcp); NULL: a node without cluster
    const char *local_inproc; // For subscribers in this process
    const char *gateway_inproc; // For the gateway, which subscribes for many clients; NULL: there is none
    const char *inproc; // For requests, and…
    const char *feed_inproc; // …for messages published without a reply
    const char *beacon_inproc; // The beacon's ROUTER "inner"; may be bound later
    int mesh_affinity; // I/O threads for other members; 0: any
    keyring_t *keyring; // Keys and rights of subscribers; NULL: there are no keys
    const curve_config_t *curve; // Keys of the server at `endpoint`; NULL: no encryption. Not owned
    uint64_t message_max; // See pubsub_config_t
    uint64_t queue_max; // Approximate limit of queued bytes for one subscriber; above it messages are lost
    uint64_t subscriptions_max; // Per connection; above it the connection is closed
    uint64_t names_max; // Bytes of all topic names; a connection that exceeds it is closed
    uint8_t seed[HASH_SEED_SIZE];
    const lease_t *lease; // See pubsub_config_t; must outlive the actor
    struct audience *audience; // The same
    bool sentinel_mode;
    pubsub_status_t *status; // Must outlive the actor
    log_fn_t logger;           // Writes to the log
} pubsub_actor_args_t;

extern const actor_spec_t pubsub_actor_spec;

#endif
