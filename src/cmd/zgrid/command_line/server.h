//  server.h: the server that a tool connects to.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SERVER_H_INCLUDED
#define ZGRID_SERVER_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

#include "host/probe.h"

#define SERVER_STANDARD "tcp://127.0.0.1:3320"
#define SERVER_WANTED "use the server's node.client endpoint"

//  For a command line that names no server. Returns an error if the variable that would choose one is set but
//  empty, which is usually a script's mistake, and otherwise NULL. `has_key` says that a key file was given.
const char *
server_check_environment (bool has_key);

//  The endpoints of the given address; else of ZGRID_SERVER; else the default. They are safe to print: the
//  rest of a URL is kept for the functions below. NULL: the URL is invalid, see why.
const char *
server_of (const char *given, const char **why);

//  Whether the servers in the key file are used instead of these endpoints, which are then just the default.
bool
server_is_in_key_file (const char *endpoints);

//  What to call these endpoints in a message or a report.
const char *
server_name (const char *endpoints);

//  What to pass to the library for these endpoints: they themselves, or a URL with the user's secret, which
//  must not be printed. Valid until the next call.
const char *
server_address (const char *endpoints);

//  Returns the cluster name that the URL expects, or NULL.
const char *
server_cluster (void);

//  The URL's timeout; 0: none.
uint32_t
server_timeout_ms (void);

//  The given key file; else the one given before; else the URL's; else ZGRID_KEY. NULL: there is none, or the
//  URL has a secret.
const char *
server_key (const char *given);

//  An error text for creating a client or subscriber, instead of the status's own. NULL: that one is
//  sufficient.
const char *
server_no_client (int status);

#endif
