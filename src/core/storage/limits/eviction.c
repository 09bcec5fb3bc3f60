//  eviction: see eviction.h.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "removal.h"
#include "limits_impl.h"

#define S_SAMPLE 16  // Minimum number of entries sampled per eviction
#define S_STORES 3   // Minimum number of stores sampled,
#define S_SPOTS 12   // and maximum, if they have few entries
#define S_ROUNDS 4   // Samples before giving up
#define S_SPARED 32  // Entries spared for their hits in one eviction; the next is removed anyway
#define S_TRIES 64   // Before giving up
#define S_STALE 1024 // Stale queue items skipped at a time
#define S_CLOCKS 16  // The clock ticks as if at least this fraction of all entries could be evicted

//  For volatile LRU: the buckets that one sample may scan, with an empty pool of candidates and otherwise.
#define S_SCAN_LONG 1024
#define S_SCAN_SHORT 128

//  The word of an item in the S3-FIFO queue holds the map (16 bits), the local partition (14 bits) and the
//  access clock when it was added (34 bits).
#define S_MAP_MAX (1u << 16)
#define S_MAP_SHIFT 48
#define S_LOCAL_MAX (1u << 14)
#define S_LOCAL_SHIFT 34
#define S_ADDED_MASK ((UINT64_C (1) << S_LOCAL_SHIFT) - 1)

void
eviction_open (eviction_t *self, map_t *map, budget_pair_t *budgets, size_t *bytes)
{
    *self = (eviction_t) { .map = map, .policy = MAP_POLICY_NONE, .budgets = budgets };
    self->entries.account.budget = budgets ? &budgets->entries : &self->unshared.entries;
    self->bytes.account.budget = budgets ? &budgets->bytes : &self->unshared.bytes;
    fifo_init (&self->fresh, bytes);
    ghost_init (&self->ghost, bytes);
}

static void
s_forget (eviction_t *self)
{
    self->pool_count = 0;
    fifo_clear (&self->fresh);
    ghost_clear (&self->ghost);
}

void
eviction_close (eviction_t *self)
{
    s_forget (self);
    weights_close (&self->weights);
    account_close (&self->entries.account);
    account_close (&self->bytes.account);
}

void
eviction_set_policy (eviction_t *self, map_policy_t policy)
{
    if (policy != self->policy)
        s_forget (self);
    self->policy = (uint8_t) policy;
}

//  ------------------------------------------------------------------------------------------------
//  Candidates

typedef struct {
    struct {
        store_t *store;
        slot_t *slot;
        entry_t *entry;
    } items[S_SAMPLE + 2 * INDEX_BUCKET];
    unsigned count;
    store_t *store; // The store being sampled
} s_sample_t;

//  Prefetches the entries before the first is examined.
static void
s_collect_one (void *arg, slot_t *slot, entry_t *entry)
{
    s_sample_t *sample = arg;
    __builtin_prefetch (entry);
    sample->items[sample->count].store = sample->store;
    sample->items[sample->count].slot = slot;
    sample->items[sample->count++].entry = entry;
}

//  Adds about `wanted` entries with a TTL from sample->store, and reads no other entries. Returns the number
//  of buckets that it has scanned, which is at most `most`.
static unsigned
s_collect_expiring (s_sample_t *sample, unsigned wanted, unsigned most)
{
    static const index_codes_t s_any_deadline = { 0, 254 };
    store_t *store = sample->store;
    uint64_t enough = sooner (sample->count + sooner (wanted, store->expiring), S_SAMPLE + INDEX_BUCKET);
    unsigned scanned = 0;
    for (; scanned < most && sample->count < enough; scanned++)
        store->sample_place = index_sweep (&store->index, store->sample_place, 1, s_any_deadline,
                                           s_collect_one, sample);
    return scanned;
}

