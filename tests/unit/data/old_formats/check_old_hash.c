//  check_old_hash: which strings are old hashes, and what their fields are.
//  SPDX-License-Identifier: MPL-2.0
#include "data/old_formats/old_hash.h"
#include "lib/test.h"

#define S_BYTES(text) bytes_of (text, sizeof text - 1)
#define S_HASH OLD_HASH_PREFIX "\1\0\0\0\2\0\0\0k12\0\0\0\0\0\0\0\0"

TEST_CASE ("old hashes");

TEST (fields_become_elements_in_their_order)
{
    buf_t elements = BUF_INIT;
    ck_assert (old_hash_matches (S_BYTES (S_HASH)));
    old_hash_to_elements (S_BYTES (S_HASH), &elements);
    ck_assert (bytes_equal (buf_bytes (&elements), S_BYTES ("\x92\xc4\1k\xc4\00212\x92\xc4\0\xc4\0")));
    buf_clear (&elements);
}

TEST (only_a_string_that_ends_with_a_field_matches)
{
    constexpr size_t first_field_end = OLD_HASH_PREFIX_SIZE + 11;
    for (size_t size = 0; size < sizeof S_HASH - 1; size++)
        ck_assert_int_eq (old_hash_matches (bytes_of (S_HASH, size)), size == first_field_end);
    ck_assert (!old_hash_matches (S_BYTES (S_HASH "x")));
    ck_assert (!old_hash_matches (S_BYTES (OLD_HASH_PREFIX "\377\377\377\377\1\0\0\0")));
    ck_assert (!old_hash_matches (S_BYTES ("\377hash\0\2\n\0\0\0\0\0\0\0\0")));
}

TEST (a_string_above_the_old_size_limit_does_not_match)
{
    static uint8_t hash[OLD_HASH_SIZE_MAX + 8] = OLD_HASH_PREFIX; // The rest are empty fields
    ck_assert (old_hash_matches (bytes_of (hash, OLD_HASH_SIZE_MAX)));
    ck_assert (!old_hash_matches (bytes_of (hash, sizeof hash)));
}
