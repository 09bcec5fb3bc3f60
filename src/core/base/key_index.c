//  key_index: see key_index.h. The table uses linear probing and is at most half full.
//  SPDX-License-Identifier: MPL-2.0
#include "key_index.h"

#include "mem.h"

#define S_FIRST_CAPACITY 8

typedef struct key_index_slot {
    const uint8_t *name;
    uint32_t size, scope;
    uint32_t hash;   // Saves a cache miss for each other name that is passed
    uint32_t number; // The position plus 1, or 0 in an empty slot
} s_slot_t;

//  Most requests have so few keys that comparing them all is cheaper than hashing.
static uint32_t
s_hash (const key_index_t *self, uint32_t scope, bytes_t name)
{
    return self->capacity == S_FIRST_CAPACITY ? 0
                                              : (uint32_t) (hash_key (self->secret, name) + hash_mix (scope));
}

//  Returns the slot that holds the name, or the empty slot where it belongs.
static s_slot_t *
s_probe (const key_index_t *self, uint32_t scope, bytes_t name, uint32_t hash)
{
    for (uint32_t at = hash;; at++) {
        s_slot_t *slot = &self->slots[at & (self->capacity - 1)];
        if (!slot->number
            || (slot->hash == hash && slot->scope == scope
                && bytes_equal (bytes_of (slot->name, slot->size), name)))
            return slot;
    }
}

bool
key_index_reserve (key_index_t *self, uint32_t count)
{
    if (count <= self->capacity / 2)
        return true;
    key_index_t larger = *self;
    larger.capacity = S_FIRST_CAPACITY;
    while (larger.capacity / 2 < count)
        larger.capacity *= 2;
    larger.slots = mem_alloc_zero (larger.capacity, sizeof (s_slot_t));
    if (!larger.slots)
        return false;
    for (uint32_t at = 0; at < self->capacity; at++) {
        s_slot_t slot = self->slots[at];
        bytes_t name = bytes_of (slot.name, slot.size);
        if (!slot.number)
            continue;
        if (self->capacity == S_FIRST_CAPACITY)
            slot.hash = s_hash (&larger, slot.scope, name);
        *s_probe (&larger, slot.scope, name, slot.hash) = slot;
    }
    mem_free (self->slots);
    *self = larger;
    return true;
}

bool
key_index_add (key_index_t *self, uint32_t scope, bytes_t name, uint32_t position)
{
    if (!key_index_reserve (self, self->count + 1))
        return false;
    uint32_t hash = s_hash (self, scope, name);
    *s_probe (self, scope, name, hash) = (s_slot_t) { name.data, (uint32_t) name.size, scope, hash,
                                                      position + 1 };
    self->count++;
    return true;
}

uint32_t
key_index_find (const key_index_t *self, uint32_t scope, bytes_t name)
{
    uint32_t number = self->count ? s_probe (self, scope, name, s_hash (self, scope, name))->number : 0;
    return number ? number - 1 : KEY_INDEX_NONE;
}

void
key_index_reset (key_index_t *self)
{
    if (self->count)
        memset (self->slots, 0, self->capacity * sizeof (s_slot_t));
    self->count = 0;
}

void
key_index_clear (key_index_t *self)
{
    mem_free (self->slots);
    *self = (key_index_t) { .secret = self->secret };
}
