//  snapshot_chunk: the encoding of table entries in a migration batch (replication 9). Entries are copied as
//  they lie in the store; a map's name is sent once before its entries.
//
//      chunk = item…
//      item  = map or entry; an entry belongs to the map before it
//      map   = size | SNAPSHOT_CHUNK_MAP u32, entries u64, name
//      entry = key size u32, value size u32, version u64, age | SNAPSHOT_CHUNK_LEFT u32, left u64 if so, key,
//      value
//
//  Numbers are little endian, as on x86 and ARM. entries: approximate number in the map. age: ticks of 256 ms
//  since the last access, plus SNAPSHOT_CHUNK_COLLECTION for the head of a collection.
//  left: TTL in milliseconds; omitted if there is none.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SNAPSHOT_CHUNK_H_INCLUDED
#define SNAPSHOT_CHUNK_H_INCLUDED

#include "base/buf.h"

//  Flags of a batch
#define CHUNK_LAST 1u // Contains the sessions' floor u32 and the log's jumps (jumps.h)
#define CHUNK_SESSIONS 2u
#define CHUNK_MORE 4u      // Continued in the next one
#define CHUNK_LOCKS 8u     // Contains locks (lock_code.c), not entries
#define CHUNK_SUMS 16u     // Contains sums of ranges (range_sums.h)
//  Contains histories of watched maps (data/watches/history_chunk.h)
#define CHUNK_HISTORY 128u
//  Only in a learner's log on disk
#define CHUNK_AHEAD 32u   // It learns on top of what it has: its commit u64, the snapshot's base u64
#define CHUNK_REMOVAL 64u // Contains a removal of ranges (range_sums.h)
//  Contains results that the sessions have left out (dedup.h). It is a pair of flags, because all eight bits
//  are taken.
#define CHUNK_RESULTS (CHUNK_SESSIONS | CHUNK_REMOVAL)

static inline bool
snapshot_chunk_has_results (uint64_t flags)
{
    return (flags & ~(uint64_t) CHUNK_MORE) == CHUNK_RESULTS;
}

#define SNAPSHOT_CHUNK_MAP 0x80000000u
#define SNAPSHOT_CHUNK_LEFT 0x80000000u
#define SNAPSHOT_CHUNK_COLLECTION 0x40000000u
#define SNAPSHOT_CHUNK_ENTRY_HEAD 20
#define SNAPSHOT_CHUNK_MAP_HEAD 12

typedef struct {
    bytes_t key, value;
    uint64_t version, left; // left 0: no TTL
    uint32_t age;
    bool is_collection;
} snapshot_chunk_entry_t;

typedef struct {
    bytes_t name;
    uint64_t entries;
} snapshot_chunk_map_t;

static inline size_t
snapshot_chunk_entry_size (const snapshot_chunk_entry_t *entry)
{
    return SNAPSHOT_CHUNK_ENTRY_HEAD + (entry->left ? 8 : 0) + entry->key.size + entry->value.size;
}

//  Append one item.
void
snapshot_chunk_add_map (buf_t *out, const snapshot_chunk_map_t *map);

static inline void
snapshot_chunk_add_entry (buf_t *out, const snapshot_chunk_entry_t *entry)
{
    size_t size = snapshot_chunk_entry_size (entry);
    if (!buf_reserve (out, size))
        return;
    uint8_t *at = out->data + out->size;
    uint32_t sizes[2] = { (uint32_t) entry->key.size, (uint32_t) entry->value.size };
    uint32_t age = entry->age | (entry->left ? SNAPSHOT_CHUNK_LEFT : 0)
                   | (entry->is_collection ? SNAPSHOT_CHUNK_COLLECTION : 0);
    memcpy (at, sizes, 8);
    memcpy (at + 8, &entry->version, 8);
    memcpy (at + 16, &age, 4);
    at += SNAPSHOT_CHUNK_ENTRY_HEAD;
    if (entry->left) {
        memcpy (at, &entry->left, 8);
        at += 8;
    }
    if (entry->key.size)
        memcpy (at, entry->key.data, entry->key.size);
    if (entry->value.size)
        memcpy (at + entry->key.size, entry->value.data, entry->value.size);
    out->size += size;
}

//  Reads the next item and advances *at. SNAPSHOT_CHUNK_BROKEN: incomplete or malformed.
typedef enum {
    SNAPSHOT_CHUNK_END,
    SNAPSHOT_CHUNK_IS_MAP,
    SNAPSHOT_CHUNK_IS_ENTRY,
    SNAPSHOT_CHUNK_BROKEN
} snapshot_chunk_item_t;

//  For the function below, which is inline because it is called for each entry.
bool
snapshot_chunk_read_map (const uint8_t **at, const uint8_t *end, uint32_t head, snapshot_chunk_map_t *map);

static inline bool
snapshot_chunk_read_entry (const uint8_t **at, const uint8_t *end, uint32_t key_size,
                           snapshot_chunk_entry_t *entry)
{
    const uint8_t *head = *at;
    size_t there = (size_t) (end - head);
    uint32_t value_size, age;
    if (there < SNAPSHOT_CHUNK_ENTRY_HEAD)
        return false;
    memcpy (&value_size, head + 4, 4);
    memcpy (&entry->version, head + 8, 8);
    memcpy (&age, head + 16, 4);
    size_t fixed = SNAPSHOT_CHUNK_ENTRY_HEAD + (age & SNAPSHOT_CHUNK_LEFT ? 8 : 0);
    if (there < fixed || there - fixed < (size_t) key_size + value_size)
        return false;
    entry->left = 0;
    if (age & SNAPSHOT_CHUNK_LEFT)
        memcpy (&entry->left, head + SNAPSHOT_CHUNK_ENTRY_HEAD, 8);
    entry->age = age & ~(SNAPSHOT_CHUNK_LEFT | SNAPSHOT_CHUNK_COLLECTION);
    entry->is_collection = age & SNAPSHOT_CHUNK_COLLECTION;
    entry->key = bytes_of (head + fixed, key_size);
    entry->value = bytes_of (head + fixed + key_size, value_size);
    *at = head + fixed + key_size + value_size;
    return true;
}

static inline snapshot_chunk_item_t
snapshot_chunk_next (const uint8_t **at, const uint8_t *end, snapshot_chunk_map_t *map,
                     snapshot_chunk_entry_t *entry)
{
    uint32_t head;
    if (*at == end)
        return SNAPSHOT_CHUNK_END;
    if ((size_t) (end - *at) < sizeof head)
        return SNAPSHOT_CHUNK_BROKEN;
    memcpy (&head, *at, sizeof head);
    if (head & SNAPSHOT_CHUNK_MAP)
        return snapshot_chunk_read_map (at, end, head, map) ? SNAPSHOT_CHUNK_IS_MAP : SNAPSHOT_CHUNK_BROKEN;
    return snapshot_chunk_read_entry (at, end, head, entry) ? SNAPSHOT_CHUNK_IS_ENTRY : SNAPSHOT_CHUNK_BROKEN;
}

//  True if the chunk consists of whole items and begins with a map.
bool
snapshot_chunk_is_sound (bytes_t chunk);

#endif
