//  check_log_positions: the table keeps the latest position, and replicas share only what is committed.
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/log_positions.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/replication/replica.h"

constexpr int S_MEMBERS = 3;

static log_positions_t *s_tables[S_MEMBERS];
static copies_t s_copies;

static void
s_set_up (void)
{
    storage_config_t configs[S_MEMBERS];
    for (int at = 0; at < S_MEMBERS; at++) {
        configs[at] = rig_config (1, 1);
        configs[at].positions = s_tables[at] = log_positions_new (1);
    }
    copies_open_each (&s_copies, S_MEMBERS, S_MEMBERS,
                      (const storage_config_t *[]) { &configs[0], &configs[1], &configs[2] });
    copies_run (&s_copies, 100);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
    for (int at = 0; at < S_MEMBERS; at++)
        log_positions_destroy (&s_tables[at]);
}

static bool
s_knows (int member, uint64_t epoch, uint64_t sequence)
{
    log_position_t known = log_positions_get (s_tables[member], 0);
    return known.epoch == epoch && known.sequence == sequence;
}

static void
s_put (uint64_t id)
{
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_PUT, .map = "m", .key = "k", .value = "v", .id = id });
    copies_pump (&s_copies);
}

TEST_CASE ("log positions", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_later_epoch_wins_even_with_a_shorter_log)
{
    log_positions_note (s_tables[0], 0, (log_position_t) { 5, 100 });
    log_positions_note (s_tables[0], 0, (log_position_t) { 5, 99 });
    log_positions_note (s_tables[0], 0, (log_position_t) { 4, 200 });
    ck_assert (s_knows (0, 5, 100));
    log_positions_note (s_tables[0], 0, (log_position_t) { 6, 50 });
    ck_assert (s_knows (0, 6, 50));
}

TEST (every_replica_learns_of_a_write_once_it_is_committed)
{
    uint64_t epoch = copies_part (&s_copies)->epoch;
    s_copies.cut[0][1] = true;
    s_put (1);
    for (int at = 0; at < S_MEMBERS; at++)
        ck_assert (s_knows (at, epoch, 0));
    s_copies.cut[0][1] = false;
    copies_run (&s_copies, 300);
    for (int at = 0; at < S_MEMBERS; at++)
        ck_assert (s_knows (at, epoch, copies_reply (&s_copies, 1)->version));
}

TEST (a_backup_shares_an_epoch_only_once_it_follows_its_primary)
{
    uint64_t epoch = ++copies_part (&s_copies)->epoch;
    copies_publish (&s_copies, 2);
    replica_share_position (s_copies.storage[2], s_copies.storage[2]->partitions);
    ck_assert (s_knows (2, epoch - 1, 0));
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    ck_assert (s_knows (2, epoch, 0));
}

TEST (nothing_is_shared_during_a_restore)
{
    part_t *row = copies_part (&s_copies);
    s_copies.view->restoring = 7;
    s_copies.view->restored = (uint32_t) ++row->epoch;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    for (int at = 0; at < S_MEMBERS; at++)
        ck_assert_uint_lt (log_positions_get (s_tables[at], 0).epoch, row->epoch);
}
