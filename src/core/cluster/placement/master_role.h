//  master_role: which member Sentinel clients know as the master, and when balancing must leave it alone.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MASTER_ROLE_H_INCLUDED
#define MASTER_ROLE_H_INCLUDED

#include "cluster/view/view.h"

//  The partition whose primary is the master.
uint32_t
master_role_partition (const view_t *view);

//  True if balancing could take the role away from this member unless the partition is pinned.
bool
master_role_needs_pin (const view_t *view, const member_t *master);

//  True if an operator has chosen the master, so that balancing must not change it.
bool
master_role_is_pinned (const view_t *view);

#endif
