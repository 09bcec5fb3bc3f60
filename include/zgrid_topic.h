/*  zgrid_topic.h: publish and subscribe.

    SPDX-License-Identifier: MPL-2.0

    A message is delivered to all current subscribers of its channel, and of patterns that match the
    channel, at any member of the cluster; it is not stored. Messages of one publisher to one channel
    arrive in the order of publishing. A subscriber that reads too slowly loses messages and is told how
    many; it does not delay others.

    To publish, and to query subscriptions, use a zgrid_client_t. To subscribe, use a zgrid_topic_t, which
    like every handle must be used by one thread at a time. It is connected to one member, and switches to
    another one automatically if that member fails or leaves. The number of messages lost meanwhile is
    unknown, so the next message of each subscription is marked (`gap`). The same goes for any other loss
    that cannot be counted. If no such message arrives within half a second, the subscriber receives a gap
    notice: a message with `gap`, an empty channel and no content, which stands for all its subscriptions.

    Channels and patterns have 1 to 255 bytes without zero bytes. In patterns * matches any bytes, ? one
    byte, [abc] and [a-e] one of these, [^abc] any other byte, and \ makes the next byte literal. A
    subscriber gets a message once for each of its matching subscriptions.
*/
#ifndef ZGRID_TOPIC_H_INCLUDED
#define ZGRID_TOPIC_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <zgrid_client.h>
#include <zgrid_error.h>

