//  reduction: see reduction.h.
//  SPDX-License-Identifier: MPL-2.0
#include "reduction.h"

#include "limits_impl.h"
#include "protocol/feature.h"

#define S_DROP 8           // A limit must drop by more than 1/8
#define S_SETTLE_MS 100    // Until all actors have returned what they had reserved under the old limit
#define S_PATIENCE_MS 3000 // If other members evict nothing for this long, the own partitions do it all

//  The limit is read from the budget, because that changes before this actor hears of the new setting.
static bool
s_has_dropped (const portion_t *portion, uint64_t *last_p)
{
    uint64_t last = *last_p;
    *last_p = portion->share ? portion_most (portion) : UINT64_MAX;
    return *last_p < last - last / S_DROP;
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
    //  Older members can only be asked for bytes, which removes far too many entries if the oldest are small.
    bool has_dropped = s_has_dropped (&storage->limits->entries, &self->limit.entries)
                       && storage_level (storage) >= FEATURE_EVICT_ENTRIES;
    has_dropped = s_has_dropped (&storage->limits->bytes, &self->limit.bytes) || has_dropped;
    if (has_dropped && !storage->cluster.alone && view && view->copies > 1)
        *self = (reduction_t) { .stage = REDUCTION_PENDING, .limit = self->limit, .progress_at = now };
    if (self->stage == REDUCTION_NONE)
        return false;
    *owed_p = (room_t) { .entries = sooner (self->quota.entries, excess.entries),
                         .bytes = sooner (self->quota.bytes, excess.bytes) };
    return true;
}

void
reduction_repay (storage_t *storage, room_t freed)
{
    reduction_t *self = &storage->limits->reduction;
    self->quota = s_subtract (self->quota, freed);
}

//  What remains of `own` if the node's `evictable` data shrinks evenly by `excess`.
static uint64_t
s_target (uint64_t own, uint64_t excess, uint64_t evictable)
{
    if (excess == 0)
        return UINT64_MAX;
    return excess < evictable ? (uint64_t) ((double) own * (1 - (double) excess / (double) evictable)) : 0;
}

//  The node does not count its evictable entries, so all of them are assumed to be.
static void
s_plan (storage_t *storage, room_t excess)
{
    reduction_t *self = &storage->limits->reduction;
    room_t own = storage->limits->footprint.primaries;
    self->target = (room_t) {
        .entries = s_target (own.entries, excess.entries, self->limit.entries + excess.entries),
        .bytes = s_target (own.bytes, excess.bytes, footprint_node_evictable (storage))
    };
    self->quota = s_subtract (own, self->target);
    self->stage = REDUCTION_PRIMARIES;
}

bool
reduction_review (storage_t *storage, room_t excess, uint64_t now)
{
    reduction_t *self = &storage->limits->reduction;
    if (self->stage == REDUCTION_NONE)
        return false;
    double multiple = (double) excess.entries / (double) self->limit.entries
                      + (double) excess.bytes / (double) self->limit.bytes;
    bool is_pending = self->stage == REDUCTION_PENDING;
    if ((!excess.entries && !excess.bytes) || (!is_pending && now >= self->progress_at + S_PATIENCE_MS)) {
        self->stage = REDUCTION_NONE;
        return false;
    }
    //  A policy that came with the new limit makes entries evictable only once the members have agreed on it.
    if (is_pending && footprint_actor_evictable (storage) == 0) {
        self->progress_at = now;
        return false;
    }
    if (is_pending && now < self->progress_at + S_SETTLE_MS)
        return true;
    if (is_pending || multiple < self->least_excess) {
        self->least_excess = multiple;
        self->progress_at = now;
    }
    if (is_pending)
        s_plan (storage, excess);
    else {
        self->quota = s_subtract (storage->limits->footprint.primaries, self->target);
        if (storage->limits->cannot_evict || (!self->quota.entries && !self->quota.bytes))
            self->stage = REDUCTION_BACKUPS;
    }
    return true;
}
