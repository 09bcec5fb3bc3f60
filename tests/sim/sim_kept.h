//  sim_kept: owners renew, replace, close and abandon kept entries, and check each reply against the rules
//  R106 to R109 of the protocol. After the faults, all owners die, and their entries must go in time.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_KEPT_H_INCLUDED
#define SIM_KEPT_H_INCLUDED

#include "sim.h"

void
kept_side_plan (plan_t *plan);

//  Does nothing unless the plan has kept entries. The caller frees `sim->kept`.
void
kept_side_start (sim_t *sim);

//  Call this only while the cluster is settled. The first call ends the owners. Returns true once all entries
//  and their records are gone, and otherwise says why not.
bool
kept_side_settled (sim_t *sim, char *why, size_t size);

event_fn kept_side_on_reply;

//  Ends the owners before the cluster has settled.
void
    kept_side_stop (sim_t *sim);

#endif
