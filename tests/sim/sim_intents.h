//  sim_intents: passes abandoned intents from primaries to resolvers, and judges that no key stays locked.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_INTENTS_H_INCLUDED
#define SIM_INTENTS_H_INCLUDED

#include "sim.h"

//  Runs an actor's intent monitor. Returns the milliseconds until the next call.
uint64_t
intents_side_turn (actor_t *actor, uint64_t local);

//  True if no replica has an intent that still has to be ended.
bool
intents_side_settled (sim_t *sim, char *why, size_t size);

//  sim_router.c: delivers a report of the intent monitor.
event_fn router_on_intents;

typedef struct {
    uint64_t version; // 0: there is none
    bool is_slice;
    bytes_t key; // Valid until its actor runs again
} oldest_lock_t;

//  Finds the oldest intent that locks keys of this replica.
oldest_lock_t
intents_side_oldest_lock (const process_t *process, uint32_t partition);

#endif
