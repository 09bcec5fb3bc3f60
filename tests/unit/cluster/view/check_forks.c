//  check_forks: which returning replicas have writes that their partition has continued without.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/view/log_history.h"
#include "lib/test.h"

static part_fork_t s_forks[FORKS_MAX];

static void
s_setup (void)
{
    memset (s_forks, 0, sizeof s_forks);
    forks_add (s_forks, (part_fork_t) { .last = 10, .epoch = 5, .tenure = 2 });
}

static log_order_t
s_judge (uint64_t tenure, uint64_t commit, uint64_t last)
{
    part_t row = { .epoch = 100 };
    memcpy (row.forks, s_forks, sizeof s_forks);
    const log_history_t log = {
        .source = LOG_OF_FORMER_REPLICA, .tenure = tenure, .commit = commit, .last = last
    };
    const log_history_t recorded = log_history_of_row (&row);
    return log_history_compare (&log, &recorded, &(view_t) { .copies = 2 });
}

TEST_CASE ("forks", .setup = s_setup, .timeout = TEST_TIMEOUT);

TEST (a_tail_is_a_fault_only_with_evidence_of_a_loss)
{
    ck_assert_int_eq (s_judge (2, 9, 10), LOG_BEHIND);
    ck_assert_int_eq (s_judge (2, 10, 11), LOG_UNKNOWN);
    ck_assert_int_eq (s_judge (2, 11, 11), LOG_DIVERGED);
    s_forks[0].lost = true;
    ck_assert_int_eq (s_judge (2, 10, 11), LOG_DIVERGED);
    ck_assert_int_eq (s_judge (1, 8, 11), LOG_BEHIND);
    ck_assert_int_eq (s_judge (5, 20, 21), LOG_BEHIND);
}

TEST (a_shorter_log_of_a_later_tenure_is_saved_if_the_fork_had_a_tail)
{
    ck_assert_int_eq (s_judge (3, 9, 9), LOG_BEHIND);
    s_forks[0].has_tail = true;
    ck_assert_int_eq (s_judge (3, 9, 9), LOG_UNKNOWN);
}

TEST (a_log_of_unknown_tenure_is_saved)
{
    ck_assert_int_eq (s_judge (0, 11, 11), LOG_UNKNOWN);
    s_forks[0].jumps = true;
    ck_assert_int_eq (s_judge (0, 11, 11), LOG_DIVERGED);
}

TEST (two_replicas_diverge_at_different_forks)
{
    for (uint32_t epoch = 9; epoch < 20; epoch++)
        forks_add (s_forks, (part_fork_t) { .last = 100, .epoch = epoch, .tenure = 5 });
    ck_assert_int_eq (s_judge (2, 11, 11), LOG_DIVERGED);
    ck_assert_int_eq (s_judge (5, 101, 101), LOG_DIVERGED);
    ck_assert_int_eq (s_judge (5, 50, 50), LOG_BEHIND);
}

TEST (a_replica_is_saved_after_any_number_of_forks)
{
    for (uint32_t count = 2; count < 20; count++) {
        forks_add (s_forks, (part_fork_t) { .last = 100 + count, .epoch = 5 + count, .tenure = 4 + count });
        ck_assert_int_eq (s_judge (2, 11, 11), count <= FORKS_MAX ? LOG_DIVERGED : LOG_UNKNOWN);
        ck_assert_int_eq (s_judge (2, 10, 10), LOG_BEHIND);
    }
}

TEST (an_open_fork_questions_every_earlier_log_until_its_position_is_known)
{
    forks_open (s_forks, 50);
    ck_assert_int_eq (s_judge (6, 20, 20), LOG_UNKNOWN);
    forks_add (s_forks, (part_fork_t) { .last = 20, .epoch = 51, .tenure = 6 });
    ck_assert (!forks_are_open (s_forks) && s_forks[1].epoch == 5);
    ck_assert_int_eq (s_judge (6, 20, 20), LOG_BEHIND);
    ck_assert_int_eq (s_judge (7, 20, 21), LOG_DIVERGED);
}

TEST (decoding_restores_the_forks_and_rejects_future_epochs)
{
    part_fork_t read[FORKS_MAX];
    buf_t encoded = BUF_INIT;
    forks_add (s_forks, (part_fork_t) { .last = 20, .epoch = 7, .jumps = true, .lost = true });
    forks_encode (s_forks, &encoded);
    mp_reader_t reader = mp_of (buf_bytes (&encoded)), again = reader;
    ck_assert (forks_decode (read, 7, &reader));
    ck_assert (read[0].jumps && read[0].lost && !read[0].alone && !read[0].has_tail && !read[0].merged);
    ck_assert (read[1].last == 10 && read[1].epoch == 5 && read[1].tenure == 2 && read[2].epoch == 0);
    ck_assert (!forks_decode (read, 6, &again));
    buf_clear (&encoded);
}
