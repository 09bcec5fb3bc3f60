//  zgrid-top: shows the activity of a cluster's members, every second.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "storage/storage.h"
#include "zgrid-cluster.h"
#include "zgrid-all-stats.h"
#include "zgrid-progress.h"
#include "zgrid-screen.h"

#define INTERVAL_MS 1000

//  A sample of a member's counters.
typedef struct {
    double at; // Seconds; 0: no answer
    stats_t stats;
    stats_table_t *operations;
    uint64_t cpu_ms, rss_bytes;
} s_moment_t;

static void
s_clear (s_moment_t *self)
{
    stats_table_destroy (&self->operations);
    *self = (s_moment_t) { 0 };
}

//  False: no answer.
static bool
s_request (zgrid_client_t *client, s_moment_t *moment)
{
    zgrid_entry_t entry;
    int status;
    s_clear (moment);
    moment->operations = all_stats_table (client, TABLE_operations, &status);
    if (!moment->operations || all_stats_request (client, NULL, &entry) != ZGRID_OK
        || !stats_decode ((bytes_t) { entry.value.data, entry.value.size }, &moment->stats))
        return false;
    moment->at = progress_now ();
    json_t *process = all_stats_request (client, "process", &entry) == ZGRID_OK ? tree_to_json (entry.value)
                                                                                : NULL;
    if (!process)
        return false;
    moment->cpu_ms = (uint64_t) (cluster_number (process, "cpu_user_ms")
                                 + cluster_number (process, "cpu_system_ms"));
    moment->rss_bytes = (uint64_t) cluster_number (process, "rss_bytes");
    json_decref (process);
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

//  The counters of an operation in a sample; zeros if there are none.
static const cell_t *
s_find (const s_moment_t *moment, bytes_t op)
{
    static const cell_t s_none[STATS_TABLE_COLUMNS_MAX];
    uint32_t rows = stats_table_settle (moment->operations);
    for (uint32_t row = 0; row < rows; row++)
        if (bytes_equal (stats_table_row (moment->operations, row)[CELL_operations_op].bytes, op))
            return stats_table_row (moment->operations, row);
    return s_none;
}

//  Adds the difference of a member's samples to the sum of all. Rates are per thousand seconds, because they
//  are integers.
static void
s_add_rates (stats_table_t *sum, const s_moment_t *before, const s_moment_t *now)
{
    double seconds = (now->at - before->at) / 1000;
    for (uint32_t row = 0; row < stats_table_settle (now->operations); row++) {
        const cell_t *cells = stats_table_row (now->operations, row);
        const cell_t *old = s_find (before, cells[CELL_operations_op].bytes);
        cell_t rates[STATS_TABLE_COLUMNS_MAX] = { 0 };
        rates[CELL_operations_op].bytes = cells[CELL_operations_op].bytes;
        for (unsigned at = CELL_operations_records; at <= CELL_operations_time_ns; at++)
            rates[at].number = (uint64_t) s_rate (old[at].number, cells[at].number, seconds);
        if (rates[CELL_operations_records].number)
            stats_table_add (sum, rates);
    }
}

//  ----------------------------------------------------------------------------------------------
//  Showing

typedef struct {
    const tool_t *tool;
    screen_t *screen; // NULL: stdout is not a terminal
    s_node_t *nodes;
    size_t count;
    stats_table_t *rates;                   // s_add_rates of all members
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
    int code = tool_print_json (json_pack ("{s:o, s:o}", "nodes", nodes, "operations", operations));
    return fflush (stdout) ? EXIT_PARTLY : code;
}

static void
s_print (const s_picture_t *self, FILE *out)
{
    size_t width = strlen ("NODE");
    for (size_t at = 0; at < self->count; at++)
        width = strlen (self->nodes[at].name) > width ? strlen (self->nodes[at].name) : width;
    fprintf (out, "%-*s  %11s %10s %10s %6s %10s %12s\n", (int) width, "NODE", "RECORDS/S", "IN MB/S",
             "OUT MB/S", "CORES", "RSS MB", "ENTRIES");
    for (size_t at = 0; at < self->count; at++) {
        const s_node_t *node = &self->nodes[at];
        cluster_write_column (out, node->name, width);
        fprintf (out, "%11.0f %10.3f %10.3f %6.2f %10.1f %12" PRIu64 "\n", node->records,
                 node->bytes_in / 1e6, node->bytes_out / 1e6, node->cpu, (double) node->rss_bytes / 1e6,
                 node->entries);
    }
    for (size_t at = 0; self->screen && at < self->silent_count; at++) {
        cluster_write_column (out, self->silent[at], width);
        fputs ("not responding\n", out);
    }
    fprintf (out, "\n%-11s %11s %10s %10s %10s %10s\n", "OPERATION", "RECORDS/S", "FAILED/S", "IN MB/S",
             "OUT MB/S", "MEAN US");
    for (uint32_t row = 0; row < stats_table_settle (self->rates); row++) {
        const cell_t *cells = stats_table_row (self->rates, row);
        bytes_t op = cells[CELL_operations_op].bytes;
        fprintf (out, "%-11.*s %11.1f %10.1f %10.3f %10.3f %10.1f\n", (int) op.size, (const char *) op.data,
                 s_each (cells, CELL_operations_records), s_each (cells, CELL_operations_failed),
                 s_each (cells, CELL_operations_bytes_in) / 1e6,
                 s_each (cells, CELL_operations_bytes_out) / 1e6, s_mean (cells));
    }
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
s_pause (const tool_t *tool, screen_t *screen)
{
    uint64_t interval = tool->interval_ms ? tool->interval_ms : INTERVAL_MS;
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
    if (!picture.rates)
        return tool_fail (all_stats->tool, ZGRID_NOMEM, NULL);
    int code = EXIT_DONE;
    for (size_t at = 0; at < all_stats_count (all_stats); at++) {
        s_moment_t now = { 0 };
        bool answered = s_request (all_stats_client (all_stats, at), &now);
        if (answered && before[at].at > 0) {
            nodes[picture.count++] = s_node (all_stats_name (all_stats, at), &before[at], &now);
            s_add_rates (picture.rates, &before[at], &now);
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
    int shown = show ? s_show (&picture) : EXIT_DONE;
    stats_table_destroy (&picture.rates);
    return shown != EXIT_DONE ? shown : code;
}

static int
s_run (all_stats_t *all_stats, screen_t *screen)
{
    const tool_t *tool = all_stats->tool;
    s_moment_t before[MEMBER_CLIENTS_MAX] = { 0 };
    uint64_t rounds = tool->once ? 1 : tool->count;
    int code = s_round (all_stats, before, screen, false);
    for (uint64_t round = 0; code != EXIT_REFUSED && (rounds == 0 || round < rounds); round++) {
        if (!s_pause (tool, screen))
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

int
command_top (tool_t *self)
{
    all_stats_t all_stats;
    int code = EXIT_DONE;
    if (all_stats_begin (&all_stats, self, &code)) {
        //  A single output is complete, for reading or for a file
        screen_t *screen = !self->json && !self->once && isatty (STDOUT_FILENO) ? screen_new () : NULL;
        code = s_run (&all_stats, screen);
        screen_destroy (&screen);
        code = code == EXIT_DONE && all_stats.silent ? EXIT_PARTLY : code;
    }
    all_stats_end (&all_stats);
    return code;
}
