//  check_budget: storage actors of a node keep to one limit together: any of them may use what the others do
//  not need, small limits are exact, and who came late gets its share.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/budgets/budget.h"

#include <stdio.h>

#include "lib/command_rig.h"
#include "lib/test.h"
#include "protocol/slot.h"
#include "storage/limits/storage_limits.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"
#include "monitoring/statistics/stats.h"

#define ACTORS 16
#define PARTITIONS 271

static rig_t s_rig;
static budgets_t *s_budgets;

static void
s_open (uint64_t entries, uint64_t bytes, map_policy_t policy)
{
    s_budgets = budgets_new ();
    budget_set (&budgets_node (s_budgets)->entries, entries);
    budget_set (&budgets_node (s_budgets)->bytes, bytes);
    storage_config_t config = rig_config (ACTORS, PARTITIONS);
    config.entries_limit = (entries + ACTORS - 1) / ACTORS;
    config.memory_limit = (bytes + ACTORS - 1) / ACTORS;
    config.policy = policy;
    config.budgets = s_budgets;
    ck_assert (rig_open_with (&s_rig, &config, NULL));
}

static void
s_tear_down (void)
{
    rig_close (&s_rig);
    if (s_budgets) { // Everything has come back
        budget_pair_t *node = budgets_node (s_budgets);
        ck_assert_int_eq (atomic_load (&node->entries.left), (int64_t) atomic_load (&node->entries.limit));
        ck_assert_int_eq (atomic_load (&node->bytes.left), (int64_t) atomic_load (&node->bytes.limit));
        ck_assert_uint_eq (budget_totals (&node->bytes).reporters, 0);
    }
    budgets_destroy (&s_budgets);
}

static uint32_t
s_actor (const char *key)
{
    return slot_partition (slot_of_key (bytes_str (key)), PARTITIONS) % ACTORS;
}

//  Each request is a turn of its actor.
static unsigned
s_do (op_t op, unsigned number, size_t size)
{
    static uint8_t s_value[32 << 20];
    char key[16];
    snprintf (key, sizeof key, "key%u", number);
    rig_request_t ask = { .op = op, .map = bytes_str ("m"), .has_key = true, .key = bytes_str (key) };
    if (op == OP_PUT)
        ask.value = value_bytes (bytes_of (s_value, size));
    unsigned status = rig_ask (&s_rig, &ask).status;
    storage_turn (s_rig.storage[s_actor (key)], s_rig.moment.now);
    return status;
}

static uint64_t
s_entries (void)
{
    return rig_stats (&s_rig).entries;
}

static void
s_limit_map (uint64_t entries, map_policy_t policy)
{
    map_settings_t settings = { .max_entries = entries, .policy = policy };
    for (uint32_t at = 0; at < ACTORS; at++) {
        unsigned status;
        map_t *map = map_find (s_rig.storage[at], bytes_str ("m"));
        map = map ? map : map_make (s_rig.storage[at], bytes_str ("m"), &status);
        ck_assert_ptr_nonnull (map);
        ck_assert (limits_apply (s_rig.storage[at], map, &settings));
    }
}

TEST_CASE ("budget", .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_small_limit_of_a_map_is_exact)
{
    s_open (0, 0, MAP_POLICY_NONE);
    s_limit_map (100, MAP_POLICY_NONE);
    for (unsigned number = 0; number < 100; number++)
        ck_assert_uint_eq (s_do (OP_PUT, number, 10), ZGRID_OK);
    for (unsigned number = 100; number < 300; number++)
        ck_assert_uint_eq (s_do (OP_PUT, number, 10), ZGRID_NOMEM);
    ck_assert_uint_eq (s_do (OP_PUT, 5, 500), ZGRID_OK); // It is there already
    //  What one actor gives up, another one can have
    for (unsigned number = 0; number < 40; number++)
        ck_assert_uint_eq (s_do (OP_DEL, number, 0), ZGRID_OK);
    for (unsigned number = 300; number < 340; number++)
        ck_assert_uint_eq (s_do (OP_PUT, number, 10), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_PUT, 1000, 10), ZGRID_NOMEM);
    ck_assert_uint_eq (s_entries (), 100);
    s_limit_map (0, MAP_POLICY_NONE);
    ck_assert_uint_eq (s_do (OP_PUT, 1000, 10), ZGRID_OK);
}

