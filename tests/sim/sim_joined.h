//  sim_joined: gateways submit bursts of transactions to the production committer, which joins them (ADR 69).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_JOINED_H_INCLUDED
#define SIM_JOINED_H_INCLUDED

#include "sim.h"

//  Does nothing unless the plan has joined commits.
void
joined_side_start (sim_t *sim);
void
joined_side_destroy (sim_t *sim);

//  Takes a router's reply to a gateway in its own process.
void
joined_side_deliver (process_t *process, uint32_t client, bytes_t body);

//  True once every transaction has ended and the final values have been checked.
bool
joined_side_settled (sim_t *sim, char *why, size_t size);

#endif
