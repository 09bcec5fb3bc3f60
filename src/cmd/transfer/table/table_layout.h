//  table_layout: finds the separator and the header in the beginning of a delimited file. It accepts only
//  what the file's structure or the user's options establish. How a cell looks can only be a reason to ask.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TABLE_LAYOUT_H_INCLUDED
#define TABLE_LAYOUT_H_INCLUDED

#include "csv.h"

#define TABLE_NONE SIZE_MAX // No such column

typedef enum { TABLE_HEADER_AUTO, TABLE_HEADER_YES, TABLE_HEADER_NO } table_header_t;

//  What is known about the file in advance.
typedef struct {
    char separator; // 0 if it has to be detected
    table_header_t header;
    const char *key_column, *value_column; // A name or a number from 1, or NULL
    bool csv;                              // The file follows the rules of CSV even if it is tab-separated
    bool keep_quotes;                      // Quotation marks are ordinary characters
    bool tabs_in_values;                   // In a file of pairs, further tabs belong to the value
} table_options_t;

typedef struct {
    csv_dialect_t dialect;
    //  The file is not CSV. Each line has a key, a tab, and a value that extends to the end of the line
    bool pairs;
    bool has_header;
    csv_row_t first;     // The header, or else the first row
    uint64_t first_line; // The line on which that row starts, from 1
    uint64_t title_line; // The first line of the title above the header, or 0
    size_t width;        // The number of columns
    size_t skip_bytes;   // Everything above the data
    uint64_t skip_lines;
} table_layout_t;

//  Examines the beginning of a file; `last` is true if that is the whole file. Returns NULL, or a message if
//  the user has to decide. Call table_layout_clear in both cases.
const char *
    table_layout_detect (table_layout_t *self, const table_options_t *options, bytes_t text, bool last);

void
    table_layout_clear (table_layout_t *self);

//  Finds a column in a header, starting at column `from`. Case and surrounding spaces are ignored, unless
//  that is the only difference between two names. Returns TABLE_NONE if there is none.
size_t
    table_find_name (const csv_row_t *header, const char *name, size_t from);

#endif
