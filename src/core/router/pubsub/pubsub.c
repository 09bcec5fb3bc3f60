//  pubsub: see pubsub.h.
//  SPDX-License-Identifier: MPL-2.0
#include "pubsub_impl.h"

#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "protocol/event_heartbeat.h"
#include "protocol/feature.h"
#include "storage/feeds/key_event.h"
#include "protocol/status.h"

#define S_SWEEP_MS 1000
#define S_MEMBER_TOPIC_SIZE 18
//  Batches are per topic, so keeping the order across channels takes a ZeroMQ message for each change of
//  channel. Thousands of those at once would overflow the subscribers' queues.
#define S_CHANNEL_CHANGES_MAX 64

static bool
s_start_sequencer (pubsub_t *self);

static bytes_t
s_member_topic (node_id_t member, char text[S_MEMBER_TOPIC_SIZE])
{
    snprintf (text, S_MEMBER_TOPIC_SIZE, "%c%016llx", PUBSUB_MEMBER_TOPIC, (unsigned long long) member);
    return bytes_of (text, S_MEMBER_TOPIC_SIZE);
}

pubsub_t *
pubsub_new (const pubsub_config_t *config, const pubsub_port_t *port)
{
    pubsub_t *self = mem_alloc_zero (1, sizeof (pubsub_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->port = *port;
    self->backlog = (backlog_t) { .node = config->node,
                                  .port = { port->arg, port->follow, port->reconnect } };
    self->streams = hash_bytes (bytes_of (config->seed, sizeof config->seed));
    pubsub_tally_init (self);
    self->topics = topics_new (config->seed, config->idle_max);
    if (config->audience)
        audience_set_message_max (config->audience, config->message_max);
    if (!self->topics || !s_start_sequencer (self)) {
        pubsub_destroy (&self);
        return NULL;
    }
    //  Identifies this member to others, as long as it runs
    char text[S_MEMBER_TOPIC_SIZE];
    port->follow (port->arg, s_member_topic (config->node, text), true);
    return self;
}

void
pubsub_destroy (pubsub_t **self_p)
{
    pubsub_t *self = *self_p;
    if (!self)
        return;
    topics_destroy (&self->topics);
    sequencer_destroy (&self->sequencer);
    pubsub_sync_clear (self);
    backlog_clear (&self->backlog);
    mem_free (self->members);
    mem_free (self->tallies.senders);
    buf_clear (&self->body);
    mem_free (self);
    *self_p = NULL;
}

topics_t *
pubsub_topics (pubsub_t *self)
{
    return self->topics;
}

const pubsub_stats_t *
pubsub_stats (const pubsub_t *self)
{
    return &self->stats;
}

uint64_t
pubsub_backlog (const pubsub_t *self)
{
    return backlog_size (&self->backlog);
}

void
pubsub_set_view (pubsub_t *self, const view_t *view)
{
    backlog_set_view (&self->backlog, view);
    pubsub_senders_set_view (self, view);
    self->tallies.reports_native = view->level >= FEATURE_NATIVE_TALLY;
    node_id_t *members = mem_alloc (((size_t) view->members_count + 1) * sizeof (node_id_t));
    if (!members)
        return; // Keep the members of the previous view
    uint32_t count = 0;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        if (member->id != self->config.node && member->mesh_port && member->status != MEMBER_SUSPECT)
            members[count++] = member->id;
    }
    mem_free (self->members);
    self->members = members;
    self->members_count = count;
    if (self->sequencer)
        sequencer_set_members (self->sequencer, members, count);
    pubsub_sync_view (self);
}

//  ------------------------------------------------------------------------------------------------
//  Publishing

static void
s_send (pubsub_t *self, const topic_t *topic, bytes_t body, bool members)
{
    uint8_t frame[TOPIC_SIZE_MAX];
    size_t size = topic_write ((topic_kind_t) topic->kind, topic_name (topic), frame);
    bool here = topic->here > 0;
    members = members && topic->members;
    if (here || members)
        self->port.send (self->port.arg, bytes_of (frame, size), body, here, members);
}

static void
s_drop (pubsub_t *self, const topic_t *topic)
{
    self->stats.dropped++;
    pubsub_natives_lose (self, topic);
}

static void
s_flush (pubsub_t *self, topic_t *topic)
{
    if (topic->batch.failed)
        s_drop (self, topic);
    else if (topic->batch.size)
        s_send (self, topic, buf_bytes (&topic->batch), true);
    buf_trim (&topic->batch, topic_wanted (topic) ? 2 * PUBSUB_BATCH : 0);
    buf_reset (&topic->batch);
    for (topic_output_t *output = topic->outputs; output < topic->outputs + TALLY_SCOPES; output++) {
        if (output->batched)
            output->last_at = self->now;
        output->batched = 0;
    }
    pubsub_tally_changed (self, topic);
}

static void
s_flush_all (pubsub_t *self)
{
    while (self->waiting) {
        topic_t *topic = self->waiting;
        self->waiting = topic->next_waiting;
        topic->waiting = false;
        s_flush (self, topic);
    }
}

static void
s_add_to_batch (pubsub_t *self, topic_t *topic, bytes_t channel, bytes_t message)
{
    message_t record = { self->config.node, channel, ++topic->number, message };
    if (topic->batch.size
        && topic->batch.size + channel.size + message.size + MESSAGE_OVERHEAD > PUBSUB_BATCH)
        s_flush (self, topic);
    message_add (&topic->batch, &record);
    if (topic->waiting)
        return;
    topic->waiting = true;
    topic->next_waiting = NULL;
    if (self->waiting)
        self->last_waiting->next_waiting = topic;
    else
        self->waiting = topic;
    self->last_waiting = topic;
}

//  Sends to this node's subscribers only; such messages are numbered separately.
static void
s_send_own (pubsub_t *self, topic_t *topic, bytes_t channel, bytes_t message)
{
    message_t record = { 0, channel, ++topic->own, message };
    buf_reset (&self->body);
    message_add (&self->body, &record);
    if (self->body.failed)
        s_drop (self, topic);
    else
        s_send (self, topic, buf_bytes (&self->body), false);
}

static uint64_t
s_distribute (pubsub_t *self, topic_t *topic, bytes_t channel, bytes_t message, bool own)
{
    uint64_t count = topic->here + (own ? 0 : topic->there);
    //  Count it even without subscribers: a subscriber that reconnects then sees the gap
    if (own)
        s_send_own (self, topic, channel, message);
    else if (topic_wanted (topic))
        s_add_to_batch (self, topic, channel, message);
    else
        topic->number++;
    self->stats.sent += topic_wanted (topic);
    tally_scope_t scope = tally_scope ((topic_kind_t) topic->kind, topic_name (topic), channel);
    topic_output_t *output = &topic->outputs[scope];
    output->numbered += !own;
    if (!own && topic_wanted (topic))
        output->batched++;
    else if (!own)
        output->last_at = self->now;
    topic->passed += scope == TALLY_ALL;
    pubsub_tally_changed (self, topic);
    return count;
}

uint64_t
pubsub_publish (pubsub_t *self, bytes_t channel, bytes_t message, bool own)
{
    topic_t *const *patterns;
    bool failed;
    uint64_t count = 0;
    self->stats.published++;
    topics_count (self->topics);
    topic_t *topic = topics_find (self->topics, TOPIC_CHANNEL, channel);
    if (topic)
        count += s_distribute (self, topic, channel, message, own);
    if (key_event_is_for_tracking (channel)) // Tracking must not add to what patterns receive
        return count;
    if (!own)
        recent_channels_add (&self->tallies.recent, channel, self->now);
    size_t matches = topics_match (self->topics, channel, &patterns, &failed);
    self->stats.dropped += failed;
    self->tallies.failed_matches += failed;
    for (size_t at = 0; at < matches; at++)
        count += s_distribute (self, patterns[at], channel, message, own);
    return count;
}

//  Validates a PUBLISH; returns the error, 0: valid. own: it comes from this node.
static unsigned
s_fault (const pubsub_t *self, const request_t *request, bool own, const char **why)
{
    return message_check (request, self->config.message_max, own, why);
}

static bool
s_answer (pubsub_t *self, const request_t *request, buf_t *out)
{
    const char *why;
    unsigned status = request->op == OP_PUBLISH || request->faulty ? s_fault (self, request, false, &why)
                                                                   : ZGRID_OK;
    if (status != ZGRID_OK) {
        self->stats.refused++;
        wire_reply_error (out, request->id, status, why);
    } else if (request->op == OP_PUBLISH) {
        pubsub_tally_client_published (self);
        uint64_t count = pubsub_publish (self, request->key, request->value.bytes, false);
        wire_reply (out, request->id, ZGRID_OK, value_int ((int64_t) count), 0, NULL);
        return true;
    } else
        pubsub_execute_query (self, request, out);
    return false;
}

//  A RELEASE is not refused like this, because its commit has already taken effect.
bool
pubsub_answer (pubsub_t *self, const request_t *request, buf_t *out)
{
    const lease_t *lease = self->config.lease;
    if (request->op != OP_PUBLISH || !lease || !lease_is_isolated (lease, self->now))
        return s_answer (self, request, out);
    wire_reply_error (out, request->id, ZGRID_UNAVAILABLE, STATUS_NO_QUORUM);
    return false;
}

void
pubsub_feed (pubsub_t *self, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    if (!wire_open (body, &reader)) {
        self->stats.refused++;
        return;
    }
    uint64_t refused = self->stats.refused;
    wire_step_t step;
    while ((step = wire_next_request (&reader, &request)) == WIRE_RECORD) {
        const char *why;
        options_t options;
        if (request.op != OP_PUBLISH || s_fault (self, &request, true, &why) != ZGRID_OK
            || !options_decode (request.options, &options, &why))
            self->stats.refused++;
        else
            pubsub_publish (self, request.key, request.value.bytes, options.given & OPT_fwd);
    }
    self->stats.refused += step == WIRE_BROKEN;
    if (self->stats.refused != refused) // For example, an event that is longer than pubsub.message_max
        pubsub_events_lost (self);
}

//  ------------------------------------------------------------------------------------------------
//  The messages of commits (sequencer.h)

static void
s_reply (pubsub_t *self, bytes_t address, uint64_t request_id, unsigned status, const char *why)
{
    buf_reset (&self->body);
    wire_reply_error (&self->body, request_id, status, why);
    if (!self->body.failed)
        self->port.reply (self->port.arg, address, buf_bytes (&self->body));
}

static void
s_publish (void *arg, bytes_t messages, bytes_t address, uint64_t request_id)
{
    pubsub_t *self = arg;
    mp_reader_t reader = mp_of (messages);
    buf_t ignored_reply = BUF_INIT;
    uint32_t changes = 0;
    for (request_t message; wire_next_request (&reader, &message) == WIRE_RECORD;) {
        if (message.op != OP_PUBLISH)
            continue;
        uint64_t channel = hash_bytes (message.key);
        if (channel != self->released_channel && changes++ < S_CHANNEL_CHANGES_MAX)
            s_flush_all (self);
        self->released_channel = channel;
        buf_reset (&ignored_reply);
        s_answer (self, &message, &ignored_reply);
    }
    if (changes > S_CHANNEL_CHANGES_MAX)
        s_flush_all (self);
    buf_clear (&ignored_reply);
    s_reply (self, address, request_id, ZGRID_OK, NULL);
}

void
pubsub_release (pubsub_t *self, const request_t *request, bytes_t address)
{
    publication_id_t id;
    bytes_t key = request->key;
    if (request->faulty || request->value.kind != VALUE_BYTES || !bytes_take (&key, &id, sizeof id))
        s_reply (self, address, request->id, ZGRID_MALFORMED, "RELEASE is internal; use PUBLISH");
    else if (!self->sequencer || id.serial == 0)
        s_publish (self, request->value.bytes, address, request->id);
    else if (!sequencer_release (self->sequencer, id.serial, request->value.bytes, address, request->id))
        s_reply (self, address, request->id, ZGRID_BUSY, "too many messages are waiting for earlier ones");
}

static void
s_send_notes (void *arg, uint64_t member, bytes_t notes)
{
    pubsub_t *self = arg;
    char text[S_MEMBER_TOPIC_SIZE];
    s_flush_all (self);
    self->port.send (self->port.arg, s_member_topic (member, text), notes, false, true);
}

static bool
s_receive_notes (pubsub_t *self, bytes_t topic, bytes_t body)
{
    char text[S_MEMBER_TOPIC_SIZE];
    return self->sequencer && bytes_equal (topic, s_member_topic (self->config.node, text))
           && sequencer_receive (self->sequencer, body);
}

static bool
s_start_sequencer (pubsub_t *self)
{
    const sequencer_port_t port = { self, s_publish, s_send_notes };
    if (self->config.audience)
        self->sequencer = sequencer_new (self->config.node, self->config.audience, &port);
    return self->sequencer || !self->config.audience;
}

//  ------------------------------------------------------------------------------------------------
//  Heartbeats (event_heartbeat.h)

void
pubsub_events_lost (pubsub_t *self)
{
    self->losses++;
}

//  Returns the prefix of the channel whose messages these heartbeats count, or NULL if they are none.
static const char *
s_counted_prefix (bytes_t channel, bytes_t *map)
{
    if (event_heartbeat_map_of (channel, EVENT_HEARTBEAT_CHANNEL, map))
        return KEY_EVENT_CHANNEL;
    return event_heartbeat_map_of (channel, EVENT_HEARTBEAT_TRACKING_CHANNEL, map)
               ? KEY_EVENT_TRACKING_CHANNEL
               : NULL;
}

//  Events of a topic without subscribers are not always numbered, so a later subscriber gets a new stream.
static void
s_update_heartbeats (pubsub_t *self, topic_t *topic)
{
    bytes_t map;
    if (!topic_wanted (topic))
        topic->stream = 0;
    bool beats = topic_wanted (topic) && topic->kind == TOPIC_CHANNEL
                 && s_counted_prefix (topic_name (topic), &map);
    if (beats && !topic->beats)
        LIST_INSERT_HEAD (&self->heartbeats, topic, heartbeats);
    else if (!beats && topic->beats)
        LIST_REMOVE (topic, heartbeats);
    topic->beats = beats;
    if (beats)
        self->heartbeat_at = 0;
}

static void
s_send_heartbeat (pubsub_t *self, topic_t *topic)
{
    char channel[KEY_EVENT_CHANNEL_MAX];
    size_t size;
    bytes_t map;
    const char *prefix = s_counted_prefix (topic_name (topic), &map);
    if (!prefix || !key_event_channel_with (prefix, map, channel, &size))
        return;
    topic_t *events = topics_find (self->topics, TOPIC_CHANNEL, bytes_of (channel, size));
    if (!events || !topic_wanted (events))
        return;
    if (!events->stream)
        events->stream = hash_random (&self->streams) | 1;
    s_flush (self, events);
    buf_t text = BUF_INIT;
    event_heartbeat_encode ((event_heartbeat_t) { events->stream + self->losses, events->number }, &text);
    message_t record = { self->config.node, topic_name (topic), ++topic->number, buf_bytes (&text) };
    topic->outputs[TALLY_ALL].numbered++;
    topic->passed++;
    pubsub_tally_changed (self, topic);
    buf_reset (&self->body);
    message_add (&self->body, &record);
    if (!text.failed && !self->body.failed)
        s_send (self, topic, buf_bytes (&self->body), true);
    buf_clear (&text);
}

//  A member without a read lease may have been replaced, and its view may lack members whose events its
//  subscribers need.
static void
s_send_heartbeats (pubsub_t *self)
{
    const lease_t *lease = self->config.lease;
    topic_t *topic;
    self->heartbeat_at = self->now + EVENT_HEARTBEAT_MS;
    if (lease && self->now >= lease_read_end (lease))
        return;
    LIST_FOREACH (topic, &self->heartbeats, heartbeats)
        s_send_heartbeat (self, topic);
}

//  ------------------------------------------------------------------------------------------------
//  Messages from other members

//  True if the message is valid. *node: its sender.
static bool
s_check (const pubsub_t *self, topic_kind_t kind, bytes_t name, bytes_t body, uint64_t *node, uint64_t *count)
{
    mp_reader_t reader;
    message_t message;
    bool broken;
    *node = 0;
    *count = 0;
    if (!message_open (body, &reader))
        return false;
    while (message_next (&reader, &message, &broken)) {
        if (message.publisher == 0 || message.publisher == self->config.node
            || (*node && *node != message.publisher))
            return false;
        if (kind != TOPIC_SYNC && !topic_name_valid (message.channel))
            return false;
        if (kind == TOPIC_CHANNEL && !bytes_equal (message.channel, name))
            return false;
        *node = message.publisher;
        ++*count;
    }
    return !broken && *count;
}

static void
s_receive_report (pubsub_t *self, bytes_t body)
{
    mp_reader_t reader;
    message_t report;
    bool broken;
    if (!message_open (body, &reader) || !message_next (&reader, &report, &broken))
        return;
    pubsub_senders_heard (self, &report);
    pubsub_tally_receive (self, &report);
}

void
pubsub_relay (pubsub_t *self, bytes_t topic, bytes_t body)
{
    bytes_t name;
    uint64_t node, count;
    topic_kind_t kind = topic_read (topic, &name);
    if (kind == TOPIC_NONE && s_receive_notes (self, topic, body))
        return;
    if (kind == TOPIC_NONE || !s_check (self, kind, name, body, &node, &count)) {
        self->stats.junk++;
        return;
    }
    if (kind == TOPIC_SYNC) {
        backlog_receive (&self->backlog, topic, node);
        pubsub_synced (self, topic, node);
        return;
    }
    if (bytes_equal (topic, TALLY_TOPIC)) {
        s_receive_report (self, body);
        return;
    }
    self->stats.received += count;
    topic_t *known = topics_find (self->topics, kind, name);
    if (!known || !known->here)
        return;
    pubsub_tally_relayed (self, known, node, body);
    self->port.send (self->port.arg, topic, body, true, false);
}

void
pubsub_sync_member (pubsub_t *self, bytes_t token)
{
    message_t record = { self->config.node, bytes_of (NULL, 0), 0, bytes_of (NULL, 0) };
    if (self->heartbeat_at == 0) // A subscriber's first heartbeat must arrive before the barrier's answer
        s_send_heartbeats (self);
    pubsub_sync_read_token (self, token);
    pubsub_tally_report (self, TOPIC_HOP_MESH);
    buf_reset (&self->body);
    message_add (&self->body, &record);
    if (!self->body.failed)
        self->port.send (self->port.arg, token, buf_bytes (&self->body), false, true);
}

//  ------------------------------------------------------------------------------------------------
//  Sending subscriber counts to other members

static void
s_changed (void *arg, topic_t *topic)
{
    pubsub_t *self = arg;
    bool follow = topic->here > 0;
    if (topic->kind == TOPIC_SYNC)
        return;
    if (self->config.audience)
        audience_set_count (self->config.audience, (topic_kind_t) topic->kind, topic_name (topic),
                            topic->here + topic->there);
    s_update_heartbeats (self, topic);
    pubsub_tally_subscribers_changed (self, topic);
    if (follow != topic->followed) {
        uint8_t frame[TOPIC_SIZE_MAX];
        size_t size = topic_write ((topic_kind_t) topic->kind, topic_name (topic), frame);
        topic->followed = follow;
        backlog_send (&self->backlog, bytes_of (frame, size), follow);
    }
    if (topic->changed || (topic->here > 1 ? topic->here : 1) == (topic->reported ? topic->reported : 1))
        return;
    topic->changed = true;
    topic->next_changed = self->changed;
    self->changed = topic;
}

subscribers_port_t
pubsub_subscribers_port (pubsub_t *self)
{
    return (subscribers_port_t) { self, s_changed };
}

static void
s_native_changed (void *arg, topic_t *topic)
{
    s_changed (arg, topic);
    pubsub_natives_changed (arg, topic);
}

subscribers_port_t
pubsub_native_port (pubsub_t *self)
{
    return (subscribers_port_t) { self, s_native_changed };
}

static void
s_send_count (pubsub_t *self, const topic_t *topic, uint32_t count, bool on)
{
    uint8_t frame[1 + TOPIC_SIZE_MAX + 12];
    frame[0] = 'n';
    size_t size = 1 + topic_write ((topic_kind_t) topic->kind, topic_name (topic), frame + 1);
    char digits[12];
    snprintf (digits, sizeof digits, "%u", count);
    memcpy (frame + size, digits, strlen (digits));
    backlog_send (&self->backlog, bytes_of (frame, size + strlen (digits)), on);
}

//  A count of one is implied by the subscription. The new count is sent before the old one is removed.
static void
s_send_counts (pubsub_t *self)
{
    while (self->changed) {
        topic_t *topic = self->changed;
        uint32_t count = topic->here > 1 ? topic->here : 0;
        self->changed = topic->next_changed;
        topic->changed = false;
        if (count == topic->reported)
            continue;
        if (count)
            s_send_count (self, topic, count, true);
        if (topic->reported)
            s_send_count (self, topic, topic->reported, false);
        topic->reported = count;
    }
}

uint64_t
pubsub_turn (pubsub_t *self, uint64_t now)
{
    uint64_t next = self->sequencer ? sequencer_turn (self->sequencer, now) : UINT64_MAX;
    pubsub_set_time (self, now);
    s_flush_all (self);
    topic_t *reports = pubsub_natives_follow_reports (self);
    if (reports)
        s_changed (self, reports);
    if (self->changed && (now >= self->report_at || self->syncs.waiting)) {
        s_send_counts (self);
        self->report_at = now + PUBSUB_REPORT_MS;
    } else if (self->changed)
        next = sooner (next, self->report_at - now);
    if (now >= self->heartbeat_at)
        s_send_heartbeats (self);
    if (!LIST_EMPTY (&self->heartbeats))
        next = sooner (next, self->heartbeat_at - now);
    pubsub_announcement_turn (self);
    next = sooner (next, pubsub_natives_turn (self));
    pubsub_sync_turn (self);
    pubsub_senders_turn (self);
    next = sooner (next, pubsub_tally_turn (self));
    next = sooner (next, backlog_turn (&self->backlog, now));
    return topics_sweep (self->topics, now) ? 0 : sooner (next, S_SWEEP_MS);
}

void
pubsub_finish (pubsub_t *self)
{
    s_flush_all (self);
    pubsub_tally_finish (self);
}
