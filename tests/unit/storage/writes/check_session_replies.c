//  check_session_replies: a write that removes data either repeats it for a retry, or waits for an ack.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "data/partition/session_table.h"
#include "storage/feeds/snapshot_reader.h"
#include "storage/limits/sessions.h"

static copies_t s_copies;

#define S_ELEMENT "an element that is too long to be stored inline"

//  Sends a command for a list in session 1. `element` may be NULL.
static unsigned
s_update (const char *command, const char *element, uint64_t id, uint64_t ack)
{
    buf_t words = BUF_INIT;
    wire_add_array (&words, element ? 2 : 1);
    wire_add_text (&words, command);
    if (element)
        wire_add_text (&words, element);
    copies_ask_t ask = { .op = OP_UPDATE, .key = "list", .tree = buf_bytes (&words), .session = 1 };
    ask.id = id;
    ask.ack = ack;
    s_copies.reply_count = 0;
    copies_ask (&s_copies, 0, &ask);
    copies_pump (&s_copies);
    buf_clear (&words);
    return copies_reply (&s_copies, id)->status;
}

static void
s_expect_element (uint64_t id, uint64_t ack)
{
    for (int attempt = 0; attempt < 2; attempt++) {
        ck_assert_uint_eq (s_update ("LPOP", NULL, id, ack), ZGRID_OK);
        ck_assert_str_eq (copies_reply (&s_copies, id)->text, S_ELEMENT);
    }
}

//  Fills a list, and pretends that the result of the last push, request 10, has this size. The result stays
//  unacknowledged, so the test need not allocate that much.
static void
s_open_with_backlog (uint32_t bytes)
{
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 1, 1, &config);
    for (uint64_t id = 6; id <= 10; id++)
        ck_assert_uint_eq (s_update ("RPUSH", S_ELEMENT, id, 0), ZGRID_OK);
    s_copies.storage[0]->partitions->sessions.recent->results += bytes;
}

static void
s_teardown (void)
{
    copies_close (&s_copies);
}

TEST_CASE ("session_replies", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

//  The value exceeds the usual limit for results.
static void
s_put_large_value (void)
{
    static char s_value[2 * SESSION_RESULT_MAX];
    memset (s_value, 'v', sizeof s_value - 1);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .key = "k", .value = s_value, .id = 1 });
    copies_pump (&s_copies);
}

static void
s_remove_large_value (void)
{
    s_put_large_value ();
    for (int attempt = 0; attempt < 2; attempt++) {
        s_copies.reply_count = 0;
        copies_ask (&s_copies, 0,
                    &(copies_ask_t) { .op = OP_GETDEL, .key = "k", .session = 1, .id = 2, .ack = 2 });
        copies_run (&s_copies, 100);
        ck_assert_uint_eq (copies_reply (&s_copies, 2)->status, ZGRID_OK);
    }
}

static bool
s_holds_value (int member)
{
    return s_copies.storage[member]->partitions->sessions.bytes > SESSION_RESULT_MAX;
}

TEST (every_replica_keeps_a_removed_value_until_its_ack)
{
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 2, 2, &config);
    s_remove_large_value ();
    ck_assert (!copies_reply (&s_copies, 2)->dropped);
    ck_assert (s_holds_value (0) && s_holds_value (1));
    ck_assert_uint_eq (s_update ("RPUSH", S_ELEMENT, 3, 3), ZGRID_OK);
    copies_run (&s_copies, 100);
    for (int member = 0; member < 2; member++)
        ck_assert (!s_holds_value (member)
                   && large_results_is_empty (&s_copies.storage[member]->large_results));
}

static void
s_tick_after (uint64_t ms)
{
    copies_run (&s_copies, ms);
    for (int member = 0; member < s_copies.count; member++)
        storage_tick (s_copies.storage[member], s_copies.now);
}

TEST_LOOP (a_removed_value_is_dropped_only_if_it_is_old_and_there_are_too_many, 0, 3)
{
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 2, 2, &config);
    s_remove_large_value ();
    //  Pretend that there are more. In the second case, their sessions have ended and freed them.
    for (int member = 0; member < 2; member++) {
        s_copies.storage[member]->large_results.sheddable += (uint64_t) _i << 30;
        s_copies.storage[member]->partitions->sessions.recent_table->result_bytes += _i == 2 ? 1U << 30 : 0;
    }
    s_tick_after (SESSIONS_OLD_VALUE_MS - 1000);
    ck_assert (s_holds_value (0) && s_holds_value (1));
    s_tick_after (3000);
    ck_assert (s_holds_value (0) == (_i < 2) && s_holds_value (1) == (_i < 2));
}

