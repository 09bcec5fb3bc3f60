//  visibility: see visibility.h.
//  SPDX-License-Identifier: MPL-2.0
#include "visibility.h"

#include <stdio.h>

#include "protocol/wire.h"

bool
visibility_of_map (const user_t *viewer, bytes_t map, bool is_lock)
{
    if (map.size == 0)
        return users_may (viewer, RIGHT_ADMIN, map);
    return users_may (viewer, RIGHT_READ, map) || (is_lock && users_may (viewer, RIGHT_LOCK, map));
}

//  Leaves what follows the prefix in *channel. Shard channels begin with the byte 1.
static bool
s_strip_keyspace_prefix (bytes_t *channel)
{
    return bytes_strip_prefix (channel, "__keyspace@") || bytes_strip_prefix (channel, "\1__keyspace@");
}

bool
visibility_channel_names_key (bytes_t channel)
{
    return s_strip_keyspace_prefix (&channel);
}

bool
visibility_of_channel (const user_t *viewer, const char *redis_map, bytes_t channel)
{
    if (!s_strip_keyspace_prefix (&channel))
        return true;
    bytes_t database = bytes_cut (&channel, '_');
    char map[WIRE_MAP_NAME_MAX + 1];
    if (bytes_is (database, "0"))
        return visibility_of_map (viewer, bytes_str (redis_map), false);
    snprintf (map, sizeof map, "%s:%.*s", redis_map, (int) database.size, (const char *) database.data);
    return visibility_of_map (viewer, bytes_str (map), false);
}

//  Returns -1 if the table has no such column.
static int
s_find_column (stats_table_id_t which, const char *name)
{
    stats_table_info_t info = stats_table_info (which);
    for (unsigned at = 0; at < info.columns_count; at++)
        if (strcmp (info.columns[at].name, name) == 0)
            return (int) at;
    return -1;
}

bool
visibility_of_row (const user_t *viewer, stats_table_id_t which, const cell_t *cells)
{
    int map = s_find_column (which, "map");
    bool is_lock = which == TABLE_locks
                   || (which == TABLE_lapses && bytes_is (cells[CELL_lapses_type].bytes, "lock"));
    return map < 0 || visibility_of_map (viewer, cells[map].bytes, is_lock);
}

bool
visibility_restricts (stats_table_id_t which)
{
    return which != STATS_TABLE_NONE && s_find_column (which, "key") >= 0;
}

bool
visibility_keeps_rows (stats_table_id_t which)
{
    return which == TABLE_queues || which == TABLE_watchers || which == TABLE_slow;
}

bool
visibility_is_public (const column_t *column)
{
    static const char *const names[] = { "member", "type", "state", "scope", "op", "status", "protocol" };
    if (column->kind == CELL_ID_NUMBER || column->kind >= CELL_NUMBER)
        return true;
    for (size_t at = 0; at < sizeof names / sizeof *names; at++)
        if (strcmp (column->name, names[at]) == 0)
            return true;
    return false;
}

//  A stats_table_filter_fn.
static bool
s_filter (const void *viewer, stats_table_id_t which, cell_t *cells)
{
    if (visibility_of_row (viewer, which, cells))
        return true;
    stats_table_info_t info = stats_table_info (which);
    for (unsigned at = 0; at < info.columns_count; at++) {
        const column_t *column = &info.columns[at];
        bool is_marked = strcmp (column->name, "map") == 0
                         || (strcmp (column->name, "key") == 0 && cells[at].bytes.size);
        if (!visibility_is_public (column))
            cells[at].bytes = bytes_str (is_marked ? STATS_TABLE_HIDDEN : "");
    }
    return visibility_keeps_rows (which);
}

static bool
s_hides_nothing (const user_t *viewer, stats_table_id_t which)
{
    return users_may_some (viewer, RIGHT_ADMIN) || !visibility_restricts (which);
}

void
visibility_restrict (stats_table_t *table, const user_t *viewer)
{
    if (!s_hides_nothing (viewer, stats_table_which (table)))
        stats_table_set_filter (table, s_filter, viewer ? users_copy_rights (viewer) : nullptr);
}

//  Copies the pairs that describe the member, and replaces the table's own.
static bool
s_replace_rows (bytes_t reply, stats_table_t *table, buf_t *out)
{
    mp_reader_t reader = mp_of (reply);
    buf_t others = BUF_INIT;
    uint32_t pairs = 0, kept = 0;
    bool good = mp_map (&reader, &pairs);
    for (; good && pairs; pairs--) {
        const uint8_t *start = reader.at;
        bytes_t name;
        good = mp_bytes (&reader, &name) && mp_skip (&reader);
        if (!good || bytes_is (name, "rows") || bytes_is (name, "more"))
            continue;
        buf_add (&others, start, (size_t) (reader.at - start));
        kept++;
    }
    wire_add_map (out, kept + STATS_TABLE_PAIRS);
    buf_add (out, others.data, others.size);
    stats_table_encode (table, out);
    good = good && !others.failed;
    buf_clear (&others);
    return good;
}

bool
visibility_filter_reply (const user_t *viewer, stats_table_id_t which, bytes_t reply, buf_t *out)
{
    if (s_hides_nothing (viewer, which)) {
        buf_add (out, reply.data, reply.size);
        return !out->failed;
    }
    stats_table_t *table = stats_table_new (which, UINT32_MAX);
    if (table)
        visibility_restrict (table, viewer);
    bool good = table && stats_table_merge (table, reply) && s_replace_rows (reply, table, out);
    stats_table_destroy (&table);
    return good && !out->failed;
}
