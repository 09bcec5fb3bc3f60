//  check_hidden_jobs: leased and delayed jobs are deleted, expired and moved with their queue.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/command_rig.h"
#include "lib/test.h"
#include "monitoring/http/tree.h"
#include "storage/companions/job_lease.h"

static constexpr uint64_t S_LATER_MS = 5000; // After every lease and delay of these tests

static rig_t s_rig;
static char s_receipt[LEASE_RECEIPT_DIGITS + 1];

static void
s_push (const char *key, const char *job, const char *options)
{
    buf_t words = BUF_INIT;
    wire_add_array (&words, 2);
    wire_add_text (&words, "RPUSH");
    wire_add_text (&words, job);
    rig_request_t request = rig_words (OP_UPDATE, key, nullptr, options);
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    ck_assert_uint_eq (rig_ask (&s_rig, &request).status, ZGRID_OK);
    buf_clear (&words);
}

static void
s_do (op_t op, const char *key, const char *value, const char *options)
{
    ck_assert_uint_eq (rig_do (&s_rig, op, key, value, options).status, ZGRID_OK);
}

static void
s_take (const char *key)
{
    answer_t answer = rig_do (&s_rig, OP_TAKE, key, nullptr, "px=2000");
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    memcpy (s_receipt, answer_text (answer) + 1, LEASE_RECEIPT_DIGITS);
}

static void
s_pass (uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += 100)
        rig_pass (&s_rig, 100);
}

//  Takes and acknowledges all jobs, and returns their first letters.
static const char *
s_drain (const char *key)
{
    static char letters[16];
    size_t count = 0;
    for (answer_t job; (job = rig_do (&s_rig, OP_TAKE, key, nullptr, "")).status == ZGRID_OK;) {
        const char *text = answer_text (job);
        memcpy (s_receipt, text + 1, LEASE_RECEIPT_DIGITS);
        letters[count++] = text[LEASE_RECEIPT_DIGITS + 2];
        s_do (OP_ACK, key, s_receipt, "");
    }
    letters[count] = 0;
    return letters;
}

static void
s_set_up (void)
{
    storage_config_t config = rig_config (1, 1);
    config.tracks_queues = true;
    ck_assert (rig_open_with (&s_rig, &config, nullptr));
    storage_clocks (s_rig.storage[0], s_rig.moment);
    s_push ("q", "leased", "queue");
    s_push ("q", "ready", "queue");
    s_push ("q", "delayed", "queue delay=2000");
    s_take ("q");
}

static void
s_tear_down (void)
{
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

TEST_CASE ("hidden_jobs", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (deleting_or_replacing_a_queue_removes_its_jobs, 0, 6)
{
    if (_i % 2) // The queue has no entry then
        s_take ("q");
    if (_i < 2)
        s_do (OP_DEL, "q", nullptr, "");
    else if (_i < 4)
        s_do (OP_PUT, "q", "text", "px=100");
    else {
        s_do (OP_PUT, "other", "text", "px=100");
        s_do (OP_RENAME, "other", "q", "");
    }
    ck_assert_uint_eq (rig_do (&s_rig, OP_ACK, "q", s_receipt, "").status, ZGRID_NOTFOUND);
    s_pass (S_LATER_MS);
    ck_assert_str_eq (s_drain ("q"), "");
    ck_assert_str_eq (s_drain ("{q}.dead"), "");
}

TEST (a_write_that_fails_or_pops_keeps_the_jobs)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_DEL, "q", nullptr, "ifversion=1").status, ZGRID_MISMATCH);
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, "q", "text", "nx").status, ZGRID_EXISTS);
    RIG_EXPECT (&s_rig, "ready", "LPOP q");
    s_pass (S_LATER_MS);
    ck_assert_str_eq (s_drain ("q"), "ld");
}

TEST (a_tool_can_delete_the_list_without_its_schedule)
{
    s_do (OP_DEL, "q", nullptr, "plain");
    s_pass (S_LATER_MS);
    ck_assert_str_eq (s_drain ("q"), "d");
}

TEST_LOOP (jobs_expire_with_their_queue, 0, 3)
{
    s_do (OP_PEXPIRE, "q", _i == 0 ? "0" : _i == 1 ? "1000" : "4000", "");
    if (_i) {
        s_push ("q", "later", "queue delay=2000");
        s_take ("q");
    }
    s_pass (S_LATER_MS);
    ck_assert_str_eq (s_drain ("q"), "");
}

TEST (jobs_outlive_a_ttl_that_was_removed)
{
    s_do (OP_PEXPIRE, "q", "1000", "");
    s_do (OP_PERSIST, "q", nullptr, "");
    s_pass (S_LATER_MS);
    ck_assert_str_eq (s_drain ("q"), "lrd");
}

TEST_LOOP (jobs_follow_a_rename_or_copy, 0, 4)
{
    const char *name = _i % 2 ? "{q}new" : "new";
    s_push (name, "x", "queue delay=100");
    s_do (_i < 2 ? OP_RENAME : OP_COPY, "q", name, "");
    RIG_EXPECT (&s_rig, "[leased ready]", "LRANGE %s 0 -1", name);
    s_pass (S_LATER_MS);
    ck_assert_str_eq (s_drain (name), "lrd");
    ck_assert_str_eq (s_drain ("q"), _i < 2 ? "" : "lrd");
}

TEST (a_schedule_can_be_renamed_to_its_queue)
{
    s_do (OP_RENAME, "{q}.zgrid-delayed", "q", "");
    s_pass (S_LATER_MS);
    RIG_EXPECT (&s_rig, "1", "LLEN q");
}

TEST (a_job_whose_key_was_taken_becomes_a_dead_letter)
{
    s_take ("q");
    RIG_EXPECT (&s_rig, "1", "SADD q member");
    s_pass (S_LATER_MS);
    RIG_EXPECT (&s_rig, "[leased ready]", "LRANGE {q}.dead 0 -1");
}

//  An export would otherwise miss a queue whose only job leaves the schedule before the scan gets there.
TEST (a_scan_finds_a_queue_with_only_delayed_jobs_under_its_own_name)
{
    s_push ("waiting", "job", "queue delay=2000");
    rig_request_t scan = rig_words (OP_SCAN, nullptr, nullptr, "type=withleased match=waiting count=1000");
    ck_assert_str_eq (answer_text (rig_ask (&s_rig, &scan)), "[waiting]");
    s_pass (S_LATER_MS);
    ck_assert_str_eq (s_drain ("waiting"), "j");
    ck_assert_str_eq (answer_text (rig_ask (&s_rig, &scan)), "[]");
}

TEST (a_snapshot_lists_the_leased_jobs_in_order)
{
    s_take ("q");
    rig_request_t request = rig_words (OP_JOBS, "q", nullptr, "");
    request.options.given |= OPT_asof;
    bytes_t tree = rig_ask (&s_rig, &request).value.bytes, job;
    uint32_t count;
    mp_reader_t jobs = tree_array (tree, "leased_jobs", &count);
    ck_assert (count == 2 && mp_bytes (&jobs, &job) && bytes_is (job, "leased"));
    ck_assert (tree_number (tree, "version") == 0 && tree_number (tree, "schedule_version") > 0);
}