TEST (history_goes_to_the_actors_that_need_it)
{
    s_open (0, 0, MAP_POLICY_NONE);
    ck_assert_uint_eq (budgets_share_history (s_budgets, 0, 4, 100, 0), 400);
    ck_assert_uint_eq (budgets_share_history (s_budgets, 1, 4, 100, 20), 400);
    ck_assert_uint_eq (budgets_share_history (s_budgets, 0, 4, 100, 380), 380);
    ck_assert_uint_eq (budgets_share_history (s_budgets, 2, 4, 100, 190), 190);
    ck_assert_uint_eq (budgets_share_history (s_budgets, 0, 4, 100, 380), 190);
}

TEST (all_actors_count_misses_once_the_node_has_the_map)
{
    s_open (0, 0, MAP_POLICY_NONE);
    s_do (OP_GET, 1, 0);
    ck_assert_uint_eq (rig_stats (&s_rig).maps, 0);
    s_do (OP_PUT, 0, 1);
    for (unsigned number = 1; number <= 200; number++)
        s_do (OP_GET, number, 0);
    uint64_t misses = 0;
    for (uint32_t at = 0; at < ACTORS; at++) {
        const map_t *map = map_find (s_rig.storage[at], bytes_str ("m"));
        misses += map ? map->counts->get_misses : 0;
    }
    ck_assert_uint_eq (misses, 200);
}

TEST (the_last_hundred_are_a_hundred)
{
    s_open (0, 0, MAP_POLICY_NONE);
    s_limit_map (100, MAP_POLICY_LRU);
    for (unsigned number = 0; number < 3000; number++) {
        ck_assert_uint_eq (s_do (OP_PUT, number, 10), ZGRID_OK);
        if (number % 10)
            continue;
        rig_pass (&s_rig, 20);
        assert (number <= 110 || (s_entries () >= 95 && s_entries () <= 101));
    }
    rig_pass (&s_rig, 2000);
    ck_assert_uint_le (s_entries (), 100);
    ck_assert_uint_eq (s_do (OP_GET, 2999, 0), ZGRID_OK);
}

TEST (a_value_may_take_what_the_others_leave)
{
    s_open (0, 32 << 20, MAP_POLICY_NONE);
    ck_assert_uint_eq (s_do (OP_PUT, 1, 20 << 20), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_PUT, 2, 20 << 20), ZGRID_NOMEM);
    ck_assert_uint_eq (s_do (OP_PUT, 2, 10 << 20), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_DEL, 1, 0), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_PUT, 3, 20 << 20), ZGRID_OK);
}

TEST (a_full_cache_makes_room_for_a_large_value)
{
    s_open (0, 32 << 20, MAP_POLICY_LRU);
    for (unsigned number = 0; number < 10000; number++)
        assert (s_do (OP_PUT, number, 4000) == ZGRID_OK);
    uint64_t full = rig_stats (&s_rig).used_bytes;
    ck_assert_uint_gt (full, 30 << 20);
    ck_assert_uint_eq (s_do (OP_PUT, 100000, 5 << 20), ZGRID_OK); // More than an actor's share
    rig_pass (&s_rig, 3000);
    ck_assert_uint_eq (s_do (OP_GET, 100000, 0), ZGRID_OK);
    stats_t stats = rig_stats (&s_rig);
    ck_assert_uint_le (stats.used_bytes + stats.index_bytes, 32 << 20);
    ck_assert_uint_gt (stats.used_bytes, 28 << 20);
}

