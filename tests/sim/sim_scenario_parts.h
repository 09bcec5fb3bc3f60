//  sim_scenario_parts: scripted races of a transaction that is acknowledged once its parts are prepared.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_SCENARIO_PARTS_H_INCLUDED
#define SIM_SCENARIO_PARTS_H_INCLUDED

#include "sim.h"

static constexpr uint32_t SIM_PARTS_CLIENT = 139;

//  As scenario_run and scenarios_run.
bool
parts_scenario_run (const char *rule, char *why, size_t size);
bool
parts_scenarios_run (void);

//  Takes a router's reply to SIM_PARTS_CLIENT.
void
parts_scenario_on_reply (bytes_t body);

#endif
