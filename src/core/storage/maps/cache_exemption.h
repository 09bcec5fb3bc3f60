//  cache_exemption: recognizes the entries that are not cached data, and that must therefore never be evicted
//  or removed for being idle: native queues, kept entries, the records that name the leader of an election,
//  and a mirror's state, which includes leased jobs. Leases and locks need no exemption, because they are not
//  entries of the map itself.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CACHE_EXEMPTION_H_INCLUDED
#define CACHE_EXEMPTION_H_INCLUDED

#include "data/tree/pages.h"
#include "data/locks/keep_record.h"
#include "data/locks/lock.h"
#include "data/entries/entry.h"

struct partition;

//  The entry may be NULL.
static inline bool
entry_is_queue (const entry_t *entry)
{
    return entry && entry_is_collection (entry) && head_is_queue (entry_value (entry));
}

//  The entry may be NULL.
static inline bool
entry_is_list (const entry_t *entry)
{
    return entry && entry_is_collection (entry) && head_type (entry_value (entry)) == COLLECTION_LIST;
}

//  The entry may be NULL.
static inline bool
entry_is_owned_table (const entry_t *entry)
{
    return entry && entry_is_collection (entry) && head_is_owned (entry_value (entry));
}

bool
entry_is_kept (const struct partition *part, bytes_t map, const entry_t *entry);

//  True if backups omit this key of a map or companion, because it is a node of an owned table.
bool
key_is_table_node (bytes_t map, bytes_t key);

//  True if the lock, which may be NULL, is held, and the value is "TOKEN IDENTITY" with the holder's token.
bool
election_names_holder (const lock_t *lock, bytes_t value);

//  An exempt entry still expires if it has a TTL.
bool
entry_is_cache_exempt (const struct partition *part, bytes_t map, const entry_t *entry);

#endif
