//  side_client: see side_client.h.
//  SPDX-License-Identifier: MPL-2.0
#include "side_client.h"

#include <sys/epoll.h>

#include "client/transport/client_impl.h"

#define S_BACKLOG_MAX 65536u // A renewal may wait behind this many bytes of other requests

zgrid_client_t *
side_client_of (zgrid_client_t *client)
{
    struct epoll_event event = { .events = EPOLLIN };
    if (!client->side && (client->side = client_clone (client))
        && epoll_ctl (zgrid_client_fd (client), EPOLL_CTL_ADD, zgrid_client_fd (client->side), &event) != 0)
        zgrid_client_destroy (&client->side);
    return client->side ? client->side : client;
}

static bool
s_is_connected (const zgrid_client_t *client)
{
    const stream_t *router = client->connections[0]->stream;
    return !router || stream_is_open (router);
}

bool
side_client_connect (zgrid_client_t *client)
{
    zgrid_client_t *side = side_client_of (client);
    if (s_is_connected (side))
        return true;
    learn_soon (side);
    return false;
}

zgrid_client_t *
side_client_or_main (zgrid_client_t *client)
{
    if (side_client_connect (client) || !s_is_connected (client))
        return side_client_of (client);
    size_t backlog = client->later_bytes;
    for (size_t at = 0; at < client->connection_count; at++)
        backlog += client->connections[at]->queued_bytes + client->connections[at]->flying_bytes;
    return backlog <= S_BACKLOG_MAX ? client : client->side;
}

void
side_client_process_both (zgrid_client_t *client)
{
    if (client->side)
        (void) zgrid_client_process (client->side);
    (void) zgrid_client_process (client);
}

int
side_client_timeout_of_both (const zgrid_client_t *client)
{
    int main_ms = zgrid_client_timeout (client);
    int side_ms = client->side ? zgrid_client_timeout (client->side) : -1;
    return side_ms >= 0 && (main_ms < 0 || side_ms < main_ms) ? side_ms : main_ms;
}
