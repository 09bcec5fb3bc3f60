//  recent_channels: remembers when this member last published to a channel, with or without subscribers. A
//  member that learns of a subscription late can then tell that the subscriber has missed a message.
//
//  The table has a fixed size, and a channel replaces any other with the same slot. A message whose channel
//  is forgotten counts for every channel that it could have had. That may cost a subscriber a needless
//  reconnection, but never hides a gap.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RECENT_CHANNELS_H_INCLUDED
#define RECENT_CHANNELS_H_INCLUDED

#include "tally.h"

#define RECENT_CHANNELS_SLOTS 2048
#define RECENT_CHANNELS_NAME_MAX 103 // A longer name is assumed to match every pattern

typedef struct {
    uint64_t hash, published_at;
    uint64_t forgotten_at; // When the last of the slot's earlier channels had its last message
    uint8_t size;          // 0 if the name is too long
    uint8_t name[RECENT_CHANNELS_NAME_MAX];
} recent_channel_t;

//  Start with zeros.
typedef struct {
    recent_channel_t slots[RECENT_CHANNELS_SLOTS];
} recent_channels_t;

void
recent_channels_add (recent_channels_t *self, bytes_t channel, uint64_t published_at);

//  Returns the latest time at which a channel or pattern can have had a message in this scope, or 0.
uint64_t
recent_channels_last (const recent_channels_t *self, topic_kind_t kind, bytes_t name, tally_scope_t scope);

#endif
