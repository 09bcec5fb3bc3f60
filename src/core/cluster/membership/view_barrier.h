//  view_barrier: waits until a version of the view is in effect on every serving member. Knowing a view is
//  not enough, because a member's actors receive it later than its beacon.
//  SPDX-License-Identifier: MPL-2.0
#ifndef VIEW_BARRIER_H_INCLUDED
#define VIEW_BARRIER_H_INCLUDED

#include "cluster/cluster_impl.h"

//  Asks the members that have not confirmed the version. The caller repeats it, because messages can be lost.
void
view_barrier_ask (cluster_t *self, uint64_t version);

//  True once all other members have confirmed the version, are stopping, or are SUSPECT.
bool
view_barrier_is_passed (const cluster_t *self, uint64_t version);

cluster_handler_fn view_barrier_on_message;

#endif
