//  unswept_hash: until the sweep has converted them (storage/hash_sweep.c), strings in the encoding of
//  data/old_formats/old_hash.h count as hashes. Use these functions only while view_format_t says so.
//  SPDX-License-Identifier: MPL-2.0
#ifndef UNSWEPT_HASH_H_INCLUDED
#define UNSWEPT_HASH_H_INCLUDED

#include "collection.h"

#define UNSWEPT_HASH_FIRST_BYTE 0xff
#define UNSWEPT_HASH_REFUSAL                                                                                 \
    "this string would be mistaken for a hash until the upgrade is complete; see `zgrid upgrade`"

[[nodiscard]] bool
unswept_hash_matches (bytes_t value);

//  True if a string patch (base/string_patch.h) would turn an ordinary string into such a hash. Sets
//  *is_out_of_memory if it cannot tell.
[[nodiscard]] bool
unswept_hash_results_from (bytes_t value, bytes_t patch, bool *is_out_of_memory);

[[nodiscard]] uint64_t
unswept_hash_length (bytes_t hash);

//  Builds the real hash in the operation's pages. It is stored only if the command then changes it.
void
unswept_hash_open (collection_op_t *op);

#endif
