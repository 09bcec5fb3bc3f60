//  stats: statistics of members, as text and JSON: stats, hot, big, slow, latency, clients,
//  storage.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "monitoring/statistics/client_stats.h"
#include "monitoring/statistics/stats.h"
#include "storage/storage.h"
#include "activity.h"
#include "cmd/zgrid/queries/all_stats.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/text_table.h"

#define S_SLOW_ROWS 20 // That `zgrid slow` prints without --count

static struct {
    bool all;
    const char *node;
    uint64_t count;
} s_options;

#define S_NODE STRING ("node", "MEMBER", s_options.node, "Query only this member")

//  Columns about a single member: such rows are not added up, but shown with the member's name.
static bool
s_is_own (stats_table_id_t which)
{
    return which == TABLE_partitions || which == TABLE_slow || which == TABLE_clients
           || which == TABLE_storage;
}

static bool
s_is_text (const column_t *column)
{
    return column->kind < CELL_NUMBER && column->kind != CELL_ID_NUMBER;
}

//  ----------------------------------------------------------------------------------------------
//  JSON

static json_t *
s_json_histogram (const histogram_t *histogram)
{
    return json_pack (
        "{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "count", (json_int_t) histogram->count, "mean",
        (json_int_t) histogram_mean (histogram), "min", (json_int_t) (histogram->count ? histogram->min : 0),
        "p50", (json_int_t) histogram_percentile (histogram, 50), "p90",
        (json_int_t) histogram_percentile (histogram, 90), "p99",
        (json_int_t) histogram_percentile (histogram, 99), "p999",
        (json_int_t) histogram_percentile (histogram, 99.9), "max", (json_int_t) histogram->max);
}

json_t *
activity_json_row (const stats_table_info_t *info, const cell_t *cells, const char *node)
{
    json_t *row = json_object ();
    if (node)
        json_set_bytes (row, "node", zgrid_str (node));
    for (unsigned at = 0; row && at < info->columns_count; at++) {
        const column_t *column = &info->columns[at];
        if (s_is_text (column))
            json_set_bytes (row, column->name,
                            (zgrid_bytes_t) { cells[at].bytes.data, cells[at].bytes.size });
        else
            json_object_set_new (row, column->name,
                                 column->kind == CELL_HISTOGRAM
                                     ? s_json_histogram (cells[at].histogram)
                                     : json_integer ((json_int_t) cells[at].number));
    }
    return row;
}

void
activity_add_rows (json_t *rows, stats_table_t *merged, const char *node)
{
    stats_table_info_t info = stats_table_info (stats_table_which (merged));
    uint32_t count = stats_table_settle (merged);
    for (uint32_t row = 0; row < count; row++)
        json_array_append_new (rows, activity_json_row (&info, stats_table_row (merged, row), node));
}

//  ----------------------------------------------------------------------------------------------
//  Text

static void
s_print_table (stats_table_t *merged)
{
    stats_table_info_t info = stats_table_info (stats_table_which (merged));
    text_table_t table = { 0 };
    if (stats_table_which (merged)
        == TABLE_big) // Scripts read the last column, so newer ones are only in JSON
        info.columns_count = CELL_big_length + 1;
    for (const column_t *column = info.columns; column < info.columns + info.columns_count; column++) {
        bool is_detail = options_index ("key_size|tag|error", column->name) >= 0;
        text_table_add (&table, "%s%s%s", is_detail ? "~" : "", s_is_text (column) ? "" : ">", column->name);
    }
    text_table_end_row (&table);
    for (uint32_t row = 0, rows = stats_table_settle (merged); row < rows; row++) {
        const cell_t *cells = stats_table_row (merged, row);
        for (unsigned at = 0; at < info.columns_count; at++)
            if (s_is_text (&info.columns[at]))
                text_table_add_bytes (&table, cells[at].bytes.data, cells[at].bytes.size);
            else
                text_table_add (&table, "%llu", (unsigned long long) cells[at].number);
        text_table_end_row (&table);
    }
    text_table_print (&table, stdout);
    if (stats_table_has_more (merged))
        puts ("and more");
}

