//  load: stores a file's entries in a map, with pipelines.
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/hash_table.h"
#include "base/text/text.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/input_lines.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/terminal/progress.h"
#include "data/collections/unswept_hash.h"
#include "host/clocks.h"
#include "redis/protocol/resp_parser.h"
#include "evictions.h"
#include "input_entry.h"
#include "target.h"

#define SHOWN_MAX 20              // Most errors that are printed one by one
#define SAMPLE_BYTES (256u << 10) // The format and the layout are detected in this much text
#define PART_BYTES (1u << 20)     // A larger collection in a RESP dump is stored in parts
#define BLOCK_KEYS 4096           // The hashes of this many keys are allocated together

static struct {
    const char *key_column, *value_column, *header, *separator, *encoding;
    unsigned format, quotes;
    bool allow_duplicates, allow_eviction;
} s_options;

//  In the order of --format
typedef enum { FORMAT_AUTO, FORMAT_CSV, FORMAT_JSONL, FORMAT_TSV, FORMAT_RESP } format_t;

typedef struct key_block {
    struct key_block *previous;
    hash_link_t links[BLOCK_KEYS];
} key_block_t;

typedef struct {
    const tool_t *tool;
    const char *file; // Name
    input_lines_t lines;
    format_t format;
    uint64_t loaded, wrong, refused;
    table_options_t options;
    input_table_t table;
    uint64_t line;                    // The line on which the current entry starts
    bool noted_padding, noted_header; // These notes are printed only once
    hash_table_t key_hashes;          // Of the keys seen so far
    key_block_t *key_blocks;          // The items of that table
    uint64_t duplicates, first_duplicate;
    evictions_t evictions;
    copy_batch_t stored; // The loaded keys, if only they can show evictions
    int first_status;    // Of the first refused record
    bool stopped;        // No server answers: stop
    progress_t progress;
    uint64_t outcomes, unanswered; // Since the last look at them
    copy_target_t target;          // Its limits are read for the first collection
    copy_error_t error;
    bool takes_any_string; // The cluster is known to have converted its old hashes
    const char *refusal;   // Why the map cannot hold collections, or NULL
    //  The collection whose next part is expected
    struct {
        buf_t key;
        copy_type_t type;
        uint32_t part; // The last one that was read, or 0 if no part is expected
        uint64_t line; // Of its first part
        bool failed;   // Its remaining parts are skipped
    } pending;
} load_t;

//  Reports an error in a line, unless there are too many.
static void
s_report (load_t *self, uint64_t number, int status, const char *detail)
{
    uint64_t told = self->wrong + self->refused;
    if (told > SHOWN_MAX)
        return;
    char text[1024];
    const char *more = told == SHOWN_MAX ? " (further errors of this kind are not shown)" : "";
    snprintf (text, sizeof text, "%.400s:%" PRIu64 ": %.500s%s", self->file, number, detail, more);
    if (self->tool->json)
        tool_fail (self->tool, status, text);
    else
        terminal_printf (stderr, "%s\n", text); // File and line first, as editors expect
}

static void
s_refuse (load_t *self, uint64_t number, int status, const char *detail)
{
    if (self->refused++ == 0)
        self->first_status = status;
    s_report (self, number, status, detail);
}

static bool
s_on_outcome (void *arg, const copy_entry_t *entry, const target_outcome_t *outcome)
{
    load_t *self = arg;
    if (outcome->status == ZGRID_OK)
        self->loaded++;
    else
        s_refuse (self, entry->line, outcome->status, outcome->detail);
    //  A queue is never evicted, but its workers may empty it at once.
    if (outcome->status == ZGRID_OK && self->evictions.lacks_statistics && !s_options.allow_eviction
        && !entry->is_queue
        && !copy_batch_add (&self->stored,
                            &(copy_entry_t) { .key = entry->key, .expires_at = entry->expires_at }))
        s_refuse (self, entry->line, ZGRID_NOMEM, "out of memory while checking for evictions");
    self->outcomes++;
    self->unanswered += tool_exit_code (outcome->status) == EXIT_UNREACHABLE;
    return true;
}