//  Only the map has a policy, so the node cannot take for granted that something can be evicted.
TEST_LOOP (an_actor_without_entries_borrows_from_those_that_can_evict, 0, 2)
{
    s_open (160, 0, MAP_POLICY_NONE);
    s_limit_map (0, _i ? MAP_POLICY_LRU : MAP_POLICY_NONE);
    unsigned late = 0;
    for (unsigned number = 0; number < 800; number++) {
        for (uint32_t at = 0; number == 400 && at < ACTORS; at++) // They measure what they can evict
            storage_tick (s_rig.storage[at], s_rig.moment.now += 100);
        char key[16];
        snprintf (key, sizeof key, "key%u", number);
        if (s_actor (key) == 0)
            late = number;
        else
            (void) s_do (OP_PUT, number, 10);
    }
    ck_assert_uint_eq (s_do (OP_PUT, late, 10), _i ? ZGRID_OK : ZGRID_NOMEM);
    for (unsigned tick = 0; tick < 10 * ACTORS; tick++)
        storage_tick (s_rig.storage[tick % ACTORS], s_rig.moment.now += 10);
    ck_assert_uint_le (s_entries (), 160);
}

//  No tick comes between the writes, and the first ones all go to one actor.
TEST_LOOP (a_skewed_fill_makes_no_write_fail_where_only_a_map_evicts, 0, 2)
{
    enum { LIMIT = 1000 };
    s_open (LIMIT, 0, MAP_POLICY_NONE);
    rig_pass (&s_rig, 1000);
    s_limit_map (0, MAP_POLICY_LRU);
    char key[16];
    for (unsigned number = 0; number < 2 * LIMIT; number++) {
        snprintf (key, sizeof key, "{tag}%u", number);
        assert (rig_do (&s_rig, OP_PUT, key, "value", "").status == ZGRID_OK);
    }
    for (unsigned number = 0; number < LIMIT / 2; number++) {
        snprintf (key, sizeof key, "key%u", number);
        rig_request_t put = rig_words (OP_PUT, key, "value", "");
        put.map = bytes_str (_i ? "permanent" : "m");
        ck_assert_uint_eq (rig_ask (&s_rig, &put).status, ZGRID_OK);
    }
    rig_pass (&s_rig, 1000);
    ck_assert (s_entries () <= LIMIT && s_entries () >= LIMIT * 9 / 10);
}

//  One actor's keys filled the cache before all others came.
TEST (who_comes_late_gets_its_share)
{
    enum { LIMIT = 4000 };
    s_open (LIMIT, 0, MAP_POLICY_LRU);
    char key[16];
    for (unsigned number = 0, stored = 0; stored < LIMIT; number++) {
        snprintf (key, sizeof key, "key%u", number);
        if (s_actor (key) != 3)
            continue;
        assert (s_do (OP_PUT, number, 10) == ZGRID_OK);
        stored++;
    }
    ck_assert_uint_gt (storage_stats (s_rig.storage[3])->entries, LIMIT * 9 / 10);
    for (unsigned number = 0; number < 20000; number++) {
        assert (s_do (OP_PUT, 10000000 + number, 10) == ZGRID_OK);
        if (number % 100)
            continue;
        assert (s_entries () <= LIMIT + ACTORS);
        rig_pass (&s_rig, 100);
    }
    for (uint32_t at = 0; at < ACTORS; at++)
        ck_assert_uint_gt (storage_stats (s_rig.storage[at])->entries, LIMIT / ACTORS / 3);
}

//  ------------------------------------------------------------------------------------------------
//  A node that is alone in its cluster, with one actor; "m" is in cp mode, "a" in ap mode

static lease_t s_lease;
static view_t *s_view;

