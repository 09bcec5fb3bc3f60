//  check_trial: transactions with commands that are no record of their own. They are executed on copies of
//  their keys, and clients notice nothing of it. Failures of memory: check_cmd_multi.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"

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

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down);

//  Those that are no record: in several slots, with conditions, or of hashes. They see what the others do.
TEST (any_command_with_keys_is_part_of_it)
{
    static const redis_line_t lines[] = {
        { "SET old 5 EX 100", "+OK" },
        { "MULTI", "+OK" },
        { "MSETNX old 1 b 2", "+QUEUED" },
        { "MSETNX b 2 c 3", "+QUEUED" },
        { "INCR b", "+QUEUED" },
        { "RENAME b d", "+QUEUED" },
        { "RENAME b d", "+QUEUED" },
        { "COPY d e", "+QUEUED" },
        { "COPY c e", "+QUEUED" },
        { "RENAME old new", "+QUEUED" },
        { "HSET h f 1", "+QUEUED" },
        { "HINCRBY h f 4", "+QUEUED" },
        { "PING", "+QUEUED" },
        { "MGET b c d e", "+QUEUED" },
        { "EXEC",
          "*12\r\n:0\r\n:1\r\n:3\r\n+OK\r\n-ERR no such key\r\n:1\r\n:0\r\n+OK\r\n:1\r\n:5\r\n+PONG\r\n"
          "*4\r\n$-1\r\n$1\r\n3\r\n$1\r\n3\r\n$1\r\n3" },
        { "MGET b c d e old", "*5\r\n$-1\r\n$1\r\n3\r\n$1\r\n3\r\n$1\r\n3\r\n$-1" },
        { "HGET h f", "$1\r\n5" },
        { "TTL new", ":100" },
        { "MULTI", "+OK" },
        { "SELECT 1", "+QUEUED" },
        { "MSETNX x 1", "+QUEUED" },
        { "EXEC", "*2\r\n+OK\r\n:1" },
        { "MULTI", "+OK" },
        { "HSET h f 2", "+QUEUED" },
        { "SELECT 0", "+QUEUED" },
        { "HINCRBY h f 1", "+QUEUED" },
        { "GET x", "+QUEUED" },
        { "COPY c x DB 1", "+QUEUED" },
        { "COPY c y DB 1", "+QUEUED" },
        { "EXEC", "*6\r\n:1\r\n+OK\r\n:6\r\n$-1\r\n:0\r\n:1" },
        { "SELECT 1", "+OK" },
        { "GET y", "$1\r\n3" },
        { "SELECT 0", "+OK" },
    };
    REDIS_PLAY (&s_rig, lines);
    redis_rig_words (&s_rig, "WATCH c", "+OK");
    s_other ("SET c 4");
    redis_rig_says (&s_rig, "MULTI\r\nMSETNX x 1 y 2\r\nEXEC\r\nEXISTS x y\r\n",
                    "+OK\r\n+QUEUED\r\n*-1\r\n:0\r\n");
}

//  Nothing was watched: EXEC does not fail because another client was faster.
TEST (it_begins_again_if_a_key_has_changed)
{
    s_rig.local = false;
    redis_rig_words (&s_rig, "SET {n}a 5", "+OK");
    redis_rig_words (&s_rig, "MULTI", "+OK");
    redis_rig_words (&s_rig, "INCR {n}a", "+QUEUED");
    redis_rig_words (&s_rig, "MSETNX {n}b 1 {n}c 1", "+QUEUED");
    s_rig.hold = OP_EXEC;
    redis_rig_send (&s_rig, 0, bytes_str ("EXEC\r\n"));
    s_other ("SET {n}a 10");
    s_rig.hold = OP_NONE;
    redis_rig_pass (&s_rig, 10);
    redis_rig_says (&s_rig, "GET {n}a\r\n", "*2\r\n:11\r\n:1\r\n$2\r\n11\r\n");
}

//  Two commands fit, with the values that are there.
TEST (values_and_replies_are_bounded)
{
    gateway_config_t config = redis_rig_config ();
    config.value_max = config.transaction_bytes = 1000;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    buf_t text = BUF_INIT;
    for (unsigned at = 0; at < 400; at++)
        buf_add (&text, "x", 1);
    buf_add (&text, "", 1);
    char line[450];
    for (unsigned key = 0; key < 3; key++) {
        snprintf (line, sizeof line, "SET k%u %s", key, (const char *) text.data);
        redis_rig_words (&s_rig, line, "+OK");
    }
    buf_clear (&text);
    redis_rig_says (&s_rig, "MULTI\r\nMSETNX k0 1\r\nSTRLEN k1\r\nEXEC\r\n",
                    "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:0\r\n:400\r\n");
    static const char *const large[] = { "MULTI\r\nMSETNX k0 1\r\nSTRLEN k1\r\nSTRLEN k2\r\nEXEC\r\n",
                                         "MULTI\r\nMSETNX k0 1\r\nMGET k0 k0 k0\r\nSET k0 1\r\nEXEC\r\n" };
    static const char *const errors[] = { "gateway.transaction_bytes", "-ERR TOOBIG" };
    for (size_t at = 0; at < 2; at++) {
        redis_rig_send (&s_rig, 0, bytes_str (large[at]));
        buf_add (&s_rig.said[0], "", 1);
        ck_assert_ptr_nonnull (strstr ((const char *) s_rig.said[0].data, errors[at]));
        buf_reset (&s_rig.said[0]);
        redis_rig_words (&s_rig, "STRLEN k0", ":400");
    }
}
