//  check_gateway_group: three gateways of one node behave as one server. Their connections have the ids 1 to
//  4, 5 to 8, and 9 to 12.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "router/transactions/resolver.h"
#include "lib/redis_rig.h"
#include "lib/test.h"
#include "storage/feeds/key_event.h"
#include "protocol/message.h"
#include "redis/protocol/script_text.h"

#define GATEWAYS 3
#define UNLOCK "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end"
#define INVALIDATED(key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n" key "\r\n"

static redis_rig_t s_rigs[GATEWAYS];
static gateway_group_t s_group;
static uint64_t s_events;

static void
s_set_up (void)
{
    gateway_config_t config = redis_rig_config ();
    config.node = 1;
    config.names_max = 10;
    config.memory_max = 1U << 20;
    redis_rig_open_group (s_rigs, GATEWAYS, &s_group, &config);
    for (unsigned at = 0; at < GATEWAYS; at++)
        s_rigs[at].obeys = true;
    s_events = 0;
}

static void
s_tear_down (void)
{
    for (unsigned at = GATEWAYS; at-- > 0;)
        redis_rig_close (&s_rigs[at]);
    gateway_group_clear (&s_group);
}

//  Sends on the first connection of a gateway, and returns all its output since the last call.
static const char *
s_send (unsigned gateway, const char *lines)
{
    buf_t *said = &s_rigs[gateway].said[0];
    redis_rig_send (&s_rigs[gateway], 0, bytes_str (lines));
    buf_add (said, "", 1);
    buf_reset (said);
    return (const char *) said->data;
}

static void
s_contains (const char *text, const char *part)
{
    ck_assert_msg (strstr (text, part), "no %s in %.2000s", part, text);
}

//  Delivers the event of a change to gateway 0.
static void
s_change (const char *key)
{
    static const key_event_source_t source = { "one", 1, 1700000000000 };
    static const char channel[] = KEY_EVENT_TRACKING_CHANNEL "default";
    uint8_t topic[TOPIC_SIZE_MAX];
    buf_t json = BUF_INIT, body = BUF_INIT;
    change_feed_change_t change = {
        .kind = CHANGE_FEED_PUT, .number = ++s_events, .map = bytes_str ("default"), .key = bytes_str (key)
    };
    key_event_encode (&change, &source, &json);
    message_t message = {
        .publisher = 1, .channel = bytes_str (channel), .number = s_events, .message = buf_bytes (&json)
    };
    message_add (&body, &message);
    size_t size = topic_write (TOPIC_CHANNEL, message.channel, topic);
    gateway_message (s_rigs[0].gateway, bytes_of (topic, size), buf_bytes (&body));
    buf_clear (&json);
    buf_clear (&body);
}

//  Connection 1 tracks keys, and connection 5 receives its invalidations.
static void
s_redirect (const char *command)
{
    s_send (0, "HELLO 3\r\n");
    s_send (1, "HELLO 3\r\n");
    ck_assert_str_eq (s_send (0, command), "+OK\r\n");
    redis_rig_pass (&s_rigs[0], 5000);
}

