//  check_blocking: blocked Redis clients, and the leases of the elements that they receive.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "lib/redis_rig.h"
#include "lib/test.h"
#include "monitoring/statistics/stats.h"

#define S_LEASE 10000
#define S_POPPED(element) "*2\r\n$1\r\nq\r\n$1\r\n" element "\r\n"

static redis_rig_t s_rig;

static void
s_open (uint64_t lease)
{
    gateway_config_t config = redis_rig_config ();
    config.pop_lease = lease;
    redis_rig_open (&s_rig, &config);
    s_rig.parks = true;
    redis_rig_set_view (&s_rig, 1, 1);
}

static void
s_set_up (void)
{
    s_open (S_LEASE);
}

static void
s_tear_down (void)
{
    mem_fail_at (0);
    redis_rig_close (&s_rig);
}

static void
s_send (unsigned talk, const char *line)
{
    redis_rig_send (&s_rig, talk, bytes_str (line));
    redis_rig_send (&s_rig, talk, bytes_str ("\r\n"));
}

static void
s_expect (unsigned talk, const char *expected)
{
    buf_add (&s_rig.said[talk], "", 1);
    ck_assert_str_eq ((const char *) s_rig.said[talk].data, expected);
    buf_reset (&s_rig.said[talk]);
}

static void
s_pass (uint64_t milliseconds)
{
    for (uint64_t step; milliseconds; milliseconds -= step) {
        step = milliseconds < 20 ? milliseconds : 20;
        redis_rig_pass (&s_rig, step);
    }
}

static uint64_t
s_leases (void)
{
    return storage_stats (s_rig.storage)->expiring;
}

