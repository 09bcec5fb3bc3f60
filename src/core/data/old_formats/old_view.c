//  old_view: see old_view.h. Each level only added fields, so the conversion copies the stored ones and
//  inserts the rest. cluster/view/view_codec.c has today's layout.
//
//      Level 2  The level and a list of further fields after the head. Such a list after each member and map
//      Level 3  In a partition's row, the standby
//      Level 4  The replica that a move replaces
//      Level 5  The commit index and the forks
//      Level 6  Three numbers for the last jump
//  SPDX-License-Identifier: MPL-2.0
#include "old_view.h"

#include "cluster/view/view.h"
#include "protocol/wire.h"

enum {
    S_HEAD_FIELDS = 13, // Before the level
    S_LISTS = 3,        // Members, partitions and maps
    S_FIELDS = S_HEAD_FIELDS + 2 + S_LISTS,
    S_ROW_FIELDS = 10, // Before the replicas
    S_ROW_FORKS = 6    // The position of the only list among them
};

//  How many of a row's first S_ROW_FIELDS fields each level has.
static constexpr uint32_t s_row_fields[] = { [1] = 3, [2] = 3, [3] = 4, [4] = 5, [5] = 7, [6] = 10 };
static_assert (sizeof s_row_fields / sizeof *s_row_fields == VIEW_LEVEL_OLDEST,
               "add the level that is no longer supported");

typedef bool (s_convert_fn) (mp_reader_t *reader, unsigned level, buf_t *out);

static bool
s_copy (mp_reader_t *reader, uint32_t count, buf_t *out)
{
    for (bytes_t value; count; count--) {
        if (!mp_raw (reader, &value))
            return false;
        buf_add (out, value.data, value.size);
    }
    return true;
}

static bool
s_convert_member_or_map (mp_reader_t *reader, unsigned level, buf_t *out)
{
    uint32_t fields;
    if (level > 1)
        return s_copy (reader, 1, out);
    if (!mp_array (reader, &fields))
        return false;
    wire_add_array (out, fields + 1);
    bool is_whole = s_copy (reader, fields, out);
    wire_add_array (out, 0);
    return is_whole;
}

static bool
s_convert_row (mp_reader_t *reader, unsigned level, buf_t *out)
{
    uint32_t fields, stored = s_row_fields[level];
    if (!mp_array (reader, &fields) || fields < stored)
        return false;
    wire_add_array (out, fields - stored + S_ROW_FIELDS);
    if (!s_copy (reader, stored, out))
        return false;
    for (uint32_t field = stored; field < S_ROW_FIELDS; field++)
        if (field == S_ROW_FORKS)
            wire_add_array (out, 0);
        else
            wire_add_uint (out, 0);
    return s_copy (reader, fields - stored, out);
}

static bool
s_convert_list (mp_reader_t *reader, unsigned level, s_convert_fn *convert, buf_t *out)
{
    uint32_t count;
    if (!mp_array (reader, &count))
        return false;
    wire_add_array (out, count);
    while (count--)
        if (!convert (reader, level, out))
            return false;
    return true;
}

static bool
s_convert_head (mp_reader_t *reader, unsigned level, buf_t *out)
{
    uint32_t fields;
    wire_add_array (out, S_FIELDS);
    if (!mp_array (reader, &fields) || !s_copy (reader, S_HEAD_FIELDS, out))
        return false;
    wire_add_uint (out, VIEW_LEVEL_OLDEST);
    if (level > 1)
        return mp_skip (reader) && s_copy (reader, 1, out);
    wire_add_array (out, 0);
    return true;
}

unsigned
old_view_level (bytes_t stored)
{
    mp_reader_t reader = mp_of (stored);
    uint32_t fields;
    uint64_t level;
    if (!mp_array (&reader, &fields))
        return 0;
    if (fields != S_FIELDS)
        return fields == S_HEAD_FIELDS + S_LISTS;
    for (unsigned field = 0; field < S_HEAD_FIELDS; field++)
        if (!mp_skip (&reader))
            return 0;
    return mp_uint (&reader, &level) && level > 1 && level <= UINT8_MAX ? (unsigned) level : 0;
}

bool
old_view_convert (bytes_t stored, buf_t *out)
{
    mp_reader_t reader = mp_of (stored);
    unsigned level = old_view_level (stored);
    return level > 0 && level < VIEW_LEVEL_OLDEST && s_convert_head (&reader, level, out)
           && s_convert_list (&reader, level, s_convert_member_or_map, out)
           && s_convert_list (&reader, level, s_convert_row, out)
           && s_convert_list (&reader, level, s_convert_member_or_map, out) && mp_at_end (&reader)
           && !out->failed;
}
