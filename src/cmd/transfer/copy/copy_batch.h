//  copy_batch: entries that were read from a source and are on their way to the target.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COPY_BATCH_H_INCLUDED
#define COPY_BATCH_H_INCLUDED

#include "base/buf.h"
#include "base/key_index.h"

#define COPY_BATCH_ENTRIES 4096
#define COPY_BATCH_BYTES (2u << 20)

typedef enum { COPY_STRING, COPY_HASH, COPY_LIST, COPY_SET, COPY_ZSET, COPY_STREAM, COPY_TYPES } copy_type_t;

//  A string, a collection, or one page of a large collection. See copy_elements.h for the value of those.
typedef struct {
    bytes_t key, value;
    bool present; // False if the source has no value that can be stored
    //  Milliseconds on this process's monotonic clock, so that the servers' clocks need not agree. It is 0 if
    //  the entry has no TTL.
    uint64_t expires_at;
    copy_type_t type;
    bool is_queue; // The list is a native queue
    //  If either of these is not 0, the value is that many commands for UPDATE. They change the collection
    //  that has `if_version` in the target, or build a new one if that is 0.
    uint32_t commands;
    uint64_t if_version;
    uint64_t version; // In the source when the first page was read, or 0 if that is unknown
    uint64_t line;    // In the file that it comes from
    bool continued;   // Earlier pages precede this one
    bool more;        // Further pages follow. The TTL is that of the last one
    bool changed;     // The collection has been written since its first page was read
    bool has_groups;  // A stream has consumer groups. Only its last page says so
} copy_entry_t;

static inline bool
copy_entry_is_change (const copy_entry_t *entry)
{
    return entry->commands || entry->if_version;
}

//  Initialize with zeros.
typedef struct {
    struct copy_item *items;
    uint32_t count, room;
    buf_t data;
    key_index_t index;
} copy_batch_t;

//  Copies an entry into the batch, without the fields from `continued` on. Returns false if out of memory.
bool
    copy_batch_add (copy_batch_t *self, const copy_entry_t *entry);

//  The result points into the batch, and is valid until the batch changes.
copy_entry_t
    copy_batch_get (const copy_batch_t *self, uint32_t position);

//  Returns true if the batch should be written before more is added.
bool
    copy_batch_is_full (const copy_batch_t *self);

//  Keeps only the last entry for each key, so that the entries can be written in any order. Returns false if
//  out of memory.
bool
    copy_batch_deduplicate (copy_batch_t *self, const hash_secret_t *secret);

//  Returns the position of a key, or KEY_INDEX_NONE. It requires copy_batch_deduplicate first.
uint32_t
    copy_batch_find (const copy_batch_t *self, bytes_t key);

//  Removes all entries. The memory is kept unless a large value has inflated it.
void
    copy_batch_reset (copy_batch_t *self);

//  Frees the memory. The batch can be used again.
void
    copy_batch_clear (copy_batch_t *self);

//  Converts a TTL in milliseconds into expires_at. A negative TTL means none, and one above the limit of 100
//  years is shortened.
uint64_t
    copy_expiry (int64_t ttl_ms, uint64_t now);

//  Returns how the target's entry differs from the source's, or NULL if they agree. The two were read at
//  different moments, so expiry times may differ by `tolerance` milliseconds, and an entry that is about to
//  expire may be missing from either side.
const char *
    copy_compare (const copy_entry_t *source, const copy_entry_t *target, uint64_t now, uint64_t tolerance);

//  Summarizes a set of entries, whatever their order. Initialize with zeros.
typedef struct {
    uint64_t entries, with_ttl;
    uint64_t checksum; // Of the keys and values
} copy_digest_t;

void
    copy_digest_add (copy_digest_t *self, const copy_entry_t *entry);

#endif
