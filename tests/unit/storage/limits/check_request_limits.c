//  check_request_limits: a member with low limits takes, serves and removes whatever a member with high
//  limits has accepted, and still refuses new data.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "data/partition/intent.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "protocol/size_ceilings.h"

#define S_LARGE (6U << 20) // More than any slack above the low limit

typedef enum { S_BY_LOG, S_BY_SNAPSHOT, S_ROUTES } s_route_t;

static copies_t s_copies;
static char s_large[S_LARGE + 1], s_long_key[301], s_other_long_key[301];
static uint64_t s_id;
static buf_t s_tree;

static void
s_open (s_route_t route)
{
    storage_config_t high = rig_config (1, 1), low = rig_config (1, 1);
    low.key_max = 8;
    low.value_max = 2000;
    low.maps_max = 1;
    high.ap_grace = low.ap_grace = 60000;
    high.ap_round = low.ap_round = 100;
    memset (s_large, 'v', S_LARGE);
    memset (s_long_key, 'k', sizeof s_long_key - 1);
    memset (s_other_long_key, 'o', sizeof s_other_long_key - 1);
    copies_open_each (&s_copies, 2, route == S_BY_LOG ? 2 : 1, (const storage_config_t *[]) { &high, &low });
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
}

static void
s_close (void)
{
    copies_close (&s_copies);
    buf_clear (&s_tree);
}

static void
s_run (uint64_t milliseconds)
{
    for (uint64_t passed = 0; passed < milliseconds; passed += 10) {
        for (int index = 0; index < s_copies.count; index++) {
            storage_clocks (s_copies.storage[index], (timestamps_t) { s_copies.now, 1700000000000 });
            storage_tick (s_copies.storage[index], s_copies.now);
        }
        copies_run (&s_copies, 10);
    }
}

static unsigned
s_ask (int member, copies_ask_t ask)
{
    ask.id = ++s_id;
    copies_ask (&s_copies, member, &ask);
    s_run (100);
    ck_assert_ptr_nonnull (copies_reply (&s_copies, s_id));
    return copies_reply (&s_copies, s_id)->status;
}

static unsigned
s_do (int member, op_t op, const char *key, const char *value)
{
    return s_ask (member, (copies_ask_t) { .op = op, .map = "m", .key = key, .value = value });
}

static unsigned
s_command (int member, op_t op, const char *name, const char *key, const char *argument)
{
    buf_reset (&s_tree);
    wire_add_array (&s_tree, argument ? 2 : 1);
    wire_add_text (&s_tree, name);
    if (argument)
        wire_add_text (&s_tree, argument);
    return s_ask (member, (copies_ask_t) { .op = op, .map = "m", .key = key, .tree = buf_bytes (&s_tree) });
}

static unsigned
s_push (int member, const char *key, const char *element)
{
    return s_command (member, OP_UPDATE, "RPUSH", key, element);
}

static void
s_begin_exec (uint32_t records)
{
    buf_reset (&s_tree);
    wire_add_array (&s_tree, 2);
    wire_add_array (&s_tree, 0);
    wire_add_array (&s_tree, records);
}

static void
s_add_record (op_t op, bytes_t map, const char *key, const char *value)
{
    const bytes_t name = bytes_str (key);
    const value_t bytes = value ? value_bytes (bytes_str (value)) : value_nil ();
    wire_request (&s_tree, 1, op, map, &name, &bytes, NULL);
}

static unsigned
s_exec (const char *map, const char *key)
{
    return s_ask (1, (copies_ask_t) { .op = OP_EXEC, .map = map, .key = key, .tree = buf_bytes (&s_tree) });
}

//  Makes the member with the low limits the primary, once it has everything.
static void
s_hand_over (s_route_t route)
{
    part_t *row = copies_part (&s_copies);
    if (route == S_BY_SNAPSHOT) {
        row->epoch++;
        row->learner = 2;
        copies_publish (&s_copies, -1);
        s_run (500);
        ck_assert (s_copies.asked[PEER_JOIN] && !s_copies.asked[PEER_DROP_LEARNER]);
        row->epoch++;
        row->learner = 0;
        row->reps[row->reps_count++] = 2;
        copies_publish (&s_copies, -1);
    }
    s_run (200);
    ck_assert_uint_eq (storage_partition_digest (s_copies.storage[0], 0),
                       storage_partition_digest (s_copies.storage[1], 0));
    row->epoch++;
    row->primary = 2;
    copies_publish (&s_copies, -1);
    s_run (200);
}

