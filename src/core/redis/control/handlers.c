//  handlers: calls the handler of each command, from this directory or from commands/ (see commands.h there).
//  SPDX-License-Identifier: MPL-2.0
#include "data/collections/unswept_hash.h"
#include "redis/commands/commands.h"

#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/request_impl.h"

//  In the order of `commands`.
static command_fn *const s_handlers[] = {
#define COMMAND(function, ...) cmd_##function,
#define CONTAINER(...) NULL,
#define ABSENT(...) NULL,
#include "redis/protocol/command.def"
#undef COMMAND
#undef CONTAINER
#undef ABSENT
};

//  A command that writes without naming a key empties whole maps.
static bool
s_is_audited (const command_t *command)
{
    return command->rights & RIGHT_ADMIN
           || (command->flags & COMMAND_WRITE && !command->first && !(command->flags & COMMAND_MOVABLEKEYS));
}

//  Such a value could be stored, but not read back as a string. The storage checks the results of edits.
static bool
s_has_hash_lookalike (const redis_request_t *request)
{
    const command_t *command = request_command (request);
    if (command->group != COMMAND_GROUP_STRING || !(command->flags & COMMAND_WRITE))
        return false;
    for (uint32_t at = 2; at < request->count; at++)
        if (request_is_unswept_hash (request, request->args[at]))
            return true;
    return false;
}

void
commands_execute (redis_request_t *request)
{
    if (s_has_hash_lookalike (request)) {
        request_fail (request, "ERR " UNSWEPT_HASH_REFUSAL);
        return;
    }
    if (s_is_audited (request_command (request)))
        acl_audit (request);
    s_handlers[request_command (request) - commands](request);
}
