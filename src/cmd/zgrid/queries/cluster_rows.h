//  cluster_rows: collects all pages of a statistics table from all members. Unlike a stats_table_t, it has no
//  limit on the number of rows.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLUSTER_ROWS_H_INCLUDED
#define CLUSTER_ROWS_H_INCLUDED

#include "all_stats.h"

typedef struct {
    const cell_t **rows; // In no particular order. A row can occur twice
    stats_table_t **pages;
    uint32_t count, room, page_count, page_room;
    json_t *members; // The names of those that have answered
} cluster_rows_t;

//  Returns an exit code, and reports any failure. After EXIT_PARTLY, some rows may be missing. Always call
//  cluster_rows_clear afterward.
int
cluster_rows_read (cluster_rows_t *self, tool_t *tool, stats_table_id_t which);

void
cluster_rows_clear (cluster_rows_t *self);

#endif
