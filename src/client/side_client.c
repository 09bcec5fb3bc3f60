//  side_client: see side_client.h.
//  SPDX-License-Identifier: MPL-2.0
#include "side_client.h"

#include <sys/epoll.h>

#include "client/transport/client_impl.h"

zgrid_client_t *
side_client_of (zgrid_client_t *client)
{
    struct epoll_event event = { .events = EPOLLIN };
    if (!client->side && (client->side = client_clone (client))
        && epoll_ctl (zgrid_client_fd (client), EPOLL_CTL_ADD, zgrid_client_fd (client->side), &event) != 0)
        zgrid_client_destroy (&client->side);
    return client->side ? client->side : client;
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
