//  sim_subscribers: Redis publishers and subscribers in sentinel or single mode, while messages get lost.
//
//  A subscriber must get every acknowledged message that was published after its subscription was confirmed,
//  once and in its publisher's order, or else be disconnected (doc/reference/redis.md, "Lost messages").
//  Without faults, nobody may be disconnected.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_SUBSCRIBERS_H_INCLUDED
#define SIM_SUBSCRIBERS_H_INCLUDED

#include "sim.h"

void
subscribers_side_plan (sim_t *sim);

//  These do nothing without the ingredient `subscribers`.
void
subscribers_side_start (sim_t *sim);
//  Returns false while a subscriber that lacks a message is still connected.
bool
subscribers_side_settled (sim_t *sim, char *why, size_t size);

#endif
