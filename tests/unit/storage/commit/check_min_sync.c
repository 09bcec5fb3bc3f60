//  check_min_sync: a primary loses its backup while the map "strict" needs two replicas, or every map does.
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/intent.h"
#include "lib/copies.h"
#include "lib/test.h"

static copies_t s_copies;

static void
s_set_up (void)
{
    const storage_config_t config = {
        .actors = 1, .partitions = 1, .maps_max = 8, .key_max = 100, .value_max = 1000, .batch_max = 100
    };
    copies_open_settled (&s_copies, 3, 2, &config);
    ck_assert (view_set_map (s_copies.view, &(map_settings_t) { .name = "strict", .min_sync = 2 }));
    copies_publish (&s_copies, -1);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
}

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

static void
s_remove_backup (void)
{
    copies_part (&s_copies)->reps_count = 1;
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
}

//  Returns the status, or -1 if the reply has to wait.
static int
s_ask (copies_ask_t ask)
{
    s_copies.reply_count = 0;
    ask.key = "k";
    copies_ask (&s_copies, 0, &ask);
    copies_pump (&s_copies);
    return s_copies.reply_count ? (int) s_copies.replies[0].status : -1;
}

typedef enum { S_EXECUTE, S_PREPARE, S_FINISH, S_ABORT } step_t;

//  Sends a step of a transaction that increments a key. The same step is a retry the second time.
static int
s_step (step_t step, const char *map)
{
    buf_t increment = BUF_INIT, encoded = BUF_INIT, first = BUF_INIT, exec = BUF_INIT;
    bytes_t key = bytes_str ("k"), name = bytes_str ("intent");
    wire_request (&increment, 2, OP_INCR, bytes_str (map), &key, NULL, NULL);
    intent_list_t records = { 1, buf_bytes (&increment) };
    intent_write (&encoded, &(intent_t) { .state = INTENT_PREPARED, .records = records });
    value_t value = step == S_PREPARE ? value_bytes (buf_bytes (&encoded)) : value_nil ();
    wire_request (&first, 1, step == S_PREPARE ? OP_PUT : OP_DEL, intent_map (), &name, &value, NULL);
    intent_exec (&exec, &(intent_under_t) { 0 }, NULL, step == S_EXECUTE ? &increment : &first,
                 step == S_FINISH ? &records : NULL);
    int status = s_ask ((copies_ask_t) {
        .op = OP_EXEC, .map = WIRE_INTENT_MAP, .id = 1 + step, .session = 1, .tree = buf_bytes (&exec) });
    buf_clear (&increment);
    buf_clear (&encoded);
    buf_clear (&first);
    buf_clear (&exec);
    return status;
}

TEST_LOOP (a_retry_is_acknowledged_only_if_its_map_allows_one_replica, 0, 4)
{
    step_t step = _i % 2 ? S_PREPARE : S_EXECUTE;
    const char *map = _i / 2 ? "strict" : "lax";
    s_copies.cut[0][1] = true;
    ck_assert_int_eq (s_step (step, map), -1);
    s_remove_backup ();
    ck_assert_int_eq (s_step (step, map), _i / 2 ? ZGRID_MAYBE : ZGRID_OK);
}

TEST (a_decided_part_is_executed_but_not_acknowledged)
{
    ck_assert_int_eq (s_step (S_PREPARE, "strict"), ZGRID_OK);
    s_remove_backup ();
    ck_assert_int_eq (s_step (S_FINISH, "strict"), ZGRID_MAYBE);
    ck_assert_int_eq (s_step (S_FINISH, "strict"), ZGRID_MAYBE);
    ck_assert_int_eq (s_ask ((copies_ask_t) { .op = OP_GET, .map = "strict", .id = 9 }), ZGRID_OK);
    ck_assert_str_eq (s_copies.replies[0].text, "1");
}

TEST (an_abort_is_never_refused)
{
    ck_assert_int_eq (s_step (S_PREPARE, "strict"), ZGRID_OK);
    s_remove_backup ();
    ck_assert_int_eq (s_step (S_ABORT, "strict"), ZGRID_OK);
    ck_assert_int_eq (s_ask ((copies_ask_t) { .op = OP_GET, .map = "strict", .id = 9 }), ZGRID_NOTFOUND);
}

