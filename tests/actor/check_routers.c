//  check_routers: clients of every protocol use a node with four routers and a data directory at once.
//  SPDX-License-Identifier: MPL-2.0
#include <ftw.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zgrid.h>

#include "lib/test.h"

#define S_ROUTERS 4
#define S_ROUNDS 40
#define S_DEPTH 4   // Increments per round
#define S_WRITERS 4 // Of each protocol
#define S_REPLY_MAX 8192

static zgrid_node_t *s_node;
static char s_directory[32];
static _Atomic bool s_finished;

static void
s_start (const char *sync)
{
    strcpy (s_directory, "/tmp/zgrid-routers-XXXXXX");
    ck_assert_ptr_nonnull (mkdtemp (s_directory));
    const char *const settings[][2] = { { "node.client", "tcp://127.0.0.1:*" },
                                        { "http.endpoint", "tcp://127.0.0.1:*" },
                                        { "gateway.endpoint", "tcp://127.0.0.1:*" },
                                        { "gateway.deadline", "60000" },
                                        { "node.routers", "4" },
                                        { "storage.actors", "2" },
                                        { "storage.path", s_directory },
                                        { "storage.sync", sync },
                                        { "log.level", "error" } };
    s_node = zgrid_node_new ();
    for (size_t at = 0; at < sizeof settings / sizeof settings[0]; at++)
        ck_assert_int_eq (zgrid_node_set (s_node, settings[at][0], settings[at][1]), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_start (s_node), ZGRID_OK);
}

static int
s_remove (const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void) status;
    (void) kind;
    (void) walk;
    return remove (path);
}

static void
s_stop (void)
{
    zgrid_node_destroy (&s_node);
    ck_assert_int_eq (nftw (s_directory, s_remove, 8, FTW_DEPTH | FTW_PHYS), 0);
}

//  Replies are read from the stream, and requests are written to its descriptor.
static FILE *
s_connect (const char *endpoint)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    to.sin_port = htons ((uint16_t) strtoul (strrchr (endpoint, ':') + 1, NULL, 10));
    int fd = socket (AF_INET, SOCK_STREAM, 0);
    assert (fd >= 0 && connect (fd, (struct sockaddr *) &to, sizeof to) == 0);
    return fdopen (fd, "r");
}

static void
s_send (FILE *stream, const char *text)
{
    assert (send (fileno (stream), text, strlen (text), MSG_NOSIGNAL) == (ssize_t) strlen (text));
}

//  Reads a Redis reply that is neither an error nor an array, and returns its text.
static const char *
s_reply (FILE *stream, char text[S_REPLY_MAX])
{
    assert (fgets (text, S_REPLY_MAX, stream) && text[0] != '-');
    long size = text[0] == '$' ? strtol (text + 1, NULL, 10) : -1;
    if (size < 0)
        return text + 1;
    assert (size + 2 <= S_REPLY_MAX && fread (text, (size_t) size + 2, 1, stream) == 1);
    text[size] = 0;
    return text;
}

static long
s_number (FILE *stream)
{
    char text[S_REPLY_MAX];
    return strtol (s_reply (stream, text), NULL, 10);
}

static zgrid_client_t *
s_client (bool embedded, bool indirect)
{
    zgrid_client_t *client;
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.indirect = indirect;
    options.endpoints = zgrid_node_endpoint (s_node);
    ck_assert_int_eq (embedded ? zgrid_node_client (s_node, &client) : zgrid_client_new (&client, &options),
                      ZGRID_OK);
    return client;
}

static void *
s_count_by_redis (void *stream)
{
    char text[S_REPLY_MAX];
    long last = 0;
    for (int round = 0; round < S_ROUNDS; round++) {
        for (int at = 0; at < S_DEPTH; at++)
            s_send (stream, "INCR n\r\n");
        s_send (stream, "CLIENT LIST\r\nINFO clients\r\n");
        for (int at = 0; at < S_DEPTH; at++) {
            long count = s_number (stream);
            assert (count > last);
            last = count;
        }
        assert (strstr (s_reply (stream, text), "cmd=client"));
        assert (strstr (s_reply (stream, text), "connected_clients:"));
    }
    return NULL;
}

