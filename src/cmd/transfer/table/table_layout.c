//  table_layout: see table_layout.h.
//  SPDX-License-Identifier: MPL-2.0
#include "table_layout.h"

#include "base/text/text.h"
#include "base/text/text_input.h"

#define S_SAMPLE_ROWS 100
#define S_TITLE_ROWS 20   // The header must be among this many rows
#define S_PREAMBLE_ROWS 6 // Of those, this many may be as wide as the table

//  The first rows of a file, without the blank ones.
typedef struct {
    csv_row_t rows[S_SAMPLE_ROWS];
    struct {
        uint64_t line; // The number of lines above the row
        size_t end;    // The offset at which the row ends
        bool after_blank;
    } places[S_SAMPLE_ROWS];
    size_t count;
    bytes_t text;
    bool last;
} s_sample_t;

size_t
table_find_name (const csv_row_t *header, const char *name, size_t from)
{
    size_t similar = TABLE_NONE;
    for (size_t column = from; column < csv_count (header); column++) {
        bytes_t cell = csv_cell (header, column);
        if (bytes_equal (cell, bytes_str (name)))
            return column;
        if (similar == TABLE_NONE && text_same (text_trim (cell), text_trim (bytes_str (name))))
            similar = column;
    }
    return similar;
}

static void
s_read_sample (s_sample_t *self, csv_dialect_t dialect)
{
    size_t offset = 0;
    uint64_t line = 0;
    bool blank = false;
    self->count = 0;
    while (self->count < S_SAMPLE_ROWS && offset < self->text.size) {
        csv_row_t *row = &self->rows[self->count];
        bytes_t rest = bytes_of (self->text.data + offset, self->text.size - offset);
        //  A first row that is longer than the sample is judged by its beginning
        size_t size = csv_read (row, dialect, rest, self->last || self->count == 0);
        if (size == 0)
            break;
        offset += size;
        self->places[self->count].line = line;
        self->places[self->count].end = offset;
        self->places[self->count].after_blank = blank;
        line += row->lines;
        blank = csv_filled (row) == 0 && !row->error;
        self->count += !blank;
    }
}

//  ------------------------------------------------------------------------------------------------
//  The header

static bool
s_has_name (const csv_row_t *row, const char *name)
{
    return table_find_name (row, name, 0) != TABLE_NONE;
}

static bool
s_has_standard_names (const csv_row_t *row)
{
    return (s_has_name (row, "key") || s_has_name (row, "key64"))
           && (s_has_name (row, "value") || s_has_name (row, "value64"));
}

//  True if the value of --key-column or --value-column is a name, which implies that there is a header.
static bool
s_is_name (const char *column)
{
    return column && column[strspn (column, "0123456789")] && strcmp (column, "*") != 0;
}

//  Returns the first row that is wide enough to be a header. The rows above it can only be titles.
static size_t
s_skip_titles (const s_sample_t *self)
{
    for (size_t row = 0; row < self->count && row < S_TITLE_ROWS; row++)
        if (csv_width (&self->rows[row]) > 1)
            return row;
    return 0;
}

//  Returns the row that its column names prove to be the header, or TABLE_NONE. These are the names that the
//  user gave, or those that `zgrid dump` writes.
static size_t
s_find_named_header (const s_sample_t *self, const table_options_t *options)
{
    const char *name = s_is_name (options->key_column) ? options->key_column : options->value_column;
    if (options->header == TABLE_HEADER_NO || self->count == 0)
        return TABLE_NONE;
    for (size_t row = 0; s_is_name (name) && row < self->count && row < S_TITLE_ROWS; row++)
        if (csv_count (&self->rows[row]) > 1 && s_has_name (&self->rows[row], name))
            return row;
    size_t top = s_skip_titles (self);
    if (s_has_standard_names (&self->rows[top]))
        return top;
    //  A title may contain the separator, so an empty line must set it apart.
    for (size_t row = top + 1; row < self->count && row < S_TITLE_ROWS; row++)
        if (self->places[row].after_blank && s_has_standard_names (&self->rows[row]))
            return row;
    return TABLE_NONE;
}

