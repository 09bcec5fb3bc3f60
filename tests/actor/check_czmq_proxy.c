//  check_czmq_proxy: the C client and its subscriber behind CZMQ's zproxy. See also system/check_proxies.py.
//  SPDX-License-Identifier: MPL-2.0
#include "one_node.h"

typedef struct {
    zactor_t *actor;
    char endpoint[64];
} test_proxy_t;

static test_proxy_t s_requests, s_messages;
static zgrid_client_t *s_clients[2];

static void
s_start (test_proxy_t *self, const char *frontend, const char *backend)
{
    char server[100];
    snprintf (server, sizeof server, ">%s", zgrid_node_endpoint (one_node));
    snprintf (self->endpoint, sizeof self->endpoint, "ipc://@zgrid-proxy-%d-%s", (int) getpid (), frontend);
    self->actor = zactor_new (zproxy, NULL);
    zstr_sendx (self->actor, "FRONTEND", frontend, self->endpoint, NULL);
    zsock_wait (self->actor);
    zstr_sendx (self->actor, "BACKEND", backend, server, NULL);
    zsock_wait (self->actor);
}

static void
s_set_up (void)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    one_node_setup ();
    s_start (&s_requests, "ROUTER", "DEALER");
    s_start (&s_messages, "XPUB", "XSUB");
    options.endpoints = s_requests.endpoint;
    options.timeout_ms = 30000;
    for (int at = 0; at < 2; at++)
        ck_assert_int_eq (zgrid_client_new (&s_clients[at], &options), ZGRID_OK);
}

static void
s_tear_down (void)
{
    for (int at = 0; at < 2; at++)
        zgrid_client_destroy (&s_clients[at]);
    zactor_destroy (&s_requests.actor);
    zactor_destroy (&s_messages.actor);
    one_node_teardown ();
}

TEST_CASE ("zproxy", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_lock_passes_from_one_client_to_another)
{
    zgrid_lock_t *first, *second;
    ck_assert_int_eq (zgrid_lock_acquire (&first, s_clients[0], "m", zgrid_str ("k"), NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_lock_start (&second, s_clients[1], "m", zgrid_str ("k"), NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_lock_release (first), ZGRID_OK);
    while (zgrid_lock_status (second) != ZGRID_OK)
        (void) zgrid_lock_wait (second, 10);
    zgrid_lock_destroy (&first);
    zgrid_lock_destroy (&second);
}

TEST (a_watch_and_a_worker_see_another_clients_push)
{
    const zgrid_bytes_t key = zgrid_str ("q"), value = zgrid_str ("job");
    zgrid_watch_t *watch;
    zgrid_change_t change;
    zgrid_job_t job;
    uint64_t length;
    ck_assert_int_eq (zgrid_watch_new (&watch, s_clients[0], "m", NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_push_delayed (s_clients[1], "m", key, &value, 1, 100, &length), ZGRID_OK);
    ck_assert_int_eq (zgrid_take (s_clients[0], "m", key, 0, -1, &job), ZGRID_OK);
    ck_assert_int_eq (zgrid_ack (s_clients[0], "m", key, job.receipt), ZGRID_OK);
    ck_assert_int_eq (zgrid_watch_next (watch, &change, -1), ZGRID_OK);
    zgrid_watch_destroy (&watch);
}

TEST (two_subscribers_share_the_proxys_subscription)
{
    const zgrid_bytes_t channel = zgrid_str ("news");
    zgrid_topic_options_t options = ZGRID_TOPIC_OPTIONS_INIT;
    zgrid_topic_t *topics[2];
    zgrid_message_t message;
    zgrid_entry_t reply;
    options.endpoints = s_requests.endpoint;
    options.timeout_ms = 30000;
    options.pubsub = "nonsense";
    ck_assert_int_eq (zgrid_topic_new (&topics[0], &options), ZGRID_MALFORMED);
    options.pubsub = s_messages.endpoint;
    for (int at = 0; at < 2; at++) {
        ck_assert_int_eq (zgrid_topic_new (&topics[at], &options), ZGRID_OK);
        ck_assert_int_eq (zgrid_topic_subscribe (topics[at], channel), ZGRID_OK);
    }
    ck_assert_int_eq (zgrid_client_call (s_clients[0], "PUBLISH", NULL, &channel, &channel, NULL, &reply),
                      ZGRID_OK);
    ck_assert_int_eq (reply.integer, 1);
    for (int at = 0; at < 2; at++) {
        ck_assert_int_eq (zgrid_topic_receive (topics[at], &message, -1), ZGRID_OK);
        zgrid_topic_destroy (&topics[at]);
    }
}
