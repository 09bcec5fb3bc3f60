//  string_patch: a change to some bytes of a string, as it is logged and replicated.
//
//      patch = version that it applies to u64, new size u32, range…
//      range = offset u32, size u32, bytes
//
//  The string is first cut or padded with zeros to its new size. Ranges overwrite bytes and never move them,
//  so repeating a sequence of patches on its own result changes nothing.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STRING_PATCH_H_INCLUDED
#define STRING_PATCH_H_INCLUDED

#include "buf.h"

void
string_patch_begin (buf_t *out, uint64_t base, size_t size);
void
string_patch_add (buf_t *out, size_t offset, bytes_t bytes);
//  Writes the patch that turns `before` into `after`.
void
string_patch_between (buf_t *out, uint64_t base, bytes_t before, bytes_t after);

//  All functions after this one need a valid patch.
bool
string_patch_is_valid (bytes_t patch);

static inline uint64_t
string_patch_base (bytes_t patch)
{
    return bytes_load8 (patch.data);
}

static inline size_t
string_patch_size (bytes_t patch)
{
    return bytes_load4 (patch.data + sizeof (uint64_t));
}

//  `value` has `size` bytes, and room for the new size.
void
string_patch_apply (bytes_t patch, uint8_t *value, size_t size);
//  The same for a buffer, which grows as needed. Returns false if out of memory.
bool
string_patch_apply_to_buffer (bytes_t patch, buf_t *value);
//  Appends the patch that restores `before` once `patch` has been applied to it.
void
string_patch_invert (buf_t *out, bytes_t patch, bytes_t before);

//  Applies only what falls into the first `size` bytes of the string.
void
string_patch_apply_to_prefix (bytes_t patch, uint8_t *prefix, size_t size);

#endif
