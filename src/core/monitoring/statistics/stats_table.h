//  stats_table: the tables of STATS (stats_table.def), filled by storage actors and client sockets, and
//  merged by routers and tools. Encoded as a MessagePack map: "rows" is an array with a map for each row,
//  "more" is true if some rows were omitted.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STATS_TABLE_H_INCLUDED
#define STATS_TABLE_H_INCLUDED

#include "base/buf.h"
#include "base/histogram.h"

typedef enum {
#define TABLE(word, most, direction, order, purpose) TABLE_##word,
#define COLUMN(word, name, kind, unit, purpose)
#include "stats_table.def"
#undef TABLE
#undef COLUMN
    STATS_TABLES,
    STATS_TABLE_NONE = -1
} stats_table_id_t;

//  Index of a column within its table: CELL_maps_entries…
enum {
#define TABLE(word, most, direction, order, purpose)                                                         \
    CELL_##word##_begin, CELL_##word##_before = CELL_##word##_begin - 1,
#define COLUMN(word, name, kind, unit, purpose) CELL_ALL_##word##_##name,
#include "stats_table.def"
#undef TABLE
#undef COLUMN
    CELLS_ALL
};
enum {
#define TABLE(word, most, direction, order, purpose)
#define COLUMN(word, name, kind, unit, purpose)                                                              \
    CELL_##word##_##name = CELL_ALL_##word##_##name - CELL_##word##_begin,
#include "stats_table.def"
#undef TABLE
#undef COLUMN
};
#define STATS_TABLE_COLUMNS_MAX 20

typedef enum {
    CELL_ID_TEXT,
    CELL_ID_BYTES,
    CELL_ID_NUMBER,
    CELL_TEXT,
    CELL_BYTES,
    CELL_NUMBER,
    CELL_SUM,
    CELL_MOST,
    CELL_HISTOGRAM
} cell_kind_t;

typedef struct {
    const char *name;
    cell_kind_t kind;
    const char *unit, *purpose;
} column_t;

typedef struct {
    const char *word;
    uint32_t most;  // Rows per reply
    unsigned order; // Column to sort by
    bool down;      // Descending
    const char *purpose;
    const column_t *columns;
    unsigned columns_count;
} stats_table_info_t;

stats_table_info_t
    stats_table_info (stats_table_id_t which);

//  STATS_TABLE_NONE if unknown.
stats_table_id_t
    stats_table_find (bytes_t word);

//  True for the tables that are read in pages with a cursor. Storage actors limit the size of such a page,
//  and merging never drops a row.
static inline bool
stats_table_has_cursor (stats_table_id_t which)
{
    return which == TABLE_locks || which == TABLE_kept;
}

//  Parameters of histograms in tables: precision 3.2 %, up to 18 minutes in nanoseconds.
#define STATS_TABLE_BITS 4
#define STATS_TABLE_TOP 40
#define STATS_TABLE_ROOM HISTOGRAM_ROOM (STATS_TABLE_BITS, STATS_TABLE_TOP)

//  One value. NULL, empty or 0 are valid values.
typedef struct {
    uint64_t number;
    bytes_t bytes;                // For TEXT, BYTES
    const histogram_t *histogram; // With the parameters above; NULL: empty
} cell_t;

//  Replaces the map and the key in a row whose names the viewer may not see (visibility.h). Such rows are
//  never merged, because they may be about different keys.
#define STATS_TABLE_HIDDEN "(hidden)"

bool
stats_table_row_is_hidden (stats_table_id_t which, const cell_t *cells);

typedef struct stats_table stats_table_t;
typedef struct stats stats_t; // Defined in stats.h

//  most: maximum number of rows; 0: the limit in stats_table.def; UINT32_MAX: all. NULL if out of memory.
stats_table_t *
    stats_table_new (stats_table_id_t which, uint32_t most);
void
    stats_table_destroy (stats_table_t **self_p);

stats_table_id_t
    stats_table_which (const stats_table_t *self);

//  A filter sees each row before it is added. It may change the cells, or return false to leave the row out.
//  The table takes over `arg`, which is NULL or comes from mem_alloc.
typedef bool (stats_table_filter_fn) (const void *arg, stats_table_id_t which, cell_t *cells);
void
stats_table_set_filter (stats_table_t *self, stats_table_filter_fn *filter, void *arg);

//  Adds a copy of a row; cells are in the order of the columns. False: out of memory.
bool
    stats_table_add (stats_table_t *self, const cell_t *cells);

//  Marks that rows were omitted, all of them after the added ones (for tables sorted by id).
void
    stats_table_more (stats_table_t *self);

//  Appends to the cursor of the next page, which has a part for each storage actor that has not finished.
//  Returns false if out of memory.
bool
stats_table_add_cursor (stats_table_t *self, bytes_t part);
//  The cursor is empty on the last page.
bytes_t
stats_table_cursor (const stats_table_t *self);

//  Merges rows from the output of stats_table_encode, alone or within a larger map. False: malformed, or out
//  of memory; earlier rows are already merged.
bool
    stats_table_merge (stats_table_t *self, bytes_t encoded);

//  Merges rows with equal ids, sorts them, and drops rows beyond the limit. Returns the number of rows, for
//  stats_table_row.
uint32_t
    stats_table_settle (stats_table_t *self);
const cell_t *
    stats_table_row (const stats_table_t *self, uint32_t row);
bool
    stats_table_has_more (const stats_table_t *self);

//  Calls stats_table_settle, then appends two pairs of a map: "rows" and "more".
#define STATS_TABLE_PAIRS 2
void
    stats_table_encode (stats_table_t *self, buf_t *out);

#endif
