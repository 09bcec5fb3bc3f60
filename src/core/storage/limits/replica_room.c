//  replica_room: see replica_room.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replica_room.h"

#include "cluster/view/sizes.h"
#include "companion_sweep.h"
#include "limits_impl.h"
#include "storage_limits.h"

#define S_HEADROOM 32    // A member whose replicas crowd out its own partitions keeps 1/32 of its limit free
#define S_STALLED_MS 300 // A learner asks its own primary only after it has waited this long for room
#define S_EVICT_TICK 512 // Evictions per tick on behalf of other members
#define S_EVICT_BATCH 16 // Evictions from one map before another is chosen
#define S_STEP 8         // A limit that drops by more than 1/8 is met in steps of that fraction
#define S_ROTATE_MS 1000 // How long the same partitions are preferred when only a few entries must go
#define S_PATIENCE_MS 1000 // An even reduction is given up after this time without progress

//  ------------------------------------------------------------------------------------------------
//  Learners

//  Replication can take a member somewhat beyond its limit, so a rebuild must be allowed to do the same. This
//  is safe only where the coordinator knows the sizes. Its own bound is half as large, so that an inexact
//  estimate does not waste a transfer.
static uint64_t
s_tolerance (const storage_t *self)
{
    return storage_level (self) >= SIZES_LEVEL ? portion_most (&self->limits->bytes) / SIZES_TOLERANCE * 2
                                               : 0;
}

uint64_t
replica_room_intake (const storage_t *self)
{
    if (!self->limits->bytes.share)
        return UINT64_MAX;
    int64_t intake = limits_bytes_left (self) + (int64_t) s_tolerance (self);
    return intake > 0 ? (uint64_t) intake : 0;
}

room_verdict_t
replica_room_admit (storage_t *self, partition_t *part, uint64_t bytes, uint64_t now)
{
    uint64_t missing = limits_evict_for (self, bytes, now), waiting_since = part->follower.no_room_since;
    part->follower.no_room_since = 0;
    if (missing <= s_tolerance (self) || limits_can_borrow (self, bytes, now))
        return ROOM_READY;
    if (missing > s_tolerance (self) + footprint_node_evictable (self)) {
        self->limits->footprint.due_at =
            0; // Chunks arrive fast, and a refusal must not rest on an old measurement
        footprint_measure (self, now);
    }
    if (missing > s_tolerance (self) + footprint_node_evictable (self))
        return ROOM_MISSING;
    part->follower.no_room_since = waiting_since ? waiting_since : now;
    return ROOM_LATER;
}

//  ------------------------------------------------------------------------------------------------
//  Asking the primaries

//  True if this actor's own partitions have less than half of their fair share of the evictable data.
static bool
s_is_crowded_out (const footprint_t *footprint)
{
    uint64_t own = footprint->primaries.bytes, all = own + footprint->backups.bytes;
    uint64_t replicas = footprint->primary_count + footprint->backup_count;
    return own == 0 || 2 * own * replicas < all * footprint->primary_count;
}

//  The fraction of `evictable` that this actor must give up so that the node has its headroom.
static double
s_fraction (const storage_t *self, const portion_t *portion, int64_t left, uint64_t evictable)
{
    if (!portion->share || evictable == 0)
        return 0;
    int64_t missing = (int64_t) (portion_most (portion) / S_HEADROOM) - left;
    double actors = portion->budget ? self->config.actors : 1;
    return missing > 0 ? (double) missing / actors / (double) evictable : 0;
}

//  A primary evicts by its own policy. Until the members agree, that may remove entries that this one keeps.
static bool
s_may_differ_from_primaries (const storage_t *self)
{
    map_policy_t agreed = view_policy (self->cluster.view);
    return agreed == MAP_POLICY_NODE ? limits_policy (self) == MAP_POLICY_VOLATILE_LRU
                                     : limits_policy (self) != agreed;
}

static bool
s_may_ask (const storage_t *self)
{
    return !self->cluster.alone && self->cluster.view && storage_level (self) >= SIZES_LEVEL
           && self->limits->fit
                  == FIT_ENOUGH // Otherwise it may have to give up its replicas (replication 21)
           && !s_may_differ_from_primaries (self);
}

