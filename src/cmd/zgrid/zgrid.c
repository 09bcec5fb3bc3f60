//  zgrid: the command-line tool. This file parses the command line, connects, and calls the command; the
//  commands are in the subdirectories. Data goes to stdout, everything else to stderr.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zgrid_version.h>

#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/context.h"
#include "cmd/zgrid/command_line/near.h"
#include "cmd/zgrid/command_line/secret_arguments.h"
#include "cmd/zgrid/command_line/server.h"
#include "cmd/zgrid/command_line/shell.h"
#include "cmd/zgrid/command_line/tool.h"
#include "cmd/zgrid/data/stop_signals.h"

#define LONG_TIMEOUT_MS 30000 // For an answer to a long job

typedef struct {
    tool_t *tool;
    const tool_command_t *command;
    bool is_after_command;
    const tool_option_t *foreign; // An option that only other commands take
} s_parser_t;

//  Like the other functions of the parser, this returns false after it has reported an error.
static bool
s_store (const tool_t *tool, const tool_option_t *option, const char *value)
{
    int64_t number = 0;
    if (option->time_ms && !tool_time (value, 1, option->max, option->time_ms))
        return tool_reject (tool, "--%s must be a time from 1 ms to %llu ms (such as 30s or 500ms), not %s",
                            option->name, (unsigned long long) option->max,
                            *value ? value : "an empty string");
    if (option->number && !tool_integer (value, 1, (int64_t) option->max, &number))
        return tool_reject (tool, "--%s must be %s, not %s", option->name, option->expected, value);
    if (option->number)
        *option->number = (uint64_t) number;
    else if (option->text)
        *option->text = value;
    else if (option->flag)
        *option->flag = true;
    return true;
}

static const char *
s_similar_option (const tool_command_t *command, const char *name)
{
    for (tool_option_t *option = NULL; (option = options_next (command, option));)
        if (strncmp (name, "--", 2) == 0 && near_is (name + 2, option->name))
            return option->name;
    return NULL;
}

static bool
s_reject_option (const s_parser_t *self, const char *word)
{
    char name[32];
    snprintf (name, sizeof name, "%.*s", (int) strcspn (word, "="), word);
    const char *meant = s_similar_option (self->command, name);
    for (const tool_command_t *other = commands_list; other && !meant; other = other->next)
        meant = s_similar_option (other, name);
    return tool_reject (self->tool, meant ? "no such option: %s; did you mean --%s?" : "no such option: %s",
                        word, meant);
}

//  Accepts the command, or a word such as -h that takes its place.
static bool
s_parse_command (s_parser_t *self, const char *word)
{
    bool help = strcmp (word, "-h") == 0, version = options_index ("-V|version", word) >= 0;
    tool_globals.help |= help;
    tool_globals.version |= version;
    self->is_after_command = commands_find (word) != NULL;
    if (self->is_after_command || help || version)
        return true;
    if (*word == '-')
        return s_reject_option (self, word);
    if (near_has_dash (word))
        return tool_reject (self->tool, "no such option: %s: %s", word, NEAR_DASH);
    const char *meant = near_command (word);
    for (const tool_command_t *command = commands_list; command && !meant; command = command->next)
        meant = near_is (word, command->name) ? command->name : NULL;
    if (meant)
        return tool_reject (self->tool, "no such command: %s; did you mean %s? See zgrid help all", word,
                            meant);
    return tool_reject (self->tool, "no such command: %s; see zgrid help all", word);
}

//  Parses the option at argv[*at], and advances *at if the next word is its value.
static bool
s_parse_option (s_parser_t *self, int argc, char **argv, int *at)
{
    const char *word = argv[*at], *name = word + 2, *value = strchr (name, '=');
    if (word[1] == 's') { // -s ENDPOINT, -sENDPOINT
        value = *name ? name - (*name != '=') : NULL;
        name = "server";
    }
    tool_option_t *option = options_find_anywhere (self->command, name);
    if (!option)
        return s_reject_option (self, word);
    if (value && !option->value)
        return tool_reject (self->tool, "%s: --%s does not take a value", word, option->name);
    if (option->value && !value && ++*at == argc)
        return tool_reject (self->tool, "--%s requires a value", option->name);
    value = value ? value + 1 : option->value ? argv[*at] : "";
    option->is_repeated |= option->given && strcmp (option->given, value) != 0;
    if (!self->foreign && !options_find (self->command, name))
        self->foreign = option;
    option->given = value;
    return s_store (self->tool, option, value);
}

//  A command's options may come before its name, so the parser has to look ahead for it.
static const tool_command_t *
s_find_command (int argc, char **argv)
{
    for (int at = 1; at < argc; at++) {
        const char *word = argv[at];
        const tool_option_t *option = strncmp (word, "--", 2) == 0 ? options_find_anywhere (NULL, word + 2)
                                                                   : NULL;
        if (strcmp (word, "-s") == 0 || (option && option->value && !strchr (word, '=')))
            at++;
        else if (commands_find (word))
            return commands_find (word);
    }
    return NULL;
}

