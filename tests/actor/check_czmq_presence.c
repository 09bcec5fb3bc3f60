//  check_czmq_presence: lazy clients, kept entries and followed tables, in plain C and as actors.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <sys/wait.h>

#include "one_node.h"

#define EXPECT one_node_expect_message
#define LONG_TTL_MS 3600000

TEST_CASE ("czmq_presence", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static char s_endpoint[256];

static void
s_stop_node (void)
{
    (void) snprintf (s_endpoint, sizeof s_endpoint, "%s", zgrid_node_endpoint (one_node));
    one_node_teardown ();
}

static zgrid_client_t *
s_lazy_client (const char *endpoints)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = endpoints;
    options.timeout_ms = ONE_NODE_WAIT_MS;
    options.lazy = true;
    zgrid_client_t *client;
    ck_assert_int_eq (zgrid_client_new (&client, &options), ZGRID_OK);
    return client;
}

static void
s_put (const char *key, const char *value)
{
    ck_assert_int_eq (zgrid_client_put_str (one_node_clients[1], "m", key, value), ZGRID_OK);
}

//  NULL expects a missing key.
static void
s_expect_stored (const char *key, const char *value)
{
    zgrid_entry_t entry;
    ck_assert_int_eq (zgrid_client_get (one_node_clients[1], "m", zgrid_str (key), NULL, &entry),
                      value ? ZGRID_OK : ZGRID_NOTFOUND);
    if (value)
        one_node_expect_bytes (entry.value, value);
}

static zgrid_presence_t *
s_keep (zgrid_client_t *client, const char *key, const char *value, uint32_t ttl_ms)
{
    zgrid_presence_t *presence;
    ck_assert_int_eq (zgrid_presence_new (&presence, client, "m", zgrid_str (key), zgrid_str (value), ttl_ms),
                      ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (presence, -1), ZGRID_OK);
    return presence;
}

TEST (a_lazy_client_checks_its_endpoints_and_skips_a_dead_one)
{
    char endpoints[600];
    zgrid_client_t *client;
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.lazy = true;
    options.endpoints = "tcp://127.0.0.1:1,nonsense";
    ck_assert_int_eq (zgrid_client_new (&client, &options), ZGRID_MALFORMED);
    s_stop_node ();
    one_node_start ("tcp://127.0.0.1:0", NULL, NULL);
    (void) snprintf (endpoints, sizeof endpoints, "%s,%s", s_endpoint, zgrid_node_endpoint (one_node));
    one_node_clients[1] = s_lazy_client (endpoints);
    s_put ("k", "v");
    s_expect_stored ("k", "v");
}

TEST_LOOP (a_presence_is_changed_and_removed, 0, 2)
{
    zgrid_presence_t *presence = s_keep (one_node_clients[_i], "k", "first", LONG_TTL_MS);
    ck_assert_int_eq (zgrid_presence_state (presence), ZGRID_PRESENCE_UP);
    s_expect_stored ("k", "first");
    ck_assert_int_eq (zgrid_presence_set (presence, zgrid_str ("second")), ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (presence, -1), ZGRID_OK);
    s_expect_stored ("k", "second");
    zgrid_presence_destroy (&presence);
    s_expect_stored ("k", NULL);
}

TEST (a_replaced_owner_stays_out)
{
    zgrid_presence_t *older = s_keep (one_node_clients[0], "k", "old", 1000);
    zgrid_presence_t *newer = s_keep (one_node_clients[1], "k", "new", LONG_TTL_MS);
    struct pollfd item = { zgrid_presence_fd (older), POLLIN, 0 };
    while (zgrid_presence_state (older) != ZGRID_PRESENCE_REPLACED)
        (void) poll (&item, 1, -1);
    ck_assert_int_eq (zgrid_presence_set (older, zgrid_str ("again")), ZGRID_REPLACED);
    zgrid_presence_destroy (&older);
    s_expect_stored ("k", "new");
    zgrid_presence_destroy (&newer);
}

