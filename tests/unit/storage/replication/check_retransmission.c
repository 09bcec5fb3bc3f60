//  A primary resends log entries that were lost, but not those that are only delayed.
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "cluster/health/link_traffic.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/maps/map.h"
#include "monitoring/statistics/stats.h"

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
s_put_expiring (uint64_t id, size_t size, uint64_t ttl)
{
    char *value = calloc (size + 1, 1);
    ck_assert_ptr_nonnull (value);
    memset (value, 'x', size);
    copies_ask (
        &s_copies, 0,
        &(copies_ask_t) { .op = OP_PUT, .id = id, .map = "map", .key = "key", .value = value, .px = ttl });
    free (value);
}

static void
s_put (uint64_t id, size_t size)
{
    s_put_expiring (id, size, 0);
}

static uint64_t
s_deadline (int member)
{
    storage_t *storage = s_copies.storage[member];
    const bytes_t key = bytes_str ("key");
    const store_t *store = map_find_store (storage, storage->partitions, bytes_str ("map"));
    return entry_deadline (store_find (store, hash_key (&storage->secret, key), key).entry);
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

static link_traffic_t s_traffic;

static link_traffic_t
s_measure (void *arg, node_id_t node, uint32_t actor)
{
    (void) arg, (void) node, (void) actor;
    return s_traffic;
}

//  The queue drains although more has been added to it, or a new connection replaces it.
TEST_LOOP (a_gap_causes_a_resend_once_the_queue_has_drained, 0, 2)
{
    s_traffic = (link_traffic_t) { .queued = 2000000 };
    storage_measure_links (s_copies.storage[0], s_measure, NULL);
    s_put (1, s_sizes[0]);
    copies_lose (&s_copies);
    copies_run (&s_copies, 300);
    ck_assert_ptr_null (copies_reply (&s_copies, 1));
    s_traffic = _i ? (link_traffic_t) { 0 } : (link_traffic_t) { .queued = 3000000, .delivered = 2000000 };
    copies_run (&s_copies, 100);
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

//  ------------------------------------------------------------------------------------------------
//  Failed allocations

//  Runs for 5 ms. Member 1 handles the next message without memory whenever `*countdown` reaches 0, which
//  counts the messages that make it allocate. With `repeats`, that happens again after as many messages.
static void
s_step_with_failure (int *countdown, int repeats)
{
    for (size_t at = 0; at < s_copies.message_count; at++) {
        copies_message_t message = s_copies.messages[at];
        mem_fail_at (message.to == 1 && *countdown == 0 ? 1 : UINT64_MAX);
        storage_peer (s_copies.storage[message.to], bytes_of (message.bytes, message.size), s_copies.now);
        if (message.to == 1 && mem_count () > 0 && --*countdown < 0 && repeats)
            *countdown = repeats;
        mem_fail_at (0);
        storage_flush (s_copies.storage[message.to], s_copies.now);
    }
    copies_lose (&s_copies);
    s_copies.now += 5;
    for (int index = 0; index < s_copies.count; index++) {
        storage_replicate (s_copies.storage[index], s_copies.now);
        storage_flush (s_copies.storage[index], s_copies.now);
    }
}

//  The matrix: three sizes, and the first eight messages that need memory.
TEST_LOOP (a_write_survives_a_failed_allocation_at_the_backup, 0, 24)
{
    int countdown = _i / 3;
    s_put (1, s_sizes[_i % 3]);
    for (int step = 0; step < 100; step++)
        s_step_with_failure (&countdown, 0);
    s_check_committed (1);
    ck_assert_uint_eq (s_copies.asked[PEER_DROP_REPLICA] + s_copies.asked[PEER_RECONF], 0);
}

TEST (a_backup_that_keeps_discarding_its_parts_is_dropped)
{
    int countdown = 2;
    s_put (1, s_sizes[2]);
    for (int step = 0; step < 600; step++)
        s_step_with_failure (&countdown, 2);
    ck_assert_ptr_null (copies_reply (&s_copies, 1));
    ck_assert_uint_gt (s_copies.asked[PEER_DROP_REPLICA], 0);
}

//  The first half has the value in the snapshot, and the second half in the log that follows it.
TEST_LOOP (a_learner_that_fails_to_allocate_joins_or_is_given_up_at_once, 0, 24)
{
    part_t *row = copies_part (&s_copies);
    row->epoch++;
    row->reps_count = 1;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    if (_i < 12)
        s_put (1, s_sizes[2]);
    row->epoch++;
    row->learner = 2;
    copies_publish (&s_copies, -1);
    int countdown = _i % 12;
    for (int step = 0; step < 150; step++) {
        if (_i >= 12 && step == 5)
            s_put (1, s_sizes[2]);
        s_step_with_failure (&countdown, 0);
    }
    s_check_committed (1);
    if (s_copies.asked[PEER_DROP_LEARNER]) { // The coordinator tries again
        ck_assert_uint_gt (storage_stats (s_copies.storage[1])->nomem, 0);
        return;
    }
    ck_assert_uint_gt (s_copies.asked[PEER_JOIN], 0);
    ck_assert_uint_eq (storage_partition_digest (s_copies.storage[0], 0),
                       storage_partition_digest (s_copies.storage[1], 0));
}

//  ------------------------------------------------------------------------------------------------
//  Slow links

//  Delivers the pending messages, and their answers, at 5 MB a second.
static void
s_deliver_slowly (void)
{
    for (size_t at = 0; at < s_copies.message_count; at++) {
        copies_message_t message = s_copies.messages[at];
        s_copies.now += message.size / 5000;
        storage_peer (s_copies.storage[message.to], bytes_of (message.bytes, message.size), s_copies.now);
        storage_flush (s_copies.storage[message.to], s_copies.now);
    }
    copies_lose (&s_copies);
    s_copies.now++;
    for (int index = 0; index < s_copies.count; index++) {
        storage_replicate (s_copies.storage[index], s_copies.now);
        storage_flush (s_copies.storage[index], s_copies.now);
    }
}

//  The value arrives through the log, or in a snapshot.
TEST_LOOP (a_large_value_does_not_expire_later_for_its_time_in_transit, 0, 2)
{
    part_t *row = copies_part (&s_copies);
    row->epoch++;
    row->reps_count = _i ? 1 : 2;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    s_put_expiring (1, 7000000, 60000);
    row->epoch += (uint64_t) _i;
    row->learner = _i ? 2 : 0;
    copies_publish (&s_copies, -1);
    for (int step = 0; step < 1000 && !s_copies.storage[1]->tallies[0].entries; step++)
        s_deliver_slowly ();
    ck_assert_uint_ge (s_deadline (1), s_deadline (0));
    ck_assert_uint_le (s_deadline (1), s_deadline (0) + 500); // The whole transfer takes 1,400 ms
}
