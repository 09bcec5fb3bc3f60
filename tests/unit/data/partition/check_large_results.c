//  check_large_results: an ack in one partition frees the large results that it covers in the others.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "base/mem.h"
#include "data/partition/large_results.h"
#include "protocol/status.h"
#include "protocol/wire.h"

#define S_LARGE (SESSION_RESULT_MAX + 1)

static large_results_t s_large;
static dedup_t s_partitions[3];
static uint8_t s_bytes[S_LARGE];

static request_key_t
s_key (unsigned session, uint64_t id, uint64_t ack)
{
    request_key_t key = { .id = id, .ack = ack };
    key.session[3] = 5;
    key.session[15] = (uint8_t) session;
    return key;
}

static void
s_record (unsigned partition, request_key_t key, size_t size)
{
    ck_assert (dedup_record_whole (&s_partitions[partition], &key, key.id, bytes_of (s_bytes, size)));
    large_results_add (&s_large, &s_partitions[partition], &key, size, 0);
}

static void
s_acknowledge (unsigned session, uint64_t ack)
{
    request_key_t key = s_key (session, ack, ack);
    large_results_acknowledge (&s_large, &key);
}

static size_t
s_stored (unsigned partition, unsigned session, uint64_t id)
{
    request_key_t key = s_key (session, id, 0);
    request_done_t done;
    ck_assert_int_eq (dedup_find (&s_partitions[partition], &key, &done), REQUEST_KNOWN);
    return done.result.size;
}

static dedup_backlog_t
s_backlog (unsigned session, uint64_t id)
{
    request_key_t key = s_key (session, id, 1);
    return large_results_backlog (&s_large, &key);
}

static void
s_teardown (void)
{
    large_results_clear (&s_large);
    for (unsigned at = 0; at < 3; at++)
        dedup_clear (&s_partitions[at]);
}

