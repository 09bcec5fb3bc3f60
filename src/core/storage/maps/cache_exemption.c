//  cache_exemption: see cache_exemption.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cache_exemption.h"

#include <inttypes.h>
#include <stdio.h>

#include "data/partition/partition.h"
#include "protocol/companion_name.h"
#include "protocol/wire.h"

bool
election_names_holder (const lock_t *lock, bytes_t value)
{
    if (!lock || !lock->token)
        return false;
    char prefix[24];
    size_t size = (size_t) snprintf (prefix, sizeof prefix, "%" PRIu64 " ", lock->token);
    return value.size >= size && memcmp (value.data, prefix, size) == 0;
}

//  A leader holds the lock with the entry's name, and stores "TOKEN IDENTITY" with the lease as its TTL.
static bool
s_names_leader (const partition_t *part, bytes_t map, const entry_t *entry)
{
    if (part->locks.names.count == 0 || !entry_deadline (entry))
        return false;
    return election_names_holder (locks_find (&part->locks, map, entry_key (entry)), entry_value (entry));
}

bool
entry_is_kept (const partition_t *part, bytes_t map, const entry_t *entry)
{
    return keep_record_covers (&part->locks, map, entry_key (entry), entry_version (entry));
}

bool
key_is_table_node (bytes_t map, bytes_t key)
{
    return is_companion (map) && pages_key_is_owned (key);
}

bool
entry_is_cache_exempt (const partition_t *part, bytes_t map, const entry_t *entry)
{
    return entry_is_collection (entry) ? entry_is_queue (entry) || entry_is_owned_table (entry)
                                       : bytes_is (map, WIRE_MIRROR_MAP) || s_names_leader (part, map, entry)
                                             || entry_is_kept (part, map, entry);
}
