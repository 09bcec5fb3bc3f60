//  tool: functions of all commands: exit codes, messages, values.
//  SPDX-License-Identifier: MPL-2.0
#include "tool.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/printable.h"
#include "base/text/quantity.h"
#include "base/text/url.h"
#include "base/text/utf8.h"

#define VALUE_MAX ((size_t) 1 << 30) // More than any server accepts

int
tool_exit_code (int status)
{
    switch (status) {
        case ZGRID_OK:
            return EXIT_DONE;
        case ZGRID_NOTFOUND:
        case ZGRID_EXISTS:
        case ZGRID_MISMATCH:
        case ZGRID_LOCKED:
        case ZGRID_NOSUCHLOCK:
        case ZGRID_FENCED:
            return EXIT_NO;
        case ZGRID_MALFORMED:
            return EXIT_USAGE;
        case ZGRID_TIMEOUT:
        case ZGRID_UNAVAILABLE:
        case ZGRID_MAYBE:
            return EXIT_UNREACHABLE;
        case ZGRID_PARTIAL:
            return EXIT_PARTLY;
        default:
            return EXIT_REFUSED;
    }
}

//  Escapes text for a JSON string; omits it if it is not UTF-8.
static json_t *
s_text (const char *text)
{
    json_t *string = json_string (text);
    return string ? string : json_string ("(invalid UTF-8)");
}

static void
s_print_status (const tool_t *self, const char *status, const char *text, const char *detail)
{
    const char *between = detail && *detail ? ": " : "", *more = detail ? detail : "";
    if (self->nagios) {
        terminal_printf (stdout, "ZGRID %s - %s%s%s\n",
                         strcmp (status, "USAGE") == 0 ? "UNKNOWN" : "CRITICAL", text, between, more);
        return;
    }
    if (!self->json) {
        terminal_printf (stderr, "zgrid: %s%s%s\n", text, between, more);
        return;
    }
    size_t size = strlen (text) + strlen (between) + strlen (more) + 1;
    char *sentence = malloc (size);
    json_t *error = json_object ();
    if (sentence && error) {
        snprintf (sentence, size, "%s%s%s", text, between, more);
        json_object_set_new (error, "error", s_text (sentence));
        json_object_set_new (error, "status", json_string (status));
        terminal_write_json (stderr, error);
    }
    json_decref (error);
    free (sentence);
}

int
tool_fail (const tool_t *self, int status, const char *detail)
{
    const char *text = zgrid_status_text (status);
    //  The library repeats the status's text if it has no details
    size_t size = strlen (text), all = detail ? strlen (detail) : 0;
    bool repeats = all >= size && strcmp (detail + all - size, text) == 0;
    size_t kept = !repeats ? all : all > size + 2 ? all - size - 2 : 0; // Without ": "
    char *own = detail ? strndup (detail, kept) : NULL;
    s_print_status (self, zgrid_status_name (status), text, own);
    free (own);
    return self->nagios ? PLUGIN_CRITICAL : tool_exit_code (status);
}

int
tool_report (const tool_t *self, int status, const char *sentence)
{
    s_print_status (self, zgrid_status_name (status), sentence, NULL);
    return self->nagios ? PLUGIN_CRITICAL : tool_exit_code (status);
}

int
tool_complain (const tool_t *self, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    url_hide_secrets (text);
    s_print_status (self, "USAGE", text, NULL);
    return self->nagios ? PLUGIN_UNKNOWN : EXIT_USAGE;
}

void
tool_warn (const tool_t *self, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    if (!self->json) {
        terminal_printf (stderr, "zgrid: warning: %s\n", text);
        return;
    }
    json_t *warning = json_pack ("{s:o}", "warning", s_text (text));
    terminal_write_json (stderr, warning);
    json_decref (warning);
}

int
tool_print_json (json_t *value)
{
    bool printed = terminal_write_json (stdout, value);
    json_decref (value);
    return printed ? EXIT_DONE : EXIT_PARTLY;
}

int
tool_finish (const tool_t *self, int status)
{
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    return self->json ? tool_print_json (json_pack ("{s:s}", "status", "OK")) : EXIT_DONE;
}

int
tool_finish_integer (const tool_t *self, int status, const char *name, int64_t value)
{
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    return tool_print_json (self->json ? json_pack ("{s:I}", name, (json_int_t) value)
                                       : json_integer (value));
}

