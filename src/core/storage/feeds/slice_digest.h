//  slice_digest: summarizes a slice of a replica, so that it can be compared with the same slice of another
//  replica at the same log position (replication 20). A slice is a range of key hashes across all maps,
//  together with the same fraction of the locks.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SLICE_DIGEST_H_INCLUDED
#define SLICE_DIGEST_H_INCLUDED

#include "storage/ap/ap_verify.h"
#include "data/partition/partition.h"

#define SLICE_BITS_MAX 32
#define SLICE_SAMPLE_MAX 2048 // Bytes
#define SLICE_TOLERANCE_MS 30000 // Deadlines that differ by no more than this always count as equal

//  Slice number `index` of 2^bits. Its halves are 2 * index and 2 * index + 1 with one more bit.
typedef struct {
    uint64_t bits, index;
} slice_t;

typedef struct {
    uint64_t sum;   // Of names, versions, values, lock holders, waiters and fences
    uint64_t items; // Entries, nodes of collections and locks
    uint64_t entries, bytes; // For progress reports
    ap_range_digest_t ap;
    buf_t ttls;   // The milliseconds left of each entry with a deadline, 8 bytes each, by map and key hash
    buf_t sample; // If there is exactly one item, a MessagePack map that describes it
} slice_digest_t;

static inline uint64_t
slice_low (slice_t slice)
{
    return slice.index << (SLICE_BITS_MAX - slice.bits);
}

static inline uint64_t
slice_high (slice_t slice)
{
    return (slice.index + 1) << (SLICE_BITS_MAX - slice.bits);
}

//  Returns the number of bits at which a slice of this replica is small enough for one step.
unsigned
slice_bits_needed (storage_t *storage, const partition_t *part);

//  Replaces the digest, which may be all zeros. Returns false if memory runs out.
bool
slice_digest_read (slice_digest_t *self, storage_t *storage, const partition_t *part, slice_t slice,
                   uint64_t now);

//  The milliseconds that an entry with a deadline has left.
uint64_t
slice_ttl (const entry_t *entry, uint64_t now);

//  Compares two lists of such TTLs, of 8 bytes each. They may differ by `tolerance` milliseconds.
bool
slice_ttls_equal (bytes_t one, bytes_t other, uint64_t tolerance);

//  Compares everything except AP maps. Deadlines may differ by `tolerance` milliseconds.
bool
slice_digest_equal (const slice_digest_t *self, const slice_digest_t *other, uint64_t tolerance);

void
slice_digest_clear (slice_digest_t *self);

#endif
