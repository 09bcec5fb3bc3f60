//  resp_writer: see resp_writer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "resp_writer.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>

//  Writes type, number and line end. Faster than printf: most replies contain a number.
static void
s_head (resp_writer_t writer, char kind, uint64_t number, bool minus)
{
    char text[32];
    size_t at = sizeof text;
    text[--at] = '\n';
    text[--at] = '\r';
    do
        text[--at] = (char) ('0' + number % 10);
    while (number /= 10);
    if (minus)
        text[--at] = '-';
    if (kind)
        text[--at] = kind;
    buf_add (writer.out, text + at, sizeof text - at);
}

static void
s_line (resp_writer_t writer, const char *kind, bytes_t text)
{
    if (!buf_reserve (writer.out, text.size + 4))
        return;
    buf_add_text (writer.out, kind);
    uint8_t *to = writer.out->data + writer.out->size;
    for (size_t at = 0; at < text.size; at++)
        to[at] = text.data[at] == '\r' || text.data[at] == '\n' ? ' ' : text.data[at];
    writer.out->size += text.size;
    buf_add_text (writer.out, "\r\n");
}

void
resp_write_status (resp_writer_t writer, const char *text)
{
    s_line (writer, "+", bytes_str (text));
}

void
resp_write_error (resp_writer_t writer, const char *text)
{
    s_line (writer, "-", bytes_str (text));
}

void
resp_write_error_bytes (resp_writer_t writer, bytes_t text)
{
    s_line (writer, "-", text);
}

void
resp_write_errorf (resp_writer_t writer, const char *format, ...)
{
    char text[1024];
    va_list list;
    va_start (list, format);
    vsnprintf (text, sizeof text, format, list);
    va_end (list);
    resp_write_error (writer, text);
}

void
resp_write_int (resp_writer_t writer, int64_t number)
{
    s_head (writer, ':', number < 0 ? 0 - (uint64_t) number : (uint64_t) number, number < 0);
}

void
resp_write_bulk (resp_writer_t writer, bytes_t bytes)
{
    if (!buf_reserve (writer.out, bytes.size + 32))
        return;
    s_head (writer, '$', bytes.size, false);
    buf_add (writer.out, bytes.data, bytes.size);
    buf_add_text (writer.out, "\r\n");
}

void
resp_write_text (resp_writer_t writer, const char *text)
{
    resp_write_bulk (writer, bytes_str (text));
}

static void
s_text (resp_writer_t writer, const char *text)
{
    buf_add_text (writer.out, text);
}

void
resp_write_nil (resp_writer_t writer)
{
    s_text (writer, writer.protocol < 3 ? "$-1\r\n" : "_\r\n");
}

void
resp_write_nil_array (resp_writer_t writer)
{
    s_text (writer, writer.protocol < 3 ? "*-1\r\n" : "_\r\n");
}

void
resp_write_bool (resp_writer_t writer, bool yes)
{
    if (writer.protocol < 3)
        resp_write_int (writer, yes);
    else
        s_text (writer, yes ? "#t\r\n" : "#f\r\n");
}

void
resp_write_double (resp_writer_t writer, double number)
{
    char text[40];
    //  Most scores are whole numbers, for which snprintf is much slower.
    if (number >= 1 && number < 1e17 && !islessgreater (number, (double) (int64_t) number)) {
        uint64_t whole = (uint64_t) number, digits = 0;
        for (uint64_t rest = whole; rest; rest /= 10)
            digits++;
        s_head (writer, writer.protocol < 3 ? '$' : ',', writer.protocol < 3 ? digits : whole, false);
        if (writer.protocol < 3)
            s_head (writer, 0, whole, false);
        return;
    }
    if (isinf (number))
        snprintf (text, sizeof text, "%s", number < 0 ? "-inf" : "inf");
    else
        snprintf (text, sizeof text, "%.17g", number);
    if (writer.protocol < 3)
        resp_write_text (writer, text);
    else
        s_line (writer, ",", bytes_str (text));
}

void
resp_write_big_number (resp_writer_t writer, bytes_t digits)
{
    if (writer.protocol < 3)
        s_head (writer, '$', digits.size, false);
    s_line (writer, writer.protocol < 3 ? "" : "(", digits);
}

void
resp_write_verbatim (resp_writer_t writer, const char *format, bytes_t text)
{
    if (writer.protocol < 3) {
        resp_write_bulk (writer, text);
        return;
    }
    if (!buf_reserve (writer.out, text.size + 40))
        return;
    s_head (writer, '=', text.size + 4, false);
    buf_add (writer.out, format, 3);
    buf_add (writer.out, ":", 1);
    buf_add (writer.out, text.data, text.size);
    buf_add_text (writer.out, "\r\n");
}

void
resp_write_array (resp_writer_t writer, uint64_t count)
{
    s_head (writer, '*', count, false);
}

void
resp_write_map (resp_writer_t writer, uint64_t pairs)
{
    s_head (writer, writer.protocol < 3 ? '*' : '%', writer.protocol < 3 ? pairs * 2 : pairs, false);
}

void
resp_write_set (resp_writer_t writer, uint64_t count)
{
    s_head (writer, writer.protocol < 3 ? '*' : '~', count, false);
}

void
resp_write_push (resp_writer_t writer, uint64_t count)
{
    s_head (writer, writer.protocol < 3 ? '*' : '>', count, false);
}
