//  one_node: see one_node.h.
//  SPDX-License-Identifier: MPL-2.0
#include "one_node.h"

#include <fnmatch.h>
#include <poll.h>

zgrid_node_t *one_node;
zgrid_client_t *one_node_clients[2];

void
one_node_start (const char *endpoint, const char *setting, const char *value)
{
    one_node = zgrid_node_new ();
    ck_assert_int_eq (zgrid_node_set (one_node, "node.client", endpoint), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (one_node, "storage.actors", "2"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (one_node, "cluster.partitions", "7"), ZGRID_OK);
    if (setting)
        ck_assert_int_eq (zgrid_node_set (one_node, setting, value), ZGRID_OK);
    ck_assert_msg (zgrid_node_start (one_node) == ZGRID_OK, "%s", zgrid_node_error (one_node));
}

zgrid_client_t *
one_node_connect (void)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = zgrid_node_endpoint (one_node);
    options.timeout_ms = ONE_NODE_WAIT_MS;
    zgrid_client_t *client;
    ck_assert_int_eq (zgrid_client_new (&client, &options), ZGRID_OK);
    return client;
}

void
one_node_setup (void)
{
    zsys_handler_set (NULL);
    one_node_start ("tcp://127.0.0.1:0", NULL, NULL);
    ck_assert_int_eq (zgrid_node_client (one_node, &one_node_clients[0]), ZGRID_OK);
    (void) zgrid_client_set_timeout (one_node_clients[0], ONE_NODE_WAIT_MS);
    one_node_clients[1] = one_node_connect ();
}

void
one_node_teardown (void)
{
    zgrid_client_destroy (&one_node_clients[0]);
    zgrid_client_destroy (&one_node_clients[1]);
    zgrid_node_destroy (&one_node);
}

void
one_node_turn (zgrid_client_t *client)
{
    struct pollfd item = { zgrid_client_fd (client), POLLIN, 0 };
    (void) poll (&item, 1, zgrid_client_timeout (client));
    (void) zgrid_client_process (client);
}

void
one_node_expect_bytes (zgrid_bytes_t bytes, const char *expected)
{
    ck_assert_msg (bytes.size == strlen (expected) && memcmp (bytes.data, expected, bytes.size) == 0,
                   "expected %s, got %.*s", expected, (int) bytes.size, (const char *) bytes.data);
}

void
one_node_expect_message (zactor_t *actor, const char *pattern)
{
    char text[8192] = "";
    zmsg_t *message = zmsg_recv (actor);
    size_t size = 0;
    for (zframe_t *frame = zmsg_first (message); frame && size < sizeof text; frame = zmsg_next (message))
        size += (size_t) snprintf (text + size, sizeof text - size, "%s%.*s", size ? "|" : "",
                                   (int) zframe_size (frame), (const char *) zframe_data (frame));
    zmsg_destroy (&message);
    ck_assert_msg (fnmatch (pattern, text, 0) == 0, "expected %s, got %.200s", pattern, text);
}