static void
s_collect (storage_t *storage, eviction_t *self, s_sample_t *sample)
{
    unsigned buckets = self->pool_count ? S_SCAN_SHORT : S_SCAN_LONG;
    sample->count = 0;
    for (unsigned spot = 0; spot < S_SPOTS && (spot < S_STORES || sample->count < S_SAMPLE); spot++) {
        sample->store = eviction_draw (storage, self);
        if (!sample->store || sample->count > S_SAMPLE + INDEX_BUCKET)
            return;
        index_t *index = &sample->store->index;
        if (self->policy == MAP_POLICY_VOLATILE_LRU)
            buckets -= s_collect_expiring (sample, S_SAMPLE / S_STORES + 1, buckets);
        else
            index_each (index, eviction_random (storage) % index_buckets (index), 1, s_collect_one, sample);
    }
}

static uint64_t
s_order (const storage_t *storage, const entry_t *entry)
{
    return access_clock_order (&storage->ages, entry_access (entry));
}

//  S3-FIFO: the entry is in the queue of new entries, and the queue still contains it.
static bool
s_is_fresh (const storage_t *storage, const eviction_t *self, const entry_t *entry)
{
    if (self->policy != MAP_POLICY_S3FIFO || !(entry_marks (entry) & ENTRY_FRESH))
        return false;
    const fifo_item_t *first = fifo_peek (&self->fresh);
    if (!first)
        return false;
    uint64_t age = ((uint64_t) storage->ages.clock - first->word) & S_ADDED_MASK;
    return s_order (storage, entry) >= access_clock_order_of_age (&storage->ages, age);
}

static void
s_consider (eviction_t *self, const candidate_t *candidate)
{
    unsigned youngest = 0;
    for (unsigned at = 0; at < self->pool_count; at++) {
        if (self->pool[at].slot == candidate->slot) {
            self->pool[at] = *candidate;
            return;
        }
        if (self->pool[at].order > self->pool[youngest].order)
            youngest = at;
    }
    if (self->pool_count < EVICTION_POOL)
        self->pool[self->pool_count++] = *candidate;
    else if (candidate->order < self->pool[youngest].order)
        self->pool[youngest] = *candidate;
}

static eviction_t *
s_eviction_of (const storage_t *storage, const map_t *map)
{
    return map->eviction ? map->eviction : &storage->limits->eviction;
}

static bool
s_is_volatile (const storage_t *storage, const map_t *map)
{
    return s_eviction_of (storage, map)->policy == MAP_POLICY_VOLATILE_LRU;
}

//  This is checked again before a removal, because a candidate can lose its TTL while it is in the pool.
static bool
s_is_exempt (const storage_t *storage, const store_t *store, const entry_t *entry)
{
    if (!entry_deadline (entry) && s_is_volatile (storage, store->map))
        return true;
    return entry_is_cache_exempt (&storage->partitions[store->partition], map_name (store->map), entry);
}

static void
s_sample (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now)
{
    s_sample_t sample;
    s_collect (storage, self, &sample);
    for (unsigned at = 0; at < sample.count; at++) {
        entry_t *entry = sample.items[at].entry;
        store_t *store = sample.items[at].store;
        bool expired = entry_expired (entry, now);
        if (entry == keep
            || (!expired && (s_is_fresh (storage, self, entry) || s_is_exempt (storage, store, entry))))
            continue;
        candidate_t candidate = { .slot = sample.items[at].slot,
                                  .entry = entry,
                                  .map = ((map_t *) store->map)->number,
                                  .local = store->partition,
                                  .access = entry_access (entry),
                                  .order = expired ? 0 : s_order (storage, entry) };
        s_consider (self, &candidate);
    }
}

//  Removes the oldest candidate that is still valid from the pool. False: none.
static bool
s_pop_oldest (storage_t *storage, eviction_t *self, const entry_t *keep, store_t **store, lookup_t *place)
{
    while (self->pool_count) {
        unsigned oldest = 0;
        for (unsigned at = 1; at < self->pool_count; at++)
            if (self->pool[at].order < self->pool[oldest].order)
                oldest = at;
        candidate_t candidate = self->pool[oldest];
        self->pool[oldest] = self->pool[--self->pool_count];
        map_t *map = map_numbered (storage, candidate.map);
        *store = map ? map_store (map, candidate.local) : NULL;
        if (!*store || candidate.entry == keep || map->tally.all != &self->all
            || !index_holds (&(*store)->index, candidate.slot, candidate.entry)
            || entry_access (candidate.entry) != candidate.access)
            continue;
        *place = (lookup_t) { .slot = candidate.slot, .entry = candidate.entry };
        return true;
    }
    return false;
}

