//  storage_maps: the maps of a storage actor by name.
//
//  The directory is replaced as a whole when maps come or go, so that local readers can use it. A map
//  without entries keeps its name until map_review.c removes it or another map needs the place.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_maps.h"

#include "base/mem.h"
#include "data/partition/intent.h"
#include "removal.h"
#include "monitoring/statistics/stats.h"
#include "limits_impl.h"
#include "storage_limits.h"

#define S_LOOK_MAX 65536 // Most stores examined to find an empty map

static void
s_insert (directory_t *directory, map_t *map)
{
    uint32_t at = (uint32_t) map->hash & (directory->room - 1);
    while (directory->slots[at])
        at = (at + 1) & (directory->room - 1);
    directory->slots[at] = map;
    directory->named++;
}

static void
s_free_directory (void *owner, void *what, size_t size)
{
    (void) owner;
    (void) size;
    mem_free (what);
}

static const map_settings_t *
s_settings (const storage_t *self, bytes_t name)
{
    return self->cluster.view ? view_map (self->cluster.view, name) : NULL;
}

static void
s_apply_settings (storage_t *self, map_t *map)
{
    const map_settings_t *settings = s_settings (self, map_name (map));
    map->ttl = settings ? settings->ttl : 0;
    uint64_t idle = settings && !settings->mirrored ? settings->idle : 0; // Nobody reads a standby
    //  Real time in ticks (data/entries/access_clock.h). Accesses are noted in whole ticks, by local readers
    //  with a clock that may be one turn old
    uint64_t ticks = idle ? ((idle + 255) >> 8) + 2 : 0;
    atomic_store_explicit (&map->idle, (uint32_t) ticks, memory_order_relaxed);
    if (idle && (!self->limits->idle.shortest || idle < self->limits->idle.shortest))
        self->limits->idle.shortest = idle;
}

static map_t *
s_new_map (storage_t *self, bytes_t name)
{
    map_t *map = mem_alloc_zero (1, sizeof (map_t) + self->local_partitions * sizeof (map->stores[0]));
    char *copy = mem_alloc (name.size + 1);
    map_counts_t *counts = mem_alloc_zero (1, sizeof (map_counts_t));
    if (!map || !copy || !counts) {
        mem_free (map);
        mem_free (copy);
        mem_free (counts);
        return NULL;
    }
    memcpy (copy, name.data, name.size);
    copy[name.size] = 0;
    map->hash = hash_key (&self->secret, name);
    map->name = copy;
    map->counts = counts;
    map->name_size = (uint32_t) name.size;
    s_apply_settings (self, map);
    map->notes = STORE_NOTES_TIME;
    if (!limits_begin_map (self, map)) {
        mem_free (map->name);
        mem_free (map->counts);
        mem_free (map);
        return NULL;
    }
    return map;
}

//  While a learner remembers removed entries by the numbers of their maps, no number may pass to another map.
static bool
s_are_numbers_pinned (const storage_t *self)
{
    for (uint32_t local = 0; local < self->local_partitions; local++)
        if (self->partitions[local].follower.by_number)
            return true;
    return false;
}

//  Finds a map without entries in any role. NULL: not found; the next search continues after it.
static map_t *
s_find_empty (storage_t *self, const directory_t *directory)
{
    if (s_are_numbers_pinned (self))
        return NULL;
    uint32_t looked = 0;
    for (uint32_t maps = 0; maps < directory->count && looked < S_LOOK_MAX; maps++) {
        map_t *map = directory->slots[directory->room + self->limits->spare_at++ % directory->count];
        uint32_t local = 0;
        for (; local < self->local_partitions && !map->held; local++) {
            const store_t *store = map_store (map, local);
            if (store && (store_entries (store) || store->index.returning))
                break;
        }
        if (local == self->local_partitions)
            return map;
        looked += local + 1;
    }
    return NULL;
}

//  The map is no longer in the directory.
static void
s_retire (storage_t *self, map_t *map)
{
    limits_end_map (self, map);
    map_use_close (&map->use, self->config.budgets);
    map->next = self->limits->retired;
    self->limits->retired = map;
    self->last_map = NULL;
    self->intents = map == self->intents ? NULL : self->intents;
    atomic_fetch_add_explicit (&self->maps_gone, 1, memory_order_seq_cst);
}

