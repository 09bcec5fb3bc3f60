//  check_cmd_multi: what Redis clients are told by MULTI, EXEC, DISCARD, WATCH and UNWATCH. The replies are
//  those of redis-server 7.0.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/connection/gateway_impl.h"
#include "base/mem.h"
#include "protocol/feature.h"
#include "router/transactions/resolver.h"

static redis_rig_t s_rig;

static void
s_set_up (void)
{
    redis_rig_open (&s_rig, NULL);
    s_rig.local = true;
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

//  On another connection, whatever it is told.
static void
s_other (const char *line)
{
    redis_rig_send (&s_rig, 1, bytes_str (line));
    redis_rig_send (&s_rig, 1, bytes_str ("\r\n"));
    ck_assert_uint_gt (s_rig.said[1].size, 0);
    buf_reset (&s_rig.said[1]);
}

//  Makes the node the primary of all partitions in a cluster, as a standalone one never sends CROSSSLOT.
static void
s_lead_cluster (void)
{
    redis_rig_set_view (&s_rig, 1, 3);
    view_t *view = s_rig.gateway->context.view;
    s_rig.gateway->context.config.node = 1;
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at] = (part_t) { .primary = 1, .reps_count = 1, .reps = { 1 } };
}

TEST_CASE ("transactions", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (commands_are_queued_and_executed)
{
    static const redis_line_t lines[] = {
        { "MULTI", "+OK" },
        { "SET a 1", "+QUEUED" },
        { "INCR a", "+QUEUED" },
        { "GET a", "+QUEUED" },
        { "MGET a x", "+QUEUED" },
        { "DEL a x", "+QUEUED" },
        { "EXEC", "*5\r\n+OK\r\n:2\r\n$1\r\n2\r\n*2\r\n$1\r\n2\r\n$-1\r\n:1" },
        { "MULTI", "+OK" },
        { "SET {t}a 1", "+QUEUED" },
        { "INCR {t}a", "+QUEUED" },
        { "GET {t}a", "+QUEUED" },
        { "MGET {t}a {t}x", "+QUEUED" },
        { "DEL {t}a {t}x", "+QUEUED" },
        { "EXEC", "*5\r\n+OK\r\n:2\r\n$1\r\n2\r\n*2\r\n$1\r\n2\r\n$-1\r\n:1" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (what_is_queued_is_checked)
{
    static const redis_line_t lines[] = {
        { "EXEC", "-ERR EXEC without MULTI" },
        { "DISCARD", "-ERR DISCARD without MULTI" },
        { "MULTI x", "-ERR wrong number of arguments for 'multi' command" },
        { "MULTI", "+OK" },
        { "MULTI", "-ERR MULTI calls can not be nested" },
        { "WATCH a", "-ERR WATCH inside MULTI is not allowed" },
        { "EXEC", "*0" },
        { "MULTI", "+OK" },
        { "NOSUCH", "-ERR unknown command 'NOSUCH', with args beginning with: " },
        { "SET a 1", "+QUEUED" },
        { "EXEC", "-EXECABORT Transaction discarded because of previous errors." },
        { "EXISTS a", ":0" },
        { "MULTI", "+OK" },
        { "GET", "-ERR wrong number of arguments for 'get' command" },
        { "DISCARD", "+OK" },
        { "MULTI", "+OK" },
        { "EXEC x",
          "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command" },
        { "EXEC", "-ERR EXEC without MULTI" },
        { "MULTI", "+OK" },
        { "DM.PUT map a 1", "-ERR Command not allowed inside a transaction" },
        { "EXEC", "-EXECABORT Transaction discarded because of previous errors." },
        { "MULTI", "+OK" },
        { "SET a 1", "+QUEUED" },
        { "RESET", "+RESET" },
        { "EXEC", "-ERR EXEC without MULTI" },
        { "EXISTS a", ":0" },
    };
    REDIS_PLAY (&s_rig, lines);
}

//  Errors of single commands do not stop the others.
TEST (a_command_that_fails_is_answered_in_its_place)
{
    static const redis_line_t lines[] = {
        { "MULTI", "+OK" },
        { "SET {t}s text", "+QUEUED" },
        { "INCR {t}s", "+QUEUED" },
        { "SET {t}s x NX XX", "+QUEUED" },
        { "GETEX {t}s EX 100", "+QUEUED" },
        { "GETEX {t}x EX 100", "+QUEUED" },
        { "TTL {t}s", "+QUEUED" },
        { "RENAME {t}s {t}r", "+QUEUED" },
        { "GET {t}r", "+QUEUED" },
        { "EXEC",
          "*8\r\n+OK\r\n-ERR value is not an integer or out of range\r\n-ERR syntax error\r\n$4\r\ntext\r\n"
          "$-1\r\n:100\r\n+OK\r\n$4\r\ntext" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (a_transaction_is_one_record)
{
    redis_rig_says (&s_rig, "MULTI\r\nMSET {t}a 1 {t}b 2\r\nMGET {t}a {t}b\r\nDEL {t}a {t}b\r\n",
                    "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
    uint64_t before = s_rig.records;
    redis_rig_words (&s_rig, "EXEC", "*3\r\n+OK\r\n*2\r\n$1\r\n1\r\n$1\r\n2\r\n:2");
    ck_assert_uint_eq (s_rig.records, before + 1);
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->transactions, 1);
}

//  EXEC waits for what is before it, and what is behind it waits for EXEC.
TEST (replies_keep_their_order)
{
    s_rig.local = false;
    s_rig.refuse = 2;
    redis_rig_send (&s_rig, 0, bytes_str ("SET a 1\r\nMULTI\r\nINCR a\r\nEXEC\r\nGET a\r\nINCR a\r\n"));
    for (unsigned turn = 0; turn < 6; turn++)
        redis_rig_pass (&s_rig, 10);
    redis_rig_says (&s_rig, "PING\r\n", "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n$1\r\n2\r\n:3\r\n+PONG\r\n");
}

//  Those before the first command with a key have their turn before it, all others behind the last.
TEST (commands_without_keys_have_their_turn)
{
    static const redis_line_t lines[] = {
        { "SET old 1", "+OK" },
        { "MULTI", "+OK" },
        { "DBSIZE", "+QUEUED" },
        { "SET {t}a 1", "+QUEUED" },
        { "PING", "+QUEUED" },
        { "SET {t}b 2", "+QUEUED" },
        { "DBSIZE", "+QUEUED" },
        { "CLIENT SETNAME me", "+QUEUED" },
        { "CLIENT GETNAME", "+QUEUED" },
        { "EXEC", "*7\r\n:1\r\n+OK\r\n+PONG\r\n+OK\r\n:3\r\n+OK\r\n$2\r\nme" },
        { "MULTI", "+OK" },
        { "PING", "+QUEUED" },
        { "DBSIZE", "+QUEUED" },
        { "EXEC", "*2\r\n+PONG\r\n:3" },
    };
    REDIS_PLAY (&s_rig, lines);
}

//  Nothing at all is done if a watched key has changed.
TEST (commands_without_keys_wait_for_what_is_watched)
{
    redis_rig_words (&s_rig, "SET a 1", "+OK");
    redis_rig_words (&s_rig, "WATCH a", "+OK");
    redis_rig_says (&s_rig, "MULTI\r\nSELECT 1\r\nSET a 3\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    s_other ("SET a 2");
    redis_rig_words (&s_rig, "EXEC", "*-1");
    redis_rig_words (&s_rig, "GET a", "$1\r\n2");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->transactions_aborted, 1);
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->transactions, 0);
}

TEST (databases_are_those_of_the_turn)
{
    static const redis_line_t lines[] = {
        { "MULTI", "+OK" },
        { "SET a zero", "+QUEUED" },
        { "SELECT 1", "+QUEUED" },
        { "SET a one", "+QUEUED" },
        { "SELECT 77", "+QUEUED" },
        { "GET a", "+QUEUED" },
        { "DBSIZE", "+QUEUED" },
        { "COPY a a DB 2", "+QUEUED" },
        { "EXEC", "*7\r\n+OK\r\n+OK\r\n+OK\r\n-ERR DB index is out of range\r\n$3\r\none\r\n:1\r\n:1" },
        { "GET a", "$3\r\none" },
        { "SELECT 0", "+OK" },
        { "GET a", "$4\r\nzero" },
        { "SELECT 2", "+OK" },
        { "GET a", "$3\r\none" },
        { "MULTI", "+OK" },
        { "SELECT 0", "+QUEUED" },
        { "DISCARD", "+OK" },
        { "GET a", "$3\r\none" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (protocols_are_those_of_the_turn)
{
    redis_rig_words (&s_rig, "SET a 1", "+OK");
    redis_rig_says (&s_rig, "HELLO x\r\nMULTI\r\nGET x\r\nHELLO 3\r\nGET x\r\n",
                    "-ERR Protocol version is not an integer or out of range\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n"
                    "+QUEUED\r\n");
    redis_rig_send (&s_rig, 0, bytes_str ("EXEC\r\n"));
    buf_add (&s_rig.said[0], "", 1);
    const char *said = (const char *) s_rig.said[0].data;
    ck_assert_int_eq (strncmp (said, "*3\r\n$-1\r\n%7\r\n", 13), 0);
    ck_assert_ptr_nonnull (strstr (said, "*0\r\n_\r\n"));
    buf_reset (&s_rig.said[0]);
    redis_rig_words (&s_rig, "WATCH a", "+OK");
    s_other ("SET a 2");
    redis_rig_says (&s_rig, "MULTI\r\nEXEC\r\n", "+OK\r\n_\r\n");
}

//  ------------------------------------------------------------------------------------------------
//  WATCH

//  Watches w, does something on another connection, and tells whether EXEC was executed.
static bool
s_survives (const char *before, const char *line)
{
    redis_rig_words (&s_rig, before, "+OK");
    s_other (line);
    redis_rig_says (&s_rig, "MULTI\r\nPING\r\n", "+OK\r\n+QUEUED\r\n");
    redis_rig_send (&s_rig, 0, bytes_str ("EXEC\r\n"));
    bool done = bytes_equal (buf_bytes (&s_rig.said[0]), bytes_str ("*1\r\n+PONG\r\n"));
    ck_assert (done || bytes_equal (buf_bytes (&s_rig.said[0]), bytes_str ("*-1\r\n")));
    buf_reset (&s_rig.said[0]);
    return done;
}

TEST (keys_are_watched_until_exec)
{
    redis_rig_words (&s_rig, "SET w 1", "+OK");
    ck_assert (s_survives ("WATCH w", "GET w"));
    ck_assert (!s_survives ("WATCH w", "SET w 1"));
    ck_assert (s_survives ("UNWATCH", "SET w 2"));
    ck_assert (!s_survives ("WATCH w w", "EXPIRE w 100"));
    ck_assert (!s_survives ("WATCH w", "PERSIST w"));
    ck_assert (!s_survives ("WATCH w", "DEL w"));
    ck_assert (s_survives ("WATCH w", "DEL w")); // It was absent
    ck_assert (!s_survives ("WATCH w", "SET w 1"));
    ck_assert (s_survives ("WATCH w", "SET {w}other 1"));
    ck_assert (!s_survives ("WATCH {w}a w {w}b", "SET {w}b 1"));
    redis_rig_says (&s_rig, "WATCH w\r\nUNWATCH\r\n", "+OK\r\n+OK\r\n");
    ck_assert (s_survives ("UNWATCH", "SET w 3"));
    redis_rig_says (&s_rig, "WATCH w\r\nMULTI\r\nDISCARD\r\n", "+OK\r\n+OK\r\n+OK\r\n");
    ck_assert (s_survives ("UNWATCH", "SET w 4"));
    redis_rig_says (&s_rig, "WATCH w\r\nRESET\r\n", "+OK\r\n+RESET\r\n");
    ck_assert (s_survives ("CLIENT SETNAME x", "SET w 5"));
}

TEST (what_was_made_again_has_changed)
{
    redis_rig_words (&s_rig, "SET w 1", "+OK");
    redis_rig_words (&s_rig, "WATCH w", "+OK");
    s_other ("DEL w");
    ck_assert (!s_survives ("CLIENT SETNAME x", "SET w 1"));
    //  Its time is over before EXEC comes
    redis_rig_words (&s_rig, "SET w 1 PX 100", "+OK");
    redis_rig_words (&s_rig, "WATCH w", "+OK");
    redis_rig_pass (&s_rig, 200);
    ck_assert (!s_survives ("CLIENT SETNAME x", "PING"));
}

//  In one partition, in several, and on copies of the keys.
TEST (a_missing_key_that_came_and_went_has_changed)
{
    static const struct {
        const char *command, *reply;
    } ways[] = { { "SET {w}x 1", "*1\r\n+OK" }, { "SET x 1", "*1\r\n+OK" }, { "MSETNX y 1", "*1\r\n:1" } };
    static const char *const removals[] = { "DEL w", "FLUSHDB", "PEXPIRE w 0", "RENAME w {w}z" };
    for (unsigned way = 0; way < 3; way++)
        for (unsigned round = 0; round < 8; round++) {
            bool touched = round % 2;
            s_other ("FLUSHDB");
            redis_rig_words (&s_rig, "WATCH w", "+OK");
            s_other ("SET {w}neighbour 1");
            s_other ("DEL {w}neighbour");
            if (touched)
                s_other ("SET w 1");
            s_other (removals[round / 2]);
            s_other ("WATCH w");
            redis_rig_words (&s_rig, "MULTI", "+OK");
            redis_rig_words (&s_rig, ways[way].command, "+QUEUED");
            redis_rig_words (&s_rig, "EXEC", touched ? "*-1" : ways[way].reply);
            s_other ("UNWATCH");
        }
}

//  How many records the gateway sends at once for these pipelined commands.
static uint64_t
s_sent_at_once (const char *lines)
{
    size_t room;
    uint64_t before = gateway_stats (s_rig.gateway)->asked;
    s_rig.hold = OP_INCR;
    memcpy (redis_connection_room (s_rig.talks[1], &room), lines, strlen (lines));
    redis_connection_read (s_rig.talks[1], strlen (lines));
    redis_rig_turn (&s_rig);
    s_rig.hold = 0;
    return gateway_stats (s_rig.gateway)->asked - before;
}

//  The first one may be refused and sent again. If the lock ended in between, the second would overtake it.
TEST_LOOP (commands_on_a_locked_key_are_sent_one_by_one, 0, 2)
{
    static const char *const pairs[] = { "INCR free\r\nINCR free\r\n", "INCR a\r\nINCR a\r\n" };
    redis_rig_warm (&s_rig, 1);
    s_rig.hold = OP_EXEC;
    redis_rig_send (&s_rig, 0, bytes_str ("MULTI\r\nSET a 1\r\nSET b 1\r\nEXEC\r\n"));
    ck_assert_uint_eq (s_sent_at_once (pairs[_i]), 2 - _i);
}

static void
s_lock_keys_elsewhere (void)
{
    gateway_config_t config = redis_rig_config ();
    gateway_body_t body;
    buf_t out = BUF_INIT;
    size_t room;
    static const char lines[] = "MULTI\r\nSET a 1\r\nSET b 1\r\nEXEC\r\n";
    config.node = 1;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    //  Another gateway of this node prepares a transaction, and ends
    config.seed[7]++;
    gateway_t *earlier = gateway_new (&config, &(gateway_port_t) { .arg = NULL });
    redis_connection_t *talk = redis_connection_new (earlier, "127.0.0.1:1", "127.0.0.1:2", NULL);
    memcpy (redis_connection_room (talk, &room), lines, sizeof lines - 1);
    redis_connection_read (talk, sizeof lines - 1);
    gateway_settle (earlier);
    ck_assert (gateway_body (earlier, &body));
    request_batch_t batch = { .moment = s_rig.moment };
    ck_assert (wire_open (body.body, &batch.reader)
               && !storage_batch (s_rig.storage, &batch, &out, SIZE_MAX));
    buf_clear (&out);
    redis_connection_destroy (&talk);
    gateway_destroy (&earlier);
}

TEST (a_pipeline_stays_behind_a_key_that_was_locked_unnoticed)
{
    s_lock_keys_elsewhere ();
    redis_rig_warm (&s_rig, 1);
    redis_rig_send (&s_rig, 1, bytes_str ("SET before 1\r\nSET b 2\r\nSET after 3\r\n"));
    redis_rig_pass (&s_rig, 10);
    redis_rig_words (&s_rig, "MGET before after", "*2\r\n$1\r\n1\r\n$-1");
    redis_rig_set_view (&s_rig, 1, 1); // The resolver now finds the abandoned locks
    redis_rig_pass (&s_rig, RESOLVER_RETRY_MS);
    redis_rig_pass (&s_rig, 10);
    redis_rig_words (&s_rig, "MGET b after", "*2\r\n$1\r\n2\r\n$1\r\n3");
}

TEST (intents_of_an_earlier_start_are_resolved_at_once)
{
    s_lock_keys_elsewhere ();
    redis_rig_set_view (&s_rig, 1, 1);
    redis_rig_says (&s_rig, "GET b\r\n", "");
    redis_rig_pass (&s_rig, RESOLVER_RETRY_MS);
    redis_rig_pass (&s_rig, 10);
    redis_rig_says (&s_rig, "", "$-1\r\n");
}

TEST (watched_keys_are_of_their_database)
{
    redis_rig_says (&s_rig, "SET w 1\r\nWATCH w\r\nSELECT 1\r\nSET w 2\r\nWATCH w\r\nSELECT 0\r\n",
                    "+OK\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n");
    ck_assert (s_survives ("CLIENT SETNAME x", "GET w"));
    redis_rig_says (&s_rig, "WATCH w\r\nSELECT 1\r\nWATCH w\r\n", "+OK\r\n+OK\r\n+OK\r\n");
    ck_assert (!s_survives ("CLIENT SETNAME x", "SET w 1"));
}

TEST (keys_may_be_in_several_slots)
{
    static const redis_line_t lines[] = {
        { "MSET a 1 b 2 c 3", "+OK" },
        { "WATCH a b", "+OK" },
        { "MULTI", "+OK" },
        { "INCR a", "+QUEUED" },
        { "APPEND b x", "+QUEUED" },
        { "PING", "+QUEUED" },
        { "SELECT 1", "+QUEUED" },
        { "SET d 4", "+QUEUED" },
        { "MGET a b d", "+QUEUED" },
        { "INCR d", "+QUEUED" },
        { "SELECT 0", "+QUEUED" },
        { "DEL a b c none", "+QUEUED" },
        { "EXEC", "*9\r\n:2\r\n:2\r\n+PONG\r\n+OK\r\n+OK\r\n*3\r\n$-1\r\n$-1\r\n$1\r\n4\r\n:5\r\n+OK\r\n:3" },
        { "MULTI", "+OK" },
        { "SET text x", "+QUEUED" },
        { "INCR text", "+QUEUED" },
        { "SET other y", "+QUEUED" },
        { "EXEC", "*3\r\n+OK\r\n-ERR value is not an integer or out of range\r\n+OK" },
        { "GET other", "$1\r\ny" },
    };
    REDIS_PLAY (&s_rig, lines);
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->transactions, 2);
    //  What is watched is in another slot than what is written
    redis_rig_words (&s_rig, "WATCH a b", "+OK");
    s_other ("SET b 1");
    redis_rig_says (&s_rig, "MULTI\r\nSET a 1\r\nSET c 1\r\nEXEC\r\n",
                    "+OK\r\n+QUEUED\r\n+QUEUED\r\n*-1\r\n");
    redis_rig_words (&s_rig, "EXISTS a c", ":0");
}

//  Those that use the same keys wait for each other, and all are answered.
TEST (transactions_over_slots_take_turns)
{
    static const char words[] = "MULTI\r\nINCR n\r\nINCR m\r\nINCR o\r\nEXEC\r\n";
    for (unsigned round = 1; round <= 50; round++)
        for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++) {
            size_t room;
            memcpy (redis_connection_room (s_rig.talks[talk], &room), words, sizeof words);
            redis_connection_read (s_rig.talks[talk], sizeof words - 1);
            if (talk == REDIS_RIG_TALKS - 1 || round % 2)
                redis_rig_turn (&s_rig);
        }
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++) {
        ck_assert_uint_gt (s_rig.said[talk].size, 50 * 36);
        buf_reset (&s_rig.said[talk]);
    }
    redis_rig_words (&s_rig, "MGET n m o", "*3\r\n$3\r\n200\r\n$3\r\n200\r\n$3\r\n200");
    ck_assert (gateway_is_idle (s_rig.gateway));
}

TEST (cluster_clients_have_all_keys_in_one_slot)
{
    s_lead_cluster ();
    static const redis_line_t lines[] = {
        { "READWRITE", "+OK" },
        { "WATCH a b", "-CROSSSLOT Keys in request don't hash to the same slot" },
        { "WATCH a", "+OK" },
        { "WATCH b", "-CROSSSLOT Keys in request don't hash to the same slot" },
        { "UNWATCH", "+OK" },
        { "WATCH b", "+OK" },
        { "MULTI", "+OK" },
        { "SET {b}x 1", "+QUEUED" },
        { "PUBLISH a b", "+QUEUED" },
        { "SET a 1", "-CROSSSLOT Keys in request don't hash to the same slot" },
        { "EXEC", "-EXECABORT Transaction discarded because of previous errors." },
        { "MULTI", "+OK" },
        { "SET a 1", "+QUEUED" },
        { "EVAL x 2 a {a}b c", "+QUEUED" },
        { "EVAL x 2 a b", "-CROSSSLOT Keys in request don't hash to the same slot" },
        { "DISCARD", "+OK" },
    };
    REDIS_PLAY (&s_rig, lines);
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->transactions_refused, 2);
}

//  ------------------------------------------------------------------------------------------------
//  Bounds

//  Sends the command once for each number below `count`, and discards the replies.
static void
s_repeat (const char *command, const char *prefix, unsigned count)
{
    buf_t request = BUF_INIT;
    char text[64];
    for (unsigned at = 0; at < count; at++)
        buf_add (&request, text,
                 (size_t) snprintf (text, sizeof text, "%s %s%u 100\r\n", command, prefix, at));
    for (size_t at = 0; at < request.size; at += 4096)
        redis_rig_send (&s_rig, 0,
                        bytes_of (request.data + at, request.size - at < 4096 ? request.size - at : 4096));
    buf_reset (&s_rig.said[0]);
    buf_clear (&request);
}

#define S_TOO_MANY "ERR a transaction or script is limited to 200,000 keys or commands; split it up"
enum { S_MOST = 200000 };

//  Sends a command with this many keys, and leaves its reply unread.
static void
s_send_keys (const char *command, unsigned count)
{
    buf_t request = BUF_INIT;
    char text[64];
    buf_add (
        &request, text,
        (size_t) snprintf (text, sizeof text, "*%u\r\n$%zu\r\n%s\r\n", count + 1, strlen (command), command));
    for (unsigned at = 0; at < count; at++)
        buf_add_text (&request, "$1\r\nn\r\n");
    redis_rig_send (&s_rig, 0, buf_bytes (&request));
    buf_clear (&request);
}

TEST (as_much_is_queued_as_there_may_be)
{
    redis_rig_words (&s_rig, "SET n 1", "+OK");
    redis_rig_words (&s_rig, "MULTI", "+OK");
    s_send_keys ("EXISTS", S_MOST - 1);
    redis_rig_says (&s_rig, "INCR n\r\nEXEC\r\n", "+QUEUED\r\n+QUEUED\r\n*2\r\n:199999\r\n:2\r\n");
    //  One more
    redis_rig_words (&s_rig, "MULTI", "+OK");
    s_send_keys ("EXISTS", S_MOST - 1);
    redis_rig_says (&s_rig, "DEL n n\r\n", "+QUEUED\r\n-" S_TOO_MANY "\r\n");
    redis_rig_words (&s_rig, "EXEC", "-EXECABORT Transaction discarded because of previous errors.");
    redis_rig_words (&s_rig, "GET n", "$1\r\n2");
    //  Two records of one command are not counted when it is queued
    redis_rig_words (&s_rig, "MULTI", "+OK");
    s_send_keys ("EXISTS", S_MOST - 1);
    redis_rig_says (&s_rig, "GETEX n EX 100\r\n", "+QUEUED\r\n+QUEUED\r\n");
    redis_rig_words (&s_rig, "EXEC", "-EXECABORT Transaction discarded because of: " S_TOO_MANY);
    redis_rig_words (&s_rig, "TTL n", ":-1");
    //  Keys that are watched
    s_send_keys ("WATCH", S_MOST + 1);
    redis_rig_says (&s_rig, "", "-" S_TOO_MANY "\r\n");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->transactions_refused, 2);
}

static const char *const s_flushes[][2] = {
    { "MULTI\r\nFLUSHDB\r\nSET a 2\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n" },
    { "MULTI\r\nGET a\r\nFLUSHDB\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n" },
    { "MULTI\r\nDBSIZE\r\nFLUSHDB\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n" },
    { "WATCH a\r\nMULTI\r\nFLUSHDB\r\n", "+OK\r\n+OK\r\n+QUEUED\r\n" },
};

TEST_LOOP (a_flush_is_refused_together_with_commands_on_keys, 0, sizeof s_flushes / sizeof s_flushes[0])
{
    redis_rig_words (&s_rig, "SET a 1", "+OK");
    redis_rig_says (&s_rig, s_flushes[_i][0], s_flushes[_i][1]);
    redis_rig_words (&s_rig, "EXEC",
                     "-EXECABORT Transaction discarded because of: FLUSHDB cannot be atomic together with "
                     "commands on keys; send it before MULTI or after EXEC");
    redis_rig_words (&s_rig, "GET a", "$1\r\n1");
}

TEST (a_transaction_may_have_only_flushes)
{
    redis_rig_words (&s_rig, "SET a 1", "+OK");
    redis_rig_says (&s_rig, "MULTI\r\nSELECT 1\r\nFLUSHDB\r\nSELECT 0\r\nFLUSHDB\r\n",
                    "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
    redis_rig_words (&s_rig, "EXEC", "*4\r\n+OK\r\n+OK\r\n+OK\r\n+OK");
    redis_rig_words (&s_rig, "DBSIZE", ":0");
}

static void
s_open_one_partition (uint32_t level)
{
    gateway_config_t config = redis_rig_config ();
    config.partitions = 1;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    s_rig.gateway->context.format.level = level;
}

//  Below the level, the transaction is divided into steps, which gives the same replies.
TEST_LOOP (one_partition_accepts_a_flush_among_other_commands, 0, 2)
{
    static const redis_line_t lines[] = {
        { "MSET a 1 b 1 c 1", "+OK" },
        { "WATCH c", "+OK" },
        { "MULTI", "+OK" },
        { "INCR a", "+QUEUED" },
        { "FLUSHDB", "+QUEUED" },
        { "INCR a", "+QUEUED" },
        { "GET b", "+QUEUED" },
        { "EXEC", "*4\r\n:2\r\n+OK\r\n:1\r\n$-1" },
        { "SET b 1", "+OK" },
        { "MULTI", "+OK" },
        { "MSETNX x 1 y 1", "+QUEUED" },
        { "SELECT 1", "+QUEUED" },
        { "SET far 1", "+QUEUED" },
        { "FLUSHALL", "+QUEUED" },
        { "SELECT 0", "+QUEUED" },
        { "MSETNX b 2", "+QUEUED" },
        { "KEYS *", "+QUEUED" },
        { "DBSIZE", "+QUEUED" },
        { "INCR a", "+QUEUED" },
        { "EXEC", "*9\r\n:1\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n:1\r\n*1\r\n$1\r\nb\r\n:1\r\n:1" },
        { "MGET a b x", "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$-1" },
        { "SELECT 1", "+OK" },
        { "DBSIZE", ":0" },
    };
    s_open_one_partition (FEATURE_ATOMIC_FLUSH - (uint32_t) _i);
    REDIS_PLAY (&s_rig, lines);
}

TEST_LOOP (a_flush_shares_a_request_only_at_its_level, 0, 2)
{
    s_open_one_partition (FEATURE_ATOMIC_FLUSH - (uint32_t) _i);
    s_rig.hold = OP_DESTROY;
    redis_rig_says (&s_rig, "MULTI\r\nFLUSHDB\r\nSET a 1\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    redis_rig_says (&s_rig, "EXEC\r\n", _i ? "" : "*2\r\n+OK\r\n+OK\r\n");
}

//  Several flushes and the changes between them are undone, whichever allocation fails.
TEST (a_flush_is_rolled_back_with_its_transaction)
{
    unsigned done = 0, refused = 0;
    for (uint64_t nth = 1; nth < 150; nth++) {
        s_open_one_partition (FEATURE_ATOMIC_FLUSH);
        redis_rig_says (&s_rig, "SET a old\r\nSET b old\r\n", "+OK\r\n+OK\r\n");
        redis_rig_send (&s_rig, 0,
                        bytes_str ("MULTI\r\nDEL b\r\nFLUSHDB\r\nSET b x\r\nFLUSHALL\r\nSET a new\r\n"
                                   "SELECT 1\r\nSET a new\r\n"));
        gateway_body_t body;
        size_t room;
        memcpy (redis_connection_room (s_rig.talks[0], &room), "EXEC\r\n", 6);
        redis_connection_read (s_rig.talks[0], 6);
        gateway_settle (s_rig.gateway);
        request_batch_t batch = { .moment = s_rig.moment };
        buf_t out = BUF_INIT;
        ck_assert (gateway_body (s_rig.gateway, &body) && wire_open (body.body, &batch.reader));
        mem_fail_at (nth);
        (void) storage_batch (s_rig.storage, &batch, &out, SIZE_MAX);
        mem_fail_at (0);
        buf_clear (&out);
        redis_rig_send (&s_rig, 1, bytes_str ("GET a\r\nGET b\r\nDBSIZE\r\nSELECT 1\r\nDBSIZE\r\n"));
        bytes_t said = buf_bytes (&s_rig.said[1]);
        bool is_done = bytes_is (said, "$3\r\nnew\r\n$-1\r\n:1\r\n+OK\r\n:1\r\n");
        ck_assert_msg (is_done || bytes_is (said, "$3\r\nold\r\n$3\r\nold\r\n:2\r\n+OK\r\n:0\r\n"),
                       "at %d: %.*s", (int) nth, (int) said.size, said.data);
        done += is_done;
        refused += !is_done;
    }
    ck_assert_uint_gt (done, 20);
    ck_assert_uint_gt (refused, 10);
}

TEST (listings_see_the_earlier_commands_only)
{
    static const redis_line_t lines[] = {
        { "MSET old 1 gone 1", "+OK" },
        { "MULTI", "+OK" },
        { "MSET a 1 b 1", "+QUEUED" },
        { "DEL gone", "+QUEUED" },
        { "DBSIZE", "+QUEUED" },
        { "KEYS [ag]*", "+QUEUED" },
        { "DEL a b", "+QUEUED" },
        { "DBSIZE", "+QUEUED" },
        { "EXEC", "*6\r\n+OK\r\n:1\r\n:3\r\n*1\r\n$1\r\na\r\n:2\r\n:1" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST_LOOP (what_cannot_keep_its_place_is_refused, 0, 3)
{
    static const char *const refused[] = { "RANDOMKEY", "AUTH secret", "CONFIG SET maxmemory 1" };
    redis_rig_says (&s_rig, "MULTI\r\nSET a 1\r\n", "+OK\r\n+QUEUED\r\n");
    redis_rig_words (&s_rig, refused[_i], "+QUEUED");
    redis_rig_words (&s_rig, "SET b 1", "+QUEUED");
    redis_rig_send (&s_rig, 0, bytes_str ("EXEC\r\n"));
    ck_assert_mem_eq (s_rig.said[0].data, "-EXECABORT", 10);
    buf_reset (&s_rig.said[0]);
    redis_rig_words (&s_rig, "DBSIZE", ":0");
}

//  In one partition or in all, as records or in the sandbox.
TEST_LOOP (a_transaction_may_have_fifty_thousand_keys, 0, 3)
{
    const char *prefix = _i % 2 ? "{t}" : "k";
    char line[32];
    s_repeat ("WATCH", prefix, _i == 0 ? 50000 : 0);
    redis_rig_words (&s_rig, "MULTI", "+OK");
    s_repeat ("SET", prefix, 50000);
    s_repeat ("EXPIRE", prefix, _i < 2 ? 50000 : 0);
    redis_rig_words (&s_rig, _i < 2 ? "SET {t}last 1" : "HSET {t}last f 1", "+QUEUED");
    redis_rig_send (&s_rig, 0, bytes_str ("EXEC\r\n"));
    ck_assert_int_eq (*s_rig.said[0].data, '*');
    ck_assert_ptr_null (memchr (s_rig.said[0].data, '-', s_rig.said[0].size));
    buf_reset (&s_rig.said[0]);
    redis_rig_words (&s_rig, "DBSIZE", ":50001");
    snprintf (line, sizeof line, "TTL %s49999", prefix);
    redis_rig_words (&s_rig, line, _i < 2 ? ":100" : ":-1");
}

TEST (a_queue_has_as_many_bytes_as_a_value)
{
    gateway_config_t config = redis_rig_config ();
    config.value_max = 2000;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    char line[2200];
    snprintf (line, sizeof line, "SET {t}a %01000d", 1);
    redis_rig_words (&s_rig, "MULTI", "+OK");
    redis_rig_words (&s_rig, line, "+QUEUED");
    ck_assert_uint_gt (gateway_stats (s_rig.gateway)->buffered, 1000);
    redis_rig_words (&s_rig, line, "-ERR a transaction is larger than a value may be");
    redis_rig_words (&s_rig, "DISCARD", "+OK");
    snprintf (line, sizeof line, "WATCH {t}%0999d {t}%01000d", 1, 1);
    redis_rig_words (&s_rig, line, "-ERR a transaction is larger than a value may be");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->transactions_refused, 2);
}

TEST (a_cluster_is_asked_before_a_command_is_queued)
{
    gateway_config_t config = redis_rig_config ();
    config.redirect = REDIRECT_ALWAYS;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    s_lead_cluster ();
    static const redis_line_t lines[] = {
        { "MULTI", "+OK" },
        { "MGET a b", "-CROSSSLOT Keys in request don't hash to the same slot" },
        { "GET a", "+QUEUED" },
        { "EXEC", "-EXECABORT Transaction discarded because of previous errors." },
    };
    REDIS_PLAY (&s_rig, lines);
}

//  ------------------------------------------------------------------------------------------------
//  Ends

//  Wherever a connection ends: nothing is left of it, and its replies go nowhere.
TEST (a_connection_may_end_while_exec_waits)
{
    static const char *const lines[] = {
        "MULTI\r\nSET a 1\r\n",
        "WATCH a\r\n",
        "WATCH a\r\nMULTI\r\nSET a 1\r\nGET a\r\nEXEC\r\nPING\r\n",
        "MULTI\r\nDBSIZE\r\nSET a 1\r\nGETEX a EX 10\r\nEXEC\r\nPING\r\n",
        "MULTI\r\nSET a 1\r\nSCAN 0\r\nEXEC\r\nPING\r\n",
        "MULTI\r\nSET a 1\r\nSET b 1\r\nSET c 1\r\nEXEC\r\nPING\r\n",
        "WATCH a\r\nMULTI\r\nMSETNX a 1 b 2\r\nDBSIZE\r\nRENAME a c\r\nEXEC\r\nPING\r\n",
    };
    for (size_t at = 0; at < sizeof lines / sizeof lines[0]; at++)
        for (unsigned refuse = 0; refuse < 4; refuse++) {
            redis_rig_close (&s_rig);
            redis_rig_open (&s_rig, NULL);
            s_rig.refuse = refuse;
            redis_rig_send (&s_rig, 0, bytes_str (lines[at]));
            redis_rig_pass (&s_rig, 10);
            redis_connection_destroy (&s_rig.talks[0]);
            for (unsigned turn = 0; turn < 6; turn++)
                redis_rig_pass (&s_rig, 10);
            ck_assert (gateway_is_idle (s_rig.gateway));
            ck_assert_uint_eq (gateway_stats (s_rig.gateway)->connections, REDIS_RIG_TALKS - 1);
        }
}

//  The long command makes the parser free the arguments of EXEC, which AddressSanitizer would notice.
//  PUBLISH only has to wait, so it does not matter that the rig refuses it.
TEST (the_sandbox_may_start_after_later_commands_were_parsed)
{
    buf_t pipeline = BUF_INIT;
    buf_add_text (&pipeline, "MULTI\r\nPUBLISH news 1\r\nMSETNX a 1 b 2\r\nEXEC\r\nEXISTS");
    for (int key = 0; key < 300; key++)
        buf_add_text (&pipeline, " missing");
    buf_add_text (&pipeline, "\r\n");
    redis_rig_send (&s_rig, 0, buf_bytes (&pipeline));
    redis_rig_says (&s_rig, "", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n-ERR BADOP not here\r\n:1\r\n:0\r\n");
    buf_clear (&pipeline);
}

TEST (quit_forgets_what_is_queued)
{
    redis_rig_says (&s_rig, "MULTI\r\nSET a 1\r\nQUIT\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n+OK\r\n");
    ck_assert_ptr_null (s_rig.talks[0]);
    redis_rig_send (&s_rig, 1, bytes_str ("EXISTS a\r\n"));
    ck_assert (bytes_equal (buf_bytes (&s_rig.said[1]), bytes_str (":0\r\n")));
}

TEST (client_list_tells_of_it)
{
    redis_rig_says (&s_rig, "MULTI\r\nSET a 1\r\nGET a\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    redis_rig_send (&s_rig, 1, bytes_str ("CLIENT LIST\r\n"));
    buf_add (&s_rig.said[1], "", 1);
    ck_assert_ptr_nonnull (
        strstr ((const char *) s_rig.said[1].data, " flags=x db=0 sub=0 psub=0 ssub=0 multi=2 "));
    ck_assert_ptr_nonnull (
        strstr ((const char *) s_rig.said[1].data, " flags=N db=0 sub=0 psub=0 ssub=0 multi=-1 "));
}

//  All is done, or nothing, and the client is told which; unless its connection ends.
//  EXEC creates {t}a, {t}c and {t}d, whichever of its allocations fails.
static void
s_fail_each (const char *words, const char *reply, uint64_t most)
{
    unsigned done = 0, refused = 0;
    for (uint64_t nth = 1; nth < most; nth++) {
        redis_rig_close (&s_rig);
        redis_rig_open (&s_rig, NULL);
        size_t room;
        memcpy (redis_connection_room (s_rig.talks[0], &room), words, strlen (words));
        mem_fail_at (nth);
        redis_connection_read (s_rig.talks[0], strlen (words));
        gateway_settle (s_rig.gateway);
        mem_fail_at (0);
        redis_rig_turn (&s_rig);
        redis_rig_send (&s_rig, 1, bytes_str ("EXISTS {t}a {t}c {t}d\r\n"));
        bool all = bytes_equal (buf_bytes (&s_rig.said[1]), bytes_str (":3\r\n"));
        ck_assert_msg (all || bytes_equal (buf_bytes (&s_rig.said[1]), bytes_str (":0\r\n")), "at %d",
                       (int) nth);
        buf_add (&s_rig.said[0], "", 1);
        const char *said = (const char *) s_rig.said[0].data;
        ck_assert_msg (!s_rig.talks[0] || (strstr (said, reply) != NULL) == all, "at %d: %s", (int) nth,
                       said);
        done += all;
        refused += !all;
        if (s_rig.talks[0]) {
            buf_reset (&s_rig.said[0]);
            redis_rig_words (&s_rig, "EXEC", "-ERR EXEC without MULTI");
        }
    }
    ck_assert_uint_gt (done, 20);
    ck_assert_uint_gt (refused, 5);
}

TEST (without_memory_all_is_done_or_nothing)
{
    s_fail_each ("WATCH {t}w\r\nMULTI\r\nSET {t}a 1\r\nMSET {t}b 2 {t}c 3\r\nGETEX {t}a EX 10\r\n"
                 "RENAME {t}b {t}d\r\nPING\r\nEXEC\r\n",
                 "*5\r\n+OK\r\n+OK\r\n$1\r\n1\r\n+OK\r\n+PONG\r\n", 120);
    s_fail_each (
        "WATCH {t}w\r\nMULTI\r\nSET {t}a 1\r\nMSETNX {t}b 2 {t}c 3\r\nRENAME {t}b {t}d\r\nPING\r\nEXEC\r\n",
        "*4\r\n+OK\r\n:1\r\n+OK\r\n+PONG\r\n", 400);
}
