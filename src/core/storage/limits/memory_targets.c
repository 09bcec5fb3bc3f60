//  memory_targets: see memory_targets.h.
//  SPDX-License-Identifier: MPL-2.0
#include "memory_targets.h"

#include <sys/param.h>

#include "cluster/view/sizes.h"
#include "companion_sweep.h"
#include "limits_impl.h"
#include "memory_plan.h"

#define S_EVICT_TICK 512 // Evictions per tick by the policy, and as many again from single partitions
#define S_EVICT_BATCH 16 // Evictions from the same maps of a partition before others are chosen
#define S_SEND_MS 50     // Between two rounds of requests to other members
#define S_SHORT_MS 1000  // Ticks stay frequent for this long after an excess
#define S_TARGET_STEP (PLAN_STEP / 2) // A plan may take entries for twice their size
#define S_UNCHECKED 8 // An excess above this fraction of the limit waits for the check of the member's size

//  If an excess does not fall for this long, the primaries make up for it. The longer time applies while the
//  member waits for others, and lets the cluster replace a primary that is slow or has failed.
#define S_PATIENCE_MS 3000
#define S_PATIENCE_CLUSTER_MS 30000

static const room_t s_everything = { UINT64_MAX, UINT64_MAX };

//  ------------------------------------------------------------------------------------------------
//  Evicting

static bool
s_is_far_too_small (const account_t *account, uint64_t used)
{
    return account->share && account_node_use (account, used) > FIT_FACTOR * account_capacity (account);
}

//  A member that may be told to give up its replicas waits for that verdict (replication 21).
static bool
s_may_evict (const storage_t *self, const eviction_t *scope)
{
    if (scope->map || self->limits->fit != FIT_UNCHECKED)
        return scope->map || self->limits->fit == FIT_ENOUGH;
    room_t usage = limit_usage (self, scope);
    return !self->cluster.learning && !s_is_far_too_small (&scope->bytes.account, usage.bytes)
           && !s_is_far_too_small (&scope->entries.account, usage.entries);
}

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

bool
memory_evict_one (storage_t *self, eviction_t *scope, const entry_t *keep, uint64_t now)
{
    if (companion_free_garbage (self, now))
        return true;
    if (scope->map)
        return eviction_evict (self, scope, keep, now);
    if (!s_may_evict (self, scope))
        return false;
    if (s_evict_for_node (self, s_any_evictor (self), keep, now) || s_evict_for_node (self, scope, keep, now))
        return true;
    for (uint32_t at = 0; at < self->limits->evictors_count; at++)
        if (s_evict_for_node (self, self->limits->evictors[at], keep, now))
            return true;
    self->limits->followed.eviction_failed = true;
    return false;
}

//  What has to shrink: the primaries of a scope, or else a single one.
typedef struct {
    eviction_t *scope;
    uint32_t local;
    room_t target;
    uint64_t least_entries;
    eviction_stores_t stores; // Those of the single primary that are being sampled
} s_job_t;

static room_t
s_size (const storage_t *self, const s_job_t *job)
{
    const store_tally_t *tally = &self->tallies[job->local];
    return job->scope ? limit_usage (self, job->scope) : (room_t) { tally->entries, tally->used_bytes };
}

static bool
s_evict_from_partition (storage_t *self, s_job_t *job, bool keeps_stores, uint64_t now)
{
    if (companion_free_garbage (self, now) || (keeps_stores && eviction_evict_from (self, &job->stores, now)))
        return true;
    job->stores = eviction_draw_in_partition (self, job->local);
    bool has_evicted = eviction_evict_from (self, &job->stores, now);
    self->limits->followed.eviction_failed |= !has_evicted;
    return has_evicted;
}

//  Returns true if it has run out of steps. If nothing can be evicted now, a later plan tries again.
static bool
s_shrink (storage_t *self, s_job_t *job, unsigned *steps, uint64_t now)
{
    for (unsigned count = 0; !room_is_within (s_size (self, job), job->target); count++, --*steps) {
        if (job->least_entries && s_size (self, job).entries <= job->least_entries)
            break;
        if (*steps == 0)
            return true;
        if (job->scope ? !memory_evict_one (self, job->scope, NULL, now)
                       : !s_evict_from_partition (self, job, count % S_EVICT_BATCH, now))
            break;
    }
    return false;
}

