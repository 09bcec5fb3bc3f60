//  command: the table of Redis commands (command.def), looked up by name.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMAND_H_INCLUDED
#define COMMAND_H_INCLUDED

#include "base/bytes.h"
#include "security/right.h"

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
    COMMAND_BEHIND = 1u << 16, // Starts when its connection's writes are acknowledged: others may see their
                               // effect
    COMMAND_MAY_WRITE = 1u << 17, // CLIENT PAUSE WRITE delays it, like commands that write
    COMMAND_TOGETHER = 1u << 18,  // One record if its keys are in one slot
    COMMAND_OLD_HASH = 1u << 20,  // Below format level 3 it is also ALONE (cmd_hash.c)
    COMMAND_REHEARSED = 1u << 19  // Between MULTI and EXEC it runs on copies of its keys (trial.h)
};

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
    const char *group;     // "string", "generic", "connection", "server", "pubsub", "transactions",
                           // "scripting", "cluster", "olric", or the type of a collection
    const char *since, *complexity, *summary;
    command_state_t state;
    const char *note; // For doc/reference/redis.md: how it differs, or what to use instead
    size_t size;      // Length of the name
} command_t;

extern const command_t commands[];
extern const uint32_t commands_count;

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
} command_keys_t;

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

//  As COMMAND reports them: "RW access update". which: 0 for the keys; 1 for the second key if it has flags
//  of its own, otherwise NULL.
const char *
command_key_flags (const command_t *command, int which);

//  Returns the index of the argument that names the map, or 0 if the command uses the selected database.
uint32_t
command_map_position (const command_t *command);

#endif
