//  ap_record: the record of one key: accounting, expiry, and merging with the record of another replica.
//  SPDX-License-Identifier: MPL-2.0
#include "protocol/wire.h"
#include "ap_impl.h"

#define RECORD_FIELDS 7
#define S_HEADS 128 // At least the bytes of a record for the disk beside names, key and value

uint64_t
record_tie (const ap_t *self, const ap_record_t *record)
{
    uint64_t tie = hash_key (&self->secret, record->value) + (record->flags & AP_DEAD);
    tie = hash_mix (tie + record->base * UINT64_C (0x9e3779b97f4a7c15));
    return hash_mix (tie + record->ends * UINT64_C (0xd6e8feb86659fd93));
}

uint64_t
record_digest (uint64_t hash, const ap_record_t *record)
{
    return hash_mix (hash_mix (hash + record->version * UINT64_C (0x9e3779b97f4a7c15)) + record->tie);
}

//  The wall clock time at which it can be removed; UINT64_MAX: never in its present state.
static uint64_t
s_forget_at (const ap_t *self, const ap_record_t *record)
{
    uint64_t from = hlc_wall (record->version);
    if (!(record->flags & (AP_DEAD | AP_OVER)))
        return UINT64_MAX;
    if ((record->flags & AP_OVER) && record->ends > from)
        from = record->ends;
    if (from > UINT64_MAX - self->config.grace)
        return UINT64_MAX;
    //  Others that were away as long may still have what it removed
    uint64_t at = from + self->config.grace;
    return at < self->again_at && at > self->left_at ? self->again_at : at;
}

bool
record_of (const entry_t *entry, ap_record_t *record)
{
    bytes_t value = entry_value (entry);
    if (value.size < AP_HEAD)
        return false;
    record->version = entry_version (entry);
    record->flags = value.data[0];
    record->tie = bytes_load8 (value.data + 1);
    record->base = bytes_load8 (value.data + 9);
    record->ends = bytes_load8 (value.data + 17);
    record->value = bytes_of (value.data + AP_HEAD, value.size - AP_HEAD);
    return true;
}

//  Converts a wall clock time to the boot clock, for the sweep.
static uint64_t
s_boot (const ap_t *self, uint64_t wall, uint64_t now)
{
    uint64_t present = ap_wall (self, now), left = wall > present ? wall - present : 1;
    return left > ENTRY_DEADLINE_MAX - now ? ENTRY_DEADLINE_MAX : now + left;
}

static uint64_t
s_deadline (const ap_t *self, const ap_record_t *record, uint64_t now)
{
    uint64_t forget_at = s_forget_at (self, record);
    if (forget_at != UINT64_MAX)
        return s_boot (self, forget_at, now);
    return record->ends ? s_boot (self, record->ends, now) : 0;
}

//  Adds or removes a record in the share's digest and counters.
static void
s_account (ap_t *self, share_t *share, uint64_t hash, const ap_record_t *record, bool add)
{
    uint64_t one = add ? 1 : (uint64_t) -1;
    share->digests[ap_bucket (hash)] ^= record_digest (hash, record);
    if (record->flags & (AP_DEAD | AP_OVER))
        return;
    share->live += one;
    *(record_hidden (share, record) ? &share->hidden : &self->live) += one;
}

//  ------------------------------------------------------------------------------------------------
//  The disk

size_t
record_disk_begin (const ap_t *self, const share_t *share, journal_ap_t kind, uint64_t version, buf_t *out)
{
    const ap_map_t *map = share->store->map;
    uint32_t partition = ap_partition (self, share->store->partition);
    journal_record_t record = { .partition = (uint16_t) (self->config.partitions + partition),
                                .what = JOURNAL_AP,
                                .number = version,
                                .count = kind };
    size_t begin = journal_record_begin (&record, out);
    wire_add_bytes (out, map->name);
    return begin;
}

static buf_t *
s_disk_room (ap_t *self, const share_t *share, size_t size, bool must)
{
    const ap_map_t *map = share->store->map;
    buf_t *out = self->port.journal (self->port.arg, ap_partition (self, share->store->partition), must);
    if (!out || buf_reserve (out, S_HEADS + map->name.size + size))
        return out;
    out->failed = false; // It has earlier records
    return NULL;
}

