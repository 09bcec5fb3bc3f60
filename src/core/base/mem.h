//  mem: all allocations go through here, so that tests can make any of them fail.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MEM_H_INCLUDED
#define MEM_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

//  Tells AddressSanitizer, if active, that a part of a larger block must not be accessed now.
#if defined(__SANITIZE_ADDRESS__)
#    define MEM_WATCHED
#elif defined(__has_feature)
#    if __has_feature(address_sanitizer) // As clang reports it
#        define MEM_WATCHED
#    endif
#endif
#ifdef MEM_WATCHED
#    include <sanitizer/asan_interface.h>
#    define MEM_POISON(block, size) ASAN_POISON_MEMORY_REGION (block, size)
#    define MEM_UNPOISON(block, size) ASAN_UNPOISON_MEMORY_REGION (block, size)
#else
#    define MEM_POISON(block, size) ((void) 0)
#    define MEM_UNPOISON(block, size) ((void) 0)
#endif

//  Like malloc, calloc, realloc and free. Return NULL if out of memory, never abort. Thread-safe.
void *
    mem_alloc (size_t size);
void *
    mem_alloc_zero (size_t count, size_t size);
void *
    mem_resize (void *block, size_t size);
void
    mem_free (void *block);

//  Like mem_free, but returns the pages of a large block to the system at once, which malloc may not.
void
    mem_discard (void *block, size_t size);

//  Makes room for one more element: doubles an array that is full. array_p: the address of the pointer to it.
//  False: out of memory, and nothing has changed.
bool
    mem_reserve (void *array_p, uint32_t *room, uint32_t count, size_t size);

//  A copy of a text, as strdup.
char *
    mem_text (const char *text);

//  Maps size bytes, a power of two, aligned to size and filled with zeros. NULL if out of memory.
void *
    mem_map_aligned (size_t size);

//  Asks for large pages, which processors find faster: for much memory that will be in use soon.
void
    mem_enlarge_pages (void *start, size_t size);

//  Maps size bytes, a multiple of 4,096, filled with zeros and with all pages present, because they will be
//  written soon. NULL if out of memory.
void *
    mem_map (size_t size);

//  The same, but pages are allocated when first written.
void *
    mem_map_lazily (size_t size);

//  Returns the pages that lie entirely within the range to the system, but keeps their addresses. Their
//  content becomes zero. The page size is the kernel's, which is up to MEM_PAGE_MAX.
#define MEM_PAGE_MAX 65536u
void
    mem_release (void *start, size_t size);

//  Like mem_release, for a range inside a larger unused one. It also returns the pages that the range covers
//  only in part, if the rest of them is unused too.
void
    mem_release_within (void *start, size_t size, const void *unused, size_t unused_size);

//  Frees memory of mem_map or mem_map_aligned. Accepts NULL.
void
    mem_unmap (void *block, size_t size);

//  Test hook: makes allocation number `countdown` from now (1: the next) and all later ones fail, until it is
//  set to 0. Process-wide; for single-threaded tests.
void
    mem_fail_at (uint64_t countdown);

//  Test hook: number of allocations counted while the hook above was set.
uint64_t
    mem_count (void);

#endif
