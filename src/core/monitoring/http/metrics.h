//  metrics: writes a node's statistics as text for Prometheus: OpenMetrics 1.0, or the older text format
//  0.0.4. Names follow from the tables of the statistics (stat.def, stats_table.def): see
//  doc/reference/monitoring.md.
//  SPDX-License-Identifier: MPL-2.0
#ifndef METRICS_H_INCLUDED
#define METRICS_H_INCLUDED

#include "base/buf.h"

//  Values of replies, as MessagePack; empty: not known, and left out.
typedef struct {
    bytes_t counters;                  // STATS
    bytes_t process;                   // STATS "process"
    bytes_t operations, latency;       // STATS with these words
    bytes_t storage, queues, watchers; // The same
    bytes_t maps;                      // The same; one or more, each going on where the one before ends
    bytes_t state;                     // CLUSTER "moves"
    uint64_t memory_limit;             // Settings; 0: no limit
    uint64_t memory_process;
    uint64_t memory_entries;
} metrics_t;

void
    metrics_write (const metrics_t *self, bool openmetrics, buf_t *out);

#endif
