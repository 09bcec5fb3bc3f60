//  visibility: decides who may see the names in statistics. A key's name can be a secret, such as a session
//  ID, so `monitor` is not enough: the viewer must also be allowed to read the map. Every route that shows
//  statistics uses this rule. A viewer that is NULL sees no names, and user_member sees all.
//  SPDX-License-Identifier: MPL-2.0
#ifndef VISIBILITY_H_INCLUDED
#define VISIBILITY_H_INCLUDED

#include "protocol/security/users.h"
#include "stats_table.h"

//  For a lock, the `lock` permission is enough. Requests that belong to no map need `admin`.
bool
visibility_of_map (const user_t *viewer, bytes_t map, bool is_lock);

//  True if the channel's name contains a key, as those of Redis keyspace notifications do. The prefix of a
//  shard channel is ignored.
bool
visibility_channel_names_key (bytes_t channel);

//  False if the channel names a key of a map that the viewer may not read. Its number of subscribers would
//  then confirm a guess. `redis_map` is the setting gateway.map.
bool
visibility_of_channel (const user_t *viewer, const char *redis_map, bytes_t channel);

//  Rows of tables without a `map` column are always visible.
bool
visibility_of_row (const user_t *viewer, stats_table_id_t which, const cell_t *cells);

//  True for the tables whose rows name keys.
bool
visibility_restricts (stats_table_id_t which);

//  True if a row that is not visible stays in the table without its names, because its numbers matter to
//  a user who monitors the cluster. Other such rows are left out.
bool
visibility_keeps_rows (stats_table_id_t which);

//  True for the columns that such a row keeps: numbers, and texts that do not come from an application.
bool
visibility_is_public (const column_t *column);

//  Applies the rule to all rows that are added to the table from now on. The viewer need not outlive the
//  call. If memory runs out, all names are hidden.
void
visibility_restrict (stats_table_t *table, const user_t *viewer);

//  Appends what the viewer may see of a reply to STATS. Returns false if it is malformed, or out of memory.
[[nodiscard]] bool
visibility_filter_reply (const user_t *viewer, stats_table_id_t which, bytes_t reply, buf_t *out);

#endif
