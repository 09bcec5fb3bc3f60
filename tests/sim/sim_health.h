//  sim_health: judges whether `zgrid check` tells the truth. No key may be unavailable for 30 seconds while a
//  member calls the cluster healthy, and a run without faults may raise no finding.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_HEALTH_H_INCLUDED
#define SIM_HEALTH_H_INCLUDED

#include "sim.h"

#define SIM_HEALTH_CLIENT 139 // Probes each partition

void
    health_judge_start (sim_t *sim);

//  Receives the reply to a probe.
void
    health_judge_on_reply (sim_t *sim, const route_t *route, bytes_t body);

//  To be called after each turn of a beacon, which may have finished a survey.
void
    health_judge_after_beacon (process_t *process);

//  Replaces the usual short faults with one or two that outlast the judge's patience.
//  Returns the time at which they may end.
uint64_t
    health_judge_prolong_faults (sim_t *sim);

#endif
