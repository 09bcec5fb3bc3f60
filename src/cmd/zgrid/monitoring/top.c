//  top: shows the activity of a cluster's members, every second.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "monitoring/statistics/stats.h"
#include "storage/storage.h"
#include "activity.h"
#include "cmd/zgrid/queries/all_stats.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/terminal/screen.h"
#include "cmd/zgrid/command_line/text_table.h"

#define INTERVAL_MS 1000
#define COMMANDS_MAX 10  // Rows of Redis commands
#define SLOW_MAX 3       // Rows of the slow log
#define SLOW_AGE_MAX 300 // Seconds for which such a row is shown

static struct {
    bool once;
    const char *node;
    uint64_t count, interval_ms;
} s_options;

//  A sample of a member's counters.
typedef struct {
    double at; // Seconds; 0: no answer
    stats_t stats;
    stats_table_t *operations;
    stats_table_t *commands;
    uint64_t cpu_ms, rss_bytes;
} s_moment_t;

static void
s_clear (s_moment_t *self)
{
    stats_table_destroy (&self->operations);
    stats_table_destroy (&self->commands);
    *self = (s_moment_t) { 0 };
}

//  Returns false if the member does not answer.
static bool
s_request (member_link_t link, s_moment_t *moment)
{
    zgrid_entry_t entry;
    int status;
    s_clear (moment);
    moment->operations = all_stats_table (link, TABLE_operations, &status);
    if (!moment->operations || all_stats_request (link, NULL, &entry) != ZGRID_OK
        || !stats_decode ((bytes_t) { entry.value.data, entry.value.size }, &moment->stats))
        return false;
    moment->at = progress_now ();
    moment->commands = all_stats_table (link, TABLE_commands, &status);
    json_auto_t *process = all_stats_request (link, "process", &entry) == ZGRID_OK
                               ? tree_to_json (entry.value)
                               : NULL;
    if (!process)
        return false;
    moment->cpu_ms = (uint64_t) (cluster_number (process, "cpu_user_ms")
                                 + cluster_number (process, "cpu_system_ms"));
    moment->rss_bytes = (uint64_t) cluster_number (process, "rss_bytes");
    return true;
}

//  ----------------------------------------------------------------------------------------------
//  Rates between two samples

typedef struct {
    const char *name;
    double records, bytes_in, bytes_out; // Per second
    double cpu;                          // Cores
    uint64_t rss_bytes, entries;
} s_node_t;

//  A restarted node counts from 0 again.
static double
s_rate (uint64_t before, uint64_t now, double seconds)
{
    return now > before && seconds > 0 ? (double) (now - before) / seconds : 0;
}

static s_node_t
s_node (const char *name, const s_moment_t *before, const s_moment_t *now)
{
    double seconds = now->at - before->at;
    return (s_node_t) { .name = name,
                        .records = s_rate (before->stats.records, now->stats.records, seconds),
                        .bytes_in = s_rate (before->stats.bytes_in, now->stats.bytes_in, seconds),
                        .bytes_out = s_rate (before->stats.bytes_out, now->stats.bytes_out, seconds),
                        .cpu = s_rate (before->cpu_ms, now->cpu_ms, seconds) / 1000,
                        .rss_bytes = now->rss_bytes,
                        .entries = now->stats.entries };
}

//  The row with this name in its first column; zeros if there is none.
static const cell_t *
s_find (const stats_table_t *table, uint32_t rows, bytes_t name)
{
    static const cell_t s_none[STATS_TABLE_COLUMNS_MAX];
    for (uint32_t row = 0; row < rows; row++)
        if (bytes_equal (stats_table_row (table, row)[0].bytes, name))
            return stats_table_row (table, row);
    return s_none;
}

//  Adds the difference of a member's samples to the sum of all. The tables have a name in their first column,
//  and counters in the others. Rates are per thousand seconds, because they are integers.
static void
s_add_rates (stats_table_t *sum, stats_table_t *before, stats_table_t *now, double seconds)
{
    if (!before || !now)
        return;
    uint32_t old_rows = stats_table_settle (before), rows = stats_table_settle (now);
    for (uint32_t row = 0; row < rows; row++) {
        const cell_t *cells = stats_table_row (now, row), *old = s_find (before, old_rows, cells[0].bytes);
        cell_t rates[STATS_TABLE_COLUMNS_MAX] = { { .bytes = cells[0].bytes } };
        bool has_changed = false;
        for (unsigned at = 1; at < stats_table_info (stats_table_which (sum)).columns_count; at++) {
            rates[at].number = (uint64_t) s_rate (old[at].number, cells[at].number, seconds / 1000);
            has_changed = has_changed || rates[at].number;
        }
        if (has_changed)
            stats_table_add (sum, rates);
    }
}

