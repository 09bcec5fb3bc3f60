//  subscriptions: the subscriptions of one gateway's connections. To the node's pubsub actor the gateway is a
//  single client: it subscribes to a topic when its first connection does and unsubscribes after the last;
//  changes in the number of connections are sent separately (router/pubsub/subscribers.h, "n"). A barrier
//  ("s" TOKEN, protocol/topic.h) is answered when all members know the subscriptions sent before it.
//
//  SSUBSCRIBE channels are stored with the prefix byte REDIS_SHARD_PREFIX. Patterns do not match them, and
//  clients cannot use such names otherwise.
//
//  Subscribers of __keyspace@0__:KEY, __keyevent@0__:EVENT or a pattern that begins with __key receive
//  keyspace notifications (keyspace_event.h) if the database's map has the setting `events`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SUBSCRIPTIONS_H_INCLUDED
#define SUBSCRIPTIONS_H_INCLUDED

#include "base/hash.h"
#include "router/pubsub/redis_pattern.h"
#include "protocol/topic.h"

#define SUBSCRIPTIONS_MAX (1u << 20)       // Of all connections
#define SUBSCRIPTIONS_BARRIER_MS 1000      // Timeout of a barrier, which then counts as answered
#define SUBSCRIPTIONS_COSTS_MAX (8u << 20) // Limit of steps to match one channel against all patterns

typedef enum {
    SUBSCRIPTION_CHANNEL,
    SUBSCRIPTION_PATTERN,
    SUBSCRIPTION_SHARD,
    SUBSCRIPTION_KINDS
} subscription_kind_t;

//  A message for a connection.
typedef struct {
    subscription_kind_t kind;
    bytes_t pattern; // For SUBSCRIPTION_PATTERN
    bytes_t channel, message;
    bool again; // The same message as in the previous call, for another connection
    bool is_announcement; // From subscriber_announce, so no client has published it
    void *waiter;         // Of subscriber_wait, if the announcement must follow a pending confirmation
} received_message_t;

typedef struct subscriptions subscriptions_t;
typedef struct subscriber subscriber_t; // One connection

//  Callbacks. message must not call functions of this file.
typedef struct {
    void *arg;
    //  Adds or removes a ZeroMQ subscription at the pubsub actor. NULL: there is no such actor, and
    //  subscriptions take effect at once.
    void (*follow) (void *arg, bytes_t topic, bool on);
    void (*message) (void *arg, void *owner, const received_message_t *message);
    //  All members know the subscriptions that this connection had when it called subscriber_wait.
    void (*settled) (void *arg, void *owner, void *waiter);
    //  Messages for a confirmed subscription of this connection were lost. The same restriction as for
    //  `message` applies. NULL: losses are not detected.
    void (*lost) (void *arg, void *owner);
} subscriptions_port_t;

//  What the limits apply to, summed over the gateways of a node.
typedef struct {
    _Atomic uint64_t subscriptions, names, costs;
} subscriptions_totals_t;

typedef struct {
    subscriptions_totals_t *totals; // Must live as long
    uint32_t index;                 // Of the gateway
    uint64_t subscriptions_max; // Of one connection
    uint64_t names_max;         // Bytes of all distinct names
    const char *map;            // Map of database 0; database n uses "map:n". Must live as long
    uint32_t databases;
    uint8_t seed[HASH_SEED_SIZE];
} subscriptions_config_t;

//  NULL without memory. The caller owns it.
subscriptions_t *
    subscriptions_new (const subscriptions_config_t *config, const subscriptions_port_t *port);
//  All subscribers must have been destroyed. Accepts NULL.
void
    subscriptions_destroy (subscriptions_t **self_p);

//  NULL without memory. The caller owns it.
subscriber_t *
    subscriber_new (subscriptions_t *subscriptions, void *owner);
//  Removes its subscriptions and cancels its wait. Accepts NULL.
void
    subscriber_destroy (subscriber_t **self_p);

//  True if the name is valid for subscribing and publishing: topic_name_valid, at most as long as allowed,
//  and without the prefix of shard channels unless it is one.
bool
    subscriptions_name_valid (subscription_kind_t kind, bytes_t name);

typedef enum { SUBSCRIBER_OK, SUBSCRIBER_INVALID, SUBSCRIBER_EXCESS, SUBSCRIBER_NOMEM } subscriber_result_t;

//  Subscribes; also SUBSCRIBER_OK if already subscribed. Other results: nothing changed.
subscriber_result_t
    subscriber_add (subscriber_t *self, subscription_kind_t kind, bytes_t name);
//  False: it was not subscribed.
bool
    subscriber_remove (subscriber_t *self, subscription_kind_t kind, bytes_t name);
//  Removes the newest subscriptions of a kind until `count` are left.
void
    subscriber_trim (subscriber_t *self, subscription_kind_t kind, uint32_t count);

//  Accepts NULL.
bool
    subscriber_has (const subscriber_t *self, subscription_kind_t kind, bytes_t name);

//  True if it has a confirmed subscription to the channel that has received nothing. Accepts NULL.
bool
    subscriber_is_silent (const subscriber_t *self, bytes_t channel);
//  Delivers a message on such a channel to this subscriber only.
void
    subscriber_deliver (subscriber_t *self, bytes_t channel, bytes_t message);
//  Delivers a message from this server to each matching subscription, even an unconfirmed one. Accepts NULL.
void
    subscriber_announce (subscriber_t *self, bytes_t channel, bytes_t message);

//  Returns true if the test accepts all of its subscriptions. Accepts NULL.
bool
    subscriber_every (const subscriber_t *self,
                      bool (*test) (void *owner, subscription_kind_t kind, bytes_t name));

//  The events of this database arrive from now on, or no longer: once for each call with `on`.
void
    subscriptions_watch (subscriptions_t *self, uint32_t database, bool on);

//  Number of subscriptions of a kind. Accepts NULL.
uint32_t
    subscriber_count (const subscriber_t *self, subscription_kind_t kind);
//  The oldest subscription of a kind; empty: none. Valid until it is removed.
bytes_t
    subscriber_first (const subscriber_t *self, subscription_kind_t kind);

//  True if it has any subscription.
bool
    subscriber_is_active (const subscriber_t *self);

//  Calls `settled` once, with `waiter`, when all members know the subscriptions. False: it is waiting
//  already, or nothing is pending.
bool
    subscriber_wait (subscriber_t *self, void *waiter);

//  Which keyspace notifications of a database are delivered: classes of keyspace_event.h, or 0 for all.
void
subscriptions_set_classes (subscriptions_t *self, uint32_t database, uint16_t classes);

//  A message of the pubsub actor: topic and body (protocol/message.h). False: malformed.
bool
    subscriptions_receive (subscriptions_t *self, bytes_t topic, bytes_t body);

//  Sends changed subscriptions to the pubsub actor and times out barriers. Returns the milliseconds until it
//  must be called again; UINT64_MAX: not before the next event.
uint64_t
    subscriptions_turn (subscriptions_t *self, uint64_t now);

typedef struct {
    uint64_t subscriptions; // Of all connections
    struct {
        uint64_t names, current, total; // Distinct names; subscriptions now, and since the start
    } kinds[SUBSCRIPTION_KINDS];
    uint64_t delivered; // Messages delivered to connections
    uint64_t late;      // Barriers that timed out
} subscriptions_stats_t;
const subscriptions_stats_t *
    subscriptions_stats (const subscriptions_t *self);

#endif
