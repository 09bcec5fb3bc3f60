//  sentinel_events: see sentinel_events.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sentinel_events.h"

#include <stdio.h>

#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/gateway_parts.h"

#define S_PART_SIZE (2 * CLUSTER_ADDRESS_MAX + 32) // The text before or after the name in an event

typedef struct {
    const char *channel;
    char before[S_PART_SIZE], after[S_PART_SIZE];
} s_event_t;

static sentinel_events_t *
s_of (const gateway_t *gateway)
{
    return gateway_parts (gateway)->sentinel_events;
}

//  An application without Sentinel that subscribes to * does not expect these events.
static bool
s_expects (const redis_connection_t *connection, bytes_t channel)
{
    if (gateway_hides_cluster (connection->gateway))
        return connection->is_sentinel;
    return sentinel_is_in_use (connection->gateway)
           || subscriber_has (connection->subscriber, SUBSCRIPTION_CHANNEL, channel);
}

static void
s_announce (gateway_t *gateway, const s_event_t *event)
{
    char text[2 * S_PART_SIZE + SENTINEL_NAME_MAX];
    redis_connection_t *connection;
    if (snprintf (text, sizeof text, "%s%s%s", event->before, sentinel_master_name (gateway), event->after)
        < 0)
        return;
    bytes_t channel = bytes_str (event->channel);
    GATEWAY_EACH_CONNECTION (connection, gateway)
        if (s_expects (connection, channel))
            subscriber_announce (connection->subscriber, channel, bytes_str (text));
}

static void
s_announce_server (gateway_t *gateway, const char *channel, sentinel_list_t list,
                   const sentinel_server_t *server)
{
    const cluster_place_t *master = &s_of (gateway)->master.server.place, *place = &server->place;
    s_event_t event = { .channel = channel };
    char id[SLOTS_ID_SIZE + 1];
    slots_id (server->node, id);
    if (list == SENTINEL_SENTINELS)
        snprintf (event.before, sizeof event.before, "sentinel %s %s %u @ ", id, place->host, place->port);
    else
        snprintf (event.before, sizeof event.before, "slave %s:%u %s %u @ ", place->host, place->port,
                  place->host, place->port);
    snprintf (event.after, sizeof event.after, " %s %u", master->host, master->port);
    s_announce (gateway, &event);
}

//  The cluster suspects a member only by a decision of its quorum, so the two events always come together.
static void
s_announce_master (gateway_t *gateway, const sentinel_server_t *master)
{
    s_event_t event = { .channel = master->is_down ? "+sdown" : "-sdown", .before = "master " };
    int size = snprintf (event.after, sizeof event.after, " %s %u", master->place.host, master->place.port);
    s_announce (gateway, &event);
    unsigned quorum = gateway_view (gateway)->voters_count / 2U + 1;
    if (master->is_down)
        snprintf (event.after + size, sizeof event.after - (size_t) size, " #quorum %u/%u", quorum, quorum);
    event.channel = master->is_down ? "+odown" : "-odown";
    s_announce (gateway, &event);
}

//  node-redis does not subscribe to +switch-master, and relies on the +slave that follows it.
static void
s_announce_switch (gateway_t *gateway, const sentinel_server_t *former)
{
    const sentinel_master_t *master = &s_of (gateway)->master;
    const cluster_place_t *from = &former->place, *to = &master->server.place;
    s_event_t event = { .channel = SENTINEL_SWITCH_CHANNEL };
    snprintf (event.after, sizeof event.after, " %s %u %s %u", from->host, from->port, to->host, to->port);
    s_announce (gateway, &event);
    sentinel_server_t replica;
    for (uint32_t position = 0; gateway_config (gateway)->sentinel_mode
                                && sentinel_next (gateway, master, SENTINEL_REPLICAS, &position, &replica);)
        if (replica.node != former->node)
            s_announce_server (gateway, "+slave", SENTINEL_REPLICAS, &replica);
    s_announce_server (gateway, "+slave", SENTINEL_REPLICAS, former);
}

