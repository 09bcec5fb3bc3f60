//  tracking_feed: how a gateway gets the changes that CLIENT TRACKING needs (ADR 62).
//
//  A map has a `tracking` switch and separate channels for this, so the operator's `events` stay as they are.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRACKING_FEED_H_INCLUDED
#define TRACKING_FEED_H_INCLUDED

#include "redis/connection/redis_request.h"

//  Returns the ADMIN request that turns on a map's `tracking` switch. Its value points into `tree`.
grid_request_t
tracking_feed_request (bytes_t map, buf_t *tree);

//  Subscribes to a map's changes and heartbeats, or unsubscribes.
void
tracking_feed_follow (gateway_t *gateway, bytes_t map, bool on);

#endif