//  The size at which `amount` is gone, or UINT64_MAX if that is 0.
static uint64_t
s_target (uint64_t size, uint64_t amount)
{
    return amount ? size - sooner (size, amount) : UINT64_MAX;
}

static room_t
s_targets (room_t size, room_t amount)
{
    return (room_t) { s_target (size.entries, amount.entries), s_target (size.bytes, amount.bytes) };
}

static room_t
s_lower (room_t one, room_t other)
{
    return (room_t) { sooner (one.entries, other.entries), sooner (one.bytes, other.bytes) };
}

void
memory_targets_set (storage_t *self, const partition_t *part, room_t keep)
{
    s_job_t job = { .local = (uint32_t) (part - self->partitions) };
    room_t evictable = footprint_evictable (self, job.local);
    if (room_is_within (evictable, keep))
        return;
    struct partition_memory *memory = part->memory;
    memory->shrink_to = s_lower (memory->is_shrinking ? memory->shrink_to : s_everything,
                                 s_targets (s_size (self, &job), room_minus (evictable, keep)));
    //  A large value may have arrived since the size was measured, and would cost all other entries and then
    //  be evicted itself. So one target takes no more entries than a plan can have meant.
    uint64_t most = keep.bytes && keep.entries ? MAX (evictable.entries / S_TARGET_STEP, 1) : UINT64_MAX;
    memory->least_entries = s_size (self, &job).entries - sooner (s_size (self, &job).entries, most);
    memory->is_shrinking = self->limits->is_shrinking = true;
}

static void
s_shrink_partitions (storage_t *self, uint64_t now)
{
    unsigned steps = S_EVICT_TICK;
    self->limits->is_shrinking = false;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        struct partition_memory *memory = self->partitions[local].memory;
        if (!memory->is_shrinking)
            continue;
        s_job_t job = { .local = local, .target = memory->shrink_to, .least_entries = memory->least_entries };
        memory->is_shrinking = memory->is_counted && s_shrink (self, &job, &steps, now);
        self->limits->is_shrinking |= memory->is_shrinking;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Planning

//  A primary evicts by its own policy. Until the members agree, that may remove entries that this one keeps.
static bool
s_may_differ_from_primaries (const storage_t *self)
{
    map_policy_t agreed = view_policy (self->cluster.view);
    return agreed == MAP_POLICY_NODE ? limits_node (self)->policy == MAP_POLICY_VOLATILE_LRU
                                     : limits_node (self)->policy != agreed;
}

//  A member that is too small may have to give up its replicas instead (replication 21).
static bool
s_may_ask (const storage_t *self)
{
    return !self->cluster.alone && self->cluster.view && self->limits->fit == FIT_ENOUGH
           && !s_may_differ_from_primaries (self);
}

static bool
s_awaits_check (const storage_t *self, const eviction_t *scope)
{
    const view_t *view = self->cluster.view;
    return !scope->map && self->limits->fit == FIT_UNCHECKED && view && view->copies > 1;
}

static void
s_restart_patience (limit_t *limit, uint64_t excess, uint64_t now)
{
    limit->least_excess = excess;
    limit->progress_at = now;
    limit->is_overdue = false;
}

//  An overdue excess stays overdue while the primaries work it off. One that has doubled has a new cause.
static void
s_note_progress (limit_t *limit, uint64_t excess, bool waits_for_others, uint64_t now)
{
    if (!limit->least_excess || excess > 2 * limit->least_excess + account_slack (&limit->account))
        s_restart_patience (limit, excess, now);
    else if (excess < limit->least_excess) {
        limit->least_excess = excess;
        limit->progress_at = now;
    } else if (now >= limit->progress_at + (waits_for_others ? S_PATIENCE_CLUSTER_MS : S_PATIENCE_MS))
        limit->is_overdue = true;
}

//  Lowers the `keep` of each replica in the group.
static void
s_divide (storage_t *self, plan_group_t group, bool in_bytes, uint64_t cut)
{
    buf_t *list = &self->limits->plan_replicas;
    buf_reset (list);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const struct partition_memory *memory = self->partitions[local].memory;
        plan_replica_t replica = { .local = local,
                                   .weight = in_bytes ? memory->weight : memory->evictable.entries,
                                   .entries = memory->evictable.entries };
        if (memory->group == group && replica.weight)
            buf_add (list, &replica, sizeof replica);
    }
    plan_replica_t *replicas = (void *) list->data;
    size_t count = list->failed ? 0 : list->size / sizeof *replicas;
    if (count)
        memory_plan_divide (cut, replicas, count, (double) eviction_random (self) / (double) UINT64_MAX);
    for (size_t at = 0; at < count; at++) {
        const partition_t *part = &self->partitions[replicas[at].local];
        room_t amount = { .entries = in_bytes ? 0 : replicas[at].cut,
                          .bytes = in_bytes ? replicas[at].cut : 0 };
        room_t keep = s_targets (part->memory->evictable, amount);
        if (replicas[at].cut && group == GROUP_PRIMARIES)
            memory_targets_set (self, part, keep);
        else if (replicas[at].cut) {
            part->memory->keep = s_lower (part->memory->has_request ? part->memory->keep : s_everything,
                                          keep);
            part->memory->has_request = self->limits->has_requests = true;
        }
    }
}

