//  durability: warns when a command weakens a map, or leaves it too few replicas to accept writes. The
//  warnings go to stderr and change no exit status, because the user has asked for exactly that change.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_DURABILITY_H_INCLUDED
#define ZGRID_DURABILITY_H_INCLUDED

#include "cluster/view/view.h"
#include "cmd/zgrid/command_line/tool.h"

//  In all functions, `cluster` is the reply to CLUSTER from before the command, or NULL if there is none.

//  Names each setting that now protects the map's data less than before. Returns true if there is one.
bool
durability_warn_weakened (const tool_t *tool, const char *map, const map_settings_t *before,
                          const map_settings_t *after);

//  Warns if a map's new min_sync needs more members than the cluster has.
void
durability_warn_min_sync (const tool_t *tool, json_t *cluster, const char *map, const map_settings_t *after);

//  Warns if the cluster's new min_sync is lower, or cannot take effect yet.
void
durability_warn_floor (const tool_t *tool, json_t *cluster, json_int_t wanted);

//  These name the maps that reject writes, and say if a write can be left with one replica: while any one
//  member is stopped, after the member with this ID has left, and with a new replication factor.
void
durability_warn_stop (const tool_t *tool, json_t *cluster);
void
durability_warn_drain (const tool_t *tool, json_t *cluster, const char *id);
void
durability_warn_copies (const tool_t *tool, json_t *cluster, json_int_t copies);

#endif
