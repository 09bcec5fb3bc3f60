//  member_fit: see member_fit.h.
//  SPDX-License-Identifier: MPL-2.0
#include "member_fit.h"

#include "base/fault_rules.h"
#include "cluster/health/memory_limits.h"

//  How the other data members compare with one member.
typedef struct {
    uint32_t members;   // Those that are not leaving
    uint32_t larger;    // Those with a far higher limit for their weight, or with an unknown one
    uint32_t plausible; // Those of the larger ones whose limits are plausible
    uint32_t takers;    // Those that can take replicas now
    uint64_t weight;
} s_others_t;

//  What some replicas need, as multiples of a member's tightest limit.
typedef struct {
    double total, evictable;
} s_need_t;

static bool
s_is_far_below (uint64_t limit, const member_t *member, uint64_t other_limit, const member_t *other)
{
    return limit && (!other_limit || limit * other->weight * FIT_FACTOR < other_limit * member->weight);
}

static bool
s_is_implausible (size_limit_t limit)
{
    return (limit.bytes && limit.bytes < MEMORY_PLAUSIBLE_BYTES)
           || (limit.entries && limit.entries < MEMORY_PLAUSIBLE_ENTRIES);
}

static s_others_t
s_compare (const cluster_t *self, const member_t *member, const peer_t *own)
{
    const view_t *view = self->known->view;
    s_others_t others = { .members = 0 };
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *other = &view->members[index];
        const peer_t *peer = peer_find (self, other->id);
        if (other == member || other->witness || other->status == MEMBER_LEAVING)
            continue;
        others.members++;
        others.weight += other->weight;
        others.takers += member_takes_replicas (other);
        bool is_larger = s_is_far_below (own->limit.bytes, member, peer->limit.bytes, other)
                         || s_is_far_below (own->limit.entries, member, peer->limit.entries, other);
        others.larger += is_larger;
        others.plausible += is_larger && !s_is_implausible (peer->limit);
    }
    return others;
}

//  Sums up the member's replicas in a plan, or the whole data set if `plan` is NULL.
static s_need_t
s_sum (const cluster_t *self, const peer_t *own, const placement_t *plan)
{
    partition_size_t sum = { .bytes = 0 };
    for (uint32_t partition = 0; partition < self->config.partitions; partition++) {
        node_id_t holders[VIEW_REPS_MAX + 1];
        if (plan && !node_is_among (holders, placement_target (plan, partition, holders), own->id))
            continue;
        sum.bytes += self->sizes.parts[partition].bytes;
        sum.kept += self->sizes.parts[partition].kept;
        sum.entries += self->sizes.parts[partition].entries;
    }
    double bytes = own->limit.bytes ? (double) sum.bytes / (double) own->limit.bytes : 0;
    double entries = own->limit.entries ? (double) sum.entries / (double) own->limit.entries : 0;
    double total = bytes > entries ? bytes : entries;
    return (s_need_t) { total, sum.bytes ? total * (double) (sum.bytes - sum.kept) / (double) sum.bytes : 0 };
}

//  What balancing by weight will give the member in the end.
static s_need_t
s_share (const cluster_t *self, const member_t *member, const peer_t *own, const s_others_t *others)
{
    double share = (double) self->known->view->copies * member->weight
                   / (double) (others->weight + member->weight);
    s_need_t all = s_sum (self, own, NULL);
    return share < 1 ? (s_need_t) { all.total * share, all.evictable * share } : all;
}

static member_fit_t
s_check_start (const cluster_t *self, const member_t *member, const peer_t *own, const s_others_t *others)
{
    const view_t *view = self->known->view;
    placement_t *plan = placement_new (view, NULL, NULL);
    if (!plan)
        return FIT_UNCHECKED;
    s_need_t planned = s_sum (self, own, plan);
    placement_destroy (&plan);
    s_need_t need = planned.total > 0 ? planned : s_share (self, member, own, others);
    bool would_evict = need.total > FIT_FACTOR && need.evictable > 1;
    //  A new member gets only as much unevictable data as fits, but a returning one already has too much.
    //  That only causes rejected writes, so it does not justify fewer replicas.
    bool would_reject = planned.total > FIT_FACTOR && member_returns (member) > 1
                        && others->members >= view->copies;
    return would_evict || would_reject ? FIT_TOO_SMALL : FIT_ENOUGH;
}

static bool
s_may_evict (const cluster_t *self, const peer_t *own)
{
    map_policy_t policy = view_policy (self->known->view);
    return (policy != MAP_POLICY_NODE && policy != MAP_POLICY_NONE) || s_sum (self, own, NULL).evictable > 0;
}

static bool
s_all_have_reported (const cluster_t *self)
{
    const view_t *view = self->known->view;
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        if (!member->witness && member->status != MEMBER_SUSPECT && !peer_find (self, member->id)->has_sizes)
            return false;
    }
    return true;
}

static member_fit_t
s_verdict (const cluster_t *self, const member_t *member)
{
    const peer_t *own = peer_find (self, member->id);
    if (self->known->view->members_count == 1) // It no longer reports sizes
        return member_is_too_small (member) ? FIT_ENOUGH : member->fit;
    bool is_limited = own->limit.bytes || own->limit.entries;
    if (member->fit == FIT_ENOUGH || member->status != MEMBER_UP
        || (member->fit == FIT_UNCHECKED && !is_limited) || !s_all_have_reported (self))
        return member->fit;
    s_others_t others = s_compare (self, member, own);
    if (2 * others.larger < others.members + 1) // Most members are this small, so it is intended
        return FIT_ENOUGH;
    if (others.takers == 0)
        return FIT_UNCHECKED;
    //  FIT_ENOUGH is final, so a mistaken limit must not earn it merely because the cluster is still empty.
    bool is_mistake = s_is_implausible (own->limit) && 2 * others.plausible >= others.members + 1
                      && !LEFT_OUT (implausible_limit);
    if (is_mistake && s_may_evict (self, own))
        return FIT_TOO_SMALL;
    member_fit_t fit = member->fit == FIT_UNCHECKED ? s_check_start (self, member, own, &others)
                       : s_share (self, member, own, &others).total > 1 ? FIT_TOO_SMALL
                                                                        : FIT_ENOUGH;
    return is_mistake && fit == FIT_ENOUGH ? FIT_UNCHECKED : fit;
}

void
member_fit_tick (cluster_t *self)
{
    if (!consensus_coordinates (self))
        return;
    const view_t *view = self->known->view;
    for (uint32_t index = 0; index < view->members_count; index++)
        if (s_verdict (self, &view->members[index]) != view->members[index].fit) {
            coordinator_wake (self);
            return;
        }
}

void
member_fit_decide (draft_t *draft)
{
    const view_t *base = draft->base;
    for (uint32_t index = 0; index < base->members_count; index++) {
        const member_t *before = &base->members[index];
        member_t *member = view_member (draft->view, before->id);
        if (!member || member->generation != before->generation)
            continue;
        member->fit = (uint8_t) s_verdict (draft->cluster, before);
        draft->changed |= member->fit != before->fit;
    }
}
