//  check_redis_batch: which commands share a request, and what the client gets for each outcome.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/scripting/batch_format.h"
#include "redis/batching/redis_batch.h"
#include "redis/connection/gateway_impl.h"

#define S_MULTI "*1\r\n$5\r\nMULTI\r\n"
#define S_EXEC "*1\r\n$4\r\nEXEC\r\n"
#define S_INCR "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"
#define S_LLEN "*2\r\n$4\r\nLLEN\r\n$1\r\nn\r\n"
#define S_MAYBE "-MAYBE The reply was lost: the command may or may not have been executed\r\n"

static redis_rig_t s_rig;

static void
s_set_up (void)
{
    gateway_config_t config = redis_rig_config ();
    config.start_batch = redis_batch_start;
    s_rig.runs_at_primary = true;
    redis_rig_open (&s_rig, &config);
    redis_rig_set_view (&s_rig, 1, 3);
    redis_rig_pass (&s_rig, 1);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

TEST_CASE ("batches", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

//  Sends a pipeline, and answers its first request with that status instead of executing it.
static void
s_intercept (const char *pipeline, unsigned status)
{
    size_t room;
    bytes_t input = bytes_str (pipeline);
    buf_t replies = BUF_INIT;
    gateway_body_t body;
    mp_reader_t reader;
    request_t request;
    memcpy (redis_connection_room (s_rig.talks[0], &room), input.data, input.size);
    redis_connection_read (s_rig.talks[0], input.size);
    ck_assert (gateway_body (s_rig.gateway, &body) && wire_open (body.body, &reader));
    ck_assert (wire_next_request (&reader, &request) == WIRE_RECORD && request.op == OP_RUN);
    wire_begin (&replies);
    wire_reply (&replies, request.id, status, value_nil (), 0, NULL);
    gateway_receive (s_rig.gateway, buf_bytes (&replies));
    buf_clear (&replies);
}

TEST (commands_and_transactions_share_one_request)
{
    redis_rig_says (&s_rig, S_INCR S_MULTI S_INCR S_LLEN S_EXEC S_INCR,
                    ":1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n-" REDIS_WRONG_TYPE "\r\n:3\r\n");
    const gateway_stats_t *stats = gateway_stats (s_rig.gateway);
    ck_assert_uint_eq (stats->asked, 1);
    ck_assert_uint_eq (stats->commands, 6);
    ck_assert_uint_eq (stats->errors, 1);
    ck_assert_uint_eq (stats->transactions, 1);
}

TEST (an_incomplete_transaction_stays_out_of_the_batch)
{
    redis_rig_says (&s_rig, S_INCR S_INCR S_MULTI S_INCR, ":1\r\n:2\r\n+OK\r\n+QUEUED\r\n");
    redis_rig_says (&s_rig, "DISCARD\r\n" S_INCR, "+OK\r\n:3\r\n");
}

TEST (the_commands_of_a_refused_batch_run_one_by_one)
{
    s_intercept (S_INCR S_INCR, ZGRID_NOMEM);
    redis_rig_says (&s_rig, S_INCR, ":1\r\n:2\r\n:3\r\n");
}

TEST (a_batch_with_an_unknown_outcome_is_not_repeated)
{
    s_intercept (S_INCR S_MULTI S_INCR S_EXEC, ZGRID_MAYBE);
    redis_rig_says (&s_rig, S_INCR, S_MAYBE "+OK\r\n+QUEUED\r\n" S_MAYBE ":1\r\n");
    s_intercept (S_INCR S_INCR, ZGRID_OK);
    redis_rig_says (&s_rig, S_INCR, S_MAYBE S_MAYBE ":2\r\n");
}

TEST (only_complete_and_canonical_commands_are_parsed)
{
    static const char *const invalid[] = { "*0\r\n", "*01\r\n$1\r\na\r\n", "*1\r\n$-1\r\n", "PING\r\n",
                                           "*1\r\n$4294967297\r\na\r\n" };
    BATCH_COMMAND (command);
    for (size_t size = 0; size <= strlen (S_INCR); size++) {
        bytes_t input = bytes_of (S_INCR, size);
        ck_assert (batch_next_command (&input, &command) == (size == strlen (S_INCR)));
    }
    for (size_t at = 0; at < sizeof invalid / sizeof *invalid; at++) {
        bytes_t input = bytes_str (invalid[at]);
        ck_assert (!batch_next_command (&input, &command));
    }
}
