//  check_memory_targets: a member at its memory limit makes room for its replicas, and only primaries evict.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/view/sizes.h"
#include "storage/limits/storage_limits.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/limits/footprint.h"
#include "storage/limits/memory_targets.h"
#include "monitoring/statistics/stats.h"

#define S_LIMIT 400000
#define S_VALUE 1000

static copies_t s_copies;
static budgets_t *s_budgets;
static uint64_t s_id;

//  Member 0 is the primary and has no limit. Member 1 has one.
static void
s_open (int reps, map_policy_t policy)
{
    storage_config_t large = rig_config (1, 1), small = rig_config (1, 1);
    large.policy = small.policy = policy;
    large.move_bytes = 8000;
    small.memory_limit = S_LIMIT;
    copies_open_each (&s_copies, 2, reps, (const storage_config_t *[]) { &large, &small });
    s_copies.view->agreed.policy = policy;
    s_copies.view->members[1].fit = FIT_ENOUGH;
    map_settings_t kept = { .name = "kept", .min_sync = 1, .policy = MAP_POLICY_NONE };
    ck_assert (view_set_map (s_copies.view, &kept));
    copies_publish (&s_copies, -1);
    storage_tick (s_copies.storage[1], s_copies.now); // Otherwise it seems to have started with the data
}

static void
s_run (uint64_t milliseconds)
{
    for (uint64_t passed = 0; passed < milliseconds; passed += 5) {
        for (int index = 0; index < s_copies.count; index++)
            storage_tick (s_copies.storage[index], s_copies.now);
        copies_run (&s_copies, 5);
    }
}

static void
s_fill_expiring (const char *map, unsigned count, uint64_t ttl)
{
    static char value[S_VALUE];
    memset (value, 'v', sizeof value - 1);
    for (unsigned at = 0; at < count; at++) {
        char key[24];
        snprintf (key, sizeof key, "key %u", (unsigned) ++s_id);
        copies_ask (
            &s_copies, 0,
            &(copies_ask_t) { .op = OP_PUT, .id = s_id, .map = map, .key = key, .value = value, .px = ttl });
        copies_pump (&s_copies);
        ck_assert_uint_eq (copies_reply (&s_copies, s_id)->status, ZGRID_OK);
        s_copies.reply_count = 0;
    }
}

static void
s_fill (const char *map, unsigned count)
{
    s_fill_expiring (map, count, 0);
}

static void
s_add_learner (void)
{
    part_t *part = copies_part (&s_copies);
    part->epoch++;
    part->learner = 2;
    copies_publish (&s_copies, -1);
    s_run (3000);
}

static partition_size_t
s_size (int index)
{
    buf_t report = BUF_INIT;
    size_limit_t limit = { 0, 0 };
    uint32_t partition = 0;
    partition_size_t size = { 0, 0, 0 };
    s_run (100);
    storage_encode_sizes (s_copies.storage[index], s_copies.now, &report);
    mp_reader_t reader = mp_of (buf_bytes (&report));
    ck_assert (sizes_decode_limit (&reader, &limit)
               && sizes_decode_partition (&reader, 1, &partition, &size));
    ck_assert_uint_eq (limit.bytes, index ? S_LIMIT : 0);
    buf_clear (&report);
    return size;
}

static void
s_expect_equal_replicas (void)
{
    ck_assert_uint_eq (storage_partition_digest (s_copies.storage[0], 0),
                       storage_partition_digest (s_copies.storage[1], 0));
    ck_assert_uint_eq (storage_stats (s_copies.storage[1])->evicted, 0);
}

static void
s_close (void)
{
    copies_close (&s_copies);
    budgets_destroy (&s_budgets);
}

TEST_CASE ("room", .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_full_backup_has_its_primary_evict, MAP_POLICY_LRU, MAP_POLICY_S3FIFO + 1)
{
    s_open (2, (map_policy_t) _i);
    s_fill ("kept", 100);
    uint64_t kept = s_size (0).bytes;
    s_fill ("cache", 900);
    s_run (1000);
    ck_assert_int_ge (limits_bytes_left (s_copies.storage[1]), 0);
    ck_assert_int_lt (limits_bytes_left (s_copies.storage[1]), S_LIMIT / 10);
    ck_assert_double_eq_tol ((double) s_size (1).kept, (double) kept, (double) kept / 10);
    s_expect_equal_replicas ();
    uint64_t evicted = storage_stats (s_copies.storage[0])->evicted;
    s_run (2000);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->evicted, evicted);
}

