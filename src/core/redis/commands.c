//  commands: see commands.h.
//  SPDX-License-Identifier: MPL-2.0
#include "commands.h"

//  In the order of `commands`.
static command_fn *const s_handlers[] = {
#define COMMAND(function, ...) cmd_##function,
#define CONTAINER(...) NULL,
#define ABSENT(...) NULL,
#include "command.def"
#undef COMMAND
#undef CONTAINER
#undef ABSENT
};

void
commands_execute (redis_request_t *request)
{
    s_handlers[request_command (request) - commands](request);
}
