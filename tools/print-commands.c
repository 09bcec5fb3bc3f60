//  print-commands: see print-commands.h.
//  SPDX-License-Identifier: MPL-2.0
#include "print-commands.h"

#include <stdio.h>
#include <string.h>

#include "redis/protocol/command.h"

//  A subcommand is written as it is sent: "CLIENT ID".
static void
s_name (const command_t *command)
{
    printf ("`");
    for (const char *letter = command->name; *letter; letter++)
        putchar (*letter == '|' ? ' ' : *letter);
    printf ("`");
}

//  The reference is Redis 7.0, except for commands that it does not have.
static void
s_compatibility (const command_t *command)
{
    if (command->state == COMMAND_DIFFERENT)
        printf ("Differs: %s", command->note);
    else if (command->group == COMMAND_GROUP_OLRIC)
        printf ("Same as Olric");
    else if (strncmp (command->since, "7.2", 3) == 0)
        printf ("Introduced in Redis 7.2");
    else
        printf ("Same as Redis");
}

void
print_commands (void)
{
    printf ("| Command | Group | Description | Compatibility |\n|---|---|---|---|\n");
    for (const command_t *command = commands; command < commands + commands_count; command++) {
        if (!command_has_handler (command))
            continue;
        printf ("| ");
        s_name (command);
        printf (" | %s | %s | ", command_group_name (command->group), command->summary);
        s_compatibility (command);
        printf (" |\n");
    }
}

void
print_absent_commands (void)
{
    printf ("| Group | Commands |\n|---|---|\n");
    for (uint32_t at = 0; at < commands_count; at++) {
        uint32_t first = 0;
        while (commands[first].state != COMMAND_ABSENT || commands[first].group != commands[at].group)
            if (first++ == at)
                break;
        if (first != at)
            continue; // Its group is done, or it is there
        printf ("| %s |", command_group_name (commands[at].group));
        for (uint32_t other = at; other < commands_count; other++)
            if (commands[other].state == COMMAND_ABSENT && commands[other].group == commands[at].group) {
                printf (" ");
                s_name (&commands[other]);
            }
        printf (" |\n");
    }
}

void
print_scripts (void)
{
    printf ("| Script | Text |\n|---|---|\n");
#define SCRIPT(name, check, change, answer, text) printf ("| %s | `%s` |\n", name, text);
#include "redis/scripting/script.def"
#undef SCRIPT
}
