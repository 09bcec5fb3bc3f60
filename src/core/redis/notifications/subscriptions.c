//  subscriptions: see subscriptions.h. One hash table of names, and one of pairs of connection and name.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"

#include <inttypes.h>
#include <stdio.h>

#include "subscriptions_impl.h"
#include "storage/feeds/key_event.h"
#include "router/pubsub/pubsub.h"
#include "router/pubsub/subscribers.h"
#include "keyspace_event.h"

subscriptions_t *
subscriptions_new (const subscriptions_config_t *config, const subscriptions_port_t *port)
{
    subscriptions_t *self = mem_alloc_zero (1, sizeof (subscriptions_t));
    if (!self)
        return NULL;
    TAILQ_INIT (&self->waiting);
    self->config = *config;
    self->port = *port;
    hash_secret (&self->secret, config->seed);
    self->event_classes = mem_alloc_zero ((size_t) config->databases + 1, sizeof (uint16_t));
    self->serial = hash_key (&self->secret, bytes_str ("rounds")) + config->index;
    self->event_subscribers = mem_alloc_zero ((size_t) config->databases + 1, sizeof (uint32_t));
    self->event_tallies = mem_alloc_zero ((size_t) config->databases + 1, sizeof (uint64_t));
    self->event_dedups = mem_alloc_zero ((size_t) config->databases + 1, sizeof (event_dedup_t));
    if (!self->event_subscribers || !self->event_tallies || !self->event_dedups || !self->event_classes)
        subscriptions_destroy (&self);
    return self;
}

void
subscriptions_destroy (subscriptions_t **self_p)
{
    subscriptions_t *self = *self_p;
    if (!self)
        return;
    hash_table_clear (&self->names, mem_free);
    hash_table_clear (&self->pairs, NULL);
    mem_free (self->event_subscribers);
    mem_free (self->event_tallies);
    mem_free (self->event_classes);
    for (uint32_t at = 0; self->event_dedups && at < self->config.databases; at++)
        event_dedup_clear (&self->event_dedups[at]);
    mem_free (self->event_dedups);
    buf_clear (&self->event_key);
    buf_clear (&self->event_channel);
    mem_free (self);
    *self_p = NULL;
}

const subscriptions_stats_t *
subscriptions_stats (const subscriptions_t *self)
{
    return &self->stats;
}

//  ------------------------------------------------------------------------------------------------
//  Names

static uint64_t
s_hash (const subscriptions_t *self, subscription_kind_t kind, bytes_t name)
{
    return hash_key (&self->secret, name) + (uint64_t) kind * UINT64_C (0x9e3779b97f4a7c15);
}

//  NULL: no subscriptions.
static subscribed_name_t *
subscriptions_find (const subscriptions_t *self, subscription_kind_t kind, bytes_t name)
{
    hash_link_t *link = hash_table_find (&self->names, s_hash (self, kind, name));
    for (; link; link = hash_table_next (link)) {
        subscribed_name_t *entry = (subscribed_name_t *) link;
        if (entry->kind == kind && bytes_equal (subscriptions_name (entry), name))
            return entry;
    }
    return NULL;
}

static subscribed_name_t *
s_add_entry (subscriptions_t *self, subscription_kind_t kind, bytes_t name)
{
    subscribed_name_t *entry = hash_table_reserve (&self->names)
                                   ? mem_alloc_zero (1, sizeof (subscribed_name_t) + name.size)
                                   : NULL;
    if (!entry)
        return NULL;
    entry->link.hash = s_hash (self, kind, name);
    entry->kind = (uint8_t) kind;
    entry->size = (uint16_t) name.size;
    memcpy (entry->name, name.data, name.size);
    hash_table_add (&self->names, &entry->link);
    return entry;
}

static void
s_remove_entry (subscriptions_t *self, subscribed_name_t *entry)
{
    hash_table_remove (&self->names, &entry->link);
    mem_free (entry);
}

