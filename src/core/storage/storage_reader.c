//  storage_reader: see storage_reader.h. Reads only what the owner publishes with release semantics.
//
//  A lookup waits for memory twice: for the bucket, and for the entry. A read of several keys prefetches
//  both, so that the waits overlap.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_reader.h"

#include "base/mem.h"
#include "protocol/companion_name.h"
#include "storage/limits/storage_maps.h"
#include "data/entries/index_impl.h"
#include "data/entries/reclaim_impl.h"
#include "protocol/slot.h"
#include "storage.h"

#define S_LAG 5 // Keys between a prefetch and its use
#define S_STEP static inline __attribute__ ((always_inline))

//  Cached data about a partition.
typedef struct {
    storage_t *storage;
    const read_guard_t *guard;
    _Atomic (store_t *) *place; // Of the map below; NULL: not looked up, or there is no such map yet
    uint64_t gone;              // Value of maps_gone at that time
    uint32_t index;             // Among the partitions of its storage actor
} s_part_t;

struct storage_reader {
    epochs_t *epochs;
    epoch_place_t *place;
    storage_t *storage; // Any of them, for what they have in common
    const lease_t *lease;
    uint64_t (*now) (void);
    size_t size_max;
    uint32_t partitions;
    uint32_t map_size; // Of the name below; 0: none yet
    uint8_t map_name[WIRE_MAP_NAME_MAX];
    s_part_t parts[];
};

storage_reader_t *
storage_reader_new (storage_t *const *storages, uint32_t actors, uint32_t partitions, epochs_t *epochs,
                    uint64_t (*now) (void))
{
    storage_reader_t *self = mem_alloc_zero (1, sizeof *self + partitions * sizeof (s_part_t));
    int place = self ? epochs_join (epochs) : -1;
    if (place < 0) {
        mem_free (self);
        return NULL;
    }
    self->epochs = epochs;
    self->place = &epochs->places[place];
    self->storage = storages[0];
    self->lease = self->storage->lease;
    self->now = now;
    self->size_max = SIZE_MAX;
    self->partitions = partitions;
    for (uint32_t partition = 0; partition < partitions; partition++) {
        storage_t *storage = storages[partition % actors];
        uint32_t index = partition / actors;
        self->parts[partition] = (s_part_t) { storage, &storage->words[index], NULL, 0, index };
    }
    return self;
}

void
storage_reader_set_limit (storage_reader_t *self, size_t size_max)
{
    self->size_max = size_max;
}

void
storage_reader_destroy (storage_reader_t **self_p)
{
    storage_reader_t *self = *self_p;
    if (self)
        epochs_leave (self->epochs, (int) (self->place - self->epochs->places));
    mem_free (self);
    *self_p = NULL;
}

uint64_t
storage_hash (const storage_t *self, bytes_t key)
{
    return hash_key (&self->secret, key);
}

//  A key, and how far its lookup is.
typedef struct {
    uint64_t word; // Its read guard before the lookup; 0: not served here
    const read_guard_t *guard;
    storage_t *storage; // Each storage actor has its own access clock
    uint64_t hash;
    store_t *store;       // NULL: the map has nothing in this partition
    const slot_t *bucket; // Where to look for the entry next; NULL: nowhere
    const slot_t *probed; // The bucket that `entry` came from
    entry_t *entry;       // Probably the key's; NULL: it takes a search
} s_spot_t;

//  False: all keys are left to the actor, which alone knows maps in ap mode and reports invalid names.
S_STEP bool
s_use_map (storage_reader_t *self, bytes_t name)
{
    if (atomic_load_explicit (&self->storage->ap_declared, memory_order_acquire) || name.size == 0
        || name.size > WIRE_MAP_NAME_MAX || is_companion (name))
        return false;
    if (__builtin_expect (!bytes_equal (name, bytes_of (self->map_name, self->map_size)), 0)) {
        for (uint32_t partition = 0; partition < self->partitions; partition++)
            self->parts[partition].place = NULL;
        memcpy (self->map_name, name.data, name.size);
        self->map_size = (uint32_t) name.size;
    }
    return true;
}

//  Looks up a partition's place for the present map.
static __attribute__ ((noinline)) void
s_look_up (storage_reader_t *self, s_part_t *part)
{
    part->gone = atomic_load_explicit (&part->storage->maps_gone, memory_order_acquire);
    map_t *map = map_find (part->storage, bytes_of (self->map_name, self->map_size));
    part->place = map ? &map->stores[part->index] : NULL;
}

