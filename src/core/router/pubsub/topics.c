//  topics: see topics.h. Patterns are also in a list. A small cache
//  stores the patterns that recent channels match, because most messages go to few channels.
//  SPDX-License-Identifier: MPL-2.0
#include "topics.h"

#include "base/mem.h"
#include "storage/feeds/key_event.h"

#define S_REMEMBERED 1024 // Cached channels
#define S_SWEEP 1024      // Topics per call

typedef struct {
    uint64_t version; // Of the list of patterns; 0: unused
    topic_t **list;
    uint32_t count;
    uint8_t size;
    uint8_t name[TOPIC_SHORT_NAME_MAX];
} s_matches_t;

struct topics {
    hash_secret_t secret;
    hash_table_t topics;
    topic_t **patterns;
    uint32_t patterns_count, patterns_room;
    uint64_t version; // Of the list of patterns
    s_matches_t *matches;
    buf_t found;
    uint64_t sent;
    uint64_t idle_max, idle_bytes;
    TAILQ_HEAD (, topic) idle; // Topics without subscribers, in the order of their removal
    topics_stats_t stats;
};

topics_t *
topics_new (const uint8_t seed[HASH_SEED_SIZE], uint64_t idle_max)
{
    topics_t *self = mem_alloc_zero (1, sizeof (topics_t));
    if (!self)
        return NULL;
    hash_secret (&self->secret, seed);
    self->version = 1;
    TAILQ_INIT (&self->idle);
    self->idle_max = idle_max;
    self->matches = mem_alloc_zero (S_REMEMBERED, sizeof (s_matches_t));
    if (!self->matches)
        topics_destroy (&self);
    return self;
}

static void
s_free (void *held)
{
    topic_t *topic = held;
    buf_clear (&topic->batch);
    mem_free (topic->sources);
    mem_free (topic);
}

void
topics_destroy (topics_t **self_p)
{
    topics_t *self = *self_p;
    if (!self)
        return;
    for (size_t at = 0; self->matches && at < S_REMEMBERED; at++)
        mem_free (self->matches[at].list);
    mem_free (self->matches);
    hash_table_clear (&self->topics, s_free);
    mem_free (self->patterns);
    buf_clear (&self->found);
    mem_free (self);
    *self_p = NULL;
}

static uint64_t
s_hash (const topics_t *self, topic_kind_t kind, bytes_t name)
{
    return hash_key (&self->secret, name) + (uint64_t) kind * UINT64_C (0x9e3779b97f4a7c15);
}

static topic_t *
s_find (const topics_t *self, uint64_t hash, topic_kind_t kind, bytes_t name)
{
    for (hash_link_t *link = hash_table_find (&self->topics, hash); link; link = hash_table_next (link)) {
        topic_t *topic = (topic_t *) link;
        if (topic->kind == kind && bytes_equal (topic_name (topic), name))
            return topic;
    }
    return NULL;
}

topic_t *
topics_find (const topics_t *self, topic_kind_t kind, bytes_t name)
{
    return s_find (self, s_hash (self, kind, name), kind, name);
}

static bool
s_add_pattern (topics_t *self, topic_t *topic)
{
    if (!mem_reserve (&self->patterns, &self->patterns_room, self->patterns_count, sizeof (topic_t *)))
        return false;
    topic->place = self->patterns_count;
    self->patterns[self->patterns_count++] = topic;
    self->version++;
    return true;
}

//  May events of keys reach the topic? Of a pattern, what stands before the first sign that matches others
//  decides.
static bool
s_matches_events (topic_kind_t kind, bytes_t name)
{
    static const char channel[] = KEY_EVENT_CHANNEL;
    size_t at = 0;
    if (kind == TOPIC_CHANNEL && key_event_is_for_tracking (name))
        return true;
    while (at < name.size && channel[at] && name.data[at] == (uint8_t) channel[at])
        at++;
    return !channel[at] || (kind == TOPIC_PATTERN && at < name.size && strchr ("*?[\\", name.data[at]));
}

//  An idle topic is kept for its message numbers. Barrier tokens have none, so they are removed first.
static void
s_set_idle (topics_t *self, topic_t *topic, bool idle)
{
    //  Idle patterns are still matched against published channels, so fewer of the expensive ones are kept.
    uint64_t weight = sizeof *topic
                      + (topic->kind == TOPIC_PATTERN ? topic_cost (topic_name (topic)) : topic->size);
    topic->idle = idle;
    self->idle_bytes += idle ? weight : -weight;
    self->stats.idle += idle ? 1 : UINT64_MAX;
    if (!idle)
        TAILQ_REMOVE (&self->idle, topic, by_idle_time);
    else if (topic->kind == TOPIC_SYNC)
        TAILQ_INSERT_HEAD (&self->idle, topic, by_idle_time);
    else
        TAILQ_INSERT_TAIL (&self->idle, topic, by_idle_time);
    if (idle && !topic->waiting)
        buf_clear (&topic->batch);
}

