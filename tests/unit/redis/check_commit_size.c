//  check_commit_size: the limits of a commit apply to each partition and each run separately.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "redis/scripting/commit_size.h"

#define S_LIMIT 1000

static commit_size_t *s_size;

static void
s_set_up (void)
{
    s_size = commit_size_new (16, S_LIMIT);
    ck_assert_ptr_nonnull (s_size);
}

static void
s_tear_down (void)
{
    commit_size_destroy (&s_size);
}

TEST_CASE ("commit_size", .setup = s_set_up, .teardown = s_tear_down);

TEST (each_partition_has_the_whole_limit_in_each_run)
{
    for (int run = 0; run < 2; run++) {
        commit_size_reset (s_size);
        commit_size_add_change (s_size, bytes_str ("{a}1"), S_LIMIT, S_LIMIT);
        commit_size_add_change (s_size, bytes_str ("{b}1"), S_LIMIT, S_LIMIT);
        ck_assert (!commit_size_is_exceeded (s_size));
        commit_size_add_change (s_size, bytes_str ("{a}2"), 1, S_LIMIT);
        commit_size_add_change (s_size, bytes_str ("{c}1"), 1, S_LIMIT);
        ck_assert (commit_size_is_exceeded (s_size));
    }
}

TEST (only_the_last_reply_may_exceed_the_limit)
{
    commit_size_add_reply (s_size, bytes_str ("key"), S_LIMIT + 1);
    ck_assert (!commit_size_is_exceeded (s_size));
    commit_size_add_reply (s_size, bytes_str ("key"), 1);
    ck_assert (commit_size_is_exceeded (s_size));
}
