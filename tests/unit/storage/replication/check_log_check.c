//  check_log_check: replicas that return from shortened disks, and those that bring back lost writes.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/replication/diverged.h"

static copies_t s_copies;
static size_t s_short[2]; // The size of each journal before the key "b" was written

static storage_config_t
s_config (void)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = DURABLE_ALWAYS;
    config.member = true;
    memset (config.seed, 0, sizeof config.seed);
    return config;
}

static void
s_put (uint64_t id, const char *key)
{
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = id, .key = key, .value = "1" });
    for (int index = 0; index < 2; index++) {
        copies_pump (&s_copies);
        storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
        storage_flush (s_copies.storage[index], s_copies.now);
    }
    copies_pump (&s_copies);
    ck_assert_uint_eq (copies_reply (&s_copies, id)->status, ZGRID_OK);
}

static void
s_open (void)
{
    storage_config_t config = s_config ();
    copies_open (&s_copies, 2, 2, &config);
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    s_put (1, "a");
    for (int index = 0; index < 2; index++)
        s_short[index] = s_copies.journal[index].size;
    s_put (2, "b");
}

static void
s_close (void)
{
    copies_close (&s_copies);
}

static void
s_next_epoch (void)
{
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
}

//  Restarts both members. The one with the index `shortened` has lost the key "b".
static void
s_restart (int shortened)
{
    storage_config_t config = s_config ();
    restore_clock_t clock = { s_copies.now, s_copies.now };
    config.returns = true;
    copies_lose (&s_copies);
    for (int index = 0; index < 2; index++) {
        storage_t *storage = storage_new (&config, NULL);
        bytes_t log = buf_bytes (&s_copies.journal[index]);
        log.size = index == shortened ? s_short[index] : log.size;
        for (journal_record_t record; journal_record_next (&record, &log);)
            ck_assert (storage_restore (storage, &record, &clock));
        ck_assert (storage_restored (storage));
        copies_return (&s_copies, index, storage);
    }
    s_next_epoch ();
}

static unsigned
s_get (int index, uint64_t id)
{
    copies_ask (&s_copies, index, &(copies_ask_t) { .op = OP_GET, .id = id, .key = "b" });
    copies_run (&s_copies, 10);
    return copies_reply (&s_copies, id)->status;
}

#define S_JUMP_TARGET UINT64_C (5000000000123)

static void
s_sync (void)
{
    for (int round = 0; round < 3; round++) {
        for (int index = 0; index < 2; index++)
            storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
        copies_run (&s_copies, 100);
    }
}

//  The next two stand in for the coordinator.
static void
s_grant_seal (void)
{
    ck_assert_uint_gt (s_copies.asked[PEER_SEAL], 0);
    copies_part (&s_copies)->sealed = true;
    s_next_epoch ();
}

static void
s_record_jump (void)
{
    part_t *row = copies_part (&s_copies);
    s_sync ();
    ck_assert_uint_gt (s_copies.asked[PEER_JUMP], 0);
    row->jump = (part_jump_t) { .from = s_copies.asked_node, .to = S_JUMP_TARGET };
    row->jump.tenure = (uint32_t) row->epoch;
    row->sealed = false;
}