static void
s_add_slow (json_t *rows, member_link_t link, const char *name)
{
    int status;
    stats_table_t *table = all_stats_table (link, TABLE_slow, &status);
    if (table)
        activity_add_rows (rows, table, name);
    stats_table_destroy (&table);
    for (size_t index = json_array_size (rows); index-- > 0;)
        if (cluster_number (json_array_get (rows, index), "at") / 1000 < time (NULL) - SLOW_AGE_MAX)
            json_array_remove (rows, index);
    activity_keep_newest (rows, SLOW_MAX, true);
}

//  ----------------------------------------------------------------------------------------------
//  Showing

typedef struct {
    const tool_t *tool;
    screen_t *screen; // NULL: stdout is not a terminal
    s_node_t *nodes;
    size_t count;
    stats_table_t *rates;                   // s_add_rates of all members
    stats_table_t *commands;                // The same for Redis commands
    json_t *slow;                           // The newest rows of the slow log
    const char *silent[MEMBER_CLIENTS_MAX]; // Members that did not answer
    size_t silent_count;
} s_picture_t;

static double
s_each (const cell_t *cells, unsigned column)
{
    return (double) cells[column].number / 1000;
}

//  Average microseconds per record.
static double
s_mean (const cell_t *cells)
{
    double records = (double) cells[CELL_operations_records].number;
    return records > 0 ? (double) cells[CELL_operations_time_ns].number / records / 1000 : 0;
}

static double
s_command_mean_ns (const cell_t *cells)
{
    double calls = (double) cells[CELL_commands_calls].number;
    return calls > 0 ? (double) cells[CELL_commands_time_ns].number / calls : 0;
}

static json_t *
s_json_commands (stats_table_t *rates)
{
    json_t *commands = json_array ();
    for (uint32_t row = 0, rows = stats_table_settle (rates); row < rows; row++) {
        const cell_t *cells = stats_table_row (rates, row);
        bytes_t name = cells[CELL_commands_command].bytes;
        json_array_append_new (commands, json_pack ("{s:s%, s:f, s:f, s:f, s:f, s:f}", "command",
                                                    (const char *) name.data, name.size, "calls_per_s",
                                                    s_each (cells, CELL_commands_calls), "failed_per_s",
                                                    s_each (cells, CELL_commands_failed), "rejected_per_s",
                                                    s_each (cells, CELL_commands_rejected), "slow_per_s",
                                                    s_each (cells, CELL_commands_slow), "mean_us",
                                                    s_command_mean_ns (cells) / 1000));
    }
    return commands;
}

static int
s_show_json (const s_picture_t *self)
{
    json_t *nodes = json_array (), *operations = json_array ();
    for (size_t at = 0; at < self->count; at++) {
        const s_node_t *node = &self->nodes[at];
        json_array_append_new (nodes, json_pack ("{s:s, s:f, s:f, s:f, s:f, s:I, s:I}", "name", node->name,
                                                 "records_per_s", node->records, "bytes_in_per_s",
                                                 node->bytes_in, "bytes_out_per_s", node->bytes_out, "cores",
                                                 node->cpu, "rss_bytes", (json_int_t) node->rss_bytes,
                                                 "entries", (json_int_t) node->entries));
    }
    for (uint32_t row = 0; row < stats_table_settle (self->rates); row++) {
        const cell_t *cells = stats_table_row (self->rates, row);
        bytes_t op = cells[CELL_operations_op].bytes;
        json_array_append_new (
            operations, json_pack ("{s:s%, s:f, s:f, s:f, s:f, s:f}", "op", (const char *) op.data, op.size,
                                   "records_per_s", s_each (cells, CELL_operations_records), "failed_per_s",
                                   s_each (cells, CELL_operations_failed), "bytes_in_per_s",
                                   s_each (cells, CELL_operations_bytes_in), "bytes_out_per_s",
                                   s_each (cells, CELL_operations_bytes_out), "mean_us", s_mean (cells)));
    }
    int code = tool_print_json (json_pack ("{s:o, s:o, s:o, s:O}", "nodes", nodes, "operations", operations,
                                           "commands", s_json_commands (self->commands), "slow", self->slow));
    return fflush (stdout) ? EXIT_PARTLY : code;
}

