//  ap_verify: checks the records of AP maps against their checksums (replication 20). Anti-entropy cannot see
//  a record that was corrupted in memory, because its bucket digests are updated only by writes.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_VERIFY_H_INCLUDED
#define AP_VERIFY_H_INCLUDED

#include "ap.h"

typedef struct {
    uint64_t written; // Of the bucket digests, so it is equal on replicas that have converged
    uint64_t stored;  // Of the records as they are in memory now
    uint64_t entries, bytes;
} ap_range_digest_t;

//  Adds the size of a local partition's AP maps, including tombstones.
void
ap_add_size (const ap_t *self, uint32_t local, uint64_t *entries, uint64_t *bytes);

//  Reads the records whose index positions are in [low, high).
ap_range_digest_t
ap_digest_range (ap_t *self, uint32_t local, uint64_t low, uint64_t high);

//  Removes the records that fail their checksums from the buckets that overlap this range, and recomputes
//  the digests of those buckets. Anti-entropy then fetches the records from another replica.
void
ap_scrub_range (ap_t *self, uint32_t local, uint64_t low, uint64_t high, uint64_t now);

#endif