//  From the key to its home bucket.
S_STEP s_spot_t
s_locate (storage_reader_t *self, bytes_t key)
{
    s_part_t *part = &self->parts[slot_partition (slot_of_key (key), self->partitions)];
    s_spot_t spot = { .word = read_guard_begin (part->guard),
                      .guard = part->guard,
                      .storage = part->storage };
    if (!spot.word || atomic_load_explicit (&part->storage->confirms_reads, memory_order_acquire))
        return (s_spot_t) { .word = 0 };
    //  The secret came with the first view, before any read guard was valid
    spot.hash = hash_key (&part->storage->secret, key);
    if (read_guard_is_locked (spot.guard, read_guard_bit (spot.hash)))
        return (s_spot_t) { .word = 0 };
    if (!part->place || part->gone != atomic_load_explicit (&part->storage->maps_gone, memory_order_acquire))
        s_look_up (self, part);
    spot.store = part->place ? atomic_load_explicit (part->place, memory_order_acquire) : NULL;
    spot.bucket = spot.store ? index_in_bucket_for (&spot.store->index, spot.hash, false) : NULL;
    return spot;
}

//  Prefetches the bucket's likely entry, with its value if that is small. If there is none and the bucket is
//  full, the key may have overflowed, so the bucket after the home bucket is prefetched instead.
S_STEP void
s_probe (s_spot_t *spot)
{
    const slot_t *bucket = spot->bucket;
    if (!bucket)
        return;
    spot->bucket = NULL;
    spot->probed = bucket;
    spot->entry = index_in_guess (bucket, spot->hash);
    if (spot->entry)
        for (uintptr_t line = 0; line < 3; line++)
            __builtin_prefetch ((const void *) ((uintptr_t) spot->entry + line * INDEX_LINE));
    else if (index_in_load (&bucket[INDEX_BUCKET - 1])) {
        spot->bucket = index_in_bucket_for (&spot->store->index, spot->hash, true);
        __builtin_prefetch (spot->bucket);
    }
}

//  True if the owner must decide whether the entry is still there: it knows all accesses. That includes times
//  when the owner is late in advancing its clock, because a stale stamp would make the entry time out early.
S_STEP bool
s_may_be_idle (const storage_reader_t *self, const s_spot_t *spot, const entry_t *entry)
{
    uint32_t idle = atomic_load_explicit (&((map_t *) spot->store->map)->idle, memory_order_relaxed);
    if (!idle)
        return false;
    uint64_t tick = atomic_load_explicit (&spot->storage->clock_tick, memory_order_acquire);
    uint32_t present = atomic_load_explicit (&spot->storage->clock, memory_order_relaxed);
    return self->now () >> ACCESS_CLOCK_TICK_SHIFT > tick + 1
           || !access_stamp_is_within (entry_access (entry), present, idle);
}

//  Checks the entry and copies its value. Returns the status.
S_STEP int
s_read (const storage_reader_t *self, const s_spot_t *spot, bytes_t key, buf_t *copy, local_entry_t *result)
{
    *result = (local_entry_t) { .ttl_ms = -1 };
    entry_t *entry = spot->entry;
    if (__builtin_expect (!entry || !bytes_equal (key, entry_key (entry)), 0)) {
        bool torn = false;
        entry = spot->store ? index_find_shared (&spot->store->index, spot->hash, key, &torn) : NULL;
        if (!entry && spot->word)
            result->last_removal = atomic_load_explicit (&((read_guard_t *) (uintptr_t) spot->guard)->removed,
                                                         memory_order_acquire);
        if (!entry)
            return spot->word && !torn && read_guard_end (spot->guard, spot->word, 0) ? ZGRID_NOTFOUND
                                                                                      : LOCAL_ASK;
    }
    //  The owner sets the version before the deadline: a reader that sees the new deadline sees the new
    //  version
    uint64_t deadline = atomic_load_explicit (&entry->life, memory_order_acquire) >> ENTRY_ACCESS_BITS;
    uint64_t version = atomic_load_explicit (&entry->version, memory_order_acquire);
    if (entry_has_flag (entry, ENTRY_COLLECTION | ENTRY_MUTABLE) || s_may_be_idle (self, spot, entry)
        || !read_guard_end (spot->guard, spot->word, version))
        return LOCAL_ASK;
    //  How a TTL beyond the usual limit is reported depends on the request's options
    if (deadline
        && ((result->ttl_ms = (int64_t) (deadline - self->now ())) <= 0
            || result->ttl_ms > (int64_t) WIRE_TTL_MAX))
        return LOCAL_ASK;
    result->deadline = deadline;
    bytes_t value = entry_value (entry);
    if (value.size > self->size_max)
        return LOCAL_ASK;
    store_touch (spot->store, entry, atomic_load_explicit (&spot->storage->clock, memory_order_relaxed));
    buf_add (copy, value.data, value.size);
    if (copy->failed) {
        copy->failed = false;
        return LOCAL_ASK;
    }
    result->version = version;
    result->offset = copy->size - value.size;
    result->size = value.size;
    return ZGRID_OK;
}