TEST_CASE ("request_limits", .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_large_value_can_be_read_moved_and_deleted, 0, S_ROUTES)
{
    s_open (_i);
    ck_assert_uint_eq (s_do (0, OP_PUT, "large", s_large), ZGRID_OK);
    s_hand_over (_i);
    ck_assert_uint_eq (s_do (1, OP_GET, "large", NULL), ZGRID_OK);
    s_begin_exec (1);
    s_add_record (OP_GET, bytes_str ("m"), "large", NULL);
    ck_assert_uint_eq (s_exec ("m", "large"), ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_PUT, "new", s_large + S_LARGE - 2001), ZGRID_TOOBIG);
    ck_assert_uint_eq (s_do (1, OP_APPEND, "large", "more"), ZGRID_TOOBIG);
    ck_assert_uint_eq (s_do (1, OP_RENAME, "large", "moved"), ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_GETDEL, "moved", NULL), ZGRID_OK);
}

TEST_LOOP (a_long_key_can_be_used_but_not_created, 0, S_ROUTES)
{
    s_open (_i);
    ck_assert_uint_eq (s_do (0, OP_PUT, s_long_key, "1"), ZGRID_OK);
    ck_assert_uint_eq (
        s_ask (0, (copies_ask_t) { .op = OP_LOCK, .map = "m", .key = s_long_key, .session = 1, .px = 60000 }),
        ZGRID_OK);
    uint64_t token = (uint64_t) copies_reply (&s_copies, s_id)->number;
    s_hand_over (_i);
    ck_assert_uint_eq (
        s_ask (
            1,
            (copies_ask_t) { .op = OP_UNLOCK, .map = "m", .key = s_long_key, .session = 1, .token = token }),
        ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_GET, s_long_key, NULL), ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_PUT, s_long_key, "2"), ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_PUT, s_other_long_key, "2"), ZGRID_TOOBIG);
    ck_assert_uint_eq (s_do (1, OP_COPY, s_long_key, s_other_long_key), ZGRID_TOOBIG);
    ck_assert_uint_eq (s_push (1, s_other_long_key, "element"), ZGRID_TOOBIG);
    ck_assert_uint_eq (s_do (1, OP_COPY, s_long_key, "short"), ZGRID_OK);
    s_begin_exec (1);
    s_add_record (OP_DEL, bytes_str ("m"), s_long_key, NULL);
    ck_assert_uint_eq (s_exec ("m", s_long_key), ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_GET, s_long_key, NULL), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_do (1, OP_PUT, s_long_key, "3"), ZGRID_TOOBIG);
}

TEST_LOOP (a_large_element_can_be_read_and_removed, 0, S_ROUTES)
{
    s_open (_i);
    ck_assert_uint_eq (s_push (0, "list", s_large), ZGRID_OK);
    ck_assert_uint_eq (s_push (0, "list", "small"), ZGRID_OK);
    ck_assert_uint_eq (s_command (0, OP_UPDATE, "SADD", "set", s_large), ZGRID_OK);
    s_hand_over (_i);
    ck_assert_uint_eq (s_command (1, OP_QUERY, "LINDEX", "list", "0"), ZGRID_OK);
    ck_assert_uint_eq (s_command (1, OP_UPDATE, "LPOP", "list", NULL), ZGRID_OK);
    ck_assert_uint_eq (s_command (1, OP_UPDATE, "SREM", "set", s_large), ZGRID_OK);
    ck_assert_uint_eq (s_push (1, "list", s_large), ZGRID_TOOBIG);
}

//  `zgrid dump` asks for this, and the reply has both the first and the last entry.
TEST_LOOP (a_stream_with_a_large_entry_can_be_described, 0, S_ROUTES)
{
    const char *const words[] = { "XADD", "1-1", "field", s_large };
    s_open (_i);
    buf_reset (&s_tree);
    wire_add_array (&s_tree, 4);
    for (unsigned at = 0; at < 4; at++)
        wire_add_text (&s_tree, words[at]);
    const copies_ask_t add = { .op = OP_UPDATE, .map = "m", .key = "stream", .tree = buf_bytes (&s_tree) };
    ck_assert_uint_eq (s_ask (0, add), ZGRID_OK);
    s_hand_over (_i);
    ck_assert_uint_eq (s_command (1, OP_QUERY, "XINFO", "stream", "STREAM"), ZGRID_OK);
}

TEST_LOOP (a_large_job_can_be_taken_and_returns_when_its_lease_ends, 0, S_ROUTES)
{
    const copies_ask_t take = { .op = OP_TAKE, .map = "m", .key = s_long_key, .px = 500 };
    s_open (_i);
    ck_assert_uint_eq (s_push (0, s_long_key, s_large), ZGRID_OK);
    s_hand_over (_i);
    ck_assert_uint_eq (s_ask (1, take), ZGRID_OK);
    ck_assert_uint_eq (s_ask (1, take), ZGRID_NOTFOUND);
    s_run (3000);
    ck_assert_uint_eq (s_ask (1, take), ZGRID_OK);
}

