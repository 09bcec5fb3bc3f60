//  sim_fences: scenarios for the expiry of fences (replication 10). Each gets a settled cluster with disks,
//  and describes a failure in `why`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_FENCES_H_INCLUDED
#define SIM_FENCES_H_INCLUDED

#include "sim.h"

void
scenario_fence_clock (sim_t *sim, char *why, size_t size);
void
scenario_fence_revived (sim_t *sim, char *why, size_t size);

#endif
