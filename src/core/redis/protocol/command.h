//  command: the table of Redis commands (command.def), looked up by name.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMAND_H_INCLUDED
#define COMMAND_H_INCLUDED

#include "base/bytes.h"
#include "protocol/right.h"

typedef struct request redis_request_t;
typedef void (command_fn) (redis_request_t *request);

//  Flags as COMMAND reports them (Redis 7).
enum {
    COMMAND_WRITE = 1u << 0,
    COMMAND_READONLY = 1u << 1,
    COMMAND_DENYOOM = 1u << 2,
    COMMAND_ADMIN = 1u << 3,
    COMMAND_PUBSUB = 1u << 4,
    COMMAND_NOSCRIPT = 1u << 5,
    COMMAND_BLOCKING = 1u << 6,
    COMMAND_LOADING = 1u << 7,
    COMMAND_STALE = 1u << 8,
    COMMAND_FAST = 1u << 9,
    COMMAND_NO_AUTH = 1u << 10,
    COMMAND_MOVABLEKEYS = 1u << 11,
    //  zgrid's own
    COMMAND_NO_MULTI = 1u << 12,   // Refused between MULTI and EXEC
    COMMAND_IN_MULTI = 1u << 13,   // Executed immediately there (EXEC, DISCARD, MULTI, WATCH, QUIT, RESET)
    COMMAND_SUBSCRIBED = 1u << 14, // Allowed in RESP2 while subscribed
    COMMAND_ALONE = 1u << 15,      // A barrier: starts when all earlier commands of its connection are
                                   // answered; later ones start after it
    COMMAND_SEES_TTL = 1u << 16,  // See command_sees_ttl
    COMMAND_MAY_WRITE = 1u << 17, // CLIENT PAUSE WRITE delays it, like commands that write
    COMMAND_TOGETHER = 1u << 18,  // One record if its keys are in one slot
    COMMAND_REHEARSED = 1u << 19, // Between MULTI and EXEC it runs on copies of its keys (trial.h)
    COMMAND_LISTS_KEYS = 1u << 20,     // Lists or counts the keys of a database
    COMMAND_NEEDS_CLUSTER = 1u << 21,  // Rejected until the member is ready, even though it has LOADING
    COMMAND_STATELESS = 1u << 22,      // Uses neither data nor the connection, so scripts may call it
    COMMAND_KEEPS_CACHING = 1u << 23,  // Leaves a preceding CLIENT CACHING in effect for the next command
    COMMAND_CHANGES_USER = 1u << 24,   // May change the connection's user or that user's permissions
    COMMAND_WAITS_FOR_LOCK = 1u << 25, // Its client counts as blocked until the reply
    COMMAND_TOPOLOGY = 1u << 26,       // Cluster clients route their requests by its reply
    COMMAND_ALL_DATABASES = 1u << 27,  // Requires write permission for every database
    COMMAND_CHAINS = 1u << 28,         // Despite ALONE, it is prepared while earlier scripts are running
    COMMAND_ADDS = 1u << 29,           // Moves data or acknowledges a job, although it lacks DENYOOM
    COMMAND_TRIMS = 1u << 30,          // Keeps a list, sorted set or stream from growing
};

//  ACL categories, for commands whose flags and group do not already imply them.
enum {
    COMMAND_CATEGORY_ADMIN = 1u << 0,
    COMMAND_CATEGORY_KEYSPACE = 1u << 1,
    COMMAND_CATEGORY_DANGEROUS = 1u << 2,
    COMMAND_CATEGORY_CONNECTION = 1u << 3
};

typedef enum {
    COMMAND_GROUP_BITMAP,
    COMMAND_GROUP_CLUSTER,
    COMMAND_GROUP_CONNECTION,
    COMMAND_GROUP_GENERIC,
    COMMAND_GROUP_GEO,
    COMMAND_GROUP_HASH,
    COMMAND_GROUP_HYPERLOGLOG,
    COMMAND_GROUP_LIST,
    COMMAND_GROUP_OLRIC,
    COMMAND_GROUP_PUBSUB,
    COMMAND_GROUP_SCRIPTING,
    COMMAND_GROUP_SERVER,
    COMMAND_GROUP_SET,
    COMMAND_GROUP_SORTED_SET,
    COMMAND_GROUP_STREAM,
    COMMAND_GROUP_STRING,
    COMMAND_GROUP_TRANSACTIONS
} command_group_t;

