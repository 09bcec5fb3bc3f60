//  storage_limits: applies the limits and eviction policies of maps and of the node, as the view has them.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_limits.h"

#include "base/fault_rules.h"
#include "base/mem.h"
#include "protocol/feature.h"
#include "storage/ap/ap.h"
#include "storage/commit/intents.h"
#include "companion_sweep.h"
#include "expiring_room.h"
#include "limits_impl.h"

const size_t limits_state_size = sizeof (struct limits);

//  Adds or subtracts the entries of a partition when this actor becomes its primary or ceases to be.
static void
s_count_partition (storage_t *self, uint32_t local, bool count)
{
    directory_t *directory = map_directory (self);
    self->partitions[local].primary.counted = count;
    for (uint32_t number = 0; directory && number < directory->count; number++) {
        map_t *map = directory->slots[directory->room + number];
        store_t *store = map_store (map, local);
        if (store)
            store_count (store, count ? &map->tally : NULL);
    }
}

//  Of the cluster's policy and this member's, the one that keeps more entries applies. A new configuration
//  may come with a lower limit, and evictions cannot be undone. Returns true if the policy has changed.
static bool
s_follow_policy (storage_t *self)
{
    map_policy_t agreed = view_policy (self->cluster.view), before = self->limits->eviction.policy;
    bool is_own = agreed == MAP_POLICY_NODE || map_policy_keeps_more (self->config.policy, agreed)
                  || LEFT_OUT (agreed_policy);
    eviction_set_policy (&self->limits->eviction, is_own ? self->config.policy : agreed);
    return self->limits->eviction.policy != before;
}

static member_fit_t
s_own_fit (const storage_t *self, const view_t *view)
{
    const member_t *own = view_member (view, self->cluster.self);
    bool is_checked = own && view->level >= FEATURE_CLUSTER_SETTINGS && view->members_count > 1;
    return is_checked && !LEFT_OUT (too_small) ? own->fit : FIT_ENOUGH;
}

void
limits_refresh (storage_t *self)
{
    const view_t *view = self->cluster.view;
    directory_t *directory = map_directory (self);
    self->limits->primaries = 0;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        bool primary = self->partitions[local].role == ROLE_PRIMARY;
        self->limits->primaries += primary;
        if (primary != self->partitions[local].primary.counted)
            s_count_partition (self, local, primary);
    }
    self->limits->node_primaries = 0;
    for (uint32_t partition = 0; partition < self->config.partitions; partition++)
        self->limits->node_primaries += view->parts[partition].primary == self->cluster.self;
    self->limits->limits_due = false;
    self->limits->fit = (uint8_t) s_own_fit (self, view);
    if (!s_follow_policy (self) && view->maps_count == 0 && !self->limits->maps_declared)
        return;
    self->limits->maps_declared = view->maps_count > 0;
    for (uint32_t number = 0; directory && number < directory->count; number++) {
        map_t *map = directory->slots[directory->room + number];
        if (!limits_apply (self, map, view_map (view, map_name (map))))
            self->limits->limits_due = true; // Retried at the next tick
    }
}

static void
s_set_node_portions (storage_t *self)
{
    budget_pair_t *node = self->config.budgets ? budgets_node (self->config.budgets) : NULL;
    portion_set (&self->limits->entries, node ? &node->entries : NULL, self->config.entries_limit);
    portion_set (&self->limits->bytes, node ? &node->bytes : NULL, self->config.memory_limit);
}

void
limits_open (storage_t *self)
{
    eviction_open (&self->limits->eviction, NULL, &self->pool.index_bytes);
    eviction_set_policy (&self->limits->eviction, self->config.policy);
    self->limits->fit = self->config.member ? FIT_UNCHECKED : FIT_ENOUGH;
    self->limits->primaries = self->local_partitions;
    self->limits->node_primaries = self->config.partitions;
    s_set_node_portions (self);
    for (uint32_t local = 0; local < self->local_partitions; local++)
        self->partitions[local].primary.counted = true;
}

void
limits_close (storage_t *self)
{
    while (self->limits->evictors_count)
        limits_end_map (self, self->limits->evictors[0]->map);
    mem_free (self->limits->evictors);
    portion_set (&self->limits->entries, NULL, 0);
    portion_set (&self->limits->bytes, NULL, 0);
    expiring_room_withdraw (self, &self->limits->eviction);
    eviction_close (&self->limits->eviction);
}

bool
limits_begin_map (storage_t *self, map_t *map)
{
    static const map_settings_t s_usual = { .policy = MAP_POLICY_NODE };
    const view_t *view = self->cluster.view;
    return limits_apply (self, map, view ? view_map (view, map_name (map)) : &s_usual);
}

//  ------------------------------------------------------------------------------------------------
//  Enforcing limits. The node's limits cover everything that this actor holds: entries, and the bytes of
//  entries, tables and queues (used_bytes + index_bytes), including maps in ap mode. A map's limits cover the
//  partitions whose primary is here, without tables. Compaction keeps the unused rest small.

