//  sim_follow: followers of a bank and of owned tables, which must see only whole commits.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_FOLLOW_H_INCLUDED
#define SIM_FOLLOW_H_INCLUDED

#include "sim.h"

typedef struct follow_side follow_side_t;

//  Without writers, the followers only see a backup being restored.
void
follow_side_start (sim_t *sim, bool has_writers);
void
follow_side_destroy (sim_t *sim);
event_fn follow_side_on_reply;

//  True if every follower's copy equals the map. why: the first difference.
bool
follow_side_settled (sim_t *sim, char *why, size_t size);

#endif