static void
s_drop_requests (storage_t *self)
{
    for (uint32_t local = 0; self->limits->has_requests && local < self->local_partitions; local++)
        self->partitions[local].memory->has_request = false;
    self->limits->has_requests = false;
}

static plan_input_t
s_plan_input (storage_t *self, const limit_t *limit, uint64_t used)
{
    const account_t *account = &limit->account;
    uint64_t metadata = limit == &limits_node (self)->bytes ? metadata_charged (self) : 0;
    uint64_t most = account_limit (account);
    return (plan_input_t) { .limit = most - sooner (most, metadata),
                            .excess = (int64_t) metadata - account_left (account, used),
                            .small = most / PLAN_SMALL,
                            .node = budget_totals (account->budget),
                            .own = account->report };
}

static void
s_plan (storage_t *self, eviction_t *scope, limit_t *limit, uint64_t used, uint64_t now)
{
    uint64_t peak_use = MAX (limit->peak_use, used);
    limit->owed = limit->peak_use = 0;
    if (!limit->account.share)
        return;
    plan_input_t input = s_plan_input (self, limit, used);
    bool in_bytes = limit == &scope->bytes, awaits_check = s_awaits_check (self, scope);
    uint64_t excess = (uint64_t) MAX (input.excess, 0);
    uint64_t grace = in_bytes ? budgets_grace (self->config.budgets, now) : 0;
    bool is_paused = (grace && excess <= grace) || (!awaits_check && !s_may_evict (self, scope));
    s_note_progress (limit, is_paused ? 0 : excess, awaits_check || (input.node.backups && s_may_ask (self)),
                     now);
    input.is_overdue = limit->is_overdue;
    memory_plan_t plan = memory_plan (&input);
    limit->is_below_share = plan.is_below_share;
    if (excess == 0 || is_paused || plan.room == 0)
        s_restart_patience (limit, 0, now);
    else if (plan.primaries == 0)
        limit->peak_use = peak_use;
    if ((excess || input.node.starved) && (input.node.reducible || self->cluster.learning))
        self->limits->short_until = now + S_SHORT_MS;
    if (is_paused || !s_may_evict (self, scope)
        || (awaits_check && excess > input.limit / S_UNCHECKED && !input.is_overdue))
        return;
    if (!plan.is_by_replica)
        limit->owed = plan.primaries;
    else if (plan.primaries)
        s_divide (self, GROUP_PRIMARIES, in_bytes, plan.primaries);
    if (plan.backups && now >= self->limits->send_at && s_may_ask (self))
        s_divide (self, GROUP_BACKUPS, in_bytes, plan.backups);
}

static bool
s_is_short (storage_t *self, const eviction_t *scope, room_t usage)
{
    usage.bytes += scope->map ? 0 : metadata_charged (self);
    room_t excess = limit_excess (scope, usage);
    return excess.entries || excess.bytes || BUDGET_TOTAL (scope->entries.account.budget, starved)
           || BUDGET_TOTAL (scope->bytes.account.budget, starved);
}

