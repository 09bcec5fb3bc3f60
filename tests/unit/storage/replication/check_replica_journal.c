//  replica_journal: what a storage has given to the disk is what it holds, with and without snapshots; and
//  replies that wait for the disk leave when it has them.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "data/journal_files/journal_block.h"
#include "lib/copies.h"
#include "lib/dice.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/feeds/change_feed.h"
#include "data/backup_files/snapshot_chunk.h"
#include "cluster/health/alarm.h"
#include "storage/feeds/replica_feed.h"
#include "storage/maps/storage_state.h"

#define WAITS 999

static copies_t s_live, s_again;

//  With the view's seed, as nodes that read back entries before they have a view.
static storage_config_t
s_config (durable_t durable)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = (uint8_t) durable;
    memset (config.seed, 0, sizeof config.seed);
    return config;
}

static void
s_open (copies_t *copies, durable_t durable)
{
    storage_config_t config = s_config (durable);
    copies_open (copies, 1, 1, &config);
}

static unsigned
s_status (const copies_t *copies, uint64_t id)
{
    const copies_reply_t *reply = copies_reply (copies, id);
    return reply ? reply->status : WAITS;
}

static void
s_put (copies_t *copies, uint64_t id, const char *key, const char *value)
{
    copies_ask (copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = id, .key = key, .value = value });
}

static void
s_get (copies_t *copies, uint64_t id, const char *key)
{
    copies_ask (copies, 0, &(copies_ask_t) { .op = OP_GET, .id = id, .key = key });
}

TEST_CASE ("replica_journal", .timeout = TEST_TIMEOUT);

TEST (a_reply_waits_until_its_write_is_on_disk)
{
    copies_t *copies = &s_live;
    s_open (copies, DURABLE_ALWAYS);
    s_put (copies, 1, "a", "1");
    uint64_t first = copies->batch[0];
    s_get (copies, 3, "a"); // It has seen what may be lost
    s_put (copies, 2, "b", "2");
    s_get (copies, 4, "other");
    ck_assert_uint_eq (s_status (copies, 1), WAITS);
    ck_assert_uint_eq (s_status (copies, 3), WAITS);
    ck_assert_uint_eq (s_status (copies, 4), ZGRID_NOTFOUND);
    storage_synced (copies->storage[0], first, copies->now);
    ck_assert_uint_eq (s_status (copies, 1), ZGRID_OK);
    ck_assert_uint_eq (s_status (copies, 2), WAITS);
    ck_assert_uint_eq (s_status (copies, 3), ZGRID_OK);
    storage_synced (copies->storage[0], copies->batch[0], copies->now);
    ck_assert_uint_eq (s_status (copies, 2), ZGRID_OK);
    copies_close (copies);
}

TEST (nobody_waits_for_a_disk_that_follows_later)
{
    copies_t *copies = &s_live;
    s_open (copies, DURABLE_LATER);
    s_put (copies, 1, "a", "1");
    s_get (copies, 2, "a");
    ck_assert_uint_eq (s_status (copies, 1), ZGRID_OK);
    ck_assert_uint_eq (s_status (copies, 2), ZGRID_OK);
    ck_assert_uint_gt (copies->journal[0].size, 0);
    copies_close (copies);
}

