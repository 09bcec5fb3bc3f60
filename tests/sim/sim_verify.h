//  sim_verify: the comparison of replicas (replication 20). Schedules run it constantly and fail on any
//  difference. Scenarios corrupt one replica, and check that it is found and dealt with.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_VERIFY_H_INCLUDED
#define SIM_VERIFY_H_INCLUDED

#include "sim.h"

void
verify_configure (const sim_t *sim, storage_config_t *config);
//  Call it after each turn.
void
verify_check (const actor_t *actor);

//  Returns false if there is no scenario for this rule.
bool
verify_scenario_run (const char *rule, char *why, size_t size);
bool
verify_scenarios_run (void);

//  True if this simulation damages a replica's memory on purpose.
bool
    verify_damages (const sim_t *sim);

#endif
