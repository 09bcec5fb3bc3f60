//  old_hash: see old_hash.h.
//  SPDX-License-Identifier: MPL-2.0
#include "old_hash.h"

#include "protocol/wire.h"

bool
old_hash_next (bytes_t hash, size_t *position, old_hash_field_t *field)
{
    uint32_t sizes[2];
    size_t at = *position ? *position : OLD_HASH_PREFIX_SIZE;
    if (hash.size < at + sizeof sizes)
        return false;
    memcpy (sizes, hash.data + at, sizeof sizes);
    at += sizeof sizes;
    if (hash.size - at < (uint64_t) sizes[0] + sizes[1])
        return false;
    field->name = bytes_of (hash.data + at, sizes[0]);
    field->value = bytes_of (hash.data + at + sizes[0], sizes[1]);
    *position = at + sizes[0] + sizes[1];
    return true;
}

bool
old_hash_matches (bytes_t value)
{
    if (!old_hash_has_prefix (value) || value.size > OLD_HASH_SIZE_MAX)
        return false;
    old_hash_field_t field;
    for (size_t position = 0; old_hash_next (value, &position, &field);)
        if (position == value.size)
            return true;
    return false;
}

void
old_hash_to_elements (bytes_t hash, buf_t *out)
{
    old_hash_field_t field;
    for (size_t position = 0; old_hash_next (hash, &position, &field);) {
        wire_add_array (out, 2);
        wire_add_bytes (out, field.name);
        wire_add_bytes (out, field.value);
    }
}
