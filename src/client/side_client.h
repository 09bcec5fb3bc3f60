//  side_client: a second set of connections on the same thread, which keeps renewals and large requests
//  apart. The main client owns it, and the main client's descriptor covers both.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIDE_CLIENT_H_INCLUDED
#define SIDE_CLIENT_H_INCLUDED

#include <zgrid_client.h>

//  Returns the side client, and creates it if necessary. Returns `client` itself while out of resources.
zgrid_client_t *
side_client_of (zgrid_client_t *client);

//  Returns true if the side client is connected. Creates it if necessary, and makes it reconnect.
bool
side_client_connect (zgrid_client_t *client);

//  Returns the side client, or the main client while only that is connected and has little to send. A busy
//  server can delay new connections for longer than a lease.
zgrid_client_t *
side_client_or_main (zgrid_client_t *client);

//  Like zgrid_client_process and zgrid_client_timeout, for the client and its side client together.
void
side_client_process_both (zgrid_client_t *client);
int
side_client_timeout_of_both (const zgrid_client_t *client);

#endif
