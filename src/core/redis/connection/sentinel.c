//  sentinel: see sentinel.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sentinel.h"

#include <stdio.h>

#include "connection_impl.h"
#include "gateway_impl.h"
#include "isolation.h"
#include "request_impl.h"

#define S_DEFAULT_NAME "mymaster"
#define S_PART_SIZE (2 * CLUSTER_ADDRESS_MAX + 16) // The text before or after the name in an event

//  ------------------------------------------------------------------------------------------------
//  The master

bool
sentinel_is_ready (const gateway_t *gateway, const member_t *member)
{
    return member && member->status == MEMBER_UP && cluster_plain_place (gateway, member).port;
}

//  The first partition that has a live replica decides. Passing over one that is merely failing over would
//  make clients switch twice.
static const part_t *
s_deciding_partition (const view_t *view)
{
    for (uint32_t at = 0; at < view->partitions; at++)
        if (view_live (view, &view->parts[at])) {
            const member_t *primary = view_member (view, view->parts[at].primary);
            return primary && primary->status != MEMBER_SUSPECT ? &view->parts[at] : NULL;
        }
    return NULL;
}

//  If the primary has no address for Redis clients, another member forwards for it. The port is 0 if no
//  member has one.
static sentinel_master_t
s_choose (const gateway_t *gateway)
{
    const view_t *view = gateway->view;
    const part_t *part = view ? s_deciding_partition (view) : NULL;
    if (!part)
        return (sentinel_master_t) { .node = 0 };
    const member_t *member = view_member (view, part->primary);
    for (uint32_t at = 0; at < view->members_count && !cluster_plain_place (gateway, member).port; at++)
        if (sentinel_is_ready (gateway, &view->members[at]))
            member = &view->members[at];
    return (sentinel_master_t) { member->id, part->epoch, cluster_plain_place (gateway, member) };
}

