//  check_intent_waiters: requests wait at the primary for keys that a transaction has locked.
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/intent.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/maps/storage_state.h"

static copies_t s_copies;

static void
s_run (uint64_t milliseconds)
{
    for (uint64_t end = s_copies.now + milliseconds; s_copies.now < end; copies_run (&s_copies, 5))
        storage_resume (s_copies.storage[0], s_copies.now);
}

static void
s_set_up (void)
{
    storage_config_t config = rig_config (1, 1);
    buf_t condition = BUF_INIT, intent = BUF_INIT, parts = BUF_INIT;
    copies_open_settled (&s_copies, 2, 2, &config);
    intent_add_condition (&condition, bytes_str ("map"), bytes_str ("hot"), 0);
    wire_add_text (&parts, "intent");
    intent_write (&intent, &(intent_t) { .parts = { 1, buf_bytes (&parts) },
                                         .conditions = { 1, buf_bytes (&condition) } });
    copies_ask (
        &s_copies, 0,
        &(copies_ask_t) { OP_PUT, WIRE_INTENT_MAP, "intent", .id = 100, .entries = buf_bytes (&intent) });
    buf_clear (&condition);
    buf_clear (&parts);
    buf_clear (&intent);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
}

static void
s_unlock (void)
{
    copies_ask (&s_copies, 0, &(copies_ask_t) { OP_DEL, WIRE_INTENT_MAP, "intent", .id = 101 });
}

static void
s_increment (uint64_t id)
{
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { OP_INCR, .key = "hot", .id = id, .session = 1, .park = true });
}

static const copies_reply_t *
s_reply (uint64_t id)
{
    const copies_reply_t *reply = copies_reply (&s_copies, id);
    ck_assert_ptr_nonnull (reply);
    return reply;
}

TEST_CASE ("intent waiters", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (waiters_run_once_and_in_order_when_the_key_is_free)
{
    for (uint64_t id = 1; id <= 20; id++) {
        s_increment (id);
        s_increment (id);
    }
    s_run (20);
    ck_assert_ptr_null (copies_reply (&s_copies, 1));
    s_unlock ();
    s_run (10);
    for (uint64_t id = 1; id <= 20; id++)
        ck_assert_int_eq (s_reply (id)->number, (int64_t) id);
}

TEST (the_renewal_of_a_kept_entry_does_not_wait)
{
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { OP_RENEW, .key = "hot", .value = "7", .id = 1, .park = true });
    s_run (10);
    ck_assert_uint_eq (s_reply (1)->status, ZGRID_NOTFOUND);
}

TEST (the_reply_waits_for_the_replica)
{
    s_increment (1);
    s_copies.cut[0][1] = true;
    s_unlock ();
    s_run (50);
    ck_assert_ptr_null (copies_reply (&s_copies, 1));
    s_copies.cut[0][1] = false;
    s_run (500);
    ck_assert_int_eq (s_reply (1)->number, 1);
}

TEST (a_waiter_whose_time_is_up_is_refused_for_good)
{
    s_increment (1);
    s_run (WIRE_PARK_MS + 10);
    ck_assert_uint_eq (s_reply (1)->status, ZGRID_TRYAGAIN);
    s_unlock ();
    s_run (10);
    s_increment (2);
    s_run (10);
    ck_assert_int_eq (s_reply (2)->number, 1);
}

TEST (a_former_primary_does_not_execute_its_waiters)
{
    s_increment (1);
    s_unlock ();
    copies_part (&s_copies)->primary = 2;
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    s_run (WIRE_PARK_MS + 10);
    ck_assert_uint_eq (s_reply (1)->status, ZGRID_MOVED);
}

TEST (only_the_option_makes_a_request_wait)
{
    s_increment (1);
    copies_ask (&s_copies, 0, &(copies_ask_t) { OP_GET, .key = "hot", .id = 2 });
    ck_assert_uint_eq (s_reply (2)->status, ZGRID_TRYAGAIN);
}

//  Indexing a large commit for every view would keep a backup from answering its primary.
TEST (only_the_primary_indexes_intents)
{
    s_run (200);
    copies_publish (&s_copies, -1);
    for (int index = 0; index < 2; index++)
        ck_assert_int_eq (
            read_guard_is_locked (s_copies.storage[index]->partitions->shared, READ_GUARD_ALL_KEYS),
            index == 0);
}

TEST (a_waiter_keeps_the_session_of_its_message)
{
    const copies_ask_t ask = { OP_INCR, .key = "hot", .id = 1, .session = 1, .park = true, .in_with = true };
    copies_ask (&s_copies, 0, &ask);
    copies_ask (&s_copies, 0, &ask);
    s_increment (2);
    s_unlock ();
    s_run (10);
    ck_assert_int_eq (s_reply (2)->number, 2);
}

TEST (a_tracked_read_waits_and_is_then_sent_again)
{
    copies_ask (&s_copies, 0, &(copies_ask_t) { OP_GET, .key = "hot", .id = 1, .park = true, .track = true });
    s_run (20);
    ck_assert_ptr_null (copies_reply (&s_copies, 1));
    s_unlock ();
    s_run (10);
    ck_assert_uint_eq (s_reply (1)->status, ZGRID_TRYAGAIN);
}
