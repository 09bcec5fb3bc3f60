//  sentinel: describes the cluster in the terms of Redis Sentinel, as a master, its replicas and Sentinels
//  (ADR 96). The description depends only on the view, so all members agree on it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SENTINEL_H_INCLUDED
#define SENTINEL_H_INCLUDED

#include "cluster_redirect.h"
#include "redis/node/sentinel_names.h"
#include "slots.h"

typedef struct {
    node_id_t node; // 0: none
    cluster_place_t place;
    bool is_down; // Only in sentinel mode
} sentinel_server_t;

typedef struct {
    sentinel_server_t server;
    uint32_t partition; // Its primary is the master
    uint64_t epoch;
} sentinel_master_t;

typedef enum { SENTINEL_REPLICAS, SENTINEL_SENTINELS } sentinel_list_t;

typedef enum { SENTINEL_ROLE_MASTER, SENTINEL_ROLE_REPLICA, SENTINEL_ROLE_SENTINEL } sentinel_role_t;

//  Returns the member that is the master according to a view, or NULL if there is none.
const member_t *
sentinel_master_member (const view_t *view);

//  Returns the master according to a view, which may be NULL. Its port is 0 if no member has an address for
//  Redis clients.
sentinel_master_t
sentinel_choose_master (const gateway_t *gateway, const view_t *view);

//  Finds the master for a client. Returns false if there is none, or if this member's view may be outdated.
bool
sentinel_find_master (const redis_request_t *request, sentinel_master_t *master);

//  Returns false if the member is not on that list. Accepts NULL as the member.
bool
sentinel_describe (const gateway_t *gateway, const view_t *view, const sentinel_master_t *master,
                   sentinel_list_t list, const member_t *member, sentinel_server_t *server);

//  Iterates over a list in the current view. *position must be 0 at first. Returns false at the end.
bool
sentinel_next (const gateway_t *gateway, const sentinel_master_t *master, sentinel_list_t list,
               uint32_t *position, sentinel_server_t *server);

uint32_t
sentinel_count (const gateway_t *gateway, const sentinel_master_t *master, sentinel_list_t list,
                bool counts_down);

//  True in sentinel mode if this member's server is not the master.
bool
sentinel_is_replica (const gateway_t *gateway);

//  What this member is to the client of this request. In the default mode, it is always a master.
sentinel_role_t
sentinel_role (const redis_request_t *request);

//  Writes the run ID of a member's server, which in sentinel mode changes with each start.
void
sentinel_run_id (const gateway_t *gateway, node_id_t node, char id[SLOTS_ID_SIZE + 1]);

//  True if gateway.mode or gateway.sentinel_names is set.
bool
sentinel_is_configured (const gateway_t *gateway);

//  True if Sentinel is configured, or if a client has sent SENTINEL.
bool
sentinel_is_in_use (const gateway_t *gateway);

//  The only name that is answered. A second one would lead another application to the same keys.
const char *
sentinel_master_name (const gateway_t *gateway);

//  Called for HELLO. Returns false, after sending an error, if the client should try another Sentinel.
bool
sentinel_check_handshake (redis_request_t *request);

//  In sentinel and single mode, true if this connection's port offers the command, which is not a subcommand.
bool
sentinel_offers (const redis_connection_t *connection, const command_t *command);

//  True if gateway.sentinel_anonymous allows this command before AUTH.
bool
sentinel_allows_anonymous (const redis_request_t *request);

#endif