TEST (a_full_disk_takes_removals_while_its_reserve_lasts)
{
    copies_t *copies = &s_live;
    s_open (copies, DURABLE_LATER);
    s_put (copies, 1, "a", "1");
    s_put (copies, 2, "b", "1");
    storage_halt (copies->storage[0], HALT_FULL, copies->now);
    size_t logged = copies->journal[0].size;
    copies_ask (copies, 0, &(copies_ask_t) { .op = OP_DEL, .id = 3, .key = "a", .session = 1 });
    ck_assert_uint_eq (s_status (copies, 3), ZGRID_OK);
    ck_assert_uint_gt (copies->journal[0].size, logged);
    copies_ask (copies, 0, &(copies_ask_t) { .op = OP_DEL, .id = 4, .key = "a", .session = 1 });
    ck_assert_uint_eq (s_status (copies, 4), ZGRID_NOTFOUND);
    for (halt_t halt = HALT_EXHAUSTED; halt <= HALT_HUNG; halt++) {
        storage_halt (copies->storage[0], halt, copies->now);
        copies_ask (copies, 0, &(copies_ask_t) { .op = OP_DESTROY, .id = 10 + halt });
        ck_assert_uint_eq (s_status (copies, 10 + halt), ZGRID_UNAVAILABLE);
    }
    storage_halt (copies->storage[0], HALT_FULL, copies->now);
    copies_ask (copies, 0, &(copies_ask_t) { .op = OP_DESTROY, .id = 5 });
    ck_assert_uint_eq (s_status (copies, 5), ZGRID_OK);
    ck_assert_uint_eq (storage_live_bytes (copies->storage[0]), 0);
    copies_close (copies);
}

TEST (a_disk_that_cannot_write_refuses_changes_and_serves_reads)
{
    copies_t *copies = &s_live;
    s_open (copies, DURABLE_ALWAYS);
    s_put (copies, 1, "a", "1");
    storage_synced (copies->storage[0], copies->batch[0], copies->now);
    storage_halt (copies->storage[0], HALT_FULL, copies->now);
    const alarm_t *alarm = &storage_alarms (copies->storage[0])->list[FINDING_DISK - ALARM_FIRST];
    ck_assert (alarm->stands);
    ck_assert_str_eq (alarm->map, "is full");
    s_put (copies, 2, "a", "2");
    ck_assert_uint_eq (s_status (copies, 2), ZGRID_UNAVAILABLE);
    s_get (copies, 3, "a");
    ck_assert_str_eq (copies_reply (copies, 3)->text, "1");
    storage_halt (copies->storage[0], HALT_BEHIND, copies->now);
    s_put (copies, 4, "a", "2");
    ck_assert_uint_eq (s_status (copies, 4), ZGRID_BUSY);
    storage_halt (copies->storage[0], HALT_NONE, copies->now);
    ck_assert (!alarm->stands);
    s_put (copies, 5, "a", "3");
    ck_assert_uint_eq (s_status (copies, 5), WAITS);
    //  A refusal does not wait for what the disk has not taken
    storage_halt (copies->storage[0], HALT_FULL, copies->now);
    s_put (copies, 8, "a", "4");
    ck_assert_uint_eq (s_status (copies, 8), ZGRID_UNAVAILABLE);
    //  Nobody will know whether the last one is on disk
    storage_halt (copies->storage[0], HALT_FAILED, copies->now);
    ck_assert_uint_eq (s_status (copies, 5), ZGRID_MAYBE);
    s_get (copies, 6, "a");
    ck_assert_uint_eq (s_status (copies, 6), ZGRID_OK);
    storage_halt (copies->storage[0], HALT_NONE, copies->now); // It is final
    s_put (copies, 7, "a", "4");
    ck_assert_uint_eq (s_status (copies, 7), ZGRID_UNAVAILABLE);
    copies_close (copies);
}

//  ------------------------------------------------------------------------------------------------
//  Reading back

static void
s_random (copies_t *copies, dice_t *dice, uint64_t id)
{
    static const op_t ops[] = { OP_PUT,    OP_PUT,  OP_PUT,    OP_DEL,    OP_INCR,
                                OP_APPEND, OP_LOCK, OP_EXPIRE, OP_DESTROY };
    char key[16], value[16];
    uint32_t op = dice_roll (dice, 40) ? dice_roll (dice, 8) : 8;
    snprintf (key, sizeof key, "k%u%s", dice_roll (dice, 60), ops[op] == OP_INCR ? "n" : "");
    snprintf (value, sizeof value, "v%u", dice_roll (dice, 1000));
    copies_ask_t ask = { .op = ops[op],
                         .id = id,
                         .map = dice_roll (dice, 4) ? "map" : "other",
                         .key = ops[op] == OP_DESTROY ? NULL : key,
                         .session = (int) dice_roll (dice, 4) };
    if (ask.op == OP_PUT || ask.op == OP_APPEND)
        ask.value = value;
    if (ask.op == OP_EXPIRE || (ask.op == OP_PUT && dice_roll (dice, 4) == 0))
        ask.px = 1000000 + dice_roll (dice, 1000);
    copies_ask (copies, 0, &ask);
}

