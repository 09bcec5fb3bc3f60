//  era: decides when the next era begins, which lets partitions drop old sessions (replication 8). Neither
//  elections nor restarts may postpone that forever. Every member therefore times the era, and the view has
//  its start in the cluster's time.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"

#include "base/timer_heap.h"

#define S_CLOCK_RETRY_MS 100

void
era_follow_view (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    if (coord->era_at != CLUSTER_NEVER && coord->era == self->known->view->era)
        return;
    coord->era = self->known->view->era;
    coord->era_at = self->now + self->config.timing.era;
}

//  A new coordinator may have been down for a part of the era. It consults the wall clock only this once,
//  because that clock can jump.
static void
s_resume (draft_t *draft, uint64_t wall)
{
    cluster_t *self = draft->cluster;
    view_t *view = draft->view;
    if (view->era_began && view->era_began <= wall) {
        uint64_t age = sooner (wall - view->era_began, self->config.timing.era);
        self->coord.era_at = sooner (self->coord.era_at, self->now + self->config.timing.era - age);
    } else { // The view does not say when the era began, or the clocks were set back
        view->era_began = wall;
        draft->changed = true;
    }
    self->coord.has_resumed_era = true;
}

void
era_decide (draft_t *draft)
{
    cluster_t *self = draft->cluster;
    coordinator_t *coord = &self->coord;
    uint64_t wall = self->clock.has_agreed ? self->now + (uint64_t) self->clock.agreed : 0;
    wall = sooner (wall, VIEW_LIMIT_MAX);
    if (!coord->has_resumed_era && wall)
        s_resume (draft, wall);
    else if (!coord->has_resumed_era && self->clock.has_own)
        coord->check_at = sooner (coord->check_at, self->now + S_CLOCK_RETRY_MS);
    if (self->now < coord->era_at)
        return;
    //  If this view is not committed, the era is due again soon. Otherwise era_follow_view sets the time.
    coord->era_at = self->now + cluster_heartbeat (self);
    draft->view->era++;
    draft->view->era_began = wall;
    draft->changed = true;
}
