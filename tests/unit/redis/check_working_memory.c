//  check_working_memory: large commands share a pool, and cause no evictions.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "storage/budgets/budget.h"
#include "redis/node/working_memory.h"

#define MB (UINT64_C (1) << 20)

TEST_CASE ("working memory", .timeout = TEST_TIMEOUT);

TEST (one_command_at_a_time_outgrows_the_pool)
{
    working_memory_t memory = { 0 };
    working_share_t first = { 0 }, second = { 0 }, small = { 0 };
    ck_assert (working_memory_resize (&memory, &first, 500 * MB, 100 * MB));
    ck_assert (working_memory_resize (&memory, &second, 100 * MB, 100 * MB));
    ck_assert (working_memory_resize (&memory, &small, 1000, 100 * MB));
    ck_assert (!working_memory_resize (&memory, &second, 101 * MB, 100 * MB));
    ck_assert_uint_eq (memory.pooled_bytes, 0);
    working_memory_release (&memory, &first);
    ck_assert (working_memory_resize (&memory, &second, 101 * MB, 100 * MB));
}

TEST (a_new_command_cannot_overtake_one_that_has_waited)
{
    working_memory_t memory = { 0 };
    working_share_t running = { .since = 1000 }, waiting = { .since = 2000 }, newest = { .since = 3000 };
    ck_assert (working_memory_resize (&memory, &running, 2 * MB, MB));
    ck_assert (!working_memory_resize (&memory, &waiting, 2 * MB, MB));
    working_memory_release (&memory, &running);
    ck_assert (!working_memory_resize (&memory, &newest, 2 * MB, MB));
    working_memory_release (&memory, &waiting); // Its client has gone
    ck_assert (working_memory_resize (&memory, &newest, 2 * MB, MB));
}

TEST (growth_of_the_process_is_excused_only_for_a_while)
{
    working_memory_t memory = { .budgets = budgets_new () };
    working_share_t share = { 0 };
    budget_t *entries = &budgets_node (memory.budgets)->bytes;
    budgets_set_limits (memory.budgets, &(memory_limits_t) { .process = 1000 * MB });
    entries->left -= (int64_t) (700 * MB);
    ck_assert_int_eq (budgets_process (memory.budgets, 900 * MB, 1000), PRESSURE_NONE);

    ck_assert (working_memory_resize (&memory, &share, 100 * MB, 100 * MB));
    ck_assert_int_eq (budgets_process (memory.budgets, 1200 * MB, 2000), PRESSURE_NONE);
    working_memory_release (&memory, &share);
    ck_assert_int_eq (budgets_process (memory.budgets, 1200 * MB, 3000), PRESSURE_NONE);
    ck_assert_uint_ge (entries->limit, 700 * MB);

    ck_assert_int_eq (budgets_process (memory.budgets, 1200 * MB, 20000), PRESSURE_OVER);
    budgets_destroy (&memory.budgets);
}