//  True if the structure suggests that the header comes later than this row, which would then be a title.
static bool
s_may_be_title (const s_sample_t *self, size_t row)
{
    for (size_t below = row + 1; below < self->count && below <= row + S_PREAMBLE_ROWS; below++)
        if ((below == row + 1 && self->places[below].after_blank)
            || s_has_standard_names (&self->rows[below]))
            return true;
    return false;
}

static bool
s_has_digit (bytes_t cell)
{
    for (size_t at = 0; at < cell.size; at++)
        if (text_is_digit (cell.data[at]))
            return true;
    return false;
}

//  True if one of the columns has a number in every row below this one.
static bool
s_heads_numbers (const s_sample_t *self, size_t row)
{
    for (size_t column = 0; row + 2 < self->count && column < csv_width (&self->rows[row]); column++) {
        size_t below = row + 1;
        while (below < self->count && s_has_digit (csv_cell (&self->rows[below], column)))
            below++;
        if (below == self->count)
            return true;
    }
    return false;
}

//  True if a later row could be the header instead of this one, which --header yes would otherwise accept.
//  A row of plain numbers is never doubted, because --key-column could not name it.
static bool
s_has_rival (const s_sample_t *self, size_t row, const table_options_t *options)
{
    const csv_row_t *first = &self->rows[row];
    bool has_number = false, has_name = false;
    for (size_t column = 0; column < csv_width (first); column++) {
        bytes_t cell = text_trim (csv_cell (first, column));
        has_number |= cell.size && text_is_digit (*cell.data);
        for (size_t at = 0; at < cell.size; at++)
            has_name |= !text_is_digit (cell.data[at]);
    }
    for (size_t below = row + 1; has_name && below + 1 < self->count && below <= row + S_PREAMBLE_ROWS;
         below++) {
        const csv_row_t *rival = &self->rows[below];
        bool is_wider = !options->tabs_in_values && csv_width (rival) > csv_width (first)
                        && csv_count (rival) == csv_count (&self->rows[below + 1]);
        if ((below == row + 1 || self->places[below].after_blank) && csv_width (rival) > 1
            && csv_filled (rival) == csv_width (rival) && !s_has_digit (buf_bytes (&rival->text))
            && (has_number || is_wider || s_heads_numbers (self, below)))
            return true;
    }
    return false;
}

//  Returns a key without the number at its end, or nothing if it has no such number.
static bytes_t
s_numbered_prefix (const csv_row_t *row)
{
    bytes_t key = csv_cell (row, 0);
    size_t size = key.size;
    while (size && key.data[size - 1] >= '0' && key.data[size - 1] <= '9')
        size--;
    return bytes_of (key.data, size < key.size ? size : 0);
}

//  A first row such as user:1 is data if the next row has the same key with another number.
static bool
s_starts_with_series (const s_sample_t *self)
{
    if (self->count < 2 || csv_width (&self->rows[0]) < 2 || s_may_be_title (self, 0))
        return false;
    bytes_t prefix = s_numbered_prefix (&self->rows[0]);
    return prefix.size && bytes_equal (prefix, s_numbered_prefix (&self->rows[1]));
}

static bool
s_has_header (const s_sample_t *self, const table_options_t *options)
{
    if (options->header != TABLE_HEADER_AUTO)
        return options->header != TABLE_HEADER_NO;
    return s_is_name (options->key_column) || s_is_name (options->value_column)
           || !s_starts_with_series (self) || s_find_named_header (self, options) != TABLE_NONE;
}