TEST_CASE ("log check", .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST (a_restarted_primary_serves_only_after_its_backup_has_answered)
{
    s_open ();
    s_copies.cut[1][0] = true;
    s_restart (-1);
    ck_assert_uint_eq (s_get (0, 3), ZGRID_TRYAGAIN);
    s_copies.cut[1][0] = false;
    copies_run (&s_copies, 300);
    s_grant_seal ();
    s_record_jump ();
    s_next_epoch ();
    ck_assert_uint_eq (s_get (0, 4), ZGRID_OK);
}

TEST (a_primary_without_committed_entries_leaves)
{
    s_open ();
    copies_run (&s_copies, 1000);
    s_restart (0);
    ck_assert_uint_eq (s_get (0, 3), ZGRID_TRYAGAIN);
    ck_assert_uint_gt (s_copies.asked[PEER_RECONF], 0);
    ck_assert_uint_eq (s_copies.asked_node, 1);
}

TEST (a_suspect_backup_with_more_commits_stays_while_it_answers)
{
    s_open ();
    copies_run (&s_copies, 1000);
    s_copies.view->members[1].status = MEMBER_SUSPECT;
    s_restart (0);
    copies_run (&s_copies, 20000);
    ck_assert_uint_eq (s_copies.asked[PEER_RECONF], 0);
    s_copies.cut[1][0] = true;
    copies_run (&s_copies, 3000);
    ck_assert_uint_eq (s_copies.asked_node, 2);
}

TEST (the_longer_log_wins_although_its_commit_index_lags)
{
    s_open ();
    s_restart (0);
    ck_assert_uint_eq (s_get (0, 3), ZGRID_TRYAGAIN);
    ck_assert_uint_gt (s_copies.asked[PEER_HANDOVER], 0);
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[1], 0).last, 2);
}

TEST (a_backup_without_committed_entries_is_removed_at_once)
{
    s_open ();
    copies_run (&s_copies, 1000);
    s_restart (1);
    s_grant_seal ();
    ck_assert_uint_gt (s_copies.asked[PEER_DROP_REPLICA], 0);
}

TEST (a_sealed_primary_serves_nothing_and_jumps_only_once_its_log_is_committed)
{
    s_open ();
    s_restart (-1);
    s_grant_seal ();
    ck_assert_uint_eq (s_copies.asked[PEER_JUMP], 0); // No disk has synced the empty entry yet
    s_record_jump ();
    ck_assert_uint_eq (s_copies.asked_node, 3);
    ck_assert_uint_eq (s_get (0, 3), ZGRID_TRYAGAIN);
    s_next_epoch ();
    s_put (4, "c");
    ck_assert_uint_eq (copies_reply (&s_copies, 4)->version, S_JUMP_TARGET + 1);
}

TEST (replicas_that_restart_before_they_learn_of_a_jump_still_take_it)
{
    s_open ();
    s_restart (-1);
    s_grant_seal ();
    s_record_jump ();
    s_restart (-1);
    for (int index = 0; index < 2; index++)
        ck_assert_uint_eq (storage_partition_state (s_copies.storage[index], 0).commit, S_JUMP_TARGET);
}

TEST (a_log_of_the_same_length_from_another_tenure_does_not_take_the_jump)
{
    s_open ();
    copies_part (&s_copies)->jump = (part_jump_t) { .from = 2, .to = S_JUMP_TARGET, .tenure = 2 };
    s_restart (-1);
    for (int index = 0; index < 2; index++)
        ck_assert_uint_eq (storage_partition_state (s_copies.storage[index], 0).last, 2);
}

TEST (an_ordinary_failover_needs_no_comparison)
{
    s_open ();
    *copies_part (&s_copies) = (part_t) { .epoch = 2, .primary = 2, .reps_count = 1, .reps = { 2 } };
    copies_publish (&s_copies, -1);
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[1], 0).role, ROLE_PRIMARY);
}

TEST_LOOP (a_former_replica_with_more_commits_takes_over, 0, 2)
{
    s_open ();
    copies_run (&s_copies, 1000);
    part_t *row = copies_part (&s_copies);
    row->reps_count = 1;
    s_restart (0);
    ck_assert_uint_gt (s_copies.asked[PEER_CLAIM], 0);
    ck_assert_uint_eq (s_copies.asked[PEER_FORK], 0);
    uint64_t last = s_copies.asked_node;
    if (_i) { // It restarts while its claim is in flight
        s_copies.cut[0][1] = true;
        s_restart (0);
    }
    row->forks[0] = (part_fork_t) {
        .last = last, .epoch = (uint32_t) row->epoch + 1, .alone = true, .jumps = true
    };
    row->primary = row->reps[0] = 2;
    s_next_epoch ();
    storage_synced (s_copies.storage[1], s_copies.batch[1], s_copies.now);
    ck_assert_uint_eq (s_get (1, 3), ZGRID_OK);
    ck_assert_uint_eq (diverged_next (s_copies.storage[0]), DIVERGED_NONE);
}

