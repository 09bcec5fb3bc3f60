//  input_entry.h: turns a line or a row of an imported file into an entry.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_INPUT_ENTRY_H_INCLUDED
#define ZGRID_INPUT_ENTRY_H_INCLUDED

#include "cmd/transfer/copy/copy_elements.h"
#include "cmd/transfer/table/table_columns.h"
#include "cmd/zgrid/command_line/tool.h"

//  The meaning of quotation marks around cells of a loaded table.
typedef enum {
    QUOTES_AUTO,  // Quoted by a spreadsheet, if only that is possible
    QUOTES_KEEP,  // Part of the key or value
    QUOTES_REMOVE // Quoted by a spreadsheet
} quotes_t;

#define INPUT_UNKNOWN_ENCODING                                                                               \
    "the text is not valid UTF-8; save the file as UTF-8, or name its encoding, as in --encoding windows-1252"

//  Marks a string that only looks like an old hash. It is the field `type` in JSON, and in CSV the cell
//  `value` beside `value64`. In RESP, such a string has the command MSET instead of SET.
#define INPUT_STRING_MARK "string"

typedef struct {
    zgrid_bytes_t key, value;
    uint64_t ttl_ms; // 0 if there is none
    bool blank;      // The line holds no entry
    bool is_marked;  // The value has INPUT_STRING_MARK
    //  For a collection, the value holds its elements
    copy_type_t type;
    uint32_t part; // From 1 if the collection spans several lines, and otherwise 0
    bool more;     // Another part follows
    bool is_queue; // The list is a native queue
    //  The memory that the key and the value may point into
    json_t *json;
    void *own_key, *own_value;
    buf_t elements;
} input_entry_t;

//  A CSV file that is being read.
typedef struct {
    table_layout_t layout;
    table_columns_t columns;
    csv_row_t row; // The current row
    buf_t json;    // That row as JSON
} input_table_t;

//  True if the text starts like JSON Lines, or like JSON that was meant as such.
bool
input_entry_is_json (bytes_t text);

//  Each parser fills in an entry that is all zeros. It returns NULL, or an error that is valid until the next
//  call. Clear the entry in both cases.
const char *
input_entry_from_json (input_entry_t *self, const table_options_t *options, bytes_t line);
const char *
input_entry_from_tsv (input_entry_t *self, quotes_t quotes, bool tabs_in_values, zgrid_bytes_t line);
const char *
input_entry_from_row (input_entry_t *self, input_table_t *table);

//  Returns an error if only the user can say what a tab-separated line means, and otherwise nullptr.
const char *
input_entry_tsv_ambiguity (quotes_t quotes, bool tabs_in_values, bytes_t line);

//  Reads the fields of a collection from `json`, and adds their number to *fields. Returns NULL or an error.
const char *
input_entry_read_collection (input_entry_t *self, size_t *fields);

//  Checks a word against one of the types of copy_group_info_t.
[[nodiscard]] bool
input_entry_has_type (bytes_t word, char type);

//  In a RESP dump, an entry consists of several commands.
typedef struct {
    const bytes_t *words;
    uint32_t count;
} input_command_t;

typedef enum {
    INPUT_UNRELATED, // The command has another key, or the entry has none yet
    INPUT_REPLACES,  // It starts a new entry with the same key
    INPUT_EXTENDS,   // It adds elements
    INPUT_ENDS       // It sets the TTL
} input_relation_t;

[[nodiscard]] bool
input_entry_is_resp (bytes_t text);
[[nodiscard]] input_relation_t
input_entry_relation (const input_entry_t *self, input_command_t command);

//  Clear the entry first if the command is unrelated to it or replaces it. Returns nullptr or an error.
[[nodiscard]] const char *
input_entry_add_command (input_entry_t *self, input_command_t command, uint64_t unix_now);

//  Formats an error for a parser to return.
const char *
input_entry_error (const char *format, ...) __attribute__ ((format (printf, 1, 2)));

//  Sets the TTL from the number in a ttl_ms field. Returns NULL or an error.
const char *
input_entry_set_ttl (input_entry_t *self, bytes_t number);

//  Decodes the field `name`64 into new memory. Returns NULL or an error.
const char *
input_entry_decode (const char *name, bytes_t base64, zgrid_bytes_t *bytes, void **own);

//  Older dumps hold some hashes as strings (data/old_formats/old_hash.h). Call this for a value from a dump
//  unless it is marked with INPUT_STRING_MARK. Returns NULL or an error.
const char *
input_entry_convert_old_hash (input_entry_t *self);

void
input_entry_clear (input_entry_t *self);
void
input_table_clear (input_table_t *self);

#endif
