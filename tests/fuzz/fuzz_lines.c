//  fuzz_lines: the files with one entry on each line that `zgrid load` reads, which are JSON Lines and
//  tab-separated pairs. The first byte selects the options, and the rest is the file. An entry must have the
//  value that Jansson finds in its line, or exactly the line's bytes if quotes are kept.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <stdlib.h>

#include "cmd/transfer/input_entry.h"
#include "cmd/zgrid/command_line/input_lines.h"
#include "copied_entry.h"
#include "fuzz.h"

//  The product's own code cuts values other than strings out of the line.
static void
s_check_field (const json_t *field, zgrid_bytes_t found)
{
    if (json_is_string (field))
        assert (bytes_equal (bytes_of (json_string_value (field), json_string_length (field)),
                             bytes_of (found.data, found.size)));
    else if (field) {
        json_t *parsed = json_loadb (found.data, found.size,
                                     JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
        assert (json_equal (parsed, field));
        json_decref (parsed);
    }
}

static void
s_read_json (uint8_t choice, bytes_t line)
{
    table_options_t options = { .key_column = choice & 1 ? "id" : NULL,
                                .value_column = choice & 2 ? "name" : NULL };
    input_entry_t entry = { .blank = false };
    const char *error = input_entry_from_json (&entry, &options, line);
    assert (!error || *error);
    if (!error && !entry.blank) {
        s_check_field (json_object_get (entry.json, options.key_column ? "id" : "key"), entry.key);
        if (entry.type == COPY_STRING && (options.value_column || !options.key_column))
            s_check_field (json_object_get (entry.json, options.value_column ? "name" : "value"),
                           entry.value);
        copied_entry_check (NULL,
                            &(copy_entry_t) { .key = bytes_of (entry.key.data, entry.key.size),
                                              .value = bytes_of (entry.value.data, entry.value.size),
                                              .present = true,
                                              .type = entry.type },
                            NULL);
    }
    input_entry_clear (&entry);
}

static void
s_read_pair (quotes_t quotes, bool tabs_in_values, bytes_t line)
{
    input_entry_t entry = { .blank = false };
    const char *error = input_entry_from_tsv (&entry, quotes, tabs_in_values,
                                              (zgrid_bytes_t) { line.data, line.size });
    assert (!error || *error);
    assert (error || entry.blank || quotes == QUOTES_KEEP
            || !input_entry_tsv_ambiguity (quotes, tabs_in_values, line));
    if (!error && !entry.blank && quotes == QUOTES_KEEP && tabs_in_values) {
        assert (bytes_equal (bytes_cut (&line, '\t'), bytes_of (entry.key.data, entry.key.size)));
        assert (bytes_equal (line, bytes_of (entry.value.data, entry.value.size)));
    }
    input_entry_clear (&entry);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    uint8_t *file = malloc (size);
    assert (file);
    memcpy (file, data, size);
    input_lines_t lines = { .file = fmemopen (file + 1, size - 1, "r"),
                            .splits_at_cr = data[0] & 32,
                            .allows_nul = !(data[0] & 64) };
    bool is_last;
    assert (lines.file);
    if (data[0] >= 0xf0)
        lines.input.encoding = data[0] & 8 ? "UTF-8" : "UCS-2LE";
    (void) input_entry_is_json (lines_peek (&lines, size, &is_last));
    while (lines_next (&lines)) {
        bytes_t line = text_input_unmark (bytes_of (lines.line, lines.size));
        if (line.size == 0)
            continue;
        s_read_json (data[0], line);
        s_read_pair ((quotes_t) ((data[0] >> 2 & 3) % 3), !(data[0] & 16), line);
    }
    fclose (lines.file);
    lines_clear (&lines);
    free (file);
    return 0;
}
