//  hash_table: a hash table that grows. What it holds begins with a hash_link_t.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HASH_TABLE_H_INCLUDED
#define HASH_TABLE_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "prefetch.h"

typedef struct hash_link {
    struct hash_link *next;
    uint64_t hash;
} hash_link_t;

//  All zero: empty.
typedef struct {
    hash_link_t **buckets;
    uint32_t room, count; // room: a power of two, or 0
} hash_table_t;

//  To be called before hash_table_add. False: out of memory.
bool
    hash_table_reserve (hash_table_t *self);
void
    hash_table_add (hash_table_t *self, hash_link_t *link);
void
    hash_table_remove (hash_table_t *self, hash_link_t *link);
//  Frees the table, and what it holds if there is a function for it.
void
    hash_table_clear (hash_table_t *self, void (*release) (void *held));

//  Iterates in no particular order: begin with *place 0 and NULL. Nothing may be added meanwhile. NULL: the
//  end.
hash_link_t *
    hash_table_each (const hash_table_t *self, size_t *place, const hash_link_t *before);

static inline hash_link_t *
hash_table_same (hash_link_t *link, uint64_t hash)
{
    while (link && link->hash != hash)
        link = link->next;
    return link;
}

//  The first with this hash, and the next one. NULL: no more.
static inline hash_link_t *
hash_table_find (const hash_table_t *self, uint64_t hash)
{
    return self->room ? hash_table_same (self->buckets[hash & (self->room - 1)], hash) : NULL;
}

//  Loads the bucket of a hash. The table must not be empty.
PREFETCH_INLINE void
hash_table_prefetch (const hash_table_t *self, uint64_t hash)
{
    __builtin_prefetch (&self->buckets[hash & (self->room - 1)], 1);
}

static inline hash_link_t *
hash_table_next (const hash_link_t *link)
{
    return hash_table_same (link->next, link->hash);
}

#endif
