//  lock_reader: encodes a lock table as it was at one moment, in small steps, while the table keeps changing.
//  A lock that is about to change is encoded ahead of its turn. The result has the format of locks_encode.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOCK_READER_H_INCLUDED
#define LOCK_READER_H_INCLUDED

#include "lock.h"

//  A zeroed reader is closed. An open one must not be moved.
typedef struct lock_reader {
    locks_t *locks;
    struct lock_reader *next; // Of the same table
    locks_t *spare;           // Takes over the locks if the table is cleared, which therefore cannot fail
    uint64_t generation;      // Locks of this or a later generation have changed since the beginning
    uint64_t position;        // All locks before it are encoded
    uint64_t now;
    locks_format_t format;
    uint32_t left; // Locks that remain to be encoded
    buf_t encoded;
    size_t returned; // How much of `encoded` the caller has
    //  The table calls these on its first reader, and they act for all. `preserve` precedes each change of a
    //  lock, and returns false if memory runs out. `take_over` receives the contents of a cleared table.
    bool (*preserve) (const locks_t *locks, lock_t *lock);
    void (*take_over) (const locks_t *locks);
} lock_reader_t;

//  The arguments are those of locks_encode, but LOCKS_FOR_BACKUP also skips the keep records. Returns false
//  if memory runs out.
bool
lock_reader_open (lock_reader_t *self, locks_t *locks, uint64_t seq, locks_format_t format, uint64_t now);
void
lock_reader_close (lock_reader_t *self);

static inline bool
lock_reader_is_open (const lock_reader_t *self)
{
    return self->locks != NULL;
}

//  Appends up to `most` bytes, possibly none, and closes the reader with the last byte. If memory runs out,
//  it sets out->failed, and the call can be repeated.
void
lock_reader_read (lock_reader_t *self, size_t most, buf_t *out);

#endif