TEST_CASE ("large_results", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (an_ack_frees_only_the_earlier_results_of_its_session)
{
    s_record (0, s_key (1, 1, 1), S_LARGE);
    s_record (1, s_key (1, 2, 1), S_LARGE);
    s_record (0, s_key (2, 1, 1), S_LARGE);
    uint64_t digest = dedup_digest (&s_partitions[0]);
    size_t bytes = s_partitions[0].bytes;
    s_acknowledge (1, 2);
    ck_assert_uint_eq (s_stored (0, 1, 1), 0);
    ck_assert_uint_eq (s_stored (1, 1, 2), S_LARGE);
    ck_assert_uint_eq (s_stored (0, 2, 1), S_LARGE);
    ck_assert_uint_eq (s_partitions[0].bytes, bytes - S_LARGE);
    ck_assert_uint_eq (dedup_result_bytes (&s_partitions[0]), S_LARGE);
    ck_assert_uint_eq (dedup_digest (&s_partitions[0]), digest);
    s_acknowledge (1, 3);
    s_acknowledge (2, 3);
    ck_assert (large_results_is_empty (&s_large));
}

TEST (a_request_that_is_applied_late_is_known_to_be_acknowledged)
{
    s_record (0, s_key (1, 9, 8), S_LARGE);
    request_key_t earlier = s_key (1, 7, 7), unanswered = s_key (1, 8, 7), other = s_key (2, 7, 7);
    ck_assert (large_results_is_acknowledged (&s_large, &earlier));
    ck_assert (!large_results_is_acknowledged (&s_large, &unanswered));
    ck_assert (!large_results_is_acknowledged (&s_large, &other));
}

TEST (ending_a_session_in_one_partition_frees_nothing_in_others)
{
    s_record (0, s_key (1, 1, 1), S_LARGE);
    s_acknowledge (1, SESSION_ENDED);
    ck_assert_uint_eq (s_stored (0, 1, 1), S_LARGE);
}

TEST (the_backlog_never_makes_a_request_wait_for_a_later_one)
{
    s_record (0, s_key (1, 7, 1), S_LARGE);
    s_record (1, s_key (1, 3, 1), S_LARGE);
    s_acknowledge (1, 5);
    ck_assert (!s_backlog (1, 5).has_earlier);
    ck_assert (s_backlog (1, 8).has_earlier);
    ck_assert_uint_eq (s_backlog (1, 8).bytes, 2 * S_LARGE);
    s_acknowledge (1, 8);
    ck_assert_uint_eq (s_stored (0, 1, 7) + s_stored (1, 1, 3), 0);
}

TEST (only_results_with_an_ack_and_beyond_the_usual_limits_are_listed)
{
    s_record (0, s_key (1, 1, 0), S_LARGE);
    uint64_t fitting = SESSION_RESULTS_MAX / SESSION_RESULT_MAX;
    for (uint64_t id = 1; id < fitting; id++)
        s_record (1, s_key (2, id, 1), SESSION_RESULT_MAX);
    ck_assert (large_results_is_empty (&s_large));
    s_record (1, s_key (2, fitting, 1), SESSION_RESULT_MAX);
    ck_assert_uint_eq (s_backlog (2, 100).bytes, SESSION_RESULT_MAX);
}

TEST (results_that_their_partitions_have_dropped_are_skipped)
{
    s_record (0, s_key (1, 1, 1), S_LARGE);
    s_record (1, s_key (1, 2, 1), S_LARGE);
    dedup_clear (&s_partitions[0]);
    s_record (1, s_key (1, 3, 3), 10);
    s_acknowledge (1, 4);
    ck_assert (large_results_is_empty (&s_large));
    ck_assert_uint_eq (s_stored (1, 1, 3), 10);
}

TEST (only_results_whose_time_has_come_are_shed)
{
    buf_t failure = BUF_INIT;
    wire_reply (&failure, 2, ZGRID_EXISTS, value_bytes (bytes_of (s_bytes, S_LARGE)), 9, NULL);
    s_record (0, s_key (1, 1, 1), S_LARGE);
    for (uint64_t id = 2; id <= 3; id++) {
        request_key_t key = s_key (1, id, 1);
        large_results_add (&s_large, &s_partitions[1], &key, failure.size, 100 * id);
        ck_assert (dedup_record_whole (&s_partitions[1], &key, id, buf_bytes (&failure)));
    }
    large_results_shed (&s_large, 200);
    ck_assert_uint_eq (s_stored (0, 1, 1), S_LARGE);
    ck_assert (s_stored (1, 1, 2) > 0 && s_stored (1, 1, 2) <= SESSION_RESULT_INLINE); // Its status stays
    ck_assert_uint_eq (s_stored (1, 1, 3), failure.size);
    ck_assert_uint_eq (s_large.sheddable, failure.size);
    ck_assert_uint_eq (dedup_result_bytes (&s_partitions[1]), failure.size);
    buf_clear (&failure);
}

static void
s_on_added (void *arg, const request_key_t *request, size_t size, bool is_old_value)
{
    large_results_add (&s_large, arg, request, size, is_old_value ? 100 : 0);
}

TEST (a_snapshot_tells_old_values_from_popped_elements)
{
    buf_t sessions = BUF_INIT, omitted = BUF_INIT, results = BUF_INIT;
    request_key_t old = s_key (1, 2, 1);
    s_record (0, s_key (1, 1, 1), S_LARGE);
    ck_assert (dedup_record_whole (&s_partitions[0], &old, 2, bytes_of (s_bytes, S_LARGE)));
    large_results_add (&s_large, &s_partitions[0], &old, S_LARGE, 1000);
    dedup_encode (&s_partitions[0], 0, 0, SIZE_MAX, &sessions, &omitted);
    dedup_encode_results (&s_partitions[0], (request_key_t *) omitted.data, 2, SIZE_MAX, &results);
    ck_assert (dedup_merge (&s_partitions[1], buf_bytes (&sessions)));
    ck_assert (dedup_merge_results (&s_partitions[1], buf_bytes (&results), s_on_added, &s_partitions[1]));
    ck_assert_uint_eq (s_stored (1, 1, 2), S_LARGE);
    large_results_shed (&s_large, 100);
    ck_assert_uint_eq (s_stored (1, 1, 1), S_LARGE);
    ck_assert_uint_eq (s_stored (1, 1, 2), 0);
    buf_clear (&sessions);
    buf_clear (&omitted);
    buf_clear (&results);
}

TEST (sessions_are_forgotten_with_their_era)
{
    for (unsigned session = 0; session < 200; session++)
        s_record (session % 3, s_key (session, 1, 1), S_LARGE);
    large_results_raise_floor (&s_large, 5);
    ck_assert_uint_eq (s_large.by_session.count, 200);
    large_results_raise_floor (&s_large, 6);
    ck_assert (large_results_is_empty (&s_large));
}

TEST_LOOP (a_failed_allocation_leaves_the_result_to_its_partition, 1, 4)
{
    request_key_t key = s_key (1, 1, 1);
    mem_fail_at ((uint64_t) _i);
    large_results_add (&s_large, &s_partitions[0], &key, S_LARGE, 0);
    mem_fail_at (0);
    ck_assert (large_results_is_empty (&s_large));
}

//  A stored snapshot can have a session without its large results.
TEST (a_failure_that_cannot_be_copied_keeps_its_status)
{
    request_key_t key = s_key (1, 1, 1);
    buf_t result = BUF_INIT, encoded = BUF_INIT;
    wire_reply (&result, 1, ZGRID_MISMATCH, value_bytes (bytes_of (s_bytes, S_LARGE)), 9, NULL);
    ck_assert (dedup_record_whole (&s_partitions[0], &key, 1, buf_bytes (&result)));
    ck_assert_uint_eq (dedup_encode (&s_partitions[0], 0, 0, SIZE_MAX, &encoded, NULL), 0);
    ck_assert (dedup_merge (&s_partitions[1], buf_bytes (&encoded)));
    request_done_t done;
    reply_t reply;
    ck_assert_int_eq (dedup_find (&s_partitions[1], &key, &done), REQUEST_KNOWN);
    mp_reader_t reader = mp_of (done.result);
    ck_assert (wire_next_reply (&reader, &reply) == WIRE_RECORD);
    ck_assert_uint_eq (reply.status, ZGRID_MISMATCH);
    ck_assert (reply_is_dropped (&reply));
    buf_clear (&result);
    buf_clear (&encoded);
}