TEST (an_intact_primary_is_not_replaced_by_a_former_replica)
{
    s_open ();
    copies_run (&s_copies, 1000);
    copies_part (&s_copies)->reps_count = 1;
    s_restart (-1);
    ck_assert_uint_eq (s_copies.asked[PEER_CLAIM], 0);
    ck_assert_uint_gt (s_copies.asked[PEER_FORK], 0);
}

TEST (a_replica_beyond_the_fork_is_rebuilt_only_once_it_is_saved)
{
    s_open ();
    copies_run (&s_copies, 1000);
    part_t *row = copies_part (&s_copies);
    row->reps_count = 1;
    s_copies.cut[1][0] = true;
    s_restart (0);
    ck_assert_uint_eq (s_copies.asked[PEER_FORK], 0);
    copies_run (&s_copies, 10000); // The wait for the former replica's answer is limited
    s_copies.cut[1][0] = false;
    s_copies.view->members[1].status = MEMBER_SUSPECT;
    copies_publish (&s_copies, -1);
    ck_assert_uint_eq (s_get (0, 3), ZGRID_TRYAGAIN);
    ck_assert_uint_gt (s_copies.asked[PEER_FORK], 0);
    row->forks[0] = (part_fork_t) {
        .last = s_copies.asked_node, .epoch = (uint32_t) row->epoch + 1, .alone = true, .jumps = true
    };
    row->learner = 2;
    s_copies.view->members[1].status = MEMBER_UP;
    s_next_epoch ();
    ck_assert_uint_eq (s_get (0, 4), ZGRID_NOTFOUND);
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), 0);
    ck_assert_uint_eq (s_copies.states[MOVE_SNAPSHOT], 0);
    diverged_release (s_copies.storage[1], 0);
    copies_run (&s_copies, 300);
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), DIVERGED_NONE);
    ck_assert_uint_eq (s_copies.states[MOVE_SNAPSHOT], 1);
}

//  The backup has the empty entry of the seal, either in its tail or committed.
TEST_LOOP (a_backup_that_leaves_between_a_forced_fork_and_its_jump_has_not_diverged, 0, 2)
{
    s_open ();
    part_t *row = copies_part (&s_copies);
    row->primary = 2;
    row->sealed = true;
    forks_open (row->forks, (uint32_t) row->epoch + 1);
    s_next_epoch ();
    s_sync ();
    ck_assert_uint_gt (s_copies.asked[PEER_FORK], 0);
    forks_add (
        row->forks,
        (part_fork_t) { .last = s_copies.asked_node, .epoch = (uint32_t) row->epoch + 1, .tenure = 1 });
    s_next_epoch ();
    if (_i)
        s_sync ();
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[0], 0).last, row->forks[0].last + 1);
    part_remove (row, 1);
    s_next_epoch ();
    ck_assert_uint_eq (diverged_next (s_copies.storage[0]), DIVERGED_NONE);
}

TEST (a_replica_that_has_only_jumped_beyond_the_fork_has_not_diverged)
{
    s_open ();
    s_restart (-1);
    s_grant_seal ();
    s_record_jump ();
    s_restart (-1);
    part_t *row = copies_part (&s_copies);
    row->reps_count = 1;
    row->learner = 2;
    row->forks[0] = (part_fork_t) {
        .last = row->jump.from, .epoch = (uint32_t) row->epoch + 1, .alone = true, .jumps = true
    };
    s_next_epoch ();
    ck_assert_uint_eq (diverged_next (s_copies.storage[1]), DIVERGED_NONE);
}
