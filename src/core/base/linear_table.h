//  linear_table: a hash table that grows and shrinks by one bucket at a time (linear hashing), so that no
//  operation rehashes all items. An iteration can be paused while the table changes. Items begin with a
//  hash_link_t.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LINEAR_TABLE_H_INCLUDED
#define LINEAR_TABLE_H_INCLUDED

#include "hash_table.h"

#define LINEAR_TABLE_END (UINT64_C (1) << 32) // Follows the last position

//  A zeroed table is empty.
typedef struct {
    hash_link_t **buckets;
    uint32_t used, room; // Buckets in use, and allocated
    uint32_t count;
} linear_table_t;

//  Call this before each linear_table_add. Returns false if memory runs out.
bool
linear_table_reserve (linear_table_t *self);
void
linear_table_add (linear_table_t *self, hash_link_t *link);
void
linear_table_remove (linear_table_t *self, hash_link_t *link);
//  Frees the buckets, but not the items.
void
linear_table_clear (linear_table_t *self);

//  Returns the first item with this hash, or NULL. hash_table_next finds the others.
hash_link_t *
linear_table_find (const linear_table_t *self, uint64_t hash);

//  An item's position in an iteration, which does not depend on the size of the table.
uint64_t
linear_table_position (uint64_t hash);

//  Visits the items of one bucket whose positions are at least `from` and below `to`, and returns the
//  position at which to continue. The callback may remove the item that it is given, but must not add any.
typedef void (linear_table_fn) (void *arg, hash_link_t *link);
uint64_t
linear_table_visit (const linear_table_t *self, uint64_t from, uint64_t to, linear_table_fn *visit,
                    void *arg);

#endif
