//  inspect: see inspect.h.
//  SPDX-License-Identifier: MPL-2.0
#include "inspect.h"

#include <assert.h>

#include "protocol/companion_name.h"
#include "storage/ap/ap_impl.h"
#include "storage/replication/replica.h"
#include "storage/maps/cache_exemption.h"
#include "storage/maps/map.h"
#include "data/entries/index_impl.h"
#include "storage/limits/storage_maps.h"
#include "storage/limits/eviction.h"
#include "storage/limits/limits_impl.h"

void
storage_watch (storage_t *self, storage_commit_fn *committed, void *arg)
{
    self->logs.watch = committed;
    self->logs.watch_arg = arg;
}

partition_state_t
storage_partition_state (storage_t *self, uint32_t partition)
{
    const partition_t *part = replica_find (self, partition);
    if (!part)
        return (partition_state_t) { .role = ROLE_NONE };
    return (partition_state_t) { .role = (role_t) part->role,
                                 .epoch = part->epoch,
                                 .last = part->sequence,
                                 .commit = self->cluster.waits ? part->commit : part->sequence,
                                 .tenure = part->tenure,
                                 .tenure_start = part->tenure_start,
                                 .sealed = primary_is_sealed (&part->primary),
                                 .move = part->primary.move.state,
                                 .complete = replica_learn_complete (part),
                                 .leftover = replica_state_is_leftover (part->state),
                                 .log_bytes = oplog_size (&part->log),
                                 .waiting = part->waits.count,
                                 .sessions = part->sessions.count };
}

static void
s_digest_lock (void *arg, lock_t *lock)
{
    uint64_t *sum = arg;
    uint64_t own = hash_mix (hash_bytes (lock_map (lock)) * 3 + hash_bytes (lock_key (lock)));
    own = hash_mix (own + lock->token) + hash_mix (own ^ lock->fence);
    if (lock->ttl) // The record of a kept entry, whose `seq` decides which value is kept
        own = hash_mix (hash_mix (hash_mix (own + lock->instance) + lock->ttl) + lock->seq);
    const waiter_t *waiter;
    TAILQ_FOREACH (waiter, &lock->queue, place)
        own = hash_mix (own + waiter->number * 5 + waiter->request.id);
    *sum += own;
}

uint64_t
locks_digest (const locks_t *self)
{
    uint64_t sum = hash_mix (self->last & LOCK_COUNT_MAX);
    locks_visit (self, s_digest_lock, &sum);
    return sum;
}

typedef struct {
    uint64_t sum;
    uint64_t map;
    const hash_secret_t *secret;
} s_digest_t;

static void
s_digest_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_digest_t *digest = arg;
    (void) slot;
    uint64_t own = hash_mix (hash ^ digest->map) + hash_key (digest->secret, entry_value (entry));
    own = hash_mix (own + entry_version (entry) * 4 + entry_is_collection (entry) * 2
                    + (entry_deadline (entry) != 0));
    digest->sum += own;
}

uint64_t
storage_partition_digest (storage_t *self, uint32_t partition)
{
    uint32_t local = partition / self->config.actors;
    s_digest_t digest = { .secret = &self->secret };
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)); number++) {
        store_t *store = map_store (map, local);
        digest.map = map->hash;
        for (uint64_t at = 0; store && at < INDEX_END;)
            at = index_visit (&store->index, at, s_digest_one, &digest);
    }
    const partition_t *part = &self->partitions[local];
    const map_history_t *history; // Replicas may keep different amounts, but their histories end alike
    TAILQ_FOREACH (history, &self->histories.partitions[local].by_age, by_age) {
        history_position_t last = history_position (history, history->count);
        digest.sum += hash_mix (hash_bytes (history_map_name (history)) + hash_mix (last.seq) + last.index);
    }
    return digest.sum + hash_mix (dedup_digest (&part->sessions)) + hash_mix (locks_digest (&part->locks));
}

uint64_t
storage_ap_digest (storage_t *self, uint32_t partition)
{
    return self->ap ? ap_digest (self->ap, partition) : 0;
}

uint64_t
storage_ap_version (storage_t *self, uint32_t partition, bytes_t map_name, bytes_t key)
{
    const ap_map_t *map = self->ap ? ap_map (self->ap, map_name, false) : NULL;
    const share_t *share = map ? map->shares[partition / self->config.actors] : NULL;
    const entry_t *entry = share ? store_find (share->store, hash_key (&self->ap->secret, key), key).entry
                                 : NULL;
    return entry ? entry_version (entry) : 0;
}

