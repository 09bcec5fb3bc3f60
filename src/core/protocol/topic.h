//  topic: the names of ZeroMQ subscriptions. An XPUB matches prefixes; a topic ends with a zero byte, which
//  names cannot contain, so that no topic is a prefix of another:
//    "c" NAME 0      a channel
//    "p" PATTERN 0   all channels that match (glob.h)
//    "s" TOKEN 0     a barrier: one message with this topic and an empty body arrives when all members know
//    the
//                    earlier subscriptions of this connection; the subscriber chooses the token
//  SPDX-License-Identifier: MPL-2.0
#ifndef TOPIC_H_INCLUDED
#define TOPIC_H_INCLUDED

#include "base/buf.h"

#define TOPIC_NAME_MAX 4096                 // Bytes
#define TOPIC_SHORT_NAME_MAX 255            // For native subscribers
#define TOPIC_SIZE_MAX (TOPIC_NAME_MAX + 2) // Bytes of the whole topic

//  The channels of key events are these prefixes, followed by the name of a map.
#define KEY_EVENT_CHANNEL "zgrid.events."
#define KEY_EVENT_TRACKING_CHANNEL "zgrid.track." // All changes of a map, for the gateways' CLIENT TRACKING

typedef enum { TOPIC_NONE = 0, TOPIC_CHANNEL = 'c', TOPIC_PATTERN = 'p', TOPIC_SYNC = 's' } topic_kind_t;

//  True for 1 … TOPIC_NAME_MAX bytes without a zero byte.
bool
    topic_name_valid (bytes_t name);

//  Parses a topic. TOPIC_NONE: malformed. *name points into the frame.
topic_kind_t
    topic_read (bytes_t frame, bytes_t *name);

//  Writes a topic; needs TOPIC_SIZE_MAX bytes. Returns its size.
size_t
    topic_write (topic_kind_t kind, bytes_t name, uint8_t *frame);

//  True if the pattern matches the channel. Unlike glob_match, it does not give up on long patterns.
bool
    topic_matches (bytes_t pattern, bytes_t channel);

//  The most steps that matching a pattern takes for each TOPIC_SHORT_NAME_MAX bytes of a channel's name.
uint64_t
    topic_cost (bytes_t pattern);

#endif
