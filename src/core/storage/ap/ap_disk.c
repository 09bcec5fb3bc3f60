//  ap_disk: snapshots of maps in ap mode for the node's disk, and what is read back. Records are merged by
//  version, so it does no harm to read one twice. record_put tells the disk of changes.
//  SPDX-License-Identifier: MPL-2.0
#include "data/journal_files/journal_block.h"
#include "ap_impl.h"

#define S_CUT_STEPS 4096 // Buckets read for one piece of a snapshot

//  ------------------------------------------------------------------------------------------------
//  Snapshots

void
ap_cut (ap_t *self, uint32_t partition)
{
    self->cut_local = partition / self->config.actors;
    self->cut_map = 0;
    self->cut_at = 0;
}

typedef struct {
    const ap_t *ap;
    const share_t *share;
    buf_t *out;
} s_cut_t;

static void
s_cut_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_cut_t *cut = arg;
    ap_record_t record;
    (void) slot;
    (void) hash;
    if (!record_of (entry, &record))
        return;
    if (record_hidden (cut->share, &record)) // What says so may be in front of the snapshot
        record = record_bury (cut->ap, &record, cut->share->destroyed);
    record_encode (cut->out, entry_key (entry), &record);
}

//  Adds a record with entries of the present map, until `out` has that size.
static void
s_cut_share (ap_t *self, const share_t *share, buf_t *out, size_t size, unsigned *steps)
{
    s_cut_t cut = { self, share, out };
    size_t begin = record_disk_begin (self, share, JOURNAL_AP_RECORDS, 0, out), empty = out->size;
    for (; *steps && self->cut_at < INDEX_END && out->size < size && !out->failed; --*steps)
        self->cut_at = index_visit (&share->store->index, self->cut_at, s_cut_one, &cut);
    if (out->size > empty)
        journal_record_end (out, begin);
    else
        out->size = begin;
}

bool
ap_cut_next (ap_t *self, buf_t *out, size_t most)
{
    uint32_t map = self->cut_map;
    uint64_t at = self->cut_at;
    size_t before = out->size;
    unsigned steps = S_CUT_STEPS;
    while (steps && self->cut_map < self->maps_count && out->size < before + most) {
        const share_t *share = self->maps[self->cut_map]->shares[self->cut_local];
        if (share && self->cut_at < INDEX_END)
            s_cut_share (self, share, out, before + most, &steps);
        else {
            self->cut_map++;
            self->cut_at = 0;
        }
    }
    if (!out->failed)
        return self->cut_map < self->maps_count;
    out->size = before; // Once there is memory
    out->failed = false;
    self->cut_map = map;
    self->cut_at = at;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Reading back

void
ap_return (ap_t *self, timestamps_t moment, uint64_t left)
{
    ap_clock (self, moment);
    self->has_old = moment.wall > left && moment.wall - left + ap_patience (self) > self->config.grace;
    self->left_at = left;
    self->again_at = moment.wall + 1; // The first view says more
}

typedef struct {
    ap_t *ap;
    share_t *share;
    uint64_t destroyed, now;
    bool done;
} s_destroy_t;

static void
s_destroy_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_destroy_t *destroy = arg;
    ap_record_t present;
    if (!record_of (entry, &present) || (present.flags & (AP_DEAD | AP_OVER))
        || present.version >= destroy->destroyed)
        return;
    lookup_t place = { entry_key (entry), hash, slot, entry };
    ap_record_t dead = record_bury (destroy->ap, &present, destroy->destroyed);
    destroy->done = record_put (destroy->ap, destroy->share, &place, &dead, destroy->now) && destroy->done;
}

static bool
s_restore_destroy (ap_t *self, share_t *share, uint64_t version, uint64_t now)
{
    s_destroy_t destroy = { self, share, version, now, true };
    for (uint64_t at = 0; at < INDEX_END;)
        at = index_visit (&share->store->index, at, s_destroy_one, &destroy);
    return destroy.done;
}

static bool
s_restore_records (ap_t *self, share_t *share, mp_reader_t *reader, uint64_t now)
{
    bytes_t key;
    ap_record_t record;
    while (!mp_at_end (reader))
        if (!record_decode (reader, &key, &record)
            || record_merge (self, share, key, hash_key (&self->secret, key), &record, now) == MERGE_REFUSED)
            return false;
    return true;
}

bool
ap_restore (ap_t *self, const journal_record_t *record, uint64_t now)
{
    uint32_t local = (record->partition - self->config.partitions) / self->config.actors;
    bool makes = record->count == JOURNAL_AP_RECORDS;
    mp_reader_t reader = mp_of (record->body);
    ap_stats_t stats = self->stats;
    bytes_t name;
    if (record->count > JOURNAL_AP_GONE || !mp_bytes (&reader, &name) || name.size == 0
        || name.size > VIEW_MAP_MAX)
        return false;
    ap_map_t *map = ap_map (self, name, makes);
    share_t *share = map ? ap_share (self, map, local, makes) : NULL;
    if (!share)
        return !makes;
    bool read = true;
    if (makes) {
        share->old = self->has_old;
        share->has_own_writes = true; // The disk does not say which entries have reached another replica
        read = s_restore_records (self, share, &reader, now);
    } else if (record->count == JOURNAL_AP_DESTROYED)
        read = s_restore_destroy (self, share, record->number, now);
    else {
        ap_drop_share (self, map, local);
        lazy_finish (&self->pool.lazy); // No tick frees it during the replay
    }
    self->stats = stats; // They were counted when it was written
    return read;
}

void
ap_join (ap_t *self, node_id_t self_id, const ap_port_t *port)
{
    self->id = self_id;
    self->port = *port;
}
