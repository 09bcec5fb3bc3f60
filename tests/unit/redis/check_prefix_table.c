//  check_prefix_table: a key finds the owners of its prefixes, and no others.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "redis/tracking/prefix_table.h"

static void
s_count (void *arg, void *owner)
{
    (void) arg;
    ++*(unsigned *) owner;
}

TEST_CASE ("prefix_table", .timeout = TEST_TIMEOUT);

TEST (matches_agree_with_comparing_every_prefix)
{
    static const char *const prefixes[] = { "user:", "", "u", "user:", "item:", "user:1", "x", "user:12" };
    static const char *const keys[] = { "", "u", "user:", "user:123", "item:1", "other" };
    enum { COUNT = sizeof prefixes / sizeof *prefixes };
    static const uint8_t seed[HASH_SEED_SIZE] = { 1 };
    hash_secret_t secret;
    hash_secret (&secret, seed);
    prefix_table_t table = { .secret = &secret };
    prefix_entry_t *entries[COUNT];
    unsigned found[COUNT];
    for (size_t at = 0; at < COUNT; at++) {
        entries[at] = prefix_table_add (&table, bytes_str (prefixes[at]), &found[at]);
        ck_assert (bytes_equal (prefix_entry_bytes (entries[at]), bytes_str (prefixes[at])));
    }
    for (size_t removed = 0; removed < COUNT; removed++) {
        for (size_t key = 0; key < sizeof keys / sizeof *keys; key++) {
            memset (found, 0, sizeof found);
            prefix_table_match (&table, bytes_str (keys[key]), s_count, NULL);
            for (size_t at = 0; at < COUNT; at++)
                ck_assert_uint_eq (found[at],
                                   at >= removed
                                       && strncmp (keys[key], prefixes[at], strlen (prefixes[at])) == 0);
        }
        prefix_table_remove (&table, entries[removed]);
    }
    ck_assert_uint_eq (table.lengths_count, 0);
    prefix_table_clear (&table);
}
