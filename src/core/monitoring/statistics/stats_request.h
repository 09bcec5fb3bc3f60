//  stats_request: decodes a STATS request.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STATS_REQUEST_H_INCLUDED
#define STATS_REQUEST_H_INCLUDED

#include "stats_table.h"
#include "protocol/wire.h"

typedef enum {
    STATS_REQUEST_COUNTERS, // No argument: the counters of stat.def
    STATS_REQUEST_PROCESS,  // "process"
    STATS_REQUEST_TABLE     // The name of a table in stats_table.def
} stats_request_kind_t;

typedef struct {
    stats_request_kind_t kind;
    stats_table_id_t which; // For STATS_REQUEST_TABLE
    uint32_t most;          // Maximum number of rows, see stats_table_new
    bytes_t after;          // Maps: continue after this name. Locks and kept entries: the cursor
    uint64_t first;         // Partitions: first one to list, one after the requested key
    bool is_relayed;        // Another member asks on behalf of a client
    const struct user *viewer; // Set by the caller; see visibility.h
} stats_request_t;

//  Formats bytes as hex, terminated by a zero and truncated to the room. Returns text.
const char *
    stats_request_hex (bytes_t bytes, char *text, size_t room);

//  False: invalid request, see *why.
bool
    stats_request_decode (const request_t *request, stats_request_t *decoded, const char **why);

#endif
