//  sim_scenario_floor: scripted combinations of a planned restart and a dead disk.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_SCENARIO_FLOOR_H_INCLUDED
#define SIM_SCENARIO_FLOOR_H_INCLUDED

#include "sim.h"

//  As scenario_run and scenarios_run.
bool
floor_scenario_run (const char *rule, char *why, size_t size);
bool
floor_scenarios_run (void);

//  Takes a reply to SIM_QUIET_CLIENT.
void
floor_scenario_on_reply (bytes_t body);

#endif
