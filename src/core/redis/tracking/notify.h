//  notify: relates the Redis setting notify-keyspace-events to the events that maps publish.
//  SPDX-License-Identifier: MPL-2.0
#ifndef NOTIFY_H_INCLUDED
#define NOTIFY_H_INCLUDED

#include "redis/node/gateway_config.h"

//  notify-keyspace-events as it was set at this gateway. It ends when the map's events are changed elsewhere.
typedef struct notify {
    bool set, seen; // seen: the map has published those events, or never will
    uint32_t classes;
} notify_t;

//  Sets notify-keyspace-events at this gateway.
void
notify_set_classes (gateway_t *gateway, uint32_t classes);
//  The cluster has answered the request for those events. Another request may have replaced them in the same
//  view, so the next view that differs ends the setting even if they were never seen.
void
notify_settle (gateway_t *gateway);
//  Returns the setting, or else the classes that correspond to the events of database 0.
uint32_t
notify_classes (const gateway_t *gateway);
//  Returns the events that the map of database 0 publishes.
unsigned
notify_events (const gateway_t *gateway);
//  Compares the setting with a new view.
void
notify_check (gateway_t *self);

#endif
