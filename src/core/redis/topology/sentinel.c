//  sentinel: see sentinel.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sentinel.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/placement/master_role.h"
#include "redis/connection/connection_impl.h"
#include "redis/node/gateway_context.h"
#include "redis/connection/isolation.h"
#include "redis/connection/request_impl.h"

#define S_DEFAULT_NAME "mymaster"

//  ------------------------------------------------------------------------------------------------
//  The master

//  If the primary has no address for Redis clients, another member forwards for it.
const member_t *
sentinel_master_member (const view_t *view)
{
    const member_t *member = view_member (view, view->parts[master_role_partition (view)].primary);
    for (uint32_t at = 0; member && at < view->members_count && !cluster_has_place (member); at++)
        if (view->members[at].status == MEMBER_UP && cluster_has_place (&view->members[at]))
            member = &view->members[at];
    return member;
}

sentinel_master_t
sentinel_choose_master (const gateway_t *gateway, const view_t *view)
{
    uint32_t partition = view ? master_role_partition (view) : 0;
    const member_t *member = view ? view_member (view, view->parts[partition].primary) : NULL;
    bool is_down = member && member->status == MEMBER_SUSPECT;
    if (!member || (is_down && !gateway_config (gateway)->sentinel_mode))
        return (sentinel_master_t) { .epoch = 0 };
    member = sentinel_master_member (view);
    return (sentinel_master_t) { { member->id, cluster_plain_place (gateway, member), is_down },
                                 partition,
                                 view->parts[partition].epoch };
}

bool
sentinel_find_master (const redis_request_t *request, sentinel_master_t *master)
{
    const gateway_t *gateway = request_gateway (request);
    *master = sentinel_choose_master (gateway, gateway_view (gateway));
    //  A lease often lapses during a failover, when a real Sentinel still names the old master.
    bool is_outdated = gateway_config (gateway)->sentinel_mode ? gateway_is_isolated (gateway)
                                                               : gateway_lacks_lease (gateway);
    if (gateway_waiting (gateway) || is_outdated || (gateway_view (gateway) && !master->server.node))
        return false;
    if (!master->server.place.port) {
        master->server.node = gateway_config (gateway)->node;
        cluster_place (request, NULL, &master->server.place);
    }
    return true;
}

bool
sentinel_is_replica (const gateway_t *gateway)
{
    sentinel_server_t master = sentinel_choose_master (gateway, gateway_view (gateway)).server;
    bool is_other = master.place.port && (master.node != gateway_config (gateway)->node || master.is_down);
    return gateway_config (gateway)->sentinel_mode && (gateway_waiting (gateway) || is_other);
}

sentinel_role_t
sentinel_role (const redis_request_t *request)
{
    if (request_connection (request)->is_sentinel)
        return SENTINEL_ROLE_SENTINEL;
    return sentinel_is_replica (request_gateway (request)) ? SENTINEL_ROLE_REPLICA : SENTINEL_ROLE_MASTER;
}

void
sentinel_run_id (const gateway_t *gateway, node_id_t node, char id[SLOTS_ID_SIZE + 1])
{
    const member_t *member = gateway_view (gateway) ? view_member (gateway_view (gateway), node) : NULL;
    uint64_t starts = member && gateway_config (gateway)->sentinel_mode ? member_starts (member) : 0;
    snprintf (id, SLOTS_ID_SIZE + 1, "%016" PRIx64 "%024" PRIx64, node, starts);
}

//  ------------------------------------------------------------------------------------------------
//  Replicas and Sentinels

//  Clients compare the result of WAIT with the number of replicas, so a member without the data is not one.
//  While a copy is missing, such members are listed as down, because one of them is about to get it.
static bool
s_describe_replica (const gateway_t *gateway, const view_t *view, const sentinel_master_t *master,
                    const member_t *member, sentinel_server_t *server)
{
    const part_t *part = &view->parts[master->partition];
    if (member->id == master->server.node || member->witness)
        return false;
    if (!gateway_config (gateway)->sentinel_mode)
        return member->status == MEMBER_UP;
    if (server->is_down || part_has (part, member->id))
        return true;
    server->is_down = true;
    return part->reps_count < view_copies (view);
}