//  A snapshot that was begun somewhere in the log, and finished later.
typedef struct {
    buf_t records;
    size_t from; // Of the log: what is needed beside it
    bool begun, whole;
} s_cut_t;

static void
s_go_on_cutting (copies_t *copies, dice_t *dice, s_cut_t *cut)
{
    if (!cut->begun && dice_roll (dice, 200) == 0) {
        storage_flush (copies->storage[0], copies->now);
        cut->from = copies->journal[0].size;
        cut->begun = storage_cut (copies->storage[0], 0);
        ck_assert (cut->begun);
    }
    if (cut->begun && !cut->whole && dice_roll (dice, 4) == 0)
        cut->whole = !storage_cut_next (copies->storage[0], &cut->records, copies->now);
}

static void
s_restore (storage_t *storage, bytes_t records, uint64_t now)
{
    journal_record_t record;
    restore_clock_t clock = { now, now };
    while (journal_record_next (&record, &records))
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert_uint_eq (records.size, 0);
}

//  A new process with the partition's next epoch.
static void
s_start_with (copies_t *again, const s_cut_t *cut, bytes_t log, const storage_config_t *config)
{
    storage_t *storage = storage_new (config, NULL);
    if (cut->whole)
        s_restore (storage, buf_bytes (&cut->records), s_live.now);
    size_t from = cut->whole ? cut->from : 0;
    s_restore (storage, bytes_of (log.data + from, log.size - from), s_live.now);
    storage_restored (storage);
    copies_adopt (again, storage, 2, s_live.now);
}

static void
s_start_again (copies_t *again, const s_cut_t *cut, bytes_t log)
{
    storage_config_t config = s_config (DURABLE_LATER);
    s_start_with (again, cut, log, &config);
}

TEST (the_order_of_messages_survives_a_snapshot_and_a_restart)
{
    const publication_id_t id = { 1, 10 };
    const uint64_t key_hash = 7;
    publication_id_t found[LAST_PUBLICATIONS_WAYS];
    storage_config_t config = s_config (DURABLE_LATER);
    config.member = true;
    copies_open (&s_live, 1, 1, &config);
    copies_publish (&s_live, -1);
    last_publications_add (&s_live.storage[0]->publications, 0, bytes_of (&key_hash, sizeof key_hash),
                           publication_id_bytes (&id), s_live.now);
    s_cut_t cut = { .from = s_live.journal[0].size, .whole = true };
    ck_assert (storage_cut (s_live.storage[0], 0));
    do {
        copies_run (&s_live, 100);
        storage_synced (s_live.storage[0], s_live.batch[0], s_live.now);
    } while (storage_cut_next (s_live.storage[0], &cut.records, s_live.now));
    copies_run (&s_live, 1000);
    s_start_with (&s_again, &cut, buf_bytes (&s_live.journal[0]), &config);
    ck_assert_uint_eq (
        last_publications_find (&s_again.storage[0]->publications, key_hash, s_live.now, found), 1);
    ck_assert (publication_id_equal (found[0], id));
    buf_clear (&cut.records);
    copies_close (&s_live);
    copies_close (&s_again);
}

//  The entries in each record that the journal has got, as the digits of a number.
static uint64_t
s_counts (void)
{
    bytes_t records = buf_bytes (&s_live.journal[0]);
    journal_record_t record;
    uint64_t counts = 0;
    while (journal_record_next (&record, &records))
        counts = counts * 10 + record.count;
    return counts;
}