static void
s_open_cluster (uint64_t bytes, map_policy_t policy, uint8_t min_sync)
{
    storage_config_t config = rig_config (1, 1);
    config.memory_limit = bytes;
    config.policy = policy;
    ck_assert (rig_open_with (&s_rig, &config, NULL));
    lease_set (&s_lease, LEASE_FOREVER, 1);
    storage_join (s_rig.storage[0], 1, &s_lease, &(storage_port_t) { .arg = NULL });
    s_view = view_new (1);
    member_t member = { .id = 1, .weight = 100, .actors = 1, .generation = 1 };
    map_settings_t cp = { .name = "m", .min_sync = min_sync },
                   ap = { .name = "a", .mode = MAP_AP, .min_sync = 1 };
    ck_assert (s_view && view_add_member (s_view, &member));
    ck_assert (view_set_map (s_view, &cp) && view_set_map (s_view, &ap));
    s_view->cluster = 7;
    s_view->version = 1;
    s_view->parts[0] = (part_t) { .epoch = 1, .primary = 1, .reps_count = 1, .reps = { 1 } };
    ck_assert (storage_set_view (s_rig.storage[0], s_view, s_rig.moment.now));
}

static unsigned
s_put (const char *map, unsigned number)
{
    static uint8_t s_value[1000];
    char key[16];
    snprintf (key, sizeof key, "key%u", number);
    rig_request_t ask = { .op = OP_PUT, .map = bytes_str (map), .has_key = true, .key = bytes_str (key) };
    ask.value = value_bytes (bytes_of (s_value, sizeof s_value));
    return rig_ask (&s_rig, &ask).status;
}

static uint64_t
s_all_bytes (void)
{
    stats_t stats = rig_stats (&s_rig);
    return stats.used_bytes + stats.index_bytes + stats.ap_bytes;
}

TEST (maps_of_both_modes_keep_to_one_limit)
{
    static const map_policy_t s_policies[] = { MAP_POLICY_NONE, MAP_POLICY_LRU };
    enum { LIMIT = 1 << 20 };
    for (size_t policy = 0; policy < 2; policy++) {
        s_open_cluster (LIMIT, s_policies[policy], 1);
        for (unsigned number = 0; number < 500; number++)
            ck_assert_uint_eq (s_put ("m", number), ZGRID_OK);
        unsigned stored = 0;
        for (unsigned number = 0; number < 2000; number++) {
            stored += s_put ("a", number) == ZGRID_OK;
            assert (s_all_bytes () <= LIMIT + LIMIT / 16); // But for a table that has just grown
        }
        //  Entries in ap mode stay; those in cp mode make room for them where they may
        ck_assert (policy ? stored > 900 : stored > 400 && stored < 520);
        ck_assert_uint_eq (s_put ("a", 1), ZGRID_OK); // In place of what is there
        ck_assert_uint_eq (s_put ("m", 10000), ZGRID_NOMEM);
        ck_assert_uint_eq (rig_stats (&s_rig).ap_entries, stored);
        view_destroy (&s_view);
        rig_close (&s_rig);
    }
}

TEST (a_node_that_is_alone_has_one_copy)
{
    s_open_cluster (0, MAP_POLICY_NONE, 2);
    ck_assert_uint_eq (s_put ("m", 1), ZGRID_UNAVAILABLE);
    ck_assert_uint_eq (s_put ("other", 1), ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_GET, "key1", NULL, "").status, ZGRID_NOTFOUND);
    view_destroy (&s_view);
}

//  ------------------------------------------------------------------------------------------------
//  memory.process

