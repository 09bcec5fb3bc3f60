//  worker [ADDRESS]: answers requests on an ephemeral port, and is registered for as long as it lives.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

static void
s_serve (zsock_t *socket, zactor_t *me)
{
    zpoller_t *poller = zpoller_new (me, socket, NULL);
    for (bool is_done = false; !is_done && !zsys_interrupted;) {
        void *ready = zpoller_wait (poller, 500); // An endless wait could miss a signal that came just before
        if (!ready)
            continue;
        char *text, *status, *reason;
        if (zstr_recvx (ready, &text, &status, &reason, NULL) < 0)
            break;
        if (ready == socket)
            zstr_sendf (socket, "Hello %s, from C", text);
        else {
            fprintf (stderr, "%s %s\n", text, reason ? reason : "");
            is_done = streq (text, "REPLACED") || streq (text, "ERROR");
        }
        zstr_free (&text);
        zstr_free (&status);
        zstr_free (&reason);
    }
    zpoller_destroy (&poller);
}

int
main (int argc, char **argv)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = getenv ("ZGRID_SERVER");
    options.lazy = true; // Start even if the cluster is down
    zgrid_client_t *client = NULL;
    zsock_t *socket = zsock_new (ZMQ_REP);

    if (zsock_bind (socket, "tcp://%s:*", argc > 1 ? argv[1] : "127.0.0.1") < 0)
        fprintf (stderr, "cannot listen: expected an IP address of this machine\n");
    else if (zgrid_czmq_client_new (&client, &options, NULL) != ZGRID_OK)
        fprintf (stderr, "cannot use ZGRID_SERVER: %s\n", zgrid_client_error (NULL));
    else {
        char *key = zsys_sprintf ("worker/%s", zsock_endpoint (socket));
        zactor_t *me = zgrid_czmq_presence_actor (client, "services", key, "C", 5000);
        if (me)
            s_serve (socket, me);
        zactor_destroy (&me); // Deletes the entry
        zstr_free (&key);
    }
    zsock_destroy (&socket);
    return zsys_interrupted ? 0 : 1;
}