//  Looks at the outcomes after a call that may have written. That can fail only for lack of memory.
static void
s_check_writes (load_t *self, bool good)
{
    if (!good)
        s_refuse (self, self->line, self->error.status, self->error.text);
    if (self->outcomes == 0)
        return;
    self->stopped = self->unanswered == self->outcomes;
    self->outcomes = self->unanswered = 0;
    progress_show (&self->progress, self->loaded, self->lines.bytes);
}

//  Reports a decision that was made for the user.
__attribute__ ((format (printf, 3, 4))) static void
s_note (const load_t *self, uint64_t line, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    if (self->tool->json)
        tool_warn (self->tool, "%s:%" PRIu64 ": %s", self->file, line, text);
    else
        terminal_printf (stderr, "%s:%" PRIu64 ": %s\n", self->file, line, text);
}

//  ------------------------------------------------------------------------------------------------
//  Entries

static copy_entry_t
s_page (const load_t *self, const input_entry_t *entry)
{
    uint64_t expires_at = entry->ttl_ms ? copy_expiry ((int64_t) entry->ttl_ms, clocks_ms (CLOCK_MONOTONIC))
                                        : 0;
    return (copy_entry_t) { .key = bytes_of (entry->key.data, entry->key.size),
                            .value = bytes_of (entry->value.data, entry->value.size),
                            .present = true,
                            .expires_at = expires_at,
                            .type = entry->type,
                            .is_queue = entry->is_queue,
                            .line = self->line,
                            .continued = entry->part > 1,
                            .more = entry->more };
}

static void
s_store (load_t *self, const input_entry_t *entry)
{
    copy_entry_t page = s_page (self, entry);
    s_check_writes (self, target_add (&self->target, self->tool->map, &page));
}

//  Gives up on a collection whose next part is missing.
static void
s_end_pending (load_t *self)
{
    if (self->pending.part && !self->pending.failed) {
        self->wrong++;
        s_report (
            self, self->pending.line, ZGRID_MALFORMED,
            "the collection that starts here was not loaded, because one of its parts is missing or invalid");
        collections_abandon (&self->target.collections);
    }
    self->pending.failed = true;
}

//  Returns false if the line must be skipped because an earlier part of its collection was not loaded.
static bool
s_track_parts (load_t *self, const input_entry_t *entry)
{
    bytes_t key = bytes_of (entry->key.data, entry->key.size);
    bool same = self->pending.part && entry->type == self->pending.type
                && bytes_equal (key, buf_bytes (&self->pending.key));
    //  This is how a dump withdraws a collection that was deleted while it was being read
    if (same && entry->part == 0 && entry->value.size == 0)
        collections_abandon (&self->target.collections);
    else if (!same || entry->part != self->pending.part + 1)
        s_end_pending (self);
    if (!same || entry->part <= 1) {
        buf_reset (&self->pending.key);
        buf_add (&self->pending.key, key.data, key.size);
        self->pending.type = entry->type;
        self->pending.line = self->line;
        self->pending.failed = entry->part > 1;
        if (self->pending.failed) {
            self->wrong++;
            s_report (self, self->line, ZGRID_MALFORMED,
                      "this collection was not loaded, because its earlier parts do not precede this line");
        }
    }
    self->pending.part = entry->more ? entry->part : 0;
    return !self->pending.failed;
}

static void
s_store_collection (load_t *self, const input_entry_t *entry)
{
    copy_target_t *target = &self->target;
    if (!s_track_parts (self, entry) || (entry->value.size == 0 && entry->part <= 1))
        return;
    if (!target->value_max) {
        self->stopped = !target_read_limits (target);
        self->refusal = self->stopped ? self->error.text
                                      : target_collection_refusal (target, self->tool->map);
    }
    if (self->refusal) {
        s_refuse (self, self->line, self->stopped ? self->error.status : ZGRID_BADOP, self->refusal);
        self->pending.failed = true;
        return;
    }
    s_store (self, entry);
    self->pending.failed = entry->more && target->discards_pages;
}

