//  string_patch: see string_patch.h.
//  SPDX-License-Identifier: MPL-2.0
#include "string_patch.h"

#define S_HEADER (sizeof (uint64_t) + sizeof (uint32_t))
#define S_SIZE_LIMIT (1U << 30) // Above the highest limits.value_max
#define S_BLOCK 8               // Strings are compared in blocks as large as the header of a range

typedef struct {
    size_t offset;
    bytes_t bytes;
} range_t;

static bool
s_next_range (bytes_t *rest, range_t *range)
{
    uint32_t header[2];
    bytes_t after = *rest;
    if (!bytes_take (&after, header, sizeof header) || header[1] > after.size)
        return false;
    *range = (range_t) { header[0], bytes_of (after.data, header[1]) };
    *rest = bytes_after (after, header[1]);
    return true;
}

//  Returns up to `size` bytes from `offset` on.
static bytes_t
s_part (bytes_t value, size_t offset, size_t size)
{
    if (offset >= value.size)
        return bytes_of (NULL, 0);
    return bytes_of (value.data + offset, size < value.size - offset ? size : value.size - offset);
}

void
string_patch_begin (buf_t *out, uint64_t base, size_t size)
{
    buf_add (out, &base, sizeof base);
    buf_add (out, &(uint32_t) { (uint32_t) size }, sizeof (uint32_t));
}

void
string_patch_add (buf_t *out, size_t offset, bytes_t bytes)
{
    const uint32_t header[] = { (uint32_t) offset, (uint32_t) bytes.size };
    if (bytes.size == 0)
        return;
    buf_add (out, header, sizeof header);
    buf_add (out, bytes.data, bytes.size);
}

void
string_patch_between (buf_t *out, uint64_t base, bytes_t before, bytes_t after)
{
    size_t start = 0;
    string_patch_begin (out, base, after.size);
    for (size_t at = 0; at + S_BLOCK <= before.size && at + S_BLOCK <= after.size; at += S_BLOCK)
        if (memcmp (before.data + at, after.data + at, S_BLOCK) == 0) {
            string_patch_add (out, start, bytes_of (after.data + start, at - start));
            start = at + S_BLOCK;
        }
    string_patch_add (out, start, s_part (after, start, SIZE_MAX));
}

bool
string_patch_is_valid (bytes_t patch)
{
    if (patch.size < S_HEADER || string_patch_size (patch) >= S_SIZE_LIMIT)
        return false;
    bytes_t rest = bytes_after (patch, S_HEADER);
    for (range_t range; s_next_range (&rest, &range);)
        if (range.bytes.size == 0 || (uint64_t) range.offset + range.bytes.size > string_patch_size (patch))
            return false;
    return rest.size == 0;
}

void
string_patch_apply (bytes_t patch, uint8_t *value, size_t size)
{
    bytes_t rest = bytes_after (patch, S_HEADER);
    if (string_patch_size (patch) > size)
        memset (value + size, 0, string_patch_size (patch) - size);
    for (range_t range; s_next_range (&rest, &range);)
        memcpy (value + range.offset, range.bytes.data, range.bytes.size);
}

void
string_patch_apply_to_prefix (bytes_t patch, uint8_t *prefix, size_t size)
{
    bytes_t rest = bytes_after (patch, S_HEADER);
    for (range_t range; s_next_range (&rest, &range);)
        if (range.offset < size)
            memcpy (prefix + range.offset, range.bytes.data,
                    s_part (range.bytes, 0, size - range.offset).size);
}

bool
string_patch_apply_to_buffer (bytes_t patch, buf_t *value)
{
    size_t size = string_patch_size (patch);
    if (!buf_reserve (value, size > value->size ? size - value->size : 0))
        return false;
    string_patch_apply (patch, value->data, value->size);
    value->size = size;
    return true;
}

void
string_patch_invert (buf_t *out, bytes_t patch, bytes_t before)
{
    bytes_t rest = bytes_after (patch, S_HEADER);
    string_patch_begin (out, 0, before.size);
    for (range_t range; s_next_range (&rest, &range);)
        string_patch_add (out, range.offset, s_part (before, range.offset, range.bytes.size));
    string_patch_add (out, string_patch_size (patch), s_part (before, string_patch_size (patch), SIZE_MAX));
}
