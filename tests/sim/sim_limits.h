//  sim_limits: members whose limits differ and change with each start, and allocations that fail.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_LIMITS_H_INCLUDED
#define SIM_LIMITS_H_INCLUDED

#include "sim.h"

//  With the ingredient `limits`, gives a process either the low or the high limits.
void
limits_side_configure (const process_t *process, storage_config_t *config);

//  With either side, a client keeps writing and deleting large values under long keys during the faults.
void
limits_side_start (sim_t *sim);

//  The storage actor may run out of memory between these two calls. The simulator's own callbacks make the
//  second call too before they allocate.
void
limits_side_begin_shortage (const actor_t *actor);
//  The same for the adoption of a view, which is rare and needs many allocations.
void
    limits_side_begin_view_shortage (sim_t *sim);
void
limits_side_end_shortage (sim_t *sim);

//  Each is named after the rule that it tests, and needs three settled members.
scenario_fn scenario_accepted_entry, scenario_part_withdrawn;

#endif
