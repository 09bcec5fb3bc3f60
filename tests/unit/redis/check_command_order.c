//  check_command_order: which commands of a pipeline are in flight together.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/connection/gateway_impl.h"
#include "redis/connection/command_order.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/upstream.h"
#include "redis/scripting/script_runner.h"
#include "protocol/refusal.h"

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
static const char *s_late_key; // Requests for it get TIMEOUT; may be NULL
static const char *s_lost_key; // Requests for it get no reply; may be NULL
static buf_t s_keys;           // The keys that were sent, with a bar after each round

//  This member is the primary of all partitions.
static void
s_set_replicas (void)
{
    view_t *view = view_copy (s_rig.gateway->context.view);
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at] = (part_t) { .primary = 1, .reps_count = 2, .reps = { 1, 2 } };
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
    config.node = 1;
    redis_rig_open (&s_rig, &config);
    redis_rig_warm (&s_rig, 0);
    redis_rig_set_view (&s_rig, 1, 3);
    s_set_replicas ();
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

static const struct {
    order_scope_t scope;
    const char *commands, *rounds;
} s_pipelines[] = {
    { ORDER_TOTAL, "SET a 1;SET {a}x 1;GET b;PUBLISH p 1;PUBLISH r 1;SET a 2;", "a{a}x|b|pr|a|" },
    { ORDER_PER_KEY, "SET a 1;LPUSH q a;GET b;DEL x y;", "aqbxy|" },
    { ORDER_PER_KEY, "SET a 1;PUBLISH p a;SET b 1;PUBLISH r b;", "a|pb|r|" },
    { ORDER_PER_KEY, "SET a 1;DEL b;SELECT 1;SET c 1;", "ab|c|" },
    { ORDER_PER_SLOT, "SET a 1;MSET b 1 {b}x 1;DEL c {c}x;GET d;", "abcd|" },
};

static void
s_set_scope (order_scope_t scope)
{
    s_rig.gateway->context.config.orders_per_key = scope == ORDER_PER_KEY;
    s_rig.talks[0]->clustered = scope == ORDER_PER_SLOT;
}

//  These are inline commands, which are never merged.
TEST_LOOP (commands_wait_as_their_scope_requires, 0, sizeof s_pipelines / sizeof s_pipelines[0])
{
    s_set_scope (s_pipelines[_i].scope);
    s_type (s_pipelines[_i].commands);
    s_expect_rounds (s_pipelines[_i].rounds);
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

//  MSET still waits for its other key when the last command arrives.
TEST (a_timeout_of_one_key_cancels_before_its_command_has_ended)
{
    s_set_scope (ORDER_PER_KEY);
    s_late_key = "a";
    s_lost_key = "b";
    s_type ("MSET a 1 b 1;PUBLISH p 1;APPEND d 1;");
    s_expect_rounds ("ab|");
}

//  The second connection's command shares a batch with a cancelled one, and must still be sent.
TEST (a_timeout_cancels_what_waits_for_room_in_the_window)
{
    gateway_config_t config = redis_rig_config ();
    config.window_records = 2;
    config.orders_per_key = true;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    redis_rig_set_view (&s_rig, 1, 3);
    s_set_replicas ();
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
    { "SET a 1;LPUSH q a;SET b 1;XACK s g 1;PUBLISH p a;", "a|", 5 },
    { "SET a 1;LPUSH q a;LLEN q;DEL l;HDEL h f;", "a|qlh|", 2 },
    { "SET a 1;SELECT 0;SADD s a;GET b;SET c 1;SPUBLISH p a;DEL l;", "a|b|l|", 4 },
    { "SET a 1;RENAME a b;LMOVE q r LEFT LEFT;SMOVE s t a;SUNIONSTORE s t;", "a|", 5 },
    { "SET a 1;MULTI;GET b;SET c 1;EXEC;GET d;", "a|d|", 2 },
    { "SET a 1;MULTI;GET b;DEL b;EXEC;", "a|b|", 1 },
    { "SET a 1;EVAL \"redis.call('LPUSH', KEYS[1], 1)\" 1 q;EVALSHA 0 0;", "a|", 3 },
    { "SET a 1;EVAL \"local run = redis.call run('SET', KEYS[1], 1)\" 1 b;", "a|", 2 },
    { "SET a 1;EVAL \"redis.call('GET' .. 'SET', KEYS[1], 1)\" 1 b;", "a|", 2 },
};

TEST_LOOP (a_refusal_cancels_what_may_add_data, 0,
           3 * sizeof s_refused_pipelines / sizeof s_refused_pipelines[0])
{
    s_refusal = (unsigned) _i % 3;
    s_type (s_refused_pipelines[_i / 3].commands);
    s_round (ZGRID_UNAVAILABLE);
    s_expect_rounds (s_refused_pipelines[_i / 3].rounds);
    ck_assert_uint_eq (s_count_replies (s_refusals[_i % 3].reply), s_refused_pipelines[_i / 3].errors);
}

TEST (a_refusal_does_not_cancel_the_release_of_a_lock)
{
    s_type ("SET a 1;EVAL \"if redis.call('get', KEYS[1]) then redis.pcall ('DEL', KEYS[1]) end\" 1 l;");
    s_round (ZGRID_UNAVAILABLE);
    s_lost_key = "l";
    s_expect_rounds ("a|l");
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

TEST (a_refusal_cancels_the_later_waves_of_a_standalone_node)
{
    gateway_set_view (s_rig.gateway, &(view_t *) { NULL });
    s_rig.gateway->context.config.routers = s_rig.gateway->context.config.actors = 16;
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

TEST_LOOP (waiting_commands_outlive_the_end_of_input_but_not_their_connection, 0, 2)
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

TEST (a_command_on_several_keys_is_one_request)
{
    uint64_t before = gateway_stats (s_rig.gateway)->asked;
    redis_rig_words (&s_rig, "MSET a 1 {a}b 2", "+OK");
    redis_rig_words (&s_rig, "LPUSH {a}l x", ":1");
    redis_rig_words (&s_rig, "MGET {a}b {a}l {a}c a", "*4\r\n$1\r\n2\r\n$-1\r\n$-1\r\n$1\r\n1");
    redis_rig_words (&s_rig, "DEL a a {a}l {a}c", ":2");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->asked - before, 4);
}