static void
s_print_latency (stats_table_t *merged, const char *title, unsigned cell)
{
    text_table_t table = { .is_tight = true };
    text_table_add (
        &table, "!%s:11\t>records:12\t>mean us:10\t>p50:10\t~>p90:10\t>p99:10\t~>p99.9:10\t>max:10\n", title);
    for (uint32_t row = 0; row < stats_table_settle (merged); row++) {
        const cell_t *cells = stats_table_row (merged, row);
        const histogram_t *times = cells[cell].histogram;
        text_table_add (&table, "%.*s\t%llu\t%.1f", (int) cells[CELL_latency_op].bytes.size,
                        (const char *) cells[CELL_latency_op].bytes.data, (unsigned long long) times->count,
                        histogram_mean (times) / 1e3);
        static const double percents[] = { 50, 90, 99, 99.9 };
        for (size_t at = 0; at < sizeof percents / sizeof percents[0]; at++)
            text_table_add (&table, "%.1f", (double) histogram_percentile (times, percents[at]) / 1e3);
        text_table_add (&table, "%.1f\n", (double) times->max / 1e3);
    }
    text_table_print (&table, stdout);
}

static void
s_print (stats_table_t *merged)
{
    if (stats_table_which (merged) == TABLE_latency) {
        s_print_latency (merged, "execute", CELL_latency_execute);
        s_print_latency (merged, "answer", CELL_latency_answer);
    } else
        s_print_table (merged);
}

//  ----------------------------------------------------------------------------------------------
//  Tables

//  A table that is being collected.
typedef struct {
    stats_table_id_t which;
    stats_table_t *sum; // Total of all members that were asked
    json_t *rows;       // Of tables that are not added up, with --json or for storage_print
    json_t *names;      // Of members that answered
    bool is_raw;        // For `zgrid stats`: all rows and columns
} s_table_t;

//  True for the tables that have a dedicated layout, across all members.
static bool
s_has_layout (const s_table_t *table)
{
    return table->which == TABLE_storage
           || (!table->is_raw && (table->which == TABLE_slow || table->which == TABLE_clients));
}

static bool
s_is_hidden (const s_table_t *table, const cell_t *cells)
{
    if (table->is_raw || (table->which != TABLE_hot && table->which != TABLE_big))
        return false;
    bytes_t map = cells[table->which == TABLE_hot ? CELL_hot_map : CELL_big_map].bytes;
    return map_is_internal ((zgrid_bytes_t) { map.data, map.size });
}

static void
s_keep_open_clients (json_t *rows)
{
    for (size_t index = json_array_size (rows); index-- > 0;) {
        json_t *row = json_array_get (rows, index);
        if (cluster_number (row, "closed") || strcmp (cluster_text (row, "user"), CLIENT_STATS_MEMBER) == 0)
            json_array_remove (rows, index);
    }
}

static int
s_merge_member (tool_t *tool, s_table_t *table, member_link_t link, const char *name, bool several)
{
    int status;
    stats_table_t *merged = all_stats_table (link, table->which, &status);
    if (!merged)
        return tool_fail (tool, status, zgrid_client_error (link.client));
    if (name)
        json_array_append_new (table->names, json_string (name));
    uint32_t rows = stats_table_settle (merged);
    int code = EXIT_DONE;
    if (s_is_own (table->which) && (tool->json || s_has_layout (table)))
        activity_add_rows (table->rows, merged, name);
    else if (s_is_own (table->which)) {
        if (several && name)
            terminal_printf (stdout, "%s:\n", name);
        s_print (merged);
    } else {
        bool added = true;
        for (uint32_t row = 0; row < rows && added; row++)
            added = s_is_hidden (table, stats_table_row (merged, row))
                    || stats_table_add (table->sum, stats_table_row (merged, row));
        code = added ? EXIT_DONE : tool_fail (tool, ZGRID_NOMEM, NULL);
    }
    //  Closed connections come last, so if one of them is listed, no open one is missing.
    bool has_all_open = table->which == TABLE_clients && !table->is_raw && rows
                        && stats_table_row (merged, rows - 1)[CELL_clients_closed].number;
    if (stats_table_has_more (merged) && !has_all_open)
        stats_table_more (table->sum);
    stats_table_destroy (&merged);
    return code;
}

static void
s_print_slow (const tool_t *tool, json_t *rows, size_t omitted)
{
    if (json_array_size (rows))
        activity_print_slow (stdout, rows);
    else
        puts ("no command has taken longer than stats.slow");
    fflush (stdout);
    if (omitted && !s_options.count)
        tool_warn (tool, "%zu older entries are not shown; use --count N to see more", omitted);
}