TEST_CASE ("group", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (clients_are_listed_in_the_order_of_their_ids)
{
    redis_connection_t *late = redis_connection_new (s_rigs[0].gateway, "late:1", "here:1", NULL);
    ck_assert_str_eq (s_send (2, "CLIENT ID\r\n"), ":9\r\n");
    const char *list = s_send (1, "CLIENT LIST\r\n");
    for (unsigned id = 1; id <= 13; id++) {
        char start[16];
        (void) snprintf (start, sizeof start, "\nid=%u ", id);
        ck_assert_ptr_nonnull (list = strstr (list, start));
    }
    list = s_send (1, "CLIENT LIST ID 10 99 2\r\n");
    s_contains (list, "\r\nid=10 ");
    s_contains (strstr (list, "id=10 "), "\nid=2 ");
    redis_connection_destroy (&late);
}

TEST (clients_of_other_gateways_are_killed)
{
    ck_assert_str_eq (s_send (0, "CLIENT KILL ID 10\r\n"), ":1\r\n");
    redis_rig_turn (&s_rigs[2]);
    ck_assert_ptr_null (s_rigs[2].talks[1]);
    ck_assert_str_eq (s_send (0, "CLIENT KILL TYPE normal\r\n"), ":10\r\n");
}

TEST (a_pause_applies_to_all_gateways)
{
    s_send (0, "CLIENT PAUSE 10000 WRITE\r\n");
    ck_assert_str_eq (s_send (1, "SET a 1\r\n"), "");
    s_contains (s_send (2, "INFO clients\r\n"), "blocked_clients:1\r");
    s_send (2, "CLIENT UNPAUSE\r\n");
    ck_assert_str_eq (s_send (1, ""), "+OK\r\n");
}

TEST (a_script_is_copied_once_and_flushed_everywhere)
{
    char id[SCRIPT_ID_SIZE + 1], run[100], exists[100];
    script_id (bytes_str (UNLOCK), id);
    (void) snprintf (run, sizeof run, "EVALSHA %s 1 lock token\r\n", id);
    (void) snprintf (exists, sizeof exists, "SCRIPT EXISTS %s\r\n", id);
    ck_assert_str_eq (s_send (0, "EVAL \"" UNLOCK "\" 1 lock token\r\n"), ":0\r\n");
    ck_assert_str_eq (s_send (1, run), ":0\r\n");
    ck_assert_str_eq (s_send (1, run), ":0\r\n");
    ck_assert_uint_eq (s_rigs[0].visits + s_rigs[1].visits, 1);
    ck_assert_str_eq (s_send (2, exists), "*1\r\n:1\r\n");
    s_contains (s_send (2, "INFO memory\r\n"), "number_of_cached_scripts:1\r");
    s_send (2, "SCRIPT FLUSH\r\n");
    s_contains (s_send (1, run), "-NOSCRIPT");
    ck_assert_str_eq (s_send (0, exists), "*1\r\n:0\r\n");
}

TEST (settings_are_shared)
{
    ck_assert_str_eq (s_send (0, "CONFIG SET hz 77\r\n"), "+OK\r\n");
    s_contains (s_send (1, "CONFIG GET hz\r\n"), "\r\n77\r\n");
}

TEST (info_adds_up_and_is_reset_everywhere)
{
    s_send (0, "EXECUTE\r\nEVALSHA x 0\r\nSUBSCRIBE a\r\n");
    s_send (1, "EVALSHA x 0\r\nSUBSCRIBE a b\r\n");
    const char *info = s_send (2, "INFO everything\r\n");
    s_contains (info, "connected_clients:12\r");
    s_contains (info, "total_commands_processed:6\r");
    s_contains (info, "pubsub_channels:2\r");
    s_contains (info, "errorstat_NOSCRIPT:count=2\r\nerrorstat_ERR:count=1\r");
    s_send (2, "CONFIG RESETSTAT\r\n");
    info = s_send (2, "INFO everything\r\n");
    s_contains (info, "total_commands_processed:1\r");
    ck_assert_ptr_null (strstr (info, "errorstat_"));
}

TEST (info_knows_the_databases_of_other_gateways)
{
    s_send (0, "INFO\r\n");
    s_send (1, "SELECT 3\r\nSET a 1\r\n");
    s_contains (s_send (0, "INFO\r\n"), "db3:keys=1");
}

TEST (subscription_limits_apply_to_the_node)
{
    s_contains (s_send (0, "SUBSCRIBE 12345678\r\n"), "subscribe");
    ck_assert_str_eq (s_send (1, "SUBSCRIBE abc\r\n"), "-ERR too many subscriptions\r\n");
    s_send (0, "UNSUBSCRIBE\r\n");
    s_contains (s_send (1, "SUBSCRIBE abc\r\n"), "subscribe");
}

TEST (the_memory_limit_applies_to_the_node)
{
    static char part[1U << 20];
    s_send (0, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$9000000\r\n");
    redis_rig_send (&s_rigs[0], 0, bytes_of (part, sizeof part));
    gateway_turn (s_rigs[0].gateway);
    ck_assert (!gateway_has_room (s_rigs[1].gateway));
    ck_assert_uint_lt (gateway_turn (s_rigs[1].gateway), 1000); // No event tells it of free memory
    redis_connection_destroy (&s_rigs[0].talks[0]);
    gateway_turn (s_rigs[0].gateway);
    ck_assert (gateway_has_room (s_rigs[1].gateway));
}

TEST (invalidations_are_redirected_in_order_without_visits)
{
    s_redirect ("CLIENT TRACKING ON REDIRECT 5\r\n");
    s_send (0, "GET a\r\nGET b\r\n");
    s_change ("a");
    s_change ("c");
    s_change ("b");
    ck_assert_uint_eq (s_rigs[0].visits, 1);
    ck_assert_uint_eq (s_rigs[1].wakes, 1);
    ck_assert_str_eq (s_send (1, ""), INVALIDATED ("a") INVALIDATED ("b"));
    ck_assert_str_eq (s_send (0, "CLIENT GETREDIR\r\n"), ":5\r\n");
}

TEST (a_receiver_that_has_gone_is_reported)
{
    s_redirect ("CLIENT TRACKING ON REDIRECT 5 BCAST\r\n");
    s_change ("a");
    redis_connection_destroy (&s_rigs[1].talks[0]);
    redis_rig_turn (&s_rigs[1]);
    s_change ("a");
    s_change ("a");
    ck_assert_str_eq (s_send (0, ""), ">2\r\n$21\r\ntracking-redir-broken\r\n:5\r\n");
    s_contains (s_send (2, "CLIENT TRACKING ON REDIRECT 5\r\n"), "does not exist");
}

TEST (a_receiver_that_loses_its_permission_learns_no_keys)
{
    static const char flush[] = ">2\r\n$10\r\ninvalidate\r\n_\r\n";
    users_t *users = users_read ("users", bytes_str ("default nopass admin\napp nopass read:other"), NULL);
    for (unsigned at = 0; at < GATEWAYS; at++)
        gateway_set_users (s_rigs[at].gateway, users);
    s_redirect ("CLIENT TRACKING ON REDIRECT 5 BCAST\r\n");
    s_change ("posted"); // Still in the inbox when the receiver changes its user
    const char *output = s_send (1, "AUTH app any\r\n");
    s_contains (output, flush);
    ck_assert_ptr_null (strstr (output, "posted"));
    s_change ("later");
    ck_assert_str_eq (s_send (1, ""), "");
    for (unsigned at = 0; at < GATEWAYS; at++)
        gateway_set_users (s_rigs[at].gateway, NULL);
    users_destroy (&users);
}

TEST (a_full_inbox_flushes_the_caches)
{
    s_redirect ("CLIENT TRACKING ON REDIRECT 5 BCAST\r\n");
    s_group.inboxes[1].bytes += GATEWAY_INBOX_BYTES_MAX;
    s_change ("a");
    s_group.inboxes[1].bytes -= GATEWAY_INBOX_BYTES_MAX;
    ck_assert_uint_eq (s_rigs[1].wakes, 1);
    ck_assert_str_eq (s_send (1, ""), ">2\r\n$10\r\ninvalidate\r\n_\r\n");
    s_change ("a"); // Left for gateway_group_clear
}

//  Gateway 1 has prepared a transaction and waits for the replies, while the resolver of gateway 0 runs.
TEST (a_transaction_of_another_gateway_is_not_aborted)
{
    static const char lines[] = "MULTI\r\nSET a 1\r\nSET b 1\r\nEXEC\r\n";
    gateway_t *gateway = s_rigs[1].gateway;
    gateway_body_t body;
    buf_t replies = BUF_INIT;
    size_t room;
    memcpy (redis_connection_room (s_rigs[1].talks[0], &room), lines, sizeof lines - 1);
    redis_connection_read (s_rigs[1].talks[0], sizeof lines - 1);
    ck_assert (gateway_body (gateway, &body));
    request_batch_t batch = { .moment = s_rigs[1].moment };
    wire_begin (&replies);
    ck_assert (wire_open (body.body, &batch.reader));
    ck_assert (!storage_batch (s_rigs[1].storage, &batch, &replies, SIZE_MAX));

    redis_rig_set_view (&s_rigs[0], 1, 1);
    redis_rig_pass (&s_rigs[0], RESOLVER_RETRY_MS);
    ck_assert_uint_gt (s_rigs[0].records, 0);
    ck_assert_str_eq (s_send (0, "GET b\r\n"), ""); // Still locked

    gateway_receive (gateway, buf_bytes (&replies));
    s_contains (s_send (1, ""), "*2\r\n+OK\r\n+OK\r\n");
    buf_clear (&replies);
}

//  The first may be refused and sent again. If the lock ended in between, the second would overtake it.
TEST_LOOP (commands_on_a_key_that_another_gateway_locks_are_sent_one_by_one, 0, 2)
{
    static const char *const pairs[] = { "INCR free\r\nINCR free\r\n", "INCR a\r\nINCR a\r\n" };
    redis_rig_warm (&s_rigs[0], 0);
    redis_rig_pass (&s_rigs[0], 1);
    s_rigs[1].hold = OP_EXEC;
    s_send (1, "MULTI\r\nSET a 1\r\nSET b 1\r\nEXEC\r\n");
    uint64_t before = gateway_stats (s_rigs[0].gateway)->asked;
    s_rigs[0].hold = OP_INCR;
    s_send (0, pairs[_i]);
    ck_assert_uint_eq (gateway_stats (s_rigs[0].gateway)->asked - before, 2 - _i);
}
