//  reduction: see reduction.h.
//  SPDX-License-Identifier: MPL-2.0
#include "reduction.h"

#include <sys/param.h>

#include "limits_impl.h"
#include "protocol/feature.h"

#define S_DROP 8        // A limit must drop by more than 1/8
#define S_SETTLE_MS 100 // Until all actors have returned what they had reserved under the old limit
#define S_HEADROOM 32   // A plan aims 1/32 below the limit, so that small errors need no second one

//  If the excess does not fall for this long, the own partitions make up for it. The longer time lets the
//  cluster replace a primary that is slow or has failed.
#define S_PATIENCE_MS 30000
#define S_PATIENCE_ALONE_MS 3000

//  The limit is read from the budget, because that changes before this actor hears of the new setting.
//  `inherited` is an excess from before the member's start, which shows that its limit was that much higher.
static bool
s_has_dropped (const portion_t *portion, uint64_t inherited, uint64_t *last_p)
{
    uint64_t limit = portion->share ? portion_most (portion) : UINT64_MAX;
    uint64_t last = MAX (*last_p, limit + inherited);
    *last_p = limit;
    return *last_p < last - last / S_DROP;
}

//  The excess that a member has started with. It may have to wait for a verdict before it evicts that.
static room_t
s_inherited (storage_t *storage, room_t excess)
{
    reduction_t *self = &storage->limits->reduction;
    if (!storage->cluster.view || (self->has_view && self->fit == storage->limits->fit))
        return (room_t) { 0, 0 };
    self->has_view = true;
    self->fit = storage->limits->fit;
    return excess;
}

static room_t
s_subtract (room_t from, room_t amount)
{
    return (room_t) { .entries = from.entries - sooner (from.entries, amount.entries),
                      .bytes = from.bytes - sooner (from.bytes, amount.bytes) };
}

bool
reduction_owes (storage_t *storage, room_t excess, uint64_t now, room_t *owed_p)
{
    reduction_t *self = &storage->limits->reduction;
    const view_t *view = storage->cluster.view;
    room_t inherited = s_inherited (storage, excess);
    //  Older members can only be asked for bytes, which removes far too many entries if the oldest are small.
    bool has_dropped = s_has_dropped (&storage->limits->entries, inherited.entries, &self->limit.entries)
                       && storage_level (storage) >= FEATURE_EVICT_ENTRIES;
    has_dropped = s_has_dropped (&storage->limits->bytes, inherited.bytes, &self->limit.bytes) || has_dropped;
    if (has_dropped && !storage->cluster.alone && view && view->copies > 1) {
        self->stage = REDUCTION_PENDING;
        self->quota = (room_t) { 0, 0 };
        self->progress_at = now;
    }
    if (self->stage == REDUCTION_NONE)
        return false;
    *owed_p = (room_t) { .entries = sooner (self->quota.entries, excess.entries),
                         .bytes = sooner (self->quota.bytes, excess.bytes) };
    return true;
}

bool
reduction_will_cover (const storage_t *storage, room_t excess, room_t more)
{
    reduction_basis_t basis = footprint_node_basis (storage);
    return excess.entries + more.entries <= basis.reducible.entries + basis.unsynced.entries
           && excess.bytes + more.bytes <= basis.reducible.bytes + basis.unsynced.bytes;
}

void
reduction_repay (storage_t *storage, room_t freed)
{
    reduction_t *self = &storage->limits->reduction;
    self->quota = s_subtract (self->quota, freed);
}

//  The fraction that remains if the node's `evictable` data shrinks evenly to meet the limit.
static double
s_kept (uint64_t limit, uint64_t excess, uint64_t evictable)
{
    uint64_t goal = excess ? excess + limit / S_HEADROOM : 0;
    return goal == 0 ? 1 : goal < evictable ? 1 - (double) goal / (double) evictable : 0;
}

static void
s_plan (storage_t *storage, room_t excess, uint64_t now)
{
    reduction_t *self = &storage->limits->reduction;
    room_t reducible = footprint_node_basis (storage).reducible;
    self->kept_entries = s_kept (self->limit.entries, excess.entries, reducible.entries);
    self->kept_bytes = s_kept (self->limit.bytes, excess.bytes, reducible.bytes);
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        partition_t *part = &storage->partitions[local];
        part->is_planned = replica_is_in_sync (part);
        part->planned_from = part->evictable;
    }
    self->planned_at = now;
    self->stage = REDUCTION_PRIMARIES;
}

static uint64_t
s_target (uint64_t size, double kept)
{
    return kept < 1 ? (uint64_t) ((double) size * kept) : UINT64_MAX;
}

