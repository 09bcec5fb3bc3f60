//  zgrid: the command-line tool. This file parses the command line, connects, and calls the command; the
//  commands are in zgrid-*.c. Data goes to stdout, everything else to stderr.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zgrid_version.h>

#include "zgrid-cluster.h"
#include "zgrid-commands.h"
#include "zgrid-context.h"
#include "zgrid-near.h"
#include "zgrid-server.h"
#include "zgrid-shell.h"
#include "zgrid-tool.h"

#define LONG_TIMEOUT_MS 30000 // For an answer to a long job

typedef struct {
    tool_t tool;
    const tool_command_t *command;
    //  The values of the options on the command line, by letter; "" for an option that takes none
    const char *given[OPTION_LETTERS];
    const tool_option_t *repeated; // An option that was given twice with different values, or NULL
    const char *context;           // NULL: not given
    bool help, version;
} tool_plan_t;

//  These return the positive value of an option, or 0 after reporting an invalid one.
static uint64_t
s_time (tool_plan_t *plan, const char *option, const char *text, uint64_t max)
{
    uint64_t time;
    if (tool_time (text, 1, max, &time))
        return time;
    tool_complain (&plan->tool,
                   "--%s must be a time from 1 ms to %llu ms (such as 30s, 500ms or 500), not %s", option,
                   (unsigned long long) max, *text ? text : "an empty string");
    return 0;
}

static uint64_t
s_number (tool_plan_t *plan, const char *option, const char *text, int64_t max, const char *expected)
{
    int64_t number;
    if (tool_integer (text, 1, max, &number))
        return (uint64_t) number;
    tool_complain (&plan->tool, "--%s must be %s, not %s", option, expected, text);
    return 0;
}

static bool
s_quotes (tool_plan_t *plan, const char *name)
{
    static const char *const names[] = { "auto", "keep", "remove" };
    for (quotes_t quotes = QUOTES_AUTO; quotes <= QUOTES_REMOVE; quotes++)
        if (strcmp (names[quotes], name) == 0) {
            plan->tool.quotes = quotes;
            return true;
        }
    return tool_reject (&plan->tool, "--quotes must be auto, keep or remove, not %s", name);
}

static bool
s_format (tool_plan_t *plan, const char *name)
{
    static const char *const names[] = { "auto", "jsonl", "tsv", "csv", "resp", "text", "json" };
    for (format_t format = FORMAT_AUTO; format <= FORMAT_JSON; format++)
        if (strcmp (names[format], name) == 0) {
            plan->tool.format = format;
            return true;
        }
    return tool_reject (
        &plan->tool,
        "--format must be auto, csv, jsonl or tsv for load, csv, jsonl or resp for dump, and text or "
        "json for subscribe, not %s",
        name);
}

//  False: invalid value, reported.
static bool
s_parse_value (tool_plan_t *plan, const tool_option_t *option, const char *value)
{
    const char **given = &plan->given[(int) option->letter];
    if (option->value && *given && strcmp (*given, value) != 0)
        plan->repeated = option;
    *given = option->value ? value : "";
    switch (option->letter) {
#define FLAG(field) (plan->field = true)
#define TEXT(field) (plan->field = value)
#define TIME(field, max) (plan->field = (__typeof__ (plan->field)) s_time (plan, option->name, value, max))
#define NUMBER(field, max, expected) (plan->field = s_number (plan, option->name, value, max, expected))
#define CUSTOM(parse) parse (plan, value)
#define OPTION(name, letter, value, general, store, about)                                                   \
    case letter:                                                                                             \
        return store;
#include "option.def"
#undef OPTION
    }
    return false;
}

static void
s_unknown_option (const tool_plan_t *plan, const char *word)
{
    char name[32];
    snprintf (name, sizeof name, "%.*s", (int) strcspn (word, "="), word);
    for (size_t at = 0; at < options_count; at++)
        if (strncmp (word, "--", 2) == 0 && near_is (name + 2, options_list[at].name)) {
            bool flag = strcmp (name + 2, options_list[at].name) == 0;
            tool_complain (&plan->tool,
                           flag ? "%s: --%s does not take a value" : "no such option: %s; did you mean --%s?",
                           word, options_list[at].name);
            return;
        }
    tool_complain (&plan->tool, "no such option: %s", word);
}