static bool
s_logs_value (void)
{
    const partition_t *part = s_copies.storage[0]->partitions;
    return oplog_entry (&part->log, part->sequence).size > SESSION_RESULT_MAX;
}

//  Stores a large value, and sends a request for its key that stays in the primary's log.
static void
s_ask_about_large_value (copies_ask_t ask, bool is_moving, halt_t halt)
{
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 2, 2, &config);
    s_put_large_value ();
    partition_t *part = s_copies.storage[0]->partitions;
    const snapshot_reader_t reader = { .stage = SNAPSHOT_READER_AT_LAST };
    part->primary.snapshot = is_moving ? &reader : NULL;
    s_copies.storage[0]->logs.halt = halt;
    ask.key = "k";
    ask.session = 1;
    ask.id = ask.ack = 2;
    copies_ask (&s_copies, 0, &ask);
    part->primary.snapshot = NULL;
    ck_assert (s_holds_value (0));
}

TEST_LOOP (an_old_value_is_logged_only_at_the_end_of_a_move_on_a_disk_with_room, 0, 3)
{
    s_ask_about_large_value ((copies_ask_t) { .op = OP_GETDEL }, _i > 0, _i == 2 ? HALT_FULL : HALT_NONE);
    ck_assert_int_eq (s_logs_value (), _i == 1);
    copies_run (&s_copies, 100);
    ck_assert (s_holds_value (1));
}

TEST (a_failed_condition_logs_only_its_status)
{
    s_ask_about_large_value ((copies_ask_t) { .op = OP_CAS, .value = "new", .ifeq = "other" }, false,
                             HALT_NONE);
    ck_assert (!s_logs_value ());
    copies_run (&s_copies, 100);
    const dedup_t *sessions = &s_copies.storage[1]->partitions->sessions;
    ck_assert_uint_eq (sessions->recent->done[sessions->recent->first].id, 2);
    ck_assert_uint_gt (sessions->recent->done[sessions->recent->first].size, 0);
}

static const struct {
    op_t first, second;
    int64_t seconds; // For EXPIRE
    bool is_logged, is_copied;
} s_transactions[] = {
    { OP_GET, OP_EXPIRE, 100, false, false }, { OP_GET, OP_EXPIRE, 0, false, true },
    { OP_GET, OP_DEL, 0, false, true },       { OP_EXPIRE, OP_GETDEL, 100, false, true },
    { OP_APPEND, OP_GETDEL, 0, true, true }, // No replica has seen that value
};

TEST_LOOP (replicas_get_the_values_that_a_transaction_removes, 0,
           sizeof s_transactions / sizeof s_transactions[0])
{
    buf_t records = BUF_INIT;
    bytes_t key = bytes_str ("k");
    wire_add_array (&records, 2);
    wire_add_array (&records, 0);
    wire_add_array (&records, 2);
    for (uint64_t id = 1; id <= 2; id++) {
        op_t op = id == 1 ? s_transactions[_i].first : s_transactions[_i].second;
        value_t value = op == OP_EXPIRE   ? value_int (s_transactions[_i].seconds)
                        : op == OP_APPEND ? value_bytes (key)
                                          : value_nil ();
        wire_request (&records, id, op, bytes_str ("map"), &key, &value, NULL);
    }
    s_ask_about_large_value ((copies_ask_t) { .op = OP_EXEC, .tree = buf_bytes (&records) }, false,
                             HALT_NONE);
    ck_assert_int_eq (s_logs_value (), s_transactions[_i].is_logged);
    copies_run (&s_copies, 100);
    ck_assert_int_eq (s_holds_value (1), s_transactions[_i].is_copied);
    ck_assert_int_eq (s_copies.storage[1]->large_results.sheddable > 0, s_transactions[_i].is_copied);
    buf_clear (&records);
}

TEST (a_large_backlog_keeps_popped_elements_while_memory_is_plentiful)
{
    s_open_with_backlog (4 * SESSIONS_BACKLOG_MIN);
    s_expect_element (11, 0);
}

TEST (a_full_backlog_refuses_only_pops_that_can_wait_for_an_ack)
{
    s_open_with_backlog (1u << 30);
    ck_assert_uint_eq (s_update ("LPOP", NULL, 11, 0), ZGRID_BUSY);
    ck_assert_uint_eq (s_update ("RPUSH", S_ELEMENT, 12, 0), ZGRID_OK);
    s_expect_element (5, 5);
    ck_assert_uint_eq (s_update ("RPUSH", S_ELEMENT, 13, 5), ZGRID_OK);
    ck_assert_int_eq (copies_reply (&s_copies, 13)->number, 6);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_DEL, .key = "list", .session = 1, .id = 14 });
    copies_pump (&s_copies);
    ck_assert_uint_eq (copies_reply (&s_copies, 14)->status, ZGRID_OK);
}
