//  sim_idle: idle timeouts are neither early nor missed on any replica (replication 19).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_IDLE_H_INCLUDED
#define SIM_IDLE_H_INCLUDED

#include "sim.h"

//  Each is named after the rule that it tests, and needs three settled members.
scenario_fn scenario_access_sweep, scenario_idle_untimed;

#endif