int
tool_flush (int code)
{
    bool before = ferror (stdout); // Then errno belongs to another error
    if (fflush (stdout) == 0 && !before)
        return code;
    fprintf (stderr, "zgrid: stdout: %s\n", before ? "the output is incomplete" : strerror (errno));
    return EXIT_PARTLY;
}

static atomic_bool s_stop_requested;

static void
s_on_stop_signal (int number)
{
    (void) number;
    s_stop_requested = true;
    signal (SIGINT, SIG_DFL);
    signal (SIGTERM, SIG_DFL);
}

void
tool_catch_stop_signals (void)
{
    struct sigaction action = { .sa_handler = s_on_stop_signal, .sa_flags = SA_RESTART };
    sigaction (SIGINT, &action, NULL);
    sigaction (SIGTERM, &action, NULL);
}

bool
tool_stop_requested (void)
{
    return s_stop_requested;
}

//  Parses "5", "-5", "+5", and "5.0", which some programs write for integers.
bool
tool_integer (const char *text, int64_t min, int64_t max, int64_t *value)
{
    const char *at = text + (*text == '-' || *text == '+' ? 1 : 0);
    size_t digits = strspn (at, "0123456789");
    const char *end = at + digits;
    if (*end == '.' && end[1])
        end += 1 + strspn (end + 1, "0");
    if (digits == 0 || *end)
        return false;
    errno = 0;
    long long number = strtoll (text, NULL, 10);
    if (errno || number < min || number > max)
        return false;
    *value = number;
    return true;
}

bool
tool_time (const char *text, uint64_t min, uint64_t max, uint64_t *value)
{
    return quantity_read (bytes_str (text), QUANTITY_MS, value) == QUANTITY_OK && *value >= min
           && *value <= max;
}

bool
tool_size (const char *text, uint64_t max, uint64_t *value)
{
    return quantity_read (bytes_str (text), QUANTITY_BYTES, value) == QUANTITY_OK && *value <= max;
}

bool
tool_check_time_unit (const tool_t *self, const char *text)
{
    if (strpbrk (text, "smhdSHD") || !strpbrk (text, "123456789"))
        return true;
    return tool_reject (self, "the time %s has no unit; add ms, s, m, h or d, as in %ss", text, text);
}

//  Reads all of stdin. NULL: see errno.
static char *
s_read_all (size_t *size)
{
    size_t room = 65536;
    char *data = malloc (room);
    *size = 0;
    while (data) {
        size_t more = fread (data + *size, 1, room - *size, stdin);
        *size += more;
        if (ferror (stdin) || *size > VALUE_MAX) {
            errno = ferror (stdin) ? errno : EFBIG;
            free (data);
            return NULL;
        }
        if (more == 0)
            break;
        if (*size == room) {
            char *larger = realloc (data, room * 2);
            if (!larger)
                free (data);
            data = larger;
            room *= 2;
        }
    }
    return data;
}

bool
tool_value (const tool_t *self, const char *operand, zgrid_bytes_t *value, char **own)
{
    *own = NULL;
    if (strcmp (operand, "-") != 0) {
        *value = zgrid_str (operand);
        return true;
    }
    size_t size = 0;
    *own = s_read_all (&size);
    *value = (zgrid_bytes_t) { *own, size };
    if (!*own)
        tool_complain (self, "stdin: %s", strerror (errno));
    return *own;
}

void
tool_write_escaped (FILE *out, zgrid_bytes_t text)
{
    const uint8_t *bytes = text.data;
    bool is_utf8 = utf8_is_valid (bytes_of (bytes, text.size)), terminal = terminal_is_attached (out);
    for (size_t at = 0; at < text.size;) {
        size_t size = is_utf8 ? utf8_sequence (bytes + at, text.size - at) : 1;
        uint32_t point = printable_code_point (bytes + at, size);
        bool control = point < 0x20 || (point >= 0x7f && (point < 0xa0 || !is_utf8));
        bool escape = control || point == '\\' || (terminal && !printable (bytes + at, size));
        for (size_t end = at + size; at < end; at++)
            if (escape)
                fprintf (out, "\\x%02x", bytes[at]);
            else
                putc (bytes[at], out);
    }
}

void
tool_print_escaped (zgrid_bytes_t text)
{
    tool_write_escaped (stdout, text);
}