static int
s_show (tool_t *tool, s_table_t *table)
{
    size_t omitted = 0;
    if (table->which == TABLE_clients && !table->is_raw)
        s_keep_open_clients (table->rows);
    else if (table->which == TABLE_slow && !table->is_raw)
        omitted = activity_keep_newest (table->rows,
                                        s_options.count ? s_options.count
                                        : tool->json    ? SIZE_MAX
                                                        : S_SLOW_ROWS,
                                        !s_options.count);
    if (omitted)
        stats_table_more (table->sum);
    if (tool->json) {
        if (!s_is_own (table->which))
            activity_add_rows (table->rows, table->sum, NULL);
        return tool_print_json (json_pack ("{s:s, s:O, s:O, s:b}", "table",
                                           stats_table_info (table->which).word, "nodes", table->names,
                                           "rows", table->rows, "more", stats_table_has_more (table->sum)));
    }
    if (!table->is_raw && (table->which == TABLE_queues || table->which == TABLE_watchers))
        activity_print_backlogs (stdout, table->sum);
    else if (!s_is_own (table->which))
        s_print (table->sum);
    else if (table->which == TABLE_storage)
        storage_print (table->rows);
    else if (s_has_layout (table) && table->which == TABLE_slow)
        s_print_slow (tool, table->rows, omitted);
    else if (s_has_layout (table)) {
        activity_print_clients (stdout, table->rows);
        fputs (stats_table_has_more (table->sum) ? "and more\n" : "", stdout);
    }
    return EXIT_DONE;
}

//  From all members; NULL: from the connected one.
static int
s_table (tool_t *tool, stats_table_id_t which, all_stats_t *all_stats, bool is_raw)
{
    int code = EXIT_DONE;
    s_table_t table = { which, stats_table_new (which, s_is_own (which) ? 0 : UINT32_MAX), json_array (),
                        json_array (), is_raw };
    if (!table.sum || !table.rows || !table.names)
        code = tool_fail (tool, ZGRID_NOMEM, NULL);
    else if (!all_stats)
        code = s_merge_member (tool, &table, member_link_of (tool->client), NULL, false);
    for (size_t at = 0; all_stats && table.sum && at < all_stats_count (all_stats); at++) {
        int one = s_merge_member (tool, &table, all_stats_link (all_stats, at),
                                  all_stats_name (all_stats, at), all_stats_count (all_stats) > 1);
        code = one != EXIT_DONE ? EXIT_PARTLY : code;
    }
    if (table.sum && (code == EXIT_DONE || code == EXIT_PARTLY)) {
        int shown = s_show (tool, &table);
        code = code == EXIT_DONE ? shown : code;
    }
    stats_table_destroy (&table.sum);
    json_decref (table.rows);
    json_decref (table.names);
    return code == EXIT_DONE && all_stats && all_stats->silent ? EXIT_PARTLY : code;
}

//  ----------------------------------------------------------------------------------------------
//  Counters, and the process

