//  collection: executes one Redis command on the pages of a collection, and writes its result as MessagePack.
//
//  Some commands are zgrid's own. PACK and UNPACK copy a whole collection, USAGE estimates its memory,
//  ISQUEUE tells whether a list is a native queue, and XAFTER is XREAD for one stream. XREADY and XRESTORE
//  serve consumer groups, and LINSERTAT describes where a job has returned to.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COLLECTION_H_INCLUDED
#define COLLECTION_H_INCLUDED

#include "protocol/command_name.h"
#include "data/tree/pages.h"
#include "protocol/refusal.h"
#include "protocol/wire.h"

//  The replies of XREADY: XREADGROUP would do nothing, have a result, or only record the consumer's attempt.
typedef enum { XREADY_NOTHING, XREADY_RESULT, XREADY_ATTEMPT } xready_t;

#define COLLECTION_REMOVALS_MAX 100000       // Elements that one command may remove one by one
#define COLLECTION_WRONG_TYPE "Operation against a key holding the wrong kind of value"
#define COLLECTION_ONLY_HSCAN "NOVALUES option can only be used in HSCAN"
#define COLLECTION_ONLY_ZSCAN "NOSCORES option can only be used in ZSCAN"

typedef enum {
    SHAPE_PLAIN,
    SHAPE_STATUS, // The result is the status OK
    SHAPE_SET,    // An array is a set in RESP3
    SHAPE_MAP,    // An array is a map in RESP3
    SHAPE_PAIRS,  // An array of pairs is flat in RESP2
    SHAPE_COUNTED // Nil is a nil array if the command has optional arguments
} collection_shape_t;

typedef struct collection_op collection_op_t;
typedef void (collection_fn) (collection_op_t *op);

typedef struct {
    const char *name;
    size_t size;
    collection_fn *function;
    unsigned variant;
    collection_type_t type;
    int arity;
    collection_access_t access;
    collection_shape_t shape;
    const char *event;
} collection_command_t;

extern const collection_command_t collection_commands[COLLECTION_COMMANDS];

//  Ignores case. NULL: unknown.
const collection_command_t *
collection_find (bytes_t name);
//  Finds the command of the value of a QUERY or UPDATE. NULL: it is malformed or unknown.
const collection_command_t *
collection_command_of (value_t words);
//  Its name for the TYPE command.
const char *
collection_type_name (collection_type_t type);

//  What a key holds.
typedef struct {
    bool exists, is_collection;
    page_view_t value;
    bool is_unswept_hash; // The string counts as a hash (unswept_hash.h)
} collection_key_t;

//  The type that a collection has for clients.
collection_type_t
collection_type_of (bytes_t head);
//  The number of elements, given a head.
uint32_t
collection_count (bytes_t head);
//  Appends the fields and values of an open hash from the sort key *cursor_p on, until it has added about
//  `most` fields or `most_bytes`. Returns the number of fields, and leaves the next cursor, or 0 at the end.
uint32_t
hash_read_rows (pages_t *pages, uint64_t *cursor_p, uint32_t most, size_t most_bytes, buf_t *out);
//  Estimates the memory of an open collection from a few of its elements.
uint64_t
collection_estimate_bytes (pages_t *pages);

//  What the effect of a command on a consumer group depends on, apart from the stream. When a sandbox's
//  command is replayed, these follow its name as two integers.
typedef struct {
    uint64_t wall, value_max;
} collection_inputs_t;

struct collection_op {
    //  Set by the caller
    const collection_command_t *command;
    const bytes_t *args; // After the name, without the key
    uint32_t count;
    pages_t *pages; // With its source
    bytes_t key;
    collection_key_t stored;
    uint64_t wall;    // Unix time in milliseconds
    uint64_t *random; // State for hash_random
    buf_t *reply;
    buf_t *patch; // For commands that change a string
    struct effects *effects; // NULL unless the map is watched
    size_t reply_max, value_max;
    collection_inputs_t pinned; // Set by collection_decode; zeros unless the command is replayed
    bool omits_elements;        // The command runs only to find the nodes that it reads
    bool is_read_only;          // For XREADY: the partition would reject a write now
    bool is_converted;          // `pages` is already open: an unswept hash, or see collection_continue
    uint64_t due, tag;          // For job_list.h. Popping one element of a list sets `tag`
    uint64_t version;           // For returning a job: the next version of its partition
    //  Results
    unsigned status;
    refusal_t refusal; // Valid together with `error`
    const char *error;
    bool changed; // The pages have to be stored
    bool emptied; // And the key has to be removed
    bool created_consumer;
    bool is_mere_attempt; // It only records that consumers have tried to read. For XREADY: that is due
    bool has_garbage; // It has detached subtrees, so no further command may use the pages
};

//  Decodes the value of a QUERY or UPDATE into `command`, `args` and `count`. The arguments are kept in
//  `scratch`. Returns false, with a status and an error, if it is invalid.
bool
collection_decode (collection_op_t *op, value_t words, buf_t *scratch);
void
collection_execute (collection_op_t *op);
//  Executes a further command on the pages that the last one has left, which must be of its type. `changed`
//  covers only this command, in both the operation and the pages.
void
collection_continue (collection_op_t *op);

//  SPOP, XADD and consumer groups depend on chance or on the clock. Given such a command and its result, this
//  writes a command that always has the same effect. Returns false for all others.
bool
collection_pin (value_t words, value_t result, collection_inputs_t inputs, buf_t *pinned);

//  Parses a double as Redis does. `lenient` allows what the ends of a range may be.
bool
word_double (bytes_t word, bool lenient, double *number_p);

//  True if a request with this operation and value could take elements away from blocked clients. A TAKE does
//  not count, because its sender may have waited too.
bool
collection_may_lose_elements (unsigned op, value_t value);

//  True if queue libraries take or finish a job with this command. A script or transaction that uses one may
//  exceed a memory limit a little, so that workers can drain a full queue. Accepts NULL.
bool
collection_takes_job (const collection_command_t *command);

//  True if a worker stores a job that it has just popped with this command, which counts as taking it.
bool
collection_keeps_job (const collection_command_t *command, bytes_t key);

#endif
