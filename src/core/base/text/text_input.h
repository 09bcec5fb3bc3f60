//  text_input: converts a file to UTF-8 as it is read. A byte order mark selects the encoding. Without one,
//  the file has the encoding that the user named, or else its bytes are passed through unchanged.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TEXT_INPUT_H_INCLUDED
#define TEXT_INPUT_H_INCLUDED

#include <iconv.h>

#include "base/buf.h"

//  The message for a NUL byte. Text has none, but UTF-16 that is read as UTF-8 has one in every line.
#define TEXT_INPUT_NUL                                                                                       \
    "found a NUL byte: the file is not text, or is UTF-16 without a byte order mark; save it as UTF-8"

//  All zeros is the initial state.
typedef struct {
    const char *encoding; // A name that iconv knows, or nullptr. Set it before the first block
    bool started;         // The encoding has been selected
    bool marked;          // A byte order mark selected it
    iconv_t converter;    // nullptr if the bytes are passed through
    buf_t pending;        // An incomplete mark or character at the end of the previous block
} text_input_t;

//  True if iconv can convert from this encoding.
bool
    text_input_knows (const char *encoding);

//  Appends a block of any size to `out`. Returns nullptr, or a message that names the cause. After an
//  error, `out` has the text that precedes it.
[[nodiscard]] const char *
    text_input_decode (text_input_t *self, bytes_t block, bool last, buf_t *out);

void
    text_input_clear (text_input_t *self);

//  Removes byte order marks from the start of a line. Concatenated files have them in the middle.
bytes_t
    text_input_unmark (bytes_t line);

#endif
