//  check_client_jobs: delays, attempt limits, queues and fences in transactions, and collection commands.
//  SPDX-License-Identifier: MPL-2.0
#include "one_node.h"

#define S_QUEUE zgrid_str ("emails")
#define S_HOUR 3600000

TEST_CASE ("jobs", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static void
s_expect_stats (zgrid_client_t *client, zgrid_queue_stats_t expected)
{
    zgrid_queue_stats_t stats;
    ck_assert_int_eq (zgrid_queue_stats (client, "m", S_QUEUE, &stats), ZGRID_OK);
    ck_assert_mem_eq (&stats, &expected, sizeof stats);
}

static int
s_place (zgrid_transaction_t *transaction, void *token)
{
    zgrid_transaction_fence (transaction, *(uint64_t *) token);
    zgrid_transaction_put_int (transaction, "orders", "7", 1);
    zgrid_transaction_push (transaction, "m", S_QUEUE, zgrid_str ("7"), 0);
    return ZGRID_OK;
}

static int
s_count (zgrid_transaction_t *transaction, void *receipt)
{
    int64_t sent;
    zgrid_transaction_get_int (transaction, "counters", "sent", &sent);
    zgrid_transaction_put_int (transaction, "counters", "sent", sent + 1);
    return zgrid_transaction_ack (transaction, "m", S_QUEUE, receipt);
}

TEST_LOOP (a_leader_queues_a_job_that_is_counted_exactly_once, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_lock_t *leader;
    uint64_t tokens[3] = { 0 };
    for (int term = 1; term < 3; term++) {
        ck_assert_int_eq (zgrid_election_campaign (&leader, client, NULL, "shop", NULL), ZGRID_OK);
        tokens[term] = zgrid_lock_token (leader);
        zgrid_lock_destroy (&leader);
    }
    ck_assert_int_eq (zgrid_client_transact (client, s_place, &tokens[2], 0), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_transact (client, s_place, &tokens[1], 0), ZGRID_FENCED);
    ck_assert_int_eq (zgrid_client_transact (client, s_place, &tokens[0], 0), ZGRID_MALFORMED);
    zgrid_bytes_t reminder = zgrid_str ("reminder");
    ck_assert_int_eq (zgrid_push_delayed (client, "m", S_QUEUE, &reminder, 1, S_HOUR, NULL), ZGRID_OK);
    zgrid_job_t job;
    ck_assert_int_eq (zgrid_take_counted (client, "m", S_QUEUE, S_HOUR, 0, 5, &job, NULL), ZGRID_OK);
    one_node_expect_bytes (job.value, "7");
    s_expect_stats (client, (zgrid_queue_stats_t) { .leased = 1, .delayed = 1 });
    ck_assert_int_eq (zgrid_client_transact (client, s_count, job.receipt, 0), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_transact (client, s_count, job.receipt, 0), ZGRID_NOTFOUND);
    ck_assert_ptr_nonnull (strstr (zgrid_client_error (client), "lease has ended"));
    int64_t sent;
    ck_assert (zgrid_client_get_int (client, "counters", "sent", &sent) == ZGRID_OK && sent == 1);
    s_expect_stats (client, (zgrid_queue_stats_t) { .delayed = 1 });
}

TEST_LOOP (a_failing_job_moves_to_the_dead_letter_queue, 0, 4)
{
    zgrid_client_t *client = one_node_clients[_i % 2];
    zgrid_bytes_t queue = zgrid_str (_i < 2 ? "q" : "{tag}q");
    zgrid_job_t job;
    char name[14];
    ck_assert_int_eq (zgrid_push (client, "m", queue, &queue, 1, NULL), ZGRID_OK);
    for (uint32_t expected = 1, attempts; expected <= 3; expected++) {
        ck_assert_int_eq (zgrid_take_counted (client, "m", queue, S_HOUR, -1, 3, &job, &attempts), ZGRID_OK);
        ck_assert_uint_eq (attempts, expected);
        ck_assert_int_eq (zgrid_release_delayed (client, "m", queue, job.receipt, 5), ZGRID_OK);
    }
    ck_assert_int_eq (zgrid_take (client, "m", zgrid_queue_dead (queue, name, sizeof name), 0, 0, &job),
                      ZGRID_OK);
    ck_assert_ptr_null (zgrid_queue_dead (queue, name, 8).data);
    ck_assert_ptr_null (zgrid_queue_dead (zgrid_str ("{}q"), name, sizeof name).data);
}

TEST_LOOP (a_cancelled_take_gives_its_job_back, 0, 2)
{
    zgrid_bytes_t queue = S_QUEUE;
    ck_assert_int_eq (zgrid_push (one_node_clients[_i], "m", queue, &queue, 1, NULL), ZGRID_OK);
    zgrid_future_t *take = zgrid_client_call_future (one_node_clients[_i], "TAKE", "m", &queue, NULL, NULL);
    zgrid_client_flush (one_node_clients[_i]);
    zgrid_future_destroy (&take);
    zgrid_client_destroy (&one_node_clients[_i]);
    zgrid_job_t job;
    uint32_t attempts;
    ck_assert_int_eq (zgrid_take_counted (one_node_clients[1 - _i], "m", queue, 0, 0, 0, &job, &attempts),
                      ZGRID_OK);
    ck_assert_uint_eq (attempts, 1);
}

//  Runs a command whose words are separated by spaces.
static zgrid_reply_t
s_command (zgrid_client_t *client, const char *key, const char *line, int status)
{
    zgrid_bytes_t words[8];
    size_t count = 0;
    for (; *line; line += *line == ' ') {
        words[count] = (zgrid_bytes_t) { line, strcspn (line, " ") };
        line += words[count++].size;
    }
    zgrid_reply_t reply;
    ck_assert_int_eq (zgrid_client_command (client, "m", zgrid_str (key), words, count, NULL, &reply),
                      status);
    return reply;
}

TEST_LOOP (commands_have_typed_replies, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_reply_t reply = s_command (client, "z", "ZADD 42 ann 1.5 bob", ZGRID_OK);
    ck_assert (reply.type == ZGRID_REPLY_INTEGER && reply.integer == 2 && reply.version);
    reply = s_command (client, "z", "ZREVRANGE 0 9 WITHSCORES", ZGRID_OK);
    ck_assert (reply.type == ZGRID_REPLY_ARRAY && reply.count == 2 && reply.elements[1].count == 2);
    one_node_expect_bytes (reply.elements[0].elements[0].bytes, "ann");
    ck_assert_double_eq (reply.elements[1].elements[1].real, 1.5);
    ck_assert_double_eq (s_command (client, "z", "zscore ann", ZGRID_OK).real, 42);
    ck_assert_int_eq (s_command (client, "z", "ZSCORE eve", ZGRID_OK).type, ZGRID_REPLY_NIL);
    s_command (client, "h", "HSET f \x90", ZGRID_OK); // This value looks like an array in MessagePack
    one_node_expect_bytes (s_command (client, "h", "HGET f", ZGRID_OK).bytes, "\x90");
    s_command (client, "z", "HGET f", ZGRID_WRONGTYPE);
    s_command (client, "z", "FLUSHALL", ZGRID_MALFORMED);
    s_command (client, "z", "", ZGRID_MALFORMED);
    s_command (client, "l", "LSET 0 x", ZGRID_MISMATCH);
    ck_assert_ptr_nonnull (strstr (zgrid_client_error (client), "no such key"));
}
