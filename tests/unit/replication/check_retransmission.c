//  A primary resends log entries that were lost, but not those that are only delayed.
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>
#include <string.h>

#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"

//  These need one message, several parts, and more parts than may be in flight.
static const size_t s_sizes[] = { 100000, 1000000, 6000000 };
static copies_t s_copies;

static void
s_setup (void)
{
    storage_config_t config = rig_config (1, 1);
    config.value_max = 8u << 20;
    config.log_bytes = 16u << 20;
    copies_open_settled (&s_copies, 2, 2, &config);
}

static void
s_teardown (void)
{
    copies_close (&s_copies);
}

static void
s_put (uint64_t id, size_t size)
{
    char *value = calloc (size + 1, 1);
    ck_assert_ptr_nonnull (value);
    memset (value, 'x', size);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = id, .key = "key", .value = value });
    free (value);
}

static void
s_check_committed (uint64_t id)
{
    const copies_reply_t *reply = copies_reply (&s_copies, id);
    ck_assert_ptr_nonnull (reply);
    ck_assert_uint_eq (reply->status, ZGRID_OK);
}

TEST_CASE ("retransmission", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (delayed_data_is_sent_only_once, 0, 3)
{
    s_put (1, s_sizes[_i]);
    for (int step = 0; step < 100; step++) {
        s_copies.now += 5;
        storage_replicate (s_copies.storage[0], s_copies.now);
        storage_flush (s_copies.storage[0], s_copies.now);
    }
    size_t in_flight = 0;
    for (size_t at = 0; at < s_copies.message_count; at++)
        in_flight += s_copies.messages[at].size;
    ck_assert_uint_lt (in_flight, s_sizes[_i] * 3 / 2);
    copies_run (&s_copies, 50);
    s_check_committed (1);
}

TEST_LOOP (a_lost_last_message_is_resent, 0, 3)
{
    s_put (1, s_sizes[_i]);
    ck_assert_uint_gt (s_copies.message_count, 0);
    free (s_copies.messages[--s_copies.message_count].bytes);
    copies_run (&s_copies, 300);
    s_check_committed (1);
}

TEST_LOOP (steady_writes_do_not_postpone_a_resend, 0, 3)
{
    s_put (1, s_sizes[_i]);
    copies_lose (&s_copies);
    for (uint64_t id = 2; id < 30; id++) {
        s_put (id, 10);
        copies_run (&s_copies, 10);
    }
    s_check_committed (1);
}

TEST_LOOP (a_replica_of_an_earlier_release_need_not_report_a_gap, 0, 3)
{
    s_copies.view->level = 4;
    copies_publish (&s_copies, -1);
    s_put (1, s_sizes[_i]);
    copies_lose (&s_copies);
    copies_run (&s_copies, 300);
    s_check_committed (1);
}
