//  removal: says where a command is about to remove data, and how much.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_REMOVAL_H_INCLUDED
#define ZGRID_REMOVAL_H_INCLUDED

#include "tool.h"

//  Prints a warning that starts with the name and address of the tool's cluster.
void
removal_announce (const tool_t *tool, const char *format, ...) __attribute__ ((format (printf, 2, 3)));

//  The same for a second cluster, which `client` has reached at `url`.
void
removal_announce_at (const tool_t *tool, zgrid_client_t *client, const char *url, const char *format, ...)
    __attribute__ ((format (printf, 4, 5)));

//  True if removing this many entries needs a confirmation.
static inline bool
removal_is_most (uint64_t removed, uint64_t entries)
{
    return removed > entries / 2;
}

//  Gives the user ten seconds to press Ctrl-C, unless stderr is not a terminal or --yes was given. `tick` is
//  called once a second, and may be NULL. Returns false as soon as `tick` does.
typedef bool (removal_tick_fn) (void *arg);
bool
removal_count_down (bool yes, removal_tick_fn *tick, void *arg);

//  Finds out whether a map that the user may write is protected. Returns a status.
int
removal_check_protection (zgrid_client_t *client, const char *map, bool *is_protected);

//  Returns true if the cluster says that the map is the target of a mirror.
bool
removal_is_mirrored (zgrid_client_t *client, const char *map);

#endif
