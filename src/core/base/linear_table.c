//  linear_table: see linear_table.h.
//  SPDX-License-Identifier: MPL-2.0
#include "linear_table.h"

#include "mem.h"

#define S_ROOM_FIRST 8

//  The largest power of two that does not exceed the number.
static uint32_t
s_power (uint32_t number)
{
    return UINT32_C (1) << (31 - __builtin_clz (number));
}

//  The bits of a hash that select its bucket. A bucket that has been split uses one more than the others.
static uint32_t
s_mask (const linear_table_t *self, uint64_t hash)
{
    uint32_t power = s_power (self->used);
    return (hash & (power - 1)) < self->used - power ? 2 * power - 1 : power - 1;
}

static linear_link_t **
s_bucket (const linear_table_t *self, uint64_t hash)
{
    return &self->buckets[hash & s_mask (self, hash)];
}

static bool
s_resize (linear_table_t *self, uint32_t room)
{
    linear_link_t **buckets = room ? mem_resize (self->buckets, room * sizeof (linear_link_t *)) : NULL;
    if (!buckets)
        return false;
    self->buckets = buckets;
    self->room = room;
    return true;
}

static void
s_link (linear_table_t *self, linear_link_t *link)
{
    linear_link_t **bucket = s_bucket (self, self->hash_of (link));
    link->next = *bucket;
    *bucket = link;
}

bool
linear_table_reserve (linear_table_t *self, linear_hash_fn *hash_of)
{
    self->hash_of = hash_of;
    if (self->count < self->used)
        return true;
    if (self->used == self->room && !s_resize (self, self->room ? 2 * self->room : S_ROOM_FIRST))
        return false;
    uint32_t added = self->used++, split = added ? added - s_power (added) : 0;
    self->buckets[added] = NULL;
    linear_link_t *link = self->buckets[split];
    self->buckets[split] = NULL;
    for (linear_link_t *next; link; link = next) {
        next = link->next;
        s_link (self, link);
    }
    return true;
}

void
linear_table_add (linear_table_t *self, linear_link_t *link)
{
    s_link (self, link);
    self->count++;
}

//  Both chains keep their order, because linear_table_visit may be in the middle of either.
static void
s_merge_last (linear_table_t *self)
{
    uint32_t last = --self->used;
    linear_link_t **end = &self->buckets[last - s_power (last)];
    while (*end)
        end = &(*end)->next;
    *end = self->buckets[last];
    if (self->used <= self->room / 4)
        (void) s_resize (self, self->room / 2);
}

static linear_link_t **
s_pointer_to (const linear_table_t *self, const linear_link_t *link)
{
    linear_link_t **at = s_bucket (self, self->hash_of (link));
    while (*at != link)
        at = &(*at)->next;
    return at;
}

void
linear_table_replace (linear_table_t *self, const linear_link_t *old, linear_link_t *link)
{
    link->next = old->next;
    *s_pointer_to (self, old) = link;
}

void
linear_table_remove (linear_table_t *self, linear_link_t *link)
{
    *s_pointer_to (self, link) = link->next;
    self->count--;
    while (self->used > S_ROOM_FIRST && self->used / 2 > self->count)
        s_merge_last (self);
}

void
linear_table_clear (linear_table_t *self)
{
    mem_free (self->buckets);
    *self = (linear_table_t) { .count = 0 };
}

linear_link_t *
linear_table_find (const linear_table_t *self, uint64_t hash)
{
    return self->used ? *s_bucket (self, hash) : NULL;
}

//  Reversing the low 32 bits makes the positions in each bucket consecutive.
uint64_t
linear_table_position (uint64_t hash)
{
    uint32_t bits = __builtin_bswap32 ((uint32_t) hash);
    bits = (bits & 0x0f0f0f0fU) << 4 | (bits >> 4 & 0x0f0f0f0fU);
    bits = (bits & 0x33333333U) << 2 | (bits >> 2 & 0x33333333U);
    return (bits & 0x55555555U) << 1 | (bits >> 1 & 0x55555555U);
}

uint64_t
linear_table_visit (const linear_table_t *self, uint64_t from, uint64_t to, linear_table_fn *visit, void *arg)
{
    if (self->count == 0)
        return to;
    uint64_t hash = linear_table_position (from); // The reversal is its own inverse
    uint64_t end = (from | linear_table_position (~s_mask (self, hash))) + 1;
    end = end < to ? end : to;
    for (linear_link_t *link = *s_bucket (self, hash), *next; link; link = next) {
        uint64_t position = linear_table_position (self->hash_of (link));
        next = link->next;
        if (position >= from && position < end)
            visit (arg, link);
    }
    return end;
}
