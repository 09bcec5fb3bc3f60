//  check_log_history: compares every pair of short logs, and checks each verdict against their real entries.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/view/log_history.h"
#include "lib/test.h"

#define S_LENGTH 5
#define S_TENURES 3
#define S_LOGS_MAX 400
#define S_FORK_EPOCH 10

//  An entry is identified by its position and by the tenure that wrote it.
typedef struct {
    unsigned length, commit;
    unsigned tenures[S_LENGTH];
} log_t;

static log_t s_logs[S_LOGS_MAX];
static unsigned s_count;
static const view_t s_view = { .copies = 2, .numbering = { .epoch = 1, .bits = 20 } };

static void
s_add_logs (log_t log)
{
    for (log.commit = 0; log.commit <= log.length; log.commit++) {
        ck_assert_uint_lt (s_count, S_LOGS_MAX);
        s_logs[s_count++] = log;
    }
    if (log.length == S_LENGTH)
        return;
    unsigned first = log.length ? log.tenures[log.length - 1] : 1, at = log.length++;
    for (log.tenures[at] = first; log.tenures[at] <= S_TENURES; log.tenures[at]++)
        s_add_logs (log);
}

static void
s_setup (void)
{
    s_count = 0;
    s_add_logs ((log_t) { .length = 0 });
}

static unsigned
s_tenure (const log_t *log)
{
    return log->length ? log->tenures[log->length - 1] : 0;
}

static unsigned
s_shared (const log_t *one, const log_t *other)
{
    unsigned count = 0;
    while (count < one->length && count < other->length && one->tenures[count] == other->tenures[count])
        count++;
    return count;
}

//  A tenure has one primary, so two logs agree on everything up to their entries of that tenure.
static bool
s_can_coexist (const log_t *one, const log_t *other)
{
    unsigned shared = s_shared (one, other);
    for (unsigned at = shared; shared < other->length && at < one->length; at++)
        for (unsigned there = 0; there < other->length; there++)
            if (one->tenures[at] == other->tenures[there] && there >= shared)
                return false;
    return true;
}

//  Unless a disk has lost writes, a later primary has every entry that was committed before.
static bool
s_is_healthy (const log_t *one, const log_t *other)
{
    const log_t *earlier = s_tenure (one) < s_tenure (other) ? one : other;
    return s_tenure (one) == s_tenure (other) || earlier->commit <= s_shared (one, other);
}

static log_history_t
s_history (const log_t *log, log_source_t source)
{
    static const part_t s_row = { .epoch = S_TENURES };
    return (log_history_t) { .source = source,
                             .last = log->length,
                             .commit = log->commit,
                             .tenure = s_tenure (log),
                             .is_loaded = true,
                             .row = &s_row };
}

static log_order_t
s_compare (const log_t *one, log_source_t source, const log_history_t *other)
{
    const log_history_t history = s_history (one, source);
    return log_history_compare (&history, other, &s_view);
}

static log_order_t
s_compare_replicas (const log_t *one, const log_t *other)
{
    const log_history_t history = s_history (other, LOG_OF_REPLICA);
    return s_compare (one, LOG_OF_REPLICA, &history);
}

