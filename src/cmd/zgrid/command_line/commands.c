//  commands: see commands.h.
//  SPDX-License-Identifier: MPL-2.0
#include "commands.h"

#include <string.h>

#include "server.h"

tool_globals_t tool_globals;
tool_command_t *commands_list;

static tool_option_t s_global_options[] = {
    STRING ("server", "ENDPOINT", tool_globals.tool.endpoint,
            "Servers to connect to, separated by commas, or a URL",
            .default_text = "ZGRID_SERVER, or " SERVER_STANDARD),
    STRING ("key", "FILE", tool_globals.tool.key, "Key file to authenticate with",
            .default_text = "ZGRID_KEY"),
    STRING ("map", "MAP", tool_globals.tool.map, "Map to use", .default_text = "\"default\""),
    STRING ("context", "CONTEXT", tool_globals.context,
            "Use the servers and map saved by `zgrid context add`"),
    TIME ("timeout", tool_globals.timeout_ms, INT32_MAX, "How long to wait for each reply",
          .default_text = "5s, or 30s for load, dump, import, backup and restore"),
    FLAG ("json", tool_globals.tool.json, "Print results and errors as JSON", .overridden_by = "nagios"),
    FLAG ("help", tool_globals.help, "Show help"),
    FLAG ("version", tool_globals.version, "Show the version"),
};

void
commands_register (tool_command_t *command)
{
    tool_command_t **link = &commands_list;
    while (*link && (*link)->position <= command->position)
        link = &(*link)->next;
    command->next = *link;
    *link = command;
}

const tool_command_t *
commands_find (const char *name)
{
    const tool_command_t *command = commands_list;
    while (command && strcmp (command->name, name) != 0)
        command = command->next;
    return command;
}

zgrid_bytes_t
commands_next_usage (const char **usage)
{
    const char *start = *usage, *at = start;
    for (int depth = 0; *at && (depth || strncmp (at, " | ", 3) != 0); at++)
        depth += (*at == '[') - (*at == ']');
    *usage = *at ? at + 3 : NULL;
    return (zgrid_bytes_t) { start, (size_t) (at - start) };
}

tool_option_t *
options_next (const tool_command_t *command, tool_option_t *previous)
{
    if (previous == &s_global_options[sizeof s_global_options / sizeof *s_global_options - 1])
        return command ? command->options : NULL;
    return !previous ? s_global_options : previous[1].name ? previous + 1 : NULL;
}

static bool
s_equals (const char *word, const char *text, size_t size)
{
    return word && strncmp (word, text, size) == 0 && !word[size];
}

tool_option_t *
options_find (const tool_command_t *command, const char *name)
{
    size_t size = strcspn (name, "=");
    for (tool_option_t *option = NULL; (option = options_next (command, option));)
        if (s_equals (option->name, name, size))
            return option;
    return NULL;
}

tool_option_t *
options_find_anywhere (const tool_command_t *command, const char *name)
{
    tool_option_t *option = options_find (command, name);
    for (command = commands_list; command && !option; command = command->next)
        option = options_find (command, name);
    return option;
}

int
options_index (const char *list, const char *word)
{
    for (int index = 0; *list; index++) {
        size_t size = strcspn (list, "|");
        if (s_equals (word, list, size))
            return index;
        list += size + (list[size] == '|');
    }
    return -1;
}
