//  lock_impl: shared by lock*.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOCK_IMPL_H_INCLUDED
#define LOCK_IMPL_H_INCLUDED

#include "lock.h"

//  lock.c: finds or creates a lock. NULL if out of memory.
lock_t *
    lock_make (locks_t *self, bytes_t map, bytes_t key);
//  Appends a waiter to the queue. The request is NULL if it has no session. Returns NULL if out of memory.
waiter_t *
    lock_add_waiter (locks_t *self, lock_t *lock, uint64_t number, const lock_request_t *request);
//  Sets a lock's floor, or removes it if `fence` is 0.
void
lock_set_fence (locks_t *self, lock_t *lock, uint64_t fence, uint64_t ends, uint64_t seq, uint64_t now);
//  Takes the clock and the allowance from a log entry or a snapshot.
void
locks_set_clock (locks_t *self, locks_clock_t clock, uint64_t allowance);
//  Frees an allocated table with all its locks, in small steps if it has a queue for that.
void
locks_free_retired (locks_t *self);
//  Adds or replaces a keep record. Returns false if out of memory.
bool
lock_store_keep_record (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now);

//  lock_code.c: the parts of locks_encode.
void
locks_encode_head (const locks_t *self, uint64_t seq, locks_format_t format, uint32_t names, buf_t *out);
void
lock_encode (const lock_t *lock, locks_format_t format, uint64_t now, buf_t *out);
//  An upper bound for both formats.
size_t
lock_encoded_size (const lock_t *lock);

#endif
