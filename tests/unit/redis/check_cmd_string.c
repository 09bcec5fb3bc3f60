//  check_cmd_string: what Redis clients are told by the commands of values and numbers. The replies are those
//  of redis-server 7.0.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "base/mem.h"
#include "protocol/status.h"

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

TEST_CASE ("values", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (values_are_stored_and_read)
{
    static const redis_line_t lines[] = {
        { "GET a", "$-1" },           { "SET a 1", "+OK" },
        { "get a", "$1\r\n1" },       { "SET a 2 NX", "$-1" },
        { "SET b 2 XX", "$-1" },      { "SET a 3 XX", "+OK" },
        { "SET a 4 GET", "$1\r\n3" }, { "SET a 5 NX GET", "$1\r\n4" },
        { "GET a", "$1\r\n4" },       { "SET c 1 NX GET", "$-1" },
        { "GET c", "$1\r\n1" },       { "SET d 1 XX GET", "$-1" },
        { "SETNX e 1", ":1" },        { "SETNX e 2", ":0" },
        { "GETSET e 3", "$1\r\n1" },  { "GETSET f 3", "$-1" },
        { "GETDEL e", "$1\r\n3" },    { "GETDEL e", "$-1" },
        { "APPEND g ab", ":2" },      { "APPEND g cd", ":4" },
        { "STRLEN g", ":4" },         { "STRLEN none", ":0" },
        { "SET n 12345", "+OK" },     { "STRLEN n", ":5" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (wrong_words_have_the_errors_of_redis)
{
    static const redis_line_t lines[] = {
        { "GET", "-ERR wrong number of arguments for 'get' command" },
        { "SET a", "-ERR wrong number of arguments for 'set' command" },
        { "SET a 1 EX", "-ERR syntax error" },
        { "SET a 1 EX 0", "-ERR invalid expire time in 'set' command" },
        { "SET a 1 EX -1", "-ERR invalid expire time in 'set' command" },
        { "SET a 1 EX x", "-ERR value is not an integer or out of range" },
        { "SET a 1 EX 10 PX 10", "-ERR syntax error" },
        { "SET a 1 EX 10 KEEPTTL", "-ERR syntax error" },
        { "SET a 1 NX XX", "-ERR syntax error" },
        { "SET a 1 what", "-ERR syntax error" },
        { "SET a 1 EX 9223372036854775807", "-ERR invalid expire time in 'set' command" },
        { "SETEX a 0 1", "-ERR invalid expire time in 'setex' command" },
        { "PSETEX a -5 1", "-ERR invalid expire time in 'psetex' command" },
        { "SETRANGE a -1 x", "-ERR offset is out of range" },
        { "SETRANGE a x x", "-ERR value is not an integer or out of range" },
        { "GETRANGE a 0 x", "-ERR value is not an integer or out of range" },
        { "GETEX a EX", "-ERR syntax error" },
        { "GETEX a EX 0", "-ERR invalid expire time in 'getex' command" },
        { "INCRBY a x", "-ERR value is not an integer or out of range" },
        { "DECRBY a -9223372036854775808", "-ERR decrement would overflow" },
        { "INCRBYFLOAT a x", "-ERR value is not a valid float" },
        { "nothing a b", "-ERR unknown command 'nothing', with args beginning with: 'a' 'b' " },
        { "GET a", "$-1" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (what_is_too_long_or_too_many_names_its_limit)
{
    static const char too_long[] =
        "-ERR string exceeds maximum allowed size (proto-max-bulk-len), which is limits.value_max";
    gateway_config_t config = redis_rig_config ();
    config.databases = 200;
    config.value_max = 70000;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    char *line = malloc (100000);
    sprintf (line, "SET %066000d 1", 1);
    redis_rig_words (&s_rig, line, "-ERR TOOBIG key of 66000 bytes is too large; limits.key_max is 65536");
    sprintf (line, "SET a %070001d", 1);
    redis_rig_words (&s_rig, line, too_long);
    redis_rig_words (&s_rig, "SETRANGE a 70000 x", too_long);
    redis_rig_words (&s_rig, "BITFIELD a SET u8 #70000 1", too_long);
    redis_rig_words (&s_rig, "GET a", "$-1");
    for (int database = 0; database < 100; database++) {
        sprintf (line, "SELECT %d", database);
        redis_rig_words (&s_rig, line, "+OK");
        redis_rig_words (&s_rig, "SET a 1", "+OK");
    }
    redis_rig_words (&s_rig, "SELECT 100", "+OK");
    redis_rig_words (&s_rig, "SET a 1", "-ERR TOOBIG cannot create another map: limits.maps is reached");
    free (line);
}

TEST (values_end_when_they_should)
{
    static const redis_line_t lines[] = {
        { "SET a 1 EX 10", "+OK" },     { "SET b 1 PX 10500", "+OK" }, { "SETEX c 10 1", "+OK" },
        { "PSETEX d 10000 1", "+OK" },  { "SET e 1 EX 10", "+OK" },    { "SET e 2 KEEPTTL", "+OK" },
        { "SET f 1 EX 10", "+OK" },     { "SET f 2", "+OK" },          { "SET g 1", "+OK" },
        { "GETEX g EX 10", "$1\r\n1" }, { "SET h 1 EX 10", "+OK" },    { "GETEX h PERSIST", "$1\r\n1" },
    };
    static const redis_line_t later[] = {
        { "GET a", "$-1" }, { "GET b", "$1\r\n1" }, { "GET c", "$-1" }, { "GET d", "$-1" },
        { "GET e", "$-1" }, { "GET f", "$1\r\n2" }, { "GET g", "$-1" }, { "GET h", "$1\r\n1" },
    };
    char text[64];
    REDIS_PLAY (&s_rig, lines);
    snprintf (text, sizeof text, "SET i 1 PXAT %llu", (unsigned long long) s_rig.moment.wall + 5000);
    redis_rig_words (&s_rig, text, "+OK");
    redis_rig_pass (&s_rig, 10001);
    REDIS_PLAY (&s_rig, later);
    redis_rig_words (&s_rig, "GET i", "$-1");
}

TEST (parts_are_read_and_written)
{
    static const redis_line_t lines[] = {
        { "SET a Hello", "+OK" },
        { "GETRANGE a 0 -1", "$5\r\nHello" },
        { "GETRANGE a 1 3", "$3\r\nell" },
        { "GETRANGE a -3 -1", "$3\r\nllo" },
        { "GETRANGE a 3 1", "$0\r\n" },
        { "GETRANGE a -1 -3", "$0\r\n" },
        { "GETRANGE a 0 100", "$5\r\nHello" },
        { "GETRANGE a -100 1", "$2\r\nHe" },
        { "SUBSTR a 1 1", "$1\r\ne" },
        { "GETRANGE none 0 -1", "$0\r\n" },
        { "SETRANGE a 1 ipp", ":5" },
        { "GET a", "$5\r\nHippo" },
        { "SETRANGE a 4 opotamus", ":12" },
        { "GET a", "$12\r\nHippopotamus" },
        { "SETRANGE b 2 x", ":3" },
        { "STRLEN b", ":3" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (numbers_are_counted)
{
    static const redis_line_t lines[] = {
        { "INCR a", ":1" },
        { "INCRBY a 41", ":42" },
        { "DECR a", ":41" },
        { "DECRBY a 41", ":0" },
        { "GET a", "$1\r\n0" },
        { "SET a text", "+OK" },
        { "INCR a", "-ERR value is not an integer or out of range" },
        { "SET a 9223372036854775807", "+OK" },
        { "INCR a", "-ERR increment or decrement would overflow" },
        { "INCRBYFLOAT f 10.5", "$4\r\n10.5" },
        { "INCRBYFLOAT f 0.1", "$4\r\n10.6" },
        { "SET t text", "+OK" },
        { "INCRBYFLOAT t 1", "-ERR value is not a valid float" },
    };
    REDIS_PLAY (&s_rig, lines);
}

//  A pipeline is answered in its order, and sees its own writes; reads are not asked of the grid otherwise.
TEST (pipelines_are_answered_in_their_order)
{
    redis_rig_warm (&s_rig, 0);
    s_rig.reads = 0;
    redis_rig_says (&s_rig, "SET a 1\r\nGET a\r\nSET a 2\r\nGET a\r\nGET b\r\nAPPEND a x\r\nGET a\r\n",
                    "+OK\r\n$1\r\n1\r\n+OK\r\n$1\r\n2\r\n$-1\r\n:2\r\n$2\r\n2x\r\n");
    ck_assert_uint_eq (s_rig.reads, 0);
    redis_rig_says (&s_rig, "GET a\r\nGET b\r\n", "$2\r\n2x\r\n$-1\r\n");
    ck_assert_uint_eq (s_rig.reads, 2);
    //  What takes two steps is done before what stands behind it
    redis_rig_says (&s_rig, "SETRANGE a 1 yz\r\nGET a\r\nGETEX a\r\nSET a 3\r\nGET a\r\n",
                    ":3\r\n$3\r\n2yz\r\n$3\r\n2yz\r\n+OK\r\n$1\r\n3\r\n");
}

TEST (what_the_grid_refuses_for_the_moment_is_asked_again)
{
    s_rig.refuse = 3;
    redis_rig_send (&s_rig, 0, bytes_str ("SET a 1\r\nINCR a\r\n"));
    ck_assert_uint_eq (s_rig.said[0].size, 0);
    for (unsigned turn = 0; turn < 5; turn++)
        redis_rig_pass (&s_rig, 10);
    redis_rig_says (&s_rig, "", "+OK\r\n:2\r\n");
    ck_assert_uint_ge (gateway_stats (s_rig.gateway)->again, 3);
    //  But not for ever
    s_rig.refuse = 1000000;
    redis_rig_send (&s_rig, 0, bytes_str ("INCR a\r\n"));
    for (unsigned turn = 0; turn < 600; turn++)
        redis_rig_pass (&s_rig, 10);
    redis_rig_says (&s_rig, "", "-TIMEOUT The command was not executed in time\r\n");
    s_rig.refuse = 0;
    redis_rig_words (&s_rig, "GET a", "$1\r\n2");
}

TEST (large_values_pass)
{
    enum { SIZE = 3 << 20 };
    buf_t request = BUF_INIT;
    char head[64];
    buf_add (&request, head,
             (size_t) snprintf (head, sizeof head, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n", SIZE));
    ck_assert (buf_reserve (&request, SIZE + 2));
    memset (request.data + request.size, 'v', SIZE);
    request.size += SIZE;
    buf_add (&request, "\r\n", 2);
    redis_rig_send (&s_rig, 0, buf_bytes (&request));
    redis_rig_says (&s_rig, "", "+OK\r\n");
    redis_rig_words (&s_rig, "STRLEN a", ":3145728");
    redis_rig_send (&s_rig, 0, bytes_str ("GET a\r\n"));
    ck_assert_uint_eq (s_rig.said[0].size, SIZE + strlen ("$3145728\r\n\r\n"));
    buf_clear (&request);
}

TEST (what_two_values_have_in_common)
{
    static const redis_line_t lines[] = {
        { "MSET {t}a ohmytext {t}b mynewtext", "+OK" },
        { "LCS {t}a {t}b", "$6\r\nmytext" },
        { "LCS {t}b {t}a", "$6\r\nmytext" },
        { "LCS {t}a {t}b LEN", ":6" },
        { "LCS {t}a {t}b IDX",
          "*4\r\n$7\r\nmatches\r\n*2\r\n*2\r\n*2\r\n:4\r\n:7\r\n*2\r\n:5\r\n:8\r\n*2\r\n*2\r\n:2"
          "\r\n:3\r\n*2\r\n:0\r\n:1\r\n$3\r\nlen\r\n:6" },
        { "LCS {t}a {t}b IDX MINMATCHLEN 4 WITHMATCHLEN",
          "*4\r\n$7\r\nmatches\r\n*1\r\n*3\r\n*2\r\n:4\r\n:7\r\n*2\r\n:5\r\n:8\r\n:4\r\n$3\r\nlen\r\n:6" },
        { "LCS {t}a {t}none", "$0\r\n" },
        { "LCS {t}none {t}none IDX", "*4\r\n$7\r\nmatches\r\n*0\r\n$3\r\nlen\r\n:0" },
        { "LCS {t}a {t}b LEN IDX", "-ERR If you want both the length and indexes, please just use IDX." },
        { "LCS {t}a {t}b MINMATCHLEN", "-ERR syntax error" },
        { "LCS {t}a {t}b MINMATCHLEN x", "-ERR value is not an integer or out of range" },
        { "LCS {t}a {t}b WHAT", "-ERR syntax error" },
        { "INCRBY {t}n 1123", ":1123" },
        { "MSET {t}c ab {t}d ba", "+OK" },
        { "LCS {t}c {t}d", "$1\r\nb" }, // Of two that are as long, as Redis chooses
        { "LCS {t}d {t}c", "$1\r\na" },
        { "LCS {t}n {t}n", "$4\r\n1123" },
    };
    REDIS_PLAY (&s_rig, lines);
    s_rig.local = false;
    redis_rig_words (&s_rig, "LCS {t}a {t}b", "$6\r\nmytext");
}

//  The table has a cell for each pair of beginnings: 4,095 by 4,095 is the largest square.
TEST (what_is_compared_has_a_bound)
{
    static const char words[] = "SETRANGE {t}%s %u x";
    char line[64];
    snprintf (line, sizeof line, words, "a", 4094);
    redis_rig_words (&s_rig, line, ":4095");
    redis_rig_words (&s_rig, "COPY {t}a {t}b", ":1");
    redis_rig_words (&s_rig, "LCS {t}a {t}b LEN", ":4095");
    redis_rig_words (&s_rig, "APPEND {t}b y", ":4096");
    redis_rig_words (&s_rig, "LCS {t}a {t}b LEN",
                     "-ERR values are too long for LCS: the product of their lengths is above 16,777,216");
    snprintf (line, sizeof line, words, "c", 1u << 24);
    redis_rig_words (&s_rig, line, ":16777217");
    redis_rig_words (&s_rig, "LCS {t}none {t}c LEN",
                     "-ERR values are too long for LCS: the product of their lengths is above 16,777,216");
}

//  One record each.
TEST (what_reads_and_writes_does_both_at_once)
{
    redis_rig_words (&s_rig, "SET a Hello", "+OK");
    uint64_t before = s_rig.records;
    redis_rig_words (&s_rig, "GETEX a PX 5000", "$5\r\nHello");
    redis_rig_words (&s_rig, "SETRANGE a 1 ipp", ":5");
    redis_rig_words (&s_rig, "GETEX none EX 1", "$-1");
    redis_rig_words (&s_rig, "PTTL a", ":5000");
    redis_rig_words (&s_rig, "GETEX a PERSIST", "$5\r\nHippo");
    redis_rig_words (&s_rig, "PTTL a", ":-1");
    ck_assert_uint_eq (s_rig.records, before + 6);
    redis_rig_words (&s_rig, "SETRANGE a 9223372036854775807 x",
                     "-ERR string exceeds maximum allowed size (proto-max-bulk-len)");
}

//  Each command that asks for several things at once, where each allocation fails: it is answered.
TEST (without_memory_a_command_is_answered)
{
    static const char *const commands[] = {
        "LCS {t}a {t}b\r\n",
        "LCS {t}a {t}b IDX\r\n",
        "GETEX {t}a EX 10\r\n",
        "MSETNX {t}c 1 {t}d 2\r\n",
        "COPY {t}a {t}c DB 1\r\n",
        "SETRANGE {t}a 3 x\r\n",
        "BITFIELD {t}a INCRBY u8 #5000 1 GET i4 0\r\n",
        "BITFIELD_RO {t}a GET i4 0\r\n",
        "RENAME {t}a {t}c\r\n",
        "SCRIPT EXISTS short\r\n",
        "EVAL \"return redis.call('set',KEYS[1],ARGV[1],'NX','PX',ARGV[2])\" 1 {t}l x 100\r\n",
        "EVAL \"if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) end "
        "return 0\""
        " 1 {t}a ohmytext 100\r\n",
    };
    for (size_t at = 0; at < sizeof commands / sizeof commands[0]; at++)
        for (uint64_t nth = 1; nth < 25; nth++) {
            redis_rig_close (&s_rig);
            redis_rig_open (&s_rig, NULL);
            redis_rig_words (&s_rig, "MSET {t}a ohmytext {t}b mynewtext", "+OK");
            bytes_t bytes = bytes_str (commands[at]);
            size_t room;
            uint8_t *input = redis_connection_room (s_rig.talks[0], &room);
            ck_assert_uint_gt (room, bytes.size);
            memcpy (input, bytes.data, bytes.size);
            mem_fail_at (nth);
            redis_connection_read (s_rig.talks[0], bytes.size);
            gateway_settle (s_rig.gateway);
            mem_fail_at (0);
            redis_rig_turn (&s_rig);
            ck_assert_msg (s_rig.said[0].size || !s_rig.talks[0], "%s at %d", commands[at], (int) nth);
            buf_reset (&s_rig.said[0]);
            if (s_rig.talks[0])
                redis_rig_words (&s_rig, "PING", "+PONG");
        }
}

static const struct {
    const char *commands;
    op_t op;
    unsigned status;
    const char *reply; // How it begins
} s_dropped[] = {
    { "GETDEL key\r\n", OP_GETDEL, ZGRID_OK, "-MAYBE" },
    { "GETSET key 1\r\n", OP_PUT, ZGRID_OK, "-MAYBE" },
    { "SET key 1 GET\r\n", OP_PUT, ZGRID_OK, "-MAYBE" },
    { "SET key 1 NX GET\r\n", OP_PUT, ZGRID_EXISTS, "-MAYBE" },
    { "SET key 1 IFEQ 0 GET\r\n", OP_PUT, ZGRID_MISMATCH, "-MAYBE" },
    { "INCR key\r\n", OP_INCR, ZGRID_OK, "-MAYBE" },
    { "INCRBYFLOAT key 0.5\r\n", OP_INCRBYFLOAT, ZGRID_OK, "-MAYBE" },
    { "APPEND key 1\r\n", OP_APPEND, ZGRID_OK, "-MAYBE" },
    { "SETRANGE key 1 x\r\n", OP_SETRANGE, ZGRID_OK, "-MAYBE" },
    { "PERSIST key\r\n", OP_PERSIST, ZGRID_OK, "-MAYBE" },
    { "LPOP key\r\n", OP_UPDATE, ZGRID_OK, "-MAYBE" },
    { "DM.GETPUT map key 1\r\n", OP_GETPUT, ZGRID_OK, "-MAYBE" },
    { "DM.GETPUT map key 1 RW\r\n", OP_GETPUT, ZGRID_OK, "-MAYBE" },
    { "DM.INCR map key 1\r\n", OP_INCR, ZGRID_OK, "-MAYBE" },
    { "DM.INCRBYFLOAT map key 0.5\r\n", OP_INCRBYFLOAT, ZGRID_OK, "-MAYBE" },
    { "GETEX key EX 5\r\n", OP_EXEC, ZGRID_OK, "-MAYBE" },
    { "MULTI\r\nGETDEL key\r\nEXEC\r\n", OP_EXEC, ZGRID_OK, "+OK\r\n+QUEUED\r\n*1\r\n-MAYBE" },
    { "MULTI\r\nSET key 1 NX GET\r\nEXEC\r\n", OP_EXEC, ZGRID_OK, "+OK\r\n+QUEUED\r\n*1\r\n-MAYBE" },
    { "SET key 1\r\n", OP_PUT, ZGRID_OK, "+OK" },
    { "SET key 1 NX\r\n", OP_PUT, ZGRID_EXISTS, "$-1" },
    { "DM.CAS map key 0 1\r\n", OP_CAS, ZGRID_MISMATCH, ":0" },
};

TEST_LOOP (a_value_that_was_not_kept_for_a_retry_is_not_made_up, 0, sizeof s_dropped / sizeof s_dropped[0])
{
    bytes_t commands = bytes_str (s_dropped[_i].commands);
    gateway_body_t body;
    mp_reader_t reader;
    request_t request = { 0 };
    size_t room;
    redis_rig_set_view (&s_rig, 1, 1);
    memcpy (redis_connection_room (s_rig.talks[0], &room), commands.data, commands.size);
    redis_connection_read (s_rig.talks[0], commands.size);
    gateway_settle (s_rig.gateway);
    ck_assert (gateway_body (s_rig.gateway, &body) && wire_open (body.body, &reader));
    while (request.op != s_dropped[_i].op)
        ck_assert_int_eq (wire_next_request (&reader, &request), WIRE_RECORD);
    buf_t reply = BUF_INIT;
    wire_begin (&reply);
    wire_reply (&reply, request.id, s_dropped[_i].status, value_nil (), 1,
                &(meta_t) { .given = META_dropped });
    gateway_receive (s_rig.gateway, buf_bytes (&reply));
    buf_clear (&reply);
    redis_rig_turn (&s_rig);
    bytes_t said = buf_bytes (&s_rig.said[0]);
    ck_assert_msg (bytes_strip_prefix (&said, s_dropped[_i].reply), "%s: %.*s", s_dropped[_i].commands,
                   (int) said.size, (const char *) said.data);
}

TEST (bitmaps_and_hyperloglogs_work_on_one_key_and_on_several)
{
    static const redis_line_t lines[] = {
        { "SETBIT a 300 1", ":0" }, { "SETBIT a 7 1", ":0" },   { "GETBIT a 7", ":1" },
        { "BITPOS a 1 1", ":300" }, { "BITOP NOT b a", ":38" }, { "BITCOUNT b", ":302" },
        { "PFADD h x y", ":1" },    { "PFADD h x", ":0" },      { "PFADD i y z", ":1" },
        { "PFCOUNT h i", ":3" },    { "PFMERGE h i", "+OK" },   { "PFCOUNT h", ":3" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (parts_of_strings_are_read_and_changed_at_the_primary)
{
    static const redis_line_t lines[] = {
        { "BITFIELD a", "*0" },
        { "BITFIELD a GET u8 0", "*1\r\n:0" },
        { "GETRANGE a 0 -1", "$0\r\n" },
        { "EXISTS a", ":0" },
        { "BITFIELD a SET u16 56 16706 INCRBY u8 64 1 GET u16 56", "*3\r\n:0\r\n:67\r\n:16707" },
        { "GETRANGE a -2 100", "$2\r\nAC" },
        { "SUBSTR a -20 -30", "$0\r\n" },
        { "BITFIELD a OVERFLOW FAIL SET u2 800 4", "*1\r\n$-1" },
        { "BITFIELD a SET u8 56 65 GET i64 9000", "*2\r\n:65\r\n:0" },
        { "STRLEN a", ":101" },
        { "BITFIELD_RO a SET u8 0 1", "-ERR BITFIELD_RO only supports the GET subcommand" },
        { "MULTI", "+OK" },
        { "BITFIELD a INCRBY u8 56 1", "+QUEUED" },
        { "GETRANGE a 7 7", "+QUEUED" },
        { "EXEC", "*2\r\n*1\r\n:66\r\n$1\r\nB" },
    };
    REDIS_PLAY (&s_rig, lines);
    ck_assert (s_rig.reads <= 1); // Only EXISTS may fetch the string
}

//  A map whose name has the greatest length cannot be queried, so the gateway fetches the whole string.
TEST (parts_of_strings_are_also_read_at_the_gateway)
{
    static const redis_line_t lines[] = {
        { "BITFIELD a", "*0" },
        { "BITFIELD a GET u8 0", "*1\r\n:0" },
        { "GETRANGE a 0 -1", "$0\r\n" },
        { "SET a xyAC", "+OK" },
        { "BITFIELD_RO a GET u16 16 GET i64 9000", "*2\r\n:16707\r\n:0" },
        { "GETRANGE a -2 100", "$2\r\nAC" },
        { "SUBSTR a -20 -30", "$0\r\n" },
        { "STRLEN a", ":4" },
    };
    static char name[WIRE_MAP_NAME_MAX + 1];
    gateway_config_t config = redis_rig_config ();
    config.map = memset (name, 'm', WIRE_MAP_NAME_MAX);
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    REDIS_PLAY (&s_rig, lines);
}
