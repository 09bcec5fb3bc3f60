//  range_sums: finds where an earlier copy of a partition differs from the primary's, so that only that is
//  sent (durability 22). The hashes of keys are divided into 2^bits ranges, across all maps. The earlier copy
//  has no version above `since`. For each range the primary sends a sum over its entries up to that version,
//  and names the newer ones, which the learner leaves out of its own sum.
//
//      sums    = bits u32, first range u32, count u32, sum u64 for each range, name u64…, ascending
//      removal = bits u32, since u64, range u32…
//
//  Numbers are little endian. A name is a hash of map and key. A sum covers names, versions, values, and
//  whether there is a deadline.
//
//  A primary that has deadlines adds RANGE_SUMS_TTLS to `bits`. The sums are then followed by the number of
//  TTLs in each range (u64), and the names by these TTLs (u64 milliseconds), ordered by range and name. They
//  are compared as in slice_digest.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RANGE_SUMS_H_INCLUDED
#define RANGE_SUMS_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

#define RANGE_SUMS_BITS_MIN 3
#define RANGE_SUMS_BITS_MAX 20
#define RANGE_SUMS_SPAN 128   // Ranges in one chunk: less than a millisecond of work at either end
#define RANGE_SUMS_NAMES 4096 // Names in one chunk. The range of an entry without one may be sent whole
#define RANGE_SUMS_TTLS 256u
#define RANGE_SUMS_TOLERANCE_MS 2000 // By this much, two TTLs may differ and still count as equal

typedef struct range_sums {
    uint64_t since;
    uint32_t bits; // Learner: 0 until the first sums
    uint32_t next; // The first range that has not been compared
    uint64_t expiring; // Primary: the entries with a deadline at the start, or 0 if no TTLs are sent
    buf_t differ;  // A bit for each range that is sent whole
    buf_t distrusted; // Learner: the key hashes from range_sums_distrust, until the first sums arrive
    buf_t newer;   // Primary: a bit for each range with entries above `since`
} range_sums_t;

void
    range_sums_end (range_sums_t *self);

//  True when all ranges have been compared.
static inline bool
range_sums_done (const range_sums_t *self)
{
    return self->bits && self->next == 1u << self->bits;
}

//  The number of ranges that a copy should be divided into: about 64 small entries each, or fewer large ones.
uint64_t
    range_sums_wanted (storage_t *storage, const partition_t *part);

//  ------------------------------------------------------------------------------------------------
//  Primary

//  wanted: by the learner. False: out of memory.
bool
    range_sums_begin (range_sums_t *self, storage_t *storage, const partition_t *part, uint64_t since,
                      uint64_t wanted);

//  Appends the sums of the ranges from `first` on, in about `most` bytes. Returns the range behind them.
uint32_t
    range_sums_write (range_sums_t *self, storage_t *storage, const partition_t *part, uint32_t first,
                      size_t most, buf_t *out);

//  Accepts the learner's `differ`. False: it has the wrong size.
bool
    range_sums_accept (range_sums_t *self, bytes_t differ);

//  Then: true if the learner needs an entry.
bool
    range_sums_needs (const range_sums_t *self, uint64_t hash, uint64_t version);

//  Advances a hash to the next range that has such entries, unless its own has. False: there is none.
bool
    range_sums_skip (const range_sums_t *self, uint64_t *hash);

//  ------------------------------------------------------------------------------------------------
//  Learner

//  Makes the key's range count as different. Call it before the first sums. Returns false if memory runs out.
bool
range_sums_distrust (range_sums_t *self, uint64_t hash);

//  True if these are the sums that come next.
bool
    range_sums_are_sound (const range_sums_t *self, bytes_t sums);

//  Compares sound sums with its own, and notes the ranges that differ. Appends a removal of these, if there
//  are any. False: out of memory.
bool
    range_sums_compare (range_sums_t *self, storage_t *storage, const partition_t *part, bytes_t sums,
                        buf_t *removal);

//  Removes what the earlier copy had in these ranges. False: malformed.
bool
    range_sums_remove (storage_t *storage, const partition_t *part, bytes_t removal);

//  One checksum of all the partition's entries. It reads them all at once, so it is only for use at startup.
uint64_t
    range_sums_total (storage_t *storage, const partition_t *part);

#endif