//  Until its upgrade is complete, a cluster would take a string that only looks like an old hash for one.
static void
s_store_marked_string (load_t *self, const input_entry_t *entry)
{
    if (!self->takes_any_string) {
        int status;
        json_auto_t *tree = cluster_fetch_current (self->tool->client, self->tool->map, &status);
        self->takes_any_string = !tree || !cluster_has_old_hashes (tree);
    }
    if (self->takes_any_string)
        s_store (self, entry);
    else
        s_refuse (self, self->line, ZGRID_MALFORMED, UNSWEPT_HASH_REFUSAL);
}

//  Stores the entry or reports the error, and clears the entry.
static void
s_accept (load_t *self, input_entry_t *entry, const char *error)
{
    if (error) {
        self->wrong++;
        s_report (self, self->line, ZGRID_MALFORMED, error);
    } else if (entry->type != COPY_STRING)
        s_store_collection (self, entry);
    else if (!entry->blank) {
        s_end_pending (self);
        (entry->is_marked ? s_store_marked_string : s_store) (self, entry);
    }
    input_entry_clear (entry);
}

//  Duplicate keys are a sign that the wrong column was chosen, and they lose rows without any error.
static void
s_track_key (load_t *self, bytes_t key)
{
    uint64_t hash = hash_sum (0, &key, 1);
    if (hash_table_find (&self->key_hashes, hash)) {
        if (self->duplicates++ == 0)
            self->first_duplicate = self->line;
        return;
    }
    uint32_t place = self->key_hashes.count % BLOCK_KEYS;
    key_block_t *block = !hash_table_reserve (&self->key_hashes) ? nullptr
                         : place                                 ? self->key_blocks
                                                                 : malloc (sizeof *block);
    if (!block) {
        s_refuse (self, self->line, ZGRID_NOMEM, "out of memory while checking for duplicate keys");
        return;
    }
    if (place == 0)
        block->previous = self->key_blocks;
    self->key_blocks = block;
    block->links[place].hash = hash;
    hash_table_add (&self->key_hashes, &block->links[place]);
}

static void
s_note_padding (load_t *self, bytes_t key)
{
    if (self->noted_padding || text_trim (key).size == key.size)
        return;
    s_note (self, self->line, "this key starts or ends with white space, which is stored as part of it");
    self->noted_padding = true;
}

//  Concatenated files repeat their header.
static void
s_skip_repeated_header (load_t *self, input_entry_t *entry)
{
    if (!self->noted_header)
        s_note (self, self->line, "skipped a repetition of the header row");
    self->noted_header = entry->blank = true;
}

//  ------------------------------------------------------------------------------------------------
//  Formats with one entry on each line

static const char *
s_parse_line (load_t *self, input_entry_t *entry)
{
    bytes_t text = text_input_unmark (bytes_of (self->lines.line, self->lines.size));
    if (self->lines.too_long)
        return "the line is too long";
    entry->blank = text.size == 0 || (text.size == 1 && *text.data == 0x1a); // DOS ends files with this byte
    if (entry->blank)
        return NULL;
    if (self->format == FORMAT_JSONL)
        return input_entry_from_json (entry, &self->options, text);
    const table_layout_t *layout = &self->table.layout;
    const char *error = input_entry_from_tsv (entry, s_options.quotes, self->options.tabs_in_values,
                                              (zgrid_bytes_t) { text.data, text.size });
    if (error || entry->blank)
        return error;
    bytes_t key = bytes_of (entry->key.data, entry->key.size);
    if (layout->has_header && bytes_equal (key, csv_cell (&layout->first, 0))
        && bytes_equal (bytes_of (entry->value.data, entry->value.size), csv_cell (&layout->first, 1)))
        s_skip_repeated_header (self, entry);
    else if (!self->options.keep_quotes)
        s_note_padding (self, key);
    return NULL;
}

static void
s_load_lines (load_t *self)
{
    while (!self->stopped && lines_next (&self->lines)) {
        input_entry_t entry = { .blank = false };
        self->line = self->lines.number;
        const char *error = s_parse_line (self, &entry);
        if (!error && !entry.blank && self->options.key_column)
            s_track_key (self, bytes_of (entry.key.data, entry.key.size));
        s_accept (self, &entry, error);
    }
}

//  ------------------------------------------------------------------------------------------------
//  CSV

