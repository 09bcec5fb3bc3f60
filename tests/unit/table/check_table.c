//  check_table: CSV rows, the detection of a table's layout, and the choice of its columns.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/test.h"
#include "base/text/text.h"
#include "cmd/transfer/table/table_columns.h"

static const csv_dialect_t s_commas = { .separator = ',', .quotes = true };

TEST (a_row_is_complete_only_after_its_line_ending)
{
    const char *text = "a,\"b,\"\"c\"\"\r\nd\" ,5\" nail,\r\nnext";
    size_t size = strlen (text) - strlen ("next");
    csv_row_t row = { .lines = 0 };
    for (size_t part = 0; part < size; part++)
        ck_assert_uint_eq (csv_read (&row, s_commas, bytes_of (text, part), false), 0);
    ck_assert_uint_eq (csv_read (&row, s_commas, bytes_str (text), false), size);
    ck_assert (!row.error && row.lines == 2 && csv_count (&row) == 4 && csv_width (&row) == 3);
    ck_assert (bytes_equal (csv_cell (&row, 1), bytes_str ("b,\"c\"\r\nd")));
    ck_assert (bytes_equal (csv_cell (&row, 2), bytes_str ("5\" nail")));
    csv_clear (&row);
}

TEST (cells_that_a_spreadsheet_would_change_get_an_apostrophe)
{
    static const char *const cases[][2] = {
        { "", "" },
        { "42", "42" },
        { "0", "0" },
        { "A100", "A100" },
        { "May", "May" },
        { "=A1", "'=A1" },
        { "007", "'007" },
        { "1.50", "'1.50" },
        { "1e5", "'1e5" },
        { "1-2", "'1-2" },
        { "SEPT2", "'SEPT2" },
        { "True", "'True" },
        { "'a", "''a" },
        { " =1", "' =1" },
        { "a\"", "\"a\"\"\"" },
        { "@a;b", "\"'@a;b\"" },
        { "123456789012", "'123456789012" },
    };
    buf_t out = BUF_INIT;
    csv_row_t row = { .lines = 0 };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        buf_reset (&out);
        csv_write_cell (&out, bytes_str (cases[at][0]));
        ck_assert_msg (bytes_equal (buf_bytes (&out), bytes_str (cases[at][1])), "%s", cases[at][0]);
        csv_read (&row, s_commas, buf_bytes (&out), true);
        ck_assert (bytes_equal (csv_unescape (csv_cell (&row, 0)), bytes_str (cases[at][0])));
    }
    csv_clear (&row);
    buf_clear (&out);
}

TEST (the_separator_and_the_rows_above_the_data_are_found)
{
    static const struct {
        const char *text;
        table_header_t header;
        char separator;
        unsigned skipped;
    } cases[] = {
        { "Planet,Moons\nMars,2\n", TABLE_HEADER_YES, ',', 1 },
        { "name,city\nann,Rome\nbob,Oslo\n\ncid,Bern\ndan,Riga\n", TABLE_HEADER_YES, ',', 1 },
        { "Country,2024\nPeru,17\nChad,19\n", TABLE_HEADER_YES, ',', 1 },
        { "2023,2024\nlow,high\nlow,low\n", TABLE_HEADER_YES, ',', 1 },
        { "Mars,2\nEarth,1\n", TABLE_HEADER_NO, ',', 0 },
        { "key,value\na,b\n", TABLE_HEADER_NO, ',', 0 },
        { "Sorte;Kosten\nApfel;1,5\nBirne;2,5\n", TABLE_HEADER_YES, ';', 1 },
        { "sep=|\nid|name\n1|a,b\n", TABLE_HEADER_YES, '|', 2 },
        { "Sales\nsku,price\nA1,3\n", TABLE_HEADER_YES, ',', 2 },
        { "Stock,,\n,,\nLot,Bin,Weight\n7,A1,3\n", TABLE_HEADER_YES, ',', 3 },
        { "\"Two\nlines\"\nkey,value\na,b\n", TABLE_HEADER_AUTO, ',', 3 },
        { "a1,\"x\ty\"\na2,\"z\t\"\n", TABLE_HEADER_NO, ',', 0 },
        { "greeting\thello, you\nno tab, here\n", TABLE_HEADER_NO, '\t', 0 },
        { "Customers, January\n\nkey,value\na,b\n", TABLE_HEADER_AUTO, ',', 3 },
        { "user:1\tAnn\nuser:2\tBob\n", TABLE_HEADER_AUTO, '\t', 0 },
        { "key\tvalue\n", TABLE_HEADER_AUTO, '\t', 1 },
        { TABLE_DUMP_HEADER "\r\nk,\"\na\tb\nc\td\ne\tf\n\",,,\r\n", TABLE_HEADER_AUTO, ',', 1 },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        table_layout_t layout;
        const char *error = table_layout_detect (&layout, &(table_options_t) { .header = cases[at].header },
                                                 bytes_str (cases[at].text), true);
        ck_assert_msg (!error && layout.dialect.separator == cases[at].separator
                           && layout.skip_lines == cases[at].skipped,
                       "%s: %s, %u skipped", cases[at].text, error ? error : "accepted",
                       (unsigned) layout.skip_lines);
        table_layout_clear (&layout);
    }
}

