//  member_clients: see member_clients.h.
//  SPDX-License-Identifier: MPL-2.0
#include "member_clients.h"

#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/command_line/server.h"

#define PATIENCE_MS 1000
#define AGAIN 5.0 // Seconds until a member is tried again

static uint32_t
s_timeout (const member_clients_t *self)
{
    return self->tool->timeout_ms ? self->tool->timeout_ms : PATIENCE_MS;
}

static void
s_disconnect (member_clients_ship_t *ship)
{
    if (!ship->link.relay_to)
        zgrid_client_destroy (&ship->link.client);
    ship->link = member_link_of (NULL);
}

//  Seen from here, an advertised address such as 127.0.0.1 may belong to a server of another cluster.
static bool
s_connect (const member_clients_t *self, member_clients_ship_t *ship, const char *cluster)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.cluster = server_cluster ();
    options.endpoints = server_address (ship->endpoint);
    options.key = server_key (NULL);
    options.timeout_ms = s_timeout (self);
    options.indirect = true; // It must not switch to another member
    if (zgrid_client_new (&ship->link.client, &options) != ZGRID_OK)
        return false;
    json_auto_t *hello = member_link_fetch (ship->link, "HELLO", NULL);
    if (strcmp (cluster_text (hello, "cluster"), cluster) != 0)
        s_disconnect (ship);
    return ship->link.client != NULL;
}

static bool
s_relay (const member_clients_t *self, member_clients_ship_t *ship)
{
    zgrid_entry_t entry;
    member_link_t link = { self->tool->client, ship->name, s_timeout (self) };
    if (member_link_query (link, "STATS", "process", NULL, &entry) == ZGRID_OK)
        ship->link = link;
    return ship->link.client != NULL;
}

static void
s_open (member_clients_t *self, member_clients_ship_t *ship, const char *cluster)
{
    if (ship->link.client || progress_now () < ship->again_at)
        return;
    if (self->prefers_relay ? s_relay (self, ship) || s_connect (self, ship, cluster)
                            : s_connect (self, ship, cluster) || s_relay (self, ship))
        self->prefers_relay = ship->link.relay_to != NULL;
    else
        ship->again_at = progress_now () + AGAIN;
}

static void
s_close (member_clients_ship_t *ship)
{
    s_disconnect (ship);
    ship->again_at = progress_now () + AGAIN;
}

//  True if the member is likely to answer. Waiting for the others would take long.
static bool
s_is_at (json_t *member, const char *endpoint)
{
    return strcmp (cluster_text (member, "router"), endpoint) == 0 && cluster_member_responds (member);
}

static bool
s_has (json_t *members, const char *endpoint)
{
    JSON_EACH (member, members)
        if (s_is_at (member, endpoint))
            return true;
    return false;
}

static void
s_add (member_clients_t *self, json_t *member)
{
    const char *endpoint = cluster_text (member, "router");
    if (!s_is_at (member, endpoint) || strcmp (endpoint, "-") == 0 || self->count == MEMBER_CLIENTS_MAX)
        return;
    for (size_t at = 0; at < self->count; at++)
        if (strcmp (self->ships[at].endpoint, endpoint) == 0)
            return;
    member_clients_ship_t ship = { .endpoint = strdup (endpoint),
                                   .name = strdup (cluster_text (member, "name")) };
    if (ship.endpoint && ship.name)
        self->ships[self->count++] = ship;
    else {
        free (ship.endpoint);
        free (ship.name);
    }
}

void
member_clients_leave (member_clients_t *self, size_t at)
{
    s_disconnect (&self->ships[at]);
    free (self->ships[at].endpoint);
    free (self->ships[at].name);
    self->ships[at] = self->ships[--self->count];
}

void
member_clients_follow (member_clients_t *self, json_t *tree)
{
    json_t *members = json_object_get (tree, "members");
    for (size_t at = self->count; at-- > 0;)
        if (!s_has (members, self->ships[at].endpoint))
            member_clients_leave (self, at);
    JSON_EACH (member, members)
        s_add (self, member);
    for (size_t at = 0; at < self->count; at++)
        s_open (self, &self->ships[at], cluster_text (tree, "cluster"));
}

static double
s_parts (json_t *moves)
{
    double parts = 0;
    JSON_EACH (move, json_object_get (moves, "active")) {
        double bytes = (double) cluster_number (move, "bytes");
        double total = (double) cluster_number (move, "total");
        parts += total > 0 ? (bytes < total ? bytes / total : 1) : 0;
    }
    return parts;
}

void
member_clients_request (member_clients_t *self, int64_t *streamed, double *parts)
{
    *streamed = 0;
    *parts = 0;
    for (size_t at = 0; at < self->count; at++) {
        member_clients_ship_t *ship = &self->ships[at];
        json_t *tree = member_link_fetch (ship->link, "CLUSTER", "moves");
        json_t *moves = json_object_get (tree, "moves");
        if (moves) {
            ship->streamed = cluster_number (moves, "streamed");
            ship->parts = s_parts (moves);
        } else if (ship->link.client)
            s_close (ship);
        json_decref (tree);
        *streamed += ship->streamed;
        *parts += ship->parts;
    }
}

member_link_t
member_clients_find (const member_clients_t *self, const char *name)
{
    for (size_t at = 0; at < self->count; at++)
        if (strcmp (self->ships[at].name, name) == 0)
            return self->ships[at].link;
    return member_link_of (nullptr);
}

void
member_clients_end (member_clients_t *self)
{
    while (self->count)
        member_clients_leave (self, self->count - 1);
}
