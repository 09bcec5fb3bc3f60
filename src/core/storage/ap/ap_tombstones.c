//  ap_tombstones: turns the entries of a destroyed map into tombstones, a few in each tick.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_impl.h"

#define S_TOMBSTONES 1024 // Tombstones per tick of one millisecond

typedef struct {
    ap_t *ap;
    share_t *share;
    uint64_t now;
    uint32_t steps;
    bool stuck; // Out of memory, or the disk takes no changes
} s_tombstones_t;

static void
s_write_tombstone (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_tombstones_t *bury = arg;
    ap_t *self = bury->ap;
    ap_record_t present;
    if (!record_of (entry, &present) || !record_hidden (bury->share, &present))
        return;
    lookup_t place = { entry_key (entry), hash, slot, entry };
    ap_record_t dead = record_bury (self, &present, bury->share->destroyed);
    if (bury->stuck || !record_put (self, bury->share, &place, &dead, bury->now)) {
        bury->stuck = true; // It stays hidden; a later tick retries
        return;
    }
    record_encode (&self->entries, entry_key (place.entry), &dead);
    lazy_spend (&bury->steps, 1);
    if (self->entries.size > AP_PUSH_MAX)
        ap_push (self, bury->share->store->map, bury->share->store->partition, (ap_writer_t) { 0 });
}

bool
ap_write_tombstones (ap_t *self, uint64_t now)
{
    if (!self->destroyed || self->tombstones_at == now)
        return self->destroyed != NULL;
    self->tombstones_at = now;
    s_tombstones_t bury = { .ap = self, .now = now, .steps = S_TOMBSTONES };
    buf_reset (&self->entries);
    while (self->destroyed && bury.steps && !bury.stuck) {
        share_t *share = bury.share = self->destroyed;
        while (share->hidden && bury.steps && !bury.stuck) {
            share->tombstone_at = index_visit (&share->store->index, share->tombstone_at, s_write_tombstone,
                                               &bury);
            if (share->tombstone_at >= INDEX_END)
                share->tombstone_at = 0; // Entries received meanwhile may be older too
            lazy_spend (&bury.steps, 1);
        }
        ap_push (self, share->store->map, share->store->partition, (ap_writer_t) { 0 });
        if (share->hidden == 0)
            ap_forget_destroyed (self, share);
    }
    return self->destroyed != NULL && !bury.stuck;
}