//  Reads the next row. Returns false at the end of the file, or if the file cannot be read.
static bool
s_next_row (load_t *self)
{
    csv_row_t *row = &self->table.row;
    //  Doubling the text keeps the cost of a long row linear
    for (size_t wanted = 1; wanted <= 2 * INPUT_LINES_SIZE_MAX;) {
        bool last;
        bytes_t text = lines_peek (&self->lines, wanted, &last);
        size_t size = csv_read (row, self->table.layout.dialect, text, last);
        if (size) {
            self->line = self->lines.number + 1;
            lines_skip (&self->lines, size, row->lines);
            return true;
        }
        if (text.size < wanted)
            return false;
        wanted = 2 * text.size;
    }
    self->lines.wrong = "the row is too long; check that every quoted cell has a closing quote";
    return false;
}

static const char *
s_parse_row (load_t *self, input_entry_t *entry)
{
    const input_table_t *table = &self->table;
    if (table->layout.has_header && csv_width (&table->row) == table->layout.width
        && bytes_equal (buf_bytes (&table->row.text), buf_bytes (&table->layout.first.text))
        && bytes_equal (csv_cell (&table->row, 0), csv_cell (&table->layout.first, 0))) {
        s_skip_repeated_header (self, entry);
        return NULL;
    }
    const char *error = input_entry_from_row (entry, &self->table);
    if (error || entry->blank)
        return error;
    bytes_t key = bytes_of (entry->key.data, entry->key.size);
    if (!table->columns.escaped)
        s_note_padding (self, key);
    s_track_key (self, key);
    return NULL;
}

static void
s_load_rows (load_t *self)
{
    while (!self->stopped && s_next_row (self)) {
        input_entry_t entry = { .blank = false };
        s_accept (self, &entry, s_parse_row (self, &entry));
    }
}

//  ------------------------------------------------------------------------------------------------
//  RESP

//  Returns false at the end of the file, and after setting lines.wrong. The command stays in the buffer until
//  the next read.
static bool
s_peek_command (load_t *self, resp_t *parser, input_command_t *command, bytes_t *raw)
{
    resp_step_t step = RESP_MORE;
    bytes_t text = {};
    for (bool last = false; step == RESP_MORE && !last && !self->lines.wrong && !ferror (self->lines.file);) {
        text = lines_peek (&self->lines, text.size + 1, &last);
        if (text.size)
            step = *text.data == '*' ? resp_next (parser, text, &raw->size) : RESP_BAD;
    }
    raw->data = text.data;
    if (step == RESP_COMMAND)
        command->words = resp_args (parser, &command->count);
    else if (text.size && !self->lines.wrong)
        self->lines.wrong = step == RESP_MORE ? "the file ends in the middle of a command; copy it again"
                            : step == RESP_NOMEM
                                ? "out of memory"
                                : "this is not a command in RESP; if the file's line endings "
                                  "or encoding were converted, copy it again unchanged";
    return step == RESP_COMMAND;
}

//  Stores the elements so far as one part of a large collection.
static void
s_store_part (load_t *self, input_entry_t *entry)
{
    entry->part++;
    entry->more = true;
    s_store_collection (self, entry);
    entry->more = false;
    buf_reset (&entry->elements);
    entry->value.size = 0;
}

static void
s_end_entry (load_t *self, input_entry_t *entry)
{
    bool is_lone_deletion = entry->blank && entry->own_key && !entry->part;
    entry->part += entry->part > 0;
    if (entry->own_key)
        s_accept (self, entry, is_lone_deletion ? "DEL is not followed by the elements of its key" : nullptr);
}

//  A dump deletes a collection again if it has disappeared or changed while it was being read.
static void
s_withdraw_entry (load_t *self, input_entry_t *entry)
{
    entry->part = 0;
    entry->value.size = 0;
    entry->blank |= entry->type == COPY_STRING;
    s_accept (self, entry, nullptr);
}