static void
s_write_journal (const ap_t *self, const share_t *share, bytes_t key, const ap_record_t *record, buf_t *out)
{
    size_t begin = record_disk_begin (self, share, JOURNAL_AP_RECORDS, 0, out);
    record_encode (out, key, record);
    journal_record_end (out, begin);
}

bool
record_disk_note (ap_t *self, const share_t *share, journal_ap_t kind, uint64_t version, bool must)
{
    buf_t *out = self->port.journal ? s_disk_room (self, share, 0, must) : NULL;
    if (out)
        journal_record_end (out, record_disk_begin (self, share, kind, version, out));
    return out || !self->port.journal;
}

//  ------------------------------------------------------------------------------------------------

//  The same without the disk.
static bool
s_put (ap_t *self, share_t *share, lookup_t *place, const ap_record_t *record, uint64_t now)
{
    uint8_t head[AP_HEAD];
    ap_record_t before;
    bool had = place->entry && record_of (place->entry, &before);
    head[0] = record->flags;
    memcpy (head + 1, &record->tie, 8);
    memcpy (head + 9, &record->base, 8);
    memcpy (head + 17, &record->ends, 8);
    if (!store_set (share->store, place, bytes_of (head, sizeof head), record->value, record->version,
                    s_deadline (self, record, now), ap_access_stamp (self, now)))
        return false;
    if (had)
        s_account (self, share, place->hash, &before, false);
    s_account (self, share, place->hash, record, true);
    return true;
}

bool
record_put (ap_t *self, share_t *share, lookup_t *place, const ap_record_t *record, uint64_t now)
{
    buf_t *out = NULL;
    bool frees = place->entry && (record->flags & AP_DEAD); // Even a full disk takes that
    if (self->port.journal && !(out = s_disk_room (self, share, place->key.size + record->value.size, frees)))
        return false;
    if (!s_put (self, share, place, record, now))
        return false;
    if (out)
        s_write_journal (self, share, entry_key (place->entry), record, out); // place->key may be freed
    return true;
}

ap_record_t
record_bury (const ap_t *self, const ap_record_t *present, uint64_t destroyed)
{
    ap_record_t dead = { .version = destroyed, .flags = AP_DEAD, .base = present->version };
    dead.tie = record_tie (self, &dead);
    return dead;
}

void
record_remove (ap_t *self, share_t *share, lookup_t *place)
{
    ap_record_t record;
    if (record_of (place->entry, &record))
        s_account (self, share, place->hash, &record, false);
    store_remove (share->store, place);
}

//  Replaces an expired entry by its tombstone.
static void
s_end (ap_record_t *record)
{
    record->flags |= AP_OVER;
    record->value = bytes_of (NULL, 0);
}

bool
record_expire (void *arg, store_t *store, lookup_t *place, uint64_t now)
{
    ap_t *self = arg;
    ap_map_t *map = store->map;
    share_t *share = map->shares[store->partition];
    ap_record_t record;
    uint64_t wall = ap_wall (self, now);
    place->key = entry_key (place->entry);
    place->hash = hash_key (&self->secret, place->key);
    if (!record_of (place->entry, &record))
        return true;
    uint64_t forget_at = s_forget_at (self, &record);
    if (forget_at <= wall) {
        s_account (self, share, place->hash, &record, false);
        return true;
    }
    if (forget_at == UINT64_MAX && record.ends && record.ends <= wall) {
        s_end (&record);
        (void) s_put (self, share, place, &record, now); // If out of memory it is hidden anyway
    } else                                               // The wall clock was set back
        store_set_deadline (store, place, record.version, s_deadline (self, &record, now));
    return false;
}

room_verdict_t
record_make_room (const ap_t *self, const share_t *share, const ap_record_t *record, const lookup_t *place,
                  ap_change_t change, uint64_t now)
{
    if (!self->port.room)
        return ROOM_READY;
    size_t needed = slab_block_size (entry_size_for (place->key.size, AP_HEAD + record->value.size));
    size_t present = place->entry ? slab_block_size (entry_size (place->entry)) : 0;
    return needed <= present ? ROOM_READY
                             : self->port.room (self->port.arg, share->store->partition, !present,
                                                needed - present, change, now);
}

//  ------------------------------------------------------------------------------------------------
//  Records of other replicas

static bool
s_greater (const ap_record_t *a, const ap_record_t *b)
{
    return a->version > b->version || (a->version == b->version && a->tie > b->tie);
}

