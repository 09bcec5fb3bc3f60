//  member_index: finds members in a buffer of MessagePack strings. It stores only their offsets, and so takes
//  a third of the memory of a key_index.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MEMBER_INDEX_H_INCLUDED
#define MEMBER_INDEX_H_INCLUDED

#include "base/bytes.h"

//  An index of zeros is empty, and has no room.
typedef struct {
    uint64_t *slots;
    uint32_t capacity, count;
    uint64_t seed;
} member_index_t;

//  Indexes the `count` different members in a buffer, with room for more. Returns false if out of memory.
bool
member_index_build (member_index_t *self, bytes_t members, uint32_t count, uint64_t seed);

static inline bool
member_index_has_room (const member_index_t *self)
{
    return self->count < self->capacity / 5 * 4;
}

//  Returns the offset of a member, or SIZE_MAX.
size_t
member_index_find (const member_index_t *self, bytes_t members, bytes_t member);

//  Returns the offset of a member. A new one is indexed under `members.size`, where the caller must append
//  it. The index must have room.
size_t
member_index_find_or_add (member_index_t *self, bytes_t members, bytes_t member);

static inline size_t
member_index_bytes (const member_index_t *self)
{
    return self->capacity * sizeof *self->slots;
}

void
member_index_clear (member_index_t *self);

#endif
