//  cluster_redirect: see cluster_redirect.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster_redirect.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/placement/master_role.h"
#include "protocol/feature.h"
#include "protocol/slot.h"
#include "redis/connection/connection_impl.h"
#include "redis/node/gateway_context.h"
#include "redis/connection/request_impl.h"
#include "slots.h"

#define S_NO_SLOT UINT32_MAX

//  "host:port"; the port follows the last colon.
static void
s_local (const redis_connection_t *connection, cluster_place_t *place)
{
    const char *colon = strrchr (connection->local, ':');
    size_t size = colon ? (size_t) (colon - connection->local) : 0;
    size = size < sizeof place->host ? size : 0;
    memcpy (place->host, connection->local, size);
    place->host[size] = 0;
    place->port = colon ? (uint16_t) strtoul (colon + 1, NULL, 10) : 0;
}

//  Redis reports IPv6 addresses without brackets.
static void
s_strip (cluster_place_t *place)
{
    size_t size = strlen (place->host);
    if (size < 2 || place->host[0] != '[' || place->host[size - 1] != ']')
        return;
    memmove (place->host, place->host + 1, size - 2);
    place->host[size - 2] = 0;
}

static void
s_place (const redis_request_t *request, const member_t *member, cluster_place_t *place)
{
    const gateway_t *gateway = request_gateway (request);
    const gateway_config_t *config = gateway_config (gateway);
    if (!member && gateway_view (gateway))
        member = view_member (gateway_view (gateway), config->node);
    if (member && member->gateway_port && *member->host) {
        snprintf (place->host, sizeof place->host, "%s", member->host);
        place->port = member->gateway_port;
        return;
    }
    //  This node advertises no Redis address, or is alone: the address that this client connected to works
    s_local (request_connection (request), place);
    if (*config->endpoint_host) {
        snprintf (place->host, sizeof place->host, "%s", config->endpoint_host);
        place->port = (uint16_t) config->port;
    }
}

static bool
s_is_wildcard (const char *host)
{
    return strcmp (host, "0.0.0.0") == 0 || strcmp (host, "[::]") == 0 || strcmp (host, "::") == 0
           || strcmp (host, "*") == 0;
}

//  A server that listens on all addresses is named by the one that this client has reached.
static void
s_replace_wildcard (const redis_connection_t *connection, cluster_place_t *place)
{
    cluster_place_t local;
    if (!s_is_wildcard (place->host))
        return;
    s_local (connection, &local);
    snprintf (place->host, sizeof place->host, "%s", local.port ? local.host : "127.0.0.1");
}

void
cluster_plain_address (const redis_request_t *request, node_id_t node, char address[CLUSTER_ADDRESS_MAX])
{
    const gateway_t *gateway = request_gateway (request);
    const member_t *member = gateway_view (gateway) ? view_member (gateway_view (gateway), node) : NULL;
    cluster_place_t place = { .port = member ? slots_plain_port (member)
                                             : (uint16_t) gateway_config (gateway)->port };
    snprintf (place.host, sizeof place.host, "%s",
              member ? member->host : gateway_config (gateway)->endpoint_host);
    s_replace_wildcard (request_connection (request), &place);
    snprintf (address, CLUSTER_ADDRESS_MAX, "%s:%u", place.host, place.port);
}

void
cluster_place (const redis_request_t *request, const member_t *member, cluster_place_t *place)
{
    s_place (request, member, place);
    s_replace_wildcard (request_connection (request), place);
    s_strip (place);
}

bool
cluster_has_place (const member_t *member)
{
    return member->gateway_port && *member->host && !s_is_wildcard (member->host);
}

cluster_place_t
cluster_plain_place (const gateway_t *gateway, const member_t *member)
{
    cluster_place_t place = { .port = 0 };
    if (!cluster_has_place (member))
        return place;
    place.port = gateway_config (gateway)->redirect == REDIRECT_ENDPOINT ? member->router_port
                                                                         : slots_plain_port (member);
    memcpy (place.host, member->host, sizeof place.host);
    s_strip (&place);
    return place;
}

//  True if the member's port in the topology also serves clients that know only one address.
static bool
s_shares_port (const gateway_t *gateway, const member_t *member)
{
    gateway_redirect_t redirect = gateway_config (gateway)->redirect;
    return member->gateway_port && !member->witness
           && (redirect == REDIRECT_NEVER
               || (redirect == REDIRECT_AUTO && slots_plain_port (member) == member->gateway_port));
}

