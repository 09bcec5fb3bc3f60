//  commands: declares the tool's commands. Parsing, help and completion are generated from these
//  declarations. See doc/dev/adding-a-subcommand.md.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_COMMANDS_H_INCLUDED
#define ZGRID_COMMANDS_H_INCLUDED

#include "tool.h"

typedef struct {
    const char *name;
    const char *value; // Its placeholder in the help, or NULL for a flag
    //  One of these receives the value.
    bool *flag;
    const char **text;
    uint64_t *time_ms, *number; // From 1 to `max`
    unsigned *choice;           // The index in a placeholder such as "text|json"; "auto" selects the first
    uint64_t max;
    const char *expected; // Describes a valid number
    const char *about, *default_text;
    const char *excludes;      // An option that cannot be combined with this one
    const char *overridden_by; // A flag with which this option has no effect
    bool needs_unit;           // A TTL, lease or delay; see tool_check_time_unit
    bool is_repeated;          // Set by the parser if it was given with different values
    const char *given;         // Set by the parser to the value, or to "" for a flag
} tool_option_t;

//  The last arguments of each option are its help text and any other fields.
#define OPTIONS(...) .options = (tool_option_t[]) { __VA_ARGS__, { 0 } }
#define FLAG(name, to, ...) { name, .flag = &(to), .about = __VA_ARGS__ }
#define STRING(name, value, to, ...) { name, value, .text = &(to), .about = __VA_ARGS__ }
#define CHOICE(name, words, to, ...) { name, words, .choice = &(to), .about = __VA_ARGS__ }
#define TIME(name, to, limit, ...) { name, "TIME", .time_ms = &(to), .max = (limit), .about = __VA_ARGS__ }
#define LIFETIME(name, to, limit, ...) TIME (name, to, limit, __VA_ARGS__, .needs_unit = true)
#define NUMBER(name, value, to, limit, valid, ...)                                                           \
    { name, value, .number = &(to), .max = (limit), .expected = (valid), .about = __VA_ARGS__ }
#define COUNT(to, ...) NUMBER ("count", "N", to, INT32_MAX, "a positive integer", __VA_ARGS__)
#define WAIT(to, ...) TIME ("wait", to, INT32_MAX, "Stop waiting after this time", __VA_ARGS__)

//  The sections of `zgrid help all`
enum {
    HELP_SECTION_SIZE = 100,
    HELP_ENTRIES = 0, HELP_LOCKS = 100, HELP_ELECTIONS = 200, HELP_QUEUES = 300, HELP_MAPS = 400,
    HELP_PUBSUB = 500, HELP_MONITORING = 600, HELP_STATE = 700, HELP_ADMIN = 800, HELP_SECURITY = 900,
    HELP_OTHER = 1000
};

typedef struct tool_command {
    const char *name;
    int (*run) (tool_t *tool);
    int position;      // A section of the help, plus the place in that section
    int min, max;      // The number of operands; -1 means no limit
    const char *usage; // Alternatives are separated by " | ", and all but the first repeat the command's name
    const char *about;
    const char *details;  // A paragraph for `zgrid help COMMAND`
    const char *examples; // One per line, without "zgrid"
    tool_option_t *options;
    bool uses_map;
    bool skips_kept; // It copies data, and kept entries belong to their owners instead
    bool selects_map; // Without --map, the command covers the whole cluster
    bool is_local;    // It needs no server
    bool is_lazy;     // It starts even if no server is reachable
    bool is_long;     // Its default timeout outlasts a failover
    //  These run before and after the standard checks, without a connection. They report their errors.
    bool (*check_operands) (const tool_t *tool);
    bool (*prepare) (tool_t *tool);
    //  Returns the options that have an effect, such as "json|dir". Any other one is reported.
    const char *(*effective_options) (const tool_t *tool);
    //  Answers in place of `run` if the server is still starting, which is otherwise a timeout.
    int (*while_starting) (tool_t *tool, const char *reason);
    struct tool_command *next;
} tool_command_t;

//  Defines and registers a command. The arguments after its name are the fields from `position` on. The body
//  follows, which receives `tool` and returns an exit code.
#define COMMAND(word, ...)                                                                                   \
    static int s_run_##word (tool_t *tool);                                                                  \
    static tool_command_t s_command_##word = { .name = #word, s_run_##word, __VA_ARGS__, .next = NULL };     \
    __attribute__ ((constructor)) static void s_register_##word (void)                                       \
    {                                                                                                        \
        commands_register (&s_command_##word);                                                               \
    }                                                                                                        \
    static int s_run_##word (tool_t *tool)

//  The values of the options that every command accepts
typedef struct {
    tool_t tool;
    const char *context;
    uint64_t timeout_ms;
    bool help, version;
} tool_globals_t;

extern tool_globals_t tool_globals;
extern tool_command_t *commands_list; // In the order of the help

void
commands_register (tool_command_t *command);

//  Returns NULL if there is no such command.
const tool_command_t *
commands_find (const char *name);

//  Returns the first alternative of a usage, and advances *usage to the next one or to NULL.
zgrid_bytes_t
commands_next_usage (const char **usage);

//  Iterates over the global options and then those of the command, which may be NULL. Start with NULL.
tool_option_t *
options_next (const tool_command_t *command, tool_option_t *previous);

//  Finds one of those options, or returns NULL. The name may be followed by "=VALUE".
tool_option_t *
options_find (const tool_command_t *command, const char *name);

//  The same, but falls back to the options of other commands.
tool_option_t *
options_find_anywhere (const tool_command_t *command, const char *name);

//  Returns the index of a word in a list such as "text|json", or -1.
int
options_index (const char *list, const char *word);

//  help.c: prints the help of a command, or the overview of the common commands for NULL.
void
help_print (const tool_command_t *command);

#endif
