//  check_block_cache: free lists of small memory blocks.
//  SPDX-License-Identifier: MPL-2.0
#include <string.h>

#include "base/block_cache.h"
#include "lib/test.h"

TEST (a_freed_block_serves_any_size_of_its_class)
{
    block_cache_t cache = { .bytes = 0 };
    void *block = block_cache_resize (&cache, block_cache_resize (&cache, NULL, 5000), 25);
    block_cache_free (&cache, block, 25);
    ck_assert_uint_eq (cache.bytes, 40);
    block = memset (block_cache_resize (&cache, NULL, 40), 1, 40);
    ck_assert_uint_eq (cache.bytes, 0);
    mem_free (block);
}

TEST (the_cache_is_bounded)
{
    enum { COUNT = 6000, SIZES = 600 };
    static void *blocks[COUNT];
    block_cache_t cache = { .bytes = 0 };
    for (size_t at = 0; at < COUNT; at++)
        blocks[at] = memset (block_cache_resize (&cache, NULL, 1 + at % SIZES), 1, 1 + at % SIZES);
    for (size_t at = 0; at < COUNT; at++)
        block_cache_free (&cache, blocks[at], 1 + at % SIZES);
    ck_assert_uint_gt (cache.bytes, BLOCK_CACHE_BYTES_MAX - SIZES);
    ck_assert_uint_le (cache.bytes, BLOCK_CACHE_BYTES_MAX);
    block_cache_clear (&cache);
    ck_assert_uint_eq (cache.bytes, 0);
}
