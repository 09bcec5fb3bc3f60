//  master_role: see master_role.h.
//  SPDX-License-Identifier: MPL-2.0
#include "master_role.h"

//  The first partition that has a live replica decides. Passing over one that is merely failing over would
//  make clients switch twice.
uint32_t
master_role_partition (const view_t *view)
{
    for (uint32_t at = 0; at < view->partitions; at++)
        if (view_live (view, &view->parts[at]))
            return at;
    return 0;
}

//  The primary of a single partition moves only to a member with a greater weight.
bool
master_role_needs_pin (const view_t *view, const member_t *master)
{
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (!member->witness && member->weight > master->weight)
            return true;
    return view->partitions > 1;
}

bool
master_role_is_pinned (const view_t *view)
{
    return view->parts[master_role_partition (view)].pinned;
}