#define S_EVICT_MAX 64    // Most evictions for a small write, and one more for each
#define S_EVICT_BYTES 32  // bytes of a large one
#define S_EVICT_TURN 1024 // Extra evictions for all large writes of a turn; ticks evict the rest
#define S_EVICT_MOST 4096 // Evictions for a chunk from another member
#define S_EVICT_TICK 512  // Evictions per step when a limit has become smaller
#define S_FREE_STEPS 64   // Steps of lazy_free.h between two checks of the limit
#define S_FREE_SLICES 256 // Most such rounds for one write
#define S_BORROW 16       // Borrowing stops when the limit is exceeded by this fraction of it
#define S_HEADROOM 128    // At most this fraction of a limit is freed in advance
#define S_FOLLOW_MAX 8    // Maps with limits whose portions are adjusted in one turn

#define S_MAP_FULL "the map has reached its max_entries or max_bytes limit"
#define S_NODE_FULL "reached memory.limit, memory.process or memory.entries"

typedef enum { S_HAS_ROOM, S_NO_ROOM, S_ROOM_LATER } s_room_t;
typedef struct {
    uint64_t entries, bytes;
} s_usage_t;

typedef struct {
    eviction_t *eviction; // NULL: the node
    portion_t *entries, *bytes;
} s_limit_t;

static s_limit_t
s_node_limit (storage_t *self)
{
    return (s_limit_t) { NULL, &self->limits->entries, &self->limits->bytes };
}

static s_limit_t
s_map_limit (eviction_t *eviction)
{
    return (s_limit_t) { eviction, &eviction->entries, &eviction->bytes };
}

#define S_INTENT_BYTES_EXEMPT (UINT64_C (256) << 20)

static s_usage_t
s_usage (const storage_t *self, const eviction_t *eviction)
{
    const pool_t *pool = &self->pool;
    if (eviction)
        return (s_usage_t) { eviction->all.entries, eviction->all.used_bytes };
    s_usage_t usage = { pool->entries, pool->used_bytes + pool->index_bytes };
    //  An intent counts only for what it will store. Otherwise a transaction that removes data could not run
    //  when memory is full, or would evict other keys.
    if (self->intents) {
        usage.entries += intents_promised (self).entries - self->intents->tally.entries;
        usage.bytes += intents_promised (self).bytes - sooner (pool->transient_bytes, S_INTENT_BYTES_EXEMPT);
    }
    if (self->ap) {
        pool = ap_pool (self->ap);
        usage.entries += pool->entries;
        usage.bytes += pool->used_bytes + pool->index_bytes;
    }
    return usage;
}

uint64_t
limits_spare_bytes (const storage_t *self)
{
    uint64_t room = portion_room (&self->limits->bytes, s_usage (self, NULL).bytes);
    return self->limits->bytes.budget ? room / self->config.actors : room;
}

//  The debt counts as free, or one large write would make the node look full to locks, sessions and workers.
static int64_t
s_left (const portion_t *portion, uint64_t used)
{
    int64_t unassigned = portion->budget ? atomic_load (&portion->budget->left) : 0;
    return portion->share ? (int64_t) (portion->held - used + eviction_debt (portion)) + unassigned
                          : INT64_MAX;
}

int64_t
limits_bytes_left (const storage_t *self)
{
    return s_left (&self->limits->bytes, s_usage (self, NULL).bytes);
}

int64_t
limits_entries_left (const storage_t *self)
{
    return s_left (&self->limits->entries, s_usage (self, NULL).entries);
}

room_t
limits_excess (const storage_t *self)
{
    int64_t entries = limits_entries_left (self), bytes = limits_bytes_left (self);
    return (room_t) { .entries = entries < 0 ? (uint64_t) -entries : 0,
                      .bytes = bytes < 0 ? (uint64_t) -bytes : 0 };
}

bool
limits_have_grace (const storage_t *self, int64_t bytes_left, uint64_t now)
{
    int64_t grace = (int64_t) budgets_grace (self->config.budgets, now);
    return grace && bytes_left >= -grace;
}

static bool
s_fits (const s_limit_t *limit, s_usage_t usage, s_usage_t more)
{
    return portion_covers (limit->entries, usage.entries + more.entries)
           && portion_covers (limit->bytes, usage.bytes + more.bytes);
}

//  ------------------------------------------------------------------------------------------------
//  Eviction for the node's limits

//  Chooses an eviction state at random, weighted by its number of entries.
static eviction_t *
s_any_evictor (storage_t *self)
{
    eviction_t *node = &self->limits->eviction;
    uint64_t sum = eviction_candidates (node);
    for (uint32_t at = 0; at < self->limits->evictors_count; at++)
        sum += eviction_candidates (self->limits->evictors[at]);
    uint64_t pick = sum ? eviction_random (self) % sum : 0;
    for (uint32_t at = 0; sum && at < self->limits->evictors_count; at++) {
        eviction_t *eviction = self->limits->evictors[at];
        if (pick < eviction_candidates (eviction))
            return eviction;
        pick -= eviction_candidates (eviction);
    }
    return node;
}