TEST (what_the_process_takes_makes_the_limit_smaller)
{
    enum { MB = 1 << 20 };
    s_budgets = budgets_new ();
    budget_t *bytes = &budgets_node (s_budgets)->bytes;
    account_t account = { .budget = bytes };
    budgets_set_limits (s_budgets, &(memory_limits_t) { .process = 100 * MB });
    account_set_share (&account, 100 * MB);
    ck_assert (account_covers (&account, 40 * MB));
    account_settle (&account, 40 * MB);
    //  30 MB are something else's: 30 may still come
    ck_assert_int_eq (budgets_process (s_budgets, 70 * MB, 1000), PRESSURE_NONE);
    ck_assert (account_covers (&account, 69 * MB));
    ck_assert (!account_covers (&account, 71 * MB));
    account_settle (&account, 60 * MB);
    //  Full: a part has to go each second, not more
    ck_assert_int_eq (budgets_process (s_budgets, 103 * MB, 2000), PRESSURE_FULL);
    int64_t excess = -account_left (&account, 60 * MB);
    ck_assert (excess > 0 && excess <= 4 * MB);
    account_settle (&account, (uint64_t) (60 * MB - excess));
    uint64_t limit = atomic_load (&bytes->limit);
    ck_assert_int_eq (budgets_process (s_budgets, 103 * MB, 2100), PRESSURE_FULL);
    ck_assert_uint_eq (atomic_load (&bytes->limit), limit);
    ck_assert_int_eq (budgets_process (s_budgets, 120 * MB, 2200), PRESSURE_OVER);
    ck_assert_uint_le (account_capacity (&account), 40 * MB); // Although the limit has not fallen yet
    ck_assert_int_eq (budgets_process (s_budgets, 99 * MB, 2300), PRESSURE_FULL);
    ck_assert_int_eq (budgets_process (s_budgets, 50 * MB, 2400), PRESSURE_NONE);
    ck_assert_uint_eq (account_capacity (&account), account_limit (&account));
    account_close (&account);
}

TEST (outdated_replicas_count_only_while_the_process_is_too_large)
{
    enum { MB = 1 << 20 };
    s_budgets = budgets_new ();
    budgets_set_limits (s_budgets, &(memory_limits_t) { .bytes = 50 * MB, .process = 100 * MB });
    account_t account = { .budget = &budgets_node (s_budgets)->bytes, .share = 50 * MB };
    account_settle (&account, 60 * MB);
    account_report (&account, &(budget_report_t) { .unsynced = 30 * MB });
    ck_assert (account_covers (&account, 61 * MB));
    budgets_process (s_budgets, 101 * MB, 1000);
    ck_assert (!account_covers (&account, 62 * MB));
    ck_assert_uint_eq (budget_totals (account.budget).fixed, (uint64_t) 30 * MB);
    account_close (&account);
}

TEST (one_collection_cannot_outgrow_the_limit)
{
    unsigned pushed = 0;
    s_open (0, 2000000, MAP_POLICY_LRU);
    while (rig_command (&s_rig, "RPUSH k v*20000").status == ZGRID_OK)
        ck_assert_uint_lt (++pushed, 100);
    ck_assert_uint_gt (pushed, 50);
    ck_assert_int_eq (rig_command (&s_rig, "LLEN k").value.integer, pushed);
}

static unsigned
s_push_job (unsigned queue)
{
    char key[16];
    snprintf (key, sizeof key, "queue%u", queue);
    rig_request_t push = rig_words (OP_UPDATE, key, NULL, "queue");
    push.value = (value_t) { .kind = VALUE_TREE, .bytes = bytes_str ("\x92\xa5RPUSH\xa3job") };
    unsigned status = rig_ask (&s_rig, &push).status;
    rig_pass (&s_rig, 20);
    return status;
}

TEST (queues_cannot_outgrow_the_limit_of_a_map_that_evicts)
{
    s_open (0, 0, MAP_POLICY_NONE);
    s_limit_map (100, MAP_POLICY_LRU);
    for (unsigned number = 0; number < 1000; number++) {
        unsigned status = s_push_job (number);
        ck_assert (status == ZGRID_OK || (number >= 100 && status == ZGRID_NOMEM));
    }
    ck_assert_uint_le (s_entries (), 100 + 2 * ACTORS);
}

