//  check_op_own: owned tables under repeated and late requests, invalid input, and a lack of memory.
//  SPDX-License-Identifier: MPL-2.0
#include <signal.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/locks/keep_record.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/requests/call.h"

static rig_t s_rig;
static buf_t s_words;
static uint64_t s_token, s_stored;

static void
s_setup (void)
{
    rig_open (&s_rig, 1, 1);
    s_token = s_stored = 0;
}

static void
s_teardown (void)
{
    rig_verify (&s_rig);
    rig_close (&s_rig);
    buf_clear (&s_words);
}

//  Builds an OWN that sets the rows from 0 to count - 1 to a value, or removes them if it is NULL.
static rig_request_t
s_request (uint64_t step, const char *options, uint32_t count, const char *value)
{
    rig_request_t request = rig_words (OP_OWN, "table", NULL, options);
    buf_reset (&s_words);
    wire_add_array (&s_words, 2 * count);
    for (uint32_t row = 0; row < count; row++) {
        char field[16];
        snprintf (field, sizeof field, "%u", row);
        wire_add_text (&s_words, field);
        if (value)
            wire_add_text (&s_words, value);
        else
            wire_add_nil (&s_words);
    }
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&s_words) };
    request.options.given |= OPT_px | OPT_instance | OPT_step | (s_token ? OPT_owner | OPT_stored : 0);
    request.options.time = 3000;
    request.options.instance = 7;
    request.options.step = step;
    request.options.owner = s_token;
    request.options.stored = s_stored;
    return request;
}

//  The owner never sees the reply.
static answer_t
s_lose (uint64_t step, const char *options, uint32_t count, const char *value)
{
    rig_request_t request = s_request (step, options, count, value);
    return rig_ask (&s_rig, &request);
}

static unsigned
s_own (uint64_t step, const char *options, uint32_t count, const char *value)
{
    answer_t answer = s_lose (step, options, count, value);
    if (answer.status == ZGRID_OK) {
        s_token = (uint64_t) answer.value.integer;
        s_stored = answer.version;
    }
    return answer.status;
}

static unsigned
s_renew (void)
{
    rig_request_t request = rig_words (OP_RENEW, "table", NULL, "");
    request.value = value_int ((int64_t) s_token);
    request.options.given |= OPT_stored;
    request.options.stored = s_stored;
    return rig_ask (&s_rig, &request).status;
}

//  Returns -1 if the key does not exist.
static int64_t
s_rows (void)
{
    rig_request_t request = rig_words (OP_QUERY, "table", NULL, "");
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = bytes_str ("\x91\xa4HLEN") };
    answer_t answer = rig_ask (&s_rig, &request);
    return answer.version ? answer.value.integer : -1;
}

