//  activity.h: prints slow commands and client connections for people. The rows are those of the JSON
//  output, each with its member's name.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_ACTIVITY_H_INCLUDED
#define ZGRID_ACTIVITY_H_INCLUDED

#include "monitoring/statistics/stats_table.h"
#include "cmd/zgrid/command_line/tool.h"

//  stats.c: returns one row as a JSON object. `node` may be NULL.
json_t *
activity_json_row (const stats_table_info_t *info, const cell_t *cells, const char *node);

//  stats.c: appends the rows of a table to a JSON array. `node` may be NULL.
void
activity_add_rows (json_t *rows, stats_table_t *table, const char *node);

//  Sorts the rows of the table `slow` by time, newest first, and keeps `limit` of them, and optionally
//  older ones that were much slower. Returns how many were removed.
size_t
activity_keep_newest (json_t *rows, size_t limit, bool adds_outliers);

//  queues.c: prints the table `queues` or `watchers`.
void
activity_print_backlogs (FILE *out, stats_table_t *table);

void
activity_print_slow (FILE *out, json_t *rows);
void
activity_print_clients (FILE *out, json_t *rows);

//  Formats a duration with a suitable unit, such as "12.5ms" or "3m20s". Returns `text`.
#define ACTIVITY_TIME_SIZE 32
const char *
activity_duration (double ns, char text[ACTIVITY_TIME_SIZE]);

#endif
