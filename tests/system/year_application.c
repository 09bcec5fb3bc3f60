//  year_application: a C program that lives through the simulated year (year.py). On each SIGUSR1 it works
//  with one long-lived client and several new ones, and prints "done". It exits at the first wrong result.
//
//      year_application connect ENDPOINTS KEY_FILE
//      year_application embed [--name NAME | --client ENDPOINT | --data-dir DIRECTORY | --set NAME=VALUE]...
//
//  SPDX-License-Identifier: MPL-2.0
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zgrid.h>

#define S_TIMEOUT_MS 60000
#define S_NEW_CLIENTS 8 // A year has more of them than limits.local_clients allows at once

static zgrid_node_t *s_node;
static zgrid_client_options_t s_remote = ZGRID_CLIENT_OPTIONS_INIT;

static void
s_require (bool condition, const char *action, const zgrid_client_t *client)
{
    if (condition)
        return;
    printf ("cannot %s: %s\n", action,
            s_node && !client ? zgrid_node_error (s_node) : zgrid_client_error (client));
    _Exit (1);
}

static void
s_embed (char **flags)
{
    s_node = zgrid_node_new ();
    s_require (s_node, "create a node", NULL);
    for (; flags[0] && flags[1]; flags += 2) {
        char *value = flags[1];
        const char *name = strcmp (flags[0], "--name") == 0       ? "node.name"
                           : strcmp (flags[0], "--client") == 0   ? "node.client"
                           : strcmp (flags[0], "--data-dir") == 0 ? "storage.path"
                                                                  : strsep (&value, "=");
        s_require (zgrid_node_set (s_node, name, value) == ZGRID_OK, "configure the node", NULL);
    }
    s_require (zgrid_node_start (s_node) == ZGRID_OK, "start the node", NULL);
}

static zgrid_client_t *
s_connect (void)
{
    zgrid_client_t *client;
    int status = s_node ? zgrid_node_client (s_node, &client) : zgrid_client_new (&client, &s_remote);
    s_require (status == ZGRID_OK, "create a client", NULL);
    return client;
}

static void
s_work (zgrid_client_t *client)
{
    static int64_t last_count;
    static uint64_t last_token;
    const char *map = "application";
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.timeout_ms = S_TIMEOUT_MS;
    int64_t count;
    int status = zgrid_client_incr (client, map, zgrid_str ("count"), 1, &options, &count);
    s_require (status == ZGRID_OK && (!last_count || count == last_count + 1), "count once", client);
    last_count = count;

    status = zgrid_client_lock (client, map, zgrid_str ("lock"), S_TIMEOUT_MS, S_TIMEOUT_MS, &options.fence);
    s_require (status == ZGRID_OK && options.fence > last_token, "get a higher token", client);
    last_token = options.fence;

    char name[32], *value;
    snprintf (name, sizeof name, "application-%06lld", (long long) count);
    zgrid_bytes_t key = zgrid_str (name);
    s_require (zgrid_client_put (client, name, key, key, &options, NULL) == ZGRID_OK, "write", client);
    status = zgrid_client_get_str (client, name, name, &value);
    s_require (status == ZGRID_OK && strcmp (value, name) == 0, "read what was written", client);
    free (value);
    s_require (zgrid_client_del (client, name, key, &options, NULL) == ZGRID_OK, "delete", client);
    status = zgrid_client_unlock (client, map, zgrid_str ("lock"), last_token);
    s_require (status == ZGRID_OK, "unlock", client);
}

int
main (int argc, char **argv)
{
    sigset_t signals;
    sigemptyset (&signals);
    sigaddset (&signals, SIGUSR1);
    sigaddset (&signals, SIGTERM);
    sigprocmask (SIG_BLOCK, &signals, NULL);
    setvbuf (stdout, NULL, _IOLBF, 0);
    if (argc > 1 && strcmp (argv[1], "embed") == 0)
        s_embed (argv + 2);
    else if (argc == 4 && strcmp (argv[1], "connect") == 0) {
        s_remote.endpoints = argv[2];
        s_remote.key = argv[3];
        s_remote.timeout_ms = S_TIMEOUT_MS;
    } else {
        fputs ("usage: year_application connect ENDPOINTS KEY_FILE | embed [FLAG VALUE]...\n", stderr);
        return 2;
    }
    zgrid_client_t *lasting = s_connect ();
    printf ("ready client=%s\n", s_node ? zgrid_node_endpoint (s_node) : s_remote.endpoints);
    for (int received; sigwait (&signals, &received) == 0 && received == SIGUSR1;) {
        s_work (lasting);
        for (int index = 0; index < S_NEW_CLIENTS; index++) {
            zgrid_client_t *client = s_connect ();
            s_work (client);
            zgrid_client_destroy (&client);
        }
        puts ("done");
    }
    zgrid_client_destroy (&lasting);
    zgrid_node_destroy (&s_node);
    return 0;
}