//  Long options may be anywhere. -s must come before the command, because after it "-5" is a number.
static bool
s_parse (s_parser_t *self, int argc, char **argv)
{
    bool operands_only = false, good = true;
    for (int at = 1; good && at < argc; at++) {
        const char *word = argv[at];
        bool is_short = strncmp (word, "-s", 2) == 0 && !self->is_after_command;
        if (!operands_only && strcmp (word, "--") == 0)
            operands_only = true;
        else if (!operands_only && strcmp (word, SHELL_END_OF_DEFAULTS) == 0) {
            //  The shell's options were not typed for this command, so they cause no warnings and do not
            //  select a map to back up or restore.
            for (tool_option_t *option = NULL; (option = options_next (NULL, option));) {
                option->given = NULL;
                option->is_repeated = false;
            }
        } else if (!operands_only && (is_short || strncmp (word, "--", 2) == 0))
            good = s_parse_option (self, argc, argv, &at);
        else if (!self->is_after_command)
            good = s_parse_command (self, word);
        else
            self->tool->operands[self->tool->operand_count++] = word;
    }
    return good;
}

static bool
s_check (const s_parser_t *self)
{
    const tool_t *tool = self->tool;
    const tool_command_t *command = self->command;
    if (!command)
        return tool_reject (tool, "no command given; see zgrid --help");
    if (command->check_operands && !command->check_operands (tool))
        return false;
    const char *space = *command->usage ? " " : "";
    if (tool->operand_count < command->min || (command->max >= 0 && tool->operand_count > command->max)) {
        for (int at = 0; at < tool->operand_count; at++)
            if (strcmp (tool->operands[at], "-s") == 0)
                return tool_reject (tool, "-s must come before the command; --server can appear anywhere");
        return tool_reject (tool, "usage: zgrid %s%s%s", command->name, space, command->usage);
    }
    if (self->foreign)
        return tool_reject (tool, "%s does not take --%s; usage: zgrid %s%s%s", command->name,
                            self->foreign->name, command->name, space, command->usage);
    for (tool_option_t *option = NULL; (option = options_next (command, option));) {
        if (option->given && option->excludes && options_find (command, option->excludes)->given)
            return tool_reject (tool, "--%s and --%s cannot be used together", option->name,
                                option->excludes);
        if (!option->given || !option->choice || strcmp (option->given, "auto") == 0)
            continue;
        int index = options_index (option->value, option->given);
        if (index < 0)
            return tool_reject (tool, "--%s must be one of %s, not %s", option->name, option->value,
                                option->given);
        *option->choice = (unsigned) index;
    }
    if (command->selects_map && tool->map_explicit
        && (!*tool->map || options_find (NULL, "map")->is_repeated))
        return tool_reject (tool, "--map must name exactly one map; omit it for the whole cluster");
    return true;
}

static bool
s_has_effect (const tool_t *tool, const tool_command_t *command, const char *name)
{
    if (command->effective_options)
        return options_index (command->effective_options (tool), name) >= 0;
    if (command->is_local)
        return strcmp (name, "json") == 0 || !options_find (NULL, name);
    return command->uses_map || strcmp (name, "map") != 0;
}

//  The value of such an option cannot change what a command does, or where.
static bool
s_is_incidental (const tool_option_t *option)
{
    return options_index ("timeout|json", option->name) >= 0;
}

//  True if a user could expect this option to limit what the command affects. `prune` is the only command on
//  maps that ignores the other global options, and its operands name everything that it deletes.
static bool
s_may_mislead (const tool_command_t *command, const tool_option_t *option)
{
    int section = command->position - command->position % HELP_SECTION_SIZE;
    return section == HELP_ADMIN || section == HELP_SECURITY
           || (section == HELP_MAPS && strcmp (option->name, "map") == 0);
}

//  Rejects a command line that may not mean what the command would do.
static bool
s_check_doubts (const tool_t *tool, const tool_command_t *command)
{
    bool names_server = options_find (NULL, "server")->given; // Otherwise the key file may choose it
    for (tool_option_t *option = NULL; (option = options_next (command, option));) {
        if (!option->given || s_is_incidental (option))
            continue;
        if (option->is_repeated && !(names_server && strcmp (option->name, "key") == 0))
            return tool_reject (tool, "--%s was given more than once with different values; keep only one",
                                option->name);
        if (s_may_mislead (command, option) && !s_has_effect (tool, command, option->name))
            return tool_reject (tool,
                                "--%s has no effect on this `%s` command; remove it, or see zgrid help %s",
                                option->name, command->name, command->name);
        if (option->needs_unit && !tool_check_time_unit (tool, option->given))
            return false;
    }
    return true;
}

