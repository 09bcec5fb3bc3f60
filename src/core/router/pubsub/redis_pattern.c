//  redis_pattern: see redis_pattern.h.
//  SPDX-License-Identifier: MPL-2.0
#include "redis_pattern.h"

#include "protocol/message.h"

bool
redis_pattern_is_internal (bytes_t pattern)
{
    size_t size = strlen (PUBSUB_OWN) - 1; // Without the dot, so that zgrid* counts too
    return pattern.size >= size && memcmp (pattern.data, PUBSUB_OWN, size) == 0;
}

bool
redis_pattern_may_match (bytes_t pattern, bytes_t channel)
{
    size_t size = strlen (PUBSUB_OWN);
    if (channel.size && channel.data[0] == REDIS_SHARD_PREFIX)
        return false;
    return channel.size < size || memcmp (channel.data, PUBSUB_OWN, size) != 0
           || redis_pattern_is_internal (pattern);
}

//  The first byte is enough to rule out most patterns.
bool
redis_pattern_may_hide (bytes_t pattern)
{
    const char starts[] = { '*', '?', '[', '\\', REDIS_SHARD_PREFIX, PUBSUB_OWN[0] };
    return pattern.size && memchr (starts, pattern.data[0], sizeof starts)
           && !redis_pattern_is_internal (pattern);
}