static bool
s_evict_for_node (storage_t *self, eviction_t *eviction, const entry_t *keep, uint64_t now)
{
    return !(eviction->map && map_is_protected (eviction->map)) && eviction_evict (self, eviction, keep, now);
}

static bool
s_evict_any (storage_t *self, const entry_t *keep, uint64_t now)
{
    if (s_evict_for_node (self, s_any_evictor (self), keep, now)
        || s_evict_for_node (self, &self->limits->eviction, keep, now))
        return true;
    for (uint32_t at = 0; at < self->limits->evictors_count; at++)
        if (s_evict_for_node (self, self->limits->evictors[at], keep, now))
            return true;
    self->limits->followed.eviction_failed = true;
    return false;
}

static bool
s_is_far_too_small (const portion_t *portion, int64_t left)
{
    int64_t used = (int64_t) portion_most (portion) - left;
    return portion->share && used > FIT_FACTOR * (int64_t) portion_capacity (portion);
}

//  A member that may be told to give up its replicas waits for that verdict (replication 21).
static bool
s_may_evict (const storage_t *self)
{
    if (self->limits->fit != FIT_UNCHECKED)
        return self->limits->fit == FIT_ENOUGH;
    return !self->cluster.learning && !s_is_far_too_small (&self->limits->bytes, limits_bytes_left (self))
           && !s_is_far_too_small (&self->limits->entries, limits_entries_left (self));
}

static bool
s_evict (storage_t *self, eviction_t *eviction, const entry_t *keep, uint64_t now)
{
    if (companion_free_garbage (self, now))
        return true;
    if (eviction)
        return eviction_evict (self, eviction, keep, now);
    bool evicted = s_may_evict (self) && s_evict_any (self, keep, now);
    self->limits->cannot_evict |= !evicted;
    return evicted;
}

static uint64_t
s_missing (const storage_t *self, uint64_t bytes)
{
    int64_t left = limits_bytes_left (self);
    return left < (int64_t) bytes ? (uint64_t) ((int64_t) bytes - left) : 0;
}

//  It frees no more than the new data needs. An excess from before is left to the ticks of all actors.
uint64_t
limits_evict_for (storage_t *self, uint64_t bytes, uint64_t now)
{
    uint64_t before = s_usage (self, NULL).bytes;
    for (unsigned count = 0; count < S_EVICT_MOST && s_missing (self, bytes); count++)
        if (s_usage (self, NULL).bytes + bytes <= before || !s_evict (self, NULL, NULL, now))
            break;
    return s_missing (self, bytes);
}

bool
limits_is_far_over (const storage_t *self)
{
    return s_missing (self, 0) > portion_most (&self->limits->bytes) / S_BORROW;
}

static bool
s_is_evictable (storage_t *self, uint64_t bytes, uint64_t now)
{
    footprint_measure (self, now);
    return s_missing (self, bytes) <= footprint_node_evictable (self);
}

bool
limits_can_borrow (storage_t *self, uint64_t bytes, uint64_t now)
{
    return !limits_is_far_over (self) && s_is_evictable (self, bytes, now);
}

//  The measurement may be out of date, so it must cover the loan with a margin.
static bool
s_can_borrow_entries (storage_t *self, uint64_t entries, uint64_t now)
{
    int64_t debt = -limits_entries_left (self),
            most = (int64_t) (portion_most (&self->limits->entries) / S_BORROW);
    footprint_measure (self, now);
    return debt <= most
           && (int64_t) entries + 2 * most <= (int64_t) footprint_node_basis (self).reducible.entries;
}

//  ------------------------------------------------------------------------------------------------
//  Writes

//  A reduction spreads its evictions over all replicas, so a write must not add its own to them.
static bool
s_is_reducing (const storage_t *self, const s_limit_t *limit)
{
    return !limit->eviction && self->limits->reduction.stage != REDUCTION_NONE;
}

static bool
s_expiring_covers (storage_t *self, const s_limit_t *limit, s_usage_t usage, s_usage_t more)
{
    return expiring_room_covers (self, limit->eviction ? limit->eviction : &self->limits->eviction,
                                 (room_t) { usage.entries, usage.bytes },
                                 (room_t) { more.entries, more.bytes });
}

//  Measurements lag behind a burst of writes, so a node that evicts by default needs them only to go far
//  beyond its limit. That happens when queues or maps without a policy have taken all the memory.
static bool
s_others_will_evict (storage_t *self, const s_limit_t *limit, s_usage_t usage, s_usage_t more, uint64_t now)
{
    if (s_expiring_covers (self, limit, usage, more))
        return true;
    if (limit->eviction)
        return map_policy_evicts_all (limit->eviction->policy);
    if (s_is_reducing (self, limit)
        && reduction_will_cover (self, limits_excess (self), (room_t) { more.entries, more.bytes }))
        return true;
    if (map_policy_evicts_all (limits_policy (self)))
        return !limits_is_far_over (self) || s_is_evictable (self, more.bytes, now);
    bool lacks_entries = !portion_covers (limit->entries, usage.entries + more.entries);
    bool lacks_bytes = s_missing (self, more.bytes) > 0;
    return (lacks_entries || lacks_bytes)
           && (!lacks_entries || s_can_borrow_entries (self, more.entries, now))
           && (!lacks_bytes || limits_can_borrow (self, more.bytes, now));
}

