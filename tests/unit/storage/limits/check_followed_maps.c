//  check_followed_maps: followed maps are evicted last, within their share of the limit.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "data/watches/watch_poll.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/limits/followed_maps.h"
#include "storage/limits/map_limits.h"
#include "storage/limits/storage_limits.h"

#define ACTORS 4
#define LIMIT 4000

static rig_t s_rig;
static budgets_t *s_budgets;

static void
s_open (map_policy_t policy, uint64_t entries, uint64_t bytes)
{
    const memory_limits_t limits = { .bytes = bytes, .entries = entries, .policy = policy };
    storage_config_t config = rig_config (ACTORS, ACTORS);
    config.budgets = s_budgets = budgets_new ();
    config.entries_limit = entries / ACTORS;
    config.memory_limit = bytes / ACTORS;
    config.policy = policy;
    budgets_set_limits (s_budgets, &limits);
    ck_assert (rig_open_with (&s_rig, &config, NULL));
}

static void
s_teardown (void)
{
    rig_close (&s_rig);
    budgets_destroy (&s_budgets);
}

static void
s_follow (const char *map)
{
    for (uint16_t partition = 0; partition < ACTORS; partition++) {
        buf_t poll = BUF_INIT;
        watch_poll_begin (&poll, &(watch_filter_t) { .scope = WATCH_PREFIX }, WATCH_REPLY_BYTES, 0, false);
        watch_poll_add_span (&poll, &(watch_span_t) { .partition = partition }, 0);
        rig_request_t request = { .op = OP_POLL,
                                  .map = bytes_str (map),
                                  .value = value_bytes (buf_bytes (&poll)) };
        request.options = (options_t) { .given = OPT_partition | OPT_count,
                                        .partition = partition,
                                        .count = 1 };
        ck_assert_uint_eq (rig_ask (&s_rig, &request).status, ZGRID_OK);
        buf_clear (&poll);
    }
    rig_pass (&s_rig, 200);
}

//  Returns the number of requests that have succeeded.
static unsigned
s_each (op_t op, const char *map, const char *prefix, unsigned count, const char *options)
{
    unsigned done = 0;
    for (unsigned number = 0; number < count; number++) {
        char key[32];
        snprintf (key, sizeof key, "%s%06u", prefix, number);
        rig_request_t request = rig_words (op, key, op == OP_EXISTS ? NULL : "a value of moderate size",
                                           options);
        request.map = bytes_str (map);
        done += rig_ask (&s_rig, &request).status == ZGRID_OK;
        if (number % 100 == 0)
            rig_pass (&s_rig, 20);
    }
    return done;
}

static void
s_store (const char *map, const char *prefix, unsigned count)
{
    ck_assert_uint_eq (s_each (OP_PUT, map, prefix, count, "px=3600000"), count);
}

static bool
s_has_hint (void)
{
    bool is_on = false;
    for (unsigned at = 0; at < ACTORS; at++)
        is_on |= alarm_is_on (&s_rig.storage[at]->alarms.list[FINDING_FOLLOWED_LARGE - ALARM_FIRST],
                              s_rig.moment.now);
    return is_on;
}

TEST_CASE ("followed maps", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_small_map_survives_even_beside_a_large_followed_one, 0, 12)
{
    const char *prefix = _i < 6 ? "" : "{tag}";
    const map_policy_t policies[] = { MAP_POLICY_LRU, MAP_POLICY_S3FIFO, MAP_POLICY_VOLATILE_LRU };
    s_open (policies[_i / 2 % 3], _i % 2 ? LIMIT : 0, _i % 2 ? 0 : 120 * LIMIT);
    s_store ("config", prefix, 100);
    s_follow ("config");
    s_store ("cache", "a", 4 * LIMIT);
    ck_assert (!s_has_hint ());
    s_follow ("cache");
    s_store ("cache", "b", 4 * LIMIT);
    ck_assert (s_has_hint ());
    ck_assert_uint_eq (s_each (OP_EXISTS, "config", prefix, 100, ""), 100);
}

TEST_LOOP (a_large_map_shrinks_to_a_twentieth_even_in_one_partition, 0, 2)
{
    const char *prefix = _i ? "{tag}" : "";
    s_open (MAP_POLICY_LRU, LIMIT, 0);
    s_store ("config", prefix, 600);
    s_follow ("config");
    s_store ("cache", "", 8 * LIMIT);
    unsigned left = s_each (OP_EXISTS, "config", prefix, 600, "");
    ck_assert_uint_le (left, LIMIT / 20);
    ck_assert_uint_ge (left, LIMIT / 22);
}

TEST (the_hint_ends_once_the_map_is_exempt_from_eviction)
{
    s_open (MAP_POLICY_LRU, LIMIT, 0);
    s_store ("config", "", 600);
    s_follow ("config");
    ck_assert (s_has_hint ());
    const map_settings_t settings = { .name = "config", .policy = MAP_POLICY_NONE };
    for (unsigned at = 0; at < ACTORS; at++) {
        storage_t *storage = s_rig.storage[at];
        ck_assert (limits_apply (storage, map_find (storage, bytes_str ("config")), &settings));
    }
    rig_pass (&s_rig, 200);
    ck_assert (!s_has_hint ());
}

TEST (the_protection_ends_some_time_after_the_last_follower)
{
    s_open (MAP_POLICY_LRU, LIMIT, 0);
    s_store ("config", "", 100);
    s_follow ("config");
    rig_pass (&s_rig, 601000);
    s_store ("cache", "", 8 * LIMIT);
    ck_assert_uint_eq (s_each (OP_EXISTS, "config", "", 100, ""), 0);
}

TEST (a_followed_map_is_evicted_once_nothing_else_can_be)
{
    s_open (MAP_POLICY_VOLATILE_LRU, LIMIT, 0);
    s_store ("config", "", 100);
    s_follow ("config");
    ck_assert_uint_ge (s_each (OP_PUT, "permanent", "", 2 * LIMIT, ""), LIMIT - 50);
    rig_pass (&s_rig, 2000);
    ck_assert_uint_le (s_each (OP_EXISTS, "config", "", 100, ""), 50);
}

TEST (kept_entries_do_not_use_up_the_protection)
{
    s_open (MAP_POLICY_LRU, LIMIT, 0);
    s_store ("config", "", 100);
    ck_assert_uint_eq (s_each (OP_KEEP, "config", "worker", 500, "px=3600000"), 500);
    s_follow ("config");
    s_store ("cache", "", 4 * LIMIT);
    ck_assert (!s_has_hint ());
    ck_assert_uint_eq (s_each (OP_EXISTS, "config", "", 100, ""), 100);
}
