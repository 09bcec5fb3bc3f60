//  sim_settings: members that are configured differently (replication 21).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_SETTINGS_H_INCLUDED
#define SIM_SETTINGS_H_INCLUDED

#include "sim.h"

//  The timing with which a process starts. It is random if the plan has differing settings.
cluster_timing_t
settings_side_timing (sim_t *sim);

//  With such a plan, an operator keeps rolling out new leases during the faults.
void
settings_side_start (sim_t *sim);

//  Each is named after the rule that it tests, and needs three settled members with disks.
scenario_fn scenario_agreed_renewal, scenario_agreed_former_lease,
    scenario_agreed_policy, scenario_too_small, scenario_implausible_limit;

#endif