static void
s_begin_gathering (durable_t durable)
{
    s_open (&s_live, durable);
    s_live.gathers = true;
    buf_reset (&s_live.journal[0]);
    s_put (&s_live, 1, "a", "1");
    s_put (&s_live, 2, "b", "2");
}

TEST (entries_that_nobody_waits_for_are_gathered_for_a_moment)
{
    static char large[40000];
    memset (large, 'x', sizeof large - 1);
    s_begin_gathering (DURABLE_ALWAYS);
    ck_assert_uint_eq (s_counts (), 11);
    copies_close (&s_live);

    s_begin_gathering (DURABLE_LATER);
    ck_assert_uint_eq (storage_flush_soon (s_live.storage[0], s_live.now + 1), s_live.now + 2);
    ck_assert_uint_eq (s_counts (), 0);
    ck_assert_uint_eq (storage_flush_soon (s_live.storage[0], s_live.now + 2), UINT64_MAX);
    ck_assert_uint_eq (s_counts (), 2);
    s_put (&s_live, 3, "c", large);
    ck_assert_uint_eq (s_counts (), 21);
    copies_close (&s_live);
}

TEST (gathered_entries_are_written_before_a_snapshot_that_omits_them_ends)
{
    buf_t records = BUF_INIT;
    s_begin_gathering (DURABLE_LATER);
    storage_flush (s_live.storage[0], s_live.now);
    ck_assert (storage_cut (s_live.storage[0], 0));
    s_put (&s_live, 3, "a", "3");
    while (storage_cut_next (s_live.storage[0], &records, s_live.now))
        ;
    ck_assert_uint_eq (s_counts (), 21);
    buf_clear (&records);
    copies_close (&s_live);
}

TEST (gathered_entries_are_no_events_for_who_subscribes_later)
{
    change_feed_t *feed = change_feed_new (1u << 16);
    change_feed_change_t change;
    s_begin_gathering (DURABLE_LATER);
    storage_feed (s_live.storage[0], feed);
    storage_feed_all (s_live.storage[0], true);
    storage_flush (s_live.storage[0], s_live.now);
    ck_assert (!change_feed_next (feed, &change));
    s_put (&s_live, 3, "c", "3");
    ck_assert (change_feed_next (feed, &change));
    copies_close (&s_live);
    change_feed_destroy (&feed);
}

TEST_LOOP (a_tracked_map_reports_writes_only_while_it_has_subscribers, 0, 2)
{
    change_feed_t *feed = change_feed_new (1u << 16);
    change_feed_change_t change;
    _Atomic uint64_t topics = 0;
    s_open (&s_live, _i ? DURABLE_LATER : DURABLE_NOT);
    storage_t *storage = s_live.storage[0];
    s_live.gathers = true;
    ck_assert (view_set_map (s_live.view, &(map_settings_t) { .name = "map", .min_sync = 1, .tracking = 1 }));
    copies_publish (&s_live, 0);
    storage_feed (storage, feed);
    storage_feed_topics (storage, &topics);
    for (uint64_t round = 1; round <= 2; round++) {
        topics = 0;
        storage_flush (storage, s_live.now);
        size_t written = s_live.journal[0].size;
        s_put (&s_live, 2 * round, "a", "1");
        ck_assert_uint_eq (s_live.journal[0].size, written); // The journal batches writes again
        storage_flush (storage, s_live.now);
        ck_assert (!change_feed_next (feed, &change));
        topics = 1;
        s_put (&s_live, 2 * round + 1, "a", "2");
        ck_assert (change_feed_next (feed, &change) && change.tracking_number == round);
    }
    topics = 0;
    storage_feed_all (storage, true); // Near caches need no subscription
    s_put (&s_live, 9, "a", "3");
    ck_assert (change_feed_next (feed, &change));
    copies_close (&s_live);
    change_feed_destroy (&feed);
}

