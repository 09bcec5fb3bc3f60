//  sim_collection_model: the commands that simulated clients send to collections, and what they must do to
//  plain arrays. Results are compared by their digests.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_COLLECTION_MODEL_H_INCLUDED
#define SIM_COLLECTION_MODEL_H_INCLUDED

#include "data/tree/pages.h"
#include "protocol/wire.h"

#define MODEL_MAP "collections"
#define MODEL_KEYS 5
#define MODEL_ELEMENTS_MAX 2048 // Of one key
#define MODEL_LEASES_MAX 256
#define MODEL_RECEIPT_SIZE 17 // With its terminator

//  The comments name the commands for a list, a hash, a sorted set and a stream.
typedef enum {
    STEP_ADD,    // LPUSH or RPUSH, HSET, ZADD, XADD
    STEP_POP,    // LPOP or RPOP, HDEL, ZPOPMIN or ZPOPMAX, XTRIM
    STEP_TRIM,   // LTRIM, HDEL, ZREMRANGEBYRANK, XTRIM
    STEP_LENGTH, // LLEN, HLEN, ZCARD, XLEN
    STEP_READ,   // LRANGE, HGETALL, ZRANGE, XRANGE
    STEP_DELETE,
    STEP_EXPIRE,
    //  These cannot be part of an EXEC
    STEP_TAKE,
    STEP_ACK,
    STEP_EXTEND,
    STEP_RELEASE,
    STEP_DESTROY
} step_kind_t;

typedef struct {
    step_kind_t kind;
    uint32_t key;
    uint32_t first;     // The ID of the first new element; or a rank, or the number of a field
    uint32_t count;     // Of elements
    uint32_t size;      // Of new elements
    bool back;          // At the end of the collection, not at its front
    uint32_t ttl;       // In milliseconds, of the key or the lease
    uint64_t ends_at;   // The earliest time at which that may end
    uint64_t receipt;   // TAKE learns it from the log
    uint32_t partition; // DESTROY
    uint32_t keys;      // DESTROY: a bit for each key in that partition
} step_t;

typedef struct {
    uint32_t id, size;
    uint32_t label; // The number of its field, its score, or the sequence number of its stream ID
    uint32_t taken; // The number of its first TAKE, or 0
    uint64_t digest;
} element_t;

typedef struct {
    element_t elements[MODEL_ELEMENTS_MAX];
    uint32_t count;
    uint32_t appended; // To a stream, which still exists when it is empty
    bool expires;
    uint64_t ends_at;
} model_key_t;

typedef struct {
    step_t take;
    element_t element;
} model_lease_t;

typedef struct collection_model {
    model_key_t keys[MODEL_KEYS];
    model_lease_t leases[MODEL_LEASES_MAX];
    uint32_t leases_count, takes;
} collection_model_t;

//  True if a job of that key is leased, or has returned from a lease.
bool
    model_has_taken_jobs (const collection_model_t *self, uint32_t key);

bytes_t
model_key_name (uint32_t key);
collection_type_t
model_key_type (uint32_t key);
//  Finds the lease with the key and the receipt of a step. NULL if it has ended.
model_lease_t *
model_find_lease (collection_model_t *self, const step_t *step);

//  Appends the record of a step. `options` has its session, if any.
void
step_encode (const step_t *step, uint64_t id, options_t options, buf_t *out);
//  Executes a step, and returns the digest of its result.
uint64_t
model_apply (collection_model_t *self, const step_t *step);
//  The digest of the server's result.
uint64_t
step_digest (const step_t *step, const reply_t *reply);

#endif
