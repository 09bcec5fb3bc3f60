//  string_commands: the commands of QUERY and UPDATE that read or change a part of a string. A write
//  describes its change in collection_op_t.patch, and leaves that empty if nothing changes.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STRING_COMMANDS_H_INCLUDED
#define STRING_COMMANDS_H_INCLUDED

#include "collection.h"

collection_fn string_length, string_get_range;
collection_fn bitmap_set, bitmap_get, bitmap_count, bitmap_find, bitmap_fields;
//  The argument of PFMERGE is not a key but a HyperLogLog, which the gateway has made from the sources.
collection_fn distinct_add, distinct_merge, distinct_count;

//  The part of a value that GETRANGE returns. Negative indexes count from the end.
bytes_t
string_range (bytes_t value, int64_t first, int64_t last);

//  Estimates the size of a string of `size` bytes after an UPDATE with this value.
size_t
string_command_size_after (value_t words, size_t size);

#endif
