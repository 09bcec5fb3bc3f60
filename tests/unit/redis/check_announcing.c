//  check_announcing: which commands and scripts may announce data.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/connection/announcing.h"

#include "lib/redis_rig.h"
#include "lib/test.h"

static const struct {
    const char *command, *argument;
    bool announces;
} s_calls[] = {
    { "LPUSH", "q", true },
    { "SMOVE", "s", true },
    { "SET", "a", false },
    { "DEL", "a", false },
    { "BLPOP", "q", false },
    { "SORT", "q", false },
    { "EVAL_RO", "redis.call(ARGV[1])", false },
    { "EVAL", "if redis.call('get', KEYS[1]) == ARGV[1] then redis.pcall (\"DEL\", KEYS[1]) end", false },
    { "EVAL", "redis.call('GET', KEYS[1]) redis.call ('publish', 'p', 1)", true },
    { "EVAL", "local run = redis.call run('LPUSH', KEYS[1], 1)", true },
    { "EVAL", "redis.call('GET' .. 'SET', KEYS[1], 1)", true },
};

TEST_CASE ("announcing", .timeout = TEST_TIMEOUT);

TEST_LOOP (reads_deletions_and_plain_writes_announce_nothing, 0, sizeof s_calls / sizeof s_calls[0])
{
    const bytes_t args[] = { bytes_str (s_calls[_i].command), bytes_str (s_calls[_i].argument) };
    redis_rig_t rig = { 0 };
    redis_rig_open (&rig, NULL);
    ck_assert_int_eq (command_may_announce (rig.talks[0], command_find (args[0]), args, 2),
                      s_calls[_i].announces);
    redis_rig_close (&rig);
}
