//  storage_notify: notifications of committed changes: invalidations for clients with cached keys, and events
//  for subscribers.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/feeds/key_event.h"
#include "host/context.h"
#include "storage_actor_impl.h"
#include "storage/feeds/replica_feed.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"

#define S_FEED_BYTES (4u << 20) // Changes caused by one message
#define S_PUBLISH_BYTES 65536u  // Approximate size of a message with events
#define S_PUBLISH_MESSAGES 1000 // Send queue to the pubsub actor; when it is full, events are lost
#define S_REPORT_AGAIN_MS 10    // Retry interval for reporting a loss while that queue is full

bool
storage_actor_open_feed (storage_actor_t *self, const storage_actor_args_t *given)
{
    invalidation_config_t config = { INVALIDATION_KEYS_MAX, INVALIDATION_BYTES_MAX,
                                     INVALIDATION_CLIENTS_MAX };
    self->feed = change_feed_new (S_FEED_BYTES);
    self->track = invalidation_new (&config, self->counters);
    self->index = given->index;
    self->events_wanted = given->events_wanted;
    self->events_skipped_at = given->events_skipped_at;
    if (given->events_inproc)
        self->events = sock_new_connected (ZMQ_PUSH, given->events_inproc, S_PUBLISH_MESSAGES,
                                           SOCK_HWM_DEFAULT);
    if (!self->feed || !self->track || (given->events_inproc && !self->events))
        return false;
    storage_feed (self->storage, self->feed);
    storage_feed_topics (self->storage, self->events_wanted);
    return true;
}

void
storage_actor_close_feed (storage_actor_t *self)
{
    storage_feed (self->storage, NULL);
    sock_close (&self->events);
    buf_clear (&self->event);
    buf_clear (&self->publish);
    invalidation_destroy (&self->track);
    change_feed_destroy (&self->feed);
}

//  ------------------------------------------------------------------------------------------------
//  Events

static void
s_send_events (storage_actor_t *self)
{
    if (self->publish_count == 0)
        return;
    bool sent = !self->publish.failed
                && zmq_send (self->events, self->publish.data, self->publish.size, ZMQ_DONTWAIT) != -1;
    *(sent ? &self->counters->events_told : &self->counters->events_lost) += self->publish_count;
    self->events_dropped = self->events_dropped || !sent;
    self->publish_count = 0;
    buf_reset (&self->publish);
    buf_trim (&self->publish, 4 * S_PUBLISH_BYTES);
}

//  An empty message makes the pubsub actor report the loss in its heartbeats (protocol/event_heartbeat.h).
//  Returns the milliseconds until the next attempt; UINT64_MAX: none is needed.
static uint64_t
s_report_dropped (storage_actor_t *self)
{
    if (!self->events_dropped)
        return UINT64_MAX;
    self->events_dropped = zmq_send (self->events, "", 0, ZMQ_DONTWAIT) == -1;
    return self->events_dropped ? S_REPORT_AGAIN_MS : UINT64_MAX;
}

//  The flag is read again, so that a subscription that arrives just now either gets the event, or sees when
//  it was skipped.
static bool
s_skips_event (const storage_actor_t *self)
{
    if (!self->events_wanted || *self->events_wanted)
        return false;
    if (*self->events_skipped_at < self->now)
        *self->events_skipped_at = self->now;
    return !*self->events_wanted;
}

//  Subscribers see losses by the numbers.
static void
s_send_event (storage_actor_t *self, const char *prefix, const change_feed_change_t *change)
{
    char channel[KEY_EVENT_CHANNEL_MAX];
    size_t size;
    if (s_skips_event (self))
        return;
    if (!self->events || !key_event_channel_with (prefix, change->map, channel, &size)) {
        self->counters->events_lost++;
        return;
    }
    key_event_source_t source = { self->info.name, self->index, self->wall };
    buf_reset (&self->event);
    key_event_encode (change, &source, &self->event);
    if (self->event.failed) {
        self->events_dropped = true;
        self->counters->events_lost++;
        return;
    }
    if (self->publish_count == 0)
        wire_begin (&self->publish);
    bytes_t key = bytes_of (channel, size);
    value_t value = value_bytes (buf_bytes (&self->event));
    self->publish_count++;
    wire_request (&self->publish, self->publish_count, OP_PUBLISH, bytes_of (NULL, 0), &key, &value, NULL);
    if (self->publish.size >= S_PUBLISH_BYTES)
        s_send_events (self);
}

//  ------------------------------------------------------------------------------------------------
//  Invalidation

void
storage_actor_track (void *arg, bytes_t map, bytes_t key, uint64_t hash, uint32_t partition)
{
    storage_actor_t *self = arg;
    const client_msg_t *from = self->arrival;
    if (!from)
        return;
    invalidation_client_t client = { from->route, from->envelope, from->envelope_count };
    if (!invalidation_add (self->track, &client, map, key, hash, partition))
        invalidation_refuse (self->track, &client);
    if (!self->tracking)
        storage_feed_all (self->storage, self->tracking = true);
}

void
storage_actor_read_feed (storage_actor_t *self)
{
    change_feed_change_t change;
    while (change_feed_next (self->feed, &change)) {
        if (self->tracking)
            invalidation_change (self->track, &change, storage_hash (self->storage, change.key));
        if (change.number)
            s_send_event (self, KEY_EVENT_CHANNEL, &change);
        change.number = change.tracking_number;
        if (change.number)
            s_send_event (self, KEY_EVENT_TRACKING_CHANNEL, &change);
    }
    uint64_t lost = change_feed_take_lost (self->feed);
    self->counters->feed_lost += lost;
    if (lost) {
        invalidation_lost (self->track);
        self->events_dropped = self->events != NULL;
    }
}

static backpressure_sent_t
s_push (void *arg, bytes_t route, const bytes_t *frames, size_t count)
{
    storage_actor_t *self = arg;
    return client_socket_push (self->clients, route, frames, count);
}

static bool
s_may_read (void *arg, bytes_t route, bytes_t map)
{
    storage_actor_t *self = arg;
    return client_socket_may (self->clients, route, RIGHT_READ, map);
}

uint64_t
storage_actor_notify (storage_actor_t *self)
{
    storage_actor_read_feed (self);
    s_send_events (self);
    uint64_t report = s_report_dropped (self);
    if (!self->tracking)
        return report;
    uint64_t users_version = client_socket_users_version (self->clients);
    if (users_version != self->track_users_version)
        invalidation_check_permissions (self->track, s_may_read, self);
    self->track_users_version = users_version;
    invalidation_probe (self->track, CONN_ID_SIZE);
    uint64_t next = invalidation_turn (self->track, s_push, self);
    if (invalidation_keys (self->track) == 0 && next == UINT64_MAX)
        storage_feed_all (self->storage, self->tracking = false);
    return report < next ? report : next;
}

uint64_t
storage_actor_turn_clients (storage_actor_t *self, uint64_t now)
{
    uint64_t next = client_socket_turn (self->clients, now);
    if (!client_socket_has_lost_client (self->clients))
        return next;
    parking_check_connections (self->storage, client_socket_is_connected, self->clients, now);
    self->tick_at = now; // Their timers have changed
    self->idle = false;
    return 0;
}
