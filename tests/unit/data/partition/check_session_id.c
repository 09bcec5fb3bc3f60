//  check_session_id: what a session tells, and what it does not.
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/session_id.h"
#include "lib/test.h"

static const uint8_t s_random[SESSION_RANDOM] = { 9, 8, 7, 6, 5, 4, 3, 2, 1, 0 };

TEST_CASE ("all");

TEST (a_session_is_era_mark_and_random_bytes)
{
    const uint8_t expected[] = { 0, 0, 0x70, 1, 0x96, 0xaf, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0 };
    uint8_t session[SESSION_SIZE];
    session_make (77, 0x7001, s_random, session);
    ck_assert_mem_eq (session, expected, SESSION_SIZE);
}

//  A stored session can have a node ID and a counter in place of the random bytes.
TEST (only_the_mark_ties_a_session_to_its_cluster)
{
    const uint8_t old[] = { 0, 0, 0x70, 1, 0x96, 0xaf, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef, 0x80, 0, 0, 0 };
    ck_assert (session_is_of (old, 77));
}

TEST (a_session_is_of_one_cluster)
{
    uint64_t ids[] = { 1, 2, 77, 78, UINT64_C (0x7700000000000000), UINT64_C (0xfedcba9876543210) };
    for (int at = 0; at < 6; at++) {
        uint8_t session[SESSION_SIZE];
        session_make (ids[at], 4, s_random, session);
        for (int other = 0; other < 6; other++)
            ck_assert_int_eq (session_is_of (session, ids[other]), at == other);
    }
}
