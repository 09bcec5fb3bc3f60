//  input_tsv: parses a line that has a key, a tab, and a value that extends to the end of the line.
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>
#include <string.h>

#include "base/text/text_input.h"
#include "base/text/utf8.h"
#include "input_entry.h"

//  A cell quoted by a spreadsheet begins and ends with a quotation mark, and has doubled ones within.
//  *doubled: there are some.
static bool
s_is_quoted (zgrid_bytes_t cell, bool *doubled)
{
    const char *text = cell.data;
    *doubled = false;
    if (cell.size < 2 || text[0] != '"' || text[cell.size - 1] != '"')
        return false;
    for (size_t at = 1; at < cell.size - 1; at++) {
        if (text[at] != '"')
            continue;
        if (++at == cell.size - 1 || text[at] != '"')
            return false;
        *doubled = true;
    }
    return true;
}

//  Copies the content without the quotes. False without memory.
static bool
s_unquote (zgrid_bytes_t *cell, void **own)
{
    const char *text = cell->data;
    char *copy = malloc (cell->size + 1);
    size_t size = 0;
    for (size_t at = 1; copy && at < cell->size - 1; at++) {
        copy[size++] = text[at];
        at += text[at] == '"';
    }
    *own = copy;
    if (copy)
        *cell = (zgrid_bytes_t) { copy, size };
    return copy;
}

//  True if a quoted cell continues in the next line.
static bool
s_is_open (zgrid_bytes_t cell)
{
    const char *text = cell.data;
    size_t marks = 0;
    for (size_t at = 0; at < cell.size; at++)
        marks += text[at] == '"';
    return marks % 2 && *text == '"';
}

//  Splits a line at its first tab. Returns false if it has none.
static bool
s_split (input_entry_t *self, bool tabs_in_values, zgrid_bytes_t line)
{
    const char *text = line.data, *tab = line.size ? memchr (text, '\t', line.size) : nullptr;
    if (!tab)
        return false;
    self->key = (zgrid_bytes_t) { text, (size_t) (tab - text) };
    self->value = (zgrid_bytes_t) { tab + 1, line.size - self->key.size - 1 };
    while (!tabs_in_values && self->value.size && tab[self->value.size] == '\t') // Empty further columns
        self->value.size--;
    return true;
}

//  A spreadsheet may have quoted "Rome, Italy", or the quotes may be part of the value. A quoted key or a
//  doubled quote settles that. Sets *is_quoted if the value's quotes must be removed.
static const char *
s_check_value (const input_entry_t *self, quotes_t quotes, bool tabs_in_values, bool *is_quoted)
{
    bool doubled, has_quoted_key = s_is_quoted (self->key, &doubled);
    *is_quoted = quotes != QUOTES_KEEP && s_is_quoted (self->value, &doubled);
    if (*is_quoted && quotes == QUOTES_AUTO && !has_quoted_key && !doubled)
        return "the value is quoted; use --quotes remove if a spreadsheet added the quotes, or --quotes "
               "keep if they are part of the value";
    if (quotes != QUOTES_KEEP && (s_is_open (self->key) || s_is_open (self->value)))
        return "a cell has no closing quote; use --format csv if cells contain line breaks, or --quotes keep "
               "if the quote is part of the cell";
    if (*is_quoted || self->value.size == 0)
        return nullptr;
    if (!tabs_in_values && memchr (self->value.data, '\t', self->value.size))
        return "more than two columns; choose two with --key-column and --value-column, or use --format tsv "
               "if the further tabs are part of the value";
    return nullptr;
}

const char *
input_entry_tsv_ambiguity (quotes_t quotes, bool tabs_in_values, bytes_t line)
{
    input_entry_t entry = { .key = { line.data, line.size } }; // A line without a tab has only a key
    bool is_quoted;
    s_split (&entry, tabs_in_values, entry.key);
    return s_check_value (&entry, quotes, tabs_in_values, &is_quoted);
}

const char *
input_entry_from_tsv (input_entry_t *self, quotes_t quotes, bool tabs_in_values, zgrid_bytes_t line)
{
    const char *text = line.data;
    size_t blank = 0;
    while (blank < line.size && (text[blank] == '\t' || text[blank] == ' '))
        blank++;
    self->blank = blank == line.size;
    if (self->blank)
        return NULL;
    if (!s_split (self, tabs_in_values, line))
        return input_entry_is_json (bytes_of (line.data, line.size))
                   ? "found JSON in a tab-separated file; use --format jsonl to load JSON"
               : memchr (text, ',', line.size) || memchr (text, ';', line.size)
                   ? "no tab between key and value; use --format csv for a CSV file"
                   : "no tab between key and value";
    if (quotes == QUOTES_KEEP)
        return nullptr;
    if (!utf8_is_valid (bytes_of (text, line.size)))
        return INPUT_UNKNOWN_ENCODING ", or use --quotes keep to store the bytes unchanged";
    if (memchr (text, 0, line.size))
        return TEXT_INPUT_NUL ", or use --quotes keep to store the bytes unchanged";
    if (self->key.size == 0)
        return "the key before the tab is empty";
    bool is_quoted, doubled;
    const char *error = s_check_value (self, quotes, tabs_in_values, &is_quoted);
    if (error)
        return error;
    if ((s_is_quoted (self->key, &doubled) && !s_unquote (&self->key, &self->own_key))
        || (is_quoted && !s_unquote (&self->value, &self->own_value)))
        return "out of memory";
    return nullptr;
}