TEST_CASE ("owned tables", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (a_table_outlives_its_rows_and_costs_no_writes_while_it_is_idle)
{
    ck_assert_uint_eq (s_own (1, "reset", 5000, "value"), ZGRID_OK);
    ck_assert_int_eq (s_rows (), 5000);
    ck_assert_uint_eq (s_own (2, "", 5000, NULL), ZGRID_OK);
    for (int round = 0; round < 3; round++) {
        rig_pass (&s_rig, 2900);
        ck_assert_uint_eq (s_renew (), ZGRID_OK);
    }
    ck_assert_int_eq (s_rows (), 0);
    ck_assert_uint_eq (s_rig.storage[0]->partitions[0].sequence, s_stored);
}

TEST (a_lapse_removes_the_head_at_once_and_the_nodes_in_the_background)
{
    ck_assert_uint_eq (s_own (1, "reset", 10000, "value"), ZGRID_OK);
    rig_verify (&s_rig);
    rig_pass (&s_rig, 3500);
    ck_assert_int_eq (s_rows (), -1);
    ck_assert_uint_eq (s_own (2, "", 1, "value"), ZGRID_NOTFOUND);
    rig_pass (&s_rig, 10000);
    ck_assert_uint_eq (s_rig.storage[0]->pool.used_bytes, 0);
}

TEST_LOOP_SIGNAL (the_inspector_finds_a_table_that_its_record_does_not_cover, SIGABRT, 0, 1)
{
    ck_assert_uint_eq (s_own (1, "reset", 5, "value"), ZGRID_OK);
    keep_record_next (&s_rig.storage[0]->partitions[0].locks)->seq--;
    rig_verify (&s_rig);
}

TEST (repeated_and_late_requests_change_nothing)
{
    answer_t first = s_lose (1, "reset", 3, "value");
    ck_assert_uint_eq (s_lose (1, "reset", 3, "value").version, first.version);
    ck_assert_uint_eq (s_own (3, "reset", 2, "value"), ZGRID_OK);
    ck_assert_int_eq ((int64_t) s_token, first.value.integer);
    ck_assert_uint_eq (s_own (2, "reset", 9, "value"), ZGRID_MISMATCH);
    ck_assert_uint_eq (s_own (2, "", 2, NULL), ZGRID_MISMATCH);
    ck_assert_int_eq (s_rows (), 2);
}

TEST (a_table_that_a_late_request_has_recreated_counts_as_lapsed)
{
    ck_assert_uint_eq (s_own (1, "reset", 1, "value"), ZGRID_OK);
    ck_assert_uint_eq (s_own (3, "", 5, "value"), ZGRID_OK);
    rig_pass (&s_rig, 3500);
    ck_assert_uint_eq (s_lose (2, "reset", 1, "value").status, ZGRID_OK);
    ck_assert_uint_eq (s_renew (), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_own (4, "", 1, "value"), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_own (5, "reset", 5, "value"), ZGRID_OK);
    ck_assert_uint_eq (s_lose (6, "reset", 5, "value").status, ZGRID_OK);
    ck_assert_uint_eq (s_renew (), ZGRID_OK);
}

TEST (a_claim_recognizes_its_own_entry_after_a_lost_reply)
{
    rig_request_t claim = rig_words (OP_KEEP, "rank", "mine", "nx px=3000");
    claim.options.given |= OPT_instance;
    claim.options.instance = 7;
    int64_t first = rig_ask (&s_rig, &claim).value.integer;
    ck_assert_int_eq (rig_ask (&s_rig, &claim).value.integer, first);
    rig_request_t other = claim;
    other.options.instance = 8;
    ck_assert_uint_eq (rig_ask (&s_rig, &other).status, ZGRID_EXISTS);

    rig_pass (&s_rig, 3500);
    claim.options.given |= OPT_owner;
    claim.options.owner = (uint64_t) first;
    int64_t second = rig_ask (&s_rig, &claim).value.integer;
    ck_assert_int_gt (second, first);
    ck_assert_int_eq (rig_ask (&s_rig, &claim).value.integer, second);
}

TEST (invalid_requests_store_nothing)
{
    static const char *const values[] = { "\x91\xa1x", "\x92\xa1x\x01", "\x92\xc0\xa1x", "\x81\xa1x\xa1y" };
    for (size_t at = 0; at < sizeof values / sizeof *values; at++) {
        rig_request_t request = s_request (1, "reset", 0, NULL);
        request.value.bytes = bytes_str (values[at]);
        ck_assert_uint_eq (rig_ask (&s_rig, &request).status, ZGRID_MALFORMED);
    }
    ck_assert_uint_eq (s_own (0, "reset", 1, "value"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_own (1, "", 1, "value"), ZGRID_MALFORMED);
    ck_assert_uint_eq (s_own (1, "reset", WIRE_OWN_ROWS_MAX + 1, "value"), ZGRID_TOOBIG);
    ck_assert_int_eq (s_rows (), -1);
}

TEST (rows_that_are_refused_still_renew_the_table)
{
    ck_assert_uint_eq (s_own (1, "reset", 1, "value"), ZGRID_OK);
    for (uint64_t step = 2; step < 5; step++) {
        rig_pass (&s_rig, 2000);
        ck_assert_uint_eq (s_own (step, "", WIRE_OWN_ROWS_MAX + 1, NULL), ZGRID_TOOBIG);
    }
    ck_assert_int_eq (s_rows (), 1);
}

TEST (a_full_disk_takes_only_removals)
{
    static copies_t copies;
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&copies, 2, 2, &config);
    rig_t primary = {
        .storage = { copies.storage[0] }, .actors = 1, .partitions = 1, .moment.now = copies.now
    };
    rig_request_t request = s_request (1, "reset", 500, "value");
    s_token = (uint64_t) rig_ask (&primary, &request).value.integer;
    storage_halt (copies.storage[0], HALT_FULL, copies.now);
    request = s_request (2, "", 600, "value");
    request.options.given &= ~OPT_stored;
    ck_assert_uint_eq (rig_ask (&primary, &request).status, ZGRID_UNAVAILABLE);
    request = s_request (3, "", 100, NULL);
    request.options.given &= ~OPT_stored;
    ck_assert_uint_eq (rig_ask (&primary, &request).status, ZGRID_OK);
    buf_clear (&primary.body);
    buf_clear (&primary.out);
    buf_clear (&primary.attached);
    copies_close (&copies);
}

//  A table that had lost its record could never be removed by a lapse.
TEST_LOOP (a_failed_allocation_leaves_the_old_rows_or_the_new_ones_with_their_owner, 0, 2)
{
    unsigned failures = 0;
    for (uint64_t countdown = 1; countdown < 60; countdown++) {
        rig_close (&s_rig);
        s_setup ();
        ck_assert_uint_eq (s_own (1, "reset", 300, "value"), ZGRID_OK);
        rig_request_t request = s_request (2, _i ? "reset" : "", 600, "another value");
        ck_assert (buf_reserve (&s_rig.body, 2 * s_words.size)); // Only the storage may lack memory
        mem_fail_at (countdown);
        (void) rig_ask (&s_rig, &request);
        mem_fail_at (0);
        int64_t rows = s_rows ();
        failures += rows == 300;
        ck_assert (rows == 300 || rows == 600);
        ck_assert_uint_eq (s_renew (), ZGRID_OK);
        rig_verify (&s_rig);
        rig_pass (&s_rig, 10000);
        ck_assert_uint_eq (s_rig.storage[0]->pool.used_bytes, 0);
    }
    ck_assert_uint_gt (failures, 0);
}