//  This actor has nothing to evict, but others have, and will.
static bool
s_overdraw (storage_t *self, const s_limit_t *limit, s_usage_t usage, s_usage_t more, uint64_t now)
{
    if (!limit->bytes->budget || !s_others_will_evict (self, limit, usage, more, now))
        return false;
    if (limit->entries->share)
        portion_overdraw (limit->entries, usage.entries + more.entries);
    if (limit->bytes->share)
        portion_overdraw (limit->bytes, usage.bytes + more.bytes);
    return true;
}

static bool
s_is_in_debt (const portion_t *portion, uint64_t tolerance)
{
    int64_t left = portion->budget && portion->share ? atomic_load (&portion->budget->left) : 0;
    return left < 0 && (uint64_t) -left >= portion_most (portion) / S_BORROW + tolerance;
}

//  For an actor that cannot evict anything. If it holds queues, the other actors may hold only queues too,
//  and then nobody would ever repay what it overdraws.
static bool
s_is_full_of_queues (const storage_t *self, const s_limit_t *limit, const entry_t *keep)
{
    return limit->eviction && limit->eviction->all.entries > (keep && !entry_is_queue (keep))
           && (s_is_in_debt (limit->entries, self->config.actors) || s_is_in_debt (limit->bytes, 1));
}

//  This is enough if a table that grew, or a limit that shrank, needs more than one write can evict.
static bool
s_has_not_grown (s_usage_t before, s_usage_t after, s_usage_t more)
{
    return after.entries + more.entries <= before.entries && after.bytes + more.bytes <= before.bytes;
}

//  Leaves the remaining evictions for a write to the ticks. The write need not wait for them, so small writes
//  cannot take its room. As in s_others_will_evict, measurements decide only where there is reason for doubt.
static s_room_t
s_evict_later (storage_t *self, const s_limit_t *limit, s_usage_t before, s_usage_t more, uint64_t now)
{
    s_usage_t usage = s_usage (self, limit->eviction);
    if (s_has_not_grown (before, usage, more))
        return S_HAS_ROOM;
    bool lacks_entries = usage.entries + more.entries > before.entries
                         && !portion_covers (limit->entries, usage.entries + more.entries);
    if (!eviction_debt_may_grow (self, limit->bytes, now) || (lacks_entries && !self->limits->cannot_wait))
        return S_ROOM_LATER;
    bool is_cache = limit->bytes->budget && map_policy_evicts_all (limits_policy (self));
    if (limit->eviction && limit->eviction->policy == MAP_POLICY_VOLATILE_LRU
        && !s_expiring_covers (self, limit, usage, more))
        return S_NO_ROOM;
    if (!limit->eviction && (!is_cache || limits_is_far_over (self))
        && !eviction_debt_can_be_repaid (self, sooner (more.bytes, s_missing (self, more.bytes)), now))
        return S_NO_ROOM;
    if (lacks_entries)
        portion_overdraw (limit->entries, usage.entries + more.entries);
    eviction_debt_add (self, limit->bytes, before.bytes, usage.bytes, more.bytes, now);
    return S_HAS_ROOM;
}

//  largest: size of the largest new entry in bytes.
static s_room_t
s_make_room (storage_t *self, const s_limit_t *limit, const entry_t *keep, s_usage_t more, size_t largest,
             uint64_t now)
{
    s_usage_t before = s_usage (self, limit->eviction), after = before;
    if ((more.entries == 0 && more.bytes == 0) || s_fits (limit, before, more))
        return S_HAS_ROOM;
    if (limit->bytes->share && largest > portion_most (limit->bytes))
        return S_NO_ROOM;
    uint64_t most = S_EVICT_MAX + more.entries + largest / S_EVICT_BYTES, tables = self->pool.index_bytes;
    bool left = true; // There may be more to evict
    for (uint64_t count = 0; left && count < most && !s_fits (limit, after, more); count++) {
        if (s_is_reducing (self, limit) && s_has_not_grown (before, after, more))
            break;
        //  The extra evictions are not worth starting if those so far show that they would not be enough.
        if (count >= S_EVICT_MAX + more.entries
            && ((before.bytes - after.bytes) * (S_EVICT_TURN / S_EVICT_MAX) < more.bytes
                || self->limits->extra_evictions++ >= S_EVICT_TURN))
            return s_evict_later (self, limit, before, more, now);
        left = s_evict (self, limit->eviction, keep, now);
        after = s_usage (self, limit->eviction);
    }
    if (!limit->eviction && self->pool.index_bytes > tables) // S3-FIFO has enlarged its table of evicted keys
        before.bytes += self->pool.index_bytes - tables;
    //  A collection grows in small steps and is spared while it does, so it could overdraw without end.
    bool outgrows = keep && entry_is_collection (keep) && limit->bytes->share
                    && after.bytes + more.bytes > portion_most (limit->bytes);
    outgrows = outgrows || (!left && s_is_full_of_queues (self, limit, keep));
    bool has_room = s_fits (limit, after, more) || s_has_not_grown (before, after, more)
                    || (!left && !outgrows && s_overdraw (self, limit, after, more, now));
    return has_room ? S_HAS_ROOM : S_NO_ROOM;
}

