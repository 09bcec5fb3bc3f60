//  check_large_writes: large writes to a full cache succeed, and no turn evicts much for them.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/rig.h"
#include "lib/test.h"
#include "storage/limits/storage_limits.h"

#define LIMIT (8U << 20)
#define LARGE (3U << 20)          // Takes the place of about 40,000 small entries
#define MOST_PER_TURN (1024 + 65) // For a turn with one write
#define MOST_PER_TICK 512
#define IN_ORDER (WIRE_ID_GATEWAY | UINT64_C (1) << 32 | WIRE_ID_IN_ORDER)

static rig_t s_rig;
static budgets_t *s_budgets;
static uint32_t s_small_count;
static uint8_t s_value[LIMIT];

static uint64_t
s_evicted (void)
{
    return rig_stats (&s_rig).evicted;
}

static uint64_t
s_held (void)
{
    stats_t stats = rig_stats (&s_rig);
    return stats.used_bytes + stats.index_bytes;
}

static unsigned
s_put (const char *map, const char *key, size_t size)
{
    rig_request_t put = { .op = OP_PUT,
                          .map = bytes_str (map),
                          .has_key = true,
                          .key = bytes_str (key),
                          .value = value_bytes (bytes_of (s_value, size)) };
    return rig_ask (&s_rig, &put).status;
}

static void
s_put_small (void)
{
    char key[16];
    snprintf (key, sizeof key, "%08x", s_small_count++);
    unsigned status = s_put ("m", key, 30);
    if (status != ZGRID_OK) // Every passed assertion would be recorded
        ck_abort_msg ("small write %u failed with status %u", s_small_count, status);
}

static bool
s_has (const char *key)
{
    return rig_do (&s_rig, OP_GET, key, NULL, "").status == ZGRID_OK;
}

static void
s_open_full (uint32_t actors, map_policy_t policy, size_t value_max)
{
    storage_config_t config = rig_config (actors, 8);
    config.budgets = s_budgets = budgets_new ();
    config.memory_limit = LIMIT / actors;
    config.policy = policy;
    config.value_max = value_max;
    budgets_set_limits (s_budgets, &(memory_limits_t) { .bytes = LIMIT, .policy = policy });
    ck_assert (rig_open_with (&s_rig, &config, NULL));
    for (s_small_count = 0; s_small_count % 1024 || !s_evicted ();)
        s_put_small ();
    rig_pass (&s_rig, 1000);
}

static void
s_teardown (void)
{
    rig_close (&s_rig);
    budgets_destroy (&s_budgets);
}

//  One tick of each actor, while small writes take whatever room there is.
static void
s_tick (void)
{
    s_rig.moment.now++;
    for (uint32_t actor = 0; actor < s_rig.actors; actor++) {
        uint64_t before = s_evicted ();
        storage_tick (s_rig.storage[actor], s_rig.moment.now);
        ck_assert_uint_le (s_evicted () - before, MOST_PER_TICK);
    }
    for (int count = 0; count < 20; count++)
        s_put_small ();
}

static void
s_await_limit (uint64_t limit)
{
    for (unsigned ticks = 0; s_held () > limit + limit / 100; ticks++) {
        ck_assert_uint_lt (ticks, 1000);
        s_tick ();
    }
}

//  Returns how often the write had to be repeated.
static unsigned
s_put_large (const char *key)
{
    for (unsigned tries = 0;; tries++) {
        uint64_t before = s_evicted ();
        unsigned status = s_put ("m", key, LARGE);
        ck_assert_uint_le (s_evicted () - before, MOST_PER_TURN);
        if (status == ZGRID_OK)
            return tries;
        ck_assert_uint_eq (status, ZGRID_TRYAGAIN);
        ck_assert_uint_lt (tries, 100);
        for (int ticks = 0; ticks < 10; ticks++)
            s_tick ();
    }
}

//  Sends these writes in one message, and returns how many succeed.
static unsigned
s_put_together (uint64_t id, unsigned count, size_t size)
{
    value_t value = value_bytes (bytes_of (s_value, size));
    buf_reset (&s_rig.body);
    wire_begin (&s_rig.body);
    for (unsigned at = 0; at < count; at++) {
        char text[16];
        snprintf (text, sizeof text, "large %u", s_small_count++);
        bytes_t key = bytes_str (text);
        wire_request (&s_rig.body, id + at, OP_PUT, bytes_str ("m"), &key, &value, NULL);
    }
    ck_assert_uint_eq (rig_run (&s_rig, 0), count);
    mp_reader_t reader = mp_of (buf_bytes (&s_rig.out));
    unsigned stored = 0;
    for (reply_t reply; wire_next_reply (&reader, &reply) == WIRE_RECORD; stored += reply.status == ZGRID_OK)
        ck_assert (reply.status == ZGRID_OK || reply.status == ZGRID_TRYAGAIN);
    return stored;
}

