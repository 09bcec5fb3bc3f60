//  check_volatile_lru: volatile-lru evicts only entries with a TTL, wherever they are, and rejects writes
//  once none is left.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/rig.h"
#include "lib/test.h"
#include "storage/budgets/budget.h"
#include "storage/limits/storage_limits.h"

#define HOUR "px=3600000"

static rig_t s_rig;
static budgets_t *s_budgets;

static void
s_open (uint32_t actors, uint64_t entries, uint64_t bytes)
{
    const memory_limits_t limits = { .bytes = bytes, .entries = entries, .policy = MAP_POLICY_VOLATILE_LRU };
    storage_config_t config = rig_config (actors, actors);
    config.budgets = s_budgets = budgets_new ();
    config.entries_limit = entries / actors;
    config.memory_limit = bytes / actors;
    config.policy = MAP_POLICY_VOLATILE_LRU;
    budgets_set_limits (s_budgets, &limits);
    ck_assert (rig_open_with (&s_rig, &config, NULL));
}

static void
s_teardown (void)
{
    rig_verify (&s_rig);
    rig_close (&s_rig);
    ck_assert_uint_eq (budget_totals (&budgets_node (s_budgets)->entries).reducible, 0);
    ck_assert_uint_eq (budget_totals (&budgets_node (s_budgets)->bytes).reducible, 0);
    budgets_destroy (&s_budgets);
}

static unsigned
s_do (op_t op, const char *prefix, unsigned number, const char *options)
{
    char key[32];
    snprintf (key, sizeof key, "%s%06u", prefix, number);
    return rig_do (&s_rig, op, key, op == OP_PUT ? "a value of moderate size" : NULL, options).status;
}

//  Returns how many of the requests for these keys have succeeded.
static unsigned
s_each (op_t op, const char *prefix, unsigned count, const char *options)
{
    unsigned done = 0;
    for (unsigned number = 0; number < count; number++)
        done += s_do (op, prefix, number, options) == ZGRID_OK;
    return done;
}

//  Writes entries without a TTL until one is rejected, and returns how many were stored.
static unsigned
s_fill (const char *prefix)
{
    unsigned count = 0;
    while (count < 100000 && s_do (OP_PUT, prefix, count, "") == ZGRID_OK)
        if (++count % 16 == 0)
            rig_pass (&s_rig, 100);
    rig_pass (&s_rig, 1000);
    return count;
}

TEST_CASE ("volatile-lru", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (entries_without_a_ttl_displace_the_others_and_are_then_rejected, 1, 5)
{
    s_open ((uint32_t) _i, 1200, 0);
    ck_assert_uint_eq (s_each (OP_PUT, "job", 300, ""), 300);
    ck_assert_uint_eq (s_each (OP_PUT, "cached", 5000, HOUR), 5000);
    rig_pass (&s_rig, 1000);
    unsigned more = s_fill ("more");
    ck_assert_uint_ge (more, 850); // Idle actors may hold a little of the limit
    ck_assert_uint_le (rig_stats (&s_rig).entries, 1200);
    ck_assert_uint_eq (s_each (OP_GET, "job", 300, ""), 300);
    ck_assert_uint_eq (s_each (OP_GET, "more", more, ""), more);
    ck_assert_uint_le (s_each (OP_PUT, "late", 500, ""), 900 - more);
    ck_assert_uint_eq (s_each (OP_DEL, "job", 300, ""), 300);
    rig_pass (&s_rig, 1000);
    ck_assert_uint_eq (s_each (OP_PUT, "again", 100, ""), 100);
}

TEST (the_least_recently_used_entries_go_first)
{
    s_open (1, 1000, 0);
    s_each (OP_PUT, "job", 600, "");
    s_each (OP_PUT, "hot", 100, HOUR);
    s_each (OP_PUT, "cold", 300, HOUR);
    rig_pass (&s_rig, 10000);
    s_each (OP_GET, "hot", 100, "");
    ck_assert_uint_eq (s_each (OP_PUT, "new", 200, HOUR), 200);
    ck_assert_uint_ge (s_each (OP_GET, "hot", 100, ""), 98);
}

TEST (a_candidate_that_loses_its_ttl_stays)
{
    s_open (1, 20, 0);
    s_each (OP_PUT, "key", 21, HOUR);
    ck_assert_uint_eq (s_each (OP_PERSIST, "key", 21, ""), 20);
    ck_assert_uint_eq (s_do (OP_PUT, "new", 0, HOUR), ZGRID_NOMEM);
    ck_assert_uint_eq (rig_stats (&s_rig).evicted, 1);
}

TEST_LOOP (an_actor_without_such_entries_uses_those_of_another, 0, 2)
{
    enum { ENTRIES = 2000, BYTES = 256 << 10 };
    s_open (4, _i ? ENTRIES : 0, _i ? 0 : BYTES);
    ck_assert_uint_eq (s_each (OP_PUT, "{one}", 1500, HOUR), 1500);
    rig_pass (&s_rig, 1000);
    unsigned stored = s_fill ("job");
    stats_t stats = rig_stats (&s_rig);
    ck_assert_uint_le (stats.expiring, 50);
    ck_assert_uint_eq (s_each (OP_GET, "job", stored, ""), stored);
    if (_i)
        ck_assert_uint_le (stats.entries, ENTRIES);
    else
        ck_assert_uint_le (stats.used_bytes, BYTES);
}

//  The index has more than 7,500 buckets, and one eviction may scan only 1,152 of them.
TEST (rare_entries_are_found_in_short_steps)
{
    enum { LIMIT = 60000, RARE = 4 };
    s_open (1, LIMIT, 0);
    s_each (OP_PUT, "cached", RARE, HOUR);
    ck_assert_uint_eq (s_each (OP_PUT, "job", LIMIT - RARE, ""), LIMIT - RARE);
    const store_t *store = map_store (map_find (s_rig.storage[0], bytes_str ("m")), 0);
    uint64_t buckets = index_buckets (&store->index);
    for (unsigned number = 0; number < RARE; number++) {
        uint64_t before = store->sample_place;
        ck_assert_uint_eq (s_do (OP_PUT, "more", number, ""), ZGRID_OK);
        ck_assert_uint_le ((store->sample_place + buckets - before) % buckets, 3 * 1152);
    }
    rig_pass (&s_rig, 10000);
    ck_assert_uint_eq (rig_stats (&s_rig).evicted, RARE);
    ck_assert_uint_eq (rig_stats (&s_rig).entries, LIMIT);
    ck_assert_uint_le (s_fill ("late"), RARE); // An actor keeps a small unused part of what it has borrowed
}
