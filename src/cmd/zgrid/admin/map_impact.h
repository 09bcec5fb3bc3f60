//  map_impact: estimates how many entries new map settings will remove, and warns the user.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MAP_IMPACT_H_INCLUDED
#define ZGRID_MAP_IMPACT_H_INCLUDED

#include "cluster/view/view.h"
#include "cmd/zgrid/command_line/tool.h"

//  Prints a warning for each setting that will affect the map's entries, and returns true if most of them
//  would go. `cluster` is the reply to CLUSTER, or NULL if that is not available.
bool
map_impact_announce (const tool_t *tool, json_t *cluster, const char *map, const map_settings_t *before,
                     const map_settings_t *after);

//  Finds out whether the map exceeds a limit and has a policy that evicts, as a mirrored map may. Returns the
//  status.
[[nodiscard]] int
map_impact_is_due_to_evict (const tool_t *tool, json_t *cluster, const char *map, bool *is_due);

#endif
