//  fuzz_csv: the tables that `zgrid load` reads. The first byte selects the options, and the rest is the
//  file. A row must not depend on how much of the file has been read, a row that is stored as JSON must be
//  valid JSON, and any text that `zgrid dump` writes as a cell must be read back unchanged.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "base/text/text_input.h"
#include "cmd/transfer/input_entry.h"
#include "fuzz.h"

static table_options_t
s_options (uint8_t choice)
{
    static const char *const keys[] = { NULL, "id", "2", NULL }, *const values[] = { NULL, "*", "1", "name" };
    return (table_options_t) { .key_column = keys[choice & 3],
                               .value_column = values[choice >> 2 & 3],
                               .header = (table_header_t) ((choice >> 4 & 3) % 3),
                               .csv = choice & 64,
                               .separator = (choice & 0xb0) == 0xb0 ? ';' : '\0',
                               .keep_quotes = (choice & 0xb0) == 0x80 };
}

static void
s_check_round_trip (bytes_t text)
{
    buf_t line = BUF_INIT;
    csv_row_t row = { .lines = 0 };
    if (text.size == 0 || !csv_is_text (text))
        return;
    csv_write_cell (&line, text);
    buf_add (&line, ",\r\n", 3);
    size_t size = csv_read (&row, (csv_dialect_t) { ',', true, false }, buf_bytes (&line), true);
    assert (size == line.size && !row.error && csv_count (&row) == 2);
    assert (bytes_equal (csv_unescape (csv_cell (&row, 0)), text));
    csv_clear (&row);
    buf_clear (&line);
}

//  The reader must ask for more text, or else find the same row.
static void
s_check_prefix (const input_table_t *table, bytes_t prefix, size_t row_size)
{
    csv_row_t row = { .lines = 0 };
    size_t size = csv_read (&row, table->layout.dialect, prefix, false);
    if (size) {
        assert (size == row_size && row.lines == table->row.lines && row.error == table->row.error);
        assert (bytes_equal (buf_bytes (&row.text), buf_bytes (&table->row.text)));
        assert (bytes_equal (buf_bytes (&row.ends), buf_bytes (&table->row.ends)));
    }
    csv_clear (&row);
}

static void
s_check_entry (input_table_t *table)
{
    input_entry_t entry = { .blank = false };
    const char *error = input_entry_from_row (&entry, table);
    assert (!error || *error);
    if (!error && !entry.blank && table->columns.whole_row) {
        json_t *json = json_loadb (entry.value.data, entry.value.size, JSON_REJECT_DUPLICATES, NULL);
        assert (json_is_object (json));
        json_decref (json);
    }
    input_entry_clear (&entry);
}

static void
s_read_rows (input_table_t *table, bytes_t text)
{
    while (text.size) {
        size_t size = csv_read (&table->row, table->layout.dialect, text, true);
        assert (size > 0 && size <= text.size);
        s_check_prefix (table, bytes_of (text.data, size / 2), size);
        s_check_prefix (table, bytes_of (text.data, size - 1), size);
        s_check_prefix (table, bytes_of (text.data, size), size);
        s_check_entry (table);
        s_check_round_trip (csv_cell (&table->row, 0));
        text = bytes_after (text, size);
    }
}

static void
s_read_table (const table_options_t *options, bytes_t text, bool is_whole)
{
    input_table_t table = { .json = BUF_INIT };
    buf_t why = BUF_INIT;
    const char *error = table_layout_detect (&table.layout, options, text, is_whole);
    assert (error ? *error : table.layout.skip_bytes <= text.size);
    if (!error && !table.layout.pairs && csv_count (&table.layout.first)) {
        if (table_columns_select (&table.columns, &table.layout, options, &why))
            s_read_rows (&table, bytes_after (text, table.layout.skip_bytes));
        else
            assert (why.size > 0);
    }
    input_table_clear (&table);
    buf_clear (&why);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    table_options_t options = s_options (data[0]);
    text_input_t input = {};
    buf_t text = BUF_INIT;
    bool is_whole = !text_input_decode (&input, bytes_of (data + 1, size - 1), true, &text);
    text_input_clear (&input);
    s_read_table (&options, buf_bytes (&text), is_whole);
    s_check_round_trip (buf_bytes (&text));
    buf_clear (&text);
    return 0;
}
