//  sim_redis: Redis clients that send pipelines to the gateways, and subscribers. They record a history
//  (sim_redis_history.h), which is judged once the cluster has recovered.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_REDIS_H_INCLUDED
#define SIM_REDIS_H_INCLUDED

#include "sim.h"

//  Adds gateways to a plan. The seed selects one or several partitions, the order, or a standalone
//  node, and whether there are faults.
void
redis_side_plan (sim_t *sim);

//  The other functions do nothing without the ingredient `gateway`.
void
redis_side_start (sim_t *sim);
void
redis_side_committed (sim_t *sim, bytes_t entry);
//  Reads the final values, and judges the history. Returns false until that is done.
bool
redis_side_settled (sim_t *sim, char *why, size_t size);
void
redis_side_destroy (sim_t *sim);

#endif
