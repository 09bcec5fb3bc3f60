//  check_event_heartbeat: a Redis client's cache is flushed within two seconds whenever a key event may have
//  been lost, and is left alone otherwise. Two members' pubsub cores and one gateway run in virtual time.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "pubsub/event_heartbeat.h"
#include "pubsub/key_event.h"
#include "pubsub/pubsub.h"

#define S_FLUSH ">2\r\n$10\r\ninvalidate\r\n_\r\n"
#define S_STEP_MS 50
#define S_TOPICS_MAX 8

static gateway_t *s_gateway;
static redis_connection_t *s_client;
static pubsub_t *s_local, *s_remote;           // The gateway's member, and the primary of all partitions
static subscribers_t *s_gateway_link, *s_mesh; // The subscribers of each
static buf_t s_followed[S_TOPICS_MAX];         // What the local member subscribes to on the mesh
static buf_t s_local_queue, s_mesh_queue;      // Messages in flight: two sizes, the topic and the body
static bool s_mesh_drops;
static lease_t s_lease;
static uint64_t s_now, s_events;

static void
s_subscribe (subscribers_t *subscribers, bytes_t topic, bool on)
{
    uint8_t frame[SUBSCRIBERS_FRAME_MAX + 1] = { on };
    bytes_t token;
    memcpy (frame + 1, topic.data, topic.size);
    if (subscribers_receive (subscribers, 0, bytes_of (frame, topic.size + 1), s_now, &token)
        != SUB_EVENT_SYNC)
        return;
    if (subscribers == s_mesh)
        pubsub_sync_member (s_remote, token);
    else
        pubsub_sync (s_local, token);
}

static void
s_gateway_follows (void *arg, bytes_t topic, bool on)
{
    (void) arg;
    s_subscribe (s_gateway_link, topic, on);
}

static void
s_member_follows (void *queue, bytes_t topic, bool on)
{
    if (queue != &s_local_queue)
        return;
    for (size_t at = 0; on && topic.data[0] == TOPIC_CHANNEL && at < S_TOPICS_MAX; at++)
        if (s_followed[at].size == 0) {
            buf_add (&s_followed[at], topic.data, topic.size);
            break;
        }
    s_subscribe (s_mesh, topic, on);
}

static void
s_enqueue (void *queue, bytes_t topic, bytes_t body, bool here, bool members)
{
    size_t sizes[2] = { topic.size, body.size };
    if (queue == &s_local_queue ? !here : !members || s_mesh_drops)
        return;
    buf_add (queue, sizes, sizeof sizes);
    buf_add (queue, topic.data, topic.size);
    buf_add (queue, body.data, body.size);
}

static void
s_deliver (buf_t *queue)
{
    buf_t taken = *queue;
    *queue = (buf_t) BUF_INIT;
    for (size_t at = 0, sizes[2]; at < taken.size; at += sizeof sizes + sizes[0] + sizes[1]) {
        memcpy (sizes, taken.data + at, sizeof sizes);
        bytes_t topic = bytes_of (taken.data + at + sizeof sizes, sizes[0]);
        bytes_t body = bytes_of (topic.data + topic.size, sizes[1]);
        if (queue == &s_mesh_queue)
            pubsub_relay (s_local, topic, body);
        else
            gateway_message (s_gateway, topic, body);
    }
    buf_clear (&taken);
}

//  Lets time pass. Returns how often the client was told to flush its cache.
static int
s_run (uint64_t milliseconds)
{
    int flushes = 0;
    for (uint64_t end = s_now + milliseconds; s_now < end; s_now += S_STEP_MS) {
        gateway_clock (s_gateway, (timestamps_t) { .now = s_now, .wall = s_now });
        pubsub_turn (s_remote, s_now);
        s_deliver (&s_mesh_queue);
        pubsub_turn (s_local, s_now);
        s_deliver (&s_local_queue);
        gateway_settle (s_gateway);
        gateway_turn (s_gateway);
        bytes_t output = redis_connection_output (s_client);
        flushes += output.size && memmem (output.data, output.size, S_FLUSH, strlen (S_FLUSH));
        redis_connection_wrote (s_client, output.size);
        while (gateway_ready (s_gateway))
            ;
    }
    return flushes;
}

