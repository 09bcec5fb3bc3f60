//  cluster_link: a storage actor's connections in the cluster: a port for other members' storage actors and
//  links to theirs, on plain sockets, and a DEALER to this node's beacon.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLUSTER_LINK_H_INCLUDED
#define CLUSTER_LINK_H_INCLUDED

#include "actors/runtime/node_msg.h"
#include "actors/net/peer_links.h"
#include "cluster/migration/migration.h"
#include "actors/runtime/reject_log.h"
#include "actors/net/zmtp_server.h"
#include "cluster/health/link_traffic.h"
#include "storage/storage.h"

typedef struct {
    uint32_t index;            // Index of this storage actor
    const char *data_endpoint; // For other members' storage actors (tcp); NULL: none
    const char *beacon_inproc; // The beacon's ROUTER "inner"; may be bound later
    int64_t frame_max;         // Maximum size of a message from another member
    log_fn_t logger;             // Writes to the log
} cluster_link_config_t;

typedef struct cluster_link cluster_link_t;

//  NULL: failed, see why. The caller owns it. counters: the owner's; not owned.
cluster_link_t *
    cluster_link_new (const cluster_link_config_t *config, stats_t *counters, buf_t *why);

//  Accepts NULL.
void
    cluster_link_destroy (cluster_link_t **self_p);

beacon_link_t *
    cluster_link_beacon (cluster_link_t *self);
//  Ready when cluster_link_receive has something to do.
poll_source_t *
    cluster_link_source (cluster_link_t *self);

//  The bound form of data_endpoint, with the real port; "": none.
const char *
    cluster_link_endpoint (const cluster_link_t *self);

//  Reports changed alarms to the beacon, at most five times a second. Returns the milliseconds until the next
//  time; UINT64_MAX: there are none.
struct alarms;
uint64_t
    cluster_link_report_alarms (cluster_link_t *self, struct alarms *alarms, uint64_t now);

//  Passes abandoned intents to a router's resolver. Returns the milliseconds until the next call.
uint64_t
    cluster_link_report_intents (cluster_link_t *self, storage_t *storage, uint64_t now);

//  Reports the sizes of the replicas to the beacon when they have changed. It needs no timer, because
//  replication wakes the actor several times per second.
void
    cluster_link_report_sizes (cluster_link_t *self, storage_t *storage, uint64_t now);

//  Receives a message of the beacon without blocking. False: there is none. Its pointers are valid until the
//  next call of this function or the next one.
bool
    cluster_link_receive_beacon (cluster_link_t *self, node_msg_t *message);

//  Receives a message of another member. False: there is none. The body is empty for an
//  invalid message, which is counted and logged.
bool
    cluster_link_receive (cluster_link_t *self, bytes_t *body, uint64_t now);

//  Counts the last received message as refused.
void
    cluster_link_refuse (cluster_link_t *self, const char *why);

//  Applies a view; takes it over. own: this member.
void
    cluster_link_set_view (cluster_link_t *self, view_t **view_p, node_id_t own, uint64_t now);

//  The traffic with a storage actor of another member.
link_traffic_t
    cluster_link_traffic (cluster_link_t *self, node_id_t node, uint32_t actor);

//  The newest view; NULL: none yet.
const view_t *
    cluster_link_view (const cluster_link_t *self);

//  Sends a body to storage actor `actor` of a member. It may get lost, which is counted, unless the view has
//  no such member or actor.
void
    cluster_link_send (cluster_link_t *self, node_id_t to, uint32_t actor, bytes_t body, uint64_t now);

//  Sends a request to the beacon (cluster_request). False: it was lost.
bool
    cluster_link_request (cluster_link_t *self, peer_type_t what, const request_msg_t *request);

//  Reports the state of a migration to the beacon. It may get lost.
void
    cluster_link_moved (cluster_link_t *self, const migration_info_t *move);

//  Called once a turn: reports the storage's migrations to the beacon twice a second. Returns as
//  peer_links_turn.
uint64_t
    cluster_link_report_moves (cluster_link_t *self, storage_t *storage, uint64_t now);

//  Called once a turn. Returns as peer_links_turn.
uint64_t
    cluster_link_turn (cluster_link_t *self, uint64_t now);

//  True while messages wait for a new connection: cluster_link_turn sends them.
bool
    cluster_link_is_opening (const cluster_link_t *self);

const peer_links_stats_t *
    cluster_link_links (const cluster_link_t *self);

#endif
