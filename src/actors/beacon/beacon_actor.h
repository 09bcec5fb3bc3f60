//  beacon_actor: the node's part in managing the cluster: runs cluster_t, renews the lease, and sends each
//  new view to the other actors of the node.
//
//  On its pipe, it takes these commands in addition to those of all actors (actor.h):
//    ENDPOINT    Returns the endpoint for other beacons, with the actual port, or "" if there is none
//    WHY         Returns the reason why the cluster has rejected this node
//    MISSING     Returns the voters that a restarted member is waiting for
//    SEEDS       Returns the nodes that keep a new cluster from being bootstrapped
//    LEAVE       Starts leaving the cluster. beacon_status_t shows the progress
//    HAND_OVER   Starts a planned stop, which keeps the member's data and vote. See stop_status_t
//    UNWATCH     Stops the watchdog, so that the threads that it watches can be destroyed
//
//  On its inproc ROUTER (node_msg.h), it takes:
//    HERE        From each storage actor and router, the rebalancer and the pubsub actor: requests the view
//    APPLIED     From a storage actor or router: a view is in effect there
//    RECORD      From a router: a CLUSTER or ADMIN request
//    ASK         From a storage actor: a request for the coordinator, such as to remove a replica
//    MOVED       From a storage actor: the progress of a migration
//    ALARMS      From a storage actor: the conditions that block writes or replication
//    SIZES       From a storage actor: the sizes of its partitions
//    INTENTS     From a storage actor: abandoned parts of transactions
//  It sends:
//    VIEW        To every actor that has sent HERE: each new view
//    ANSWER      To a router: the reply to a RECORD
//    INTENTS     To a router, which resolves them
//    EVENTS      To the routers and the pubsub actor: cluster events
//    HAND_OVER   To a storage actor: make another replica the primary of a partition
//    OFFER       To a storage actor: report what its replica of a partition has
//
//  On the network, it exchanges the CONTROL messages of cluster/membership/peer.def with other beacons. It
//  receives them on a ROUTER and sends them over peer_links.h. With discovery, it also sends and receives
//  UDP broadcasts (discover.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef BEACON_ACTOR_H_INCLUDED
#define BEACON_ACTOR_H_INCLUDED

#include "actors/runtime/actor.h"
#include "actors/runtime/cluster_time.h"
#include "beacon_log.h"
#include "cluster/health/health.h"
#include "host/security/keyring.h"
#include "actors/runtime/node_msg.h"
#include "actors/runtime/watchdog.h"
#include "actors/net/peer_links.h"
#include "cluster/migration/migration.h"
#include "actors/reach.h"

//  What a CLUSTER record requests.
typedef struct {
    const cluster_t *cluster;
    const view_t *view; // As seen by this node (health_observe); NULL: there is none yet
    const peer_links_stats_t *links;
    const finding_t *alarms; // Reported by members
    uint32_t alarms_count;
    const migration_info_t *moves; // Migrations from this node
    uint32_t moves_count;
    bool brief; // Only the state of migrations
    bool plan;  // Also pending migrations
    uint64_t now;
} beacon_question_t;

//  Functions of the node, called on the beacon's thread.
typedef struct {
    void *arg;
    //  Adds pairs to the HELLO map; returns their number. Adds the value of a ROUTES reply.
    uint32_t (*hello) (void *arg, const view_t *view, buf_t *out);
    void (*routes) (void *arg, const view_t *view, buf_t *out);
    //  Adds the value of a CLUSTER reply.
    void (*cluster) (void *arg, const beacon_question_t *question, buf_t *out);
    log_fn_t logger; // Writes to the log
    //  Writes a view to the disk before it counts. False: it must not count yet. NULL: there is no disk.
    bool (*keep) (void *arg, const view_t *view, bytes_t encoded);
    //  As cluster_port_t.keep
    bool (*vote) (void *arg, const cluster_vote_t *vote);
    //  Rereads the configuration file on another thread; false: that is already in progress. end_reload
    //  returns the value of the reply once, when it is ready, and NULL until then.
    bool (*begin_reload) (void *arg);
    const buf_t *(*end_reload) (void *arg);
    //  Calls cluster_set_settings if the settings are new or have been reloaded. May be NULL.
    void (*settings) (void *arg, cluster_t *cluster);
} beacon_words_t;

typedef enum { STOP_NONE, STOP_WAITING, STOP_DONE, STOP_HANDED_OVER } stop_state_t;

//  The progress of a planned stop, as in cluster_stop_t.
typedef struct {
    _Atomic int state;     // stop_state_t
    _Atomic uint32_t left; // Steps that remain
    _Atomic uint32_t only_replicas;
    _Atomic bool may_keep_quorum; // Set by the node: the stop may wait for a failed voter
    _Atomic bool keeps_quorum;    // It is doing so now
} stop_status_t;

//  State that the node reads on its own thread.
typedef struct {
    _Atomic int state; // cluster_state_t
    _Atomic uint32_t partitions; // See cluster_refused_partitions
    _Atomic bool is_outdated;    // See cluster_is_outdated
    _Atomic bool serving; // UP in a view that all actors of the node have, with a valid lease
    _Atomic bool stuck; // The watchdog has found a stuck thread
    _Atomic uint32_t others; // Number of other members that are UP
    _Atomic uint64_t heard; // Time of the last message of a member that is UP: milliseconds of the boot clock
    _Atomic uint64_t foreign; // Messages to the peer endpoint that are not of this protocol
    _Atomic uint64_t refused; // Connections that others did not let in: their keys are different
    _Atomic uint32_t held; // Copies, primaries and votes of this node in the view
    _Atomic bool last_copy; // Of some partition no other member that is UP has a copy in sync
    _Atomic uint64_t left_at; // Last progress while leaving (leave.h); 0: not leaving
    stop_status_t stop;
    cluster_time_t time;
} beacon_status_t;

typedef struct {
    cluster_config_t cluster; // self.beacon_port is set by the actor
    lease_t *lease;
    beacon_status_t *status;
    _Atomic uint64_t *queued_ms; // See committer_config_t
    const reach_t *reach; // NULL: not available
    watchdog_t watchdog; // Its threads must exist until the command "UNWATCH"
    beacon_words_t words;
    const char *peer_endpoint; // For other beacons; NULL: a node without cluster
    const char *advertise_ports; // A port map (base/text/port_map.h); NULL: none
    const char *inner_inproc;
    uint32_t actors;                  // Number of storage actors
    uint32_t routers; // Number of routers
    bool rebalancer, pubsub; // Whether these actors exist
    int io_affinity;                  // 0: any I/O thread
    const char *discover;             // Network interface, NULL: no discovery
    uint16_t discover_port;
    keyring_t *ring; // NULL: the node has no keys
} beacon_actor_args_t;

extern const actor_spec_t beacon_actor_spec;

#endif