//  Identifies the few commands whose syntax or meaning matters outside their handlers. Use a flag instead
//  for any property that another command could share.
typedef enum {
    COMMAND_ID_OTHER,
    COMMAND_ID_CLIENT_TRACKING,
    COMMAND_ID_CONFIG_SET,
    COMMAND_ID_COPY,
    COMMAND_ID_DISCARD,
    COMMAND_ID_EXEC,
    COMMAND_ID_HELLO,
    COMMAND_ID_KEYS,
    COMMAND_ID_NUMSUB, // Also SHARDNUMSUB
    COMMAND_ID_PING,
    COMMAND_ID_PSUBSCRIBE,
    COMMAND_ID_SELECT,
    COMMAND_ID_SENTINEL,
    COMMAND_ID_SET,
    COMMAND_ID_SORT, // Also SORT_RO
    COMMAND_ID_SSUBSCRIBE,
    COMMAND_ID_WATCH
} command_id_t;

typedef enum {
    COMMAND_SUPPORTED, // Behaves as in Redis 7
    COMMAND_DIFFERENT, // The note says how it differs
    COMMAND_CONTAINER, // Only has subcommands
    COMMAND_ABSENT     // Exists in Redis only; answered like an unknown command
} command_state_t;

//  One command, or one subcommand ("CLIENT|ID").
typedef struct command {
    const char *name; // Upper case
    int arity;        // Number of arguments including the name; negative: at least so many
    uint32_t flags;
    uint32_t rights;       // RIGHT_… bits
    int first, last, step; // Positions of the keys, as COMMAND reports them; first 0: no keys
    command_group_t group;
    const char *since, *complexity, *summary;
    command_state_t state;
    const char *note; // For doc/reference/redis.md: how it differs, or what to use instead
    size_t size;      // Length of the name
    //  Optional fields
    command_id_t id;
    bool is_for_sentinels;        // gateway.sentinel_anonymous allows it before AUTH
    bool describes_sentinel;      // The same, but only on the Sentinel port of sentinel mode
    uint8_t categories;           // COMMAND_CATEGORY_… bits
    uint8_t map_position;         // The argument that names the map, or 0 to use the selected database
    uint8_t numkeys_position;     // With MOVABLEKEYS, the argument that counts the keys, or 0 for STREAMS
    const char *key_flags;        // Overrides the default of command_key_flags
    const char *second_key_flags; // Set only if the second key's flags differ from the first's
} command_t;

extern const command_t commands[];
extern const uint32_t commands_count;

//  True if the reply or the effect depends on whether the key has a TTL. For the EXPIRE family, that takes a
//  condition after the time.
static inline bool
command_sees_ttl (const command_t *command, uint32_t count)
{
    return command->flags & COMMAND_SEES_TTL && (command->arity > 0 || count > (uint32_t) -command->arity);
}

//  True if it can store data, publish a message or acknowledge a job, and not only read, delete or expire.
static inline bool
command_may_add (const command_t *command)
{
    return command->flags & (COMMAND_DENYOOM | COMMAND_ADDS) || command->rights == RIGHT_PUBLISH;
}

//  False: a container, or absent.
static inline bool
command_has_handler (const command_t *command)
{
    return command->state == COMMAND_SUPPORTED || command->state == COMMAND_DIFFERENT;
}

//  Ignores case. NULL: unknown command.
const command_t *
command_find (bytes_t name);

//  A subcommand of a container. NULL: unknown.
const command_t *
command_find_sub (const command_t *container, bytes_t sub);

//  Which arguments of a command are keys.
typedef struct {
    uint32_t first, step, count; // Indices of arguments, the name is 0. The last step may lack its value.
    uint32_t gap;                // Additional arguments between the first key and the second
} command_keys_t;

//  Returns the position of a key among the arguments.
static inline uint32_t
command_key_at (const command_keys_t *keys, uint32_t index)
{
    return keys->first + index * keys->step + (index ? keys->gap : 0);
}

//  Writes the name in lower case, as Redis reports it, and returns `name`.
#define COMMAND_NAME_SIZE 64
const char *
command_lower_name (const command_t *command, char name[COMMAND_NAME_SIZE]);

//  True if the command accepts this number of arguments, including its name.
static inline bool
command_has_arity (const command_t *command, uint32_t count)
{
    return command->arity < 0 ? count >= (uint32_t) -command->arity : count == (uint32_t) command->arity;
}

//  For `count` arguments, already checked against the arity. No keys, or an invalid number of them: count 0.
void
command_keys (const command_t *command, const bytes_t *args, uint32_t count, command_keys_t *keys);

//  True if the command has COMMAND_WRITE, unless these arguments make it a read.
bool
command_writes (const command_t *command, const bytes_t *args, uint32_t count);

//  Returns the flags of the command's keys as COMMAND reports them, such as "RW access update".
const char *
command_key_flags (const command_t *command);

//  Returns the name that COMMAND DOCS reports, such as "sorted-set".
const char *
command_group_name (command_group_t group);

#endif