//  Of all actors, if the limit is shared.
static void
s_raise (storage_t *self, finding_kind_t kind, const portion_t *portion, uint64_t used, bytes_t map,
         uint64_t now)
{
    budget_t *budget = portion->budget;
    uint64_t limit = budget ? atomic_load (&budget->limit) : portion->share;
    used = budget ? limit - (uint64_t) atomic_load (&budget->left) : used;
    alarms_raise (&self->alarms, kind, used + (kind == FINDING_MEMORY ? metadata_node_bytes (self) : 0),
                  limit, map, now);
}

static const char *
s_make_map_room (storage_t *self, const map_t *map, const entry_t *keep, s_usage_t more, size_t largest,
                 uint64_t now)
{
    if (!map->eviction || (!map->eviction->entries.share && !map->eviction->bytes.share))
        return NULL;
    s_limit_t limit = s_map_limit (map->eviction);
    s_room_t room = s_make_room (self, &limit, keep, more, largest, now);
    if (room != S_NO_ROOM)
        return room == S_HAS_ROOM ? NULL : EVICTION_DEBT_REFUSAL;
    s_usage_t usage = s_usage (self, limit.eviction);
    bool entries = limit.entries->share && portion_room (limit.entries, usage.entries) < more.entries;
    self->limits->alarm_map_bytes = more.bytes;
    s_raise (self, FINDING_MAP_FULL, entries ? limit.entries : limit.bytes,
             entries ? usage.entries : usage.bytes, map_name (map), now);
    alarms_stand (&self->alarms, FINDING_MAP_FULL, !eviction_is_active (map->eviction));
    return S_MAP_FULL;
}

//  Destroyed data counts until it is freed, so a write first frees as much as it stores. For a large value
//  that would take long: the rest exceeds the limit until ticks have freed it.
static void
s_free_destroyed (storage_t *self, uint64_t more)
{
    pool_t *pool = &self->pool;
    bool left = pool->lazy_bytes > 0;
    for (unsigned slice = 0;
         left && slice < S_FREE_SLICES
         && portion_room (&self->limits->bytes, s_usage (self, NULL).bytes) < pool->lazy_bytes + more;
         slice++)
        left = lazy_work (&pool->lazy, S_FREE_STEPS);
}

//  Memory that can be evicted makes room without an operator.
static bool
s_evicts (const storage_t *self)
{
    bool evicts = eviction_is_active (&self->limits->eviction);
    for (uint32_t at = 0; at < self->limits->evictors_count; at++)
        evicts = evicts || eviction_is_active (self->limits->evictors[at]);
    return evicts;
}

void
storage_alarm_full (storage_t *self, uint64_t bytes, uint64_t now)
{
    s_usage_t usage = s_usage (self, NULL);
    bool entries = self->limits->entries.share && portion_room (&self->limits->entries, usage.entries) == 0;
    finding_kind_t kind = entries ? FINDING_ENTRIES : FINDING_MEMORY;
    s_raise (self, kind, entries ? &self->limits->entries : &self->limits->bytes,
             entries ? usage.entries : usage.bytes, bytes_of (NULL, 0), now);
    alarms_stand (&self->alarms, kind, !s_evicts (self)); // So that it ends as soon as there is room
    self->limits->alarm_bytes = entries ? self->limits->alarm_bytes : bytes;
}

static const char *
s_make_node_room (storage_t *self, const entry_t *keep, s_usage_t more, size_t largest, uint64_t now)
{
    s_limit_t limit = s_node_limit (self);
    if (limit.bytes->share)
        s_free_destroyed (self, more.bytes);
    bool is_limited = limit.entries->share || limit.bytes->share;
    s_room_t room = is_limited ? s_make_room (self, &limit, keep, more, largest, now) : S_HAS_ROOM;
    if (room != S_NO_ROOM)
        return room == S_HAS_ROOM ? NULL : EVICTION_DEBT_REFUSAL;
    storage_alarm_full (self, more.bytes, now);
    return S_NODE_FULL;
}

//  Unlike data from other members, a client's write must also leave room for the metadata.
static const char *
s_make_write_room (storage_t *self, const entry_t *keep, s_usage_t more, size_t largest, uint64_t now)
{
    const char *why = s_make_node_room (self, keep, more, largest, now);
    if (why || !self->limits->bytes.share || !metadata_node_bytes (self)
        || metadata_admit_write (self, limits_bytes_left (self), more.bytes, now))
        return why;
    storage_alarm_full (self, more.bytes, now);
    return S_NODE_FULL;
}

