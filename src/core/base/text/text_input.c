//  text_input: see text_input.h.
//  SPDX-License-Identifier: MPL-2.0
#include "text_input.h"

#include <errno.h>

//  Room for the longest output of one step of iconv, which can be several characters.
static constexpr size_t S_STEP_MAX = 16;

//  UTF-32LE comes first, because its mark starts with that of UTF-16LE.
static const struct {
    const char *bytes;
    size_t size;
    const char *encoding;
} s_marks[] = {
    { "\xff\xfe\0\0", 4, "UTF-32LE" }, { "\0\0\xfe\xff", 4, "UTF-32BE" }, { "\xff\xfe", 2, "UTF-16LE" },
    { "\xfe\xff", 2, "UTF-16BE" },     { "\xef\xbb\xbf", 3, nullptr },
};

static iconv_t
s_open (const char *encoding)
{
    iconv_t converter = iconv_open ("UTF-8", encoding);
    return (intptr_t) converter == -1 ? nullptr : converter;
}

bool
text_input_knows (const char *encoding)
{
    //  For iconv, the empty name means the encoding of the locale
    iconv_t converter = *encoding ? s_open (encoding) : nullptr;
    return converter && iconv_close (converter) == 0;
}

//  Removes the byte order mark and selects its encoding. Returns false if the mark may still be incomplete.
static bool
s_read_mark (text_input_t *self, bytes_t *text, bool last)
{
    for (size_t at = 0; at < sizeof s_marks / sizeof *s_marks; at++) {
        bytes_t mark = bytes_of (s_marks[at].bytes, s_marks[at].size);
        if (text->size < mark.size && !last && bytes_equal (*text, bytes_of (mark.data, text->size)))
            return false;
        if (text->size >= mark.size && bytes_equal (mark, bytes_of (text->data, mark.size))) {
            self->encoding = s_marks[at].encoding;
            self->marked = true;
            *text = bytes_after (*text, mark.size);
            break;
        }
    }
    return true;
}

//  Consumes as much of the text as possible, and returns 0 or iconv's errno. Empty text flushes the
//  converter, which may be holding back a letter that an accent could follow.
static int
s_convert (text_input_t *self, bytes_t *text, buf_t *out)
{
    char *from = text->size ? (char *) (uintptr_t) text->data : nullptr;
    int error = E2BIG;
    while (error == E2BIG && buf_reserve (out, text->size + S_STEP_MAX)) {
        char *to = (char *) out->data + out->size;
        size_t room = out->room - out->size;
        error = iconv (self->converter, &from, &text->size, &to, &room) == (size_t) -1 ? errno : 0;
        out->size = out->room - room;
    }
    text->data = (const uint8_t *) from;
    return error;
}

static const char *
s_decode (text_input_t *self, bytes_t *text, bool last, buf_t *out)
{
    if (!self->started) {
        self->started = s_read_mark (self, text, last);
        if (!self->started)
            return nullptr;
        self->converter = self->encoding ? s_open (self->encoding) : nullptr;
    }
    if (!self->encoding) {
        buf_add (out, text->data, text->size);
        text->size = 0;
        return nullptr;
    }
    if (!self->converter)
        return "this system cannot convert the file's encoding; save it as UTF-8";
    int error = text->size ? s_convert (self, text, out) : 0;
    if (error == 0 && last)
        error = s_convert (self, text, out);
    if (error == EILSEQ)
        return self->marked ? "the text is not valid in the encoding that its byte order mark declares; save "
                              "the file as UTF-8"
                            : "the text is not valid in the encoding given by --encoding";
    if (error == EINVAL && last)
        return "the file ends in the middle of a character; it is truncated, or mixes two encodings";
    return nullptr;
}

const char *
text_input_decode (text_input_t *self, bytes_t block, bool last, buf_t *out)
{
    buf_t joined = self->pending;
    self->pending = (buf_t) BUF_INIT;
    if (joined.size) {
        buf_add (&joined, block.data, block.size);
        block = buf_bytes (&joined);
    }
    const char *error = s_decode (self, &block, last, out);
    if (!error && !last)
        buf_add (&self->pending, block.data, block.size);
    out->failed |= joined.failed || self->pending.failed;
    buf_clear (&joined);
    return out->failed ? "out of memory" : error;
}

void
text_input_clear (text_input_t *self)
{
    if (self->converter)
        iconv_close (self->converter);
    self->converter = nullptr;
    buf_clear (&self->pending);
}

bytes_t
text_input_unmark (bytes_t line)
{
    while (line.size >= 3 && memcmp (line.data, "\xef\xbb\xbf", 3) == 0)
        line = bytes_of (line.data + 3, line.size - 3);
    return line;
}
