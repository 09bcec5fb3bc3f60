//  bare_zsock: sends requests with the client in c/client.h, which needs only CZMQ and msgpack-c.
//  Usage: bare_zsock ENDPOINT[,ENDPOINT...] [CERTIFICATE] [-], with a certificate from czmq_cert for CURVE.
//  With "-", it sends each line of its input, OPERATION MAP KEY [VALUE], instead of running a demonstration.
//  SPDX-License-Identifier: MPL-2.0
#include "c/client.h"

//  Sends the request in a line of text, and prints the reply. Returns false if there is no result.
static bool
s_run (client_t *self, int number, char *line)
{
    const char *words[4];
    for (int at = 0; at < 4; at++)
        words[at] = strtok (at == 0 ? line : NULL, " \t\r\n");
    if (!words[0])
        return true;
    const msgpack_object *reply = client_request (self, words);
    if (!reply) {
        fprintf (stderr, "the request got no result; if it was a write, it may have been applied\n");
        return false;
    }
    printf ("id %d status %d%s", number, (int) reply[1].via.u64,
            reply[2].type == MSGPACK_OBJECT_NIL ? "" : " value ");
    if (reply[2].type == MSGPACK_OBJECT_BIN)
        printf ("%.*s", (int) reply[2].via.bin.size, reply[2].via.bin.ptr);
    else if (reply[2].type != MSGPACK_OBJECT_NIL)
        msgpack_object_print (stdout, reply[2]);
    return puts ("") >= 0 && fflush (stdout) == 0;
}

int
main (int argc, char *argv[])
{
    bool from_input = argc > 2 && streq (argv[argc - 1], "-");
    argc -= from_input;
    zsys_handler_set (NULL); //  Otherwise CZMQ catches Ctrl-C.
    zcert_t *cert = argc > 2 ? zcert_load (argv[2]) : NULL;
    if (argc > 2 && !(cert && zcert_meta (cert, "server-key"))) {
        fprintf (stderr, "cannot load the certificate %s: create one with czmq_cert\n", argv[2]);
        zcert_destroy (&cert);
        return EXIT_FAILURE;
    }
    client_t client = { .endpoints = zlist_new (), .cert = cert };
    char local[] = "tcp://127.0.0.1:3320";
    for (char *endpoint = strtok (argc > 1 ? argv[1] : local, ","); endpoint; endpoint = strtok (NULL, ","))
        zlist_append (client.endpoints, endpoint);
    bool ok = zlist_size (client.endpoints) > 0;
    for (char *endpoint = zlist_first (client.endpoints); endpoint; endpoint = zlist_next (client.endpoints))
        ok = ok && strstr (endpoint, "://");
    if (!ok)
        fprintf (stderr, "invalid endpoint: expected tcp://HOST:PORT\n");
    char demonstration[] = "PUT planets earth blue\nGET planets earth\nGET planets vulcan\n", *line = NULL;
    FILE *input = from_input ? stdin : fmemopen (demonstration, strlen (demonstration), "r");
    size_t size = 0;
    for (int number = 1; ok && getline (&line, &size, input) > 0; number++)
        ok = s_run (&client, number, line);
    free (line);
    fclose (input);
    msgpack_unpacked_destroy (&client.reply);
    zframe_destroy (&client.body);
    zframe_destroy (&client.session);
    zsock_destroy (&client.dealer);
    zcert_destroy (&client.cert);
    zlist_destroy (&client.endpoints);
    return ok ? EXIT_SUCCESS : EXIT_FAILURE;
}
