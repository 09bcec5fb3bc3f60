//  capacity: finds out whether the members have enough memory for the data that cannot be evicted, now and
//  after the failure of any one of them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CAPACITY_H_INCLUDED
#define CAPACITY_H_INCLUDED

#include "health.h"
#include "cluster/placement/loads.h"

#define FINDING_NO_FLOOR_START                                                                               \
    "min_sync is 1, so an acknowledged write may be on only one member; to require two, "

//  Reports FINDING_MEMORY_MISSING, FINDING_CAPACITY and FINDING_CAPACITY_UNKNOWN. If three replicas may not
//  fit, it also reports FINDING_NO_FLOOR, whose advice replaces the usual one in health_find. The loads must
//  be those of the view, and are changed.
void
capacity_find (loads_t *loads, health_fn *report, void *arg);

#endif
