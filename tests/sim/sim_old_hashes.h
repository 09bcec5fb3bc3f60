//  sim_old_hashes: a client that stores old hashes until the format level rises. Once the view says that the
//  sweep is over, each one that was acknowledged before that must be a real hash.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_OLD_HASHES_H_INCLUDED
#define SIM_OLD_HASHES_H_INCLUDED

#include "sim.h"

void
old_hashes_start (sim_t *sim);

bool
old_hashes_settled (sim_t *sim, char *why, size_t size);

#endif
