//  storage_limits: applies the limits and eviction policies of maps and of the node, as the view has them.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_limits.h"

#include "base/fault_rules.h"
#include "base/mem.h"
#include "cluster/view/sizes.h"
#include "monitoring/statistics/stats.h"
#include "limits_impl.h"
#include "memory_plan.h"
#include "memory_targets.h"

const size_t limits_state_size = sizeof (struct limits);
const size_t partition_memory_size = sizeof (struct partition_memory);

//  Adds or subtracts the entries of a partition when this actor becomes its primary or ceases to be.
static void
s_count_partition (storage_t *self, uint32_t local, bool count)
{
    directory_t *directory = map_directory (self);
    self->partitions[local].memory->is_counted = count;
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
    uint64_t version = self->cluster.view ? self->cluster.view->version : 0;
    self->limits->settings = (uint64_t) self->limits->eviction.policy << 32 ^ version;
    self->limits->footprint.due_at = 0;
    return self->limits->eviction.policy != before;
}

static member_fit_t
s_own_fit (const storage_t *self, const view_t *view)
{
    const member_t *own = view_member (view, self->cluster.self);
    bool is_checked = own && view->members_count > 1;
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
        if (primary != self->partitions[local].memory->is_counted)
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
s_set_node_limits (storage_t *self)
{
    eviction_t *node = limits_node (self);
    if (!node->budgets) {
        budget_set (&node->unshared.entries, self->config.entries_limit);
        budget_set (&node->unshared.bytes, self->config.memory_limit);
    }
    account_set_share (&node->entries.account, self->config.entries_limit);
    account_set_share (&node->bytes.account, self->config.memory_limit);
}

void
limits_open (storage_t *self)
{
    budgets_t *budgets = self->config.budgets;
    eviction_open (limits_node (self), NULL, budgets ? budgets_node (budgets) : NULL,
                   &self->pool.index_bytes);
    s_follow_policy (self);
    self->limits->fit = self->config.member ? FIT_UNCHECKED : FIT_ENOUGH;
    self->limits->primaries = self->local_partitions;
    self->limits->node_primaries = self->config.partitions;
    s_set_node_limits (self);
    for (uint32_t local = 0; local < self->local_partitions; local++)
        self->partitions[local].memory->is_counted = true;
}

void
limits_close (storage_t *self)
{
    while (self->limits->evictors_count)
        limits_end_map (self, self->limits->evictors[0]->map);
    mem_free (self->limits->evictors);
    buf_clear (&self->limits->plan_replicas);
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
//  What is left

static room_t
s_node_usage (const storage_t *self)
{
    return limit_usage (self, limits_node (self));
}

//  The largest growth that fits without evictions.
static uint64_t
s_room (const limit_t *limit, uint64_t used)
{
    int64_t left = account_left (&limit->account, used);
    return left > 0 ? (uint64_t) left : 0;
}

static uint64_t
s_borrowed (const limit_t *limit)
{
    return atomic_load_explicit (&limit->account.budget->borrowed, memory_order_relaxed);
}

static int64_t
s_left (const limit_t *limit, uint64_t used)
{
    return limit->account.share ? account_left (&limit->account, used) + (int64_t) s_borrowed (limit)
                                : INT64_MAX;
}

int64_t
limits_bytes_left (const storage_t *self)
{
    return s_left (&limits_node (self)->bytes, s_node_usage (self).bytes);
}

uint64_t
limits_spare_bytes (const storage_t *self)
{
    uint64_t room = s_room (&limits_node (self)->bytes, s_node_usage (self).bytes);
    return self->config.budgets ? room / self->config.actors : room;
}

static uint64_t
s_missing (const storage_t *self, uint64_t bytes)
{
    int64_t left = limits_bytes_left (self);
    return left < (int64_t) bytes ? (uint64_t) ((int64_t) bytes - left) : 0;
}

bool
limits_is_far_over (const storage_t *self)
{
    return s_missing (self, 0) > account_slack (&limits_node (self)->bytes.account);
}

bool
limits_can_borrow (storage_t *self, uint64_t bytes, uint64_t now)
{
    if (limits_is_far_over (self))
        return false;
    footprint_measure (self, now);
    return s_missing (self, bytes) <= footprint_node_evictable (self);
}

static bool
s_fits (eviction_t *scope, room_t usage)
{
    return account_covers (&scope->entries.account, usage.entries)
           && account_covers (&scope->bytes.account, usage.bytes);
}

//  This fraction of each limit.
static room_t
s_fraction (const eviction_t *scope, unsigned divisor)
{
    return (room_t) { account_limit (&scope->entries.account) / divisor,
                      account_limit (&scope->bytes.account) / divisor };
}

//  True if evictions on the whole node could make up for this actor using that much. They spare `keep`.
static bool
s_can_evict_for (storage_t *self, eviction_t *scope, room_t usage, const entry_t *keep, uint64_t now)
{
    if (scope->map && map_policy_evicts_all (scope->policy))
        return true;
    footprint_refresh (self, scope, now);
    const account_t *entries = &scope->entries.account, *bytes = &scope->bytes.account;
    room_t evictable = { BUDGET_TOTAL (entries->budget, reducible), BUDGET_TOTAL (bytes->budget, reducible) };
    //  The tallies of a map do not show which nodes belong to collections with a TTL.
    if (scope->map && BUDGET_TOTAL (entries->budget, evictable))
        evictable.bytes += account_slack (bytes);
    if (keep)
        evictable.bytes -= sooner (evictable.bytes, entry_size (keep));
    return room_is_within (limit_excess (scope, usage), evictable);
}

//  ------------------------------------------------------------------------------------------------
//  Writes

#define S_EVICT_MAX 64    // Evictions for any write, besides one for each key that it creates
#define S_EVICT_TURN 1024 // Further evictions for all large writes of a turn
#define S_EVICT_MOST 4096 // Evictions for a chunk from another member
#define S_EVICT_AHEAD 512 // Evictions for headroom,
#define S_HEADROOM 128    // which is at most this fraction of a limit
#define S_FREE_STEPS 64   // Steps of lazy_free.h between two checks of the limit
#define S_FREE_SLICES 256 // Most such rounds for one write
#define S_FOLLOW_MAX 8    // Maps with limits whose reservations are adjusted in one turn
#define S_PRESSED_MS 300  // Longer than the time between two ticks

#define S_WAIT_MS 2000 // Well below the default deadline of a request
//  Sending a large value again is expensive, so the pause is about as long as the evictions will take.
#define S_BYTES_PER_MS 32768
#define S_RETRY_LEAST_MS 10
#define S_RETRY_MOST_MS 700

typedef struct {
    room_t growth;
    uint64_t largest;    // The size of its largest entry
    const entry_t *keep; // The entry that it replaces; may be NULL
    bool is_in_order;
    uint64_t now;
} s_write_t;

//  After two seconds, a write may borrow another limits.value_max, or it would time out on a slow machine.
static bool
s_must_wait (storage_t *self, const limit_t *limit, uint64_t now)
{
    struct limits *limits = self->limits;
    if (now > limits->deferred_at + S_WAIT_MS) // The waiting client has given up
        limits->waiting_since = 0;
    bool has_waited = limits->waiting_since && now >= limits->waiting_since + S_WAIT_MS;
    if (s_borrowed (limit) <= account_slack (&limit->account) + (has_waited ? self->config.value_max : 0)) {
        limits->waiting_since = 0;
        return false;
    }
    limits->waiting_since = limits->waiting_since ? limits->waiting_since : now;
    limits->deferred_at = now;
    limits->retry_ms = sooner (s_borrowed (limit) / S_BYTES_PER_MS, S_RETRY_MOST_MS);
    return true;
}

static room_verdict_t
s_full (const eviction_t *scope)
{
    return scope->map ? ROOM_MAP_FULL : ROOM_NODE_FULL;
}

//  For a write that has used up its evictions. It need not wait for the rest, so small writes cannot take its
//  room. `needed` is what the actor will use with it, which is `growth` more than before the evictions.
static room_verdict_t
s_borrow_from_ticks (storage_t *self, eviction_t *scope, const s_write_t *write, room_t needed, room_t growth)
{
    room_t excess = limit_excess (scope, needed);
    if (!(write->is_in_order && self->cluster.alone)
        && (s_must_wait (self, &scope->bytes, write->now) || (growth.entries && excess.entries)))
        return ROOM_LATER;
    if (!s_can_evict_for (self, scope, needed, write->keep, write->now))
        return s_full (scope);
    limit_settle (scope, needed);
    atomic_fetch_add (&scope->bytes.account.budget->borrowed, sooner (excess.bytes, growth.bytes));
    if (s_borrowed (&scope->bytes) > account_slack (&scope->bytes.account))
        budgets_report_waiting_writes (self->config.budgets, write->now);
    return ROOM_READY;
}

//  Queues count as evictable entries, and in a map also as evictable bytes. If this actor has nothing else,
//  the same may be true of the others, so nobody would repay more than the slack.
static bool
s_is_full_of_queues (const storage_t *self, const eviction_t *scope, const entry_t *keep)
{
    room_t excess = limit_excess (scope, limit_usage (self, scope)), slack = s_fraction (scope, BUDGET_SLACK);
    bool has_too_many = excess.entries >= slack.entries + self->config.actors;
    if (!scope->map)
        return has_too_many && self->limits->footprint.has_queues;
    return scope->all.entries > (keep && !entry_is_queue (keep))
           && (has_too_many || excess.bytes > slack.bytes);
}

//  For a write whose actor has nothing to evict now.
static room_verdict_t
s_borrow_from_others (storage_t *self, eviction_t *scope, const s_write_t *write, room_t needed)
{
    //  A collection grows in small steps and is spared while it does, so it could borrow without end.
    bool outgrows = write->keep && entry_is_collection (write->keep) && scope->bytes.account.share
                    && needed.bytes > account_limit (&scope->bytes.account);
    if (outgrows || !scope->budgets || !s_can_evict_for (self, scope, needed, write->keep, write->now)
        || s_is_full_of_queues (self, scope, write->keep))
        return s_full (scope);
    limit_settle (scope, needed);
    return ROOM_READY;
}

//  A write that has made its own room continues to evict only where the plan would do the same.
static bool
s_should_help (const eviction_t *scope, room_t needed, room_t freed)
{
    if (!room_is_within ((room_t) { scope->entries.owed, scope->bytes.owed }, freed))
        return true;
    return !scope->entries.is_below_share && !scope->bytes.is_below_share
           && room_is_within (limit_excess (scope, needed), s_fraction (scope, PLAN_SMALL));
}

static bool
s_fits_peak (limit_t *limit, uint64_t needed)
{
    return needed <= limit->peak_use || account_covers (&limit->account, needed);
}

//  A write often frees more than it stores, because entries are evicted whole and it may still fail. While
//  the node is over its limit and the plan asks nothing of these primaries, later writes reuse that room.
//  Otherwise they would drain the primaries for as long as the backups take to shrink.
static bool
s_reuse_freed_room (storage_t *self, eviction_t *scope, const s_write_t *write, room_t needed)
{
    if (!s_fits_peak (&scope->entries, needed.entries) || !s_fits_peak (&scope->bytes, needed.bytes)
        || !s_can_evict_for (self, scope, needed, write->keep, write->now))
        return false;
    limit_settle (scope, needed);
    return true;
}

static room_verdict_t
s_evict_for_write (storage_t *self, eviction_t *scope, const s_write_t *write, room_t before)
{
    if (scope->bytes.account.share && write->largest > account_limit (&scope->bytes.account))
        return s_full (scope);
    scope->pressed_until = write->now + S_PRESSED_MS;
    room_t needed = room_plus (before, write->growth);
    if ((scope->entries.peak_use || scope->bytes.peak_use) && s_reuse_freed_room (self, scope, write, needed))
        return ROOM_READY;
    for (uint64_t count = 0; count == 0 || !s_fits (scope, needed); count++) {
        bool is_paid = room_is_within (needed, before),
             is_extra = count >= S_EVICT_MAX + write->growth.entries;
        if (is_paid && (is_extra || !s_should_help (scope, needed, room_minus (before, needed))))
            break;
        //  The extra evictions are not worth starting if those so far show that they would not be enough.
        room_t growth = room_minus (needed, before), freed = room_minus (write->growth, growth);
        if (is_extra
            && (freed.bytes * (S_EVICT_TURN / S_EVICT_MAX) < write->growth.bytes
                || self->limits->extra_evictions++ >= S_EVICT_TURN))
            return s_borrow_from_ticks (self, scope, write, needed, growth);
        size_t tables = self->pool.index_bytes;
        bool has_evicted = memory_evict_one (self, scope, write->keep, write->now);
        if (!scope->map && self->pool.index_bytes > tables) // S3-FIFO has enlarged its table of evicted keys
            before.bytes += self->pool.index_bytes - tables;
        needed = room_plus (limit_usage (self, scope), write->growth);
        if (!has_evicted && !is_paid)
            return s_borrow_from_others (self, scope, write, needed);
        if (!has_evicted)
            break;
    }
    room_t owed = room_minus ((room_t) { scope->entries.owed, scope->bytes.owed },
                              room_minus (before, needed));
    scope->entries.owed = owed.entries;
    scope->bytes.owed = owed.bytes;
    return ROOM_READY;
}

static inline room_verdict_t
s_make_room (storage_t *self, eviction_t *scope, const s_write_t *write)
{
    if (!limit_exists (scope) || (write->growth.entries == 0 && write->growth.bytes == 0))
        return ROOM_READY;
    room_t usage = limit_usage (self, scope);
    return s_fits (scope, room_plus (usage, write->growth)) ? ROOM_READY
                                                            : s_evict_for_write (self, scope, write, usage);
}

//  The alarm has the figures of all actors.
static void
s_raise (storage_t *self, finding_kind_t kind, const limit_t *limit, uint64_t used, bytes_t map, uint64_t now)
{
    const account_t *account = &limit->account;
    uint64_t most = account->share ? account_limit (account) : 0;
    used = account_node_use (account, used);
    alarms_raise (&self->alarms, kind, used + (kind == FINDING_MEMORY ? metadata_node_bytes (self) : 0), most,
                  map, now);
}

static room_verdict_t
s_make_map_room (storage_t *self, const map_t *map, const s_write_t *write)
{
    eviction_t *scope = map->eviction;
    room_verdict_t verdict = scope ? s_make_room (self, scope, write) : ROOM_READY;
    if (verdict != ROOM_MAP_FULL)
        return verdict;
    room_t usage = limit_usage (self, scope);
    bool entries = s_room (&scope->entries, usage.entries) < write->growth.entries;
    self->limits->alarm_map_bytes = write->growth.bytes;
    s_raise (self, FINDING_MAP_FULL, entries ? &scope->entries : &scope->bytes,
             entries ? usage.entries : usage.bytes, map_name (map), write->now);
    alarms_stand (&self->alarms, FINDING_MAP_FULL, !eviction_is_active (scope));
    return verdict;
}

//  Destroyed data counts until it is freed, so a write first frees as much as it stores. For a large value
//  that would take long: the rest exceeds the limit until ticks have freed it.
static void
s_free_destroyed (storage_t *self, uint64_t more)
{
    pool_t *pool = &self->pool;
    bool left = true;
    for (unsigned slice = 0;
         left && slice < S_FREE_SLICES
         && s_room (&limits_node (self)->bytes, s_node_usage (self).bytes) < pool->lazy_bytes + more;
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
    const eviction_t *node = limits_node (self);
    room_t usage = s_node_usage (self);
    bool entries = s_room (&node->entries, usage.entries) == 0;
    finding_kind_t kind = entries ? FINDING_ENTRIES : FINDING_MEMORY;
    s_raise (self, kind, entries ? &node->entries : &node->bytes, entries ? usage.entries : usage.bytes,
             bytes_of (NULL, 0), now);
    alarms_stand (&self->alarms, kind, !s_evicts (self)); // So that it ends as soon as there is room
    self->limits->alarm_bytes = entries ? self->limits->alarm_bytes : bytes;
}

//  Unlike data from other members, a client's write must also leave room for the metadata.
static inline room_verdict_t
s_make_node_room (storage_t *self, const s_write_t *write, bool is_from_client)
{
    eviction_t *node = limits_node (self);
    if (self->pool.lazy_bytes)
        s_free_destroyed (self, write->growth.bytes);
    room_verdict_t verdict = s_make_room (self, node, write);
    if (verdict == ROOM_READY && is_from_client && node->bytes.account.share && metadata_node_bytes (self)
        && !metadata_admit_write (self, limits_bytes_left (self), write->growth.bytes, write->now))
        verdict = ROOM_NODE_FULL;
    if (verdict == ROOM_NODE_FULL)
        storage_alarm_full (self, write->growth.bytes, write->now);
    return verdict;
}

room_verdict_t
storage_make_room (const op_context_t *call, size_t needed)
{
    const entry_t *keep = call->place.entry;
    size_t present = keep ? slab_block_size (entry_size (keep)) : 0;
    const s_write_t write = { .growth = { keep ? 0 : 1, needed > present ? needed - present : 0 },
                              .largest = needed,
                              .keep = keep,
                              .is_in_order = wire_id_is_in_order (call->request->id),
                              .now = call->moment.now };
    room_verdict_t verdict = call->map->eviction ? s_make_map_room (call->storage, call->map, &write)
                                                 : ROOM_READY;
    return verdict == ROOM_READY ? s_make_node_room (call->storage, &write, true) : verdict;
}

room_verdict_t
storage_make_room_of_map (storage_t *self, const map_t *map, room_t room, bool is_in_order, uint64_t now)
{
    return s_make_map_room (self, map, &(s_write_t) { room, room.bytes, NULL, is_in_order, now });
}

room_verdict_t
storage_make_room_of_node (storage_t *self, room_t room, bool is_in_order, uint64_t now)
{
    return s_make_node_room (self, &(s_write_t) { room, room.bytes, NULL, is_in_order, now }, true);
}

static bool
s_fits_reserve (const limit_t *limit, uint64_t used, uint64_t more, unsigned halves)
{
    uint64_t reserve = account_slack (&limit->account) * halves / RESERVE_WHOLE;
    return s_left (limit, used) >= (int64_t) more - (int64_t) reserve;
}

static bool
s_fits_node_reserve (const storage_t *self, room_t room, unsigned halves)
{
    room_t usage = s_node_usage (self);
    return s_fits_reserve (&limits_node (self)->entries, usage.entries, room.entries, halves)
           && s_fits_reserve (&limits_node (self)->bytes, usage.bytes, room.bytes, halves);
}

//  The write is already acknowledged. Members fill up at slightly different moments, so without the reserve
//  the last writes before a cluster is full would never get a second replica.
room_verdict_t
storage_make_room_for_merge (storage_t *self, room_t room, uint64_t now)
{
    room_verdict_t verdict = s_make_node_room (self, &(s_write_t) { room, room.bytes, NULL, false, now },
                                               false);
    return verdict == ROOM_NODE_FULL && s_fits_node_reserve (self, room, RESERVE_WHOLE) ? ROOM_READY
                                                                                        : verdict;
}

bool
call_refuse_room (op_context_t *call, room_verdict_t verdict)
{
    if (verdict == ROOM_LATER)
        return call_again (call, S_RETRY_LEAST_MS + call->storage->limits->retry_ms);
    call->storage->stats->nomem++;
    return call_refuse (call, ZGRID_NOMEM, room_verdict_text (verdict));
}

room_verdict_t
storage_check_evictable (storage_t *self, const map_t *map, uint64_t bytes, uint64_t now)
{
    eviction_t *scope = map->eviction;
    if (scope && scope->bytes.account.share
        && (bytes > account_limit (&scope->bytes.account)
            || !s_can_evict_for (self, scope, (room_t) { 0, scope->all.used_bytes + bytes }, NULL, now)))
        return ROOM_MAP_FULL;
    footprint_measure (self, now);
    return s_missing (self, bytes) <= footprint_node_evictable (self) ? ROOM_READY : ROOM_NODE_FULL;
}

//  A large excess is left to the plan.
static void
s_make_headroom (storage_t *self, eviction_t *scope, room_t room, uint64_t now)
{
    room_t more = { sooner (2 * room.entries, scope->entries.account.share / S_HEADROOM),
                    sooner (2 * room.bytes, scope->bytes.account.share / S_HEADROOM) };
    for (unsigned count = 0; count < S_EVICT_AHEAD && (more.entries || more.bytes); count++) {
        room_t usage = limit_usage (self, scope);
        if (s_fits (scope, room_plus (usage, more))
            || !room_is_within (limit_excess (scope, usage), s_fraction (scope, PLAN_SMALL))
            || !memory_evict_one (self, scope, NULL, now))
            break;
    }
}

//  The excess after a large commit goes away without evictions.
void
limits_make_headroom (storage_t *self, const map_t *map, room_t room, uint64_t now)
{
    if (budgets_grace (self->config.budgets, now))
        return;
    if (map && map->eviction && eviction_is_active (map->eviction))
        s_make_headroom (self, map->eviction, room, now);
    if (s_evicts (self))
        s_make_headroom (self, limits_node (self), room, now);
}

bool
limits_admit_growth (storage_t *self, const map_t *map, uint64_t bytes, uint64_t now)
{
    eviction_t *node = limits_node (self);
    if (self->pool.lazy_bytes)
        s_free_destroyed (self, 0);
    if (!s_fits (node, s_node_usage (self))
        || (map && map->eviction && !s_fits (map->eviction, limit_usage (self, map->eviction))))
        return false;
    return !node->bytes.account.share || !metadata_node_bytes (self)
           || metadata_admit_write (self, limits_bytes_left (self) + (int64_t) bytes, bytes, now);
}

//  ------------------------------------------------------------------------------------------------
//  Learners

//  Replication can take a member somewhat beyond its limit, so a rebuild must be allowed to do the same. The
//  coordinator's own bound is half as large, so that an inexact estimate does not waste a transfer.
static uint64_t
s_tolerance (const storage_t *self)
{
    uint64_t limit = account_limit (&limits_node (self)->bytes.account);
    return limit / SIZES_TOLERANCE * 2;
}

uint64_t
limits_intake (const storage_t *self)
{
    if (!limits_node (self)->bytes.account.share)
        return UINT64_MAX;
    int64_t intake = limits_bytes_left (self) + (int64_t) s_tolerance (self);
    return intake > 0 ? (uint64_t) intake : 0;
}

//  It evicts no more than the chunk needs, and leaves an excess from before to the plan.
room_verdict_t
limits_admit_chunk (storage_t *self, const partition_t *part, uint64_t bytes, uint64_t now)
{
    eviction_t *node = limits_node (self);
    if (!part->memory->is_growing)
        self->limits->footprint.due_at = 0;
    part->memory->is_growing = true;
    uint64_t before = s_node_usage (self).bytes;
    for (unsigned count = 0; count < S_EVICT_MOST && !node->bytes.is_below_share && s_missing (self, bytes);
         count++)
        if (s_node_usage (self).bytes + bytes <= before || !memory_evict_one (self, node, NULL, now))
            break;
    if (s_missing (self, bytes) <= s_tolerance (self) || limits_can_borrow (self, bytes, now))
        return ROOM_READY;
    //  Chunks arrive fast, and a refusal must not rest on an old measurement.
    bool is_current = footprint_refresh (self, node, now);
    return is_current && s_missing (self, bytes) > s_tolerance (self) + footprint_node_evictable (self)
               ? ROOM_NODE_FULL
               : ROOM_LATER;
}

//  ------------------------------------------------------------------------------------------------
//  Alarms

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
    room_t usage = limit_usage (self, map->eviction);
    return s_room (&map->eviction->entries, usage.entries) == 0
           || s_room (&map->eviction->bytes, usage.bytes) < self->limits->alarm_map_bytes;
}

void
storage_alarm_copy (storage_t *self, uint64_t now)
{
    s_raise (self, FINDING_COPY_REFUSED, &limits_node (self)->bytes, s_node_usage (self).bytes,
             bytes_of (NULL, 0), now);
    alarms_stand (&self->alarms, FINDING_COPY_REFUSED, true);
}

void
storage_review_alarms (storage_t *self)
{
    const eviction_t *node = limits_node (self);
    room_t usage = s_node_usage (self);
    bool evicts = s_evicts (self);
    alarms_stand (&self->alarms, FINDING_COPY_REFUSED,
                  s_missing (self, node->bytes.account.share / S_COPY_ROOM)
                      > footprint_node_evictable (self));
    alarms_stand (&self->alarms, FINDING_MEMORY,
                  !evicts
                      && (s_room (&node->bytes, usage.bytes) < self->limits->alarm_bytes
                          || metadata_excess (self, limits_bytes_left (self), self->limits->alarm_bytes)));
    alarms_stand (&self->alarms, FINDING_ENTRIES, !evicts && s_room (&node->entries, usage.entries) == 0);
    alarms_stand (&self->alarms, FINDING_MAP_FULL, s_is_map_full (self));
    alarms_stand (&self->alarms, FINDING_MAPS, map_count (self) >= self->config.maps_max);
}

//  ------------------------------------------------------------------------------------------------
//  Workers and large commits

bool
storage_fits_worker_reserve (const storage_t *self, const map_t *map, room_t room, reserve_share_t share)
{
    const eviction_t *own = map ? map->eviction : NULL;
    room_t usage = own ? limit_usage (self, own) : (room_t) { 0, 0 };
    //  A full member still accepts and rebuilds replicas, which would otherwise use up the workers' reserve.
    unsigned halves = share == RESERVE_WHOLE && !self->cluster.alone ? 2 * share : share;
    return s_fits_node_reserve (self, room, halves)
           && (!own
               || (s_fits_reserve (&own->entries, usage.entries, room.entries, share)
                   && s_fits_reserve (&own->bytes, usage.bytes, room.bytes, share)));
}

bool
storage_bytes_fit_reserve (const storage_t *self, const map_t *map, uint64_t bytes, reserve_share_t share)
{
    const eviction_t *own = map ? map->eviction : NULL;
    return s_fits_reserve (&limits_node (self)->bytes, s_node_usage (self).bytes, bytes, share)
           && (!own || s_fits_reserve (&own->bytes, limit_usage (self, own).bytes, bytes, share));
}

//  True if the limit on entries holds, and the one on bytes is exceeded by the slack at most.
static bool
s_nearly_fits (const storage_t *self, const eviction_t *scope)
{
    room_t usage = limit_usage (self, scope);
    return s_left (&scope->entries, usage.entries) >= 0
           && s_fits_reserve (&scope->bytes, usage.bytes, 0, RESERVE_WHOLE);
}

bool
storage_can_evict_later (storage_t *self, const map_t *map)
{
    return eviction_is_active (map->eviction ? map->eviction : &self->limits->eviction)
           && s_nearly_fits (self, limits_node (self))
           && (!map->eviction || s_nearly_fits (self, map->eviction));
}

static bool
s_all_limits_nearly_hold (const storage_t *self)
{
    for (uint32_t at = 0; at < self->limits->evictors_count; at++)
        if (!s_nearly_fits (self, self->limits->evictors[at]))
            return false;
    return s_nearly_fits (self, limits_node (self));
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

//  ------------------------------------------------------------------------------------------------
//  Settings and turns

static void
s_follow (storage_t *self, eviction_t *scope, uint64_t now)
{
    room_t usage = limit_usage (self, scope);
    limit_settle (scope, usage);
    footprint_follow (self, scope, usage, now);
}

void
storage_set_limits (storage_t *self, const memory_limits_t *limits)
{
    uint32_t actors = self->config.actors; // Shares are rounded up, so that a small limit does not become 0
    self->config.memory_limit = (memory_limits_bytes (limits) + actors - 1) / actors;
    self->config.entries_limit = (limits->entries + actors - 1) / actors;
    self->config.policy = (map_policy_t) limits->policy;
    s_follow_policy (self);
    s_set_node_limits (self);
    limit_settle (limits_node (self), s_node_usage (self));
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
    const account_t *account = &limits_node (self)->bytes.account;
    return account->share ? account_limit (account) : UINT64_MAX;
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
    struct limits *limits = self->limits;
    if (limit_exists (&limits->eviction))
        s_follow (self, &limits->eviction, now);
    for (uint32_t count = 0; count < S_FOLLOW_MAX && count < limits->evictors_count; count++) {
        limits->follow = limits->follow + 1 < limits->evictors_count ? limits->follow + 1 : 0;
        if (limit_exists (limits->evictors[limits->follow]))
            s_follow (self, limits->evictors[limits->follow], now);
    }
    self->limits->extra_evictions = 0;
    if (now >= self->limits->metadata.due_at)
        metadata_follow (self, limits_bytes_left (self), now);
}
