//  czmq_zloop: embeds a node, and counts the page names that DEALER sockets send to the endpoint in argv[1].
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

static int
s_forward (zloop_t *loop, zsock_t *from, void *to)
{
    zframe_t *first = NULL, *second = NULL, *third = NULL;
    if (zsock_recv (from, "fff", &first, &second, &third) == 0 && zactor_is (to))
        zsock_send (to, "sfsf", "INCR", first, "visits", second); // The sender's routing ID is the tag
    else if (third)
        zsock_send (to, "fff", first, second, third); // Tag, status and value
    zframe_destroy (&first), zframe_destroy (&second), zframe_destroy (&third);
    return 0;
}

int
main (int argc, char *argv[])
{
    zactor_t *node = zactor_new (zgrid_node_actor, NULL);
    zstr_send (node, "START");
    zactor_t *client = zsock_wait (node) == 0 ? zgrid_czmq_client_actor (zgrid_czmq_node_client (node))
                                              : NULL;
    zsock_t *router = zsock_new_router (argc > 1 ? argv[1] : "tcp://127.0.0.1:5555");
    zloop_t *loop = zloop_new ();
    bool ready = client && router;
    if (ready) {
        zloop_reader (loop, router, s_forward, client);
        zloop_reader (loop, (zsock_t *) client, s_forward, router);
        zloop_start (loop); // Runs until SIGINT or SIGTERM
    }
    zloop_destroy (&loop);
    zsock_destroy (&router);
    zactor_destroy (&client);
    zactor_destroy (&node);
    return ready ? EXIT_SUCCESS : EXIT_FAILURE;
}
