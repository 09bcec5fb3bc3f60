//  loads: see loads.h.
//  SPDX-License-Identifier: MPL-2.0
#include "loads.h"

#include "base/mem.h"
#include "voters.h"

loads_t *
loads_new (const view_t *view, const partition_size_t *sizes)
{
    loads_t *self = mem_alloc_zero (1, sizeof *self + view->members_count * sizeof *self->members);
    if (self) {
        self->view = view;
        self->sizes = sizes;
    }
    return self;
}

void
loads_destroy (loads_t **self_p)
{
    mem_free (*self_p);
    *self_p = NULL;
}

void
loads_add (loads_t *self, uint32_t partition, const member_t *member)
{
    member_load_t *load = loads_of (self, member);
    load->bytes += self->sizes[partition].bytes;
    load->kept += self->sizes[partition].kept;
    load->entries += self->sizes[partition].entries;
    load->replicas++;
}

void
loads_remove (loads_t *self, uint32_t partition, const member_t *member)
{
    member_load_t *load = loads_of (self, member);
    load->bytes -= self->sizes[partition].bytes;
    load->kept -= self->sizes[partition].kept;
    load->entries -= self->sizes[partition].entries;
    load->replicas--;
}

static unsigned
s_holders (const part_t *part, node_id_t holders[VIEW_REPS_MAX + 1])
{
    unsigned count = 0;
    for (unsigned rep = 0; rep < part->reps_count; rep++)
        if (part->reps[rep] != part->replaced)
            holders[count++] = part->reps[rep];
    if (part->learner)
        holders[count++] = part->learner;
    return count;
}

void
loads_count (loads_t *self, const placement_t *target)
{
    const view_t *view = self->view;
    for (uint32_t at = 0; at < view->members_count; at++)
        self->members[at] = (member_load_t) { .limit = self->members[at].limit,
                                              .entries_limit = self->members[at].entries_limit };
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        node_id_t holders[VIEW_REPS_MAX + 1];
        unsigned count = target ? placement_target (target, partition, holders)
                                : s_holders (&view->parts[partition], holders);
        for (unsigned at = 0; at < count; at++) {
            const member_t *member = view_member (view, holders[at]);
            if (member)
                loads_add (self, partition, member);
        }
    }
}

bool
loads_zone_is_used (const view_t *view, const part_t *part, const member_t *member, node_id_t except)
{
    for (unsigned rep = 0; member->zone[0] && rep < part->reps_count; rep++) {
        const member_t *holder = part->reps[rep] != except ? view_member (view, part->reps[rep]) : NULL;
        if (holder && holder->status == MEMBER_UP && members_share_zone (holder, member))
            return true;
    }
    return false;
}

typedef struct {
    bool zone_is_used;
    double fraction, bytes_per_weight;
} s_rank_t;

static bool
s_is_better (s_rank_t one, s_rank_t other)
{
    if (one.zone_is_used != other.zone_is_used)
        return other.zone_is_used;
    return one.fraction < other.fraction
           || (one.fraction <= other.fraction && one.bytes_per_weight < other.bytes_per_weight);
}

const member_t *
loads_roomiest (loads_t *self, uint32_t partition, node_id_t except, placement_barred_fn *barred,
                const void *arg)
{
    const view_t *view = self->view;
    const part_t *part = &view->parts[partition];
    const member_t *best = NULL;
    s_rank_t best_rank = { .zone_is_used = false };
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        const member_load_t *load = &self->members[at];
        if (!member_takes_replicas (member) || member->id == except
            || part_role (part, member->id) != ROLE_NONE)
            continue;
        s_rank_t rank = { loads_zone_is_used (view, part, member, except),
                          load_fraction (load, load->kept + self->sizes[partition].kept),
                          (double) load->bytes / member->weight };
        if ((!best || s_is_better (rank, best_rank)) && !(barred && barred (arg, partition, member->id))) {
            best = member;
            best_rank = rank;
        }
    }
    return best;
}

bool
loads_would_evict (loads_t *self, uint32_t partition, const member_t *member)
{
    const member_load_t *load = loads_of (self, member);
    const partition_size_t *size = &self->sizes[partition];
    bool lacks_room = (load->limit && load->bytes + size->bytes > load->limit)
                      || (load->entries_limit && load->entries + size->entries > load->entries_limit);
    return size->bytes && lacks_room && load->bytes + size->bytes > load->kept + size->kept;
}

bool
loads_can_rebuild (loads_t *self, uint32_t partition, const member_t *member)
{
    const member_load_t *load = loads_of (self, member);
    return !load->limit || self->sizes[partition].bytes == 0
           || load->kept + self->sizes[partition].kept <= load->limit + load->limit / SIZES_TOLERANCE;
}