//  From here on, no map is declared.
static void
s_raise_floor (void)
{
    view_remove_map (s_copies.view, bytes_str ("strict"));
    s_copies.view->floor = VIEW_FLOOR;
    copies_publish (&s_copies, -1);
}

TEST_LOOP (the_floor_rejects_writes_to_every_map_but_not_reads, 0, 2)
{
    s_raise_floor ();
    if (_i) {
        ck_assert (view_set_map (s_copies.view, &(map_settings_t) { .name = "lax", .min_sync = 1 }));
        copies_publish (&s_copies, -1);
    }
    ck_assert_int_eq (s_ask ((copies_ask_t) { .op = OP_INCR, .map = "lax", .id = 7 }), ZGRID_OK);
    s_remove_backup ();
    ck_assert_int_eq (s_ask ((copies_ask_t) { .op = OP_INCR, .map = "lax", .id = 8 }), ZGRID_UNAVAILABLE);
    ck_assert_int_eq (s_step (S_EXECUTE, "lax"), ZGRID_UNAVAILABLE);
    ck_assert_int_eq (s_step (S_PREPARE, "lax"), ZGRID_UNAVAILABLE);
    ck_assert_int_eq (s_ask ((copies_ask_t) { .op = OP_GET, .map = "lax", .id = 9 }), ZGRID_OK);
    ck_assert_str_eq (s_copies.replies[0].text, "1");
    const bytes_t one_get = bytes_str ("\x92\x90\x91\x94\x01\xa3GET\xa3lax\xa1k");
    ck_assert_int_eq (
        s_ask ((copies_ask_t) { .op = OP_PROBE, .map = WIRE_INTENT_MAP, .id = 10, .tree = one_get }),
        ZGRID_OK);
}

TEST (a_waiting_write_is_not_acknowledged_below_the_floor)
{
    s_raise_floor ();
    s_copies.cut[0][1] = true;
    ck_assert_int_eq (s_step (S_EXECUTE, "lax"), -1);
    s_remove_backup ();
    ck_assert_uint_eq (s_copies.reply_count, 1);
    ck_assert_uint_ne (s_copies.replies[0].status, ZGRID_OK);
    ck_assert_int_eq (s_step (S_EXECUTE, "lax"), ZGRID_MAYBE);
}

TEST_LOOP (a_transaction_still_ends_below_the_floor, 0, 2)
{
    s_raise_floor ();
    ck_assert_int_eq (s_step (S_PREPARE, "lax"), ZGRID_OK);
    s_remove_backup ();
    ck_assert_int_eq (s_step (_i ? S_ABORT : S_FINISH, "lax"), _i ? ZGRID_OK : ZGRID_MAYBE);
    ck_assert_int_eq (s_ask ((copies_ask_t) { .op = OP_GET, .map = "lax", .id = 9 }),
                      _i ? ZGRID_NOTFOUND : ZGRID_OK);
}

//  In the second loop, the operator lowers min_sync before the wait is over.
TEST_LOOP (a_waiter_gets_no_lock_below_min_sync, 0, 2)
{
    copies_ask_t lock = { .op = OP_LOCK, .map = "strict", .id = 1, .px = 500, .wait = 3000 };
    ck_assert_int_eq (s_ask (lock), ZGRID_OK);
    lock.id = 2;
    ck_assert_int_eq (s_ask (lock), -1);
    s_remove_backup ();
    copies_run (&s_copies, 1500);
    ck_assert_ptr_null (copies_reply (&s_copies, 2));
    ck_assert (view_set_map (s_copies.view, &(map_settings_t) { .name = "strict", .min_sync = _i ? 1 : 2 }));
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 2000);
    ck_assert_ptr_nonnull (copies_reply (&s_copies, 2));
    ck_assert_uint_eq (copies_reply (&s_copies, 2)->status, _i ? ZGRID_OK : ZGRID_LOCKED);
}
