//  check: yes-or-no questions about the cluster: check, ready, safe.
//  SPDX-License-Identifier: MPL-2.0
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "monitoring/statistics/warnings.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/queries/durability.h"
#include "plugin.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/terminal/terminal.h"

#define TEXT_MAX 1024
#define WARNINGS_TIMEOUT_MS 1000

static struct {
    bool orderly, capacity;
    const char *warning, *critical;
} s_options;

__attribute__ ((format (printf, 2, 3))) static void
s_find (json_t *findings, const char *format, ...)
{
    char text[TEXT_MAX];
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    //  A name that was cut within a character is not valid text
    json_t *string = json_string (text);
    json_array_append_new (findings, string ? string : json_string ("(not text)"));
}

static bool
s_is_suspect (json_t *tree, const char *name)
{
    JSON_EACH (member, json_object_get (tree, "members"))
        if (strcmp (cluster_text (member, "name"), name) == 0)
            return strcmp (cluster_text (member, "status"), "SUSPECT") == 0;
    return false;
}

//  Members that cannot reach each other cannot forward requests, even if both are UP. A suspect member has
//  its own finding, and opening ports would not bring it back.
static void
s_find_unreached (json_t *findings, json_t *tree)
{
    JSON_EACH (name, json_object_get (tree, "unreached")) {
        if (json_is_string (name) && !s_is_suspect (tree, json_string_value (name)))
            s_find (findings,
                    "this member cannot forward requests to member %s; open the ports of its storage actors "
                    "(storage.endpoint, node.forward_peer)",
                    json_string_value (name));
    }
}

//  The server's findings of that level. NULL without memory.
static json_t *
s_server_findings (json_t *tree, const char *level)
{
    json_t *said = json_array ();
    JSON_EACH (finding, json_object_get (tree, "findings"))
        if (strcmp (cluster_text (finding, "level"), level) == 0)
            s_find (said, "%s", cluster_text (finding, "text"));
    return said;
}

//  Returns the problems as sentences, or NULL if out of memory.
static json_t *
s_findings (json_t *tree)
{
    json_t *findings = s_server_findings (tree, "fault");
    if (!json_is_array (json_object_get (tree, "findings")))
        s_find (findings, "the reply contains no health information");
    s_find_unreached (findings, tree);
    return findings;
}

//  Returns false if the member does not answer.
static bool
s_fetch_table (const tool_t *self, const char *member, stats_table_t *table)
{
    char word[TEXT_MAX];
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t reply;
    options.timeout_ms = WARNINGS_TIMEOUT_MS;
    snprintf (word, sizeof word, "%s@%s", stats_table_info (stats_table_which (table)).word, member);
    zgrid_bytes_t value = zgrid_str (word);
    int status = zgrid_client_call (self->client, "STATS", "default", NULL, &value, &options, &reply);
    if (status == ZGRID_OK && reply.has_value)
        (void) stats_table_merge (table, bytes_of (reply.value.data, reply.value.size));
    return status == ZGRID_OK;
}

static void
s_find_warnings (json_t *hints, stats_table_t *table)
{
    buf_t text = BUF_INIT;
    stats_table_id_t which = stats_table_which (table);
    uint32_t rows = stats_table_settle (table), found = 0;
    for (uint32_t row = 0; row < rows; row++) {
        buf_reset (&text);
        const cell_t *cells = stats_table_row (table, row);
        if (warning_write (which, cells, !stats_table_row_is_hidden (which, cells), &text) == WARNING_NONE
            || text.failed)
            continue;
        if (found++ < WARNINGS_PER_TABLE)
            s_find (hints, "%.*s", (int) text.size, (const char *) text.data);
    }
    if (found > WARNINGS_PER_TABLE)
        s_find (hints, "these are the first %d of %u warnings of this kind", WARNINGS_PER_TABLE,
                (unsigned) found);
    buf_clear (&text);
}

