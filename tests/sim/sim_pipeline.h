//  sim_pipeline: a client pipelines increments and reads of one counter through a router, and checks that
//  they take effect once and in the order in which it sent them (ADR 72).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_PIPELINE_H_INCLUDED
#define SIM_PIPELINE_H_INCLUDED

#include "sim.h"

//  Does nothing unless the plan has pipelines. The caller frees `sim->pipelines`.
void
pipeline_side_start (sim_t *sim);

//  Takes a router's replies.
void
pipeline_side_deliver (sim_t *sim, bytes_t body);

#endif
