//  log_range: keeps each primary's log within the range of its epoch (cluster/numbering.h), and reports how
//  close the node is to the limits on epochs, log numbers and starts.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_RANGE_H_INCLUDED
#define LOG_RANGE_H_INCLUDED

#include "replica.h"

//  Asks for higher epochs where logs are running out of numbers, and updates the gauges and alarms. Call it
//  about twice a second.
void
log_range_tick (storage_t *self, uint64_t now);

#endif
