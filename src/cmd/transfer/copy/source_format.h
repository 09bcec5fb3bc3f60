//  source_format: decodes the replies of the Redis and Olric servers that `zgrid import` reads.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SOURCE_FORMAT_H_INCLUDED
#define SOURCE_FORMAT_H_INCLUDED

#include "base/buf.h"

//  Returns the value of a field in a reply to INFO. It is empty if there is no such field.
bytes_t
    source_info_field (bytes_t info, const char *name);

//  Returns the value of a numeric field, or 0.
uint64_t
source_info_number (bytes_t info, const char *name);

//  Finds the next command that has been executed in a reply to INFO COMMANDSTATS, and removes everything up
//  to it. Returns false at the end.
bool
source_info_next_command (bytes_t *info, bytes_t *name, uint64_t *calls);

typedef struct {
    uint32_t number;
    uint64_t keys;
    bool has_ttls;
    uint64_t keys_with_ttl;          // Equal to `keys` if the server does not say
    uint64_t hashes_with_field_ttls; // Redis 7.4 and Valkey 9 have them
} source_database_t;

//  Finds the next database in a reply to INFO, and removes everything up to it. Returns false at the end.
bool
    source_info_next_database (bytes_t *info, source_database_t *database);

//  Classifies an error reply. Returns a status, and sets *advice to the cause and its remedy.
int
    source_error_status (bytes_t reply, const char **advice);

//  Decodes a reply to `DM.GET ... RW`. *expires_at is a Unix time in milliseconds, or 0 for no TTL. Returns
//  false if the reply is malformed.
bool
    source_olric_entry (bytes_t reply, bytes_t *value, uint64_t *expires_at);

//  Olric stores a partition in numbered tables, and a cursor is a table's number times the table size, plus
//  an offset. When compaction has left a gap in the numbers, Olric 0.7 returns the cursor that follows the
//  first table after the gap, and so skips that table. Given the cursor that was sent and the one that was
//  returned, this returns the cursor to continue with. If it differs from `returned`, the next page may
//  repeat the last one. A table size of 0 means that it is unknown.
uint64_t
source_olric_next_cursor (uint64_t sent, uint64_t returned, uint64_t table_size);

typedef enum {
    SOURCE_RDB_COMPLETE,
    SOURCE_RDB_BAD_END, // It is truncated, or it is the start of an append-only file
    SOURCE_RDB_OTHER_FORMAT
} source_rdb_kind_t;

//  Classifies a file by its first and its last SOURCE_RDB_MARK_BYTES.
#define SOURCE_RDB_MARK_BYTES 9
source_rdb_kind_t
source_rdb_kind (bytes_t head, bytes_t tail);

#endif
