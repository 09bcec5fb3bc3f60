//  check_command_stats: commands are counted and timed, and slow ones are logged with their arguments.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/connection/gateway_access.h"

static redis_rig_t s_rig;
static uint64_t s_time, s_step, s_readings;

//  Each reading takes s_step.
static uint64_t
s_clock (void)
{
    s_readings++;
    return s_rig.moment.now * 1000000 + (s_time += s_step);
}

static void
s_set_up (void)
{
    gateway_config_t config = redis_rig_config ();
    config.clock = s_clock;
    config.slow = 10000000;
    s_time = s_step = 0;
    redis_rig_open (&s_rig, &config);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

//  Returns the replies.
static const char *
s_send (const char *lines)
{
    buf_reset (&s_rig.said[0]);
    redis_rig_send (&s_rig, 0, bytes_str (lines));
    buf_add (&s_rig.said[0], "", 1);
    return (const char *) s_rig.said[0].data;
}

static uint32_t
s_logged (void)
{
    return slow_log_count (gateway_command_stats (s_rig.gateway)->slow);
}

#define S_HAS(text, part) ck_assert_msg (strstr (text, part), "%s lacks %s", text, part)

TEST_CASE ("command statistics", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (calls_failures_and_rejections_are_counted_until_a_reset)
{
    s_send ("SET a x\r\nINCR a\r\nGET\r\nMULTI\r\nSET a y\r\nEXEC\r\nMULTI\r\nSET a z\r\nDISCARD\r\n");
    const char *info = s_send ("INFO commandstats\r\n");
    S_HAS (info, "cmdstat_set:calls=2,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=0");
    S_HAS (info, "cmdstat_incr:calls=1,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=1");
    S_HAS (info, "cmdstat_get:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0");
    s_send ("CONFIG RESETSTAT\r\n");
    ck_assert_ptr_null (strstr (s_send ("INFO commandstats\r\n"), "cmdstat_set"));
}

TEST (histograms_add_up_by_powers_of_two)
{
    static const uint64_t times[] = { 500, 1500, 1500, 9000 };
    for (size_t at = 0; at < 4; at++) {
        s_step = times[at];
        s_send ("SET a b\r\n");
    }
    ck_assert_str_eq (s_send ("LATENCY HISTOGRAM get SET\r\n"),
                      "*2\r\n$3\r\nset\r\n*4\r\n$5\r\ncalls\r\n:4\r\n$14\r\nhistogram_usec\r\n*6\r\n"
                      ":1\r\n:1\r\n:2\r\n:3\r\n:16\r\n:4\r\n");
    S_HAS (s_send ("INFO latencystats\r\n"), "latency_percentiles_usec_set:p50=1.5");
}

TEST (a_pipeline_reads_the_clock_twice)
{
    redis_rig_warm (&s_rig, 0);
    s_readings = 0;
    s_send ("SET a 1\r\nSET b 2\r\nINCR c\r\nSET d 4\r\nSET e 5\r\nSET f 6\r\n");
    ck_assert_uint_eq (s_readings, 2);
}

TEST (a_slow_command_is_logged_with_its_arguments_and_client)
{
    s_send ("CLIENT SETNAME web\r\n");
    s_step = 20000000;
    s_send ("LRANGE jobs 0 -1\r\n");
    s_step = 0;
    S_HAS (s_send ("SLOWLOG GET\r\n"), ":20000\r\n*4\r\n$6\r\nLRANGE\r\n$4\r\njobs\r\n$1\r\n0\r\n$2\r\n-1\r\n"
                                       "$15\r\n127.0.0.1:50000\r\n$3\r\nweb\r\n");
    ck_assert_str_eq (s_send ("SLOWLOG LEN\r\nSLOWLOG RESET\r\nSLOWLOG LEN\r\n"), ":1\r\n+OK\r\n:0\r\n");
}

TEST (long_commands_are_shortened)
{
    char line[1100] = "SET key ";
    memset (line + strlen (line), 'v', 1000);
    snprintf (line + strlen (line), 8, " EX 5\r\n");
    s_step = 20000000;
    s_send (line);
    const char *log = s_send ("SLOWLOG GET\r\n");
    S_HAS (log, "v... (872 more bytes)\r\n");
    S_HAS (log, "... (2 more arguments)\r\n");
}

TEST (delayed_simple_commands_do_not_fill_the_log)
{
    s_step = 20000000;
    for (int at = 0; at < 5; at++)
        s_send ("SET a b\r\n");
    ck_assert_uint_eq (s_logged (), 1);
    redis_rig_pass (&s_rig, 1000);
    s_send ("SET a b\r\n");
    ck_assert_uint_eq (s_logged (), 2);
}

TEST (waiting_for_an_element_is_not_slow)
{
    s_rig.parks = true;
    redis_rig_set_view (&s_rig, 1, 1);
    s_send ("BLPOP jobs 1\r\n");
    redis_rig_pass (&s_rig, 1100);
    s_send ("BLPOP jobs 0\r\n");
    redis_rig_pass (&s_rig, 1000);
    redis_rig_send (&s_rig, 1, bytes_str ("RPUSH jobs a\r\n"));
    S_HAS (s_send ("INFO commandstats\r\n"), "cmdstat_blpop:calls=2,usec=0,");
    ck_assert_uint_eq (s_logged (), 0);
}

TEST (the_slow_log_never_shows_a_lock_token)
{
    s_step = 20000000;
    s_send ("DM.LOCKLEASE jobs nightly 987654321 30\r\n");
    s_send ("DM.PLOCKLEASE jobs nightly 987654321 500\r\n");
    s_send ("DM.UNLOCK jobs nightly 987654321\r\n");
    ck_assert_uint_eq (s_logged (), 3);
    s_step = 0;
    const char *log = s_send ("SLOWLOG GET\r\n");
    S_HAS (log, "nightly\r\n$10\r\n(redacted)\r\n$2\r\n30\r\n");
    ck_assert_ptr_null (strstr (log, "987654321"));
}
