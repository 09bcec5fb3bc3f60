//  block_cache: free lists of small memory blocks, for a single owner that knows the sizes of its blocks.
//  A garbage collector frees thousands of blocks at once, which overflows the caches of malloc.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BLOCK_CACHE_H_INCLUDED
#define BLOCK_CACHE_H_INCLUDED

#include "mem.h"

#define BLOCK_CACHE_CLASSES 32
#define BLOCK_CACHE_BYTES_MAX (256u << 10)

//  A cache that is filled with zeros is empty.
typedef struct {
    void *lists[BLOCK_CACHE_CLASSES]; // Each free block begins with a pointer to the next one
    size_t bytes;
} block_cache_t;

//  The classes have the sizes to which glibc rounds anyway, which are 8 more than a multiple of 16.
static inline size_t
block_cache_class (size_t size)
{
    return (size + 7) / 16;
}

static inline size_t
block_cache_capacity (size_t size_class)
{
    return size_class * 16 + 8;
}

//  Like mem_resize. The block must be NULL, or come from this function.
static inline void *
block_cache_resize (block_cache_t *self, void *block, size_t size)
{
    if (size > block_cache_capacity (BLOCK_CACHE_CLASSES - 1))
        return mem_resize (block, size);
    size_t size_class = block_cache_class (size), capacity = block_cache_capacity (size_class);
    void **first = self->lists[size_class];
    if (block || !first)
        return mem_resize (block, capacity);
    MEM_UNPOISON (first, capacity);
    self->lists[size_class] = *first;
    self->bytes -= capacity;
    return first;
}

//  `size` is the one that was last requested for the block. Accepts NULL.
static inline void
block_cache_free (block_cache_t *self, void *block, size_t size)
{
    size_t size_class = block_cache_class (size), capacity = block_cache_capacity (size_class);
    if (!block)
        return;
    if (size_class >= BLOCK_CACHE_CLASSES || self->bytes + capacity > BLOCK_CACHE_BYTES_MAX) {
        mem_free (block);
        return;
    }
    void **link = block;
    *link = self->lists[size_class];
    MEM_POISON (link + 1, capacity - sizeof *link);
    self->lists[size_class] = block;
    self->bytes += capacity;
}

//  Frees the cached blocks.
static inline void
block_cache_clear (block_cache_t *self)
{
    for (size_t size_class = 0; size_class < BLOCK_CACHE_CLASSES; size_class++)
        while (self->lists[size_class])
            mem_free (block_cache_resize (self, NULL, block_cache_capacity (size_class)));
}

#endif
