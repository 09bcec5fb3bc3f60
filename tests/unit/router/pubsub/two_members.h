//  two_members: two members' pubsub cores and one gateway in virtual time, with queues that drop messages.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TWO_MEMBERS_H_INCLUDED
#define TWO_MEMBERS_H_INCLUDED

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "storage/feeds/key_event.h"
#include "router/pubsub/pubsub.h"

#define S_STEP_MS 50
#define S_TOPICS_MAX 8

static gateway_t *s_gateway;
static redis_connection_t *s_client;
static pubsub_t *s_local, *s_remote;           // The gateway's member, and the other one
static subscribers_t *s_gateway_link, *s_mesh; // The subscribers of each
static buf_t s_followed[S_TOPICS_MAX];         // What the local member subscribes to on the mesh
static buf_t s_local_queue, s_mesh_queue;      // Messages in flight: two sizes, the topic and the body
static buf_t s_answer_queue;                   // The local member's answers to the other one's barriers
static bool s_mesh_drops, s_local_drops, s_remote_barriers_drop;
static bool s_mesh_is_cut; // Subscriptions wait in s_unsent: a size, whether it is on, and the topic
static buf_t s_unsent;
static lease_t s_lease, s_remote_lease;
static uint64_t s_generation; // Of both members
static node_id_t s_master; // The primary of all partitions
static _Atomic uint64_t s_events_skipped_at;
static uint64_t s_now, s_events;
static unsigned s_native_gaps; // That the local member has reported to native subscribers
static uint64_t s_remote_ahead; // By how much the other member's clock differs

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
    if (queue != &s_local_queue) {
        if (on && topic.data[0] == TOPIC_SYNC && !s_remote_barriers_drop)
            pubsub_sync_member (s_local, topic);
        return;
    }
    for (size_t at = 0; on && topic.data[0] == TOPIC_CHANNEL && at < S_TOPICS_MAX; at++)
        if (s_followed[at].size == 0) {
            buf_add (&s_followed[at], topic.data, topic.size);
            break;
        }
    if (s_mesh_is_cut) {
        buf_add (&s_unsent, (size_t[2]) { topic.size, on }, 2 * sizeof (size_t));
        buf_add (&s_unsent, topic.data, topic.size);
    } else
        s_subscribe (s_mesh, topic, on);
}

static void
s_enqueue (void *queue, bytes_t topic, bytes_t body, bool here, bool members)
{
    size_t sizes[2] = { topic.size, body.size };
    if (queue == &s_local_queue && members && topic.data[0] == TOPIC_SYNC)
        queue = &s_answer_queue;
    else if (queue == &s_local_queue ? !here || s_local_drops : !members || s_mesh_drops)
        return;
    buf_add (queue, sizes, sizeof sizes);
    buf_add (queue, topic.data, topic.size);
    buf_add (queue, body.data, body.size);
}

static void
s_count_gap (void *arg, bytes_t topic)
{
    (void) arg;
    (void) topic;
    s_native_gaps++;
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
        else if (queue == &s_answer_queue)
            pubsub_relay (s_remote, topic, body);
        else
            gateway_message (s_gateway, topic, body);
    }
    buf_clear (&taken);
}

static void
s_step (void)
{
        gateway_clock (s_gateway, (timestamps_t) { .now = s_now, .wall = s_now });
        pubsub_set_time (s_local, s_now);
        pubsub_turn (s_remote, s_now + s_remote_ahead);
        s_deliver (&s_answer_queue);
        s_deliver (&s_mesh_queue);
        pubsub_turn (s_local, s_now);
        s_deliver (&s_local_queue);
        gateway_settle (s_gateway);
        gateway_turn (s_gateway);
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
    pubsub_publish (s_remote, bytes_str (KEY_EVENT_TRACKING_CHANNEL "default"), buf_bytes (&json), false);
    buf_clear (&json);
}

static void
s_set_view (uint32_t restored)
{
    const map_settings_t settings = {
        .name = "default", .min_sync = 1, .events = MAP_EVENT_ALL, .tracking = 1
    };
    view_t *view = view_new (4);
    ck_assert (view && view_set_map (view, &settings));
    for (node_id_t id = 1; id <= 2; id++) {
        member_t member = {
            .id = id, .weight = 100, .actors = 1, .mesh_port = 1, .name = { (char) ('a' + id) }
        };
        member.generation = s_generation;
        view_add_member (view, &member);
    }
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at].primary = s_master;
    view->version = s_now;
    view->restored = restored;
    pubsub_set_view (s_local, view);
    pubsub_set_view (s_remote, view);
    gateway_set_view (s_gateway, &view);
}

static pubsub_t *
s_new_member (node_id_t id, bool sentinel_mode, buf_t *queue, subscribers_t **subscribers)
{
    const pubsub_config_t config = { .node = id,
                                     .message_max = 1000,
                                     .idle_max = 1000,
                                     .lease = id == 1 ? &s_lease : &s_remote_lease,
                                     .sentinel_mode = sentinel_mode,
                                     .events_skipped_at = &s_events_skipped_at };
    const subscribers_config_t limits = {
        .members = id == 2, .keyless = id == 1, .counts = id == 1, .subscriptions_max = 1000
    };
    const pubsub_port_t outlet = { queue, s_enqueue, s_member_follows, .lost = s_count_gap };
    pubsub_t *pubsub = pubsub_new (&config, &outlet);
    subscribers_port_t port = pubsub_subscribers_port (pubsub);
    *subscribers = subscribers_new (&limits, pubsub_topics (pubsub), &port);
    subscribers_open (*subscribers, 0);
    return pubsub;
}

static void
s_set_up (gateway_config_t config)
{
    config.node = 1;
    s_now = 1000;
    s_events_skipped_at = s_events = s_remote_ahead = 0;
    s_native_gaps = 0;
    s_master = 2;
    s_mesh_drops = s_local_drops = s_remote_barriers_drop = s_mesh_is_cut = false;
    s_generation = 1;
    lease_set (&s_lease, LEASE_FOREVER, 0);
    lease_set (&s_remote_lease, LEASE_FOREVER, 0);
    s_remote = s_new_member (2, config.sentinel_mode, &s_mesh_queue, &s_mesh);
    s_local = s_new_member (1, config.sentinel_mode, &s_local_queue, &s_gateway_link);
    s_gateway = gateway_new (&config, &(gateway_port_t) { .follow = s_gateway_follows });
    gateway_clock (s_gateway, (timestamps_t) { .now = s_now, .wall = s_now });
    s_client = redis_connection_new (s_gateway, "127.0.0.1:1", "127.0.0.1:2", NULL);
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
    buf_clear (&s_answer_queue);
    buf_clear (&s_unsent);
    for (size_t at = 0; at < S_TOPICS_MAX; at++)
        buf_clear (&s_followed[at]);
}

#endif
