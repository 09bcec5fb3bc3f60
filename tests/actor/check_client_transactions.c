//  check_client_transactions: both forms of transactions, and a counter's initial TTL, against a real node.
//  SPDX-License-Identifier: MPL-2.0
#include "client/transport/client_impl.h"
#include "one_node.h"

#define S_ABORT (-7)

TEST_CASE ("transactions", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

//  Returns -1 for a missing key.
static int64_t
s_value (zgrid_client_t *client, const char *map, const char *key)
{
    int64_t value;
    int status = zgrid_client_get_int (client, map, key, &value);
    ck_assert (status == ZGRID_OK || status == ZGRID_NOTFOUND);
    return status == ZGRID_OK ? value : -1;
}

TEST_LOOP (writes_happen_only_if_every_condition_holds, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_entry_t entry;
    ck_assert_int_eq (zgrid_client_put (client, "m", zgrid_str ("a"), zgrid_str ("1"), NULL, &entry),
                      ZGRID_OK);
    zgrid_options_t timed = ZGRID_OPTIONS_INIT, kept = ZGRID_OPTIONS_INIT;
    timed.ttl_ms = 3600000;
    kept.keep_ttl = true;
    zgrid_transaction_t *transaction = zgrid_transaction_new (client);
    for (int wrong = 1; wrong >= 0; wrong--) {
        zgrid_transaction_require (transaction, "m", zgrid_str ("a"), entry.version + (uint64_t) wrong);
        zgrid_transaction_require (transaction, "n", zgrid_str ("b"), 0);
        zgrid_transaction_del (transaction, "m", zgrid_str ("a"));
        zgrid_transaction_put (transaction, "n", zgrid_str ("b"), zgrid_str ("1"), &timed);
        zgrid_transaction_put (transaction, "n", zgrid_str ("b"), zgrid_str ("2"), &kept);
        ck_assert_int_eq (zgrid_transaction_commit (transaction, 0), wrong ? ZGRID_MISMATCH : ZGRID_OK);
        ck_assert_int_eq (s_value (client, "m", "a"), wrong ? 1 : -1);
        ck_assert_int_eq (s_value (client, "n", "b"), wrong ? -1 : 2);
    }
    zgrid_transaction_destroy (&transaction);
    int64_t ttl;
    ck_assert (zgrid_client_ttl (client, "n", zgrid_str ("b"), &ttl) == ZGRID_OK && ttl > 0);
}

TEST_LOOP (a_future_commits_and_sees_a_key_that_came_and_went, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.watch = true;
    for (int disturbed = 1; disturbed >= 0; disturbed--) {
        zgrid_entry_t entry;
        ck_assert_int_eq (zgrid_client_get (client, "m", zgrid_str ("a"), &options, &entry), ZGRID_NOTFOUND);
        if (disturbed) {
            ck_assert_int_eq (zgrid_client_put_int (client, "m", "a", 1), ZGRID_OK);
            ck_assert_int_eq (zgrid_client_del (client, "m", zgrid_str ("a"), NULL, NULL), ZGRID_OK);
        }
        zgrid_transaction_t *transaction = zgrid_transaction_new (client);
        zgrid_transaction_require (transaction, "m", zgrid_str ("a"), entry.version);
        zgrid_transaction_put_int (transaction, "m", "b", 5);
        zgrid_future_t *future = zgrid_transaction_commit_future (transaction, 0);
        zgrid_transaction_destroy (&transaction);
        ck_assert (zgrid_future_wait (future, 0));
        ck_assert_int_eq (zgrid_future_entry (future)->status, disturbed ? ZGRID_MISMATCH : ZGRID_OK);
        zgrid_future_destroy (&future);
    }
    ck_assert_int_eq (s_value (client, "m", "b"), 5);
}

TEST (a_commit_whose_reply_is_lost_is_not_executed_again)
{
    zgrid_client_t *client = one_node_clients[1];
    zgrid_transaction_t *transaction = zgrid_transaction_new (client);
    zgrid_transaction_require (transaction, "m", zgrid_str ("a"), 0);
    zgrid_transaction_put_int (transaction, "m", "a", 1);
    zgrid_transaction_put_int (transaction, "n", "b", 1);
    zgrid_future_t *future = zgrid_transaction_commit_future (transaction, 0);
    zgrid_transaction_destroy (&transaction);
    while (s_value (one_node_clients[0], "m", "a") != 1)
        zgrid_client_flush (client);
    stream_restart (client->connections[0]->stream);
    ck_assert (zgrid_future_wait (future, 0) && client->counters.resent > 0);
    ck_assert_int_eq (zgrid_future_entry (future)->status, ZGRID_OK);
    zgrid_future_destroy (&future);
}

//  A function that reads a and b while another client adds to both between those reads.
typedef struct {
    zgrid_client_t *rival;
    int disturbances, attempts;
    bool writes;
    int result;
    int64_t a, b;
} script_t;

static int
s_run_script (zgrid_transaction_t *transaction, void *arg)
{
    script_t *script = arg;
    int64_t again;
    zgrid_transaction_get_int (transaction, "m", "a", &script->a);
    if (script->attempts++ < script->disturbances) {
        ck_assert_int_eq (zgrid_client_incr (script->rival, "m", zgrid_str ("a"), 1, NULL, NULL), ZGRID_OK);
        ck_assert_int_eq (zgrid_client_incr (script->rival, "n", zgrid_str ("b"), 1, NULL, NULL), ZGRID_OK);
    }
    zgrid_transaction_get_int (transaction, "n", "b", &script->b);
    if (zgrid_transaction_get_int (transaction, "m", "a", &again) == ZGRID_OK)
        ck_assert_int_eq (again, script->a);
    if (script->writes) {
        zgrid_transaction_put_int (transaction, "m", "a", script->a + 100);
        ck_assert_int_eq (zgrid_transaction_get_int (transaction, "m", "a", &again), ZGRID_OK);
        ck_assert_int_eq (again, script->a + 100);
        zgrid_transaction_del (transaction, "n", zgrid_str ("b"));
        ck_assert_int_eq (zgrid_transaction_get (transaction, "n", zgrid_str ("b"), NULL), ZGRID_NOTFOUND);
    }
    return script->result;
}

TEST_LOOP (a_function_is_repeated_after_each_conflict, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_near_cache_t cache = ZGRID_NEAR_CACHE_INIT;
    cache.max_age_ms = 3600000;
    ck_assert_int_eq (zgrid_client_near_cache (client, &cache), ZGRID_OK);
    ck_assert_int_eq (s_value (client, "m", "a"), -1);
    script_t script = { .rival = one_node_clients[1 - _i], .disturbances = 2, .writes = true };
    ck_assert_int_eq (zgrid_client_transact (client, s_run_script, &script, ONE_NODE_WAIT_MS), ZGRID_OK);
    ck_assert_int_eq (script.attempts, 3);
    ck_assert_int_eq (s_value (client, "m", "a"), 102);
    ck_assert_int_eq (s_value (client, "n", "b"), -1);
}

TEST (a_reader_needs_only_two_attempts_however_busy_its_keys_are)
{
    script_t script = { .rival = one_node_clients[0], .disturbances = INT_MAX };
    ck_assert_int_eq (zgrid_client_transact (one_node_clients[1], s_run_script, &script, ONE_NODE_WAIT_MS),
                      ZGRID_OK);
    ck_assert (script.attempts == 2 && script.a == 1 && script.b == 1);
}

TEST (an_abort_writes_nothing_and_is_returned_only_after_consistent_reads)
{
    script_t script = { .rival = one_node_clients[0], .disturbances = 1, .writes = true, .result = S_ABORT };
    ck_assert_int_eq (zgrid_client_transact (one_node_clients[1], s_run_script, &script, ONE_NODE_WAIT_MS),
                      S_ABORT);
    ck_assert_int_eq (script.attempts, 2);
    ck_assert_int_eq (s_value (one_node_clients[1], "m", "a"), 1);
}

TEST (endless_conflicts_end_at_the_timeout)
{
    script_t script = { .rival = one_node_clients[0], .disturbances = INT_MAX, .writes = true };
    //  On a slow machine the deadline can also interrupt a request, so try until it falls between attempts
    uint32_t timeout_ms = 100;
    while (zgrid_client_transact (one_node_clients[1], s_run_script, &script, timeout_ms) != ZGRID_MISMATCH)
        timeout_ms += 100;
    ck_assert_ptr_nonnull (strstr (zgrid_client_error (one_node_clients[1]), "every attempt"));
    ck_assert_int_eq (s_value (one_node_clients[1], "m", "a"), s_value (one_node_clients[1], "n", "b"));
}

//  Ignores all errors, which must still prevent the commit.
static int
s_write_badly (zgrid_transaction_t *transaction, void *arg)
{
    zgrid_options_t conditional = ZGRID_OPTIONS_INIT;
    conditional.if_absent = true;
    int64_t number;
    zgrid_transaction_put_int (transaction, "m", "a", 1);
    switch (*(int *) arg) {
        case 0:
            for (int at = 0; at < 10000; at++)
                zgrid_transaction_del (transaction, "m", (zgrid_bytes_t) { &at, sizeof at });
            break;
        case 1:
            zgrid_transaction_put (transaction, "m", zgrid_str ("b"), zgrid_str ("1"), &conditional);
            break;
        case 2:
            zgrid_transaction_put (transaction, "m", zgrid_str ("b"), zgrid_str ("text"), NULL);
            zgrid_transaction_get_int (transaction, "m", "b", &number);
            break;
        default:
            ck_assert_int_eq (zgrid_transaction_commit (transaction, 0), ZGRID_MALFORMED);
    }
    return ZGRID_OK;
}

TEST (an_error_within_the_function_prevents_the_commit)
{
    static const struct {
        int status;
        const char *cause;
    } cases[] = { { ZGRID_TOOBIG, "10,000" },
                  { ZGRID_MALFORMED, "ttl_ms" },
                  { ZGRID_WRONGTYPE, "integer" },
                  { ZGRID_MALFORMED, "commits when" } };
    zgrid_client_t *client = one_node_clients[1];
    for (int at = 0; at < 4; at++) {
        ck_assert_int_eq (zgrid_client_transact (client, s_write_badly, &at, ONE_NODE_WAIT_MS),
                          cases[at].status);
        ck_assert_msg (strstr (zgrid_client_error (client), cases[at].cause), "%s",
                       zgrid_client_error (client));
        ck_assert_int_eq (s_value (client, "m", "a"), -1);
    }
}

TEST (the_actor_commits_steps)
{
    zactor_t *actor = zgrid_czmq_client_actor (one_node_connect ());
    for (int round = 0; round < 2; round++) {
        zstr_sendx (actor, "TRANSACT", "t", "IF", "m", "a", "0", "PUT", "m", "a", "1", "px", "3600000", "DEL",
                    "n", "b", NULL);
        one_node_expect_message (actor, round ? "t|MISMATCH|*" : "t|OK|*");
    }
    zstr_sendx (actor, "TRANSACT", "t", "DEL", "m", "a", "PUT", "m", "a", NULL);
    one_node_expect_message (actor, "t|MALFORMED|*each step*");
    zstr_sendx (actor, "INCR", "i", "m", "a", "", "px", "5", "newttl", NULL);
    one_node_expect_message (actor, "i|OK|2|*");
    zstr_sendx (actor, "TTL", "l", "m", "a", NULL);
    one_node_expect_message (actor, "l|OK|3??????|*");
    zactor_destroy (&actor);
}

//  ------------------------------------------------------------------------------------------------

TEST_LOOP (only_a_new_counter_gets_the_initial_ttl, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.ttl_if_new = true;
    int64_t ttl;
    for (options.ttl_ms = 3600000; options.ttl_ms <= 7200000; options.ttl_ms *= 2)
        ck_assert_int_eq (zgrid_client_incr (client, "m", zgrid_str ("hits"), 1, &options, NULL), ZGRID_OK);
    ck_assert (zgrid_client_ttl (client, "m", zgrid_str ("hits"), &ttl) == ZGRID_OK && ttl > 0
               && ttl <= 3600000);

    //  A caller's struct may be shorter, and its padding can hold anything
    options.size = offsetof (zgrid_options_t, ttl_if_new);
    options.reserved = -1;
    ck_assert_int_eq (zgrid_client_incr (client, "m", zgrid_str ("hits"), 1, &options, NULL), ZGRID_OK);
    ck_assert (zgrid_client_ttl (client, "m", zgrid_str ("hits"), &ttl) == ZGRID_OK && ttl > 3600000);
}
