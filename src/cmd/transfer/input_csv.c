//  input_csv: turns a row of a CSV file into an entry.
//  SPDX-License-Identifier: MPL-2.0
#include "base/text/text.h"
#include "base/text/text_input.h"
#include "base/text/utf8.h"
#include "input_entry.h"

//  The cells are checked one by one, because two invalid ones can be valid once they are joined.
static const char *
s_check_row (const input_table_t *table)
{
    const csv_row_t *row = &table->row;
    size_t count = csv_count (row), width = table->layout.width;
    if (csv_width (row) > width)
        return input_entry_error (
            "the row has %zu cells, but the table has %zu columns; put quotes around cells "
            "that contain the separator",
            csv_width (row), width);
    if (count < width)
        return input_entry_error (
            "the row has only %zu of the table's %zu columns; delete it if it is a title "
            "or a note",
            count, width);
    for (size_t column = 0; column < width; column++) {
        bytes_t cell = csv_cell (row, column);
        if (!utf8_is_text (cell))
            return utf8_is_valid (cell) ? TEXT_INPUT_NUL : INPUT_UNKNOWN_ENCODING;
    }
    return NULL;
}

static bytes_t
s_cell (const input_table_t *table, size_t column)
{
    bytes_t cell = csv_cell (&table->row, column);
    return table->columns.escaped ? csv_unescape (cell) : cell;
}

//  Reads the key or the value from its text column or its Base64 column.
static const char *
s_read_bytes (const input_table_t *table, const char *name, size_t column, size_t column64,
              zgrid_bytes_t *bytes, void **own)
{
    bytes_t text = s_cell (table, column), base64 = s_cell (table, column64);
    *bytes = (zgrid_bytes_t) { text.data, text.size };
    if (base64.size && text.size)
        return input_entry_error ("%s and %s64 cannot be used together", name, name);
    return base64.size ? input_entry_decode (name, base64, bytes, own) : NULL;
}

const char *
input_entry_from_row (input_entry_t *self, input_table_t *table)
{
    const table_columns_t *columns = &table->columns;
    const csv_row_t *row = &table->row;
    self->blank = !row->error && csv_filled (row) == 0;
    if (row->error || self->blank)
        return row->error;
    const char *error = s_check_row (table);
    if (error)
        return error;
    if (text_trim (csv_cell (row, columns->key)).size == 0 && csv_cell (row, columns->key64).size == 0)
        return "the key is empty";
    error = s_read_bytes (table, "key", columns->key, columns->key64, &self->key, &self->own_key);
    if (error)
        return error;
    if (columns->whole_row) {
        buf_reset (&table->json);
        table_row_to_json (&table->layout, row, &table->json);
        self->value = (zgrid_bytes_t) { table->json.data, table->json.size };
        return table->json.failed ? "out of memory" : NULL;
    }
    self->is_marked = s_cell (table, columns->value64).size
                      && bytes_is (s_cell (table, columns->value), INPUT_STRING_MARK);
    error = s_read_bytes (table, "value", self->is_marked ? TABLE_NONE : columns->value, columns->value64,
                          &self->value, &self->own_value);
    if (!error && !self->is_marked)
        error = input_entry_convert_old_hash (self);
    bytes_t ttl = text_trim (s_cell (table, columns->ttl));
    return error || ttl.size == 0 ? error : input_entry_set_ttl (self, ttl);
}

void
input_table_clear (input_table_t *self)
{
    table_layout_clear (&self->layout);
    csv_clear (&self->row);
    buf_clear (&self->json);
}
