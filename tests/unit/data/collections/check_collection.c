//  check_collection: commands on all five types with bad arguments, without memory, and on damaged nodes.
//  tests/redis/check_redis_collections.py compares their ordinary results with those of Redis.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "data/collections/collection.h"
#include "lib/command_rig.h"
#include "lib/dice.h"
#include "lib/test.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"
#include "storage/companions/draft.h"
#include "monitoring/statistics/stats.h"
#include "storage/companions/companions.h"

#define S_COMMANDS 16

//  Each format takes a number, twice at most.
static const struct {
    const char *add;
    const char *others[S_COMMANDS];
} s_types[] = {
    { "HSET k f%u v*200",
      { "HDEL k f%u", "HSET k f%u w*900", "HINCRBY k n%u 1", "HGET k f%u", "HGETALL k", "HRANDFIELD k -5",
        "HSCAN k 0 COUNT 100", "HLEN k" } },
    { "RPUSH k %u v*200",
      { "LPOP k 30", "RPOP k", "LSET k %u w*900", "LINSERT k BEFORE %u x", "LREM k 0 %u", "LTRIM k 20 -40",
        "LPUSH k v*500 w*600", "LRANGE k 0 -1", "LPOS k %u RANK -1", "LINDEX k %u" } },
    { "SADD k member-with-a-rather-long-name-%u",
      { "SREM k member-with-a-rather-long-name-%u", "SADD k v*700", "SMEMBERS k", "SRANDMEMBER k 9",
        "SSCAN k 0", "SISMEMBER k %u" } },
    { "ZADD k %u member-with-a-long-name-%u",
      { "ZPOPMIN k 20", "ZPOPMAX k", "ZINCRBY k 77 member-with-a-long-name-%u", "ZREMRANGEBYRANK k 5 50",
        "ZADD k 5 v*700", "ZREMRANGEBYSCORE k 100 130", "ZRANGE k 0 -1 REV WITHSCORES", "ZSCAN k 0",
        "ZRANK k member-with-a-long-name-%u", "ZCOUNT k 5 %u", "ZRANGEBYLEX k - +" } },
    { "XADD k %u-1 field v*200",
      { "XDEL k %u-1", "XTRIM k MAXLEN 300", "XADD k MAXLEN 350 * f v*900", "XRANGE k - +",
        "XREVRANGE k + - COUNT 9", "XINFO k STREAM", "XAFTER k %u-0 5" } },
    { "XADD k %u-1 field v*20",
      { "XREADGROUP k g b > 30", "XREADGROUP k g a %u 5", "XACK k g %u-1", "XDEL k 80-1",
        "XCLAIM k g b 0 %u-1 FORCE", "XAUTOCLAIM k g c 0 %u", "XPENDING k g", "XGROUP_DELCONSUMER k g a",
        "XPENDING k g - + 500", "XINFO k STREAM FULL", "XGROUP_SETID k g %u", "XREADGROUP k g d > 50",
        "XGROUP_CREATE k h 0", "XGROUP_DESTROY k h" } },
};
#define S_TYPES (sizeof s_types / sizeof s_types[0])

static rig_t s_rig;

static void
s_set_up (void)
{
    rig_open (&s_rig, 1, 1);
    buf_reserve (&s_rig.body, 4 << 20);
    buf_reserve (&s_rig.out, 4 << 20);
}