//  Announces whether a member of either view has joined or left the working servers of a list.
static void
s_compare_member (gateway_t *gateway, const view_t *before, sentinel_list_t list, node_id_t node)
{
    const sentinel_master_t *master = &s_of (gateway)->master;
    const view_t *view = gateway_view (gateway);
    sentinel_server_t then, now;
    bool was_listed = sentinel_describe (gateway, before, master, list, view_member (before, node), &then);
    bool is_listed = sentinel_describe (gateway, view, master, list, view_member (view, node), &now);
    bool was_up = was_listed && !then.is_down, is_up = is_listed && !now.is_down;
    if (is_up && !was_listed && gateway_config (gateway)->sentinel_mode)
        s_announce_server (gateway, list == SENTINEL_REPLICAS ? "+slave" : "+sentinel", list, &now);
    if (was_up != is_up)
        s_announce_server (gateway, is_up ? "-sdown" : "+sdown", list, is_up ? &now : &then);
}

static void
s_compare_list (gateway_t *gateway, const view_t *before, sentinel_list_t list)
{
    const view_t *view = gateway_view (gateway);
    for (uint32_t at = 0; at < before->members_count; at++)
        s_compare_member (gateway, before, list, before->members[at].id);
    for (uint32_t at = 0; at < view->members_count; at++)
        if (!view_member (before, view->members[at].id))
            s_compare_member (gateway, before, list, view->members[at].id);
}

//  ------------------------------------------------------------------------------------------------
//  Connections

static bool
s_is_event_subscription (void *owner, subscription_kind_t kind, bytes_t name)
{
    (void) owner;
    return sentinel_is_event_name (kind, name);
}

bool
sentinel_only_awaits_events (const redis_connection_t *connection)
{
    return (connection->is_sentinel || !gateway_hides_cluster (connection->gateway))
           && subscriber_every (connection->subscriber, s_is_event_subscription);
}

static bool
s_may_use_master (const redis_connection_t *connection)
{
    if (gateway_config (connection->gateway)->sentinel_mode)
        return !connection->is_sentinel;
    if (redis_connection_is_subscribed (connection))
        return !sentinel_only_awaits_events (connection);
    return !connection->clustered && !connection->uses_sentinel;
}

//  Several libraries ask for the master, or for a server's role, only when they connect. Commands that have
//  begun are still answered.
static void
s_disconnect_clients (gateway_t *gateway)
{
    redis_connection_t *connection;
    GATEWAY_EACH_CONNECTION (connection, gateway)
        if (s_may_use_master (connection))
            redis_connection_close (connection, connection->blocked ? CONNECTION_DEAD : CONNECTION_CLOSING);
}

void
sentinel_check_role (gateway_t *gateway)
{
    bool is_replica = sentinel_is_replica (gateway);
    if (is_replica != s_of (gateway)->is_replica)
        s_disconnect_clients (gateway);
    s_of (gateway)->is_replica = is_replica;
}

void
sentinel_view_changed (gateway_t *gateway, const view_t *before)
{
    const view_t *view = gateway_view (gateway);
    const gateway_config_t *config = gateway_config (gateway);
    sentinel_check_role (gateway);
    sentinel_server_t former = s_of (gateway)->master.server;
    sentinel_master_t master = sentinel_choose_master (gateway, view);
    if (master.server.place.port)
        s_of (gateway)->master = master;
    if (!former.node || !before || !view)
        return;
    bool has_switched = s_of (gateway)->master.server.node != former.node;
    const member_t *member = view_member (view, former.node);
    bool is_down = config->sentinel_mode && member && member->status == MEMBER_SUSPECT;
    if (is_down != former.is_down && (is_down || !has_switched)) {
        former.is_down = is_down;
        s_announce_master (gateway, &former);
    }
    if (has_switched) {
        s_announce_switch (gateway, &former);
        const member_t *earlier = view_member (before, former.node);
        if (is_down && earlier && earlier->status == MEMBER_SUSPECT) // Otherwise the comparison reports it
            s_announce_server (gateway, "+sdown", SENTINEL_REPLICAS, &former);
        if (former.node == config->node && sentinel_is_configured (gateway))
            s_disconnect_clients (gateway);
    }
    s_compare_list (gateway, before, SENTINEL_REPLICAS);
    if (config->sentinel_mode)
        s_compare_list (gateway, before, SENTINEL_SENTINELS);
}

void
sentinel_isolated (gateway_t *gateway)
{
    redis_connection_t *connection;
    if (!sentinel_is_in_use (gateway) || !gateway_view (gateway))
        return;
    GATEWAY_EACH_CONNECTION (connection, gateway)
        if (!connection->clustered
            && view_map (gateway_view (gateway), buf_bytes (&connection->map))->mode == MAP_CP)
            redis_connection_close (connection, CONNECTION_DEAD);
}
