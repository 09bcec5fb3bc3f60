//  check_dead_letter: dead letters keep the reason for their failure, and REQUEUE returns them.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "data/partition/intent.h"
#include "lib/command_rig.h"
#include "lib/test.h"
#include "storage/queues/dead_letter.h"
#include "monitoring/statistics/stats.h"

#define DEAD "{q}.dead"

static rig_t s_rig;
static lease_t s_lease;
static view_t *s_view;
static char s_receipt[LEASE_RECEIPT_DIGITS + 1];

static void
s_set_up (void)
{
    const member_t member = { .id = 1, .weight = 100, .actors = 1, .generation = 1 };
    rig_open (&s_rig, 1, 1);
    lease_set (&s_lease, LEASE_FOREVER, 1);
    storage_join (s_rig.storage[0], 1, &s_lease, &(storage_port_t) { .arg = NULL });
    s_view = view_new (1);
    ck_assert (s_view && view_add_member (s_view, &member));
    s_view->cluster = 7;
    s_view->parts[0] = (part_t) { .epoch = 1, .primary = 1, .reps_count = 1, .reps = { 1 } };
    s_view->version++;
    ck_assert (storage_set_view (s_rig.storage[0], s_view, s_rig.moment.now));
}

static void
s_tear_down (void)
{
    mem_fail_at (0);
    rig_verify (&s_rig);
    rig_close (&s_rig);
    view_destroy (&s_view);
}

//  Returns the job's reason, and sets s_receipt.
static const char *
s_take (const char *key, const char *options)
{
    static char reason[2 * JOB_REASON_MAX];
    answer_t answer = rig_do (&s_rig, OP_TAKE, key, NULL, options);
    mp_reader_t reader = mp_of (answer.value.bytes);
    uint32_t count;
    bytes_t receipt, text = answer.meta.given & META_reason ? answer.meta.reason : bytes_str ("none");
    ck_assert (answer.status == ZGRID_OK && mp_array (&reader, &count) && mp_bytes (&reader, &receipt));
    memcpy (s_receipt, receipt.data, LEASE_RECEIPT_DIGITS);
    snprintf (reason, sizeof reason, "%.*s", (int) text.size, (const char *) text.data);
    return reason;
}

static unsigned
s_send (rig_request_t request, buf_t *tree)
{
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) };
    unsigned status = rig_ask (&s_rig, &request).status;
    buf_clear (tree);
    return status;
}

static unsigned
s_ack (const char *key, const char *reason, const char *options)
{
    buf_t tree = BUF_INIT;
    wire_add_array (&tree, 2);
    wire_add_text (&tree, s_receipt);
    wire_add_text (&tree, reason);
    return s_send (rig_words (OP_ACK, key, NULL, options), &tree);
}

static void
s_fail_jobs (unsigned count, const char *reason)
{
    while (count--) {
        s_take ("q", "attempts=1");
        ck_assert_uint_eq (s_ack ("q", reason, "release"), ZGRID_OK);
    }
}

static const char *
s_requeue (const char *options)
{
    return answer_text (rig_do (&s_rig, OP_REQUEUE, "q", NULL, options));
}

static const char *
s_list (const char *first)
{
    answer_t answer = rig_do (&s_rig, OP_JOBS, "q", first, "");
    mp_reader_t reader = mp_of (answer.value.bytes);
    uint32_t pairs;
    if (answer.status == ZGRID_OK && mp_map (&reader, &pairs))
        for (uint32_t at = 0; at < 2 * pairs; at++)
            ck_assert (mp_raw (&reader, &answer.value.bytes));
    return answer_text (answer);
}

//  Its first 1,024 bytes end within a character.
static const char *
s_long_reason (void)
{
    static char reason[3001];
    for (size_t at = 0; at + 3 < sizeof reason; at += 3)
        memcpy (reason + at, "\xe2\x82\xac", 4);
    return reason;
}

TEST_CASE ("dead letters", .setup = s_set_up, .teardown = s_tear_down, .timeout = 120);

TEST (only_the_last_attempt_records_its_reason)
{
    rig_command (&s_rig, "RPUSH q a b c");
    s_take ("q", "attempts=2");
    s_ack ("q", "first", "release");
    ck_assert_str_eq (s_take ("q", "attempts=2"), "none");
    s_ack ("q", "second", "release");
    s_fail_jobs (1, "");
    s_take ("q", "attempts=1 px=100");
    rig_pass (&s_rig, 20000);
    RIG_EXPECT (&s_rig, "4", "RPUSH " DEAD " d");
    RIG_EXPECT (&s_rig, "[a b c d]", "LRANGE " DEAD " 0 -1");
    ck_assert_str_eq (s_list ("1"), "[[b released without a reason] [c the lease expired] [d ]]");
    ck_assert_str_eq (s_list ("4"), "[]");
    ck_assert_str_eq (s_take (DEAD, ""), "second");
}

TEST (a_reason_survives_leases_delays_and_copies)
{
    rig_command (&s_rig, "RPUSH q a");
    s_fail_jobs (1, "why");
    ck_assert_str_eq (s_take (DEAD, ""), "why");
    s_ack (DEAD, "other", "release");
    ck_assert_str_eq (s_take (DEAD, "px=100"), "why");
    rig_pass (&s_rig, 20000);
    s_take (DEAD, "");
    s_ack (DEAD, "", "release delay=10");
    rig_pass (&s_rig, 10);
    ck_assert_str_eq (s_take (DEAD, ""), "why");
    s_ack (DEAD, "", "release");
    ck_assert_uint_eq (rig_do (&s_rig, OP_COPY, DEAD, "{q}copy", "").status, ZGRID_OK);
    ck_assert_str_eq (s_take ("{q}copy", ""), "why");
}