static void
s_verify_limits (storage_t *self)
{
    directory_t *directory = map_directory (self);
    usage_t rest = self->limits->eviction.all;
    for (uint32_t number = 0; directory && number < directory->count; number++) {
        const map_t *map = directory->slots[directory->room + number];
        usage_t tally = { 0 };
        for (uint32_t local = 0; local < self->local_partitions; local++) {
            const store_t *store = map_store (map, local);
            assert (!store || (store->tally != NULL) == self->partitions[local].memory->is_counted);
            tally.entries += store && store->tally && !store->hidden ? store_entries (store) : 0;
            tally.used_bytes += store && store->tally ? store->used_bytes : 0;
            tally.expiring += store && store->tally && !store->hidden ? store->expiring : 0;
            tally.expiring_bytes += store && store->tally ? store->expiring_bytes : 0;
        }
        assert (tally.expiring == map->tally.expiring && tally.expiring_bytes == map->tally.expiring_bytes);
        assert (tally.entries == map->tally.entries && tally.used_bytes == map->tally.used_bytes);
        //  A companion's bytes count toward the limits of its map.
        companion_name_t name;
        bool is_hidden = is_companion (map_name (map));
        const map_t *owner = is_hidden ? map_find (self, companion_owner (map_name (map))) : map;
        const eviction_t *eviction = owner && owner->eviction ? owner->eviction : &self->limits->eviction;
        assert (map->tally.all == &eviction->all);
        if (map->eviction) {
            const map_t *companion = map_find (self, companion_name (map_name (map), &name));
            tally.used_bytes += companion ? companion->tally.used_bytes : 0;
            assert (eviction->all.entries == tally.entries && eviction->all.used_bytes == tally.used_bytes);
        } else if (eviction == &self->limits->eviction) {
            rest.entries -= tally.entries;
            rest.expiring -= tally.expiring;
            rest.used_bytes -= tally.used_bytes;
        }
    }
    assert (rest.entries == 0 && rest.used_bytes == 0 && rest.expiring == 0);
}

typedef struct {
    const partition_t *part;
    bytes_t map;
} s_entry_place_t;

static void
s_verify_owner (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    const s_entry_place_t *place = arg;
    (void) slot;
    (void) hash;
    const lock_t *record = keep_record_find (&place->part->locks, place->map, entry_key (entry));
    //  A record is written together with its entry, and only a later write can replace that entry.
    assert (!record || entry_version (entry) >= record->seq);
    //  Without a record, nothing would ever remove an owned table.
    assert (!entry_is_owned_table (entry) || entry_is_kept (place->part, place->map, entry));
}

void
storage_verify_owners (storage_t *self)
{
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)); number++)
        for (uint32_t local = 0; local < self->local_partitions; local++) {
            s_entry_place_t place = { &self->partitions[local], map_name (map) };
            store_t *store = map_store (map, local);
            for (uint64_t at = 0;
                 store && !store->hidden && replica_is_in_sync (place.part) && at < INDEX_END;)
                at = index_visit (&store->index, at, s_verify_owner, &place);
        }
}

void
storage_verify (storage_t *self)
{
    pool_t sum = { 0 };
    store_tally_t tallies = { 0 };
    directory_t *directory = map_directory (self);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        tallies.entries += self->tallies[local].entries;
        tallies.data_bytes += self->tallies[local].data_bytes;
        tallies.used_bytes += self->tallies[local].used_bytes;
    }
    assert (tallies.entries == self->pool.entries && tallies.data_bytes == self->pool.data_bytes
            && tallies.used_bytes == self->pool.used_bytes);
    for (uint32_t at = 0; directory && at < directory->room; at++)
        for (uint32_t local = 0; directory->slots[at] && local < self->local_partitions; local++) {
            store_t *store = map_store (directory->slots[at], local);
            if (!store)
                continue;
            store_verify (store);
            sum.entries += store->hidden ? 0 : store_entries (store);
            sum.expiring += store->expiring;
            sum.data_bytes += store->data_bytes;
            sum.used_bytes += store->used_bytes;
        }
    for (uint32_t local = 0; local < self->local_partitions; local++)
        locks_verify (&self->partitions[local].locks);
    assert (sum.entries == self->pool.entries);
    assert (sum.expiring == self->pool.expiring);
    assert (sum.data_bytes == self->pool.data_bytes);
    assert (sum.used_bytes == self->pool.used_bytes);
    if (reclaim_waiting (self->pool.reclaim) == 0)
        assert (sum.used_bytes + self->pool.lazy_bytes == slab_used (self->pool.heap));
    assert (slab_used (self->pool.heap) <= slab_reserved (self->pool.heap));
    s_verify_limits (self);
}

typedef struct {
    const locks_t *locks;
    uint32_t count, held, waiters, floors, timers, records;
    size_t bytes, reserved;
} s_lock_sum_t;

