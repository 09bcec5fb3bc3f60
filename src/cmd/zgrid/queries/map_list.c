//  map_list: lists a cluster's maps with their sizes, which it collects from all members.
//  SPDX-License-Identifier: MPL-2.0
#include <string.h>

#include "monitoring/statistics/stats_table.h"
#include "all_stats.h"
#include "cluster.h"

//  Adds a member's data about maps. False: no answer.
static bool
s_add_sizes (stats_table_t *sum, member_link_t link)
{
    int status;
    stats_table_t *one = link.client ? all_stats_table (link, TABLE_maps, &status) : NULL;
    bool good = one && !stats_table_has_more (one);
    uint32_t rows = one ? stats_table_settle (one) : 0;
    for (uint32_t row = 0; row < rows; row++)
        good = stats_table_add (sum, stats_table_row (one, row)) && good;
    stats_table_destroy (&one);
    return good;
}

//  Returns false unless every member answered. Suspect members do not count if others have taken over all
//  their partitions.
static bool
s_ask_members (const tool_t *tool, json_t *tree, stats_table_t *sum)
{
    json_t *members = json_object_get (tree, "members");
    if (json_array_size (members) == 1)
        return s_add_sizes (sum, member_link_of (tool->client));
    member_clients_t clients = { .tool = tool };
    size_t expected = 0, answered = 0;
    JSON_EACH (member, members)
        expected += cluster_member_responds (member);
    member_clients_follow (&clients, tree);
    for (size_t at = 0; at < clients.count; at++)
        answered += s_add_sizes (sum, clients.ships[at].link);
    member_clients_end (&clients);
    return answered > 0 && answered == expected && cluster_number (cluster_health (tree), "unavailable") == 0;
}

//  Adds the entries and bytes of all maps, including undeclared ones. Returns false if they are unknown.
static bool
s_add_known (const tool_t *tool, json_t *tree, json_t *list)
{
    stats_table_t *sum = stats_table_new (TABLE_maps, UINT32_MAX);
    bool whole = sum && s_ask_members (tool, tree, sum);
    uint32_t rows = sum ? stats_table_settle (sum) : 0;
    size_t index, declared = json_array_size (list);
    json_t *map;
    json_array_foreach (list, index, map)
    {
        json_object_set_new (map, "declared", json_true ());
        if (whole)
            json_object_update_new (map, json_pack ("{s:i, s:i}", "entries", 0, "bytes", 0));
    }
    for (uint32_t row = 0; row < rows; row++) {
        const cell_t *cells = stats_table_row (sum, row);
        bytes_t name = cells[CELL_maps_map].bytes;
        map = NULL;
        for (index = 0; index < declared && !map; index++)
            if (bytes_equal (name, bytes_str (cluster_text (json_array_get (list, index), "name"))))
                map = json_array_get (list, index);
        if (!map) {
            map = json_pack ("{s:s%, s:b}", "name", (const char *) name.data, name.size, "declared", 0);
            json_array_append_new (list, map);
        }
        if (whole && map)
            json_object_update_new (map, json_pack ("{s:I, s:I}", "entries",
                                                    (json_int_t) cells[CELL_maps_entries].number, "bytes",
                                                    (json_int_t) cells[CELL_maps_data_bytes].number));
    }
    stats_table_destroy (&sum);
    return whole;
}

bool
map_count_evictions (const tool_t *tool, json_t *tree, const char *map, uint64_t *count)
{
    stats_table_t *sum = stats_table_new (TABLE_maps, UINT32_MAX);
    bool whole = sum && s_ask_members (tool, tree, sum);
    uint32_t rows = sum ? stats_table_settle (sum) : 0;
    *count = 0;
    for (uint32_t row = 0; row < rows; row++) {
        const cell_t *cells = stats_table_row (sum, row);
        if (bytes_is (cells[CELL_maps_map].bytes, map))
            *count += cells[CELL_maps_evicted].number;
    }
    stats_table_destroy (&sum);
    return whole;
}

bool
map_is_internal (zgrid_bytes_t name)
{
    static const char prefix[] = "zgrid.";
    return name.size >= strlen (prefix) && memcmp (name.data, prefix, strlen (prefix)) == 0;
}

json_t *
map_list (const tool_t *tool, json_t *tree, bool *complete)
{
    json_t *list = json_array ();
    JSON_EACH (map, json_object_get (tree, "maps"))
        json_array_append (list, map);
    bool whole = s_add_known (tool, tree, list);
    if (complete)
        *complete = whole;
    return list;
}
