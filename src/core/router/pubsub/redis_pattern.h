//  redis_pattern: the channels that a Redis client's pattern does not receive, even if it matches them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REDIS_PATTERN_H_INCLUDED
#define REDIS_PATTERN_H_INCLUDED

#include "base/bytes.h"

#define REDIS_SHARD_PREFIX 1 // The first byte of SSUBSCRIBE channels

//  Returns true if a pattern asks for the server's own channels, by starting with "zgrid".
bool
redis_pattern_is_internal (bytes_t pattern);

//  Patterns never match shard channels, and match the server's own channels only if they ask for them.
bool
redis_pattern_may_match (bytes_t pattern, bytes_t channel);

//  False if the pattern certainly matches none of the channels that redis_pattern_may_match hides from it.
bool
redis_pattern_may_hide (bytes_t pattern);

#endif
