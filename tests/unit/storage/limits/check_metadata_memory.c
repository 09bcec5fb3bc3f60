//  metadata_memory: locks, fences and sessions count toward memory.limit, and are never evicted.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/rig.h"
#include "lib/test.h"
#include "data/locks/lock.h"
#include "storage/limits/storage_limits.h"
#include "storage/budgets/budgets.h"
#include "storage/limits/metadata_memory.h"
#include "monitoring/statistics/stats.h"

#define LIMIT (4U << 20)
#define SLACK (METADATA_UNCOUNTED + LIMIT / 32)

static rig_t s_rig;
static budgets_t *s_budgets;

static void
s_set_limit (uint64_t bytes, map_policy_t policy)
{
    const memory_limits_t limits = { .bytes = bytes, .policy = (uint8_t) policy };
    budgets_set_limits (s_budgets, &limits);
    for (uint32_t actor = 0; actor < s_rig.actors; actor++)
        storage_set_limits (s_rig.storage[actor], &limits);
}

static void
s_setup (void)
{
    storage_config_t config = rig_config (2, 2);
    config.budgets = s_budgets = budgets_new ();
    ck_assert (rig_open_with (&s_rig, &config, NULL));
    s_set_limit (LIMIT, MAP_POLICY_NONE);
}

static void
s_teardown (void)
{
    rig_close (&s_rig);
    budgets_destroy (&s_budgets);
}

static uint64_t
s_used (void)
{
    stats_t stats = rig_stats (&s_rig);
    return stats.used_bytes + stats.index_bytes + stats.lock_bytes + stats.fence_bytes + stats.session_bytes;
}

//  Returns the number of requests before the first NOMEM.
static unsigned
s_repeat (op_t op, const char *prefix, const char *options, unsigned most)
{
    char key[32], value[201];
    snprintf (value, sizeof value, "%200s", "");
    for (unsigned count = 0; count < most; count++) {
        snprintf (key, sizeof key, "%s%u", prefix, count);
        if (rig_do (&s_rig, op, key, op == OP_PUT ? value : NULL, options).status == ZGRID_NOMEM)
            return count;
        if (count % 500 == 0)
            rig_pass (&s_rig, 300);
    }
    rig_pass (&s_rig, 1000);
    return most;
}

TEST_CASE ("metadata memory", .setup = s_setup, .teardown = s_teardown, .timeout = 120);

TEST (a_node_that_is_full_of_fences_still_grants_locks_and_deletes)
{
    s_repeat (OP_PUT, "{a}plain", "", 10);
    ck_assert_uint_lt (s_repeat (OP_PUT, "{a}", "fence=5", 50000), 50000);
    ck_assert (s_used () > LIMIT - SLACK && s_used () < LIMIT + SLACK);
    rig_pass (&s_rig, 10000);
    ck_assert_uint_gt (s_rig.storage[0]->alarms.list[FINDING_NEAR_LIMIT - ALARM_FIRST].count, 0);
    ck_assert_uint_lt (s_repeat (OP_GET, "{a}missing", "fence=5", 100), 100);
    ck_assert_uint_eq (s_repeat (OP_TRYLOCK, "{a}lock", "", 100), 100);
    ck_assert_uint_eq (s_repeat (OP_DEL, "{a}plain", "fence=5", 10), 10);
    ck_assert_uint_eq (rig_do (&s_rig, OP_DEL, "{a}0", NULL, "fence=4").status, ZGRID_FENCED);
    ck_assert_uint_lt (s_repeat (OP_TRYLOCK, "{a}many", "ex=3600", 50000), 50000);
}

TEST (the_fences_of_missing_keys_give_their_memory_back)
{
    ck_assert_uint_lt (s_repeat (OP_GET, "{a}", "fence=5", 50000), 50000);
    ck_assert_uint_eq (s_repeat (OP_PUT, "{b}", "", 1), 0);
    for (unsigned turn = 0; turn < 200; turn++) {
        s_rig.moment.now += turn % 100 ? 1 : LOCK_FLOOR;
        storage_replicate (s_rig.storage[0], s_rig.moment.now);
        storage_replicate (s_rig.storage[1], s_rig.moment.now);
    }
    rig_pass (&s_rig, 300);
    ck_assert_uint_eq (rig_stats (&s_rig).fence_bytes, 0);
    ck_assert_uint_eq (s_repeat (OP_PUT, "{b}", "", 1000), 1000);
}