TEST (a_request_that_crosses_a_large_write_does_not_empty_the_partition)
{
    static char value[200 * S_VALUE];
    memset (value, 'v', sizeof value - 1);
    s_open (2, MAP_POLICY_LRU);
    s_fill ("cache", 100);
    s_run (100);
    copies_ask (
        &s_copies, 0,
        &(copies_ask_t) { .op = OP_PUT, .id = ++s_id, .map = "cache", .key = "large", .value = value });
    storage_t *primary = s_copies.storage[0];
    memory_targets_set (primary, primary->partitions, (room_t) { UINT64_MAX, 90 * S_VALUE });
    s_run (1000);
    ck_assert_uint_eq (storage_stats (primary)->evicted, 25);
    ck_assert_uint_gt (s_size (0).bytes, sizeof value);
}

TEST (a_primary_evicts_nothing_for_a_suspect_backup)
{
    s_open (2, MAP_POLICY_LRU);
    s_fill ("cache", 300);
    s_copies.view->members[1].status = MEMBER_SUSPECT;
    copies_publish (&s_copies, 0); // The backup does not learn of it
    storage_set_limits (s_copies.storage[1], &(memory_limits_t) { .entries = 30, .policy = MAP_POLICY_LRU });
    s_run (3000);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 300);
    s_copies.view->members[1].status = MEMBER_UP;
    copies_publish (&s_copies, -1);
    s_run (3000);
    ck_assert_uint_le (storage_stats (s_copies.storage[0])->entries, 30);
}

//  The limit is lowered on the primary, or on the backup, which has to ask in small steps.
TEST_LOOP (a_much_lower_limit_evicts_little_more_than_necessary, 0, 2)
{
    const uint64_t limit = 30;
    s_open (2, MAP_POLICY_LRU);
    s_copies.view->members[0].fit = FIT_ENOUGH;
    copies_publish (&s_copies, -1);
    s_fill ("cache", 10 * limit);
    s_run (100);
    storage_set_limits (s_copies.storage[_i],
                        &(memory_limits_t) { .entries = limit, .policy = MAP_POLICY_LRU });
    uint64_t entries = 10 * limit;
    for (unsigned step = 0; step < 400; step++) {
        uint64_t before = entries;
        s_run (5);
        entries = storage_stats (s_copies.storage[0])->entries;
        ck_assert (_i == 0 || entries >= before * 3 / 4);
    }
    ck_assert (entries <= limit && entries >= limit * 7 / 8);
    s_expect_equal_replicas ();
}

static void
s_set_fit (int index, member_fit_t fit)
{
    s_copies.view->members[index].fit = fit;
    copies_publish (&s_copies, -1);
}

TEST (a_member_that_was_too_small_shrinks_in_small_steps)
{
    s_open (2, MAP_POLICY_LRU);
    s_set_fit (1, FIT_TOO_SMALL);
    s_fill ("cache", 300);
    storage_set_limits (s_copies.storage[1], &(memory_limits_t) { .entries = 30, .policy = MAP_POLICY_LRU });
    s_run (5000);
    uint64_t entries = storage_stats (s_copies.storage[0])->entries;
    ck_assert_uint_eq (entries, 300);
    s_set_fit (1, FIT_ENOUGH);
    for (unsigned step = 0; step < 400; step++) {
        uint64_t before = entries;
        s_run (5);
        entries = storage_stats (s_copies.storage[0])->entries;
        ck_assert_uint_ge (entries, before * 3 / 4);
    }
    ck_assert (entries <= 30 && entries >= 26);
}

//  Until then it cannot ask other members, so its own partitions would have to give up the whole excess.
TEST_LOOP (a_reduction_waits_up_to_30_seconds_for_the_verdict, 0, 2)
{
    s_open (2, MAP_POLICY_LRU);
    s_set_fit (0, FIT_UNCHECKED);
    s_fill ("cache", 300);
    storage_set_limits (s_copies.storage[0], &(memory_limits_t) { .entries = 200, .policy = MAP_POLICY_LRU });
    s_run (10000);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 300);
    if (_i)
        s_set_fit (0, FIT_ENOUGH);
    s_run (_i ? 1000 : 21000);
    uint64_t entries = storage_stats (s_copies.storage[0])->entries;
    ck_assert (entries <= 200 && entries >= 180);
}