//  An entry is stored only when the next one begins, because elements or a TTL may still follow.
static void
s_load_commands (load_t *self)
{
    static const resp_limits_t limits = { INPUT_LINES_SIZE_MAX, 2 * INPUT_LINES_SIZE_MAX, RESP_ARGS_MAX };
    resp_t *parser = resp_new (&limits);
    input_entry_t entry = {};
    input_command_t command;
    bool was_withdrawn = false;
    if (!parser)
        self->lines.wrong = "out of memory";
    for (bytes_t raw;
         !self->stopped && !self->lines.wrong && s_peek_command (self, parser, &command, &raw);) {
        input_relation_t relation = input_entry_relation (&entry, command);
        if (relation == INPUT_REPLACES || (relation == INPUT_UNRELATED && was_withdrawn && entry.blank))
            s_withdraw_entry (self, &entry);
        else if (relation == INPUT_UNRELATED)
            s_end_entry (self, &entry);
        else if (relation == INPUT_EXTENDS && entry.elements.size >= PART_BYTES)
            s_store_part (self, &entry);
        was_withdrawn = relation == INPUT_REPLACES;
        self->line = entry.own_key ? self->line : self->lines.number + 1;
        self->lines.wrong = input_entry_add_command (&entry, command, clocks_ms (CLOCK_REALTIME));
        uint64_t lines = 0;
        for (size_t at = 0; at < raw.size; at++)
            lines += raw.data[at] == '\n';
        if (!self->lines.wrong)
            lines_skip (&self->lines, raw.size, lines);
    }
    bool is_whole = !self->lines.wrong && !ferror (self->lines.file);
    if (self->stopped || !entry.own_key || (was_withdrawn && entry.blank) || (!is_whole && entry.part))
        input_entry_clear (&entry);
    else if (is_whole)
        s_end_entry (self, &entry);
    else
        s_accept (self, &entry, "the entry that starts here was not loaded, because it may be incomplete");
    resp_destroy (&parser);
}

//  ------------------------------------------------------------------------------------------------
//  The beginning of the file

static bool
s_refuse_file (const load_t *self, uint64_t line, bytes_t why)
{
    return tool_reject (self->tool, "%s:%" PRIu64 ": %.*s; nothing was loaded", self->file, line,
                        (int) why.size, (const char *) why.data);
}

static void
s_note_layout (const load_t *self)
{
    const table_layout_t *layout = &self->table.layout;
    const table_columns_t *columns = &self->table.columns;
    uint64_t line = layout->first_line;
    if (layout->title_line)
        s_note (self, layout->title_line, "skipped the title above the header row on line %" PRIu64, line);
    if (layout->pairs && layout->has_header && layout->width > 2)
        s_note (
            self, line,
            "the header has %zu columns, but everything after the first tab is stored as the value; choose "
            "columns with --key-column and --value-column",
            layout->width);
    if (layout->dialect.skip_spaces)
        s_note (self, line, "the header has a space after each separator, so such spaces are not stored");
    if (columns->whole_row && !self->options.value_column)
        s_note (self, line, "storing each row as a JSON object; use --value-column to store one cell");
}

//  Returns false if a tab-separated line in the sample can be read in two ways.
static bool
s_examine_pairs (const load_t *self, bytes_t text, bool last)
{
    const table_layout_t *layout = &self->table.layout;
    text = bytes_after (text, layout->skip_bytes);
    for (uint64_t number = layout->skip_lines + 1; text.size; number++) {
        size_t size = 0;
        while (size < text.size && text.data[size] != '\n' && text.data[size] != '\r')
            size++;
        if (size == text.size && !last)
            break;
        const char *error = input_entry_tsv_ambiguity (s_options.quotes, self->options.tabs_in_values,
                                                       text_input_unmark (bytes_of (text.data, size)));
        if (error)
            return s_refuse_file (self, number, bytes_str (error));
        text = bytes_after (text, size);
        if (!bytes_strip_prefix (&text, "\r\r\n") && !bytes_strip_prefix (&text, "\r\n") && text.size)
            text = bytes_after (text, 1);
    }
    return true;
}