//  A Sentinel that is down stays listed, because clients may require a minimum number of them.
bool
sentinel_describe (const gateway_t *gateway, const view_t *view, const sentinel_master_t *master,
                   sentinel_list_t list, const member_t *member, sentinel_server_t *server)
{
    if (!member)
        return false;
    *server = (sentinel_server_t) { member->id, cluster_plain_place (gateway, member),
                                    member->status == MEMBER_SUSPECT };
    if (list == SENTINEL_REPLICAS)
        return server->place.port && s_describe_replica (gateway, view, master, member, server);
    if (gateway_config (gateway)->sentinel_mode && server->place.port)
        server->place.port = member->router_port;
    return server->place.port && member->id != gateway_config (gateway)->node;
}

bool
sentinel_next (const gateway_t *gateway, const sentinel_master_t *master, sentinel_list_t list,
               uint32_t *position, sentinel_server_t *server)
{
    const view_t *view = gateway_view (gateway);
    while (view && *position < view->members_count)
        if (sentinel_describe (gateway, view, master, list, &view->members[(*position)++], server))
            return true;
    return false;
}

uint32_t
sentinel_count (const gateway_t *gateway, const sentinel_master_t *master, sentinel_list_t list,
                bool counts_down)
{
    uint32_t count = 0;
    sentinel_server_t server;
    for (uint32_t position = 0; sentinel_next (gateway, master, list, &position, &server);)
        count += counts_down || !server.is_down;
    return count;
}

//  ------------------------------------------------------------------------------------------------
//  The master's name

static bool
s_has_name (const gateway_t *gateway)
{
    return gateway_config (gateway)->sentinel_name && *gateway_config (gateway)->sentinel_name;
}

bool
sentinel_is_configured (const gateway_t *gateway)
{
    return gateway_config (gateway)->sentinel_mode || s_has_name (gateway);
}

bool
sentinel_is_in_use (const gateway_t *gateway)
{
    return sentinel_is_configured (gateway) || gateway_group (gateway)->has_sentinel_clients;
}

const char *
sentinel_master_name (const gateway_t *gateway)
{
    return s_has_name (gateway) ? gateway_config (gateway)->sentinel_name : S_DEFAULT_NAME;
}

//  ------------------------------------------------------------------------------------------------
//  What clients may do

//  Lettuce asks only the first Sentinel that completes the handshake, even if that one has no answer.
bool
sentinel_check_handshake (redis_request_t *request)
{
    const gateway_t *gateway = request_gateway (request);
    bool is_cut_off = gateway_is_isolated (gateway) && !isolation_has_ap_maps (gateway);
    if (!sentinel_is_in_use (gateway) || !(gateway_waiting (gateway) || is_cut_off))
        return true;
    request_fail_and_close (
        request, is_cut_off ? ISOLATION_ERROR : "LOADING This member is starting; connect to another member");
    return false;
}

bool
sentinel_offers (const redis_connection_t *connection, const command_t *command)
{
    static const char *const names[] = { "ACL",  "AUTH",     "CLIENT",     "COMMAND",      "HELLO",
                                         "INFO", "PING",     "PSUBSCRIBE", "PUNSUBSCRIBE", "QUIT",
                                         "ROLE", "SENTINEL", "SUBSCRIBE",  "UNSUBSCRIBE" };
    if (!connection->is_sentinel)
        return command->id != COMMAND_ID_SENTINEL;
    for (size_t at = 0; at < sizeof names / sizeof *names; at++)
        if (strcmp (command->name, names[at]) == 0)
            return true;
    return false;
}

bool
sentinel_allows_anonymous (const redis_request_t *request)
{
    const command_t *command = request_command (request);
    const redis_connection_t *connection = request_connection (request);
    if (!redis_connection_admits_anonymous (connection))
        return false;
    if (connection->is_sentinel)
        return command->is_for_sentinels || command->describes_sentinel;
    for (uint32_t at = 1; command->rights & RIGHT_SUBSCRIBE && at < request_count (request); at++)
        if (!sentinel_is_event_name (SUBSCRIPTION_CHANNEL, request_arg (request, at)))
            return false;
    return command->is_for_sentinels;
}