//  The last step, because a lease checked before the lookup proves nothing: true if this member's read lease
//  is valid, and is the one under which the partition was served.
S_STEP bool
s_lease_valid (const storage_reader_t *self, uint64_t generation)
{
    return !self->lease || lease_is_forever (self->lease, generation)
           || lease_covers_reads (self->lease, generation, self->now ());
}

void
storage_reader_get (storage_reader_t *self, bytes_t map, const bytes_t *key, buf_t *copy,
                    local_entry_t *entry)
{
    if (!s_use_map (self, map)) {
        *entry = (local_entry_t) { .status = LOCAL_ASK };
        return;
    }
    epochs_in_enter (self->epochs, self->place);
    s_spot_t spot = s_locate (self, *key);
    s_probe (&spot);
    int status = s_read (self, &spot, *key, copy, entry);
    entry->status = s_lease_valid (self, read_guard_generation (spot.word)) ? status : LOCAL_ASK;
    epochs_in_count (self->place, 1);
    epochs_in_exit (self->place);
}

//  One look at the clock serves all keys of a generation.
static void
s_compare_lease (const storage_reader_t *self, const s_spot_t *spots, size_t count, local_entry_t *entries)
{
    uint64_t generation = UINT64_MAX;
    bool valid = false;
    for (size_t at = 0; at < count; at++) {
        uint64_t its = read_guard_generation (spots[at].word);
        if (spots[at].word && its != generation) {
            generation = its;
            valid = s_lease_valid (self, generation);
        }
        if (!valid)
            entries[at].status = LOCAL_ASK;
    }
}

//  Readers accept only committed versions, so a partition looks unchanged while this number stays the same.
static uint64_t
s_only_commit (const storage_reader_t *self)
{
    read_guard_t *guard = (read_guard_t *) (uintptr_t) self->parts[0].guard;
    return self->partitions == 1 ? atomic_load_explicit (&guard->commit, memory_order_acquire)
                                 : SHARED_COMMIT_ALL;
}

void
storage_reader_get_many (storage_reader_t *self, bytes_t map, const bytes_t *keys, size_t count, buf_t *copy,
                         local_entry_t *entries)
{
    s_spot_t spots[LOCAL_BATCH_MAX];
    assert (count <= LOCAL_BATCH_MAX);
    if (!s_use_map (self, map)) {
        for (size_t at = 0; at < count; at++)
            entries[at] = (local_entry_t) { .status = LOCAL_ASK };
        return;
    }
    epochs_in_enter (self->epochs, self->place);
    uint64_t commit = s_only_commit (self);
    for (size_t at = 0; at < count; at++)
        spots[at] = s_locate (self, keys[at]);
    //  A prefetch stalls until its address is translated. In a loop of their own, these waits overlap too
    for (size_t at = 0; at < count; at++)
        __builtin_prefetch (spots[at].bucket);
    //  The CPU cannot keep the prefetches of all entries in flight, so they alternate with the copies. The
    //  second probe is for the few keys that overflowed. An index below 0 wraps around and is skipped.
    for (size_t at = 0; at < count + 2 * S_LAG; at++) {
        size_t again = at - S_LAG, ready = again - S_LAG;
        if (at < count)
            s_probe (&spots[at]);
        if (again < count)
            s_probe (&spots[again]);
        if (ready >= count)
            continue;
        //  The probes ran ahead, but no key may be read at an earlier moment than the one before it.
        if (spots[ready].entry)
            spots[ready].entry = index_in_guess (spots[ready].probed, spots[ready].hash);
        else if (spots[ready].word && !spots[ready].store)
            spots[ready] = s_locate (self, keys[ready]);
        entries[ready].status = s_read (self, &spots[ready], keys[ready], copy, &entries[ready]);
    }
    if (count && commit != SHARED_COMMIT_ALL)
        entries[0].is_snapshot = commit == s_only_commit (self);
    s_compare_lease (self, spots, count, entries);
    epochs_in_count (self->place, count);
    epochs_in_exit (self->place);
}
