//  unswept_hash: see unswept_hash.h.
//  SPDX-License-Identifier: MPL-2.0
#include "unswept_hash.h"

#include "base/string_patch.h"
#include "collection_impl.h"
#include "data/old_formats/old_hash.h"

bool
unswept_hash_matches (bytes_t value)
{
    return old_hash_matches (value);
}

bool
unswept_hash_results_from (bytes_t value, bytes_t patch, bool *is_out_of_memory)
{
    uint8_t prefix[OLD_HASH_PREFIX_SIZE] = { 0 };
    *is_out_of_memory = false;
    if (string_patch_size (patch) > OLD_HASH_SIZE_MAX)
        return false;
    //  Most edits are ruled out without copying the string.
    if (value.size)
        memcpy (prefix, value.data, value.size < sizeof prefix ? value.size : sizeof prefix);
    string_patch_apply_to_prefix (patch, prefix, sizeof prefix);
    if (!old_hash_has_prefix (bytes_of (prefix, sizeof prefix)) || old_hash_matches (value))
        return false;
    buf_t result = BUF_INIT;
    buf_add (&result, value.data, value.size);
    *is_out_of_memory = !string_patch_apply_to_buffer (patch, &result);
    bool matches = !*is_out_of_memory && old_hash_matches (buf_bytes (&result));
    buf_clear (&result);
    return matches;
}

uint64_t
unswept_hash_length (bytes_t hash)
{
    uint64_t length = 0;
    old_hash_field_t field;
    for (size_t position = 0; old_hash_next (hash, &position, &field);)
        length++;
    return length;
}

void
unswept_hash_open (collection_op_t *op)
{
    bytes_t hash = bytes_of (op->stored.value.data, op->stored.value.size);
    old_hash_field_t field;
    pages_open (op->pages, op->key, nullptr, COLLECTION_HASH);
    for (size_t position = 0; op_is_sound (op) && old_hash_next (hash, &position, &field);)
        hash_put (op->pages, field.name, field.value);
    op->pages->changed = false;
}
