//  key_index: maps names to positions in an array that the caller owns, so that a request with many keys
//  can look each of them up in constant time. Names are not copied. Each name belongs to a scope, such as a
//  database; equal names in different scopes are different keys.
//  SPDX-License-Identifier: MPL-2.0
#ifndef KEY_INDEX_H_INCLUDED
#define KEY_INDEX_H_INCLUDED

#include "hash.h"

#define KEY_INDEX_NONE UINT32_MAX

//  Initialize with the secret, which must outlive the index, and otherwise zeros.
typedef struct {
    const hash_secret_t *secret;
    struct key_index_slot *slots;
    uint32_t capacity, count;
} key_index_t;

//  Makes room for this many names in total. Returns false if out of memory.
bool
    key_index_reserve (key_index_t *self, uint32_t count);

//  Adds a name that is not in the index yet. Returns false if out of memory.
bool
    key_index_add (key_index_t *self, uint32_t scope, bytes_t name, uint32_t position);
//  Returns the position of a name, or KEY_INDEX_NONE.
uint32_t
    key_index_find (const key_index_t *self, uint32_t scope, bytes_t name);
//  Removes all names but keeps the memory, so that adding as many names again cannot fail.
void
    key_index_reset (key_index_t *self);
//  Removes all names and frees the memory. The index can be used again.
void
    key_index_clear (key_index_t *self);

#endif