static bool
s_examine_table (load_t *self, bytes_t text, bool last)
{
    table_layout_t *layout = &self->table.layout;
    const char *error = table_layout_detect (layout, &self->options, text, last);
    if (error)
        return s_refuse_file (self, layout->first_line, bytes_str (error));
    self->format = layout->pairs ? FORMAT_TSV : FORMAT_CSV;
    buf_t why = BUF_INIT;
    bool good = layout->pairs || csv_count (&layout->first) == 0
                || table_columns_select (&self->table.columns, layout, &self->options, &why)
                || s_refuse_file (self, layout->first_line, buf_bytes (&why));
    size_t ignored = self->table.columns.ignored;
    if (good && ignored) {
        text_printf (&why,
                     "%zu other column%s would be left out; choose the one to store with --value-column, or "
                     "use --value-column '*' to store each row as JSON",
                     ignored, ignored == 1 ? "" : "s");
        good = s_refuse_file (self, layout->first_line, buf_bytes (&why));
    }
    buf_clear (&why);
    good = good && (!layout->pairs || s_examine_pairs (self, text, last));
    if (good)
        s_note_layout (self);
    lines_skip (&self->lines, layout->skip_bytes, layout->skip_lines);
    return good;
}

static bool
s_is_rdb (bytes_t text)
{
    const size_t version_digits = 3;
    return (bytes_strip_prefix (&text, "REDIS0") || bytes_strip_prefix (&text, "VALKEY"))
           && text.size > version_digits && text_is_digit (text.data[version_digits - 1])
           && text.data[version_digits] >= 0xf5;
}

static const char *
s_explain_binary_file (bytes_t text)
{
    if (text.size < 4)
        return NULL;
    if (s_is_rdb (text))
        return "this is an RDB file of Redis or Valkey; copy it with `zgrid import`";
    if (memcmp (text.data, "PK\3\4", 4) == 0 || memcmp (text.data, "\xd0\xcf\x11\xe0", 4) == 0)
        return "this is a workbook or a ZIP archive; save the sheet as CSV";
    if (memcmp (text.data, "\x1f\x8b\x08", 3) == 0)
        return "this file is compressed; unpack it with gunzip";
    return NULL;
}

//  Returns false if the sample has a NUL byte.
static bool
s_examine_text (const load_t *self, bytes_t text)
{
    const uint8_t *nul = text.size ? memchr (text.data, 0, text.size) : nullptr;
    if (!nul)
        return true;
    uint64_t line = 1;
    for (const uint8_t *at = text.data; at < nul; at++)
        line += *at == '\n';
    return s_refuse_file (
        self, line,
        bytes_str (TEXT_INPUT_NUL ", or name its encoding, as in --encoding UTF-16LE or UTF-16BE"));
}

//  Detects the format and skips everything above the entries. Returns false if the user has to decide.
static bool
s_examine (load_t *self)
{
    const tool_t *tool = self->tool;
    bool last;
    bytes_t text = lines_peek (&self->lines, SAMPLE_BYTES, &last);
    if (self->format == FORMAT_AUTO && s_explain_binary_file (text))
        return s_refuse_file (self, 1, bytes_str (s_explain_binary_file (text)));
    if (self->format == FORMAT_AUTO && input_entry_is_resp (text))
        self->format = FORMAT_RESP;
    if (self->format == FORMAT_RESP)
        return !(s_options.key_column || s_options.value_column || s_options.header || s_options.separator
                 || s_options.encoding || s_options.quotes)
               || tool_reject (tool,
                               "options for columns, quotes and encodings have no effect on a RESP dump; "
                               "remove them, or choose another --format. Nothing was loaded");
    if (!self->options.keep_quotes && !s_examine_text (self, text))
        return false;
    if (self->format == FORMAT_AUTO && !s_options.separator && input_entry_is_json (text))
        self->format = FORMAT_JSONL;
    if (self->format != FORMAT_JSONL)
        return s_examine_table (self, text, last);
    const char *const unused[] = { self->options.header == TABLE_HEADER_YES ? "header" : NULL,
                                   s_options.separator ? "separator" : NULL,
                                   s_options.quotes == QUOTES_REMOVE ? "quotes" : NULL };
    for (size_t at = 0; at < sizeof unused / sizeof *unused; at++)
        if (unused[at])
            return tool_reject (
                tool,
                "--%s has no effect on JSON Lines; remove it, or choose another --format. Nothing was loaded",
                unused[at]);
    return true;
}

//  ------------------------------------------------------------------------------------------------

