//  check_czmq_tasks: one client actor keeps, owns, follows, elects and observes on one pipe.
//  SPDX-License-Identifier: MPL-2.0
#include "one_node.h"

#define EXPECT one_node_expect_message
#define SEND(actor, ...) zstr_sendx (actor, __VA_ARGS__, NULL)
#define HOUR "3600"

TEST_CASE ("czmq_tasks", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static char s_endpoint[256];

static zactor_t *
s_actor (int kind)
{
    zgrid_client_t *client = kind ? one_node_connect () : NULL;
    if (!kind)
        ck_assert_int_eq (zgrid_node_client (one_node, &client), ZGRID_OK);
    return zgrid_czmq_client_actor (client);
}

static void
s_stop_node (void)
{
    (void) snprintf (s_endpoint, sizeof s_endpoint, "%s", zgrid_node_endpoint (one_node));
    one_node_teardown ();
}

static zgrid_client_t *
s_lazy_client (void)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = s_endpoint;
    options.lazy = true;
    zgrid_client_t *client;
    ck_assert_int_eq (zgrid_client_new (&client, &options), ZGRID_OK);
    return client;
}

//  Receives a message with this event as its second frame. Returns its last frame, which the caller frees.
static char *
s_receive_token (zactor_t *actor, const char *event)
{
    zmsg_t *message = zmsg_recv (actor);
    (void) zmsg_first (message);
    ck_assert (zframe_streq (zmsg_next (message), event));
    char *token = zframe_strdup (zmsg_last (message));
    zmsg_destroy (&message);
    return token;
}

static int
s_exists (const char *map, const char *key)
{
    return zgrid_client_exists (one_node_clients[1], map, zgrid_str (key));
}

TEST_LOOP (one_actor_runs_every_kind_of_task_and_gives_all_back, 0, 2)
{
    zactor_t *actor = s_actor (_i);
    SEND (actor, "PRESENCE", "me", "m", "me", "here", "ex", HOUR);
    EXPECT (actor, "me|UP|me|*");
    SEND (actor, "OWN", "mine", "m", "mine", "ex", HOUR);
    EXPECT (actor, "mine|UP|mine|*");
    SEND (actor, "ELECT", "vote", "", "boss", "ann", "ex", HOUR);
    EXPECT (actor, "vote|HELD|*");
    SEND (actor, "OBSERVE", "who", "", "boss");
    EXPECT (actor, "who|LEADER|*|ann");
    SEND (actor, "FOLLOW", "peers", "m", "me");
    EXPECT (actor, "peers|SET|me|here");
    EXPECT (actor, "peers|SYNCED");
    SEND (actor, "SET", "me", "there");
    EXPECT (actor, "peers|SET|me|there");
    SEND (actor, "GET", "read", "m", "me");
    EXPECT (actor, "read|OK|there|*");
    SEND (actor, "STOP", "peers");
    EXPECT (actor, "peers|STOPPED");
    SEND (actor, "STOP", "me");
    EXPECT (actor, "me|STOPPED");
    ck_assert_int_eq (s_exists ("m", "me"), ZGRID_NOTFOUND);
    zactor_destroy (&actor);
    ck_assert_int_eq (s_exists ("m", "mine"), ZGRID_NOTFOUND);
    ck_assert_int_eq (s_exists ("elections", "boss"), ZGRID_NOTFOUND);
}

TEST (a_follower_gets_rows_and_the_ends_of_commits)
{
    zactor_t *owner = s_actor (1), *follower = s_actor (1);
    SEND (follower, "FOLLOW", "f", "m", "", "commits", "rows", "max_entries", "1");
    EXPECT (follower, "f|SYNCED");
    SEND (owner, "OWN", "o", "m", "w", "if_free", "ex", HOUR);
    EXPECT (owner, "o|UP|w|*");
    EXPECT (follower, "f|HASH|w|1|0");
    EXPECT (follower, "f|COMMIT");
    SEND (owner, "ROWS", "o", "SET", "a", "1", "SET", "b", "2", "DEL", "b");
    SEND (owner, "SYNC", "o");
    EXPECT (owner, "o|SYNC|OK|");
    SEND (follower, "SYNC", "f");
    EXPECT (follower, "f|ROW|w|a|1");
    EXPECT (follower, "f|COMMIT");
    EXPECT (follower, "f|SYNC|OK|");
    SEND (owner, "CLEAR", "o");
    EXPECT (follower, "f|DELROW|w|a");
    EXPECT (follower, "f|COMMIT");
    SEND (owner, "LOAD", "o", "SET", "c", "");
    EXPECT (follower, "f|ROW|w|c|");
    EXPECT (follower, "f|COMMIT");
    zactor_destroy (&owner);
    EXPECT (follower, "f|DEL|w");
    EXPECT (follower, "f|COMMIT");
    zactor_destroy (&follower);
}

