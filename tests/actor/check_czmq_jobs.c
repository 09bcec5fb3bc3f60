//  check_czmq_jobs: the worker actor, and the client actor's queues, collections and scans.
//  SPDX-License-Identifier: MPL-2.0
#include "one_node.h"

//  Sends a message, and matches the reply against a glob pattern.
#define EXPECT(actor, pattern, ...)                                                                          \
    (zstr_sendx (actor, __VA_ARGS__, NULL), one_node_expect_message (actor, pattern))

TEST_CASE ("czmq_jobs", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static zgrid_client_t *
s_hand_over (int which)
{
    zgrid_client_t *client = one_node_clients[which];
    one_node_clients[which] = NULL;
    return client;
}

static zactor_t *
s_worker (zgrid_client_t *client, uint32_t max_jobs)
{
    zgrid_worker_options_t options = ZGRID_WORKER_OPTIONS_INIT;
    options.lease_ms = 3600000;
    options.max_attempts = 2;
    options.max_jobs = max_jobs;
    return zgrid_czmq_worker_actor (client, "m", zgrid_str ("q"), &options);
}

//  Returns the receipt, which is valid until the next call.
static const char *
s_expect_job (zactor_t *worker, const char *expected, int expected_attempts)
{
    static char s_receipt[32];
    char *event, *receipt, *value;
    int attempts;
    ck_assert_int_eq (zsock_recv (worker, "sssi", &event, &receipt, &value, &attempts), 0);
    ck_assert_str_eq (event, "JOB");
    ck_assert_str_eq (value, expected);
    ck_assert_int_eq (attempts, expected_attempts);
    (void) snprintf (s_receipt, sizeof s_receipt, "%s", receipt);
    zstr_free (&event), zstr_free (&receipt), zstr_free (&value);
    return s_receipt;
}

TEST_LOOP (a_worker_releases_extends_and_acknowledges, 0, 2)
{
    zactor_t *worker = s_worker (s_hand_over (_i), 0),
             *client = zgrid_czmq_client_actor (s_hand_over (1 - _i));
    EXPECT (client, "t|OK|*", "TRANSACT", "t", "PUSH", "m", "q", "bad", "PUSH", "m", "q", "good", "PUSH", "m",
            "q", "later");
    EXPECT (worker, "RELEASE|*|OK|", "RELEASE", s_expect_job (worker, "bad", 1));
    EXPECT (worker, "RELEASE|*|OK|", "RELEASE", s_expect_job (worker, "bad", 2));
    const char *receipt = s_expect_job (worker, "good", 1);
    EXPECT (worker, "EXTEND|*|OK|", "EXTEND", receipt);
    EXPECT (worker, "RELEASE|*|MALFORMED|*", "RELEASE", receipt, "soon");
    EXPECT (worker, "ACK||MALFORMED|*", "ACK");
    EXPECT (worker, "NACK|*|BADOP|*", "NACK", receipt);
    EXPECT (worker, "ACK|*|MALFORMED|*", "ACK", receipt, "PUT", "m");
    EXPECT (worker, "ACK|*|MISMATCH|*", "ACK", receipt, "IF", "m", "result", "5");
    EXPECT (client, "t|OK|1|*||1|0|1", "JOBS", "t", "m", "q");
    EXPECT (worker, "ACK|*|OK|", "ACK", receipt, "PUT", "m", "result", "done");
    receipt = s_expect_job (worker, "later", 1);
    EXPECT (worker, "RELEASE|*|OK|", "RELEASE", receipt, "3600000");
    EXPECT (worker, "ACK|*|NOTFOUND|*lease*", "ACK", receipt, "PUT", "m", "result", "wrong");
    EXPECT (client, "t|OK|done|*", "GET", "t", "m", "result");
    EXPECT (client, "t|OK|0|*||0|1|1", "JOBS", "t", "m", "q");
    EXPECT (client, "t|OK|*", "PUT", "t", "m", "q", "a string");
    one_node_expect_message (worker, "ERROR|WRONGTYPE|*");
    zactor_destroy (&worker);
    zactor_destroy (&client);
    ck_assert_ptr_null (s_worker (one_node_connect (), 1001));
}

TEST_LOOP (after_sigterm_the_last_requests_finish_and_unread_jobs_return, 0, 2)
{
    zactor_t *worker = s_worker (s_hand_over (_i), 3),
             *client = zgrid_czmq_client_actor (s_hand_over (1 - _i));
    for (int at = 0; at < 5; at++)
        EXPECT (client, "t|OK|*", "PUSH", "t", "m", "q", "job");
    const char *receipt = s_expect_job (worker, "job", 1);
    __atomic_store_n (&zsys_interrupted, 1, __ATOMIC_RELAXED);
    zstr_sendx (worker, "ACK", receipt, "PUT", "m", "result", "done", NULL);
    zactor_destroy (&worker);
    for (int at = 0; at < 100; at++)
        zstr_sendx (client, "TRANSACT", "t", "PUSH", "m", "q", "last", "delay", "3600000", NULL);
    zactor_destroy (&client);
    __atomic_store_n (&zsys_interrupted, 0, __ATOMIC_RELAXED);
    client = zgrid_czmq_client_actor (one_node_connect ());
    EXPECT (client, "t|OK|4|*||0|100|0", "JOBS", "t", "m", "q");
    EXPECT (client, "t|OK|job|*||????????????????|1", "JOB", "t", "m", "q", "", "attempts", "5");
    zactor_destroy (&client);
}

TEST_LOOP (the_client_actor_needs_no_messagepack, 0, 2)
{
    zactor_t *client = zgrid_czmq_client_actor (s_hand_over (_i));
    EXPECT (client, "t|OK|2|*|", "COMMAND", "t", "m", "z", "ex", "2000", "ZADD", "42", "ann", "0.1", "ex");
    EXPECT (client, "t|OK|[12]??????|*", "TTL", "t", "m", "z");
    EXPECT (client, "t|OK|\\[\\[sf]\\[sf]]|*||ex|0.1|ann|42", "COMMAND", "t", "m", "z", "ZRANGE", "0", "9",
            "WITHSCORES");
    EXPECT (client, "t|OK|\\[zf]|*|||42", "COMMAND", "t", "m", "z", "ZMSCORE", "eve", "ann");
    EXPECT (client, "t|OK|42|*", "COMMAND", "t", "m", "z", "ZSCORE", "ann");
    EXPECT (client, "t|OK|\\[]|0|", "COMMAND", "t", "m", "none", "SMEMBERS");
    EXPECT (client, "t|NOTFOUND||*", "COMMAND", "t", "m", "z", "ZSCORE", "eve");
    EXPECT (client, "t|MISMATCH|*", "COMMAND", "t", "m", "z", "ifversion", "0", "ZREM", "ann");
    EXPECT (client, "t|MALFORMED|*", "COMMAND", "t", "m", "z");
    EXPECT (client, "t|MALFORMED|*", "PUSH", "t", "m", "q");
    EXPECT (client, "t|OK|1|*", "PUSH", "t", "m", "q", "", "delay", "3600000");
    EXPECT (client, "t|NOTFOUND|*", "JOB", "t", "m", "q");
    EXPECT (client, "t|OK|*", "TRANSACT", "t", "fence", "9", "PUT", "m", "k", "v", "ex", "2000");
    EXPECT (client, "t|FENCED|*", "TRANSACT", "t", "fence", "8", "DEL", "m", "k");
    EXPECT (client, "t|MALFORMED|*", "TRANSACT", "t", "fence", "0", "DEL", "m", "k");
    EXPECT (client, "t|MALFORMED|*", "TRANSACT", "t", "DEL", "m", "k", "fence", "8");
    EXPECT (client, "t|MALFORMED|*", "TRANSACT", "t", "PUSH", "m", "q", "x", "DEL", "m", "q");
    EXPECT (client, "t|OK|v|*||[12]??????", "GET", "t", "m", "k", "", "withttl");
    zactor_destroy (&client);
}

//  A slow machine can miss a renewal, so the lease grows until one has been outlasted.
TEST (a_worker_renews_a_lease_and_reports_its_loss)
{
    zgrid_worker_options_t options = ZGRID_WORKER_OPTIONS_INIT;
    options.renew = true;
    zgrid_bytes_t queue = zgrid_str ("q");
    ck_assert_int_eq (zgrid_push (one_node_clients[0], "m", queue, &queue, 1, NULL), ZGRID_OK);
    int status = ZGRID_NOTFOUND;
    for (options.lease_ms = 300; status != ZGRID_OK; options.lease_ms *= 2) {
        zactor_t *worker = zgrid_czmq_worker_actor (one_node_connect (), "m", queue, &options);
        char *receipt;
        ck_assert_int_eq (zsock_recv (worker, "ss", NULL, &receipt), 0);
        zpoller_t *poller = zpoller_new (worker, NULL);
        (void) zpoller_wait (poller, 2 * (int) options.lease_ms); // Ends early if the lease is lost
        zpoller_destroy (&poller);
        status = zgrid_ack (one_node_clients[0], "m", queue, receipt);
        one_node_expect_message (worker, "LOST|*|*|*lease*");
        EXPECT (worker, "ACK|*|NOTFOUND|*", "ACK", receipt);
        zstr_free (&receipt);
        zactor_destroy (&worker);
    }
}

TEST_LOOP (dead_letters_have_reasons_and_return, 0, 2)
{
    zactor_t *worker = s_worker (s_hand_over (_i), 0),
             *client = zgrid_czmq_client_actor (s_hand_over (1 - _i));
    EXPECT (client, "t|OK|*", "PUSH", "t", "m", "q", "bad");
    for (int round = 0; round < 2; round++) {
        EXPECT (client, round ? "t|OK|1|*||0" : "t|OK|0|*||0", "REQUEUE", "t", "m", "q");
        const char *receipt = s_expect_job (worker, "bad", 1);
        EXPECT (worker, "RELEASE|*|MALFORMED|*UTF-8*", "RELEASE", receipt, "0", "\xff");
        EXPECT (worker, "RELEASE|*|OK|", "RELEASE", receipt, "0", "first");
        EXPECT (worker, "RELEASE|*|OK|", "RELEASE", s_expect_job (worker, "bad", 2), "0", "second");
    }
    EXPECT (client, "t|OK|bad|*||*|*|second", "JOB", "t", "m", "{q}.dead", "", "ex", "3600");
    EXPECT (client, "t|OK|*", "PUSH", "t", "m", "q", "worse");
    EXPECT (worker, "RELEASE|*|OK|", "RELEASE", s_expect_job (worker, "worse", 1));
    EXPECT (client, "t|OK|*", "ACK", "t", "m", "q", s_expect_job (worker, "worse", 2), "release", "reason",
            "third");
    zactor_destroy (&worker);
    worker = zgrid_czmq_worker_actor (one_node_connect (), "m", zgrid_str ("{q}.dead"), NULL);
    one_node_expect_message (worker, "JOB|*|worse|*|third");
    zactor_destroy (&worker);
    zactor_destroy (&client);
}

TEST_LOOP (steps_increment_change_collections_and_require_locks, 0, 2)
{
    zactor_t *client = zgrid_czmq_client_actor (s_hand_over (_i));
    char *token;
    zstr_sendx (client, "TRYLOCK", "t", "m", "lock", "", "ex", "3600", NULL);
    ck_assert_int_eq (zsock_recv (client, "sss", NULL, NULL, &token), 0);
    for (int held = 1; held >= 0; held--) {
        EXPECT (client, held ? "t|OK|*" : "t|FENCED|*", "TRANSACT", "t", "unordered", "HELD", "m", "lock",
                token, "COMMAND", "m", "z", "3", "ZINCRBY", "7", "ex", "ex", "2000", "COMMAND", "m", "z", "3",
                "ZINCRBY", "1", "ex", "INCR", "m", "n", "-2", "initial", "10", "INCRBYFLOAT", "m", "n",
                "1.0");
        EXPECT (client, "t|*", "UNLOCK", "t", "m", "lock", token);
    }
    zstr_free (&token);
    EXPECT (client, "t|MALFORMED|*", "TRANSACT", "t", "COMMAND", "m", "z", "3", "ZREM", "ex");
    EXPECT (client, "t|MALFORMED|*", "TRANSACT", "t", "COMMAND", "m", "z", "0", "ZREM", "ex");
    EXPECT (client, "t|MALFORMED|*", "TRANSACT", "t", "COMMAND", "m", "z", "1", "ZCARD");
    EXPECT (client, "t|MALFORMED|*", "TRANSACT", "t", "HELD", "m", "lock", "0", "DEL", "m", "n");
    EXPECT (client, "t|WRONGTYPE|*", "TRANSACT", "t", "DEL", "m", "n", "INCR", "m", "z", "1");
    EXPECT (client, "t|OK|8|*", "COMMAND", "t", "m", "z", "ZSCORE", "ex");
    EXPECT (client, "t|OK|[12]??????|*", "TTL", "t", "m", "z");
    EXPECT (client, "t|OK|9|*", "GET", "t", "m", "n");
    zactor_destroy (&client);
}

TEST_LOOP (a_scan_returns_every_key_in_pages, 0, 2)
{
    zactor_t *client = zgrid_czmq_client_actor (s_hand_over (_i));
    for (char key[] = "a"; key[0] <= 'z'; key[0]++)
        EXPECT (client, "t|OK|*", "PUT", "t", "m", key, key);
    uint64_t cursor = 0;
    unsigned found = 0;
    do {
        zmsg_t *page;
        zsock_send (client, "sss8sssss", "SCAN", "t", "m", cursor, "count", "2", "match", "[a-t]",
                    "withvalues");
        ck_assert_int_eq (zsock_recv (client, "ss8ssm", NULL, NULL, &cursor, NULL, NULL, &page), 0);
        for (zframe_t *key = zmsg_first (page); key; key = zmsg_next (page)) {
            ck_assert (zframe_eq (key, zmsg_next (page)));
            found |= 1u << (*zframe_data (key) - 'a');
        }
        zmsg_destroy (&page);
    } while (cursor);
    ck_assert_uint_eq (found, (1u << 20) - 1);
    EXPECT (client, "t|MALFORMED|*cursor*", "SCAN", "t", "m", "first");
    zactor_destroy (&client);
}
