//  result_template: a result in the log that refers to stored values instead of repeating them.
//
//      template = 0xc1, piece…
//      piece    = 0, size u32, bytes
//               | 1, size u32, checksum u64, map size u8, key size u32, map, key
//
//  The second kind of piece stands for the value that the key has before the log entry is applied.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESULT_TEMPLATE_H_INCLUDED
#define RESULT_TEMPLATE_H_INCLUDED

#include "base/buf.h"

#define RESULT_TEMPLATE_MARK 0xc1 // MessagePack never uses this byte, so no ordinary result starts with it

static inline bool
result_is_template (bytes_t result)
{
    return result.size && result.data[0] == RESULT_TEMPLATE_MARK;
}

void
result_template_begin (buf_t *out);
void
result_template_add_bytes (buf_t *out, bytes_t bytes);
void
result_template_add_value (buf_t *out, bytes_t map, bytes_t key, bytes_t value);

//  Returns a key's value, or nothing if the key is missing.
typedef bytes_t (result_lookup_fn) (void *arg, bytes_t map, bytes_t key);

//  Appends the result to `out`. Returns false if the template is malformed, or a key has a different value.
bool
result_template_expand (bytes_t encoded, result_lookup_fn *lookup, void *arg, buf_t *out);

#endif