//  The test stands in for another storage actor of the primary, which has loaded those replicas.
TEST (former_replicas_cause_neither_evictions_nor_rejected_writes_at_a_start)
{
    const uint64_t former = UINT64_C (10) * S_LIMIT;
    storage_config_t large = rig_config (1, 1), small = rig_config (1, 1);
    large.policy = small.policy = MAP_POLICY_LRU;
    small.memory_limit = S_LIMIT;
    small.budgets = s_budgets = budgets_new ();
    budgets_set_limits (s_budgets, &(memory_limits_t) { .bytes = S_LIMIT, .policy = MAP_POLICY_LRU });
    copies_open_each (&s_copies, 2, 2, (const storage_config_t *[]) { &small, &large });
    s_copies.view->agreed.policy = MAP_POLICY_LRU;
    s_set_fit (0, FIT_UNCHECKED);
    s_fill ("cache", 100);
    account_t other = { .budget = &budgets_node (s_budgets)->bytes, .share = S_LIMIT };
    account_settle (&other, former);
    account_report (&other, &(budget_report_t) { .unsynced = former });
    s_run (100);
    s_fill ("cache", 100);
    s_set_fit (0, FIT_ENOUGH);
    s_run (3000);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 200);
}

TEST (a_write_during_a_reduction_evicts_only_what_it_needs)
{
    s_open (2, MAP_POLICY_LRU);
    s_copies.view->members[0].fit = FIT_ENOUGH;
    copies_publish (&s_copies, -1);
    s_fill ("cache", 300);
    s_run (100);
    storage_set_limits (s_copies.storage[0], &(memory_limits_t) { .entries = 30, .policy = MAP_POLICY_LRU });
    s_fill ("cache", 10); // The excess is left to the ticks
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 300);
}

//  The test stands in for another storage actor, whose backups exceed the limit and do not shrink.
TEST (small_writes_do_not_drain_the_primaries_while_the_backups_are_too_large)
{
    const uint64_t backups = UINT64_C (4) * S_LIMIT;
    storage_config_t large = rig_config (1, 1), small = rig_config (1, 1);
    large.policy = small.policy = MAP_POLICY_LRU;
    small.memory_limit = S_LIMIT;
    small.budgets = s_budgets = budgets_new ();
    budgets_set_limits (s_budgets, &(memory_limits_t) { .bytes = S_LIMIT, .policy = MAP_POLICY_LRU });
    copies_open_each (&s_copies, 2, 2, (const storage_config_t *[]) { &small, &large });
    s_copies.view->agreed.policy = MAP_POLICY_LRU;
    s_set_fit (0, FIT_ENOUGH);
    s_fill ("cache", 100);
    s_run (1000);
    account_t other = { .budget = &budgets_node (s_budgets)->bytes, .share = S_LIMIT };
    account_settle (&other, backups);
    account_report (&other, &(budget_report_t) { .reducible = backups,
                                                 .backups = backups,
                                                 .backup_count = 1,
                                                 .reporters = 1,
                                                 .settings = BUDGET_TOTAL (other.budget, settings) });
    s_run (100);
    const int64_t left = limits_bytes_left (s_copies.storage[0]);
    ck_assert_int_lt (left, 0);

    for (unsigned count = 0; count < 80; count++) {
        char key[24];
        snprintf (key, sizeof key, "key %u", (unsigned) ++s_id);
        copies_ask (&s_copies, 0,
                    &(copies_ask_t) { .op = OP_PUT, .id = s_id, .map = "cache", .key = key, .value = "v" });
        s_run (5);
        ck_assert_uint_eq (copies_reply (&s_copies, s_id)->status, ZGRID_OK);
    }
    int64_t freed = limits_bytes_left (s_copies.storage[0]) - left;
    ck_assert_int_lt (freed, 2 * S_VALUE);
    ck_assert_int_gt (freed, -2 * S_VALUE);
}

//  With one copy there are no backups to wait for.
TEST (a_member_evicts_at_once_if_it_has_no_backups)
{
    s_open (1, MAP_POLICY_LRU);
    s_copies.view->members[0].fit = FIT_ENOUGH;
    copies_publish (&s_copies, -1);
    s_fill ("cache", 300);
    s_run (100);
    storage_set_limits (s_copies.storage[0], &(memory_limits_t) { .entries = 30, .policy = MAP_POLICY_LRU });
    s_run (20);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 30);
}

static void
s_limit_backup (uint64_t entries)
{
    storage_set_limits (s_copies.storage[1],
                        &(memory_limits_t) { .entries = entries, .policy = MAP_POLICY_LRU });
    s_run (2000);
}

TEST (a_limit_on_entries_is_met_by_count_when_the_oldest_ones_are_small)
{
    s_open (2, MAP_POLICY_LRU);
    for (unsigned at = 0; at < 300; at++) {
        char key[24];
        snprintf (key, sizeof key, "small %u", at);
        copies_ask (&s_copies, 0,
                    &(copies_ask_t) { .op = OP_PUT, .id = ++s_id, .map = "cache", .key = key, .value = "v" });
        copies_pump (&s_copies);
    }
    s_run (1000);
    s_fill ("cache", 100);
    s_limit_backup (300);
    ck_assert_uint_le (storage_stats (s_copies.storage[0])->entries, 300);
    ck_assert_uint_ge (storage_stats (s_copies.storage[0])->entries, 280);
}

