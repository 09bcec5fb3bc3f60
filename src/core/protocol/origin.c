//  origin: see origin.h.
//  SPDX-License-Identifier: MPL-2.0
#include "origin.h"

bytes_t
origin_make (bytes_t user, bytes_t address, origin_room_t *room)
{
    const bytes_t parts[] = { user, bytes_str (" "), address };
    size_t size = 0;
    for (size_t part = 0; part < sizeof parts / sizeof *parts; part++)
        for (size_t at = 0; at < parts[part].size && size < ORIGIN_MAX; at++) {
            uint8_t byte = parts[part].data[at];
            room->bytes[size++] = byte >= ' ' && byte <= '~' ? byte : '?';
        }
    return bytes_of (room->bytes, size);
}

bytes_t
origin_user (bytes_t origin)
{
    const uint8_t *space = origin.size ? memchr (origin.data, ' ', origin.size) : NULL;
    return bytes_of (origin.data, space ? (size_t) (space - origin.data) : origin.size);
}

bytes_t
origin_address (bytes_t origin)
{
    size_t start = origin_user (origin).size + 1;
    return start < origin.size ? bytes_after (origin, start) : bytes_of (NULL, 0);
}

bool
origin_is_valid (bytes_t origin)
{
    if (origin.size == 0 || origin.size > ORIGIN_MAX)
        return false;
    for (size_t at = 0; at < origin.size; at++)
        if (origin.data[at] < ' ' || origin.data[at] > '~')
            return false;
    return true;
}
