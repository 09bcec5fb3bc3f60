//  check_claimed_keys: a Redis transaction across partitions lets a native one have its turn.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/redis_rig.h"
#include "lib/test.h"

#define S_TRANSACTION "MULTI\r\nINCR a\r\nINCR b\r\nEXEC\r\n"
#define S_QUEUED "+OK\r\n+QUEUED\r\n+QUEUED\r\n"

static redis_rig_t s_rig;

static void
s_set_up (void)
{
    redis_rig_open (&s_rig, NULL);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

static void
s_pass (uint64_t milliseconds)
{
    for (uint64_t ms = 0; ms < milliseconds; ms += 10)
        redis_rig_pass (&s_rig, 10);
}

TEST_CASE ("claimed keys", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_transaction_waits_for_a_claim_and_holds_no_locks_meanwhile, 0, 2)
{
    redis_rig_words (&s_rig, _i ? "SET a 0 EX 100" : "SET b 0 EX 100", "+OK");
    redis_rig_claim (&s_rig, _i ? "a" : "b");
    redis_rig_says (&s_rig, S_TRANSACTION, S_QUEUED);
    s_pass (1900);
    redis_rig_send (&s_rig, 1, bytes_str (_i ? "GET b\r\n" : "GET a\r\n"));
    ck_assert (bytes_is (buf_bytes (&s_rig.said[1]), "$-1\r\n"));
    s_pass (200);
    redis_rig_says (&s_rig, _i ? "TTL a\r\n" : "TTL b\r\n", "*2\r\n:1\r\n:1\r\n:98\r\n");
}

TEST (a_series_of_claims_does_not_make_it_time_out)
{
    redis_rig_claim (&s_rig, "a");
    redis_rig_says (&s_rig, S_TRANSACTION, S_QUEUED);
    s_pass (1000);
    redis_rig_claim (&s_rig, "b");
    s_pass (1900);
    redis_rig_claim (&s_rig, "a");
    s_pass (200);
    redis_rig_says (&s_rig, "", "*2\r\n:1\r\n:1\r\n");
}
