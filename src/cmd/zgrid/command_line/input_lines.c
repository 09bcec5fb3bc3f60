//  input_lines: see input_lines.h.
//  SPDX-License-Identifier: MPL-2.0
#include "input_lines.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

//  Appends to the line, unless it is too long.
static void
s_add (input_lines_t *self, const char *data, size_t size)
{
    if (self->too_long)
        return;
    size_t room = self->room ? self->room : 4096;
    while (room - self->size < size)
        room *= 2;
    char *line = room == self->room                         ? self->line
                 : self->size + size > INPUT_LINES_SIZE_MAX ? NULL
                                                            : realloc (self->line, room);
    if (!line) {
        self->too_long = true;
        self->size = 0;
        return;
    }
    self->line = line;
    self->room = room;
    memcpy (line + self->size, data, size);
    self->size += size;
}

//  Reads a full block, or what a live file has. False: error.
static bool
s_read_block (input_lines_t *self, char *block, size_t room, size_t *size)
{
    if (!self->live) {
        *size = fread (block, 1, room, self->file);
        self->ended = feof (self->file);
        return !ferror (self->file);
    }
    ssize_t got;
    while ((got = read (fileno (self->file), block, room)) < 0 && errno == EINTR)
        ;
    if (got < 0)
        self->wrong = strerror (errno);
    *size = got > 0 ? (size_t) got : 0;
    self->ended = got == 0;
    return got >= 0;
}

//  Appends the next block to the unread text. Returns false at the end of the file or after an error.
static bool
s_fill (input_lines_t *self)
{
    size_t unread = self->text.size - self->at;
    if (unread && self->at)
        memmove (self->text.data, self->text.data + self->at, unread);
    self->text.size = unread;
    self->at = 0;
    while (!self->wrong && !self->ended && self->text.size == unread) {
        char block[65536];
        size_t size;
        if (!s_read_block (self, block, sizeof block, &size))
            return false;
        self->bytes += size;
        self->wrong = text_input_decode (&self->input, bytes_of (block, size), self->ended, &self->text);
    }
    return self->text.size > unread;
}

bytes_t
lines_peek (input_lines_t *self, size_t wanted, bool *last)
{
    while (self->text.size - self->at < wanted && s_fill (self))
        continue;
    *last = self->ended && !self->wrong;
    return bytes_of (self->text.data ? self->text.data + self->at : NULL, self->text.size - self->at);
}

void
lines_skip (input_lines_t *self, size_t bytes, uint64_t lines)
{
    self->at += bytes;
    self->number += lines;
}

//  Consumes the CR that ends a line, and the rest of a CR LF. A file that was converted twice has CR CR LF.
static void
s_skip_cr (input_lines_t *self)
{
    bool last;
    bytes_t text = lines_peek (self, 3, &last);
    self->at += bytes_has_prefix (text, "\r\r\n") ? 3 : bytes_has_prefix (text, "\r\n") ? 2 : 1;
}

bool
lines_next (input_lines_t *self)
{
    self->size = 0;
    self->too_long = false;
    bool any = false, ended = false;
    while (!ended && (self->at < self->text.size || s_fill (self))) {
        const char *start = (const char *) self->text.data + self->at;
        size_t left = self->text.size - self->at;
        const char *lf = memchr (start, '\n', left);
        size_t size = lf ? (size_t) (lf - start) : left;
        const char *cr = self->splits_at_cr ? memchr (start, '\r', size) : nullptr;
        size = cr ? (size_t) (cr - start) : size;
        s_add (self, start, size);
        any = true;
        ended = lf || cr;
        self->at += size;
        if (cr)
            s_skip_cr (self);
        else if (lf)
            self->at++;
    }
    if (self->size && self->line[self->size - 1] == '\r')
        self->size--;
    if (self->size && !self->allows_nul && memchr (self->line, 0, self->size)) {
        self->wrong = TEXT_INPUT_NUL;
        self->at = self->text.size;
        return false;
    }
    //  A line that an error cut short must not be used
    any = any && (ended || (!self->wrong && !ferror (self->file)));
    self->number += any ? 1 : 0;
    return any;
}

void
lines_clear (input_lines_t *self)
{
    free (self->line);
    self->line = NULL;
    self->room = self->size = 0;
    buf_clear (&self->text);
    text_input_clear (&self->input);
}