static void
s_write_key (void)
{
    const key_event_source_t source = { "remote", 0, s_now };
    const change_feed_change_t change = {
        .kind = CHANGE_FEED_PUT, .number = ++s_events, .map = bytes_str ("default"), .key = bytes_str ("key")
    };
    buf_t json = BUF_INIT;
    key_event_encode (&change, &source, &json);
    pubsub_publish (s_remote, bytes_str (KEY_EVENT_CHANNEL "default"), buf_bytes (&json), false);
    buf_clear (&json);
}

static void
s_set_view (uint8_t level, uint32_t restored)
{
    const map_settings_t settings = { .name = "default", .min_sync = 1, .events = MAP_EVENT_ALL };
    view_t *view = view_new (4);
    ck_assert (view && view_set_map (view, &settings));
    for (node_id_t id = 1; id <= 2; id++) {
        member_t member = {
            .id = id, .weight = 100, .actors = 1, .mesh_port = 1, .name = { (char) ('a' + id) }
        };
        view_add_member (view, &member);
    }
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at].primary = 2;
    view->version = s_now;
    view->level = level;
    view->restored = restored;
    pubsub_set_view (s_local, view);
    gateway_set_view (s_gateway, &view);
}

static pubsub_t *
s_new_member (node_id_t id, buf_t *queue, subscribers_t **subscribers)
{
    const pubsub_config_t config = {
        .node = id, .message_max = 1000, .idle_max = 1000, .lease = id == 1 ? &s_lease : NULL
    };
    const subscribers_config_t limits = { .members = id == 2, .keyless = id == 1, .subscriptions_max = 1000 };
    pubsub_t *pubsub = pubsub_new (&config,
                                   &(pubsub_port_t) { queue, s_enqueue, s_member_follows, NULL, NULL });
    subscribers_port_t port = pubsub_subscribers_port (pubsub);
    *subscribers = subscribers_new (&limits, pubsub_topics (pubsub), &port);
    subscribers_open (*subscribers, 0);
    return pubsub;
}

static void
s_start_tracking (uint8_t level)
{
    static const char request[] = "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n";
    size_t capacity;
    s_set_view (level, 0);
    memcpy (redis_connection_room (s_client, &capacity), request, sizeof request - 1);
    redis_connection_read (s_client, sizeof request - 1);
}

static void
s_set_up (void)
{
    gateway_config_t config = redis_rig_config ();
    config.node = 1;
    s_now = 1000;
    s_events = 0;
    s_mesh_drops = false;
    lease_set (&s_lease, LEASE_FOREVER, 0);
    s_remote = s_new_member (2, &s_mesh_queue, &s_mesh);
    s_local = s_new_member (1, &s_local_queue, &s_gateway_link);
    s_gateway = gateway_new (&config, &(gateway_port_t) { .follow = s_gateway_follows });
    gateway_clock (s_gateway, (timestamps_t) { .now = s_now, .wall = s_now });
    s_client = redis_connection_new (s_gateway, "127.0.0.1:1", "127.0.0.1:2", NULL);
}

static void
s_set_up_tracking (void)
{
    s_set_up ();
    s_start_tracking (EVENT_HEARTBEAT_LEVEL);
    ck_assert_int_eq (s_run (5000), 0);
}

static void
s_tear_down (void)
{
    redis_connection_destroy (&s_client);
    gateway_destroy (&s_gateway);
    subscribers_destroy (&s_gateway_link);
    subscribers_destroy (&s_mesh);
    pubsub_destroy (&s_local);
    pubsub_destroy (&s_remote);
    buf_clear (&s_local_queue);
    buf_clear (&s_mesh_queue);
    for (size_t at = 0; at < S_TOPICS_MAX; at++)
        buf_clear (&s_followed[at]);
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
    s_set_view (EVENT_HEARTBEAT_LEVEL, 7);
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

TEST_CASE ("idle", .setup = s_set_up, .teardown = s_tear_down);

TEST (heartbeats_are_expected_only_from_members_that_can_send_them)
{
    s_mesh_drops = true;
    s_start_tracking (EVENT_HEARTBEAT_LEVEL - 1);
    ck_assert_int_eq (s_run (5000), 0);
    s_set_view (EVENT_HEARTBEAT_LEVEL, 0);
    ck_assert_int_ge (s_run (2000), 1);
}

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