//  Two values stand for the slices of an intent, which are each smaller than the whole transaction.
TEST_LOOP (a_decided_transaction_is_finished_in_full, 0, S_ROUTES)
{
    const char *intent = "{0}0123456789abcdef.1.1";
    s_open (_i);
    ck_assert_uint_eq (s_do (0, OP_PUT, "large", s_large), ZGRID_OK);
    ck_assert_uint_eq (
        s_ask (0, (copies_ask_t) { .op = OP_PUT, .map = WIRE_INTENT_MAP, .key = intent, .value = "x" }),
        ZGRID_OK);
    s_hand_over (_i);
    s_begin_exec (3);
    s_add_record (OP_DEL, intent_map (), intent, NULL);
    s_add_record (OP_PUT, bytes_str ("m"), s_long_key, s_large);
    s_add_record (OP_PUT, bytes_str ("m"), "second", s_large);
    ck_assert_uint_eq (s_exec (WIRE_INTENT_MAP, intent), ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_GET, s_long_key, NULL), ZGRID_OK);
    ck_assert_uint_eq (s_do (1, OP_GET, "second", NULL), ZGRID_OK);
}

//  The matrix: both routes, for ordinary maps and for AP maps.
TEST_LOOP (maps_beyond_the_limit_arrive_with_large_values_and_long_keys, 0, 2 * S_ROUTES)
{
    static const char *const s_maps[] = { "a", "b", "c", "unused" };
    s_open (_i % S_ROUTES);
    for (unsigned at = 0; _i >= S_ROUTES && at < 4; at++) {
        map_settings_t map = { .mode = MAP_AP, .min_sync = 1 };
        snprintf (map.name, sizeof map.name, "%s", s_maps[at]);
        ck_assert (view_set_map (s_copies.view, &map));
    }
    copies_publish (&s_copies, -1);
    for (unsigned at = 0; at < 3; at++)
        ck_assert_uint_eq (
            s_ask (0,
                   (copies_ask_t) { .op = OP_PUT, .map = s_maps[at], .key = s_long_key, .value = s_large }),
            ZGRID_OK);
    s_hand_over (_i % S_ROUTES);
    ck_assert_uint_eq (
        s_ask (1, (copies_ask_t) { .op = OP_PUT, .map = "unused", .key = "key", .value = "1" }),
        ZGRID_TOOBIG);
    for (unsigned at = 0; at < 3; at++) {
        ck_assert_uint_eq (s_ask (1, (copies_ask_t) { .op = OP_GET, .map = s_maps[at], .key = s_long_key }),
                           ZGRID_OK);
        ck_assert_uint_eq (s_ask (1, (copies_ask_t) { .op = OP_DEL, .map = s_maps[at], .key = s_long_key }),
                           ZGRID_OK);
    }
}

TEST (the_ceilings_are_the_highest_values_of_the_settings)
{
#define SETTING(section, name, scope, type, fallback, least, most, ...)                                      \
    const uint64_t section##_##name __attribute__ ((unused)) = most;
#include "setting.def"
#undef SETTING
    ck_assert_uint_eq (limits_key_max, KEY_CEILING);
    ck_assert_uint_eq (limits_value_max, VALUE_CEILING);
    ck_assert_uint_eq (limits_frame_max, FRAME_CEILING);
}

//  Consecutive requests use the same memory for their state, so nothing of the first may be left in it.
TEST (the_option_oversize_does_not_apply_to_the_next_request)
{
    static char medium[3000];
    rig_t rig;
    storage_config_t config = rig_config (1, 1);
    const bytes_t map = bytes_str ("m"), key = bytes_str ("key");
    const value_t value = value_bytes (bytes_of (medium, sizeof medium));
    config.value_max = 2000;
    ck_assert (rig_open_with (&rig, &config, NULL));
    s_begin_exec (1);
    wire_request (&s_tree, 1, OP_PUT, map, &key, &value, NULL);
    const value_t records = { .kind = VALUE_TREE, .bytes = buf_bytes (&s_tree) };
    buf_reset (&rig.body);
    wire_begin (&rig.body);
    wire_request (&rig.body, 1, OP_EXEC, intent_map (), &key, &records,
                  &(options_t) { .given = OPT_oversize });
    wire_request (&rig.body, 2, OP_PUT, map, &key, &value, NULL);
    ck_assert_uint_eq (rig_run (&rig, 0), 2);
    mp_reader_t reader = mp_of (buf_bytes (&rig.out));
    reply_t reply;
    ck_assert (wire_next_reply (&reader, &reply) == WIRE_RECORD && reply.status == ZGRID_OK);
    ck_assert (wire_next_reply (&reader, &reply) == WIRE_RECORD);
    ck_assert_uint_eq (reply.status, ZGRID_TOOBIG);
    rig_close (&rig);
}
