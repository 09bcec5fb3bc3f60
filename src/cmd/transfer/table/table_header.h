//  table_header: collects evidence on whether a row names the columns of a table or holds data.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TABLE_HEADER_H_INCLUDED
#define TABLE_HEADER_H_INCLUDED

#include "csv.h"

//  Each count is a number of cells in the row.
typedef struct {
    size_t known;     // Common column names, such as "Customer ID"
    size_t different; // Words above another kind of data, such as "Weight" above numbers
    size_t data;      // Cells that look like data, such as numbers and addresses
    bool all_known;   // The row has "key" and "value", or two or more cells that are all common names
    bool capitalized; // No cell starts with a lower-case letter
} table_evidence_t;

//  Compares rows[0] with the count - 1 rows that follow it.
table_evidence_t
    table_header_evidence (const csv_row_t *rows, size_t count);

#endif