//  Finds the command, or handles --help and similar words. False: unknown, and reported.
static bool
s_accept_command (tool_plan_t *plan, const char *word)
{
    const char *meant = near_command (word);
    for (size_t index = 0; index < commands_count; index++) {
        if (strcmp (commands_list[index].name, word) == 0)
            plan->command = &commands_list[index];
        if (!meant && near_is (word, commands_list[index].name))
            meant = commands_list[index].name;
    }
    bool help = strcmp (word, "-h") == 0;
    bool version = strcmp (word, "-V") == 0 || strcmp (word, "version") == 0;
    plan->help |= help;
    plan->version |= version;
    if (plan->command || help || version)
        return true;
    if (*word == '-')
        s_unknown_option (plan, word);
    else if (near_has_dash (word))
        tool_complain (&plan->tool, "no such option: %s: %s", word, NEAR_DASH);
    else if (meant)
        tool_complain (&plan->tool, "no such command: %s; did you mean %s? See zgrid --help", word, meant);
    else
        tool_complain (&plan->tool, "no such command: %s; see zgrid --help", word);
    return false;
}

//  Parses an option and its value, which may be the next word; *at: its index. False: invalid, and reported.
static bool
s_parse_option (tool_plan_t *plan, int argc, char **argv, int *at)
{
    const char *word = argv[*at], *name = word + 2, *value = strchr (name, '=');
    bool option_s = word[1] == 's';
    if (option_s) { // -s ENDPOINT, -sENDPOINT
        value = *name ? name - (*name != '=') : NULL;
        name = "server";
    }
    const tool_option_t *option = options_find (name, strcspn (name, "="));
    if (!option || (value && !option->value)) {
        s_unknown_option (plan, word);
        return false;
    }
    if (option->value && !value && ++*at == argc)
        return tool_reject (&plan->tool, "--%s requires a value", option->name);
    return s_parse_value (plan, option, value ? value + 1 : *at < argc ? argv[*at] : NULL);
}

//  The options of an interactive session are defaults, like those of a context. They were not typed for this
//  command, so they cause no warnings and do not select a map to back up or restore.
static void
s_end_defaults (tool_plan_t *plan)
{
    for (size_t at = 0; at < options_count; at++)
        if (options_list[at].general)
            plan->given[(int) options_list[at].letter] = NULL;
    plan->repeated = NULL;
}

//  Long options may be anywhere; -s only before the command, because after it "-5" is a number and "-" is
//  stdin. False: an error, reported.
static bool
s_parse (tool_plan_t *plan, int argc, char **argv)
{
    bool operands_only = false;
    for (int at = 1; at < argc; at++) {
        const char *word = argv[at];
        bool option_s = strncmp (word, "-s", 2) == 0 && !plan->command;
        if (!operands_only && strcmp (word, "--") == 0)
            operands_only = true;
        else if (!operands_only && strcmp (word, SHELL_END_OF_DEFAULTS) == 0)
            s_end_defaults (plan);
        else if (!operands_only && (option_s || strncmp (word, "--", 2) == 0)) {
            if (!s_parse_option (plan, argc, argv, &at))
                return false;
        } else if (!plan->command) {
            if (!s_accept_command (plan, word))
                return false;
        } else
            plan->tool.operands[plan->tool.operand_count++] = word;
    }
    return true;
}

//  Prints the usage of a command, or an error.
static void
s_usage (const tool_t *tool, const tool_command_t *command)
{
    for (int at = 0; at < tool->operand_count; at++)
        if (strcmp (tool->operands[at], "-s") == 0) {
            tool_complain (tool, "-s must come before the command; --server can appear anywhere");
            return;
        }
    tool_complain (tool, "usage: zgrid %s%s%s", command->name, *command->usage ? " " : "", command->usage);
}

static bool
s_supports_format (const tool_command_t *command, format_t format)
{
    if (format == FORMAT_TEXT || format == FORMAT_JSON)
        return command->run == command_subscribe;
    if (format == FORMAT_RESP)
        return command->run == command_dump;
    if (format == FORMAT_TSV)
        return command->run == command_load;
    return format == FORMAT_AUTO || command->run == command_load || command->run == command_dump;
}

static bool
s_check (tool_plan_t *plan)
{
    const tool_t *tool = &plan->tool;
    const tool_command_t *command = plan->command;
    if (!command)
        return tool_reject (tool, "no command given; see zgrid --help");
    int count = tool->operand_count;
    //  Redis users try this first, so it is caught before connecting
    if (command->run == command_set && count && !commands_is_setting (tool->operands[0]))
        return tool_reject (
            tool,
            "set changes cluster settings (copies, name, on_lost or voters), not %s; to store a value, "
            "use: zgrid put KEY VALUE",
            tool->operands[0]);
    if (count < command->min || (command->max >= 0 && count > command->max)) {
        s_usage (tool, command);
        return false;
    }
    for (size_t at = 0; at < options_count; at++)
        if (plan->given[(int) options_list[at].letter] && !options_list[at].general
            && !strchr (command->options, options_list[at].letter))
            return tool_reject (tool, "%s does not take --%s; usage: zgrid %s%s%s", command->name,
                                options_list[at].name, command->name, *command->usage ? " " : "",
                                command->usage);
    int64_t number;
    if (command->number && count > command->number
        && !tool_integer (tool->operands[command->number], INT64_MIN, INT64_MAX, &number))
        return tool_reject (tool, "not a 64-bit integer: %s", tool->operands[command->number]);
    if (!s_supports_format (command, tool->format))
        return tool_reject (tool, "usage: zgrid %s %s", command->name, command->usage);
    if (tool->no_wait && tool->wait_ms)
        return tool_reject (tool, "--no-wait and --wait cannot be used together");
    if (tool->node && tool->all && plan->command->run == command_stats)
        return tool_reject (tool, "--node and --all cannot be used together");
    if (tool->once && tool->count)
        return tool_reject (tool, "--once and --count cannot be used together");
    if ((tool->warning || tool->critical) && !tool->nagios)
        return tool_reject (tool, "--warning and --critical require --nagios");
    if (tool->if_absent && tool->if_present)
        return tool_reject (tool, "--nx and --xx cannot be used together");
    return true;
}