static int
s_most_time_first (const void *one_p, const void *other_p)
{
    uint64_t one = (*(const cell_t *const *) one_p)[CELL_commands_time_ns].number;
    uint64_t other = (*(const cell_t *const *) other_p)[CELL_commands_time_ns].number;
    return one > other ? -1 : one < other;
}

static void
s_print_commands (stats_table_t *rates, FILE *out)
{
    uint32_t rows = stats_table_settle (rates);
    const cell_t **sorted = rows ? calloc (rows, sizeof (const cell_t *)) : NULL;
    double total = 0;
    if (!sorted)
        return;
    for (uint32_t row = 0; row < rows; row++) {
        sorted[row] = stats_table_row (rates, row);
        total += s_each (sorted[row], CELL_commands_time_ns);
    }
    qsort (sorted, rows, sizeof (const cell_t *), s_most_time_first);
    text_table_t table = { .is_tight = true };
    text_table_add (&table, "!REDIS COMMAND:20\t>CALLS/S:11\t>ERRORS/S:10\t~>SLOW/S:10\t>MEAN:10\t>TIME:6\n");
    for (uint32_t row = 0; row < rows && row < COMMANDS_MAX; row++) {
        char mean[ACTIVITY_TIME_SIZE];
        const cell_t *cells = sorted[row];
        bytes_t name = cells[CELL_commands_command].bytes;
        text_table_add (&table, "%.*s\t%.1f\t%.1f\t%.1f\t%s\t%.0f%%\n", (int) name.size,
                        (const char *) name.data, s_each (cells, CELL_commands_calls),
                        s_each (cells, CELL_commands_failed) + s_each (cells, CELL_commands_rejected),
                        s_each (cells, CELL_commands_slow),
                        activity_duration (s_command_mean_ns (cells), mean),
                        total > 0 ? 100 * s_each (cells, CELL_commands_time_ns) / total : 0);
    }
    putc ('\n', out);
    text_table_print (&table, out);
    free (sorted);
}

static void
s_print (const s_picture_t *self, FILE *out)
{
    text_table_t table = { .is_tight = true };
    text_table_add (
        &table, "!NODE\t!>RECORDS/S:12\t~>IN MB/S:10\t~>OUT MB/S:10\t>CORES:6\t>RSS MB:10\t>ENTRIES:12\n");
    for (const s_node_t *node = self->nodes; node < self->nodes + self->count; node++)
        text_table_add (&table, "%s\t%.0f\t%.3f\t%.3f\t%.2f\t%.1f\t%" PRIu64 "\n", node->name, node->records,
                        node->bytes_in / 1e6, node->bytes_out / 1e6, node->cpu,
                        (double) node->rss_bytes / 1e6, node->entries);
    for (size_t at = 0; self->screen && at < self->silent_count; at++)
        text_table_add (&table, "%s\tnot responding\n", self->silent[at]);
    text_table_print (&table, out);
    s_print_commands (self->commands, out);
    if (json_array_size (self->slow)) {
        fputs ("\nLatest slow commands (see zgrid slow):\n", out);
        activity_print_slow (out, self->slow);
    }
    table = (text_table_t) { .is_tight = true };
    text_table_add (&table,
                    "!OPERATION:11\t>RECORDS/S:11\t>FAILED/S:10\t~>IN MB/S:10\t~>OUT MB/S:10\t>MEAN US:10\n");
    for (uint32_t row = 0; row < stats_table_settle (self->rates); row++) {
        const cell_t *cells = stats_table_row (self->rates, row);
        bytes_t op = cells[CELL_operations_op].bytes;
        text_table_add (&table, "%.*s\t%.1f\t%.1f\t%.3f\t%.3f\t%.1f\n", (int) op.size, (const char *) op.data,
                        s_each (cells, CELL_operations_records), s_each (cells, CELL_operations_failed),
                        s_each (cells, CELL_operations_bytes_in) / 1e6,
                        s_each (cells, CELL_operations_bytes_out) / 1e6, s_mean (cells));
    }
    putc ('\n', out);
    text_table_print (&table, out);
}

static int
s_show (const s_picture_t *self)
{
    if (self->tool->json)
        return s_show_json (self);
    if (!self->screen)
        s_print (self, stdout);
    else {
        char *text = NULL;
        size_t size = 0;
        FILE *out = open_memstream (&text, &size);
        if (!out)
            return tool_fail (self->tool, ZGRID_NOMEM, NULL);
        s_print (self, out);
        fclose (out);
        screen_show (self->screen, text);
        free (text);
    }
    return fflush (stdout) ? EXIT_PARTLY : EXIT_DONE;
}

