//  check_loaded_deadlines: what in-sync replicas do after a restart, if they have computed their own
//  deadlines.
//  SPDX-License-Identifier: MPL-2.0
#include "data/journal_files/journal_block.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"

#define S_HOUR 3600000

enum { S_PRIMARY, S_BACKUP };
enum { S_ENTRY, S_LOG_TAIL, S_LOCK, S_PERMANENT, S_KINDS };

static copies_t s_copies;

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
s_open (int kind)
{
    storage_config_t config = s_config ();
    copies_open (&s_copies, 2, 2, &config);
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    copies_ask (&s_copies, S_PRIMARY,
                &(copies_ask_t) { .op = kind == S_LOCK ? OP_TRYLOCK : OP_PUT,
                                  .id = 1,
                                  .key = "key",
                                  .value = kind == S_LOCK ? NULL : "value",
                                  .px = kind == S_PERMANENT ? 0 : S_HOUR });
    for (int index = 0; index < 2; index++) {
        copies_pump (&s_copies);
        storage_synced (s_copies.storage[index], s_copies.batch[index], s_copies.now);
        storage_flush (s_copies.storage[index], s_copies.now);
    }
    copies_pump (&s_copies);
    ck_assert_uint_eq (copies_reply (&s_copies, 1)->status, ZGRID_OK);
    if (kind != S_LOG_TAIL) // The disks learn that the entry is committed
        copies_run (&s_copies, 1000);
}

static void
s_close (void)
{
    copies_close (&s_copies);
}

//  The member believes that it was down for that long.
static void
s_restart (int index, uint64_t downtime)
{
    storage_config_t config = s_config ();
    restore_clock_t clock = { s_copies.now, s_copies.now - downtime };
    config.returns = true;
    copies_lose (&s_copies);
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = buf_bytes (&s_copies.journal[index]);
    for (journal_record_t record; journal_record_next (&record, &log);)
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert (storage_restored (storage));
    copies_return (&s_copies, index, storage);
}

static void
s_next_epoch (void)
{
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 300);
}

//  If all replicas have restarted, the primary takes its role only once the row says that its log must jump.
static void
s_grant_seal (void)
{
    ck_assert_uint_gt (s_copies.asked[PEER_SEAL], 0);
    copies_part (&s_copies)->sealed = true;
    s_next_epoch ();
}

static void
s_expect (bool hands_over, bool drops_backup)
{
    ck_assert_int_eq (s_copies.asked[PEER_HANDOVER] > 0, hands_over);
    ck_assert_int_eq (s_copies.asked[PEER_DROP_REPLICA] > 0, drops_backup);
    ck_assert_int_eq (storage_partition_state (s_copies.storage[S_PRIMARY], 0).role == ROLE_PRIMARY,
                      !hands_over);
}

TEST_CASE ("loaded deadlines", .teardown = s_close, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_backup_with_deadlines_leaves_if_its_primary_kept_running, 0, S_KINDS)
{
    s_open (_i);
    s_restart (S_BACKUP, 5000);
    s_next_epoch ();
    s_expect (false, _i != S_PERMANENT);
}

TEST_LOOP (a_primary_with_deadlines_hands_over_and_then_leaves, 0, S_KINDS)
{
    bool has_deadlines = _i != S_PERMANENT;
    s_open (_i);
    s_restart (S_PRIMARY, 2 * S_HOUR);
    s_next_epoch ();
    s_expect (has_deadlines, false);
    copies_part (&s_copies)->primary = 2;
    s_next_epoch ();
    ck_assert_int_eq (s_copies.asked[PEER_DROP_REPLICA] > 0, has_deadlines);
}

//  The coordinator may still grant the handover, and the new primary would not wait for the old one's lease.
TEST (a_primary_that_has_offered_its_role_does_not_lead_in_that_epoch)
{
    s_open (S_ENTRY);
    s_restart (S_PRIMARY, 5000);
    s_next_epoch ();
    s_expect (true, false);
    s_copies.view->members[S_BACKUP].status = MEMBER_SUSPECT;
    s_copies.asked[PEER_HANDOVER] = 0;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 300);
    s_expect (true, false);
    s_copies.asked[PEER_HANDOVER] = 0;
    s_next_epoch ();
    s_expect (false, false);
}

//  The coordinator would refuse the handover in one epoch after another.
TEST (a_primary_that_loses_to_a_stopping_backup_gives_up_its_replica)
{
    s_open (S_ENTRY);
    s_restart (S_PRIMARY, 5000);
    s_copies.view->members[S_BACKUP].stopping = true;
    s_next_epoch ();
    ck_assert_uint_eq (s_copies.asked[PEER_HANDOVER], 0);
    ck_assert_uint_gt (s_copies.asked[PEER_RECONF], 0);
}

TEST_LOOP (replicas_that_restart_together_stay_in_sync, 0, 2 * S_KINDS)
{
    uint64_t downtime = _i % 2 ? 2 * S_HOUR : 5000;
    s_open (_i / 2);
    s_restart (S_PRIMARY, downtime);
    s_restart (S_BACKUP, downtime + 1000);
    s_next_epoch ();
    s_grant_seal ();
    s_expect (false, false);
}

TEST_LOOP (the_later_deadlines_win_if_all_replicas_have_restarted, 0, 8)
{
    int early = _i % 2;
    uint64_t step = _i / 2 % 2 ? 2 * S_HOUR : 3000;
    s_open (_i / 4 ? S_LOG_TAIL : S_ENTRY);
    s_restart (early, 5000 + step);
    s_restart (!early, 5000);
    s_next_epoch ();
    if (early != S_PRIMARY)
        s_grant_seal ();
    s_expect (early == S_PRIMARY, early == S_BACKUP);
}
