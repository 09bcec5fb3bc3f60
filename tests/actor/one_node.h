//  one_node: an embedded node that also listens on a port, and two clients of it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ONE_NODE_H_INCLUDED
#define ONE_NODE_H_INCLUDED

#include <zgrid_czmq.h>

#include "lib/test.h"

#define ONE_NODE_WAIT_MS (TEST_TIMEOUT * 1000)

extern zgrid_node_t *one_node;

//  The first client is embedded and the second uses TCP, so a TEST_LOOP from 0 to 2 covers both kinds.
extern zgrid_client_t *one_node_clients[2];

void
one_node_setup (void);
void
one_node_teardown (void);

//  Starts one_node at this endpoint, with one more setting unless its name is NULL.
void
one_node_start (const char *endpoint, const char *setting, const char *value);

//  Returns another client that uses TCP. The caller owns it.
zgrid_client_t *
one_node_connect (void);

//  Runs one round of an event loop for the client.
void
one_node_turn (zgrid_client_t *client);

void
one_node_expect_bytes (zgrid_bytes_t bytes, const char *expected);

//  Receives a message from an actor, joins its frames with '|', and matches that against a glob pattern.
void
one_node_expect_message (zactor_t *actor, const char *pattern);

#endif