static void
s_free_retired (void *owner, void *what, size_t size)
{
    map_t *map = what;
    (void) owner;
    (void) size;
    weights_close (&map->weights);
    mem_free (map->name);
    mem_free (map->counts);
    mem_free (map);
}

void
map_free_retired (storage_t *self)
{
    while (self->limits->retired) {
        map_t *map = self->limits->retired;
        self->limits->retired = map->next;
        for (uint32_t local = 0; local < self->local_partitions; local++)
            if (map_store (map, local))
                map_drop_store (map, local);
        reclaim_later (self->pool.reclaim, s_free_retired, NULL, map, sizeof (map_t));
    }
}

void
map_free_all (storage_t *self)
{
    directory_t *directory = map_directory (self);
    for (uint32_t at = 0; directory && at < directory->room; at++)
        if (directory->slots[at])
            s_retire (self, directory->slots[at]);
    if (self->limits->vacant)
        s_retire (self, self->limits->vacant);
    map_free_retired (self);
    atomic_store_explicit (&self->directory, NULL, memory_order_relaxed);
    mem_free (directory);
}

//  Copies the maps by number, with room for one more. Returns NULL if out of memory.
static directory_t *
s_copy_directory (storage_t *self)
{
    const directory_t *old = map_directory (self);
    uint32_t count = old ? old->count : 0, room = 8;
    while (room < (count + 1) * 2)
        room *= 2;
    directory_t *directory = mem_alloc_zero (1, sizeof (directory_t) + 2 * room * sizeof (map_t *));
    if (!directory)
        return NULL;
    directory->room = room;
    directory->count = count;
    if (old)
        memcpy (directory->slots + room, old->slots + old->room, count * sizeof (map_t *));
    return directory;
}

//  Indexes the copy by name, and replaces the directory with it.
static void
s_publish (storage_t *self, directory_t *directory)
{
    directory_t *old = map_directory (self);
    for (uint32_t number = 0; number < directory->count; number++)
        if (directory->slots[directory->room + number] != self->limits->vacant)
            s_insert (directory, directory->slots[directory->room + number]);
    atomic_store_explicit (&self->directory, directory, memory_order_release);
    if (old)
        reclaim_later (self->pool.reclaim, s_free_directory, NULL, old, sizeof (directory_t));
}

//  NULL: out of memory. empty: the map that gives up its name, or NULL.
static map_t *
s_make (storage_t *self, bytes_t name, map_t *empty)
{
    directory_t *directory = s_copy_directory (self);
    map_t *map = directory ? s_new_map (self, name) : NULL;
    if (!map) {
        mem_free (directory);
        return NULL;
    }
    map_use_open (&map->use, self->config.budgets, name, self->ages.now);
    map_t **numbered = directory->slots + directory->room, *replaced = empty ? empty : self->limits->vacant;
    while (map->number < directory->count && numbered[map->number] != replaced)
        map->number++;
    numbered[map->number] = map;
    directory->count += map->number == directory->count;
    if (bytes_equal (name, intent_map ()))
        self->intents = map;
    s_publish (self, directory);
    if (empty)
        s_retire (self, empty);
    return map;
}

void
map_remove (storage_t *self, map_t *const *maps, uint32_t count)
{
    if (s_are_numbers_pinned (self)
        || (!self->limits->vacant && !(self->limits->vacant = s_new_map (self, bytes_str ("")))))
        return;
    self->limits->vacant->held = true;
    directory_t *directory = s_copy_directory (self);
    if (!directory)
        return;
    for (uint32_t at = 0; at < count; at++)
        directory->slots[directory->room + maps[at]->number] = self->limits->vacant;
    s_publish (self, directory);
    for (uint32_t at = 0; at < count; at++)
        s_retire (self, maps[at]);
}

bool
map_store_at (void *owner, uint64_t number, store_t **store)
{
    storage_t *self = owner;
    uint32_t partitions = self->local_partitions;
    const map_t *map = partitions ? map_numbered (self, (uint32_t) (number / partitions)) : NULL;
    *store = map ? map_store (map, (uint32_t) (number % partitions)) : NULL;
    return map != NULL;
}

