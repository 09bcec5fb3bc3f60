//  replica_room: see replica_room.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replica_room.h"

#include "cluster/view/sizes.h"
#include "companion_sweep.h"
#include "limits_impl.h"
#include "protocol/feature.h"
#include "storage_limits.h"

#define S_HEADROOM 32    // A member whose replicas crowd out its own partitions keeps 1/32 of its limit free
#define S_STALLED_MS 300 // A learner asks its own primary only after it has waited this long for room
#define S_EVICT_TICK 512 // Evictions per tick on behalf of other members
#define S_EVICT_BATCH 16 // Evictions from the same maps before others are chosen
#define S_STEP 8         // During a reduction, one round of requests removes at most 1/8 of the backups
#define S_ROTATE_MS 1000 // How long the same partitions are preferred when only a few entries must go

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

//  A member that is too small may have to give up its replicas instead (replication 21).
static bool
s_may_ask (const storage_t *self)
{
    return !self->cluster.alone && self->cluster.view && storage_level (self) >= SIZES_LEVEL
           && self->limits->fit == FIT_ENOUGH && !s_may_differ_from_primaries (self);
}

//  The request names the size to keep, so repeating it does no harm while its evictions are on their way.
static void
s_ask (storage_t *self, room_request_fn *send, const partition_t *part, room_t keep)
{
    if (!s_may_ask (self))
        return;
    send (self, part,
          PEER_MESSAGE (EVICT, .keep = keep.bytes, .has_entries = keep.entries != UINT64_MAX,
                        .entries = keep.entries));
}

//  A learner has only part of its partition, so its size says little. It never asks to keep less than half of
//  an equal share of the limit.
static void
s_ask_for_learner (storage_t *self, room_request_fn *send, const partition_t *part, int64_t left)
{
    const footprint_t *footprint = &self->limits->footprint;
    uint64_t replicas = footprint->primary_count + footprint->backup_count + self->cluster.learning + 1;
    uint64_t least = self->limits->bytes.share / replicas / 2;
    double fraction = s_fraction (self, &self->limits->bytes, left, part->evictable.bytes);
    uint64_t keep = fraction < 1 ? (uint64_t) ((double) part->evictable.bytes * (1 - fraction)) : 0;
    s_ask (self, send, part, (room_t) { .entries = UINT64_MAX, .bytes = keep > least ? keep : least });
}

//  Returns how much of its `size` a partition keeps, or UINT64_MAX if it keeps all. Only whole entries can be
//  evicted, so what it gives up beyond its fraction is credited to the next ones in *owed_p. Otherwise every
//  request would empty the partitions that hold one large entry each.
static uint64_t
s_keep (const partition_t *part, uint64_t size, double fraction, double *owed_p)
{
    *owed_p += (double) size * fraction;
    if (*owed_p <= 0 || size == 0)
        return UINT64_MAX;
    double entry_size = (double) size / (double) (part->evictable.entries ? part->evictable.entries : 1);
    uint64_t entries = *owed_p < (double) size ? (uint64_t) (((double) size - *owed_p) / entry_size) : 0;
    uint64_t keep = (uint64_t) ((double) entries * entry_size);
    *owed_p -= (double) (size - keep);
    return keep;
}

//  Asks for these fractions of the backups' entries and bytes.
static void
s_ask_for_backups (storage_t *self, room_request_fn *send, double entries, double bytes, uint64_t now)
{
    double owed_entries = 0, owed_bytes = 0;
    if (storage_level (self) < FEATURE_EVICT_ENTRIES) {
        bytes = bytes > entries ? bytes : entries;
        entries = 0;
    }
    for (uint32_t count = 0; count < self->local_partitions; count++) {
        const partition_t *part = &self->partitions[(now / S_ROTATE_MS + count) % self->local_partitions];
        if (part->role != ROLE_BACKUP)
            continue;
        room_t keep = { .entries = s_keep (part, part->evictable.entries, entries, &owed_entries),
                        .bytes = s_keep (part, part->evictable.bytes, bytes, &owed_bytes) };
        keep = reduction_bound (self, part, keep);
        if (keep.entries < part->evictable.entries || keep.bytes < part->evictable.bytes)
            s_ask (self, send, part, keep);
    }
}

