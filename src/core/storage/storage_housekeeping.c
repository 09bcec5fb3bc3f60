//  storage_housekeeping: background work in small steps: expiry, resizing, compaction, finding large entries.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/queues/consumer_attempts.h"
#include "storage/feeds/archive.h"
#include "storage/feeds/history_budget.h"
#include "storage/feeds/log_tail.h"
#include "storage/companions/companions.h"
#include "storage/companions/job_lease.h"
#include "storage/limits/companion_sweep.h"
#include "storage/limits/memory_targets.h"
#include "storage/limits/metadata_memory.h"
#include "storage/limits/sessions.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/operations/history_end.h"
#include "storage/queues/job_grace.h"
#include "storage/queues/queue_tracker.h"
#include "housekeeping_impl.h"

#define S_TICK_MS 20           // While there is something to sweep, resize or compact
#define S_ROUND_MS 1000        // Approximate time of a round over all tables
#define S_EXPIRED_PER_TICK 512 // Small, so that no request waits long
#define S_EXPIRED_PER_TICK_MAX 4096
#define S_EXPIRED_TICKS 256  // The limit per tick doubles after this many ticks that reached it
#define S_EXPIRED_PAUSE_MS 4 // Lets requests and replication run between two such ticks
#define S_LEASES_PER_TICK 64
#define S_STORES_PER_TICK 64
#define S_MOVED_PER_TICK 512     // Buckets of tables that are being resized
#define S_COMPACTED_PER_TICK 512 // Buckets
#define S_RESTAMPED_PER_TICK 256 // Buckets
#define S_FREED_PER_TICK 2048    // Steps of lazy_free.h, every millisecond while there is something to free
#define S_SEARCH_BUCKETS 32      // Per tick, to find large entries

void
storage_turn (storage_t *self, uint64_t now)
{
    access_clock_time (&self->ages, now);
    atomic_store_explicit (&self->clock, storage_access_clock (self), memory_order_relaxed);
    atomic_store_explicit (&self->clock_tick, now >> ACCESS_CLOCK_TICK_SHIFT, memory_order_release);
    map_free_retired (self);
    past_versions_expire (&self->companions->past_versions, now);
    //  Ordinary transactions need not report
    uint64_t working = (self->pool.transient_bytes + self->companions->past_versions.bytes) >> 20 << 20;
    if (working != self->housekeeping->working_bytes)
        budgets_add_working (self->config.budgets, working - self->housekeeping->working_bytes);
    self->housekeeping->working_bytes = working;
    limits_report_intents (self, now);
    reclaim_turn (self->pool.reclaim);
    limits_turn (self, now);
}

//  Returns the store at the cursor, or NULL at the end of a round or when *steps is used up.
static store_t *
s_next_store (storage_t *self, store_cursor_t *walk, uint32_t *steps)
{
    directory_t *directory = map_directory (self);
    walk->wrapped = false;
    while (directory && *steps) {
        --*steps;
        if (walk->partition >= self->local_partitions) {
            walk->partition = 0;
            walk->map++;
        }
        if (walk->map >= directory->room) {
            walk->map = 0;
            walk->wrapped = true;
            return NULL;
        }
        map_t *map = directory->slots[walk->map];
        if (!map) {
            walk->partition = self->local_partitions; // Skips the rest of the map
            continue;
        }
        store_t *store = map_store (map, walk->partition);
        if (store)
            return store;
        walk->partition++;
    }
    return NULL;
}

//  How many expired entries one tick removes.
static size_t
s_expiry_limit (const storage_t *self)
{
    size_t most = S_EXPIRED_PER_TICK;
    for (uint32_t ticks = S_EXPIRED_TICKS;
         ticks <= self->housekeeping->expired_ticks && most < S_EXPIRED_PER_TICK_MAX;
         ticks += S_EXPIRED_TICKS)
        most *= 2;
    return most;
}