static json_t *
s_json_counters (const stats_t *stats)
{
    json_t *object = json_object ();
#define STAT(name, kind, unit, purpose)                                                                      \
    json_object_set_new (object, #name, json_integer ((json_int_t) stats->name));
#include "monitoring/statistics/stat.def"
#undef STAT
    return object;
}

//  Each member's counters by its name, and their sums under "all".
static int
s_trees (tool_t *tool, const char *word, all_stats_t *all_stats)
{
    json_t *trees = json_object ();
    stats_t sum = { 0 };
    int code = all_stats->silent ? EXIT_PARTLY : EXIT_DONE;
    for (size_t at = 0; trees && at < all_stats_count (all_stats); at++) {
        zgrid_entry_t entry;
        stats_t stats;
        int status = all_stats_request (all_stats_link (all_stats, at), word, &entry);
        json_t *tree = status == ZGRID_OK ? tree_to_json (entry.value) : NULL;
        if (!json_is_object (tree)) {
            json_decref (tree);
            tool_fail (tool, status == ZGRID_OK ? ZGRID_WRONGTYPE : status,
                       zgrid_client_error (all_stats_link (all_stats, at).client));
            code = EXIT_PARTLY;
            continue;
        }
        if (!word && stats_decode ((bytes_t) { entry.value.data, entry.value.size }, &stats))
            stats_add (&sum, &stats);
        json_object_set_new (trees, all_stats_name (all_stats, at), tree);
    }
    json_t *all = word ? json_pack ("{s:O}", "nodes", trees)
                       : json_pack ("{s:O, s:o}", "nodes", trees, "all", s_json_counters (&sum));
    json_decref (trees);
    if (!all)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    if (tool->json) {
        int printed = tool_print_json (all);
        return code == EXIT_DONE ? printed : code;
    }
    json_t *show = word ? json_object_get (all, "nodes") : json_object_get (all, "all");
    tree_print (show);
    json_decref (all);
    return code;
}

//  The same for the connected member.
static int
s_tree (tool_t *tool, const char *word)
{
    zgrid_entry_t entry;
    int status = all_stats_request (member_link_of (tool->client), word, &entry);
    if (status != ZGRID_OK)
        return tool_fail (tool, status, zgrid_client_error (tool->client));
    json_auto_t *tree = tree_to_json (entry.value);
    if (!json_is_object (tree))
        return tool_report (tool, ZGRID_WRONGTYPE, "invalid reply: expected a map");
    if (tool->json)
        return tool_print_json (json_incref (tree));
    tree_print (tree);
    return EXIT_DONE;
}

//  ----------------------------------------------------------------------------------------------
//  Commands

COMMAND (stats, HELP_MONITORING + 2, 0, 1,
         "[--node MEMBER | --all] [process|operations|commands|latency|maps|partitions] | stats [--node "
         "MEMBER | --all] [hot|big|slow|clients|storage|usage|queues|watchers]",
         "Show the server's counters, or a statistics table", .examples = "stats --all maps",
         OPTIONS (STRING ("node", "MEMBER", s_options.node, "Query only this member", .excludes = "all"),
                  FLAG ("all", s_options.all, "Query all members")))
{
    const char *word = tool->operand_count ? tool->operands[0] : NULL;
    bool tree = !word || strcmp (word, "process") == 0, crowded = s_options.all || s_options.node;
    stats_table_id_t which = tree ? STATS_TABLE_NONE
                                  : stats_table_find ((bytes_t) { (const uint8_t *) word, strlen (word) });
    all_stats_t all_stats;
    int code = EXIT_DONE;
    if (!tree && which == STATS_TABLE_NONE)
        return tool_complain (tool, "no statistics table named %s; see zgrid help stats", word);
    if (!crowded)
        return tree ? s_tree (tool, word) : s_table (tool, which, NULL, true);
    if (all_stats_begin (&all_stats, tool, s_options.node, &code))
        code = tree ? s_trees (tool, word, &all_stats) : s_table (tool, which, &all_stats, true);
    all_stats_end (&all_stats);
    return code;
}

//  From all members, unless --node names one.
static int
s_of_all (tool_t *self, stats_table_id_t which)
{
    all_stats_t all_stats;
    int code = EXIT_DONE;
    if (all_stats_begin (&all_stats, self, s_options.node, &code))
        code = s_table (self, which, &all_stats, s_options.all);
    all_stats_end (&all_stats);
    return code;
}

COMMAND (hot, HELP_MONITORING + 4, 0, 0, "[--node MEMBER] [--all]", "List the most frequently used keys",
         .examples = "hot --node n1", OPTIONS (S_NODE, FLAG ("all", s_options.all, "Include internal maps")))
{
    return s_of_all (tool, TABLE_hot);
}

COMMAND (big, HELP_MONITORING + 5, 0, 0, "[--node MEMBER] [--all]",
         "List the largest entries, with their type and length", .examples = "big --all",
         OPTIONS (S_NODE, FLAG ("all", s_options.all, "Include internal maps")))
{
    return s_of_all (tool, TABLE_big);
}

COMMAND (slow, HELP_MONITORING + 6, 0, 0, "[--node MEMBER] [--count N]",
         "List recent slow commands and scripts, and who sent them", .examples = "slow --count 5",
         OPTIONS (COUNT (s_options.count, "List the newest N entries"), S_NODE))
{
    return s_of_all (tool, TABLE_slow);
}

COMMAND (latency, HELP_MONITORING + 7, 0, 0, "[--node MEMBER]", "Show request latency by operation",
         .examples = "latency --node n1", OPTIONS (S_NODE))
{
    return s_of_all (tool, TABLE_latency);
}

COMMAND (clients, HELP_MONITORING + 8, 0, 0, "[--node MEMBER] [--all]", "List open client connections",
         .examples = "clients --all",
         OPTIONS (S_NODE,
                  FLAG ("all", s_options.all, "Include closed and internal connections, and all columns")))
{
    return s_of_all (tool, TABLE_clients);
}

COMMAND (storage, HELP_MONITORING + 9, 0, 0, "[--node MEMBER]", "Show disk status for each member",
         .examples = "storage --node n1", OPTIONS (S_NODE))
{
    return s_of_all (tool, TABLE_storage);
}

COMMAND (queues, HELP_MONITORING + 10, 0, 0, "[--node MEMBER]",
         "List the largest queues, and whether workers are taking their jobs", .examples = "queues --json",
         OPTIONS (S_NODE))
{
    return s_of_all (tool, TABLE_queues);
}

COMMAND (watchers, HELP_MONITORING + 11, 0, 0, "[--node MEMBER]", "List watchers and how far they are behind",
         .examples = "watchers --node n1", OPTIONS (S_NODE))
{
    return s_of_all (tool, TABLE_watchers);
}
