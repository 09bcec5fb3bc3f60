//  check_job_schedule: attempts, dead letters, delays and statistics of native queues.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "lib/command_rig.h"
#include "lib/test.h"
#include "storage/companions/job_lease.h"
#include "protocol/queue_keys.h"
#include "protocol/slot.h"

typedef struct {
    char receipt[LEASE_RECEIPT_DIGITS + 1];
} job_t;

static rig_t s_rig;

static void
s_set_up (void)
{
    rig_open (&s_rig, 1, 1);
}

static void
s_tear_down (void)
{
    mem_fail_at (0);
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

static unsigned
s_update (const char *command, const char *options)
{
    char line[100];
    snprintf (line, sizeof line, "%s", command);
    rig_request_t request = rig_command_request (line);
    request.options = rig_words (OP_UPDATE, NULL, NULL, options).options;
    return rig_ask (&s_rig, &request).status;
}

//  The job must start with `expected`.
static job_t
s_take (const char *options, const char *expected, uint64_t attempts)
{
    job_t job = { "" };
    answer_t answer = rig_do (&s_rig, OP_TAKE, "q", NULL, options);
    const char *text = answer_text (answer);
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    ck_assert_msg (strncmp (text + 2 + LEASE_RECEIPT_DIGITS, expected, strlen (expected)) == 0,
                   "%.40s is not %s", text, expected);
    ck_assert_uint_eq (answer.meta.given & META_attempts ? answer.meta.attempts : 1, attempts);
    memcpy (job.receipt, text + 1, LEASE_RECEIPT_DIGITS);
    return job;
}

static unsigned
s_ack (job_t job, const char *options)
{
    return rig_do (&s_rig, OP_ACK, "q", job.receipt, options).status;
}

//  Returns "ready leased delayed dead".
static const char *
s_counts (void)
{
    static char text[100];
    mp_reader_t reader = mp_of (rig_do (&s_rig, OP_JOBS, "q", NULL, "").value.bytes);
    uint32_t pairs;
    uint64_t counts[4] = { 0 };
    ck_assert (mp_map (&reader, &pairs) && pairs == 4);
    for (unsigned at = 0; at < 4; at++)
        ck_assert (mp_skip (&reader) && mp_uint (&reader, &counts[at]));
    snprintf (text, sizeof text, "%d %d %d %d", (int) counts[0], (int) counts[1], (int) counts[2],
              (int) counts[3]);
    return text;
}

TEST_CASE ("jobs", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_failing_job_becomes_a_dead_letter)
{
    rig_command (&s_rig, "RPUSH q a a b");
    s_ack (s_take ("attempts=2", "a", 1), "release");
    s_ack (s_take ("attempts=2", "a", 2), "release unseen");
    RIG_EXPECT (&s_rig, "[a a b]", "LRANGE q 0 -1");
    s_take ("attempts=2 px=100", "a", 2);
    ck_assert_str_eq (s_counts (), "2 1 0 0");
    rig_pass (&s_rig, 2000);
    s_ack (s_take ("attempts=1", "a", 1), "release delay=100");
    RIG_EXPECT (&s_rig, "[a a]", "LRANGE {q}.dead 0 -1");
    ck_assert_str_eq (s_counts (), "1 0 0 2");
}

TEST (no_job_is_lost_to_a_key_of_another_type)
{
    rig_command (&s_rig, "RPUSH q a b");
    rig_do (&s_rig, OP_PUT, "{q}.dead", "text", "");
    rig_do (&s_rig, OP_PUT, "{q}.zgrid-delayed", "text", "");
    s_ack (s_take ("attempts=1", "a", 1), "release");
    ck_assert_uint_eq (s_ack (s_take ("", "b", 1), "release delay=5"), ZGRID_WRONGTYPE);
    ck_assert_str_eq (s_counts (), "1 1 0 0");
}

TEST (jobs_whose_leases_end_together_keep_their_order)
{
    char name[16];
    for (unsigned at = 0; at < 3000; at++)
        rig_command (&s_rig, "RPUSH q %u", at);
    for (unsigned round = 1; round <= 3; round++) {
        for (unsigned at = 0; at < 2000; at++) {
            snprintf (name, sizeof name, "%u]", at);
            s_take ("px=500", name, round);
        }
        rig_pass (&s_rig, 4000);
    }
}

TEST (tags_survive_commands_and_leak_no_nodes)
{
    rig_command (&s_rig, "RPUSH q a*600 b*512 c d*700");
    const job_t jobs[] = { s_take ("", "a", 1), s_take ("", "b", 1), s_take ("", "c", 1),
                           s_take ("", "d", 1) };
    for (unsigned at = 0; at < 4; at++)
        s_ack (jobs[at], "release");
    ck_assert_uint_eq (rig_do (&s_rig, OP_COPY, "q", "{q}copy", "").status, ZGRID_OK);
    RIG_EXPECT (&s_rig, "1", "LREM {q}copy 0 a*600");
    RIG_EXPECT (&s_rig, "OK", "LSET {q}copy 0 e*900");
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENAME, "{q}copy", "q", "").status, ZGRID_OK);
    s_ack (s_take ("px=100", "e", 2), "");
    rig_do (&s_rig, OP_DEL, "q", NULL, "");
    rig_pass (&s_rig, 40000);
    ck_assert_uint_eq (rig_companion_entries (&s_rig), 0);
}