//  The events of a database got one more or one less subscriber.
void
subscriptions_watch (subscriptions_t *self, uint32_t database, bool on)
{
    char map[KEY_EVENT_CHANNEL_MAX + 1], channel[KEY_EVENT_CHANNEL_MAX];
    uint8_t frame[TOPIC_SIZE_MAX];
    size_t size;
    uint32_t before = self->event_subscribers[database];
    self->event_subscribers[database] += on ? 1 : UINT32_MAX;
    if ((before && self->event_subscribers[database]) || !self->port.follow)
        return;
    self->event_tallies[database] = 0;
    event_dedup_clear (&self->event_dedups[database]);
    int length = database ? snprintf (map, sizeof map, "%s:%" PRIu32, self->config.map, database)
                          : snprintf (map, sizeof map, "%s", self->config.map);
    if (key_event_channel (bytes_of (map, (size_t) length), channel, &size)) {
        size = topic_write (TOPIC_CHANNEL, bytes_of (channel, size), frame);
        subscriptions_report (self, bytes_of (frame, size), !on, on);
    }
}

//  A channel or pattern was added or removed: updates the keyspace notifications that it may need.
static void
subscriptions_update_events (subscriptions_t *self, subscribed_name_t *entry, bool on)
{
    uint32_t database;
    bool pattern = entry->kind == SUBSCRIPTION_PATTERN;
    if (entry->kind == SUBSCRIPTION_SHARD
        || !keyspace_event_wanted (subscriptions_name (entry), pattern, &database))
        return;
    for (uint32_t at = 0; at < self->config.databases; at++)
        if (database == KEYSPACE_EVENT_ALL || database == at)
            subscriptions_watch (self, at, on);
    if (pattern && on)
        LIST_INSERT_HEAD (&self->event_patterns, entry, event_pattern);
    else if (on)
        LIST_INSERT_HEAD (&self->event_channels, entry, event_pattern);
    else
        LIST_REMOVE (entry, event_pattern);
}

//  Updates the totals when a name gets its first or loses its last subscriber.
static void
s_charge (subscriptions_t *self, subscribed_name_t *entry, bool on)
{
    uint64_t cost = entry->kind == SUBSCRIPTION_PATTERN ? topic_cost (subscriptions_name (entry)) : 0;
    self->config.totals->names += on ? entry->size : -(uint64_t) entry->size;
    self->stats.kinds[entry->kind].names += on ? 1 : UINT64_MAX;
    self->config.totals->costs += on ? cost : -cost;
    subscriptions_update_events (self, entry, on);
}

static void
s_changed (subscriptions_t *self, subscribed_name_t *entry)
{
    if (entry->changed)
        return;
    entry->changed = true;
    entry->next_changed = self->changed;
    self->changed = entry;
}

//  ------------------------------------------------------------------------------------------------
//  Subscriptions