//  What copies a whole map or cluster outlasts the loss of a member.
static bool
s_long (const tool_command_t *command)
{
    return command->run == command_load || command->run == command_dump || command->run == command_backup
           || command->run == command_restore || command->run == command_import;
}

static int
s_run (tool_plan_t *plan)
{
    tool_t *tool = &plan->tool;
    bool selects_map = plan->command->run == command_backup || plan->command->run == command_restore;
    if (selects_map && tool->map_explicit
        && (!*tool->map || (plan->repeated && plan->repeated->letter == 'm')))
        return tool_complain (tool, "--map must name exactly one map; omit it for the whole cluster");
    if (plan->repeated)
        tool_warn (tool, "--%s was given more than once; only its last value is used", plan->repeated->name);
    options_warn_unused (tool, plan->command, plan->given);
    tool->json = tool->json || tool->format == FORMAT_JSON;
    if (plan->command->run == command_destroy && !tool->yes)
        return tool_complain (tool, "this deletes every entry in map %s; rerun with --yes to confirm",
                              tool->map);
    if (plan->command->alone)
        return tool_flush (plan->command->run (tool));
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
    if (probe != PROBE_GOOD)
        return tool_report (tool, probe == PROBE_MALFORMED ? ZGRID_MALFORMED : ZGRID_TIMEOUT, why);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.cluster = server_cluster ();
    options.endpoints = named ? server_address (tool->endpoint) : NULL;
    options.key = key;
    options.timeout_ms = tool->timeout_ms || !s_long (plan->command) ? tool->timeout_ms : LONG_TIMEOUT_MS;
    int status = zgrid_client_new (&tool->client, &options);
    if (server_no_client (status))
        return tool_report (tool, status, server_no_client (status));
    bool anonymous = !key && options.endpoints == tool->endpoint;
    if (status == ZGRID_DENIED && anonymous)
        return tool_report (tool, status,
                            "authentication required: pass your key file with --key, or set ZGRID_KEY");
    //  The library may know the cause: a server that is still starting, or a name that does not resolve
    const char *cause = zgrid_client_error (NULL);
    if (status == ZGRID_TIMEOUT && strstr (cause, ": this member is "))
        return tool_flush (check_report_waiting (tool, plan->command->run, cause));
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
    int code = plan->command->run (tool);
    zgrid_client_destroy (&tool->client);
    return tool_flush (code);
}

int
main (int argc, char **argv)
{
    tool_plan_t plan = { .tool = { .endpoint = NULL } };
    plan.tool.operands = calloc ((size_t) argc + 1, sizeof *plan.tool.operands);
    if (!plan.tool.operands)
        return tool_fail (&plan.tool, ZGRID_NOMEM, NULL);
    int code = -1; // Not understood, and reported
    bool parsed = s_parse (&plan, argc, argv);
    bool alone = !plan.command || plan.command->alone || plan.help || plan.version;
    plan.tool.map_named = plan.tool.map != NULL;
    plan.tool.map_explicit = plan.given['m'] != NULL;
    parsed = parsed && (alone || context_apply (&plan.tool, plan.context));
    plan.tool.map = plan.tool.map ? plan.tool.map : "default";
    if (parsed) {
        if (plan.help || plan.version) {
            if (plan.help && plan.command)
                commands_help_on (plan.command);
            else if (plan.help)
                commands_help ();
            else
                puts ("zgrid " ZGRID_VERSION);
            code = tool_flush (EXIT_DONE);
        } else if (!plan.command && shell_wanted ())
            code = shell_run (argc, argv);
        else if (s_check (&plan))
            code = s_run (&plan);
    }
    free (plan.tool.operands);
    return code >= 0 ? code : plan.tool.nagios ? PLUGIN_UNKNOWN : EXIT_USAGE;
}
