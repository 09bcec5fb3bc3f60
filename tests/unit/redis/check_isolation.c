//  check_isolation: a member without a quorum sends its Redis clients elsewhere.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "lib/redis_rig.h"
#include "lib/test.h"

#define S_DOWN "-CLUSTERDOWN This member cannot reach a quorum; connect to another member"
#define S_COUNT(list) (sizeof (list) / sizeof *(list))

static redis_rig_t s_rig;

static void
s_set_up (void)
{
    gateway_config_t config = redis_rig_config ();
    config.pop_lease = 10000;
    redis_rig_open (&s_rig, &config);
    s_rig.parks = true;
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

static void
s_isolate (void)
{
    gateway_set_isolated (s_rig.gateway, true);
    redis_rig_turn (&s_rig);
}

static bool
s_has_said (unsigned talk, const char *text)
{
    return memmem (s_rig.said[talk].data, s_rig.said[talk].size, text, strlen (text)) != NULL;
}

TEST_CASE ("isolation", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

static const char *const s_refused[] = { "GET k",         "SET k v",          "BRPOP q 1",
                                         "WATCH k",       "EVAL return(1) 0", "DM.GET other k",
                                         "DBSIZE",        "PUBLISH c m",      "SUBSCRIBE c",
                                         "PSUBSCRIBE c*", "CLUSTER SLOTS",    "DM.LOCK other k 1" };

TEST_LOOP (a_command_that_needs_a_quorum_fails_and_ends_the_connection, 0, S_COUNT (s_refused))
{
    s_isolate ();
    redis_rig_words (&s_rig, s_refused[_i], S_DOWN);
    ck_assert_ptr_null (s_rig.talks[0]);
    ck_assert_uint_eq (s_rig.records, 0);
}

TEST (nothing_runs_after_a_refused_exec)
{
    redis_rig_says (&s_rig, "MULTI\r\nSET k v\r\n", "+OK\r\n+QUEUED\r\n");
    s_isolate ();
    redis_rig_says (&s_rig, "EXEC\r\nECHO late\r\n", S_DOWN "\r\n");
    ck_assert_uint_eq (s_rig.records, 0);
}

TEST_LOOP (blocked_and_subscribed_clients_are_disconnected_without_an_error, 0, 2)
{
    s_rig.hold = _i ? OP_TAKE : 0;
    redis_rig_send (&s_rig, 1, bytes_str ("BRPOP q 0\r\n"));
    redis_rig_send (&s_rig, 2, bytes_str ("XREAD BLOCK 0 STREAMS s $\r\n"));
    redis_rig_send (&s_rig, 3, bytes_str ("SUBSCRIBE news\r\n"));
    s_isolate ();
    for (unsigned talk = 1; talk < REDIS_RIG_TALKS; talk++) {
        ck_assert_ptr_null (s_rig.talks[talk]);
        ck_assert (s_rig.said[talk].size == 0 || !s_has_said (talk, "-"));
    }
    ck_assert_ptr_nonnull (s_rig.talks[0]);
}

TEST (a_command_that_began_earlier_ends_with_the_same_error)
{
    s_rig.hold = OP_PUT;
    redis_rig_says (&s_rig, "SET k v\r\n", "");
    s_isolate ();
    for (unsigned step = 0; step < 60; step++)
        redis_rig_pass (&s_rig, 100);
    ck_assert (s_has_said (0, S_DOWN));
    ck_assert_ptr_null (s_rig.talks[0]);
}

TEST_LOOP (an_unacknowledged_job_returns_to_its_queue, 0, 2)
{
    redis_rig_words (&s_rig, "LPUSH q job", ":1");
    s_rig.hold = OP_ACK;
    redis_rig_send (&s_rig, 1, bytes_str ("BRPOP q 0\r\n"));
    ck_assert (s_has_said (1, "job"));
    if (_i) // The next command starts the ACK
        redis_rig_send (&s_rig, 1, bytes_str ("PING\r\n"));
    s_isolate ();
    for (unsigned step = 0; step < 60; step++)
        redis_rig_pass (&s_rig, 100);
    gateway_set_isolated (s_rig.gateway, false);
    s_rig.hold = 0;
    redis_rig_pass (&s_rig, 1000);
    redis_rig_words (&s_rig, "LLEN q", ":1");
}

TEST (diagnosis_works_and_service_returns_with_the_quorum)
{
    s_isolate ();
    ck_assert (!gateway_wants_clients (s_rig.gateway));
    redis_rig_words (&s_rig, "PING", S_DOWN);
    s_rig.hold = OP_SIZE;
    redis_rig_send (&s_rig, 0, bytes_str ("CLUSTER INFO\r\nINFO keyspace\r\nINFO server\r\n"));
    ck_assert (s_has_said (0, "cluster_state:fail") && s_has_said (0, "redis_version"));
    buf_reset (&s_rig.said[0]);
    gateway_set_isolated (s_rig.gateway, false);
    ck_assert (gateway_wants_clients (s_rig.gateway));
    redis_rig_words (&s_rig, "SET k v", "+OK");
}

TEST (ap_maps_are_still_served)
{
    view_t *view = view_new (redis_rig_config ().partitions);
    ck_assert_ptr_nonnull (view);
    view->maps = mem_alloc_zero (1, sizeof (map_settings_t));
    view->maps[view->maps_count++] = (map_settings_t) { .name = "default:1", .mode = MAP_AP };
    gateway_set_view (s_rig.gateway, &view);
    s_isolate ();
    ck_assert (gateway_wants_clients (s_rig.gateway));
    static const redis_line_t lines[] = { { "PING", "+PONG" },   { "DM.PUT default:1 k v", "+OK" },
                                          { "SELECT 1", "+OK" }, { "GET k", "$1\r\nv" },
                                          { "SELECT 0", "+OK" }, { "GET k", S_DOWN } };
    REDIS_PLAY (&s_rig, lines);
}

TEST (queued_transactions_do_not_wait_for_one_deadline_each)
{
    s_rig.hold = OP_EXEC;
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        redis_rig_send (&s_rig, talk, bytes_str ("MULTI\r\nINCR a\r\nINCR b\r\nEXEC\r\n"));
    s_isolate ();
    for (uint64_t ms = 0; ms < s_rig.config.deadline + 500; ms += 10)
        redis_rig_pass (&s_rig, 10);
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        ck_assert (s_has_said (talk, S_DOWN));
}