//  ------------------------------------------------------------------------------------------------
//  Alarms

static bool
s_is_full (const portion_t *portion, uint64_t used, uint64_t more)
{
    return portion->share && portion_room (portion, used) < more;
}

//  The size of a copy is unknown here: a sixteenth of the memory is enough for a try.
#define S_COPY_ROOM 16

//  Whether the map that was full last would refuse the write again; not if it is gone.
static bool
s_is_map_full (storage_t *self)
{
    const alarm_t *alarm = &self->alarms.list[FINDING_MAP_FULL - ALARM_FIRST];
    const map_t *map = alarm->count ? map_find (self, bytes_str (alarm->map)) : NULL;
    if (!map || !map->eviction || eviction_is_active (map->eviction))
        return false;
    s_usage_t usage = s_usage (self, map->eviction);
    return s_is_full (&map->eviction->entries, usage.entries, 1)
           || s_is_full (&map->eviction->bytes, usage.bytes, self->limits->alarm_map_bytes);
}

void
storage_alarm_copy (storage_t *self, uint64_t now)
{
    s_raise (self, FINDING_COPY_REFUSED, &self->limits->bytes, s_usage (self, NULL).bytes, bytes_of (NULL, 0),
             now);
    alarms_stand (&self->alarms, FINDING_COPY_REFUSED, true);
}

void
storage_review_alarms (storage_t *self)
{
    s_usage_t usage = s_usage (self, NULL);
    bool evicts = s_evicts (self);
    alarms_stand (&self->alarms, FINDING_COPY_REFUSED,
                  s_missing (self, self->limits->bytes.share / S_COPY_ROOM)
                      > footprint_node_evictable (self));
    alarms_stand (&self->alarms, FINDING_MEMORY,
                  !evicts
                      && (s_is_full (&self->limits->bytes, usage.bytes, self->limits->alarm_bytes)
                          || metadata_excess (self, limits_bytes_left (self), self->limits->alarm_bytes)));
    alarms_stand (&self->alarms, FINDING_ENTRIES,
                  !evicts && s_is_full (&self->limits->entries, usage.entries, 1));
    alarms_stand (&self->alarms, FINDING_MAP_FULL, s_is_map_full (self));
    alarms_stand (&self->alarms, FINDING_MAPS, map_count (self) >= self->config.maps_max);
}

const char *
storage_make_room (storage_t *self, const map_t *map, const entry_t *keep, size_t needed, uint64_t now)
{
    size_t present = keep ? slab_block_size (entry_size (keep)) : 0;
    s_usage_t more = { keep ? 0 : 1, needed > present ? needed - present : 0 };
    const char *why = s_make_map_room (self, map, keep, more, needed, now);
    return why ? why : s_make_write_room (self, keep, more, needed, now);
}

bool
limits_is_node_refusal (const char *why)
{
    return strcmp (why, S_NODE_FULL) == 0;
}

static bool
s_fits_reserve (const portion_t *portion, uint64_t used, uint64_t more, unsigned halves)
{
    uint64_t reserve = portion_most (portion) / S_BORROW * halves / RESERVE_WHOLE;
    return s_left (portion, used) >= (int64_t) more - (int64_t) reserve;
}

bool
storage_fits_worker_reserve (const storage_t *self, const map_t *map, room_t room, reserve_share_t share)
{
    const eviction_t *own = map ? map->eviction : NULL;
    s_usage_t node = s_usage (self, NULL), usage = own ? s_usage (self, own) : node;
    //  A full member still accepts and rebuilds replicas, which would otherwise use up the workers' reserve.
    unsigned halves = share == RESERVE_WHOLE && !self->cluster.alone ? 2 * share : share;
    return s_fits_reserve (&self->limits->entries, node.entries, room.entries, halves)
           && s_fits_reserve (&self->limits->bytes, node.bytes, room.bytes, halves)
           && (!own
               || (s_fits_reserve (&own->entries, usage.entries, room.entries, share)
                   && s_fits_reserve (&own->bytes, usage.bytes, room.bytes, share)));
}

bool
storage_bytes_fit_reserve (const storage_t *self, const map_t *map, uint64_t bytes, reserve_share_t share)
{
    const eviction_t *own = map ? map->eviction : NULL;
    return s_fits_reserve (&self->limits->bytes, s_usage (self, NULL).bytes, bytes, share)
           && (!own || s_fits_reserve (&own->bytes, s_usage (self, own).bytes, bytes, share));
}

static bool
s_nearly_fits (const portion_t *entries, const portion_t *bytes, s_usage_t usage, room_t room)
{
    return s_left (entries, usage.entries) >= (int64_t) room.entries
           && s_fits_reserve (bytes, usage.bytes, room.bytes, RESERVE_WHOLE);
}

