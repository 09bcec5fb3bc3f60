//  zgrid-unused-options: warns about options that a command accepts but does not use. These are warnings and
//  not errors, because scripts often pass the same global options to every command.
//  SPDX-License-Identifier: MPL-2.0
#include <string.h>

#include "zgrid-commands.h"

static bool
s_is_subcommand (const tool_t *tool, const char *name)
{
    return tool->operand_count > 0 && strcmp (tool->operands[0], name) == 0;
}

//  Returns the letters of the options that a subcommand of `keys` uses. An operand overrides --dir and --key.
static const char *
s_options_of_keys (const tool_t *tool)
{
    bool operand = tool->operand_count > 1;
    if (s_is_subcommand (tool, "new"))
        return operand ? "EK" : "EKd";
    if (s_is_subcommand (tool, "user"))
        return tool->password ? "Sd" : "EKd";
    if (s_is_subcommand (tool, "show"))
        return operand ? "z" : "zK";
    if (s_is_subcommand (tool, "tls"))
        return operand ? "E" : "Ed";
    if (s_is_subcommand (tool, "server"))
        operand = tool->operand_count > 2 && strcmp (tool->operands[1], "update") != 0;
    return operand ? "" : "d";
}

//  For the commands that need no server.
static bool
s_uses_locally (const tool_t *tool, const tool_command_t *command, char letter)
{
    if (letter == 'j')
        return command->run != command_help && command->run != command_complete;
    if (command->run == command_keys)
        return strchr (s_options_of_keys (tool), letter);
    if (command->run == command_context)
        return s_is_subcommand (tool, "add") && strchr ("sKm", letter);
    if (command->run == command_complete)
        return strchr ("sK", letter);
    return strchr (command->options, letter);
}

//  Returns the name of the option that overrides this one, or NULL.
static const char *
s_overridden_by (const tool_t *tool, const tool_command_t *command, char letter)
{
    if (letter == 'r' && tool->json)
        return "json";
    if (letter == 'f' && tool->json && tool->format == FORMAT_TEXT)
        return "json";
    if (letter == 'j' && tool->nagios)
        return "nagios";
    if (letter == 'w' && tool->pause && command->run == command_rebalance)
        return "pause";
    return NULL;
}

void
options_warn_unused (const tool_t *tool, const tool_command_t *command,
                     const char *const given[OPTION_LETTERS])
{
    for (const tool_option_t *option = options_list; option < options_list + options_count; option++) {
        char letter = option->letter;
        if (!given[(int) letter])
            continue;
        const char *other = s_overridden_by (tool, command, letter);
        bool used = command->alone ? s_uses_locally (tool, command, letter)
                                   : letter != 'm' || strchr (command->options, 'm');
        if (other)
            tool_warn (tool, "--%s has no effect with --%s", option->name, other);
        else if (!used)
            tool_warn (tool, "--%s has no effect on this `%s` command; see zgrid help %s", option->name,
                       command->name, command->name);
    }
}
