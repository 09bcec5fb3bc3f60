//  limit_usage: what a storage actor counts toward the limits of a scope, which is the node or a map.
//
//  The node's limits cover everything that the actor holds: entries, and the bytes of entries and tables,
//  including AP maps. A map's limits cover the partitions whose primary is here, without tables.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LIMIT_USAGE_H_INCLUDED
#define LIMIT_USAGE_H_INCLUDED

#include "eviction.h"

room_t
limit_usage (const storage_t *storage, const eviction_t *scope);

//  Adjusts the actor's reservations to this usage, even if it exceeds the limits.
static inline void
limit_settle (eviction_t *scope, room_t usage)
{
    if (scope->entries.account.share)
        account_settle (&scope->entries.account, usage.entries);
    if (scope->bytes.account.share)
        account_settle (&scope->bytes.account, usage.bytes);
}

static inline bool
limit_exists (const eviction_t *scope)
{
    return scope->entries.account.share || scope->bytes.account.share;
}

//  By how much the limits would be exceeded if the actor used this much.
room_t
limit_excess (const eviction_t *scope, room_t usage);

static inline room_t
room_plus (room_t one, room_t other)
{
    return (room_t) { .entries = one.entries + other.entries, .bytes = one.bytes + other.bytes };
}

//  The result is never negative.
static inline room_t
room_minus (room_t from, room_t amount)
{
    return (room_t) { .entries = from.entries - sooner (from.entries, amount.entries),
                      .bytes = from.bytes - sooner (from.bytes, amount.bytes) };
}

static inline bool
room_is_within (room_t amount, room_t most)
{
    return amount.entries <= most.entries && amount.bytes <= most.bytes;
}

#endif
