//  sim_ap_retry: clients and routers that repeat writes to the AP map, while the network holds some attempts
//  back for seconds. Each key is written twice, and the judge checks what doc/consistency.md promises:
//
//  * The first write does not overwrite the second one if that began more than a few seconds later.
//  * A replica that has executed the second write skips the same client's first one.
//  * A delayed write is accepted if its key has not changed.
//  * An acknowledged write does not give way to an older version while its member is running.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_AP_RETRY_H_INCLUDED
#define SIM_AP_RETRY_H_INCLUDED

#include "sim.h"

#define AP_RETRY_FIRST_ID (UINT64_C (1) << 20) // The lower request IDs belong to sim_ap.c

//  These two do nothing without the ingredient `retries`.
void
ap_retry_start (sim_t *sim);
//  Returns false while attempts are in transit, and then judges the keys. Call it once the replicas agree.
bool
ap_retry_settled (sim_t *sim, char *why, size_t size);

void
ap_retry_on_reply (sim_t *sim, const event_t *event, const reply_t *reply);

#endif
