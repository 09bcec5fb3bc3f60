//  check_czmq_api: zgrid_czmq.h, used as a CZMQ program would use it.
//  SPDX-License-Identifier: MPL-2.0
#include <fnmatch.h>
#include <zgrid_czmq.h>

#include "host/security/key_pair.h"
#include "host/security/secret_file.h"
#include "lib/test.h"

#define S_MANY 5000 // More than the default capacity of a pipe

static char s_directory[64];
static zactor_t *s_node;

static void
s_interrupt (int value)
{
    __atomic_store_n (&zsys_interrupted, value, __ATOMIC_RELAXED);
}

static const char *
s_path (const char *name)
{
    static char s_text[128];
    (void) snprintf (s_text, sizeof s_text, "%s/%s", s_directory, name);
    return s_text;
}

static void
s_write (const char *name, bytes_t text)
{
    unlink (s_path (name));
    ck_assert (secret_file_create (s_path (name), text, NULL));
}

static zactor_t *
s_new_node (zconfig_t *config)
{
    zactor_t *node = zactor_new (zgrid_node_actor, config);
    zstr_sendx (node, "SET", "storage.actors", "1", NULL);
    zstr_sendx (node, "SET", "cluster/partitions", "7", NULL);
    return node;
}

static void
s_set_up (void)
{
    zsys_handler_set (NULL);
    (void) snprintf (s_directory, sizeof s_directory, "/tmp/zgrid-czmq-XXXXXX");
    ck_assert_ptr_nonnull (mkdtemp (s_directory));
    s_node = s_new_node (NULL);
}

static void
s_tear_down (void)
{
    zactor_destroy (&s_node);
    s_interrupt (0);
    zdir_t *directory = zdir_new (s_directory, NULL);
    zdir_remove (directory, true);
    zdir_destroy (&directory);
}