//  The request names the size to keep, so repeating it does no harm while its evictions are on their way.
static void
s_ask (storage_t *self, room_request_fn *send, partition_t *part, uint64_t keep)
{
    if (!s_may_ask (self))
        return;
    if (part->role == ROLE_PRIMARY)
        replica_room_on_request (self, part, keep);
    else
        send (self, part, PEER_MESSAGE (EVICT, .keep = keep));
}

//  A learner has only part of its partition, so its size says little. It never asks to keep less than half of
//  an equal share of the limit.
static void
s_ask_for_learner (storage_t *self, room_request_fn *send, partition_t *part, int64_t left)
{
    const footprint_t *footprint = &self->limits->footprint;
    uint64_t replicas = footprint->primary_count + footprint->backup_count + self->cluster.learning + 1;
    uint64_t least = self->limits->bytes.share / replicas / 2;
    double fraction = s_fraction (self, &self->limits->bytes, left, part->evictable.bytes);
    uint64_t keep = fraction < 1 ? (uint64_t) ((double) part->evictable.bytes * (1 - fraction)) : 0;
    s_ask (self, send, part, keep > least ? keep : least);
}

//  Only whole entries can be evicted, so what one partition gives up beyond its fraction is credited to the
//  next ones. Otherwise every request would empty the partitions that hold one large entry each.
static void
s_ask_for_fraction (storage_t *self, room_request_fn *send, double fraction, uint64_t now)
{
    double owed = 0;
    for (uint32_t count = 0; count < self->local_partitions; count++) {
        partition_t *part = &self->partitions[(now / S_ROTATE_MS + count) % self->local_partitions];
        if (part->role != ROLE_BACKUP && !(part->role == ROLE_PRIMARY && self->limits->reduction.is_due))
            continue;
        double bytes = (double) part->evictable.bytes;
        double entries = part->evictable.entries ? (double) part->evictable.entries : 1;
        owed += bytes * fraction;
        if (owed <= 0 || part->evictable.bytes == 0)
            continue;
        uint64_t kept_entries = owed < bytes ? (uint64_t) (entries * (1 - owed / bytes)) : 0;
        double keep = bytes * (double) kept_entries / entries;
        s_ask (self, send, part, (uint64_t) keep);
        owed -= bytes - keep;
    }
}

//  The replicas that have to shrink at this actor's request.
static room_t
s_shrinkable (const storage_t *self)
{
    const footprint_t *footprint = &self->limits->footprint;
    if (self->limits->reduction.is_due)
        return (room_t) { .entries = footprint->primaries.entries + footprint->backups.entries,
                          .bytes = footprint->primaries.bytes + footprint->backups.bytes };
    return s_is_crowded_out (footprint) || self->limits->cannot_evict ? footprint->backups
                                                                      : (room_t) { 0, 0 };
}

static bool
s_ask_all (storage_t *self, room_request_fn *send, uint64_t now)
{
    if (self->cluster.alone || !self->cluster.view || storage_level (self) < SIZES_LEVEL)
        return false;
    int64_t left = limits_bytes_left (self);
    room_t held = s_shrinkable (self);
    double bytes = limits_have_grace (self, left, now)
                       ? 0
                       : s_fraction (self, &self->limits->bytes, left, held.bytes);
    double entries = s_fraction (self, &self->limits->entries, limits_entries_left (self), held.entries);
    double fraction = bytes > entries ? bytes : entries;
    //  The node's excess still includes the evictions that are on their way. Small steps limit how far those
    //  can take it below a limit that is much lower than its size.
    if (self->limits->reduction.is_due && fraction > 1.0 / S_STEP)
        fraction = 1.0 / S_STEP;
    if (fraction > 0)
        s_ask_for_fraction (self, send, fraction, now);
    for (uint32_t local = 0; (fraction > 0 || left < 0) && local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        uint64_t since = part->follower.no_room_since;
        if (part->role == ROLE_LEARNER && since && now - since >= S_STALLED_MS)
            s_ask_for_learner (self, send, part, left);
        else if (part->role == ROLE_NONE && left < 0)
            part->recovery.keep_until = 0; // A former replica is dropped as soon as others have all replicas
    }
    return fraction > 0 || (left < 0 && self->cluster.learning);
}

