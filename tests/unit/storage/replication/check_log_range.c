//  check_log_range: logs that reach the end of their epoch's range, and that count past 2^40.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/replication/diverged.h"
#include "storage/replication/replica.h"

#define WRAP (UINT64_C (1) << 40)
#define BITS 6
#define RANGE (1u << BITS)

static copies_t s_copies;
static uint64_t s_id;

static storage_config_t
s_config (void)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = DURABLE_ALWAYS;
    config.member = true;
    memset (config.seed, 0, sizeof config.seed);
    return config;
}

static const copies_reply_t *
s_ask (op_t op)
{
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = op, .id = ++s_id, .key = "a", .value = op == OP_PUT ? "1" : NULL });
    for (int index = 0; index < 2; index++) {
        copies_pump (&s_copies);
        storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
        storage_flush (s_copies.storage[index], s_copies.now);
    }
    copies_pump (&s_copies);
    return copies_reply (&s_copies, s_id);
}

static void
s_write_until (uint64_t last)
{
    for (uint64_t at = storage_partition_state (s_copies.storage[0], 0).last; at < last; at++)
        ck_assert_uint_eq (s_ask (OP_PUT)->version, at + 1);
    copies_run (&s_copies, 1000);
}

static void
s_raise_epoch (uint64_t by)
{
    copies_part (&s_copies)->epoch += by;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 1000);
}

//  Both logs start one range below 2^40.
static void
s_open (void)
{
    storage_config_t config = s_config ();
    copies_open (&s_copies, 2, 2, &config);
    s_copies.view->numbering = (numbering_t) { WRAP - RANGE, 2, BITS };
    s_copies.view->restored = 2;
    s_raise_epoch (1);
}

static void
s_close (void)
{
    copies_close (&s_copies);
}

static void
s_restart (int index, size_t journal_size)
{
    storage_config_t config = s_config ();
    restore_clock_t clock = { s_copies.now, s_copies.now };
    config.returns = true;
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = bytes_of (s_copies.journal[index].data, journal_size);
    for (journal_record_t record; journal_record_next (&record, &log);)
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert (storage_restored (storage));
    copies_lose (&s_copies);
    copies_return (&s_copies, index, storage);
}

static const alarm_t *
s_alarm (void)
{
    return &s_copies.storage[0]->alarms.list[FINDING_NEAR_LIMIT - ALARM_FIRST];
}

TEST_CASE ("log range", .setup = s_open, .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST (a_primary_asks_early_and_stops_writing_until_it_has_a_higher_epoch)
{
    s_write_until (WRAP - RANGE * 3 / 4 - 1);
    ck_assert_uint_eq (s_copies.asked[PEER_EXTEND], 0);
    s_write_until (WRAP - RANGE * 3 / 4);
    ck_assert_uint_gt (s_copies.asked[PEER_EXTEND], 0);
    s_write_until (WRAP - RANGE / 2);
    ck_assert_uint_eq (s_ask (OP_PUT)->status, ZGRID_TRYAGAIN);
    ck_assert_uint_eq (s_ask (OP_GET)->status, ZGRID_OK);
    s_raise_epoch (NUMBERING_EXTENSION);
    s_write_until (WRAP + RANGE + 1);
    ck_assert_uint_eq (s_copies.storage[1]->stats->log_position, WRAP + RANGE + 1);
}

TEST_LOOP (entries_around_2_to_the_40_are_not_mistaken_for_a_jump_or_a_fork, 0, 3)
{
    s_raise_epoch (1);
    s_write_until (WRAP - 3);
    size_t shortened = s_copies.journal[0].size;
    s_write_until (WRAP - 1 + (uint64_t) _i);
    copies_part (&s_copies)->reps_count = 1;
    s_restart (0, shortened);
    s_restart (1, s_copies.journal[1].size);
    s_raise_epoch (1);
    ck_assert_uint_gt (s_copies.asked[PEER_CLAIM], 0);
    ck_assert_uint_eq (s_copies.asked[PEER_FORK], 0);
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), DIVERGED_NONE);
}

TEST (the_numbers_of_lost_entries_beyond_2_to_the_40_are_not_reused)
{
    s_raise_epoch (1);
    s_write_until (WRAP + 1);
    size_t shortened = s_copies.journal[0].size;
    s_write_until (WRAP + RANGE / 2);
    s_copies.view->copies = copies_part (&s_copies)->reps_count = 1;
    s_restart (0, shortened);
    s_raise_epoch (1);
    ck_assert_uint_gt (s_ask (OP_PUT)->version, WRAP + RANGE);
}

TEST_LOOP (a_finding_precedes_each_limit, 0, 3)
{
    static const char *const subjects[] = { "epochs", "versions", "starts" };
    static const uint64_t epochs[] = { LOCK_EPOCH_MAX * 9 / 10, 7000, 1 };
    ck_assert_uint_eq (s_alarm ()->count, 0);
    if (_i == 1)
        s_copies.view->numbering = (numbering_t) { .epoch = 0 };
    if (_i == 2)
        s_copies.view->members[0].generation |= UINT64_C (0xe) << 60;
    s_raise_epoch (epochs[_i]);
    ck_assert_ptr_nonnull (strstr (s_alarm ()->map, subjects[_i]));
}
