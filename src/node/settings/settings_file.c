//  settings_file: parses the ZPL file.
//
//  ZPL as in CZMQ's zconfig: a section's name at the left edge, its settings indented by four spaces, "name =
//  value", comments after #. zconfig itself is not used, because it accepts unknown and repeated names, cuts
//  values at # silently, and does not keep line numbers. This parser accepts a subset, and returns the same
//  values as zconfig.
//  SPDX-License-Identifier: MPL-2.0
#include "settings_impl.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include <zgrid_error.h>

#include "base/text/text.h"
#include "base/text/text_lines.h"

#define FILE_MAX (1024 * 1024) // Bytes of a file
#define LINE_MAX_BYTES 8192    // Bytes of a line
#define MISTAKES_MAX 50        // Later ones are not reported
#define INDENT 4               // Spaces

typedef struct {
    settings_t *settings;
    const char *file; // Name in messages
    buf_t *why;
    unsigned line; // From 1
    unsigned mistakes;
    bool no_memory;
    const char *section;              // The present one; NULL: none, or an unknown one
    bool any_section;                 // A section has begun, known or not
    unsigned seen[SETTING_LIMIT];     // Line that set it; 0: none
    unsigned sections[SETTING_LIMIT]; // Line where the section of this setting begins; 0: none
    bool in_maps;                     // The current section is `maps`
    unsigned maps_line;               // Line where that section begins; 0: none
    bytes_t map;                      // The current map; its data is NULL before the first one
    unsigned map_seen[MAP_SETTINGS];  // Like `seen`, for the current map
    bool map_defined[VIEW_MAPS_MAX];  // This file has settings for the map at this index
} scan_t;

//  Begins an error message. False: there are too many already.
static bool
s_mistake (scan_t *self)
{
    if (++self->mistakes > MISTAKES_MAX) {
        if (self->mistakes == MISTAKES_MAX + 1)
            text_printf (self->why,
                         "\n"
                         "%s:%u: too many errors; the rest are not shown",
                         self->file, self->line);
        return false;
    }
    text_printf (self->why, "%s%s:%u: ", self->mistakes > 1 ? "\n" : "", self->file, self->line);
    return true;
}

//  Returns false.
static bool
s_report (scan_t *self, const char *sentence)
{
    if (s_mistake (self))
        text_printf (self->why, "%s", sentence);
    return false;
}

bool
settings_is_name_byte (uint8_t byte)
{
    return text_is_alnum (byte) || (byte && strchr ("$-_@.&+/", byte));
}

static void
s_unknown_section (scan_t *self, bytes_t name)
{
    if (!s_mistake (self))
        return;
    text_printf (self->why, "no such section: ");
    text_quote (self->why, name);
    const char *near = settings_section (name, false);
    int setting = near ? -1 : settings_nearest (name);
    if (near)
        text_printf (self->why, "; did you mean %s?", near);
    else if (setting >= 0)
        text_printf (self->why, "; %s belongs in section %s, indented by %d spaces",
                     settings_infos[setting].name, settings_infos[setting].section, INDENT);
}

//  Parses a line at the left edge; `rest` follows the name.
static void
s_section (scan_t *self, bytes_t name, bytes_t rest)
{
    self->any_section = true;
    self->section = settings_section (name, true);
    self->in_maps = self->section && strcmp (self->section, SETTINGS_MAPS) == 0;
    self->map = bytes_of (NULL, 0);
    if (!self->section) {
        s_unknown_section (self, name);
        return;
    }
    if (rest.size && rest.data[0] != '#')
        s_report (self, "unexpected text after the section name");
    unsigned first = 0; // The section's first setting in the list
    while (!self->in_maps && strcmp (settings_infos[first].section, self->section))
        first++;
    unsigned *line = self->in_maps ? &self->maps_line : &self->sections[first];
    if (*line && s_mistake (self))
        text_printf (self->why, "duplicate section %s (first defined on line %u)", self->section, *line);
    if (!*line)
        *line = self->line;
}

