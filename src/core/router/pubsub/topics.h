//  topics: all subscribed channels and patterns, with their number of subscribers at this node and at other
//  members, and the number of messages sent to them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TOPICS_H_INCLUDED
#define TOPICS_H_INCLUDED

#include <sys/queue.h>

#include "base/hash.h"
#include "base/hash_table.h"
#include "tally.h"

#define TOPICS_KEEP_MS 60000 // Time that a topic without subscribers is kept

//  The two hops of a message (tally.h): to other members, and to this node's subscribers.
typedef enum { TOPIC_HOP_MESH, TOPIC_HOP_LOCAL, TOPIC_HOPS } topic_hop_t;

//  The messages that have arrived from one other member.
typedef struct {
    uint64_t member;
    message_tally_t tallies[TALLY_SCOPES];
    uint64_t unreported[TALLY_SCOPES]; // Messages since the member's last report for this topic
    bool is_final; // The member's process has reported its final count
} topic_source_t;

//  The messages of one scope that this member has published to a topic.
typedef struct {
    uint64_t numbered; // Starts like `number`, so that a topic that was forgotten does not repeat its counts
    uint64_t count_at_join, before_join_at, last_at; // See tally_entry_t
    uint32_t batched; // Those in the topic's batch, which reports will count once it is sent
} topic_output_t;

typedef struct topic topic_t;
TAILQ_HEAD (topic_queue, topic);
struct topic {
    hash_link_t link;
    uint64_t number, own; // Of the last message to all, and to this node's subscribers only
    uint64_t idle_since;  // When the last subscriber left
    uint64_t there;       // Subscribers reported by other members
    uint32_t here;        // Subscribers of this node
    uint32_t members;     // Connections of other members that subscribe to it
    uint32_t place;       // Index in the list of patterns
    uint32_t references;  // Subscriptions that point to it, including those that only hold a count
    TAILQ_ENTRY (topic) by_idle_time; // While it has no subscribers
    LIST_HEAD (, topic_subscription) listed; // subscribers_config_t.listed
    //  For pubsub.c: unsent messages; counts sent to other members
    buf_t batch;
    topic_t *next_waiting, *next_changed;
    uint64_t stream;                // For heartbeats; 0 after the topic has been without subscribers
    LIST_ENTRY (topic) heartbeats; // While it is a heartbeat channel with subscribers
    bool beats;                     // It is in that list
    //  For pubsub_tally.c
    struct {
        struct topic_queue *queue; // NULL while this hop has no receivers
        TAILQ_ENTRY (topic) link;
    } hops[TOPIC_HOPS];
    uint64_t passed; // Messages for this node's subscribers, including lost ones
    topic_output_t outputs[TALLY_SCOPES];
    uint64_t subscribed_at;                          // Since when `here` has been positive, or 0
    uint64_t confirm_round; // The first barrier that began after that time
    uint32_t known_members;                          // The previous value of `members`
    topic_source_t *sources;
    uint32_t sources_count;
    uint32_t reported;
    bool matches_events; // Key events may be published to it
    bool waiting, changed, followed;
    bool idle, charged, charged_there;
    uint8_t kind; // topic_kind_t
    uint16_t size;
    uint8_t name[];
};

static inline bytes_t
topic_name (const topic_t *self)
{
    return bytes_of (self->name, self->size);
}

static inline bool
topic_is_tally (const topic_t *self)
{
    return self->kind == TOPIC_CHANNEL && bytes_is (topic_name (self), TALLY_CHANNEL);
}

static inline bool
topic_wanted (const topic_t *self)
{
    return self->here || self->members;
}

typedef struct topics topics_t;

//  idle_max: the memory for topics without subscribers. NULL if out of memory. The caller owns it.
topics_t *
    topics_new (const uint8_t seed[HASH_SEED_SIZE], uint64_t idle_max);
//  Accepts NULL.
void
    topics_destroy (topics_t **self_p);

//  NULL: no recent subscribers.
topic_t *
    topics_find (const topics_t *self, topic_kind_t kind, bytes_t name);

//  Finds or creates a topic. Message numbers of a new one start above those that it may have had before. NULL
//  if out of memory.
topic_t *
    topics_add (topics_t *self, topic_kind_t kind, bytes_t name);

//  To be called when its counts have changed.
void
    topics_update (topics_t *self, topic_t *topic, uint64_t now);

//  Finds the patterns that match a channel; the list is valid until the next call. Returns their number. Out
//  of memory: 0, and *failed.
size_t
    topics_match (topics_t *self, bytes_t channel, topic_t *const **list, bool *failed);

//  Counts a message sent; topics created later start above that number.
void
    topics_count (topics_t *self);

//  Removes topics that have had no subscribers for TOPICS_KEEP_MS, and the oldest ones above idle_max.
//  Returns true if it stopped early and should be called again.
bool
    topics_sweep (topics_t *self, uint64_t now);

//  Iterates in no particular order: start with *place 0; NULL at the end. Nothing may be added meanwhile.
topic_t *
    topics_next (const topics_t *self, size_t *place, const topic_t *before);

typedef struct {
    uint64_t channels, patterns; // With subscribers
    uint64_t idle;               // Topics without subscribers
    uint64_t names, names_there; // Bytes of names subscribed to at this node; at other members
    uint64_t costs;              // Maximum steps to match a channel against the patterns of this node
    //  Topics, also without subscribers, that events of keys may reach (key_event.h). 0: nobody would notice
    //  if these were not published
    uint64_t key_events;
} topics_stats_t;
const topics_stats_t *
    topics_stats (const topics_t *self);

#endif