TEST (the_table_actor_marks_commits_on_request)
{
    zactor_t *table = zgrid_czmq_table_actor (one_node_connect (), "m", NULL), *writer = s_actor (1);
    EXPECT (table, "SYNCED");
    SEND (table, "COMMITS");
    EXPECT (table, "COMMIT");
    SEND (writer, "TRANSACT", "t", "PUT", "m", "host", "1", "PUT", "m", "port", "1");
    EXPECT (writer, "t|OK|*");
    SEND (table, "SYNC");
    SEND (table, "SYNC");
    EXPECT (table, "SET|*|1");
    EXPECT (table, "SET|*|1");
    EXPECT (table, "COMMIT");
    EXPECT (table, "SYNC|OK|");
    EXPECT (table, "SYNC|OK|");
    zactor_destroy (&writer);
    zactor_destroy (&table);
}

TEST (a_claim_names_its_key_and_its_token_is_a_fence)
{
    zactor_t *actor = s_actor (1);
    SEND (actor, "PRESENCE", "a", "m", "0", "here", "ex", HOUR, "if_free", "1");
    char *token = s_receive_token (actor, "UP");
    SEND (actor, "PRESENCE", "b", "m", "0", "here", "ex", HOUR, "if_free", "1");
    EXPECT (actor, "b|UP|1|*");
    SEND (actor, "PRESENCE", "c", "m", "0", "here", "if_free", "1");
    EXPECT (actor, "c|ERROR|EXISTS|all keys are taken");
    EXPECT (actor, "c|STOPPED");
    SEND (actor, "TRANSACT", "t", "HELD", "m", "0", token, "DEL", "m", "0");
    EXPECT (actor, "t|OK|*");
    SEND (actor, "TRANSACT", "t", "HELD", "m", "0", token, "PUT", "m", "late", "1");
    EXPECT (actor, "t|FENCED|*");
    SEND (actor, "SET", "a", "there");
    EXPECT (actor, "a|REPLACED");
    EXPECT (actor, "a|STOPPED");
    zstr_free (&token);
    zactor_destroy (&actor);
}

TEST (an_invalid_request_is_answered_and_ends_no_other_task)
{
    static const char *const starts[][7] = { { "PRESENCE", "x" },
                                             { "PRESENCE", "x", "m", "k" },
                                             { "PRESENCE", "x", "m", "k", "v", "px", "5" },
                                             { "PRESENCE", "x", "m", "k", "v", "nx" },
                                             { "OWN", "x", "m", "k", "px" },
                                             { "FOLLOW", "x", "m", "", "row" },
                                             { "ELECT", "x", "m", "e", "me", "px", "soon" },
                                             { "OBSERVE", "x", "m", "e", "more" } };
    zactor_t *actor = s_actor (1);
    SEND (actor, "OWN", "o", "m", "w", "ex", HOUR);
    EXPECT (actor, "o|UP|*");
    for (size_t at = 0; at < sizeof starts / sizeof starts[0]; at++) {
        const char *const *words = starts[at];
        SEND (actor, words[0], words[1], words[2], words[3], words[4], words[5], words[6]);
        EXPECT (actor, "x|ERROR|MALFORMED|?*");
        EXPECT (actor, "x|STOPPED");
    }
    SEND (actor, "FOLLOW", "o", "m", "");
    EXPECT (actor, "o|ERROR|MALFORMED|*in use*");
    SEND (actor, "ROWS", "o", "SET", "a");
    EXPECT (actor, "o|ERROR|MALFORMED|*");
    SEND (actor, "SET", "o", "value");
    EXPECT (actor, "o|ERROR|BADOP|*");
    SEND (actor, "STOP");
    EXPECT (actor, "ERROR|NOTFOUND|*"); // The pattern does not show the empty tag
    zmsg_t *large = zmsg_new ();
    zmsg_addstr (large, "ROWS");
    zmsg_addstr (large, "o");
    for (unsigned at = 0; at < 2 * (ZGRID_UPDATE_ROWS_MAX + 1); at++)
        zmsg_addstr (large, "DEL");
    zmsg_send (&large, actor);
    EXPECT (actor, "o|ERROR|TOOBIG|*use LOAD*");
    SEND (actor, "SYNC", "o");
    EXPECT (actor, "o|SYNC|OK|");
    zactor_destroy (&actor);
}

