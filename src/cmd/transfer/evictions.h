//  evictions: finds out whether a map has evicted entries while `load` or `restore` was filling it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_EVICTIONS_H_INCLUDED
#define ZGRID_EVICTIONS_H_INCLUDED

#include "cmd/transfer/copy/copy_batch.h"
#include "cmd/zgrid/command_line/tool.h"

typedef struct {
    const char *map;   // NULL for the whole cluster
    bool are_possible; // The map has an eviction policy, or the server does not say
    bool is_known;     // Every member has answered
    bool are_due;      // A member still exceeds its limit
    uint64_t before, count;
    bool lacks_statistics; // The user may not read them
} evictions_t;

//  Call one of these before the first write to the tool's map, or to any map of the cluster.
evictions_t
evictions_begin (const tool_t *tool);
evictions_t
evictions_begin_cluster (const tool_t *tool, bool are_possible);

//  False if the user has no way to find out whether the tool's map has evicted entries.
bool
evictions_are_visible (const evictions_t *self, const tool_t *tool);

//  Counts the evictions so far.
void
evictions_count (evictions_t *self, const tool_t *tool);

//  The same after the last write. A member accepts replicated writes beyond its limit and evicts afterward,
//  so this first waits for all members to be within their limits, which takes at least a second.
void
evictions_await (evictions_t *self, const tool_t *tool);

//  Without statistics, this looks up the `stored` keys, and counts those that are gone before their expiry
//  time. Call it after evictions_await.
void
evictions_find_missing (evictions_t *self, const tool_t *tool, copy_batch_t *stored);

//  Reports the outcome. Returns false if entries may have been evicted, unless that is allowed.
//  `advice` says how to get them back.
[[nodiscard]] bool
evictions_report (const evictions_t *self, const tool_t *tool, bool are_allowed, const char *advice);

#endif
