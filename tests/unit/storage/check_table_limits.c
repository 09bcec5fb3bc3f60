//  table_limits: a finding appears before a bounded table is full.
//  SPDX-License-Identifier: MPL-2.0

#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "data/locks/lock.h"
#include "storage/maps/storage_state.h"
#include "monitoring/statistics/stats.h"

static copies_t s_copies;

static void
s_setup (void)
{
    storage_config_t config = rig_config (1, 1);
    copies_open (&s_copies, 1, 1, &config);
    copies_publish (&s_copies, -1);
}

static void
s_teardown (void)
{
    copies_close (&s_copies);
}

//  The limit in the finding, or 0.
static uint64_t
s_reported_limit (void)
{
    copies_run (&s_copies, 1100);
    storage_tick (s_copies.storage[0], s_copies.now);
    return s_copies.storage[0]->alarms.list[FINDING_NEAR_LIMIT - ALARM_FIRST].limit;
}

TEST_CASE ("table limits", .setup = s_setup, .teardown = s_teardown, .timeout = 120);

TEST (a_long_queue_for_one_lock_is_reported)
{
    for (uint64_t id = 1; id < 3500; id++)
        copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_LOCK, .id = id, .key = "lock", .wait = 60000 });
    ck_assert_uint_eq (s_reported_limit (), LOCK_WAITERS_MAX);
    ck_assert_uint_gt (storage_stats (s_copies.storage[0])->waiter_bytes, 0);
}
