//  replica_intents: keeps transactions over several partitions whole, with no more syncs than necessary.
//
//  Each step of a transaction relies on the one before it: the decision on the prepared intents, the
//  execution of a part on the decision, and the removal of the decision on the executed parts. A power cut
//  must not keep a later step and lose an earlier one. The log entry of such a step is a *sync point*.
//
//  - In a cluster the steps are on different disks. A sync point is committed only when every replica has
//    synced it, as all entries are with storage.sync=always.
//  - A standalone node has one log, of which a power cut leaves a prefix, so it needs no sync. But its
//    storage actors pass their entries to the journal independently. Therefore the reply to a step waits
//    until the journal has written it.
//  - With storage.sync=always, the storage actors of a standalone node share one queue to the journal. A
//    *lazy* step is answered as soon as its entry is in that queue. The steps that execute the other parts
//    are not lazy, and their sync covers all that came before (ADR 126).
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/intent.h"
#include "barrier.h"
#include "log_journal.h"
#include "log_progress.h"
#include "replicated_log.h"

//  The change of the intent is the first one in the entry of a step.
static bool
s_is_sync_point (bytes_t entry)
{
    log_entry_t decoded;
    change_t change;
    if (!log_entry_begins_with_map (entry, intent_map ()) || !log_entry_open (entry, &decoded)
        || !log_entry_next (&decoded, &change) || intent_name (change.key).read_only)
        return false;
    if (change.kind == CHANGE_PUT)
        return !LEFT_OUT (intent_synced);
    //  If only the removal of an intent is lost, a resolver removes it again
    return change.kind == CHANGE_REMOVE && log_entry_next (&decoded, &change)
           && !LEFT_OUT (intent_part_synced);
}

void
replica_note_sync_point (partition_t *part)
{
    uint64_t seq = oplog_last (&part->log);
    if (!s_is_sync_point (oplog_entry (&part->log, seq)))
        return;
    if (part->journal->sync_last <= part->journal->synced || part->journal->sync_first > seq)
        part->journal->sync_first = seq;
    part->journal->sync_last = seq;
}

//  ------------------------------------------------------------------------------------------------
//  A standalone node

bool
replica_admit_step (op_context_t *call)
{
    storage_t *self = call->storage;
    if (self->cluster.waits || self->config.actors == 1 || !bytes_equal (call->request->map, intent_map ()))
        return true;
    self->logs.orders_steps = true;
    //  Another thread has borrowed this storage and cannot wait for a reply. From now on storage_is_slow
    //  keeps such records away from it.
    return call->batch->before_count > 0 || call_again (call, 0);
}

bool
replica_order_step (op_context_t *call)
{
    storage_t *self = call->storage;
    partition_t *part = call->partition;
    if (self->logs.halt == HALT_FAILED || !bytes_equal (call->request->map, intent_map ()))
        return false;
    if (part->journal->sync_last > part->journal->written) {
        uint32_t local = (uint32_t) (part - self->partitions);
        replica_write (self, &local, 1);
        //  Without memory the entry goes into the next batch
        self->logs.step_batch = self->logs.batch + (part->journal->sync_last > part->journal->written);
    }
    return storage_awaits_journal (self);
}

bool
storage_awaits_journal (const storage_t *self)
{
    return self->logs.step_batch > self->logs.synced;
}

bool
replica_is_lazy_step (const op_context_t *call)
{
    const storage_t *self = call->storage;
    return self->cluster.port.enqueue && !self->logs.halt && call->status == ZGRID_OK
           && bytes_equal (call->request->map, intent_map ()) && !barrier_is_holding (call->partition);
}

void
replica_enqueue_lazy_steps (storage_t *self)
{
    reply_dep_t *marks = self->replies.marks;
    bool has_steps = false;
    for (uint32_t at = 0; at < self->replies.mark_count; at++)
        if (marks[at].is_lazy) {
            replica_write (self, &marks[at].partition, 1);
            has_steps = true;
        }
    if (!has_steps || !self->cluster.port.enqueue (self->cluster.port.arg))
        return;
    for (uint32_t at = 0; at < self->replies.mark_count; at++) {
        partition_t *part = &self->partitions[marks[at].partition];
        if (marks[at].is_lazy && marks[at].seq <= part->journal->written) {
            barrier_note_early_reply (self, part);
            marks[at].seq = 0;
        }
    }
}