//  The node's excess still includes the evictions that are on their way. Small steps limit how far those can
//  take it below a limit that is much lower than its size.
static double
s_step (const storage_t *self, double fraction)
{
    return self->limits->reduction.stage != REDUCTION_NONE && fraction > 1.0 / S_STEP ? 1.0 / S_STEP
                                                                                      : fraction;
}

static bool
s_needs_backups (const storage_t *self)
{
    const struct limits *limits = self->limits;
    if (limits->reduction.stage != REDUCTION_NONE)
        return limits->reduction.stage == REDUCTION_BACKUPS;
    return s_is_crowded_out (&limits->footprint) || limits->cannot_evict;
}

static bool
s_ask_all (storage_t *self, room_request_fn *send, uint64_t now)
{
    if (self->cluster.alone || !self->cluster.view || storage_level (self) < SIZES_LEVEL)
        return false;
    room_t backups = s_needs_backups (self) ? self->limits->footprint.backups : (room_t) { 0, 0 };
    int64_t left = limits_bytes_left (self), entries_left = limits_entries_left (self);
    double bytes = limits_have_grace (self, left, now)
                       ? 0
                       : s_fraction (self, &self->limits->bytes, left, backups.bytes);
    double entries = s_fraction (self, &self->limits->entries, entries_left, backups.entries);
    bool asks = bytes > 0 || entries > 0, is_over = left < 0 || entries_left < 0;
    if (asks)
        s_ask_for_backups (self, send, s_step (self, entries), s_step (self, bytes), now);
    for (uint32_t local = 0; (asks || is_over) && local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        uint64_t since = part->follower.no_room_since;
        if (part->role == ROLE_LEARNER && since && now - since >= S_STALLED_MS)
            s_ask_for_learner (self, send, part, left);
        else if (part->role == ROLE_NONE && is_over)
            part->keep_until = 0; // A former replica is dropped as soon as others have all replicas
    }
    return asks || (left < 0 && self->cluster.learning);
}

bool
replica_room_tick (storage_t *self, room_request_fn *send, uint64_t now)
{
    if (!self->limits->bytes.share && !self->limits->entries.share)
        return false;
    if (now >= self->limits->ask_at) {
        footprint_measure (self, now);
        bool is_reducing = reduction_review (self, limits_excess (self), s_may_ask (self), now);
        self->limits->is_short = s_ask_all (self, send, now) || is_reducing;
        self->limits->ask_at = self->limits->footprint.due_at;
        self->limits->cannot_evict = false;
    }
    return self->limits->is_short;
}

//  ------------------------------------------------------------------------------------------------
//  Evicting for other members

//  What a partition may hold in all, if it keeps that much of its evictable part.
static uint64_t
s_target (uint64_t used, uint64_t evictable, uint64_t keep)
{
    return evictable > keep ? used - sooner (used, evictable - keep) : UINT64_MAX;
}

void
replica_room_on_request (storage_t *self, partition_t *part, room_t keep)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    room_t evictable = footprint_evictable (self, local), *target = &part->primary.shrink_to;
    if (evictable.entries <= keep.entries && evictable.bytes <= keep.bytes)
        return;
    if (!part->primary.is_shrinking)
        *target = (room_t) { UINT64_MAX, UINT64_MAX };
    target->entries = sooner (target->entries,
                              s_target (self->tallies[local].entries, evictable.entries, keep.entries));
    target->bytes = sooner (target->bytes,
                            s_target (self->tallies[local].used_bytes, evictable.bytes, keep.bytes));
    part->primary.is_shrinking = self->limits->is_shrinking = true;
}

//  Returns false when the partition is small enough, or nothing can be evicted now. In that case the member
//  asks again.
static bool
s_shrink (storage_t *self, const partition_t *part, unsigned *budget, uint64_t now)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    eviction_stores_t stores = { .count = 0 };
    for (unsigned count = 0; *budget; count++, --*budget) {
        if (self->tallies[local].entries <= part->primary.shrink_to.entries
            && self->tallies[local].used_bytes <= part->primary.shrink_to.bytes)
            return false;
        if (companion_free_garbage (self, now))
            continue;
        if (count % S_EVICT_BATCH && eviction_evict_from (self, &stores, now))
            continue;
        stores = eviction_draw_in_partition (self, local);
        if (!eviction_evict_from (self, &stores, now)) {
            self->limits->followed.eviction_failed = true;
            return false;
        }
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
