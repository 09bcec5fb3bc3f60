//  check_event_heartbeat: a Redis client's cache is flushed within two seconds whenever a key event may have
//  been lost, and is left alone otherwise. Two members' pubsub cores and one gateway run in virtual time.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/test.h"
#include "protocol/event_heartbeat.h"
#include "unit/router/pubsub/two_members.h"

#define S_FLUSH ">2\r\n$10\r\ninvalidate\r\n_\r\n"

//  Lets time pass. Returns how often the client was told to flush its cache.
static int
s_run (uint64_t milliseconds)
{
    int flushes = 0;
    for (uint64_t end = s_now + milliseconds; s_now < end; s_now += S_STEP_MS) {
        s_step ();
        bytes_t output = redis_connection_output (s_client);
        flushes += output.size && memmem (output.data, output.size, S_FLUSH, strlen (S_FLUSH));
        redis_connection_wrote (s_client, output.size);
        while (gateway_ready (s_gateway))
            ;
    }
    return flushes;
}

static void
s_start_tracking (void)
{
    static const char request[] = "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n";
    size_t capacity;
    s_set_view (0);
    memcpy (redis_connection_room (s_client, &capacity), request, sizeof request - 1);
    redis_connection_read (s_client, sizeof request - 1);
}

static void
s_set_up_default (void)
{
    s_set_up (redis_rig_config ());
}

static void
s_set_up_tracking (void)
{
    s_set_up (redis_rig_config ());
    s_start_tracking ();
    ck_assert_int_eq (s_run (5000), 0);
}

static void
s_expect_one_flush (void)
{
    ck_assert_int_eq (s_run (2000), 1);
    ck_assert_int_eq (s_run (5000), 0);
}

TEST_CASE ("tracking", .setup = s_set_up_tracking, .teardown = s_tear_down);

TEST (nothing_is_flushed_without_a_fault)
{
    for (int round = 0; round < 100; round++) {
        s_write_key ();
        ck_assert_int_eq (s_run (S_STEP_MS), 0);
    }
}

TEST (the_loss_of_the_last_event_is_noticed)
{
    s_mesh_drops = true;
    s_write_key ();
    ck_assert_int_eq (s_run (S_STEP_MS), 0);
    s_mesh_drops = false;
    s_expect_one_flush ();
}

//  Storage actors publish nothing while there is no subscriber, so the numbers show no gap.
TEST (a_reconnect_flushes)
{
    subscribers_close (s_mesh, 0, s_now);
    ck_assert_int_eq (s_run (300), 0);
    subscribers_open (s_mesh, 0);
    for (size_t at = 0; s_followed[at].size; at++)
        s_subscribe (s_mesh, buf_bytes (&s_followed[at]), true);
    s_expect_one_flush ();
}

TEST (events_that_a_storage_actor_dropped_flush)
{
    pubsub_events_lost (s_remote);
    s_expect_one_flush ();
}

TEST (a_restore_flushes)
{
    s_set_view (7);
    s_expect_one_flush ();
}

TEST_LOOP (flushes_repeat_while_a_primary_is_silent_or_the_lease_has_expired, 0, 2)
{
    s_mesh_drops = _i == 0;
    lease_set (&s_lease, _i == 0 ? LEASE_FOREVER : s_now, 0);
    for (int round = 0; round < 5; round++)
        ck_assert_int_ge (s_run (2000), 1);
    s_mesh_drops = false;
    lease_set (&s_lease, LEASE_FOREVER, 0);
    s_run (500);
    ck_assert_int_eq (s_run (5000), 0);
}

TEST (a_member_without_a_read_lease_flushes)
{
    lease_enable_read_lease (&s_lease, 5000);
    lease_set (&s_lease, s_now + 3000, 0);
    int flushes = s_run (2000);
    lease_init (&s_lease);
    ck_assert_int_ge (flushes, 1);
}

TEST_CASE ("idle", .setup = s_set_up_default, .teardown = s_tear_down);

TEST (the_monitor_is_bounded)
{
    event_heartbeat_monitor_t monitor = { 0 };
    event_heartbeat_source_t source = { 0, 0 };
    event_heartbeat_t heartbeat = { 1, 0 };
    for (; source.member < EVENT_HEARTBEAT_SOURCES_MAX; source.member++)
        ck_assert_int_eq (event_heartbeat_monitor_receive (&monitor, source, heartbeat, 0),
                          EVENT_HEARTBEAT_FIRST);
    ck_assert_int_eq (event_heartbeat_monitor_receive (&monitor, source, heartbeat, 0), EVENT_HEARTBEAT_LOST);
    ck_assert_uint_eq (monitor.sources.count, 1);
    ck_assert (!event_heartbeat_decode (bytes_str ("\x91\x01"), &heartbeat));
    event_heartbeat_monitor_clear (&monitor);
}
