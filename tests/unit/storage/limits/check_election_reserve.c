//  election_reserve: a full node still elects leaders, but stores no other data.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "lib/rig.h"
#include "lib/test.h"
#include "storage/limits/election_reserve.h"
#include "monitoring/statistics/stats.h"

#define LIMIT (2U << 20)

static rig_t s_rig;

static const struct {
    memory_limits_t limits;
    op_t op;
    const char *options;
} s_fillings[] = { { { .bytes = LIMIT, .policy = MAP_POLICY_NONE }, OP_PUT, "" },
                   { { .bytes = LIMIT, .policy = MAP_POLICY_NONE }, OP_GET, "fence=5" },
                   { { .bytes = LIMIT, .policy = MAP_POLICY_LRU }, OP_GET, "fence=5" },
                   { { .entries = 100, .policy = MAP_POLICY_NONE }, OP_PUT, "" } };

static void
s_open_full (int filling)
{
    rig_open (&s_rig, 1, 2);
    storage_set_limits (s_rig.storage[0], &s_fillings[filling].limits);
    op_t op = s_fillings[filling].op;
    char key[32];
    unsigned count = 0;
    do
        snprintf (key, sizeof key, "k%u", count++);
    while (rig_do (&s_rig, op, key, op == OP_PUT ? "v" : NULL, s_fillings[filling].options).status
           != ZGRID_NOMEM);
}

static void
s_teardown (void)
{
    rig_close (&s_rig);
}

//  Takes the lock, stores the leader's entry and lets the lease expire. Returns the status of the PUT.
static unsigned
s_elect (unsigned number, int identity_size, const char *ttl)
{
    char key[32], options[64], value[2 * ELECTION_VALUE_MAX];
    snprintf (key, sizeof key, "election%u", number);
    answer_t lock = rig_do (&s_rig, OP_TRYLOCK, key, NULL, "px=1");
    ck_assert_uint_eq (lock.status, ZGRID_OK);
    snprintf (options, sizeof options, "fence=%" PRIu64 " %s", lock.version, ttl);
    snprintf (value, sizeof value, "%" PRIu64 " %*s", lock.version, identity_size, "me");
    unsigned status = rig_do (&s_rig, OP_PUT, key, value, options).status;
    s_rig.moment.now += 2;
    return status;
}

TEST_CASE ("election reserve", .teardown = s_teardown, .timeout = 120);

TEST_LOOP (a_full_node_elects_leaders, 0, 4)
{
    s_open_full (_i);
    for (unsigned number = 0; number < 200; number++)
        ck_assert_uint_eq (s_elect (number % 100, 100, "ex=600"), ZGRID_OK);
    ck_assert_uint_eq (s_elect (100, 100, ""), ZGRID_NOMEM);
    ck_assert_uint_eq (s_elect (101, ELECTION_VALUE_MAX, "ex=600"), ZGRID_NOMEM);
}

TEST (the_reserve_is_bounded_and_returns_when_elections_end)
{
    s_open_full (0);
    unsigned count = 0;
    while (s_elect (count, 4000, "ex=600") == ZGRID_OK)
        ck_assert_uint_lt (++count, ELECTION_RESERVE / 4000);
    ck_assert_uint_gt (rig_stats (&s_rig).election_reserve_bytes, ELECTION_RESERVE / 2);
    ck_assert_uint_le (rig_stats (&s_rig).election_reserve_bytes, ELECTION_RESERVE);
    for (unsigned hour = 0; hour < 4; hour++) {
        s_rig.moment.now += LOCK_FLOOR;
        rig_settle (&s_rig);
        ck_assert_uint_eq (s_elect (0, 4000, "ex=600"), ZGRID_OK);
        storage_replicate (s_rig.storage[0], s_rig.moment.now);
    }
    ck_assert_uint_eq (s_elect (count, 4000, "ex=600"), ZGRID_OK);
}
