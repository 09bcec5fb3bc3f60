//  check_replica_intents: with storage.sync=second or no, the steps of a transaction wait for the journal,
//  and nothing else does. With storage.sync=always, the lazy steps of a standalone node do not wait.
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/intent.h"
#include "data/journal_files/journal_table.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/commit/barrier.h"
#include "storage/commit/log_journal.h"
#include "storage/maps/storage_state.h"

#define WAITS 999

static copies_t s_copies;
static uint64_t s_id;
static bool s_is_lazy, s_has_memory;
static size_t s_enqueued; // Bytes of the journal's buffer

static void
s_open (int members, uint32_t actors)
{
    storage_config_t config = rig_config (actors, 1);
    config.durable = DURABLE_LATER;
    config.member = members > 1;
    copies_open (&s_copies, members, members, &config);
    copies_run (&s_copies, 100);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
    s_is_lazy = false;
}

//  Of the last request.
static unsigned
s_status (void)
{
    copies_run (&s_copies, 10);
    const copies_reply_t *reply = copies_reply (&s_copies, s_id);
    return reply ? reply->status : WAITS;
}

//  Stores or removes an intent, and maybe a value with it.
static void
s_step (op_t op, bool read_only, bool stores)
{
    char name[INTENT_KEY_MAX];
    buf_t intent = BUF_INIT, first = BUF_INIT, records = BUF_INIT, tree = BUF_INIT;
    intent_key (name, 1, &(intent_name_t) { .owner = 1, .read_only = read_only });
    intent_write (&intent, &(intent_t) { .state = INTENT_PREPARED });
    bytes_t key = bytes_str (name), other = bytes_str ("key");
    value_t value = value_bytes (buf_bytes (&intent));
    wire_request (&first, 1, op, intent_map (), &key, op == OP_PUT ? &value : NULL, NULL);
    if (stores)
        wire_request (&records, 2, OP_PUT, bytes_str ("map"), &other, &value, NULL);
    intent_exec (&tree, &(intent_under_t) { .version = 0 }, NULL, &first,
                 &(intent_list_t) { stores, buf_bytes (&records) });
    copies_ask_t ask = { .op = OP_EXEC, .id = ++s_id, .map = WIRE_INTENT_MAP, .key = name };
    ask.tree = buf_bytes (&tree);
    ask.lazy = s_is_lazy;
    copies_ask (&s_copies, 0, &ask);
    buf_clear (&intent);
    buf_clear (&first);
    buf_clear (&records);
    buf_clear (&tree);
}

//  The member's journal is done with all that it was given. True if it had to sync for that.
static bool
s_write (int member)
{
    journal_table_t table;
    ck_assert (journal_table_begin (&table, 1));
    journal_table_note (&table, 0, buf_bytes (&s_copies.journal[member]));
    bool syncs = table.joins;
    journal_table_end (&table);
    buf_reset (&s_copies.journal[member]);
    storage_synced (s_copies.storage[member], s_copies.batch[member], s_copies.now);
    return syncs;
}

TEST_CASE ("sync points", .teardown = s_tear_down);

TEST (a_step_is_answered_when_every_replica_has_synced_it)
{
    s_open (2, 1);
    for (int first = 0; first < 2; first++) {
        s_step (first ? OP_DEL : OP_PUT, false, first);
        ck_assert_uint_eq (s_status (), WAITS);
        ck_assert (s_write (first));
        ck_assert_uint_eq (s_status (), WAITS);
        ck_assert (s_write (1 - first));
        ck_assert_uint_eq (s_status (), ZGRID_OK);
    }
}

TEST (nothing_else_waits_for_a_sync)
{
    s_open (2, 1);
    s_step (OP_PUT, false, false);
    ck_assert_uint_eq (s_status (), WAITS);
    ck_assert (s_write (0) && s_write (1));
    s_step (OP_DEL, false, false);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
    s_step (OP_PUT, true, false);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = ++s_id, .key = "a", .value = "1" });
    ck_assert_uint_eq (s_status (), ZGRID_OK);
    ck_assert (!s_write (0) && !s_write (1));
}

