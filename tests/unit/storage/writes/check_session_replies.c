//  check_session_replies: a write that removes data either repeats it for a retry, or waits for an ack.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "data/partition/session_table.h"
#include "protocol/feature.h"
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

//  Stores a value that exceeds the usual limit for results, and removes it with request 2.
static void
s_remove_large_value (halt_t halt)
{
    static char s_value[2 * SESSION_RESULT_MAX];
    memset (s_value, 'v', sizeof s_value - 1);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .key = "k", .value = s_value, .id = 1 });
    copies_pump (&s_copies);
    storage_halt (s_copies.storage[0], halt, s_copies.now);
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
    s_remove_large_value (HALT_NONE);
    ck_assert (!copies_reply (&s_copies, 2)->dropped);
    ck_assert (s_holds_value (0) && s_holds_value (1));
    ck_assert_uint_eq (s_update ("RPUSH", S_ELEMENT, 3, 3), ZGRID_OK);
    copies_run (&s_copies, 100);
    for (int member = 0; member < 2; member++)
        ck_assert (!s_holds_value (member)
                   && large_results_is_empty (&s_copies.storage[member]->large_results));
}

TEST (a_full_disk_does_not_spend_its_reserve_on_a_removed_value)
{
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 2, 2, &config);
    s_remove_large_value (HALT_FULL);
    ck_assert (!copies_reply (&s_copies, 2)->dropped);
    ck_assert (!s_holds_value (1));
}

//  Older members would neither copy such a result nor free it.
TEST (a_cluster_that_is_not_upgraded_yet_drops_a_removed_value)
{
    storage_config_t config = rig_config (1, 1);
    copies_open (&s_copies, 2, 2, &config);
    s_copies.view->level = FEATURE_WHOLE_RESULTS - 1;
    copies_publish (&s_copies, -1);
    s_remove_large_value (HALT_NONE);
    ck_assert (copies_reply (&s_copies, 2)->dropped);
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
