//  tracking_feed: how a gateway gets the changes that CLIENT TRACKING needs (ADR 62).
//
//  From format level 4 on, a map has a `tracking` switch and separate channels for this. Older members
//  have neither, so below that level tracking has to turn on all of the map's `events`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRACKING_FEED_H_INCLUDED
#define TRACKING_FEED_H_INCLUDED

#include "redis/connection/redis_request.h"

typedef struct {
    bool is_shared;                  // It uses the operator's key events
    const char *changes, *heartbeats; // Prefixes of its channels
} tracking_feed_t;

//  Returns the feed that the cluster's format level offers. The result is one of two constants.
const tracking_feed_t *
tracking_feed_current (const gateway_t *gateway);

//  True if the map publishes its changes to the current feed.
bool
tracking_feed_is_on (const gateway_t *gateway, const map_settings_t *map);

//  Returns the ADMIN request that makes it do so. Its value points into `tree`.
grid_request_t
tracking_feed_request (gateway_t *gateway, uint32_t database, bytes_t map, buf_t *tree);

//  Subscribes to a database's changes and heartbeats, or unsubscribes.
void
tracking_feed_follow (const tracking_feed_t *self, gateway_t *gateway, uint32_t database, bytes_t map,
                      bool on);

#endif
