//  help: generates `zgrid --help`, `zgrid help all` and `zgrid help COMMAND` from the commands' declarations.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "commands.h"
#include "text_table.h"

#define S_WIDTH_MAX 100
#define S_USAGE_INDENT 13

static void
s_print_wrapped (const char *text, size_t indent)
{
    size_t width = terminal_width (stdout, S_WIDTH_MAX);
    terminal_write_wrapped (stdout, zgrid_str (text), MIN (width, S_WIDTH_MAX), indent);
}

//  Examples are not wrapped, so that they can be copied.
static void
s_print_examples (const char *lines)
{
    puts ("\nExamples:");
    for (size_t size; *lines; lines += size + (lines[size] == '\n')) {
        size = strcspn (lines, "\n");
        printf ("  $ zgrid %.*s\n", (int) size, lines);
    }
    putchar ('\n');
}

//  `only` is a list such as "map|json", or nullptr for all options from this one on.
static void
s_print_options (tool_option_t *option, const char *only)
{
    text_table_t table = { 0 };
    text_table_add (&table, "\t\t\n");
    for (; option; option = options_next (NULL, option)) {
        if (only && options_index (only, option->name) < 0)
            continue;
        text_table_add (&table, "\t%s--%s%s%s\t%s\n", strcmp (option->name, "server") == 0 ? "-s, " : "",
                        option->name, option->value ? " " : "", option->value ? option->value : "",
                        option->about);
        if (option->default_text)
            text_table_add (&table, "\t\t(default: %s)\n", option->default_text);
    }
    text_table_print (&table, stdout);
}

static void
s_print_introduction (void)
{
    s_print_wrapped ("usage: zgrid [OPTION...] COMMAND [ARGUMENT...]", S_USAGE_INDENT);
    s_print_wrapped ("Read and write data in a zgrid key-value store, and administer its cluster.", 0);
    s_print_examples ("put greeting hello --ttl 5m\nget greeting\n-s tcp://10.0.0.1:3320 status");
}

//  `names` ends with nullptr.
static void
s_print_selection (const char *title, const char *const names[])
{
    text_table_t table = { 0 };
    printf ("\n%s:\n", title);
    text_table_add (&table, "\t\t\n");
    for (; *names; names++) {
        const tool_command_t *command = commands_find (*names);
        assert (command);
        text_table_add (&table, "\t%-7s\t%s\n", command->name, command->about);
    }
    text_table_print (&table, stdout);
}

//  This is a new user's first screen, so a command that joins it should displace another one.
static void
s_print_overview (void)
{
    static const char *const data[] = { "get",  "put",  "del",   "scan",   "watch",
                                        "lock", "keep", "queue", "import", nullptr };
    static const char *const cluster[] = { "status", "members", "check",   "safe", "map",
                                           "keys",   "backup",  "restore", "demo", nullptr };
    s_print_introduction ();
    puts ("Common options:");
    s_print_options (options_next (nullptr, nullptr), "server|key|map|json");
    s_print_selection ("Data commands", data);
    s_print_selection ("Cluster commands", cluster);
    putchar ('\n');
    s_print_wrapped ("Run `zgrid help all` for all commands and global options.", 0);
    s_print_wrapped ("Run `zgrid help COMMAND` for the options and examples of a command.", 0);
}

static void
s_print_all (void)
{
    static const char *const titles[] = { "Entries",
                                          "Locks",
                                          "Elections",
                                          "Queues",
                                          "Maps, import and backup",
                                          "Publish and subscribe",
                                          "Monitoring",
                                          "Cluster state",
                                          "Cluster administration",
                                          "Security",
                                          "Other" };
    s_print_introduction ();
    puts ("Global options:");
    s_print_options (options_next (nullptr, nullptr), nullptr);
    puts ("\nCommands:");
    for (const tool_command_t *command = commands_list; command; putchar ('\n')) {
        int section = command->position / HELP_SECTION_SIZE;
        text_table_t table = { 0 };
        printf (" %s\n", titles[section]);
        text_table_add (&table, "\t\t\n");
        for (; command && command->position / HELP_SECTION_SIZE == section; command = command->next)
            text_table_add (&table, "\t%-10s\t%s\n", command->name, command->about);
        text_table_print (&table, stdout);
    }
    s_print_wrapped ("Use - as a VALUE, FILE or MESSAGE to read it from stdin. Words after -- are never "
                     "options. TIME is 500ms, 30s, 5m, 2h or a number of milliseconds. BYTES is 8M, 8MiB or "
                     "8388608.\n",
                     0);
    s_print_wrapped ("Exit status: 0 success, 1 not found or condition not met, 2 usage error, "
                     "3 unreachable or timed out, 5 rejected, 6 partial success.\n",
                     0);
    s_print_wrapped ("Run `zgrid help COMMAND` for the options and examples of a command.", 0);
}

void
help_print (const tool_command_t *command)
{
    if (!command) {
        s_print_overview ();
        return;
    }
    char line[512];
    for (const char *rest = command->usage; rest;) {
        bool is_first = rest == command->usage;
        zgrid_bytes_t usage = commands_next_usage (&rest);
        snprintf (line, sizeof line, "%6s zgrid %s%s%.*s", is_first ? "usage:" : "",
                  is_first ? command->name : "", is_first && usage.size ? " " : "", (int) usage.size,
                  (const char *) usage.data);
        s_print_wrapped (line, S_USAGE_INDENT);
    }
    snprintf (line, sizeof line, "%s.", command->about);
    s_print_wrapped (line, 0);
    if (command->details)
        s_print_wrapped (command->details, 0);
    s_print_options (command->options, nullptr);
    if (command->examples)
        s_print_examples (command->examples);
    s_print_wrapped ("See `man zgrid` for details, and `zgrid help all` for global options.", 0);
}

static const char *
s_effective_options (const tool_t *tool)
{
    return "";
}

COMMAND (help, HELP_OTHER + 4, 0, 1, "[COMMAND] | help all",
         "Show the common commands, all of them, or the usage of one", .is_local = true,
         .effective_options = s_effective_options, .examples = "help put\nhelp all")
{
    const char *topic = tool->operand_count ? tool->operands[0] : nullptr;
    const tool_command_t *command = topic ? commands_find (topic) : nullptr;
    if (!topic || command)
        help_print (command);
    else if (strcmp (topic, "all") == 0)
        s_print_all ();
    else
        return tool_complain (tool, "no such command: %s; see zgrid help all", topic);
    return EXIT_DONE;
}
