//  buf: see buf.h.
//  SPDX-License-Identifier: MPL-2.0
#include "buf.h"

#include "mem.h"

void
buf_clear (buf_t *self)
{
    mem_free (self->data);
    *self = (buf_t) BUF_INIT;
}

bool
buf_grow (buf_t *self, size_t more)
{
    if (self->failed)
        return false;
    if (self->room - self->size >= more)
        return true;
    size_t room = self->room ? self->room : 256;
    while (room - self->size < more) {
        if (room > SIZE_MAX / 2) {
            self->failed = true;
            return false;
        }
        room *= 2;
    }
    uint8_t *data = mem_resize (self->data, room);
    if (!data) {
        self->failed = true;
        return false;
    }
    self->data = data;
    self->room = room;
    return true;
}

void
buf_add_and_release (buf_t *self, bytes_t bytes)
{
    const size_t step = 1u << 20;
    for (; bytes.size > step; bytes = bytes_after (bytes, step)) {
        buf_add (self, bytes.data, step);
        mem_release ((void *) (uintptr_t) bytes.data, step);
    }
    buf_add (self, bytes.data, bytes.size);
}

bool
buf_reserve_and_release (buf_t *self, size_t more)
{
    buf_t larger = BUF_INIT;
    if (self->size < MEM_PAGE_MAX || self->room - self->size >= more || self->failed)
        return buf_reserve (self, more);
    self->failed = !buf_reserve (&larger, self->size + more);
    if (self->failed)
        return false;
    buf_add_and_release (&larger, buf_bytes (self));
    buf_discard (self);
    *self = larger;
    return true;
}

void
buf_discard (buf_t *self)
{
    mem_discard (self->data, self->room);
    *self = (buf_t) BUF_INIT;
}