//  Sets *row to the header, or else to the first row. Returns a message if the user has to decide.
static const char *
s_find_header (const s_sample_t *self, const table_options_t *options, size_t *row)
{
    *row = s_has_header (self, options) ? s_find_named_header (self, options) : 0;
    if (*row != TABLE_NONE)
        return nullptr;
    *row = s_skip_titles (self);
    if (s_is_name (options->key_column) || s_is_name (options->value_column))
        return nullptr; // table_columns_select reports the unknown name, and lists the columns
    //  A spreadsheet pads a title with empty cells, so it looks like a header with unnamed columns
    bool is_padded = *row > 0 && csv_count (&self->rows[*row - 1]) > 1 && !self->places[*row].after_blank;
    if (s_may_be_title (self, *row))
        return "cannot tell whether this row is a title; name one of the header's columns with --key-column, "
               "or use --header no if there is neither a title nor a header";
    if (options->header == TABLE_HEADER_AUTO)
        return "cannot tell whether this row names the columns; use --header yes to skip it, or --header no "
               "to load it (if the header is further down, name one of its columns with --key-column)";
    if (is_padded)
        return "cannot tell whether the header is this row or the one above it; name one of the header's "
               "columns with --key-column";
    if (s_has_rival (self, *row, options))
        return "cannot tell whether this row is the header or a title above it; name one of the header's "
               "columns with --key-column";
    return nullptr;
}

//  ------------------------------------------------------------------------------------------------
//  The separator

//  Excel accepts a first line such as "sep=;". Returns its size, or 0 if there is none.
static size_t
s_read_separator_line (bytes_t text, char *separator)
{
    bytes_t line = text_input_unmark (text);
    size_t at = line.size && line.data[0] == '"';
    if (line.size < at + 6 || !text_same (bytes_of (line.data + at, 4), bytes_str ("sep=")))
        return 0;
    uint8_t named = line.data[at + 4];
    for (at += 5; at < line.size && (line.data[at] == '"' || line.data[at] == named);)
        at++;
    size_t end = at;
    end += end < line.size && line.data[end] == '\r';
    end += end < line.size && line.data[end] == '\n';
    if (end == at || !csv_is_one_of (named, ",;\t|"))
        return 0;
    *separator = (char) named;
    return text.size - line.size + end;
}

//  True if the first cell ends inside quotes that another separator has opened, as with a,"b<TAB>c".
static bool
s_splits_quoted_cell (const csv_row_t *row)
{
    bytes_t cell = csv_cell (row, 0);
    bool open = false, separated = false;
    for (size_t at = 1; at < cell.size; at++) {
        separated = separated || (cell.data[at] == '"' && csv_is_one_of (cell.data[at - 1], ",;|"));
        open ^= cell.data[at] == '"';
    }
    return open && separated;
}

static bool
s_is_split (const csv_row_t *row, char separator)
{
    return csv_count (row) > 1 && !s_splits_quoted_cell (row) && (separator == '\t' || !row->error);
}

//  The separator is the one that reveals a named header, or else leaves the fewest rows in one piece. Tabs
//  take precedence, because the values after them often contain the other characters.
static const char *
s_detect_separator (s_sample_t *self, const table_options_t *options, char *separator)
{
    size_t fewest = SIZE_MAX;
    bool is_tied = false;
    for (const char *candidate = "\t,;|"; *candidate; candidate++) {
        s_read_sample (self, (csv_dialect_t) { *candidate, !options->keep_quotes, true });
        if (self->count == 0 || s_find_named_header (self, options) != TABLE_NONE) {
            *separator = *candidate;
            return nullptr;
        }
        size_t whole = 0;
        for (size_t row = 0; row < self->count; row++)
            whole += !s_is_split (&self->rows[row], *candidate);
        if (whole == self->count)
            continue;
        if (*candidate == '\t' && s_is_split (&self->rows[0], '\t'))
            whole = 0;
        if (whole < fewest) {
            fewest = whole;
            *separator = *candidate;
            is_tied = false;
        } else if (whole == fewest && *separator != '\t')
            is_tied = true;
    }
    if (fewest == SIZE_MAX)
        return "found no tab, comma, semicolon or vertical bar between cells; use --separator or --format "
               "jsonl, or convert the file as `man zgrid` describes under IMPORT FORMATS";
    return is_tied ? "cannot tell which character separates the cells; choose one with --separator, such as "
                     "--separator ';'"
                   : nullptr;
}

