//  loads: how much memory each member needs for the replicas that a view or a placement gives it. The loads
//  are sums of partition sizes, so they follow a change of the view at once, without waiting for new reports.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOADS_H_INCLUDED
#define LOADS_H_INCLUDED

#include "placement.h"
#include "cluster/view/sizes.h"

typedef struct {
    uint64_t limit; // Its memory limit; 0 if it has none, or has not reported
    uint64_t entries_limit; // The same for its entries
    uint64_t bytes, kept, entries;
    uint32_t replicas;
} member_load_t;

typedef struct {
    const view_t *view;
    const partition_size_t *sizes; // By partition
    bool complete;                 // Every reachable member that holds data has reported
    member_load_t members[];       // In the order of the view's members
} loads_t;

//  The view and the sizes must outlive it. The caller sets the limits, and then calls loads_count. Returns
//  NULL without memory.
loads_t *
loads_new (const view_t *view, const partition_size_t *sizes);
void
loads_destroy (loads_t **self_p);

//  Sums up the target of a placement or, if that is NULL, the view's replicas and learners. A replica that is
//  being replaced does not count.
void
loads_count (loads_t *self, const placement_t *target);

static inline member_load_t *
loads_of (loads_t *self, const member_t *member)
{
    return &self->members[member - self->view->members];
}

void
loads_add (loads_t *self, uint32_t partition, const member_t *member);
void
loads_remove (loads_t *self, uint32_t partition, const member_t *member);

//  The fraction of a member's limit that this many bytes take; 0 if it has no limit.
static inline double
load_fraction (const member_load_t *load, uint64_t bytes)
{
    return load->limit ? (double) bytes / (double) load->limit : 0;
}

//  True if the partition has a replica on a member that is UP and in the same zone as `member`. The replica
//  on `except` is ignored.
bool
loads_zone_is_used (const view_t *view, const part_t *part, const member_t *member, node_id_t except);

//  Chooses the member that has the most room left after taking another replica of the partition, in an unused
//  zone if there is one. `except` counts as failed, and `barred` may be NULL. Returns NULL if there is no
//  member.
const member_t *
loads_roomiest (loads_t *self, uint32_t partition, node_id_t except, placement_barred_fn *barred,
                const void *arg);

//  True if the member has no room for another replica of the partition, but could make some by evicting.
bool
loads_would_evict (loads_t *self, uint32_t partition, const member_t *member);

//  True if the member can rebuild a missing replica of the partition, by evicting if necessary.
bool
loads_can_rebuild (loads_t *self, uint32_t partition, const member_t *member);

#endif
