//  subscribers: tracks the connections of an XPUB socket and the topics that each has subscribed to. libzmq
//  reports subscriptions with their connection and when a connection ends, but not which subscriptions it
//  still had. They are recorded here, so that duplicates count once and closed connections do not count.
//
//  Other members also subscribe to control messages:
//    "m" ID 0              identifies the member (16 hexadecimal digits)
//    "n" TOPIC COUNT       its number of subscribers to a topic (decimal); 1 if there is only the
//    subscription
//    "s" ID ROUND 0        barrier: answered when everything before it is processed
//
//  The gateways of this node share one keyless socket, which hides duplicates. So each of them sends:
//    "n" TOPIC CHANGE      (2 * its index + 1) * SUBSCRIBERS_BIAS + the change in its number of subscribers
//  SPDX-License-Identifier: MPL-2.0
#ifndef SUBSCRIBERS_H_INCLUDED
#define SUBSCRIBERS_H_INCLUDED

#include "cluster/view/view.h"
#include "topics.h"

#define SUBSCRIBERS_KEYS_MAX (1u << 20)             // Keys are smaller
#define SUBSCRIBERS_COSTS_MAX (8u << 20)            // Steps to match the patterns of all subscribers
#define SUBSCRIBERS_FRAME_MAX (TOPIC_SIZE_MAX + 13) // Maximum size of a subscription, reached by "n"
#define SUBSCRIBERS_NATIVE_FRAME_MAX (TOPIC_SHORT_NAME_MAX + 15) // The same for native subscribers
#define SUBSCRIBERS_BIAS (1u << 21)
#define SUBSCRIBERS_CHURN_MS 10000

typedef struct {
    bool members; // The connections are other members, not subscribers
    bool keyless; // Connections cannot be distinguished: all count as one with key 0 that never ends
    bool counts;  // The subscribers are gateways, which send "n"
    bool listed; // subscribers_send is used; at most one of those who share the topics
    uint64_t subscriptions_max; // Of one connection
    uint64_t names_max; // Bytes of all subscribed names; 0: no limit
} subscribers_config_t;

typedef struct {
    void *arg;
    void (*changed) (void *arg, topic_t *topic); // The topic's counts have changed
} subscribers_port_t;

typedef struct subscribers subscribers_t;

//  NULL if out of memory. The caller owns it; topics must live longer.
subscribers_t *
    subscribers_new (const subscribers_config_t *config, topics_t *topics, const subscribers_port_t *port);
//  Accepts NULL. Does not change the counts of topics.
void
    subscribers_destroy (subscribers_t **self_p);

//  A connection was opened or closed. Opening a key again closes the old connection first.
void
    subscribers_open (subscribers_t *self, uint32_t key);
void
    subscribers_close (subscribers_t *self, uint32_t key, uint64_t now);

typedef enum {
    SUB_EVENT_OK,    // Processed, or ignored: the connection has ended
    SUB_EVENT_SYNC,  // *token is a barrier to be answered
    SUB_EVENT_JUNK,  // Malformed
    SUB_EVENT_EXCESS // A limit was exceeded: close the connection. It is ignored from now on, unless keyless
} subscriber_event_t;

//  Processes a frame received by an XPUB: 1 or 0 to subscribe or unsubscribe, then the topic.
subscriber_event_t
    subscribers_receive (subscribers_t *self, uint32_t key, bytes_t frame, uint64_t now, bytes_t *token);

//  Delivery to native subscribers, only with config.listed. The callbacks must not change anything here.
//
//  Message numbers reveal a gap only to a subscriber that has had an earlier message from the same publisher,
//  and only if a later one arrives. These functions keep track of the gaps that they have not revealed.
typedef struct {
    void *arg;
    bool (*send) (void *arg, uint32_t key, bytes_t topic, bytes_t body); // False: the queue is full
    void (*has_gap) (void *arg, uint32_t key); // Asks for calls of subscribers_report_gaps
} subscribers_outlet_t;

void
subscribers_send (subscribers_t *self, bytes_t topic, bytes_t body, const subscribers_outlet_t *outlet);

//  Notes that all subscribers of a topic may have missed messages.
void
subscribers_lose (subscribers_t *self, bytes_t topic, const subscribers_outlet_t *outlet);

typedef struct {
    bool is_due;     // A gap was due to be reported, whether or not the queue had room for that
    bool is_pending; // Another call is needed
} subscribers_gaps_t;

//  Sends a connection a body without messages on each topic that has a gap. A gap that a later message would
//  reveal is reported only by the second call with `ages`, so that the subscriber can learn its size instead.
subscribers_gaps_t
subscribers_report_gaps (subscribers_t *self, uint32_t key, bool ages, const subscribers_outlet_t *outlet);

//  Marks an open connection as a proxy's. The subscribers behind it do not see it reconnect, and the
//  subscriptions that it repeats look like new ones. So each of its subscriptions begins with a gap notice.
void
subscribers_mark_proxy (subscribers_t *self, uint32_t key);

//  Sends those notices for the subscriptions that all members know after this many barriers. A subscriber
//  would otherwise reload its state before the gap has ended. Returns true if others still have to wait.
bool
subscribers_report_starts (subscribers_t *self, uint32_t key, uint64_t rounds,
                           const subscribers_outlet_t *outlet);

//  True while a connection is open and within its limits.
bool
    subscribers_is_open (const subscribers_t *self, uint32_t key);

//  Returns how many frames a connection has sent in its current period of SUBSCRIBERS_CHURN_MS.
uint64_t
    subscribers_recent_changes (const subscribers_t *self, uint32_t key);

//  Drops the subscriptions of members that were in the previous view and are not in this one. Unknown members
//  keep theirs, because a new member can connect before this node has the view that adds it.
void
    subscribers_keep (subscribers_t *self, const view_t *view, uint64_t now);

typedef struct {
    uint64_t connections, subscriptions;
} subscribers_stats_t;
const subscribers_stats_t *
    subscribers_stats (const subscribers_t *self);

#endif
