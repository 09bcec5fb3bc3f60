//  log_range: keeps each primary's log within the range of its epoch (cluster/numbering.h), and reports how
//  close the node is to the limits on epochs, log numbers and starts.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_RANGE_H_INCLUDED
#define LOG_RANGE_H_INCLUDED

#include "replica.h"

//  True if the primary has to wait for a higher epoch before it accepts another write.
static inline bool
log_range_is_exhausted (const partition_t *part)
{
    return part->sequence >= part->hard_limit && part->hard_limit && part->role == ROLE_PRIMARY
           && !LEFT_OUT (range_limit);
}

//  Asks for higher epochs where logs are running out of numbers, and updates the gauges and alarms. Call it
//  about twice a second.
void
log_range_tick (storage_t *self, uint64_t now);

#endif
