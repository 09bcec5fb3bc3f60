//  recent_channels: see recent_channels.h.
//  SPDX-License-Identifier: MPL-2.0
#include "recent_channels.h"

#include "base/text/glob.h"
#include "base/hash.h"

#define S_STEPS_MAX 100000 // For matching one pattern against all names

void
recent_channels_add (recent_channels_t *self, bytes_t channel, uint64_t published_at)
{
    uint64_t hash = hash_bytes (channel);
    recent_channel_t *slot = &self->slots[hash % RECENT_CHANNELS_SLOTS];
    if (slot->hash != hash) {
        slot->forgotten_at = slot->published_at;
        slot->hash = hash;
        slot->size = channel.size <= sizeof slot->name ? (uint8_t) channel.size : 0;
        memcpy (slot->name, channel.data, slot->size);
    }
    slot->published_at = published_at;
}

//  Adds its cost to `steps`. Once they are used up, every channel is assumed to match.
static bool
s_may_match (const recent_channel_t *slot, bytes_t pattern, tally_scope_t scope, uint64_t *steps)
{
    bytes_t channel = bytes_of (slot->name, slot->size);
    if (!slot->size || *steps >= S_STEPS_MAX)
        return true;
    uint64_t cost = 0;
    bool matches = tally_scope (TOPIC_PATTERN, pattern, channel) == scope
                   && glob_match_within (pattern, channel, S_STEPS_MAX, &cost);
    *steps += cost;
    return matches;
}

static uint64_t
s_last_match (const recent_channels_t *self, bytes_t pattern, tally_scope_t scope)
{
    uint64_t last = 0, steps = 0;
    for (const recent_channel_t *slot = self->slots; slot < self->slots + RECENT_CHANNELS_SLOTS; slot++) {
        if (slot->published_at > last && s_may_match (slot, pattern, scope, &steps))
            last = slot->published_at;
        if (slot->forgotten_at > last)
            last = slot->forgotten_at;
    }
    return last;
}

uint64_t
recent_channels_last (const recent_channels_t *self, topic_kind_t kind, bytes_t name, tally_scope_t scope)
{
    if (kind == TOPIC_PATTERN)
        return s_last_match (self, name, scope);
    uint64_t hash = hash_bytes (name);
    const recent_channel_t *slot = &self->slots[hash % RECENT_CHANNELS_SLOTS];
    return slot->hash == hash ? slot->published_at : slot->forgotten_at;
}
