//  client_info: see client_info.h.
//  SPDX-License-Identifier: MPL-2.0
#include "client_info.h"

#include <stdio.h>

void
client_info_clear (client_info_t *self)
{
    buf_clear (&self->name);
    buf_clear (&self->library);
    buf_clear (&self->library_version);
}

//  True if the text can be printed as one word of a CLIENT LIST line.
static bool
s_is_plain (bytes_t text)
{
    for (size_t at = 0; at < text.size; at++)
        if (text.data[at] < '!' || text.data[at] > '~')
            return false;
    return true;
}

static const char *
s_copy (buf_t *into, bytes_t text)
{
    if (text.size > CLIENT_NAME_MAX)
        return "ERR Client names cannot be longer than 4096 bytes";
    buf_clear (into);
    buf_add (into, text.data, text.size);
    return into->failed ? "ERR out of memory" : NULL;
}

const char *
client_info_check (bytes_t name)
{
    if (name.size > CLIENT_NAME_MAX)
        return "ERR Client names cannot be longer than 4096 bytes";
    return s_is_plain (name) ? NULL
                             : "ERR Client names cannot contain spaces, newlines or special characters.";
}

const char *
client_info_name (client_info_t *self, bytes_t name)
{
    const char *why = client_info_check (name);
    return why ? why : s_copy (&self->name, name);
}

const char *
client_info_library (client_info_t *self, bytes_t text, const char *what)
{
    bool name = what[4] == 'n';
    if (!s_is_plain (text))
        return name ? "ERR lib-name cannot contain spaces, newlines or special characters."
                    : "ERR lib-ver cannot contain spaces, newlines or special characters.";
    return s_copy (name ? &self->library : &self->library_version, text);
}

void
client_info_line (const client_info_t *self, const client_line_t *line, buf_t *out)
{
    char text[700];
    typedef unsigned long long number_t;
    snprintf (text, sizeof text, "id=%llu addr=%s laddr=%s fd=0 name=", (number_t) line->id, line->address,
              line->local);
    buf_add_text (out, text);
    buf_add (out, self->name.data, self->name.size);
    snprintf (
        text, sizeof text,
        " age=%llu idle=%llu flags=%s db=%u sub=%llu psub=%llu ssub=%llu multi=%lld qbuf=%llu qbuf-free=%llu"
        " argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=%llu oll=0 omem=%llu tot-mem=%llu events=r cmd=%s"
        " user=%s redir=%lld resp=%u lib-name=",
        (number_t) line->age, (number_t) line->idle, line->flags, line->database, (number_t) line->channels,
        (number_t) line->patterns, (number_t) line->shards, (long long) line->queued, (number_t) line->input,
        (number_t) line->input_free, (number_t) line->output, (number_t) line->output,
        (number_t) line->memory, *line->command ? line->command : "NULL", line->user,
        (long long) line->redirect, line->protocol);
    buf_add_text (out, text);
    buf_add (out, self->library.data, self->library.size);
    buf_add_text (out, " lib-ver=");
    buf_add (out, self->library_version.data, self->library_version.size);
    buf_add (out, "\n", 1);
}
