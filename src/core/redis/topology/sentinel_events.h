//  sentinel_events: tells Sentinel clients about changes of the master, the replicas and the Sentinels, and
//  disconnects those that have to ask for the master again.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SENTINEL_EVENTS_H_INCLUDED
#define SENTINEL_EVENTS_H_INCLUDED

#include "sentinel.h"

//  A gateway's part. Initialize with zeros.
typedef struct sentinel_events {
    sentinel_master_t master; // The last one that was announced
    bool is_replica;          // In sentinel mode, the role in which its clients have found it
} sentinel_events_t;

//  Sends the events for a new view, and disconnects the clients of a replaced master. `before` may be NULL.
void
sentinel_view_changed (gateway_t *gateway, const view_t *before);

//  Called when the member becomes isolated. Pending commands would keep clients here until their deadline.
void
sentinel_isolated (gateway_t *gateway);

//  In sentinel mode, disconnects the server's clients if its role has changed.
void
sentinel_check_role (gateway_t *gateway);

//  True if all subscriptions of the connection are to Sentinel events.
bool
sentinel_only_awaits_events (const redis_connection_t *connection);

#endif
