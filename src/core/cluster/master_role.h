//  master_role: which member Sentinel clients know as the master, and where an operator may move that role.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MASTER_ROLE_H_INCLUDED
#define MASTER_ROLE_H_INCLUDED

#include "view.h"

//  The partition whose primary is the master.
uint32_t
master_role_partition (const view_t *view);

//  True if the member has an in-sync replica of that partition, and is going to keep it.
bool
master_role_is_candidate (const view_t *view, const member_t *member);

//  Returns the first candidate after the master for which `is_reachable` holds, so that repeated failovers
//  visit every replica. Returns NULL if there is none.
const member_t *
master_role_successor (const view_t *view, view_has_fn *is_reachable, const void *arg);

//  True if balancing could take the role away from this member unless the partition is pinned.
bool
master_role_needs_pin (const view_t *view, const member_t *master);

//  Returns the partition whose primary must not be changed for balance, or UINT32_MAX.
uint32_t
master_role_pinned_partition (const view_t *view);

#endif