#ifdef __cplusplus
extern "C" {
#endif

//  ----------------------------------------------------------------------------------------------
//  Publishing: calls of a client (see zgrid_client.h for errors that all of them may return). For high
//  throughput keep many futures in flight, or use zgrid_pipeline_call (pipeline, "PUBLISH", NULL, &channel,
//  &message, NULL). Messages to one channel are sent in the order of the calls.

//  Publishes a message. Sets *receivers, unless NULL, to the number of subscriptions in the cluster that
//  match, as far as this member knows. Returns ZGRID_OK, even if there are none; ZGRID_MALFORMED for an
//  invalid channel; ZGRID_TOOBIG; ZGRID_BUSY; ZGRID_MAYBE.
ZGRID_EXPORT int
    zgrid_client_publish (zgrid_client_t *self, zgrid_bytes_t channel, zgrid_bytes_t message,
                          uint64_t *receivers);

//  The same as a future, whose entry->integer is the number. NULL only without memory.
ZGRID_EXPORT zgrid_future_t *
    zgrid_client_publish_future (zgrid_client_t *self, zgrid_bytes_t channel, zgrid_bytes_t message);

//  Lists the channels with subscribers by name (not by pattern) in the whole cluster that match the glob
//  pattern; match NULL: all. In no particular order; valid until the next call on the client. Returns
//  ZGRID_OK; ZGRID_PARTIAL: the list was cut at 4 MiB of names; ZGRID_MALFORMED for a pattern of more than
//  512 bytes.
ZGRID_EXPORT int
    zgrid_client_channels (zgrid_client_t *self, const char *match, const zgrid_bytes_t **channels,
                           size_t *count);

//  Sets counts[i] to the number of subscribers by name that channels[i] has in the cluster. Returns ZGRID_OK;
//  ZGRID_MALFORMED for an invalid channel.
ZGRID_EXPORT int
    zgrid_client_numsub (zgrid_client_t *self, const zgrid_bytes_t *channels, size_t count,
                         uint64_t *counts);

//  Sets *patterns to the number of distinct subscribed patterns in the cluster.
ZGRID_EXPORT int
    zgrid_client_numpat (zgrid_client_t *self, uint64_t *patterns);

//  ----------------------------------------------------------------------------------------------
//  Subscribing

typedef struct zgrid_topic zgrid_topic_t;

typedef struct {
    size_t size;           // sizeof (zgrid_topic_options_t): lets the struct grow
    const char *endpoints; // As in zgrid_client_options_t: public endpoints of any members
    uint32_t timeout_ms;   // For connecting, and for calls that subscribe (0: 5,000)
    uint32_t queue;        // Maximum number of unread messages (0: 10,000)
    const char *key;       // As in zgrid_client_options_t
    const char *cluster;   // As in zgrid_client_options_t
    const char *pubsub;    // The endpoint of an XPUB/XSUB proxy to subscribe through (NULL: none)
} zgrid_topic_options_t;

#define ZGRID_TOPIC_OPTIONS_INIT { sizeof (zgrid_topic_options_t), NULL, 0, 0, NULL, NULL, NULL }

//  A received message.
typedef struct {
    zgrid_bytes_t channel; // Empty in a gap notice
    zgrid_bytes_t pattern; // The matching pattern; data NULL: subscribed by the channel's name
    zgrid_bytes_t message;
    uint64_t lost;         // Messages of this subscription lost before this one
    bool gap;              // An unknown number of further messages may have been lost
} zgrid_message_t;

//  Creates a subscriber without subscriptions. Returns ZGRID_OK; ZGRID_MALFORMED if an endpoint is invalid;
//  ZGRID_TIMEOUT if no server answered; ZGRID_UNAVAILABLE if no member accepts subscribers; ZGRID_BUSY and
//  ZGRID_NOMEM as zgrid_client_new. *self_p is NULL unless it returned ZGRID_OK.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_topic_new (zgrid_topic_t **self_p, const zgrid_topic_options_t *options);

//  Ends all subscriptions and frees the subscriber. Sets *self_p to NULL. Accepts NULL.
ZGRID_EXPORT void
    zgrid_topic_destroy (zgrid_topic_t **self_p);

//  Subscribe to a channel or pattern. After ZGRID_OK the subscription is active: it receives all messages
//  published from then on at any member. Repeated subscriptions count once. Return ZGRID_TIMEOUT if no server
//  confirmed it in time: the subscription remains, and becomes active when one does; ZGRID_MALFORMED for an
//  invalid channel or pattern; ZGRID_BUSY beyond 10,000 subscriptions; ZGRID_NOMEM.
ZGRID_EXPORT int
    zgrid_topic_subscribe (zgrid_topic_t *self, zgrid_bytes_t channel);
ZGRID_EXPORT int
    zgrid_topic_subscribe_pattern (zgrid_topic_t *self, zgrid_bytes_t pattern);

//  End a subscription: none of its messages is received any more. Return ZGRID_OK; ZGRID_NOTFOUND if not
//  subscribed.
ZGRID_EXPORT int
    zgrid_topic_unsubscribe (zgrid_topic_t *self, zgrid_bytes_t channel);
ZGRID_EXPORT int
    zgrid_topic_unsubscribe_pattern (zgrid_topic_t *self, zgrid_bytes_t pattern);

//  Receives the next message, waiting up to timeout_ms milliseconds; 0: without waiting; -1: without limit.
//  The message is valid until the next call on this subscriber. Returns ZGRID_OK; ZGRID_TIMEOUT: no message;
//  ZGRID_NOMEM; ZGRID_UNAVAILABLE for a subscriber created before a fork.
ZGRID_EXPORT int
    zgrid_topic_receive (zgrid_topic_t *self, zgrid_message_t *message, int timeout_ms);

//  The error message of the last failed call. Never NULL. Valid until the next call.
ZGRID_EXPORT const char *
    zgrid_topic_error (const zgrid_topic_t *self);

//  The public endpoint of the member that it is connected to; "" while it is connecting. Valid until the next
//  call.
ZGRID_EXPORT const char *
    zgrid_topic_server (const zgrid_topic_t *self);

//  ----------------------------------------------------------------------------------------------
//  Integration in other event loops. The descriptor becomes readable when there may be something to do: then,
//  and at the latest after zgrid_topic_timeout milliseconds, call zgrid_topic_receive with a timeout of 0
//  until it returns ZGRID_TIMEOUT.

ZGRID_EXPORT int
    zgrid_topic_fd (zgrid_topic_t *self);

//  Milliseconds until zgrid_topic_receive should be called even if the descriptor is not readable; at most
//  1,000.
ZGRID_EXPORT int
    zgrid_topic_timeout (const zgrid_topic_t *self);

#ifdef __cplusplus
}
#endif

#endif