TEST (a_standalone_node_orders_its_steps_without_a_sync)
{
    s_open (1, 2);
    s_step (OP_PUT, false, false);
    ck_assert_uint_eq (s_status (), WAITS);
    ck_assert (storage_awaits_journal (s_copies.storage[0]));
    ck_assert (!s_write (0));
    ck_assert_uint_eq (s_status (), ZGRID_OK);
    ck_assert (!storage_awaits_journal (s_copies.storage[0]));
    s_step (OP_DEL, false, true);
    ck_assert_uint_eq (s_status (), WAITS);
    storage_halt (s_copies.storage[0], HALT_FAILED, s_copies.now);
    ck_assert_uint_eq (s_status (), ZGRID_MAYBE);
}

TEST (one_storage_actor_has_its_steps_in_order_anyway)
{
    s_open (1, 1);
    s_step (OP_PUT, false, false);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
}

TEST (a_disk_that_is_behind_refuses_the_whole_step_so_that_it_is_repeated)
{
    s_open (1, 1);
    storage_halt (s_copies.storage[0], HALT_BEHIND, s_copies.now);
    s_step (OP_PUT, false, false);
    ck_assert_uint_eq (s_status (), ZGRID_BUSY);
    storage_halt (s_copies.storage[0], HALT_NONE, s_copies.now);
    s_step (OP_PUT, false, false);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
}

static bool
s_enqueue (void *)
{
    s_enqueued = s_has_memory ? s_copies.journal[0].size : 0;
    return s_has_memory;
}

static storage_t *
s_open_lazy (void)
{
    storage_config_t config = rig_config (2, 1);
    config.durable = DURABLE_ALWAYS;
    copies_open_settled (&s_copies, 1, 1, &config);
    s_copies.storage[0]->cluster.port.enqueue = s_enqueue;
    s_is_lazy = s_has_memory = true;
    return s_copies.storage[0];
}

TEST (a_lazy_step_is_answered_once_its_entry_is_in_the_queue)
{
    s_open_lazy ();
    s_step (OP_PUT, false, true);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
    ck_assert (s_enqueued > 0 && s_enqueued == s_copies.journal[0].size);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_GET, .id = ++s_id, .key = "key" });
    ck_assert_uint_eq (s_status (), WAITS);
    s_write (0);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
}

TEST (only_the_step_of_a_transaction_can_be_lazy)
{
    s_open_lazy ();
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = ++s_id, .key = "a", .value = "1", .lazy = true });
    ck_assert_uint_eq (s_status (), WAITS);
}

TEST_LOOP (a_step_waits_for_its_sync_if_it_cannot_be_lazy, 0, 4)
{
    storage_t *storage = s_open_lazy ();
    s_is_lazy = _i != 0;
    s_has_memory = _i != 1;
    if (_i == 2)
        storage->cluster.port.enqueue = nullptr;
    if (_i == 3)
        barrier_hold (storage, 1, s_copies.now);
    s_step (OP_PUT, false, false);
    ck_assert_uint_eq (s_status (), WAITS);
    barrier_release (storage, 1, s_copies.now);
    s_write (0);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
}

//  The next step could get into the backup, at a storage actor that has not begun to hold yet.
TEST (a_lazy_step_voids_a_barrier_that_has_timed_out)
{
    storage_t *storage = s_open_lazy ();
    barrier_hold (storage, 1, s_copies.now);
    copies_run (&s_copies, 2 * BARRIER_HOLD_MS);
    s_step (OP_PUT, false, false);
    ck_assert_uint_eq (s_status (), ZGRID_OK);
    barrier_release (storage, 1, s_copies.now);
    ck_assert (!barrier_covers (storage->partitions, 1));
}
