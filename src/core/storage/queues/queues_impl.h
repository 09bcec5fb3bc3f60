//  queues_impl: the private state of this directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef QUEUES_IMPL_H_INCLUDED
#define QUEUES_IMPL_H_INCLUDED

#include "base/buf.h"

struct queues {
    struct queue_tracker *tracker; // NULL without tracks_queues
    buf_t related_key;          // Of a schedule or a dead-letter queue (job_schedule.h)
    uint64_t seen_lease_end; // Of the member's lease at the last job_grace_tick; 0: no entry was expiring
};

//  When a primary last had to reject ACKs (job_grace.c).
struct partition_queues {
    uint64_t outage_at;         // For lack of a lease or a working disk
    uint64_t outage_sequence;   // The last log entry at that time
    uint64_t below_min_sync_at; // For lack of replicas
};

#endif