TEST (delayed_jobs_become_ready_in_the_order_of_their_times)
{
    s_update ("RPUSH q d", "queue delay=2000");
    s_update ("RPUSH q b c", "queue delay=1000");
    s_update ("RPUSH q a", "queue delay=0");
    s_ack (s_take ("", "a", 1), "release delay=1000");
    rig_pass (&s_rig, 999);
    ck_assert_uint_eq (rig_do (&s_rig, OP_WAIT, "q", NULL, "wait=0").status, ZGRID_NOTFOUND);
    ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "q", NULL, "").status, ZGRID_NOTFOUND);
    rig_pass (&s_rig, 1);
    ck_assert_str_eq (s_counts (), "3 0 1 0");
    ck_assert_uint_eq (rig_do (&s_rig, OP_WAIT, "q", NULL, "wait=0").status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_WAIT, "q", NULL, "wait=0 plain").status, ZGRID_NOTFOUND);
    s_take ("", "b]", 1);
    s_take ("", "c]", 1);
    s_take ("", "a]", 2);
    ck_assert_str_eq (s_counts (), "0 3 1 0");
    RIG_EXPECT (&s_rig, "1", "ISQUEUE {q}.zgrid-delayed");
}

TEST_LOOP (running_out_of_memory_loses_no_delayed_job, 1, 40)
{
    s_update ("RPUSH q a*600 b c*600", "queue delay=10");
    rig_pass (&s_rig, 10);
    mem_fail_at ((unsigned) _i);
    rig_do (&s_rig, OP_TAKE, "q", NULL, "px=100");
    mem_fail_at (0);
    rig_pass (&s_rig, 3000);
    ck_assert_str_eq (s_counts (), "3 0 0 0");
}

TEST (bad_options_change_nothing)
{
    ck_assert_uint_eq (s_update ("RPUSH q a", "delay=5"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_update ("LPUSH q a", "queue delay=5"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_update ("RPUSH q a", "queue delay=5 ex=5"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_update ("RPUSH {q}.zgrid-delayed a", "queue delay=5"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_update ("RPUSH q} a", "queue delay=5"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_update ("RPUSH q a", "queue delay=18446744073709551615"), ZGRID_TOOBIG);
    ck_assert_uint_eq (s_update ("RPUSH q a", "px=0"), ZGRID_MALFORMED);
    rig_command (&s_rig, "RPUSH q a");
    ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "q", NULL, "attempts=65536").status, ZGRID_MALFORMED);
    ck_assert_uint_eq (s_ack (s_take ("", "a", 1), "delay=5"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_counts (), "0 1 0 0");
}

TEST (an_update_sets_its_ttl_even_if_no_element_changes)
{
    s_update ("SADD s a", "px=500");
    ck_assert_int_eq (rig_do (&s_rig, OP_TTL, "s", NULL, "").value.integer, 500);
    s_update ("SADD s a", "ex=2");
    ck_assert_int_eq (rig_do (&s_rig, OP_TTL, "s", NULL, "").value.integer, 2000);
    s_update ("SADD s b", "pxat=1");
    RIG_EXPECT (&s_rig, "0", "SCARD s");
}

TEST (related_keys_share_the_slot_of_their_queue)
{
    static const char *const names[] = { "q", "{q}", "a{b}c}", "{", "a{b", "{q}.dead" };
    buf_t key = BUF_INIT;
    for (size_t at = 0; at < sizeof names / sizeof names[0]; at++) {
        ck_assert (queue_key_with (bytes_str (names[at]), QUEUE_SCHEDULE, &key));
        ck_assert_uint_eq (slot_of_key (buf_bytes (&key)), slot_of_key (bytes_str (names[at])));
        ck_assert (bytes_equal (queue_key_of_schedule (buf_bytes (&key)), bytes_str (names[at])));
    }
    ck_assert (!queue_key_with (bytes_str ("{}"), QUEUE_DEAD, &key));
    buf_clear (&key);
}