//  Typographic quotes: word processors and CJK keyboards produce them.
static bool
s_is_typographic_quote (bytes_t text)
{
    static const char *const quotes[] = {
        "\u201c", "\u201d", "\u201e", "\u2018", "\u2019", "\u00ab", "\u00bb"
    };
    for (size_t at = 0; at < sizeof quotes / sizeof quotes[0]; at++)
        if (text.size >= strlen (quotes[at]) && memcmp (text.data, quotes[at], strlen (quotes[at])) == 0)
            return true;
    return false;
}

//  Invisible spaces, copied from web pages.
static bool
s_has_special_space (bytes_t text)
{
    static const char *const spaces[] = { "\u00a0", "\u202f", "\u200b", "\u3000" };
    for (size_t at = 0; at < sizeof spaces / sizeof spaces[0]; at++)
        if (text.size && memmem (text.data, text.size, spaces[at], strlen (spaces[at])))
            return true;
    return false;
}

//  Extracts the value after '='. False: invalid, and reported.
static bool
s_value (scan_t *self, bytes_t rest, bytes_t *value)
{
    rest = text_trim (rest);
    if (rest.size && (rest.data[0] == '"' || rest.data[0] == '\'')) {
        const uint8_t *end = memchr (rest.data + 1, rest.data[0], rest.size - 1);
        if (!end)
            return s_report (self, "missing closing quote");
        *value = bytes_of (rest.data + 1, (size_t) (end - rest.data - 1));
        bytes_t behind = text_trim (bytes_after (rest, value->size + 2));
        if (behind.size && behind.data[0] != '#')
            return s_report (self, "unexpected text after the closing quote");
        return true;
    }
    if (s_is_typographic_quote (rest))
        return s_report (self, "found a typographic quote; use a plain quote, or none");
    const uint8_t *hash = rest.size ? memchr (rest.data, '#', rest.size) : NULL;
    //  After a space it is a comment; elsewhere it was meant as a part of the value
    if (hash && (hash == rest.data || !text_is_space (hash[-1])))
        return s_report (self, "'#' inside a value starts a comment; put the value in quotes");
    *value = text_trim (hash ? bytes_of (rest.data, (size_t) (hash - rest.data)) : rest);
    if (s_has_special_space (*value))
        return s_report (
            self, "the value contains a non-ASCII space; use a plain space, or put the value in quotes");
    return true;
}

//  Reports the result of an assignment, and frees its error message.
static void
s_report_result (scan_t *self, int status, buf_t *why)
{
    if (status == ZGRID_NOMEM || why->failed)
        self->no_memory = true;
    else if (status && s_mistake (self))
        buf_add (self->why, why->data, why->size);
    buf_clear (why);
}

static void
s_assign (scan_t *self, int id, bytes_t value)
{
    char text[LINE_MAX_BYTES + 1];
    assert (value.size < sizeof text);
    if (value.size)
        memcpy (text, value.data, value.size);
    text[value.size] = 0;
    buf_t why = BUF_INIT;
    int rc = settings_assign (self->settings, (setting_t) id, text, &why);
    if (rc == ZGRID_OK) // The line is known here
        rc = settings_check_address (self->settings, (setting_t) id, &why);
    s_report_result (self, rc, &why);
}

static void
s_removed_setting (scan_t *self, const char *full, bytes_t rest)
{
    char text[LINE_MAX_BYTES + 1];
    bytes_t value = rest;
    if (rest.size && rest.data[0] == '=' && !s_value (self, bytes_after (rest, 1), &value))
        return;
    snprintf (text, sizeof text, "%.*s", (int) value.size, value.size ? (const char *) value.data : "");
    buf_t why = BUF_INIT;
    s_report_result (self, settings_reject_removed (full, text, &why), &why);
}

static void
s_unknown_setting (scan_t *self, bytes_t name, bytes_t rest)
{
    char full[160];
    int shown = (int) (name.size < 100 ? name.size : 100);
    int size = snprintf (full, sizeof full, "%s.%.*s", self->section, shown, (const char *) name.data);
    if (settings_is_removed (full)) {
        s_removed_setting (self, full, rest);
        return;
    }
    if (!s_mistake (self))
        return;
    text_printf (self->why, "no such setting in section %s: ", self->section);
    text_quote (self->why, name);
    int nearest = settings_nearest (bytes_of (full, (size_t) size));
    if (nearest < 0)
        return;
    const setting_info_t *info = &settings_infos[nearest];
    bool here = strcmp (info->section, self->section) == 0;
    text_printf (self->why, "; did you mean %s%s%s?", info->name, here ? "" : ", in section ",
                 here ? "" : info->section);
}

