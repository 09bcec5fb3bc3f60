//  check_client_situations: the situations in clients/cases.json that no other test covers for the C client
//  and the CZMQ actors.
//  SPDX-License-Identifier: MPL-2.0
#include "one_node.h"

#define S_KEY zgrid_str ("k")
#define S_HOUR 3600000

TEST_CASE ("situations", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static zgrid_watch_t *
s_watch (zgrid_client_t *client, bool snapshot)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.prefix = S_KEY;
    options.snapshot = snapshot;
    options.heartbeat_ms = 10;
    zgrid_watch_t *watch;
    ck_assert_int_eq (zgrid_watch_new (&watch, client, "m", &options), ZGRID_OK);
    return watch;
}

static void
s_stop_node (void)
{
    zgrid_client_destroy (&one_node_clients[0]);
    zgrid_node_destroy (&one_node);
}

TEST_LOOP (closing_resigns_but_keeps_plain_leases_and_receipts, 0, 2)
{
    zgrid_client_t *client = one_node_connect (), *other = one_node_clients[0];
    zgrid_bytes_t queue = zgrid_str ("q");
    zgrid_lock_t *lock;
    zgrid_job_t job;
    uint64_t token;
    ck_assert_int_eq (zgrid_election_campaign (&lock, client, NULL, "e", NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_trylock (client, "m", S_KEY, S_HOUR, &token), ZGRID_OK);
    ck_assert_int_eq (zgrid_push (client, "m", queue, &queue, 1, NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_take (client, "m", queue, S_HOUR, 0, &job), ZGRID_OK);
    if (_i) {
        zactor_t *actor = zgrid_czmq_client_actor (client);
        zactor_destroy (&actor);
    } else
        zgrid_client_destroy (&client);
    ck_assert_int_eq (zgrid_client_trylock (other, "elections", zgrid_str ("e"), 0, &token), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_trylock (other, "m", S_KEY, 0, &token), ZGRID_LOCKED);
    ck_assert_int_eq (zgrid_ack (other, "m", queue, job.receipt), ZGRID_OK);
    zgrid_lock_destroy (&lock);
}

TEST (the_cursor_of_a_quiet_watch_advances)
{
    zgrid_watch_t *watch = s_watch (one_node_clients[1], false);
    char *first = strdup (zgrid_watch_cursor (watch));
    for (zgrid_change_t change; streq (first, zgrid_watch_cursor (watch));) {
        ck_assert_int_eq (zgrid_client_put_int (one_node_clients[0], "m", "busy", 1), ZGRID_OK);
        ck_assert_int_eq (zgrid_watch_next (watch, &change, 10), ZGRID_TIMEOUT);
    }
    free (first);
    zgrid_watch_destroy (&watch);
}

TEST (an_empty_snapshot_ends_for_a_watch_and_its_actor)
{
    zgrid_watch_t *watch = s_watch (one_node_clients[1], true);
    for (zgrid_change_t change; zgrid_watch_in_snapshot (watch);)
        ck_assert_int_eq (zgrid_watch_next (watch, &change, 10), ZGRID_TIMEOUT);
    zgrid_watch_destroy (&watch);
    zactor_t *actor = zgrid_czmq_watch_actor (s_watch (one_node_connect (), true));
    one_node_expect_message (actor, "SYNCED|?*");
    zactor_destroy (&actor);
}

TEST (the_watch_actor_sends_short_cursors)
{
    zgrid_watch_t *watch = s_watch (one_node_connect (), false);
    for (int at = 0; at < 3000; at++)
        ck_assert_int_eq (zgrid_client_put_int (one_node_clients[0], "m", "k", at), ZGRID_OK);
    zactor_t *actor = zgrid_czmq_watch_actor (watch);
    for (int at = 0; at < 3000; at++) {
        zmsg_t *change = zmsg_recv (actor);
        ck_assert (zframe_streq (zmsg_first (change), "CHANGE") && zframe_size (zmsg_last (change)) < 8192);
        zmsg_destroy (&change);
    }
    zactor_destroy (&actor);
}

TEST (a_restart_ends_the_watch_actor_but_not_the_observer_actor)
{
    zgrid_observer_t *observer;
    ck_assert_int_eq (zgrid_observer_new (&observer, one_node_connect (), "m", "e"), ZGRID_OK);
    zactor_t *observing = zgrid_czmq_observer_actor (observer);
    zactor_t *watching = zgrid_czmq_watch_actor (s_watch (one_node_connect (), false));
    one_node_expect_message (observing, "LEADER|0|");
    char *endpoint = strdup (zgrid_node_endpoint (one_node));
    s_stop_node ();
    one_node_start (endpoint, NULL, NULL);
    free (endpoint);
    zgrid_lock_t *lock;
    one_node_clients[0] = one_node_connect ();
    ck_assert_int_eq (zgrid_election_campaign (&lock, one_node_clients[0], "m", "e", NULL), ZGRID_OK);
    one_node_expect_message (observing, "LEADER|[1-9]*|?*");
    one_node_expect_message (watching, "ERROR|CLUSTER_MISMATCH|*");
    zgrid_lock_destroy (&lock);
    zactor_destroy (&observing);
    zactor_destroy (&watching);
}

TEST (a_deadline_limits_the_actors_transaction_during_an_outage)
{
    zgrid_client_t *client = one_node_connect ();
    (void) zgrid_client_set_timeout (client, S_HOUR);
    zactor_t *actor = zgrid_czmq_client_actor (client);
    s_stop_node ();
    char *status;
    zstr_sendx (actor, "TRANSACT", "t", "deadline", "50", "PUT", "m", "k", "v", NULL);
    ck_assert_int_eq (zsock_recv (actor, "ss", NULL, &status), 0);
    ck_assert (streq (status, "TIMEOUT") || streq (status, "MAYBE") || streq (status, "UNAVAILABLE"));
    zstr_free (&status);
    zactor_destroy (&actor);
}

TEST (a_released_lock_keeps_its_token_as_a_fence)
{
    zgrid_client_t *client = one_node_clients[1];
    zgrid_lock_t *lock;
    uint64_t token;
    ck_assert_int_eq (zgrid_lock_acquire (&lock, client, "m", S_KEY, NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_lock_release (lock), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_trylock (client, "m", S_KEY, S_HOUR, &token), ZGRID_OK);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.fence = zgrid_lock_token (lock);
    ck_assert_int_eq (zgrid_client_put (client, "m", S_KEY, S_KEY, &options, NULL), ZGRID_FENCED);
    zactor_t *actor = zgrid_czmq_client_actor (one_node_connect ());
    zsock_send (actor, "ssssss8", "PUT", "t", "m", "k", "v", "fence", options.fence);
    one_node_expect_message (actor, "t|FENCED|*");
    zstr_sendx (actor, "PUT", "t", "m", "k", "v", "fence", "", NULL);
    one_node_expect_message (actor, "t|MALFORMED|*");
    ck_assert_int_eq (zgrid_client_exists (client, "m", S_KEY), ZGRID_NOTFOUND);
    zactor_destroy (&actor);
    zgrid_lock_destroy (&lock);
}

TEST (the_actor_keeps_transactions_and_pushes_in_order)
{
    zactor_t *actor = zgrid_czmq_client_actor (one_node_connect ());
    for (int round = 0; round < 100; round++) {
        zstr_sendx (actor, "TRANSACT", "t", "PUSH", "m", "q", "job", NULL);
        zstr_sendx (actor, "PUSH", "p", "m", "q", "job", NULL);
    }
    for (int round = 1, length; round <= 100; round++) {
        one_node_expect_message (actor, "t|OK|*");
        ck_assert_int_eq (zsock_recv (actor, "ssi", NULL, NULL, &length), 0);
        ck_assert_int_eq (length, round + round);
    }
    zactor_destroy (&actor);
}