//  Removes expired entries and continues resizing tables. Returns the number of expired entries.
static size_t
s_sweep (storage_t *self, uint64_t now, uint32_t steps)
{
    //  A table takes about index_bytes / 64 buckets. Each tick handles a share, so that a round takes a
    //  second
    uint32_t budget = (uint32_t) (self->pool.index_bytes / 64 / (S_ROUND_MS / S_TICK_MS)) + 256;
    uint32_t moves = S_MOVED_PER_TICK;
    size_t expired = 0;
    size_t most = s_expiry_limit (self);
    while (budget && steps && expired < most) {
        store_t *store = s_next_store (self, &self->housekeeping->sweep, &steps);
        if (!store)
            break;
        uint32_t looked = 0;
        expired += store_sweep (store, now, budget, most - expired, &looked);
        budget -= looked < budget ? looked : budget;
        bool moving = index_moving (&store->index);
        while (moves && (moving = index_step (&store->index, 64)))
            moves -= 64;
        self->housekeeping->moving_seen = self->housekeeping->moving_seen || moving;
        if (store->sweep_place == 0)
            self->housekeeping->sweep.partition++;
    }
    if (self->housekeeping->sweep.wrapped) {
        self->housekeeping->moving = self->housekeeping->moving_seen;
        self->housekeeping->moving_seen = false;
    }
    return expired;
}

//  Returns true if compaction would free memory. After a round that moved nothing, it waits until the usage
//  has changed by an eighth.
static bool
s_is_fragmented (const storage_t *self)
{
    size_t used = slab_used (self->pool.heap), reserved = slab_reserved (self->pool.heap);
    bool changed = used + used / 8 < self->housekeeping->rest_used
                   || reserved > self->housekeeping->rest_reserved + self->housekeeping->rest_reserved / 8;
    return reserved > used + used / 4 + (1u << 20) && changed;
}

//  Compaction has its own budget, so that it never delays expiry.
static void
s_compact (storage_t *self, uint32_t steps)
{
    uint32_t budget = S_COMPACTED_PER_TICK;
    while (budget && steps) {
        store_t *store = s_next_store (self, &self->housekeeping->compact, &steps);
        if (!store)
            break;
        uint32_t share = budget < 64 ? budget : 64;
        self->housekeeping->compact_moved += store_compact (store, &self->housekeeping->compact_position,
                                                            share);
        budget -= share;
        if (self->housekeeping->compact_position == INDEX_END) {
            self->housekeeping->compact_position = 0;
            self->housekeeping->compact.partition++;
        }
    }
    if (!self->housekeeping->compact.wrapped)
        return;
    bool useless = self->housekeeping->compact_moved == 0;
    self->housekeeping->rest_used = useless ? slab_used (self->pool.heap) : 0;
    self->housekeeping->rest_reserved = useless ? slab_reserved (self->pool.heap) : 0;
    self->housekeeping->compact_moved = 0;
}

typedef struct {
    storage_t *storage;
    big_entries_t *big;
    store_t *store;
    uint32_t map;
} s_search_t;

static void
s_check_size (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_search_t *search = arg;
    uint64_t size = draft_guess_size (entry);
    (void) slot;
    queue_tracker_note_entry (search->storage, search->store, hash, entry);
    if (big_entries_wants (search->big, size))
        big_entries_add (search->big, search->map, search->store->partition, hash, entry_key (entry), size);
}

//  Examines a few buckets per tick to find large entries.
static void
s_find_large_entries (storage_t *self)
{
    uint32_t steps = S_SEARCH_BUCKETS;
    for (uint32_t buckets = 0; buckets < S_SEARCH_BUCKETS && steps; buckets++) {
        store_t *store = s_next_store (self, &self->housekeeping->look, &steps);
        if (!store)
            return;
        s_search_t search = { self, &self->op_stats->big, store, ((map_t *) store->map)->number };
        self->housekeeping->look_position = store->hidden ? INDEX_END
                                                          : index_visit (&store->index,
                                                                         self->housekeeping->look_position,
                                                                         s_check_size, &search);
        if (self->housekeeping->look_position >= INDEX_END) {
            self->housekeeping->look_position = 0;
            self->housekeeping->look.partition++;
        }
    }
}

//  Returns the element of an expired lease to its queue with an ordinary ACK, which obeys the same rules as a
//  client's. If that is not possible now, the next sweep finds the lease again.
static void
s_end_lease (storage_t *self, bytes_t map, const entry_t *lease, uint64_t now)
{
    static const options_t release = { .given = OPT_release };
    char receipt[LEASE_RECEIPT_DIGITS];
    buf_t queue = BUF_INIT;
    bytes_t key;
    if (!lease_identify (lease, &key, receipt))
        return;
    buf_add (&queue, key.data, key.size); // The request outlives the lease
    const request_t ack = { .id = 1,
                            .op = OP_ACK,
                            .map = map,
                            .key = buf_bytes (&queue),
                            .has_key = true,
                            .value = value_bytes (bytes_of (receipt, sizeof receipt)) };
    if (!queue.failed)
        storage_execute_own (self, &ack, &release, now);
    buf_clear (&queue);
}

