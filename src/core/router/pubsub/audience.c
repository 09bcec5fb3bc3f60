//  audience: see audience.h.
//  SPDX-License-Identifier: MPL-2.0
#include "audience.h"

#include <stdatomic.h>
#include <sys/queue.h>
#include <zgrid_error.h>

#include "base/hash_table.h"
#include "base/mem.h"
#include "monitoring/statistics/visibility.h"

#define S_OPEN_MAX 65536
#define S_CACHED_CHANNELS 256

typedef struct counted_topic {
    hash_link_t link;
    LIST_ENTRY (counted_topic) patterns;
    uint64_t count;
    uint16_t size;
    uint8_t kind;
    uint8_t name[];
} counted_topic_t;

//  The number of pattern subscriptions that match a channel.
typedef struct {
    uint64_t hash, version, count;
} cached_match_t;

struct audience {
    hash_secret_t secret;
    _Atomic uint64_t message_max;
    audience_lock_t lock; // Protects the next four fields
    hash_table_t topics;
    LIST_HEAD (, counted_topic) patterns;
    uint64_t patterns_version;
    cached_match_t matches[S_CACHED_CHANNELS];
    _Atomic uint64_t last_serial;
    _Atomic uint64_t open[S_OPEN_MAX]; // Serials, indexed by their remainders
};

audience_t *
audience_new (const uint8_t seed[HASH_SEED_SIZE], const audience_lock_t *lock)
{
    audience_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    hash_secret (&self->secret, seed);
    if (lock)
        self->lock = *lock;
    self->message_max = UINT64_MAX;
    //  Primaries may still remember the serials from before a restart.
    self->last_serial = hash_bytes (bytes_of (seed, HASH_SEED_SIZE)) >> 2;
    return self;
}

void
audience_destroy (audience_t **self_p)
{
    audience_t *self = *self_p;
    if (!self)
        return;
    hash_table_clear (&self->topics, mem_free);
    mem_free (self);
    *self_p = NULL;
}

void
audience_set_message_max (audience_t *self, uint64_t message_max)
{
    self->message_max = message_max;
}

static void
s_set_locked (const audience_t *self, bool is_locked)
{
    if (self->lock.set)
        self->lock.set (self->lock.arg, is_locked);
}

static counted_topic_t *
s_find (const audience_t *self, uint64_t hash, topic_kind_t kind, bytes_t name)
{
    for (hash_link_t *link = hash_table_find (&self->topics, hash); link; link = hash_table_next (link)) {
        counted_topic_t *topic = (counted_topic_t *) link;
        if (topic->kind == kind && bytes_equal (bytes_of (topic->name, topic->size), name))
            return topic;
    }
    return NULL;
}

//  Without memory, the topic stays uncounted until its next change.
static void
s_add (audience_t *self, uint64_t hash, topic_kind_t kind, bytes_t name, uint64_t count)
{
    counted_topic_t *topic = hash_table_reserve (&self->topics) ? mem_alloc (sizeof *topic + name.size)
                                                                : NULL;
    if (!topic)
        return;
    *topic = (counted_topic_t) {
        .link.hash = hash, .count = count, .kind = (uint8_t) kind, .size = (uint16_t) name.size
    };
    memcpy (topic->name, name.data, name.size);
    hash_table_add (&self->topics, &topic->link);
    if (kind == TOPIC_PATTERN)
        LIST_INSERT_HEAD (&self->patterns, topic, patterns);
}

void
audience_set_count (audience_t *self, topic_kind_t kind, bytes_t name, uint64_t count)
{
    uint64_t hash = hash_key (&self->secret, name);
    s_set_locked (self, true);
    counted_topic_t *topic = s_find (self, hash, kind, name);
    self->patterns_version += kind == TOPIC_PATTERN;
    if (topic && count)
        topic->count = count;
    else if (count)
        s_add (self, hash, kind, name, count);
    else if (topic) {
        if (kind == TOPIC_PATTERN)
            LIST_REMOVE (topic, patterns);
        hash_table_remove (&self->topics, &topic->link);
        mem_free (topic);
    }
    s_set_locked (self, false);
}

static uint64_t
s_count_patterns (audience_t *self, uint64_t hash, bytes_t channel)
{
    cached_match_t *match = &self->matches[hash % S_CACHED_CHANNELS];
    const counted_topic_t *pattern;
    if (match->hash == hash && match->version == self->patterns_version)
        return match->count;
    *match = (cached_match_t) { hash, self->patterns_version, 0 };
    LIST_FOREACH (pattern, &self->patterns, patterns)
        if (topic_matches (bytes_of (pattern->name, pattern->size), channel))
            match->count += pattern->count;
    return match->count;
}

//  A script may run where its user is unknown, so it learns nothing about channels that name keys.
static uint64_t
s_count (audience_t *self, bytes_t channel, bool with_patterns)
{
    if (!self || visibility_channel_names_key (channel))
        return 0;
    uint64_t hash = hash_key (&self->secret, channel);
    s_set_locked (self, true);
    const counted_topic_t *topic = s_find (self, hash, TOPIC_CHANNEL, channel);
    uint64_t count = (topic ? topic->count : 0)
                     + (with_patterns ? s_count_patterns (self, hash, channel) : 0);
    s_set_locked (self, false);
    return count;
}

static void
s_answer_numsub (audience_t *self, const request_t *request, buf_t *out)
{
    mp_reader_t names = mp_of (request->value.bytes);
    buf_t tree = BUF_INIT;
    bytes_t name;
    uint32_t count;
    if (request->value.kind != VALUE_TREE || !mp_array (&names, &count) || !mp_bytes (&names, &name))
        name = bytes_str ("");
    wire_add_array (&tree, 2);
    wire_add_bytes (&tree, name);
    wire_add_uint (&tree, s_count (self, name, false));
    wire_reply (out, request->id, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) }, 0,
                NULL);
    out->failed = out->failed || tree.failed;
    buf_clear (&tree);
}

bool
audience_answer (audience_t *self, const request_t *request, buf_t *out)
{
    const char *why;
    if (request->op != OP_PUBLISH) {
        s_answer_numsub (self, request, out);
        return false;
    }
    unsigned status = message_check (request, self ? self->message_max : UINT64_MAX, false, &why);
    if (status == ZGRID_OK)
        wire_reply (out, request->id, status, value_int ((int64_t) s_count (self, request->key, true)), 0,
                    NULL);
    else
        wire_reply_error (out, request->id, status, why);
    return status == ZGRID_OK;
}

uint64_t
audience_open (audience_t *self)
{
    for (uint32_t tries = 0; tries < S_OPEN_MAX / 16; tries++) {
        uint64_t serial = ++self->last_serial, unused = 0;
        if (atomic_compare_exchange_strong (&self->open[serial % S_OPEN_MAX], &unused, serial))
            return serial;
    }
    return 0;
}

void
audience_close (audience_t *self, uint64_t serial)
{
    uint64_t expected = serial;
    (void) atomic_compare_exchange_strong (&self->open[serial % S_OPEN_MAX], &expected, 0);
}

bool
audience_is_open (const audience_t *self, uint64_t serial)
{
    return serial && self->open[serial % S_OPEN_MAX] == serial;
}
