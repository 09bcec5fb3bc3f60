//  check_op_queue: TAKE and ACK, and what happens to an element when its lease ends.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "lib/command_rig.h"
#include "lib/test.h"
#include "storage/companions/job_lease.h"
#include "monitoring/statistics/stats.h"

typedef struct {
    char text[LEASE_RECEIPT_DIGITS + 1];
} s_receipt_t;

static rig_t s_rig;

static void
s_set_up (void)
{
    rig_open (&s_rig, 1, 1);
    RIG_EXPECT (&s_rig, "3", "RPUSH q a b c");
}

static void
s_tear_down (void)
{
    mem_fail_at (0);
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

//  `expected` is what follows the receipt in the result.
static s_receipt_t
s_take (const char *key, const char *pop, const char *expected)
{
    s_receipt_t receipt = { "" };
    const char *text = answer_text (rig_do (&s_rig, OP_TAKE, key, pop, "px=1000"));
    ck_assert_uint_gt (strlen (text), 2 + LEASE_RECEIPT_DIGITS);
    ck_assert_str_eq (text + 2 + LEASE_RECEIPT_DIGITS, expected);
    memcpy (receipt.text, text + 1, LEASE_RECEIPT_DIGITS);
    return receipt;
}

static unsigned
s_ack (const char *key, s_receipt_t receipt, const char *options)
{
    return rig_do (&s_rig, OP_ACK, key, receipt.text, options).status;
}

TEST_CASE ("queues", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (an_acknowledged_element_is_gone)
{
    s_receipt_t receipt = s_take ("q", NULL, "a]");
    ck_assert_uint_eq (s_ack ("other", receipt, ""), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_ack ("q", receipt, ""), ZGRID_OK);
    ck_assert_uint_eq (s_ack ("q", receipt, ""), ZGRID_NOTFOUND);
    rig_pass (&s_rig, 10000); // Until the queue's placeholder has expired too
    RIG_EXPECT (&s_rig, "[b c]", "LRANGE q 0 -1");
    ck_assert_uint_eq (rig_companion_entries (&s_rig), 0);
}

TEST (an_element_returns_to_the_end_it_came_from)
{
    s_receipt_t first = s_take ("q", "LPOP", "a]");
    ck_assert_uint_eq (s_ack ("q", s_take ("q", "RPOP", "c]"), "release"), ZGRID_OK);
    rig_pass (&s_rig, 990);
    RIG_EXPECT (&s_rig, "[b c]", "LRANGE q 0 -1");
    rig_pass (&s_rig, 1100);
    RIG_EXPECT (&s_rig, "[a b c]", "LRANGE q 0 -1");
    ck_assert_uint_eq (s_ack ("q", first, ""), ZGRID_NOTFOUND);
    ck_assert_uint_eq (rig_stats (&s_rig).requeued, 2);
}

TEST (an_extended_lease_lasts)
{
    s_receipt_t receipt = s_take ("q", NULL, "a]");
    for (int round = 0; round < 10; round++) {
        rig_pass (&s_rig, 900);
        ck_assert_uint_eq (s_ack ("q", receipt, "px=1000"), ZGRID_OK);
    }
    RIG_EXPECT (&s_rig, "2", "LLEN q");
}

TEST (a_member_of_a_sorted_set_returns_with_its_score_unless_it_was_added_again)
{
    RIG_EXPECT (&s_rig, "2", "ZADD z -inf a 2.5 b");
    s_take ("z", "ZPOPMIN", "a -inf]");
    s_take ("z", "ZPOPMAX", "b 2.5]");
    ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "z", "ZPOPMIN", "").status, ZGRID_NOTFOUND);
    RIG_EXPECT (&s_rig, "1", "ZADD z 7 b");
    rig_pass (&s_rig, 2100);
    RIG_EXPECT (&s_rig, "[[a -inf] [b 7]]", "ZRANGE z 0 -1 WITHSCORES");
}

TEST (a_lease_is_dropped_if_its_key_has_another_type)
{
    s_take ("q", NULL, "a]");
    rig_do (&s_rig, OP_PUT, "q", "string", "");
    rig_pass (&s_rig, 10000);
    ck_assert_str_eq (answer_text (rig_do (&s_rig, OP_GET, "q", NULL, "")), "string");
    ck_assert_uint_eq (rig_companion_entries (&s_rig), 0);
}

TEST (bad_requests_take_nothing)
{
    s_receipt_t receipt = s_take ("q", NULL, "a]");
    ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "q", "LLEN", "").status, ZGRID_MALFORMED);
    ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "q", NULL, "px=0").status, ZGRID_MALFORMED);
    ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "q", "ZPOPMIN", "").status, ZGRID_WRONGTYPE);
    ck_assert_uint_eq (s_ack ("q", (s_receipt_t) { "not a receipt" }, ""), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_ack ("q", receipt, "release px=5"), ZGRID_MALFORMED);
    RIG_EXPECT (&s_rig, "[b c]", "LRANGE q 0 -1");
}

TEST (no_element_is_lost_or_doubled_without_memory)
{
    buf_reserve (&s_rig.body, 1 << 20);
    buf_reserve (&s_rig.out, 1 << 20);
    for (unsigned failing = 1; failing < 40; failing++) {
        ck_assert_uint_eq (rig_command (&s_rig, "LPUSH q v*%u", failing * 4000).status, ZGRID_OK);
        mem_fail_at (failing);
        rig_do (&s_rig, OP_TAKE, "q", NULL, "px=1000");
        mem_fail_at (failing);
        rig_pass (&s_rig, 2100);
        mem_fail_at (0);
        rig_pass (&s_rig, 2100);
        ck_assert_int_eq (rig_command (&s_rig, "LLEN q").value.integer, 3 + failing);
    }
}

TEST (many_leases_that_end_together_all_return)
{
    for (int at = 0; at < 10000; at++) {
        rig_command (&s_rig, "RPUSH many %d", at);
        ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, "many", NULL, "px=1000").status, ZGRID_OK);
    }
    rig_pass (&s_rig, 5000);
    RIG_EXPECT (&s_rig, "10000", "LLEN many");
}

TEST (a_wait_reports_the_length_of_a_key_that_exists_or_has_changed)
{
    answer_t answer = rig_do (&s_rig, OP_WAIT, "q", NULL, "wait=0");
    ck_assert_str_eq (answer_text (answer), "3");
    rig_request_t wait = rig_words (OP_WAIT, "q", NULL, "wait=0 ifversion=0");
    wait.options.ifversion = answer.version;
    ck_assert_uint_eq (rig_ask (&s_rig, &wait).status, ZGRID_NOTFOUND);
    rig_command (&s_rig, "LPOP q");
    ck_assert_str_eq (answer_text (rig_ask (&s_rig, &wait)), "2");
    ck_assert_uint_eq (rig_do (&s_rig, OP_WAIT, "none", NULL, "wait=0").status, ZGRID_NOTFOUND);
}