//  Prints the result. Returns the exit code.
static int
s_sum_up (load_t *self, bool is_incomplete)
{
    double seconds = progress_end (&self->progress);
    if (self->tool->json)
        tool_print_json (json_pack ("{s:I, s:I, s:I, s:f}", "loaded", (json_int_t) self->loaded, "wrong",
                                    (json_int_t) self->wrong, "refused", (json_int_t) self->refused,
                                    "seconds", seconds));
    else
        fprintf (stderr,
                 "zgrid: loaded %" PRIu64 " entries in %.2f s (%.0f/s), %" PRIu64 " invalid lines, %" PRIu64
                 " rejected\n",
                 self->loaded, seconds, (double) self->loaded / seconds, self->wrong, self->refused);
    if (self->refused && !self->loaded && !self->wrong)
        return tool_exit_code (self->first_status);
    return self->refused || self->wrong || is_incomplete ? EXIT_PARTLY : EXIT_DONE;
}

static int
s_load (load_t *self)
{
    struct stat info;
    bool known = fstat (fileno (self->lines.file), &info) == 0 && S_ISREG (info.st_mode);
    progress_begin (&self->progress, "loaded", known ? (uint64_t) info.st_size : 0, self->tool->json);
    if (!s_examine (self))
        return EXIT_USAGE;
    self->evictions = evictions_begin (self->tool);
    if (!s_options.allow_eviction && !evictions_are_visible (&self->evictions, self->tool))
        return tool_report (self->tool, ZGRID_DENIED,
                            "nothing was loaded, because the map may evict entries, and this user could not "
                            "find out whether it has; use a key with the monitor or read permission, or add "
                            "--allow-eviction");
    if (self->format == FORMAT_CSV)
        s_load_rows (self);
    else if (self->format == FORMAT_RESP)
        s_load_commands (self);
    else
        s_load_lines (self);
    s_end_pending (self);
    bool broken = ferror (self->lines.file);
    if (broken)
        tool_complain (self->tool, "%s: %s", self->file, strerror (errno));
    if (self->lines.wrong) {
        s_report (self, self->lines.number + 1, ZGRID_MALFORMED, self->lines.wrong);
        s_note (self, self->lines.number + 1, "the rest of the file was not loaded");
        self->wrong++;
    }
    if (!self->stopped)
        s_check_writes (self, target_flush (&self->target, self->tool->map));
    if (self->duplicates)
        s_note (self, self->first_duplicate,
                "this row repeats an earlier key (duplicates found: %" PRIu64
                "); only the last row of each key is kept%s",
                self->duplicates,
                s_options.allow_duplicates ? "" : ", so check --key-column, or add --allow-duplicates");
    if (self->stopped)
        tool_complain (self->tool, "%s: stopped after line %" PRIu64 " because no server is responding",
                       self->file, self->lines.number);
    else if (s_options.allow_eviction)
        evictions_count (&self->evictions, self->tool);
    else if (self->loaded) {
        evictions_await (&self->evictions, self->tool);
        evictions_find_missing (&self->evictions, self->tool, &self->stored);
    }
    bool has_all = self->stopped || !self->loaded
                   || evictions_report (&self->evictions, self->tool, s_options.allow_eviction,
                                        "raise the memory limits and run the command again, or add "
                                        "--allow-eviction");
    return s_sum_up (self, broken || !has_all || (self->duplicates && !s_options.allow_duplicates));
}