static uint64_t
s_pair (const subscriber_t *of, const subscribed_name_t *entry)
{
    uint64_t hash = ((uint64_t) (uintptr_t) of ^ entry->link.hash) * UINT64_C (0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

static subscription_t *
s_find_pair (const subscriptions_t *self, const subscriber_t *of, const subscribed_name_t *entry)
{
    for (hash_link_t *link = hash_table_find (&self->pairs, s_pair (of, entry)); link;
         link = hash_table_next (link)) {
        subscription_t *subscription = (subscription_t *) link;
        if (subscription->of == of && subscription->entry == entry)
            return subscription;
    }
    return NULL;
}

static void
s_link (subscriptions_t *self, subscription_t *subscription)
{
    subscriber_t *of = subscription->of;
    subscribed_name_t *entry = subscription->entry;
    subscription->link.hash = s_pair (of, entry);
    hash_table_add (&self->pairs, &subscription->link);
    TAILQ_INSERT_TAIL (&of->lists[entry->kind], subscription, list);
    of->counts[entry->kind]++;
    LIST_INSERT_HEAD (&entry->subscriptions, subscription, siblings);
    self->stats.subscriptions++;
    self->config.totals->subscriptions++;
    self->stats.kinds[entry->kind].current++;
    self->stats.kinds[entry->kind].total++;
    if (entry->count++ == 0)
        s_charge (self, entry, true);
    s_changed (self, entry);
}

static void
s_unlink (subscriptions_t *self, subscription_t *subscription)
{
    subscriber_t *of = subscription->of;
    subscribed_name_t *entry = subscription->entry;
    hash_table_remove (&self->pairs, &subscription->link);
    TAILQ_REMOVE (&of->lists[entry->kind], subscription, list);
    of->counts[entry->kind]--;
    LIST_REMOVE (subscription, siblings);
    self->stats.subscriptions--;
    self->config.totals->subscriptions--;
    self->stats.kinds[entry->kind].current--;
    if (--entry->count == 0)
        s_charge (self, entry, false);
    s_changed (self, entry);
    mem_free (subscription);
}

subscriber_t *
subscriber_new (subscriptions_t *subscriptions, void *owner)
{
    subscriber_t *self = mem_alloc_zero (1, sizeof (subscriber_t));
    if (!self)
        return NULL;
    for (int kind = 0; kind < SUBSCRIPTION_KINDS; kind++)
        TAILQ_INIT (&self->lists[kind]);
    self->subscriptions = subscriptions;
    self->owner = owner;
    return self;
}

void
subscriber_destroy (subscriber_t **self_p)
{
    subscriber_t *self = *self_p;
    if (!self)
        return;
    for (int kind = 0; kind < SUBSCRIPTION_KINDS; kind++)
        subscriber_trim (self, (subscription_kind_t) kind, 0);
    if (self->waits)
        TAILQ_REMOVE (&self->subscriptions->waiting, self, waiting);
    mem_free (self);
    *self_p = NULL;
}

bool
subscriptions_name_valid (subscription_kind_t kind, bytes_t name)
{
    if (!topic_name_valid (name))
        return false;
    return kind == SUBSCRIPTION_SHARD ? name.size < TOPIC_NAME_MAX : name.data[0] != REDIS_SHARD_PREFIX;
}

subscriber_result_t
subscriber_add (subscriber_t *self, subscription_kind_t kind, bytes_t name)
{
    subscriptions_t *subscriptions = self->subscriptions;
    const subscriptions_totals_t *totals = subscriptions->config.totals;
    if (!subscriptions_name_valid (kind, name))
        return SUBSCRIBER_INVALID;
    subscribed_name_t *entry = subscriptions_find (subscriptions, kind, name);
    if (entry && s_find_pair (subscriptions, self, entry))
        return SUBSCRIBER_OK;
    uint64_t mine = 0;
    for (int at = 0; at < SUBSCRIPTION_KINDS; at++)
        mine += self->counts[at];
    bool fresh = !entry || entry->count == 0;
    if (mine >= subscriptions->config.subscriptions_max || totals->subscriptions >= SUBSCRIPTIONS_MAX
        || (fresh && totals->names + name.size > subscriptions->config.names_max)
        || (fresh && kind == SUBSCRIPTION_PATTERN
            && totals->costs + topic_cost (name) > SUBSCRIPTIONS_COSTS_MAX))
        return SUBSCRIBER_EXCESS;
    subscription_t *subscription = hash_table_reserve (&subscriptions->pairs)
                                       ? mem_alloc_zero (1, sizeof (subscription_t))
                                       : NULL;
    if (subscription && !entry)
        entry = s_add_entry (subscriptions, kind, name);
    if (!subscription || !entry) {
        mem_free (subscription);
        return SUBSCRIBER_NOMEM;
    }
    if (subscriptions->port.follow && subscriptions->port.lost && !subscriptions->follows_tallies) {
        subscriptions->follows_tallies = true;
        subscriptions->port.follow (subscriptions->port.arg, TALLY_TOPIC, true);
    }
    subscription->of = self;
    subscription->entry = entry;
    subscription->barrier = subscriptions->wanted = subscriptions->sent + 1;
    s_link (subscriptions, subscription);
    return SUBSCRIBER_OK;
}

bool
subscriber_remove (subscriber_t *self, subscription_kind_t kind, bytes_t name)
{
    const subscribed_name_t *entry = topic_name_valid (name)
                                         ? subscriptions_find (self->subscriptions, kind, name)
                                         : NULL;
    subscription_t *subscription = entry ? s_find_pair (self->subscriptions, self, entry) : NULL;
    if (subscription)
        s_unlink (self->subscriptions, subscription);
    return subscription != NULL;
}

static subscription_t *
s_subscription (const subscriber_t *self, subscription_kind_t kind, bytes_t name)
{
    const subscribed_name_t *entry = self ? subscriptions_find (self->subscriptions, kind, name) : NULL;
    return entry ? s_find_pair (self->subscriptions, self, entry) : NULL;
}

bool
subscriber_has (const subscriber_t *self, subscription_kind_t kind, bytes_t name)
{
    return s_subscription (self, kind, name) != NULL;
}

bool
subscriber_is_silent (const subscriber_t *self, bytes_t channel)
{
    const subscription_t *subscription = s_subscription (self, SUBSCRIPTION_CHANNEL, channel);
    return subscription && !subscription->has_received
           && subscription->barrier <= self->subscriptions->answered;
}

void
subscriber_deliver (subscriber_t *self, bytes_t channel, bytes_t message)
{
    const subscriptions_port_t *port = &self->subscriptions->port;
    received_message_t received = { .kind = SUBSCRIPTION_CHANNEL, .channel = channel, .message = message };
    s_subscription (self, SUBSCRIPTION_CHANNEL, channel)->has_received = true;
    port->message (port->arg, self->owner, &received);
}

void
subscriber_announce (subscriber_t *self, bytes_t channel, bytes_t message)
{
    if (!self)
        return;
    const subscriptions_port_t *port = &self->subscriptions->port;
    received_message_t received = { .kind = SUBSCRIPTION_CHANNEL,
                                    .channel = channel,
                                    .message = message,
                                    .is_announcement = true,
                                    .waiter = self->waits ? self->waiter : NULL };
    if (subscriber_has (self, SUBSCRIPTION_CHANNEL, channel))
        port->message (port->arg, self->owner, &received);
    received.kind = SUBSCRIPTION_PATTERN;
    const subscription_t *subscription;
    TAILQ_FOREACH (subscription, &self->lists[SUBSCRIPTION_PATTERN], list) {
        received.pattern = subscriptions_name (subscription->entry);
        if (topic_matches (received.pattern, channel))
            port->message (port->arg, self->owner, &received);
    }
}

bool
subscriber_every (const subscriber_t *self,
                  bool (*test) (void *owner, subscription_kind_t kind, bytes_t name))
{
    const subscription_t *subscription;
    for (int kind = 0; self && kind < SUBSCRIPTION_KINDS; kind++)
        TAILQ_FOREACH (subscription, &self->lists[kind], list)
            if (!test (self->owner, (subscription_kind_t) kind, subscriptions_name (subscription->entry)))
                return false;
    return true;
}

void
subscriber_trim (subscriber_t *self, subscription_kind_t kind, uint32_t count)
{
    while (self->counts[kind] > count)
        s_unlink (self->subscriptions, TAILQ_LAST (&self->lists[kind], subscription_list));
}

uint32_t
subscriber_count (const subscriber_t *self, subscription_kind_t kind)
{
    return self ? self->counts[kind] : 0;
}

bool
subscriber_is_active (const subscriber_t *self)
{
    return self
           && (self->counts[SUBSCRIPTION_CHANNEL] || self->counts[SUBSCRIPTION_PATTERN]
               || self->counts[SUBSCRIPTION_SHARD]);
}

bytes_t
subscriber_first (const subscriber_t *self, subscription_kind_t kind)
{
    const subscription_t *first = TAILQ_FIRST (&self->lists[kind]);
    return first ? subscriptions_name (first->entry) : bytes_of (NULL, 0);
}

//  ------------------------------------------------------------------------------------------------
//  Barriers

bool
subscriber_wait (subscriber_t *self, void *waiter)
{
    subscriptions_t *subscriptions = self->subscriptions;
    if (!subscriptions->port.follow || self->waits)
        return false;
    self->waits = true;
    self->waiter = waiter;
    self->barrier = subscriptions->wanted = subscriptions->sent + 1;
    TAILQ_INSERT_TAIL (&subscriptions->waiting, self, waiting);
    return true;
}

//  Token of the barrier in flight.
static bytes_t
subscriptions_token (const subscriptions_t *self, char *text, size_t room)
{
    int size = snprintf (text, room, "sg%016llx%016llx", (unsigned long long) self->serial,
                         (unsigned long long) self->sent);
    return bytes_of (text, (size_t) size + 1);
}

//  Waiting connections are notified, and may wait again for a later barrier.
static void
subscriptions_answered (subscriptions_t *self)
{
    char text[40];
    self->port.follow (self->port.arg, subscriptions_token (self, text, sizeof text), false);
    self->answered = self->sent;
    subscriber_t *subscriber;
    while ((subscriber = TAILQ_FIRST (&self->waiting)) && subscriber->barrier <= self->answered) {
        TAILQ_REMOVE (&self->waiting, subscriber, waiting);
        subscriber->waits = false;
        self->port.settled (self->port.arg, subscriber->owner, subscriber->waiter);
    }
}

static void
s_start_barrier (subscriptions_t *self, uint64_t now)
{
    char text[40];
    self->sent++;
    self->sent_at = now;
    self->port.follow (self->port.arg, subscriptions_token (self, text, sizeof text), true);
}

//  ------------------------------------------------------------------------------------------------
//  Notifying the pubsub actor

//  frame must have room for TOPIC_SIZE_MAX bytes.
static size_t
s_topic (const subscribed_name_t *entry, uint8_t *frame)
{
    if (entry->kind != SUBSCRIPTION_SHARD)
        return topic_write (entry->kind == SUBSCRIPTION_PATTERN ? TOPIC_PATTERN : TOPIC_CHANNEL,
                            subscriptions_name (entry), frame);
    uint8_t name[TOPIC_NAME_MAX] = { REDIS_SHARD_PREFIX };
    memcpy (name + 1, entry->name, entry->size);
    return topic_write (TOPIC_CHANNEL, bytes_of (name, entry->size + 1u), frame);
}

//  The change in the number of subscribers travels as a subscription that is cancelled at once.
void
subscriptions_report (const subscriptions_t *self, bytes_t topic, uint32_t before, uint32_t count)
{
    char frame[SUBSCRIBERS_FRAME_MAX];
    size_t size = 1 + topic.size;
    if (count == before)
        return;
    if (!count || !before)
        self->port.follow (self->port.arg, topic, count > 0);
    frame[0] = 'n';
    memcpy (frame + 1, topic.data, topic.size);
    size += (size_t) snprintf (frame + size, sizeof frame - size, "%" PRIu32,
                               (2 * self->config.index + 1) * SUBSCRIBERS_BIAS + count - before);
    self->port.follow (self->port.arg, bytes_of (frame, size), true);
    self->port.follow (self->port.arg, bytes_of (frame, size), false);
}

static void
s_send_changes (subscriptions_t *self)
{
    while (self->changed) {
        subscribed_name_t *entry = self->changed;
        self->changed = entry->next_changed;
        entry->changed = false;
        uint8_t topic[TOPIC_SIZE_MAX];
        if (self->port.follow)
            subscriptions_report (self, bytes_of (topic, s_topic (entry, topic)), entry->reported,
                                  entry->count);
        entry->reported = entry->count;
        if (entry->count == 0)
            s_remove_entry (self, entry);
    }
}

uint64_t
subscriptions_turn (subscriptions_t *self, uint64_t now)
{
    s_send_changes (self);
    if (!self->port.follow)
        return UINT64_MAX;
    if (self->sent != self->answered && now - self->sent_at >= SUBSCRIPTIONS_BARRIER_MS) {
        self->stats.late++;
        subscriptions_answered (self);
    }
    if (self->sent == self->answered && self->changed)
        s_send_changes (self);
    if (self->sent == self->answered && self->wanted > self->sent)
        s_start_barrier (self, now);
    return self->sent == self->answered ? UINT64_MAX : SUBSCRIPTIONS_BARRIER_MS - (now - self->sent_at);
}

//  ------------------------------------------------------------------------------------------------
//  Messages from the pubsub actor, delivered to subscribers directly or as keyspace notifications.

//  ------------------------------------------------------------------------------------------------
//  Messages

static void
s_deliver (subscriptions_t *self, const subscribed_name_t *entry, const message_t *message)
{
    received_message_t received = { .kind = (subscription_kind_t) entry->kind,
                                    .channel = message->channel,
                                    .message = message->message };
    if (entry->kind == SUBSCRIPTION_PATTERN)
        received.pattern = subscriptions_name (entry);
    if (entry->kind == SUBSCRIPTION_SHARD)
        received.channel = subscriptions_name (entry);
    subscription_t *subscription;
    LIST_FOREACH (subscription, &entry->subscriptions, siblings) {
        //  No messages before the subscription is confirmed
        if (self->port.follow && subscription->barrier > self->answered)
            continue;
        self->stats.delivered++;
        subscription->has_received = true;
        self->port.message (self->port.arg, subscription->of->owner, &received);
        received.again = true;
    }
}

//  The database whose events this channel carries. False: none with subscribers.
static bool
s_event_database (const subscriptions_t *self, bytes_t channel, uint32_t *database)
{
    size_t prefix = sizeof KEY_EVENT_CHANNEL - 1, size = strlen (self->config.map ? self->config.map : "");
    if (channel.size < prefix + size || memcmp (channel.data, KEY_EVENT_CHANNEL, prefix) != 0
        || (size && memcmp (channel.data + prefix, self->config.map, size) != 0))
        return false;
    bytes_t rest = bytes_of (channel.data + prefix + size, channel.size - prefix - size);
    *database = 0;
    for (size_t at = 1; at < rest.size && at < 10; at++) {
        if (rest.data[at] < '0' || rest.data[at] > '9')
            return false;
        *database = *database * 10 + rest.data[at] - '0';
    }
    bool numbered = rest.size > 1 && rest.size <= 10 && rest.data[0] == ':' && *database;
    return (rest.size == 0 || numbered) && *database < self->config.databases
           && self->event_subscribers[*database];
}

//  ------------------------------------------------------------------------------------------------
//  Lost messages

static void
s_report_loss (const subscriptions_t *self, const subscribed_name_t *entry)
{
    const subscription_t *subscription;
    LIST_FOREACH (subscription, &entry->subscriptions, siblings)
        if (self->port.lost && subscription->barrier <= self->answered)
            self->port.lost (self->port.arg, subscription->of->owner);
}

//  Reports the loss to the entries of a list that get this database's keyspace notifications.
static void
s_report_lost_events (const subscriptions_t *self, const subscribed_name_t *entry, uint32_t database)
{
    for (uint32_t wanted; entry; entry = LIST_NEXT (entry, event_pattern))
        if (keyspace_event_wanted (subscriptions_name (entry), entry->kind == SUBSCRIPTION_PATTERN, &wanted)
            && (wanted == KEYSPACE_EVENT_ALL || wanted == database))
            s_report_loss (self, entry);
}

static void
s_lose_events (const subscriptions_t *self, uint32_t database)
{
    s_report_lost_events (self, LIST_FIRST (&self->event_channels), database);
    s_report_lost_events (self, LIST_FIRST (&self->event_patterns), database);
}

//  Returns NULL if the topic has no subscriptions.
static subscribed_name_t *
s_find_topic (const subscriptions_t *self, topic_kind_t kind, bytes_t name)
{
    if (kind == TOPIC_PATTERN)
        return subscriptions_find (self, SUBSCRIPTION_PATTERN, name);
    if (name.data[0] == REDIS_SHARD_PREFIX && name.size > 1)
        return subscriptions_find (self, SUBSCRIPTION_SHARD, bytes_after (name, 1));
    return subscriptions_find (self, SUBSCRIPTION_CHANNEL, name);
}

//  The first report normally precedes the barrier's answer, so its mismatch concerns only unconfirmed
//  subscriptions. If a full queue has dropped that report, a mismatch in the next one counts as a loss.
static bool
s_shows_loss (uint64_t *received, uint64_t reported)
{
    bool is_lost = *received != reported;
    *received = reported;
    return is_lost;
}

static void
s_check_tallies (subscriptions_t *self, const message_t *report)
{
    mp_reader_t reader = mp_of (report->message);
    uint32_t database;
    for (tally_entry_t reported; tally_next_entry (&reader, &reported);) {
        subscribed_name_t *entry = s_find_topic (self, reported.kind, reported.name);
        if (entry && s_shows_loss (&entry->received, reported.count))
            s_report_loss (self, entry);
        if (reported.kind == TOPIC_CHANNEL && s_event_database (self, reported.name, &database)
            && s_shows_loss (&self->event_tallies[database], reported.count))
            s_lose_events (self, database);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Keyspace notifications

//  On both channels, if its class and theirs are wanted.
static void
s_deliver_event (subscriptions_t *self, uint32_t database, const keyspace_event_t *change)
{
    uint32_t classes = self->event_classes[database] ? self->event_classes[database] : UINT32_MAX;
    for (int which = 0; which < KEYSPACE_EVENT_CHANNELS; which++) {
        uint32_t channel = which == KEYSPACE_EVENT_SPACE ? KEYSPACE_KEYSPACE : KEYSPACE_KEYEVENT;
        if (!(classes & change->class) || !(classes & channel))
            continue;
        message_t reported = { .message = keyspace_event_write (change, (keyspace_event_channel_t) which,
                                                                database, &self->event_channel) };
        reported.channel = buf_bytes (&self->event_channel);
        if (self->event_channel.failed) {
            s_lose_events (self, database);
            return;
        }
        const subscribed_name_t *entry = topic_name_valid (reported.channel) ? subscriptions_find (
                                             self, SUBSCRIPTION_CHANNEL, reported.channel)
                                                                             : NULL;
        if (entry)
            s_deliver (self, entry, &reported);
        LIST_FOREACH (entry, &self->event_patterns, event_pattern)
            if (topic_matches (subscriptions_name (entry), reported.channel))
                s_deliver (self, entry, &reported);
    }
}

static void
s_deliver_events (subscriptions_t *self, uint32_t database, bytes_t json)
{
    key_event_t event;
    keyspace_event_t change;
    if (!key_event_decode (json, &self->event_key, &event)) {
        if (self->event_key.failed)
            s_lose_events (self, database);
        return;
    }
    if (!keyspace_event_translate (&event, &change)
        || event_dedup_is_duplicate (&self->event_dedups[database], &event))
        return;
    s_deliver_event (self, database, &change);
    if (!change.second)
        return;
    change.event = change.second;
    change.class = KEYSPACE_GENERIC;
    s_deliver_event (self, database, &change);
}

void
subscriptions_set_classes (subscriptions_t *self, uint32_t database, uint16_t classes)
{
    self->event_classes[database] = classes;
}

bool
subscriptions_receive (subscriptions_t *self, bytes_t topic, bytes_t body)
{
    mp_reader_t reader;
    message_t message;
    bytes_t name;
    bool broken = false;
    topic_kind_t topic_kind = topic_read (topic, &name);
    if (topic_kind == TOPIC_NONE || !message_open (body, &reader))
        return false;
    if (topic_kind == TOPIC_SYNC) {
        char text[40];
        if (self->sent != self->answered
            && bytes_equal (topic, subscriptions_token (self, text, sizeof text)))
            subscriptions_answered (self);
        return true;
    }
    if (bytes_equal (topic, TALLY_TOPIC)) {
        while (message_next (&reader, &message, &broken))
            s_check_tallies (self, &message);
        return !broken;
    }
    subscribed_name_t *entry = s_find_topic (self, topic_kind, name);
    uint32_t database;
    bool event_patterns = topic_kind == TOPIC_CHANNEL && s_event_database (self, name, &database);
    while (message_next (&reader, &message, &broken)) {
        if (event_patterns)
            self->event_tallies[database]++;
        if (entry && tally_scope (topic_kind, name, message.channel) == TALLY_ALL) {
            entry->received++;
            s_deliver (self, entry, &message);
        }
        if (event_patterns)
            s_deliver_events (self, database, message.message);
    }
    return !broken;
}