//  True if replacing one record by another loses a readable write that the other's writer did not know.
static bool
s_is_loss (const ap_record_t *dropped, const ap_record_t *kept, uint64_t wall)
{
    bool over = !(dropped->flags & AP_DEAD) && !record_alive (dropped, wall);
    return !over && kept->base < dropped->version;
}

//  Accepts versions of a wrong clock too: the next write to that key uses a greater one (ap_execute.c). But
//  they do not advance our clock, or all members would follow the wrong one. False: impossible time.
static bool
s_receive (ap_t *self, ap_record_t *record, uint64_t wall)
{
    bool good = hlc_wall (record->version) <= wall + AP_FUTURE_MAX;
    hlc_see (&self->clock, record->version, wall, self->config.ahead);
    self->stats.refused += !good;
    if (!(record->flags & AP_OVER))
        record->tie = record_tie (self, record);
    return good;
}

merge_t
record_merge (ap_t *self, share_t *share, bytes_t key, uint64_t hash, ap_record_t *record, uint64_t now)
{
    uint64_t wall = ap_wall (self, now);
    if (!s_receive (self, record, wall))
        return MERGE_REFUSED;
    lookup_t place = store_find (share->store, hash, key);
    ap_record_t present;
    bool has = place.entry && record_of (place.entry, &present);
    if (has && !s_greater (record, &present)) { // Known already, or older
        bool loses = s_greater (&present, record) && s_is_loss (record, &present, wall);
        *record = present;
        return loses ? MERGE_LOSES : MERGE_KNOWN;
    }
    if (!(record->flags & (AP_DEAD | AP_OVER)) && !record_alive (record, wall))
        s_end (record);
    if (s_forget_at (self, record) <= wall) {
        buf_t *out = NULL;
        if (has && self->port.journal && !(out = s_disk_room (self, share, key.size, false)))
            return MERGE_REFUSED;
        if (out)
            s_write_journal (self, share, key, record, out);
        if (has)
            record_remove (self, share, &place);
        return MERGE_KNOWN;
    }
    bool lost = has && s_is_loss (&present, record, wall); // `present` is invalid afterwards
    if (record_make_room (self, share, record, &place, AP_MERGE, now) != ROOM_READY
        || !record_put (self, share, &place, record, now)) {
        self->stats.refused++;
        return MERGE_REFUSED;
    }
    self->stats.lost += lost;
    self->stats.merged++;
    return MERGE_KNOWN;
}

//  The sender may crash before the greater record is on its disk. If this member had only removed its own,
//  the key would then return to an older value than either.
void
record_yield (ap_t *self, share_t *share, bytes_t key, uint64_t hash, ap_record_t *record, bool is_forced,
              uint64_t now)
{
    uint64_t wall = ap_wall (self, now);
    lookup_t place = store_find (share->store, hash, key);
    ap_record_t present;
    if (!s_receive (self, record, wall) || !place.entry || !record_of (place.entry, &present)
        || !s_greater (record, &present))
        return;
    const bool is_loss = s_is_loss (&present, record, wall);
    //  A forced record stays only in memory. A restart restores the present one and repeats the repair.
    if (record_merge (self, share, key, hash, record, now) == MERGE_REFUSED && is_forced
        && s_put (self, share, &place, record, now))
        self->stats.lost += is_loss;
}

void
record_encode (buf_t *out, bytes_t key, const ap_record_t *record)
{
    wire_add_array (out, RECORD_FIELDS);
    wire_add_bytes (out, key);
    wire_add_uint (out, record->version);
    wire_add_uint (out, record->flags);
    wire_add_uint (out, record->tie);
    wire_add_uint (out, record->base);
    wire_add_uint (out, record->ends);
    wire_add_bytes (out, record->value);
}

bool
record_decode (mp_reader_t *reader, bytes_t *key, ap_record_t *record)
{
    uint32_t count;
    uint64_t flags;
    if (!mp_array (reader, &count) || count != RECORD_FIELDS || !mp_bytes (reader, key)
        || !mp_uint (reader, &record->version) || !mp_uint (reader, &flags) || !mp_uint (reader, &record->tie)
        || !mp_uint (reader, &record->base) || !mp_uint (reader, &record->ends)
        || !mp_bytes (reader, &record->value))
        return false;
    record->flags = (uint8_t) flags;
    return flags <= AP_OVER && (flags == 0 || record->value.size == 0) && (flags != AP_OVER || record->ends)
           && record->version != 0 && record->base < record->version;
}
