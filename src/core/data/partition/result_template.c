//  result_template: see result_template.h.
//  SPDX-License-Identifier: MPL-2.0
#include "result_template.h"

#include "base/hash.h"

enum { S_BYTES, S_VALUE };

void
result_template_begin (buf_t *out)
{
    buf_add (out, &(uint8_t) { RESULT_TEMPLATE_MARK }, 1);
}

static void
s_add_head (buf_t *out, uint8_t kind, bytes_t content)
{
    uint32_t size = (uint32_t) content.size;
    buf_add (out, &kind, sizeof kind);
    buf_add (out, &size, sizeof size);
}

void
result_template_add_bytes (buf_t *out, bytes_t bytes)
{
    s_add_head (out, S_BYTES, bytes);
    buf_add (out, bytes.data, bytes.size);
}

void
result_template_add_value (buf_t *out, bytes_t map, bytes_t key, bytes_t value)
{
    uint64_t checksum = hash_bytes (value);
    uint8_t map_size = (uint8_t) map.size;
    uint32_t key_size = (uint32_t) key.size;
    s_add_head (out, S_VALUE, value);
    buf_add (out, &checksum, sizeof checksum);
    buf_add (out, &map_size, sizeof map_size);
    buf_add (out, &key_size, sizeof key_size);
    buf_add (out, map.data, map.size);
    buf_add (out, key.data, key.size);
}

static bool
s_take_bytes (bytes_t *encoded, size_t size, bytes_t *taken)
{
    if (size > encoded->size)
        return false;
    *taken = bytes_of (encoded->data, size);
    *encoded = bytes_after (*encoded, size);
    return true;
}

static bool
s_take_value (bytes_t *encoded, uint32_t size, result_lookup_fn *lookup, void *arg, bytes_t *value)
{
    uint64_t checksum;
    uint8_t map_size;
    uint32_t key_size;
    bytes_t map, key;
    if (!bytes_take (encoded, &checksum, sizeof checksum) || !bytes_take (encoded, &map_size, sizeof map_size)
        || !bytes_take (encoded, &key_size, sizeof key_size) || !s_take_bytes (encoded, map_size, &map)
        || !s_take_bytes (encoded, key_size, &key))
        return false;
    *value = lookup (arg, map, key);
    return value->size == size && hash_bytes (*value) == checksum;
}

bool
result_template_expand (bytes_t encoded, result_lookup_fn *lookup, void *arg, buf_t *out)
{
    for (encoded = bytes_after (encoded, 1); encoded.size;) {
        uint8_t kind;
        uint32_t size;
        bytes_t piece;
        if (!bytes_take (&encoded, &kind, sizeof kind) || !bytes_take (&encoded, &size, sizeof size))
            return false;
        if (kind == S_BYTES ? !s_take_bytes (&encoded, size, &piece)
                            : kind != S_VALUE || !s_take_value (&encoded, size, lookup, arg, &piece))
            return false;
        buf_add (out, piece.data, piece.size);
    }
    return true;
}
