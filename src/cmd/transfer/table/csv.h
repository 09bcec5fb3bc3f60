//  csv: reads and writes rows of delimited text (RFC 4180), with any separator and any line ending.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CSV_H_INCLUDED
#define CSV_H_INCLUDED

#include "base/buf.h"

#define CSV_CELLS_MAX 65536 // Per row; a spreadsheet has 16,384 columns

typedef struct {
    char separator;
    bool quotes;      // If false, a quotation mark is an ordinary character
    bool skip_spaces; // Spaces after a separator do not belong to the next cell
} csv_dialect_t;

//  A row that is all zeros is empty and ready for csv_read.
typedef struct {
    buf_t text;        // The contents of all cells, without their quotes
    buf_t ends;        // The offset in `text` at which each cell ends, as size_t
    uint64_t lines;    // The number of lines that the row spans
    const char *error; // Why the row is invalid, or NULL
} csv_row_t;

//  Reads the first row of `input` and returns the number of bytes that it takes, including its line ending.
//  Returns 0 if the input is empty, or if the row may continue and `last` is false.
size_t
    csv_read (csv_row_t *self, csv_dialect_t dialect, bytes_t input, bool last);

static inline size_t
csv_count (const csv_row_t *self)
{
    return self->ends.size / sizeof (size_t);
}

//  Cells beyond the end of the row are empty.
bytes_t
    csv_cell (const csv_row_t *self, size_t index);

//  Returns the number of cells that contain more than white space.
size_t
    csv_filled (const csv_row_t *self);

//  Returns the number of cells, not counting blank cells at the end.
size_t
    csv_width (const csv_row_t *self);

void
    csv_clear (csv_row_t *self);

static inline bool
csv_is_one_of (uint8_t byte, const char *set)
{
    return byte && strchr (set, byte);
}

//  True if the bytes are UTF-8 without control characters other than tabs and line breaks.
bool
    csv_is_text (bytes_t bytes);

//  Appends a cell, with quotes if necessary. Text that a spreadsheet would evaluate as a formula, or convert
//  to a number or a date, is prefixed with an apostrophe. So is text that already starts with one, which
//  lets csv_unescape recover the original.
void
    csv_write_cell (buf_t *out, bytes_t text);

//  Removes the apostrophe that csv_write_cell may have added.
bytes_t
    csv_unescape (bytes_t cell);

#endif