TEST (what_is_read_back_is_what_was_there)
{
    dice_t dice = { .seed = dice_seed (5) };
    for (uint64_t round = dice_rounds (60); round; round--) {
        s_cut_t cut = { .records = BUF_INIT };
        s_open (&s_live, dice_roll (&dice, 2) ? DURABLE_ALWAYS : DURABLE_LATER);
        uint64_t changes = 100 + dice_roll (&dice, 1000);
        for (uint64_t id = 1; id <= changes; id++) {
            s_random (&s_live, &dice, id);
            s_go_on_cutting (&s_live, &dice, &cut);
            storage_synced (s_live.storage[0], s_live.batch[0], s_live.now);
        }
        s_start_again (&s_again, &cut, buf_bytes (&s_live.journal[0]));
        ck_assert_uint_eq (storage_partition_digest (s_again.storage[0], 0),
                           storage_partition_digest (s_live.storage[0], 0));
        storage_verify (s_again.storage[0]);
        //  No version is given twice
        s_put (&s_again, changes + 1, "new", "1");
        ck_assert_uint_gt (copies_reply (&s_again, changes + 1)->version,
                           storage_partition_state (s_live.storage[0], 0).last);
        copies_close (&s_again);
        copies_close (&s_live);
        buf_clear (&cut.records);
    }
}

TEST (a_retry_after_a_restart_is_not_done_twice)
{
    s_cut_t none = { .records = BUF_INIT };
    copies_ask_t ask = { .op = OP_INCR, .id = 7, .key = "n", .session = 1 };
    s_open (&s_live, DURABLE_LATER);
    copies_ask (&s_live, 0, &ask);
    ck_assert_int_eq (copies_reply (&s_live, 7)->number, 1);
    s_start_again (&s_again, &none, buf_bytes (&s_live.journal[0]));
    copies_ask (&s_again, 0, &ask);
    ck_assert_int_eq (copies_reply (&s_again, 7)->number, 1);
    ask.id = 8;
    copies_ask (&s_again, 0, &ask);
    ck_assert_int_eq (copies_reply (&s_again, 8)->number, 2);
    copies_close (&s_again);
    copies_close (&s_live);
}

//  The machine has started anew: its clock is younger than what is read.
TEST (times_to_live_go_on)
{
    storage_config_t config = s_config (DURABLE_LATER);
    s_open (&s_live, DURABLE_LATER);
    copies_ask (&s_live, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = 1, .key = "short", .value = "1", .px = 5000 });
    copies_ask (&s_live, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = 2, .key = "long", .value = "1", .px = 90000 });
    storage_t *storage = storage_new (&config, NULL);
    bytes_t log = buf_bytes (&s_live.journal[0]);
    journal_record_t record;
    restore_clock_t clock = { 1000, 1000 - UINT64_C (60000) };
    while (journal_record_next (&record, &log))
        ck_assert (storage_restore (storage, &record, &clock));
    storage_restored (storage);
    copies_adopt (&s_again, storage, 2, 1000);
    s_get (&s_again, 1, "short");
    ck_assert_uint_eq (s_status (&s_again, 1), ZGRID_NOTFOUND);
    copies_ask (&s_again, 0, &(copies_ask_t) { .op = OP_TTL, .id = 2, .key = "long" });
    ck_assert_int_eq (copies_reply (&s_again, 2)->number, 30000);
    copies_close (&s_again);
    copies_close (&s_live);
}