static room_t
s_targets (const reduction_t *self, room_t size)
{
    return (room_t) { .entries = s_target (size.entries, self->kept_entries),
                      .bytes = s_target (size.bytes, self->kept_bytes) };
}

room_t
reduction_bound (const storage_t *storage, const partition_t *part, room_t keep)
{
    const reduction_t *self = &storage->limits->reduction;
    if (self->stage == REDUCTION_NONE)
        return keep;
    room_t least = part->is_planned ? s_targets (self, part->planned_from)
                                    : (room_t) { UINT64_MAX, UINT64_MAX };
    return (room_t) { .entries = MAX (keep.entries, least.entries), .bytes = MAX (keep.bytes, least.bytes) };
}

//  How far the replicas with this role are above the plan. Their roles may have changed since it was made.
static room_t
s_remaining (const storage_t *storage, role_t role)
{
    room_t size = { 0, 0 }, from = { 0, 0 };
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        const partition_t *part = &storage->partitions[local];
        if (!part->is_planned || part->role != role)
            continue;
        size.entries += part->evictable.entries;
        size.bytes += part->evictable.bytes;
        from.entries += part->planned_from.entries;
        from.bytes += part->planned_from.bytes;
    }
    return s_subtract (size, s_targets (&storage->limits->reduction, from));
}

//  If the evictions that the node still expects would remove half of its excess, this holds for some actor.
static bool
s_expects_much (const storage_t *storage, room_t excess)
{
    room_t own = storage->limits->reduction.quota, backups = s_remaining (storage, ROLE_BACKUP);
    uint64_t factor = 2 * (uint64_t) (storage->config.budgets ? storage->config.actors : 1);
    return (excess.entries && (own.entries + backups.entries) * factor >= excess.entries)
           || (excess.bytes && (own.bytes + backups.bytes) * factor >= excess.bytes);
}

//  Returns true if this or another actor of the node is busy.
static bool
s_set_busy (storage_t *storage, bool is_busy)
{
    reduction_t *self = &storage->limits->reduction;
    unsigned change = (unsigned) is_busy - (unsigned) self->is_busy;
    self->is_busy = is_busy;
    if (!storage->config.budgets)
        return is_busy;
    return atomic_fetch_add (&budgets_node (storage->config.budgets)->bytes.reducing, change) + change > 0;
}

//  A new plan makes its actor busy only after a while, so that the other actors plan again too. Another plan
//  waits until all of them have said whether they are busy.
static void
s_follow_plan (storage_t *storage, room_t excess, uint64_t now)
{
    reduction_t *self = &storage->limits->reduction;
    self->quota = s_remaining (storage, ROLE_PRIMARY);
    bool owes = (self->quota.entries && excess.entries) || (self->quota.bytes && excess.bytes);
    if (storage->limits->cannot_evict || !owes)
        self->stage = REDUCTION_BACKUPS;
    if (now < self->planned_at + S_SETTLE_MS || s_set_busy (storage, s_expects_much (storage, excess))
        || now < self->planned_at + 3 * S_SETTLE_MS)
        return;
    s_plan (storage, excess, now);
    self->quota = s_remaining (storage, ROLE_PRIMARY);
}

bool
reduction_review (storage_t *storage, room_t excess, bool may_ask, uint64_t now)
{
    reduction_t *self = &storage->limits->reduction;
    if (self->stage == REDUCTION_NONE)
        return false;
    double multiple = (double) excess.entries / (double) self->limit.entries
                      + (double) excess.bytes / (double) self->limit.bytes;
    bool is_pending = self->stage == REDUCTION_PENDING;
    uint64_t patience = may_ask ? S_PATIENCE_MS : S_PATIENCE_ALONE_MS;
    if ((!excess.entries && !excess.bytes) || (!is_pending && now >= self->progress_at + patience)) {
        self->stage = REDUCTION_NONE;
        s_set_busy (storage, false);
        return false;
    }
    if (is_pending)
        s_set_busy (storage, footprint_actor_evictable (storage) > 0);
    //  A policy that came with the new limit makes entries evictable only once the members have agreed on it.
    if (is_pending && !self->is_busy) {
        self->progress_at = now;
        return false;
    }
    bool awaits_verdict = storage->limits->fit == FIT_UNCHECKED;
    if (is_pending && now < self->progress_at + (awaits_verdict ? S_PATIENCE_MS : S_SETTLE_MS))
        return true;
    if (is_pending || multiple < self->least_excess) {
        self->least_excess = multiple;
        self->progress_at = now;
    }
    //  Former replicas will be dropped, and learners may be about to receive the evictions that they missed.
    excess = s_subtract (excess, footprint_node_basis (storage).unsynced);
    if (is_pending)
        s_plan (storage, excess, now);
    s_follow_plan (storage, excess, now);
    return true;
}
