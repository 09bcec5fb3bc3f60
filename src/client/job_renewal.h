//  job_renewal: renews the lease of one job and detects its loss, for deliveries and the worker actor.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOB_RENEWAL_H_INCLUDED
#define JOB_RENEWAL_H_INCLUDED

#include "background.h"

//  All times are on background_clock.
typedef struct {
    zgrid_job_t job;
    int status;        // As zgrid_delivery_status returns it
    bool finished;     // The program has acknowledged or released the job
    bool in_doubt;     // It may have done so
    unsigned settling; // Its requests to do so that are in flight. They could explain a missing lease
    uint32_t lease_ms;
    uint64_t ends_at, due_at, sent_at;
    zgrid_future_t *request; // The renewal in flight, which the owner destroys with the lease
    background_t work;
} job_renewal_t;

//  Begins a lease (0: the default) that has just been granted. `asked_at` is its TAKE's time on wait_clock.
job_renewal_t
job_renewal_begin (const zgrid_client_t *client, const char *map, bytes_t key, zgrid_job_t job,
                   uint32_t lease_ms, uint64_t asked_at);

static inline bool
job_renewal_is_held (const job_renewal_t *self)
{
    return self->status == ZGRID_OK && !self->finished;
}

//  Marks the lease as lost if it has run out.
void
job_renewal_check (job_renewal_t *self);

//  Takes the result of a request that was counted in `settling`.
void
job_renewal_settle (job_renewal_t *self, int status);

//  Handles a renewal's reply and sends the next one. Returns when to call again if no reply arrives.
uint64_t
job_renewal_advance (job_renewal_t *self, zgrid_client_t *client, const char *map, bytes_t key);

#endif