static void *
s_count_natively (void *client)
{
    zgrid_pipeline_t *pipeline = zgrid_pipeline_new (client);
    zgrid_entry_t entry;
    int64_t last = 0;
    for (int round = 0; round < S_ROUNDS; round++) {
        for (int at = 0; at < S_DEPTH; at++)
            zgrid_pipeline_incr (pipeline, "default", zgrid_str ("n"), 1, NULL);
        assert (zgrid_pipeline_execute (pipeline, 0) == ZGRID_OK);
        for (size_t at = 0; at < S_DEPTH; at++) {
            assert (zgrid_pipeline_entry (pipeline, at)->integer > last);
            last = zgrid_pipeline_entry (pipeline, at)->integer;
        }
        zgrid_pipeline_reset (pipeline);
        assert (zgrid_client_call (client, "STATS", "", NULL, NULL, NULL, &entry) == ZGRID_OK);
    }
    zgrid_pipeline_destroy (&pipeline);
    return NULL;
}

//  HTTP on the client port, so that the routers have to pass these connections on.
static void *
s_scrape (void *endpoint)
{
    char line[S_REPLY_MAX];
    for (int round = 0; round < S_ROUNDS && (round == 0 || !s_finished); round++) {
        FILE *stream = s_connect (endpoint);
        s_send (stream, "GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        assert (fgets (line, sizeof line, stream) && strstr (line, " 200 "));
        while (fgets (line, sizeof line, stream))
            ;
        fclose (stream);
    }
    return NULL;
}

TEST_CASE ("routers", .timeout = 4 * TEST_TIMEOUT);

TEST (all_protocols_at_once_count_exactly)
{
    pthread_t redis_threads[S_WRITERS], native_threads[S_WRITERS], scraper;
    FILE *streams[S_WRITERS];
    char endpoint[64];
    s_start ("always");
    s_finished = false;
    snprintf (endpoint, sizeof endpoint, "%s", zgrid_node_endpoint (s_node));
    zgrid_client_t *clients[S_WRITERS] = { s_client (true, false), s_client (false, false),
                                           s_client (false, true), s_client (false, true) };
    ck_assert_int_eq (pthread_create (&scraper, NULL, s_scrape, endpoint), 0);
    for (size_t at = 0; at < S_WRITERS; at++) {
        streams[at] = s_connect (zgrid_node_redis (s_node));
        ck_assert_int_eq (pthread_create (&redis_threads[at], NULL, s_count_by_redis, streams[at]), 0);
        ck_assert_int_eq (pthread_create (&native_threads[at], NULL, s_count_natively, clients[at]), 0);
    }
    for (size_t at = 0; at < S_WRITERS; at++) {
        pthread_join (redis_threads[at], NULL);
        pthread_join (native_threads[at], NULL);
    }
    s_finished = true;
    pthread_join (scraper, NULL);
    for (size_t at = 0; at < S_WRITERS; at++) {
        s_send (streams[at], "GET n\r\n");
        ck_assert_int_eq (s_number (streams[at]), 2L * S_WRITERS * S_ROUNDS * S_DEPTH);
        fclose (streams[at]);
        zgrid_client_destroy (&clients[at]);
    }
    s_stop ();
}

//  One router's UNLOCK releases the reply to another router's client, whose next command visits all routers.
TEST (a_released_client_can_list_the_clients_of_the_router_that_released_it)
{
    FILE *streams[S_ROUTERS];
    char text[S_REPLY_MAX], unlock[64];
    s_start ("no");
    for (size_t at = 0; at < S_ROUTERS; at++)
        streams[at] = s_connect (zgrid_node_redis (s_node));
    s_send (streams[0], "DM.LOCK m k 60\r\n");
    long token = s_number (streams[0]);
    for (size_t round = 0; round < S_ROUNDS; round++) {
        FILE *holder = streams[round % S_ROUTERS], *waiter = streams[(round + 1) % S_ROUTERS];
        s_send (waiter, "DM.LOCK m k 60\r\nGET other\r\nCLIENT LIST\r\n");
        s_send (holder, "DBSIZE\r\n"); // Usually long enough for the waiter to join the lock's queue
        s_reply (holder, text);
        snprintf (unlock, sizeof unlock, "DM.UNLOCK m k %ld\r\n", token);
        s_send (holder, unlock);
        ck_assert_str_eq (s_reply (holder, text), "OK\r\n");
        token = s_number (waiter);
        ck_assert_str_eq (s_reply (waiter, text), "-1\r\n");
        ck_assert_ptr_nonnull (strstr (s_reply (waiter, text), "cmd=client"));
    }
    for (size_t at = 0; at < S_ROUTERS; at++)
        fclose (streams[at]);
    s_stop ();
}