static bool
s_heap_has (const timer_heap_t *heap, const heap_timer_t *timer)
{
    return timer->place && timer->place <= heap->count && heap->timers[timer->place - 1] == timer;
}

static void
s_verify_heap (const timer_heap_t *heap)
{
    for (uint32_t place = 1; place <= heap->count; place++) {
        const heap_timer_t *timer = heap->timers[place - 1];
        assert (timer->place == place);
        assert (place == 1 || heap->timers[place / 2 - 1]->at <= timer->at);
    }
}

static void
s_verify_lock (void *arg, lock_t *lock)
{
    s_lock_sum_t *sum = arg;
    uint32_t waiters = 0;
    const waiter_t *waiter, *next;
    TAILQ_FOREACH (waiter, &lock->queue, place) {
        assert (waiter->lock == lock && waiter->timer.place);
        next = TAILQ_NEXT (waiter, place);
        assert (!next || next->number > waiter->number);
        waiters++;
        sum->bytes += holder_bytes (waiter->holder);
    }
    assert (waiters == lock->waiters);
    assert (lock->token || !TAILQ_EMPTY (&lock->queue) || lock->fence);
    assert (!lock->token || lock->lease.place);
    assert (!lock->floor.place == !lock->fence);
    sum->bytes += holder_bytes (lock->holder);
    sum->count++;
    bool is_record = keep_record_is_name (lock_map (lock)); // Its timer is in another heap
    assert (is_record == (lock->ttl != 0));
    assert (!is_record || (lock->token && !waiters && !lock->fence));
    assert (!is_record || s_heap_has (&sum->locks->lapses, &lock->lease));
    sum->records += is_record;
    sum->reserved += lock->reserved;
    sum->held += lock->token && !is_record;
    sum->waiters += waiters;
    sum->floors += lock->fence != 0;
    sum->timers += waiters + (lock->lease.place && !is_record) + (lock->floor.place != 0);
    sum->bytes += lock_bytes (lock_map (lock), lock_key (lock)) + waiters * sizeof (waiter_t);
}

void
locks_verify (const locks_t *self)
{
    s_lock_sum_t sum = { .locks = self };
    locks_visit (self, s_verify_lock, &sum);
    assert (sum.count == self->names.count && sum.held == self->held);
    assert (sum.waiters == self->waiters && sum.floors == self->floors);
    assert (sum.timers == self->timers.count && sum.records == self->lapses.count);
    assert (sum.bytes == self->bytes && (self->fence_bytes > 0) == (self->floors > 0));
    assert (sum.reserved == self->reserved);
    s_verify_heap (&self->timers);
    s_verify_heap (&self->lapses);
}

typedef struct {
    uint64_t entries, expiring;
    size_t data, used, expiring_bytes, table_nodes, table_bytes;
} s_count_t;

static void
s_count_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_count_t *count = arg;
    bytes_t key, value;
    (void) hash;
    entry_parts (entry, &key, &value);
    count->entries++;
    count->expiring += entry_deadline (entry) != 0;
    count->expiring_bytes += entry_deadline (entry) ? slab_block_size (entry_size (entry)) : 0;
    count->data += key.size + value.size;
    count->used += slab_block_size (entry_size (entry));
    count->table_nodes += pages_key_is_owned (key);
    count->table_bytes += pages_key_is_owned (key) ? slab_block_size (entry_size (entry)) : 0;
    uint64_t code = atomic_load_explicit (slot, memory_order_relaxed) >> 56;
    assert (code == index_code (entry_deadline (entry)));
    (void) code;
}

void
store_verify (store_t *self)
{
    s_count_t count = { 0 };
    for (uint64_t at = 0; at < INDEX_END;)
        at = index_visit (&self->index, at, s_count_one, &count);
    assert (count.entries == self->index.live);
    assert (count.expiring == self->expiring);
    assert (self->hidden || count.expiring_bytes == self->expiring_bytes);
    assert (count.data == self->data_bytes);
    assert (count.used == self->used_bytes);
    assert (!self->hidden || !self->pool->is_table_node
            || (count.table_nodes == self->table_nodes && count.table_bytes == self->table_bytes));
}

uint32_t
index_probes (const index_t *self, uint64_t hash)
{
    const index_table_t *table = index_in_table_for (self, index_position (hash));
    uint32_t walked = 0;
    bool ends = table == NULL;
    for (uint32_t bucket = table ? index_in_home (index_position (hash), table) : 0;
         !ends && walked < table->buckets; bucket = (bucket + 1) % table->buckets) {
        for (int at = 0; at < INDEX_BUCKET; at++)
            ends = ends || index_in_load (&table->slots[(size_t) bucket * INDEX_BUCKET + (size_t) at]) == 0;
        walked++;
    }
    return walked;
}
