//  check_client_cluster: a client stays with its cluster when another one takes over the address.
//  SPDX-License-Identifier: MPL-2.0
#include "one_node.h"

#define TIMEOUT_MS 30000

static zgrid_node_t *s_node;
static zgrid_client_t *s_client;
static char s_endpoint[64];

static zgrid_node_t *
s_start (const char *name, const char *endpoint)
{
    const char *const settings[][2] = { { "node.client", endpoint },  { "node.peer", "tcp://127.0.0.1:*" },
                                        { "cluster.name", name },     { "cluster.partitions", "4" },
                                        { "cluster.profile", "wan" }, { "storage.actors", "2" },
                                        { "log.level", "error" } };
    zgrid_node_t *node = zgrid_node_new ();
    for (size_t at = 0; at < sizeof settings / sizeof settings[0]; at++)
        ck_assert_int_eq (zgrid_node_set (node, settings[at][0], settings[at][1]), ZGRID_OK);
    ck_assert_msg (zgrid_node_start (node) == ZGRID_OK, "%s", zgrid_node_error (node));
    return node;
}

static void
s_replace (const char *name)
{
    zgrid_node_destroy (&s_node);
    s_node = s_start (name, s_endpoint);
}

static void
s_set_up (void)
{
    //  Other tests do not use this address, so the port stays free between two servers.
    s_node = s_start ("orders", "tcp://127.0.6.4:*");
    snprintf (s_endpoint, sizeof s_endpoint, "%s", zgrid_node_endpoint (s_node));
}

static void
s_tear_down (void)
{
    zgrid_client_destroy (&s_client);
    zgrid_node_destroy (&s_node);
}

//  The suffix is appended to the server's endpoint.
static int
s_connect (zgrid_client_t **client_p, const char *suffix, const char *cluster)
{
    char address[200];
    snprintf (address, sizeof address, "%s%s", s_endpoint, suffix);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = address;
    options.cluster = cluster;
    options.timeout_ms = TIMEOUT_MS;
    return zgrid_client_new (client_p, &options);
}

static int
s_call (zgrid_client_t *client, const char *op, const char *text)
{
    const zgrid_bytes_t key = zgrid_str ("k"), value = zgrid_str (text);
    return zgrid_client_call (client, op, "m", &key, text ? &value : NULL, NULL, NULL);
}

static void
s_expect_both_names (const char *error)
{
    ck_assert_msg (strstr (error, "\"orders\"") && strstr (error, "\"staging\""), "%s", error);
}

static void
s_expect_recovery (void)
{
    while (s_call (s_client, "PUT", "ours") != ZGRID_OK)
        ;
}

TEST_CASE ("cluster names", .setup = s_set_up, .teardown = s_tear_down, .timeout = 120);

TEST (a_url_or_an_option_states_the_name)
{
    ck_assert_int_eq (s_connect (&s_client, "?cluster=staging", NULL), ZGRID_CLUSTER_MISMATCH);
    s_expect_both_names (zgrid_client_error (NULL));
    ck_assert_int_eq (s_connect (&s_client, "?cluster=orders", "staging"), ZGRID_CLUSTER_MISMATCH);
    ck_assert_int_eq (s_connect (&s_client, "", ""), ZGRID_MALFORMED);
    ck_assert_int_eq (s_connect (&s_client, "?cluster=", NULL), ZGRID_MALFORMED);
    ck_assert_int_eq (s_connect (&s_client, "?cluster=orders", NULL), ZGRID_OK);
}

TEST (nothing_reaches_a_cluster_with_another_name)
{
    zgrid_client_t *other;
    uint64_t count;
    ck_assert_int_eq (s_connect (&s_client, "", NULL), ZGRID_OK);
    ck_assert_int_eq (s_call (s_client, "PUT", "ours"), ZGRID_OK);
    s_replace ("staging");
    ck_assert_int_eq (s_connect (&other, "", NULL), ZGRID_OK);
    ck_assert_int_eq (s_call (other, "PUT", "7"), ZGRID_OK);
    ck_assert_int_eq (s_call (s_client, "GET", NULL), ZGRID_CLUSTER_MISMATCH);
    s_expect_both_names (zgrid_client_error (s_client));
    ck_assert_int_eq (s_call (s_client, "PUT", "ours"), ZGRID_CLUSTER_MISMATCH);
    ck_assert_int_eq (s_call (s_client, "PUBLISH", "ours"), ZGRID_CLUSTER_MISMATCH);
    ck_assert_int_ne (zgrid_client_destroy_map (s_client, "m", &count), ZGRID_OK);
    ck_assert_int_eq (s_call (other, "GET", NULL), ZGRID_OK);
    ck_assert_int_eq (s_call (other, "INCR", NULL), ZGRID_OK);
    zgrid_client_destroy (&other);
    s_replace ("orders");
    s_expect_recovery ();
}