//  The power failed, and the log's end is lost. Then the node becomes a member, and starts again before
//  anything is written.
TEST (versions_are_not_given_again_after_two_starts)
{
    buf_t log = BUF_INIT;
    s_open (&s_live, DURABLE_LATER);
    s_put (&s_live, 1, "a", "1");
    buf_add (&log, s_live.journal[0].data, s_live.journal[0].size);
    s_put (&s_live, 2, "a", "2");
    uint64_t told = copies_reply (&s_live, 2)->version;
    storage_config_t config = s_config (DURABLE_ALWAYS);
    config.member = true;
    for (uint64_t start = 0; start < 2; start++) {
        config.returns = start;
        storage_t *storage = storage_new (&config, NULL);
        s_restore (storage, buf_bytes (&log), s_live.now);
        ck_assert (storage_restored (storage));
        copies_adopt (&s_again, storage, 2 + start, s_live.now);
        if (start)
            s_put (&s_again, 3, "a", "3");
        storage_synced (s_again.storage[0], s_again.batch[0], s_again.now);
        ck_assert (!start || copies_reply (&s_again, 3)->version > told);
        buf_add (&log, s_again.journal[0].data, s_again.journal[0].size);
        copies_close (&s_again);
    }
    copies_close (&s_live);
    buf_clear (&log);
}

//  Records one entry in a map of its own, and maybe removes it again.
static void
s_use_map (uint64_t id, bool leave)
{
    char map[8];
    snprintf (map, sizeof map, "m%u", (unsigned) id);
    copies_ask_t ask = { .op = OP_PUT, .id = id, .map = map, .key = "a", .value = "1" };
    copies_ask (&s_live, 0, &ask);
    ck_assert_uint_eq (s_status (&s_live, id), ZGRID_OK);
    ask.op = OP_DEL;
    ask.value = NULL;
    if (!leave)
        copies_ask (&s_live, 0, &ask);
}

//  Names that were given up are in the log, behind a snapshot with others.
TEST (more_names_than_the_limit_are_read_back)
{
    s_cut_t cut = { .records = BUF_INIT, .whole = true };
    storage_config_t config = s_config (DURABLE_LATER);
    config.maps_max = 4;
    copies_open (&s_live, 1, 1, &config);
    for (uint64_t id = 1; id <= 20; id++) {
        s_use_map (id, id > 16);
        if (id != 2)
            continue;
        cut.from = s_live.journal[0].size;
        ck_assert (storage_cut (s_live.storage[0], 0));
        while (storage_cut_next (s_live.storage[0], &cut.records, s_live.now))
            ;
    }
    config.maps_max = 3; // The limit was lowered
    s_start_with (&s_again, &cut, buf_bytes (&s_live.journal[0]), &config);
    ck_assert_uint_eq (storage_partition_digest (s_again.storage[0], 0),
                       storage_partition_digest (s_live.storage[0], 0));
    copies_ask (&s_again, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = 1, .map = "new", .key = "a", .value = "1" });
    ck_assert_uint_eq (s_status (&s_again, 1), ZGRID_TOOBIG);
    copies_close (&s_again);
    copies_close (&s_live);
    buf_clear (&cut.records);
}

TEST (a_value_above_the_present_limit_is_read_back)
{
    static char value[3000001];
    s_cut_t cut = { .records = BUF_INIT, .whole = true };
    storage_config_t config = s_config (DURABLE_LATER);
    memset (value, 'v', sizeof value - 1);
    copies_open (&s_live, 1, 1, &config);
    s_put (&s_live, 1, "a", value);
    cut.from = s_live.journal[0].size;
    ck_assert (storage_cut (s_live.storage[0], 0));
    while (storage_cut_next (s_live.storage[0], &cut.records, s_live.now))
        ;
    config.value_max = 1u << 20;
    s_start_with (&s_again, &cut, buf_bytes (&s_live.journal[0]), &config);
    ck_assert_uint_eq (storage_partition_digest (s_again.storage[0], 0),
                       storage_partition_digest (s_live.storage[0], 0));
    copies_close (&s_again);
    copies_close (&s_live);
    buf_clear (&cut.records);
}