//  The clock advances with the evictions of the whole actor, or of a map with a large share of it: a small
//  busy map must not speed up the clock for all others.
static bool
s_remove (storage_t *storage, eviction_t *self, store_t *store, lookup_t *place, uint64_t now)
{
    removal_t reason = entry_expired (place->entry, now) ? REMOVAL_EXPIRED : REMOVAL_EVICTED;
    bool is_protected = !self->map && map_is_protected (store->map);
    if ((reason == REMOVAL_EVICTED && (is_protected || s_is_exempt (storage, store, place->entry)))
        || !replica_remove (storage, store, place, reason, now))
        return false;
    uint64_t part = storage->pool.entries / S_CLOCKS;
    uint64_t candidates = eviction_candidates (self);
    access_clock_evicted (&storage->ages, candidates > part ? candidates : part);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  LRU

static bool
s_evict_lru (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now)
{
    store_t *store;
    lookup_t place;
    for (int round = 0; round < S_ROUNDS; round++) {
        do
            s_sample (storage, self, keep, now);
        while (self->pool_count < EVICTION_POOL / 2 && ++round < S_ROUNDS);
        while (s_pop_oldest (storage, self, keep, &store, &place))
            if (s_remove (storage, self, store, &place, now))
                return true;
    }
    return false;
}

//  There is a second round only if the first made a short scan, and all candidates turned out to be stale.
static bool
s_evict_volatile (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now)
{
    store_t *store;
    lookup_t place;
    for (int rounds = self->pool_count ? 2 : 1; rounds > 0; rounds--) {
        s_sample (storage, self, keep, now);
        while (s_pop_oldest (storage, self, keep, &store, &place))
            if (s_remove (storage, self, store, &place, now))
                return true;
    }
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  S3-FIFO

//  Equal keys in different maps have equal hashes.
static uint64_t
s_ghost_hash (const map_t *map, uint64_t hash)
{
    return hash ^ map->hash;
}

//  Takes the next entry from the queue that still exists, and clears its flag; NULL: none.
static entry_t *
s_next_fresh (storage_t *storage, eviction_t *self, store_t **store, lookup_t *place)
{
    fifo_item_t item;
    for (unsigned stale = 0; stale < S_STALE && fifo_pop (&self->fresh, &item); stale++) {
        uint32_t local = (uint32_t) (item.word >> S_LOCAL_SHIFT) & (S_LOCAL_MAX - 1);
        map_t *map = map_numbered (storage, (uint32_t) (item.word >> S_MAP_SHIFT));
        *store = map && map->tally.all == &self->all ? map_store (map, local) : NULL;
        slot_t *slot = *store ? index_find_marked (&(*store)->index, item.hash, ENTRY_FRESH) : NULL;
        if (!slot)
            continue;
        entry_t *entry = index_entry (atomic_load_explicit (slot, memory_order_relaxed));
        *place = (lookup_t) { .hash = item.hash, .slot = slot, .entry = entry };
        entry_set_marks (entry, entry_marks (entry) & ~ENTRY_FRESH);
        return entry;
    }
    return NULL;
}

//  Makes it the newest main entry. If entries can expire by idleness, only their access time is used.
static void
s_renew (const storage_t *storage, const store_t *store, entry_t *entry, uint32_t hits)
{
    entry_set_marks (entry, hits);
    if (!(atomic_load_explicit (&((store_t *) (uintptr_t) store)->notes, memory_order_relaxed)
          & STORE_NOTES_TIME))
        entry_touch (entry, storage_access_clock (storage));
}

//  Evicts from the queue of new entries. True: one was removed. *left: the queue was not empty.
static bool
s_evict_fresh (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now, bool *left)
{
    store_t *store;
    lookup_t place;
    entry_t *entry = s_next_fresh (storage, self, &store, &place);
    *left = entry != NULL;
    if (!entry)
        return false;
    if (entry == keep || (entry_marks (entry) >= 2 * ENTRY_HIT && !entry_expired (entry, now))) {
        s_renew (storage, store, entry, 0);
        return false;
    }
    uint64_t hash = s_ghost_hash (store->map, place.hash);
    if (!s_remove (storage, self, store, &place, now))
        return false;
    ghost_add (&self->ghost, hash);
    return true;
}

//  The same for the main entries.
static bool
s_evict_main (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now, bool spare, bool *left)
{
    store_t *store;
    lookup_t place;
    for (int round = 0; round < S_ROUNDS && (round == 0 || self->pool_count < EVICTION_POOL / 2); round++)
        s_sample (storage, self, keep, now);
    *left = s_pop_oldest (storage, self, keep, &store, &place);
    if (!*left)
        return false;
    uint32_t hits = entry_marks (place.entry) & ENTRY_HITS;
    if (hits && spare && !entry_expired (place.entry, now)) {
        s_renew (storage, store, place.entry, hits - ENTRY_HIT);
        return false;
    }
    return s_remove (storage, self, store, &place, now);
}

static bool
s_evict_s3fifo (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now)
{
    uint64_t fresh = self->fresh.count;
    ghost_fit (&self->ghost, self->all.entries > fresh ? self->all.entries - fresh : 1);
    bool left = true, no_main = false;
    for (int tries = 0; tries < S_TRIES && (left || !no_main); tries++) {
        bool queue = self->fresh.count && (no_main || self->fresh.count * 10 >= self->all.entries);
        if (queue ? s_evict_fresh (storage, self, keep, now, &left)
                  : s_evict_main (storage, self, keep, now, tries < S_SPARED, &left))
            return true;
        no_main = no_main || (!queue && !left);
        left = left || self->fresh.count > 0;
    }
    return false;
}

void
eviction_added (storage_t *storage, const map_t *map, const store_t *store, entry_t *entry, uint64_t hash)
{
    eviction_t *self = map->eviction ? map->eviction : &storage->limits->eviction;
    if (self->policy != MAP_POLICY_S3FIFO || ghost_take (&self->ghost, s_ghost_hash (map, hash)))
        return;
    if (map->number >= S_MAP_MAX || store->partition >= S_LOCAL_MAX)
        return;
    uint64_t word = (uint64_t) map->number << S_MAP_SHIFT | (uint64_t) store->partition << S_LOCAL_SHIFT
                    | ((uint64_t) storage->ages.clock & S_ADDED_MASK);
    if (!fifo_push (&self->fresh, (fifo_item_t) { hash, word }))
        return;
    entry_set_marks (entry, ENTRY_FRESH);
    //  If there is room for all, old items leave the queue for the main entries
    store_t *from;
    lookup_t place;
    for (int count = 0; count < 2 && self->fresh.count > self->all.entries / 8 + 64; count++)
        s_next_fresh (storage, self, &from, &place);
}

bool
eviction_evict (storage_t *storage, eviction_t *self, const entry_t *keep, uint64_t now)
{
    switch ((map_policy_t) self->policy) {
        case MAP_POLICY_LRU:
            return s_evict_lru (storage, self, keep, now);
        case MAP_POLICY_S3FIFO:
            return s_evict_s3fifo (storage, self, keep, now);
        case MAP_POLICY_VOLATILE_LRU:
            return s_evict_volatile (storage, self, keep, now);
        case MAP_POLICY_NODE:
        case MAP_POLICY_NONE:
            break;
    }
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Random choice of a store, weighted by size; see eviction.h. The weights of maps, and of a map's
//  partitions, are prefix sums that are recomputed after some draws: changes in between make the choice
//  slightly inexact.

#define S_DRAW_TRIES 4 // Before a linear search
#define S_DRAWS 1024   // Minimum draws until the sums of maps are recomputed

uint64_t
eviction_random (storage_t *storage)
{
    return hash_random (&storage->random);
}

void
weights_close (weights_t *self)
{
    mem_free (self->sums);
    *self = (weights_t) { .sums = NULL };
}

//  True if the sums must be recomputed; there is then room for `count`.
static bool
s_draw_renew (weights_t *self, uint32_t count, uint32_t draws)
{
    if (self->sums && self->count == count && self->left > 0) {
        self->left--;
        return false;
    }
    if (self->room < count) {
        weights_close (self);
        self->sums = mem_alloc (count * sizeof (uint64_t));
        self->room = self->sums ? count : 0;
    }
    self->count = self->sums ? count : 0;
    self->left = draws;
    return self->sums != NULL;
}

//  UINT32_MAX: all weights are 0, or there are no sums.
static uint32_t
s_pick (const weights_t *self, uint64_t random)
{
    uint64_t total = self->count ? self->sums[self->count - 1] : 0;
    if (total == 0)
        return UINT32_MAX;
    uint64_t at = random % total;
    uint32_t low = 0, high = self->count - 1;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (self->sums[middle] > at)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

static uint64_t
s_candidates (const storage_t *storage, const store_t *store)
{
    return s_is_volatile (storage, store->map) ? store->expiring : store_entries (store);
}

//  Only primaries evict; backups get the removals through the log.
static store_t *
s_usable (storage_t *storage, map_t *map, uint32_t local)
{
    store_t *store = map_store (map, local);
    return store && s_candidates (storage, store) && replica_serves (storage, &storage->partitions[local])
               ? store
               : NULL;
}

static store_t *
s_draw_of_map (storage_t *storage, map_t *map)
{
    uint32_t count = storage->local_partitions;
    if (s_draw_renew (&map->weights, count, count < 64 ? 64 : count)) {
        uint64_t sum = 0;
        for (uint32_t local = 0; local < count; local++) {
            store_t *store = s_usable (storage, map, local);
            sum += store ? s_candidates (storage, store) : 0;
            map->weights.sums[local] = sum;
        }
    }
    for (int tries = 0; tries < S_DRAW_TRIES; tries++) {
        uint32_t local = s_pick (&map->weights, eviction_random (storage));
        store_t *store = local < count ? s_usable (storage, map, local) : NULL;
        if (store)
            return store;
    }
    map->weights.left = 0;
    uint32_t from = (uint32_t) (eviction_random (storage) % count);
    for (uint32_t at = 0; at < count; at++) {
        store_t *store = s_usable (storage, map, (from + at) % count);
        if (store)
            return store;
    }
    return NULL;
}

static uint64_t
s_weight (const eviction_t *self, const map_t *map)
{
    if (map->tally.all != &self->all || map_is_protected (map))
        return 0;
    return self->policy == MAP_POLICY_VOLATILE_LRU ? map->tally.expiring : map->tally.entries;
}

store_t *
eviction_draw (storage_t *storage, eviction_t *self)
{
    directory_t *directory = map_directory (storage);
    if (!directory || eviction_candidates (self) == 0)
        return NULL;
    if (self->map)
        return s_draw_of_map (storage, self->map);
    if (s_draw_renew (&self->weights, directory->count, S_DRAWS + directory->count)) {
        uint64_t sum = 0;
        for (uint32_t number = 0; number < directory->count; number++)
            self->weights.sums[number] = sum += s_weight (self, directory->slots[directory->room + number]);
    }
    for (int tries = 0; tries < S_DRAW_TRIES; tries++) {
        map_t *map = map_numbered (storage, s_pick (&self->weights, eviction_random (storage)));
        store_t *store = map && s_weight (self, map) ? s_draw_of_map (storage, map) : NULL;
        if (store)
            return store;
    }
    self->weights.left = 0;
    uint32_t from = (uint32_t) (eviction_random (storage) % directory->count);
    for (uint32_t at = 0; at < directory->count; at++) {
        map_t *map = directory->slots[directory->room + (from + at) % directory->count];
        store_t *store = s_weight (self, map) ? s_draw_of_map (storage, map) : NULL;
        if (store)
            return store;
    }
    return NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Eviction from one partition, for a member that has a replica of it

static store_t *
s_draw_in_partition (storage_t *storage, uint32_t local)
{
    store_t *chosen = NULL;
    uint64_t sum = 0;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++) {
        store_t *store = s_usable (storage, map, local);
        if (!store || store->hidden || map_is_protected (map)
            || s_eviction_of (storage, map)->policy == MAP_POLICY_NONE)
            continue;
        sum += s_candidates (storage, store);
        if (eviction_random (storage) % sum < s_candidates (storage, store))
            chosen = store;
    }
    return chosen;
}

//  Ages can be compared only within one policy.
eviction_stores_t
eviction_draw_in_partition (storage_t *storage, uint32_t local)
{
    eviction_stores_t stores = { .count = 0 };
    for (unsigned draw = 0; draw < EVICTION_STORES; draw++) {
        store_t *store = s_draw_in_partition (storage, local);
        bool is_wanted = store != NULL;
        for (unsigned at = 0; is_wanted && at < stores.count; at++)
            is_wanted = store != stores.items[at]
                        && s_eviction_of (storage, store->map)->policy
                               == s_eviction_of (storage, stores.items[at]->map)->policy;
        if (is_wanted)
            stores.items[stores.count++] = store;
    }
    return stores;
}

//  S3-FIFO records hits instead of access times, so entries without hits go first.
static uint64_t
s_disuse (const storage_t *storage, const eviction_t *self, const entry_t *entry, uint64_t now)
{
    if (entry_expired (entry, now))
        return UINT64_MAX;
    uint64_t misses = self->policy == MAP_POLICY_S3FIFO ? ENTRY_HITS - (entry_marks (entry) & ENTRY_HITS) : 0;
    return misses / ENTRY_HIT * ACCESS_CLOCK_ORDER_END + (ACCESS_CLOCK_ORDER_END - s_order (storage, entry));
}

//  Its `entry` is NULL if the sample has none that may be evicted.
static lookup_t
s_least_used (storage_t *storage, store_t *store, uint64_t now)
{
    const eviction_t *self = s_eviction_of (storage, store->map);
    s_sample_t sample = { .store = store };
    uint64_t buckets = index_buckets (&store->index), first = eviction_random (storage);
    if (self->policy == MAP_POLICY_VOLATILE_LRU)
        s_collect_expiring (&sample, S_SAMPLE, S_SCAN_LONG);
    else
        for (uint64_t step = 0; step < buckets && step < S_STALE && sample.count < S_SAMPLE; step++)
            index_each (&store->index, (first + step) % buckets, 1, s_collect_one, &sample);
    lookup_t place = { .entry = NULL };
    for (unsigned at = 0; at < sample.count; at++) {
        entry_t *entry = sample.items[at].entry;
        if (!s_is_exempt (storage, store, entry)
            && (!place.entry
                || s_disuse (storage, self, entry, now) > s_disuse (storage, self, place.entry, now)))
            place = (lookup_t) { .slot = sample.items[at].slot, .entry = entry };
    }
    return place;
}

bool
eviction_evict_from (storage_t *storage, const eviction_stores_t *stores, uint64_t now)
{
    store_t *chosen = NULL;
    lookup_t place = { .entry = NULL };
    for (unsigned at = 0; at < stores->count; at++) {
        store_t *store = stores->items[at];
        const eviction_t *self = s_eviction_of (storage, store->map);
        lookup_t found = store_entries (store) ? s_least_used (storage, store, now)
                                               : (lookup_t) { .entry = NULL };
        if (found.entry
            && (!chosen
                || s_disuse (storage, self, found.entry, now) > s_disuse (storage, self, place.entry, now))) {
            chosen = store;
            place = found;
        }
    }
    return chosen && s_remove (storage, s_eviction_of (storage, chosen->map), chosen, &place, now);
}