static void
s_tear_down (void)
{
    mem_fail_at (0);
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

#pragma GCC diagnostic ignored "-Wformat-nonliteral"

static answer_t
s_run (const char *format, unsigned number)
{
    return rig_command (&s_rig, format, number, number);
}

//  The last type is a stream in which two consumers have interleaved pending entries.
static void
s_add_groups (size_t type)
{
    if (type + 1 < S_TYPES)
        return;
    RIG_EXPECT (&s_rig, "OK", "XGROUP_CREATE k g 0");
    for (unsigned turn = 0; turn < 100; turn++)
        s_run (turn % 2 ? "XREADGROUP k g a > 5" : "XREADGROUP k g b > 2", 0);
}

static uint64_t
s_digest (void)
{
    return storage_partition_digest (s_rig.storage[0], 0);
}

TEST_CASE ("collections", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (bad_arguments_change_nothing)
{
    static const char *const cases[][2] = {
        { "LPUSH h a", "Operation against a key holding the wrong kind of value" },
        { "LSET l x a", "value is not an integer or out of range" },
        { "LSET l 5 a", "index out of range" },
        { "ZADD z 2 b x c", "value is not a valid float" },
        { "ZADD z nan b", "value is not a valid float" },
        { "ZINCRBY z -inf a", "resulting score is not a number (NaN)" },
        { "HINCRBY h f 1", "hash value is not an integer" },
        { "XADD x 5-x f v", "Invalid stream ID specified as stream command argument" },
        { "XADD x 5-5 f v", "The ID specified in XADD is equal or smaller than the target stream top item" },
        { "XDEL x 5-5 oops", "Invalid stream ID specified as stream command argument" },
    };
    RIG_EXPECT (&s_rig, "1", "HSET h f v");
    RIG_EXPECT (&s_rig, "1", "LPUSH l a");
    RIG_EXPECT (&s_rig, "1", "ZADD z inf a");
    RIG_EXPECT (&s_rig, "5-5", "XADD x 5-5 f v");
    uint64_t digest = s_digest ();
    for (size_t at = 0; at < sizeof cases / sizeof cases[0]; at++) {
        answer_t answer = s_run (cases[at][0], 0);
        ck_assert_msg (answer.status != ZGRID_OK && bytes_is (answer.meta.error, cases[at][1]), "%s: %.*s",
                       cases[at][0], (int) answer.meta.error.size, answer.meta.error.data);
        ck_assert_uint_eq (s_digest (), digest);
    }
}

//  Makes each allocation of a command fail in turn. Returns the number of refusals.
static unsigned
s_run_without_memory (const char *format, unsigned number)
{
    uint64_t digest = s_digest ();
    for (unsigned failing = 1;; failing++) {
        pages_clear (
            &s_rig.storage[0]->companions->draft.pages); // Its spare pages would hide most allocations
        mem_fail_at (failing);
        answer_t answer = s_run (format, number);
        mem_fail_at (0);
        if (answer.status != ZGRID_NOMEM) {
            ck_assert_msg (answer.status == ZGRID_OK, "%s: %s", format, answer_text (answer));
            return failing - 1;
        }
        ck_assert_msg (s_digest () == digest, "%s has changed something at allocation %u", format, failing);
    }
}

TEST_LOOP (a_command_without_memory_changes_nothing, 0, S_TYPES)
{
    unsigned refused = 0;
    for (unsigned number = 1; number <= 400; number++)
        refused += s_run_without_memory (s_types[_i].add, number);
    s_add_groups ((size_t) _i);
    for (const char *const *format = s_types[_i].others; *format; format++)
        refused += s_run_without_memory (*format, 70);
    ck_assert_uint_gt (refused, 800);
    ck_assert_uint_gt (rig_companion_entries (&s_rig), 5);
    rig_do (&s_rig, OP_DEL, "k", NULL, "");
    rig_pass (&s_rig, 2000);
    ck_assert_uint_eq (rig_companion_entries (&s_rig), 0);
}

//  ------------------------------------------------------------------------------------------------
//  Damage

typedef struct {
    entry_t *entries[1000];
    uint32_t count;
} s_nodes_t;

static void
s_note_node (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_nodes_t *nodes = arg;
    (void) slot;
    (void) hash;
    if (nodes->count < sizeof nodes->entries / sizeof nodes->entries[0])
        nodes->entries[nodes->count++] = entry;
}

//  Removes or shortens a node, or changes some of its bytes. The head is one of the nodes.
static void
s_damage (dice_t *dice)
{
    storage_t *storage = s_rig.storage[0];
    bool is_head = dice_roll (dice, 3) == 0;
    store_t *store = is_head ? map_store (map_find (storage, bytes_str ("m")), 0)
                             : companion_store (storage, storage->partitions, bytes_str ("m"));
    s_nodes_t nodes = { .count = 0 };
    for (uint64_t at = 0; at < INDEX_END;)
        at = index_visit (&store->index, at, s_note_node, &nodes);
    entry_t *entry = nodes.entries[dice_roll (dice, nodes.count)];
    lookup_t place = store_find (store, hash_key (&storage->secret, entry_key (entry)), entry_key (entry));
    uint8_t bytes[PAGE_ROOM];
    uint32_t size = (uint32_t) entry_value (entry).size, kind = dice_roll (dice, 5);
    memcpy (bytes, entry_value (entry).data, size);
    for (uint32_t changes = kind > 1 ? kind : 0; changes--;)
        bytes[dice_roll (dice, dice_roll (dice, 2) ? size : (uint32_t) sooner (size, 90))] =
            (uint8_t) (dice_roll (dice, 2) ? dice_roll (dice, 256) : dice_roll (dice, 4) - 1);
    if (kind == 0 && !is_head)
        store_remove (store, &place);
    else
        ck_assert (store_set_typed (store, &place, bytes_of (bytes, kind > 1 ? size : dice_roll (dice, size)),
                                    is_head, entry_version (entry), 0, 0));
}

TEST_LOOP (damaged_nodes_cause_errors_and_the_key_can_be_deleted, 0, S_TYPES)
{
    dice_t dice = { .seed = dice_seed (1) };
    uint64_t damaged = 0;
    for (uint64_t round = dice_rounds (60); round--;) {
        for (unsigned number = 1, count = round % 10 ? 400 : 2500; number <= count; number++)
            s_run (s_types[_i].add, number);
        s_add_groups ((size_t) _i);
        s_damage (&dice);
        for (unsigned pass = 0; pass < 3; pass++) {
            s_run ("PACK k", 0);
            s_run ("USAGE k", 0);
            s_run (s_types[_i].add, 3000 + pass);
            for (const char *const *format = s_types[_i].others; *format; format++)
                s_run (*format, dice_roll (&dice, 400));
        }
        unsigned status = rig_do (&s_rig, OP_DEL, "k", NULL, "").status;
        ck_assert (status == ZGRID_OK || status == ZGRID_NOTFOUND);
        rig_pass (&s_rig, 2000);
        ck_assert_uint_eq (s_run (s_types[_i].add, 1).status, ZGRID_OK);
        damaged += rig_stats (&s_rig).damaged;
        s_tear_down ();
        s_set_up ();
    }
    ck_assert_uint_gt (damaged, 20);
}

//  Sets a counter in the head of the key `k` to one below its maximum.
static void
s_age_counter (size_t offset, size_t width)
{
    storage_t *storage = s_rig.storage[0];
    store_t *store = map_store (map_find (storage, bytes_str ("m")), 0);
    lookup_t place = store_find (store, hash_key (&storage->secret, bytes_str ("k")), bytes_str ("k"));
    uint8_t head[PAGE_ROOM];
    bytes_t value = entry_value (place.entry);
    memcpy (head, value.data, value.size);
    memset (head + offset, 0xff, width);
    head[offset]--;
    ck_assert (store_set_typed (store, &place, bytes_of (head, value.size), true, entry_version (place.entry),
                                0, 0));
}

TEST (node_numbers_end_without_wrapping)
{
    RIG_EXPECT (&s_rig, "6", "RPUSH k first v*900 v*900 v*900 v*900 v*900");
    s_age_counter (HEAD_NEXT, PAGES_NUMBER_SIZE);
    for (unsigned count = 0; count < 100; count++)
        s_run ("RPUSH k v*200", 0);
    uint64_t digest = s_digest ();
    ck_assert_uint_eq (s_run ("RPUSH k v*200", 0).status, ZGRID_TOOBIG);
    ck_assert_uint_eq (s_digest (), digest);
    RIG_EXPECT (&s_rig, "first", "LPOP k");
    RIG_EXPECT (&s_rig, "OK", "LTRIM k 1 0");
    RIG_EXPECT (&s_rig, "4", "RPUSH k v*900 v*900 v*900 v*900");
}

TEST (group_numbers_end_without_wrapping)
{
    RIG_EXPECT (&s_rig, "1-1", "XADD k 1-1 f v");
    RIG_EXPECT (&s_rig, "OK", "XGROUP_CREATE k first 0");
    s_age_counter (HEAD_LAST_GROUP, sizeof (uint32_t));
    RIG_EXPECT (&s_rig, "OK", "XGROUP_CREATE k last 0");
    ck_assert_uint_eq (s_run ("XGROUP_CREATE k further 0", 0).status, ZGRID_TOOBIG);
    ck_assert_uint_eq (s_run ("XREADGROUP k last a > 5", 0).status, ZGRID_OK);
    RIG_EXPECT (&s_rig, "0", "XACK k first 1-1");
    RIG_EXPECT (&s_rig, "1", "XACK k last 1-1");
    RIG_EXPECT (&s_rig, "1", "XGROUP_DESTROY k last");
}
