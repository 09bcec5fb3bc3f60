//  text_lines: see text_lines.h.
//  SPDX-License-Identifier: MPL-2.0
#include "text_lines.h"

#include <sodium.h>

#include "text.h"
#include "text_input.h"
#include "utf8.h"

#define S_DOS_END 0x1a // The last character of files that DOS programs saved

const char *
text_lines_open (text_lines_t *self, bytes_t file)
{
    *self = (text_lines_t) { .text = BUF_INIT };
    text_input_t input = {};
    //  A growing buffer would leave copies of secrets behind. UTF-16 grows by at most a half
    if (!buf_reserve (&self->text, file.size + file.size / 2 + 32))
        return NULL;
    const char *wrong = text_input_decode (&input, file, true, &self->text);
    text_input_clear (&input);
    //  Callers report this for the first line. text_lines_fault finds a NUL in a later one
    bytes_t text = buf_bytes (&self->text), first = bytes_cut (&text, '\n');
    if (!wrong && first.size && memchr (first.data, 0, first.size))
        wrong = TEXT_INPUT_NUL;
    return self->text.failed ? NULL : wrong;
}

bool
text_lines_next (text_lines_t *self, bytes_t *line)
{
    bytes_t text = buf_bytes (&self->text);
    if (self->at >= text.size)
        return false;
    const uint8_t *start = text.data + self->at;
    size_t size = 0, left = text.size - self->at;
    while (size < left && start[size] != '\n' && start[size] != '\r')
        size++;
    self->at += size + (size + 1 < left && start[size] == '\r' && start[size + 1] == '\n' ? 2 : 1);
    self->line++;
    *line = text_input_unmark (bytes_of (start, size));
    if (line->size == 1 && line->data[0] == S_DOS_END)
        line->size = 0;
    return true;
}

void
text_lines_close (text_lines_t *self)
{
    sodium_memzero (self->text.data, self->text.room);
    buf_clear (&self->text);
}

size_t
text_lines_fault (bytes_t line)
{
    for (size_t at = 0; at < line.size;) {
        size_t size = utf8_sequence (line.data + at, line.size - at);
        if (size == 0 || (line.data[at] < 0x20 && line.data[at] != '\t') || line.data[at] == 0x7f)
            return at + 1;
        at += size;
    }
    return 0;
}

void
text_lines_explain (buf_t *out, bytes_t line, size_t column)
{
    size_t at = column - 1;
    text_printf (out, "invalid byte 0x%02x in column %zu%s", (unsigned) line.data[at], column,
                 utf8_sequence (line.data + at, line.size - at) ? "" : "; save the file as UTF-8");
}

bytes_t
text_lines_word (bytes_t *line)
{
    size_t from = 0, to;
    while (from < line->size && text_is_space (line->data[from]))
        from++;
    for (to = from; to < line->size && !text_is_space (line->data[to]);)
        to++;
    bytes_t word = bytes_of (line->data + from, to - from);
    *line = bytes_of (line->data + to, line->size - to);
    return word;
}
