//  member_index: see member_index.h. The table uses linear probing. A slot holds the top of the member's hash
//  and its offset plus 1, or 0 if it is empty.
//  SPDX-License-Identifier: MPL-2.0
#include "member_index.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/msgpack_reader.h"

#define S_OFFSET_MASK ((UINT64_C (1) << 40) - 1)
#define S_SPARE_SLOTS 16

static size_t
s_offset_in (uint64_t slot)
{
    return (size_t) (slot & S_OFFSET_MASK) - 1;
}

//  Returns the slot that holds the member, or the empty slot where it belongs.
static uint64_t *
s_probe (const member_index_t *self, bytes_t members, bytes_t member, uint64_t hash)
{
    for (uint64_t at = (hash & UINT32_MAX) * self->capacity >> 32;;
         at = at + 1 < self->capacity ? at + 1 : 0) {
        uint64_t *slot = &self->slots[at];
        if (*slot == 0)
            return slot;
        if ((*slot ^ hash) & ~S_OFFSET_MASK)
            continue;
        mp_reader_t reader = mp_of (bytes_after (members, s_offset_in (*slot)));
        bytes_t found;
        if (mp_bytes (&reader, &found) && bytes_equal (found, member))
            return slot;
    }
}

size_t
member_index_find (const member_index_t *self, bytes_t members, bytes_t member)
{
    return s_offset_in (*s_probe (self, members, member, hash_seeded (self->seed, member)));
}

size_t
member_index_find_or_add (member_index_t *self, bytes_t members, bytes_t member)
{
    uint64_t hash = hash_seeded (self->seed, member), *slot = s_probe (self, members, member, hash);
    if (*slot == 0) {
        *slot = (hash & ~S_OFFSET_MASK) | (members.size + 1);
        self->count++;
    }
    return s_offset_in (*slot);
}

bool
member_index_build (member_index_t *self, bytes_t members, uint32_t count, uint64_t seed)
{
    uint64_t capacity = (uint64_t) count * 2 + S_SPARE_SLOTS;
    member_index_clear (self);
    if (capacity > UINT32_MAX || !(self->slots = mem_alloc_zero (capacity, sizeof *self->slots)))
        return false;
    self->capacity = (uint32_t) capacity;
    self->seed = seed;
    for (mp_reader_t reader = mp_of (members); !mp_at_end (&reader);) {
        bytes_t earlier = bytes_of (members.data, (size_t) (reader.at - members.data)), member;
        if (mp_bytes (&reader, &member))
            (void) member_index_find_or_add (self, earlier, member);
        else if (!mp_skip (&reader)) // Normally a score
            break;
    }
    return true;
}

void
member_index_clear (member_index_t *self)
{
    mem_discard (self->slots, member_index_bytes (self));
    *self = (member_index_t) { 0 };
}
