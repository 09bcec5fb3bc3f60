//  old_hash: a Redis hash as release 0.2 stored it, in one string. After a prefix, each field has the sizes
//  of its name and its value (u32 each), and then both. Releases up to 0.7 treat every such string as a hash.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OLD_HASH_H_INCLUDED
#define OLD_HASH_H_INCLUDED

#include "base/buf.h"

#define OLD_HASH_PREFIX "\377hash\0\1\n"
#define OLD_HASH_PREFIX_SIZE 8
#define OLD_HASH_SIZE_MAX 65536

typedef struct {
    bytes_t name, value;
} old_hash_field_t;

static inline bool
old_hash_has_prefix (bytes_t value)
{
    return value.size >= OLD_HASH_PREFIX_SIZE
           && memcmp (value.data, OLD_HASH_PREFIX, OLD_HASH_PREFIX_SIZE) == 0;
}

//  True if all of the string's bytes fit the encoding, and it has at least one field.
[[nodiscard]] bool
old_hash_matches (bytes_t value);

//  Reads the next field. *position must be 0 for the first one. Returns false at the end.
[[nodiscard]] bool
old_hash_next (bytes_t hash, size_t *position, old_hash_field_t *field);

//  Appends each field as a MessagePack array of its name and value, which is how the tool copies a hash.
void
old_hash_to_elements (bytes_t hash, buf_t *out);

#endif