//  True if the limit is reached; *empty: a map that can give up its name, or NULL.
static bool
s_is_full (storage_t *self, map_t **empty)
{
    const directory_t *directory = map_directory (self);
    bool full = directory && directory->named >= self->config.maps_max;
    *empty = full ? s_find_empty (self, directory) : NULL;
    return full;
}

map_t *
map_make (storage_t *self, bytes_t name, unsigned *status)
{
    map_t *empty;
    //  Transactions on existing maps need the map of intents, even if they only delete.
    bool full = s_is_full (self, &empty) && !bytes_equal (name, intent_map ());
    *status = full && !empty ? ZGRID_TOOBIG : ZGRID_NOMEM;
    return full && !empty ? NULL : s_make (self, name, empty);
}

map_t *
map_find_or_copy (storage_t *self, bytes_t name)
{
    map_t *map = map_find (self, name), *empty;
    if (map)
        return map;
    s_is_full (self, &empty);
    return s_make (self, name, empty);
}

void
call_count_miss (op_context_t *call)
{
    storage_t *self = call->storage;
    unsigned status;
    //  The counters belong to the map, so this actor needs it too. A read must not create a map that the node
    //  does not have, nor displace another one.
    if (!call->map && self->config.budgets && map_count (self) < self->config.maps_max
        && budgets_have_map (self->config.budgets, call->request->map))
        call->map = map_make (self, call->request->map, &status);
    if (call->map && !call->store)
        map_use_note (&call->map->use, self->ages.now);
    CALL_COUNT (call, get_misses);
}

store_t *
map_make_store (storage_t *self, map_t *map, uint32_t local)
{
    store_t *store = map_store (map, local);
    if (store)
        return store;
    store = store_new (&self->pool);
    if (!store)
        return NULL;
    map_use_note (&map->use, self->ages.now);
    store->map = map;
    store->partition = local;
    store->transient = map == self->intents;
    store->hidden = is_companion (map_name (map));
    atomic_store_explicit (&store->notes, map->notes, memory_order_relaxed);
    store_count (store, self->partitions[local].memory->is_counted ? &map->tally : NULL);
    atomic_store_explicit (&map->stores[local], store, memory_order_release);
    return store;
}

bool
storage_has_entries (storage_t *self, bytes_t name)
{
    companion_name_t companion;
    const map_t *maps[] = { map_find (self, name), map_find (self, companion_name (name, &companion)) };
    for (unsigned at = 0; at < 2; at++)
        for (uint32_t local = 0; maps[at] && local < self->local_partitions; local++)
            if (map_store (maps[at], local) && store_entries (map_store (maps[at], local)))
                return true;
    return false;
}

//  Replies that there is no room for a map. Returns false.
static bool
s_refuse_map (op_context_t *call, bytes_t name, unsigned status)
{
    storage_t *self = call->storage;
    if (status == ZGRID_NOMEM)
        return call_refuse_no_memory (call);
    alarms_raise (&self->alarms, FINDING_MAPS, map_count (self), self->config.maps_max, name,
                  call->moment.now);
    return call_refuse (call, status, "cannot create another map: limits.maps is reached");
}

bool
call_make_store (op_context_t *call)
{
    if (call->store)
        return true;
    storage_t *self = call->storage;
    unsigned status = ZGRID_NOMEM;
    if (!call->map) // A transaction that has been decided is finished even if that exceeds limits.maps
        call->map = call->decided ? map_find_or_copy (self, call->request->map)
                                  : map_make (self, call->request->map, &status);
    uint32_t local = (uint32_t) (call->partition - self->partitions);
    call->store = call->map ? map_make_store (self, call->map, local) : NULL;
    return call->store || s_refuse_map (call, call->request->map, call->map ? ZGRID_NOMEM : status);
}

bool
call_hold_map (op_context_t *call, bytes_t name)
{
    storage_t *self = call->storage;
    unsigned status = ZGRID_NOMEM;
    map_t *map = map_find (self, name);
    if (!map)
        map = map_make (self, name, &status);
    if (!map || !map_make_store (self, map, (uint32_t) (call->partition - self->partitions)))
        return s_refuse_map (call, name, map ? ZGRID_NOMEM : status);
    map->held = true;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Settings of maps in the view: the default TTL, and the idle time.

#define S_TICK_MS 20
#define S_ROUND_MIN_MS 2000
#define S_ROUND_MAX_MS 30000
#define S_SLICE 16 // Buckets between two checks of the number removed

void
storage_apply_settings (storage_t *self)
{
    self->limits->idle.shortest = 0;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)); number++)
        s_apply_settings (self, map);
}