topic_t *
topics_add (topics_t *self, topic_kind_t kind, bytes_t name)
{
    uint64_t hash = s_hash (self, kind, name);
    topic_t *topic = s_find (self, hash, kind, name);
    if (topic)
        return topic;
    topic = hash_table_reserve (&self->topics) ? mem_alloc_zero (1, sizeof (topic_t) + name.size) : NULL;
    if (!topic)
        return NULL;
    topic->link.hash = hash;
    topic->kind = (uint8_t) kind;
    topic->size = (uint16_t) name.size;
    memcpy (topic->name, name.data, name.size);
    if (kind == TOPIC_PATTERN && !s_add_pattern (self, topic)) {
        mem_free (topic);
        return NULL;
    }
    topic->matches_events = s_matches_events (kind, name);
    if (topic->matches_events && self->stats.key_events++ == 0)
        self->sent++; // Some may have been left out
    topic->number = topic->own = self->sent;
    for (tally_scope_t scope = TALLY_ALL; scope < TALLY_SCOPES; scope++)
        topic->outputs[scope].numbered = self->sent;
    hash_table_add (&self->topics, &topic->link);
    s_set_idle (self, topic, true);
    return topic;
}

static void
s_remove (topics_t *self, topic_t *topic)
{
    hash_table_remove (&self->topics, &topic->link);
    s_set_idle (self, topic, false);
    self->stats.key_events -= topic->matches_events;
    if (topic->kind == TOPIC_PATTERN) {
        topic_t *last = self->patterns[--self->patterns_count];
        self->patterns[topic->place] = last;
        last->place = topic->place;
        self->version++;
    }
    s_free (topic);
}

static void
s_charge (topics_t *self, topic_t *topic)
{
    uint64_t size = topic->size;
    uint64_t cost = topic->kind == TOPIC_PATTERN ? topic_cost (topic_name (topic)) : 0;
    bool here = topic->here > 0, there = topic->members > 0;
    if (here != topic->charged) {
        self->stats.names += here ? size : -size;
        self->stats.costs += here ? cost : -cost;
    }
    if (there != topic->charged_there)
        self->stats.names_there += there ? size : -size;
    topic->charged = here;
    topic->charged_there = there;
}

void
topics_update (topics_t *self, topic_t *topic, uint64_t now)
{
    bool idle = !topic_wanted (topic);
    s_charge (self, topic);
    if (idle == topic->idle)
        return;
    s_set_idle (self, topic, idle);
    topic->idle_since = now;
    if (topic->kind == TOPIC_PATTERN)
        self->stats.patterns += idle ? UINT64_MAX : 1;
    else if (topic->kind == TOPIC_CHANNEL && !topic_is_tally (topic))
        self->stats.channels += idle ? UINT64_MAX : 1;
}

static bool
s_is_due (const topics_t *self, const topic_t *topic, uint64_t now)
{
    return topic->kind == TOPIC_SYNC || now >= topic->idle_since + TOPICS_KEEP_MS
           || self->idle_bytes > self->idle_max;
}

bool
topics_sweep (topics_t *self, uint64_t now)
{
    bool has_removed = false;
    topic_t *topic = TAILQ_FIRST (&self->idle);
    for (int left = S_SWEEP; topic && s_is_due (self, topic, now); left--) {
        if (left == 0)
            return has_removed;
        topic_t *next = TAILQ_NEXT (topic, by_idle_time);
        if (topic->references || topic->waiting || topic->changed) { // It must not hold up the others
            TAILQ_REMOVE (&self->idle, topic, by_idle_time);
            TAILQ_INSERT_TAIL (&self->idle, topic, by_idle_time);
        } else {
            s_remove (self, topic);
            has_removed = true;
        }
        topic = next;
    }
    return false;
}

void
topics_count (topics_t *self)
{
    self->sent++;
}

//  ------------------------------------------------------------------------------------------------
//  Patterns

static bool
s_compare (topics_t *self, bytes_t channel)
{
    buf_reset (&self->found);
    for (uint32_t at = 0; at < self->patterns_count; at++) {
        topic_t *topic = self->patterns[at];
        //  Most patterns differ in the first byte
        uint8_t first = topic->name[0];
        if (first != channel.data[0] && first != '*' && first != '?' && first != '[' && first != '\\')
            continue;
        if (topic_matches (topic_name (topic), channel))
            buf_add (&self->found, &topic, sizeof topic);
    }
    return !self->found.failed;
}

static s_matches_t *
s_place (const topics_t *self, bytes_t channel)
{
    return &self->matches[hash_key (&self->secret, channel) % S_REMEMBERED];
}

size_t
topics_match (topics_t *self, bytes_t channel, topic_t *const **list, bool *failed)
{
    *list = NULL;
    *failed = false;
    if (self->patterns_count == 0)
        return 0;
    s_matches_t *matches = s_place (self, channel);
    if (matches->version == self->version && bytes_equal (bytes_of (matches->name, matches->size), channel)) {
        *list = matches->list;
        return matches->count;
    }
    matches->version = 0;
    mem_free (matches->list);
    matches->list = NULL;
    *failed = !s_compare (self, channel);
    matches->count = (uint32_t) (self->found.size / sizeof (topic_t *));
    if (matches->count && !*failed) {
        matches->list = mem_alloc (self->found.size);
        *failed = !matches->list;
    }
    if (*failed)
        return 0;
    if (matches->count)
        memcpy (matches->list, self->found.data, self->found.size);
    if (channel.size <= sizeof matches->name) { // Longer names are too rare to be worth caching
        matches->version = self->version;
        matches->size = (uint8_t) channel.size;
        memcpy (matches->name, channel.data, channel.size);
    }
    *list = matches->list;
    return matches->count;
}

topic_t *
topics_next (const topics_t *self, size_t *place, const topic_t *before)
{
    return (topic_t *) hash_table_each (&self->topics, place, before ? &before->link : NULL);
}

const topics_stats_t *
topics_stats (const topics_t *self)
{
    return &self->stats;
}
