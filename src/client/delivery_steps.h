//  delivery_steps: what the renewer's thread does for a delivery. Callers hold the renewer's mutex.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DELIVERY_STEPS_H_INCLUDED
#define DELIVERY_STEPS_H_INCLUDED

#include "job_renewal.h"

struct zgrid_delivery {
    renewer_t *renewer;
    LIST_ENTRY (zgrid_delivery) place;
    kept_t copies; // The memory of the map, the key, the reason and the job's value
    const char *map, *reason;
    bytes_t key;
    uint32_t attempts, timeout_ms;
    job_renewal_t lease;
    zgrid_future_t *release;
    bool unwanted;      // The program has destroyed it or its client
    bool destroyed;     // The thread frees it when it has retired
    bool retired;       // The thread has nothing more to do for it
    descriptor_t event; // An eventfd, which is opened on request
};

//  Makes the descriptor readable if the lease is lost.
void
delivery_steps_signal (const zgrid_delivery_t *self);

//  Renews or releases the job. Returns when to call again if no reply arrives.
uint64_t
delivery_steps_advance (zgrid_delivery_t *self, zgrid_client_t *client);

void
delivery_steps_free (zgrid_delivery_t *self);

#endif