//  ------------------------------------------------------------------------------------------------

static bool
s_has_space_after_separators (const csv_row_t *row)
{
    for (size_t column = 1; column < csv_width (row); column++) {
        bytes_t cell = csv_cell (row, column);
        if (cell.size == 0 || cell.data[0] != ' ')
            return false;
    }
    return csv_width (row) > 1;
}

//  Without a header, the first row that has a separator determines the number of cells. Empty columns at the
//  end do not count.
static size_t
s_data_width (const s_sample_t *self)
{
    size_t cells = csv_count (&self->rows[s_skip_titles (self)]), width = cells < 2 ? 1 : 2;
    for (size_t row = 0; row < self->count; row++)
        if (csv_count (&self->rows[row]) == cells && csv_width (&self->rows[row]) > width)
            width = csv_width (&self->rows[row]);
    return width;
}

//  A tab-separated file holds pairs, unless the options or the header call for a choice of columns.
static bool
s_has_pairs (const table_layout_t *self, const table_options_t *options)
{
    if (self->dialect.separator != '\t' || options->csv || options->key_column || options->value_column)
        return false;
    if (!self->has_header)
        return true;
    const csv_row_t *header = &self->first;
    bool is_standard = s_has_name (header, "key") && s_has_name (header, "value");
    if (s_has_name (header, "key64") || s_has_name (header, "value64"))
        return false;
    if (self->width > 2)
        return options->tabs_in_values && !is_standard;
    return !is_standard || table_find_name (header, "key", 0) == 0;
}

static const char *
s_detect_rows (table_layout_t *self, const table_options_t *options, s_sample_t *sample)
{
    size_t row;
    self->dialect.quotes = !options->keep_quotes;
    s_read_sample (sample, self->dialect);
    if (sample->count == 0)
        return nullptr;
    const char *error = s_find_header (sample, options, &row);
    self->has_header = s_has_header (sample, options);
    if (self->has_header && self->dialect.separator != '\t'
        && s_has_space_after_separators (&sample->rows[row])) {
        self->dialect.skip_spaces = true;
        s_read_sample (sample, self->dialect);
        error = s_find_header (sample, options, &row);
    }
    self->width = self->has_header ? csv_width (&sample->rows[row]) : s_data_width (sample);
    self->first_line = self->skip_lines + sample->places[row].line + 1;
    self->first = sample->rows[row];
    sample->rows[row] = (csv_row_t) {};
    self->pairs = s_has_pairs (self, options);
    if (error || !self->has_header)
        return error;
    self->title_line = row ? self->skip_lines + sample->places[0].line + 1 : 0;
    self->skip_bytes += sample->places[row].end;
    self->skip_lines = self->first_line - 1 + self->first.lines;
    return self->first.error;
}

const char *
table_layout_detect (table_layout_t *self, const table_options_t *options, bytes_t text, bool last)
{
    char named = 0;
    *self = (table_layout_t) { .first_line = 1 };
    self->skip_bytes = s_read_separator_line (text, &named);
    if (named == '\t' && options->keep_quotes) // Such a line is an entry when every byte is to be kept
        self->skip_bytes = 0;
    self->skip_lines = self->skip_bytes > 0;
    s_sample_t sample = { .text = text, .last = last };
    if (self->skip_bytes)
        sample.text = bytes_of (text.data + self->skip_bytes, text.size - self->skip_bytes);
    self->dialect.separator = named;
    if (options->separator)
        self->dialect.separator = options->separator;
    const char *error = self->dialect.separator
                            ? nullptr
                            : s_detect_separator (&sample, options, &self->dialect.separator);
    if (!error)
        error = s_detect_rows (self, options, &sample);
    for (size_t row = 0; row < S_SAMPLE_ROWS; row++)
        csv_clear (&sample.rows[row]);
    return error;
}

void
table_layout_clear (table_layout_t *self)
{
    csv_clear (&self->first);
}
#define S_PREAMBLE_ROWS 6 // Of those, this many may be as wide as the table
