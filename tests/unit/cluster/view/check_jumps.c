//  check_jumps: which returning replicas have entries that their partition's log has skipped.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/view/log_history.h"
#include "lib/test.h"

static const view_t s_view = { .numbering = { .epoch = 1, .bits = 6 } };
static part_jump_t s_jumps[JUMPS_MAX];

//  The log jumps from 10 to 100 in tenure 2, from 110 to 200 in tenure 3, and so on.
static void
s_jump (uint32_t count)
{
    memset (s_jumps, 0, sizeof s_jumps);
    for (uint32_t at = 0; at < count; at++)
        jumps_add (s_jumps, (part_jump_t) { .from = 100 * at + 10, .to = 100 * at + 100, .tenure = at + 2 });
}

static log_order_t
s_compare (const log_history_t *log)
{
    const log_history_t primary = { .source = LOG_OF_PRIMARY, .last = UINT32_MAX, .jumps = s_jumps };
    return log_history_compare (log, &primary, &s_view);
}

static log_order_t
s_judge (uint64_t tenure, uint64_t commit)
{
    return s_compare (&(log_history_t) { .tenure = tenure, .commit = commit, .last = commit });
}

TEST_CASE ("jumps", .timeout = TEST_TIMEOUT);

TEST (a_log_has_diverged_if_it_ends_in_any_skipped_range)
{
    s_jump (JUMPS_MAX);
    for (uint32_t at = 0; at < JUMPS_MAX; at++) {
        ck_assert_int_eq (s_judge (at + 1, 100 * at + 9), LOG_BEHIND);
        ck_assert_int_eq (s_judge (at + 2, 100 * at + 10), LOG_BEHIND);
        ck_assert_int_eq (s_judge (at + 1, 100 * at + 10), LOG_DIVERGED);
        ck_assert_int_eq (s_judge (at + 2, 100 * at + 11), LOG_DIVERGED);
        ck_assert_int_eq (s_judge (at + 2, 100 * at + 99), LOG_DIVERGED);
        ck_assert_int_eq (s_judge (at + 2, 100 * at + 100), LOG_BEHIND);
    }
}

TEST (a_log_with_skipped_entries_is_saved_after_any_number_of_jumps)
{
    for (uint32_t count = 1; count < 20; count++) {
        s_jump (count);
        ck_assert_int_eq (s_judge (1, 11), count <= JUMPS_MAX ? LOG_DIVERGED : LOG_UNKNOWN);
        ck_assert_int_eq (s_judge (1, 10), LOG_DIVERGED);
        ck_assert_int_eq (s_judge (1, 9), LOG_BEHIND);
    }
}

TEST (a_tail_that_reaches_a_seal_is_unconfirmed)
{
    s_jump (3);
    log_history_t log = { .commit = 108, .last = 109, .tenure = 2 };
    ck_assert_int_eq (s_compare (&log), LOG_BEHIND);
    log.last = 110;
    ck_assert_int_eq (s_compare (&log), LOG_UNKNOWN);
    log.tenure = 3; // It has the seal itself
    ck_assert_int_eq (s_compare (&log), LOG_BEHIND);
}

TEST (a_log_has_diverged_if_it_has_jumped_to_another_position_of_the_same_range)
{
    s_jump (3);
    log_history_t log = { .commit = 109, .last = 109, .jump.to = 100 };
    ck_assert_int_eq (s_compare (&log), LOG_BEHIND);
    log.jump.to = 105;
    ck_assert_int_eq (s_compare (&log), LOG_DIVERGED);
    log = (log_history_t) { .commit = 400, .last = 400, .jump.to = 390 }; // As a lone primary may
    ck_assert_int_eq (s_compare (&log), LOG_BEHIND);
}

TEST (an_older_log_is_recognized_until_the_jump_after_it_is_merged)
{
    s_jump (JUMPS_MAX + 6);
    ck_assert_int_eq (s_judge (8, 705), LOG_BEHIND);
    ck_assert_int_eq (s_judge (7, 605), LOG_UNKNOWN);
}

TEST (decoding_restores_the_jumps_and_rejects_a_truncated_list)
{
    part_jump_t read[JUMPS_MAX];
    buf_t encoded = BUF_INIT;
    s_jump (JUMPS_MAX + 1);
    jumps_add (s_jumps, s_jumps[1]); // A replay can repeat what a checkpoint has
    jumps_encode (s_jumps, &encoded);
    ck_assert (jumps_decode (read, buf_bytes (&encoded)));
    for (unsigned at = 0; at < JUMPS_MAX; at++) {
        ck_assert (read[at].from == s_jumps[at].from && read[at].to == s_jumps[at].to);
        ck_assert (read[at].tenure == s_jumps[at].tenure && read[at].merged == (at == JUMPS_MAX - 1));
    }
    ck_assert (!jumps_decode (read, bytes_of (encoded.data, encoded.size - 1)));
    buf_clear (&encoded);
}
