//  check_cmd_collection: collections through the gateway: reply types, commands on several keys, and the
//  conversion of old hashes.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <zgrid_error.h>

#include "data/collections/collection.h"
#include "data/old_formats/old_hash.h"
#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/connection/multi.h"
#include "redis/scripting/batch_format.h"
#include "storage/maps/map.h"
#include "monitoring/statistics/stats.h"

#define S_WRONG_TYPE "-WRONGTYPE Operation against a key holding the wrong kind of value"

static redis_rig_t s_rig;

static void
s_set_up (void)
{
    s_rig.runs_at_primary = true;
    redis_rig_open (&s_rig, NULL);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

static void
s_do (const char *line)
{
    redis_rig_send (&s_rig, 0, bytes_str (line));
    redis_rig_send (&s_rig, 0, bytes_str ("\r\n"));
    ck_assert (s_rig.said[0].size && s_rig.said[0].data[0] != '-');
    buf_reset (&s_rig.said[0]);
}

static void
s_fill (const char *key, unsigned count)
{
    for (unsigned at = 0; at < count; at++) {
        char line[160];
        snprintf (line, sizeof line, "RPUSH %s %0100u", key, at);
        s_do (line);
    }
}

TEST_CASE ("collections", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (replies_have_the_types_of_the_protocol)
{
    static const redis_line_t second[] = {
        { "HSET h f v", ":1" },
        { "SADD s a", ":1" },
        { "ZADD z 1.5 a", ":1" },
        { "HGETALL h", "*2\r\n$1\r\nf\r\n$1\r\nv" },
        { "ZRANGE z 0 -1 WITHSCORES", "*2\r\n$1\r\na\r\n$3\r\n1.5" },
        { "LPOP none 2", "*-1" },
        { "TYPE z", "+zset" },
        { "GET z", S_WRONG_TYPE },
        { "MGET z", "*1\r\n$-1" },
    };
    static const redis_line_t third[] = {
        { "HGETALL h", "%1\r\n$1\r\nf\r\n$1\r\nv" },
        { "SMEMBERS s", "~1\r\n$1\r\na" },
        { "ZRANGE z 0 -1 WITHSCORES", "*1\r\n*2\r\n$1\r\na\r\n,1.5" },
        { "LPOP none 2", "_" },
    };
    REDIS_PLAY (&s_rig, second);
    s_do ("HELLO 3");
    REDIS_PLAY (&s_rig, third);
}

TEST_LOOP (a_move_to_the_wrong_type_keeps_the_element, 0, 2)
{
    const char *target = _i ? "{a}t" : "t";
    char line[64];
    s_fill ("a", 300);
    snprintf (line, sizeof line, "SET %s 1", target);
    s_do (line);
    snprintf (line, sizeof line, "LMOVE a %s LEFT LEFT", target);
    redis_rig_words (&s_rig, line, S_WRONG_TYPE);
    redis_rig_words (&s_rig, "LLEN a", ":300");
}

TEST (sets_are_combined_across_partitions)
{
    static const redis_line_t lines[] = {
        { "SADD a 1 2 3", ":3" },         { "SADD b 2 3 4", ":3" },          { "SUNIONSTORE c a b", ":4" },
        { "SDIFF a b", "*1\r\n$1\r\n1" }, { "SINTERSTORE a a none", ":0" },  { "EXISTS a", ":0" },
        { "SMOVE b a 4", ":1" },          { "SMEMBERS a", "*1\r\n$1\r\n4" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (renamed_and_copied_collections_are_independent)
{
    static const redis_line_t lines[] = {
        { "PEXPIRE a 9000", ":1" },   { "RENAME a {a}b", "+OK" },  { "COPY {a}b {a}c", ":1" },
        { "RENAME {a}c far", "+OK" }, { "LTRIM {a}b 0 9", "+OK" }, { "LLEN far", ":1000" },
        { "PTTL far", ":9000" },      { "LLEN {a}b", ":10" },      { "DBSIZE", ":2" },
        { "LREM far 0 none", ":0" },
    };
    s_fill ("a", 1000);
    REDIS_PLAY (&s_rig, lines);
}

TEST (an_unswept_hash_is_converted_by_its_first_write)
{
    static const redis_line_t lines[] = {
        { "PEXPIRE h 9000", ":1" },     { "TYPE h", "+hash" },
        { "HGET h b", "$1\r\n2" },      { "LPUSH h a", S_WRONG_TYPE },
        { "HINCRBY h a 4", ":5" },      { "HGETALL h", "*4\r\n$1\r\na\r\n$1\r\n5\r\n$1\r\nb\r\n$1\r\n2" },
        { "APPEND h x", S_WRONG_TYPE }, { "PTTL h", ":9000" },
    };
    const bytes_t key = bytes_str ("h");
    static const char hash[] = OLD_HASH_PREFIX "\1\0\0\0\1\0\0\0a1\1\0\0\0\1\0\0\0b2";
    static const view_format_t format = { VIEW_LEVEL_OLDEST, .has_old_hashes = true };
    const value_t value = value_bytes (bytes_of (hash, sizeof hash - 1));
    buf_t body = BUF_INIT, out = BUF_INIT;
    s_rig.storage->sandbox.format = &format; // The rig's storage has no view
    wire_begin (&body);
    wire_request (&body, 1, OP_PUT, bytes_str (s_rig.config.map), &key, &value, NULL);
    request_batch_t batch = { .moment = s_rig.moment };
    ck_assert (wire_open (buf_bytes (&body), &batch.reader));
    storage_batch (s_rig.storage, &batch, &out, SIZE_MAX);
    REDIS_PLAY (&s_rig, lines);
    buf_clear (&body);
    buf_clear (&out);
}

TEST (commands_that_are_left_out_say_so)
{
    static const redis_line_t lines[] = {
        { "hexpire h 1 FIELDS 1 f",
          "-ERR unknown command 'HEXPIRE': zgrid does not support this Redis command" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (forms_from_after_redis_7_0_are_accepted)
{
    static const redis_line_t lines[] = {
        { "ZRANK z a WITHSCORE", "*-1" },
        { "SET k new IFEQ old", "$-1" },
        { "HSCAN h 0 MATCH NOVALUES", "*2\r\n$1\r\n0\r\n*0" },
        { "XREAD STREAMS + 0", "*-1" },
    };
    REDIS_PLAY (&s_rig, lines);
}

TEST (sorted_sets_are_intersected_and_sorted)
{
    s_do ("ZADD a 1 x 2 y");
    redis_rig_words (&s_rig, "ZINTERCARD 2 a a", ":2");
    redis_rig_words (&s_rig, "SORT a ALPHA DESC LIMIT 0 1", "*1\r\n$1\r\ny");
}

TEST (a_watched_collection_aborts_a_transaction)
{
    s_fill ("a", 300);
    s_do ("WATCH a");
    redis_rig_send (&s_rig, 1, bytes_str ("LSET a 150 x\r\n"));
    redis_rig_says (&s_rig, "MULTI\r\nLPOP a\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*-1\r\n");
}

TEST (a_transaction_at_the_primary_copies_into_the_right_database)
{
    redis_rig_set_view (&s_rig, 1, 3);
    s_do ("SELECT 3");
    s_do ("RPUSH {t}a x y");
    s_do ("MULTI\r\nCOPY {t}a {t}b DB 0\r\nLMOVE {t}a {t}c LEFT LEFT\r\nEXEC");
    redis_rig_words (&s_rig, "EXISTS {t}b", ":0");
    s_do ("SELECT 0");
    redis_rig_words (&s_rig, "LLEN {t}b", ":2");
}

TEST (a_run_from_a_client_cannot_write_to_another_map)
{
    const bytes_t key = bytes_str ("k");
    const batch_request_t run = { .commands = bytes_str (
                                      "*4\r\n$6\r\nDM.PUT\r\n$5\r\nother\r\n$1\r\nk\r\n$1\r\nv\r\n") };
    buf_t job = BUF_INIT, body = BUF_INIT, out = BUF_INIT;
    (void) batch_encode_request (&run, &job);
    wire_begin (&body);
    wire_request (&body, 1, OP_RUN, bytes_str ("mine"), &key,
                  &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&job) }, NULL);
    request_batch_t batch = { .moment = s_rig.moment };
    ck_assert (wire_open (buf_bytes (&body), &batch.reader));
    reply_t reply;
    storage_batch (s_rig.storage, &batch, &out, SIZE_MAX);
    mp_reader_t replies = mp_of (buf_bytes (&out));
    ck_assert (wire_next_reply (&replies, &reply) == WIRE_RECORD);
    ck_assert_uint_eq (reply.status, ZGRID_MISMATCH);
    ck_assert_uint_eq (storage_stats (s_rig.storage)->entries, 0);
    buf_clear (&job);
    buf_clear (&body);
    buf_clear (&out);
}

//  EXPIRE NX fails because of the map's default TTL.
TEST_LOOP (a_job_whose_change_fails_at_the_primary_does_not_run_again, 0, 2)
{
    redis_rig_set_view (&s_rig, 1, 3);
    s_do ("RPUSH {t}a x y z");
    map_find (s_rig.storage, bytes_str (s_rig.config.map))->ttl = 100000;
    s_do ("MULTI");
    if (_i) // A copy to another slot of the partition first removes its destination, which is absent
        s_do ("COPY {t}a n2");
    s_do ("LMOVE {t}a {t}b LEFT LEFT\r\nEXPIRE {t}b 10 NX\r\nEXEC");
    redis_rig_words (&s_rig, "LLEN {t}b", ":1");
}

//  The first client's move is held up, so the second one's leads the others. That client then disconnects
//  while they wait, read or commit.
TEST_LOOP (joined_moves_happen_once_if_their_leader_disconnects, 0, 3)
{
    s_do ("RPUSH a 1 2 3 4 5");
    s_rig.hold = OP_EXEC;
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        redis_rig_send (&s_rig, talk, bytes_str ("LMOVE a b LEFT RIGHT\r\n"));
    for (int step = 0; step < _i; step++) {
        s_rig.hold = step ? OP_EXEC : OP_GET;
        redis_rig_pass (&s_rig, 50);
    }
    redis_connection_destroy (&s_rig.talks[1]);
    s_rig.hold = 0;
    redis_rig_pass (&s_rig, 50);
    bool has_moved = _i == 2;
    ck_assert (bytes_is (buf_bytes (&s_rig.said[2]), has_moved ? "$1\r\n3\r\n" : "$1\r\n2\r\n"));
    ck_assert (bytes_is (buf_bytes (&s_rig.said[3]), has_moved ? "$1\r\n4\r\n" : "$1\r\n3\r\n"));
    buf_reset (&s_rig.said[0]);
    redis_rig_words (&s_rig, "LLEN b", has_moved ? ":4" : ":3");
}

TEST (a_commit_above_transaction_bytes_is_refused_whole)
{
    gateway_config_t config = redis_rig_config ();
    config.transaction_bytes = 1u << 20;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    s_do ("RPUSH {t}a x\r\nMULTI\r\nLMOVE {t}a {t}b LEFT LEFT");
    s_do ("SETRANGE {t}s 700000 x\r\nSETRANGE {t}u 700000 x");
    redis_rig_words (&s_rig, "EXEC", "-EXECABORT Transaction discarded because of: " MULTI_TOO_LARGE);
    redis_rig_words (&s_rig, "EXISTS {t}b {t}s {t}u", ":0");
}
