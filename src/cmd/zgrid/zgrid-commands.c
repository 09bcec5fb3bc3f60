//  zgrid-commands: see zgrid-commands.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-commands.h"

#include <string.h>

#include "zgrid-server.h"

#define HELP_WIDTH 100

const tool_command_t commands_list[] = {
#define COMMAND(name, options, min, max, number, alone, usage, about)                                        \
    { #name, usage, about, options, min, max, number, alone, command_##name },
#define GROUP(title)
#include "command.def"
#undef GROUP
#undef COMMAND
};
const size_t commands_count = sizeof commands_list / sizeof commands_list[0];

const tool_option_t options_list[] = {
#define OPTION(name, letter, value, general, store, about) { name, letter, value, general, about },
#include "option.def"
#undef OPTION
};
const size_t options_count = sizeof options_list / sizeof options_list[0];

//  Earlier names of options, which scripts still use.
static const struct {
    const char *alias, *name;
} s_aliases[] = { { "folder", "dir" }, { "refound", "force-quorum" } };
#define S_ALIASES (sizeof s_aliases / sizeof s_aliases[0])

const tool_command_t *
commands_find (const char *name)
{
    for (size_t at = 0; at < commands_count; at++)
        if (strcmp (commands_list[at].name, name) == 0)
            return &commands_list[at];
    return NULL;
}

const tool_option_t *
options_find (const char *name, size_t size)
{
    for (size_t at = 0; at < S_ALIASES; at++)
        if (strlen (s_aliases[at].alias) == size && memcmp (s_aliases[at].alias, name, size) == 0) {
            name = s_aliases[at].name;
            size = strlen (name);
        }
    for (size_t at = 0; at < options_count; at++)
        if (strlen (options_list[at].name) == size && memcmp (options_list[at].name, name, size) == 0)
            return &options_list[at];
    return NULL;
}

zgrid_bytes_t
commands_way (const char *usage, const char **next)
{
    int depth = 0;
    const char *at = usage;
    for (; *at && (depth || strncmp (at, " | ", 3) != 0); at++)
        depth += *at == '[' ? 1 : *at == ']' ? -1 : 0;
    *next = *at ? at + 3 : NULL;
    return (zgrid_bytes_t) { usage, (size_t) (at - usage) };
}

static void
s_print_commands (void)
{
    static const struct {
        const char *name, *text; // A row without a name is the title of a group
    } rows[] = {
#define COMMAND(name, options, min, max, number, alone, usage, about) { #name, about },
#define GROUP(title) { NULL, title },
#include "command.def"
#undef GROUP
#undef COMMAND
    };
    for (size_t at = 0; at < sizeof rows / sizeof rows[0]; at++)
        if (rows[at].name)
            printf ("  %-12s%s\n", rows[at].name, rows[at].text);
        else
            printf ("\n %s\n", rows[at].text);
}

//  Appends an option to a wrapped list. Returns the new width of the line.
static int
s_list_option (const char *name, int column)
{
    if (column + (int) strlen (name) + 3 > HELP_WIDTH)
        column = printf ("\n ") - 1;
    return column + printf (" --%s", name);
}

static void
s_print_command_options (void)
{
    int column = HELP_WIDTH;
    fputs ("Command options (explained by `zgrid help COMMAND`):", stdout);
    for (size_t at = 0; at < options_count; at++)
        if (!options_list[at].general)
            column = s_list_option (options_list[at].name, column);
    for (size_t at = 0; at < S_ALIASES; at++)
        column = s_list_option (s_aliases[at].alias, column);
    putchar ('\n');
}

void
commands_help (void)
{
    puts ("usage: zgrid [-s ENDPOINT] [--map NAME] [--timeout TIME] [--json] COMMAND [ARGUMENT...]\n"
          "Read and write data in a zgrid key-value store, and administer its cluster.\n\n"
          "Examples:\n"
          "  $ zgrid put greeting hello --ttl 5m\n"
          "  $ zgrid get greeting\n"
          "  $ zgrid -s tcp://10.0.0.1:3320 status\n\n"
          "Global options:\n"
          "  -s, --server ENDPOINT  Servers to connect to, separated by commas\n"
          "                         (default: ZGRID_SERVER, or " SERVER_STANDARD ")\n"
          "  --key FILE             Key file to authenticate with (default: ZGRID_KEY)\n"
          "  --map NAME             Map to use (default: \"default\")\n"
          "  --context NAME         Use the servers and map saved by `zgrid context add`\n"
          "  --timeout TIME         How long to wait for each reply\n"
          "                         (default: 5s, or 30s for load, dump, backup and restore)\n"
          "  --json                 Print results to stdout and errors to stderr as JSON\n"
          "  --help, --version      Show help or the version\n"
          "  --                     Treat the remaining words as arguments, not options\n");
    fputs ("Commands:", stdout);
    s_print_commands ();
    puts ("\nUse - as a VALUE, FILE or MESSAGE to read it from stdin.\n"
          "TIME is 500ms, 30s, 5m, 2h or a number of milliseconds. BYTES is 8M, 8MiB or 8388608.\n");
    s_print_command_options ();
    puts ("\nExit status: 0 success, 1 not found or condition not met, 2 usage error,\n"
          "3 unreachable or timed out, 5 rejected, 6 partial success.");
}

//  Prints one form of a command's usage, and breaks the line before a word that would not fit.
static void
s_print_wrapped (zgrid_bytes_t way, int column)
{
    const char *at = way.data, *end = at + way.size;
    while (at < end) {
        const char *space = memchr (at, ' ', (size_t) (end - at));
        int size = (int) ((space ? space : end) - at);
        if (column + 1 + size > HELP_WIDTH)
            column = printf ("\n%12s", "") - 1;
        column += printf (" %.*s", size, at);
        at = space ? space + 1 : end;
    }
    putchar ('\n');
}

void
commands_help_on (const tool_command_t *command)
{
    const char *at = command->usage, *next;
    for (bool first = true; at; at = next, first = false) {
        zgrid_bytes_t way = commands_way (at, &next);
        //  Only the first form lacks the command's name
        int column = printf ("%s zgrid%s%s", first ? "usage:" : "      ", first ? " " : "",
                             first ? command->name : "");
        s_print_wrapped (way, column);
    }
    printf ("%s.\n", command->about);
    for (size_t index = 0; index < options_count; index++) {
        const tool_option_t *option = &options_list[index];
        if (option->general || !strchr (command->options, option->letter))
            continue;
        char text[64];
        snprintf (text, sizeof text, "--%s%s%s", option->name, option->value ? " " : "",
                  option->value ? option->value : "");
        printf ("  %-26s  %s\n", text, option->about);
        for (size_t alias = 0; alias < S_ALIASES; alias++)
            if (strcmp (s_aliases[alias].name, option->name) == 0)
                printf ("  --%-24s  Same as --%s\n", s_aliases[alias].alias, option->name);
    }
    puts ("See `man zgrid` for details and examples, and `zgrid --help` for global options.");
}

int
command_help (tool_t *self)
{
    const tool_command_t *command = self->operand_count ? commands_find (self->operands[0]) : NULL;
    if (self->operand_count && !command)
        return tool_complain (self, "no such command: %s; see zgrid --help", self->operands[0]);
    if (command)
        commands_help_on (command);
    else
        commands_help ();
    return EXIT_DONE;
}