//  ck_assert is too slow for this many pairs.
#define S_REQUIRE(condition)                                                                                 \
    if (!(condition))                                                                                        \
    ck_abort_msg ("%s fails for logs %d and %d", #condition, (int) (one - s_logs), (int) (other - s_logs))

static void
s_for_each_pair (void (*check) (const log_t *one, const log_t *other))
{
    unsigned pairs = 0;
    for (const log_t *one = s_logs; one < s_logs + s_count; one++)
        for (const log_t *other = s_logs; other < s_logs + s_count; other++)
            if (s_can_coexist (one, other)) {
                check (one, other);
                pairs++;
            }
    ck_assert_uint_gt (pairs, 10000);
}

TEST_CASE ("log history", .setup = s_setup, .timeout = TEST_TIMEOUT);

static void
s_check_winner (const log_t *one, const log_t *other)
{
    log_order_t order = s_compare_replicas (one, other), reverse = s_compare_replicas (other, one);
    bool is_equal = one->length == other->length && s_shared (one, other) == one->length;
    S_REQUIRE ((order == LOG_SAME) == is_equal);
    S_REQUIRE (is_equal || (order == LOG_AHEAD) != (reverse == LOG_AHEAD));
    for (const log_t *third = s_logs; order == LOG_AHEAD && third < s_logs + s_count; third++)
        S_REQUIRE (s_compare_replicas (other, third) != LOG_AHEAD
                   || s_compare_replicas (one, third) == LOG_AHEAD);
}

TEST (different_logs_have_one_winner_and_form_no_circle)
{
    s_for_each_pair (s_check_winner);
}

static void
s_check_losses (const log_t *one, const log_t *other)
{
    log_order_t order = s_compare_replicas (one, other);
    bool loses_commits = one->commit > s_shared (one, other);
    S_REQUIRE (order != LOG_DIVERGED || loses_commits);
    S_REQUIRE (order != LOG_DIVERGED || !s_is_healthy (one, other));
    S_REQUIRE (!s_is_healthy (one, other) || order != LOG_BEHIND || !loses_commits);
    S_REQUIRE (one->commit <= other->length || order >= LOG_AHEAD);
}

TEST (the_winner_has_every_committed_entry_unless_a_disk_has_lost_some)
{
    s_for_each_pair (s_check_losses);
}

static void
s_check_unknown_tenure (const log_t *one, const log_t *other)
{
    log_history_t history = s_history (other, LOG_OF_REPLICA);
    history.tenure = 0;
    log_order_t order = s_compare (one, LOG_OF_REPLICA, &history);
    S_REQUIRE (order != LOG_SAME || one->length == 0);
    S_REQUIRE ((order == LOG_AHEAD) == (one->length > other->length));
}

TEST (without_a_tenure_length_decides_and_proves_no_equality)
{
    s_for_each_pair (s_check_unknown_tenure);
}

static void
s_check_former (const log_t *one, const log_t *other)
{
    const log_history_t history = s_history (other, LOG_OF_REPLICA);
    bool is_ahead = s_compare (one, LOG_OF_FORMER_REPLICA, &history) == LOG_AHEAD;
    bool extends = s_shared (one, other) == other->length && one->length > other->length;
    S_REQUIRE (!is_ahead || one->length > other->length);
    S_REQUIRE (!is_ahead || !s_is_healthy (one, other) || other->commit <= s_shared (one, other));
    S_REQUIRE (is_ahead || !extends || one->commit < other->length);
}

TEST (a_former_replica_takes_over_only_if_that_loses_nothing)
{
    s_for_each_pair (s_check_former);
}

//  The partition has continued from `other`. A tail may be acknowledged unless a later primary lacks it.
static void
s_check_fork (const log_t *one, const log_t *other)
{
    part_t row = { .epoch = S_FORK_EPOCH };
    row.forks[0] = (part_fork_t) { .last = other->length,
                                   .epoch = S_FORK_EPOCH,
                                   .tenure = s_tenure (other),
                                   .jumps = true,
                                   .has_tail = other->commit < other->length };
    const log_history_t recorded = log_history_of_row (&row);
    log_order_t order = s_compare (one, LOG_OF_FORMER_REPLICA, &recorded);
    bool may_lose = one->length > s_shared (one, other) && s_tenure (one) >= s_tenure (other);
    S_REQUIRE (!s_is_healthy (one, other) || (order != LOG_BEHIND) == may_lose);
    S_REQUIRE ((order == LOG_DIVERGED) == (one->commit > other->length));
}

TEST (a_replica_is_saved_exactly_if_a_fork_may_have_cost_it_a_write)
{
    s_for_each_pair (s_check_fork);
}

//  The primary has jumped at the end of `other`, and has written more since.
static void
s_check_jump (const log_t *one, const log_t *other)
{
    const part_jump_t jumps[JUMPS_MAX] = {
        { .from = other->length, .to = 1000, .tenure = s_tenure (other) }
    };
    const log_history_t primary = { .source = LOG_OF_PRIMARY, .last = 1010, .jumps = jumps };
    log_order_t order = s_compare (one, LOG_OF_FORMER_REPLICA, &primary);
    S_REQUIRE (s_shared (one, other) < one->length || order == LOG_BEHIND);
    S_REQUIRE (one->commit <= other->length || order == LOG_DIVERGED);
    S_REQUIRE (order != LOG_DIVERGED || one->commit > s_shared (one, other));
}

TEST (a_jump_exposes_commits_beyond_it_and_spares_a_prefix)
{
    s_for_each_pair (s_check_jump);
}

TEST (checksums_tell_logs_of_equal_length_apart)
{
    log_history_t one = { .last = 3, .commit = 3, .checksum = 5 }, other = one;
    ck_assert_int_eq (log_history_compare (&one, &other, &s_view), LOG_SAME);
    other.checksum = 7;
    ck_assert_int_eq (log_history_compare (&one, &other, &s_view), LOG_DIVERGED);
}