//  Returns true if there is more to do.
static bool
s_sweep_companions (storage_t *self, uint64_t now)
{
    for (unsigned count = 0; count < S_LEASES_PER_TICK && self->companions->due.leases.size; count++) {
        bytes_t map;
        const entry_t *lease = companion_next_lease (self, now, &map);
        if (lease)
            s_end_lease (self, map, lease, now);
    }
    return companion_collect (self, now) || self->companions->due.leases.size;
}

//  Returns the milliseconds until the next call.
static uint64_t
s_tidy (storage_t *self, uint64_t now)
{
    reclaim_tick (self->pool.reclaim);
    bool releasing = memory_release_tick (&self->housekeeping->release, &self->pool,
                                          limits_spare_bytes (self), now);
    directory_t *directory = map_directory (self);
    uint32_t stores = directory ? directory->room * self->local_partitions : 0;
    uint32_t steps = S_STORES_PER_TICK + stores / (S_ROUND_MS / S_TICK_MS);
    job_grace_tick (self, now);
    bool behind = s_sweep (self, now, steps) >= s_expiry_limit (self);
    companion_sort_leases (self);
    self->housekeeping->expired_ticks = behind ? self->housekeeping->expired_ticks + 1 : 0;
    if (self->op_stats) {
        storage_review_large_entries (self, now);
        s_find_large_entries (self);
    }
    size_t idle = storage_sweep_idle (self, S_EXPIRED_PER_TICK, now);
    bool restamping = access_clock_sweep (&self->ages, S_RESTAMPED_PER_TICK);
    bool reviewing = map_review_tick (self, now) || map_has_retired (self);
    bool compacting = !self->companions->due.garbage.size
                      && s_is_fragmented (self); // Garbage is not worth moving
    if (compacting)
        s_compact (self, steps);
    limits_retry_refresh (self);
    storage_review_alarms (self);
    table_limits_review (self, now);
    queue_report_tick (self, now);
    archive_tick (self, now);
    log_tail_tick (self, now);
    history_budget_update (self);
    history_end_tick (self, now);
    bool shrinking = memory_targets_tick (self, now);
    bool retrying = replication_ask_for_room (self, now);
    retrying = sessions_expire (self, now) || retrying;
    retrying = sessions_shed_results (self, now) || retrying;
    bool freeing = lazy_work (&self->pool.lazy, S_FREED_PER_TICK);
    if (shrinking || freeing)
        return 1;
    if (behind || idle >= S_EXPIRED_PER_TICK)
        return S_EXPIRED_PAUSE_MS; // Many entries expire at once: continue soon
    bool sweeping = restamping || reviewing || self->pool.expiring
                    || (map_has_idle_timeouts (self) && self->pool.entries);
    if (sweeping || self->housekeeping->moving || compacting || releasing || retrying
        || reclaim_waiting (self->pool.reclaim))
        return S_TICK_MS;
    if (metadata_is_counted (self) || self->housekeeping->table_limits.is_near)
        return S_ROUND_MS / 4;
    //  Even an empty actor has to review its alarms, because another one may free the memory that they share.
    if (self->pool.entries || self->pool.index_bytes || alarms_any_stands (&self->alarms))
        return S_ROUND_MS / 4;
    return map_count (self) || self->histories.bytes ? S_ROUND_MS : UINT64_MAX;
}

//  Garbage is freed every millisecond. The other work takes larger steps, so it must keep its slower pace.
uint64_t
storage_tick (storage_t *self, uint64_t now)
{
    storage_turn (self, now);
    uint64_t wait = 1;
    if (!self->companions->due.garbage.size || now >= self->companions->due.tidy_at) {
        wait = s_tidy (self, now);
        wait = sooner (wait, kept_lapses_tick (self, now));
        consumer_attempts_tick (self, storage_execute_own, now);
        self->companions->due.tidy_at = now + sooner (wait, S_TICK_MS);
    }
    wait = sooner (wait, hash_sweep_tick (self, now));
    bool had_work = self->companions->due.garbage.size || self->companions->due.leases.size;
    return s_sweep_companions (self, now) || had_work ? 1 : wait;
}
