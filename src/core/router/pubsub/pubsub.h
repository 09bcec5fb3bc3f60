//  pubsub: distributes published messages, and answers queries about subscribers, for one node. The caller
//  feeds subscriptions of local clients and other members through subscribers.h.
//
//  Messages to a topic within one turn are sent as one batch. The order from each publisher to each topic is
//  kept. Messages are not stored for later subscribers.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PUBSUB_H_INCLUDED
#define PUBSUB_H_INCLUDED

#include "cluster/view/lease.h"
#include "protocol/wire.h"
#include "subscribers.h"
#include "protocol/message.h"

#define PUBSUB_EVENTS "zgrid.events" // Cluster events
#define PUBSUB_MEMBER_TOPIC 'm'      // Starts the topic that only one member subscribes to
#define PUBSUB_BATCH 32768           // Approximate size of a batch
#define PUBSUB_REPORT_MS 20          // Minimum interval between updates of counts to other members
#define PUBSUB_SYNCS_MAX 4096        // Barriers waiting for an answer
#define PUBSUB_SYNC_AGAIN_MS 1000    // A barrier is repeated after this time, because answers can be dropped
#define PUBSUB_HELD_POLL_MS 10 // How often to ask pubsub_may_acknowledge while replies are held back
#define PUBSUB_LIST_MAX (4u << 20)   // Bytes of names in one reply…
#define PUBSUB_STEPS_MAX 20000000    // …and steps of matching them; beyond that the reply is PARTIAL
#define PUBSUB_ASK_MAX 65536         // Channels in one NUMSUB
#define PUBSUB_MESSAGE_MAX (16 << 20)  // The largest value of pubsub.message_max

typedef struct {
    void *arg;
    //  Sends a message to this node's subscribers, to other members, or both.
    void (*send) (void *arg, bytes_t topic, bytes_t body, bool here, bool members);
    //  Subscribes to a topic at all other members, or unsubscribes.
    void (*follow) (void *arg, bytes_t topic, bool on);
    //  Replaces the connection to a member, and discards the changes queued for it. May be NULL.
    void (*reconnect) (void *arg, node_id_t member);
    //  Delivers one reply record for pubsub_release. May be NULL if that is never called.
    void (*reply) (void *arg, bytes_t address, bytes_t record);
    //  Tells this node's native subscribers of a topic that they may have missed messages. May be NULL if
    //  pubsub_native_port is never called.
    void (*lost) (void *arg, bytes_t topic);
} pubsub_port_t;

typedef struct {
    node_id_t node;
    uint64_t message_max; // Maximum size of a published message
    uint64_t idle_max; // See topics_new
    uint8_t seed[HASH_SEED_SIZE];
    const lease_t *lease; // Needed for heartbeats (event_heartbeat.h) and replies; NULL: always valid
    bool sentinel_mode;
    const _Atomic uint64_t *events_skipped_at; // When a key event last had no known subscriber; may be NULL
    struct audience *audience; // Shared with the gateways (audience.h); NULL: publications are not ordered
} pubsub_config_t;

typedef struct {
    uint64_t published; // Messages accepted
    uint64_t sent;      // Messages sent, counted once per topic
    uint64_t received;  // Messages from other members
    uint64_t dropped;   // Lost: out of memory
    uint64_t refused;   // Invalid or forbidden PUBLISH requests
    uint64_t junk;      // Malformed messages from other members
} pubsub_stats_t;

typedef struct pubsub pubsub_t;

//  NULL without memory. The caller owns it.
pubsub_t *
    pubsub_new (const pubsub_config_t *config, const pubsub_port_t *port);
//  Accepts NULL.
void
    pubsub_destroy (pubsub_t **self_p);

//  For the subscribers of this node: their topics, and the callback for changes.
topics_t *
    pubsub_topics (pubsub_t *self);
subscribers_port_t
    pubsub_subscribers_port (pubsub_t *self);
//  The callback for native subscribers. Unlike gateways, they do not read the reports of tally.h, so this
//  node checks for lost messages on their behalf.
subscribers_port_t
pubsub_native_port (pubsub_t *self);

//  Sets the view, which determines the members that barriers wait for. Suspected members are not waited for.
void
    pubsub_set_view (pubsub_t *self, const view_t *view);

//  Sets the monotonic time for what happens between turns. It tells whether a message was published before a
//  subscription on another member or after it.
void
pubsub_set_time (pubsub_t *self, uint64_t now);

//  Publishes a message with a valid channel and size. own: only to subscribers of this node. Returns the
//  known number of subscribers.
uint64_t
    pubsub_publish (pubsub_t *self, bytes_t channel, bytes_t message, bool own);

//  Executes one record and appends its reply. Returns true if that acknowledges a message.
bool
    pubsub_answer (pubsub_t *self, const request_t *request, buf_t *out);

//  Executes a RELEASE. Its reply goes to pubsub_port_t.reply with a copy of `address`, now or later.
void
    pubsub_release (pubsub_t *self, const request_t *request, bytes_t address);

//  While this is false, the caller must hold back the replies to PUBLISH and RELEASE, because other members
//  would not notice the loss of those messages. It is false without a read lease, and usually for one round
//  trip after a replica's first message in sentinel mode. Read `now` after publishing.
bool
pubsub_may_acknowledge (const pubsub_t *self, uint64_t now);

//  Publishes all messages in a body from another actor.
void
    pubsub_feed (pubsub_t *self, bytes_t body);

//  A storage actor has dropped key events. The next heartbeats report the loss.
void
    pubsub_events_lost (pubsub_t *self);

//  Forwards a message of another member to this node's subscribers, unchanged.
void
    pubsub_relay (pubsub_t *self, bytes_t topic, bytes_t body);

//  Starts a barrier for a subscriber's token (SUB_EVENT_SYNC).
void
    pubsub_sync (pubsub_t *self, bytes_t token);
//  The number of barriers that have ended, including one whose tokens are being answered.
uint64_t
pubsub_ended_rounds (const pubsub_t *self);
//  Answers a barrier of another member at once, because everything it sent before is already processed.
void
    pubsub_sync_member (pubsub_t *self, bytes_t token);

//  Ends a turn: sends batches and changed counts. Returns the milliseconds until the next turn is needed;
//  UINT64_MAX: none.
uint64_t
    pubsub_turn (pubsub_t *self, uint64_t now);

//  Sends the last messages of a node that is stopping, and tells the other members how many there were.
void
pubsub_finish (pubsub_t *self);

//  Returns the number of subscription changes that other members have not confirmed (backlog.h).
uint64_t
    pubsub_backlog (const pubsub_t *self);

const pubsub_stats_t *
    pubsub_stats (const pubsub_t *self);

#endif
