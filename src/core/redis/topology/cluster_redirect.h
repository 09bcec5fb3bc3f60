//  cluster_redirect: what Redis cluster clients are told of a member's address, and when they get MOVED.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLUSTER_REDIRECT_H_INCLUDED
#define CLUSTER_REDIRECT_H_INCLUDED

#include "redis/connection/redis_request.h"

//  The address at which this client can reach a member; member NULL: this node. Valid until the next call.
typedef struct {
    char host[VIEW_HOST_MAX + 1];
    uint16_t port;
} cluster_place_t;
void
    cluster_place (const redis_request_t *request, const member_t *member, cluster_place_t *place);

//  True if the member advertises an address for Redis clients.
bool
    cluster_has_place (const member_t *member);

//  A member's advertised address for clients that expect no redirects. The port is 0 if it has none.
cluster_place_t
    cluster_plain_place (const gateway_t *gateway, const member_t *member);

//  Called before a command runs or is queued. False: an error was sent and the request is done: CROSSSLOT if
//  its keys are in several slots, MOVED if another member serves the slot, CLUSTERDOWN if no member does.
//  Only clients that gateway_redirect_t applies to get these errors; for others the gateway forwards.
//  REDIRECT_AUTO applies to connections that have sent a CLUSTER command themselves (cluster_mark_client).
//
//  Another connection from the same address proves nothing: one host may run clients of both kinds, and MOVED
//  breaks those without cluster support, while forwarding costs the others only a hop.
bool
    cluster_check (redis_request_t *request);

//  Called when a client asks about the cluster. A standalone node then suggests single mode, once.
void
cluster_note_probe (gateway_t *gateway);

//  True if this client may use keys of several slots in one transaction, because it is not a cluster client.
bool
    cluster_spans (const redis_request_t *request);

//  True if this node presents itself as a Redis cluster: it has other members, or redirects all clients.
bool
    cluster_shown (const gateway_t *gateway);

//  The mode that HELLO and INFO report: sentinel, cluster or standalone.
const char *
    cluster_mode_name (const redis_connection_t *connection);

//  A cluster client adds up the keys of all masters, while any other client expects the whole map from one
//  member. Where both kinds use the same port, they cannot be told apart (ADR 42), and only a topology with a
//  single master is right for both. Returns that member, or 0 if cluster clients have their own ports.
node_id_t
cluster_choose_sole_master (const gateway_t *gateway);

//  True if the client counts and lists keys member by member. CLUSTER SLOTS does not tell: clients send it on
//  one connection of many, and answers must not depend on which is used. READONLY is sent on each.
bool
    cluster_adds_up (const redis_request_t *request);

//  The next partition, from this one on, whose keys this member counts for such clients: those that it is the
//  primary of. UINT32_MAX: none.
uint32_t
    cluster_next_own (const redis_request_t *request, uint32_t partition);

//  Marks this connection's client as cluster-aware.
void
    cluster_mark_client (const redis_request_t *request);

//  Writes "host:port" of a member for clients that expect no redirects. Olric identifies members by it.
#define CLUSTER_ADDRESS_MAX (VIEW_HOST_MAX + 16)
void
    cluster_plain_address (const redis_request_t *request, node_id_t node, char address[CLUSTER_ADDRESS_MAX]);

#endif
