//  check_command_order: which commands of a pipeline are in flight together.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/connection/gateway_impl.h"
#include "redis/connection/command_order.h"
#include "redis/connection/upstream.h"
#include "redis/scripting/script_runner.h"
#include "protocol/refusal.h"
#include "protocol/slot.h"

static const struct {
    refusal_t reason;
    const char *text, *reply;
} s_refusals[] = {
    { REFUSAL_NONE, nullptr, "-" REDIS_CLUSTERDOWN "\r\n" },
    { REFUSAL_MIN_SYNC, "below min_sync", "-NOREPLICAS Writes are rejected: below min_sync\r\n" },
    { REFUSAL_DISK, "the disk is full", "-MISCONF Writes are rejected: the disk is full\r\n" },
};

static redis_rig_t s_rig;
static unsigned s_refusal;     // The number in s_refusals of the error that the replies have
static const char *s_busy_key; // Requests for it get BUSY; may be NULL
static const char *s_late_key; // Requests for it get TIMEOUT; may be NULL
static const char *s_lost_key; // Requests for it get no reply; may be NULL
static buf_t s_keys;           // The keys that were sent, with a bar after each round

//  Each partition has two replicas, except that of the key "a".
static void
s_set_replicas (uint8_t replicas_of_a, uint8_t min_sync)
{
    view_t *view = view_copy (s_rig.gateway->context.view);
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at] = (part_t) { .reps_count = 2, .reps = { 1, 2 } };
    view->parts[slot_partition (slot_of_key (bytes_str ("a")), view->partitions)].reps_count = replicas_of_a;
    if (min_sync > 1)
        ck_assert (view_set_map (view, &(map_settings_t) { .name = "default", .min_sync = min_sync }));
    gateway_set_view (s_rig.gateway, &view);
}

//  Scripts are only sent to their primaries here, so the interpreter never runs one.
static void *
s_create (uint64_t memory)
{
    return memory ? &s_rig : NULL;
}

static void
s_destroy (void **machine_p)
{
    *machine_p = NULL;
}

static bool
s_compile (void *machine, bytes_t text, const char *id, buf_t *why)
{
    return machine && text.size && id && why;
}

static void
s_set_up (void)
{
    static const interpreter_port_t interpreter = { s_create, s_destroy, s_compile, NULL, NULL };
    gateway_config_t config = redis_rig_config ();
    config.interpreter = &interpreter;
    config.script_bytes = 1U << 20;
    redis_rig_open (&s_rig, &config);
    redis_rig_warm (&s_rig, 0);
    redis_rig_set_view (&s_rig, 1, 3);
    s_set_replicas (2, 1);
    redis_rig_pass (&s_rig, 1);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
    buf_clear (&s_keys);
    s_late_key = s_lost_key = NULL;
    s_refusal = 0;
}

//  Commands end with a semicolon.
static void
s_type_at (int connection, const char *text)
{
    size_t room, size = strlen (text);
    uint8_t *input = redis_connection_room (s_rig.talks[connection], &room);
    for (size_t at = 0; at < size; at++)
        input[at] = text[at] == ';' ? '\n' : (uint8_t) text[at];
    redis_connection_read (s_rig.talks[connection], size);
}

static void
s_type (const char *text)
{
    s_type_at (0, text);
}

//  Answers all requests in flight. Returns false if there are none.
static bool
s_round (unsigned status)
{
    buf_t replies = BUF_INIT;
    gateway_body_t body;
    mp_reader_t reader;
    request_t request;
    wire_begin (&replies);
    gateway_settle (s_rig.gateway);
    while (gateway_body (s_rig.gateway, &body) && wire_open (body.body, &reader))
        while (wire_next_request (&reader, &request) == WIRE_RECORD) {
            buf_add (&s_keys, request.key.data, request.key.size);
            if (s_lost_key && bytes_is (request.key, s_lost_key))
                continue;
            if (status != ZGRID_OK && s_refusal)
                refusal_reply (&replies, request.id, status, s_refusals[s_refusal].reason,
                               s_refusals[s_refusal].text);
            else if (s_busy_key && bytes_is (request.key, s_busy_key))
                wire_reply_error (&replies, request.id, ZGRID_BUSY, "the queue is full");
            else if (s_late_key && bytes_is (request.key, s_late_key))
                wire_reply_error (&replies, request.id, ZGRID_TIMEOUT, "timed out");
            else
                wire_reply (&replies, request.id, status, value_int (1), 1, NULL);
        }
    bool any = replies.size > WIRE_SIGNATURE_SIZE;
    buf_add_text (&s_keys, any ? "|" : "");
    gateway_receive (s_rig.gateway, buf_bytes (&replies));
    buf_clear (&replies);
    return any;
}

