//  sim_owned: owners without sessions change tables while replies are lost and old requests arrive late,
//  and check the rules R111 to R113 of the protocol. Successive leaders fence transactions with their tokens.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_OWNED_H_INCLUDED
#define SIM_OWNED_H_INCLUDED

#include "sim.h"

#define SIM_OWNED_CLIENT 105

void
owned_side_plan (plan_t *plan);

//  Does nothing unless the plan has owned tables. The caller frees `sim->owned`.
void
owned_side_start (sim_t *sim);

//  Call this only while the cluster is settled. The first call ends the owners. Returns true once all tables,
//  their nodes and their records are gone, and otherwise says why not.
bool
owned_side_settled (sim_t *sim, char *why, size_t size);

event_fn owned_side_on_reply;

//  Ends the owners before the cluster has settled.
void
    owned_side_stop (sim_t *sim);

#endif
