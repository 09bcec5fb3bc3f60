//  router_actor: serves client connections of every protocol. A node has several routers, and the first one
//  deals out the connections that it accepts. A router executes requests on its own thread by borrowing a
//  storage actor, or forwards them to their primary and keeps them until they are answered (forward.h).
//
//  On its pipe, it takes these commands in addition to those of all actors (actor.h):
//    ENDPOINT                         Returns the client endpoint, with the actual port
//    REDIS                            Returns the endpoint for Redis clients (gateway_host.h)
//    ADDRESS cluster_port port host   Sets the address that the gateway announces
//
//  On its inproc sockets, it exchanges these messages:
//    ROUTER for clients    Takes requests (protocol/op.def) from embedded clients, the HTTP actor and other
//                          routers, and sends replies and pushes
//    ROUTER for storage    Sends requests to storage actors that it cannot borrow, and takes replies
//                          (storage_msg.h)
//    DEALER to the beacon  Sends HERE, APPLIED and RECORD. Takes VIEW, ANSWER, EVENTS and INTENTS
//                          (node_msg.h)
//    DEALER to pubsub      Sends PUBLISH, RELEASE, CHANNELS, NUMSUB and NUMPAT, and takes the replies
//    DEALER to router 0    Sends transactions that can share a commit there, and takes the replies
//  Its Redis gateway adds these:
//    SUB to pubsub         Sends subscriptions, and takes published messages and key events
//    DEALERs to scripts    Sends long jobs, and takes them back when they are done (script_actor.h)
//    DEALER to passwords   Sends passwords, and takes the verdicts (password_actor.h)
//
//  On the network, it takes requests from ZeroMQ clients and commands from Redis clients, and sends them
//  replies and pushes. It forwards requests to the storage actors and routers of other members, and takes
//  their replies (owner_connections.h). Connections of HTTP clients and subscribers are passed on to the
//  HTTP and pubsub actors (conn_queue.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef ROUTER_ACTOR_H_INCLUDED
#define ROUTER_ACTOR_H_INCLUDED

#include "actors/redis/gateway_host.h"
#include "actors/runtime/actor_directory.h"
#include "actors/runtime/cluster_time.h"
#include "actors/runtime/client_socket.h"
#include "actors/runtime/node_info.h"
#include "actors/base/log_fn.h"
#include "actors/runtime/wait_reason.h"
#include "actors/reach.h"

typedef struct {
    uint32_t index;
    actor_directory_t *directory; // Must outlive the actor
    client_socket_config_t client_socket;
    const char *client_endpoint, *client_inproc; // Either may be NULL
    const char *first_inproc; // The first router's client_inproc; NULL in that router itself
    const gateway_host_args_t *gateway; // NULL: Redis clients are not served
    const char *const *storage_inprocs; // By storage actor: its socket for routers; may be bound later
    uint32_t actors;                    // 0: a witness
    uint32_t partitions;
    uint64_t batch_max;
    uint64_t value_max;
    uint64_t slow_ms; // Forwarded requests that take this long are logged; 0: none is
    uint32_t queue_max; // Most messages queued for one storage actor, or for the pubsub actor
    node_id_t node; // This member
    const lease_t *lease; // Its lease; NULL: it is never isolated
    cluster_time_t *time;
    const char *pubsub_inproc; // The pubsub actor's `inproc`; NULL: there is none
    const char *redis_map;     // The setting gateway.map. Must outlive the actor
    const char *beacon_inproc; // The beacon's ROUTER "inner"; may be bound later
    _Atomic uint64_t *queued_ms; // See committer_config_t
    struct log_positions *positions; // The same
    reach_t *reach;            // Updated by the first router; NULL: not needed
    const node_info_t *info;   // Name, version, started; copied
    log_fn_t logger;             // Writes to the log
    wait_reason_t *waiting;    // Why the node does not serve yet; NULL: not known
    //  Adds the value of a CLUSTER reply while the node replays its data directory and has no beacon yet
    void (*describe_replay) (void *arg, buf_t *out);
    void *describe_arg;
} router_actor_args_t;

//  Until the first view with this node as a member, clients get TRYAGAIN with the reason, and the storage
//  actors need not exist.
extern const actor_spec_t router_actor_spec;

//  Passes replies of a storage actor (storage_msg.h) on to their clients, on the calling thread. Returns
//  false if the router is busy. The thread must not hold another router.
bool
router_actor_deliver (actor_t *actor, bytes_t replies);

#endif
