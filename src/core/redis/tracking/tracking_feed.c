//  tracking_feed: see tracking_feed.h.
//  SPDX-License-Identifier: MPL-2.0
#include "tracking_feed.h"

#include "cluster/view/map_settings_text.h"
#include "redis/connection/gateway_access.h"
#include "protocol/event_heartbeat.h"
#include "storage/feeds/key_event.h"
#include "protocol/topic.h"
#include "redis/notifications/subscriptions_impl.h"

grid_request_t
tracking_feed_request (bytes_t map, buf_t *tree)
{
    buf_reset (tree);
    wire_add_array (tree, 4);
    wire_add_text (tree, "map");
    wire_add_bytes (tree, map);
    wire_add_named_text (tree, MAP_TRACKING_NAME, "on");
    return (grid_request_t) { .op = OP_ADMIN, .value = { .kind = VALUE_TREE, .bytes = buf_bytes (tree) } };
}

//  Returns no bytes if the map's name is too long for a channel.
static bytes_t
s_topic (const char *prefix, bytes_t map, uint8_t topic[TOPIC_SIZE_MAX])
{
    char channel[KEY_EVENT_CHANNEL_MAX];
    size_t size;
    if (!key_event_channel_with (prefix, map, channel, &size))
        return bytes_of (NULL, 0);
    return bytes_of (topic, topic_write (TOPIC_CHANNEL, bytes_of (channel, size), topic));
}

void
tracking_feed_follow (gateway_t *gateway, bytes_t map, bool on)
{
    subscriptions_t *subscriptions = gateway_subscriptions (gateway);
    const subscriptions_port_t *port = &subscriptions->port;
    uint8_t room[TOPIC_SIZE_MAX];
    if (!port->follow)
        return;
    bytes_t topic = s_topic (KEY_EVENT_TRACKING_CHANNEL, map, room);
    if (topic.size)
        port->follow (port->arg, topic, on);
    topic = s_topic (EVENT_HEARTBEAT_TRACKING_CHANNEL, map, room);
    //  A change in the count prompts the first heartbeat, even if another gateway has subscribed already.
    if (topic.size)
        subscriptions_report (subscriptions, topic, !on, on);
}
