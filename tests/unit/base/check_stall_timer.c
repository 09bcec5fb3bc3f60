//  check_stall_timer: only pending work that makes no progress counts as stalled.
//  SPDX-License-Identifier: MPL-2.0
#include "base/stall_timer.h"
#include "lib/test.h"

TEST (work_stalls_from_when_it_is_given_until_a_step_is_done)
{
    stall_timer_t timer = { 0 };
    _Atomic uint64_t counter = 0;
    ck_assert_uint_eq (stall_timer_sample (&timer, counter, 500), 0);
    stall_counter_expect (&counter);
    ck_assert_uint_eq (stall_timer_sample (&timer, counter, 1000), 0);
    stall_counter_expect (&counter); // More work is not progress
    ck_assert_uint_eq (stall_timer_sample (&timer, counter, 1700), 700);
    stall_counter_advance (&counter, true);
    ck_assert_uint_eq (stall_timer_sample (&timer, counter, 2000), 0);
    ck_assert_uint_eq (stall_timer_sample (&timer, counter, 2400), 400);
    stall_counter_advance (&counter, false);
    stall_timer_sample (&timer, counter, 3000);
    ck_assert_uint_eq (stall_timer_sample (&timer, counter, 4000), 0);
}

TEST (a_suspended_process_is_not_a_stall)
{
    stall_timer_t timer = { 0 };
    stall_timer_sample (&timer, stall_counter (7, true), 1000);
    ck_assert_uint_lt (stall_timer_sample (&timer, stall_counter (7, true), 3600000), STALL_MS);
}
