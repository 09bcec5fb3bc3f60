//  sim_checks: runs `zgrid check` and `zgrid safe` several times a second, and acts on what they say.
//    "healthy":  a probe of each feature must succeed.
//    A member:   something must have been wrong with it (sim_trouble.h).
//    "safe":     a member may be destroyed with its disk. The probes must succeed again without it, and the
//                other judges must find nothing lost.
//  A cluster that has recovered from all faults must also be called safe again.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_CHECKS_H_INCLUDED
#define SIM_CHECKS_H_INCLUDED

#include "sim_health.h"

void
    checks_start (sim_t *sim);
//  Receives the result of each health check.
void
    checks_on_report (sim_t *sim, const health_report_t *report);
//  True if the latest check said that a member may be stopped, and began after that time.
bool
    checks_say_safe (const sim_t *sim, uint64_t since);
bool
    checks_settled (const sim_t *sim, char *why, size_t size);

#endif
