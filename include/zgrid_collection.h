/*  zgrid_collection.h: hashes, lists, sets, sorted sets and streams.

    SPDX-License-Identifier: MPL-2.0

    These are the same collections that Redis clients see. One call runs any of the commands that section
    10.11 of doc/reference/protocol.md lists. It blocks, with the threading rules and the errors listed in
    zgrid_client.h.
*/
#ifndef ZGRID_COLLECTION_H_INCLUDED
#define ZGRID_COLLECTION_H_INCLUDED

#include <zgrid_client.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef enum {
    ZGRID_REPLY_NIL = 0,
    ZGRID_REPLY_INTEGER = 1,
    ZGRID_REPLY_REAL = 2,  // A score
    ZGRID_REPLY_BYTES = 3, // A value, or a status such as "OK"
    ZGRID_REPLY_ARRAY = 4
} zgrid_reply_type_t;

//  The fields that do not belong to the type are 0.
typedef struct zgrid_reply {
    int type; // zgrid_reply_type_t
    int64_t integer;
    double real;
    zgrid_bytes_t bytes;
    const struct zgrid_reply *elements;
    size_t count;     // The number of elements
    uint64_t version; // The key's version, in the outermost reply. It is 0 if a write changed nothing
} zgrid_reply_t;

//  Runs a command on a key. `words` are its name and its arguments without the key, such as "ZADD", "42" and
//  "ann". `options` may be NULL, or set if_version, fence, timeout_ms and, for a write, a TTL. The reply may
//  be NULL, and its contents are valid until the next call on the client. A missing key is an empty
//  collection. Returns ZGRID_OK; ZGRID_MALFORMED for an unknown command or invalid arguments;
//  ZGRID_WRONGTYPE; ZGRID_MISMATCH if the version differs or the command failed.
ZGRID_EXPORT int
zgrid_client_command (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *words,
                      size_t count, const zgrid_options_t *options, zgrid_reply_t *reply);

#ifdef __cplusplus
}
#endif

#endif