TEST (an_ambiguous_layout_is_rejected_with_the_option_that_settles_it)
{
    static const struct {
        const char *text;
        table_header_t header;
        const char *option;
    } cases[] = {
        { "Planet,Moons\nMars,2\n", TABLE_HEADER_AUTO, "--header" },
        { "Country\t2023\nPeru\t1\n", TABLE_HEADER_AUTO, "--header" },
        { "ann\t1\n", TABLE_HEADER_AUTO, "--header" },
        { "2023,2024\n17,19\n", TABLE_HEADER_AUTO, "--header" },
        { "column1,column2\nuser1,Ann\nuser2,Bob\n", TABLE_HEADER_AUTO, "--header" },
        { "Exported,2024-03-01\nkey,value\na,b\n", TABLE_HEADER_AUTO, "--key-column" },
        { "Exported,2024-03-01\nkey,value\na,b\n", TABLE_HEADER_YES, "--key-column" },
        { "Customers, January\n\nname,city\nann,Rome\n", TABLE_HEADER_YES, "--key-column" },
        { "Report,2026-01-01\nname,city\nann,Rome\n", TABLE_HEADER_YES, "--key-column" },
        { "Report\tSales\nid\tname\n1\tAnn\n2\tBob\n", TABLE_HEADER_YES, "--key-column" },
        { "Report,Sales\nPage,1\n\nid,name\nA1,Ann\nA2,Bob\n", TABLE_HEADER_YES, "--key-column" },
        { "Report,Sales\nname,city,note\nann,Rome,\n", TABLE_HEADER_YES, "--key-column" },
        { "name,\nann,1\nbob,2\n", TABLE_HEADER_YES, "--key-column" },
        { "a;1,5\nb;2,5\n", TABLE_HEADER_NO, "--separator" },
        { "A=1\nB=2\n", TABLE_HEADER_NO, "--separator" },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        table_layout_t layout;
        const char *error = table_layout_detect (&layout, &(table_options_t) { .header = cases[at].header },
                                                 bytes_str (cases[at].text), true);
        ck_assert_msg (error && strstr (error, cases[at].option), "%s: %s", cases[at].text,
                       error ? error : "accepted");
        table_layout_clear (&layout);
    }
}

//  Describes the chosen columns as "KEY VALUE", counting from 1, or else returns the error. A table
//  that starts with a digit has no header.
static void
s_choose (const char *text, const char *key, const char *value, char result[400])
{
    const table_options_t options = { .key_column = key,
                                      .value_column = value,
                                      .header = text_is_digit (*text) ? TABLE_HEADER_NO : TABLE_HEADER_YES };
    table_layout_t layout;
    table_columns_t columns;
    buf_t why = BUF_INIT;
    const char *error = table_layout_detect (&layout, &options, bytes_str (text), true);
    if (error)
        snprintf (result, 400, "%s", error);
    else if (!table_columns_select (&columns, &layout, &options, &why))
        snprintf (result, 400, "%.*s", (int) why.size, (const char *) why.data);
    else if (columns.whole_row)
        snprintf (result, 400, "%zu JSON", columns.key + 1);
    else
        snprintf (result, 400, "%zu %zu", columns.key + 1, columns.value + 1);
    table_layout_clear (&layout);
    buf_clear (&why);
}

TEST (columns_are_chosen_or_the_user_is_asked)
{
    static const char *const cases[][4] = {
        { "id,name\n1,a\n", NULL, NULL, "1 2" },
        { "id,name\n1,a\n", "NAME", NULL, "2 1" },
        { "id,name\n1,a\n", NULL, "id", "2 1" },
        { "id,name\n1,a\n", NULL, "*", "1 JSON" },
        { "value\tkey\na\tb\n", NULL, NULL, "2 1" },
        { "title\nx,y,z\na,b,c\n", "z", "1", "3 1" },
        { "1,2,3\n4,5,6\n", "2", NULL, "2 JSON" },
        { "1,2,3\n4,5,6\n", NULL, NULL, "--key-column" },
        { "1,2,3\n4,5,6\n", "4", NULL, "there is no column" },
        { "id,name\n1,a\n", "sku", NULL, "the columns are \"id\", \"name\"" },
        { "id,name,name\n1,a,b\n", "id", NULL, "more than one column" },
        { "id,,2\n1,a,b\n", "id", NULL, "column 2 has no name" },
        { "id,,3\n1,a,b\n", "id", NULL, "1 JSON" },
        { "id,a\xc3,\xa9z\n1,a,b\n", "id", NULL, "the name of column 2 is not text" },
        { "Details,Values\nPlanet,Moons\nMars,2\nEarth,1\n", "Planet", NULL, "1 2" },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        char result[400];
        s_choose (cases[at][0], cases[at][1], cases[at][2], result);
        ck_assert_msg (strstr (result, cases[at][3]), "case %zu: %s", at, result);
    }
}