TEST_CASE ("czmq_api", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

static int
s_status (zactor_t *node, const char *command)
{
    zstr_send (node, command);
    return zsock_wait (node);
}

//  Returns the frames of the next message, separated by '|'. Valid until the next call.
static const char *
s_receive (zactor_t *actor)
{
    static char s_text[1024];
    zpoller_t *poller = zpoller_new (actor, NULL);
    zpoller_set_nonstop (poller, true);
    ck_assert_ptr_eq (zpoller_wait (poller, TEST_TIMEOUT * 1000), actor);
    zpoller_destroy (&poller);
    zmsg_t *message = zmsg_recv (actor);
    int size = 0;
    for (zframe_t *frame = zmsg_first (message); frame; frame = zmsg_next (message))
        size += snprintf (s_text + size, sizeof s_text - (size_t) size, "%.*s|", (int) zframe_size (frame),
                          (const char *) zframe_data (frame));
    s_text[size - 1] = 0;
    zmsg_destroy (&message);
    return s_text;
}

//  Sends a message, and matches the reply against a glob pattern.
#define EXPECT(actor, pattern, ...)                                                                          \
    do {                                                                                                     \
        zstr_sendx (actor, __VA_ARGS__, NULL);                                                               \
        s_expect (actor, pattern);                                                                           \
    } while (0)

static void
s_expect (zactor_t *actor, const char *pattern)
{
    const char *reply = s_receive (actor);
    ck_assert_msg (fnmatch (pattern, reply, 0) == 0, "expected %s, got %s", pattern, reply);
}

static const char *
s_query (zactor_t *node, const char *command)
{
    zstr_send (node, command);
    return s_receive (node);
}

static zactor_t *
s_start_with_client (zactor_t *node)
{
    ck_assert_int_eq (s_status (node, "START"), ZGRID_OK);
    zactor_t *client = zgrid_czmq_client_actor (zgrid_czmq_node_client (node));
    ck_assert_ptr_nonnull (client);
    return client;
}

//  ------------------------------------------------------------------------------------------------
//  The node

TEST (bad_commands_are_reported_and_the_node_still_starts)
{
    ck_assert_int_eq (s_status (s_node, "STRAT"), ZGRID_BADOP);
    EXPECT (s_node, "unknown command \"STRAT\"*", "ERROR");
    ck_assert_int_eq (s_status (s_node, ""), ZGRID_BADOP);
    ck_assert_int_eq (s_status (s_node, "STATE"), ZGRID_UNAVAILABLE);
    ck_assert_ptr_null (zgrid_czmq_client_actor (zgrid_czmq_node_client (s_node)));
    EXPECT (s_node, "", "GET");
    zstr_sendx (s_node, "SET", "node.clinet", "x", NULL);
    zstr_sendx (s_node, "SET", "node.client", NULL);
    zstr_send (s_node, "LOAD");
    zstr_sendx (s_node, "LOAD", s_path ("missing"), NULL);
    zstr_sendx (s_node, "SET", "node.client", "tcp://127.0.0.1:0", NULL);
    ck_assert_int_ne (s_status (s_node, "START"), ZGRID_OK);
    EXPECT (s_node, "*did you mean node.client?\nSET needs*\nLOAD needs*\n*missing: *", "ERROR");
    EXPECT (s_node, "", "ENDPOINT");
    ck_assert_int_ne (s_status (s_node, "START"), ZGRID_OK); // A retry must not ignore the errors

    zstr_sendx (s_node, "SET", "node.client", "tcp://127.0.0.1:0", NULL);
    zstr_send (s_node, "START");
    zstr_send (s_node, "ENDPOINT");
    ck_assert_int_eq (zsock_wait (s_node), ZGRID_OK);
    s_expect (s_node, "tcp://127.0.0.1:[1-9]*");
    zstr_sendx (s_node, "SET", "node.name", "late", NULL);
    EXPECT (s_node, "*while the node is running", "ERROR");
    ck_assert_int_eq (s_status (s_node, "STATE"), ZGRID_OK);

    zactor_t *other = s_new_node (NULL);
    zstr_sendx (other, "SET", "node.client", s_query (s_node, "ENDPOINT"), NULL);
    ck_assert_int_eq (s_status (other, "START"), ZGRID_UNAVAILABLE);
    EXPECT (other, "*in use*", "ERROR");
    zactor_destroy (&other);
}

TEST (a_start_that_waits_for_a_cluster_can_be_cancelled)
{
    zstr_sendx (s_node, "SET", "node.peer", "tcp://127.0.0.1:*", NULL);
    zstr_sendx (s_node, "SET", "cluster.expect", "3", NULL);
    s_interrupt (1);
    ck_assert_int_eq (s_status (s_node, "START"), ZGRID_TIMEOUT);
    s_interrupt (0);
    zstr_send (s_node, "START");
    for (int at = 0; at < S_MANY; at++)
        zstr_send (s_node, "STATE");
    zactor_destroy (&s_node);
}

//  ------------------------------------------------------------------------------------------------
//  Settings of maps

TEST (a_zconfig_is_applied_completely_or_not_at_all)
{
    zgrid_node_t *node = zgrid_node_new ();
    zconfig_t *config = zconfig_str_load ("app\n    zgrid\n        node\n            name = one\n"
                                          "        maps\n            a.b\n                ttl = 2s\n"
                                          "            map = \"c:d\"\n                mode = ap\n");
    zconfig_t *settings = zconfig_locate (config, "app/zgrid");
    ck_assert_int_eq (zgrid_node_configure (node, settings), ZGRID_OK);
    ck_assert_str_eq (zgrid_node_setting (node, "maps.a.b.ttl"), "2000");
    ck_assert_str_eq (zgrid_node_setting (node, "maps.c:d.mode"), "ap");
    zconfig_put (settings, "node/name", "two");
    zconfig_put (settings, "maps/a.b/tll", "1");
    zconfig_put (settings, "memory/limit/deep", "1");
    ck_assert_int_eq (zgrid_node_configure (node, settings), ZGRID_MALFORMED);
    ck_assert_int_eq (fnmatch ("*unknown map setting tll*\nmemory.limit: *", zgrid_node_error (node), 0), 0);
    ck_assert_str_eq (zgrid_node_setting (node, "node.name"), "one");
    zgrid_node_destroy (&node);

    zactor_t *actor = s_new_node (settings);
    zconfig_destroy (&config);
    ck_assert_int_eq (s_status (actor, "START"), ZGRID_MALFORMED);
    zstr_sendx (actor, "SET", "maps.a.b.ttl", "1", NULL); // The rest of the configuration is still missing
    ck_assert_int_eq (s_status (actor, "START"), ZGRID_MALFORMED);
    zactor_destroy (&actor);
}

TEST (maps_in_a_file_are_checked_and_printed)
{
    static const char *const s_bad[][2] = {
        { "maps\n        ttl = 1\n", "*:2: found a setting before the name of a map" },
        { "maps\n    ttl = 1\n", "*:2: expected only the name of a map*" },
        { "maps\n    a\n      ttl = 1\n", "*:3: indent the name of a map*" },
        { "maps\n    a\n        ttl = soon\n", "*:3: map \"a\": ttl must be milliseconds*" },
        { "maps\n    a\n        ttl = 1\n        TTL = 2\n", "*:4: duplicate setting ttl*" },
        { "maps\n    a\n        ttl = 1\n    a\n", "*:4: duplicate map*" },
        { "maps\nmaps\n", "*:2: duplicate section maps*" },
        { "map\n", "*did you mean maps?" },
    };
    zgrid_node_t *node = zgrid_node_new (), *other = zgrid_node_new ();
    for (size_t at = 0; at < sizeof s_bad / sizeof s_bad[0]; at++) {
        s_write ("conf", bytes_str (s_bad[at][0]));
        ck_assert_int_eq (zgrid_node_load (node, s_path ("conf")), ZGRID_MALFORMED);
        ck_assert_msg (fnmatch (s_bad[at][1], zgrid_node_error (node), 0) == 0, "%s",
                       zgrid_node_error (node));
    }
    s_write ("conf",
             bytes_str ("maps\n    map = \"a #b\"\n        idle = 1m\n    c\n        policy = LRU\n"));
    ck_assert_int_eq (zgrid_node_load (node, s_path ("conf")), ZGRID_OK);
    char *printed = zgrid_node_print_settings (node);
    s_write ("conf", bytes_str (printed));
    free (printed);
    ck_assert_int_eq (zgrid_node_load (other, s_path ("conf")), ZGRID_OK);
    ck_assert_str_eq (zgrid_node_setting (other, "maps.a #b.idle"), "60000");
    ck_assert_str_eq (zgrid_node_setting (other, "maps.c.policy"), "lru");
    ck_assert_int_eq (zgrid_node_set (node, "maps.a #b.mode", "ap"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_check (node), ZGRID_MALFORMED);
    ck_assert_int_eq (zgrid_node_set (other, "maps.c.min_sync", "4"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_check (other), ZGRID_MALFORMED);
    zgrid_node_destroy (&node);
    zgrid_node_destroy (&other);
}

//  Checks the default TTL of the map "cache" by the digits of a new entry's TTL in milliseconds.
static void
s_expect_ttl (zactor_t *client, const char *pattern)
{
    EXPECT (client, "|OK|*", "PUT", "", "cache", "key", "value");
    EXPECT (client, pattern, "TTL", "", "cache", "key");
}

static bool
s_log_contains (const char *text)
{
    buf_t log = BUF_INIT;
    ck_assert (public_file_read (s_path ("log"), 65536, &log, NULL));
    bool found = memmem (log.data, log.size, text, strlen (text)) != NULL;
    buf_clear (&log);
    return found;
}

TEST (a_standalone_node_applies_its_maps_at_every_start)
{
    s_write ("conf", bytes_str ("maps\n    cache\n        ttl = 2000s\n"));
    for (int run = 0; run < 2; run++) {
        zstr_sendx (s_node, "LOAD", s_path ("conf"), NULL);
        zstr_sendx (s_node, "SET", "storage.path", s_path ("data"), NULL);
        zstr_sendx (s_node, "SET", "log.file", s_path ("log"), NULL);
        zactor_t *client = s_start_with_client (s_node);
        s_write ("conf", bytes_str ("maps\n    cache\n        ttl = 20000s\n"));
        ck_assert_int_eq (s_status (s_node, "RELOAD"), ZGRID_OK);
        s_expect_ttl (client, run == 0 ? "|OK|[12]??????|*" : "|OK|[12]???????|*");
        zactor_destroy (&client);
        zactor_destroy (&s_node);
        s_node = s_new_node (NULL);
    }
    ck_assert (s_log_contains ("needs a restart"));
}

TEST (a_member_that_joins_takes_the_maps_of_the_cluster)
{
    zactor_t *joiner = s_new_node (NULL);
    zstr_sendx (s_node, "SET", "node.peer", "tcp://127.0.0.1:*", NULL);
    zstr_sendx (s_node, "SET", "maps/cache/ttl", "2000s", NULL);
    zactor_t *client = s_start_with_client (s_node);
    s_expect_ttl (client, "|OK|[12]??????|*");
    zactor_destroy (&client);
    zstr_sendx (joiner, "SET", "node.peer", "tcp://127.0.0.1:*", NULL);
    zstr_sendx (joiner, "SET", "cluster.seeds", s_query (s_node, "PEER"), NULL);
    zstr_sendx (joiner, "SET", "maps.cache.ttl", "20000s", NULL);
    zstr_sendx (joiner, "SET", "log.file", s_path ("log"), NULL);
    client = s_start_with_client (joiner);
    EXPECT (client, "|OK|*", "PUT", "", "cache", "key", "value", "deadline", "100000");
    EXPECT (client, "|OK|[12]??????|*", "TTL", "", "cache", "key", "", "deadline", "100000");
    zactor_destroy (&client);
    zactor_destroy (&joiner);
    ck_assert (s_log_contains ("override the configured ones"));
}

//  ------------------------------------------------------------------------------------------------
//  Clients and subscribers

TEST (every_request_gets_one_reply)
{
    zactor_t *client = s_start_with_client (s_node);
    EXPECT (client, "a|OK||[1-9]*|", "PUT", "a", "m", "k", "v", "nx", "ex", "2000");
    EXPECT (client, "b|EXISTS|*", "PUT", "b", "m", "k", "w", "nx");
    EXPECT (client, "c|OK|v|*", "GET", "c", "m", "k", "", "read", "confirm");
    EXPECT (client, "d|MISMATCH|v|*", "CAS", "d", "m", "k", "new", "ifeq", "other");
    EXPECT (client, "e|OK|-5|*", "INCR", "e", "m", "n", "-7", "initial", "2");
    EXPECT (client, "f|OK|3|*", "SETRANGE", "f", "m", "k", "xy", "offset", "1");
    EXPECT (client, "g|OK|2|*", "SIZE", "g", "m");
    EXPECT (client, "h|NOTFOUND||0|?*", "GET", "h", "m", "absent");
    EXPECT (client, "|BADOP|*", "FETCH");
    EXPECT (client, "i|MALFORMED|*map and key", "GET", "i", "m");
    EXPECT (client, "j|MALFORMED|*the delta is not a 64-bit integer", "INCR", "j", "m", "n", "1x");
    EXPECT (client, "|OK|*", "EXPIRE", "", "m", "n", "2000");
    EXPECT (client, "|OK|[12]??????|*", "TTL", "", "m", "n");
    EXPECT (client, "k|MALFORMED|*unknown option*", "PUT", "k", "m", "k", "v", "session", "1");
    EXPECT (client, "l|MALFORMED|*needs a value", "PUT", "l", "m", "k", "v", "ex");
    EXPECT (client, "m|MALFORMED|*", "PUT", "m", "m", "k", "v", "ex", "1", "px", "1");

    char *token = NULL;
    zstr_sendx (client, "LOCK", "first", "m", "lock", "", "ex", "600", NULL);
    ck_assert_int_eq (zsock_recv (client, "sss", NULL, NULL, &token), 0);
    EXPECT (client, "brief|LOCKED|*", "LOCK", "brief", "m", "lock", "", "wait", "1");
    EXPECT (client, "n|OK|*", "UNLOCK", "n", "m", "lock", token);
    zstr_free (&token);
    zactor_destroy (&client);
}

TEST (destroying_a_client_completes_its_writes_even_if_no_reply_was_read)
{
    zactor_t *client = s_start_with_client (s_node);
    EXPECT (client, "|OK|*", "LOCK", "", "m", "lock", "", "ex", "600");
    zstr_sendx (client, "LOCK", "", "m", "lock", "", "wait", "60000", NULL);
    for (int at = 0; at < S_MANY; at++)
        zstr_sendx (client, "INCR", "", "m", "n", "", "deadline", "100000", NULL);
    zactor_destroy (&client);
    int64_t count = 0;
    zgrid_client_t *reader = zgrid_czmq_node_client (s_node);
    ck_assert_int_eq (zgrid_client_get_int (reader, "m", "n", &count), ZGRID_OK);
    ck_assert_int_eq (count, S_MANY);
    zgrid_client_destroy (&reader);
}

TEST (a_subscriber_delivers_messages_and_can_be_destroyed_while_its_pipe_is_full)
{
    zactor_t *client = s_start_with_client (s_node);
    zactor_t *topic = zgrid_czmq_topic_actor (zgrid_czmq_node_topic (s_node));
    EXPECT (topic, "PSUBSCRIBE|n?ws|OK|", "PSUBSCRIBE", "n*ws");
    EXPECT (topic, "SUBSCRIBE||MALFORMED|?*", "SUBSCRIBE");
    EXPECT (topic, "LISTEN|x|BADOP|?*", "LISTEN", "x");
    EXPECT (client, "|OK|1|*", "PUBLISH", "", "", "news", "hello");
    s_expect (topic, "MESSAGE|news|hello|n?ws|0|0");
    EXPECT (topic, "PUNSUBSCRIBE|*|OK|", "PUNSUBSCRIBE", "n*ws");
    for (int at = 0; at < 5 * S_MANY; at++)
        zstr_send (topic, "LISTEN");
    zactor_destroy (&topic);
    zactor_destroy (&client);
}

TEST (only_handles_from_this_header_obey_zsys_interrupted)
{
    zstr_sendx (s_node, "SET", "node.client", "tcp://127.0.0.1:0", NULL);
    ck_assert_int_eq (s_status (s_node, "START"), ZGRID_OK);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = s_query (s_node, "ENDPOINT");
    options.timeout_ms = 3600000;
    zgrid_client_t *plain, *remote, *local = zgrid_czmq_node_client (s_node);
    zgrid_topic_t *topic = zgrid_czmq_node_topic (s_node);
    ck_assert_int_eq (zgrid_client_new (&plain, &options), ZGRID_OK);
    ck_assert_int_eq (zgrid_czmq_client_new (&remote, &options, NULL), ZGRID_OK);
    uint64_t token;
    zgrid_bytes_t name = zgrid_str ("lock");
    ck_assert_int_eq (zgrid_client_lock (plain, "m", name, 3600000, 0, &token), ZGRID_OK);

    s_interrupt (1);
    zgrid_message_t message;
    ck_assert_int_eq (zgrid_client_lock (plain, "m", name, 0, 200, &token), ZGRID_LOCKED);
    ck_assert_int_eq (zgrid_topic_receive (topic, &message, -1), ZGRID_TIMEOUT);
    int status = zgrid_client_lock (remote, "m", name, 0, 3600000, &token);
    ck_assert (status == ZGRID_MAYBE || status == ZGRID_TIMEOUT);
    zgrid_future_t *future = zgrid_client_lock_future (local, "m", name, 0, 60000);
    ck_assert (!zgrid_future_wait (future, 0));
    zgrid_future_destroy (&future);
    zgrid_client_destroy (&remote);
    ck_assert_int_eq (zgrid_czmq_client_new (&remote, &options, NULL), ZGRID_TIMEOUT);
    zgrid_topic_destroy (&topic);
    zgrid_client_destroy (&local);
    zgrid_client_destroy (&plain);
}

//  ------------------------------------------------------------------------------------------------
//  Credentials

//  Starts the node with authentication, and the owner of the certificate as its only user.
static void
s_start_with_user (zcert_t *cert)
{
    cluster_keys_t keys = { .server_count = 1, .member_count = 1 };
    public_key_t server, member;
    char hex[KEYS_HEX_MAX], line[128], z85[KEYS_Z85_MAX];
    ck_assert (key_pair_start ());
    do // A server key with these characters must survive CZMQ's files
        key_pair_new (&keys.server[0], &server);
    while (!strchr (zmq_z85_encode (z85, server.bytes, KEYS_SIZE), '%') || !strchr (z85, '#'));
    key_pair_new (&keys.member[0], &member);
    buf_t text = BUF_INIT;
    keys_write_cluster (&keys, &text);
    s_write ("cluster.key", buf_bytes (&text));
    buf_clear (&text);
    keys_to_hex (zcert_public_key (cert), hex);
    (void) snprintf (line, sizeof line, "app key=%s admin\n", hex);
    s_write ("users", bytes_str (line));
    zstr_sendx (s_node, "SET", "node.keys", s_directory, NULL);
    zstr_sendx (s_node, "SET", "node.client", "tcp://127.0.0.1:0", NULL);
    ck_assert_int_eq (s_status (s_node, "START"), ZGRID_OK);
    zcert_set_meta (cert, "server-key", "%s", z85);
    zcert_set_meta (cert, "endpoints", "%s", s_query (s_node, "ENDPOINT"));
}

TEST (a_certificate_survives_both_file_formats_and_authenticates)
{
    char why[256];
    zgrid_client_t *handle;
    zgrid_topic_t *subscriber;
    zgrid_topic_options_t options = ZGRID_TOPIC_OPTIONS_INIT;
    options.timeout_ms = TEST_TIMEOUT * 1000;
    zcert_t *cert = zcert_new ();
    ck_assert_int_eq (zgrid_czmq_client_new (&handle, NULL, cert), ZGRID_MALFORMED);
    s_start_with_user (cert);
    ck_assert_int_eq (zgrid_cert_save (cert, s_path ("app.key"), why, sizeof why), ZGRID_MALFORMED);
    zcert_set_meta (cert, "user", "app");
    ck_assert_ptr_null (zgrid_cert_load (s_path ("app.key"), why, sizeof why));
    ck_assert_int_eq (zgrid_cert_save (cert, s_path ("app.key"), why, sizeof why), ZGRID_OK);
    ck_assert_int_eq (zgrid_cert_save (cert, s_path ("app.key"), why, sizeof why), ZGRID_UNAVAILABLE);
    zcert_t *loaded = zgrid_cert_load (s_path ("app.key"), why, sizeof why);
    ck_assert (zcert_eq (cert, loaded));
    ck_assert_int_eq (zcert_save (loaded, s_path ("app.cert")), 0);
    zcert_destroy (&loaded);
    zcert_destroy (&cert);

    cert = zcert_load (s_path ("app.cert"));
    ck_assert_int_eq (zgrid_czmq_client_new (&handle, NULL, cert), ZGRID_OK);
    ck_assert_int_eq (zgrid_czmq_topic_new (&subscriber, &options, cert), ZGRID_OK);
    zcert_destroy (&cert);
    zactor_t *client = zgrid_czmq_client_actor (handle), *topic = zgrid_czmq_topic_actor (subscriber);
    EXPECT (topic, "SUBSCRIBE|news|OK|", "SUBSCRIBE", "news");
    EXPECT (client, "|OK|*", "PUBLISH", "", "", "news", "hello");
    s_expect (topic, "MESSAGE|news|hello||0|0");
    zactor_destroy (&topic);
    zactor_destroy (&client);

    unlink (s_path ("app.cert_secret"));
    cert = zcert_load (s_path ("app.cert"));
    ck_assert_int_eq (zgrid_czmq_client_new (&handle, NULL, cert), ZGRID_MALFORMED);
    ck_assert_ptr_nonnull (strstr (zgrid_client_error (NULL), "no secret key"));
    zcert_destroy (&cert);
}
