//  slice_digest: see slice_digest.h.
//  SPDX-License-Identifier: MPL-2.0
#include "slice_digest.h"

#include <stdlib.h>

#include "base/text/utf8.h"
#include "protocol/companion_name.h"
#include "entry_walk.h"

#define S_STEP_ITEMS 2048 // Reading these takes less than a millisecond
#define S_ITEM_BYTES 512  // Hashing this many bytes takes about as long as finding an entry
#define S_SHOWN_BYTES 256 // Of the key and the value in a sample

typedef struct {
    uint64_t map_hash, key_hash, left;
} s_ttl_t;

typedef struct {
    slice_digest_t *digest;
    const hash_secret_t *secret;
    uint64_t now;
    buf_t ttls; // An s_ttl_t for each deadline
    //  The last item, for the sample
    const map_t *entry_map;
    const entry_t *entry;
    const lock_t *lock;
} s_walk_t;

unsigned
slice_bits_needed (storage_t *storage, const partition_t *part)
{
    uint32_t local = (uint32_t) (part - storage->partitions);
    const store_tally_t *tally = &storage->tallies[local];
    uint64_t items = tally->entries + tally->hidden + part->locks.names.count + part->locks.waiters;
    uint64_t bytes = tally->data_bytes + part->locks.bytes;
    if (storage->ap)
        ap_add_size (storage->ap, local, &items, &bytes);
    uint64_t step = storage->config.verify_step ? storage->config.verify_step : S_STEP_ITEMS;
    uint64_t work = items + sooner (bytes / S_ITEM_BYTES, items * step); // An entry cannot be split
    unsigned bits = 0;
    while (bits < SLICE_BITS_MAX && work >> bits > step)
        bits++;
    return bits;
}

uint64_t
slice_ttl (const entry_t *entry, uint64_t now)
{
    return entry_deadline (entry) > now ? entry_deadline (entry) - now : 0;
}

static void
s_add_entry (void *arg, const entry_walk_t *entries, lookup_t *found)
{
    s_walk_t *walk = arg;
    slice_digest_t *digest = walk->digest;
    const entry_t *entry = found->entry;
    bytes_t key, value;
    entry_parts (entry, &key, &value);
    bool expires = entry_deadline (entry) != 0;
    uint64_t name = hash_mix (found->hash + entries->map_hash);
    uint64_t state = hash_mix (name + entry_version (entry)) + 2u * entry_is_collection (entry) + expires;
    digest->sum += hash_mix (state + (LEFT_OUT (verify_values) ? 0 : hash_key (walk->secret, value)));
    digest->items++;
    digest->entries += !is_companion (map_name (entries->map));
    digest->bytes += key.size + value.size;
    walk->entry_map = entries->map;
    walk->entry = entry;
    if (expires)
        buf_add (&walk->ttls, &(s_ttl_t) { entries->map->hash, found->hash, slice_ttl (entry, walk->now) },
                 sizeof (s_ttl_t));
}

static int
s_compare_ttls (const void *one, const void *other)
{
    const s_ttl_t *first = one, *second = other;
    int order = bytes_compare8 (&first->map_hash, &second->map_hash);
    return order ? order : bytes_compare8 (&first->key_hash, &second->key_hash);
}

//  Each member visits the entries in its own order, so this sorts the TTLs. Returns false if memory ran out.
static bool
s_finish_ttls (s_walk_t *walk)
{
    s_ttl_t *ttls = (s_ttl_t *) (void *) walk->ttls.data;
    size_t count = walk->ttls.size / sizeof *ttls;
    if (count)
        qsort (ttls, count, sizeof *ttls, s_compare_ttls);
    for (size_t at = 0; at < count; at++)
        buf_add (&walk->digest->ttls, &ttls[at].left, sizeof ttls[at].left);
    bool is_complete = !walk->ttls.failed;
    buf_clear (&walk->ttls);
    return is_complete;
}