//  ----------------------------------------------------------------------------------------------
//  The command

//  False: the user has quit.
static bool
s_pause (screen_t *screen)
{
    uint64_t interval = s_options.interval_ms ? s_options.interval_ms : INTERVAL_MS;
    if (screen)
        return screen_wait (screen, interval);
    const struct timespec pause = { .tv_sec = (time_t) (interval / 1000),
                                    .tv_nsec = (long) (interval % 1000) * 1000000 };
    nanosleep (&pause, NULL);
    return true;
}

//  Samples all members, and shows the differences. before: by member.
static int
s_round (all_stats_t *all_stats, s_moment_t *before, screen_t *screen, bool show)
{
    s_node_t nodes[MEMBER_CLIENTS_MAX];
    s_picture_t picture = { .tool = all_stats->tool, .screen = screen, .nodes = nodes };
    picture.rates = stats_table_new (TABLE_operations, 0);
    picture.commands = stats_table_new (TABLE_commands, 0);
    picture.slow = json_array ();
    bool has_memory = picture.rates && picture.commands && picture.slow;
    int code = has_memory ? EXIT_DONE : tool_fail (all_stats->tool, ZGRID_NOMEM, NULL);
    for (size_t at = 0; has_memory && at < all_stats_count (all_stats); at++) {
        s_moment_t now = { 0 };
        bool answered = s_request (all_stats_link (all_stats, at), &now);
        if (answered && before[at].at > 0) {
            nodes[picture.count++] = s_node (all_stats_name (all_stats, at), &before[at], &now);
            s_add_rates (picture.rates, before[at].operations, now.operations, now.at - before[at].at);
            s_add_rates (picture.commands, before[at].commands, now.commands, now.at - before[at].at);
            s_add_slow (picture.slow, all_stats_link (all_stats, at), all_stats_name (all_stats, at));
        } else if (!answered) {
            picture.silent[picture.silent_count++] = all_stats_name (all_stats, at);
            if (!screen)
                tool_complain (all_stats->tool, "member %s is not responding",
                               all_stats_name (all_stats, at));
            code = EXIT_PARTLY;
        }
        s_clear (&before[at]);
        if (answered)
            before[at] = now;
        else
            s_clear (&now);
    }
    int shown = show && has_memory ? s_show (&picture) : EXIT_DONE;
    stats_table_destroy (&picture.commands);
    json_decref (picture.slow);
    stats_table_destroy (&picture.rates);
    return shown != EXIT_DONE ? shown : code;
}

static int
s_run (all_stats_t *all_stats, screen_t *screen)
{
    const tool_t *tool = all_stats->tool;
    s_moment_t before[MEMBER_CLIENTS_MAX] = { 0 };
    uint64_t rounds = s_options.once ? 1 : s_options.count;
    int code = s_round (all_stats, before, screen, false);
    for (uint64_t round = 0; code != EXIT_REFUSED && (rounds == 0 || round < rounds); round++) {
        if (!s_pause (screen))
            break;
        if (round && !tool->json && !screen)
            putchar ('\n');
        int one = s_round (all_stats, before, screen, true);
        code = one != EXIT_DONE ? one : code;
        if (ferror (stdout))
            break;
    }
    for (size_t at = 0; at < MEMBER_CLIENTS_MAX; at++)
        s_clear (&before[at]);
    return code;
}

COMMAND (top, HELP_MONITORING + 3, 0, 0, "[--node MEMBER] [--once | --count N] [--interval TIME]",
         "Show the load on each member, updated live", .examples = "top --interval 5s",
         OPTIONS (COUNT (s_options.count, "Stop after N updates"),
                  TIME ("interval", s_options.interval_ms, INT32_MAX, "Time between updates"),
                  STRING ("node", "MEMBER", s_options.node, "Query only this member"),
                  FLAG ("once", s_options.once, "Print once and exit", .excludes = "count")))
{
    all_stats_t all_stats;
    int code = EXIT_DONE;
    if (all_stats_begin (&all_stats, tool, s_options.node, &code)) {
        //  A single output is complete, for reading or for a file
        screen_t *screen = !tool->json && !s_options.once && isatty (STDOUT_FILENO) ? screen_new () : NULL;
        code = s_run (&all_stats, screen);
        screen_destroy (&screen);
        code = code == EXIT_DONE && all_stats.silent ? EXIT_PARTLY : code;
    }
    all_stats_end (&all_stats);
    return code;
}