uint64_t
entry_idle (const storage_t *self, const partition_t *part, const entry_t *entry, uint64_t now)
{
    uint64_t idle = access_clock_since (&self->ages, entry_access (entry));
    uint64_t seen = now > part->primary.since ? now - part->primary.since : 0;
    return idle < seen ? idle : seen;
}

//  ------------------------------------------------------------------------------------------------
//  The sweep

typedef struct {
    storage_t *storage;
    store_t *store;
    uint64_t now;
    size_t removed;
} s_sweep_t;

static void
s_sweep_one (void *arg, slot_t *slot, entry_t *entry)
{
    s_sweep_t *sweep = arg;
    store_t *store = sweep->store;
    const partition_t *part = &sweep->storage->partitions[store->partition];
    lookup_t place = { .slot = slot, .entry = entry };
    if (entry_is_idle (sweep->storage, store->map, part, entry, sweep->now)
        && replica_remove (sweep->storage, store, &place, REMOVAL_IDLE, sweep->now))
        sweep->removed++;
}

//  The next store to examine; NULL: the round or the steps are over.
static store_t *
s_next (storage_t *self, uint32_t *steps)
{
    for (; *steps; --*steps) {
        map_t *map = map_numbered (self, self->limits->idle.map);
        if (!map) {
            self->limits->idle.map = self->limits->idle.partition = 0;
            return NULL;
        }
        if (self->limits->idle.partition >= self->local_partitions
            || !atomic_load_explicit (&map->idle, memory_order_relaxed)) {
            self->limits->idle.map++;
            self->limits->idle.partition = 0;
            continue;
        }
        store_t *store = map_store (map, self->limits->idle.partition);
        if (store && self->partitions[self->limits->idle.partition].role == ROLE_PRIMARY)
            return store;
        self->limits->idle.partition++;
        self->limits->idle.place = 0;
    }
    return NULL;
}

size_t
storage_sweep_idle (storage_t *self, size_t most, uint64_t now)
{
    if (!self->limits->idle.shortest)
        return 0;
    uint64_t round = self->limits->idle.shortest / 4;
    round = round < S_ROUND_MIN_MS ? S_ROUND_MIN_MS : round > S_ROUND_MAX_MS ? S_ROUND_MAX_MS : round;
    uint64_t ticks = round / S_TICK_MS;
    directory_t *directory = map_directory (self);
    uint64_t places = directory ? (uint64_t) directory->count * self->local_partitions : 0;
    //  A table takes about index_bytes / 64 buckets
    uint64_t budget = self->pool.index_bytes / 64 / ticks + 4 * S_SLICE;
    uint32_t steps = (uint32_t) (places / ticks) + 64;
    s_sweep_t sweep = { .storage = self, .now = now };
    while (budget && steps && sweep.removed < most && (sweep.store = s_next (self, &steps))) {
        steps--;
        self->limits->idle.place = index_each (&sweep.store->index, self->limits->idle.place, S_SLICE,
                                               s_sweep_one, &sweep);
        budget -= budget < S_SLICE ? budget : S_SLICE;
        if (self->limits->idle.place == 0)
            self->limits->idle.partition++;
    }
    return sweep.removed;
}

//  At limits.maps an empty map gives up its name, and the owner is still empty before its first write.
store_t *
companion_make_store (storage_t *storage, const partition_t *part, bytes_t map)
{
    companion_name_t name;
    map_t *owner = map_find (storage, map);
    bool was_held = owner && owner->held;
    if (owner)
        owner->held = true;
    map_t *companion = map_find_or_copy (storage, companion_name (map, &name));
    if (owner)
        owner->held = was_held;
    return companion ? map_make_store (storage, companion, (uint32_t) (part - storage->partitions)) : NULL;
}

bool
map_has_retired (const storage_t *self)
{
    return self->limits->retired != NULL;
}

bool
map_has_idle_timeouts (const storage_t *self)
{
    return self->limits->idle.shortest != 0;
}
