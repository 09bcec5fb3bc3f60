//  table_columns: selects the columns of a table that become the key, the value and the TTL of an entry.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TABLE_COLUMNS_H_INCLUDED
#define TABLE_COLUMNS_H_INCLUDED

#include "table_layout.h"

#define TABLE_DUMP_HEADER "key,value,ttl_ms,key64,value64"
#define TABLE_WHOLE_ROW "*" // As the value column, this selects the row as a JSON object

//  Each column is an index from 0, or TABLE_NONE.
typedef struct {
    size_t key, value, ttl;
    size_t key64, value64; // Base64, for data that is not text
    bool whole_row;        // The value is the row as a JSON object
    bool escaped;          // `zgrid dump` wrote the file, so its cells need csv_unescape
    size_t ignored;        // The number of other columns, if the user did not choose the value column
} table_columns_t;

//  Returns false, and appends the reason to `error`, if the options and the header leave the choice open.
bool
    table_columns_select (table_columns_t *self, const table_layout_t *layout, const table_options_t *options,
                          buf_t *error);

//  Appends a row as a JSON object of strings. Columns without a name are named by their number.
void
    table_row_to_json (const table_layout_t *layout, const csv_row_t *row, buf_t *out);

#endif