TEST (a_tagged_leader_stands_again_after_losing_its_term)
{
    zactor_t *actor = s_actor (1);
    SEND (actor, "ELECT", "e", "m", "boss", "", "px", "3000");
    char *first = s_receive_token (actor, "HELD");
    SEND (actor, "AGAIN", "e");
    ck_assert_int_eq (
        zgrid_client_unlock (one_node_clients[1], "m", zgrid_str ("boss"), strtoull (first, NULL, 10)),
        ZGRID_OK);
    EXPECT (actor, "e|LOST|*");
    SEND (actor, "AGAIN", "e");
    char *second = s_receive_token (actor, "HELD");
    ck_assert (strtoull (second, NULL, 10) > strtoull (first, NULL, 10));
    SEND (actor, "STOP", "e");
    EXPECT (actor, "e|STOPPED");
    ck_assert_int_eq (s_exists ("m", "boss"), ZGRID_NOTFOUND);
    zstr_free (&first);
    zstr_free (&second);
    zactor_destroy (&actor);
}

TEST (the_lock_actor_stands_again_while_its_client_lives)
{
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = 3000;
    options.identity = "ann";
    zgrid_lock_t *lock;
    zgrid_leader_t leader;
    zgrid_client_t *client = one_node_connect ();
    ck_assert_int_eq (zgrid_election_campaign (&lock, client, "m", "boss", &options), ZGRID_OK);
    uint64_t token = zgrid_lock_token (lock);
    zactor_t *actor = zgrid_czmq_lock_actor (lock);
    EXPECT (actor, "HELD|*");
    ck_assert_int_eq (zgrid_client_unlock (client, "m", zgrid_str ("boss"), token), ZGRID_OK);
    EXPECT (actor, "LOST|*");
    SEND (actor, "AGAIN");
    EXPECT (actor, "HELD|*");
    ck_assert_int_eq (zgrid_election_leader (client, "m", "boss", &leader), ZGRID_OK);
    ck_assert (leader.token > token);
    one_node_expect_bytes (leader.identity, "ann");
    zgrid_client_destroy (&client);
    EXPECT (actor, "LOST|UNAVAILABLE|*");
    SEND (actor, "AGAIN");
    EXPECT (actor, "LOST|UNAVAILABLE|*");
    zactor_destroy (&actor);
}

TEST (stopping_a_task_answers_its_open_syncs)
{
    s_stop_node ();
    zactor_t *actor = zgrid_czmq_client_actor (s_lazy_client ());
    SEND (actor, "FOLLOW", "f", "m", "");
    SEND (actor, "SYNC", "f");
    SEND (actor, "STOP", "f");
    EXPECT (actor, "f|SYNC|UNAVAILABLE|the task was stopped");
    EXPECT (actor, "f|STOPPED");
    zactor_destroy (&actor);
    one_node_start (s_endpoint, NULL, NULL);
}

TEST (observers_and_candidates_start_while_the_cluster_is_down)
{
    zgrid_observer_t *handle;
    s_stop_node ();
    ck_assert_int_eq (zgrid_observer_start (&handle, s_lazy_client (), "m", "other"), ZGRID_OK);
    zactor_t *observer = zgrid_czmq_observer_actor (handle);
    zactor_t *follower = zgrid_czmq_client_actor (s_lazy_client ());
    zactor_t *candidate = zgrid_czmq_client_actor (s_lazy_client ());
    SEND (observer, "STATE");
    EXPECT (observer, "STATE|disconnected");
    SEND (candidate, "ELECT", "e", "m", "boss", "ann");
    SEND (follower, "OBSERVE", "o", "m", "other");
    EXPECT (follower, "o|STATE|disconnected");
    one_node_start (s_endpoint, NULL, NULL);
    EXPECT (candidate, "e|HELD|*");
    //  The order of the first leader and the state depends on how many replies the snapshot takes.
    for (int count = 0; count < 2; count++) {
        EXPECT (observer, "[LS]*[0E]|*");
        EXPECT (follower, "o|[LS]*[0E]|*");
    }
    SEND (candidate, "ELECT", "f", "m", "other", "bob");
    EXPECT (observer, "LEADER|*|bob");
    EXPECT (follower, "o|LEADER|*|bob");
    zactor_destroy (&candidate);
    zactor_destroy (&follower);
    zactor_destroy (&observer);
}