static void
s_expect_rounds (const char *keys)
{
    while (s_round (ZGRID_OK))
        continue;
    buf_add (&s_keys, "", 1);
    ck_assert_str_eq ((const char *) s_keys.data, keys);
}

TEST_CASE ("order", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

static const char *const s_pipelines[][2] = {
    { "SET a 1;GET b;SET c 1;", "abc|" },
    { "SET a 1;LPUSH q a;SET b 1;SADD s b;", "ab|qs|" },
    { "SET a 1;LPUSH q a;LLEN q;GET b;", "ab|qq|" },
    { "LPUSH q a;LTRIM q 0 9;LPUSH q b;DEL q;", "qqqq|" },
    { "SET a 1;ZADD z 1 a;DEL x;UNLINK y;", "a|z|xy|" },
    { "SET a 1;DEL w;SET b 1;DEL x;DEL y;", "ab|w|xy|" },
    { "GET a;DEL x y;SET y 1;SET b 1;", "ab|xyy|" },
    { "SET a 1;LREM q 1 a;DEL l;", "a|q|l|" },
    { "SET a 1;XACK s g 1;SET b 1;XACK s g 2;", "ab|ss|" },
    { "SET l 1 PX 9 nx;SETNX m 1;GET a;SET b 1;DEL l;", "lm|ab|l|" },
    { "SET a 1;PUBLISH p a;SET b 1;PUBLISH r b;", "ab|pr|" },
    { "SET a 1;DEL b;SELECT 1;SET c 1;", "a|b|c|" },
};

TEST_LOOP (commands_wait_as_their_kinds_require, 0, sizeof s_pipelines / sizeof s_pipelines[0])
{
    s_type (s_pipelines[_i][0]);
    s_expect_rounds (s_pipelines[_i][1]);
}

TEST (a_held_message_does_not_overtake_the_retry_of_an_earlier_one)
{
    s_type ("PUBLISH p 1;SET a 1;PUBLISH r 2;");
    s_busy_key = "p";
    s_round (ZGRID_OK);
    s_busy_key = NULL;
    ck_assert (!s_round (ZGRID_OK));
    s_rig.moment.now += UPSTREAM_AGAIN_MS;
    gateway_clock (s_rig.gateway, s_rig.moment);
    gateway_turn (s_rig.gateway);
    s_expect_rounds ("pa|p|r|");
}

TEST (a_strict_order_overlaps_only_within_a_partition)
{
    s_rig.gateway->context.config.strict_order = true;
    s_type ("SET a 1;SET {a}x 1;GET b;PUBLISH p 1;SET a 2;");
    s_expect_rounds ("a{a}x|b|p|a|");
}

TEST (a_bulk_load_takes_few_rounds)
{
    char text[100];
    unsigned rounds = 0;
    for (int at = 0; at < 1000; at++) {
        snprintf (text, sizeof text, "HSET h%d f 1;SADD s%d x;ZADD z 1 %d;", at, at, at);
        s_type (text);
    }
    while (s_round (ZGRID_OK))
        rounds++;
    ck_assert_uint_le (rounds, 10);
}

TEST_LOOP (a_timeout_cancels_what_has_waited_but_not_what_is_sent_later, 0, 2)
{
    s_type ("SET a 1;LPUSH q a;MULTI;SET b 1;EXEC;DEL l;");
    s_round (_i ? ZGRID_MAYBE : ZGRID_TIMEOUT);
    s_type ("SET c 1;");
    s_expect_rounds ("a|c|");
    redis_rig_turn (&s_rig);
    buf_add (&s_rig.said[0], "", 1);
    ck_assert_str_eq (strchr ((const char *) s_rig.said[0].data, '\n'),
                      "\n-" ORDER_CANCELLED "\r\n+OK\r\n+QUEUED\r\n-" ORDER_CANCELLED "\r\n-" ORDER_CANCELLED
                      "\r\n+OK\r\n");
}

//  MSET still waits for its other key when SETNX releases the last command.
TEST (a_timeout_of_one_key_cancels_before_its_command_has_ended)
{
    s_late_key = "a";
    s_lost_key = "b";
    s_type ("MSET a 1 b 1;SETNX c 1;APPEND d 1;");
    s_expect_rounds ("abc|");
}

//  The second connection's command shares a batch with a cancelled one, and must still be sent.
TEST (a_timeout_cancels_what_waits_for_room_in_the_window)
{
    gateway_config_t config = redis_rig_config ();
    config.window_records = 2;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    redis_rig_set_view (&s_rig, 1, 3);
    s_set_replicas (2, 1);
    s_type ("SET a 1;SET b 1;SET a 2;");
    s_type_at (1, "SET z 1;");
    s_round (ZGRID_TIMEOUT);
    s_expect_rounds ("ab|z|");
    ck_assert_uint_eq (upstream_count (s_rig.gateway->parts.upstream), 0);
    ck_assert_uint_eq (upstream_bytes (s_rig.gateway->parts.upstream), 0);
}

TEST_LOOP (a_standalone_node_sends_waves_until_one_times_out, 0, 2)
{
    gateway_set_view (s_rig.gateway, &(view_t *) { NULL });
    s_rig.gateway->context.config.routers = s_rig.gateway->context.config.actors = 16;
    s_type ("SET a 1;SET a 2;SET b 1;SET a 3;");
    s_round (_i ? ZGRID_TIMEOUT : ZGRID_OK);
    s_expect_rounds (_i ? "aa|" : "aa|b|a|");
    redis_rig_turn (&s_rig);
    ck_assert (gateway_is_idle (s_rig.gateway));
}

static void
s_become_standalone (map_policy_t policy)
{
    view_t *view = view_copy (s_rig.gateway->context.view);
    view->members_count = 1;
    ck_assert (view_set_map (view, &(map_settings_t) { .name = "cache", .min_sync = 1, .policy = policy }));
    gateway_set_view (s_rig.gateway, &view);
    redis_rig_pass (&s_rig, 1000); // Commands run alone until it has looked for abandoned transactions
}

//  A write that runs alone can be sent back if it has to wait for evictions. The others cannot.
TEST_LOOP (a_standalone_cache_pipelines_a_limited_amount_of_large_writes, 0, 2)
{
    char text[ORDER_LARGE_WRITE + 16];
    s_become_standalone (_i ? MAP_POLICY_LRU : MAP_POLICY_NONE);
    s_rig.gateway->context.config.window_bytes = 65536;
    s_type ("SET a 1;");
    for (int count = 0; count < 200; count++) {
        snprintf (text, sizeof text, "SET b %0*d;", ORDER_LARGE_WRITE, count);
        s_type (text);
    }
    ck_assert_int_eq (upstream_bytes (s_rig.gateway->parts.upstream) <= 4 * 65536 + 100, _i);
    while (s_round (ZGRID_OK))
        continue;
    ck_assert_uint_gt (s_keys.size, 200);
    ck_assert_uint_lt (s_keys.size, 220);
}

static const char *const s_offset_writes[][2] = {
    { "SETRANGE a 9000 x;SETBIT b 90000 1;SET c 1;", "abc|" },
    { "SET a 1;SETRANGE b 900000 x;SETRANGE c 900000 x;SET d 1;", "a|b|c|d|" },
    { "SETBIT a 8000000 1;SETBIT a 7000000 1;SETBIT a 8000008 1;SETBIT a 9000000 1;SET b 1;", "a|aa|a|b|" },
    { "SET a 1;BITFIELD b GET u8 9000000 SET u8 0 1;BITFIELD c INCRBY u8 #900000 1;SET d 1;", "ab|c|d|" },
};

TEST_LOOP (a_write_that_may_lengthen_a_cached_string_by_much_runs_alone, 0, 4)
{
    redis_rig_set_view (&s_rig, 2, 3);
    s_become_standalone (MAP_POLICY_LRU);
    s_type (s_offset_writes[_i][0]);
    s_expect_rounds (s_offset_writes[_i][1]);
}

//  Returns how often the client has received this text.
static unsigned
s_count_replies (const char *text)
{
    unsigned count = 0;
    redis_rig_turn (&s_rig);
    buf_add (&s_rig.said[0], "", 1);
    for (const char *at = (const char *) s_rig.said[0].data; (at = strstr (at, text)); at++)
        count++;
    return count;
}

//  The first round is refused.
static const struct {
    const char *commands, *rounds;
    unsigned errors;
} s_refused_pipelines[] = {
    { "SET a 1;LPUSH q a;ZADD z 1 a;XACK s g 1;PUBLISH p a;", "a|", 5 },
    { "SET a 1;LPUSH q a;LLEN q;DEL l;HDEL h f;", "a|q|l|h|", 2 },
    { "SET a 1;SELECT 0;SADD s a;GET b;SET c 1;SPUBLISH p a;DEL l;", "a|bc|l|", 3 },
    { "SET a 1;RENAME a b;LMOVE q r LEFT LEFT;SMOVE s t a;SUNIONSTORE s t;", "a|", 5 },
    { "SET a 1;MULTI;GET b;SET c 1;EXEC;GET d;", "a|d|", 2 },
    { "SET a 1;MULTI;GET b;DEL b;EXEC;", "a|b|", 1 },
    { "SET a 1;EVAL \"redis.call('LPUSH', KEYS[1], 1)\" 1 q;EVALSHA 0 0;", "a|", 3 },
    { "LPUSH q a;SELECT 0;LPUSH r a;", "q|r|", 1 },
    { "LPUSH q a;PUBLISH p a;LPUSH r a;", "q|", 3 },
};

TEST_LOOP (a_refusal_cancels_what_would_announce_its_data, 0,
           3 * sizeof s_refused_pipelines / sizeof s_refused_pipelines[0])
{
    s_refusal = (unsigned) _i % 3;
    s_type (s_refused_pipelines[_i / 3].commands);
    s_round (ZGRID_UNAVAILABLE);
    s_expect_rounds (s_refused_pipelines[_i / 3].rounds);
    ck_assert_uint_eq (s_count_replies (s_refusals[_i % 3].reply), s_refused_pipelines[_i / 3].errors);
}

#define S_STORE "EVAL \"redis.call('SET', KEYS[1], 1)\" 1 a;"
#define S_PUSH "EVAL \"redis.call('LPUSH', KEYS[1], 1)\" 1 b;"

static const char *const s_overlapping[] = { "ZADD a 1 a;LPUSH b a;", S_STORE S_PUSH };

//  Lets the gateway know that writes to "a" get the error of that number in s_refusals.
static void
s_foretell (unsigned refusal)
{
    s_refusal = refusal;
    if (refusal < 2) {
        s_set_replicas ((uint8_t) refusal, (uint8_t) (refusal + 1));
        return;
    }
    s_type ("SET a 1;");
    s_round (ZGRID_UNAVAILABLE);
    redis_rig_turn (&s_rig);
    buf_reset (&s_rig.said[0]);
    buf_reset (&s_keys);
}

//  Returns how many of these commands are in flight together at first, and refuses those.
static size_t
s_refuse_first_round (const char *text)
{
    s_type (text);
    s_round (ZGRID_UNAVAILABLE);
    return s_keys.size - strlen ("|");
}

TEST_LOOP (nothing_is_announced_during_a_write_that_will_be_refused, 0, 3 * 2)
{
    s_foretell (_i % 3);
    ck_assert_uint_eq (s_refuse_first_round (s_overlapping[_i / 3]), 1);
    ck_assert (!s_round (ZGRID_OK));
    ck_assert_uint_eq (s_count_replies (s_refusals[_i % 3].reply), 2);
}

TEST_LOOP (pushes_and_scripts_overlap_again_after_the_fault, 0, 3 * 2)
{
    s_foretell (_i % 3);
    s_set_replicas (2, 2);
    redis_rig_pass (&s_rig, 10000);
    ck_assert_uint_eq (s_refuse_first_round (s_overlapping[_i / 3]), 2);
}

TEST (pushes_to_healthy_partitions_keep_overlapping)
{
    s_foretell (1);
    ck_assert_uint_eq (s_refuse_first_round ("LPUSH b a;LPUSH c a;"), 2);
}

TEST (a_refusal_does_not_cancel_what_is_sent_later)
{
    s_type ("SET a 1;LPUSH q a;");
    s_round (ZGRID_UNAVAILABLE);
    s_type ("LPUSH r a;");
    s_expect_rounds ("a|r|");
}

TEST (a_refusal_does_not_cancel_commands_on_an_ap_map)
{
    view_t *view = (view_t *) (uintptr_t) s_rig.gateway->context.view;
    map_settings_t settings = { .name = "default:1", .mode = MAP_AP };
    view->maps = &settings;
    view->maps_count = 1;
    s_type ("SET a 1;SELECT 1;COPY b {b}c REPLACE;");
    s_round (ZGRID_UNAVAILABLE);
    s_expect_rounds ("a|b|");
    view->maps = NULL;
    view->maps_count = 0;
}

TEST_LOOP (a_refusal_cancels_pushes_under_a_total_order, 0, 2)
{
    if (_i) {
        gateway_set_view (s_rig.gateway, &(view_t *) { NULL });
        s_rig.gateway->context.config.routers = s_rig.gateway->context.config.actors = 16;
    } else
        s_rig.gateway->context.config.strict_order = true;
    s_refusal = 2;
    s_type ("SADD a 1;LPUSH b a;DEL a;");
    s_round (ZGRID_UNAVAILABLE);
    s_expect_rounds ("a|a|");
    ck_assert_uint_eq (s_count_replies (s_refusals[2].reply), 2);
}

TEST (another_error_cancels_nothing)
{
    s_type ("INCR a;LPUSH q a;");
    s_round (ZGRID_WRONGTYPE);
    s_expect_rounds ("a|q|");
}

TEST_LOOP (held_commands_outlive_the_end_of_input_but_not_their_connection, 0, 2)
{
    s_type ("SET a 1;LPUSH q a;");
    if (_i)
        redis_connection_destroy (&s_rig.talks[0]);
    else
        redis_connection_finish (s_rig.talks[0]);
    s_expect_rounds (_i ? "a|" : "a|q|");
}

TEST (a_local_read_does_not_overtake_one_that_was_sent)
{
    gateway_set_view (s_rig.gateway, &(view_t *) { NULL });
    s_rig.local = true;
    s_type ("GET a;LLEN q;GET b;");
    s_expect_rounds ("qb|");
}

TEST (a_strict_order_sends_several_keys_as_one_request)
{
    s_rig.gateway->context.config.strict_order = true;
    uint64_t before = gateway_stats (s_rig.gateway)->asked;
    redis_rig_words (&s_rig, "MSET a 1 {a}b 2", "+OK");
    redis_rig_words (&s_rig, "LPUSH {a}l x", ":1");
    redis_rig_words (&s_rig, "MGET {a}b {a}l {a}c a", "*4\r\n$1\r\n2\r\n$-1\r\n$-1\r\n$1\r\n1");
    redis_rig_words (&s_rig, "DEL a a {a}l {a}c", ":2");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->asked - before, 4);
}