TEST (list_commands_see_plain_values_and_leak_no_reasons)
{
    rig_command (&s_rig, "RPUSH q a b*600 c d e");
    s_fail_jobs (5, s_long_reason ());
    RIG_EXPECT (&s_rig, "1", "LREM " DEAD " 0 b*600");
    RIG_EXPECT (&s_rig, "e", "RPOP " DEAD);
    RIG_EXPECT (&s_rig, "OK", "LSET " DEAD " 2 x");
    ck_assert_str_eq (s_list ("2"), "[[x ]]");
    ck_assert_uint_eq (strlen (s_take (DEAD, "px=100")), JOB_REASON_MAX - 1);
    rig_do (&s_rig, OP_ACK, DEAD, s_receipt, "");
    rig_do (&s_rig, OP_DEL, DEAD, NULL, "");
    rig_pass (&s_rig, 60000);
    ck_assert_uint_eq (rig_companion_entries (&s_rig), 0);
}

TEST (requeued_jobs_start_over_at_the_back)
{
    ck_assert_str_eq (s_requeue (""), "[0 0]");
    rig_command (&s_rig, "RPUSH q a b c d");
    s_fail_jobs (3, "why");
    s_take (DEAD, "");
    s_ack (DEAD, "", "release");
    ck_assert_str_eq (s_requeue ("count=0"), "[0 3]");
    ck_assert_str_eq (s_requeue ("count=2"), "[2 1]");
    ck_assert_str_eq (s_requeue (""), "[1 0]");
    RIG_EXPECT (&s_rig, "[d a b c]", "LRANGE q 0 -1");
    for (unsigned at = 0; at < 4; at++)
        ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "q", NULL, "").meta.given, META_ttl);
}

TEST (a_backlog_dies_and_returns_within_a_full_memory)
{
    const memory_limits_t limits = { .bytes = 2U << 20, .policy = MAP_POLICY_NONE };
    unsigned count = 0;
    storage_set_limits (s_rig.storage[0], &limits);
    while (rig_command (&s_rig, "RPUSH q j*200").status == ZGRID_OK)
        count++;
    s_fail_jobs (count, s_long_reason ());
    ck_assert_uint_eq (strlen (s_take (DEAD, "")), JOB_REASON_MAX - 1);
    s_ack (DEAD, "", "release");
    ck_assert_uint_lt (rig_stats (&s_rig).used_bytes, limits.bytes + limits.bytes / 16);
    for (unsigned steps = 0; strcmp (s_requeue (""), "[0 0]") != 0; steps++)
        ck_assert_uint_lt (steps, 100);
    ck_assert_int_eq (rig_command (&s_rig, "LLEN q").value.integer, count);
}

TEST_LOOP (a_failed_allocation_loses_no_job, 1, 30)
{
    rig_command (&s_rig, "RPUSH q a*600 b c*600");
    s_fail_jobs (3, "why");
    mem_fail_at ((unsigned) _i);
    rig_do (&s_rig, OP_REQUEUE, "q", NULL, "");
    mem_fail_at (0);
    s_requeue ("");
    RIG_EXPECT (&s_rig, "3", "LLEN q");
}

TEST_LOOP (keys_that_a_transaction_has_locked_do_not_change, 0, 2)
{
    buf_t condition = BUF_INIT, intent = BUF_INIT, parts = BUF_INIT;
    rig_command (&s_rig, "RPUSH q a b");
    s_fail_jobs (1, "why");
    s_take ("q", "attempts=1");
    intent_add_condition (&condition, bytes_str ("m"), bytes_str (_i ? DEAD : "q"), 0);
    wire_add_text (&parts, "intent");
    intent_write (&intent, &(intent_t) { .parts = { 1, buf_bytes (&parts) },
                                         .conditions = { 1, buf_bytes (&condition) } });
    rig_request_t request = rig_words (OP_PUT, "intent", NULL, "");
    request.map = intent_map ();
    request.value = value_bytes (buf_bytes (&intent));
    ck_assert_uint_eq (rig_ask (&s_rig, &request).status, ZGRID_OK);
    ck_assert_str_eq (s_requeue (""), "TRYAGAIN");
    ck_assert_str_eq (s_list ("0"), "TRYAGAIN");
    ck_assert_uint_eq (s_ack ("q", "why", "release"), ZGRID_TRYAGAIN);
    request.op = OP_DEL;
    request.value = value_nil ();
    rig_ask (&s_rig, &request);
    ck_assert_str_eq (s_requeue (""), "[1 0]");
    buf_clear (&condition);
    buf_clear (&parts);
    buf_clear (&intent);
}

TEST (bad_input_changes_nothing)
{
    rig_command (&s_rig, "RPUSH q a");
    s_take ("q", "attempts=1");
    ck_assert_uint_eq (s_ack ("q", "\xff", "release"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_ack ("q", "why", ""), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_ack ("q", "why", "release"), ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_REQUEUE, "q", "1", "").status, ZGRID_MALFORMED);
    ck_assert_uint_eq (rig_do (&s_rig, OP_REQUEUE, "q}", NULL, "").status, ZGRID_MALFORMED);
    ck_assert_str_eq (s_list ("-1"), "MALFORMED");
    rig_do (&s_rig, OP_PUT, "q", "text", "");
    ck_assert_str_eq (s_requeue (""), "WRONGTYPE");
    RIG_EXPECT (&s_rig, "[a]", "LRANGE " DEAD " 0 -1");
    rig_do (&s_rig, OP_RENAME, "q", DEAD, "");
    ck_assert_str_eq (s_requeue (""), "WRONGTYPE");
}
