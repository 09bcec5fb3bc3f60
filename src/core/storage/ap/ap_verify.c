//  ap_verify: see ap_verify.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_verify.h"

#include "ap_impl.h"

#define S_BUCKET_WIDTH (INDEX_END / AP_BUCKETS)

typedef struct {
    ap_t *ap;
    share_t *share;
    uint64_t high, map;
    ap_range_digest_t digest;
} s_walk_t;

void
ap_add_size (const ap_t *self, uint32_t local, uint64_t *entries, uint64_t *bytes)
{
    for (uint32_t number = 0; number < self->maps_count; number++) {
        const share_t *share = self->maps[number]->shares[local];
        *entries += share ? store_entries (share->store) : 0;
        *bytes += share ? share->store->data_bytes : 0;
    }
}

//  An expired record has lost its value, but keeps the checksum that it had.
static uint64_t
s_checksum (const ap_t *self, const ap_record_t *record)
{
    if (record->flags & AP_OVER)
        return record->tie + record->value.size;
    return record_tie (self, record);
}

static void
s_add_record (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_walk_t *walk = arg;
    ap_record_t record;
    (void) slot;
    if (index_position (hash) >= walk->high || !record_of (entry, &record))
        return;
    walk->digest.stored += hash_mix (walk->map + record_digest (hash, &record)
                                     + s_checksum (walk->ap, &record));
    walk->digest.entries += !(record.flags & (AP_DEAD | AP_OVER));
    walk->digest.bytes += entry_key (entry).size + record.value.size;
}

ap_range_digest_t
ap_digest_range (ap_t *self, uint32_t local, uint64_t low, uint64_t high)
{
    s_walk_t walk = { .ap = self, .high = high };
    for (uint32_t number = 0; number < self->maps_count; number++) {
        share_t *share = self->maps[number]->shares[local];
        if (!share)
            continue;
        walk.map = hash_bytes (self->maps[number]->name);
        for (uint64_t bucket = low / S_BUCKET_WIDTH; bucket * S_BUCKET_WIDTH < high; bucket++)
            if (share->digests[bucket]) // An empty share must count the same as a missing one
                walk.digest.written += hash_mix (walk.map + share->digests[bucket]);
        for (uint64_t at = low; at < high;)
            at = index_visit (&share->store->index, at, s_add_record, &walk);
    }
    return walk.digest;
}

static void
s_scrub_record (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_walk_t *walk = arg;
    ap_record_t record;
    if (index_position (hash) >= walk->high || !record_of (entry, &record))
        return;
    walk->share->digests[ap_bucket (hash)] ^= record_digest (hash, &record);
    if (s_checksum (walk->ap, &record) != record.tie)
        record_remove (walk->ap, walk->share, &(lookup_t) { .hash = hash, .slot = slot, .entry = entry });
}

void
ap_scrub_range (ap_t *self, uint32_t local, uint64_t low, uint64_t high, uint64_t now)
{
    for (uint32_t number = 0; number < self->maps_count; number++) {
        share_t *share = self->maps[number]->shares[local];
        for (uint64_t bucket = low / S_BUCKET_WIDTH; share && bucket * S_BUCKET_WIDTH < high; bucket++) {
            s_walk_t walk = { .ap = self, .share = share, .high = (bucket + 1) * S_BUCKET_WIDTH };
            share->digests[bucket] = 0;
            for (uint64_t at = bucket * S_BUCKET_WIDTH; at < walk.high;)
                at = index_visit (&share->store->index, at, s_scrub_record, &walk);
        }
    }
    ap_request_round (self, true, now);
}
