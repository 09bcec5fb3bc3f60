//  table_columns: see table_columns.h.
//  SPDX-License-Identifier: MPL-2.0
#include "table_columns.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/text/json.h"
#include "base/text/text.h"
#include "base/text/utf8.h"

#define S_LISTED_MAX 12 // Column names in an error message

static size_t
s_find (const table_layout_t *layout, const char *name)
{
    return layout->has_header ? table_find_name (&layout->first, name, 0) : TABLE_NONE;
}

static void
s_list_columns (const table_layout_t *layout, buf_t *error)
{
    if (!layout->has_header) {
        text_printf (error, " (without a header, the columns are numbered 1 to %zu)", layout->width);
        return;
    }
    for (size_t column = 0; column < layout->width && column < S_LISTED_MAX; column++) {
        text_printf (error, "%s", column ? ", " : " (the columns are ");
        text_quote (error, csv_cell (&layout->first, column));
    }
    text_printf (error, "%s)", layout->width > S_LISTED_MAX ? ", ..." : "");
}

static bool
s_is_repeated (const table_layout_t *layout, size_t column)
{
    bytes_t name = text_trim (csv_cell (&layout->first, column));
    for (size_t other = 0; name.size && other < layout->width; other++)
        if (other != column && bytes_equal (name, text_trim (csv_cell (&layout->first, other))))
            return true;
    return false;
}

static bool
s_refuse_repeated (const table_layout_t *layout, size_t column, buf_t *error)
{
    text_printf (error, "more than one column is named ");
    text_quote (error, csv_cell (&layout->first, column));
    return text_fail (error, "; rename one, or give --key-column and --value-column as numbers");
}

//  Resolves the value of an option, which is a name or a number. *column stays as it is without the option.
static bool
s_resolve (const table_layout_t *layout, const char *name, size_t *column, buf_t *error)
{
    if (!name)
        return true;
    *column = s_find (layout, name);
    if (*column != TABLE_NONE)
        return !s_is_repeated (layout, *column) || s_refuse_repeated (layout, *column, error);
    char *end;
    unsigned long number = strtoul (name, &end, 10);
    if (*end == 0 && number >= 1 && number <= layout->width) {
        *column = number - 1;
        return true;
    }
    text_printf (error, "there is no column ");
    text_quote (error, bytes_str (name));
    s_list_columns (layout, error);
    return false;
}

//  In a row that is stored as JSON, a column without a name gets its number as its name.
static bool
s_is_number_taken (const table_layout_t *layout, size_t column)
{
    char number[24];
    snprintf (number, sizeof number, "%zu", column + 1);
    return s_find (layout, number) != TABLE_NONE;
}

//  The names become the keys of a JSON object, so each must be text, and no two may be equal.
static bool
s_check_json_names (const table_layout_t *layout, buf_t *error)
{
    for (size_t column = 0; layout->has_header && column < layout->width; column++) {
        bytes_t name = text_trim (csv_cell (&layout->first, column));
        if (!utf8_is_text (name))
            return text_fail (error, "the name of column %zu is not text; the file may be corrupt",
                              column + 1);
        if (s_is_repeated (layout, column))
            return s_refuse_repeated (layout, column, error);
        if (name.size == 0 && s_is_number_taken (layout, column))
            return text_fail (error,
                              "column %zu has no name, and another column is named \"%zu\"; give it a name",
                              column + 1, column + 1);
    }
    return true;
}

//  Uses the column names that `zgrid dump` writes, for whatever the user has not chosen.
static bool
s_use_standard_names (table_columns_t *self, const table_layout_t *layout, const table_options_t *options,
                      buf_t *error)
{
    const char *key = options->key_column, *value = options->value_column;
    if (!key && s_find (layout, "key") != TABLE_NONE && s_find (layout, "key") != self->value)
        key = "key";
    if (!value && !options->key_column && s_find (layout, "value") != TABLE_NONE)
        value = "value";
    if (!s_resolve (layout, key, &self->key, error)
        || !s_resolve (layout, self->whole_row ? NULL : value, &self->value, error))
        return false;
    self->escaped = s_find (layout, "key") != TABLE_NONE && s_find (layout, "value") != TABLE_NONE
                    && s_find (layout, "key64") != TABLE_NONE && s_find (layout, "value64") != TABLE_NONE;
    if (self->key == s_find (layout, "key"))
        self->key64 = s_find (layout, "key64");
    if (self->value == s_find (layout, "value") && !self->whole_row)
        self->value64 = s_find (layout, "value64");
    return true;
}

bool
table_columns_select (table_columns_t *self, const table_layout_t *layout, const table_options_t *options,
                      buf_t *error)
{
    *self = (table_columns_t) { TABLE_NONE, TABLE_NONE, TABLE_NONE, TABLE_NONE, TABLE_NONE, false, false, 0 };
    self->whole_row = options->value_column && strcmp (options->value_column, TABLE_WHOLE_ROW) == 0;
    if (layout->has_header && !utf8_is_valid (buf_bytes (&layout->first.text)))
        return text_fail (error, "the header is not valid UTF-8; save the file as UTF-8, or name its "
                                 "encoding, as in --encoding windows-1252");
    if (!s_resolve (layout, self->whole_row ? NULL : options->value_column, &self->value, error)
        || !s_use_standard_names (self, layout, options, error))
        return false;
    bool has_key = self->key != TABLE_NONE || self->key64 != TABLE_NONE;
    bool has_value = self->value != TABLE_NONE || self->value64 != TABLE_NONE || self->whole_row;
    if (layout->width == 2 && !has_key)
        self->key = self->value == 0 || self->value64 == 0;
    if (layout->width == 2 && !has_value)
        self->value = self->key != 1 && self->key64 != 1;
    if (layout->width != 2 && !has_value && options->key_column)
        self->whole_row = true;
    else if (layout->width != 2 && !(has_key && has_value)) {
        text_printf (error,
                     "the table has %zu column%s; choose the key with --key-column, and add --value-column "
                     "unless the whole row should be stored as JSON",
                     layout->width, layout->width == 1 ? "" : "s");
        s_list_columns (layout, error);
        return false;
    }
    if (self->whole_row)
        return s_check_json_names (layout, error);
    size_t ttl = s_find (layout, "ttl_ms");
    self->ttl = ttl == self->key || ttl == self->value ? TABLE_NONE : ttl;
    for (size_t column = 0; !options->value_column && column < layout->width; column++)
        self->ignored += column != self->key && column != self->value && column != self->ttl
                         && column != self->key64 && column != self->value64;
    return true;
}

void
table_row_to_json (const table_layout_t *layout, const csv_row_t *row, buf_t *out)
{
    for (size_t column = 0; column < layout->width; column++) {
        bytes_t name = text_trim (csv_cell (&layout->first, column));
        buf_add_text (out, column ? "," : "{");
        if (layout->has_header && name.size)
            json_text (out, name);
        else
            text_printf (out, "\"%zu\"", column + 1);
        buf_add_text (out, ":");
        json_text (out, csv_cell (row, column));
    }
    buf_add_text (out, "}");
}
