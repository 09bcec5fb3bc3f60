//  lock_reader: see lock_reader.h.
//  SPDX-License-Identifier: MPL-2.0
#include "lock_reader.h"

#include "base/fault_rules.h"
#include "base/mem.h"
#include "lock_impl.h"

#define S_STEP_BUCKETS 16384

static void
s_take_over (const locks_t *locks)
{
    locks_t *retired = locks->readers->spare;
    locks->readers->spare = NULL;
    *retired = *locks;
    retired->is_retired = true;
    for (lock_reader_t *reader = locks->readers; reader; reader = reader->next)
        reader->locks = retired;
}

static bool
s_needs (const lock_reader_t *self, const lock_t *lock)
{
    return lock->generation < self->generation && linear_table_position (lock->hash) >= self->position
           && !(self->format == LOCKS_FOR_BACKUP && lock->ttl);
}

static void
s_add (void *arg, linear_link_t *link)
{
    lock_reader_t *self = arg;
    if (!s_needs (self, (const lock_t *) link))
        return;
    lock_encode ((const lock_t *) link, self->format, self->now, &self->encoded);
    self->left--;
}

static bool
s_preserve (const locks_t *locks, lock_t *lock)
{
    for (lock_reader_t *reader = locks->readers; reader; reader = reader->next)
        if (s_needs (reader, lock) && !buf_reserve (&reader->encoded, lock_encoded_size (lock))) {
            reader->encoded.failed = false;
            return false;
        }
    for (lock_reader_t *reader = locks->readers; reader && !LEFT_OUT (lock_preserved); reader = reader->next)
        s_add (reader, &lock->link);
    lock->generation = locks->generation;
    return true;
}

bool
lock_reader_open (lock_reader_t *self, locks_t *locks, uint64_t seq, locks_format_t format, uint64_t now)
{
    bool skips_kept = format == LOCKS_FOR_BACKUP;
    *self = (lock_reader_t) { .locks = locks,
                              .next = locks->readers,
                              .spare = mem_alloc (sizeof (locks_t)),
                              .generation = ++locks->generation,
                              .now = now,
                              .format = format,
                              .left = locks->names.count - (skips_kept ? locks->lapses.count : 0),
                              .preserve = s_preserve,
                              .take_over = s_take_over };
    locks->readers = self;
    locks_encode_head (locks, seq, format, self->left, &self->encoded);
    if (!self->spare || self->encoded.failed)
        lock_reader_close (self);
    return lock_reader_is_open (self);
}

void
lock_reader_close (lock_reader_t *self)
{
    locks_t *locks = self->locks;
    if (!locks)
        return;
    lock_reader_t **at = &locks->readers;
    while (*at != self)
        at = &(*at)->next;
    *at = self->next;
    if (locks->is_retired && !locks->readers)
        locks_free_retired (locks);
    mem_free (self->spare);
    buf_clear (&self->encoded);
    *self = (lock_reader_t) { .locks = NULL };
}

//  Returns false if memory runs out, and then changes nothing.
static bool
s_add_bucket (lock_reader_t *self)
{
    size_t size = self->encoded.size;
    uint32_t left = self->left;
    uint64_t next = linear_table_visit (&self->locks->names, self->position, LINEAR_TABLE_END, s_add, self);
    if (self->encoded.failed) {
        self->encoded.failed = false;
        self->encoded.size = size;
        self->left = left;
        return false;
    }
    self->position = next;
    return true;
}

void
lock_reader_read (lock_reader_t *self, size_t most, buf_t *out)
{
    buf_t *encoded = &self->encoded;
    for (unsigned count = 0; count < S_STEP_BUCKETS && self->left && self->position < LINEAR_TABLE_END
                             && encoded->size - self->returned < most && !out->failed;
         count++)
        out->failed = !s_add_bucket (self);
    size_t size = sooner (encoded->size - self->returned, most);
    buf_add (out, encoded->data + self->returned, size);
    if (out->failed)
        return;
    self->returned += size;
    if (encoded->size - self->returned <= most) {
        encoded->size -= self->returned;
        memmove (encoded->data, encoded->data + self->returned, encoded->size);
        self->returned = 0;
    }
    if (encoded->size == 0 && (self->left == 0 || self->position == LINEAR_TABLE_END))
        lock_reader_close (self);
}
