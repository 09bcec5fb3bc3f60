//  durability: see durability.h.
//  SPDX-License-Identifier: MPL-2.0
#include "durability.h"

#include <string.h>
#include <sys/param.h>

#include "cluster/view/map_change.h"
#include "cluster.h"

bool
durability_warn_weakened (const tool_t *tool, const char *map, const map_settings_t *before,
                          const map_settings_t *after)
{
    bool weakens = false;
    for (unsigned number = 0; number < MAP_SETTINGS; number++) {
        char old_value[MAP_WORD_MAX], new_value[MAP_WORD_MAX];
        const char *effect = map_change_weakening (before, after, number);
        weakens |= effect != nullptr;
        if (effect)
            tool_warn (tool, "this changes %s of map %s from %s to %s, so %s", map_settings_list[number].name,
                       map, map_setting_print (number, map_settings_get (before, number), old_value),
                       map_setting_print (number, map_settings_get (after, number), new_value), effect);
    }
    return weakens;
}

static void
s_warn_map (const tool_t *tool, const char *map, const map_settings_t *settings, json_int_t replicas,
            const char *consequence)
{
    if (settings->mode == MAP_CP && settings->min_sync > MAX (replicas, 1))
        tool_warn (tool, "map %s has min_sync %u, so it %s", map, settings->min_sync, consequence);
}

static void
s_warn_maps (const tool_t *tool, json_t *cluster, json_int_t replicas, const char *consequence)
{
    JSON_EACH (map, json_object_get (cluster, "maps")) {
        map_settings_t settings = map_settings_of (map);
        s_warn_map (tool, cluster_text (map, "name"), &settings, replicas, consequence);
    }
}

//  Counts the members that can hold replicas and are staying, other than the one with this ID.
static json_int_t
s_count_holders (json_t *cluster, const char *id)
{
    json_int_t count = 0;
    JSON_EACH (member, json_object_get (cluster, "members"))
        count += !cluster_flag (member, "witness") && strcmp (cluster_text (member, "status"), "UP") == 0
                 && strcmp (cluster_text (member, "id"), id) != 0;
    return count;
}

void
durability_warn_min_sync (const tool_t *tool, json_t *cluster, const char *map, const map_settings_t *after)
{
    if (json_array_size (json_object_get (cluster, "members")) > 1)
        s_warn_map (tool, map, after, s_count_holders (cluster, ""),
                    "rejects writes until more members are up; add a member, or lower min_sync");
}

static void
s_warn_lowered_floor (const tool_t *tool, json_t *cluster)
{
    if (cluster_number (cluster, "min_sync") > 1)
        tool_warn (tool,
                   "this lowers the cluster's min_sync to 1, so an acknowledged write may be on only one "
                   "member");
}

void
durability_warn_floor (const tool_t *tool, json_t *cluster, json_int_t wanted)
{
    if (wanted < VIEW_FLOOR)
        s_warn_lowered_floor (tool, cluster);
    else if (cluster && cluster_number (cluster, "min_sync") < wanted
             && cluster_number (cluster, "copies_now") < VIEW_FLOOR_COPIES)
        tool_warn (tool, "this takes effect only with three replicas on three members; see `zgrid check`");
}

void
durability_warn_stop (const tool_t *tool, json_t *cluster)
{
    json_int_t fewest = cluster_number (cluster, "copies_now");
    JSON_EACH (row, json_object_get (cluster, "table"))
        fewest = MIN (fewest, (json_int_t) json_array_size (json_array_get (row, 3)));
    if (fewest == 2 && cluster_number (cluster, "min_sync") == 1)
        tool_warn (tool, "while a member is stopped, some writes are acknowledged with only one replica; "
                         "`zgrid check` says how to require two");
    if (json_array_size (json_object_get (cluster, "members")) > 1)
        s_warn_maps (tool, cluster, fewest - 1,
                     "rejects writes while a member is stopped, until that member is back or its replicas "
                     "are rebuilt; to avoid that, keep more replicas than min_sync (see `zgrid set copies`)");
}

void
durability_warn_drain (const tool_t *tool, json_t *cluster, const char *id)
{
    if (s_count_holders (cluster, id) < VIEW_FLOOR_COPIES)
        s_warn_lowered_floor (tool, cluster);
    s_warn_maps (tool, cluster, s_count_holders (cluster, id),
                 "will reject writes once this member has left, because too few members remain; add a "
                 "member, or lower min_sync with `zgrid map set`");
}

void
durability_warn_copies (const tool_t *tool, json_t *cluster, json_int_t copies)
{
    if (copies < cluster_number (cluster, "copies"))
        tool_warn (tool, "this lowers the replication factor of every map from %lld to %lld",
                   cluster_number (cluster, "copies"), copies);
    if (copies < VIEW_FLOOR_COPIES)
        s_warn_lowered_floor (tool, cluster);
    s_warn_maps (tool, cluster, copies,
                 "rejects writes with this replication factor; raise it again, or lower min_sync with "
                 "`zgrid map set`");
}
