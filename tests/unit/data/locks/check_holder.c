//  check_holder: the encoding of a holder in the log.
//  SPDX-License-Identifier: MPL-2.0
#include "data/locks/lock_change.h"
#include "lib/test.h"

TEST_CASE ("holder", .timeout = TEST_TIMEOUT);

TEST (the_largest_change_survives_the_log_and_a_truncated_one_is_rejected)
{
    uint8_t value[LOCK_VALUE_MAX], origin[ORIGIN_MAX];
    memset (origin, 'a', sizeof origin);
    const lock_change_t change = { .has_request = true,
                                   .request.id = 8,
                                   .holder = { 1, 2, bytes_of (origin, sizeof origin), true } };
    lock_change_t copy;
    ck_assert_uint_eq (lock_change_encode (&change, value), sizeof value);
    ck_assert (lock_change_decode (bytes_of (value, sizeof value), &copy));
    ck_assert (copy.holder.acquired == 1 && copy.holder.renewed == 2 && copy.holder.is_revoked);
    ck_assert (bytes_equal (copy.holder.origin, change.holder.origin) && copy.request.id == 8);
    for (size_t size = 0; size < sizeof value; size++)
        ck_assert_int_eq (lock_change_decode (bytes_of (value, size), &copy),
                          size == sizeof value - sizeof change.request);
}

TEST (a_change_without_a_holder_has_the_size_that_older_releases_expect)
{
    uint8_t value[LOCK_VALUE_MAX];
    ck_assert_uint_eq (lock_change_encode (&(lock_change_t) { .has_request = true }, value), 56);
}
