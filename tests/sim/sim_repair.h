//  sim_repair: judges the cost of a repair. The cluster is loaded, and one member misses a few writes or is
//  lost. Until all is well again, the members may send each other only a small multiple of what was missing.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_REPAIR_H_INCLUDED
#define SIM_REPAIR_H_INCLUDED

#include "sim.h"

void
repair_plan (plan_t *plan, uint64_t seed);

//  Takes the place of nemesis_start.
void
repair_start (sim_t *sim);

#endif
