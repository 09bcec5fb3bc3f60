//  check_cmd_latency: SLOWLOG and LATENCY tell the node's statistics in the form of Redis.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"

static redis_rig_t s_rig;
static buf_t s_rows;

static void
s_set_up (void)
{
    redis_rig_open (&s_rig, NULL);
    buf_reset (&s_rows);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
    buf_clear (&s_rows);
}

static void
s_add_number (const char *name, uint64_t number)
{
    wire_add_text (&s_rows, name);
    wire_add_uint (&s_rows, number);
}

static void
s_add_word (const char *name, const char *word)
{
    wire_add_text (&s_rows, name);
    wire_add_text (&s_rows, word);
}

//  Two slow records, the newest first, which took 3 ms and 5 ms.
static void
s_add_slow (void)
{
    wire_add_array (&s_rows, 2);
    for (uint64_t number = 2; number; number--) {
        wire_add_map (&s_rows, 9);
        s_add_number ("at", number * 1000);
        s_add_number ("actor", 1);
        s_add_number ("number", number);
        s_add_number ("took_ns", number == 2 ? 3000000 : 5000000);
        s_add_number ("later", 1); // A name of a later version
        s_add_word ("op", "PUT");
        s_add_word ("map", "m");
        s_add_word ("key", number == 2 ? "b" : "a");
        s_add_word ("address", "c");
    }
    s_rig.rows = buf_bytes (&s_rows);
}

#define S_SECOND "*6\r\n:2000002\r\n:2\r\n:3000\r\n*3\r\n$3\r\nPUT\r\n$1\r\nm\r\n$1\r\nb\r\n$1\r\nc\r\n$0\r\n"
#define S_FIRST "*6\r\n:1000001\r\n:1\r\n:5000\r\n*3\r\n$3\r\nPUT\r\n$1\r\nm\r\n$1\r\na\r\n$1\r\nc\r\n$0\r\n"

TEST_CASE ("statistics", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (slow_native_requests_are_in_the_slow_log)
{
    static const redis_line_t lines[] = {
        { "SLOWLOG LEN", ":0" }, // This node keeps none: stats.slow is 0
        { "CONFIG SET slowlog-log-slower-than 3000", "+OK" },
        { "SLOWLOG LEN", ":2" },
        { "SLOWLOG GET", "*2\r\n" S_SECOND "\r\n" S_FIRST },
        { "SLOWLOG GET 1", "*1\r\n" S_SECOND },
        { "CONFIG SET slowlog-log-slower-than 3001", "+OK" },
        { "SLOWLOG GET -1", "*1\r\n" S_FIRST },
        { "CONFIG SET slowlog-max-len 0", "+OK" },
        { "SLOWLOG LEN", ":0" },
        { "CONFIG SET slowlog-max-len 128", "+OK" },
        { "SLOWLOG RESET", "+OK" },
        { "SLOWLOG GET", "*0" },
    };
    s_add_slow ();
    REDIS_PLAY (&s_rig, lines);
}

TEST (slow_records_are_samples_of_latency)
{
    static const redis_line_t lines[] = {
        { "LATENCY LATEST", "*0" },
        { "CONFIG SET latency-monitor-threshold 3", "+OK" },
        { "LATENCY LATEST", "*1\r\n*4\r\n$7\r\ncommand\r\n:2\r\n:3\r\n:5" },
        { "LATENCY HISTORY command", "*2\r\n*2\r\n:1\r\n:5\r\n*2\r\n:2\r\n:3" },
        { "LATENCY HISTORY fork", "*0" },
        { "LATENCY RESET fork", ":0" },
        { "LATENCY RESET", ":1" },
        { "LATENCY LATEST", "*0" },
    };
    s_add_slow ();
    REDIS_PLAY (&s_rig, lines);
}
