//  check_table: CSV rows, the detection of a table's layout, and the choice of its columns.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/test.h"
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
        char separator;
        unsigned skipped;
    } cases[] = {
        { "Planet,Moons\nMars,2\n", ',', 1 },
        { "Mars,2\nEarth,1\n", ',', 0 },
        { "port,80\nhost,web\ntype,user\nmode,fast\n", ',', 0 },
        { "Exported,2024-03-01\nkey,value\na,b\n", ',', 2 },
        { "Sorte;Kosten\nApfel;1,5\nBirne;2,5\n", ';', 1 },
        { "sep=|\nid|name\n1|a,b\n", '|', 2 },
        { "Sales report, March\nsku,price\nA1,3\n", ',', 2 },
        { "Stock,,\nExported,2024-03-01,\n,,\nLot,Bin,Weight\n7,A1,3\n8,A2,4\n", ',', 4 },
        { "\"Two\nlines\"\nkey,value\na,b\n", ',', 3 },
        { "a1,\"x\ty\"\na2,z\n", ',', 0 },
        { "Country,2023,Notes,Region\nPeru,1,x,South\n", ',', 1 },
        { "Customer ID\tEmail\n1\ta@example.org\n", '\t', 1 },
        { "Fruit\tHue\napple\tred\nlime\tgreen\n", '\t', 1 },
        { "greeting\thello, you\ncount\t41\nother\t7\n", '\t', 0 },
        { "name\tAnna\nage\t30\nzip\t123\n", '\t', 0 },
        { "key\tvalue\n", '\t', 0 },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        table_layout_t layout;
        const char *error = table_layout_detect (&layout, &(table_options_t) { .csv = false },
                                                 bytes_str (cases[at].text), true);
        ck_assert_msg (!error && layout.dialect.separator == cases[at].separator
                           && layout.skip_lines == cases[at].skipped,
                       "%s: %s, %u skipped", cases[at].text, error ? error : "accepted",
                       (unsigned) layout.skip_lines);
        table_layout_clear (&layout);
    }
}

//  Describes the chosen columns as "KEY VALUE", counting from 1, or else returns the error.
static void
s_choose (const char *text, const char *key, const char *value, char result[400])
{
    const table_options_t options = { .key_column = key, .value_column = value };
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
        { "a;1,5\nb;2,5\n", NULL, NULL, "--separator" },
        { "red,apple\nblue,sky\n", NULL, NULL, "--header" },
        { "Details,Values\nPlanet,Moons\nMars,2\nEarth,1\n", NULL, NULL, "both this row and the next" },
        { "Details,Values\nPlanet,Moons\nMars,2\nEarth,1\n", "Planet", NULL, "1 2" },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        char result[400];
        s_choose (cases[at][0], cases[at][1], cases[at][2], result);
        ck_assert_msg (strstr (result, cases[at][3]), "case %zu: %s", at, result);
    }
}
