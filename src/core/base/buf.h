//  buf: a growing byte buffer. After a failed allocation it ignores further additions, and `failed` is set.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BUF_H_INCLUDED
#define BUF_H_INCLUDED

#include "bytes.h"

typedef struct {
    uint8_t *data;
    size_t size; // Bytes in use
    size_t room; // Bytes allocated
    bool failed; // An allocation failed since the last reset
} buf_t;

#define BUF_INIT { NULL, 0, 0, false }

//  Frees the memory; the buffer may be used again.
void
    buf_clear (buf_t *self);

//  Reserves `more` further bytes. False, and failed set: out of memory.
bool
    buf_grow (buf_t *self, size_t more);

//  Empties the buffer and clears a failure, but keeps the memory.
static inline void
buf_reset (buf_t *self)
{
    self->size = 0;
    self->failed = false;
}

static inline bool
buf_reserve (buf_t *self, size_t more)
{
    if (self->room - self->size >= more && !self->failed)
        return true;
    return buf_grow (self, more);
}

static inline void
buf_add (buf_t *self, const void *data, size_t size)
{
    if (size && buf_reserve (self, size)) {
        memcpy (self->data + self->size, data, size);
        self->size += size;
    }
}

//  Appends a string without its terminating zero.
static inline void
buf_add_text (buf_t *self, const char *text)
{
    buf_add (self, text, strlen (text));
}

//  Frees the memory if the buffer has grown beyond `keep` bytes; its content is lost then.
static inline void
buf_trim (buf_t *self, size_t keep)
{
    if (self->room > keep)
        buf_clear (self);
}

static inline bytes_t
buf_bytes (const buf_t *self)
{
    return bytes_of (self->data, self->size);
}

//  Like buf_add, but returns the memory of `bytes` to the system while it copies them, so that a large block
//  is never held twice. They must have been allocated, and their content is undefined afterward.
void
    buf_add_and_release (buf_t *self, bytes_t bytes);

//  Like buf_reserve, for a buffer that may grow large. It returns the old block to the system while it moves
//  the content, which realloc may not.
bool
buf_reserve_and_release (buf_t *self, size_t more);

//  Like buf_clear, for a buffer that may be large and is not needed again soon (see mem_discard).
void
    buf_discard (buf_t *self);

#endif
