//  zgrid-activity: see zgrid-activity.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-activity.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "stats/slow_log.h"
#include "zgrid-cluster.h"

#define S_COLUMNS_MAX 12
#define S_WIDTH_MAX 40 // A longer cell shifts only its own row

const char *
activity_duration (double ns, char text[ACTIVITY_TIME_SIZE])
{
    unsigned long long seconds = (unsigned long long) (ns / 1e9);
    if (ns < 1e6)
        snprintf (text, ACTIVITY_TIME_SIZE, "%.*fus", ns < 1e4, ns / 1e3);
    else if (ns < 1e9)
        snprintf (text, ACTIVITY_TIME_SIZE, "%.*fms", ns < 1e8, ns / 1e6);
    else if (seconds < 60)
        snprintf (text, ACTIVITY_TIME_SIZE, "%.*fs", ns < 1e10 ? 2 : 0, ns / 1e9);
    else if (seconds < 3600)
        snprintf (text, ACTIVITY_TIME_SIZE, "%llum%02llus", seconds / 60, seconds % 60);
    else if (seconds < 86400)
        snprintf (text, ACTIVITY_TIME_SIZE, "%lluh%02llum", seconds / 3600, seconds / 60 % 60);
    else
        snprintf (text, ACTIVITY_TIME_SIZE, "%llud%02lluh", seconds / 86400, seconds / 3600 % 24);
    return text;
}

//  ----------------------------------------------------------------------------------------------
//  Layout

static const char *
s_text (json_t *row, const char *name)
{
    const char *text = json_string_value (json_object_get (row, name));
    return text && *text ? text : "-";
}

static const char *
s_cell (json_t *line, size_t column)
{
    return json_string_value (json_array_get (line, column));
}

void
activity_print_lines (FILE *out, json_t *lines)
{
    size_t widths[S_COLUMNS_MAX] = { 0 }, count = json_array_size (json_array_get (lines, 0)), index;
    json_t *line;
    json_array_foreach (lines, index, line)
    {
        for (size_t at = 0; index && json_array_size (line) == count && at < count; at++)
            if (strcmp (s_cell (line, at), "-") != 0)
                widths[at] = MAX (MAX (widths[at], MIN (strlen (s_cell (line, at)), S_WIDTH_MAX)),
                                  strlen (s_cell (json_array_get (lines, 0), at)));
    }
    json_array_foreach (lines, index, line)
    {
        size_t last = json_array_size (line) - 1;
        for (size_t at = 0; at < last; at++)
            if (widths[at])
                cluster_write_column (out, s_cell (line, at), widths[at]);
        terminal_printf (out, "%s\n", s_cell (line, last));
    }
}

//  ----------------------------------------------------------------------------------------------
//  Slow commands

static int
s_newest_first (const void *one_p, const void *other_p)
{
    json_t *one = *(json_t *const *) one_p, *other = *(json_t *const *) other_p;
    json_int_t order = cluster_number (other, "at") - cluster_number (one, "at");
    order = order ? order : cluster_number (other, "number") - cluster_number (one, "number");
    return order < 0 ? -1 : order > 0;
}

size_t
activity_keep_newest (json_t *rows, size_t limit, bool adds_outliers)
{
    size_t count = json_array_size (rows);
    json_t **sorted = count ? calloc (count, sizeof (json_t *)) : NULL;
    if (!sorted)
        return 0;
    for (size_t at = 0; at < count; at++)
        sorted[at] = json_incref (json_array_get (rows, at));
    qsort (sorted, count, sizeof (json_t *), s_newest_first);
    json_array_clear (rows);
    uint64_t slowest = 0;
    for (size_t at = 0; at < count; at++) {
        uint64_t took = (uint64_t) cluster_number (sorted[at], "took_ns");
        if (at < limit || (adds_outliers && slow_log_stands_out (took, slowest))) {
            json_array_append (rows, sorted[at]);
            slowest = MAX (slowest, took);
        }
        json_decref (sorted[at]);
    }
    free (sorted);
    return count - json_array_size (rows);
}

//  Members of release 0.3 report only the operation and the key.
static json_t *
s_command (json_t *row)
{
    const char *status = s_text (row, "status");
    bool has_failed = strcmp (status, "OK") != 0 && strcmp (status, "NOTFOUND") != 0;
    if (strcmp (s_text (row, "command"), "-") == 0)
        return json_sprintf ("%s %s", s_text (row, "op"), s_text (row, "key"));
    return has_failed ? json_sprintf ("%s  -> %s", s_text (row, "command"), status)
                      : json_string (s_text (row, "command"));
}

void
activity_print_slow (FILE *out, json_t *rows)
{
    json_t *lines = json_pack ("[[ssssssss]]", "TIME", "TOOK", "MEMBER", "ADDRESS", "USER", "NAME", "MAP",
                               "COMMAND"),
           *row;
    size_t index;
    json_array_foreach (rows, index, row)
    {
        char when[ACTIVITY_TIME_SIZE] = "-", took[ACTIVITY_TIME_SIZE];
        time_t seconds = (time_t) (cluster_number (row, "at") / 1000);
        struct tm local;
        if (localtime_r (&seconds, &local))
            (void) strftime (when, sizeof when, "%Y-%m-%d %H:%M:%S", &local);
        activity_duration ((double) cluster_number (row, "took_ns"), took);
        json_array_append_new (lines, json_pack ("[ssssssso]", when, took, s_text (row, "node"),
                                                 s_text (row, "address"), s_text (row, "user"),
                                                 s_text (row, "name"), s_text (row, "map"), s_command (row)));
        if (strcmp (s_text (row, "source"), "-") != 0)
            json_array_append_new (lines, json_pack ("[s+]", "    script: ", s_text (row, "source")));
    }
    activity_print_lines (out, lines);
    json_decref (lines);
}

//  ----------------------------------------------------------------------------------------------
//  Clients

static json_t *
s_unread (json_t *row)
{
    json_int_t bytes = cluster_number (row, "waiting_bytes");
    bool is_muted = cluster_number (row, "muted");
    return bytes || is_muted ? json_sprintf ("%lld%s", (long long) bytes, is_muted ? ",muted" : "")
                             : json_string ("-");
}

void
activity_print_clients (FILE *out, json_t *rows)
{
    json_t *lines = json_pack ("[[sssssssssss]]", "CLIENT", "LISTENER", "ADDRESS", "MEMBER", "USER", "NAME",
                               "AGE", "IDLE", "REQUESTS", "UNREAD", "COMMAND"),
           *row;
    size_t index;
    json_array_foreach (rows, index, row)
    {
        char age[ACTIVITY_TIME_SIZE], idle[ACTIVITY_TIME_SIZE];
        json_int_t age_ms = cluster_number (row, "age_ms"), idle_ms = cluster_number (row, "idle_ms");
        json_array_append_new (lines,
                               json_pack ("[ssssssssoos]", s_text (row, "client"), s_text (row, "door"),
                                          s_text (row, "address"), s_text (row, "node"), s_text (row, "user"),
                                          s_text (row, "name"),
                                          age_ms ? activity_duration ((double) age_ms * 1e6, age) : "0s",
                                          idle_ms ? activity_duration ((double) idle_ms * 1e6, idle) : "0s",
                                          json_sprintf ("%lld", (long long) cluster_number (row, "records")),
                                          s_unread (row), s_text (row, "command")));
    }
    activity_print_lines (out, lines);
    json_decref (lines);
}