TEST_CASE ("large writes", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

//  With eight actors, the value is three times as large as its actor's share.
TEST_LOOP (a_large_write_succeeds_at_once_and_ticks_restore_the_limit, 0, 4)
{
    s_open_full (_i % 2 ? 8 : 1, _i / 2 ? MAP_POLICY_S3FIFO : MAP_POLICY_LRU, LIMIT);
    ck_assert_uint_eq (s_put_large ("large"), 0);
    ck_assert_uint_gt (s_held (), LIMIT + LARGE / 2);
    s_await_limit (LIMIT);
    ck_assert (s_has ("large"));
    rig_verify (&s_rig);
}

TEST (the_next_large_write_waits_and_small_writes_cannot_starve_it)
{
    s_open_full (2, MAP_POLICY_LRU, LIMIT);
    s_put_large ("first");
    ck_assert (budgets_have_waiting_writes (s_budgets, s_rig.moment.now));
    ck_assert_uint_gt (s_put_large ("second"), 0);
    ck_assert_uint_le (s_held (), LIMIT + LIMIT / 16 + LARGE);
    s_await_limit (LIMIT);
    ck_assert (s_has ("second"));
    ck_assert_uint_eq (rig_stats (&s_rig).nomem, 0);
    rig_pass (&s_rig, 1000);
    ck_assert (!budgets_have_waiting_writes (s_budgets, s_rig.moment.now));
}

TEST (a_write_that_has_waited_for_two_seconds_is_admitted)
{
    s_open_full (1, MAP_POLICY_LRU, LIMIT);
    s_put_large ("first");
    for (int tries = 0; tries < 4; tries++, s_rig.moment.now += 500)
        ck_assert_uint_eq (s_put ("m", "second", LARGE), ZGRID_TRYAGAIN);
    ck_assert_uint_eq (s_put_large ("second"), 0);
    ck_assert_uint_eq (s_put ("m", "third", LARGE), ZGRID_TRYAGAIN);
}

TEST (the_writes_of_a_turn_share_its_evictions)
{
    enum { WRITES = 40 };
    s_open_full (1, MAP_POLICY_LRU, LIMIT);
    uint64_t before = s_evicted ();
    unsigned stored = s_put_together (1, WRITES, 100000);
    ck_assert (stored > 3 && stored < WRITES);
    ck_assert_uint_le (s_evicted () - before, MOST_PER_TURN + WRITES * 65);
    ck_assert_uint_le (s_held (), LIMIT + LIMIT / 16 + 200000);
}

TEST (pipelined_redis_commands_on_a_standalone_node_are_never_sent_back)
{
    enum { SIZE = 1 << 20 };
    s_open_full (1, MAP_POLICY_LRU, 2 * SIZE);
    for (int turn = 0; turn < 2; turn++) {
        uint64_t before = s_evicted ();
        ck_assert_uint_eq (s_put_together (IN_ORDER, 3, SIZE), 3);
        ck_assert_uint_le (s_evicted () - before, MOST_PER_TURN + 3 * 65);
    }
    ck_assert_uint_eq (s_put_together (1, 1, SIZE), 0);
    s_await_limit (LIMIT);
    rig_verify (&s_rig);
}

TEST (a_write_is_rejected_if_too_little_could_be_evicted)
{
    s_open_full (1, MAP_POLICY_LRU, LIMIT);
    const map_settings_t cache = { .policy = MAP_POLICY_LRU };
    storage_set_limits (s_rig.storage[0], &(memory_limits_t) { .bytes = LIMIT, .policy = MAP_POLICY_NONE });
    ck_assert (limits_apply (s_rig.storage[0], map_find (s_rig.storage[0], bytes_str ("m")), &cache));
    ck_assert_uint_eq (s_put ("kept", "first", 2 * LARGE), ZGRID_OK);
    s_await_limit (LIMIT);
    uint64_t before = s_evicted ();
    ck_assert_uint_eq (s_put ("kept", "second", LARGE), ZGRID_NOMEM);
    ck_assert_uint_le (s_evicted () - before, MOST_PER_TURN);
}

TEST (what_is_borrowed_does_not_make_the_node_look_full)
{
    s_open_full (1, MAP_POLICY_LRU, LIMIT);
    s_put_large ("large");
    ck_assert (!limits_is_far_over (s_rig.storage[0]));
    ck_assert (storage_fits_worker_reserve (s_rig.storage[0], NULL, (room_t) { 1, 1000 }, RESERVE_WHOLE));
    //  An excess that cannot be evicted is real.
    storage_set_limits (s_rig.storage[0], &(memory_limits_t) { .bytes = LIMIT, .policy = MAP_POLICY_NONE });
    storage_tick (s_rig.storage[0], s_rig.moment.now);
    ck_assert (limits_is_far_over (s_rig.storage[0]));
}

TEST (a_large_write_does_not_wait_for_a_lowered_limit)
{
    const memory_limits_t lower = { .bytes = LIMIT / 2, .policy = MAP_POLICY_LRU };
    s_open_full (1, MAP_POLICY_LRU, LIMIT);
    budgets_set_limits (s_budgets, &lower);
    storage_set_limits (s_rig.storage[0], &lower);
    ck_assert_uint_eq (s_put_large ("large"), 0);
    s_await_limit (LIMIT / 2);
    ck_assert (s_has ("large"));
}
