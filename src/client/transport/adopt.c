//  adopt: the cluster is gone, and another one answers at an endpoint that the caller gave, for example after
//  a server was restarted without data. The handle continues with that cluster like a new one, provided
//  that it has the same name.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"

#define S_WHY "the cluster that the request was sent to was replaced by another cluster"

//  Drops everything queued for the old cluster.
static void
s_forget_ends (zgrid_client_t *client)
{
    for (size_t at = 0; at < client->connection_count; at++) {
        connection_t *connection = client->connections[at];
        if (connection->has_unsent)
            zmq_msg_close (&connection->unsent);
        connection->has_unsent = false;
        connection_trust (connection);
    }
    routes_clear (&client->routes);
    client->older = 0;
    if (client->guard)
        session_expired (client, client->guard);
    if (client->guard_apart)
        session_expired (client, client->guard_apart);
}

//  True if the old cluster may have executed it.
static bool
s_doubtful (const client_request_t *item)
{
    return item->writes && (item->doubt || item->state == ITEM_SENT);
}

//  Repeats reads; a refused write becomes a request of a new session.
static void
s_renew (zgrid_client_t *client, client_request_t *item)
{
    item->guard = 0;
    item->apart = false;
    item->moves = item->tries = item->refused = 0;
    if (item->state == ITEM_SENT)
        retry_resend (client, item);
}

static void
s_adopt_settle (zgrid_client_t *client)
{
    for (size_t at = 0; at < client->pending.size; at++) {
        client_request_t *item = client->pending.slots[at];
        if (!item || (item->kind != ITEM_OF_BATCH && item->kind != ITEM_OF_FUTURE))
            continue;
        if (!s_doubtful (item)) {
            s_renew (client, item);
            continue;
        }
        if (item->state == ITEM_SENT)
            connection_land (client, item);
        reply_fail (client, item, ZGRID_MAYBE, S_WHY);
    }
    wait_sweep (client);
}

//  The next request starts a new search, so the client recovers wherever its own cluster returns.
static void
s_refuse (zgrid_client_t *client, connection_t *router)
{
    char why[CLUSTER_MISMATCH_SIZE];
    cluster_identity_explain (&client->cluster, connection_rejected (router), router->endpoint, why);
    client->scouting.stranger = NULL;
    client->scouting.barren = client->scouting.cycles = 0;
    retry_recall (client, router, false);
    for (size_t at = 0; at < client->pending.size; at++) {
        client_request_t *item = client->pending.slots[at];
        if (item && (item->kind == ITEM_OF_BATCH || item->kind == ITEM_OF_FUTURE) && item->state != ITEM_SENT
            && item->refused == ZGRID_CLUSTER_MISMATCH)
            reply_fail (client, item, s_doubtful (item) ? ZGRID_MAYBE : ZGRID_CLUSTER_MISMATCH, why);
    }
    wait_sweep (client);
}

void
adopt (zgrid_client_t *client, connection_t *connection)
{
    if (connection_rejected (connection)) {
        s_refuse (client, connection);
        return;
    }
    cluster_identity_follow (&client->cluster, &connection->cluster);
    client->counters.adopted++;
    client->is_router_lost = true;
    client->scouting.barren = 0;
    client->scouting.best = client->scouting.stranger = NULL;
    s_forget_ends (client);
    if (client->cached)
        near_cache_forget (client);
    s_adopt_settle (client);
    learn_from (client, connection);
    //  Closes all other connections; messages still queued in libzmq are lost
    routes_trim (client);
}
