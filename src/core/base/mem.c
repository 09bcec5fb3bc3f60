//  mem: see mem.h. The test hook costs one relaxed load per allocation.
//  SPDX-License-Identifier: MPL-2.0
#include "mem.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

//  From this size on, malloc maps fresh memory for every block, and its page faults cost three times as much
//  as the copy that fills it. Huge pages avoid most of them.
#define S_HUGE_MIN (32U << 20)

static _Atomic uint64_t s_fail_at; // 0: never
static _Atomic uint64_t s_count;   // Counts only while the hook is set

static int
s_refused (void)
{
    uint64_t at = atomic_load_explicit (&s_fail_at, memory_order_relaxed);
    if (at == 0)
        return 0;
    return atomic_fetch_add_explicit (&s_count, 1, memory_order_relaxed) + 1 >= at;
}

void *
mem_alloc_zero (size_t count, size_t size)
{
    return s_refused () ? NULL : calloc (count, size);
}

//  The advice covers whole pages, because realloc has to copy a block whose mapping has been split.
static __attribute__ ((noinline)) void *
s_resize_huge (void *block, size_t size)
{
    uint8_t *resized = realloc (block, size);
    size_t lead = (uintptr_t) resized & ((uintptr_t) getpagesize () - 1);
    if (resized)
        mem_enlarge_pages ((void *) ((uintptr_t) resized - lead), lead + size);
    return resized;
}

void *
mem_alloc (size_t size)
{
    return s_refused () ? NULL : size < S_HUGE_MIN ? malloc (size) : s_resize_huge (NULL, size);
}

void *
mem_resize (void *block, size_t size)
{
    return s_refused () ? NULL : size < S_HUGE_MIN ? realloc (block, size) : s_resize_huge (block, size);
}

void
mem_free (void *block)
{
    free (block);
}

bool
mem_reserve (void *array_p, uint32_t *room, uint32_t count, size_t size)
{
    void *array;
    if (count < *room)
        return true;
    //  Most arrays of large items stay short, and malloc is much faster for small blocks.
    uint32_t more = *room ? *room * 2 : size > 64 ? 2 : 8;
    memcpy (&array, array_p, sizeof array); // It may point to any type
    array = mem_resize (array, more * size);
    if (!array)
        return false;
    memcpy (array_p, &array, sizeof array);
    *room = more;
    return true;
}

char *
mem_text (const char *text)
{
    size_t size = strlen (text) + 1;
    char *copy = mem_alloc (size);
    return copy ? memcpy (copy, text, size) : NULL;
}

static void *
s_map (size_t size, int flags)
{
    if (s_refused ())
        return NULL;
    void *block = mmap (NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
    return block == MAP_FAILED ? NULL : block;
}

void *
mem_map (size_t size)
{
    if (size < S_HUGE_MIN / 4)
        return s_map (size, MAP_POPULATE);
    void *block = s_map (size, 0);
    if (!block)
        return NULL;
    mem_enlarge_pages (block, size);
#ifdef MADV_POPULATE_WRITE
    madvise (block, size, MADV_POPULATE_WRITE); // An old kernel allocates each page when it is written
#endif
    return block;
}

void *
mem_map_lazily (size_t size)
{
    return s_map (size, 0);
}

void
mem_release (void *start, size_t size)
{
    mem_release_within (start, size, start, size);
}

void
mem_release_within (void *start, size_t size, const void *unused, size_t unused_size)
{
    //  The kernel rounds a length up to whole pages, so it must never be given a partial one.
    uintptr_t mask = (uintptr_t) getpagesize () - 1;
    uintptr_t first = (uintptr_t) start & ~mask, end = ((uintptr_t) start + size + mask) & ~mask;
    if (first < (uintptr_t) unused)
        first += mask + 1;
    if (end > (uintptr_t) unused + unused_size)
        end -= mask + 1;
    if (first < end)
        madvise ((void *) first, end - first, MADV_DONTNEED);
}

void *
mem_map_aligned (size_t size)
{
    assert (size && (size & (size - 1)) == 0);
    if (s_refused ())
        return NULL;
    //  Map twice as much and unmap the unaligned parts
    uint8_t *raw = mmap (NULL, size * 2, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (raw == MAP_FAILED)
        return NULL;
    size_t lead = (size - ((uintptr_t) raw & (size - 1))) & (size - 1);
    if (lead)
        munmap (raw, lead);
    munmap (raw + lead + size, size - lead);
    return raw + lead;
}

void
mem_enlarge_pages (void *start, size_t size)
{
    madvise (start, size, MADV_HUGEPAGE);
}

void
mem_unmap (void *block, size_t size)
{
    //  Unmapping may split a mapping and exceed the limit of mappings (vm.max_map_count): then only the
    //  addresses stay reserved
    if (block && munmap (block, size) != 0)
        mem_release (block, size);
}

void
mem_fail_at (uint64_t countdown)
{
    atomic_store_explicit (&s_count, 0, memory_order_relaxed);
    atomic_store_explicit (&s_fail_at, countdown, memory_order_relaxed);
}

uint64_t
mem_count (void)
{
    return atomic_load_explicit (&s_count, memory_order_relaxed);
}

void
mem_discard (void *block, size_t size)
{
    if (block && size >= (size_t) 4 * MEM_PAGE_MAX)
        mem_release (block, size);
    mem_free (block);
}
