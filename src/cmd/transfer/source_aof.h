//  source_aof: finds the parts of an append-only file. Since Redis 7 it is a directory with a base,
//  increments and a manifest that lists them. The base looks like an RDB file, but lacks recent writes.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SOURCE_AOF_H_INCLUDED
#define ZGRID_SOURCE_AOF_H_INCLUDED

#include "base/buf.h"
#include "cmd/transfer/copy/copy_error.h"

//  `path` may name the directory, the manifest, any part, or an append-only file that has no parts. Appends
//  the paths of all parts in their order, each followed by a null byte, or nothing if it is another kind of
//  file. Returns false if the parts cannot be determined.
[[nodiscard]] bool
source_aof_find_parts (const char *path, buf_t *parts, copy_error_t *error);

//  Redis prefers an append-only file to an RDB file. Returns false if one lies beside this RDB file, or in a
//  directory there, and may have writes that the RDB file lacks.
[[nodiscard]] bool
source_aof_check_none_newer (const char *rdb_path, copy_error_t *error);

#endif