static void
s_restore_maps (uint64_t id, unsigned first, unsigned count)
{
    buf_t chunk = BUF_INIT;
    for (unsigned at = first; at < first + count; at++) {
        char name[16];
        snprintf (name, sizeof name, "r%u", at);
        snapshot_chunk_add_map (&chunk, &(snapshot_chunk_map_t) { bytes_str (name), 0 });
        snapshot_chunk_add_entry (
            &chunk,
            &(snapshot_chunk_entry_t) { .key = bytes_str ("k"), .value = bytes_str ("v"), .version = 1 });
    }
    copies_ask (&s_live, 0,
                &(copies_ask_t) { .op = OP_RESTORE, .id = id, .key = "k", .entries = buf_bytes (&chunk) });
    buf_clear (&chunk);
}

//  The log of every copy would have entries for which there is no room.
TEST (a_backup_with_too_many_maps_is_refused_before_it_is_logged)
{
    storage_config_t config = s_config (DURABLE_LATER);
    config.maps_max = 3;
    copies_open (&s_live, 1, 1, &config);
    s_use_map (10, false); // Two empty maps, which can give up their names
    s_use_map (11, false);
    s_live.view->restoring = 2 | VIEW_EMPTIED;
    copies_publish (&s_live, 0);
    size_t before = s_live.journal[0].size;
    s_restore_maps (1, 0, 4);
    ck_assert_uint_eq (s_status (&s_live, 1), ZGRID_TOOBIG);
    ck_assert_uint_eq (s_live.journal[0].size, before);
    s_restore_maps (2, 4, 3);
    ck_assert_uint_eq (s_status (&s_live, 2), ZGRID_OK);
    ck_assert_uint_gt (s_live.journal[0].size, before);
    s_restore_maps (3, 3, 1);
    ck_assert_uint_eq (s_status (&s_live, 3), ZGRID_TOOBIG);
    copies_close (&s_live);
}

TEST (clients_forget_what_they_know_when_a_backup_is_restored)
{
    change_feed_t *feed = change_feed_new (1u << 16);
    change_feed_change_t change;
    s_open (&s_live, DURABLE_NOT);
    storage_feed (s_live.storage[0], feed);
    storage_feed_all (s_live.storage[0], true);
    s_get (&s_live, 1, "a");
    s_live.view->restoring = 2;
    s_live.view->restored = 2;
    copies_part (&s_live)->epoch = 2;
    copies_publish (&s_live, 0);
    ck_assert (change_feed_next (feed, &change));
    ck_assert_uint_eq (change.kind, CHANGE_FEED_GONE);
    copies_close (&s_live);
    change_feed_destroy (&feed);
}

TEST (a_failed_disk_gives_the_role_away_at_once)
{
    storage_config_t config = s_config (DURABLE_ALWAYS);
    config.member = true;
    copies_open (&s_live, 2, 2, &config);
    copies_publish (&s_live, -1);
    copies_run (&s_live, 1000);
    storage_halt (s_live.storage[0], HALT_FAILED, s_live.now);
    copies_run (&s_live, 100);
    ck_assert_uint_gt (s_live.asked[PEER_RECONF], 0);
    ck_assert_uint_eq (s_live.asked_node, 1);
    copies_close (&s_live);
}

//  Until it is complete it has no snapshot, and the disk would have to keep the whole log.
TEST (a_paused_learner_gives_up_when_its_disk_needs_room)
{
    storage_config_t config = s_config (DURABLE_ALWAYS);
    config.member = true;
    copies_open (&s_live, 2, 1, &config);
    s_live.view->moves_paused = true;
    copies_part (&s_live)->learner = 2;
    copies_part (&s_live)->epoch++;
    copies_publish (&s_live, -1);
    copies_run (&s_live, 1000);
    ck_assert_uint_eq (s_live.states[MOVE_SNAPSHOT], 1);
    ck_assert (!storage_cut (s_live.storage[1], 0)); // Maybe it goes on soon
    copies_run (&s_live, 60000);
    ck_assert_uint_eq (s_live.asked[PEER_DROP_LEARNER], 0);
    ck_assert (!storage_cut (s_live.storage[1], 0));
    copies_run (&s_live, 1000);
    ck_assert_uint_gt (s_live.asked[PEER_DROP_LEARNER], 0);
    copies_close (&s_live);
}