//  Deletions and a raised limit also repay what was borrowed. What cannot be evicted is an ordinary excess.
static void
s_repay (storage_t *self, const eviction_t *scope, uint64_t freed, room_t usage, uint64_t now)
{
    budget_t *budget = scope->bytes.account.budget;
    uint64_t borrowed = atomic_load (&budget->borrowed), rest = 0;
    while (borrowed) {
        rest = sooner (borrowed - sooner (borrowed, freed),
                       sooner (limit_excess (scope, usage).bytes, BUDGET_TOTAL (budget, reducible)));
        if (atomic_compare_exchange_weak (&budget->borrowed, &borrowed, rest))
            break;
    }
    if (borrowed && rest > account_slack (&scope->bytes.account))
        budgets_report_waiting_writes (self->config.budgets, now);
}

//  Returns true if there is more to do.
static bool
s_tick_scope (storage_t *self, eviction_t *scope, unsigned *steps, uint64_t now)
{
    const room_t before = limit_usage (self, scope);
    bool is_short = s_is_short (self, scope, before), is_current = true;
    if (is_short)
        is_current = footprint_refresh (self, scope, now);
    else if (!scope->map && limit_exists (scope))
        footprint_measure (self, now);
    footprint_report (self, scope, now);
    if (is_current) {
        s_plan (self, scope, &scope->entries, before.entries, now);
        s_plan (self, scope, &scope->bytes, before.bytes, now);
    }
    room_t owed = { scope->entries.owed, scope->bytes.owed };
    bool has_more = s_shrink (self, &(s_job_t) { .scope = scope, .target = s_targets (before, owed) }, steps,
                              now);
    if (!scope->map && self->limits->is_shrinking)
        s_shrink_partitions (self, now);
    room_t after = limit_usage (self, scope), freed = room_minus (before, after);
    owed = room_minus (owed, freed);
    scope->entries.owed = owed.entries;
    scope->bytes.owed = owed.bytes;
    limit_settle (scope, after);
    s_repay (self, scope, freed.bytes, after, now);
    return has_more || (freed.bytes && s_is_short (self, scope, after));
}

bool
memory_targets_tick (storage_t *self, uint64_t now)
{
    struct limits *limits = self->limits;
    followed_maps_review (self, now);
    //  Waiting for the check of its size, or for an agreed policy, does not count against the other members.
    if (limits->could_ask != s_may_ask (self)) {
        limits->could_ask = !limits->could_ask;
        s_restart_patience (&limits->eviction.entries, 0, now);
        s_restart_patience (&limits->eviction.bytes, 0, now);
    }
    unsigned steps = S_EVICT_TICK;
    bool has_more = s_tick_scope (self, &limits->eviction, &steps, now);
    for (uint32_t at = 0; at < limits->evictors_count; at++) {
        eviction_t *scope = limits->evictors[at];
        if (limit_exists (scope) || scope->entries.account.report.reporters
            || scope->bytes.account.report.reporters)
            has_more = s_tick_scope (self, scope, &steps, now) || has_more;
    }
    return has_more || limits->is_shrinking;
}

//  ------------------------------------------------------------------------------------------------
//  Requests to other members

//  The request names the size to keep, so repeating it does no harm while its evictions are on their way.
static void
s_send (storage_t *self, room_request_fn *send, const partition_t *part)
{
    room_t keep = part->memory->keep;
    send (self, part,
          PEER_MESSAGE (EVICT, .keep = keep.bytes, .has_entries = keep.entries != UINT64_MAX,
                        .entries = keep.entries));
}

//  Unlike elsewhere, outdated replicas count here.
static bool
s_holds_too_much (const account_t *account)
{
    return account->share && atomic_load (&account->budget->left) < 0;
}

bool
memory_targets_send (storage_t *self, room_request_fn *send, uint64_t now)
{
    struct limits *limits = self->limits;
    bool is_over = !self->cluster.alone
                   && (s_holds_too_much (&limits->eviction.entries.account)
                       || s_holds_too_much (&limits->eviction.bytes.account));
    for (uint32_t local = 0; (limits->has_requests || is_over) && local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        if (part->memory->has_request && (part->role == ROLE_BACKUP || part->role == ROLE_LEARNER))
            s_send (self, send, part);
        if (part->role == ROLE_NONE && is_over)
            part->keep_until = 0; // A former replica is dropped as soon as others have all replicas
    }
    if (limits->has_requests)
        limits->send_at = now + S_SEND_MS;
    s_drop_requests (self);
    return now < limits->short_until;
}