bool
storage_can_overdraw (const storage_t *self, const map_t *map, room_t room)
{
    const eviction_t *own = map ? map->eviction : NULL;
    return s_nearly_fits (&self->limits->entries, &self->limits->bytes, s_usage (self, NULL), room)
           && (!own || s_nearly_fits (&own->entries, &own->bytes, s_usage (self, own), room));
}

bool
storage_can_evict_later (storage_t *self, const map_t *map)
{
    return eviction_is_active (map->eviction ? map->eviction : &self->limits->eviction)
           && storage_can_overdraw (self, map, (room_t) { 0, 0 });
}

static bool
s_all_limits_nearly_hold (const storage_t *self)
{
    for (uint32_t at = 0; at < self->limits->evictors_count; at++)
        if (!storage_can_overdraw (self, self->limits->evictors[at]->map, (room_t) { 0, 0 }))
            return false;
    return storage_can_overdraw (self, NULL, (room_t) { 0, 0 });
}

bool
storage_is_returning_to_limits (const storage_t *self, uint64_t now)
{
    return budgets_grace (self->config.budgets, now)
           && budgets_are_freeing_garbage (self->config.budgets, now) && !s_all_limits_nearly_hold (self);
}

//  A commit that finds a lasting excess ends the grace, or a series of them would prolong it forever.
void
limits_report_intents (storage_t *self, uint64_t now)
{
    bool is_large = self->pool.transient_bytes >= BUDGET_GRACE_LEAST;
    self->limits->grants_grace = is_large && (self->limits->grants_grace || s_all_limits_nearly_hold (self));
    if (self->limits->grants_grace)
        budgets_report_intents (self->config.budgets, self->pool.transient_bytes, now);
    else if (is_large && !budgets_are_freeing_garbage (self->config.budgets, now))
        budgets_end_grace (self->config.budgets);
}

const char *
storage_check_evictable (storage_t *self, const map_t *map, uint64_t bytes, uint64_t now)
{
    if (map->eviction && map->eviction->bytes.share) {
        s_limit_t limit = s_map_limit (map->eviction);
        if (bytes > portion_most (limit.bytes)
            || !s_others_will_evict (self, &limit, s_usage (self, limit.eviction), (s_usage_t) { 0, bytes },
                                     now))
            return S_MAP_FULL;
    }
    return s_is_evictable (self, bytes, now) ? NULL : S_NODE_FULL;
}

const char *
storage_make_room_of_map (storage_t *self, const map_t *map, room_t room, uint64_t now)
{
    return s_make_map_room (self, map, NULL, (s_usage_t) { room.entries, room.bytes }, room.bytes, now);
}

const char *
storage_make_room_of_node (storage_t *self, room_t room, uint64_t now)
{
    return s_make_write_room (self, NULL, (s_usage_t) { room.entries, room.bytes }, room.bytes, now);
}

static void
s_make_headroom (storage_t *self, s_limit_t limit, room_t room, uint64_t now)
{
    s_usage_t more = { sooner (2 * room.entries, limit.entries->share / S_HEADROOM),
                       sooner (2 * room.bytes, limit.bytes->share / S_HEADROOM) };
    if ((more.entries == 0 && more.bytes == 0) || s_is_reducing (self, &limit))
        return;
    for (unsigned count = 0; count < S_EVICT_TICK && !s_fits (&limit, s_usage (self, limit.eviction), more);
         count++)
        if (!s_evict (self, limit.eviction, NULL, now))
            break;
}

//  The excess after a large commit goes away without evictions.
void
limits_make_headroom (storage_t *self, const map_t *map, room_t room, uint64_t now)
{
    if (budgets_grace (self->config.budgets, now))
        return;
    if (map && map->eviction && eviction_is_active (map->eviction))
        s_make_headroom (self, s_map_limit (map->eviction), room, now);
    if (s_evicts (self))
        s_make_headroom (self, s_node_limit (self), room, now);
}

static bool
s_holds (const storage_t *self, s_limit_t limit)
{
    return s_fits (&limit, s_usage (self, limit.eviction), (s_usage_t) { 0, 0 });
}

bool
limits_admit_growth (storage_t *self, const map_t *map, uint64_t bytes, uint64_t now)
{
    if (self->limits->bytes.share)
        s_free_destroyed (self, 0);
    if (!s_holds (self, s_node_limit (self))
        || (map && map->eviction && !s_holds (self, s_map_limit (map->eviction))))
        return false;
    return !self->limits->bytes.share || !metadata_node_bytes (self)
           || metadata_admit_write (self, limits_bytes_left (self) + (int64_t) bytes, bytes, now);
}

const char *
storage_make_room_for_merge (storage_t *self, room_t room, uint64_t now)
{
    return s_make_node_room (self, NULL, (s_usage_t) { room.entries, room.bytes }, room.bytes, now);
}

//  ------------------------------------------------------------------------------------------------
//  Limits that became smaller

static void
s_follow (const storage_t *self, const s_limit_t *limit)
{
    s_usage_t usage = s_usage (self, limit->eviction);
    expiring_room_share (self, limit->eviction ? limit->eviction : &self->limits->eviction);
    if (limit->entries->share)
        portion_follow (limit->entries, usage.entries);
    if (limit->bytes->share)
        portion_follow (limit->bytes, usage.bytes);
}

