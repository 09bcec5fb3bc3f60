//  subscribers: see subscribers.h.
//  SPDX-License-Identifier: MPL-2.0
#include "subscribers.h"

#include <sys/queue.h>

#include "base/mem.h"
#include "protocol/message.h"

#define S_CHURN 10 // Limit of requests in SUBSCRIBERS_CHURN_MS, as a multiple of the limit of subscriptions
#define S_CHURN_LEAST 1000
#define S_JUNK_MAX 100 // Malformed subscriptions of one connection: libzmq stores each of them
#define S_ID_DIGITS 16
#define S_COUNT_DIGITS 10

static constexpr size_t PUBLISHERS_MAX = 64; // The bits of a set

struct sub_connection;

//  The subscription of one connection to one topic.
typedef struct topic_subscription {
    hash_link_t link;
    LIST_ENTRY (topic_subscription) list;     // Of its connection
    LIST_ENTRY (topic_subscription) siblings; // Of its topic, if they are listed
    struct sub_connection *of;
    topic_t *topic;
    uint32_t count; // Number of subscribers that it represents; 0: not sent
    bool wanted;
    bool has_gap;     // One that no later message would reveal
    bool is_starting; // See subscribers_report_starts
    //  Sets of publishers: those from which it has had a message, those whose last message was dropped, and
    //  those of them whose gap has aged
    uint64_t heard, missed, aged;
} topic_subscription_t;

typedef struct sub_connection {
    uint32_t key;
    bool open, excess, is_proxy;
    bool gone;             // Of a member that has left
    node_id_t node;        // 0: not sent
    uint64_t since, heard; // Start of the current period, and requests in it
    uint64_t count, junk;
    uint64_t starting; // Subscriptions with is_starting
    LIST_HEAD (, topic_subscription) subscriptions;
} sub_connection_t;

struct subscribers {
    subscribers_config_t config;
    subscribers_port_t port;
    topics_t *topics;
    sub_connection_t **connections; // Array by key
    uint32_t keys;
    hash_table_t subscriptions;
    subscribers_stats_t stats;
    buf_t members; // The node_id_t of each member of the last view
    uint64_t publishers[PUBLISHERS_MAX];
    size_t publishers_count;
};

