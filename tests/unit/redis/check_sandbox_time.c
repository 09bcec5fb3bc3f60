//  check_sandbox_time: which clock a script in a sandbox uses, and when a repeated run keeps its time.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/scripting/sandbox_time.h"

#include "lib/test.h"

#define S_OWN_MS 5000

static read_set_t s_keys;
static sandbox_time_t s_time;

static void
s_set_up (void)
{
    static hash_secret_t secret;
    s_keys = (read_set_t) { .index.secret = &secret };
    s_time = (sandbox_time_t) { 0 };
}

static void
s_tear_down (void)
{
    read_set_clear (&s_keys);
}

static read_key_t *
s_read (const char *name, uint64_t version, uint64_t at_us)
{
    read_key_t *key = read_set_add (&s_keys, 0, bytes_str (name));
    ck_assert (read_key_store (key, bytes_str ("v"), version, 0));
    key->read_at_us = at_us;
    return key;
}

static uint64_t
s_run (void)
{
    sandbox_time_prepare (&s_time, &s_keys, NULL, (timestamps_t) { 0, S_OWN_MS }, 2);
    return sandbox_time_get (&s_time, &s_keys, 0);
}

TEST_CASE ("sandbox_time", .setup = s_set_up, .teardown = s_tear_down);

TEST (the_latest_primary_counts_even_if_this_member_is_ahead)
{
    s_read ("a", 1, 700);
    s_read ("b", 0, 900);
    ck_assert_uint_eq (s_run (), 900);
    ck_assert_uint_eq (sandbox_time_get (&s_time, &s_keys, 1), 901);
}

TEST (this_member_counts_for_its_own_keys_until_they_expire)
{
    s_read ("a", 1, 700);
    s_read ("b", 1, 0);
    ck_assert_uint_eq (s_run (), S_OWN_MS * 1000);
    s_read ("b", 2, 0)->expires_at = 4000;
    ck_assert_uint_eq (s_run (), 3999999);
}

TEST (missing_keys_renew_the_time_once_and_existing_keys_always)
{
    ck_assert_uint_eq (s_run (), S_OWN_MS * 1000);
    s_read ("a", 0, 700);
    ck_assert_uint_eq (s_run (), 700);
    s_read ("b", 0, 800);
    ck_assert_uint_eq (s_run (), 700);
    s_read ("c", 1, 900);
    ck_assert_uint_eq (s_run (), 900);
}