//  Parses a line of a section: "name = value".
static void
s_setting (scan_t *self, bytes_t name, bytes_t rest)
{
    if (!self->section) {
        if (!self->any_section)
            s_report (self, "found a setting before the first section");
        return; // The unknown section was reported already
    }
    int id = -1;
    for (int at = 0; at < SETTING_LIMIT; at++)
        if (strcmp (settings_infos[at].section, self->section) == 0
            && text_same (name, bytes_str (settings_infos[at].name)))
            id = at;
    if (id < 0)
        s_unknown_setting (self, name, rest);
    if (rest.size == 0 || rest.data[0] != '=') {
        if (id >= 0 && s_mistake (self))
            text_printf (self->why, "expected '=' after %s%s", settings_infos[id].name,
                         s_has_special_space (rest) ? "; replace the non-ASCII space with a plain one" : "");
        return;
    }
    bytes_t value;
    if (id < 0 || !s_value (self, bytes_after (rest, 1), &value))
        return;
    if (self->seen[id]) {
        if (s_mistake (self))
            text_printf (self->why, "duplicate setting %s (first set on line %u)", settings_infos[id].full,
                         self->seen[id]);
        return;
    }
    self->seen[id] = self->line;
    s_assign (self, id, value);
}

//  Parses the line that starts a map: its name, or `map = "NAME"` for a name that ZPL does not allow.
static void
s_map (scan_t *self, bytes_t name, bytes_t rest)
{
    self->map = name;
    memset (self->map_seen, 0, sizeof self->map_seen);
    if (rest.size && rest.data[0] == '=' && text_same (name, bytes_str ("map")))
        s_value (self, bytes_after (rest, 1), &self->map);
    else if (rest.size && rest.data[0] != '#')
        s_report (self,
                  "expected only the name of a map; indent its settings by 8 spaces, and write "
                  "map = \"NAME\" if the name contains other characters than letters, digits and $-_@.&+/");
    const map_settings_t *map = settings_find_map (self->settings, self->map);
    if (map && self->map_defined[map - self->settings->maps])
        s_report (self, "duplicate map; put all of its settings in one place");
}

static void
s_map_setting (scan_t *self, bytes_t name, bytes_t rest)
{
    bytes_t value;
    unsigned id = settings_find_map_setting (name);
    if (!self->map.data)
        s_report (self, "found a setting before the name of a map");
    else if (rest.size == 0 || rest.data[0] != '=')
        s_report (self, "expected '=' after the name of the setting");
    else if (id < MAP_SETTINGS && self->map_seen[id]) {
        if (s_mistake (self))
            text_printf (self->why, "duplicate setting %s (first set on line %u)", map_settings_list[id].name,
                         self->map_seen[id]);
    } else if (s_value (self, bytes_after (rest, 1), &value)) {
        buf_t why = BUF_INIT;
        int status = settings_assign_map (self->settings, self->map, name, value, &why);
        s_report_result (self, status, &why);
        if (status != ZGRID_OK)
            return;
        self->map_seen[id] = self->line;
        self->map_defined[settings_find_map (self->settings, self->map) - self->settings->maps] = true;
    }
}

//  True if the line is text; otherwise reports it.
static bool
s_is_text (scan_t *self, bytes_t line)
{
    size_t column = text_lines_fault (line);
    if (column && s_mistake (self))
        text_lines_explain (self->why, line, column);
    return column == 0;
}