TEST (a_presence_for_a_free_key_never_displaces_an_owner)
{
    zgrid_presence_t *owners[2];
    for (int at = 0; at < 2; at++) {
        ck_assert_int_eq (zgrid_presence_new_if_free (&owners[at], one_node_clients[at], "m", zgrid_str ("k"),
                                                      zgrid_str (at ? "second" : "first"), LONG_TTL_MS),
                          ZGRID_OK);
        ck_assert_int_eq (zgrid_presence_wait (owners[at], -1), at ? ZGRID_EXISTS : ZGRID_OK);
    }
    ck_assert_int_eq (zgrid_presence_state (owners[1]), ZGRID_PRESENCE_CLOSED);
    zgrid_presence_destroy (&owners[1]);
    s_expect_stored ("k", "first");
    ck_assert_int_eq (zgrid_presence_set (owners[0], zgrid_str ("changed")), ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (owners[0], -1), ZGRID_OK);
    s_expect_stored ("k", "changed");
    zgrid_presence_destroy (&owners[0]);
}

TEST (an_outage_is_a_reason_but_not_an_error_of_a_table)
{
    zgrid_table_t *table;
    char why[200];
    zgrid_client_t *client = one_node_connect ();
    ck_assert_int_eq (zgrid_table_new (&table, client, "m", NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_table_wait_synced (table, -1), ZGRID_OK);
    s_stop_node ();
    while (zgrid_table_stale_reason (table, why, sizeof why) != ZGRID_TIMEOUT || !strstr (why, s_endpoint))
        one_node_turn (client);
    ck_assert_int_eq (zgrid_table_error (table, NULL, 0), ZGRID_OK);
    zgrid_table_destroy (&table);
    zgrid_client_destroy (&client);
}

TEST (destroying_the_client_removes_entries_but_a_child_does_not)
{
    zgrid_client_t *client = one_node_connect ();
    zgrid_presence_t *presence = s_keep (client, "k", "v", LONG_TTL_MS);
    pid_t child = fork ();
    if (child == 0) {
        zgrid_presence_destroy (&presence);
        zgrid_client_destroy (&client);
        _exit (0);
    }
    ck_assert_int_eq (waitpid (child, NULL, 0), child);
    s_expect_stored ("k", "v");
    zgrid_client_destroy (&client);
    s_expect_stored ("k", NULL);
    ck_assert_int_eq (zgrid_presence_state (presence), ZGRID_PRESENCE_CLOSED);
    zgrid_presence_destroy (&presence);
}

TEST (a_rejected_value_leaves_the_old_one_kept)
{
    static const char large[100000];
    char why[200];
    s_stop_node ();
    one_node_start ("tcp://127.0.0.1:0", "limits.value_max", "65536");
    one_node_clients[1] = one_node_connect ();
    zgrid_presence_t *presence = s_keep (one_node_clients[1], "k", "v", LONG_TTL_MS);
    ck_assert_int_eq (zgrid_presence_set (presence, (zgrid_bytes_t) { large, sizeof large }), ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (presence, -1), ZGRID_TOOBIG);
    ck_assert_int_eq (zgrid_presence_error (presence, why, sizeof why), ZGRID_TOOBIG);
    ck_assert_int_eq (zgrid_presence_state (presence), ZGRID_PRESENCE_UP);
    s_expect_stored ("k", "v");
    zgrid_presence_destroy (&presence);
}

TEST (invalid_arguments_get_typed_errors)
{
    zgrid_presence_t *presence;
    ck_assert_int_eq (
        zgrid_presence_new (&presence, one_node_clients[0], "m", zgrid_str ("k"), zgrid_str ("v"), 99),
        ZGRID_MALFORMED);
    zactor_t *actor = zgrid_czmq_presence_actor (one_node_connect (), "m", "k", "v", LONG_TTL_MS + 1);
    EXPECT (actor, "ERROR|MALFORMED|*TTL*");
    zactor_destroy (&actor);
    actor = zgrid_czmq_table_actor (one_node_connect (), NULL, NULL);
    EXPECT (actor, "ERROR|MALFORMED|*");
    zactor_destroy (&actor);
    ck_assert_ptr_null (zgrid_czmq_table_actor (NULL, "m", NULL));
    s_expect_stored ("k", NULL);
}

TEST (the_actors_report_only_real_differences)
{
    zactor_t *table = zgrid_czmq_table_actor (one_node_connect (), "m", "w/");
    EXPECT (table, "SYNCED");
    s_put ("other", "x");
    zactor_t *me = zgrid_czmq_presence_actor (one_node_connect (), "m", "w/1", "a", LONG_TTL_MS);
    EXPECT (me, "UP");
    EXPECT (table, "SET|w/1|a");
    zstr_send (me, "SET");
    EXPECT (me, "ERROR|MALFORMED|*");
    zstr_sendx (me, "SET", "b", NULL);
    EXPECT (table, "SET|w/1|b");
    s_put ("w/1", "b");
    zstr_sendx (me, "SET", "c", NULL);
    EXPECT (me, "REPLACED");
    zactor_destroy (&me);
    s_put ("w/1", "d");
    EXPECT (table, "SET|w/1|d");
    me = zgrid_czmq_presence_actor (one_node_connect (), "m", "w/2", "e", LONG_TTL_MS);
    EXPECT (table, "SET|w/2|e");
    zactor_destroy (&me);
    EXPECT (table, "DEL|w/2");
    zactor_t *writer = zgrid_czmq_client_actor (one_node_connect ());
    zstr_sendx (writer, "PUSH", "t", "m", "w/queue", "job", NULL);
    EXPECT (table, "SKIPPED|w/queue|list");
    zmsg_t *reply = zmsg_recv (writer);
    zmsg_destroy (&reply);
    zstr_sendx (writer, "PUSH", "t", "m", "w/queue", "another job", NULL);
    reply = zmsg_recv (writer);
    zmsg_destroy (&reply);
    zactor_destroy (&writer);
    zstr_sendx (table, "LIMIT", "2", "0", NULL);
    zstr_sendx (table, "LIMIT", "many", NULL);
    EXPECT (table, "ERROR|MALFORMED|*");
    s_put ("w/3", "f");
    EXPECT (table, "STALE");
    EXPECT (table, "ERROR|TOOBIG|*2 entries*");
    zactor_destroy (&table);
}

TEST (the_actors_start_without_a_server_and_outlast_its_restart)
{
    s_stop_node ();
    zactor_t *me = zgrid_czmq_presence_actor (s_lazy_client (s_endpoint), "m", "me", "a", 3000);
    zactor_t *table = zgrid_czmq_table_actor (s_lazy_client (s_endpoint), "m", "config/");
    one_node_start (s_endpoint, NULL, NULL);
    one_node_clients[1] = one_node_connect ();
    EXPECT (me, "UP");
    EXPECT (table, "SYNCED");
    s_put ("config/old", "1");
    EXPECT (table, "SET|config/old|1");
    zactor_t *watch = zgrid_czmq_watch_actor (zgrid_watch_start (one_node_connect (), "quiet", NULL));
    zstr_send (watch, "STATE");
    EXPECT (watch, "STATE|connected");

    s_stop_node ();
    EXPECT (watch, "STATE|disconnected");
    EXPECT (me, "DOWN");
    EXPECT (table, "STALE");
    zstr_sendx (me, "SET", "b", NULL);
    one_node_start (s_endpoint, NULL, NULL);
    one_node_clients[1] = one_node_connect ();
    EXPECT (me, "UP");
    s_expect_stored ("me", "b");
    EXPECT (table, "DEL|config/old");
    EXPECT (table, "SYNCED");
    zactor_destroy (&watch);
    zactor_destroy (&table);
    zactor_destroy (&me);
}

static void
s_count (void *count, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    (void) key, (void) value;
    *(int *) count += event == ZGRID_TABLE_SET;
}

TEST_LOOP (a_table_is_read_locally_and_keeps_its_contents_at_its_limit, 0, 2)
{
    int count = 0;
    zgrid_bytes_t value;
    zgrid_table_t *table;
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    options.max_bytes = 10;
    s_put ("a", "1");
    s_put ("b", "");
    ck_assert_int_eq (zgrid_table_new (&table, one_node_clients[_i], "m", &options), ZGRID_OK);
    ck_assert (zgrid_table_stale (table));
    ck_assert_int_eq (zgrid_table_wait_synced (table, -1), ZGRID_OK);
    zgrid_table_each (table, s_count, &count);
    ck_assert_int_eq (count, 2);
    ck_assert (!zgrid_table_get (table, zgrid_str ("c"), NULL));
    s_put ("a", "more than ten bytes");
    while (zgrid_table_error (table, NULL, 0) != ZGRID_TOOBIG)
        one_node_turn (one_node_clients[_i]);
    ck_assert (zgrid_table_stale (table) && zgrid_table_size (table) == 2);
    ck_assert (zgrid_table_get (table, zgrid_str ("a"), &value));
    one_node_expect_bytes (value, "1");
    zgrid_table_destroy (&table);
}