TEST (another_actor_evicts_entries_to_make_room_for_fences)
{
    rig_request_t one = rig_words (OP_GET, "{a}", NULL, ""), other = rig_words (OP_GET, "{b}", NULL, "");
    ck_assert_uint_ne (rig_owner (&s_rig, &one), rig_owner (&s_rig, &other));
    s_set_limit (LIMIT, MAP_POLICY_LRU);
    s_repeat (OP_PUT, "{b}", "", 20000);
    ck_assert_uint_eq (s_repeat (OP_GET, "{a}", "fence=5", 12000), 12000);
    ck_assert_uint_eq (rig_stats (&s_rig).lock_floors, 12000);
    ck_assert (s_used () > LIMIT - SLACK && s_used () < LIMIT + SLACK);
}

TEST (the_fences_of_evicted_keys_leave_room_for_other_writes)
{
    s_set_limit (LIMIT, MAP_POLICY_LRU);
    ck_assert_uint_lt (s_repeat (OP_PUT, "{a}", "fence=5", 50000), 50000);
    ck_assert_uint_eq (s_repeat (OP_PUT, "plain", "", 10000), 10000);
    ck_assert_uint_gt (rig_stats (&s_rig).used_bytes, LIMIT / 8);
    ck_assert_uint_gt (s_rig.storage[0]->alarms.list[FINDING_NEAR_LIMIT - ALARM_FIRST].count, 0);
}

TEST (an_excess_of_metadata_evicts_nothing_until_clients_add_data)
{
    s_set_limit (0, MAP_POLICY_LRU);
    s_repeat (OP_PUT, "{a}", "fence=5", 15000);
    s_set_limit (LIMIT, MAP_POLICY_LRU);
    rig_pass (&s_rig, 5000);
    ck_assert_uint_gt (s_used (), LIMIT + 4 * SLACK);
    ck_assert_uint_eq (rig_stats (&s_rig).evicted, 0);
    ck_assert_uint_eq (s_repeat (OP_PUT, "{a}new", "", 15000), 15000);
    ck_assert_uint_lt (s_used (), LIMIT + SLACK);
}

TEST_LOOP (a_restore_gets_an_allowance_only_if_its_fences_do_not_fit, 0, 2)
{
    s_set_limit (0, MAP_POLICY_NONE);
    s_repeat (OP_PUT, "{a}", "fence=5", _i ? 14000 : 5000);
    s_set_limit (LIMIT, MAP_POLICY_NONE);
    s_rig.storage[0]->cluster.restoring = s_rig.storage[1]->cluster.restoring = VIEW_EMPTIED;
    rig_pass (&s_rig, 300);
    s_rig.storage[0]->cluster.restoring = s_rig.storage[1]->cluster.restoring = 0;
    rig_pass (&s_rig, 300);
    uint64_t allowance = rig_stats (&s_rig).allowance_bytes;
    ck_assert_int_eq (allowance > 0, _i);
    ck_assert_uint_eq (s_repeat (OP_PUT, "{a}new", "fence=5", 500), 500);
    ck_assert_uint_lt (s_repeat (OP_GET, "{a}missing", "fence=5", 50000), 50000);
    ck_assert_uint_lt (s_used (), LIMIT + allowance + SLACK);
}

static void
s_fill_with_sessions (void)
{
    for (uint64_t client = 0; rig_stats (&s_rig).session_bytes < LIMIT + SLACK; client++) {
        uint8_t session[SESSION_SIZE] = { 0, 0, 0, 1 };
        memcpy (session + 8, &client, sizeof client);
        rig_request_t request = rig_words (OP_DEL, "{a}", NULL, "");
        request.options.given |= OPT_session;
        request.options.session = value_bytes (bytes_of (session, sizeof session));
        unsigned status = rig_ask (&s_rig, &request).status;
        ck_assert (status == ZGRID_NOTFOUND || status == ZGRID_OK);
    }
    s_rig.moment.now += 100;
}

TEST (sessions_take_room_from_entries_but_are_not_refused)
{
    s_fill_with_sessions ();
    rig_pass (&s_rig, 300);
    ck_assert_uint_eq (s_repeat (OP_PUT, "{b}", "", 1), 0);
}

TEST (the_allowance_for_an_old_directory_covers_its_sessions)
{
    s_fill_with_sessions ();
    bool has_granted = false;
    for (uint32_t actor = 0; actor < s_rig.actors; actor++)
        has_granted |= metadata_grant_allowances (s_rig.storage[actor]);
    ck_assert (has_granted);
    rig_pass (&s_rig, 300);
    ck_assert_uint_eq (s_repeat (OP_PUT, "{b}", "", 1000), 1000);
}