//  Returns true if there is more to do.
static bool
s_shrink (storage_t *self, const s_limit_t *limit, unsigned *budget, uint64_t now)
{
    s_usage_t usage = s_usage (self, limit->eviction);
    const s_usage_t before = usage;
    room_t owed = { 0, 0 };
    bool is_reducing = !limit->eviction && reduction_owes (self, limits_excess (self), now, &owed);
    if (!is_reducing)
        owed.entries = portion_owes (limit->entries, usage.entries);
    if (limits_have_grace (self, s_left (limit->bytes, usage.bytes), now))
        owed.bytes = 0;
    else if (!is_reducing)
        owed.bytes = portion_owes (limit->bytes, usage.bytes);
    uint64_t entries = usage.entries - sooner (usage.entries, owed.entries);
    uint64_t bytes = usage.bytes - sooner (usage.bytes, owed.bytes);
    bool owes = usage.entries != entries || usage.bytes != bytes, left = true;
    while (left && *budget && (usage.entries > entries || usage.bytes > bytes)) {
        left = s_evict (self, limit->eviction, NULL, now);
        *budget -= left;
        usage = s_usage (self, limit->eviction);
    }
    if (owes)
        s_follow (self, limit);
    if (is_reducing)
        reduction_repay (self, (room_t) { .entries = before.entries - sooner (before.entries, usage.entries),
                                          .bytes = before.bytes - sooner (before.bytes, usage.bytes) });
    eviction_debt_repay (self, limit->bytes, before.bytes, usage.bytes, now);
    portion_done (limit->entries);
    portion_done (limit->bytes);
    return owes && left && *budget == 0;
}

static void
s_follow_usage (storage_t *self)
{
    s_limit_t limit = s_node_limit (self);
    s_follow (self, &limit);
    for (uint32_t count = 0; count < S_FOLLOW_MAX && count < self->limits->evictors_count; count++) {
        self->limits->follow = self->limits->follow + 1 < self->limits->evictors_count
                                   ? self->limits->follow + 1
                                   : 0;
        limit = s_map_limit (self->limits->evictors[self->limits->follow]);
        s_follow (self, &limit);
    }
}

//  Makes room for writes that found their memory taken by metadata. Returns true if there is more to do.
static bool
s_repay (storage_t *self, unsigned *budget, uint64_t now)
{
    uint64_t debt = metadata_take_debt (self, limits_bytes_left (self));
    if (debt == 0)
        return false;
    bool left = true;
    while (left && debt && *budget) {
        uint64_t before = s_usage (self, NULL).bytes;
        left = s_evict (self, NULL, NULL, now);
        *budget -= left;
        debt -= sooner (debt, before - sooner (before, s_usage (self, NULL).bytes));
    }
    metadata_defer_debt (self, debt, left);
    s_follow_usage (self);
    return left && debt;
}

bool
storage_shrink (storage_t *self, uint64_t now)
{
    followed_maps_review (self, now);
    unsigned budget = S_EVICT_TICK;
    s_limit_t limit = s_node_limit (self);
    bool more = s_shrink (self, &limit, &budget, now);
    for (uint32_t at = 0; at < self->limits->evictors_count; at++) {
        limit = s_map_limit (self->limits->evictors[at]);
        more = s_shrink (self, &limit, &budget, now) || more;
    }
    return s_repay (self, &budget, now) || more;
}

void
storage_set_limits (storage_t *self, const memory_limits_t *limits)
{
    uint32_t actors = self->config.actors; // Shares are rounded up, so that a small limit does not become 0
    self->config.memory_limit = (memory_limits_bytes (limits) + actors - 1) / actors;
    self->config.entries_limit = (limits->entries + actors - 1) / actors;
    self->config.policy = (map_policy_t) limits->policy;
    s_follow_policy (self);
    s_set_node_portions (self);
    s_follow_usage (self);
    directory_t *directory = map_directory (self);
    for (uint32_t number = 0; directory && number < directory->count; number++)
        if (!limits_begin_map (self, directory->slots[directory->room + number]))
            self->limits->limits_due = true;
}

map_policy_t
limits_policy (const storage_t *self)
{
    return (map_policy_t) self->limits->eviction.policy;
}

bool
limits_exist (const storage_t *self)
{
    return self->config.memory_limit || self->config.entries_limit || self->limits->evictors_count;
}

uint64_t
limits_most_bytes (const storage_t *self)
{
    return self->limits->bytes.share ? portion_most (&self->limits->bytes) : UINT64_MAX;
}

void
limits_retry_refresh (storage_t *self)
{
    if (self->limits->limits_due)
        limits_refresh (self);
}

void
limits_turn (storage_t *self, uint64_t now)
{
    s_follow_usage (self);
    self->limits->extra_evictions = 0;
    if (now >= self->limits->metadata.due_at)
        metadata_follow (self, limits_bytes_left (self), now);
}