//  ------------------------------------------------------------------------------------------------
//  Limits that were lowered. The node's own partitions evict much faster than it can ask other members to, so
//  they would lose even their most recent entries before any backup had shrunk.

//  The limit is read from the budget, because that changes before this actor hears of the new setting.
static bool
s_has_dropped (const portion_t *portion, uint64_t *last_p)
{
    uint64_t last = *last_p;
    *last_p = portion->share ? portion_most (portion) : UINT64_MAX;
    return *last_p < last - last / S_STEP;
}

bool
replica_room_reduces_evenly (storage_t *self)
{
    reduction_t *reduction = &self->limits->reduction;
    bool has_dropped = s_has_dropped (&self->limits->entries, &reduction->limit.entries);
    if (s_has_dropped (&self->limits->bytes, &reduction->limit.bytes) || has_dropped)
        *reduction = (reduction_t) { .limit = reduction->limit, .is_due = true };
    return reduction->is_due && s_may_ask (self);
}

static void
s_review_reduction (storage_t *self, uint64_t now)
{
    reduction_t *reduction = &self->limits->reduction;
    if (!reduction->is_due)
        return;
    uint64_t held = s_shrinkable (self).bytes;
    //  Nothing is evictable until the members have agreed on a policy that came with the new limit.
    if (reduction->smallest == 0 || held < reduction->smallest) {
        reduction->smallest = held;
        reduction->progress_at = now;
    }
    reduction->is_due = (limits_bytes_left (self) < 0 || limits_entries_left (self) < 0)
                        && now < reduction->progress_at + S_PATIENCE_MS;
}

bool
replica_room_tick (storage_t *self, room_request_fn *send, uint64_t now)
{
    if (!self->limits->bytes.share && !self->limits->entries.share)
        return false;
    if (now >= self->limits->ask_at) {
        footprint_measure (self, now);
        s_review_reduction (self, now);
        self->limits->is_short = s_ask_all (self, send, now);
        self->limits->ask_at = self->limits->footprint.due_at;
        self->limits->cannot_evict = false;
    }
    return self->limits->is_short;
}

//  ------------------------------------------------------------------------------------------------
//  Evicting for other members

void
replica_room_on_request (storage_t *self, partition_t *part, uint64_t keep)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    uint64_t evictable = footprint_evictable (self, local).bytes;
    if (evictable <= keep)
        return;
    uint64_t target = self->tallies[local].used_bytes - (evictable - keep);
    if (!part->primary.is_shrinking || target < part->primary.shrink_to)
        part->primary.shrink_to = target;
    part->primary.is_shrinking = self->limits->is_shrinking = true;
}

//  Returns false when the partition is small enough, or nothing can be evicted now. In that case the member
//  asks again.
static bool
s_shrink (storage_t *self, const partition_t *part, unsigned *budget, uint64_t now)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    store_t *store = NULL;
    for (unsigned count = 0; *budget; count++, --*budget) {
        if (self->tallies[local].used_bytes <= part->primary.shrink_to)
            return false;
        if (companion_free_garbage (self, now))
            continue;
        if (!store || count % S_EVICT_BATCH == 0 || store_entries (store) == 0)
            store = eviction_draw_in_partition (self, local);
        if (!store || !eviction_evict_from (self, store, now))
            return false;
    }
    return true;
}

bool
replica_room_evict (storage_t *self, uint64_t now)
{
    if (!self->limits->is_shrinking)
        return false;
    unsigned budget = S_EVICT_TICK;
    self->limits->is_shrinking = false;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        part->primary.is_shrinking = part->primary.is_shrinking && s_shrink (self, part, &budget, now);
        self->limits->is_shrinking |= part->primary.is_shrinking;
    }
    return self->limits->is_shrinking;
}