//  Adds hints about full members, stuck queues and lagging watchers. Once a member has not answered, only the
//  connected one is asked, so that an outage does not delay the findings about it for long.
static void
s_find_application_hints (const tool_t *self, json_t *tree, json_t *hints)
{
    static const stats_table_id_t tables[] = { TABLE_usage, TABLE_queues, TABLE_watchers };
    bool asks_others = true;
    for (size_t at = 0; cluster_flag (tree, "ready") && at < sizeof tables / sizeof *tables; at++) {
        stats_table_t *table = stats_table_new (tables[at], UINT32_MAX);
        if (!table)
            return;
        JSON_EACH (member, json_object_get (tree, "members")) {
            const char *name = cluster_text (member, "name");
            if ((asks_others || strcmp (name, cluster_text (tree, "name")) == 0)
                && strcmp (cluster_text (member, "status"), "UP") == 0 && !cluster_flag (member, "witness"))
                asks_others &= s_fetch_table (self, name, table);
        }
        s_find_warnings (hints, table);
        stats_table_destroy (&table);
    }
}

//  A terminal would break long lines in the middle of words. Scripts get each sentence on one line.
static void
s_print (FILE *out, const char *before, json_t *sentences)
{
    size_t width = terminal_width (out, SIZE_MAX);
    JSON_EACH (sentence, sentences) {
        zgrid_bytes_t text = zgrid_str (json_string_value (sentence));
        const char *prefix = before;
        do {
            size_t room = width - MIN (width, strlen (prefix));
            fputs (prefix, out);
            tool_write_escaped (out, width == SIZE_MAX ? text : terminal_take_line (&text, room));
            putc ('\n', out);
            prefix = "  ";
        } while (width != SIZE_MAX && text.size);
    }
}

//  Prints the result of `check`, and releases both arrays.
static int
s_print_check (tool_t *self, json_t *findings, json_t *hints)
{
    int code = EXIT_DONE;
    bool healthy = json_array_size (findings) == 0;
    if (!findings || !hints)
        code = tool_fail (self, ZGRID_NOMEM, NULL);
    else if (self->json) {
        json_t *answer = json_pack ("{s:b, s:O}", "healthy", healthy, "findings", findings);
        if (json_array_size (hints))
            json_object_set (answer, "hints", hints);
        code = tool_print_json (answer);
    } else {
        s_print (stdout, "", findings);
        if (healthy)
            puts ("healthy");
        s_print (stderr, "hint: ", hints);
    }
    json_decref (findings);
    json_decref (hints);
    return code == EXIT_DONE && !healthy ? EXIT_NO : code;
}

static bool
s_check_limits (tool_t *tool)
{
    return tool->nagios || (!s_options.warning && !s_options.critical)
           || tool_reject (tool, "--warning and --critical require --nagios");
}

static int
s_not_healthy (tool_t *tool, const char *reason)
{
    return tool->nagios ? tool_report (tool, ZGRID_TIMEOUT, reason)
                        : s_print_check (tool, json_pack ("[s]", reason), json_array ());
}

COMMAND (check, HELP_STATE + 7, 0, 0, "[--nagios [--warning LIMITS] [--critical LIMITS]]",
         "Run health checks and report any problems", .prepare = s_check_limits,
         .while_starting = s_not_healthy, .examples = "check --nagios --critical members=2:",
         OPTIONS (FLAG ("nagios", tool_globals.tool.nagios,
                        "Use the output format and exit codes of a monitoring plugin"),
                  STRING ("warning", "LIMITS", s_options.warning,
                          "Warning ranges for members, short, lost, memory or answer"),
                  STRING ("critical", "LIMITS", s_options.critical,
                          "Critical ranges, such as members=2:,memory=8G")))
{
    int code = EXIT_DONE;
    double begin = progress_now ();
    json_auto_t *tree = cluster_read_findings (tool, &code);
    if (!tree)
        return code;
    double took_ms = (progress_now () - begin) * 1000;
    json_t *findings = s_findings (tree);
    if (tool->nagios && findings) {
        code = plugin_judge (tool, tree, took_ms, findings, s_options.warning, s_options.critical);
        json_decref (findings);
    } else {
        json_t *hints = s_server_findings (tree, "hint");
        s_find_application_hints (tool, tree, hints);
        code = s_print_check (tool, findings, hints);
    }
    return code;
}

