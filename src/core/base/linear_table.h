//  linear_table: a hash table that grows and shrinks by one bucket at a time (linear hashing), so that no
//  operation rehashes all items. An iteration can be paused while the table changes. Items begin with a
//  linear_link_t.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LINEAR_TABLE_H_INCLUDED
#define LINEAR_TABLE_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

#define LINEAR_TABLE_END (UINT64_C (1) << 32) // Follows the last position

typedef struct linear_link {
    struct linear_link *next;
} linear_link_t;

//  Small items can compute their hash instead of storing it.
typedef uint64_t (linear_hash_fn) (const linear_link_t *link);

//  A zeroed table is empty.
typedef struct {
    linear_link_t **buckets;
    linear_hash_fn *hash_of;
    uint32_t used, room; // Buckets in use, and allocated
    uint32_t count;
} linear_table_t;

//  Call this before each linear_table_add, always with the same function. Returns false if memory runs out.
bool
linear_table_reserve (linear_table_t *self, linear_hash_fn *hash_of);
void
linear_table_add (linear_table_t *self, linear_link_t *link);
void
linear_table_remove (linear_table_t *self, linear_link_t *link);
//  Puts an item in the place of another that has the same hash.
void
linear_table_replace (linear_table_t *self, const linear_link_t *old, linear_link_t *link);
//  Frees the buckets, but not the items.
void
linear_table_clear (linear_table_t *self);

//  Returns the first item in the bucket for this hash, or NULL. The others follow through `next`.
linear_link_t *
linear_table_find (const linear_table_t *self, uint64_t hash);

//  An item's position in an iteration, which does not depend on the size of the table.
uint64_t
linear_table_position (uint64_t hash);

//  Visits the items of one bucket whose positions are at least `from` and below `to`, and returns the
//  position at which to continue. The callback may remove the item that it is given, but must not add any.
typedef void (linear_table_fn) (void *arg, linear_link_t *link);
uint64_t
linear_table_visit (const linear_table_t *self, uint64_t from, uint64_t to, linear_table_fn *visit,
                    void *arg);

#endif
