//  source_checks: decides whether what `zgrid import` has read can be trusted, and will work in zgrid.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SOURCE_CHECKS_H_INCLUDED
#define SOURCE_CHECKS_H_INCLUDED

#include "base/buf.h"

//  What the servers report about a database or DMap.
typedef struct {
    uint64_t keys;
    uint64_t with_ttl;      // At most this many of them have a TTL
    uint64_t maybe_expired; // At most this many are counted but not listed: expired keys or kept entries
    uint64_t hashes_with_field_ttls;
} source_census_t;

void
source_census_add (source_census_t *self, const source_census_t *other);

//  What a scan has found.
typedef struct {
    uint64_t listed;      // Including repetitions, and keys that were gone when they were read
    uint64_t without_ttl; // Including keys whose TTL was not read
    uint64_t not_stored;  // Keys that were reported as skipped or different
} source_tally_t;

//  Returns how many keys the scan has missed at least. The census must have been taken after the scan.
//  `stored` is the number of keys in the target.
#define SOURCE_NOT_COUNTED UINT64_MAX
uint64_t
source_missing_keys (const source_census_t *census, const source_tally_t *tally, uint64_t stored);

//  Returns true if INFO shows a server that does not delete expired keys when it scans them.
bool
source_keeps_expired_keys (bytes_t info);

//  The replication state of a Redis server. Initialize with zeros.
typedef struct {
    bool is_known, is_replica;
    uint64_t replication_id, run_id; // Checksums
} source_role_t;

//  Returns true if INFO REPLICATION shows the same state and, for a replica, a working link.
bool
source_role_is_same (const source_role_t *self, bytes_t info);

//  Takes the state from a complete INFO. Returns NULL, or the reason why the server's data cannot be trusted,
//  as the rest of a sentence that starts with the server's name.
const char *
source_role_update (source_role_t *self, bytes_t info);

typedef enum {
    SOURCE_COMMAND_WORKS,
    SOURCE_COMMAND_ADMINISTRATIVE, // zgrid lacks it, but only operators and other servers send it
    SOURCE_COMMAND_LACKING
} source_command_support_t;

//  Classifies a name from INFO COMMANDSTATS, such as "get" or "client|list".
source_command_support_t
source_command_support (bytes_t name);

#endif