subscribers_t *
subscribers_new (const subscribers_config_t *config, topics_t *topics, const subscribers_port_t *port)
{
    subscribers_t *self = mem_alloc_zero (1, sizeof (subscribers_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->port = *port;
    self->topics = topics;
    if (config->keyless)
        subscribers_open (self, 0);
    return self;
}

void
subscribers_destroy (subscribers_t **self_p)
{
    subscribers_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t key = 0; key < self->keys; key++)
        mem_free (self->connections[key]);
    mem_free (self->connections);
    buf_clear (&self->members);
    hash_table_clear (&self->subscriptions, mem_free);
    mem_free (self);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Subscriptions

static uint64_t
s_hash (const sub_connection_t *of, const topic_t *topic)
{
    uint64_t hash = ((uint64_t) (uintptr_t) of ^ topic->link.hash) * UINT64_C (0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

static topic_subscription_t *
s_find (const subscribers_t *self, const sub_connection_t *of, const topic_t *topic)
{
    hash_link_t *link = hash_table_find (&self->subscriptions, s_hash (of, topic));
    for (; link; link = hash_table_next (link)) {
        topic_subscription_t *subscription = (topic_subscription_t *) link;
        if (subscription->of == of && subscription->topic == topic)
            return subscription;
    }
    return NULL;
}

//  What a subscription counts.
static uint32_t
s_weight (const topic_subscription_t *subscription)
{
    return subscription->of->gone || !subscription->wanted ? 0
           : subscription->count                           ? subscription->count
                                                           : 1;
}

//  Updates the topic's counts after a change.
static void
s_apply (subscribers_t *self, topic_t *topic, uint32_t before, uint32_t now_is, uint64_t now)
{
    if (before == now_is)
        return;
    uint32_t came = !before, went = !now_is;
    if (self->config.members) {
        topic->members += came - went;
        topic->there += (uint64_t) now_is - before;
    } else
        topic->here += now_is - before;
    topics_update (self->topics, topic, now);
    self->port.changed (self->port.arg, topic);
}

static topic_subscription_t *
s_add (subscribers_t *self, sub_connection_t *of, topic_t *topic)
{
    topic_subscription_t *subscription = hash_table_reserve (&self->subscriptions)
                                             ? mem_alloc_zero (1, sizeof (topic_subscription_t))
                                             : NULL;
    if (!subscription)
        return NULL;
    subscription->of = of;
    subscription->topic = topic;
    subscription->link.hash = s_hash (of, topic);
    hash_table_add (&self->subscriptions, &subscription->link);
    LIST_INSERT_HEAD (&of->subscriptions, subscription, list);
    if (self->config.listed)
        LIST_INSERT_HEAD (&topic->listed, subscription, siblings);
    subscription->is_starting = of->is_proxy && topic->kind != TOPIC_SYNC;
    of->starting += subscription->is_starting;
    of->count++;
    topic->references++;
    self->stats.subscriptions++;
    return subscription;
}

static void
s_remove (subscribers_t *self, topic_subscription_t *subscription)
{
    hash_table_remove (&self->subscriptions, &subscription->link);
    LIST_REMOVE (subscription, list);
    if (self->config.listed)
        LIST_REMOVE (subscription, siblings);
    subscription->of->starting -= subscription->is_starting;
    subscription->of->count--;
    subscription->topic->references--;
    self->stats.subscriptions--;
    mem_free (subscription);
}

//  ------------------------------------------------------------------------------------------------
//  Connections

static sub_connection_t *
s_connection (const subscribers_t *self, uint32_t key)
{
    sub_connection_t *connection = key < self->keys ? self->connections[key] : NULL;
    return connection && connection->open ? connection : NULL;
}

void
subscribers_open (subscribers_t *self, uint32_t key)
{
    if (key >= SUBSCRIBERS_KEYS_MAX)
        return;
    if (key >= self->keys) {
        uint32_t keys = (key | 63) + 1;
        sub_connection_t **connections = mem_resize (self->connections, keys * sizeof (sub_connection_t *));
        if (!connections)
            return; // Ignored from now on
        memset (connections + self->keys, 0, (keys - self->keys) * sizeof (sub_connection_t *));
        self->connections = connections;
        self->keys = keys;
    }
    sub_connection_t *connection = self->connections[key];
    if (!connection)
        connection = self->connections[key] = mem_alloc_zero (1, sizeof (sub_connection_t));
    if (!connection || connection->open)
        return;
    *connection = (sub_connection_t) { .key = key, .open = true };
    self->stats.connections++;
}

static void
s_empty (subscribers_t *self, sub_connection_t *connection, uint64_t now)
{
    while (!LIST_EMPTY (&connection->subscriptions)) {
        topic_subscription_t *subscription = LIST_FIRST (&connection->subscriptions);
        topic_t *topic = subscription->topic;
        uint32_t before = s_weight (subscription);
        s_remove (self, subscription);
        s_apply (self, topic, before, 0, now);
    }
}

void
subscribers_close (subscribers_t *self, uint32_t key, uint64_t now)
{
    sub_connection_t *connection = s_connection (self, key);
    if (!connection)
        return;
    s_empty (self, connection, now);
    connection->open = false;
    self->stats.connections--;
}

bool
subscribers_is_open (const subscribers_t *self, uint32_t key)
{
    const sub_connection_t *connection = s_connection (self, key);
    return connection && !connection->excess;
}

uint64_t
subscribers_recent_changes (const subscribers_t *self, uint32_t key)
{
    const sub_connection_t *connection = s_connection (self, key);
    return connection ? connection->heard : 0;
}

static bool
s_was_member (const subscribers_t *self, node_id_t node)
{
    bytes_t rest = buf_bytes (&self->members);
    for (node_id_t member; bytes_take (&rest, &member, sizeof member);)
        if (member == node)
            return true;
    return false;
}

void
subscribers_keep (subscribers_t *self, const view_t *view, uint64_t now)
{
    for (uint32_t key = 0; key < self->keys; key++) {
        sub_connection_t *connection = s_connection (self, key);
        if (!connection || !connection->node || connection->gone || view_member (view, connection->node)
            || !s_was_member (self, connection->node))
            continue;
        s_empty (self, connection, now);
        connection->gone = true;
    }
    buf_reset (&self->members);
    for (uint32_t at = 0; at < view->members_count; at++)
        buf_add (&self->members, &view->members[at].id, sizeof (node_id_t));
}

//  ------------------------------------------------------------------------------------------------
//  Delivery

static topic_subscription_t *
s_first_listed (const subscribers_t *self, bytes_t topic)
{
    bytes_t name;
    topic_kind_t kind = topic_read (topic, &name);
    const topic_t *found = kind == TOPIC_NONE ? nullptr : topics_find (self->topics, kind, name);
    return found ? LIST_FIRST (&found->listed) : nullptr;
}

//  Returns 0 if there are too many publishers. All gaps in that one's messages are then reported.
static uint64_t
s_publisher_bit (subscribers_t *self, uint64_t publisher)
{
    size_t at = 0;
    while (at < self->publishers_count && self->publishers[at] != publisher)
        at++;
    if (at == PUBLISHERS_MAX)
        return 0;
    if (at == self->publishers_count)
        self->publishers[self->publishers_count++] = publisher;
    return UINT64_C (1) << at;
}

void
subscribers_send (subscribers_t *self, bytes_t topic, bytes_t body, const subscribers_outlet_t *outlet)
{
    topic_subscription_t *subscription = s_first_listed (self, topic);
    mp_reader_t reader;
    message_t first;
    bool broken;
    bool has_messages = subscription && message_open (body, &reader)
                        && message_next (&reader, &first, &broken);
    uint64_t publisher = has_messages ? s_publisher_bit (self, first.publisher) : 0;
    for (; subscription; subscription = LIST_NEXT (subscription, siblings)) {
        if (outlet->send (outlet->arg, subscription->of->key, topic, body)) {
            subscription->heard |= publisher;
            subscription->missed &= ~publisher;
            subscription->aged &= ~publisher;
        } else if (has_messages) {
            subscription->has_gap |= !(subscription->heard & publisher);
            subscription->missed |= publisher;
            outlet->has_gap (outlet->arg, subscription->of->key);
        }
    }
}

void
subscribers_lose (subscribers_t *self, bytes_t topic, const subscribers_outlet_t *outlet)
{
    for (topic_subscription_t *at = s_first_listed (self, topic); at; at = LIST_NEXT (at, siblings)) {
        at->has_gap = true;
        outlet->has_gap (outlet->arg, at->of->key);
    }
}

//  The gap remains if the queue is full.
static void
s_send_notice (topic_subscription_t *subscription, const subscribers_outlet_t *outlet)
{
    uint8_t frame[TOPIC_SIZE_MAX];
    const topic_t *topic = subscription->topic;
    size_t size = topic_write ((topic_kind_t) topic->kind, topic_name (topic), frame);
    subscription->missed = subscription->aged = 0;
    subscription->has_gap = !outlet->send (outlet->arg, subscription->of->key, bytes_of (frame, size),
                                           bytes_of (WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE));
}

void
subscribers_mark_proxy (subscribers_t *self, uint32_t key)
{
    sub_connection_t *connection = s_connection (self, key);
    if (connection)
        connection->is_proxy = true;
}

//  The newest subscriptions are at the front of the list, so this rarely visits the others.
bool
subscribers_report_starts (subscribers_t *self, uint32_t key, uint64_t rounds,
                           const subscribers_outlet_t *outlet)
{
    sub_connection_t *connection = s_connection (self, key);
    if (!connection)
        return false;
    uint64_t left = connection->starting;
    for (topic_subscription_t *at = LIST_FIRST (&connection->subscriptions); at && left;
         at = LIST_NEXT (at, list)) {
        left -= at->is_starting;
        if (!at->is_starting || at->topic->confirm_round > rounds)
            continue;
        at->is_starting = false;
        connection->starting--;
        s_send_notice (at, outlet);
        if (at->has_gap)
            outlet->has_gap (outlet->arg, key);
    }
    return connection->starting > 0;
}

subscribers_gaps_t
subscribers_report_gaps (subscribers_t *self, uint32_t key, bool ages, const subscribers_outlet_t *outlet)
{
    subscribers_gaps_t gaps = { .is_due = false };
    const sub_connection_t *connection = s_connection (self, key);
    topic_subscription_t *subscription = connection ? LIST_FIRST (&connection->subscriptions) : nullptr;
    for (; subscription; subscription = LIST_NEXT (subscription, list)) {
        if (ages) {
            subscription->has_gap |= subscription->aged != 0;
            subscription->aged = subscription->missed;
        }
        if (subscription->has_gap) {
            gaps.is_due = true;
            s_send_notice (subscription, outlet);
        }
        gaps.is_pending |= subscription->has_gap || subscription->missed;
    }
    return gaps;
}

//  ------------------------------------------------------------------------------------------------
//  Received subscriptions

static subscriber_event_t
s_excess (subscribers_t *self, sub_connection_t *connection, uint64_t now)
{
    if (self->config.keyless)
        return SUB_EVENT_EXCESS; // Out of memory for one connection of many: the others continue
    s_empty (self, connection, now);
    connection->excess = true;
    return SUB_EVENT_EXCESS;
}

static bool
s_past_limits (const subscribers_t *self, topic_kind_t kind, bytes_t name, const topic_t *topic)
{
    const topics_stats_t *stats = topics_stats (self->topics);
    if (self->config.names_max == 0)
        return false;
    if (self->config.members)
        return !(topic && topic->members) && stats->names_there + name.size > self->config.names_max;
    if (topic && topic->here)
        return false;
    return stats->names + name.size > self->config.names_max
           || (kind == TOPIC_PATTERN && stats->costs + topic_cost (name) > SUBSCRIBERS_COSTS_MAX);
}

//  count: subscribers represented; UINT32_MAX: a plain subscription.
static subscriber_event_t
s_want (subscribers_t *self, sub_connection_t *connection, topic_kind_t kind, bytes_t name, uint32_t count,
        uint64_t now)
{
    topic_t *topic = topics_find (self->topics, kind, name);
    topic_subscription_t *subscription = topic ? s_find (self, connection, topic) : NULL;
    if (!subscription) {
        if (s_past_limits (self, kind, name, topic) || connection->count >= self->config.subscriptions_max)
            return s_excess (self, connection, now);
        topic = topics_add (self->topics, kind, name);
        subscription = topic ? s_add (self, connection, topic) : NULL;
        if (!subscription)
            return s_excess (self, connection, now); // Out of memory
    }
    uint32_t before = s_weight (subscription);
    if (count == UINT32_MAX)
        subscription->wanted = true;
    else
        subscription->count = count;
    s_apply (self, topic, before, s_weight (subscription), now);
    return SUB_EVENT_OK;
}

//  Cancels a subscription or a count, or applies the change that a gateway has sent.
static void
s_change (subscribers_t *self, sub_connection_t *connection, topic_kind_t kind, bytes_t name, uint32_t count,
          uint64_t now)
{
    topic_t *topic = topics_find (self->topics, kind, name);
    topic_subscription_t *subscription = topic ? s_find (self, connection, topic) : NULL;
    if (!subscription)
        return;
    uint32_t before = s_weight (subscription);
    if (count == UINT32_MAX)
        subscription->wanted = false;
    else if (self->config.counts) { // An earlier increase may have been lost for lack of memory
        count = subscription->count + count % (2 * SUBSCRIBERS_BIAS);
        subscription->count = count > SUBSCRIBERS_BIAS ? count - SUBSCRIBERS_BIAS : 0;
    } else if (subscription->count == count)
        subscription->count = 0;
    uint32_t after = s_weight (subscription);
    if (!subscription->wanted && subscription->count == 0)
        s_remove (self, subscription);
    s_apply (self, topic, before, after, now);
}

static bool
s_number (const uint8_t *digits, size_t size, unsigned base, uint64_t *number)
{
    *number = 0;
    for (size_t at = 0; at < size; at++) {
        uint8_t digit = digits[at];
        unsigned value = digit >= '0' && digit <= '9'   ? digit - '0' + 0u
                         : digit >= 'a' && digit <= 'f' ? digit - 'a' + 10u
                                                        : 99;
        if (value >= base)
            return false;
        *number = *number * base + value;
    }
    return size > 0;
}

//  "m" ID 0
static subscriber_event_t
s_introduce (sub_connection_t *connection, bytes_t content)
{
    uint64_t id;
    if (content.size != 2 + S_ID_DIGITS || content.data[content.size - 1] != 0
        || !s_number (content.data + 1, S_ID_DIGITS, 16, &id))
        return SUB_EVENT_JUNK;
    connection->node = id;
    return SUB_EVENT_OK;
}

//  "n" TOPIC COUNT
static subscriber_event_t
s_count (subscribers_t *self, sub_connection_t *connection, bytes_t content, bool on, uint64_t now)
{
    bytes_t name;
    uint64_t count;
    const uint8_t *end = memchr (content.data, 0, content.size);
    size_t size = end ? (size_t) (end - content.data) : 0; // Length of "n" and topic, without its zero byte
    topic_kind_t kind = size ? topic_read (bytes_of (content.data + 1, size), &name) : TOPIC_NONE;
    size_t digits = size ? content.size - size - 1 : 0;
    if ((kind != TOPIC_CHANNEL && kind != TOPIC_PATTERN) || digits > S_COUNT_DIGITS
        || !s_number (end + 1, digits, 10, &count) || count == 0 || count >= UINT32_MAX)
        return SUB_EVENT_JUNK;
    if (on && !self->config.counts)
        return s_want (self, connection, kind, name, (uint32_t) count, now);
    if (on || !self->config.counts)
        s_change (self, connection, kind, name, (uint32_t) count, now);
    return SUB_EVENT_OK;
}

static subscriber_event_t
s_process (subscribers_t *self, sub_connection_t *connection, bytes_t content, bool on, uint64_t now,
           bytes_t *token)
{
    bytes_t name;
    topic_kind_t kind = topic_read (content, &name);
    if (kind == TOPIC_NONE && self->config.members && content.size && content.data[0] == 'm')
        return on ? s_introduce (connection, content) : SUB_EVENT_OK;
    if (kind == TOPIC_NONE && (self->config.members || self->config.counts) && content.size
        && content.data[0] == 'n')
        return s_count (self, connection, content, on, now);
    bool is_native = !self->config.members && !self->config.counts;
    if (kind == TOPIC_NONE || (is_native && name.size > TOPIC_SHORT_NAME_MAX))
        return SUB_EVENT_JUNK;
    if (!on) {
        s_change (self, connection, kind, name, UINT32_MAX, now);
        return SUB_EVENT_OK;
    }
    subscriber_event_t heard = s_want (self, connection, kind, name, UINT32_MAX, now);
    if (kind != TOPIC_SYNC || heard != SUB_EVENT_OK)
        return heard;
    *token = content;
    return SUB_EVENT_SYNC;
}

subscriber_event_t
subscribers_receive (subscribers_t *self, uint32_t key, bytes_t frame, uint64_t now, bytes_t *token)
{
    sub_connection_t *connection = s_connection (self, key);
    if (!connection || connection->excess || connection->gone)
        return SUB_EVENT_OK;
    if (now >= connection->since + SUBSCRIBERS_CHURN_MS) {
        connection->since = now;
        connection->heard = 0;
    }
    uint64_t churn = S_CHURN * self->config.subscriptions_max + S_CHURN_LEAST;
    if (!self->config.keyless && ++connection->heard > churn)
        return s_excess (self, connection, now);
    subscriber_event_t heard = SUB_EVENT_JUNK;
    if (frame.size >= 1 && frame.size <= SUBSCRIBERS_FRAME_MAX + 1 && frame.data[0] <= 1)
        heard = s_process (self, connection, bytes_of (frame.data + 1, frame.size - 1), frame.data[0] == 1,
                           now, token);
    if (heard == SUB_EVENT_JUNK && !self->config.keyless && ++connection->junk > S_JUNK_MAX)
        return s_excess (self, connection, now);
    return heard;
}

const subscribers_stats_t *
subscribers_stats (const subscribers_t *self)
{
    return &self->stats;
}