bool
sentinel_find_master (const redis_request_t *request, sentinel_master_t *master)
{
    const gateway_t *gateway = request_gateway (request);
    *master = s_choose (gateway);
    if (gateway->waiting || gateway->lacks_lease || (gateway->view && !master->node))
        return false;
    if (!master->place.port) {
        master->node = gateway->config.node;
        cluster_place (request, NULL, &master->place);
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Names

static bool
s_is_configured (const gateway_t *gateway)
{
    return gateway->config.sentinel_names && *gateway->config.sentinel_names;
}

static bool
s_is_in_use (const gateway_t *gateway)
{
    return s_is_configured (gateway) || gateway->group->has_sentinel_clients;
}

const char *
sentinel_listed_names (const gateway_t *gateway)
{
    return s_is_configured (gateway) ? gateway->config.sentinel_names : S_DEFAULT_NAME;
}

void
sentinel_note_name (gateway_t *gateway, bytes_t name)
{
    const char *list = sentinel_listed_names (gateway);
    gateway->group->has_sentinel_clients = true;
    for (bytes_t listed; sentinel_names_next (&list, &listed);)
        if (bytes_equal (name, listed))
            return;
    gateway->stats.sentinel_names += sentinel_names_add (&gateway->group->sentinel_names, name);
}

//  ------------------------------------------------------------------------------------------------
//  Events

typedef struct {
    const char *channel;
    char before[S_PART_SIZE], after[S_PART_SIZE];
} s_event_t;

//  An application without Sentinel that subscribes to * does not expect these events.
static void
s_announce_name (gateway_t *gateway, const s_event_t *event, bytes_t name)
{
    char text[2 * S_PART_SIZE + SENTINEL_NAME_MAX];
    redis_connection_t *connection;
    if (!name.size
        || snprintf (text, sizeof text, "%s%.*s%s", event->before, (int) name.size, (const char *) name.data,
                     event->after)
               < 0)
        return;
    bytes_t channel = bytes_str (event->channel);
    TAILQ_FOREACH (connection, &gateway->connections, list)
        if (s_is_in_use (gateway) || subscriber_has (connection->subscriber, SUBSCRIPTION_CHANNEL, channel))
            subscriber_announce (connection->subscriber, channel, bytes_str (text));
}

static void
s_announce (gateway_t *gateway, const s_event_t *event)
{
    const char *list = sentinel_listed_names (gateway);
    for (bytes_t name; sentinel_names_next (&list, &name);)
        s_announce_name (gateway, event, name);
    for (unsigned slot = 0; slot < SENTINEL_NAMES_MAX; slot++)
        s_announce_name (gateway, event, sentinel_names_at (&gateway->group->sentinel_names, slot));
}

static void
s_announce_replica (gateway_t *gateway, const char *channel, cluster_place_t replica)
{
    const cluster_place_t *master = &gateway->sentinel_master.place;
    s_event_t event = { .channel = channel };
    snprintf (event.before, sizeof event.before, "slave %s:%u %s %u @ ", replica.host, replica.port,
              replica.host, replica.port);
    snprintf (event.after, sizeof event.after, " %s %u", master->host, master->port);
    s_announce (gateway, &event);
}

//  Announces the replicas that are ready in one view but not in the other.
static void
s_announce_difference (gateway_t *gateway, const char *channel, const view_t *one, const view_t *other)
{
    for (uint32_t at = 0; at < one->members_count; at++) {
        const member_t *member = &one->members[at];
        if (member->id != gateway->sentinel_master.node && !member->witness
            && sentinel_is_ready (gateway, member)
            && !sentinel_is_ready (gateway, view_member (other, member->id)))
            s_announce_replica (gateway, channel, cluster_plain_place (gateway, member));
    }
}

//  node-redis does not subscribe to +switch-master, and relies on the +slave that follows it.
static void
s_announce_switch (gateway_t *gateway, const cluster_place_t *from, const cluster_place_t *to)
{
    s_event_t event = { .channel = SENTINEL_SWITCH_CHANNEL };
    snprintf (event.after, sizeof event.after, " %s %u %s %u", from->host, from->port, to->host, to->port);
    s_announce (gateway, &event);
    s_announce_replica (gateway, "+slave", *from);
}

//  ------------------------------------------------------------------------------------------------
//  Connections

static bool
s_is_event_subscription (void *owner, subscription_kind_t kind, bytes_t name)
{
    (void) owner;
    return sentinel_is_event_name (kind, name);
}

static bool
s_may_use_master (const redis_connection_t *connection)
{
    if (redis_connection_is_subscribed (connection))
        return !subscriber_every (connection->subscriber, s_is_event_subscription);
    return !connection->clustered && !connection->uses_sentinel;
}

//  Several libraries ask for the master only when they connect. Commands that have begun are still answered.
static void
s_step_down (gateway_t *gateway)
{
    redis_connection_t *connection;
    TAILQ_FOREACH (connection, &gateway->connections, list)
        if (s_may_use_master (connection))
            redis_connection_close (connection, connection->blocked ? CONNECTION_DEAD : CONNECTION_CLOSING);
}

void
sentinel_view_changed (gateway_t *gateway, const view_t *before)
{
    sentinel_master_t former = gateway->sentinel_master, master = s_choose (gateway);
    if (master.place.port)
        gateway->sentinel_master = master;
    if (!former.node || !before || !gateway->view)
        return;
    if (master.place.port && master.node != former.node) {
        s_announce_switch (gateway, &former.place, &master.place);
        if (former.node == gateway->config.node && s_is_configured (gateway))
            s_step_down (gateway);
    }
    s_announce_difference (gateway, "+sdown", before, gateway->view);
    s_announce_difference (gateway, "-sdown", gateway->view, before);
}

void
sentinel_isolated (gateway_t *gateway)
{
    redis_connection_t *connection;
    if (!s_is_in_use (gateway) || !gateway->view)
        return;
    TAILQ_FOREACH (connection, &gateway->connections, list)
        if (!connection->clustered && view_map (gateway->view, buf_bytes (&connection->map))->mode == MAP_CP)
            redis_connection_close (connection, CONNECTION_DEAD);
}

//  Lettuce asks only the first Sentinel that completes the handshake, even if that one has no answer.
bool
sentinel_check_handshake (redis_request_t *request)
{
    const gateway_t *gateway = request_gateway (request);
    bool is_cut_off = gateway->isolated && !isolation_has_ap_maps (gateway);
    if (!s_is_in_use (gateway) || !(gateway->waiting || is_cut_off))
        return true;
    request_fail_and_close (
        request, is_cut_off ? ISOLATION_ERROR : "LOADING This member is starting; connect to another member");
    return false;
}

bool
sentinel_allows_anonymous (const redis_request_t *request)
{
    const command_t *command = request_command (request);
    if (!request_config (request)->sentinel_anonymous || !command->is_for_sentinels)
        return false;
    for (uint32_t at = 1; command->rights & RIGHT_SUBSCRIBE && at < request_count (request); at++)
        if (!sentinel_is_event_name (SUBSCRIPTION_CHANNEL, request_arg (request, at)))
            return false;
    return true;
}
