//  zgrid-commands.h: the commands and options of the tool. Parsing, help and completion use the same lists.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_COMMANDS_H_INCLUDED
#define ZGRID_COMMANDS_H_INCLUDED

#include "zgrid-tool.h"

//  See command.def and option.def.
typedef struct {
    const char *name, *usage, *about, *options;
    int min, max, number;
    bool alone;
    int (*run) (tool_t *self);
} tool_command_t;

typedef struct {
    const char *name;
    char letter;
    const char *value;
    bool general;
    const char *about;
} tool_option_t;

extern const tool_command_t commands_list[];
extern const size_t commands_count;
extern const tool_option_t options_list[];
extern const size_t options_count;

//  NULL: there is none.
const tool_command_t *
    commands_find (const char *name);
const tool_option_t *
    options_find (const char *name, size_t size);

//  The part of a usage up to the next " | " that is not in brackets, and *next behind that; NULL: it was the
//  last one.
zgrid_bytes_t
    commands_way (const char *usage, const char **next);

//  zgrid-admin.c: true if `zgrid set` can change the cluster setting of that name.
bool
    commands_is_setting (const char *name);

//  zgrid-unused-options.c: warns about each given option that has no effect on this use of the command.
//  `given` is indexed by option letter, and is NULL for the options that were not given.
#define OPTION_LETTERS 128
void
    options_warn_unused (const tool_t *tool, const tool_command_t *command,
                         const char *const given[OPTION_LETTERS]);

//  Prints all commands, or one with its options.
void
    commands_help (void);
void
    commands_help_on (const tool_command_t *command);

#endif
