//  sentinel: chooses the member that Sentinel clients treat as their master, and moves them when that choice
//  changes. The choice depends only on the view, so all members agree on it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SENTINEL_H_INCLUDED
#define SENTINEL_H_INCLUDED

#include "cluster_redirect.h"
#include "sentinel_names.h"

typedef struct {
    node_id_t node; // 0: none
    uint64_t epoch;
    cluster_place_t place;
} sentinel_master_t;

//  Finds the master for a client. Returns false during a failover, and if this member's view may be outdated.
bool
sentinel_find_master (const redis_request_t *request, sentinel_master_t *master);

//  True if the member is up and has an address for Redis clients. Accepts NULL.
bool
sentinel_is_ready (const gateway_t *gateway, const member_t *member);

//  The comma-separated names that SENTINEL MASTERS lists.
const char *
sentinel_listed_names (const gateway_t *gateway);

//  Records that a client has asked for this name, so that events are sent for it.
void
sentinel_note_name (gateway_t *gateway, bytes_t name);

//  Sends the events for a new view, and disconnects the clients of a replaced master. `before` may be NULL.
void
sentinel_view_changed (gateway_t *gateway, const view_t *before);

//  Called when the member becomes isolated. Pending commands would keep clients here until their deadline.
void
sentinel_isolated (gateway_t *gateway);

//  Called for HELLO. Returns false, after sending an error, if the client should try another Sentinel.
bool
sentinel_check_handshake (redis_request_t *request);

//  True if gateway.sentinel_anonymous allows this command before AUTH.
bool
sentinel_allows_anonymous (const redis_request_t *request);

#endif
