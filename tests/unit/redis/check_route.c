//  check_route: each stage takes its first route that nothing rules out, for every combination of obstacles.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "redis/connection/route.h"

#define S_HAS(name) (obstacles & OBSTACLE_##name)
#define S_ALL (OBSTACLE_FLUSHES * 2U - 1)

//  These functions state the rules a second time, independently of the table.

static route_t
s_arrival (route_t first, unsigned obstacles)
{
    if (S_HAS (NOT_SERVING) || S_HAS (NO_RUN) || S_HAS (WOULD_OVERTAKE) || S_HAS (CONNECTION_STATE))
        return ROUTE_QUEUE;
    if (first == ROUTE_MERGED && !S_HAS (NOTHING_TO_MERGE) && !S_HAS (CLUSTER_CLIENT))
        return ROUTE_MERGED;
    if (first != ROUTE_QUEUE && !S_HAS (NO_KEYS) && !S_HAS (CHEAPER_ALONE) && !S_HAS (REDIRECTED)
        && !S_HAS (GETS_PUSHES))
        return ROUTE_BATCH;
    return ROUTE_QUEUE;
}

static route_t
s_execution (route_t first, unsigned obstacles)
{
    bool needs_handlers = S_HAS (COMPUTES) || S_HAS (PUBLISHES) || S_HAS (LISTS_KEYS)
                          || S_HAS (SEES_DEFAULT_TTL) || S_HAS (OVERSIZE);
    bool reaches_keys = !S_HAS (NO_KEYS) && !S_HAS (SEVERAL_DATABASES) && !S_HAS (OUT_OF_REACH);
    bool stays_here = S_HAS (NO_RUN) || S_HAS (NOLOOP) || S_HAS (LONG_RUNNING) || S_HAS (ONLY_READS)
                      || S_HAS (FAILED) || S_HAS (FLUSHES);
    if (first == ROUTE_RECORDS && !needs_handlers)
        return ROUTE_RECORDS;
    return first != ROUTE_SANDBOX && reaches_keys && !stays_here ? ROUTE_IN_PLACE : ROUTE_SANDBOX;
}

static route_t
s_commit (route_t first, unsigned obstacles)
{
    bool is_ordinary = !S_HAS (MANY_RECORDS) && !S_HAS (OVERSIZE) && !S_HAS (RESERVED);
    if (S_HAS (SLICED) || first == ROUTE_COMMITTER)
        return ROUTE_COMMITTER;
    if (first != ROUTE_DIRECT && !S_HAS (SEVERAL_PARTITIONS))
        return first == ROUTE_EXEC && is_ordinary && !S_HAS (MANY_CONDITIONS) && !S_HAS (FLUSHES)
                   ? ROUTE_EXEC
                   : ROUTE_LARGE_EXEC;
    return is_ordinary && !S_HAS (NO_BORROWING) && !S_HAS (WOULD_OVERTAKE) ? ROUTE_DIRECT : ROUTE_COMMITTER;
}

static const struct {
    route_t first, last;
    route_t (*expected) (route_t first, unsigned obstacles);
} s_stages[] = { { ROUTE_MERGED, ROUTE_QUEUE, s_arrival },
                 { ROUTE_RECORDS, ROUTE_SANDBOX, s_execution },
                 { ROUTE_EXEC, ROUTE_COMMITTER, s_commit } };

static void
s_check (int stage, unsigned obstacles)
{
    for (route_t first = s_stages[stage].first; first <= s_stages[stage].last; first++) {
        route_t expected = s_stages[stage].expected (first, obstacles);
        if (route_choose (first, obstacles) != expected
            || (first != s_stages[stage].first && route_after (first - 1, obstacles) != expected))
            ck_abort_msg ("from route %d, obstacles %#x do not lead to route %d", first, obstacles, expected);
    }
}

//  Each combination of the obstacles that a stage mentions is tried alone, and with all the others.
TEST_LOOP (every_combination_of_obstacles_has_its_route, 0, sizeof s_stages / sizeof s_stages[0])
{
    unsigned mentioned = 0, subset = 0;
    for (route_t route = s_stages[_i].first; route <= s_stages[_i].last; route++)
        mentioned |= route_ruled_out_by[route];
    do {
        s_check (_i, subset);
        s_check (_i, subset | (S_ALL & ~mentioned));
        subset = (subset - mentioned) & mentioned;
    } while (subset);
}

TEST_LOOP (no_search_leaves_its_stage, 0, sizeof s_stages / sizeof s_stages[0])
{
    ck_assert_int_eq (route_choose (s_stages[_i].first, ~0U), s_stages[_i].last);
}

TEST (every_obstacle_rules_out_a_route)
{
    unsigned mentioned = 0;
    for (route_t route = 0; route < ROUTE_COUNT; route++)
        mentioned |= route_ruled_out_by[route];
    ck_assert_uint_eq (mentioned, S_ALL);
}
