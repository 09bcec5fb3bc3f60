//  job_offer: has the primary run one script, command or transaction in place, as a batch that cannot be
//  divided.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOB_OFFER_H_INCLUDED
#define JOB_OFFER_H_INCLUDED

#include "batch_sender.h"

typedef struct job_offer job_offer_t;

//  Gets the outcome of batch_sender_ops_t.finish. With OK, the job's steps have their replies.
typedef void (job_offer_fn) (redis_request_t *request, const reply_t *outcome);

//  Initialize with zeros.
struct job_offer {
    batch_sender_t sender; // Must be first
    script_job_t *job;
    job_offer_fn *then;
    buf_t encoded; // The commands, followed by the watched keys
    size_t commands_size;
};

//  Returns the first obstacle (route.h) among the job's declared keys and its connection, or 0.
unsigned
job_offer_obstacles (const redis_request_t *request, const script_job_t *job);
//  True unless all of the job's steps are known to be read-only.
bool
job_offer_may_write (const script_job_t *job);

void
job_offer_start (job_offer_t *self, redis_request_t *request, script_job_t *job, job_offer_fn *then);
void
job_offer_clear (job_offer_t *self, const gateway_t *gateway);

#endif
