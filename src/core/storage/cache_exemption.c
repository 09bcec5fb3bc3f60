//  cache_exemption: see cache_exemption.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cache_exemption.h"

#include <inttypes.h>
#include <stdio.h>

#include "replication/partition.h"
#include "wire/wire.h"

//  A leader holds the lock with the entry's name, and stores "TOKEN IDENTITY" with the lease as its TTL.
static bool
s_names_leader (const partition_t *part, bytes_t map, const entry_t *entry)
{
    if (part->locks.names.count == 0 || !entry_deadline (entry))
        return false;
    const lock_t *lock = locks_find (&part->locks, map, entry_key (entry));
    if (!lock || !lock->token)
        return false;
    char prefix[24];
    size_t size = (size_t) snprintf (prefix, sizeof prefix, "%" PRIu64 " ", lock->token);
    bytes_t value = entry_value (entry);
    return value.size >= size && memcmp (value.data, prefix, size) == 0;
}

bool
entry_is_cache_exempt (const partition_t *part, bytes_t map, const entry_t *entry)
{
    return entry_is_collection (entry) ? entry_is_queue (entry)
                                       : bytes_is (map, WIRE_MIRROR_MAP) || s_names_leader (part, map, entry);
}
