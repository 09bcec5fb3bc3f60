//  input_settings: see input_settings.h.
//  SPDX-License-Identifier: MPL-2.0
#include "input_settings.h"

#include <fnmatch.h>

#include "base/text/text.h"
#include "base/text/text_input.h"
#include "input_entry.h"

#define S_SAMPLE_LINES 100
#define S_PIPE "pipe the command below into `zgrid load -`"

//  The commands use Python, because jq 1.6 rounds large integers, and a shell would execute a .env file.
static const input_settings_t s_json = {
    "this is a single JSON object, not one entry on each line; to store each field as an entry, " S_PIPE
    " (to store a one-line object whole, use --key-column)",
    "json,sys", "json.load(sys.stdin.buffer)"
};
static const input_settings_t s_env = {
    "this looks like a .env file; install python3-dotenv, and " S_PIPE
    " (if it is a table, use --format csv)",
    "dotenv,json", "dotenv.dotenv_values(stream=open(0,encoding=\"utf-8-sig\"),interpolate=False)"
};
//  BaseLoader keeps scalars as they are written, so NO does not become false, nor 1.10 become 1.1.
static const input_settings_t s_yaml = { "this looks like YAML; install python3-yaml, and " S_PIPE
                                         " (if it is a table, use --format csv)",
                                         "json,sys,yaml", "yaml.load(sys.stdin.buffer,yaml.BaseLoader)" };

//  The first lines of a file, trimmed, and without comments and blank lines.
typedef struct {
    bytes_t lines[S_SAMPLE_LINES];
    size_t count;
    bool has_tabs;
    bool has_single_cell; // A line has no separator, so it is not a row of a table
} s_sample_t;

static bool
s_contains (bytes_t text, const char *characters)
{
    for (size_t at = 0; at < text.size; at++)
        if (csv_is_one_of (text.data[at], characters))
            return true;
    return false;
}

static void
s_read_sample (s_sample_t *self, bytes_t text)
{
    int line_end = s_contains (text, "\n") ? '\n' : '\r';
    while (text.size && self->count < S_SAMPLE_LINES) {
        bytes_t whole = bytes_cut (&text, line_end), line = text_trim (whole);
        if (line.size == 0 || *line.data == '#' || bytes_is (line, "---") || bytes_is (line, "sep=;")
            || bytes_is (line, "sep=,"))
            continue;
        self->lines[self->count++] = line;
        self->has_tabs |= s_contains (whole, "\t");
        self->has_single_cell |= !s_contains (line, ",;|");
    }
}

//  Removes the name of a setting from the start of the line, and returns it.
static bytes_t
s_take_name (bytes_t *line, const char *punctuation)
{
    bytes_t name = bytes_of (line->data, 0);
    while (name.size < line->size
           && (text_is_alnum (name.data[name.size]) || csv_is_one_of (name.data[name.size], punctuation)))
        name.size++;
    *line = text_trim (bytes_after (*line, name.size));
    return name;
}

//  Returns the variable's name, and leaves its value in the line. The name is empty for any other line.
static bytes_t
s_take_variable (bytes_t *line)
{
    if (bytes_strip_prefix (line, "export "))
        *line = text_trim (*line);
    bytes_t name = s_take_name (line, "_.-");
    return bytes_strip_prefix (line, "=") ? name : bytes_str ("");
}

//  HOSTS=a,b is also a row of two cells. It counts as a variable only if the names are distinct and in upper
//  case, and the equals sign is not Base64 padding. Tables with keys such as id=7 get no warning.
static bool
s_is_env (const s_sample_t *self, bool named, bool expects_table)
{
    bytes_t names[S_SAMPLE_LINES];
    bool conventional = !expects_table;
    for (size_t at = 0; at < self->count; at++) {
        bytes_t value = self->lines[at];
        names[at] = s_take_variable (&value);
        if (names[at].size == 0 || named)
            return names[at].size > 0;
        conventional &= !s_contains (names[at], "abcdefghijklmnopqrstuvwxyz") && value.size
                        && !csv_is_one_of (*value.data, "=,;|");
        for (size_t other = 0; other < at; other++)
            conventional &= !bytes_equal (names[other], names[at]);
    }
    return !self->has_tabs && (self->has_single_cell || conventional);
}

static bool
s_is_yaml (const s_sample_t *self, bool named)
{
    for (size_t at = 0; at < self->count; at++) {
        bytes_t rest = self->lines[at];
        bool is_item = at > 0 && bytes_has_prefix (rest, "- ");
        bool is_pair = s_take_name (&rest, "_.-/<\"' ").size
                       && (bytes_is (rest, ":") || bytes_has_prefix (rest, ": "));
        if (named || !(is_item || is_pair))
            return is_pair;
        if (bytes_is (rest, ": |") || bytes_is (rest, ": |-") || bytes_is (rest, ": >")
            || bytes_is (rest, ": >-"))
            break; // Any text may follow
    }
    return !self->has_tabs && self->has_single_cell;
}

static bool
s_is_json_object (bytes_t text)
{
    json_auto_t *json = json_loadb ((const char *) text.data, text.size, JSON_DECODE_INT_AS_REAL, NULL);
    bool has_key = json_object_get (json, "key") || json_object_get (json, "key64");
    bool has_value = json_object_get (json, "value") || json_object_get (json, "value64")
                     || json_object_get (json, "elements");
    //  A single line with either field is more likely an entry with a mistake, which has its own message.
    bool is_entry = s_contains (text_trim (text), "\r\n") ? has_key && has_value : has_key || has_value;
    return json_object_size (json) > 0 && !is_entry;
}

static bool
s_is_named (const char *path, const char *pattern, const char *alternative)
{
    const char *slash = strrchr (path, '/'), *name = slash ? slash + 1 : path;
    return fnmatch (pattern, name, 0) == 0 || fnmatch (alternative, name, 0) == 0;
}

const input_settings_t *
input_settings_detect (const char *path, bytes_t text, bool expects_table, bool *is_certain)
{
    *is_certain = true;
    text = text_input_unmark (text);
    if (input_entry_is_json (text))
        return s_is_json_object (text) ? &s_json : NULL;
    s_sample_t sample = { .count = 0 };
    s_read_sample (&sample, text);
    if (sample.count == 0 || s_contains (sample.lines[0], "\t") || s_is_named (path, "*.[ct]sv", "*.[CT]SV"))
        return NULL;
    bool has_env_name = s_is_named (path, "*.env", ".env.*");
    if (s_is_env (&sample, has_env_name, expects_table)) {
        *is_certain = has_env_name || sample.has_single_cell;
        return &s_env;
    }
    return s_is_yaml (&sample, s_is_named (path, "*.yaml", "*.yml")) ? &s_yaml : NULL;
}

void
input_settings_command (const input_settings_t *self, const char *path, buf_t *out)
{
    text_printf (out,
                 "python3 -c 'import %s; [print(json.dumps({\"key\":k,\"value\":\"\" if v is None else v})) "
                 "for k,v in %s.items()]'",
                 self->modules, self->parse);
    if (!path)
        return;
    buf_add_text (out, " < '");
    for (; *path; path++)
        if (*path == '\'')
            buf_add_text (out, "'\\''");
        else
            buf_add (out, path, 1);
    buf_add_text (out, "'");
}
