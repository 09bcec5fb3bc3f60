//  message: what subscribers receive after the topic: the signature "ZG\1" and one or more arrays
//    [publisher, channel, number, message]
//  publisher (uint) is the id of the member where it was published, or 0 for messages that concern only the
//  member that the subscriber is connected to; channel and message are bin. number (uint) counts the messages
//  of this publisher to this topic: a gap means that messages were lost.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MESSAGE_H_INCLUDED
#define MESSAGE_H_INCLUDED

#include "wire.h"

#define PUBSUB_OWN "zgrid." // Prefix of channels that clients may not publish to
#define MESSAGE_OVERHEAD (3 + 1 + 9 + 3 + 9 + 5) // Of a body with one message, apart from the channel

typedef struct {
    uint64_t publisher;
    bytes_t channel;
    uint64_t number;
    bytes_t message;
} message_t;

//  Appends a message, and first the signature if `out` is empty.
void
    message_add (buf_t *out, const message_t *message);

//  Checks the signature, and positions the reader at the first array.
bool
    message_open (bytes_t body, mp_reader_t *reader);

//  Reads the next message. False: at the end, or *broken.
bool
    message_next (mp_reader_t *reader, message_t *message, bool *broken);

//  Validates a PUBLISH, and returns its status. `own` means that the server itself publishes.
unsigned
message_check (const request_t *request, uint64_t message_max, bool own, const char **why);

#endif