//  Connects s_client through a new proxy, and returns the proxy.
static zactor_t *
s_connect_through_proxy (void)
{
    char frontend[64], backend[80];
    snprintf (frontend, sizeof frontend, "ipc://@zgrid-cluster-proxy-%d", (int) getpid ());
    snprintf (backend, sizeof backend, ">%s", s_endpoint);
    zactor_t *proxy = zactor_new (zproxy, NULL);
    zstr_sendx (proxy, "FRONTEND", "ROUTER", frontend, NULL);
    zsock_wait (proxy);
    zstr_sendx (proxy, "BACKEND", "DEALER", backend, NULL);
    zsock_wait (proxy);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = frontend;
    options.timeout_ms = TIMEOUT_MS;
    ck_assert_int_eq (zgrid_client_new (&s_client, &options), ZGRID_OK);
    return proxy;
}

TEST (a_proxy_does_not_hide_a_cluster_with_another_name)
{
    zactor_t *proxy = s_connect_through_proxy ();
    ck_assert_int_eq (s_call (s_client, "PUT", "ours"), ZGRID_OK);
    s_replace ("staging");
    ck_assert_int_eq (s_call (s_client, "GET", NULL), ZGRID_CLUSTER_MISMATCH);
    s_expect_both_names (zgrid_client_error (s_client));
    ck_assert_int_eq (s_call (s_client, "PUBLISH", "ours"), ZGRID_CLUSTER_MISMATCH);
    //  The second time, the client goes straight from one cluster to another with the same name.
    for (int round = 0; round < 2; round++) {
        s_replace ("orders");
        s_expect_recovery ();
    }
    zgrid_client_destroy (&s_client);
    zactor_destroy (&proxy);
}

TEST (the_cluster_may_return_at_another_of_the_endpoints)
{
    char second[64];
    zgrid_node_t *node = s_start ("staging", "tcp://127.0.6.4:*");
    snprintf (second, sizeof second, ",%s", zgrid_node_endpoint (node));
    ck_assert_int_eq (s_connect (&s_client, second, "orders"), ZGRID_OK);
    s_replace ("staging");
    ck_assert_int_eq (s_call (s_client, "GET", NULL), ZGRID_CLUSTER_MISMATCH);
    zgrid_node_destroy (&node);
    node = s_start ("orders", second + 1);
    s_expect_recovery ();
    zgrid_client_destroy (&s_client);
    zgrid_node_destroy (&node);
}

TEST (a_renamed_cluster_keeps_its_clients)
{
    const zgrid_bytes_t words = zgrid_str ("\223\243set\244name\244shop");
    zgrid_client_t *other = NULL;
    ck_assert_int_eq (s_connect (&s_client, "", "orders"), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_call (s_client, "ADMIN", NULL, NULL, &words, NULL, NULL), ZGRID_OK);
    while (s_connect (&other, "", "shop") != ZGRID_OK)
        ;
    zgrid_client_destroy (&other);
    ck_assert_int_eq (s_call (s_client, "PUT", "ours"), ZGRID_OK);
}

TEST (an_actor_reports_the_mismatch)
{
    zgrid_client_t *client;
    ck_assert_int_eq (s_connect (&client, "", NULL), ZGRID_OK);
    zactor_t *actor = zgrid_czmq_client_actor (client);
    s_replace ("staging");
    zstr_sendx (actor, "GET", "t", "m", "k", NULL);
    one_node_expect_message (actor, "t|CLUSTER_MISMATCH|*orders*staging*");
    zactor_destroy (&actor);
}

TEST (a_subscriber_waits_for_its_own_cluster)
{
    zgrid_topic_options_t options = ZGRID_TOPIC_OPTIONS_INIT;
    zgrid_topic_t *topic;
    zgrid_message_t message;
    options.endpoints = s_endpoint;
    options.timeout_ms = 1000;
    while (zgrid_topic_new (&topic, &options) != ZGRID_OK)
        ;
    s_replace ("staging");
    int status;
    while ((status = zgrid_topic_subscribe (topic, zgrid_str ("k"))) == ZGRID_TIMEOUT)
        ;
    ck_assert_int_eq (status, ZGRID_CLUSTER_MISMATCH);
    s_expect_both_names (zgrid_topic_error (topic));
    s_replace ("orders");
    ck_assert_int_eq (s_connect (&s_client, "", NULL), ZGRID_OK);
    while (zgrid_topic_receive (topic, &message, 50) != ZGRID_OK)
        s_call (s_client, "PUBLISH", "ours");
    zgrid_topic_destroy (&topic);
}
