//  session_table: see session_table.h.
//  SPDX-License-Identifier: MPL-2.0
#include "session_table.h"

#include "base/hash.h"
#include "base/mem.h"

#define S_HASH_BITS 32
#define S_MOVED_PER_ADD 4 // Buckets
#define S_PACKED_ORDER 1  // Sessions up to this order are stored in blocks
#define S_BLOCK_MAX 256   // Sessions
#define S_BLOCK_STEPS 16  // The cost of freeing a block (lazy_free.h)
#define S_ORDER_MAX 26    // Keeps `first` within its bits; SESSION_WINDOW is far lower
#define S_ID_SIZE (SESSION_SIZE - SESSION_ERA_SIZE)

typedef struct session_block {
    struct session_block *next;
    uint64_t words[];
} session_block_t;

static uint64_t
s_hash (const uint8_t id[S_ID_SIZE])
{
    return hash_mix (bytes_load8 (id) ^ hash_mix (bytes_load8 (id + S_ID_SIZE - 8))) >> S_HASH_BITS;
}

static bool
s_is_unmoved (const session_table_t *self, uint64_t hash)
{
    return self->old_buckets && hash >= self->moved;
}

static unsigned
s_shift (const session_table_t *self, uint64_t hash)
{
    return S_HASH_BITS - self->bits + s_is_unmoved (self, hash);
}

static session_t **
s_bucket (const session_table_t *self, uint64_t hash)
{
    return (s_is_unmoved (self, hash) ? self->old_buckets : self->buckets) + (hash >> s_shift (self, hash));
}

static uint64_t
s_bucket_end (const session_table_t *self, uint64_t hash)
{
    unsigned shift = s_shift (self, hash);
    return ((hash >> shift) + 1) << shift;
}

static void
s_link (session_table_t *self, session_t *session)
{
    session_t **bucket = s_bucket (self, s_hash (session->id));
    session->next = *bucket;
    *bucket = session;
}

static void
s_split_bucket (session_table_t *self)
{
    uint64_t start = self->moved;
    session_t *session = *s_bucket (self, start);
    self->moved = s_bucket_end (self, start);
    session_t **halves = s_bucket (self, start);
    halves[0] = halves[1] = NULL;
    for (session_t *next; session; session = next) {
        next = session->next;
        s_link (self, session);
    }
    if (self->moved < SESSION_TABLE_END)
        return;
    mem_free (self->old_buckets);
    self->old_buckets = NULL;
    self->bytes -= (sizeof (session_t *) << self->bits) / 2;
}

//  Without memory for more buckets, the chains become longer instead.
static void
s_grow (session_table_t *self)
{
    if (!self->old_buckets && self->count >> self->bits && self->bits < S_HASH_BITS) {
        size_t size = sizeof (session_t *) << (self->bits + 1);
        session_t **buckets = mem_alloc (size);
        if (!buckets)
            return;
        self->old_buckets = self->buckets;
        self->buckets = buckets;
        self->bits++;
        self->moved = 0;
        self->bytes += size;
    }
    for (unsigned count = 0; count < S_MOVED_PER_ADD && self->old_buckets; count++)
        s_split_bucket (self);
}

static size_t
s_size (unsigned order)
{
    return sizeof (session_t) + session_capacity (order) * sizeof (session_request_t);
}

static session_t *
s_alloc_packed (session_table_t *self, unsigned order)
{
    session_t *spare = self->spare;
    if (spare && order == S_PACKED_ORDER) {
        self->spare = spare->next;
        return spare;
    }
    if (self->block_left < s_size (order)) {
        //  Blocks grow with the table, because most partitions have only a few sessions.
        size_t sessions = self->count / 8 < S_BLOCK_MAX ? self->count / 8 + 1 : S_BLOCK_MAX;
        session_block_t *block = mem_alloc (sizeof *block + sessions * s_size (S_PACKED_ORDER));
        if (!block)
            return NULL;
        block->next = self->blocks;
        self->blocks = block;
        self->block_left = sessions * s_size (S_PACKED_ORDER);
        self->bytes += sizeof *block + self->block_left;
    }
    self->block_left -= s_size (order);
    return (session_t *) (void *) ((uint8_t *) self->blocks->words + self->block_left);
}