//  Returns false after reporting an invalid option.
static bool
s_parse_options (load_t *self)
{
    const tool_t *tool = self->tool;
    const char *header = s_options.header ? s_options.header : "auto", *separator = s_options.separator;
    if (separator && (strcmp (separator, "tab") == 0 || strcmp (separator, "\\t") == 0))
        separator = "\t";
    self->options = (table_options_t) {
        .header = strcmp (header, "yes") == 0  ? TABLE_HEADER_YES
                  : strcmp (header, "no") == 0 ? TABLE_HEADER_NO
                                               : TABLE_HEADER_AUTO,
        .key_column = s_options.key_column,
        .value_column = s_options.value_column,
        .csv = s_options.format == FORMAT_CSV || (separator && s_options.format != FORMAT_TSV),
        .keep_quotes = s_options.quotes == QUOTES_KEEP,
        .tabs_in_values = s_options.quotes == QUOTES_KEEP || s_options.format == FORMAT_TSV,
    };
    self->lines.input.encoding = s_options.encoding;
    self->lines.splits_at_cr = !self->options.keep_quotes;
    self->lines.allows_nul = true; // The parsers report it, so that the lines after it are still loaded
    if (separator || s_options.format == FORMAT_TSV)
        self->options.separator = *(separator ? separator : "\t");
    if (self->options.header == TABLE_HEADER_AUTO && strcmp (header, "auto") != 0)
        tool_complain (tool, "--header must be auto, yes or no, not %s", header);
    else if (separator && (strlen (separator) != 1 || strchr ("\"\r\n", *separator)))
        tool_complain (tool, "--separator must be one ASCII character other than a quote, or the word tab");
    else if (s_options.format == FORMAT_TSV && self->options.separator != '\t')
        tool_complain (tool, "--format tsv is separated by tabs; use --format csv with --separator");
    else if (s_options.encoding && !text_input_knows (s_options.encoding))
        tool_complain (tool, "unknown encoding %s; `iconv --list` prints the known ones", s_options.encoding);
    else
        return true;
    return false;
}

COMMAND (
    load, HELP_MAPS + 4, 1, 1,
    "FILE [--format auto|csv|jsonl|tsv|resp] [--key-column COLUMN] [--value-column COLUMN] [--header "
    "auto|yes|no] [--separator CHARACTER] [--encoding ENCODING] [--quotes auto|keep|remove] "
    "[--allow-duplicates] [--allow-eviction]",
    "Import entries from CSV, JSON Lines, TSV or a dump", .uses_map = true, .is_long = true,
    .examples = "--map users load users.csv --key-column id",
    OPTIONS (CHOICE ("format", "auto|csv|jsonl|tsv|resp", s_options.format, "Input format"),
             CHOICE ("quotes", "auto|keep|remove", s_options.quotes, "How to treat quotes around cells"),
             STRING ("key-column", "COLUMN", s_options.key_column,
                     "Name or number of the column or JSON field that holds the key"),
             STRING ("value-column", "COLUMN", s_options.value_column,
                     "The same for the value; * stores the whole row as JSON"),
             STRING ("header", "auto|yes|no", s_options.header, "Whether the first row names the columns"),
             STRING ("separator", "CHARACTER", s_options.separator,
                     "Character between the cells of a CSV file, or the word tab"),
             STRING ("encoding", "ENCODING", s_options.encoding,
                     "Character encoding of the file, such as windows-1252"),
             FLAG ("allow-duplicates", s_options.allow_duplicates, "Succeed even if rows have the same key"),
             FLAG ("allow-eviction", s_options.allow_eviction, "Succeed even if the map evicts entries")))
{
    load_t *self = calloc (1, sizeof *self);
    if (!self)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    self->tool = tool;
    bool standard = strcmp (tool->operands[0], "-") == 0;
    self->file = standard ? "stdin" : tool->operands[0];
    self->format = s_options.format;
    self->lines.file = standard ? stdin : fopen (self->file, "r");
    bool has_target = target_init (&self->target, tool->client, &self->error);
    self->target.mode = TARGET_LOAD;
    self->target.outcome = s_on_outcome;
    self->target.arg = self;
    int code;
    if (!self->lines.file)
        code = tool_complain (tool, "%s: %s", self->file, strerror (errno));
    else if (!has_target)
        code = tool_fail (tool, ZGRID_NOMEM, NULL);
    else
        code = s_parse_options (self) ? s_load (self) : EXIT_USAGE;
    if (self->lines.file && !standard)
        fclose (self->lines.file);
    target_close (&self->target);
    buf_clear (&self->pending.key);
    lines_clear (&self->lines);
    input_table_clear (&self->table);
    hash_table_clear (&self->key_hashes, NULL);
    for (key_block_t *block; (block = self->key_blocks); free (block))
        self->key_blocks = block->previous;
    copy_batch_clear (&self->stored);
    free (self);
    return code;
}