//  The remaining ignored options are not errors, because scripts often pass the same ones to every command.
static void
s_warn (const tool_t *tool, const tool_command_t *command)
{
    for (tool_option_t *option = NULL; (option = options_next (command, option));) {
        tool_option_t *other = option->overridden_by ? options_find (command, option->overridden_by) : NULL;
        if (option->is_repeated)
            tool_warn (tool, "--%s was given more than once; only its last value is used", option->name);
        if (option->given && other && *other->flag)
            tool_warn (tool, "--%s has no effect with --%s", option->name, other->name);
        else if (option->given && !s_has_effect (tool, command, option->name))
            tool_warn (tool, "--%s has no effect on this `%s` command; see zgrid help %s", option->name,
                       command->name, command->name);
    }
}

static int
s_connect_and_run (tool_t *tool, const tool_command_t *command)
{
    const char *invalid;
    tool->endpoint = server_of (tool->endpoint, &invalid);
    if (invalid)
        return tool_report (tool, ZGRID_MALFORMED, invalid);
    tool->timeout_ms = tool->timeout_ms ? tool->timeout_ms : server_timeout_ms ();
    char why[1024];
    const char *key = server_key (tool->key);
    if (key && zgrid_client_check_key (key, why, sizeof why) != ZGRID_OK)
        return tool_complain (tool, "%s", why);
    bool named = !server_is_in_key_file (tool->endpoint);
    probe_t probe = named ? probe_servers (tool->endpoint, SERVER_WANTED, why, sizeof why) : PROBE_GOOD;
    if (probe == PROBE_MALFORMED || (probe != PROBE_GOOD && !command->is_lazy))
        return tool_report (tool, probe == PROBE_MALFORMED ? ZGRID_MALFORMED : ZGRID_TIMEOUT, why);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.cluster = server_cluster ();
    options.endpoints = named ? server_address (tool->endpoint) : NULL;
    options.key = key;
    options.lazy = command->is_lazy;
    options.timeout_ms = tool->timeout_ms || !command->is_long ? tool->timeout_ms : LONG_TIMEOUT_MS;
    tool->client_options = options;
    int status = zgrid_client_new (&tool->client, &options);
    if (status == ZGRID_OK)
        zgrid_client_skip_kept (tool->client, command->skips_kept);
    if (server_no_client (status))
        return tool_report (tool, status, server_no_client (status));
    bool anonymous = !key && options.endpoints == tool->endpoint;
    if (status == ZGRID_DENIED && anonymous)
        return tool_report (tool, status,
                            "authentication required: pass your key file with --key, or set ZGRID_KEY");
    //  The library may know the cause: a server that is still starting, or a name that does not resolve
    const char *cause = zgrid_client_error (NULL);
    if (status == ZGRID_TIMEOUT && command->while_starting && zgrid_client_starting_server (NULL))
        return command->while_starting (tool, cause);
    if (status != ZGRID_OK && strcmp (cause, zgrid_status_text (status)) != 0)
        return tool_report (tool, status, cause);
    if (status != ZGRID_OK) {
        bool silent = status == ZGRID_TIMEOUT;
        char detail[1024];
        snprintf (detail, sizeof detail, "%s%s%s", status == ZGRID_MALFORMED ? "" : "no response from ",
                  server_name (tool->endpoint),
                  silent ? "; check that this is the server's node.client endpoint, and that its log "
                           "reports no stuck thread"
                         : "");
        return tool_fail (tool, status, detail);
    }
    int code = command->run (tool);
    zgrid_client_destroy (&tool->client);
    return code;
}

//  Returns the exit code, or -1 after reporting a usage error.
static int
s_run (tool_t *tool, int argc, char **argv)
{
    const tool_command_t *command = s_find_command (argc, argv);
    s_parser_t parser = { .tool = tool, .command = command };
    if (!s_parse (&parser, argc, argv))
        return -1;
    if (tool_globals.help)
        help_print (command);
    else if (tool_globals.version)
        puts ("zgrid " ZGRID_VERSION);
    if (tool_globals.help || tool_globals.version)
        return EXIT_DONE;
    tool->timeout_ms = (uint32_t) tool_globals.timeout_ms;
    tool->map_named = tool->map != NULL;
    tool->map_explicit = options_find (NULL, "map")->given != NULL;
    if (command && !command->is_local && !context_apply (tool, tool_globals.context))
        return -1;
    tool->map = tool->map ? tool->map : "default";
    if (!command && shell_wanted ())
        return shell_run (argc, argv);
    if (!s_check (&parser) || !command || !s_check_doubts (tool, command))
        return -1;
    s_warn (tool, command);
    if (command->prepare && !command->prepare (tool))
        return -1;
    return command->is_local ? command->run (tool) : s_connect_and_run (tool, command);
}

int
main (int argc, char **argv)
{
    char **words = secret_arguments_hide (argc, argv);
    stop_signals_init ();
    tool_t *tool = &tool_globals.tool;
    tool->operands = calloc ((size_t) argc + 1, sizeof *tool->operands);
    int code = words && tool->operands ? s_run (tool, argc, words) : tool_fail (tool, ZGRID_NOMEM, NULL);
    free (tool->operands);
    stop_signals_finish ();
    return code >= 0 ? tool_flush (code) : tool->nagios ? PLUGIN_UNKNOWN : EXIT_USAGE;
}
