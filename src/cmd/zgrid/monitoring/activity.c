//  activity: see activity.h.
//  SPDX-License-Identifier: MPL-2.0
#include "activity.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "monitoring/statistics/slow_log.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/text_table.h"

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

void
activity_print_slow (FILE *out, json_t *rows)
{
    text_table_t table = { .is_sparse = true };
    text_table_add (&table, "!TIME\t!TOOK\tMEMBER\t~ADDRESS\t~USER\t~NAME\tMAP\t!COMMAND\n");
    JSON_EACH (row, rows) {
        char when[ACTIVITY_TIME_SIZE] = "-", took[ACTIVITY_TIME_SIZE];
        time_t seconds = (time_t) (cluster_number (row, "at") / 1000);
        struct tm local;
        if (localtime_r (&seconds, &local))
            (void) strftime (when, sizeof when, "%Y-%m-%d %H:%M:%S", &local);
        activity_duration ((double) cluster_number (row, "took_ns"), took);
        text_table_add (&table, "%s\t%s\t%s\t%s\t%s\t%s\t%s", when, took, cluster_text (row, "node"),
                        cluster_text (row, "address"), cluster_text (row, "user"), cluster_text (row, "name"),
                        cluster_text (row, "map"));
        const char *status = cluster_text (row, "status"), *command = cluster_text (row, "command");
        if (strcmp (cluster_text (row, "map"), STATS_TABLE_HIDDEN) == 0)
            command = cluster_text (row, "op");
        if (strcmp (status, "OK") != 0 && strcmp (status, "NOTFOUND") != 0)
            text_table_add (&table, "%s  -> %s\n", command, status);
        else
            text_table_add (&table, "%s\n", command);
        if (strcmp (cluster_text (row, "source"), "-") != 0)
            text_table_add (&table, "    script: %s\n", cluster_text (row, "source"));
    }
    text_table_print (&table, out);
}

//  ----------------------------------------------------------------------------------------------
//  Clients

void
activity_print_clients (FILE *out, json_t *rows)
{
    text_table_t table = { .is_sparse = true };
    text_table_add (
        &table, "!CLIENT\t~LISTENER\tADDRESS\t!MEMBER\tUSER\tNAME\t~AGE\tIDLE\tREQUESTS\tUNREAD\tCOMMAND\n");
    JSON_EACH (row, rows) {
        char age[ACTIVITY_TIME_SIZE], idle[ACTIVITY_TIME_SIZE];
        json_int_t age_ms = cluster_number (row, "age_ms"), idle_ms = cluster_number (row, "idle_ms");
        char unread[32] = "-";
        if (cluster_number (row, "waiting_bytes") || cluster_number (row, "muted"))
            snprintf (unread, sizeof unread, "%lld%s", cluster_number (row, "waiting_bytes"),
                      cluster_number (row, "muted") ? ",muted" : "");
        text_table_add (&table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%lld\t%s\t%s\n",
                        cluster_text (row, "client"), cluster_text (row, "door"),
                        cluster_text (row, "address"), cluster_text (row, "node"), cluster_text (row, "user"),
                        cluster_text (row, "name"),
                        age_ms ? activity_duration ((double) age_ms * 1e6, age) : "0s",
                        idle_ms ? activity_duration ((double) idle_ms * 1e6, idle) : "0s",
                        cluster_number (row, "records"), unread, cluster_text (row, "command"));
    }
    text_table_print (&table, out);
}