//  The end of a lease is left out, because a restart renews it on one replica only.
static void
s_add_lock (void *arg, lock_t *lock)
{
    s_walk_t *walk = arg;
    uint64_t sum = hash_mix (hash_key (walk->secret, lock_map (lock)))
                   + hash_key (walk->secret, lock_key (lock));
    sum = hash_mix (hash_mix (sum + lock->token) + lock->fence);
    const waiter_t *waiter;
    TAILQ_FOREACH (waiter, &lock->queue, place)
        sum = hash_mix (hash_mix (sum + waiter->number) + waiter->lease);
    walk->digest->sum += sum;
    walk->digest->items++;
    walk->lock = lock;
}

static void
s_add_shortened (buf_t *out, const char *name, bytes_t bytes)
{
    bytes_t shown = bytes_of (bytes.data, sooner (bytes.size, S_SHOWN_BYTES));
    wire_add_text (out, name);
    if (utf8_is_valid (shown))
        wire_add_str (out, shown);
    else
        wire_add_bytes (out, shown);
}

static void
s_describe_lock (const lock_t *lock, buf_t *out)
{
    wire_add_map (out, 6);
    wire_add_named_text (out, "type", "lock");
    s_add_shortened (out, "map", lock_map (lock));
    s_add_shortened (out, "key", lock_key (lock));
    wire_add_named_uint (out, "token", lock->token);
    wire_add_named_uint (out, "fence", lock->fence);
    wire_add_named_uint (out, "waiters", lock->waiters);
}

static void
s_describe_entry (bytes_t map, const entry_t *entry, uint64_t now, buf_t *out)
{
    const char *type = entry_is_collection (entry) ? "collection" : "string";
    wire_add_map (out, entry_deadline (entry) ? 7 : 6);
    wire_add_named_text (out, "type", is_companion (map) ? "part of a collection" : type);
    s_add_shortened (out, "map", companion_owner (map));
    s_add_shortened (out, "key", entry_key (entry));
    wire_add_named_uint (out, "version", entry_version (entry));
    if (entry_deadline (entry))
        wire_add_named_uint (out, "ttl", slice_ttl (entry, now));
    wire_add_named_uint (out, "size", entry_value (entry).size);
    s_add_shortened (out, "value", entry_value (entry));
}

bool
slice_digest_read (slice_digest_t *self, storage_t *storage, const partition_t *part, slice_t slice,
                   uint64_t now)
{
    uint32_t local = (uint32_t) (part - storage->partitions);
    s_walk_t walk = { .digest = self, .secret = &storage->secret, .now = now };
    slice_digest_clear (self);
    entry_walk_t entries = entry_walk_begin (storage, part, slice_low (slice), slice_high (slice),
                                             s_add_entry, &walk);
    entry_walk_finish (&entries);
    if (!s_finish_ttls (&walk))
        return false;
    if (!LEFT_OUT (verify_locks))
        locks_visit_range (&part->locks, slice_low (slice), entries.high, s_add_lock, &walk);
    if (storage->ap)
        self->ap = ap_digest_range (storage->ap, local, slice_low (slice), entries.high);
    if (self->items == 1 && walk.lock)
        s_describe_lock (walk.lock, &self->sample);
    else if (self->items == 1 && walk.entry)
        s_describe_entry (map_name (walk.entry_map), walk.entry, now, &self->sample);
    return !self->ttls.failed && !self->sample.failed;
}

bool
slice_ttls_equal (bytes_t one, bytes_t other, uint64_t tolerance)
{
    if (one.size != other.size)
        return false;
    for (size_t at = 0; at < one.size && !LEFT_OUT (verify_deadlines); at += 8) {
        uint64_t own = bytes_load8 (one.data + at), theirs = bytes_load8 (other.data + at);
        if ((own > theirs ? own - theirs : theirs - own) > tolerance)
            return false;
    }
    return true;
}

bool
slice_digest_equal (const slice_digest_t *self, const slice_digest_t *other, uint64_t tolerance)
{
    return self->sum == other->sum
           && slice_ttls_equal (buf_bytes (&self->ttls), buf_bytes (&other->ttls), tolerance);
}

void
slice_digest_clear (slice_digest_t *self)
{
    buf_clear (&self->ttls);
    buf_clear (&self->sample);
    *self = (slice_digest_t) { .sum = 0 };
}
