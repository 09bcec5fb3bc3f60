//  zgrid-terminal: see zgrid-terminal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-terminal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/printable.h"
#include "base/utf8.h"

#define JSON_FLAGS (JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION (6))

bool
terminal_is_attached (FILE *out)
{
    //  The answers are cached, because a dump would otherwise make one system call for each entry.
    static _Atomic int answers[2] = { -1, -1 };
    if (out != stdout && out != stderr)
        return false;
    _Atomic int *answer = &answers[out == stderr];
    if (*answer < 0)
        *answer = isatty (fileno (out));
    return *answer;
}

//  A carriage return alone would let the text after it overwrite the line.
static bool
s_is_layout (const uint8_t *at, size_t left)
{
    return *at == '\t' || *at == '\n' || (*at == '\r' && left > 1 && at[1] == '\n');
}

static void
s_write_escaped (FILE *out, zgrid_bytes_t text, bool json)
{
    const uint8_t *at = text.data;
    for (size_t left = text.size; left;) {
        size_t valid = utf8_sequence (at, left), size = valid ? valid : 1;
        if (printable (at, valid) || s_is_layout (at, left))
            (void) fwrite (at, 1, size, out);
        else if (json)
            fprintf (out, "\\u%04" PRIX32, printable_code_point (at, size));
        else
            for (size_t index = 0; index < size; index++)
                fprintf (out, "\\x%02x", at[index]);
        at += size;
        left -= size;
    }
}

bool
terminal_write (FILE *out, zgrid_bytes_t text)
{
    if (terminal_is_attached (out))
        s_write_escaped (out, text, false);
    else if (text.size)
        (void) fwrite (text.data, 1, text.size, out);
    return !ferror (out);
}

void
terminal_printf (FILE *out, const char *format, ...)
{
    char *text;
    va_list arguments;
    va_start (arguments, format);
    int size = vasprintf (&text, format, arguments);
    va_end (arguments);
    if (size < 0) {
        fputs ("zgrid: out of memory\n", stderr);
        return;
    }
    terminal_write (out, (zgrid_bytes_t) { text, (size_t) size });
    free (text);
}

bool
terminal_write_json (FILE *out, const json_t *value)
{
    if (!value)
        return false;
    if (!terminal_is_attached (out))
        return json_dumpf (value, out, JSON_FLAGS) == 0 && putc ('\n', out) != EOF;
    char *text = json_dumps (value, JSON_FLAGS);
    if (!text)
        return false;
    s_write_escaped (out, zgrid_str (text), true);
    free (text);
    return putc ('\n', out) != EOF;
}