//  Prints yes or no, and releases the reasons, which may be NULL. With a yes they are warnings.
static int
s_answer (const tool_t *self, const char *name, bool yes, json_t *reasons)
{
    int code = EXIT_DONE;
    if (self->json) {
        json_t *answer = json_pack ("{s:b}", name, yes);
        if (json_array_size (reasons))
            json_object_set (answer, yes ? "warnings" : "why", reasons);
        code = tool_print_json (answer);
    } else {
        puts (yes ? "yes" : "no");
        s_print (stderr, yes ? "warning: " : "", reasons);
    }
    json_decref (reasons);
    return code == EXIT_DONE && !yes ? EXIT_NO : code;
}

static int
s_not_ready (tool_t *tool, const char *reason)
{
    return s_answer (tool, "ready", false, json_pack ("[s]", reason));
}

COMMAND (ready, HELP_STATE + 8, 0, 0, "", "Check whether the server is serving requests",
         .while_starting = s_not_ready)
{
    int code = EXIT_DONE;
    json_auto_t *tree = cluster_read_findings (tool, &code);
    if (!tree)
        return code;
    //  The member's own flag stays set, because probes must keep routing `zgrid restore` to it.
    if (cluster_has_finding (tree, "restoring"))
        return s_not_ready (tool,
                            "clients are rejected until a backup has been restored; run `zgrid restore`, "
                            "or `zgrid restore --abort`");
    bool yes = cluster_flag (tree, "ready");
    return s_answer (tool, "ready", yes, NULL);
}

//  The findings that forbid stopping a member. An orderly stop does not need a second voter.
static json_t *
s_unsafe_findings (json_t *tree, bool orderly)
{
    json_t *said = json_array ();
    JSON_EACH (finding, json_object_get (tree, "findings")) {
        bool excused = orderly && strcmp (cluster_text (finding, "name"), "single voter") == 0;
        if (cluster_flag (finding, "unsafe") && !excused)
            s_find (said, "%s", cluster_text (finding, "text"));
    }
    return said;
}

//  Adds the reasons why the members might not have the memory to rebuild the replicas of a failed one.
static void
s_find_capacity (json_t *reasons, json_t *tree, bool required)
{
    JSON_EACH (finding, json_object_get (tree, "findings")) {
        const char *name = cluster_text (finding, "name");
        if (strcmp (name, "capacity") == 0 || strcmp (name, "memory missing") == 0
            || (required && strcmp (name, "capacity unknown") == 0))
            s_find (reasons, "%s", cluster_text (finding, "text"));
    }
}

static int
s_not_safe (tool_t *tool, const char *reason)
{
    return s_answer (tool, "safe", false, json_pack ("[s]", reason));
}

COMMAND (safe, HELP_STATE + 9, 0, 0, "[--orderly] [--capacity]",
         "Check whether any one member can stop without data loss", .while_starting = s_not_safe,
         .examples = "safe --orderly",
         OPTIONS (FLAG ("orderly", s_options.orderly, "Ask about a graceful shutdown instead of a crash"),
                  FLAG ("capacity", s_options.capacity,
                        "Also require memory to rebuild the replicas of any one member")))
{
    int code = EXIT_DONE;
    json_auto_t *tree = cluster_read_findings (tool, &code);
    if (!tree)
        return code;
    bool yes = cluster_flag (tree, s_options.orderly ? "safe_orderly" : "safe");
    json_t *reasons = yes ? json_array () : s_unsafe_findings (tree, s_options.orderly);
    s_find_capacity (reasons, tree, s_options.capacity);
    if (!reasons)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    yes = yes && !(s_options.capacity && json_array_size (reasons));
    durability_warn_stop (tool, tree);
    return s_answer (tool, "safe", yes, reasons);
}
