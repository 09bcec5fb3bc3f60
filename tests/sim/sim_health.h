//  sim_health: judges whether `zgrid check` tells the truth. No key may be unavailable for 30 seconds while a
//  member calls the cluster healthy, and a run without faults may raise no finding.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_HEALTH_H_INCLUDED
#define SIM_HEALTH_H_INCLUDED

#include "sim.h"

#define SIM_HEALTH_CLIENT 139 // Probes each partition

//  What one member has answered. The texts are names of findings, or NULL if there is none of that kind.
typedef struct {
    uint64_t began;
    const char *fault, *hint;
    const char *unsafe;      // Why `zgrid safe` says no
    const char *false_blame; // It names a member that is not at fault
    uint32_t blamed_slot;
} health_report_t;

//  Asks the next member, whose report goes to checks_on_report. Returns false if that member cannot answer,
//  or if another check is still running.
bool
    health_begin_check (sim_t *sim);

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