TEST (evictions_for_another_member_spare_the_map_that_was_used_last)
{
    s_open (2, MAP_POLICY_LRU);
    s_limit_backup (2000);
    s_fill ("cold", 900);
    s_run (2000);
    s_fill ("hot", 300);
    s_limit_backup (800);
    ck_assert_uint_ge (store_entries (map_store (map_find (s_copies.storage[0], bytes_str ("hot")), 0)), 260);
    ck_assert_uint_le (storage_stats (s_copies.storage[0])->entries, 800);
}

TEST (entries_of_a_map_without_a_policy_are_never_evicted)
{
    s_open (2, MAP_POLICY_LRU);
    s_fill ("kept", 600);
    s_fill ("cache", 50);
    s_run (1000);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->evicted, 50);
    ck_assert_uint_eq (s_size (1).kept, s_size (1).bytes);
    s_expect_equal_replicas ();
}

//  The primary would evict by lru, whether that is the agreed policy or only its own.
TEST_LOOP (a_backup_whose_policy_keeps_more_asks_for_no_evictions, 0, 2)
{
    s_open (2, MAP_POLICY_LRU);
    s_copies.view->agreed.policy = _i ? MAP_POLICY_LRU : MAP_POLICY_NODE;
    copies_publish (&s_copies, -1);
    storage_set_limits (s_copies.storage[1],
                        &(memory_limits_t) { .bytes = S_LIMIT, .policy = MAP_POLICY_VOLATILE_LRU });
    s_fill ("cache", 200);
    s_fill_expiring ("cache", 800, 3600000);
    s_run (3000);
    ck_assert_int_lt (limits_bytes_left (s_copies.storage[1]), 0);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->evicted, 0);
    s_expect_equal_replicas ();
}

TEST (under_volatile_lru_a_full_backup_gets_only_entries_with_a_ttl_evicted)
{
    s_open (2, MAP_POLICY_VOLATILE_LRU);
    s_fill ("cache", 100);
    s_fill_expiring ("cache", 900, 3600000);
    s_run (1000);
    ck_assert_int_ge (limits_bytes_left (s_copies.storage[1]), 0);
    ck_assert_int_lt (limits_bytes_left (s_copies.storage[1]), S_LIMIT / 10);
    s_fill ("cache", 500);
    s_run (1000);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->evicted, 900);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->entries, 600);
    ck_assert_uint_eq (s_size (1).kept, s_size (1).bytes);
    s_expect_equal_replicas ();
}

TEST (a_learner_gets_a_cache_that_is_larger_than_its_limit)
{
    s_open (1, MAP_POLICY_LRU);
    s_fill ("cache", 1200);
    s_add_learner ();
    ck_assert_uint_gt (s_copies.asked[PEER_JOIN], 0);
    ck_assert_uint_eq (s_copies.asked[PEER_DROP_LEARNER], 0);
    ck_assert_uint_gt (s_size (0).bytes, S_LIMIT / 5);
    s_expect_equal_replicas ();
}

TEST (a_learner_keeps_a_chunk_until_it_has_room)
{
    s_open (1, MAP_POLICY_LRU);
    s_fill ("cache", 1200);
    s_add_learner ();
    ck_assert_uint_gt (storage_stats (s_copies.storage[0])->evicted, 0);
    //  Headers and probes need far less than one more chunk for each time that it has waited.
    ck_assert_uint_lt (s_copies.streamed_bytes, s_copies.move.bytes + 8000);
    s_expect_equal_replicas ();
}

//  Replication takes a member slightly over its limit, and it must get the same replicas back after a
//  restart.
TEST (a_learner_accepts_slightly_more_than_its_limit)
{
    s_open (1, MAP_POLICY_NONE);
    while (s_size (0).bytes < S_LIMIT + S_LIMIT / 32)
        s_fill ("kept", 5);
    s_add_learner ();
    ck_assert_uint_gt (s_copies.asked[PEER_JOIN], 0);
    s_expect_equal_replicas ();
}

TEST (a_learner_refuses_what_cannot_fit)
{
    s_open (1, MAP_POLICY_LRU);
    s_fill ("kept", 600);
    s_add_learner ();
    ck_assert_uint_eq (s_copies.asked[PEER_JOIN], 0);
    ck_assert_uint_gt (s_copies.asked[PEER_DROP_LEARNER], 0);
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->evicted, 0);
}