node_id_t
cluster_choose_sole_master (const gateway_t *gateway)
{
    const view_t *view = gateway_view (gateway);
    if (gateway_is_standalone (gateway) || view->level < FEATURE_SOLE_MASTER)
        return 0;
    const member_t *stand_in = nullptr;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (s_shares_port (gateway, member)
            && (!stand_in || (stand_in->status == MEMBER_SUSPECT && member->status != MEMBER_SUSPECT)))
            stand_in = member;
    if (!stand_in)
        return 0;
    const member_t *primary = view_member (view, view->parts[master_role_partition (view)].primary);
    return primary && primary->gateway_port ? primary->id : stand_in->id;
}

bool
cluster_shown (const gateway_t *gateway)
{
    return gateway_config (gateway)->redirect == REDIRECT_ALWAYS
           || (gateway_config (gateway)->redirect != REDIRECT_NEVER && gateway_view (gateway)
               && gateway_view (gateway)->members_count > 1);
}

const char *
cluster_mode_name (const redis_connection_t *connection)
{
    return connection->is_sentinel               ? "sentinel"
           : cluster_shown (connection->gateway) ? "cluster"
                                                 : "standalone";
}

void
cluster_mark_client (const redis_request_t *request)
{
    request_connection (request)->clustered = true;
}

//  The slot of all keys; S_NO_SLOT: no keys, or (*cross) keys in several slots.
static uint32_t
s_slot (const redis_request_t *request, bool *cross)
{
    uint32_t count = request_count (request), slot = S_NO_SLOT;
    command_keys_t keys;
    *cross = false;
    command_keys (request_command (request), request->args, count, &keys);
    for (uint32_t at = 0; at < keys.count; at++) {
        uint32_t own = slot_of_key (request_arg (request, command_key_at (&keys, at)));
        *cross = *cross || (slot != S_NO_SLOT && own != slot);
        slot = own;
    }
    return slot;
}

void
cluster_note_probe (gateway_t *gateway)
{
    const gateway_port_t *port = gateway_port (gateway);
    if (port->probed && gateway_is_standalone (gateway) && gateway_config (gateway)->redirect == REDIRECT_AUTO
        && !atomic_exchange (&gateway_group (gateway)->was_probed, true))
        port->probed (port->arg);
}

bool
cluster_spans (const redis_request_t *request)
{
    return !redis_connection_is_cluster_client (request->connection);
}

bool
cluster_adds_up (const redis_request_t *request)
{
    const view_t *view = gateway_view (request_gateway (request));
    gateway_redirect_t redirect = gateway_config (request_gateway (request))->redirect;
    return view && view->members_count > 1 && !gateway_sole_master (request_gateway (request))
           && (redirect == REDIRECT_ALWAYS
               || (redirect != REDIRECT_NEVER && request_connection (request)->adds_up));
}

//  Members that accept no Redis clients are asked by nobody: the first one that does counts their keys.
static node_id_t
s_stand_in (const view_t *view)
{
    for (uint32_t at = 0; at < view->members_count; at++)
        if (view->members[at].gateway_port)
            return view->members[at].id;
    return 0;
}

uint32_t
cluster_next_own (const redis_request_t *request, uint32_t partition)
{
    const gateway_t *gateway = request_gateway (request);
    const view_t *view = gateway_view (gateway);
    node_id_t self = gateway_config (gateway)->node, stand_in = s_stand_in (view);
    for (; partition < view->partitions; partition++) {
        const member_t *primary = view_member (view, view->parts[partition].primary);
        if (primary && (primary->gateway_port ? primary->id : stand_in) == self)
            return partition;
    }
    return UINT32_MAX;
}

bool
cluster_check (redis_request_t *request)
{
    const gateway_t *gateway = request_gateway (request);
    const gateway_config_t *config = gateway_config (gateway);
    const redis_connection_t *connection = request_connection (request);
    if (!redis_connection_is_cluster_client (request->connection) || request_in_multi (request))
        return true;
    bool cross;
    uint32_t slot = s_slot (request, &cross);
    if (cross)
        return request_fail (request, "CROSSSLOT Keys in request don't hash to the same slot");
    if (slot == S_NO_SLOT || !gateway_view (gateway))
        return true;
    const view_t *view = gateway_view (gateway);
    uint32_t partition = slot_partition (slot, view->partitions);
    node_id_t sole_master = gateway_sole_master (gateway);
    node_id_t master = sole_master ? sole_master : slots_master (view, config->node, partition);
    if (!master)
        return request_fail_unavailable (request, REDIS_CLUSTERDOWN);
    //  After READONLY a backup accepts reads; it forwards them to the owner
    if (master == config->node
        || (connection->readonly && request_command (request)->flags & COMMAND_READONLY
            && (sole_master || part_has (&view->parts[partition], config->node))))
        return true;
    cluster_place_t place;
    cluster_place (request, view_member (view, master), &place);
    char text[VIEW_HOST_MAX + 40];
    snprintf (text, sizeof text, "MOVED %u %s:%u", slot, place.host, place.port);
    return request_fail (request, text);
}
