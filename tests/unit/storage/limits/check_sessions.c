//  check_sessions: how a partition admits, ends and drops sessions, with and without replicas.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "cluster/health/memory_limits.h"
#include "storage/limits/sessions.h"

static copies_t s_copies;

static void
s_open (int members)
{
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, members, members, &config);
}

static void
s_teardown (void)
{
    copies_close (&s_copies);
}

static unsigned
s_ask (op_t op, const char *key, int session, uint64_t id)
{
    s_copies.reply_count = 0;
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = op, .key = key, .session = session, .id = id });
    copies_pump (&s_copies);
    return copies_reply (&s_copies, id)->status;
}

static void
s_begin_era (uint32_t era)
{
    s_copies.view->era = era;
    copies_publish (&s_copies, -1);
    storage_tick (s_copies.storage[0], s_copies.now);
    copies_run (&s_copies, 100);
}

static void
s_expect_sessions (uint64_t count)
{
    for (int member = 0; member < s_copies.count; member++)
        ck_assert_uint_eq (storage_partition_state (s_copies.storage[member], 0).sessions, count);
}

TEST_CASE ("sessions", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (sessions_are_dropped_after_two_eras, 1, 3)
{
    s_open (_i);
    ck_assert_uint_eq (s_ask (OP_INCR, "n", 1, 1), ZGRID_OK);
    s_begin_era (2);
    s_expect_sessions (1);
    s_begin_era (3);
    s_expect_sessions (0);
    ck_assert_uint_eq (s_ask (OP_INCR, "n", 1, 1), ZGRID_SESSION_EXPIRED);
}

TEST (an_idle_partition_logs_nothing_but_rejects_old_sessions)
{
    s_open (2);
    uint64_t before = s_copies.storage[0]->partitions[0].sequence;
    s_begin_era (9);
    ck_assert_uint_eq (s_ask (OP_INCR, "n", 1, 1), ZGRID_SESSION_EXPIRED);
    ck_assert_uint_eq (s_ask (OP_BYE, NULL, 1, 2), ZGRID_OK);
    ck_assert_uint_eq (s_copies.storage[0]->partitions[0].sequence, before);
    s_expect_sessions (0);
}

TEST_LOOP (an_ended_session_executes_nothing, 1, 3)
{
    s_open (_i);
    ck_assert_uint_eq (s_ask (OP_INCR, "n", 1, 1), ZGRID_OK);
    ck_assert_uint_eq (s_ask (OP_BYE, NULL, 0, 2), ZGRID_MALFORMED);
    for (int repeat = 0; repeat < 2; repeat++)
        ck_assert_uint_eq (s_ask (OP_BYE, NULL, 1, 2), ZGRID_OK);
    ck_assert_uint_eq (s_copies.storage[0]->stats->sessions_ended, 1);
    ck_assert_uint_eq (s_ask (OP_INCR, "n", 1, 1), ZGRID_SESSION_EXPIRED);
    ck_assert_uint_eq (s_ask (OP_INCR, "n", 1, 3), ZGRID_SESSION_EXPIRED);
}

TEST (with_full_memory_a_new_session_may_only_remove_data)
{
    s_open (1);
    storage_t *storage = s_copies.storage[0];
    storage_set_limits (storage, &(memory_limits_t) { .bytes = 200000, .policy = MAP_POLICY_NONE });
    int session = 0;
    do
        storage_turn (storage, s_copies.now += ++session % 100 ? 0 : 10);
    while (s_ask (OP_INCR, "n", session, 1) != ZGRID_BUSY && session < 60000);
    ck_assert (session > 2000 && session < 60000);
    s_expect_sessions ((uint64_t) session - 1);
    ck_assert (storage->alarms.list[FINDING_MEMORY - ALARM_FIRST].stands);
    ck_assert_uint_eq (s_ask (OP_INCR, "n", 1, 2), ZGRID_OK);
    ck_assert_uint_eq (s_ask (OP_DEL, "n", session, 2), ZGRID_OK);
}