TEST_CASE ("blocking", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (clients_are_served_in_the_order_of_their_arrival, 0, 2)
{
    redis_rig_close (&s_rig);
    s_open (_i ? S_LEASE : 0);
    s_send (3, "BLPOP q 0");
    s_send (1, "BLPOP other q 0");
    s_send (2, "BRPOP q 0");
    s_pass (5000);
    redis_rig_words (&s_rig, "RPUSH q a b", ":2");
    s_expect (3, S_POPPED ("a"));
    s_expect (1, S_POPPED ("b"));
    s_expect (2, "");
    redis_rig_words (&s_rig, "RPUSH q c d", ":2");
    s_expect (2, S_POPPED ("d"));
    redis_rig_words (&s_rig, "LRANGE q 0 -1", "*1\r\n$1\r\nc");
}

TEST (a_timeout_never_ends_early_and_later_commands_wait_for_it)
{
    s_send (1, "BLPOP q 2.5\r\nPING");
    s_pass (2500);
    s_expect (1, "");
    s_pass (1);
    s_expect (1, "*-1\r\n+PONG\r\n");
    s_pass (3000);
    ck_assert_uint_eq (storage_stats (s_rig.storage)->key_waiters, 0);
}

TEST (waiting_costs_one_message_for_each_key_and_minute_and_a_few_shared_ones)
{
    enum { KEYS = 200, MINUTES = 2, CHECKS = 12 };
    char line[8 * KEYS] = "BLPOP";
    for (unsigned key = 0; key < KEYS; key++)
        snprintf (line + strlen (line), sizeof line - strlen (line), key + 1 < KEYS ? " q%u" : " q%u 0", key);
    s_send (1, line);
    s_pass (3000);
    s_rig.records = s_rig.messages = 0;
    s_pass (MINUTES * 60000);
    s_expect (1, "");
    ck_assert_uint_le (s_rig.messages, MINUTES * (KEYS + CHECKS));
    ck_assert_uint_le (s_rig.records, MINUTES * KEYS * (1 + CHECKS));
}

TEST_LOOP (a_lost_wait_or_reply_delays_a_client_by_seconds_only, 0, 4)
{
    bool reads = _i / 2, loses_reply = _i % 2;
    s_send (1, reads ? "XREAD BLOCK 0 STREAMS q 0" : "BLPOP q 0");
    s_pass ((reads ? WIRE_WAIT_MAX : WIRE_GATEWAY_WAIT_MAX) - 500);
    s_rig.loses_waits = !loses_reply; // The WAIT is about to be renewed
    s_pass (1000);
    s_rig.loses_released = loses_reply;
    s_send (0, reads ? "XADD q 1 f v" : "RPUSH q a");
    s_expect (1, "");
    s_rig.loses_waits = s_rig.loses_released = false;
    s_pass (6100);
    s_expect (1, reads ? "*1\r\n*2\r\n$1\r\nq\r\n*1\r\n*2\r\n$3\r\n1-0\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n"
                       : S_POPPED ("a"));
    ck_assert_uint_eq (storage_stats (s_rig.storage)->key_waiters, 0);
}

TEST_LOOP (abandoned_waits_do_not_pile_up, 0, 2)
{
    for (unsigned key = 0; key < 200; key++) {
        char line[64];
        snprintf (line, sizeof line, _i ? "XREAD BLOCK 90 STREAMS q%u 0" : "BLPOP q%u 0.09", key);
        s_send (1, line);
        s_pass (100);
        s_expect (1, "*-1\r\n");
        ck_assert_uint_le (storage_stats (s_rig.storage)->key_waiters, _i ? WIRE_WAIT_MAX / 100 : 0);
    }
}

TEST (a_reader_that_waited_long_is_soon_no_longer_counted)
{
    s_send (1, "XREAD BLOCK 33000 STREAMS q 0");
    s_pass (33100);
    s_expect (1, "*-1\r\n");
    s_pass (4000);
    ck_assert_uint_eq (storage_stats (s_rig.storage)->key_waiters, 0);
}

TEST (a_lost_release_is_repeated)
{
    s_send (1, "BLPOP q 0.1");
    s_rig.loses_waits = true;
    s_pass (200);
    s_rig.loses_waits = false;
    ck_assert_uint_eq (storage_stats (s_rig.storage)->key_waiters, 1);
    s_pass (6100);
    ck_assert_uint_eq (storage_stats (s_rig.storage)->key_waiters, 0);
}

TEST (a_refused_wait_is_retried_slowly_and_not_for_its_whole_length)
{
    s_rig.hold = OP_WAIT;
    s_send (1, "BLPOP q 5");
    s_pass (4000);
    ck_assert_uint_le (s_rig.messages, 50);
    s_pass (12000);
    s_rig.messages = 0;
    s_pass (10000);
    ck_assert_uint_eq (s_rig.messages, 0);
}

TEST (a_check_that_finds_another_type_does_not_end_the_wait)
{
    s_send (1, "BLPOP q 0");
    redis_rig_words (&s_rig, "SADD q member", ":1");
    s_pass (13000);
    s_expect (1, "");
    ck_assert_uint_eq (storage_stats (s_rig.storage)->key_waiters, 1);
    s_send (0, "DEL q\r\nRPUSH q a");
    s_pass (200);
    s_expect (1, S_POPPED ("a"));
    ck_assert_uint_eq (storage_stats (s_rig.storage)->key_waiters, 0);
}

TEST_LOOP (a_pop_is_acknowledged_by_the_next_command_by_a_disconnect_or_by_time, 0, 3)
{
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_send (1, "BLPOP q 0");
    s_expect (1, S_POPPED ("a"));
    s_pass (S_LEASE / 2 - 100);
    ck_assert_uint_eq (s_leases (), 1);
    if (_i == 0)
        s_send (1, "PING");
    else if (_i == 1)
        redis_connection_destroy (&s_rig.talks[1]);
    s_pass (_i == 2 ? 200 : 1);
    ck_assert_uint_eq (s_leases (), 0);
    s_pass (2 * S_LEASE);
    redis_rig_words (&s_rig, "LLEN q", ":0");
}

TEST (an_element_is_delivered_again_if_its_acknowledgement_is_lost)
{
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_send (1, "BLPOP q 0");
    s_send (2, "BLPOP q 0");
    s_rig.hold = OP_ACK;
    redis_connection_destroy (&s_rig.talks[1]);
    s_pass (S_LEASE - 100);
    s_expect (2, "");
    s_pass (1500);
    s_expect (2, S_POPPED ("a"));
}

TEST (an_acknowledgement_is_retried_after_its_deadline)
{
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_send (1, "BLPOP q 0");
    s_rig.hold = OP_ACK;
    s_send (1, "PING");
    s_pass (s_rig.config.deadline + 2000);
    s_rig.hold = 0;
    s_pass (2 * S_LEASE);
    redis_rig_words (&s_rig, "LLEN q", ":0");
    ck_assert (gateway_is_idle (s_rig.gateway));
}

//  Only the last byte of the reply is missing. Another command from the client proves nothing.
TEST_LOOP (an_element_returns_if_its_reply_never_arrives, 0, 2)
{
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_rig.in_transit = 1;
    s_send (1, "BLPOP q 0");
    if (_i)
        s_send (1, "BLPOP other 0");
    s_pass (S_LEASE + 100);
    redis_rig_words (&s_rig, "LLEN q", ":0");
    s_pass (S_LEASE / 2);
    ck_assert (!s_rig.talks[1] && s_rig.resets == 1);
    redis_rig_words (&s_rig, "LLEN q", ":1");
}

TEST (a_broken_connection_returns_only_what_has_not_arrived_and_in_order)
{
    redis_rig_words (&s_rig, "RPUSH q a b c", ":3");
    s_rig.in_transit = strlen (S_POPPED ("b")) + 1;
    s_send (1, "BLPOP q 0\r\nBLPOP q 0\r\nBLPOP q 0");
    redis_connection_destroy (&s_rig.talks[1]);
    s_pass (1);
    redis_rig_words (&s_rig, "LRANGE q 0 -1", "*2\r\n$1\r\nb\r\n$1\r\nc");
    ck_assert_uint_eq (s_leases (), 0);
}

TEST (a_slow_client_keeps_its_element_while_it_makes_progress)
{
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_rig.in_transit = 8;
    s_send (1, "BLPOP q 0");
    for (; s_rig.in_transit; s_rig.in_transit--) {
        s_pass (S_LEASE / 2);
        ck_assert_uint_eq (s_leases (), 1);
    }
    s_pass (2 * S_LEASE);
    redis_rig_words (&s_rig, "LLEN q", ":0");
    ck_assert (s_rig.talks[1] && s_leases () == 0);
}

//  The client quits, the client shuts down its output, or the member stops.
TEST_LOOP (a_connection_that_is_ending_waits_until_its_reply_has_arrived, 0, 3)
{
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_rig.in_transit = 100;
    s_send (1, _i == 0 ? "BLPOP q 0\r\nQUIT" : "BLPOP q 0");
    if (_i == 1)
        redis_connection_finish (s_rig.talks[1]);
    else if (_i == 2)
        gateway_stop (s_rig.gateway);
    s_pass (200);
    ck_assert (s_rig.talks[1] && s_leases () == 1 && !gateway_is_idle (s_rig.gateway));
    s_rig.in_transit = 0;
    s_pass (40);
    ck_assert ((_i == 2 || !s_rig.talks[1]) && s_leases () == 0 && gateway_is_idle (s_rig.gateway));
    redis_rig_words (&s_rig, "LLEN q", ":0");
}

TEST (an_element_for_a_client_that_has_gone_is_put_back)
{
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_rig.hold = OP_TAKE;
    s_send (1, "BLPOP q 0");
    redis_connection_destroy (&s_rig.talks[1]);
    s_rig.hold = 0;
    s_pass (1000);
    redis_rig_words (&s_rig, "LRANGE q 0 -1", "*1\r\n$1\r\na");
    ck_assert_uint_eq (s_leases (), 0);
}

TEST (a_client_that_has_gone_does_not_delay_the_next)
{
    s_send (1, "BLPOP q 0");
    s_send (2, "BLPOP q 0");
    redis_connection_finish (s_rig.talks[1]);
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_expect (2, S_POPPED ("a"));
}

TEST (moves_and_sorted_sets_block)
{
    s_send (1, "BLMOVE from q LEFT RIGHT 0");
    s_send (2, "BRPOPLPUSH q done 0");
    s_send (3, "BZPOPMAX z 0");
    redis_rig_words (&s_rig, "RPUSH from a", ":1");
    s_expect (1, "$1\r\na\r\n");
    s_expect (2, "$1\r\na\r\n");
    redis_rig_words (&s_rig, "LRANGE done 0 -1", "*1\r\n$1\r\na");
    redis_rig_words (&s_rig, "ZADD z 1 a 2.5 b", ":2");
    s_expect (3, "*3\r\n$1\r\nz\r\n$1\r\nb\r\n$3\r\n2.5\r\n");
}

TEST (all_readers_of_a_stream_get_its_next_entry)
{
    static const char *const entry =
        "*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n2-0\r\n*2\r\n$1\r\nf\r\n$1\r\nw\r\n";
    redis_rig_words (&s_rig, "XADD s 1 f v", "$3\r\n1-0");
    s_send (1, "XREAD BLOCK 0 STREAMS s $");
    s_send (2, "XREAD BLOCK 9000 STREAMS other s 0 1");
    s_pass (5000);
    redis_rig_words (&s_rig, "XDEL s 1", ":1");
    s_expect (1, "");
    redis_rig_words (&s_rig, "XADD s 2 f w", "$3\r\n2-0");
    s_expect (1, entry);
    s_expect (2, entry);
}

TEST_LOOP (a_group_reader_notices_the_removal_of_its_stream_immediately, 0, 5)
{
    static const char *const removals[] = { "DEL s", "RENAME s {s}new", "EXPIRE s 0", "FLUSHDB",
                                            "PEXPIRE s 50" };
    redis_rig_words (&s_rig, "XGROUP CREATE s g $ MKSTREAM", "+OK");
    s_send (1, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >");
    s_expect (1, "");
    s_send (0, removals[_i]);
    if (_i == 4) // The key expires long before its WAIT would
        s_pass (500);
    s_expect (1, "-UNBLOCKED the stream key no longer exists\r\n");
}

TEST (errors_and_transactions_do_not_block)
{
    static const redis_line_t lines[] = {
        { "SET s 1", "+OK" },
        { "BLPOP q s 0", "-WRONGTYPE Operation against a key holding the wrong kind of value" },
        { "BLPOP q -1", "-ERR timeout is negative" },
        { "BLPOP q soon", "-ERR timeout is not a float or out of range" },
        { "MULTI", "+OK" },
        { "BLPOP q 0", "+QUEUED" },
        { "RPUSH q a", "+QUEUED" },
        { "BLPOP other q 0", "+QUEUED" },
        { "EXEC", "*3\r\n*-1\r\n:1\r\n*2\r\n$1\r\nq\r\n$1\r\na" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (a_wait_can_be_interrupted)
{
    s_send (1, "BLPOP q 0");
    s_send (2, "BLPOP q 0");
    s_send (3, "BLPOP q 0");
    redis_rig_words (&s_rig, "CLIENT UNBLOCK 2", ":1");
    redis_rig_words (&s_rig, "CLIENT UNBLOCK 2", ":0");
    redis_rig_words (&s_rig, "CLIENT UNBLOCK 3 ERROR", ":1");
    s_expect (1, "*-1\r\n");
    s_expect (2, "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
    gateway_stop (s_rig.gateway);
    s_pass (1);
    ck_assert_ptr_null (s_rig.talks[3]);
}

TEST_LOOP (a_removal_waits_for_the_blocked_client_and_keeps_its_place_in_the_pipeline, 0, 2)
{
    redis_rig_close (&s_rig);
    s_open (_i ? S_LEASE : 0);
    s_send (1, "BLPOP q 0");
    s_send (2, "RPUSH q a b\r\nDEL q\r\nRPUSH q c\r\nLLEN q");
    s_pass (20);
    s_expect (1, S_POPPED ("a"));
    s_expect (2, ":2\r\n:1\r\n:1\r\n:1\r\n");
}

TEST_LOOP (replacing_a_destination_waits_for_its_blocked_clients, 0, 2)
{
    static const char *const commands[] = { "RENAME {q}s q", "COPY {q}s q REPLACE" };
    char line[64];
    snprintf (line, sizeof line, "RPUSH q a b c\r\n%s\r\nGET q", commands[_i]);
    redis_rig_words (&s_rig, "SET {q}s v", "+OK");
    s_send (1, "BLPOP q 0");
    s_send (2, "BLMOVE q {q}moved LEFT LEFT 0");
    s_send (0, line);
    s_pass (100);
    s_expect (1, S_POPPED ("a"));
    s_expect (2, "$1\r\nb\r\n");
    s_expect (0, _i ? ":3\r\n:1\r\n$1\r\nv\r\n" : ":3\r\n+OK\r\n$1\r\nv\r\n");
}

TEST (a_ticket_keeps_its_place_while_its_wait_is_renewed)
{
    s_send (1, "BLPOP q 0");
    s_pass (WIRE_GATEWAY_WAIT_MAX - 1000);
    s_send (2, "BLPOP q 0");
    s_rig.hold = OP_WAIT;
    s_pass (1100);
    s_send (3, "RPUSH q a\r\nDEL q");
    s_pass (100);
    s_rig.hold = 0;
    s_pass (100);
    s_expect (1, S_POPPED ("a"));
    s_expect (2, "");
    s_expect (3, ":1\r\n:0\r\n");
}

TEST (a_pop_that_never_arrives_delays_others_only_briefly)
{
    s_send (1, "BLPOP q 0");
    s_rig.hold = OP_TAKE;
    redis_rig_words (&s_rig, "RPUSH q a", ":1");
    s_pass (440);
    s_send (2, "DEL q");
    s_pass (40);
    s_expect (2, "");
    s_pass (40);
    s_expect (2, ":1\r\n");
}

TEST_LOOP (a_batch_that_does_not_arrive_returns_in_order, 0, 3)
{
    static const char *const pops[] = { "BLMPOP 0 1 q LEFT COUNT 2", "BLMPOP 0 1 q RIGHT COUNT 9",
                                        "BZMPOP 0 1 z MAX COUNT 2" };
    redis_rig_words (&s_rig, "RPUSH q a b c", ":3");
    redis_rig_words (&s_rig, "ZADD z 1.5 a inf b", ":2");
    s_rig.in_transit = 1;
    s_send (1, pops[_i]);
    ck_assert_uint_eq (s_leases (), 1);
    redis_connection_destroy (&s_rig.talks[1]);
    s_pass (1);
    redis_rig_words (&s_rig, "LRANGE q 0 -1", "*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc");
    redis_rig_words (&s_rig, "ZMSCORE z a b", "*2\r\n$3\r\n1.5\r\n$3\r\ninf");
    ck_assert_uint_eq (s_leases (), 0);
}