session_table_t *
session_table_new (uint32_t era)
{
    session_table_t *self = mem_alloc (sizeof *self);
    session_t **buckets = self ? mem_alloc_zero (1, sizeof (session_t *)) : NULL;
    if (!buckets) {
        mem_free (self);
        return NULL;
    }
    *self = (session_table_t) { .era = era,
                                .buckets = buckets,
                                .bytes = sizeof *self + sizeof (session_t *) };
    return self;
}

//  Frees one result or one session, or advances to the next bucket.
static void
s_free_next (session_table_t *self)
{
    session_t **bucket = s_bucket (self, self->freed), *session = *bucket;
    if (!session)
        self->freed = s_bucket_end (self, self->freed);
    else if (session->count) {
        const session_request_t *done = &session->done[session->first + --session->count];
        if (done->size > SESSION_RESULT_INLINE)
            mem_free (done->result.block);
    } else {
        *bucket = session->next;
        if (session->order > S_PACKED_ORDER)
            mem_free (session);
    }
}

static bool
s_free_some (lazy_t *item, uint32_t *steps)
{
    session_table_t *self = (session_table_t *) item;
    for (; self->freed < SESSION_TABLE_END && *steps; lazy_spend (steps, 1))
        s_free_next (self);
    for (; self->blocks && *steps; lazy_spend (steps, S_BLOCK_STEPS)) {
        session_block_t *block = self->blocks;
        self->blocks = block->next;
        mem_free (block);
    }
    if (self->freed < SESSION_TABLE_END || self->blocks)
        return false;
    mem_free (self->old_buckets);
    mem_free (self->buckets);
    mem_free (self);
    return true;
}

void
session_table_discard (session_table_t *self, lazy_queue_t *lazy)
{
    lazy_queue_t now = { NULL, NULL };
    lazy_add (lazy ? lazy : &now, &self->lazy, s_free_some);
    lazy_finish (&now);
}

session_t *
session_table_find (const session_table_t *self, const uint8_t id[SESSION_SIZE])
{
    session_t *session = *s_bucket (self, s_hash (id + SESSION_ERA_SIZE));
    while (session && memcmp (session->id, id + SESSION_ERA_SIZE, S_ID_SIZE) != 0)
        session = session->next;
    return session;
}

session_t *
session_table_add (session_table_t *self, const uint8_t id[SESSION_SIZE])
{
    session_t *session = s_alloc_packed (self, S_PACKED_ORDER);
    if (!session)
        return NULL;
    *session = (session_t) { .order = S_PACKED_ORDER };
    memcpy (session->id, id + SESSION_ERA_SIZE, S_ID_SIZE);
    s_grow (self);
    s_link (self, session);
    self->count++;
    return session;
}

session_t *
session_table_resize (session_table_t *self, session_t *session, unsigned order)
{
    if (order > S_ORDER_MAX)
        return NULL;
    session_t *moved = order > S_PACKED_ORDER ? mem_alloc (s_size (order)) : s_alloc_packed (self, order);
    if (!moved)
        return NULL;
    self->bytes += order > S_PACKED_ORDER ? s_size (order) : 0;
    *moved = *session;
    moved->first = 0;
    moved->order = order;
    memcpy (moved->done, session->done + session->first, session->count * sizeof (session_request_t));
    session_t **link = s_bucket (self, s_hash (session->id));
    while (*link != session)
        link = &(*link)->next;
    *link = moved;
    if (session->order > S_PACKED_ORDER) {
        self->bytes -= s_size (session->order);
        mem_free (session);
    } else if (session->order == S_PACKED_ORDER) {
        session->next = self->spare;
        self->spare = session;
    }
    return moved;
}

const session_t *
session_table_next (const session_table_t *self, uint64_t *position)
{
    const session_t *first = *s_bucket (self, *position);
    *position = s_bucket_end (self, *position);
    return first;
}