static void
s_line (scan_t *self, bytes_t line)
{
    if (line.size > LINE_MAX_BYTES) {
        if (s_mistake (self))
            text_printf (self->why, "the line is %zu bytes long; the maximum is %d", line.size,
                         LINE_MAX_BYTES);
        return;
    }
    if (!s_is_text (self, line))
        return;
    bytes_t rest = text_trim (line);
    if (rest.size == 0 || rest.data[0] == '#')
        return;
    size_t indent = (size_t) (rest.data - line.data);
    if (memchr (line.data, '\t', indent)) {
        s_report (self, "found a tab in the indentation; indent settings by 4 spaces");
        return;
    }
    if (self->in_maps && indent != 0 && indent != INDENT && indent != 2 * INDENT) {
        s_report (self, "indent the name of a map by 4 spaces, and its settings by 8");
        return;
    }
    if (!self->in_maps && indent != 0 && indent != INDENT) {
        if (s_mistake (self))
            text_printf (self->why,
                         "indented by %zu spaces; do not indent sections, and indent settings by %d spaces",
                         indent, INDENT);
        return;
    }
    size_t size = 0;
    while (size < rest.size && settings_is_name_byte (rest.data[size]))
        size++;
    bytes_t name = bytes_of (rest.data, size);
    bytes_t behind = text_trim (bytes_after (rest, size));
    if (size == 0)
        s_report (self, rest.data[0] == '[' ? "write the section name without [ ]"
                        : rest.data[0] >= 0x80
                            ? "expected a name or '#' at the start of the line, found a non-ASCII character"
                            : "expected a name or '#' at the start of the line");
    else if (indent == 0)
        s_section (self, name, behind);
    else if (!self->in_maps)
        s_setting (self, name, behind);
    else if (indent == INDENT)
        s_map (self, name, behind);
    else
        s_map_setting (self, name, behind);
}

static int
s_parse (settings_t *self, const char *file, text_lines_t *lines, buf_t *why)
{
    settings_t *copy = settings_clone (self);
    if (!copy)
        return ZGRID_NOMEM;
    scan_t scan = { .settings = copy, .file = file, .why = why };
    bytes_t line;
    while (text_lines_next (lines, &line)) {
        scan.line = lines->line;
        s_line (&scan, line);
    }
    if (scan.mistakes || scan.no_memory) {
        settings_destroy (&copy);
        return scan.mistakes ? ZGRID_MALFORMED : ZGRID_NOMEM;
    }
    settings_take (self, &copy);
    return ZGRID_OK;
}

int
settings_parse (settings_t *self, const char *file, bytes_t text, buf_t *why)
{
    assert (self && file);
    if (text.size > FILE_MAX) {
        text_printf (why, "%s:1: the file is larger than %d bytes", file, FILE_MAX);
        return ZGRID_MALFORMED;
    }
    text_lines_t lines;
    const char *wrong = text_lines_open (&lines, text);
    int status = lines.text.failed ? ZGRID_NOMEM : ZGRID_MALFORMED;
    if (wrong)
        text_printf (why, "%s:1: %s", file, wrong);
    else if (!lines.text.failed)
        status = s_parse (self, file, &lines, why);
    text_lines_close (&lines);
    return status;
}

//  Reads at most FILE_MAX + 1 bytes. Returns 0 or errno.
static int
s_read (const char *file, buf_t *text)
{
    int fd = open (file, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = 0;
    while (text->size <= FILE_MAX) {
        if (!buf_reserve (text, 65536)) {
            error = ENOMEM;
            break;
        }
        size_t room = FILE_MAX + 1 - text->size;
        ssize_t size = read (fd, text->data + text->size, room < 65536 ? room : 65536);
        if (size == 0)
            break;
        if (size < 0 && errno != EINTR) {
            error = errno;
            break;
        }
        if (size > 0)
            text->size += (size_t) size;
    }
    close (fd);
    return error;
}

int
settings_load (settings_t *self, const char *file, buf_t *why)
{
    assert (self && file);
    buf_t text = BUF_INIT;
    int error = s_read (file, &text);
    int rc;
    if (error == ENOMEM)
        rc = ZGRID_NOMEM;
    else if (error) {
        text_printf (why, "%s: %s", file, strerror (error));
        rc = ZGRID_NOTFOUND;
    } else
        rc = settings_parse (self, file, buf_bytes (&text), why);
    buf_clear (&text);
    return rc;
}
