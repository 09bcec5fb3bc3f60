//  zgrid-storage: how the disks of members are, a line for each member.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <string.h>

#include "zgrid-all-stats.h"
#include "zgrid-cluster.h"
#include "zgrid-migration-progress.h"

#define S_TEXT 40

typedef enum { S_LEFT, S_RIGHT } s_side_t;

static const struct {
    const char *title;
    s_side_t side;
} s_columns[] = {
    { "NODE", S_LEFT },       { "STATE", S_LEFT },     { "SYNC", S_LEFT },   { "LOG", S_RIGHT },
    { "SNAPSHOTS", S_RIGHT }, { "UNSYNCED", S_RIGHT }, { "FREE", S_RIGHT },  { "SYNCED", S_RIGHT },
    { "TAKES", S_RIGHT },     { "SLOWEST", S_RIGHT },  { "HALTS", S_RIGHT }, { "FORMAT", S_RIGHT },
    { "FOLDER", S_LEFT },
};
#define S_COLUMNS (sizeof s_columns / sizeof s_columns[0])

static void
s_add (json_t *cells, const char *text)
{
    json_array_append_new (cells, json_string (text));
}

static void
s_add_sizes (json_t *cells, json_t *row)
{
    static const char *const names[] = { "log_bytes", "snapshot_bytes", "unsynced_bytes", "free_bytes" };
    for (size_t at = 0; at < sizeof names / sizeof names[0]; at++) {
        char text[S_TEXT];
        migration_progress_size ((double) cluster_number (row, names[at]), text, sizeof text);
        s_add (cells, text);
    }
}

static void
s_add_times (json_t *cells, json_t *row)
{
    char text[S_TEXT];
    snprintf (text, sizeof text, "%.1f s ago", (double) cluster_number (row, "synced_ms") / 1e3);
    s_add (cells, text);
    snprintf (text, sizeof text, "%.1f ms", (double) cluster_number (row, "sync_ns") / 1e6);
    s_add (cells, text);
    snprintf (text, sizeof text, "%.1f ms", (double) cluster_number (row, "slowest_ns") / 1e6);
    s_add (cells, text);
}

//  The cells of a member's line. Without a folder there is only its name and "memory".
static json_t *
s_cells (json_t *row)
{
    json_t *cells = json_array ();
    char text[S_TEXT];
    long long copies = cluster_number (row, "copies"), returning = cluster_number (row, "returning");
    const char *state = cluster_text (row, "state");
    snprintf (text, sizeof text, "back %lld/%lld", copies - returning, copies);
    s_add (cells, cluster_text (row, "node"));
    s_add (cells, returning && strcmp (state, "ok") == 0 ? text : state);
    if (strcmp (state, "memory") == 0)
        return cells;
    s_add (cells, cluster_text (row, "sync"));
    s_add_sizes (cells, row);
    s_add_times (cells, row);
    snprintf (text, sizeof text, "%lld", (long long) cluster_number (row, "halts"));
    s_add (cells, text);
    snprintf (text, sizeof text, "%lld", (long long) cluster_number (row, "format"));
    s_add (cells, text);
    s_add (cells, cluster_text (row, "path"));
    return cells;
}

static void
s_print_line (json_t *cells, const size_t *widths)
{
    for (size_t at = 0; at < json_array_size (cells); at++) {
        const char *text = json_string_value (json_array_get (cells, at));
        bool last = at + 1 == json_array_size (cells);
        if (s_columns[at].side == S_RIGHT)
            printf ("%*s", (int) widths[at], text);
        else if (last)
            tool_print_escaped (zgrid_str (text ? text : "?"));
        else
            cluster_column (text ? text : "?", widths[at]);
        if (s_columns[at].side == S_RIGHT && !last)
            fputs ("  ", stdout);
    }
    putchar ('\n');
}

void
storage_print (json_t *rows)
{
    size_t widths[S_COLUMNS] = { 0 }, index;
    json_t *lines = json_array (), *titles = json_array (), *row, *line;
    for (size_t at = 0; at < S_COLUMNS; at++)
        s_add (titles, s_columns[at].title);
    json_array_append_new (lines, titles);
    json_array_foreach (rows, index, row)
    {
        json_array_append_new (lines, s_cells (row));
    }
    json_array_foreach (lines, index, line)
    {
        for (size_t at = 0; at < json_array_size (line); at++) {
            size_t size = json_string_length (json_array_get (line, at));
            widths[at] = size > widths[at] ? size : widths[at];
        }
    }
    json_array_foreach (lines, index, line)
    {
        s_print_line (line, widths);
    }
    json_decref (lines);
}
