//  source_format: decodes the replies of the Redis and Olric servers that `zgrid import` reads.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SOURCE_FORMAT_H_INCLUDED
#define SOURCE_FORMAT_H_INCLUDED

#include "base/buf.h"

//  Returns the value of a field in a reply to INFO. It is empty if there is no such field.
bytes_t
    source_info_field (bytes_t info, const char *name);

typedef struct {
    uint32_t number;
    uint64_t keys;
    bool has_ttls;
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

#endif
