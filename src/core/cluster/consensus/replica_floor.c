//  replica_floor: see replica_floor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replica_floor.h"

#include <sys/param.h>

#include "protocol/feature.h"

static bool
s_is_wanted (const view_t *view)
{
    return view->level >= FEATURE_REPLICA_FLOOR && view->floor_wanted == VIEW_FLOOR
           && view->copies >= VIEW_FLOOR_COPIES && !LEFT_OUT (replica_floor);
}

//  A sealed partition may still list replicas that a forced quorum has given up.
static bool
s_has_spare_replicas (const view_t *view)
{
    if (view_copies (view) < VIEW_FLOOR_COPIES)
        return false;
    for (const part_t *part = view->parts; part < view->parts + view->partitions; part++)
        if (part->sealed || view_live (view, part) < VIEW_FLOOR_COPIES)
            return false;
    return true;
}

//  Members that have failed still count, so that only the drain can make the difference.
static bool
s_is_drained_too_far (const view_t *view)
{
    uint32_t leaving = 0, staying = 0;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (!member->witness && member->diverged != DIVERGED_RETAINED)
            ++*(member->status == MEMBER_LEAVING ? &leaving : &staying);
    return leaving && staying < VIEW_FLOOR_COPIES;
}

static uint8_t
s_next_floor (const view_t *view)
{
    if (!s_is_wanted (view) || s_is_drained_too_far (view))
        return 0;
    return view->floor || s_has_spare_replicas (view) ? VIEW_FLOOR : 0;
}

void
replica_floor_bootstrap (const cluster_config_t *config, view_t *view)
{
    if (config->before && config->is_standalone)
        return;
    if (config->before)
        view->copies = (uint8_t) MAX (config->copies, view_largest_min_sync (view));
    (void) replica_floor_set_wanted (view, config->floor ? config->floor : VIEW_FLOOR);
    view->floor = s_next_floor (view);
}

void
replica_floor_decide (draft_t *draft)
{
    draft->view->floor = s_next_floor (draft->view);
    draft->changed |= draft->view->floor != draft->base->floor;
}

void
replica_floor_set_copies (view_t *view, uint8_t copies)
{
    view->copies = copies;
    if (!view->floor_wanted)
        (void) replica_floor_set_wanted (view, VIEW_FLOOR);
}

bool
replica_floor_set_wanted (view_t *view, uint8_t wanted)
{
    if (view->level < FEATURE_REPLICA_FLOOR)
        return false;
    view->floor_wanted = wanted;
    return true;
}
