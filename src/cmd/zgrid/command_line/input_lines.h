//  input_lines.h: reads a file as lines, which end in LF or CR LF.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_INPUT_LINES_H_INCLUDED
#define ZGRID_INPUT_LINES_H_INCLUDED

#include <stdio.h>

#include "base/text/text_input.h"
#include "tool.h"

//  Longer lines are skipped: more than the largest value as base64, with its key
#define INPUT_LINES_SIZE_MAX ((size_t) 3 << 29)

typedef struct {
    FILE *file;
    bool live;           // Return lines as they arrive, not when a block is full
    bool splits_at_cr;   // A CR without an LF ends a line too
    bool allows_nul;     // Otherwise a NUL byte is an error
    text_input_t input;  // Its encoding can be set before the first read
    bool ended;          // The file has ended
    char *line;          // Without its line ending
    size_t size;         // Of the line, in bytes
    size_t room;
    uint64_t number;     // Of the line, from 1
    uint64_t bytes;      // Read from the file so far
    bool too_long;       // Longer than INPUT_LINES_SIZE_MAX, or out of memory
    const char *wrong;   // Why the input cannot be read as text. No line follows then
    buf_t text;          // The last block
    size_t at;           // Offset of its unread part
} input_lines_t;

//  Returns the unread text without consuming it. It has at least `wanted` bytes unless the file ends first
//  or cannot be read. *last is true if the file ends with it. The text is valid until the next read.
bytes_t
    lines_peek (input_lines_t *self, size_t wanted, bool *last);

//  Consumes text that lines_peek has returned.
void
    lines_skip (input_lines_t *self, size_t bytes, uint64_t lines);

//  Reads the next line; false: the end of the file, or an error (see ferror).
bool
    lines_next (input_lines_t *self);
void
    lines_clear (input_lines_t *self);

#endif
