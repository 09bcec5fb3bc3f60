//  evictions: finds out whether a map has evicted entries while `load` or `restore` was filling it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_EVICTIONS_H_INCLUDED
#define ZGRID_EVICTIONS_H_INCLUDED

#include "cmd/transfer/copy/copy_batch.h"
#include "cmd/zgrid/command_line/tool.h"

typedef struct {
    bool are_possible; // False too if the user may not read the settings
    bool is_known;     // Every member has answered
    uint64_t before, count;
    bool lacks_statistics; // The user may not read them
} evictions_t;

//  Call these before the first write to the tool's map, and after the last.
evictions_t
evictions_begin (const tool_t *tool);
void
evictions_end (evictions_t *self, const tool_t *tool);

//  Without statistics, this looks up the `stored` keys, and counts those that are gone before their expiry
//  time. Call it after evictions_end.
void
evictions_find_missing (evictions_t *self, const tool_t *tool, copy_batch_t *stored);

//  Reports the outcome. Returns false if entries may have been evicted, unless that is allowed.
//  `advice` says how to get them back.
[[nodiscard]] bool
evictions_report (const evictions_t *self, const tool_t *tool, bool are_allowed, const char *advice);

#endif