//  Queues count as evictable entries, so each actor hopes that the others can evict for its writes.
TEST (a_cache_that_holds_only_queues_rejects_writes_a_sixteenth_over_its_entry_limit)
{
    enum { LIMIT = 800 };
    s_open (LIMIT, 0, MAP_POLICY_LRU);
    unsigned queues = 0;
    for (unsigned number = 0; number < 2 * LIMIT; number++) {
        unsigned status = s_push_job (number);
        ck_assert (status == ZGRID_OK || (number >= LIMIT && status == ZGRID_NOMEM));
        queues += status == ZGRID_OK;
    }
    ck_assert_uint_le (queues, LIMIT + LIMIT / 16 + ACTORS);
    ck_assert_uint_eq (s_entries (), queues);
    ck_assert_uint_eq (s_do (OP_PUT, 0, 10), ZGRID_NOMEM);

    for (unsigned number = 0; number < LIMIT / 4; number++) {
        char key[16];
        snprintf (key, sizeof key, "queue%u", number);
        ck_assert_uint_eq (rig_do (&s_rig, OP_DEL, key, NULL, "").status, ZGRID_OK);
    }
    rig_pass (&s_rig, 1000);
    ck_assert_uint_eq (s_do (OP_PUT, 0, 10), ZGRID_OK);
}

TEST (the_grace_of_a_large_commit_ends_although_small_ones_continue)
{
    s_open (0, 0, MAP_POLICY_NONE);
    budgets_report_intents (s_budgets, 100, 1000);
    ck_assert_uint_eq (budgets_grace (s_budgets, 1000), 0);
    budgets_report_intents (s_budgets, 10000000, 1000);
    budgets_report_intents (s_budgets, 0, 1100);
    ck_assert_uint_ge (budgets_grace (s_budgets, 3000), 10000000);
    for (uint64_t now = 3000; now < 10000; now += 100)
        budgets_report_intents (s_budgets, 20000, now);
    ck_assert_uint_lt (budgets_grace (s_budgets, 10000), 200000);
    ck_assert_uint_eq (budgets_grace (s_budgets, 20000), 0);
}

static account_t
s_other_actor (void)
{
    return (account_t) { .budget = &budgets_node (s_budgets)->bytes, .share = 1 };
}

static void
s_hold (account_t *account, uint64_t bytes)
{
    account_settle (account, bytes);
    account_report (account, &(budget_report_t) { .fixed = bytes });
}

//  Another actor has stored a collection, and has yet to free the one that this replaces.
TEST_LOOP (a_large_commit_causes_evictions_only_if_its_excess_lasts, 0, 2)
{
    s_open (0, 4000000, MAP_POLICY_LRU);
    for (unsigned number = 0; number < 2000; number++)
        s_do (OP_PUT, number, 1000);
    account_t other = s_other_actor ();
    budgets_report_intents (s_budgets, 1000000, s_rig.moment.now);
    s_hold (&other, 3000000);
    rig_pass (&s_rig, 1500);
    ck_assert_uint_eq (s_entries (), 2000);
    s_hold (&other, _i ? 3000000 : 0);
    rig_pass (&s_rig, 10000);
    ck_assert (_i ? s_entries () < 1100 : s_entries () == 2000);
    account_close (&other);
}

TEST (an_excess_counts_as_passing_only_while_garbage_is_being_freed)
{
    s_open (0, 4000000, MAP_POLICY_LRU);
    const storage_t *storage = s_rig.storage[0];
    uint64_t now = s_rig.moment.now;
    account_t other = s_other_actor ();
    budgets_report_intents (s_budgets, 1000000, now);
    budgets_report_garbage (s_budgets, now);
    ck_assert (!storage_is_returning_to_limits (storage, now));
    s_hold (&other, 5000000);
    ck_assert (storage_is_returning_to_limits (storage, now));
    ck_assert (!storage_is_returning_to_limits (storage, now + 1000));
    budgets_report_garbage (s_budgets, now + 60000); // The grace has ended by then, so eviction takes over
    ck_assert (!storage_is_returning_to_limits (storage, now + 60000));
    account_close (&other);
}
