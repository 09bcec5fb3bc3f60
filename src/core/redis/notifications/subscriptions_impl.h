//  subscriptions_impl: shared by the files of subscriptions; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SUBSCRIPTIONS_IMPL_H_INCLUDED
#define SUBSCRIPTIONS_IMPL_H_INCLUDED

#include <sys/queue.h>

#include "base/hash_table.h"
#include "event_dedup.h"
#include "router/pubsub/tally.h"
#include "subscriptions.h"

//  One subscription: links a connection and a name.
typedef struct subscription {
    hash_link_t link;
    TAILQ_ENTRY (subscription) list;    // The connection's subscriptions of one kind, oldest first
    LIST_ENTRY (subscription) siblings; // Subscriptions to the same name
    subscriber_t *of;
    struct subscribed_name *entry;
    uint64_t barrier; // Messages are delivered only after this barrier is answered
    bool has_received;
} subscription_t;

//  A channel or pattern with subscribers, or without any but still subscribed at the pubsub actor.
typedef struct subscribed_name {
    hash_link_t link;
    struct subscribed_name *next_changed;
    LIST_ENTRY (subscribed_name) event_pattern; // In event_patterns or event_channels
    LIST_HEAD (, subscription) subscriptions;
    uint64_t received; // Messages, counted as in the reports of tally.h
    uint32_t count, reported;
    bool changed;
    uint8_t kind; // subscription_kind_t
    uint16_t size;
    uint8_t name[];
} subscribed_name_t;

struct subscriber {
    subscriptions_t *subscriptions;
    void *owner;
    TAILQ_HEAD (subscription_list, subscription) lists[SUBSCRIPTION_KINDS];
    uint32_t counts[SUBSCRIPTION_KINDS];
    bool waits;
    uint64_t barrier; // The barrier that it waits for
    void *waiter;
    TAILQ_ENTRY (subscriber) waiting;
};

struct subscriptions {
    subscriptions_config_t config;
    subscriptions_port_t port;
    hash_secret_t secret;
    hash_table_t names;
    hash_table_t pairs; // Subscriptions, by connection and name
    subscribed_name_t *changed;
    LIST_HEAD (, subscribed_name) event_patterns, event_channels; // Those that get keyspace notifications
    uint64_t *event_tallies; // Events received, per database
    event_dedup_t *event_dedups;    // Per database
    bool follows_tallies;
    uint32_t *event_subscribers; // Per database: number of channels and patterns for keyspace notifications
    buf_t event_key, event_channel;
    uint16_t *event_classes; // Per database; see subscriptions_set_classes
    TAILQ_HEAD (, subscriber) waiting;
    uint64_t sent, answered; // Barriers; one at a time is in flight
    uint64_t wanted;         // The last barrier that a connection or subscription needs
    uint64_t sent_at;
    uint64_t serial; // Distinguishes this gateway's tokens from others'
    subscriptions_stats_t stats;
};

static inline bytes_t
subscriptions_name (const subscribed_name_t *entry)
{
    return bytes_of (entry->name, entry->size);
}

//  Tells the pubsub actor that this gateway's number of subscribers to a topic has changed.
void
    subscriptions_report (const subscriptions_t *self, bytes_t topic, uint32_t before, uint32_t count);

#endif
