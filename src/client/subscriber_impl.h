//  subscriber_impl: shared by the files of the subscriber; for subscriber.c only.
//
//  A subscriber has a SUB socket to one member, and a client that chooses this member: the one whose router
//  it uses. When the router is silent or leaves, the client finds another one, and the SUB socket follows.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SUBSCRIBER_IMPL_H_INCLUDED
#define SUBSCRIBER_IMPL_H_INCLUDED

#include <zgrid_topic.h>

#include "base/hash_table.h"
#include "client/transport/client_impl.h"
#include "protocol/message.h"
#include "protocol/topic.h"

#define TOPIC_QUEUE 10000u
#define TOPIC_QUEUE_MAX 10000000u
#define TOPIC_SUBSCRIPTIONS_MAX 10000u // The servers' default limit
#define TOPIC_PUBLISHERS_MAX 1024u // Publishers whose message numbers are remembered, for each subscription
#define TOPIC_ASK_MS 1000u // Interval for asking the router for its identity
#define TOPIC_AGAIN_MS 50u // The same without a connection
#define TOPIC_JOIN_MS 1000u // Timeout of a new connection
#define TOPIC_REPEAT_MS 500u // Requests are repeated, because an overloaded server drops them
#define TOPIC_GAP_MS 500u // How long a gap waits for a message that reports it
#define TOPIC_CHORES 256u // Messages between two rounds of other work
#define TOPIC_ENDPOINT_MAX 256u

//  Message numbers of one publisher.
typedef struct {
    uint64_t publisher;
    uint64_t number;
} topic_mark_t;

typedef struct subscription {
    hash_link_t item;
    topic_mark_t *marks; // Of the present connection
    uint32_t marks_count, marks_room;
    uint64_t link; // Connection of the last message
    uint64_t first_token; // The number of the first token that confirms it
    bool has_gap;  // The next message must report one
    uint16_t size;
    uint8_t frame[]; // The topic as sent in the subscription
} client_subscription_t;

//  A message that arrived while waiting for a reply.
typedef struct topic_kept {
    struct topic_kept *next;
    uint64_t link;
    zmq_msg_t topic, body;
} topic_kept_t;

struct zgrid_topic {
    context_t *context; // Where its sockets are
    unsigned life; // Identifies the process that created it (context_life)
    zgrid_client_t *control; // NULL: an embedded node's subscriber
    void *sub; // NULL: not connected
    void *monitor; // PAIR socket with the events of sub's connection
    bool joined; // The connection is established
    uint64_t link; // Number of that connection
    char endpoint[TOPIC_ENDPOINT_MAX], node[TOPIC_ENDPOINT_MAX]; // Of `sub`
    char server[TOPIC_ENDPOINT_MAX];
    char proxy[TOPIC_ENDPOINT_MAX]; // The endpoint of an XPUB/XSUB proxy, or empty
    uint64_t join_until;
    uint32_t failures; // Failed connection attempts; selects the port and the address to try next
    bool is_actor;       // Its blocking calls end when the program exits
    uint64_t recheck_at; // The credentials are not checked again before this time
    zgrid_future_t *hello; // In flight
    uint64_t ask_at;       // Time of the next request
    uint32_t timeout_ms;
    int queue;
    int epoll;                       // -1: no descriptor was requested
    hash_table_t subscriptions;
    topic_kept_t *kept, **kept_tail;
    size_t kept_count;
    uint32_t since_chores; // Number of messages
    char token[20];        // Of the expected reply; "": none
    bool answered;
    bool is_rejoining; // The subscriptions have not been confirmed on the new connection
    uint64_t repeat_at; // When to ask for that confirmation again
    uint64_t gap_at;   // When to report the gaps that no message has reported by then, or 0
    //  Only for an embedded node: the messages since the queue was last empty, and the number from which
    //  ZeroMQ may have dropped some
    uint64_t backlog, backlog_max;
    bool interruptible; // Blocking calls end when zsys_interrupted is set
    bool poked;      // The socket was used since it was last empty
    uint64_t tokens; // Number of tokens so far
    uint64_t confirmed_tokens; // That number when the last one was answered
    uint64_t secret; // Makes tokens unique
    //  The present message
    zmq_msg_t topic, body;
    uint64_t of_link;          // Its connection
    client_subscription_t *of; // NULL: the message is used up
    mp_reader_t reader;
    char error[320];
};

//  ------------------------------------------------------------------------------------------------
//  subscriber.c

//  NULL: there is none.
client_subscription_t *
    topic_find (const zgrid_topic_t *self, bytes_t frame);
//  NULL without memory.
client_subscription_t *
    topic_add (zgrid_topic_t *self, bytes_t frame);
void
    topic_remove (zgrid_topic_t *self, client_subscription_t **subscription_p);
void
    topic_clear (zgrid_topic_t *self);
//  Number of messages lost before this one. link: its connection. *gap: the number is unknown.
uint64_t
    topic_lost (client_subscription_t *self, uint64_t link, uint64_t publisher, uint64_t number, bool *gap);

#endif
